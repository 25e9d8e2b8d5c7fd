//! Dates and times of day as text, such as `2024-05-01T12:00:00.5+02:00`, `5/1/2024 12:00:00 PM` or `12:00:00,5`.

use chrono::NaiveDate;

/// A time of the calendar, or of some day.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Stamp {
    pub(super) date: Date,
    /// Minutes since midnight.
    pub(super) minutes: i64,
    pub(super) seconds: f64,
    pub(super) zone: Zone,
}

/// Days since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Date {
    /// The text has one reading, which does not depend on the order of day and month.
    Known(i64),
    /// The year is last. A reading is `None` if there is no such month.
    YearLast { month_first: Option<i64>, day_first: Option<i64> },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Zone {
    /// Minutes ahead of UTC.
    Offset(i64),
    /// Empty if the time names no zone. A name does not tell the offset: `CST` and `IST` have three each.
    Name(String),
}

impl Stamp {
    pub(super) fn new(text: &str) -> Option<Stamp> {
        let (date, rest) = match text.split_once(['T', ' ']).filter(|(date, _)| !date.contains(':')) {
            Some((date, rest)) => (Date::new(date)?, rest),
            None => (Date::Known(0), text),
        };
        let is_clock = |letter: char| letter.is_ascii_digit() || matches!(letter, ':' | '.' | ',');
        let (clock, rest) = rest.split_at(rest.find(|letter| !is_clock(letter)).unwrap_or(rest.len()));
        let (hours, minutes) = clock.split_once(':')?;
        let (minutes, seconds) = minutes.split_once(':').unwrap_or((minutes, "0"));
        let number = |text: &str| text.parse::<u32>().ok().map(i64::from);
        let rest = rest.trim();
        let (half, after) = rest.split_once(' ').unwrap_or((rest, ""));
        let (hours, zone) = match () {
            () if half.eq_ignore_ascii_case("AM") => (number(hours)? % 12, after),
            () if half.eq_ignore_ascii_case("PM") => (number(hours)? % 12 + 12, after),
            () => (number(hours)?, rest),
        };
        let seconds = seconds.replace(',', ".").parse().ok()?;
        Some(Stamp { date, minutes: hours * 60 + number(minutes)?, seconds, zone: Zone::new(zone.trim())? })
    }
}

impl Zone {
    /// Parses `Z`, `+02:00`, `GMT-4`, `+0100 CET`, or a name.
    pub(super) fn new(text: &str) -> Option<Zone> {
        let utc = ["Z", "z", "UTC", "utc", "GMT"].into_iter().find_map(|utc| text.strip_prefix(utc));
        let offset = utc.unwrap_or(text).trim_start();
        let sign = match offset.chars().next() {
            Some('+') => 1,
            Some('-') => -1,
            None | Some('[') if utc.is_some() => return Some(Zone::Offset(0)),
            _ => return Some(Zone::Name(text.to_owned())),
        };
        let written = offset[1..].chars().take_while(|letter| letter.is_ascii_digit() || *letter == ':');
        let digits: String = written.filter(char::is_ascii_digit).collect();
        let number = i64::from(digits.parse::<u16>().ok()?);
        Some(Zone::Offset(
            sign * if digits.len() > 2 { number / 100 * 60 + number % 100 } else { number * 60 },
        ))
    }
}

impl Date {
    fn new(text: &str) -> Option<Date> {
        let mut parts = text.split(['-', '/', '.']).map(str::parse::<i64>);
        match [parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?] {
            // No country writes the month first with points.
            [day, month, year] if year > 31 && text.contains('.') => days(year, month, day).map(Date::Known),
            [one, other, year] if year > 31 => {
                let month_first = days(year, one, other);
                let day_first = days(year, other, one);
                month_first.or(day_first).map(|_| Date::YearLast { month_first, day_first })
            }
            [year, month, day] => days(year, month, day).map(Date::Known),
        }
    }

    /// Returns the days in this order of day and month; `None` if the date cannot have it.
    pub(super) fn days(self, is_month_first: bool) -> Option<i64> {
        match self {
            Date::Known(days) => Some(days),
            Date::YearLast { month_first, .. } if is_month_first => month_first,
            Date::YearLast { day_first, .. } => day_first,
        }
    }
}

/// Returns the days since 1970, or `None` if there is no such date.
fn days(year: i64, month: i64, day: i64) -> Option<i64> {
    let year = i32::try_from(year).ok().filter(|year| (1900..3000).contains(year))?;
    let date = NaiveDate::from_ymd_opt(year, month.try_into().ok()?, day.try_into().ok()?)?;
    Some(date.to_epoch_days().into())
}
