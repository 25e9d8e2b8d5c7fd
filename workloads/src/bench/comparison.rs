//! Decides whether a system has a regression against a baseline.

use judge::{Anomaly, Check, Conclusion};
use load::statistics::{
    Calm, Cause, Comparison, Design, Doubt, ErrorComparison, Rules, Run, Verdict, compare, compare_errors,
};
use load::{BenchResults, Judged, Outcome};
use report::inert_line;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

/// The most pairs of runs in one comparison.
pub(crate) const PAIRS_MAX: usize = 100;
/// Maximum number of reasons why runs are not valid. Each run's own report has its reasons.
const FLAWS_SHOWN: usize = 5;
/// The timings of separate benches say nothing if other programs took shares of the machine that differ by more than this.
const OTHERS_DIFFERENCE_MAX: f64 = 0.2;
/// The machine spoils the runs of both systems alike, but a slow store can make its adapter look like the limit. So the second system may
/// have only one more spoilt run than the first in this number of pairs.
const EXCUSED_ONE_IN: usize = 10;

/// One run of a system.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    #[serde(skip)]
    pub run: Run,
    /// Why the figures may not be those of the store.
    flaws: Vec<String>,
    /// Why a run with sound figures is not valid, such as too many errors.
    miss: Option<String>,
    /// Whether the run is not valid only because of the machine, the generator or an adapter. It then has `flaws` or a `miss`.
    is_spoilt: bool,
    others_share: Option<f64>,
}

impl Entry {
    /// `not_valid` is the sentence of a verdict other than `valid`.
    pub(crate) fn new(dir: &Path, figures: &BenchResults, not_valid: Option<&str>) -> Entry {
        Entry {
            flaws: figures.invalid.iter().map(|why| describe_flaw(dir, why)).collect(),
            miss: not_valid.map(|why| inert_line(&format!("{}: {why}", dir.display()))),
            others_share: figures.others_share,
            ..Entry::default()
        }
    }

    /// For a run that is paired with one of the other system. `route_flaws` are the entries of the figures' `invalid` that are about the
    /// generator, the adapters or the route. The one about the generator's `lag` is noise that hits both systems alike.
    pub(crate) fn of_pair(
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
        let mut entry = Entry::new(dir, figures, miss.as_deref());
        let lag = lag.map(|why| describe_flaw(dir, why));
        entry.flaws.retain(|flaw| Some(flaw) != lag.as_ref());
        // An objective is missed, and not undecided, if no flaw can explain that.
        entry.is_spoilt = !entry.is_valid()
            && !route_flaws.is_empty()
            && figures.invalid.iter().all(|why| route_flaws.contains(why))
            && unmet.is_none_or(|one| one.outcome != Outcome::Missed);
        entry
    }

    pub(crate) fn with_run(self, run: Run) -> Entry {
        Entry { run, ..self }
    }

    /// Why the run rules out `valid`, if it counts.
    fn problems(&self) -> &[String] {
        if self.is_sound() { self.miss.as_slice() } else { &self.flaws }
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.problems().is_empty()
    }

    /// Whether it rules out `valid` however many pairs follow.
    fn has_failed(&self) -> bool {
        !self.is_spoilt && !self.is_valid()
    }

    /// A flaw that is not the machine's, such as a crash.
    pub(crate) fn failure(&self) -> Option<&str> {
        if self.is_spoilt { None } else { self.flaws.first().map(String::as_str) }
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

    /// The system without the runs of some pairs, which are counted from 1.
    pub(crate) fn without(&self, pairs: &BTreeMap<usize, String>) -> System {
        let kept = (1..).zip(&self.entries).filter(|(pair, _)| !pairs.contains_key(pair));
        System { name: self.name.clone(), entries: kept.map(|(_, entry)| entry.clone()).collect() }
    }

    fn others_share(&self) -> Option<f64> {
        let sum: Option<f64> = self.entries.iter().map(|entry| entry.others_share).sum();
        Some(sum? / self.entries.len() as f64)
    }
}

/// The conditions for `valid`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gate {
    pub rules: Rules,
    /// Whether the optional figures must be decided too.
    pub fails_on_undecided: bool,
}

