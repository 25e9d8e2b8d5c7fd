//! Formats and parses times in UTC.

use std::time::SystemTime;

use chrono::{DateTime, SecondsFormat, Utc};

/// `2026-01-31T09:15:00Z`.
pub fn rfc3339(time: SystemTime) -> String {
    DateTime::<Utc>::from(time).to_rfc3339_opts(SecondsFormat::Secs, true)
}

/// `2026-01-31T09:15:00.125Z`.
pub fn rfc3339_ms(time: SystemTime) -> String {
    DateTime::<Utc>::from(time).to_rfc3339_opts(SecondsFormat::Millis, true)
}

/// `20260131T091500Z`. Sorts by time, and is valid in folder names.
pub fn file_stamp(time: SystemTime) -> String {
    DateTime::<Utc>::from(time).format("%Y%m%dT%H%M%SZ").to_string()
}

/// Parses a time from logs or results as seconds since 1970. The format is `2026-01-31T09:15:00.125Z`, with any number
/// of decimals, and optionally an offset such as `+01:00` or `+0100` instead of `Z`. Returns `None` for other formats.
pub fn parse(text: &str) -> Option<f64> {
    let time = DateTime::parse_from_str(text, "%+").ok()?;
    Some(time.timestamp_micros() as f64 / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, UNIX_EPOCH};

    #[test]
    fn seconds_become_dates() {
        for (seconds, want) in [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_400, "2000-02-29T00:00:00Z"),
            (1_700_000_000, "2023-11-14T22:13:20Z"),
            (4_107_542_399, "2100-02-28T23:59:59Z"),
            (4_107_542_400, "2100-03-01T00:00:00Z"),
        ] {
            assert_eq!(rfc3339(UNIX_EPOCH + Duration::from_secs(seconds)), want);
        }
        let late = UNIX_EPOCH + Duration::from_millis(1_700_000_000_007);
        assert_eq!(rfc3339_ms(late), "2023-11-14T22:13:20.007Z");
        assert_eq!(file_stamp(UNIX_EPOCH + Duration::from_secs(1_700_000_000)), "20231114T221320Z");
    }

    #[test]
    fn times_in_logs_are_read() {
        for (text, want) in [
            ("1970-01-01T00:00:00Z", Some(0.0)),
            ("2023-11-14T22:13:20.250Z", Some(1_700_000_000.25)),
            ("2023-11-14T23:13:20.250000+01:00", Some(1_700_000_000.25)),
            ("2023-11-14T22:13:20.25+0000", Some(1_700_000_000.25)),
            ("2000-02-29T00:00:00Z", Some(951_782_400.0)),
            ("2023-02-31T22:13:20Z", None),
            ("2023-11-14T22:13:20", None),
            ("2023-13-14T22:13:20Z", None),
            ("2023-11-14T22:13:20.\u{e9}Z", None),
            ("2023-11-14T22:13:2\u{e9}Z", None),
            ("", None),
            ("\u{20ac}\u{20ac}\u{20ac}\u{20ac}\u{20ac}\u{20ac}\u{20ac}", None),
        ] {
            assert_eq!(parse(text), want, "{text}");
        }
    }
}
