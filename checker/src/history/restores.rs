//! Backups and restores in a history, and the history as the restored store knows it.
//!
//! A backup holds the state of one instant, its *cut*. A restore undoes every operation after that cut.

use std::ops::RangeInclusive;

use serde_json::Value;

use super::clients::{only_reads, process_apart};
use super::event::{OpError, What};
use super::operation::{Moment, OpId, Operation, Outcome};
use super::{History, Observation};

/// Late answers take the processes below this number.
const APART_FROM: u64 = 100_000;

/// An edge of a backup or a restore. Each restore follows a backup of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum Mark {
    /// Recorded before the backup starts.
    BackupBegins,
    /// Recorded after the backup is complete. A backup that fails has no such mark.
    BackupEnds,
    /// Recorded before the data of the store changes.
    RestoreBegins,
    /// Recorded when every node has the data of the backup.
    RestoreEnds,
}

impl Mark {
    /// Returns the event for the history. `node` takes the backup.
    pub fn event(self, node: &str) -> What {
        What::Observe { node: node.to_owned(), f: self.to_string(), value: Value::Null }
    }

    fn of(seen: &Observation) -> Option<Mark> {
        seen.f.parse().ok()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Backup {
    pub(crate) node: String,
    pub(crate) begins: Moment,
    pub(crate) ends: Moment,
}

#[derive(Clone, Debug)]
pub(crate) struct Restore {
    pub(crate) backup: Backup,
    pub(crate) begins: Moment,
    pub(crate) ends: Moment,
}

/// The possible cuts of a backup. Each is the position of the last event before the cut.
pub(crate) type Cuts = RangeInclusive<u64>;

impl Restore {
    /// The cuts between the start and the end of its backup.
    pub(crate) fn cuts(&self) -> Cuts {
        self.backup.begins.i..=self.backup.ends.i
    }

    /// Whether the operation ran wholly between these cuts and the restore.
    pub(crate) fn undoes(&self, cuts: &Cuts, operation: &Operation) -> bool {
        operation.invoked.i > *cuts.end() && operation.returned().is_some_and(|at| at < self.begins)
    }
}

/// The restores of a history, in their order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Restores {
    pub(crate) complete: Vec<Restore>,
    /// The start of a restore that has no end or no backup. The state of the store is unknown from then on.
    pub(crate) incomplete: Option<Moment>,
}

impl Restores {
    pub(crate) fn of(history: &History) -> Restores {
        let mut restores = Restores::default();
        let mut begun = None;
        let mut backup = None;
        for seen in history.observations() {
            match (Mark::of(seen), restores.incomplete) {
                (None, _) => {}
                (Some(Mark::BackupBegins), None) => begun = Some(seen.at),
                (Some(Mark::BackupEnds), None) => {
                    backup =
                        begun.take().map(|begins| Backup { node: seen.node.clone(), begins, ends: seen.at });
                }
                (Some(Mark::RestoreBegins), None) => restores.incomplete = Some(seen.at),
                (Some(Mark::RestoreEnds), Some(begins)) if let Some(backup) = backup.take() => {
                    restores.complete.push(Restore { backup, begins, ends: seen.at });
                    restores.incomplete = None;
                    begun = None;
                }
                (Some(_), _) => {
                    restores.incomplete.get_or_insert(seen.at);
                    break;
                }
            }
        }
        restores
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.complete.is_empty() && self.incomplete.is_none()
    }

    /// Returns the history of a store without restores that must give the same answers. It covers one restore for each entry of
    /// `cuts`, and ends where the next restore begins. Operations keep their identifiers.
    ///
    /// An undone operation has failed there. The outcome is unknown for a write that may be on either side of a cut or a restore.
    pub(crate) fn timeline(&self, history: &History, cuts: &[Cuts]) -> History {
        let end = self.complete.get(cuts.len()).map(|next| next.begins).or(self.incomplete);
        let is_before_end = |at: Moment| end.is_none_or(|end| at < end);
        let begun = history.operations().iter().take_while(|operation| is_before_end(operation.invoked));
        let ids: Vec<OpId> = begun.map(|operation| operation.id).collect();
        let mut timeline = history.excerpt(&ids);
        for operation in timeline.operations_mut() {
            let Some(returned) = operation.returned() else { continue };
            let invoked = operation.invoked;
            let mut affecting = (self.complete.iter().zip(cuts))
                .filter(|(restore, cuts)| returned.i > *cuts.start() && invoked < restore.ends)
                .peekable();
            if affecting.peek().is_none() && is_before_end(returned) {
                continue;
            }
            let is_undone = affecting.any(|(restore, cuts)| restore.undoes(cuts, operation));
            // This error tells nothing about the state of a key, unlike that of a refused compare-and-set.
            let error = OpError { kind: "restored".to_owned(), text: String::new() };
            if is_undone || operation.is_fail() || only_reads(operation) {
                operation.outcome = Outcome::Fail { at: returned, error };
            } else {
                operation.outcome = Outcome::Info { at: Some(returned), error: Some(error) };
                // A session ends with an unknown outcome, but this client went on.
                operation.process = process_apart(operation.process, u64::from(operation.id.0) + APART_FROM);
            }
        }
        timeline
    }
}
