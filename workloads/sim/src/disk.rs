//! An in-memory disk. It loses or tears unflushed writes at a power loss, and can fail or corrupt data.

use parking_lot::{Mutex, MutexGuard};
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use rustc_hash::FxHashMap;
use server::disk::{AppendFile, Files};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Sector size in bytes: the unit that a disk writes atomically.
const SECTOR: usize = 512;
/// Maximum size of a file in bytes, far above any simulated state. An image without an end would use all memory.
const FILE_BYTES_MAX: usize = 128 << 20;

/// A simulated file system. All clones share the same data.
#[derive(Clone, Debug, Default)]
pub(super) struct SimFiles(Arc<Mutex<Disk>>);

#[derive(Debug, Default)]
struct Disk {
    /// By path, as text: paths are slow to compare.
    dirs: BTreeMap<String, Dir>,
    contents: Vec<Content>,
    /// Whether the next flushes or appends fail.
    fail_sync: bool,
    fail_append: bool,
}

/// A directory. Its operations take constant time, because a log with a thousand segments is flushed a thousand times.
#[derive(Debug, Default)]
struct Dir {
    /// Current names of files, with the index of each file's content.
    names: FxHashMap<String, usize>,
    /// The names that changed since the last flush, each with the file that it had before, oldest first.
    unflushed: Vec<(String, Option<usize>)>,
}

impl Dir {
    /// Points a name to a file, or removes the name. Returns the file that had the name.
    fn set(&mut self, name: &str, id: Option<usize>) -> Option<usize> {
        let before = match id {
            Some(id) => self.names.insert(name.into(), id),
            None => Some(self.names.remove(name)?),
        };
        self.unflushed.push((name.into(), before));
        before
    }

    fn flush(&mut self) {
        self.unflushed.clear();
    }

    /// Restores the names of the last flush.
    fn forget(&mut self) {
        while let Some((name, before)) = self.unflushed.pop() {
            match before {
                Some(id) => self.names.insert(name, id),
                None => self.names.remove(&name),
            };
        }
    }

    /// The files in the order of their names. The order of a hash map must not decide anything.
    fn sorted(&self) -> Vec<(&str, usize)> {
        let mut files: Vec<_> = self.names.iter().map(|(name, id)| (name.as_str(), *id)).collect();
        files.sort_unstable();
        files
    }
}

#[derive(Debug, Default)]
struct Content {
    bytes: Vec<u8>,
    flushed: usize,
    /// Flushed length before the first unflushed append. Data appended after it may prove that the flush happened.
    flushed_before: Option<usize>,
    /// Length that a later, also flushed append proves to have been flushed.
    proved: usize,
    /// End of the zeros that were written after the data.
    reserved: usize,
}

impl Content {
    fn read(&self) -> Vec<u8> {
        let mut bytes = vec![0; self.reserved.max(self.bytes.len())];
        bytes[..self.bytes.len()].copy_from_slice(&self.bytes);
        bytes
    }

    fn append(&mut self, bytes: &[u8]) {
        assert!(self.bytes.len() <= FILE_BYTES_MAX, "a file has no end after {} MiB", FILE_BYTES_MAX >> 20);
        self.flushed_before.get_or_insert(self.flushed);
        self.bytes.extend_from_slice(bytes);
    }

    fn flush(&mut self) {
        self.proved = self.flushed_before.take().unwrap_or(self.proved);
        self.flushed = self.bytes.len();
    }

    fn truncate(&mut self, len: usize) {
        self.bytes.truncate(len);
        self.flushed = self.flushed.min(len);
        self.proved = self.proved.min(len);
        self.reserved = 0;
    }

    /// Turns the reserved zeros into data, as they are for a process that opens the file to append to it.
    fn fill(&mut self) {
        self.bytes.resize(self.reserved.max(self.bytes.len()), 0);
        self.reserved = 0;
    }
}

/// The kind of file to damage. Damage is limited to data in which the server can distinguish it from a torn write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// The log, as far as a later record proves that the data was flushed. Damage to the last record looks like a torn
    /// write.
    Log,
    /// Snapshots, which get their names only after they are complete.
    Images,
}

impl Part {
    fn has(self, dir: &str, name: &str) -> bool {
        let folder = match self {
            Part::Log => "log",
            Part::Images => "images",
        };
        dir.ends_with(folder) && !name.ends_with(".tmp")
    }

    /// Length of the file's start in which damage is distinguishable from a torn write.
    fn reach(self, content: &Content) -> usize {
        match self {
            Part::Log => content.proved,
            Part::Images => content.flushed,
        }
    }
}

#[derive(Debug)]
pub(super) struct SimFile(SimFiles, usize);

