//! Objectives as users write them, such as `p95{get,during-faults}<10ms`.

use crate::interval::EVENT;

const METRICS: &str = "write a percentile such as p95, or mean, max or outage, then `<` and a time such as 10ms; or errors<0.1%, or \
                       rate>1000";
const NO_SHARE: &str = "write a share of the operations, such as errors<1%, or errors<=0 for none";
const RATE_OF_K6: &str = "write rate>1000 for operations per second, or errors<1% for k6's rate of failures";
const NO_WINDOW: &str =
    "write one window of at least 100ms, such as every=10s or every=1m; an outage takes none";
const WINDOW_MS_MIN: f64 = 100.0;
const NO_UNIT: &str = "add the unit of the time: us, ms or s. k6's limits are in ms";

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Objective {
    pub(crate) bound: Bound,
    /// The name of an operation; `None` for all but the events of watches.
    pub(crate) kind: Option<String>,
    pub(crate) period: Period,
    /// It must hold in every window of this length.
    pub(crate) window_ms: Option<f64>,
    pub(crate) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bound {
    /// Response time at a percentile, in ms. Percentile 100 is the maximum.
    Percentile(f64, f64),
    /// Mean response time, in ms.
    Mean(f64),
    /// Largest share of failed operations.
    Errors(f64),
    /// Least number of successful operations per second.
    Rate(f64),
    /// Longest time without a successful operation, in ms.
    Outage(f64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    Whole,
    DuringFaults,
    OutsideFaults,
}

impl Objective {
    pub(super) fn has_kind(&self, kind: &str) -> bool {
        self.kind.as_ref().map_or(kind != EVENT, |own| own == kind)
    }

    pub(super) fn covers(&self, period: Period) -> bool {
        self.period == Period::Whole || self.period == period
    }

    /// The remedy for an objective that probably means something else than it says. Such a one changes no implied objective.
    pub(super) fn ambiguity(&self) -> Option<&'static str> {
        match self.bound {
            Bound::Errors(1.0) if !self.text.ends_with('%') => Some(
                "without `%`, 1 means all operations: write errors<1% for one in a hundred, or errors<=0 for none",
            ),
            Bound::Rate(..1.0) if !self.text.ends_with("/s") => Some(
                "`rate` counts operations per second: add `/s`, or limit the share of failures with errors<1%",
            ),
            Bound::Percentile(..1.0, _) => Some("a percentile is no fraction: write p95 and not p0.95"),
            _ => None,
        }
    }
}

impl Period {
    /// Its word in the braces of an objective.
    pub(super) fn filter(self) -> Option<&'static str> {
        match self {
            Period::Whole => None,
            Period::DuringFaults => Some("during-faults"),
            Period::OutsideFaults => Some("outside-faults"),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("`{part}` is no objective: {remedy}")]
pub(crate) struct Malformed {
    part: String,
    remedy: &'static str,
}

/// Parses objectives that are separated by commas.
pub(crate) fn parse(text: &str) -> Result<Vec<Objective>, Malformed> {
    let mut is_in_braces = false;
    let is_separator = |letter| {
        is_in_braces = letter == '{' || is_in_braces && letter != '}';
        letter == ',' && !is_in_braces
    };
    let parts = text.split(is_separator).map(str::trim).filter(|part| !part.is_empty());
    parts.map(|part| objective(part).map_err(|remedy| Malformed { part: part.to_owned(), remedy })).collect()
}

fn objective(text: &str) -> Result<Objective, &'static str> {
    let (subject, limit) = text.split_once(['<', '>']).ok_or(METRICS)?;
    let is_least = text[subject.len()..].starts_with('>');
    let limit = limit.trim_start_matches('=').trim();
    let (metric, filters) = match subject.split_once('{') {
        Some((metric, rest)) => {
            (metric, rest.trim_end().strip_suffix('}').ok_or("close the braces before the limit")?)
        }
        None => (subject, ""),
    };
    let bound_at = |limit: &str| bound(&metric.trim().to_ascii_lowercase(), is_least, limit);
    let lacks_unit = || positive(limit).is_some() && bound_at("1ms").is_some();
    let remedy = || match metric.trim() {
        "errors" if !is_least => NO_SHARE,
        "rate" if !is_least => RATE_OF_K6,
        _ if lacks_unit() => NO_UNIT,
        _ => METRICS,
    };
    let bound = bound_at(limit).ok_or_else(remedy)?;
    let mut objective =
        Objective { bound, kind: None, period: Period::Whole, window_ms: None, text: text.to_owned() };
    for filter in filters.split(',').map(str::trim).filter(|filter| !filter.is_empty()) {
        if let Some(length) = filter.strip_prefix("every").and_then(|rest| rest.trim().strip_prefix('=')) {
            let minutes_ms = || Some(positive(length.strip_suffix('m')?)? * 60_000.0);
            let window_ms = time_ms(length).or_else(minutes_ms).filter(|ms| *ms >= WINDOW_MS_MIN);
            if window_ms.is_none() || objective.window_ms.is_some() || matches!(bound, Bound::Outage(_)) {
                return Err(NO_WINDOW);
            }
            objective.window_ms = window_ms;
            continue;
        }
        let is_repeated = match filter {
            "during-faults" => {
                std::mem::replace(&mut objective.period, Period::DuringFaults) != Period::Whole
            }
            "outside-faults" => {
                std::mem::replace(&mut objective.period, Period::OutsideFaults) != Period::Whole
            }
            kind => objective.kind.replace(kind.to_owned()).is_some(),
        };
        if is_repeated {
            return Err("the braces take one kind of operation, and one of during-faults and outside-faults");
        }
    }
    Ok(objective)
}

/// It also takes k6's spellings `avg`, `med` and `p(95)`.
fn bound(metric: &str, is_least: bool, limit: &str) -> Option<Bound> {
    Some(match (metric, is_least) {
        ("rate", true) => Bound::Rate(positive(limit.trim_end_matches("/s"))?),
        (_, true) => return None,
        ("errors", _) => Bound::Errors(share(limit)?),
        ("outage", _) => Bound::Outage(time_ms(limit)?),
        ("mean" | "avg", _) => Bound::Mean(time_ms(limit)?),
        ("max", _) => Bound::Percentile(100.0, time_ms(limit)?),
        ("med", _) => Bound::Percentile(50.0, time_ms(limit)?),
        _ => {
            let number = metric.strip_prefix('p')?;
            let number = number.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(number);
            Bound::Percentile(positive(number).filter(|percent| *percent <= 100.0)?, time_ms(limit)?)
        }
    })
}

fn positive(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|value| *value > 0.0 && *value < 1e9)
}

fn time_ms(text: &str) -> Option<f64> {
    let mut units = [("us", 0.001), ("ms", 1.0), ("s", 1000.0)].into_iter();
    let (number, unit_ms) = units.find_map(|(unit, ms)| Some((text.strip_suffix(unit)?, ms)))?;
    Some(positive(number)? * unit_ms)
}

fn share(text: &str) -> Option<f64> {
    let (number, unit) = text.strip_suffix('%').map_or((text, 1.0), |number| (number, 0.01));
    number.trim().parse::<f64>().ok().map(|value| value * unit).filter(|share| (0.0..=1.0).contains(share))
}
