//! Decides whether a system has a regression against a baseline.

use judge::{Anomaly, Check, Conclusion};
use load::BenchResults;
use load::statistics::{
    Comparison, ErrorComparison, Rules, Run, Verdict, compare, compare_errors, compare_rounds,
};
use report::inert_line;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::Path;

/// Maximum number of reasons why runs are not valid. Each run's own report has its reasons.
const FLAWS_SHOWN: usize = 5;
/// The timings of separate benches say nothing if other programs took shares of the machine that differ by more than this.
const OTHERS_DIFFERENCE_MAX: f64 = 0.2;

/// One run of a system.
#[derive(Clone, Debug, Default)]
pub(crate) struct Entry {
    pub run: Run,
    /// Why the figures may not be those of the store.
    flaws: Vec<String>,
    /// The flaw of a late generator, in a run that alternates with the other system's.
    lag: Option<String>,
    /// Why a run with sound figures is not valid, such as too many errors.
    miss: Option<String>,
    others_share: Option<f64>,
}

impl Entry {
    /// `not_valid` is the sentence of a verdict other than `valid`, and `lag` the entry of the figures' `invalid` that rounds can bear.
    pub(crate) fn new(
        run: Run,
        dir: &Path,
        figures: &BenchResults,
        not_valid: Option<&str>,
        lag: Option<&String>,
    ) -> Entry {
        let flaw = |why: &String| inert_line(&format!("{}: INVALID: {why}", dir.display()));
        let flaws = figures.invalid.iter().filter(|why| Some(*why) != lag).map(flaw).collect();
        let miss = not_valid.map(|why| inert_line(&format!("{}: {why}", dir.display())));
        Entry { run, flaws, lag: lag.map(flaw), miss, others_share: figures.others_share }
    }

    pub(crate) fn is_sound(&self) -> bool {
        self.flaws.is_empty()
    }
}

/// One side of a comparison.
#[derive(Debug, Default)]
pub(crate) struct System {
    pub name: String,
    pub entries: Vec<Entry>,
}

impl System {
    pub(crate) fn runs(&self) -> Vec<Run> {
        self.runs_where(|_| true)
    }

    fn runs_where(&self, is_wanted: impl Fn(usize) -> bool) -> Vec<Run> {
        self.entries
            .iter()
            .enumerate()
            .filter(|(at, _)| is_wanted(*at))
            .map(|(_, entry)| entry.run.clone())
            .collect()
    }

    fn others_share(&self) -> Option<f64> {
        let sum: Option<f64> = self.entries.iter().map(|entry| entry.others_share).sum();
        Some(sum? / self.entries.len() as f64)
    }
}

/// The outcomes of a comparison that make the command fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gate {
    Open,
    Worse,
    WorseOrUndecided,
}

impl Gate {
    pub(crate) fn of(fail_on_regression: Option<f64>, fail_on_undecided: bool) -> Gate {
        match (fail_on_regression, fail_on_undecided) {
            (_, true) => Gate::WorseOrUndecided,
            (Some(_), false) => Gate::Worse,
            (None, false) => Gate::Open,
        }
    }
}

/// The comparison of each figure.
#[derive(Debug, Serialize)]
pub(crate) struct Figures {
    pub metrics: Vec<Comparison>,
    pub errors: Vec<ErrorComparison>,
}

type Method = fn(&[Run], &[Run], Rules) -> Vec<Comparison>;

impl Figures {
    fn new(method: Method, [before, after]: [Vec<Run>; 2], rules: Rules) -> Figures {
        let mut metrics = method(&before, &after, rules);
        let errors = compare_errors(&before, &after, rules);
        // A store that sheds load serves the rest sooner.
        if errors.iter().any(ErrorComparison::has_risen) {
            let better = metrics.iter_mut().filter(|one| one.verdict == Verdict::Better);
            better.for_each(|one| one.verdict = Verdict::Undecided);
        }
        Figures { metrics, errors }
    }

