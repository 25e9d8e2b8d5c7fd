//! The names of the faults.

use crate::toml_file::unknown;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::str::FromStr;

/// The faults that a run can have.
#[deprecated = "use `cluster::faults::Fault`"]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Kills processes with SIGKILL, and starts them again later.
    Kill,
    /// Kills all processes at once. Only data on disks survives.
    KillAll,
    /// Stops processes with SIGSTOP for a while.
    Pause,
    /// Divides the nodes into two groups that do not reach each other.
    Partition,
}

impl Fault {
    /// All faults.
    pub const ALL: [Fault; 4] = [Fault::Kill, Fault::KillAll, Fault::Pause, Fault::Partition];

    /// The name of the fault.
    pub fn name(self) -> &'static str {
        match self {
            Fault::Kill => "kill",
            Fault::KillAll => "kill-all",
            Fault::Pause => "pause",
            Fault::Partition => "partition",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Fault {
    type Err = String;

    fn from_str(text: &str) -> Result<Fault, String> {
        let found = Fault::ALL.into_iter().find(|fault| fault.name() == text);
        found.ok_or_else(|| {
            format!("programs have no fault `{text}`; there are {}", Fault::ALL.map(Fault::name).join(", "))
        })
    }
}

impl<'de> Deserialize<'de> for Fault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Fault, D::Error> {
        let name = String::deserialize(deserializer)?;
        name.parse().map_err(|_| D::Error::custom(unknown("fault", &name, Fault::ALL.map(Fault::name))))
    }
}
