//! Planted bugs, which the tests of this crate must find. Release builds have none.

use std::sync::LazyLock;

/// Whether the variable `ASSAY_SUPERVISOR_PLANT` names this bug. `tests/supervised.rs` lists them.
pub(crate) fn is_planted(name: &str) -> bool {
    static PLANTED: LazyLock<Option<String>> = LazyLock::new(|| std::env::var("ASSAY_SUPERVISOR_PLANT").ok());
    cfg!(debug_assertions) && PLANTED.as_deref() == Some(name)
}
