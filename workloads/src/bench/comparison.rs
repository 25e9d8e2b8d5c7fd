//! Decides whether a system has a regression against a baseline.

use judge::{Anomaly, Check, Conclusion};
use load::statistics::{
    Comparison, ErrorComparison, LatencyComparison, Method, ROUNDS_MAX, Rules, Run, Verdict, compare,
    compare_errors, compare_latencies, compare_rounds,
};
use load::{BenchResults, Judged, Outcome};
use report::inert_line;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Maximum number of reasons why runs are not valid. Each run's own report has its reasons.
const FLAWS_SHOWN: usize = 5;
/// The timings of separate benches say nothing if other programs took shares of the machine that differ by more than this.
const OTHERS_DIFFERENCE_MAX: f64 = 0.2;
/// The machine spoils the runs of both systems alike, but a slow store can make its adapter look like the limit. So the second system may
/// have only one more spoilt run than the first in this number of rounds.
const EXCUSED_ONE_IN: usize = 10;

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
    /// Whether the run is not valid only because of the machine, the generator or an adapter. It then has `flaws` or a `miss`.
    is_spoilt: bool,
    others_share: Option<f64>,
}

impl Entry {
    /// `not_valid` is the sentence of a verdict other than `valid`.
    pub(crate) fn new(run: Run, dir: &Path, figures: &BenchResults, not_valid: Option<&str>) -> Entry {
        Entry {
            run,
            flaws: figures.invalid.iter().map(|why| describe_flaw(dir, why)).collect(),
            miss: not_valid.map(|why| inert_line(&format!("{}: {why}", dir.display()))),
            others_share: figures.others_share,
            ..Entry::default()
        }
    }

    /// For a run that alternates with the other system's. `route_flaws` are the entries of the figures' `invalid` that are about the
    /// generator, the adapters or the route, and `lag` is the one that rounds can bear.
    pub(crate) fn of_round(
        run: Run,
        dir: &Path,
        figures: &BenchResults,
        objectives: &[Judged],
        route_flaws: &[String],
        lag: Option<&str>,
    ) -> Entry {
        let unmet = objectives
            .iter()
            .filter(|one| one.outcome != Outcome::Met)
            .min_by_key(|one| one.outcome != Outcome::Missed);
        let miss = unmet.map(|one| format!("{}: {}", one.objective, one.sentence));
        let mut entry = Entry::new(run, dir, figures, miss.as_deref());
        entry.lag = lag.map(|why| describe_flaw(dir, why));
        entry.flaws.retain(|flaw| Some(flaw) != entry.lag.as_ref());
        // An objective is missed, and not undecided, if no flaw can explain that.
        entry.is_spoilt = !entry.problems().is_empty()
            && !route_flaws.is_empty()
            && figures.invalid.iter().all(|why| route_flaws.contains(why))
            && unmet.is_none_or(|one| one.outcome != Outcome::Missed);
        entry
    }

    /// Why the run rules out `valid`, if it counts.
    fn problems(&self) -> &[String] {
        if self.is_sound() { self.miss.as_slice() } else { &self.flaws }
    }

    /// Whether it rules out `valid` however many rounds follow.
    fn has_failed(&self) -> bool {
        !self.is_spoilt && !self.problems().is_empty()
    }

    pub(crate) fn is_sound(&self) -> bool {
        self.flaws.is_empty()
    }
}

fn describe_flaw(dir: &Path, why: &str) -> String {
    inert_line(&format!("{}: INVALID: {why}", dir.display()))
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

    /// The system without the runs of some rounds, which are counted from 1.
    pub(crate) fn without(&self, rounds: &BTreeMap<usize, String>) -> System {
        let kept = (1..).zip(&self.entries).filter(|(round, _)| !rounds.contains_key(round));
        System { name: self.name.clone(), entries: kept.map(|(_, entry)| entry.clone()).collect() }
    }

    fn others_share(&self) -> Option<f64> {
        let sum: Option<f64> = self.entries.iter().map(|entry| entry.others_share).sum();
        Some(sum? / self.entries.len() as f64)
    }
}

