//! Compares the runs of two systems, figure by figure.

use super::calm::{Calm, Selection};
use super::estimate::{Cause, Design, Estimate, Runs};
use super::metric::Metric;
use super::sample::Run;
use super::sizes::{Sizes, Wanted};
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;

/// A regression is suspected if it shows with this probability of an error.
const SUSPICION: f64 = 0.05;
/// A neighbour hides little of a regression if it changes a figure by less than this share of the size.
const SHIFT_MAX: f64 = 0.5;
/// No gate waits for a measurement that is so many times as long.
const FACTOR_MAX: f64 = 1000.0;

/// Criteria for a difference.
#[derive(Clone, Debug, PartialEq)]
pub struct Rules {
    /// The probability that a true change lies beyond one end of its confidence interval.
    pub alpha: f64,
    pub sizes: Sizes,
}

impl Default for Rules {
    fn default() -> Rules {
        Rules { alpha: 0.01, sizes: Sizes::default() }
    }
}

impl Rules {
    /// For a comparison that is looked at after each pair of runs, and has had this many. Each look shares most of its data with the one
    /// before it, and so adds ever less risk. The risks of all looks together stay below `alpha`, as `simulation.rs` shows.
    pub fn at_look(&self, pairs: usize) -> Rules {
        Rules { alpha: self.alpha / (2 * pairs.max(1)) as f64, ..self.clone() }
    }
}

/// Where the confidence interval of a change lies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Better,
    Worse,
    /// Within the size in both directions.
    Same,
    /// It rules out a regression, and allows an improvement of more than the size.
    NoWorse,
    Undecided,
}

impl Verdict {
    /// `low` and `high` bound a change for the worse.
    pub(super) fn of(low: f64, high: f64, size: f64) -> Verdict {
        if low > size {
            Verdict::Worse
        } else if high < -size {
            Verdict::Better
        } else if high > size {
            Verdict::Undecided
        } else if low < -size {
            Verdict::NoWorse
        } else {
            Verdict::Same
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Better => "better",
            Verdict::Worse => "worse",
            Verdict::Same => "same",
            Verdict::NoWorse => "no worse",
            Verdict::Undecided => "undecided",
        })
    }
}

/// Why a figure is undecided.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Doubt {
    pub cause: Cause,
    /// The factor by which the measurement would have to grow, if its estimates stay.
    pub factor: Option<f64>,
}

/// The comparison of one figure. It is displayed as its name.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    pub metric: Metric,
    pub before: f64,
    pub after: f64,
    /// `after` divided by `before`.
    pub ratio: f64,
    /// Confidence interval of the ratio.
    pub interval: (f64, f64),
    /// The share from which a change is a regression.
    pub size: f64,
    pub verdict: Verdict,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub doubt: Option<Doubt>,
    /// Whether the comparison passes only if this figure is decided. An optional one becomes required by a suspected regression.
    pub is_required: bool,
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.operation {
            Some(operation) => write!(f, "{} of {operation}", self.metric),
            None => self.metric.fmt(f),
        }
    }
}

impl Comparison {
    fn new(wanted: &Wanted, estimate: Option<&Estimate>, alpha: f64) -> Comparison {
        let mut comparison = Comparison {
            operation: wanted.operation.clone(),
            metric: wanted.metric,
            before: f64::NAN,
            after: f64::NAN,
            ratio: f64::NAN,
            interval: (0.0, f64::INFINITY),
            size: wanted.size,
            verdict: Verdict::Undecided,
            doubt: Some(Doubt { cause: Cause::NotMeasured, factor: None }),
            is_required: wanted.is_required,
        };
        let Some(estimate) = estimate else { return comparison };
        [comparison.before, comparison.after] = estimate.values();
        comparison.ratio = estimate.ratio();
        comparison.interval = estimate.interval(alpha);
        comparison.verdict = comparison.verdict_of(comparison.interval);
        comparison.doubt = (comparison.verdict == Verdict::Undecided).then(|| {
            let distance = (comparison.worsening(comparison.ratio) - wanted.size.ln_1p()).abs();
            match estimate.shortfall(alpha, distance) {
                (cause, factor) if factor < FACTOR_MAX => Doubt { cause, factor: Some(factor) },
                (cause, _) if distance > wanted.size / 4.0 => Doubt { cause, factor: None },
                _ => Doubt { cause: Cause::NearSize, factor: None },
            }
        });
        comparison
    }

