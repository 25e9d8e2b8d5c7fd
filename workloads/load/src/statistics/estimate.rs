//! The ratio of one figure between two systems, with its confidence interval.
//!
//! Two kinds of chance blur it, and each has its own margin. The many intervals show the noise of the machine and of the requests. The
//! few runs show how much more the starts of a system differ. All margins are of the logarithm of the ratio.

use super::correlation::correlation_time;
use super::metric::Metric;
use super::pool::{Pool, weight};
use super::sample::IntervalSample;
use super::student;
use serde::Serialize;

/// The least standard deviation between starts. Few starts may agree more closely by chance.
const LUCK_MIN: f64 = 0.01;
/// With more degrees of freedom, Student's distribution hardly changes.
const DEGREES_MAX: usize = 60;
/// With fewer starts, their number is the cause of a wide margin, and not their differences.
const STARTS_FEW: usize = 6;
/// The few operations beyond a percentile may fall evenly by chance, so each side gets the variance of so many more.
const BEYOND_ASSUMED: f64 = 4.0;
/// A percentile needs about so many operations beyond it.
const BEYOND_NEEDED: f64 = 20.0;

/// How the runs of two systems were made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Design {
    /// The runs with the same index took turns in slices, so their intervals with the same index met the same machine.
    Slices,
    /// The runs with the same index followed each other.
    Turns,
    /// At any time.
    Apart,
    /// At any time, and a trend shows how much starts differ.
    Single,
}

/// The main reason why an interval is wide.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    NotMeasured,
    FewRequests,
    FewStarts,
    StartsDiffer,
    Noise,
    /// The change is so near to the size that no time would decide it.
    NearSize,
}

/// The intervals of each run of one system.
pub(super) type Runs<'a> = Vec<Vec<&'a IntervalSample>>;

/// A variance with the degrees of freedom of its estimate.
#[derive(Clone, Copy, Debug)]
struct Variance {
    value: f64,
    degrees: usize,
}

impl Variance {
    fn margin(self, p: f64) -> f64 {
        match self.degrees {
            0 => f64::INFINITY,
            degrees => student::quantile(p, degrees.min(DEGREES_MAX)) * self.value.sqrt(),
        }
    }
}

pub(super) struct Estimate {
    metric: Metric,
    pools: [Pool; 2],
    noise: Variance,
    starts: Option<Variance>,
}