/// The results of figures that rule out `valid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gate {
    Worse,
    WorseOrUndecided,
}

impl Gate {
    pub(crate) fn of(fail_on_undecided: bool) -> Gate {
        if fail_on_undecided { Gate::WorseOrUndecided } else { Gate::Worse }
    }
}

/// The comparison of each figure.
#[derive(Debug, Serialize)]
pub(crate) struct Figures {
    pub metrics: Vec<Comparison>,
    /// Empty unless the load has several kinds of operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub latencies: Vec<LatencyComparison>,
    pub errors: Vec<ErrorComparison>,
}

impl Figures {
    fn new(method: Method, [before, after]: [Vec<Run>; 2], rules: Rules) -> Figures {
        let mut figures = Figures {
            metrics: method(&before, &after, rules),
            latencies: compare_latencies(method, &before, &after, rules),
            errors: compare_errors(&before, &after, rules),
        };
        // A store that sheds load serves the rest sooner.
        if figures.errors.iter().any(ErrorComparison::has_risen) {
            let better = figures.timings().filter(|one| one.verdict == Verdict::Better);
            better.for_each(|one| one.verdict = Verdict::Undecided);
        }
        figures
    }

    fn timings(&mut self) -> impl Iterator<Item = &mut Comparison> {
        self.metrics.iter_mut().chain(self.latencies.iter_mut().map(|one| &mut one.comparison))
    }

    fn leave_timings_open(&mut self) {
        for metric in self.timings() {
            metric.verdict = Verdict::Undecided;
            metric.interval = (0.0, f64::INFINITY);
        }
    }

    fn regressions(&self) -> Vec<String> {
        let worse = self.latencies.iter().filter(|one| one.comparison.verdict == Verdict::Worse);
        self.with(Verdict::Worse).into_iter().chain(worse.map(|one| inert_line(&one.to_string()))).collect()
    }

    /// Whether the estimate of a figure that must be decided is a regression, so that further runs may prove it.
    fn suggests_regression(&self, rules: Rules) -> bool {
        let is_worse = |one: &Comparison| {
            let estimate = Comparison { interval: (one.ratio, one.ratio), ..one.clone() };
            one.metric.must_be_decided() && !estimate.rules_out_regression(rules)
        };
        self.metrics.iter().any(is_worse) || self.errors.iter().any(ErrorComparison::has_risen)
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
    pub verdict: Conclusion,
    pub sentence: String,
    #[serde(flatten)]
    pub figures: Figures,
    /// In a trend, the figures that changed with this bench.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<String>,
    /// The spoilt rounds that do not count, by their number from 1, with the reason.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<usize, String>,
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
        let is_repeated = before.entries.len() > 1 && after.entries.len() > 1;
        Compared::of_stored([before, after], is_repeated, rules, gate)
    }

    /// For a bench of a trend against the first one. The other benches show how much runs differ, so a regression counts only if
    /// the trend has one too.
    pub(crate) fn of_trend(sides: [&System; 2], has_worsened: bool, rules: Rules, gate: Gate) -> Compared {
        let compared = Compared::of_stored(sides, true, rules, gate);
        if compared.verdict == Conclusion::Anomaly && !has_worsened {
            return Compared::of_benches(sides[0], sides[1], rules, gate);
        }
        compared
    }

