//! A clock shared by all threads of a load. It counts ns since its first use.

use std::sync::OnceLock;
use std::time::Instant;

static ORIGIN: OnceLock<Instant> = OnceLock::new();

/// Converts `instant` to ns on this clock; 0 for times before its first use.
pub(super) fn ns_at(instant: Instant) -> u64 {
    let origin = *ORIGIN.get_or_init(Instant::now);
    u64::try_from(instant.saturating_duration_since(origin).as_nanos()).unwrap_or(u64::MAX)
}

pub(super) fn now_ns() -> u64 {
    // Read before `ns_at`, which may set the origin.
    ns_at(Instant::now())
}
