//! Reads the times of one file on one scale. A time with two readings gets the one that the mapping or the other times of
//! the file prove. Otherwise the file is refused, since a wrong order of events gives a wrong verdict.

use super::bad_line::BadLine;
use serde_json::Value;

use super::super::Json;
use super::super::text::{plain, string};
use super::dates::{Date, Stamp, Zone};
use super::digits::{Digits, Marks, other};
use super::duration::Duration;
use super::time::{self, Time};

const NO_UNIT: &str = "the unit of the duration is unknown; name it, as in --map duration-unit=ms";

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct TimeFormat {
    pub(super) unit_ns: Option<f64>,
    pub(super) duration_unit_ns: Option<f64>,
    pub(super) decimal: Option<char>,
    pub(super) is_month_first: Option<bool>,
    /// Minutes ahead of UTC, by the name of the zone. The empty name stands for times without a zone.
    pub(super) zones: Vec<(String, i64)>,
}

/// What a time with two readings leaves open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Question {
    IsDecimal(char),
    IsMonthFirst,
}

/// The times of a file so far.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    given: TimeFormat,
    /// The answers that times with one reading prove.
    proven: Vec<(Question, bool)>,
    /// The answers that were needed, and that the user did not give.
    assumed: Vec<(Question, bool)>,
    /// The unit of times to which durations were added, as a clause, if it was a guess.
    assumed_unit: Option<&'static str>,
    /// The question that the last time raised, if the rest of the file may still answer it.
    open: Option<Question>,
    is_surveyed: bool,
    /// The marks of the first number other than 0, and whether another one has different marks or is a duration. If not,
    /// both readings give the same order.
    marks: (Option<Marks>, bool),
    /// The same for dates.
    dates: (Option<Date>, bool),
    /// The zone of the first time of day; any known offset counts as 0.
    zone: Option<Zone>,
}

impl Timeline {
    pub(super) fn new(given: TimeFormat) -> Timeline {
        Timeline { given, ..Timeline::default() }
    }

    /// Reads a time from JSON text; `None` if it stands for an unknown time. `unit_ns` is the unit in the name of its field.
    /// With a duration, returns the time that much later, or earlier for `true`.
    pub(super) fn read(
        &mut self,
        text: &str,
        unit_ns: Option<f64>,
        moved: Option<(Duration, bool)>,
    ) -> Result<Option<Time>, BadLine> {
        self.note(text);
        let content = string(text);
        let content = content.as_deref().map(str::trim);
        let (time, is_number) = if let Some(digits) = content.and_then(Digits::new) {
            (Time::of_number(&self.number(digits, text)?), true)
        } else if let Some(stamp) = content.and_then(Stamp::new) {
            if moved.is_some_and(|(by, _)| by.unit_ns.is_none()) {
                return Err(NO_UNIT.into());
            }
            (self.of_stamp(&stamp, text)?, false)
        } else {
            let tree = || Time::new(&Value::from(Json::from_text(text)));
            (Time::of_number(text).or_else(tree), !text.starts_with('{'))
        };
        let time = time.ok_or_else(|| {
            format!("the time {text} is neither a number nor a date such as 2024-05-01T12:00:00Z")
        })?;
        let unit_ns = self.given.unit_ns.or(unit_ns).filter(|_| is_number);
        if is_number && unit_ns.is_none() && moved.is_some_and(|(by, _)| by.unit_ns.is_some()) {
            self.assumed_unit = self.assumed_unit.or(time.assumed_unit());
        }
        match (unit_ns, moved) {
            _ if time < time::whole(0) => Ok(None),
            (Some(unit_ns), moved) => Ok(Some(time.in_unit(unit_ns, moved))),
            (None, Some((by, _))) if is_number && by.unit_ns.is_some() && time.may_count_days() => {
                Err(format!(
                    "the time {text} may count seconds, or days as in a spreadsheet; add --map unit=s or --map unit=d"
                ).into())
            }
            (None, Some((by, back))) => time.moved(by, back).map(Some).ok_or_else(|| NO_UNIT.into()),
            (None, None) => Ok(Some(time)),
        }
    }

    /// Reads a duration from JSON text; `unit` as for [`Duration::new`].
    pub(super) fn duration(&mut self, text: &str, unit: usize) -> Result<Duration, BadLine> {
        self.note_duration(text);
        let number = Digits::new(plain(text).trim())
            .filter(|_| text.starts_with('"'))
            .map(|digits| self.number(digits, text));
        let read = Duration::new(number.transpose()?.as_deref().unwrap_or(text), unit);
        let mut duration = read.ok_or_else(|| format!("{text} is no duration such as 20 or 1.5ms"))?;
        // A unit behind the number stays.
        if Digits::new(plain(text).trim()).is_some() || plain(text).trim().parse::<f64>().is_ok() {
            duration.unit_ns = self.given.duration_unit_ns.or(duration.unit_ns).or(self.given.unit_ns);
        }
        Ok(duration)
    }

