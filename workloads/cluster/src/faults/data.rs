//! Finds out whether each member keeps its data in the folder that faults of disks and files hit.
//!
//! Only a file that changes under load counts. A server also writes at each start, such as its process id. A file that changes may still
//! be only a text log, so the syncs on the disk count too.

use super::{DiskTrouble, Family, Fault, FaultSet, Reach};
use crate::NodeIndex;
use crate::linux::disk::work::{OnDisk, OnFiles, Stamp};
use crate::testbed::Testbed;
use std::path::PathBuf;
use tokio::sync::Mutex;

/// Number of files that are compared. The latest one may have a date in the future.
const LATEST_FILES: usize = 8;

/// One entry for each member; none if no fault of the plan hits data.
#[derive(Debug)]
pub(super) struct DataFolders(Mutex<Vec<Folder>>);

#[derive(Debug, Default)]
struct Folder {
    /// The state after the server's latest start; `None` if its files could not be listed.
    start: Option<Look>,
    /// A data file that has changed under load.
    written: Option<PathBuf>,
    /// Whether the server has synced under load; `None` if its host cannot tell.
    has_synced: Option<bool>,
    /// A file on another disk or in another folder that may hold the server's data.
    elsewhere: Option<PathBuf>,
}

/// The lists begin with the latest files.
#[derive(Debug)]
struct Look {
    inside: Vec<Stamp>,
    outside: Vec<Stamp>,
    syncs: Option<u64>,
}

fn hits_data(fault: Fault) -> bool {
    fault.needs_disks() || fault.family() == Family::File
}

impl Look {
    async fn take(testbed: &Testbed, node: NodeIndex) -> Option<Look> {
        let mut inside: Vec<Stamp> = testbed.on_files(node, OnFiles::List { is_older: false }).await.ok()?;
        inside.retain(|file| file.bytes > 0 && testbed.database().is_data(&file.path));
        let outside = testbed.on_files(node, OnFiles::ListOutside).await.unwrap_or_default();
        let syncs = testbed.on_disk(node, OnDisk::CountSyncs).await.unwrap_or_default();
        Some(Look { inside, outside, syncs })
    }
}

impl Folder {
    fn is_settled(&self) -> bool {
        self.written.is_some() && self.has_synced != Some(false)
    }

    fn compare(&mut self, testbed: &Testbed, now: Look) {
        let Some(start) = &self.start else {
            self.start = Some(now);
            return;
        };
        let database = testbed.database();
        self.has_synced = self.has_synced.max(now.syncs.zip(start.syncs).map(|(now, start)| now > start));
        let changed = now.inside.iter().take(LATEST_FILES).filter(|file| !start.inside.contains(file));
        let (doubtful, data): (Vec<_>, Vec<_>) =
            changed.partition(|file| database.may_be_text_log(&file.path));
        // If the server also writes outside the folder, its data may be there.
        let written = if data.is_empty() && now.outside.is_empty() { doubtful.first() } else { data.first() };
        self.written = self.written.take().or(written.map(|file| file.path.clone()));
        let is_rival = |file: &&Stamp| !start.outside.contains(file) && database.is_data(&file.path);
        let elsewhere = match (&self.written, self.has_synced) {
            (None, _) => now.outside.first(),
            (Some(_), Some(false)) => now.outside.iter().find(is_rival),
            (Some(_), Some(true) | None) => None,
        };
        self.elsewhere = elsewhere.map(|file| file.path.clone());
    }
}

impl DataFolders {
    pub(super) async fn watch(testbed: &Testbed, faults: FaultSet) -> DataFolders {
        let members = if faults.iter().any(hits_data) { testbed.members() } else { 0 };
        let folders = DataFolders(Mutex::new((0..members).map(|_| Folder::default()).collect()));
        folders.skip_changes(testbed, &testbed.indexes().collect::<Vec<_>>()).await;
        folders
    }

    /// Ignores what these nodes have written so far, since a fault may have restarted them.
    pub(super) async fn skip_changes(&self, testbed: &Testbed, nodes: &[NodeIndex]) {
        let mut folders = self.0.lock().await;
        for &node in nodes {
            if let Some(folder) = folders.get_mut(node.0).filter(|folder| !folder.is_settled()) {
                folder.start = Look::take(testbed, node).await;
            }
        }
    }

