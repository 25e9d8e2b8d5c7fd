//! Gives the nodes the data of an image.

use super::manifest::{Manifest, data_in};
use crate::ClusterError;
use crate::linux::disk::{blocking, damage, files};
use crate::testbed::Testbed;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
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
    for (node, origin) in testbed.nodes().iter().zip(manifest.nodes) {
        let saved = data_in(image, node);
        let data = node.data.clone();
        blocking("restoring the data of", node.index, move || put_back(&saved, &origin.data, &data)).await?;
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

#[cfg(test)]
mod tests {
    use super::*;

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
