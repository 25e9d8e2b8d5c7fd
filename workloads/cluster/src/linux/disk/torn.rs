//! Lets a part of the unsynced data survive a power loss.
//!
//! The page cache is read before the power fails. Sectors that differ from it afterwards were written and not synced, so the
//! disk might have stored any of them. Synced sectors do not differ, and are never written.
//!
//! The journal must be committed first. Otherwise a truncation could be lost, and new sectors would land in the old content, whose blocks
//! ext4 does not reuse before the commit (`ext4_mb_clear_bb`). A file could also grow although an earlier rename is lost.

use super::files::{self, SECTOR};
use rand::{Rng, RngExt};
use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The kernel writes data back after 30 s (`vm.dirty_expire_centisecs`), so older files have none that is unsynced.
const AGE_MAX: Duration = Duration::from_secs(120);
/// Maximum size of the data in memory, in bytes. Unsynced data of further files is lost as a whole.
const BYTES_MAX: usize = 256 << 20;

/// The content of recently changed files, as their server saw it.
#[derive(Debug, Default)]
pub(crate) struct Cached(Vec<CachedFile>);

#[derive(Debug)]
struct CachedFile {
    path: PathBuf,
    metadata: Metadata,
    /// By offset.
    sectors: Vec<(u64, Vec<u8>)>,
}

/// The lengths of files in bytes, by inode, from before the writes that will be torn.
#[derive(Debug, Default)]
pub(crate) struct Lengths(BTreeMap<u64, u64>);

impl Lengths {
    pub(crate) fn read(folder: &Path) -> Lengths {
        Lengths(files::list(folder).iter().map(|(_, file)| (file.ino(), file.len())).collect())
    }
}

/// Numbers of sectors.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Torn {
    pub(crate) unsynced: usize,
    /// Those of them that are on the disk now, wholly or in part.
    pub(crate) kept: usize,
}

impl Cached {
    /// Reads the files below a folder. No process may write to them any more.
    pub(crate) fn read(folder: &Path) -> io::Result<Cached> {
        let (mut cached, mut bytes) = (Cached::default(), 0);
        for (path, metadata) in files::list(folder) {
            if metadata.modified()?.elapsed().is_ok_and(|age| age > AGE_MAX) || bytes >= BYTES_MAX {
                break;
            }
            let (path, mut sectors) = (folder.join(path), Vec::new());
            files::scan(&path, |offset, sector| {
                bytes += sector.len();
                sectors.extend((bytes <= BYTES_MAX).then(|| (offset, sector.to_vec())));
            })?;
            cached.0.push(CachedFile { path, metadata, sectors });
        }
        Ok(cached)
    }

    /// The same for a copy of the disk, on which the folder `from` is at `to`.
    pub(crate) fn moved(mut self, from: &Path, to: &Path) -> Cached {
        for file in &mut self.0 {
            file.path = to.join(file.path.strip_prefix(from).expect("the file was read below that folder"));
        }
        self
    }

    /// Shortens each growing file to its synced data, after the disk was mounted again. The commit of the journal has made the length of
    /// an unsynced append durable, so without this the file could not end within that append.
    pub(crate) fn take_back_appends(&self, earlier: &Lengths) -> io::Result<()> {
        for cached in self.0.iter().filter(|cached| cached.has_survived()) {
            let bytes = cached.metadata.len();
            // A store that allocates room in advance takes whole sectors, and may have synced that length.
            let has_grown = |before: &&u64| **before < bytes && !bytes.is_multiple_of(SECTOR as u64);
            let Some(&before) = earlier.0.get(&cached.metadata.ino()).filter(has_grown) else { continue };
            let file = File::options().read(true).write(true).open(&cached.path)?;
            if let Some(start) = cached.start_of_lost_tail(&file)? {
                file.set_len(start.max(before).min(file.metadata()?.len()))?;
                file.sync_all()?;
            }
        }
        Ok(())
    }

    /// Writes some of the lost sectors of each file, after the disk was mounted again: the first ones, or a random choice.
    pub(crate) fn tear(&self, rng: &mut impl Rng) -> io::Result<Torn> {
        let mut torn = Torn::default();
        for cached in self.0.iter().filter(|cached| cached.has_survived()) {
            let file = File::options().read(true).write(true).open(&cached.path)?;
            let mut lost = cached.lost(&file);
            torn.unsynced += lost.len();
            if lost.len() > 1 {
                let end = rng.random_range(1..lost.len());
                if rng.random() {
                    lost.truncate(end);
                } else {
                    lost.remove(end - 1);
                    let last = lost.pop();
                    lost.retain(|_| rng.random());
                    lost.extend(last);
                }
            }
            let synced_bytes = file.metadata()?.len();
            lost.iter().try_for_each(|(offset, sector)| file.write_all_at(sector, *offset))?;
            torn.kept += lost.len() - lost.iter().filter(|sector| differs(&file, sector)).count();
            // A file that grows may end at any byte.
            let last = lost.last().map_or(0, |(offset, _)| *offset);
            let bytes = file.metadata()?.len();
            if bytes > synced_bytes.max(last) + 1 {
                file.set_len(rng.random_range(synced_bytes.max(last) + 1..bytes))?;
            }
            file.sync_all()?;
        }
        Ok(torn)
    }
}