    fn worsening(&self, ratio: f64) -> f64 {
        if self.metric.more_is_better() { -ratio.ln() } else { ratio.ln() }
    }

    fn verdict_of(&self, (low, high): (f64, f64)) -> Verdict {
        let [one, other] = [low, high].map(|ratio| self.worsening(ratio));
        Verdict::of(one.min(other), one.max(other), self.size.ln_1p())
    }

    /// Whether the estimate is a regression, so that further runs may prove it.
    pub fn suggests_regression(&self) -> bool {
        self.worsening(self.ratio) > self.size.ln_1p()
    }
}

/// Compares the figures that the rules ask for. An optional one that a system lacks is left out.
pub fn compare(sides: [&[Run]; 2], design: Design, rules: &Rules) -> Vec<Comparison> {
    let kinds: BTreeSet<&String> = sides.into_iter().flatten().flat_map(|run| run.kinds.keys()).collect();
    let selections = if design == Design::Slices { Calm::of(sides).selections() } else { Vec::new() };
    let of_figure = |wanted: &Wanted| {
        let view = |selection: Option<&Selection>| {
            let runs = sides.map(|runs| intervals(runs, wanted.operation.as_ref(), selection));
            View::new(wanted, Estimate::new(wanted.metric, &runs, design).as_ref(), rules.alpha)
        };
        choose(&selections.iter().map(Some).chain([None]).map(view).collect::<Vec<_>>())
    };
    let wanted = rules.sizes.wanted(&kinds.into_iter().collect::<Vec<_>>());
    wanted.iter().map(of_figure).filter(|one| one.is_required || !one.ratio.is_nan()).collect()
}

/// One figure in a selection of the intervals.
struct View {
    comparison: Comparison,
    /// Whether it points to a regression.
    is_suspected: bool,
}

impl View {
    fn new(wanted: &Wanted, estimate: Option<&Estimate>, alpha: f64) -> View {
        let comparison = Comparison::new(wanted, estimate, alpha);
        let is_suspected = comparison.suggests_regression()
            && estimate.is_some_and(|one| comparison.verdict_of(one.interval(SUSPICION)) == Verdict::Worse);
        View { comparison, is_suspected }
    }

    /// The logarithm of the figure, midway between the systems.
    fn level(&self) -> f64 {
        self.comparison.before.ln().midpoint(self.comparison.after.ln())
    }

    fn width(&self) -> f64 {
        self.comparison.interval.1 / self.comparison.interval.0
    }
}

/// `views` go from the calm intervals to all. The most exact one counts, of those in which other programs have hardly changed the figure.
fn choose(views: &[View]) -> Comparison {
    let [calm, all] = [&views[0], &views[views.len() - 1]];
    let is_like_calm = |view: &&View| (view.level() - calm.level()).abs() <= SHIFT_MAX * calm.comparison.size;
    let exact = views.iter().filter(is_like_calm).min_by(|one, other| one.width().total_cmp(&other.width()));
    // A store may itself disturb the machine, through a process that Assay does not see. So all intervals together can accuse it too.
    let gravity = |view: &&View| (view.comparison.verdict == Verdict::Worse, view.is_suspected);
    let chosen = [calm, all, exact.unwrap_or(calm)].into_iter().max_by_key(gravity).unwrap_or(calm);
    Comparison {
        is_required: chosen.comparison.is_required || chosen.is_suspected,
        ..chosen.comparison.clone()
    }
}