    fn names(
        &self,
        of_metrics: impl Fn(&Comparison) -> bool,
        of_errors: impl Fn(&ErrorComparison) -> bool,
    ) -> Vec<String> {
        let metrics = self.metrics.iter().filter(|one| of_metrics(one)).map(|one| one.metric.to_string());
        let errors = self.errors.iter().filter(|one| of_errors(one));
        metrics.chain(errors.map(|one| format!("errors of {}", inert_line(&one.operation)))).collect()
    }

    fn with(&self, verdict: Verdict) -> Vec<String> {
        self.names(|one| one.verdict == verdict, |one| one.verdict == verdict)
    }

    /// The figures whose confidence interval allows a regression.
    fn in_doubt(&self, rules: Rules) -> Vec<String> {
        if self.metrics.is_empty() {
            return vec!["any figure".to_owned()];
        }
        self.names(
            |one| one.metric.must_be_decided() && !one.rules_out_regression(rules),
            |one| !one.rules_out_regression(rules),
        )
    }
}

/// A comparison of one system with the baseline.
#[derive(Debug, Serialize)]
pub(crate) struct Compared {
    pub before: String,
    pub after: String,
    /// The outcome, whatever the gate.
    pub verdict: Conclusion,
    pub sentence: String,
    #[serde(flatten)]
    pub figures: Figures,
    /// In a trend, the figures that changed with this bench.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<String>,
    #[serde(skip)]
    pub rules: Rules,
    /// Why the runs rule out `valid`.
    #[serde(skip)]
    pub flaws: Vec<String>,
    /// Whether further runs may change the outcome.
    #[serde(skip)]
    pub is_open: bool,
}

/// The figures that speak against a system.
struct Findings {
    regressions: Vec<String>,
    in_doubt: Vec<String>,
    /// The cause of the doubt, and its remedy.
    remedy: String,
}

impl Compared {
    /// For benches that have run at any time.
    pub(crate) fn of_benches(before: &System, after: &System, rules: Rules, gate: Gate) -> Compared {
        let sides = [before, after];
        let mut figures = Figures::new(compare, sides.map(System::runs), rules);
        let mut remedy = "run longer, compare more runs, or allow a larger share".to_owned();
        if let [Some(one), Some(other)] = sides.map(System::others_share)
            && (one - other).abs() > OTHERS_DIFFERENCE_MAX
        {
            for metric in &mut figures.metrics {
                metric.verdict = Verdict::Undecided;
                metric.interval = (0.0, f64::INFINITY);
            }
            let [one, other] = [one, other].map(|share| share * 100.0);
            remedy = format!(
                "other programs took {one:.0} % and {other:.0} % of the machine, so alternate the runs with `assay bench --vs`"
            );
        }
        let mut regressions = figures.with(Verdict::Worse);
        if sides.iter().flat_map(|side| &side.entries).any(|entry| !entry.is_sound()) {
            let sound = sides.map(|side| side.runs_where(|at| side.entries[at].is_sound()));
            let confirmed = Figures::new(compare, sound, rules).with(Verdict::Worse);
            regressions.retain(|name| confirmed.contains(name));
        }
        let findings = Findings { regressions, in_doubt: figures.in_doubt(rules), remedy };
        Compared::new(sides, figures, findings, rules, gate)
    }

    /// For runs that have alternated, so that those with the same index form a round.
    pub(crate) fn of_rounds(before: &System, after: &System, rules: Rules, gate: Gate) -> Compared {
        let sides = [before, after];
        let of = |is_wanted: &dyn Fn(usize) -> bool| {
            Figures::new(compare_rounds, sides.map(|side| side.runs_where(is_wanted)), rules)
        };
        let figures = of(&|_| true);
        let is_sound = |at: usize| sides.iter().all(|side| side.entries[at].is_sound());
        // A late generator is noise that hits both systems alike, so it causes no regression. But in the baseline it can hide one.
        let confirmed = of(&is_sound).with(Verdict::Worse);
        let mut regressions = figures.with(Verdict::Worse);
        regressions.retain(|name| confirmed.contains(name));
        let mut in_doubt = figures.in_doubt(rules);
        let mut remedy = "raise --time-limit or --rounds, or allow a larger share".to_owned();
        if let Some(lag) = before.entries.iter().find_map(|entry| entry.lag.as_ref())
            && in_doubt.is_empty()
        {
            in_doubt = of(&|at| before.entries[at].lag.is_none()).in_doubt(rules);
            remedy = format!("too few runs of the baseline are valid, as {lag}");
        }
        let mut compared =
            Compared::new(sides, figures, Findings { regressions, in_doubt, remedy }, rules, gate);
        let rounds = before.entries.len();
        compared.is_open &= 2 * (0..rounds).filter(|at| is_sound(*at)).count() >= rounds;
        compared
    }

