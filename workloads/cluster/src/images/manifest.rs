//! The files of an image, and the facts about its cluster that the data may depend on.

use crate::Node;
use crate::testbed::Testbed;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

const NAME: &str = "image.json";
const VERSION: u32 = 1;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    v: u32,
    pub(super) nodes: Vec<Origin>,
    /// The number of files, folders and links below `nodes`. Only the image of a finding has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    entries: Option<usize>,
    /// The sum of the lengths of those files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Origin {
    name: String,
    address: IpAddr,
    pub(super) data: PathBuf,
}

/// The masking of secrets leaves the subfolders of `nodes` alone, so it does not damage the data.
pub(super) fn data_in(image: &Path, node: &Node) -> PathBuf {
    image.join("nodes").join(&node.name)
}

/// The address that the first node had when an image was taken. `None` for a damaged image, which its restore reports.
pub fn first_address(image: &Path) -> Option<IpAddr> {
    let manifest: Manifest = serde_json::from_slice(&fs::read(image.join(NAME)).ok()?).ok()?;
    Some(manifest.nodes.first()?.address)
}

/// The files, folders and links below a folder. Links are not followed, and a tar archive has no sockets.
pub(super) fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_dir() {
            all.extend(entries(&entry.path())?);
        }
        if kind.is_dir() || kind.is_file() || kind.is_symlink() {
            all.push(entry.path());
        }
    }
    Ok(all)
}

/// Notes how much an image holds, before it may travel.
pub fn count_entries(image: &Path) -> io::Result<()> {
    let mut manifest: Manifest = serde_json::from_slice(&fs::read(image.join(NAME))?)?;
    let all = entries(&image.join("nodes"))?;
    manifest.entries = Some(all.len());
    manifest.bytes = Some(bytes_of(&all));
    manifest.write(image)
}

fn bytes_of(entries: &[PathBuf]) -> u64 {
    let files = entries.iter().filter_map(|path| path.symlink_metadata().ok()).filter(fs::Metadata::is_file);
    files.map(|file| file.len()).sum()
}

impl Manifest {
    pub(super) fn of(testbed: &Testbed) -> Manifest {
        let origin = |node: &Node| Origin {
            name: node.name.clone(),
            address: testbed.hosts().address(node.index),
            data: node.data.clone(),
        };
        Manifest {
            v: VERSION,
            nodes: testbed.nodes().iter().map(origin).collect(),
            entries: None,
            bytes: None,
        }
    }

    pub(super) fn write(&self, image: &Path) -> io::Result<()> {
        fs::create_dir_all(image.join("nodes"))?;
        fs::write(image.join(NAME), serde_json::to_vec(self)?)
    }

    /// Fails unless the image has the nodes of `cluster`, since stores keep the addresses of their members.
    pub(super) fn read(image: &Path, cluster: &Manifest) -> io::Result<Manifest> {
        let found: Manifest = serde_json::from_slice(&fs::read(image.join(NAME))?)?;
        if found.v != VERSION {
            return Err(io::Error::other(format!(
                "it has version {}; use a later release of Assay",
                found.v
            )));
        }
        if found.members() != cluster.members() {
            return Err(io::Error::other(format!(
                "it has the nodes {}, and this run has {}; use the flags of the run that took it, and in docker \
                 remove any network with its subnet",
                found.members(),
                cluster.members()
            )));
        }
        // A store that starts on a part of its data would seem to have lost writes.
        if let Some(rest) = found.rest_in(image) {
            return Err(io::Error::other(format!(
                "it is incomplete, with {rest}; take it from the archive of `assay share --artifact`. That lacks a crash image \
                 which may hold a secret; repeat the search with its seed then"
            )));
        }
        Ok(found)
    }

    /// How much of the data is left in `image`; `None` if nothing is known to be missing.
    fn rest_in(&self, image: &Path) -> Option<String> {
        let expected = self.entries?;
        let all = entries(&image.join("nodes")).unwrap_or_default();
        if all.len() < expected {
            return Some(format!("{} of its {expected} files and folders", all.len()));
        }
        let expected = self.bytes?;
        let present = bytes_of(&all);
        (present < expected).then(|| format!("{present} of its {expected} bytes"))
    }

    fn members(&self) -> String {
        let all = self.nodes.iter().map(|node| format!("{} at {}", node.name, node.address));
        all.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(host: u8, data: &str) -> Manifest {
        let node = Origin { name: "n1".into(), address: [10, 0, 0, host].into(), data: data.into() };
        Manifest { v: VERSION, nodes: vec![node], entries: None, bytes: None }
    }

    #[test]
    fn image_that_has_lost_a_folder_is_refused() {
        let image = tempfile::tempdir().unwrap();
        let hidden = image.path().join("nodes/n1/.wal");
        cluster(1, "/old").write(image.path()).and_then(|()| fs::create_dir_all(&hidden)).unwrap();
        count_entries(image.path()).unwrap();
        assert!(Manifest::read(image.path(), &cluster(1, "/new")).is_ok());
        fs::remove_dir(hidden).unwrap();
        let error = Manifest::read(image.path(), &cluster(1, "/new")).unwrap_err().to_string();
        assert!(error.contains("1 of its 2 files and folders"), "{error}");
    }

    #[test]
    fn image_with_a_shorter_file_is_refused() {
        let image = tempfile::tempdir().unwrap();
        let log = image.path().join("nodes/log");
        cluster(1, "/old").write(image.path()).and_then(|()| fs::write(&log, "abc")).unwrap();
        count_entries(image.path()).unwrap();
        fs::write(log, "a").unwrap();
        let error = Manifest::read(image.path(), &cluster(1, "/new")).unwrap_err().to_string();
        assert!(error.contains("1 of its 3 bytes"), "{error}");
    }

    #[test]
    fn image_fits_other_folders_but_no_other_addresses() {
        let image = tempfile::tempdir().unwrap();
        cluster(1, "/old").write(image.path()).unwrap();
        assert_eq!(
            Manifest::read(image.path(), &cluster(1, "/new")).unwrap().nodes[0].data,
            Path::new("/old")
        );
        let error = Manifest::read(image.path(), &cluster(2, "/old")).unwrap_err().to_string();
        assert!(error.contains("n1 at 10.0.0.1, and this run has n1 at 10.0.0.2"), "{error}");
    }
}
