//! The value of `--clock-start`.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The years 1971 to 2199, in seconds since 1970. Faults move a clock both ways, and its nanoseconds must stay within 63 bits.
const POSSIBLE: Range<f64> = 31_536_000.0..7_258_118_400.0;

/// The time of day at which a virtual clock begins, in whole seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockStart(Duration);

impl ClockStart {
    /// 2026-01-01T00:00:00Z, at which the recorded runs without this flag began.
    pub(crate) const UNRECORDED: ClockStart = ClockStart(Duration::from_secs(1_767_225_600));

    /// Rounded up, so that no existing file or certificate is from the future.
    pub(crate) fn now() -> ClockStart {
        ClockStart(Duration::from_secs(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() + 1))
    }

    pub(crate) fn since_1970(self) -> Duration {
        self.0
    }
}

impl FromStr for ClockStart {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<ClockStart, Self::Err> {
        report::parse_time(text)
            .filter(|seconds| POSSIBLE.contains(seconds) && seconds.fract() == 0.0)
            .map(|seconds| ClockStart(Duration::from_secs_f64(seconds)))
            .ok_or(
                "write a time in whole seconds between the years 1971 and 2199, such as 2027-01-31T09:15:00Z",
            )
    }
}

impl fmt::Display for ClockStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&report::rfc3339(SystemTime::UNIX_EPOCH + self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_seconds_of_a_possible_year_are_taken() {
        assert_eq!("2026-01-01T01:00:00+01:00".parse(), Ok(ClockStart::UNRECORDED));
        assert_eq!(ClockStart::UNRECORDED.to_string(), "2026-01-01T00:00:00Z");
        for wrong in [
            "",
            "now",
            "2026-01-01",
            "2026-01-01T00:00:00.5Z",
            "1969-01-01T00:00:00Z",
            "2200-01-01T00:00:00Z",
        ] {
            assert!(wrong.parse::<ClockStart>().is_err(), "{wrong}");
        }
    }
}
