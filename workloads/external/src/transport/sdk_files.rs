//! The files into which Antithesis's SDKs write. Each start of a node gets a new one, because some SDKs truncate theirs.

use cluster::{Node, NodeIndex};
use nix::unistd::{User, chown};
use parking_lot::{Mutex, MutexGuard};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// Maximum size of all files of one node, in bytes.
const NODE_BYTES_MAX: u64 = 64 << 20;
/// Time between two checks of that size.
const TRIM_INTERVAL: Duration = Duration::from_millis(250);

/// A file that may hold assertions of a node.
#[derive(Clone, Debug)]
pub struct AssertionFile {
    pub node: NodeIndex,
    /// The name of the node, or of its adapter.
    pub writer: String,
    pub path: PathBuf,
    /// When the process of an SDK's file started. `None` for a log, which has all starts and other text too.
    pub started: Option<SystemTime>,
    /// Why lines may be missing.
    pub loss: Option<String>,
}

impl AssertionFile {
    pub(crate) fn log(node: &Node, writer: String) -> AssertionFile {
        AssertionFile { node: node.index, writer, path: node.log.clone(), started: None, loss: None }
    }
}

#[derive(Debug)]
pub(crate) struct SdkFiles {
    folder: PathBuf,
    nodes: Mutex<Vec<NodeFiles>>,
}

#[derive(Debug, Default)]
struct NodeFiles {
    name: String,
    starts: usize,
    current: Option<AssertionFile>,
    earlier: Vec<AssertionFile>,
    earlier_bytes: u64,
}

impl SdkFiles {
    pub(crate) fn new(folder: &Path, names: &[String]) -> SdkFiles {
        let nodes = names.iter().map(|name| NodeFiles { name: name.clone(), ..NodeFiles::default() });
        SdkFiles { folder: folder.to_owned(), nodes: Mutex::new(nodes.collect()) }
    }

    fn nodes(&self) -> MutexGuard<'_, Vec<NodeFiles>> {
        self.nodes.lock()
    }

    /// Gives the next process of a node its file. The previous process must have ended.
    pub(crate) fn assign(&self, node: NodeIndex, owner: Option<&User>, command: &mut Command) {
        let files = &mut self.nodes()[node.0];
        files.close();
        files.starts += 1;
        let folder = self.folder.join(format!("{}.assertions.{}", files.name, files.starts));
        let path = folder.join("sdk.jsonl");
        command.env("ANTITHESIS_OUTPUT_DIR", &folder).env("ANTITHESIS_SDK_LOCAL_OUTPUT", &path);
        let loss = create(&folder, owner).err().map(|error| format!("its folder cannot be created: {error}"));
        let (writer, started) = (files.name.clone(), Some(SystemTime::now()));
        files.current = Some(AssertionFile { node, writer, path, started, loss });
    }

    /// Keeps the files within their size limit until it is dropped.
    pub(crate) async fn keep_bounded(self: Arc<Self>) {
        loop {
            tokio::time::sleep(TRIM_INTERVAL).await;
            for files in self.nodes().iter_mut() {
                files.trim();
            }
        }
    }

    /// Returns the files that were used, and removes the folders of the others. All processes must have ended.
    pub(crate) fn finish(&self) -> Vec<AssertionFile> {
        let mut all = Vec::new();
        for files in self.nodes().iter_mut() {
            files.close();
            all.append(&mut files.earlier);
        }
        all
    }
}

fn create(folder: &Path, owner: Option<&User>) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    Ok(owner.map_or(Ok(()), |owner| chown(folder, Some(owner.uid), Some(owner.gid)))?)
}

impl NodeFiles {
    /// Cuts the current file at the limit, and returns its size.
    fn trim(&mut self) -> u64 {
        let Some(file) = &mut self.current else { return 0 };
        // The folder may belong to another user, so links are not followed.
        let metadata = fs::symlink_metadata(&file.path).ok().filter(fs::Metadata::is_file);
        let bytes = metadata.map_or(0, |found| found.len());
        let room = NODE_BYTES_MAX - self.earlier_bytes;
        if bytes > room {
            let opened = File::options().write(true).custom_flags(nix::libc::O_NOFOLLOW).open(&file.path);
            // After an error, the next check tries again.
            drop(opened.and_then(|opened| opened.set_len(room)));
            file.loss =
                Some(format!("the node wrote more than {} MiB; report less often", NODE_BYTES_MAX >> 20));
        }
        bytes.min(room)
    }

    fn close(&mut self) {
        let bytes = self.trim();
        let Some(file) = self.current.take() else { return };
        self.earlier_bytes += bytes;
        if bytes > 0 || file.loss.is_some() {
            self.earlier.push(file);
        } else if let Some(folder) = file.path.parent() {
            // It stays if the node has put other files there.
            drop(fs::remove_dir(folder));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn starts_share_one_limit_and_unused_folders_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let files = SdkFiles::new(folder.path(), &["n1".to_owned()]);
        for (start, bytes) in [(1, NODE_BYTES_MAX - 5), (2, 0), (3, 9)] {
            files.assign(NodeIndex(0), None, &mut Command::new("true"));
            if bytes > 0 {
                let path = folder.path().join(format!("n1.assertions.{start}/sdk.jsonl"));
                File::create(path).unwrap().set_len(bytes).unwrap();
            }
        }
        let used = files.finish();
        assert_eq!(Vec::from_iter(used.iter().map(|file| file.loss.is_some())), [false, true]);
        assert_eq!(fs::metadata(&used[1].path).unwrap().len(), 5);
        assert!(!folder.path().join("n1.assertions.2").exists());
    }
}
