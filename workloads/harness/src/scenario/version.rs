//! The version of scenario files, and of the protocol of steps.

use super::fields::Mistake;
use serde_json::Value;

/// The version of the files that Assay writes. Files and tests that name an earlier one, or none, have the same meaning.
pub const VERSION: u64 = 2;

/// # Errors
/// If this program does not know the version. `owner` names the file or the test in that sentence.
pub fn check_version(owner: &str, number: &Value) -> Result<(), Mistake> {
    if number.as_u64().is_some_and(|number| (1..=VERSION).contains(&number)) {
        return Ok(());
    }
    Err(Mistake(format!("{owner} has version {number}, and this program knows the versions 1 to {VERSION}")))
}
