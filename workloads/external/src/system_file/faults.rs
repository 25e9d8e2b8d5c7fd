//! The faults that a system file chooses, defines or makes possible.

use super::SystemFile;
use super::system_keys::{OwnFault, OwnTarget};
use cluster::Lack;
use cluster::faults::{CustomName, Fault, Target};
use cluster::testbed::Need;
use serde::Deserialize;
use std::time::Duration;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnScripts {
    target: Option<OwnTarget>,
    pub(crate) start: String,
    pub(crate) prove: String,
    pub(crate) end: String,
}

impl OwnScripts {
    pub(crate) fn target(&self) -> Target {
        self.target.as_ref().map_or(Target::One, |target| target.0)
    }
}

impl SystemFile {
    /// Whether a script tells that a server answers. Otherwise it only has to accept a connection.
    pub fn asks_servers(&self) -> bool {
        self.ready.is_some() || self.recovered.is_some()
    }

    /// The faults of a run that names none, as a value of `--faults`; `None` without the key `faults`.
    pub fn default_faults(&self) -> Option<String> {
        let mut names: Vec<&str> = self.faults.as_ref()?.iter().map(|name| &*name.0).collect();
        for name in self.clock_faults() {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        Some(if names.is_empty() { "none".to_owned() } else { names.join(",") })
    }

    /// The duration of each fault in a run that names none.
    pub fn default_fault_time(&self) -> Option<Duration> {
        self.fault_time
    }

    /// Whether the store is meant to serve while a minority of its nodes is down.
    pub fn has_failover(&self) -> bool {
        self.failover.unwrap_or(true)
    }

    /// The time that the store may need after a fault, if the file tells.
    pub fn recovery_limit(&self) -> Option<std::time::Duration> {
        self.time_limits.recovery
    }

    /// The most faults at a time that the store survives, if the file tells.
    pub fn overlap(&self) -> Option<usize> {
        // A run takes no more.
        self.overlap.map(|count| count.get().min(8).into())
    }

    pub(crate) fn has_backups(&self) -> bool {
        self.backup.is_some()
    }

    pub(crate) fn own_faults(&self) -> Vec<Fault> {
        self.custom_faults.keys().map(|name| Fault::Custom(name.0)).collect()
    }

    /// The key that the file needs for a fault, if it lacks one.
    pub(crate) fn lack(&self, need: Need) -> Option<Lack> {
        let add = |has: bool, what: &str| {
            if has { None } else { Lack::always(format!("add {what} to the system file")) }
        };
        match need {
            Need::Backups => add(self.has_backups(), "`backup` and `restore`"),
            Need::Leader => add(self.has_leader(), "`leader`"),
            Need::Members => add(self.leave.is_some(), "`join` and `leave`"),
            Need::Spares if let Some(table) = &self.compose => {
                self.lack(Need::Members).or_else(|| table.lack_of_spares())
            }
            Need::Spares if !self.groups.is_empty() => Lack::always("a store with [groups] cannot grow"),
            Need::Spares => self.lack(Need::Members),
            Need::Upgrade => self.lack_of_upgrade(),
            Need::Rollback if self.promised_rollback().is_none() => {
                Lack::always("the store promises no rollback; if it does, add `rollback = true` to [upgrade]")
            }
            Need::TimeOfDay => add(self.clock.is_some() || cluster::virtual_time::is_chosen(), "`clock`"),
            Need::Drift => add(self.clock_drift.is_some(), "`clock-drift`"),
            Need::Custom(name) => {
                match CustomName::new(name).and_then(|own| self.custom_faults.get(&OwnFault(own))) {
                    Some(own) if matches!(own.target(), Target::Leader | Target::Follower) => {
                        self.lack(Need::Leader)
                    }
                    own => add(own.is_some(), &format!("[custom-faults.{name}]")),
                }
            }
            _ => None,
        }
    }
}
