//! Takes images after the first calls of each kind that a server makes to its disk.
//!
//! The tracer holds the thread of a call until all nodes are frozen. The next tracer attaches before they go on, so it misses no call.

use super::exposure::{Album, TORN_WRITE, set_frozen};
use crate::events::{DiskCall, without_numbers};
use crate::faults::Fault;
use crate::linux::disk::Lengths;
use crate::linux::subnet::address;
use crate::testbed::Testbed;
use crate::{Armed, ClusterError, NodeIndex};
use std::collections::BTreeMap;
use std::future::pending;
use std::mem;
use std::path::{Path, PathBuf};
use supervisor::{Action, Failpoint};

/// Each kind of call gets so many images, or one for each way to crash if those are more.
const IMAGES_OF_KIND: usize = 2;
/// Bounds the work for a store whose files have ever new names.
const HOLDS_MAX: usize = 120;

/// An image at a call.
#[derive(Clone, Debug)]
pub struct Shot {
    pub folder: PathBuf,
    pub call: DiskCall,
    /// Such as `after rename snapshot-*.tmp, with disk-power-loss-all`. It is the same in other runs.
    pub label: String,
}

pub struct Camera<'a> {
    testbed: &'a Testbed,
    victim: NodeIndex,
    losses: Vec<Fault>,
    /// `None` after the last image.
    tracer: Option<Armed>,
    /// The number of holds at each kind of call and pattern of files.
    holds: BTreeMap<(DiskCall, String), usize>,
    /// See [`Failpoint::except`].
    except: Vec<String>,
    /// Those of the victim's files before the next held call.
    lengths: Lengths,
}

/// The ways to crash after a call, where `None` is a kill. A sync changes nothing that a kill would show.
fn crashes(call: DiskCall, losses: &[Fault]) -> Vec<Option<Fault>> {
    let kill = (call.name != "sync").then_some(None);
    let losses = losses.iter().filter(|loss| **loss != TORN_WRITE || call.name == "write");
    kill.into_iter().chain(losses.copied().map(Some)).collect()
}

impl<'a> Camera<'a> {
    /// `losses` are among [`LOSSES`](super::LOSSES).
    pub async fn attach(
        testbed: &'a Testbed,
        victim: NodeIndex,
        losses: &[Fault],
    ) -> Result<Camera<'a>, ClusterError> {
        // A server that has a repair may refuse what a power loss has left.
        let losses = if testbed.database().can_repair() { Vec::new() } else { losses.to_vec() };
        let mut camera = Camera {
            testbed,
            victim,
            losses,
            tracer: None,
            holds: BTreeMap::new(),
            except: Vec::new(),
            lengths: Lengths::default(),
        };
        camera.arm().await?;
        Ok(camera)
    }

    async fn arm(&mut self) -> Result<(), ClusterError> {
        self.lengths = Lengths::read(&self.testbed.node(self.victim).data);
        let calls = DiskCall::ALL.into_iter().filter(|call| !crashes(*call, &self.losses).is_empty());
        let failpoint = Failpoint {
            host: address(self.victim),
            calls: calls.flat_map(DiskCall::names).collect(),
            files: vec![self.testbed.traced_data_folder(self.victim)],
            pattern: None,
            is_by_peer: false,
            except: self.except.clone(),
            reported: Vec::new(),
            when: Some(1),
            action: Action::HoldAfter,
        };
        self.tracer = Some(self.testbed.arm_own_tracer(self.victim, failpoint).await?);
        Ok(())
    }

    /// Waits until a call is held, and returns its report. [`Camera::take`] or [`Camera::detach`] must follow.
    pub async fn next_call(&self) -> String {
        let Some(tracer) = &self.tracer else { return pending().await };
        tracer.first_effect().await
    }

    /// Takes an image at the held call, unless its kind has enough. `on_frozen` gets the folder while no server runs.
    pub async fn take(
        &mut self,
        report: &str,
        album: &mut Album,
        on_frozen: impl FnOnce(&Path) -> std::io::Result<()>,
    ) -> Result<Option<Shot>, ClusterError> {
        let testbed = self.testbed;
        if self.holds.values().sum::<usize>() >= HOLDS_MAX {
            album.left_out = Some(format!("crash images beyond the first {HOLDS_MAX} calls of a step"));
        }
        if !album.has_room(testbed) {
            return self.detach().await.map(|()| None);
        }
        let wanted = self.count(report);
        let nodes = if wanted.is_some() { testbed.indexes().collect() } else { vec![self.victim] };
        let exposure = async {
            set_frozen(testbed, &nodes, true).await?;
            self.detach().await?;
            // A thread that the tracer had stopped at the entry of a call has yet to make it.
            set_frozen(testbed, &[self.victim], true).await?;
            let exposure = match &wanted {
                Some((.., loss)) => {
                    album.expose(testbed, self.victim, *loss, mem::take(&mut self.lengths), on_frozen).await?
                }
                None => None,
            };
            self.arm().await.map(|()| exposure)
        };
        let exposure = exposure.await;
        set_frozen(testbed, &nodes, false).await?;
        let folder = album.develop(testbed, exposure?).await?;
        Ok(folder.zip(wanted).map(|(folder, (call, file, loss))| {
            let loss = loss.map(|loss| format!(", with {loss}")).unwrap_or_default();
            Shot { folder, call, label: format!("after {} {file}{loss}", call.name) }
        }))
    }

    /// Returns the kind of the call, the pattern of its file and the way to crash, if it gets an image.
    fn count(&mut self, report: &str) -> Option<(DiskCall, String, Option<Fault>)> {
        let Some((call, file)) = DiskCall::of_report(report) else {
            self.except.push(report.to_owned());
            return None;
        };
        let file = file.strip_prefix(self.testbed.traced_data_folder(self.victim)).unwrap_or(file);
        let is_folder = file.as_os_str().is_empty();
        let pattern = if is_folder { ".".to_owned() } else { without_numbers(&file.to_string_lossy()) };
        let crashes = crashes(call, &self.losses);
        // The temporary name of a file is mostly not among the data files that a system file lists.
        let is_data = call.name != "write" || self.testbed.database().is_data(file);
        let wanted = if is_data { crashes.len().max(IMAGES_OF_KIND) } else { 0 };
        let holds = self.holds.entry((call, pattern.clone())).or_default();
        *holds += 1;
        if *holds >= wanted {
            self.except.push(report.to_owned());
        }
        (*holds <= wanted).then(|| (call, pattern, crashes[(*holds - 1) % crashes.len()]))
    }

    pub async fn detach(&mut self) -> Result<(), ClusterError> {
        let Some(tracer) = self.tracer.take() else { return Ok(()) };
        tracer.disarm().await
    }
}

#[cfg(test)]
mod tests {
    use super::super::exposure::LOSSES;
    use super::*;

    #[test]
    fn only_writes_are_torn_and_only_a_power_loss_shows_a_sync() {
        let [write, sync, rename, ..] = DiskCall::ALL;
        let [torn, power, _] = LOSSES;
        assert_eq!(crashes(write, &[torn, power]), [None, Some(torn), Some(power)]);
        assert_eq!(crashes(rename, &[torn, power]), [None, Some(power)]);
        assert_eq!(crashes(sync, &[torn, power]), [Some(power)]);
        assert_eq!(crashes(sync, &[]), []);
    }
}
