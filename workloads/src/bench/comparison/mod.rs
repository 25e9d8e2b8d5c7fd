//! Decides whether a system has a regression against a baseline.

mod system;
#[cfg(test)]
pub(super) mod tests;

use judge::{Anomaly, Check, Conclusion};
use load::statistics::{
    Calm, Cause, Comparison, Design, Doubt, ErrorComparison, Rules, Run, Verdict, compare, compare_errors,
};
use report::inert_line;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
pub(crate) use system::{Entry, System};

/// The most pairs of runs in one comparison.
pub(crate) const PAIRS_MAX: usize = 100;
/// Maximum number of reasons why runs are not valid. Each run's own report has its reasons.
const FLAWS_SHOWN: usize = 5;
/// The timings of separate benches say nothing if other programs took shares of the machine that differ by more than this.
const OTHERS_DIFFERENCE_MAX: f64 = 0.2;
/// The machine spoils the runs of both systems alike, but a slow store can make its adapter look like the limit. So the second system may
/// have only one more spoilt run than the first in this number of pairs.
const EXCUSED_ONE_IN: usize = 10;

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

    /// Each figure that is chosen by its result, and by whether it must be decided.
    fn named(&self, is_chosen: impl Fn(Verdict, bool) -> bool) -> Vec<Named> {
        let timings = self.timings().filter(|one| is_chosen(one.verdict, one.is_required));
        let errors = self.errors.iter().filter(|one| is_chosen(one.verdict, true));
        let errors = errors.map(|one| (format!("errors of {}", one.operation), None));
        timings.map(|one| (one.to_string(), Some(one.size))).chain(errors).collect()
    }

    fn regressions(&self) -> Vec<Named> {
        self.named(|verdict, _| verdict == Verdict::Worse)
    }
}

/// The name of a figure and its size. Errors have no size, since they change by percentage points.
type Named = (String, Option<f64>);

/// Such as `of 5 % in p50, p97 and of 25 % in p99 and in errors of get`. `of` comes before each size.
fn sizes_in(of: &str, figures: &[Named]) -> String {
    let group = |same: &[Named]| {
        let names: Vec<&str> = same.iter().map(|(name, _)| name.as_str()).collect();
        let size = same[0].1.map(|size| format!("{of} {} % ", (size * 1e4).round() / 100.0));
        format!("{}in {}", size.unwrap_or_default(), inert_line(&names.join(", ")))
    };
    figures.chunk_by(|one, other| one.1 == other.1).map(group).collect::<Vec<_>>().join(" and ")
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
        let sound = sides.map(|side| side.runs_where(|at| side.entries[at].can_show_regression()));
        let regressions = confirmed(&figures, sides, &sound, design, gate);
        Compared::new(sides, figures, &regressions, obstacle, None)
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
        let sound = sides.map(|side| {
            side.runs_where(|at| sides.iter().all(|side| side.entries[at].can_show_regression()))
        });
        let regressions = confirmed(&figures, sides, &sound, look.design, gate);
        let calm = Calm::of([&runs[0], &runs[1]]);
        let [others, disturbed] =
            [calm.others_share, calm.disturbed_share()].map(|share| (share * 100.0).round());
        let mut compared = Compared::new(sides, figures, &regressions, None, Some(look.elapsed));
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
        regressions: &[Named],
        obstacle: Option<String>,
        elapsed: Option<Duration>,
    ) -> Compared {
        let entries = before.entries.iter().chain(&after.entries);
        let flaws: Vec<String> = entries.flat_map(Entry::problems).cloned().collect();
        let in_doubt = figures.named(|verdict, is_required| is_required && verdict == Verdict::Undecided);
        let doubts =
            || figures.timings().filter(|one| one.is_required).filter_map(|one| Some((one, one.doubt?)));
        // After a run that is not valid, or without one of the figures, only a regression can change the verdict.
        let can_pass = flaws.is_empty() && doubts().all(|(_, doubt)| doubt.cause != Cause::NotMeasured);
        let is_open =
            regressions.is_empty() && !in_doubt.is_empty() && (can_pass || figures.suggests_regression());
        let mut undecided = Vec::new();
        let (verdict, sentence) = if !regressions.is_empty() {
            (Conclusion::Anomaly, format!("a regression {}", sizes_in("of more than", regressions)))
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
                format!("a regression {} is not ruled out{obstacle}", sizes_in("of", &in_doubt)),
            )
        } else {
            let cleared = figures.timings().filter(|one| one.verdict != Verdict::Undecided);
            let cleared = cleared.filter(|one| one.is_required || one.operation.is_none());
            let cleared: Vec<_> = cleared.map(|one| (one.to_string(), Some(one.size))).collect();
            (Conclusion::Valid, format!("no regression {}, and none in errors", sizes_in("of", &cleared)))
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
) -> Vec<Named> {
    let mut regressions = figures.regressions();
    if sides.iter().zip(sound).any(|(side, sound)| sound.len() < side.entries.len()) {
        let of_sound = Figures::new(sound, design, gate).regressions();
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
