//! Copies the data of a frozen cluster, within a limit of disk space.

use super::manifest::{Manifest, data_in};
use crate::faults::{DiskTrouble, Fault, PowerLoss};
use crate::linux::disk::{Cached, Disk, Lengths, blocking, damage, files};
use crate::testbed::Testbed;
use crate::{ClusterError, NodeIndex, ProcessState};
use futures_util::future::join_all;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

pub(super) const TORN_WRITE: Fault = Fault::Power(PowerLoss::TornWrite);
const POWER_LOSS_OF_ALL: Fault = Fault::Power(PowerLoss::All);
/// The faults whose effect an image can have. All but the last hit only the node that is watched.
pub const LOSSES: [Fault; 3] = [TORN_WRITE, Fault::Disk(DiskTrouble::PowerLoss), POWER_LOSS_OF_ALL];

/// No further image is taken once all have this size, in MiB.
const ALBUM_MIB_MAX: u64 = 256;
/// Larger data folders would be frozen for too long, in MiB. This includes space that is only reserved.
const DATA_MIB_MAX: u64 = 1024;
/// The subfolder of an image for the copies of disks, until it is complete.
const DISKS: &str = "disks";

/// The images of a run.
#[derive(Debug)]
pub struct Album {
    folder: PathBuf,
    seed: u64,
    begun: u64,
    bytes: u64,
    /// The images that were not taken, with the reason.
    pub left_out: Option<String>,
}

/// The part of an image that needs a frozen cluster. [`Album::develop`] completes it.
pub(super) struct Exposure {
    pub(super) folder: PathBuf,
    /// The nodes that lose power.
    unplugged: Vec<NodeIndex>,
    /// For a torn write.
    cached: Option<(Cached, Lengths)>,
}

fn allocated_bytes(folder: &Path) -> u64 {
    files::list(folder).iter().map(|(_, file)| file.blocks() * 512).sum()
}

/// Stops or continues some servers. One that does not run needs neither.
pub(super) async fn set_frozen(
    testbed: &Testbed,
    nodes: &[NodeIndex],
    is_frozen: bool,
) -> Result<(), ClusterError> {
    let set = async |node: NodeIndex| {
        if !is_frozen {
            testbed.resume(node).await?;
        } else if let ProcessState::Running { .. } | ProcessState::Paused { .. } = testbed.state(node).await {
            testbed.pause(node).await?;
        }
        Ok(())
    };
    join_all(nodes.iter().copied().map(set)).await.into_iter().collect()
}

impl Album {
    /// The seed decides how writes are torn.
    pub fn new(folder: PathBuf, seed: u64) -> Album {
        Album { folder, seed, begun: 0, bytes: 0, left_out: None }
    }

    /// Takes an image of a cluster without faults, as a kill of all nodes would leave it. `on_frozen` gets its folder.
    pub async fn take_now(
        &mut self,
        testbed: &Testbed,
        on_frozen: impl FnOnce(&Path) -> std::io::Result<()>,
    ) -> Result<Option<PathBuf>, ClusterError> {
        if !self.has_room(testbed) {
            return Ok(None);
        }
        let nodes: Vec<NodeIndex> = testbed.indexes().collect();
        let exposure = async {
            set_frozen(testbed, &nodes, true).await?;
            self.expose(testbed, NodeIndex(0), None, Lengths::default(), on_frozen).await
        };
        let exposure = exposure.await;
        set_frozen(testbed, &nodes, false).await?;
        self.develop(testbed, exposure?).await
    }

    pub(super) fn has_room(&mut self, testbed: &Testbed) -> bool {
        let data_bytes: u64 = testbed.nodes().iter().map(|node| allocated_bytes(&node.data)).sum();
        if data_bytes > DATA_MIB_MAX << 20 {
            self.left_out = Some(format!("crash images of data folders with more than {DATA_MIB_MAX} MiB"));
        } else if self.bytes >= ALBUM_MIB_MAX << 20 {
            self.left_out = Some(format!("crash images beyond the first {ALBUM_MIB_MAX} MiB"));
        }
        self.left_out.is_none()
    }

    /// All servers must be frozen. Returns `None` if a disk did not stand still.
    pub(super) async fn expose(
        &mut self,
        testbed: &Testbed,
        victim: NodeIndex,
        loss: Option<Fault>,
        lengths: Lengths,
        on_frozen: impl FnOnce(&Path) -> std::io::Result<()>,
    ) -> Result<Option<Exposure>, ClusterError> {
        self.begun += 1;
        let folder = self.folder.join(self.begun.to_string());
        let writing = || ClusterError::io(format!("writing the image {}", folder.display()));
        Manifest::of(testbed).write(&folder).and_then(|()| on_frozen(&folder)).map_err(writing())?;
        let mut unplugged = Vec::new();
        for node in testbed.nodes() {
            let loses_power = loss.is_some_and(|loss| loss == POWER_LOSS_OF_ALL || node.index == victim);
            if loses_power && let Some(disk) = testbed.hosts().disk(node.index) {
                if loss == Some(TORN_WRITE) {
                    disk.commit_journal().await?;
                }
                if !disk.copy_stored(&folder.join(DISKS)).await? {
                    return fs::remove_dir_all(&folder).map(|()| None).map_err(writing());
                }
                unplugged.push(node.index);
            } else {
                copy(node.index, node.data.clone(), data_in(&folder, node)).await?;
            }
        }
        let mut cached = None;
        if loss == Some(TORN_WRITE) {
            let data = testbed.node(victim).data.clone();
            cached =
                Some((blocking("reading the files of", victim, move || Cached::read(&data)).await?, lengths));
        }
        Ok(Some(Exposure { folder, unplugged, cached }))
    }

    /// Returns the folder of the image; `None` if a torn write has found nothing to tear.
    pub(super) async fn develop(
        &mut self,
        testbed: &Testbed,
        exposure: Option<Exposure>,
    ) -> Result<Option<PathBuf>, ClusterError> {
        let Some(Exposure { folder, unplugged, mut cached }) = exposure else { return Ok(None) };
        let removing = || ClusterError::io(format!("clearing {}", folder.display()));
        let mut is_wanted = true;
        for node in unplugged.iter().map(|node| testbed.node(*node)) {
            let disk = Disk::mount_copy(&folder.join(DISKS), node.index).await?;
            if let Some((cached, lengths)) = cached.take() {
                let cached = cached.moved(&node.data, &disk.data());
                let mut rng = ChaCha8Rng::seed_from_u64(self.seed.wrapping_add(self.begun));
                let tear = move || cached.take_back_appends(&lengths).and_then(|()| cached.tear(&mut rng));
                let torn = blocking("tearing a write of", node.index, tear).await?;
                is_wanted = torn.kept > 0;
            }
            copy(node.index, disk.data(), data_in(&folder, node)).await?;
        }
        if !is_wanted {
            return fs::remove_dir_all(&folder).map(|()| None).map_err(removing());
        }
        if !unplugged.is_empty() {
            fs::remove_dir_all(folder.join(DISKS)).map_err(removing())?;
        }
        self.bytes += allocated_bytes(&folder);
        Ok(Some(folder))
    }
}

async fn copy(node: NodeIndex, from: PathBuf, to: PathBuf) -> Result<(), ClusterError> {
    blocking("copying the data of", node, move || damage::copy(&from, &to)).await
}