    fn of_stored(sides: [&System; 2], is_repeated: bool, rules: Rules, gate: Gate) -> Compared {
        let mut figures = Figures::new(compare, sides.map(System::runs), rules);
        let mut remedy = "run longer, compare more runs, or allow a larger share".to_owned();
        if !is_repeated {
            figures.leave_timings_open();
            remedy = "a single bench does not show how much runs differ, so name several of each system, as in A1,A2,A3 B1,B2,B3, or use \
                      `assay bench --vs`"
                .to_owned();
        } else if let [Some(one), Some(other)] = sides.map(System::others_share)
            && (one - other).abs() > OTHERS_DIFFERENCE_MAX
        {
            figures.leave_timings_open();
            let [one, other] = [one, other].map(|share| share * 100.0);
            remedy = format!(
                "other programs took {one:.0} % and {other:.0} % of the machine, so alternate the runs with `assay bench --vs`"
            );
        }
        let mut regressions = figures.regressions();
        if sides.iter().flat_map(|side| &side.entries).any(|entry| !entry.is_sound()) {
            let sound = sides.map(|side| side.runs_where(|at| side.entries[at].is_sound()));
            let confirmed = Figures::new(compare, sound, rules).regressions();
            regressions.retain(|name| confirmed.contains(name));
        }
        let findings = Findings { regressions, in_doubt: figures.in_doubt(rules), remedy };
        Compared::new(sides, figures, findings, rules, gate)
    }

    /// For runs that have alternated, so that those with the same index form a round.
    pub(crate) fn of_rounds(before: &System, after: &System, rules: Rules, gate: Gate) -> Compared {
        let rounds = before.entries.len();
        let mut spoilt = BTreeMap::new();
        for (round, (one, other)) in (1..).zip(before.entries.iter().zip(&after.entries)) {
            if !one.has_failed() && !other.has_failed() {
                spoilt.extend(
                    one.problems().iter().chain(other.problems()).next().map(|why| (round, why.clone())),
                );
            }
        }
        let [own, others] =
            [before, after].map(|side| side.entries.iter().filter(|entry| entry.is_spoilt).count());
        let are_excused = |rounds: usize| others <= own + rounds.div_ceil(EXCUSED_ONE_IN);
        let is_mostly_sound = 2 * spoilt.len() < rounds;
        if is_mostly_sound && are_excused(rounds) {
            let compared =
                Compared::of_all_rounds(&before.without(&spoilt), &after.without(&spoilt), rules, gate);
            return Compared { left_out: spoilt, ..compared };
        }
        let mut compared = Compared::of_all_rounds(before, after, rules, gate);
        compared.is_open |= compared.verdict == Conclusion::Unknown
            && 2 * spoilt.len() <= rounds
            && are_excused(ROUNDS_MAX)
            && !before.entries.iter().chain(&after.entries).any(Entry::has_failed);
        compared
    }

    fn of_all_rounds(before: &System, after: &System, rules: Rules, gate: Gate) -> Compared {
        let sides = [before, after];
        let of = |is_wanted: &dyn Fn(usize) -> bool| {
            Figures::new(compare_rounds, sides.map(|side| side.runs_where(is_wanted)), rules)
        };
        let figures = of(&|_| true);
        let is_sound = |at: usize| sides.iter().all(|side| side.entries[at].is_sound());
        // A late generator is noise that hits both systems alike, so it causes no regression. But in the baseline it can hide one.
        let confirmed = of(&is_sound).regressions();
        let mut regressions = figures.regressions();
        regressions.retain(|name| confirmed.contains(name));
        let mut in_doubt = figures.in_doubt(rules);
        let mut remedy = "give more --rounds, or allow a larger share".to_owned();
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
        let flaws: Vec<String> = entries.flat_map(Entry::problems).cloned().collect();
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
        // After a run that is not valid, only a regression can change the verdict.
        let is_open = regressions.is_empty()
            && doubt.is_some()
            && (flaws.is_empty() || figures.suggests_regression(rules));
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
        Compared {
            before,
            after,
            verdict,
            sentence,
            figures,
            changed: Vec::new(),
            left_out: BTreeMap::new(),
            rules,
            flaws,
            is_open,
        }
    }
}

/// The first reasons why runs of these comparisons are not valid.
pub(crate) fn flaws(compared: &[Compared]) -> impl Iterator<Item = &String> {
    compared.iter().flat_map(|one| &one.flaws).collect::<BTreeSet<_>>().into_iter().take(FLAWS_SHOWN)
}

