//! Damages histories of every spec, and compares the checker's verdict on their files with that of a brute-force judge.
//!
//! A [`reference`] serves concurrent clients ([`execution`]). Either it mistreats one effect, or one thing in the record is
//! changed ([`changes`]). The history is written in all [`formats`], and the checker must agree with the judge or say
//! `unknown`.
//!
//! `ASSAY_DAMAGED=N` sets the number of histories for each spec, `ASSAY_SPEC=NAME,NAME` selects specs, and `ASSAY_SEED=N`
//! sets the first seed. With `ASSAY_SHOW_UNKNOWN=1`, the undecided files are printed.
mod answers;
mod changes;
mod draw;
mod execution;
mod formats;
mod isolation;
mod laws;
mod levels;
mod operation;
mod orders;
mod quorum;
mod reference;
mod specs;
mod subject;
mod trial;
mod witnesses;

use std::env;

use specs::Tests;
use trial::Trial;

use crate::random_histories::variable;

/// Number of histories for each spec in the ordinary tests.
const HISTORIES: u64 = 20;
/// Number of histories for each spec on which the share of `unknown` is measured. Shorter tests skip that.
const SAMPLE_MIN: u64 = 200;
const UNKNOWN_PERCENT_MAX: f64 = 5.0;
/// Number of wrong verdicts that are printed for each spec.
const SHOWN_MAX: u64 = 3;

#[derive(Clone, Copy, Default)]
struct Tally {
    histories: u64,
    /// Histories that break the guarantee.
    illegal: u64,
    files: u64,
    unknown: u64,
    /// Histories with a wrong verdict in any format.
    wrong: u64,
}

impl Tally {
    fn count(&mut self, trial: &Trial, is_wrong: bool) {
        self.histories += 1;
        self.illegal += u64::from(!trial.is_allowed);
        self.files += trial.files.len() as u64;
        self.unknown += trial.files.iter().filter(|file| file.verdict == "unknown").count() as u64;
        self.wrong += u64::from(is_wrong);
    }

    fn unknown_percent(&self) -> f64 {
        100.0 * self.unknown as f64 / self.files as f64
    }

    fn row(&self, name: &str) -> String {
        let Tally { histories, illegal, files, wrong, .. } = self;
        format!(
            "{name:<22}{histories:>10}{illegal:>10}{files:>10}{:>8.1} %{wrong:>10}",
            self.unknown_percent()
        )
    }
}

fn selected_specs() -> impl Iterator<Item = &'static (&'static str, Tests)> {
    let selected = env::var("ASSAY_SPEC").ok();
    specs::ALL.iter().filter(move |(spec, _)| {
        selected.as_ref().is_none_or(|names| names.split(',').any(|name| name == *spec))
    })
}

#[test]
fn every_spec_has_a_damage_test() {
    let mut untested = checker::workloads::ALL.map(|workload| workload.name).to_vec();
    untested.retain(|name| specs::ALL.iter().all(|(spec, _)| spec != name));
    assert_eq!(untested, [""; 0], "add a reference for each of these to damage/specs");
}

#[test]
fn verdicts_on_damaged_histories_are_right() {
    let histories = variable("ASSAY_DAMAGED").unwrap_or(HISTORIES);
    let shows_unknown = variable("ASSAY_SHOW_UNKNOWN").is_some();
    let mut all = Tally::default();
    let mut rows = Vec::new();
    let mut harmless = Vec::<&str>::new();
    for (spec, Tests { trial, .. }) in selected_specs() {
        let mut tally = Tally::default();
        let seeds = variable("ASSAY_SEED").unwrap_or(0)..;
        for (seed, trial) in
            seeds.filter_map(|seed| Some((seed, trial(spec, seed)?))).take(histories as usize)
        {
            let (right, wrong) = if trial.is_allowed { ("valid", "anomaly") } else { ("anomaly", "valid") };
            let with = |verdict: &str| trial.files.iter().find(|file| file.verdict == verdict);
            let shown = with(wrong).filter(|_| tally.wrong < SHOWN_MAX);
            if let Some(file) = shown.or(with("unknown").filter(|_| shows_unknown)) {
                let damage = &trial.damage;
                let format = file.format;
                let verdict = file.verdict;
                println!("{spec}, seed {seed}, {damage}, {format:?}: {verdict} instead of {right}");
                println!("{}{}", file.text, file.report);
            }
            tally.count(&trial, with(wrong).is_some());
            all.count(&trial, with(wrong).is_some());
        }
        rows.push(tally.row(spec));
        harmless.extend((tally.illegal == 0).then_some(*spec));
    }
    println!(
        "{:<22}{:>10}{:>10}{:>10}{:>10}{:>10}",
        "spec", "histories", "illegal", "files", "unknown", "wrong"
    );
    println!("{}\n{}", rows.join("\n"), all.row("all"));
    assert_eq!(all.wrong, 0, "the checker contradicts the judge");
    assert!(harmless.is_empty(), "no damage broke the guarantee of {harmless:?}");
    if selected_specs().count() == specs::ALL.len() && histories >= SAMPLE_MIN {
        let sample = fixed_sample();
        println!("unknown with fixed seeds: {:.2} %", sample.unknown_percent());
        assert!(sample.unknown_percent() <= UNKNOWN_PERCENT_MAX, "too many files are undecided");
    }
}

/// The share of `unknown` is so near its limit that fresh seeds would cross it by chance.
fn fixed_sample() -> Tally {
    let mut tally = Tally::default();
    for (spec, Tests { trial, .. }) in specs::ALL {
        for trial in (0..).filter_map(|seed| trial(spec, seed)).take(SAMPLE_MIN as usize) {
            tally.count(&trial, false);
        }
    }
    tally
}
