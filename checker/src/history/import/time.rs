//! Times of imported histories, in any unit.

use serde_json::Value;

use super::dates::Stamp;
use super::digits::Digits;
use super::duration::Duration;

pub(super) const NS_PER_S: i64 = 1_000_000_000;
const SECONDS_PER_YEAR: i64 = 365 * 86_400;
/// Unix times of this century in seconds.
const UNIX_SECONDS: std::ops::Range<i64> = 1_200_000_000..3_000_000_000;

/// A time, in the unit of its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time {
    units: i64,
    billionths: i64,
    /// Whether the unit is known to be a second.
    seconds: bool,
}

impl Time {
    /// Parses a number as programs write it.
    pub(super) fn of_number(text: &str) -> Option<Time> {
        text.parse().ok().map(whole).or_else(|| fraction(text.parse().ok()?))
    }

    /// Returns the time on a day, which is counted from 1970.
    pub(super) fn of_day(days: i64, minutes: i64, seconds: f64) -> Option<Time> {
        let Time { units, billionths, .. } = fraction(seconds)?;
        Some(Time { units: days * 86_400 + minutes * 60 + units, billionths, seconds: true })
    }

    /// Parses a number, a date with a time, or a time of day, in any one of its readings and regardless of its zone. The
    /// times of events are read by a `Timeline`.
    pub(super) fn new(time: &Value) -> Option<Time> {
        match time {
            Value::Number(number) => number.as_i64().map(whole).or_else(|| fraction(number.as_f64()?)),
            Value::String(text) => {
                let text = text.trim();
                let plain = Digits::new(text).map(|digits| digits.plain(digits.decimal_mark()));
                Time::of_number(&plain.unwrap_or_else(|| text.replacen(',', ".", 1))).or_else(|| {
                    let Stamp { date, minutes, seconds, .. } = Stamp::new(text)?;
                    Time::of_day(date.days(true).or(date.days(false))?, minutes, seconds)
                })
            }
            // Rust's `SystemTime` and `Duration`.
            Value::Object(fields) => {
                let part = |name: &str| {
                    let mut parts = fields.iter().filter(|(field, _)| field.starts_with(name));
                    parts.next().and_then(|(_, value)| value.as_i64())
                };
                let parts = part("secs").zip(part("nanos"));
                parts.map(|(units, billionths)| Time { units, billionths, seconds: true })
            }
            Value::Null | Value::Bool(_) | Value::Array(_) => None,
        }
    }

    /// Converts a number of units with this length to seconds. With a duration, returns the time that much later, or
    /// earlier for `true`. A whole number moves by whole units, as in [`Time::moved`].
    pub(super) fn in_unit(self, unit_ns: f64, moved: Option<(Duration, bool)>) -> Time {
        let more_ns = moved.map_or(0.0, |(by, back)| {
            let ns = by.number * by.unit_ns.unwrap_or(unit_ns);
            let is_finer = self.billionths == 0 && by.unit_ns.is_some_and(|finer| finer < unit_ns);
            (if is_finer { (ns / unit_ns).ceil() * unit_ns } else { ns }) * if back { -1.0 } else { 1.0 }
        });
        let (unit, second) = (unit_ns as i128, i128::from(NS_PER_S));
        let ns = i128::from(self.units) * unit
            + i128::from(self.billionths) * unit / second
            + more_ns.round() as i128;
        let units = i64::try_from(ns.div_euclid(second)).unwrap_or(i64::MAX);
        Time { units, billionths: ns.rem_euclid(second) as i64, seconds: true }
    }