impl CachedFile {
    /// Whether the path still names this file, with no content that it had before a truncation.
    fn has_survived(&self) -> bool {
        let identity = |metadata: &Metadata| (metadata.ino(), metadata.created().ok());
        let now = self.path.symlink_metadata();
        now.is_ok_and(|now| identity(&now) == identity(&self.metadata) && now.len() <= self.metadata.len())
    }

    /// The offset of the first lost byte after the last one that the disk has.
    fn start_of_lost_tail(&self, file: &File) -> io::Result<Option<u64>> {
        let end = self.sectors.last().map(|(offset, sector)| offset + sector.len() as u64);
        if end != Some(self.metadata.len()) {
            return Ok(None);
        }
        let mut start = None;
        for (offset, sector) in self.sectors.iter().rev() {
            let found = &mut [0; SECTOR][..sector.len()];
            file.read_at(found, *offset)?;
            for at in (0..sector.len()).rev() {
                if found[at] != 0 {
                    return Ok(start);
                } else if sector[at] != 0 {
                    start = Some(offset + at as u64);
                }
            }
        }
        Ok(start)
    }

    fn lost(&self, file: &File) -> Vec<&(u64, Vec<u8>)> {
        self.sectors.iter().filter(|sector| differs(file, sector)).collect()
    }
}

fn differs(file: &File, (offset, sector): &(u64, Vec<u8>)) -> bool {
    let found = &mut [0; SECTOR][..sector.len()];
    file.read_exact_at(found, *offset).is_err() || found != sector.as_slice()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use std::fs;

    #[test]
    fn only_a_part_of_the_unsynced_sectors_comes_back() {
        const SYNCED: usize = 2 * SECTOR + 100;
        let written: Vec<u8> = (1..=255).cycle().take(10 * SECTOR).collect();
        let mut holes = 0;
        for seed in 0..20 {
            let folder = tempfile::tempdir().unwrap();
            let [log, renamed, older] = ["log", "renamed", "older"].map(|name| folder.path().join(name));
            fs::write(&older, "synced").unwrap();
            [&log, &renamed].iter().for_each(|path| fs::write(path, &written).unwrap());
            let cached = Cached::read(folder.path()).unwrap();
            File::options().write(true).open(&log).unwrap().set_len(SYNCED as u64).unwrap();
            fs::rename(&older, &renamed).unwrap();

            let torn = cached.tear(&mut ChaCha8Rng::seed_from_u64(seed)).unwrap();
            assert!(torn.unsynced == 8 && (1..8).contains(&torn.kept), "{torn:?}");
            let found = fs::read(&log).unwrap();
            assert_eq!(found[..SYNCED], written[..SYNCED]);
            assert!(found.iter().zip(&written).all(|(found, written)| found == written || *found == 0));
            assert_eq!(fs::read_to_string(&renamed).unwrap(), "synced");
            holes += usize::from(found.contains(&0));
        }
        assert!((1..20).contains(&holes), "{holes} of 20 files have holes");
    }

    #[test]
    fn only_a_file_that_has_grown_ends_within_its_lost_write() {
        let folder = tempfile::tempdir().unwrap();
        let [log, fixed] = ["log", "fixed"].map(|name| folder.path().join(name));
        fs::write(&log, "one").unwrap();
        fs::write(&fixed, "onetwo\0\0\0\0\0").unwrap();
        let lengths = Lengths::read(folder.path());
        [&log, &fixed].iter().for_each(|path| fs::write(path, "onetwothree").unwrap());
        let cached = Cached::read(folder.path()).unwrap();
        [&log, &fixed].iter().for_each(|path| fs::write(path, "onetwo\0\0\0\0\0").unwrap());

        cached.take_back_appends(&lengths).unwrap();
        cached.tear(&mut ChaCha8Rng::seed_from_u64(1)).unwrap();
        let torn = fs::read_to_string(&log).unwrap();
        assert!((7..11).contains(&torn.len()) && "onetwothree".starts_with(&torn), "{torn:?}");
        assert_eq!(fs::read_to_string(&fixed).unwrap(), "onetwothree");
    }
}