/// The state of a comparison whose runs are paired.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Look {
    pub design: Design,
    /// The time that the pairs have taken.
    pub elapsed: Duration,
    /// Whether a pass must wait for a time without a busy neighbour.
    pub waits_for_calm: bool,
}

/// The comparison of each figure.
#[derive(Debug, Serialize)]
pub(crate) struct Figures {
    pub metrics: Vec<Comparison>,
    /// Those of single kinds of operations.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub latencies: Vec<Comparison>,
    pub errors: Vec<ErrorComparison>,
}

impl Figures {
    fn new([before, after]: &[Vec<Run>; 2], design: Design, gate: &Gate) -> Figures {
        let errors = compare_errors(before, after, &gate.rules);
        let mut all = compare([before, after], design, &gate.rules);
        for one in &mut all {
            one.is_required |= gate.fails_on_undecided;
            // A store that sheds load serves the rest sooner.
            if one.verdict == Verdict::Better && errors.iter().any(ErrorComparison::has_risen) {
                one.verdict = Verdict::NoWorse;
            }
        }
        let (metrics, latencies) = all.into_iter().partition(|one| one.operation.is_none());
        Figures { metrics, latencies, errors }
    }

    pub(crate) fn timings(&self) -> impl Iterator<Item = &Comparison> {
        self.metrics.iter().chain(&self.latencies)
    }

    fn leave_timings_open(&mut self) {
        for one in self.metrics.iter_mut().chain(&mut self.latencies) {
            one.verdict = Verdict::Undecided;
            one.interval = (0.0, f64::INFINITY);
            one.doubt = None;
        }
    }

    /// Whether the estimate of a figure that must be decided is a regression, so that further runs may prove it.
    fn suggests_regression(&self) -> bool {
        self.timings().any(|one| one.is_required && one.suggests_regression())
            || self.errors.iter().any(ErrorComparison::has_risen)
    }

    /// The name and the size of each figure that is chosen by its result, and by whether it must be decided.
    fn named(&self, gate: &Gate, is_chosen: impl Fn(Verdict, bool) -> bool) -> Vec<(String, f64)> {
        let timings = self.timings().filter(|one| is_chosen(one.verdict, one.is_required));
        let errors = self.errors.iter().filter(|one| is_chosen(one.verdict, true));
        let errors = errors.map(|one| (format!("errors of {}", one.operation), gate.rules.sizes.usual()));
        timings.map(|one| (one.to_string(), one.size)).chain(errors).collect()
    }

    fn regressions(&self, gate: &Gate) -> Vec<(String, f64)> {
        self.named(gate, |verdict, _| verdict == Verdict::Worse)
    }
}

/// Such as `5 % in p50, p97 and of 25 % in p99`.
fn sizes_in(figures: &[(String, f64)]) -> String {
    let group = |same: &[(String, f64)]| {
        let names: Vec<&str> = same.iter().map(|(name, _)| name.as_str()).collect();
        format!("{} % in {}", (same[0].1 * 1e4).round() / 100.0, inert_line(&names.join(", ")))
    };
    figures.chunk_by(|one, other| one.1 == other.1).map(group).collect::<Vec<_>>().join(" and of ")
}

/// Why a figure is undecided, and what would decide it. `elapsed` is the time of its measurement, if more of it can follow.
fn explain(Doubt { cause, factor }: Doubt, elapsed: Option<Duration>) -> String {
    let why = match cause {
        Cause::NotMeasured => {
            return "a system has no such figure; the CPU time needs separate servers on this machine"
                .to_owned();
        }
        Cause::FewRequests => "too few requests lie beyond it",
        Cause::FewStarts => "too few starts show how much starts differ",
        Cause::StartsDiffer => "it differs much from start to start",
        Cause::Noise => "it varies much from moment to moment",
        Cause::NearSize => "its change is too near to the size",
    };
    // The estimates are rough.
    let factor = factor.map(|factor| factor.max(1.2));
    let need = match factor.zip(elapsed).map(|(factor, elapsed)| (factor - 1.0) * elapsed.as_secs_f64()) {
        Some(more_s @ ..100.0) => format!("it needs about {:.0} s more", (more_s / 5.0).ceil() * 5.0),
        Some(more_s) => format!("it needs about {:.0} min more, or a larger size", more_s / 60.0),
        None if let Some(factor) = factor => {
            format!("it needs about {factor:.1} times as many runs, or a larger size")
        }
        None => "more time will not decide it, so give it another size".to_owned(),
    };
    format!("{why}; {need}")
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
    /// A sentence for each figure that must be decided, and is not.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undecided: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// In a trend, the figures that changed with this bench.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed: Vec<String>,
    /// The spoilt pairs that do not count, by their number from 1, with the reason.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<usize, String>,
    /// Why the runs rule out `valid`.
    #[serde(skip)]
    pub flaws: Vec<String>,
    /// Whether further runs may change the outcome.
    #[serde(skip)]
    pub is_open: bool,
}