    /// Returns the time a duration later, or earlier if `back`; `None` if the duration has no unit, and cannot be in
    /// seconds like the time. The unit of small whole numbers is unknown, and taken for that of the duration. Parts of a
    /// unit count as a whole one, so that calls that overlapped still do.
    pub(super) fn moved(self, by: Duration, back: bool) -> Option<Time> {
        /// Longer calls are rare, and milliseconds common.
        const SECONDS_MAX: f64 = 10.0;
        let in_seconds = self.seconds || UNIX_SECONDS.contains(&self.units);
        if in_seconds && by.unit_ns.is_none() && by.number > SECONDS_MAX {
            return None;
        }
        let sign = if back { -1 } else { 1 };
        let units =
            |unit_ns: i64| (by.number * by.unit_ns.map_or(1.0, |ns| ns / unit_ns as f64)).ceil() as i64;
        if self.seconds {
            let ns = (by.number * by.unit_ns.unwrap_or(NS_PER_S as f64)).round() as i64;
            let ns = self.ns().saturating_add(sign * ns);
            let units = ns.div_euclid(NS_PER_S);
            let billionths = ns.rem_euclid(NS_PER_S);
            return Some(Time { units, billionths, seconds: true });
        }
        let more = match scale(self.units) {
            (0, _) if UNIX_SECONDS.contains(&self.units) => units(NS_PER_S),
            (0, _) => by.number.ceil() as i64,
            (_, unit_ns) => units(unit_ns),
        };
        Some(whole(self.units.saturating_add(sign * more)))
    }

    /// Returns the unit that [`Time::moved`] assumes, as a clause; `None` for a Unix time, whose size tells it.
    pub(super) fn assumed_unit(self) -> Option<&'static str> {
        let is_unix = UNIX_SECONDS.contains(&self.units) || scale(self.units).0 > 0;
        (!is_unix).then_some(if self.seconds { "unit=s" } else { "times have the unit of the durations" })
    }

    /// Returns whether the number may be a date of this century as spreadsheets store it, in days since 1900.
    pub(super) fn may_count_days(self) -> bool {
        self.billionths != 0 && (36_526..73_051).contains(&self.units)
    }

    /// Returns nanoseconds, if the unit is a second.
    pub(super) fn ns(self) -> i64 {
        self.units.saturating_mul(NS_PER_S).saturating_add(self.billionths)
    }
}

pub(super) fn whole(units: i64) -> Time {
    Time { units, billionths: 0, seconds: false }
}

fn fraction(number: f64) -> Option<Time> {
    // A 64-bit fraction of a Unix time is exact to less than a microsecond, and one of a small number to nanoseconds.
    let exact = if number.abs() < 1e6 { NS_PER_S as f64 } else { 1e7 };
    let parts = ((number - number.floor()) * exact).round().min(exact - 1.0);
    let units = number.floor();
    let billionths = parts * (NS_PER_S as f64 / exact);
    let seconds = billionths != 0.0 || UNIX_SECONDS.contains(&(units as i64));
    (units.abs() < 1e18).then_some(Time { units: units as i64, billionths: billionths as i64, seconds })
}

/// Converts the times of one file to nanoseconds since its start, for reports.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Clock {
    first: Option<Time>,
    /// Whether the unit is known to be a second.
    seconds: bool,
    last: u64,
}

impl Clock {
    /// Returns the time of an event. An event without a time gets that of the previous one.
    pub(super) fn ns(&mut self, time: Option<Time>) -> u64 {
        let Some(time) = time else { return self.last };
        let first = *self.first.get_or_insert(time);
        self.seconds |= time.seconds;
        let ns = if self.seconds {
            // Only Unix times and dates start with a large number.
            let base = if first.units > SECONDS_PER_YEAR { first.ns() } else { 0 };
            time.ns().saturating_sub(base)
        } else {
            let (base, unit) = scale(first.units);
            time.units.saturating_sub(base).saturating_mul(unit)
        };
        self.last = self.last.max(u64::try_from(ns).unwrap_or(0));
        self.last
    }

    /// Returns a correction of the results so far, if this time is the first to show that whole numbers were seconds.
    pub(super) fn correction(self, time: Option<Time>) -> Option<impl Fn(u64) -> u64> {
        let first = self.first.filter(|_| !self.seconds && time.is_some_and(|time| time.seconds))?;
        let (base, unit) = scale(first.units);
        Some(move |ns: u64| {
            let units = base.saturating_add(ns as i64 / unit);
            Clock { first: Some(first), seconds: true, last: 0 }.ns(Some(whole(units)))
        })
    }

