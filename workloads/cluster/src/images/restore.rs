//! Gives the nodes the data of an image.

use super::manifest::{Manifest, data_in, entries};
use crate::ClusterError;
use crate::linux::disk::{blocking, damage, files};
use crate::testbed::Testbed;
use std::os::unix::fs::{MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

/// A larger file is no file of settings.
const SETTINGS_BYTES_MAX: u64 = 1 << 20;

/// No server may run.
///
/// # Errors
/// If the image is damaged, or is that of other nodes. Some nodes may have lost their data then.
pub async fn restore(testbed: &Testbed, image: &Path) -> Result<(), ClusterError> {
    let manifest = Manifest::read(image, &Manifest::of(testbed))
        .map_err(ClusterError::io(format!("reading the image {}", image.display())))?;
    testbed.note_restore();
    let places = testbed.nodes().iter().zip(&manifest.nodes);
    let places: Vec<_> = places.map(|(node, origin)| (origin.data.clone(), node.data.clone())).collect();
    for (node, origin) in testbed.nodes().iter().zip(manifest.nodes) {
        let saved = data_in(image, node);
        let data = node.data.clone();
        let places = places.clone();
        let put = move || put_back(&saved, &origin.data, &data).and_then(|()| redirect_links(&places, &data));
        blocking("restoring the data of", node.index, put).await?;
        testbed.sync_disk(node.index).await?;
    }
    Ok(())
}

/// Copies a whole image.
pub fn copy(image: &Path, to: &Path) -> io::Result<()> {
    damage::copy(image, to)
}

/// `origin` is the place that the saved folder had.
fn put_back(saved: &Path, origin: &Path, data: &Path) -> io::Result<()> {
    let found = fs::symlink_metadata(saved)?;
    if !found.is_dir() {
        return Err(io::Error::other(format!("{} is no folder", saved.display())));
    }
    let own = fs::metadata(data)?;
    fs::remove_dir_all(data)?;
    damage::copy(saved, data)?;
    // An archive keeps neither owners nor modes.
    fs::set_permissions(data, own.permissions())?;
    if found.uid() != own.uid() {
        let owner = format!("{}:{}", own.uid(), own.gid());
        if !Command::new("chown").args(["-hR", &owner, "--"]).arg(data).status()?.success() {
            return Err(io::Error::other(format!("its files cannot get the owner {owner}")));
        }
    }
    if origin == data { Ok(()) } else { redirect_settings(origin, data) }
}

/// A file of settings may name the data folder of the run that took the image, which this run must not touch.
fn redirect_settings(origin: &Path, data: &Path) -> io::Result<()> {
    let [old, new] = [origin, data].map(Path::to_string_lossy);
    for (file, _) in files::list(data).into_iter().filter(|(_, file)| file.len() <= SETTINGS_BYTES_MAX) {
        let file = data.join(file);
        if let Ok(text) = fs::read_to_string(&file)
            && text.contains(&*old)
            && !text.contains('\0')
        {
            fs::write(file, text.replace(&*old, &new))?;
        }
    }
    Ok(())
}

/// The same for links. `places` has the old and the new data folder of each node.
fn redirect_links(places: &[(PathBuf, PathBuf)], data: &Path) -> io::Result<()> {
    for link in entries(data)?.into_iter().filter(|path| path.is_symlink()) {
        let target = fs::read_link(&link)?;
        let moved = |(old, new): &(PathBuf, PathBuf)| {
            // The server may have resolved the links on the way to its folder.
            let resolved = || target.strip_prefix(old.canonicalize().ok()?).ok();
            Some(new.join(target.strip_prefix(old).ok().or_else(resolved)?))
        };
        if let Some(target) = places.iter().find_map(moved) {
            let owner = fs::symlink_metadata(&link)?;
            fs::remove_file(&link)?;
            symlink(target, &link)?;
            lchown(&link, Some(owner.uid()), Some(owner.gid()))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_into_the_old_folder_lead_into_the_new_one() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        fs::create_dir(data.join("inner")).unwrap();
        let links = [("inner/wal", "/old/n1.data/wal-1"), ("near", "wal-1"), ("other", "/old/n1.data-2")];
        links.iter().for_each(|(link, target)| symlink(target, data.join(link)).unwrap());
        redirect_links(&[("/old/n1.data".into(), data.to_owned())], data).unwrap();
        let targets = links.map(|(link, _)| fs::read_link(data.join(link)).unwrap());
        assert_eq!(targets, [data.join("wal-1"), "wal-1".into(), "/old/n1.data-2".into()]);
    }

    #[test]
    fn later_files_vanish_and_settings_name_the_new_folder() {
        let folder = tempfile::tempdir().unwrap();
        let [saved, data] = ["saved", "data"].map(|name| folder.path().join(name));
        [&saved, &data].iter().for_each(|path| fs::create_dir(path).unwrap());
        fs::write(saved.join("settings"), "dir /old/n1.data/wal").unwrap();
        fs::write(saved.join("log"), "\0/old/n1.data").unwrap();
        fs::write(data.join("later"), "").unwrap();
        put_back(&saved, Path::new("/old/n1.data"), &data).unwrap();
        assert!(!data.join("later").exists());
        assert_eq!(fs::read_to_string(data.join("settings")).unwrap(), format!("dir {}/wal", data.display()));
        assert_eq!(fs::read_to_string(data.join("log")).unwrap(), "\0/old/n1.data");
        assert!(put_back(&folder.path().join("missing"), &data, &data).is_err() && data.join("log").exists());
    }
}
