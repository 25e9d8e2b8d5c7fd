//! The value of `--stop-at`.

use evidence::duration;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopAt {
    /// The last event of the witness.
    Anomaly,
    /// Of the operation with this number.
    Call(usize),
    Answer(usize),
    Time(Duration),
}

impl FromStr for StopAt {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<StopAt, Self::Err> {
        let number = |text: &str| text.trim_start_matches('#').parse().ok();
        let event = match text.split_once(':') {
            Some(("call", operation)) => number(operation).map(StopAt::Call),
            Some(("answer", operation)) => number(operation).map(StopAt::Answer),
            _ if text == "anomaly" => Some(StopAt::Anomaly),
            _ => duration::parse(text).ok().map(StopAt::Time),
        };
        event.ok_or("write `anomaly`, call:N or answer:N for the operation #N, or a time such as 4.25s")
    }
}

impl fmt::Display for StopAt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StopAt::Anomaly => f.write_str("anomaly"),
            StopAt::Call(number) => write!(f, "call:{number}"),
            StopAt::Answer(number) => write!(f, "answer:{number}"),
            StopAt::Time(time) => f.write_str(&duration::format(*time)),
        }
    }
}