    /// Returns whether the times are those of a calendar, and not those since the start of a program.
    pub(super) fn has_dates(self) -> bool {
        self.first.is_some_and(|first| {
            if self.seconds {
                first.units > SECONDS_PER_YEAR
            } else {
                scale(first.units).0 > 0 || self.unix_seconds().is_some()
            }
        })
    }

    /// Returns the first time if the unit turned out to be a second: whole numbers like Unix times, which would all lie
    /// within a millisecond if they were nanoseconds.
    pub(super) fn unix_seconds(self) -> Option<u64> {
        const SPAN_MAX: u64 = 1_000_000;
        let first =
            self.first.filter(|first| !self.seconds && UNIX_SECONDS.contains(&first.units))?.units as u64;
        (self.last.saturating_sub(first) < SPAN_MAX).then_some(first)
    }

    /// Returns whether the events had times. Numbers that stay below a microsecond are only a count.
    pub(super) fn is_known(self) -> bool {
        self.last >= 1_000
    }
}

/// Returns the origin of whole numbers and the nanoseconds per unit, inferred from the first number. Small numbers are
/// nanoseconds since the start of the run, as in Jepsen. Others are Unix times of this century in ms, µs or ns.
fn scale(first: i64) -> (i64, i64) {
    const MS: std::ops::Range<i64> = 1_200_000_000_000..3_000_000_000_000;
    match first {
        ms if MS.contains(&ms) => (first, 1_000_000),
        us if MS.contains(&(us / 1_000)) => (first, 1_000),
        ns if MS.contains(&(ns / 1_000_000)) => (first, 1),
        _ => (0, 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn durations_are_added_in_any_unit() {
        let moved = |time: Value, text: &str, unit| {
            let duration = Duration::new(text, unit).expect("a duration");
            let time = Time::new(&time).expect("a time");
            let moved = |back| time.moved(duration, back).expect("a known unit");
            assert!(moved(false) > time && moved(true) < time);
            moved(false)
        };
        assert_eq!(moved(json!(0.5), "2", 0).ns(), 2_500_000_000);
        assert_eq!(moved(json!("12:00:00.9"), "\"200ms\"", 0).billionths, 100_000_000);
        assert_eq!(moved(json!(1_714_564_800_000_i64), "\"1.2ms\"", 0), whole(1_714_564_800_002));
        assert_eq!(moved(json!(1_714_564_800), "30", 3), whole(1_714_564_801));
        assert_eq!(moved(json!(15), "3", 3), whole(18));
    }

    #[test]
    fn times_count_from_the_start_in_ns() {
        for (times, want) in [
            ([json!(1_000), json!(3_000), json!(-1)], [1_000, 3_000, 3_000]),
            (
                [json!(1_714_564_800_000_i64), json!(1_714_564_800_002_i64), json!(-1)],
                [0, 2_000_000, 2_000_000],
            ),
            ([json!(-1), json!(1_714_564_800_000_000_i64), json!(1_714_564_800_000_002_i64)], [0, 0, 2_000]),
            ([json!(0.5), json!(1), json!(2.25)], [500_000_000, 1_000_000_000, 2_250_000_000]),
            (
                [json!("2024-05-01T12:00:00Z"), json!("2024-05-01T12:00:01.5Z"), json!(-1)],
                [0, 1_500_000_000, 1_500_000_000],
            ),
        ] {
            let mut clock = Clock::default();
            assert_eq!(times.map(|time| clock.ns(Time::new(&time).filter(|time| time.units >= 0))), want);
            assert!(clock.is_known());
        }
        let mut counted = Clock::default();
        for at in 0..100 {
            counted.ns(Time::new(&json!(at)));
        }
        assert!(!counted.is_known());
    }
}