/// The check that gives the exit status.
pub(crate) fn judge(compared: &[Compared]) -> Check {
    let mut check = Check { name: "comparison".to_owned(), verdict: Conclusion::Valid, ..Check::default() };
    for Compared { before, after, verdict, sentence, .. } in compared {
        let sentence = format!("{after} against {before}: {sentence}");
        match verdict {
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

    const GATES: [Gate; 2] = [Gate::Worse, Gate::WorseOrUndecided];

    /// Stores and reads a bench of 20 s. The rate of its gets varies by `noise`, and `failed` in 30 of its puts fail.
    pub(crate) fn bench(rate: u64, noise: u64, failed: u64) -> Entry {
        bench_with_puts(rate, noise, failed, None)
    }

    /// The same, and one in 10,000 of its response times is that of a put.
    pub(crate) fn bench_with_puts(rate: u64, noise: u64, failed: u64, put_ns: Option<u64>) -> Entry {
        let dir = tempfile::tempdir().unwrap();
        let names = vec!["get", "put"];
        let mut journal = Journal::create(dir.path(), names.clone(), UNIX_EPOCH, "1970").unwrap();
        let mut collected = Collected::new(names, 1.0, 0, 20, 1);
        for second in 0..20 {
            let mut interval = Interval::new(second, 2);
            interval.tallies[0].ok = rate + second % 3 * noise;
            interval.tallies[0].response.saturating_record_n(1_000_000, 9999);
            put_ns.into_iter().for_each(|ns| interval.tallies[1].response.saturating_record(ns));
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
    ) -> [u8; 2] {
        GATES.map(|gate| judge(&[new(before, after, Rules::default(), gate)]).verdict.exit_code())
    }

    #[test]
    fn gate_decides_which_outcomes_fail() {
        let base = bench(10_000, 1, 0);
        for (after, expected) in [
            (base.clone(), [0, 0]),
            (bench(5000, 1, 0), [1, 1]),
            (bench(13_000, 1, 30), [1, 1]),
            (flawed(&bench(5000, 1, 0)), [3, 3]),
            (Entry { miss: Some("too many errors".to_owned()), ..base.clone() }, [3, 3]),
        ] {
            assert_eq!(
                statuses(Compared::of_benches, &system(&[(&base, 4)]), &system(&[(&after, 4)])),
                expected
            );
        }
    }

    #[test]
    fn single_benches_decide_no_timing_unless_a_trend_confirms_it() {
        let [fast, slow] = [10_000, 5000].map(|rate| system(&[(&bench(rate, 1, 0), 1)]));
        for after in [&fast, &slow] {
            assert_eq!(statuses(Compared::of_benches, &fast, after), [3, 3]);
        }
        let in_trend = |after, has_worsened| {
            Compared::of_trend([&fast, after], has_worsened, Rules::default(), Gate::Worse)
                .verdict
                .exit_code()
        };
        assert_eq!([in_trend(&fast, false), in_trend(&slow, false), in_trend(&slow, true)], [0, 3, 1]);
    }

    #[test]
    fn regression_counts_if_the_sound_runs_show_it_too() {
        let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
        let base = system(&[(&fast, 6)]);
        for new in [Compared::of_benches, Compared::of_rounds] {
            assert_eq!(statuses(new, &base, &system(&[(&slow, 5), (&flawed(&slow), 1)])), [1, 1]);
            assert_eq!(statuses(new, &base, &system(&[(&fast, 1), (&flawed(&slow), 5)])), [3; 2]);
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
                Gate::Worse,
            );
            assert_eq!(compared.figures.with(Verdict::Better).is_empty(), !is_better, "{compared:?}");
        }
    }

    #[test]
    fn busier_machine_is_no_regression() {
        let on = |rate, share| system(&[(&Entry { others_share: Some(share), ..bench(rate, 1, 0) }, 4)]);
        assert_eq!(statuses(Compared::of_benches, &on(10_000, 0.05), &on(5000, 0.6)), [3, 3]);
    }

    #[test]
    fn lag_in_rounds_hides_no_regression_and_gives_no_pass() {
        let late = |rate| Entry { lag: Some("late".to_owned()), ..bench(rate, 1, 0) };
        let base = system(&[(&late(10_000), 5)]);
        assert_eq!(statuses(Compared::of_rounds, &base, &system(&[(&late(5000), 5)])), [1, 1]);
        assert_eq!(statuses(Compared::of_rounds, &base, &base), [3, 3]);
        assert_eq!(statuses(Compared::of_rounds, &system(&[(&bench(10_000, 1, 0), 5)]), &base), [0, 0]);
    }

    /// A run of a round whose adapter was the limit. It has this outcome of its due rate.
    fn limited(entry: &Entry, outcome: Outcome, further_flaw: Option<&str>) -> Entry {
        let route_flaws = ["the adapter was the limit".to_owned()];
        let invalid = route_flaws.iter().cloned().chain(further_flaw.map(str::to_owned)).collect();
        let objective =
            Judged { objective: "the due rate".into(), outcome, sentence: String::new(), is_implied: true };
        let figures = BenchResults { invalid, ..BenchResults::default() };
        Entry::of_round(entry.run.clone(), Path::new("run"), &figures, &[objective], &route_flaws, None)
    }

    #[test]
    fn spoilt_round_does_not_count_unless_it_may_show_a_regression() {
        let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
        let spoilt = limited(&slow, Outcome::Undecided, None);
        let missed = limited(&slow, Outcome::Missed, None);
        let crashed = limited(&slow, Outcome::Undecided, Some("n1 crashed"));
        let outcome = |before: &[(&Entry, usize)], after: &[(&Entry, usize)]| {
            let compared =
                Compared::of_rounds(&system(before), &system(after), Rules::default(), Gate::Worse);
            (compared.verdict.exit_code(), compared.left_out.len(), compared.is_open)
        };
        let base = [(&fast, 9)];
        assert_eq!(outcome(&base, &[(&fast, 8), (&spoilt, 1)]), (0, 1, false));
        assert_eq!(outcome(&[(&spoilt, 3), (&fast, 6)], &base), (0, 3, false));
        assert_eq!(outcome(&base, &[(&slow, 8), (&spoilt, 1)]), (1, 1, false));
        assert_eq!(outcome(&base, &[(&fast, 7), (&spoilt, 2)]), (3, 0, true));
        assert_eq!(outcome(&[(&fast, 11)], &[(&fast, 9), (&spoilt, 2)]), (0, 2, false));
        assert_eq!(outcome(&base, &[(&spoilt, 9)]), (3, 0, false));
        for failed in [&missed, &crashed] {
            assert_eq!(outcome(&base, &[(&fast, 8), (failed, 1)]), (3, 0, false));
            assert_eq!(outcome(&[(&fast, 8), (&spoilt, 1)], &[(&fast, 8), (failed, 1)]), (3, 0, false));
        }
    }

    #[test]
    fn after_a_failed_run_only_a_likely_regression_gets_further_rounds() {
        let [fast, slow, faster] = [10_000, 5000, 14_000].map(|rate| bench(rate, 1, 0));
        let failed = Entry { miss: Some("too many errors".to_owned()), ..fast.clone() };
        for (slow_runs, is_open) in [(1, false), (3, true)] {
            let after = system(&[(&failed, 1), (&slow, slow_runs), (&faster, 5 - slow_runs)]);
            let compared = Compared::of_rounds(&system(&[(&fast, 6)]), &after, Rules::default(), Gate::Worse);
            assert!(!compared.figures.in_doubt(compared.rules).is_empty(), "{compared:?}");
            assert_eq!((compared.verdict, compared.is_open), (Conclusion::Unknown, is_open));
        }
    }
}
