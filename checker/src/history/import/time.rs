//! Times of imported histories, in any unit.

use serde_json::Value;

use super::duration::Duration;

pub(super) const NS_PER_S: i64 = 1_000_000_000;
const SECONDS_PER_YEAR: i64 = 365 * 86_400;
/// Unix times of this century in seconds.
const UNIX_SECONDS: std::ops::Range<i64> = 1_200_000_000..3_000_000_000;

/// A time, in the unit of its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time {
    units: i64,
    /// Billionths of a unit.
    billionths: i64,
    /// Whether the unit is known to be a second.
    seconds: bool,
}

impl Time {
    /// Parses a whole number, as most files have; `None` for another text.
    pub(super) fn of_text(text: &str) -> Option<Option<Time>> {
        let units = text.parse().ok()?;
        Some((units >= 0).then(|| whole(units)))
    }

    /// Parses a number, a date with a time, or a time of day; `None` if the value stands for an unknown time (`-1`).
    pub(super) fn new(time: &Value) -> Result<Option<Time>, String> {
        let read = match time {
            Value::Number(number) => number.as_i64().map(whole).or_else(|| fraction(number.as_f64()?)),
            Value::String(text) => {
                let text = text.trim();
                // Some spreadsheets write decimal commas.
                let decimal = text.replacen(',', ".", 1);
                let number = text.parse().ok().map(whole).or_else(|| fraction(decimal.parse().ok()?));
                number.or_else(|| date_and_time(text))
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
        };
        let wrong = || format!("the time {time} is neither a number nor a date such as 2024-05-01T12:00:00Z");
        read.map(|time| (time.units >= 0).then_some(time)).ok_or_else(wrong)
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
            let (units, billionths) = (ns.div_euclid(NS_PER_S), ns.rem_euclid(NS_PER_S));
            return Some(Time { units, billionths, seconds: true });
        }
        let more = match scale(self.units) {
            (0, _) if UNIX_SECONDS.contains(&self.units) => units(NS_PER_S),
            (0, _) => by.number.ceil() as i64,
            (_, unit_ns) => units(unit_ns),
        };
        Some(whole(self.units.saturating_add(sign * more)))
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
    let (units, billionths) = (number.floor(), parts * (NS_PER_S as f64 / exact));
    let seconds = billionths != 0.0 || UNIX_SECONDS.contains(&(units as i64));
    (units.abs() < 1e18).then_some(Time { units: units as i64, billionths: billionths as i64, seconds })
}

/// Parses `2024-05-01T12:00:00.5+02:00`, `2024-05-01 12:00:00,5` or `12:00:00.5`.
fn date_and_time(text: &str) -> Option<Time> {
    let (days, rest) = match text.split_once(['T', ' ']) {
        Some((date, rest)) => (days(date, rest.to_ascii_uppercase().ends_with('M'))?, rest),
        None => (0, text),
    };
    let zone = rest.find(['Z', 'z', '+', '-', ' ']).unwrap_or(rest.len());
    let (clock, zone) = rest.split_at(zone);
    // Hours from noon, or from midnight.
    let half = match zone.trim().to_ascii_uppercase().as_str() {
        "PM" => Some(12),
        "AM" => Some(0),
        _ => None,
    };
    let (hours, rest) = clock.split_once(':')?;
    let (minutes, rest) = rest.split_once(':').unwrap_or((rest, "0"));
    let Time { units, billionths, .. } = fraction(rest.replace(',', ".").parse().ok()?)?;
    let number = |text: &str| text.parse::<u32>().ok().map(i64::from);
    let hours = half.map_or(number(hours)?, |half| number(hours).unwrap_or_default() % 12 + half);
    let minutes = hours * 60 + number(minutes)? - offset_minutes(zone.trim())?;
    Some(Time { units: days * 86_400 + minutes * 60 + units, billionths, seconds: true })
}

fn offset_minutes(zone: &str) -> Option<i64> {
    let sign = match zone.chars().next() {
        Some('+') => 1,
        Some('-') => -1,
        // `Z`, `UTC`, `GMT`, or no time zone.
        _ => return Some(0),
    };
    let digits: String = zone[1..].chars().filter(char::is_ascii_digit).collect();
    let number = i64::from(digits.parse::<u16>().ok()?);
    Some(sign * if digits.len() > 2 { number / 100 * 60 + number % 100 } else { number * 60 })
}

/// Returns the days since 1970 for a date like `2024-05-01`, `31.12.2024` or `12/31/2024` (Hinnant, "chrono-compatible
/// low-level date algorithms"). `None` if nothing tells the month from the day; a time with `AM` or `PM` does.
fn days(date: &str, month_first: bool) -> Option<i64> {
    let mut parts = date.split(['-', '/', '.']).map(str::parse::<i64>);
    let parts = [parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?];
    let (year, month, day) = match parts {
        [month, day, year] if year > 31 && (month_first || day > 12) => (year, month, day),
        [day, month, year] if year > 31 && (date.contains('.') || day > 12) => (year, month, day),
        [year, month, day] => (year, month, day),
    };
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) || !(1900..3000).contains(&year) {
        return None;
    }
    let year = if month > 2 { year } else { year - 1 };
    let era = year.div_euclid(400);
    let of_era = year.rem_euclid(400);
    let of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    Some(era * 146_097 + of_era * 365 + of_era / 4 - of_era / 100 + of_year - 719_468)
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