impl Compared {
    /// For benches that have run at any time.
    pub(crate) fn of_benches(sides: [&System; 2], gate: &Gate) -> Compared {
        Compared::of_stored(sides, Design::Apart, gate)
    }

    /// For a bench of a trend against the first one. The other benches show how much runs differ, so a regression counts only if
    /// the trend has one too.
    pub(crate) fn of_trend(sides: [&System; 2], has_worsened: bool, gate: &Gate) -> Compared {
        let is_repeated = sides.iter().all(|side| side.entries.len() > 1);
        let compared =
            Compared::of_stored(sides, if is_repeated { Design::Apart } else { Design::Single }, gate);
        if compared.verdict == Conclusion::Anomaly && !has_worsened {
            return Compared::of_benches(sides, gate);
        }
        compared
    }

    fn of_stored(sides: [&System; 2], design: Design, gate: &Gate) -> Compared {
        let mut figures = Figures::new(&sides.map(System::runs), design, gate);
        let mut obstacle = None;
        if design == Design::Apart && sides.iter().any(|side| side.entries.len() < 2) {
            obstacle = Some(
                "a single bench does not show how much runs differ, so name several of each system, as in A1,A2,A3 B1,B2,B3, or use \
                 `assay bench --vs`"
                    .to_owned(),
            );
        } else if let [Some(one), Some(other)] = sides.map(System::others_share)
            && (one - other).abs() > OTHERS_DIFFERENCE_MAX
        {
            let [one, other] = [one, other].map(|share| share * 100.0);
            obstacle = Some(format!(
                "other programs took {one:.0} % and {other:.0} % of the machine, so alternate the runs with `assay bench --vs`"
            ));
        }
        if obstacle.is_some() {
            figures.leave_timings_open();
        }
        let sound = sides.map(|side| side.runs_where(|at| side.entries[at].is_sound()));
        let regressions = confirmed(&figures, sides, &sound, design, gate);
        Compared::new(sides, figures, &regressions, gate, obstacle, None)
    }

    /// For runs of which those with the same index form a pair.
    pub(crate) fn of_pairs(sides: [&System; 2], gate: &Gate, look: Look) -> Compared {
        let [before, after] = sides;
        let pairs = before.entries.len();
        let mut spoilt = BTreeMap::new();
        for (pair, (one, other)) in (1..).zip(before.entries.iter().zip(&after.entries)) {
            if !one.has_failed() && !other.has_failed() {
                spoilt.extend(
                    one.problems().iter().chain(other.problems()).next().map(|why| (pair, why.clone())),
                );
            }
        }
        let [own, others] = sides.map(|side| side.entries.iter().filter(|entry| entry.is_spoilt).count());
        let are_excused = |pairs: usize| others <= own + pairs.div_ceil(EXCUSED_ONE_IN);
        let is_mostly_sound = 2 * spoilt.len() < pairs;
        if !spoilt.is_empty() && is_mostly_sound && are_excused(pairs) {
            let compared =
                Compared::of_all_pairs([&before.without(&spoilt), &after.without(&spoilt)], gate, look);
            return Compared { left_out: spoilt, ..compared };
        }
        let mut compared = Compared::of_all_pairs(sides, gate, look);
        compared.is_open |= compared.verdict == Conclusion::Unknown
            && !spoilt.is_empty()
            && 2 * spoilt.len() <= pairs
            && are_excused(PAIRS_MAX)
            && !before.entries.iter().chain(&after.entries).any(Entry::has_failed);
        compared
    }