fn intervals<'a>(runs: &'a [Run], operation: Option<&String>, selection: Option<&Selection>) -> Runs<'a> {
    let of_run = |(number, run): (usize, &'a Run)| {
        let is_kept =
            |at: &usize| selection.is_none_or(|selection| selection[number].get(*at) == Some(&true));
        (0..run.intervals.len()).filter(is_kept).map(|at| run.interval(operation, at)).collect()
    };
    runs.iter().enumerate().map(of_run).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resources::CpuUse;

    const MS: u64 = 1_000_000;

    /// Eight intervals, each with its response times in ms and their counts.
    fn run(times: impl Fn(usize) -> Vec<(u64, u64)>) -> Run {
        Run::new(
            (0..8).map(|at| (1000.0, times(at).into_iter().map(|(ms, count)| (ms * MS, count)).collect())),
        )
    }

    fn steady(times: &[(u64, u64)], count: usize) -> Vec<Run> {
        vec![run(|_| times.to_vec()); count]
    }

    fn of_figure(figure: &str, before: &[Run], after: &[Run], design: Design, rules: &Rules) -> Comparison {
        compare([before, after], design, rules).into_iter().find(|one| one.to_string() == figure).unwrap()
    }

    #[test]
    fn change_is_tested_against_the_size() {
        let rules = Rules { sizes: Sizes::all(0.1), ..Rules::default() };
        for design in [Design::Slices, Design::Turns, Design::Apart] {
            for (ms, verdict) in [
                (80, Verdict::Better),
                (91, Verdict::NoWorse),
                (107, Verdict::Same),
                (110, Verdict::Undecided),
                (115, Verdict::Worse),
            ] {
                let p50 = of_figure("p50", &steady(&[(100, 99)], 8), &steady(&[(ms, 99)], 8), design, &rules);
                assert_eq!(p50.verdict, verdict, "{design:?}: {p50:?}");
            }
        }
    }

    #[test]
    fn small_alpha_still_finds_a_regression() {
        let rules = Rules { alpha: 0.0005, ..Rules::default() };
        let p50 = of_figure("p50", &steady(&[(20, 50)], 3), &steady(&[(100, 10)], 3), Design::Apart, &rules);
        assert_eq!(p50.verdict, Verdict::Worse);
    }

    #[test]
    fn undecided_figure_has_its_cause() {
        let rules = Rules { sizes: "5%,mean:5%,cpu:5%".parse().unwrap(), ..Rules::default() };
        let cause = |figure, before: &[Run], after: &[Run]| {
            of_figure(figure, before, after, Design::Slices, &rules).doubt.map(|doubt| doubt.cause)
        };
        let [few, two, eight] = [(1, 8), (99, 2), (99, 8)].map(|(each, runs)| steady(&[(100, each)], runs));
        assert_eq!(cause("p97", &few, &few), Some(Cause::FewRequests));
        assert_eq!(cause("p50", &two, &two), Some(Cause::FewStarts));
        let uneven = [steady(&[(70, 99)], 4), steady(&[(130, 99)], 4)].concat();
        assert_eq!(cause("mean", &eight, &uneven), Some(Cause::StartsDiffer));
        assert_eq!(cause("cpu", &eight, &eight), Some(Cause::NotMeasured));
    }

    #[test]
    fn suspected_regression_of_an_optional_figure_must_be_decided() {
        let [before, after] = [100, 130].map(|ms| steady(&[(10, 980), (ms, 20)], 3));
        let p99 = of_figure("p99", &before, &after, Design::Slices, &Rules::default().at_look(30));
        assert_eq!((p99.verdict, p99.is_required), (Verdict::Undecided, true));
    }

    #[test]
    fn neighbour_hides_no_regression_and_excuses_none() {
        let rules = Rules { sizes: Sizes::all(0.1), ..Rules::default() };
        // The slowest twentieth takes the first time while the machine is calm, and the second one else.
        let runs = |tails: [u64; 2]| {
            let mut one = run(|at| vec![(1, 950), (tails[usize::from(at >= 5)], 50)]);
            for (at, interval) in one.intervals.iter_mut().enumerate() {
                let busy_share = if at >= 5 { 1.0 } else { 0.0 };
                interval.cpu = Some(CpuUse { busy_share, ..CpuUse::default() });
            }
            vec![one; 8]
        };
        for (tails, verdict) in
            [([10, 90], Verdict::Same), ([12, 90], Verdict::Worse), ([10, 900], Verdict::Worse)]
        {
            let figure = if tails[1] > 90 { "p99" } else { "p97" };
            let tail = of_figure(figure, &runs([10, 90]), &runs(tails), Design::Slices, &rules);
            assert_eq!(tail.verdict, verdict, "{tail:?}");
        }
    }
}
