//! Damages histories of every spec, and compares the checker's verdict on their files with that of a brute-force judge.
//!
//! A [`reference`] serves concurrent clients ([`execution`]). Either it mistreats one effect, or one thing in the record is
//! changed ([`changes`]). The history is written in all [`formats`], and the checker must agree with the judge or say
//! `unknown`. It must say so if the history has no [`evidence`] for `valid`.
//!
//! `ASSAY_DAMAGED=N` sets the number of histories for each spec, `ASSAY_SPEC=NAME,NAME` selects specs, and `ASSAY_SEED=N`
//! sets the first seed. With `ASSAY_SHOW_UNKNOWN=1`, the undecided files are printed.
mod answers;
mod changes;
mod draw;
mod evidence;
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
mod spelling;
mod subject;
mod trial;
mod witnesses;

use std::env;

use specs::Tests;
use trial::{Judged, Trial};

use crate::support::random_histories::variable;

/// Number of histories for each spec in the ordinary tests.
const HISTORIES: u64 = 10;
/// Number of histories for each spec on which the share of `unknown` is measured. Shorter tests skip that.
const SAMPLE_MIN: u64 = 200;
/// Of the files that the judge decides.
const UNKNOWN_PERCENT_MAX: f64 = 5.0;
/// Number of wrong verdicts that are printed for each spec.
const SHOWN_MAX: u64 = 3;

#[derive(Clone, Copy, Default)]
struct Tally {
    histories: u64,
    /// Histories that break the guarantee.
    illegal: u64,
    files: u64,
    /// Files whose right verdict is `unknown`.
    without_evidence: u64,
    /// Other files with that verdict.
    unknown: u64,
    /// Histories with a wrong verdict in any format.
    wrong: u64,
}

impl Tally {
    fn count(&mut self, trial: &Trial) {
        self.histories += 1;
        self.illegal += u64::from(!trial.is_allowed);
        self.files += trial.files.len() as u64;
        self.without_evidence += trial.files.iter().filter(|file| file.right == "unknown").count() as u64;
        self.unknown += trial.files.iter().filter(|file| file.is_undecided()).count() as u64;
        self.wrong += u64::from(trial.files.iter().any(Judged::is_wrong));
    }

    fn unknown_percent(&self) -> f64 {
        100.0 * self.unknown as f64 / (self.files - self.without_evidence) as f64
    }

    fn row(&self, name: &str) -> String {
        let Tally { histories, illegal, files, without_evidence, wrong, .. } = self;
        format!(
            "{name:<22}{histories:>10}{illegal:>10}{files:>10}{without_evidence:>13}{:>8.1} %{wrong:>10}",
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
            let wrong = trial.files.iter().find(|file| file.is_wrong() && tally.wrong < SHOWN_MAX);
            let undecided = trial.files.iter().find(|file| file.is_undecided() && shows_unknown);
            if let Some(Judged { format, text, verdict, right, report }) = wrong.or(undecided) {
                let damage = &trial.damage;
                println!("{spec}, seed {seed}, {damage}, {format:?}: {verdict} instead of {right}");
                println!("{text}{report}");
            }
            tally.count(&trial);
            all.count(&trial);
        }
        rows.push(tally.row(spec));
        harmless.extend((tally.illegal == 0).then_some(*spec));
    }
    println!(
        "{:<22}{:>10}{:>10}{:>10}{:>13}{:>10}{:>10}",
        "spec", "histories", "illegal", "files", "no evidence", "unknown", "wrong"
    );
    println!("{}\n{}", rows.join("\n"), all.row("all"));
    assert_eq!(all.wrong, 0, "the checker contradicts the judge");
    assert!(harmless.is_empty(), "no damage broke the guarantee of {harmless:?}");
    if selected_specs().count() == specs::ALL.len() && histories >= SAMPLE_MIN {
        let sample = fixed_sample();
        println!("{}", sample.row("with fixed seeds"));
        assert!(sample.unknown_percent() <= UNKNOWN_PERCENT_MAX, "too many files are undecided");
    }
}

/// The share of `unknown` is so near its limit that fresh seeds would cross it by chance.
fn fixed_sample() -> Tally {
    let mut tally = Tally::default();
    for (spec, Tests { trial, .. }) in specs::ALL {
        for trial in (0..).filter_map(|seed| trial(spec, seed)).take(SAMPLE_MIN as usize) {
            tally.count(&trial);
        }
    }
    tally
}