impl Estimate {
    /// `None` if a system lacks the figure.
    pub(super) fn new(metric: Metric, sides: &[Runs<'_>; 2], design: Design) -> Option<Estimate> {
        let all = sides.each_ref().map(|runs| runs.concat());
        let pools = all.each_ref().map(|intervals| Pool::of(metric, intervals));
        if pools.iter().any(|pool| pool.value() <= 0.0) {
            return None;
        }
        let noise = noise(&pools, &all, design);
        // Only slices measure the CPU time of each interval.
        let needs_starts = design != Design::Single || metric == Metric::Cpu;
        let starts = needs_starts.then(|| starts(metric, &pools, sides, design, noise.value));
        Some(Estimate { metric, pools, noise, starts })
    }

    pub(super) fn values(&self) -> [f64; 2] {
        self.pools.each_ref().map(Pool::value)
    }

    pub(super) fn ratio(&self) -> f64 {
        let [before, after] = self.values();
        after / before
    }

    /// The true ratio lies beyond either end with the probability `p`.
    pub(super) fn interval(&self, p: f64) -> (f64, f64) {
        let of_starts = self.starts.map_or(0.0, |starts| starts.margin(p));
        let [down, up] = self.margins_of_noise(p).map(|margin| margin.hypot(of_starts));
        (self.ratio() / down.exp(), self.ratio() * up.exp())
    }

    /// Downwards and upwards. Those of a percentile follow the measured times, which may have a gap on one side.
    fn margins_of_noise(&self, p: f64) -> [f64; 2] {
        let margin = self.noise.margin(p);
        let Some(share) = self.metric.share() else { return [margin; 2] };
        let [before, after] = &self.pools;
        let shift = margin / (before.slope() + after.slope());
        [-shift, shift].map(|shift| {
            let margin =
                (after.time_ms(share + shift) / before.time_ms(share - shift) / self.ratio()).ln().abs();
            if margin.is_nan() { f64::INFINITY } else { margin }
        })
    }

    /// Why the interval is wider than `distance`, and the factor by which the measurement must grow for that.
    pub(super) fn shortfall(&self, p: f64, distance: f64) -> (Cause, f64) {
        let [down, up] = self.margins_of_noise(p);
        let of_noise = f64::midpoint(down, up);
        if let Some(share) = self.metric.share()
            && of_noise.is_infinite()
        {
            let beyond = share.min(1.0 - share) * self.pools[0].weight().min(self.pools[1].weight());
            return (Cause::FewRequests, (BEYOND_NEEDED / beyond).max(2.0));
        }
        let starts = self.starts.unwrap_or(Variance { value: 0.0, degrees: DEGREES_MAX });
        // Further starts also bring degrees of freedom.
        let later = Variance { degrees: starts.degrees.max(2 * STARTS_FEW), ..starts };
        let factor = (of_noise.hypot(later.margin(p)) / distance).powi(2);
        let for_starts = STARTS_FEW as f64 / (starts.degrees + 1) as f64;
        if for_starts > factor.max(1.0) {
            (Cause::FewStarts, for_starts)
        } else if later.margin(p) > of_noise {
            (Cause::StartsDiffer, factor)
        } else {
            (Cause::Noise, factor)
        }
    }
}

fn noise(pools: &[Pool; 2], all: &[Vec<&IntervalSample>; 2], design: Design) -> Variance {
    let [before, after] = [0, 1].map(|side| pools[side].influences(&all[side]));
    let of_sum = |parts: &[f64]| {
        let count = parts.len() as f64;
        parts.iter().map(|part| part * part).sum::<f64>() * count / (count - 1.0).max(1.0)
    };
    let least: f64 = pools.iter().map(|pool| BEYOND_ASSUMED * (pool.slope() / pool.weight()).powi(2)).sum();
    if design == Design::Slices {
        let differences: Vec<f64> = before.iter().zip(&after).map(|(before, after)| after - before).collect();
        return Variance { value: least + of_sum(&differences), degrees: differences.len() - 1 };
    }
    let mut sum = Variance { value: least, degrees: 0 };
    for parts in [before, after] {
        let time = correlation_time(&parts);
        sum.value += of_sum(&parts) * time;
        sum.degrees += (parts.len() as f64 / time) as usize - 1;
    }
    sum
}

/// The part of one run, or of one pair, in a figure.
#[derive(Clone, Copy)]
struct Part {
    weight: f64,
    /// The logarithm of the figure without it.
    rest: f64,
    /// The logarithm of its own median, if the figure is a percentile.
    median: f64,
}

/// The variance that the runs show beyond the noise. It follows from the change of the ratio when one run, or one pair, is left out.
///
/// A percentile of runs that differ much lies within one of them, and then hardly changes without another. So it gets at least the variance
/// that the runs' medians show.
fn starts(metric: Metric, pools: &[Pool; 2], sides: &[Runs<'_>; 2], design: Design, noise: f64) -> Variance {
    let [before, after] = [0, 1].map(|side| {
        let part = |run: &Vec<&IntervalSample>| Part {
            weight: run.iter().map(|one| weight(metric, one)).sum(),
            rest: pools[side].without(run).value().ln(),
            median: metric.share().map_or(0.0, |_| Pool::of(Metric::P50, run).value().ln()),
        };
        sides[side].iter().map(part).collect::<Vec<_>>()
    });
    let of_pair = |(one, other): (&Part, &Part)| Part {
        weight: one.weight.min(other.weight),
        rest: other.rest - one.rest,
        median: other.median - one.median,
    };
    let groups = match design {
        Design::Slices | Design::Turns => vec![before.iter().zip(&after).map(of_pair).collect()],
        Design::Apart | Design::Single => vec![before, after],
    };
    let mut sum = Variance { value: 0.0, degrees: 0 };
    let mut least = 0.0_f64;
    for mut parts in groups {
        parts.retain(|part| part.weight > 0.0);
        let total = |of: &dyn Fn(&Part) -> f64| parts.iter().map(of).sum::<f64>();
        let whole = total(&|part| part.weight);
        // A short run counts as a part of one. Source: Kish, "Survey Sampling".
        let count = whole.powi(2) / total(&|part| part.weight.powi(2));
        let rest = total(&|part| part.rest) / parts.len() as f64;
        let median = total(&|part| part.median * part.weight / whole);
        let of_rests = total(&|part| (part.rest - rest).powi(2)) * (count - 1.0) / count;
        let of_medians =
            total(&|part| ((part.median - median) * part.weight / whole).powi(2)) * count / (count - 1.0);
        if count < 1.5 || !of_rests.is_finite() {
            return Variance { value: LUCK_MIN.powi(2), degrees: 0 };
        }
        sum.value += of_rests.max(of_medians);
        sum.degrees += count.round() as usize - 1;
        least = least.max(LUCK_MIN.powi(2) / count);
    }
    Variance { value: (sum.value - noise).max(least), ..sum }
}
