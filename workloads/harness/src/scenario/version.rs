//! The versions of scenario files, and of the protocol of steps.

use super::fields::Mistake;
use serde_json::Value;

/// The versions differ only in the verdict after a fault that has missed the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Version {
    /// A fault may miss the traffic at which it aims. Released files and tests rely on that, and name no version.
    #[default]
    One = 1,
    /// Each fault must touch the store, unless its step is optional.
    Two = 2,
}

impl Version {
    /// The version of the files that Assay writes.
    pub const LATEST: Version = Version::Two;

    /// # Errors
    /// If this program does not know the version. `owner` names the file or the test in that sentence.
    pub fn parse(owner: &str, number: &Value) -> Result<Version, Mistake> {
        [Version::One, Version::Two].into_iter().find(|version| *number == version.number()).ok_or_else(
            || {
                let latest = Version::LATEST.number();
                Mistake(format!(
                    "{owner} has version {number}, and this program knows the versions 1 to {latest}"
                ))
            },
        )
    }

    pub fn number(self) -> u64 {
        self as u64
    }
}