    fn new(
        [before, after]: [&System; 2],
        figures: Figures,
        findings: Findings,
        rules: Rules,
        gate: Gate,
    ) -> Compared {
        let Findings { regressions, in_doubt, remedy } = findings;
        let entries = before.entries.iter().chain(&after.entries);
        let flaws: Vec<String> = entries
            .flat_map(|entry| if entry.is_sound() { entry.miss.as_slice() } else { &entry.flaws[..] })
            .cloned()
            .collect();
        let size = format!("{} %", (rules.effect_min * 1e4).round() / 100.0);
        let undecided = figures.with(Verdict::Undecided);
        let doubt = if !in_doubt.is_empty() {
            Some(format!("a regression of {size} is not ruled out in {}; {remedy}", in_doubt.join(", ")))
        } else if gate == Gate::WorseOrUndecided && !undecided.is_empty() {
            Some(format!(
                "the change is undecided in {}; run longer, or compare more runs",
                undecided.join(", ")
            ))
        } else {
            None
        };
        let is_open = regressions.is_empty() && doubt.is_some();
        let (verdict, sentence) = match doubt {
            _ if !regressions.is_empty() => (
                Conclusion::Anomaly,
                format!("a regression of more than {size} in {}", regressions.join(", ")),
            ),
            _ if !flaws.is_empty() => (Conclusion::Unknown, "not all runs are valid".to_owned()),
            Some(doubt) => (Conclusion::Unknown, doubt),
            None => {
                let cleared = figures.names(|one| one.rules_out_regression(rules), |_| false);
                (Conclusion::Valid, format!("no regression of {size} in {} or errors", cleared.join(", ")))
            }
        };
        let [before, after] = [before, after].map(|side| side.name.clone());
        Compared { before, after, verdict, sentence, figures, changed: Vec::new(), rules, flaws, is_open }
    }
}

/// The first reasons why runs of these comparisons are not valid.
pub(crate) fn flaws(compared: &[Compared]) -> impl Iterator<Item = &String> {
    compared.iter().flat_map(|one| &one.flaws).collect::<BTreeSet<_>>().into_iter().take(FLAWS_SHOWN)
}

