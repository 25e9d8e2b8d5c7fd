//! Finds out whether each member keeps its data in the folder that faults of disks and files hit.
//!
//! Only a file that changes under load counts. A server also writes at each start, such as its process id.

use super::{Family, Fault, FaultSet, Reach};
use crate::NodeIndex;
use crate::linux::disk::work::{OnFiles, Stamp};
use crate::testbed::Testbed;
use std::path::PathBuf;
use tokio::sync::Mutex;

/// Number of files that are compared. The latest one may have a date in the future.
const LATEST_FILES: usize = 8;

/// One entry for each member; none if no fault of the plan hits data.
#[derive(Debug)]
pub(super) struct DataFolders(Mutex<Vec<Folder>>);

#[derive(Debug)]
enum Folder {
    /// This file has changed under load.
    Written(PathBuf),
    Unchanged {
        /// The data files after the server's latest start; `None` if they could not be listed.
        files: Option<Vec<Stamp>>,
        /// A file on another disk or in another folder that the server has open for writing.
        elsewhere: Option<String>,
    },
}

fn hits_data(fault: Fault) -> bool {
    fault.needs_disks() || fault.family() == Family::File
}

async fn list(testbed: &Testbed, node: NodeIndex) -> Option<Vec<Stamp>> {
    let mut files: Vec<Stamp> = testbed.on_files(node, OnFiles::List { is_older: false }).await.ok()?;
    files.retain(|file| file.bytes > 0 && testbed.database().is_data(&file.path));
    Some(files)
}

impl DataFolders {
    pub(super) async fn watch(testbed: &Testbed, faults: FaultSet) -> DataFolders {
        let is_needed = faults.iter().any(hits_data);
        let members = (0..testbed.members()).filter(|_| is_needed);
        let folders = members.map(|_| Folder::Unchanged { files: None, elsewhere: None });
        let folders = DataFolders(Mutex::new(folders.collect()));
        folders.skip_changes(testbed, &Vec::from_iter(testbed.indexes())).await;
        folders
    }

    /// Ignores what these nodes have written so far, since a fault may have restarted them.
    pub(super) async fn skip_changes(&self, testbed: &Testbed, nodes: &[NodeIndex]) {
        let mut folders = self.0.lock().await;
        for &node in nodes {
            if let Some(Folder::Unchanged { files, .. }) = folders.get_mut(node.0) {
                *files = list(testbed, node).await;
            }
        }
    }

    /// Looks for changed files, except on the nodes that are `in_faults`.
    pub(super) async fn observe(&self, testbed: &Testbed, in_faults: &[NodeIndex]) {
        for (node, folder) in testbed.indexes().zip(self.0.lock().await.iter_mut()) {
            let Folder::Unchanged { files, elsewhere } = folder else { continue };
            if in_faults.contains(&node) {
                continue;
            }
            let Some(now) = list(testbed, node).await else { continue };
            let before = files.get_or_insert_with(|| now.clone());
            // Both lists begin with the latest files.
            let changed = now.into_iter().take(LATEST_FILES).filter(|file| !before.contains(file));
            let (doubtful, data): (Vec<_>, Vec<_>) =
                changed.map(|file| file.path).partition(|file| testbed.database().may_be_text_log(file));
            if data.is_empty() {
                *elsewhere = testbed.on_files(node, OnFiles::FindOutside).await.unwrap_or_default();
            }
            // If the server also writes outside the folder, its data may be there.
            let doubtful = doubtful.into_iter().next().filter(|_| elsewhere.is_none());
            if let Some(file) = data.into_iter().next().or(doubtful) {
                *folder = Folder::Written(file);
            }
        }
    }

    /// `None` for a fault that needs no data.
    pub(super) async fn reach(&self, fault: Fault, nodes: &[NodeIndex]) -> Option<Reach> {
        let folders = self.0.lock().await;
        let hit: Vec<_> = nodes.iter().filter_map(|node| Some((*node, folders.get(node.0)?))).collect();
        reach(&hit).filter(|_| hits_data(fault))
    }
}

/// A node that writes nothing at all, such as a proxy, does not spoil a fault on all nodes. One that writes elsewhere does.
fn reach(hit: &[(NodeIndex, &Folder)]) -> Option<Reach> {
    let missed = |node: NodeIndex, instead: String| {
        Reach::Missed(format!(
            "{node} changed no data file in its data folder under load{instead}; make it keep its data in $DATA (a \
             program: $ASSAY_DATA_DIR; a compose service: the folder of --data-folder), or name a file such as \
             `wal.log` under `data-files`"
        ))
    };
    let mut written = None;
    for (node, folder) in hit {
        match folder {
            Folder::Written(file) => written = written.or(Some((node, file))),
            Folder::Unchanged { elsewhere: Some(file), .. } => {
                return Some(missed(*node, format!(", and writes to {file}")));
            }
            Folder::Unchanged { elsewhere: None, .. } => {}
        }
    }
    Some(match written {
        Some((node, file)) => Reach::Touched(format!("{node} had written to {} under load", file.display())),
        None => missed(hit.first()?.0, String::new()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_needs_data_in_the_folder_and_none_elsewhere() {
        let written = (NodeIndex(0), &Folder::Written("wal".into()));
        let proxy = (NodeIndex(1), &Folder::Unchanged { files: None, elsewhere: None });
        let stray = (NodeIndex(2), &Folder::Unchanged { files: None, elsewhere: Some("/srv/wal".into()) });
        assert!(matches!(reach(&[proxy, written]), Some(Reach::Touched(_))));
        assert!(matches!(reach(&[proxy]), Some(Reach::Missed(seen)) if seen.starts_with("n2 ")));
        assert!(matches!(reach(&[written, stray]), Some(Reach::Missed(seen)) if seen.contains("/srv/wal")));
    }
}
