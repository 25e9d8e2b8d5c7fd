//! Packs the folder of a run, search or bench into one archive for CI.
//!
//! GitHub's own archive drops hidden files and empty folders, and its upload refuses a name with a colon.

use super::{Finding, image};
use flate2::Compression;
use flate2::write::GzEncoder;
use run::folder::{RecordedPlan, RunFolder};
use run::runner::IMAGE;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

/// The folder within the archive.
const FOLDER: &str = "assay-run";
/// The endings of a node's data folder and of its copies, which lie beside its log.
const DATA_ENDINGS: [&str; 4] = ["data", "older", "disk", "backup"];

/// Returns each file that the archive should have but lacks, with the reason. `revealed` is as for [`Finding::of`].
pub(crate) fn write(folder: &Path, archive: &Path, revealed: &[String]) -> io::Result<Vec<String>> {
    // Before the archive is created, since it would stay behind empty.
    fs::read_dir(folder)?;
    let mut tar = tar::Builder::new(GzEncoder::new(File::create(archive)?, Compression::default()));
    // A link among the store's files may lead to any file of this machine.
    tar.follow_symlinks(false);
    let mut packer = Packer { tar, archive: archive.canonicalize()?, revealed, lacks: Vec::new() };
    packer.add(folder, Path::new(FOLDER), false)?;
    packer.tar.into_inner()?.finish()?;
    Ok(packer.lacks)
}

struct Packer<'a> {
    tar: tar::Builder<GzEncoder<File>>,
    /// It may lie in the folder.
    archive: PathBuf,
    revealed: &'a [String],
    lacks: Vec<String>,
}

impl Packer<'_> {
    /// `name` is the path within the archive. Within the data of a crash image, names mean nothing to Assay.
    fn add(&mut self, path: &Path, name: &Path, mut is_in_image: bool) -> io::Result<()> {
        if path == self.archive || !is_in_image && is_private(name) {
            return Ok(());
        }
        if !is_in_image && name.ends_with(Path::new(IMAGE).join(image::DATA)) {
            if !path.ancestors().nth(2).is_some_and(|run| is_image_public(run, self.revealed)) {
                self.lacks.push(format!("{}, because this crash image may hold a secret", name.display()));
                return Ok(());
            }
            is_in_image = true;
        }
        // One such file must not cost the whole report.
        let children = match children(path) {
            Ok(Some(children)) => children,
            Ok(None) => return Ok(()),
            Err(error) => {
                self.lacks.push(format!("{}, because it cannot be read: {error}", name.display()));
                return Ok(());
            }
        };
        self.tar.append_path_with_name(path, name)?;
        children.iter().try_for_each(|child| self.add(&path.join(child), &name.join(child), is_in_image))
    }
}

/// The names in a folder, and none for a readable file or a link. `None` for a socket or a device.
fn children(path: &Path) -> io::Result<Option<Vec<PathBuf>>> {
    let kind = path.symlink_metadata()?.file_type();
    let mut names = Vec::new();
    if kind.is_dir() {
        for entry in fs::read_dir(path)? {
            names.push(entry?.file_name().into());
        }
        names.sort();
    } else if kind.is_file() {
        File::open(path)?;
    } else if !kind.is_symlink() {
        return Ok(None);
    }
    Ok(Some(names))
}

/// Whether it is data of a node, a copy of that, or the resolved compose file. These may hold secrets, and no replay needs them.
fn is_private(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let ending = path.extension().and_then(OsStr::to_str).unwrap_or_default();
    let is_of_node = path.parent().is_some_and(|parent| parent.ends_with("nodes"));
    name == "images"
        || name.ends_with(".disk.img")
        || is_of_node && (DATA_ENDINGS.contains(&ending) || name == "compose.json")
}

/// Whether the crash image of a failing run is known to have none of the run's secrets.
fn is_image_public(run: &Path, revealed: &[String]) -> bool {
    if revealed.iter().any(|name| name == IMAGE) {
        return true;
    }
    let folder = RunFolder::at(run);
    let Ok(results) = folder.results() else { return false };
    let Ok(RecordedPlan { request, file: plan }) = folder.plan() else { return false };
    // The folder has only the name of a secret that was typed as a flag. Without its value, the data cannot be searched for it.
    let mut are_all_known = true;
    request.with_references(&mut |name| {
        let value = secrets::value_of(name).ok();
        are_all_known &= value.is_some();
        value
    });
    are_all_known
        && Finding::of(run, &results, &plan, &request, revealed)
            .is_some_and(|finding| !finding.files.lacking.contains_key(Path::new(IMAGE)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;

    #[test]
    fn archive_keeps_odd_names_and_no_data_of_nodes() {
        let folder = tempfile::tempdir().unwrap();
        let run = folder.path().canonicalize().unwrap();
        let public = ["report.html", "nodes/db:1.log", "round-1/image/image.json"];
        let of_image = ["round-1/image/nodes/n1/.wal/log", "round-1/image/nodes/n1/images/a"];
        let private =
            ["nodes/n1.data/wal", "nodes/n1.disk.img", "nodes/compose.json", "images/1/nodes/n1/wal"];
        for file in [&public[..], &of_image, &private].concat() {
            fs::create_dir_all(run.join(file).parent().unwrap()).unwrap();
            fs::write(run.join(file), "x").unwrap();
        }
        let empty = "round-1/image/nodes/n1/empty";
        fs::create_dir(run.join(empty)).unwrap();
        let archive = run.join("all.tar.gz");
        // Without the results of its run, an image is not known to be free of secrets.
        for revealed in [vec![], vec![IMAGE.to_owned()]] {
            let has_image = !revealed.is_empty();
            let lacks = write(&run, &archive, &revealed).unwrap();
            assert_eq!(lacks.is_empty(), has_image, "{lacks:?}");
            let copy = tempfile::tempdir().unwrap();
            tar::Archive::new(GzDecoder::new(File::open(&archive).unwrap())).unpack(&copy).unwrap();
            let has = |file: &str| copy.path().join(FOLDER).join(file).exists();
            assert!(public.into_iter().all(has) && !private.into_iter().any(has) && !has("all.tar.gz"));
            assert!(of_image.into_iter().chain([empty]).all(|file| has(file) == has_image));
        }
    }
}