    /// Looks for changed files, except on the nodes that are `in_faults`.
    pub(super) async fn observe(&self, testbed: &Testbed, in_faults: &[NodeIndex]) {
        for (node, folder) in testbed.indexes().zip(self.0.lock().await.iter_mut()) {
            if !folder.is_settled()
                && !in_faults.contains(&node)
                && let Some(now) = Look::take(testbed, node).await
            {
                folder.compare(testbed, now);
            }
        }
    }

    /// `None` for a fault that needs no data.
    pub(super) async fn reach(&self, fault: Fault, nodes: &[NodeIndex]) -> Option<Reach> {
        let folders = self.0.lock().await;
        let hit: Vec<_> = nodes.iter().filter_map(|node| Some((*node, folders.get(node.0)?))).collect();
        let is_power_loss = matches!(fault, Fault::Power(_) | Fault::Disk(DiskTrouble::PowerLoss));
        if hits_data(fault) { reach(&hit, is_power_loss && hit.len() == folders.len()) } else { None }
    }
}

/// A node that writes nothing at all, such as a proxy, does not spoil a fault on all nodes. One that writes elsewhere does.
///
/// If the whole store `loses_power`, only synced data can survive. So without a sync it must lose writes, which withdraws the miss, or
/// its data is in another place.
fn reach(hit: &[(NodeIndex, &Folder)], loses_power: bool) -> Option<Reach> {
    let missed = |(node, folder): &(NodeIndex, &Folder)| {
        let instead = folder.elsewhere.as_ref().map(|file| format!(", and writes to {}", file.display()));
        let (lack, remedy) = match folder.written {
            Some(_) => ("synced no file", ""),
            None => ("changed no data file", ", or name a file such as `wal.log` under `data-files`"),
        };
        Reach::Missed(format!(
            "{node} {lack} in its data folder under load{}; make it keep its data in $DATA (a program: $ASSAY_DATA_DIR; a \
             compose service: the folder of --data-folder){remedy}",
            instead.unwrap_or_default()
        ))
    };
    if let Some(stray) = hit.iter().find(|(_, folder)| folder.elsewhere.is_some()) {
        return Some(missed(stray));
    }
    let counts = |folder: &Folder| if loses_power { folder.is_settled() } else { folder.written.is_some() };
    match hit.iter().find(|(_, folder)| counts(folder)) {
        Some((node, Folder { written: Some(file), .. })) => {
            Some(Reach::Touched(format!("{node} had written to {} under load", file.display())))
        }
        _ => hit.first().map(missed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(has_synced: Option<bool>) -> Folder {
        Folder { written: Some("wal".into()), has_synced, ..Folder::default() }
    }

    #[test]
    fn fault_needs_data_in_the_folder_and_none_elsewhere() {
        let written = (NodeIndex(0), &written(None));
        let proxy = (NodeIndex(1), &Folder::default());
        let stray = (NodeIndex(2), &Folder { elsewhere: Some("/srv/wal".into()), ..Folder::default() });
        assert!(matches!(reach(&[proxy, written], true), Some(Reach::Touched(_))));
        assert!(matches!(reach(&[proxy], false), Some(Reach::Missed(seen)) if seen.starts_with("n2 ")));
        assert!(
            matches!(reach(&[written, stray], false), Some(Reach::Missed(seen)) if seen.contains("/srv/wal"))
        );
    }

    #[test]
    fn power_loss_of_the_whole_store_needs_a_sync() {
        let unsynced = (NodeIndex(0), &written(Some(false)));
        let synced = (NodeIndex(1), &written(Some(true)));
        assert!(
            matches!(reach(&[unsynced], true), Some(Reach::Missed(seen)) if seen.contains("synced no file"))
        );
        assert!(matches!(reach(&[unsynced], false), Some(Reach::Touched(_))));
        assert!(matches!(reach(&[unsynced, synced], true), Some(Reach::Touched(_))));
    }
}