    fn of_all_pairs(sides: [&System; 2], gate: &Gate, look: Look) -> Compared {
        let runs = sides.map(System::runs);
        let figures = Figures::new(&runs, look.design, gate);
        let sound =
            sides.map(|side| side.runs_where(|at| sides.iter().all(|side| side.entries[at].is_sound())));
        let regressions = confirmed(&figures, sides, &sound, look.design, gate);
        let calm = Calm::of([&runs[0], &runs[1]]);
        let [others, disturbed] =
            [calm.others_share, calm.disturbed_share()].map(|share| (share * 100.0).round());
        let mut compared = Compared::new(sides, figures, &regressions, gate, None, Some(look.elapsed));
        if calm.is_crowded() {
            let note = format!(
                "other programs never took less than {others} % of the machine, and their delays may hide a small regression"
            );
            if compared.verdict == Conclusion::Valid && look.waits_for_calm {
                compared.verdict = Conclusion::Unknown;
                compared.sentence = format!("no regression so far, but {note}");
                compared.is_open = true;
            } else {
                compared.notes.push(note);
            }
        } else if disturbed > 0.0 {
            compared.notes.push(format!(
                "other programs were busy during {disturbed} % of the load; figures that they changed rest on the calmer time"
            ));
        }
        compared.is_open &= 2 * sound[0].len() >= runs[0].len();
        compared
    }

    /// `obstacle` is the reason why no figure can be decided, with its remedy.
    fn new(
        [before, after]: [&System; 2],
        figures: Figures,
        regressions: &[(String, f64)],
        gate: &Gate,
        obstacle: Option<String>,
        elapsed: Option<Duration>,
    ) -> Compared {
        let entries = before.entries.iter().chain(&after.entries);
        let flaws: Vec<String> = entries.flat_map(Entry::problems).cloned().collect();
        let in_doubt =
            figures.named(gate, |verdict, is_required| is_required && verdict == Verdict::Undecided);
        let doubts =
            || figures.timings().filter(|one| one.is_required).filter_map(|one| Some((one, one.doubt?)));
        // After a run that is not valid, or without one of the figures, only a regression can change the verdict.
        let can_pass = flaws.is_empty() && doubts().all(|(_, doubt)| doubt.cause != Cause::NotMeasured);
        let is_open =
            regressions.is_empty() && !in_doubt.is_empty() && (can_pass || figures.suggests_regression());
        let mut undecided = Vec::new();
        let (verdict, sentence) = if !regressions.is_empty() {
            (Conclusion::Anomaly, format!("a regression of more than {}", sizes_in(regressions)))
        } else if !flaws.is_empty() {
            (Conclusion::Unknown, "not all runs are valid".to_owned())
        } else if !in_doubt.is_empty() {
            undecided.extend(
                doubts().map(|(one, doubt)| inert_line(&format!("{one}: {}", explain(doubt, elapsed)))),
            );
            let errors = figures.errors.iter().filter(|one| one.verdict == Verdict::Undecided);
            undecided.extend(errors.map(|one| {
                inert_line(&format!(
                    "errors of {}: they are too few or too uneven; measure for longer",
                    one.operation
                ))
            }));
            let obstacle = obstacle.map(|why| format!("; {why}")).unwrap_or_default();
            (
                Conclusion::Unknown,
                format!("a regression of {} is not ruled out{obstacle}", sizes_in(&in_doubt)),
            )
        } else {
            let cleared = figures.timings().filter(|one| one.verdict != Verdict::Undecided);
            let cleared = cleared.filter(|one| one.is_required || one.operation.is_none());
            let cleared: Vec<_> = cleared.map(|one| (one.to_string(), one.size)).collect();
            (Conclusion::Valid, format!("no regression of {}, and none in errors", sizes_in(&cleared)))
        };
        let [before, after] = [before, after].map(|side| side.name.clone());
        Compared {
            before,
            after,
            verdict,
            sentence,
            figures,
            undecided,
            notes: Vec::new(),
            changed: Vec::new(),
            left_out: BTreeMap::new(),
            flaws,
            is_open,
        }
    }
}