    /// Learns from a time of the file, which is JSON text.
    pub(super) fn note(&mut self, text: &str) {
        let Some(content) = string(text) else {
            if text.starts_with(|first: char| first.is_ascii_digit()) && text != "0" {
                self.note_marks(if text.contains('.') { Marks::Decimal('.') } else { Marks::None });
            }
            return;
        };
        if let Some(digits) = Digits::new(content.trim()) {
            self.note_marks(digits.marks);
        } else if content.get(..4).is_some_and(|year| year.parse::<u16>().is_err())
            && let Some(Stamp { date: date @ Date::YearLast { month_first, day_first }, .. }) =
                Stamp::new(content.trim())
        {
            self.dates.1 |= *self.dates.0.get_or_insert(date) != date;
            if month_first.is_none() || day_first.is_none() {
                self.prove(Question::IsMonthFirst, day_first.is_none());
            }
        }
    }

    pub(super) fn note_duration(&mut self, text: &str) {
        self.note(text);
        self.marks.1 = true;
    }

    /// Learns from the times of a call, which cannot end before it starts: 950 to `1,020`.
    pub(super) fn note_call(&mut self, start: &str, end: &str) {
        let (start, end) = (plain(start), plain(end));
        let (Some(start), Some(end)) = (Digits::new(&start), Digits::new(&end)) else { return };
        let (Marks::None, Marks::Either(mark)) = (start.marks, end.marks) else { return };
        if Time::of_number(&end.plain(mark)) < Time::of_number(&start.plain(mark)) {
            self.prove(Question::IsDecimal(mark), false);
        }
    }

    #[inline]
    pub(super) fn note_marks(&mut self, marks: Marks) {
        self.marks.1 |= *self.marks.0.get_or_insert(marks) != marks;
        match marks {
            Marks::Decimal(mark) => self.prove(Question::IsDecimal(mark), true),
            Marks::Thousands(mark) => {
                self.prove(Question::IsDecimal(mark), false);
                self.prove(Question::IsDecimal(other(mark)), true);
            }
            Marks::None | Marks::Either(_) => {}
        }
    }

    /// Returns whether the last time could not be read, and a later one may tell how.
    pub(super) fn needs_survey(&self) -> bool {
        self.open
            .is_some_and(|open| !self.is_surveyed && self.proven.iter().all(|(proven, _)| *proven != open))
    }

    /// Ends a survey, which has seen the whole file if its question is still open.
    pub(super) fn end_survey(&mut self) {
        self.is_surveyed |= self.needs_survey();
        self.open = None;
    }

    /// Continues with another file of the same history.
    pub(super) fn next_file(&mut self) {
        self.is_surveyed = false;
    }

    /// Returns the settings of a mapping that were taken for granted.
    pub(super) fn assumptions(&self) -> impl Iterator<Item = String> {
        let answers = self.assumed.iter().map(|answer| match *answer {
            (Question::IsDecimal(mark), true) => format!("decimal={mark}"),
            (Question::IsDecimal(mark), false) => format!("thousands={mark}"),
            (Question::IsMonthFirst, true) => "date=mdy".to_owned(),
            (Question::IsMonthFirst, false) => "date=dmy".to_owned(),
        });
        answers.chain(self.assumed_unit.map(str::to_owned))
    }

    fn prove(&mut self, question: Question, answer: bool) {
        if !self.proven.contains(&(question, answer)) {
            self.proven.push((question, answer));
        }
    }

    /// Returns the answer that the file proves, or `true` if the order of its events does not depend on it.
    fn answer(&mut self, question: Question, matters: bool) -> Option<bool> {
        let answer = match [true, false].map(|answer| self.proven.contains(&(question, answer))) {
            [false, false] if self.is_surveyed && !matters => true,
            [yes, no] if yes != no => yes,
            _ => {
                self.open = Some(question);
                return None;
            }
        };
        if !self.assumed.contains(&(question, answer)) {
            self.assumed.push((question, answer));
        }
        Some(answer)
    }

