//! Durations of whole calls, which some recorders write instead of the end.

use serde_json::Value;

use super::super::Json;
use super::digits::Digits;
use super::time::Time;
use super::words::letters;

/// Names of the field. A unit may follow.
const NAMES: [&str; 6] = ["duration", "elapsed", "latency", "took", "dur", "rtt"];
/// Words that may stand before the unit.
const FILLERS: [&str; 3] = ["time", "in", ""];
const UNITS: [(&[&str], f64); 6] = [
    (&["ns", "nanos", "nanoseconds"], 1.0),
    (&["us", "µs", "μs", "micros", "microseconds"], 1e3),
    (&["ms", "millis", "milliseconds", "msec"], 1e6),
    (&["s", "sec", "secs", "second", "seconds"], 1e9),
    (&["m", "min"], 60e9),
    (&["h"], 3600e9),
];

/// Maximum number of seconds. A larger number is a time.
const SECONDS_MAX: f64 = 1e6;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Duration {
    pub(super) number: f64,
    /// Nanoseconds in a unit; `None` if the unit is that of the call's times.
    pub(super) unit_ns: Option<f64>,
}

/// Returns the place of the unit in a name like `duration_ms` or `elapsedMicros`, counted from 1; 0 without a unit, and
/// `None` for other names.
pub(super) fn unit_in_name(name: &str) -> Option<usize> {
    let letters = letters(name);
    NAMES.iter().find_map(|known| {
        let rest = letters.strip_prefix(known)?;
        let units = FILLERS.iter().filter_map(|filler| rest.strip_prefix(filler));
        units.flat_map(unit).next()
    })
}

pub(super) fn unit_ns(name: &str) -> Option<f64> {
    Some(UNITS[unit(name)?.checked_sub(1)?].1)
}

fn unit(name: &str) -> Option<usize> {
    if name.is_empty() {
        return Some(0);
    }
    UNITS.iter().position(|(names, _)| names.contains(&name)).map(|place| place + 1)
}

impl Duration {
    /// Parses a duration from JSON text: a number in the `unit` of its name, or a text like `1m2.5s`, `PT0.5S` or
    /// `00:00:00.5`.
    pub(super) fn new(text: &str, unit: usize) -> Option<Duration> {
        let unit_ns = unit.checked_sub(1).map(|place| UNITS[place].1);
        let value = Value::from(Json::from_text(text));
        let number = match &value {
            Value::Number(number) => number.as_f64(),
            Value::String(text) => {
                let plain = Digits::new(text.trim()).map(|digits| digits.plain(digits.decimal_mark()));
                plain.as_deref().unwrap_or(text.trim()).parse().ok()
            }
            _ => None,
        };
        let duration = match (number, value) {
            (Some(number), _) => Duration { number, unit_ns },
            (None, Value::String(text)) => Duration { number: ns_of_text(text.trim())?, unit_ns: Some(1.0) },
            _ => return None,
        };
        let seconds = duration.number * duration.unit_ns.unwrap_or(1.0) / 1e9;
        (0.0..SECONDS_MAX).contains(&seconds).then_some(duration)
    }
}

fn ns_of_text(text: &str) -> Option<f64> {
    if text.contains(':') {
        return Time::new(&text.into()).map(|time| time.ns() as f64);
    }
    let text = text.to_lowercase();
    let (mut rest, mut ns) = (text.strip_prefix("pt").unwrap_or(&text), 0.0);
    while !rest.is_empty() {
        let end = rest.find(|letter: char| !letter.is_ascii_digit() && letter != '.')?;
        let (number, tail) = rest.split_at(end);
        let end = tail.find(|letter: char| letter.is_ascii_digit()).unwrap_or(tail.len());
        let (name, tail) = tail.split_at(end);
        ns += number.parse::<f64>().ok()? * unit_ns(name.trim())?;
        rest = tail;
    }
    Some(ns)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_stand_in_the_name_or_behind_the_number() {
        for (name, place) in [
            ("duration", Some(0)),
            ("Duration (ms)", Some(3)),
            ("elapsedMicros", Some(2)),
            ("elapsed_time_ns", Some(1)),
            ("latencyInSeconds", Some(4)),
            ("durable", None),
            ("tookOver", None),
        ] {
            assert_eq!(unit_in_name(name), place, "{name}");
        }
        for (text, unit, want) in [
            ("24", 3, Some((24.0, Some(1e6)))),
            ("0.5", 0, Some((0.5, None))),
            ("\"30,5\"", 3, Some((30.5, Some(1e6)))),
            ("\"1m2.5s\"", 0, Some((62.5e9, Some(1.0)))),
            ("\"250µs\"", 0, Some((250e3, Some(1.0)))),
            ("\"PT0.5S\"", 0, Some((5e8, Some(1.0)))),
            ("\"00:00:00.5\"", 0, Some((5e8, Some(1.0)))),
            ("\"long\"", 0, None),
            ("-1", 0, None),
        ] {
            let read = Duration::new(text, unit).map(|duration| (duration.number, duration.unit_ns));
            assert_eq!(read, want, "{text}");
        }
    }
}