/// The regressions that the `sound` runs show too.
fn confirmed(
    figures: &Figures,
    sides: [&System; 2],
    sound: &[Vec<Run>; 2],
    design: Design,
    gate: &Gate,
) -> Vec<(String, f64)> {
    let mut regressions = figures.regressions(gate);
    if sides.iter().zip(sound).any(|(side, sound)| sound.len() < side.entries.len()) {
        let of_sound = Figures::new(sound, design, gate).regressions(gate);
        regressions.retain(|figure| of_sound.contains(figure));
    }
    regressions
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

    pub(crate) fn in_turns(sides: [&System; 2], gate: &Gate) -> Compared {
        let look = Look { design: Design::Turns, elapsed: Duration::from_secs(60), waits_for_calm: true };
        Compared::of_pairs(sides, gate, look)
    }

    fn status(new: fn([&System; 2], &Gate) -> Compared, before: &System, after: &System) -> u8 {
        judge(&[new([before, after], &Gate::default())]).verdict.exit_code()
    }

    #[test]
    fn regression_fails_and_a_run_that_is_not_valid_gives_no_pass() {
        let base = bench(10_000, 1, 0);
        for (after, expected) in [
            (base.clone(), 0),
            (bench(5000, 1, 0), 1),
            (bench(13_000, 1, 30), 1),
            (flawed(&bench(5000, 1, 0)), 3),
            (Entry { miss: Some("too many errors".to_owned()), ..base.clone() }, 3),
        ] {
            assert_eq!(
                status(Compared::of_benches, &system(&[(&base, 4)]), &system(&[(&after, 4)])),
                expected
            );
        }
    }

    #[test]
    fn only_named_figures_count_and_each_must_be_decided() {
        let [fast, slow] = [10_000, 5000].map(|rate| system(&[(&bench(rate, 1, 0), 6)]));
        for (sizes, says) in [
            ("p50:5%,p99:25%", "no regression of 5 % in p50 and of 25 % in p99, and none in errors"),
            ("throughput:20%", "a regression of more than 20 % in throughput"),
            ("p50:5%,cpu:5%", "a regression of 5 % in cpu is not ruled out"),
        ] {
            let gate = Gate {
                rules: Rules { sizes: sizes.parse().unwrap(), ..Rules::default() },
                ..Gate::default()
            };
            let compared = in_turns([&fast, &slow], &gate);
            assert_eq!((compared.sentence.as_str(), compared.is_open), (says, false));
        }
    }

    #[test]
    fn undecided_figure_says_why_and_how_long_it_would_take() {
        let two = system(&[(&bench(10_000, 1, 0), 2)]);
        let compared = in_turns([&two; 2], &Gate::default());
        assert!(compared.is_open);
        assert_eq!(
            compared.undecided[1],
            "p50: too few starts show how much starts differ; it needs about 2 min more, or a larger size"
        );
    }

    #[test]
    fn single_benches_decide_no_timing_unless_a_trend_confirms_it() {
        let [fast, slow] = [10_000, 5000].map(|rate| system(&[(&bench(rate, 1, 0), 1)]));
        for after in [&fast, &slow] {
            assert_eq!(status(Compared::of_benches, &fast, after), 3);
        }
        let in_trend = |after, has_worsened| {
            Compared::of_trend([&fast, after], has_worsened, &Gate::default()).verdict.exit_code()
        };
        assert_eq!([in_trend(&fast, false), in_trend(&slow, false), in_trend(&slow, true)], [0, 3, 1]);
    }

    #[test]
    fn regression_counts_if_the_sound_runs_show_it_too() {
        let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
        let base = system(&[(&fast, 6)]);
        for new in [Compared::of_benches, in_turns] {
            assert_eq!(status(new, &base, &system(&[(&slow, 5), (&flawed(&slow), 1)])), 1);
            assert_eq!(status(new, &base, &system(&[(&fast, 1), (&flawed(&slow), 5)])), 3);
        }
    }

    #[test]
    fn system_with_more_errors_is_never_better() {
        let before = system(&[(&bench(10_000, 1, 0), 5)]);
        for (failed, is_better) in [(0, true), (3, false)] {
            let compared = in_turns([&before, &system(&[(&bench(20_000, 1, failed), 5)])], &Gate::default());
            assert_eq!(
                compared.figures.timings().any(|one| one.verdict == Verdict::Better),
                is_better,
                "{compared:?}"
            );
        }
    }

    #[test]
    fn busier_machine_is_no_regression() {
        let on = |rate, share| system(&[(&Entry { others_share: Some(share), ..bench(rate, 1, 0) }, 4)]);
        assert_eq!(status(Compared::of_benches, &on(10_000, 0.05), &on(5000, 0.6)), 3);
    }

    #[test]
    fn late_generator_does_not_keep_pairs_from_deciding() {
        let flaws = ["the generator was late".to_owned()];
        let figures = BenchResults { invalid: flaws.to_vec(), ..BenchResults::default() };
        let late = |rate| {
            let entry = Entry::of_pair(Path::new("run"), &figures, &[], &flaws, Some(&flaws[0]));
            system(&[(&entry.with_run(bench(rate, 1, 0).run), 5)])
        };
        let base = late(10_000);
        assert_eq!([status(in_turns, &base, &late(5000)), status(in_turns, &base, &base)], [1, 0]);
    }

    /// A run of a pair whose adapter was the limit. It has this outcome of its due rate.
    fn limited(entry: &Entry, outcome: Outcome, further_flaw: Option<&str>) -> Entry {
        let route_flaws = ["the adapter was the limit".to_owned()];
        let invalid = route_flaws.iter().cloned().chain(further_flaw.map(str::to_owned)).collect();
        let objective =
            Judged { objective: "the due rate".into(), outcome, sentence: String::new(), is_implied: true };
        let figures = BenchResults { invalid, ..BenchResults::default() };
        Entry::of_pair(Path::new("run"), &figures, &[objective], &route_flaws, None)
            .with_run(entry.run.clone())
    }

    #[test]
    fn spoilt_pair_does_not_count_unless_it_may_show_a_regression() {
        let [fast, slow] = [10_000, 5000].map(|rate| bench(rate, 1, 0));
        let spoilt = limited(&slow, Outcome::Undecided, None);
        let missed = limited(&slow, Outcome::Missed, None);
        let crashed = limited(&slow, Outcome::Undecided, Some("n1 crashed"));
        let outcome = |before: &[(&Entry, usize)], after: &[(&Entry, usize)]| {
            let compared = in_turns([&system(before), &system(after)], &Gate::default());
            (compared.verdict.exit_code(), compared.left_out.len())
        };
        let base = [(&fast, 9)];
        assert_eq!(outcome(&base, &[(&fast, 8), (&spoilt, 1)]), (0, 1));
        assert_eq!(outcome(&[(&spoilt, 3), (&fast, 6)], &base), (0, 3));
        assert_eq!(outcome(&base, &[(&slow, 8), (&spoilt, 1)]), (1, 1));
        assert_eq!(outcome(&base, &[(&fast, 7), (&spoilt, 2)]), (3, 0));
        assert_eq!(outcome(&[(&fast, 11)], &[(&fast, 9), (&spoilt, 2)]), (0, 2));
        assert_eq!(outcome(&base, &[(&spoilt, 9)]), (3, 0));
        for failed in [&missed, &crashed] {
            assert_eq!(outcome(&base, &[(&fast, 8), (failed, 1)]), (3, 0));
            assert_eq!(outcome(&[(&fast, 8), (&spoilt, 1)], &[(&fast, 8), (failed, 1)]), (3, 0));
        }
    }

    #[test]
    fn after_a_failed_run_only_a_likely_regression_gets_further_pairs() {
        let [fast, slow, faster] = [10_000, 5000, 14_000].map(|rate| bench(rate, 1, 0));
        let failed = Entry { miss: Some("too many errors".to_owned()), ..fast.clone() };
        for (slow_runs, is_open) in [(1, false), (3, true)] {
            let after = system(&[(&failed, 1), (&slow, slow_runs), (&faster, 5 - slow_runs)]);
            let compared = in_turns([&system(&[(&fast, 6)]), &after], &Gate::default());
            assert_eq!((compared.verdict, compared.is_open), (Conclusion::Unknown, is_open));
        }
    }
}