impl SimFiles {
    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.0.lock()
    }

    /// Returns another disk with the files of one directory.
    pub(super) fn copy_of(&self, dir: &Path) -> SimFiles {
        let (disk, mut copy) = (self.disk(), Disk::default());
        if let Some((path, dir)) = dir.to_str().and_then(|path| disk.dirs.get_key_value(path)) {
            let mut names = dir.names.clone();
            for id in names.values_mut() {
                copy.contents.push(Content { bytes: disk.contents[*id].read(), ..Content::default() });
                *id = copy.contents.len() - 1;
            }
            copy.dirs.insert(path.clone(), Dir { names, unflushed: Vec::new() });
        }
        SimFiles(Arc::new(Mutex::new(copy)))
    }

    pub(super) fn fail_sync(&self) {
        self.disk().fail_sync = true;
    }

    /// Makes every append fail from now on, as if the disk were full.
    pub(super) fn fail_append(&self) {
        self.disk().fail_append = true;
    }

    /// Simulates a power loss. Of the unflushed data a random prefix stays, in which sectors may be missing. Unflushed
    /// names may revert to the old ones.
    pub(super) fn lose_power(&self, rng: &mut ChaCha8Rng, torn: bool) {
        let mut disk = self.disk();
        disk.fail_sync = false;
        disk.fail_append = false;
        let old_names = !torn || rng.random_bool(0.5);
        for dir in disk.dirs.values_mut() {
            if old_names {
                dir.forget();
            } else {
                dir.flush();
            }
        }
        for content in &mut disk.contents {
            let pending = content.bytes.len() - content.flushed;
            let kept = if torn && pending > 0 { rng.random_range(0..=pending) } else { 0 };
            content.bytes.truncate(content.flushed + kept);
            let mut at = content.flushed.next_multiple_of(SECTOR);
            while at < content.bytes.len() {
                let end = (at + SECTOR).min(content.bytes.len());
                if rng.random_bool(0.2) {
                    content.bytes[at..end].fill(0);
                }
                at = end;
            }
            if !torn {
                content.reserved = 0;
            }
            // The data that is left is durable now. But later appends that proved earlier flushes may be torn.
            content.flushed_before = None;
            content.flush();
        }
    }

    /// Flips a random bit of a file. Returns false if there is no suitable file.
    pub(super) fn flip_bit(&self, rng: &mut ChaCha8Rng, part: Part) -> bool {
        self.damage(rng, part, 1, |rng, bytes| {
            let at = rng.random_range(0..bytes.len());
            bytes[at] ^= 1 << rng.random_range(0..8_u32);
            true
        })
    }

    /// Overwrites a sector of a file with another sector of the same file, like a misdirected write. Returns whether
    /// this changed the file.
    pub(super) fn misdirect_write(&self, rng: &mut ChaCha8Rng, part: Part) -> bool {
        self.damage(rng, part, 2 * SECTOR, |rng, bytes| {
            let sectors = bytes.len() / SECTOR;
            let to = rng.random_range(0..sectors);
            let from = rng.random_range(0..sectors);
            let sector = bytes[from * SECTOR..(from + 1) * SECTOR].to_vec();
            let place = &mut bytes[to * SECTOR..(to + 1) * SECTOR];
            let changed = *place != sector[..];
            place.copy_from_slice(&sector);
            changed
        })
    }

    /// Runs `act` on the damageable start of a random file, if one has at least `least` such bytes.
    fn damage(
        &self,
        rng: &mut ChaCha8Rng,
        part: Part,
        least: usize,
        act: impl FnOnce(&mut ChaCha8Rng, &mut [u8]) -> bool,
    ) -> bool {
        let mut disk = self.disk();
        let named = disk.dirs.iter().flat_map(|(path, dir)| {
            let inside = dir.sorted().into_iter().filter(|(name, _)| part.has(path, name));
            inside.map(|(_, id)| id)
        });
        let files: Vec<usize> = named.filter(|id| part.reach(&disk.contents[*id]) >= least).collect();
        if files.is_empty() {
            return false;
        }
        let content = &mut disk.contents[files[rng.random_range(0..files.len())]];
        let reach = part.reach(content);
        act(rng, &mut content.bytes[..reach])
    }
}

impl Disk {
    fn id(&self, path: &Path) -> io::Result<usize> {
        let (dir, name) = split(path)?;
        let dir = self.dirs.get(dir);
        dir.and_then(|dir| dir.names.get(name)).copied().ok_or(io::ErrorKind::NotFound.into())
    }

    fn link(&mut self, path: &Path, id: usize) -> io::Result<()> {
        let (dir, name) = split(path)?;
        match self.dirs.get_mut(dir) {
            Some(dir) => dir.set(name, Some(id)),
            None => self.dirs.entry(dir.into()).or_default().set(name, Some(id)),
        };
        Ok(())
    }

    /// Removes a path, and returns its file.
    fn unlink(&mut self, path: &Path) -> io::Result<usize> {
        let (dir, name) = split(path)?;
        self.dirs.get_mut(dir).and_then(|dir| dir.set(name, None)).ok_or(io::ErrorKind::NotFound.into())
    }
}

fn split(path: &Path) -> io::Result<(&str, &str)> {
    text(path)?.rsplit_once('/').ok_or(io::ErrorKind::InvalidInput.into())
}