    /// Returns whether the times are those of a calendar, and not those since the start of a program.
    pub(super) fn has_dates(self) -> bool {
        self.first.is_some_and(|first| match self.seconds {
            true => first.units > SECONDS_PER_YEAR,
            false => scale(first.units).0 > 0 || self.unix_seconds().is_some(),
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
    fn times_are_read_in_any_notation() {
        let second = 1_714_564_800 * NS_PER_S;
        for (time, want) in [
            (json!(5), Some(5_000_000_000)),
            (json!(-1), None),
            (json!(1.5), Some(1_500_000_000)),
            (json!(2.0), Some(2_000_000_000)),
            (json!("17"), Some(17_000_000_000)),
            (json!("2024-05-01T12:00:00Z"), Some(second)),
            (json!("2024-05-01 14:00:00,250+0200"), Some(second + 250_000_000)),
            (json!("2024-05-01T07:30:00.25 -04:30"), Some(second + 250_000_000)),
            (json!("00:00:01.5"), Some(1_500_000_000)),
            (json!("0,25"), Some(250_000_000)),
            (json!("01.05.2024 12:00:00,250"), Some(second + 250_000_000)),
            (json!("5/1/2024 12:00:00 PM"), Some(second)),
            (json!("5/1/2024 12:00:00 AM"), Some(second - 43_200 * NS_PER_S)),
            (json!("1970-01-01T00:00"), Some(0)),
        ] {
            let read = Time::new(&time).map(|time| time.map(Time::ns));
            assert_eq!(read, Ok(want), "{time}");
        }
        for time in [
            json!("noon"),
            json!("2024-13-01T00:00:00Z"),
            json!([1]),
            json!("1:x:2"),
            // May or January.
            json!("5/1/2024 12:00:00"),
            json!("9999999999999999:0"),
        ] {
            assert!(Time::new(&time).is_err_and(|why| why.contains("neither a number nor a date")), "{time}");
        }
    }

    #[test]
    fn durations_are_added_in_any_unit() {
        let moved = |time: Value, text: &str, unit| {
            let duration = Duration::new(text, unit).expect("a duration");
            let time = Time::new(&time).expect("a time").expect("a known time");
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
            assert_eq!(times.map(|time| clock.ns(Time::new(&time).expect("a time"))), want);
            assert!(clock.is_known());
        }
        let mut counted = Clock::default();
        for at in 0..100 {
            counted.ns(Time::new(&json!(at)).expect("a time"));
        }
        assert!(!counted.is_known());
    }
}
