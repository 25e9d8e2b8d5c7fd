//! The ways in which recorders write the end of a call that never ended. Texts are JSON.

use super::super::text::plain;
use super::guards::is_among;

/// Limits of types below 63 bits: of 32 bits, JavaScript's safe integers, and Go's idiom `1 << 62`.
const LIMITS: [i64; 5] = [i32::MAX as i64, u32::MAX as i64, (1 << 53) - 1, (1 << 62) - 1, 1 << 62];
/// A little below `i64::MAX`, from which some recorders subtract the start of their run.
const INFINITE_FROM: f64 = 9.2e18;

/// Returns whether a whole number is the greatest value of its type.
pub(super) fn is_limit(time: i64) -> bool {
    time as f64 >= INFINITE_FROM || LIMITS.contains(&time)
}

/// Returns whether a time is infinity, or the greatest value of its type.
pub(super) fn is_infinite(time: &str) -> bool {
    let time = plain(time);
    match time.parse::<f64>() {
        Ok(number) => number >= INFINITE_FROM || time.parse().is_ok_and(is_limit),
        Err(_) => {
            time.starts_with("9999-12-31") || is_among(&time.to_lowercase(), "##inf .inf ∞ +∞ infinite never")
        }
    }
}

/// Returns whether a time is a word for a missing value.
pub(super) fn is_missing(time: &str) -> bool {
    let time = plain(time).to_lowercase();
    time.is_empty() || is_among(&time, "null nil <nil> none undefined nan nat na n/a <na> \\n - ?")
}