fn text(path: &Path) -> io::Result<&str> {
    path.to_str().ok_or(io::ErrorKind::InvalidInput.into())
}

impl Files for SimFiles {
    type File = SimFile;
    type Reader = io::Cursor<Vec<u8>>;

    fn create(&self, path: &Path) -> io::Result<SimFile> {
        let mut disk = self.disk();
        let id = disk.contents.len();
        disk.link(path, id)?;
        disk.contents.push(Content::default());
        Ok(SimFile(self.clone(), id))
    }

    fn open_append(&self, path: &Path) -> io::Result<SimFile> {
        let id = self.disk().id(path)?;
        self.disk().contents[id].fill();
        Ok(SimFile(self.clone(), id))
    }

    fn open_read(&self, path: &Path) -> io::Result<Self::Reader> {
        self.read(path).map(io::Cursor::new)
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let disk = self.disk();
        Ok(disk.contents[disk.id(path)?].read())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let disk = self.disk();
        let files = disk.dirs.get(text(dir)?).map(Dir::sorted).unwrap_or_default();
        Ok(files.into_iter().map(|(name, _)| name.into()).collect())
    }

    fn create_dir(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        let id = disk.unlink(from)?;
        disk.link(to, id)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk().unlink(path).map(drop)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut disk = self.disk();
        if disk.fail_sync {
            return Err(io::Error::other("simulated: the disk does not flush"));
        }
        if let Some(dir) = disk.dirs.get_mut(text(dir)?) {
            dir.flush();
        }
        Ok(())
    }
}

impl AppendFile for SimFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut disk = self.0.disk();
        if disk.fail_append {
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        disk.contents[self.1].append(bytes);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut disk = self.0.disk();
        if disk.fail_sync {
            return Err(io::Error::other("simulated: the disk does not flush"));
        }
        disk.contents[self.1].flush();
        Ok(())
    }

    fn truncate(&mut self, len: u64) -> io::Result<()> {
        self.0.disk().contents[self.1].truncate(len as usize);
        Ok(())
    }

    fn reserve(&mut self, bytes: u64) -> io::Result<()> {
        let mut disk = self.0.disk();
        if disk.fail_append {
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        let content = &mut disk.contents[self.1];
        content.reserved = content.reserved.max(content.bytes.len() + bytes as usize);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;

    #[test]
    fn power_loss_keeps_flushed_data() {
        let (log, mut rng) = (Path::new("/d/log"), ChaCha8Rng::seed_from_u64(1));
        let mut lengths = std::collections::BTreeSet::new();
        for _ in 0..50 {
            let files = SimFiles::default();
            let mut file = files.create(log).unwrap();
            file.append(b"durable").unwrap();
            file.sync().unwrap();
            files.sync_dir(Path::new("/d")).unwrap();
            file.append(b" and not").unwrap();
            files.lose_power(&mut rng, true);
            let left = files.read(log).unwrap();
            assert!(left.starts_with(b"durable"));
            lengths.insert(left.len());
            file.reserve(3).unwrap();
            files.lose_power(&mut rng, true);
            assert_eq!(files.read(log).unwrap(), [&left[..], &[0; 3]].concat());
        }
        assert!(lengths.len() > 4, "cut in different places: {lengths:?}");
    }

    #[test]
    #[should_panic(expected = "no end")]
    fn endless_file_breaks_an_invariant() {
        let mut file = SimFiles::default().create(Path::new("/d/image")).unwrap();
        let chunk = vec![0; 1 << 20];
        (0..FILE_BYTES_MAX / chunk.len() + 2).for_each(|_| file.append(&chunk).unwrap());
    }

    #[test]
    fn names_need_their_directory_flushed() {
        let files = SimFiles::default();
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut file = files.create(Path::new("/d/a")).unwrap();
        file.append(b"x").unwrap();
        file.sync().unwrap();
        files.lose_power(&mut rng, false);
        assert!(files.read(Path::new("/d/a")).is_err());
        assert!(!files.flip_bit(&mut rng, Part::Log));
    }

    #[test]
    fn only_proved_log_data_is_damaged() {
        let (log, mut rng) = (Path::new("/d/log/1"), ChaCha8Rng::seed_from_u64(1));
        let files = SimFiles::default();
        let mut file = files.create(log).unwrap();
        files.sync_dir(Path::new("/d/log")).unwrap();
        file.append(&[0; 100]).unwrap();
        file.sync().unwrap();
        assert!(!files.flip_bit(&mut rng, Part::Log), "nothing proves the first record");
        file.append(&[0; 100]).unwrap();
        files.lose_power(&mut rng, false);
        assert!(!files.flip_bit(&mut rng, Part::Log), "what would have proved it is lost");
        for _ in 0..50 {
            file.append(&[0; 100]).unwrap();
            file.sync().unwrap();
            assert!(files.flip_bit(&mut rng, Part::Log));
            let bytes = files.read(log).unwrap();
            assert!(bytes.ends_with(&[0; 100]), "the last record is left alone");
        }
        assert!(!files.flip_bit(&mut rng, Part::Images));
    }
}
