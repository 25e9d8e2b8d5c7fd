//! The time limit that a client sets for a call: the header `grpc-timeout`.

use http::HeaderMap;
use std::future::Future;
use std::time::Duration;
use tonic::Status;

pub(crate) const HEADER: &str = "grpc-timeout";

/// Length of each time unit in nanoseconds.
const UNITS: [(char, u64); 6] = [
    ('H', 3_600_000_000_000),
    ('M', 60_000_000_000),
    ('S', 1_000_000_000),
    ('m', 1_000_000),
    ('u', 1000),
    ('n', 1),
];

/// The time limit of a call: a number of at most eight digits and a unit. `None` if there is no valid one.
pub(crate) fn from_headers(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(HEADER)?.to_str().ok()?;
    let unit = text.chars().next_back()?;
    let (_, nanoseconds) = UNITS.into_iter().find(|(name, _)| *name == unit)?;
    let digits = text.strip_suffix(unit)?;
    let is_number = (1..=8).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit());
    let number: u64 = digits.parse().ok().filter(|_| is_number)?;
    Some(Duration::from_nanos(number.saturating_mul(nanoseconds)))
}

/// Cancels a call at its time limit. A command that it has proposed may still be carried out.
///
/// # Errors
/// `DEADLINE_EXCEEDED` at the limit.
pub(crate) async fn run_within<T>(
    limit: Option<Duration>,
    call: impl Future<Output = T>,
) -> Result<T, Status> {
    match limit {
        None => Ok(call.await),
        Some(limit) => crate::runtime::timeout(limit, call).await.ok_or_else(exceeded),
    }
}

/// The error with the text that Go uses.
pub(crate) fn exceeded() -> Status {
    Status::deadline_exceeded("context deadline exceeded")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_have_a_unit() {
        let parse = |text: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("grpc-timeout", text.parse().expect("a header"));
            from_headers(&headers).map(|limit| limit.as_nanos())
        };
        assert_eq!(parse("2H"), Some(7_200_000_000_000));
        assert_eq!(
            [parse("99999999n"), parse("1u"), parse("20m")],
            [Some(99_999_999), Some(1000), Some(20_000_000)]
        );
        for bad in ["", "S", "1", "1s", "123456789S", "-1S", "+1S", "1.5S"] {
            assert_eq!(parse(bad), None, "{bad}");
        }
        assert_eq!(from_headers(&HeaderMap::new()), None);
    }
}