    /// Returns a number as programs write it.
    fn number(&mut self, digits: Digits<'_>, text: &str) -> Result<String, BadLine> {
        match (self.given.decimal, digits.marks) {
            (Some(decimal), _) if digits.allows(decimal) => Ok(digits.plain(decimal)),
            (Some(decimal), _) => {
                Err(format!("{text} is no number with the decimal mark `{decimal}` of --map").into())
            }
            (None, Marks::Either(mark)) => match self.answer(Question::IsDecimal(mark), self.marks.1) {
                Some(is_decimal) => Ok(digits.plain(if is_decimal { mark } else { other(mark) })),
                None => Err(format!(
                    "the time {text} may be {} or {}, and the other times do not tell; add --map thousands={mark} or \
                     --map decimal={mark}",
                    digits.plain(other(mark)),
                    digits.plain(mark)
                ).into()),
            },
            (None, _) => Ok(digits.plain(digits.decimal_mark())),
        }
    }

    fn of_stamp(&mut self, stamp: &Stamp, text: &str) -> Result<Option<Time>, BadLine> {
        let is_month_first = match (self.given.is_month_first, stamp.date.days(true), stamp.date.days(false)) {
            (Some(given), ..) => given,
            (None, Some(one), Some(other)) if one != other => {
                self.answer(Question::IsMonthFirst, self.dates.1).ok_or_else(|| {
                    format!(
                        "the date of {text} may begin with the day or with the month, and the other dates do not tell; \
                         add --map date=dmy or --map date=mdy"
                    )
                })?
            }
            (None, month_first, _) => month_first.is_some(),
        };
        let days = stamp.date.days(is_month_first);
        let days = days.ok_or_else(|| format!("the date of {text} does not have the order of --map date"))?;
        let offset = self.offset(&stamp.zone)?;
        Ok(Time::of_day(days, stamp.minutes - offset, stamp.seconds))
    }

    /// Returns the minutes by which a zone is ahead of UTC. They do not matter if all times are in one zone.
    fn offset(&mut self, zone: &Zone) -> Result<i64, BadLine> {
        let offset = match zone {
            Zone::Offset(offset) => Some(*offset),
            Zone::Name(name) => {
                let mut given = self.given.zones.iter().rev();
                given.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, offset)| *offset)
            }
        };
        let zone = if offset.is_some() { &Zone::Offset(0) } else { zone };
        match (zone, &*self.zone.get_or_insert_with(|| zone.clone())) {
            (zone, first) if zone == first => Ok(offset.unwrap_or(0)),
            (Zone::Name(name), _) | (_, Zone::Name(name)) if name.is_empty() => {
                Err("only some times name their zone; name that of the others, as in --map zone=+01:00".into())
            }
            (Zone::Name(name), _) | (_, Zone::Name(name)) => Err(format!(
                "the times are in several zones, and the name `{name}` does not tell its offset from UTC; add it, as in \
                 --map zone.{name}=+01:00"
            ).into()),
            (Zone::Offset(_), Zone::Offset(_)) => Ok(offset.unwrap_or(0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::time::NS_PER_S;
    use super::*;

    #[test]
    fn times_are_read_in_any_notation() {
        let second = 1_714_564_800 * NS_PER_S;
        let read = |time: &Value| Timeline::default().read(&time.to_string(), None, None);
        for (time, want) in [
            (json!(5), Some(5_000_000_000)),
            (json!(-1), None),
            (json!(1.5), Some(1_500_000_000)),
            (json!(2.0), Some(2_000_000_000)),
            (json!("17"), Some(17_000_000_000)),
            (json!("1,714,564,800"), Some(second)),
            (json!("2024-05-01T12:00:00Z"), Some(second)),
            (json!("2024-05-01 14:00:00,250+0200"), Some(second + 250_000_000)),
            (json!("2024-05-01T07:30:00.25 -04:30"), Some(second + 250_000_000)),
            (json!("2024-05-01 14:00:00 GMT+2"), Some(second)),
            (json!("2024-05-01 14:00:00 +0200 CEST m=+0.5"), Some(second)),
            (json!("00:00:01.5"), Some(1_500_000_000)),
            (json!("0,25"), Some(250_000_000)),
            (json!("01.05.2024 12:00:00,250"), Some(second + 250_000_000)),
            (json!("4/30/2024 12:00:00 PM"), Some(second - 86_400 * NS_PER_S)),
            (json!("30/4/2024 12:00:00 AM -12:00"), Some(second - 86_400 * NS_PER_S)),
            (json!("1970-01-01T00:00"), Some(0)),
        ] {
            assert_eq!(read(&time).map(|time| time.map(Time::ns)), Ok(want), "{time}");
        }
        for time in [
            json!("noon"),
            json!("2024-13-01T00:00:00Z"),
            json!([1]),
            json!("1:x:2"),
            json!("9999999999999999:0"),
        ] {
            assert!(read(&time).is_err_and(|why| why.0.contains("neither a number nor a date")), "{time}");
        }
    }
}