/// The check that gives the exit status. An open gate lets every outcome pass, but no run that is not valid.
pub(crate) fn judge(compared: &[Compared], gate: Gate) -> Check {
    let mut check = Check { name: "comparison".to_owned(), verdict: Conclusion::Valid, ..Check::default() };
    for Compared { before, after, verdict, sentence, .. } in compared {
        let sentence = format!("{after} against {before}: {sentence}");
        match verdict {
            _ if gate == Gate::Open => continue,
            Conclusion::Valid => {}
            Conclusion::Unknown => check.reasons.push(sentence),
            Conclusion::Anomaly => check.anomalies.push(Anomaly {
                kind: "regression".to_owned(),
                sentence,
                ..Anomaly::default()
            }),
        }
        check.verdict = check.verdict.max(*verdict);
    }
    check.reasons.extend(flaws(compared).cloned());
    if !check.reasons.is_empty() {
        check.verdict = check.verdict.max(Conclusion::Unknown);
    }
    check
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use load::{Collected, Interval, Journal, rewrite_results};
    use std::time::UNIX_EPOCH;

    const GATES: [Gate; 3] = [Gate::Open, Gate::Worse, Gate::WorseOrUndecided];

    /// Stores and reads a bench of 20 s. The rate of its gets varies by `noise`, and `failed` in 30 of its puts fail.
    pub(crate) fn bench(rate: u64, noise: u64, failed: u64) -> Entry {
        let dir = tempfile::tempdir().unwrap();
        let names = vec!["get", "put"];
        let mut journal = Journal::create(dir.path(), names.clone(), UNIX_EPOCH, "1970").unwrap();
        let mut collected = Collected::new(names, 1.0, 0, 20, 1);
        for second in 0..20 {
            let mut interval = Interval::new(second, 2);
            interval.tallies[0].ok = rate + second % 3 * noise;
            interval.tallies[0].response.saturating_record(1_000_000);
            interval.tallies[1].ok = 3000 - 100 * failed;
            interval.tallies[1].errors.insert(load::http2::Failure::Deadline, 100 * failed);
            journal.add(&interval, collected.add(&interval)).unwrap();
        }
        rewrite_results(dir.path(), &collected.finish(Default::default(), "raw")).unwrap();
        Entry { run: Run::read(dir.path()).unwrap().0, ..Entry::default() }
    }

    fn system(groups: &[(&Entry, usize)]) -> System {
        let entries = groups.iter().flat_map(|(entry, count)| vec![(*entry).clone(); *count]).collect();
        System { name: String::new(), entries }
    }

    fn flawed(entry: &Entry) -> Entry {
        Entry { flaws: vec!["busy".to_owned()], ..entry.clone() }
    }

    /// The exit status for each gate.
    fn statuses(
        new: fn(&System, &System, Rules, Gate) -> Compared,
        before: &System,
        after: &System,
    ) -> [u8; 3] {
        GATES.map(|gate| judge(&[new(before, after, Rules::default(), gate)], gate).verdict.exit_code())
    }

    #[test]
    fn gate_decides_which_outcomes_fail() {
        let base = bench(10_000, 1, 0);
        for (after, expected) in [
            (base.clone(), [0, 0, 0]),
            (bench(5000, 1, 0), [0, 1, 1]),
            (bench(13_000, 1, 30), [0, 1, 1]),
            (bench(2000, 8000, 0), [0, 3, 3]),
            (flawed(&bench(5000, 1, 0)), [3, 3, 3]),
            (Entry { miss: Some("too many errors".to_owned()), ..base.clone() }, [3, 3, 3]),
        ] {
            assert_eq!(
                statuses(Compared::of_benches, &system(&[(&base, 1)]), &system(&[(&after, 1)])),
                expected
            );
        }
    }

    #[test]
    fn regression_counts_if_the_sound_runs_show_it_too() {
        let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
        let base = system(&[(&fast, 6)]);
        for new in [Compared::of_benches, Compared::of_rounds] {
            assert_eq!(statuses(new, &base, &system(&[(&slow, 5), (&flawed(&slow), 1)])), [3, 1, 1]);
            assert_eq!(statuses(new, &base, &system(&[(&fast, 1), (&flawed(&slow), 5)])), [3; 3]);
        }
    }

    #[test]
    fn system_with_more_errors_is_never_better() {
        let before = system(&[(&bench(10_000, 1, 0), 5)]);
        for (failed, is_better) in [(0, true), (3, false)] {
            let compared = Compared::of_rounds(
                &before,
                &system(&[(&bench(20_000, 1, failed), 5)]),
                Rules::default(),
                Gate::Open,
            );
            assert_eq!(compared.figures.with(Verdict::Better).is_empty(), !is_better, "{compared:?}");
        }
    }

    #[test]
    fn busier_machine_is_no_regression() {
        let on = |rate, share| system(&[(&Entry { others_share: Some(share), ..bench(rate, 1, 0) }, 1)]);
        assert_eq!(statuses(Compared::of_benches, &on(10_000, 0.05), &on(5000, 0.6)), [0, 3, 3]);
    }

    #[test]
    fn lag_in_rounds_hides_no_regression_and_gives_no_pass() {
        let late = |rate| Entry { lag: Some("late".to_owned()), ..bench(rate, 1, 0) };
        let base = system(&[(&late(10_000), 5)]);
        assert_eq!(statuses(Compared::of_rounds, &base, &system(&[(&late(5000), 5)])), [0, 1, 1]);
        assert_eq!(statuses(Compared::of_rounds, &base, &base), [0, 3, 3]);
        assert_eq!(statuses(Compared::of_rounds, &system(&[(&bench(10_000, 1, 0), 5)]), &base), [0, 0, 0]);
    }
}
