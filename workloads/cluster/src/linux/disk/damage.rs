//! Damages the files of a server that does not run.

use super::files::{self, Fingerprint, SECTOR};
use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::{fmt, io};

/// Maximum number of flipped bits.
const FLIPS_MAX: usize = 8;

/// A file as it was read before and after its damage.
#[derive(Debug)]
pub(crate) struct Change {
    file: PathBuf,
    before: Option<Fingerprint>,
    after: Option<Fingerprint>,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [before, after] = [self.before, self.after]
            .map(|found| found.map_or("absent".to_owned(), |found| found.to_string()));
        write!(f, "{} was {before}, is {after}", self.file.display())
    }
}

/// Changes a file of a folder, and makes the change durable. Returns `None` if the file reads as before.
pub(crate) fn observe(
    folder: &Path,
    file: &Path,
    change: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<Option<Change>> {
    let path = folder.join(file);
    let before = Fingerprint::of(&path)?;
    change(&path)?;
    let after = Fingerprint::of(&path)?;
    // Otherwise a later power loss would change the file once more.
    for path in after.map(|_| &*path).into_iter().chain(path.parent()) {
        File::open(path)?.sync_all()?;
    }
    Ok((before != after).then(|| Change { file: file.to_owned(), before, after }))
}

/// The sectors of a file that hold data: the offset of each, and its length without the zeros at its end.
fn used(path: &Path) -> io::Result<Vec<(u64, usize)>> {
    let mut used = Vec::new();
    files::scan(path, |offset, sector| {
        used.push((offset, sector.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)));
    })?;
    Ok(used)
}

pub(crate) fn holds_data(path: &Path) -> bool {
    used(path).is_ok_and(|used| !used.is_empty())
}

/// Draws a number from 1 to `max`. Small numbers are about as frequent as large ones.
fn some_of(max: u64, rng: &mut impl Rng) -> u64 {
    let max = (max >> rng.random_range(0..6)).max(1);
    rng.random_range(1..=max)
}

/// Cuts off the end of a file's data.
pub(crate) fn truncate(path: &Path, rng: &mut impl Rng) -> io::Result<()> {
    let Some(end) = used(path)?.last().map(|(offset, length)| offset + *length as u64) else { return Ok(()) };
    File::options().write(true).open(path)?.set_len(end - some_of(end, rng))
}

#[derive(Debug, Default)]
pub(crate) struct Flips {
    path: PathBuf,
    /// The content before and after, by offset.
    sectors: BTreeMap<u64, [Vec<u8>; 2]>,
}

impl Flips {
    /// Flips one bit in each of a few sectors, more often near the end of the data.
    pub(crate) fn make(path: &Path, rng: &mut impl Rng) -> io::Result<Flips> {
        let used = used(path)?;
        let file = File::options().read(true).write(true).open(path)?;
        let mut flips = Flips { path: path.to_owned(), sectors: BTreeMap::new() };
        let last = &used[used.len().saturating_sub(some_of(used.len() as u64, rng) as usize)..];
        let count = rng.random_range(1..=FLIPS_MAX);
        let chosen: Vec<_> = last.sample(rng, count).collect();
        for &(offset, length) in chosen {
            let mut before = vec![0; length];
            file.read_exact_at(&mut before, offset)?;
            let mut after = before.clone();
            after[rng.random_range(0..length)] ^= 1 << rng.random_range(0..8);
            file.write_all_at(&after, offset)?;
            flips.sectors.insert(offset, [before, after]);
        }
        Ok(flips)
    }

    /// Restores the sectors that the server has not written since. Returns their number.
    pub(crate) fn take_back(&self) -> io::Result<usize> {
        let Ok(file) = File::options().read(true).write(true).open(&self.path) else { return Ok(0) };
        let mut restored = 0;
        for (offset, [before, after]) in &self.sectors {
            let found = &mut [0; SECTOR][..after.len()];
            if file.read_exact_at(found, *offset).is_ok() && found == after.as_slice() {
                file.write_all_at(before, *offset)?;
                restored += 1;
            }
        }
        file.sync_all()?;
        Ok(restored)
    }
}

/// Gives a file the content that it has in `older`, or removes it if it is missing there.
pub(crate) fn put_back(path: &Path, older: &Path) -> io::Result<()> {
    if !older.exists() {
        return fs::remove_file(path);
    }
    // The server may run as another user, so `cp` keeps owners and modes, also those of folders.
    let missing = path.ancestors().zip(older.ancestors()).take_while(|(path, _)| !path.exists()).last();
    let (to, from) = missing.unwrap_or((path, older));
    copy(from, to)
}

/// Copies a file or a folder with its owners, modes and times. BusyBox's `cp` fills the holes.
pub(crate) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    const SPARSE: &str = "--sparse=always";
    static KEEPS_HOLES: LazyLock<bool> = LazyLock::new(|| {
        Command::new("cp").args([SPARSE, "--version"]).output().is_ok_and(|output| output.status.success())
    });
    let mut command = Command::new("cp");
    let output =
        command.args(KEEPS_HOLES.then_some(SPARSE)).args(["-a", "-T", "--"]).arg(from).arg(to).output()?;
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    #[test]
    fn damage_hits_data_and_not_reserved_space() {
        let folder = tempfile::tempdir().unwrap();
        let (name, path) = (Path::new("log"), folder.path().join("log"));
        let whole = [vec![7; 1300], vec![0; 100_000]].concat();
        for seed in 0..20 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            fs::write(&path, &whole).unwrap();
            let flips = Flips::make(&path, &mut rng).unwrap();
            let flipped = fs::read(&path).unwrap();
            assert!(flipped[..1300] != whole[..1300] && flipped[1300..] == whole[1300..]);
            assert!(flips.take_back().unwrap() > 0 && fs::read(&path).unwrap() == whole);

            let change = observe(folder.path(), name, |path| truncate(path, &mut rng)).unwrap().unwrap();
            assert!(fs::metadata(&path).unwrap().len() < 1300);
            assert!(change.to_string().starts_with("log was 101300 bytes with CRC "), "{change}");
        }
        assert!(observe(folder.path(), name, |_| Ok(())).unwrap().is_none());
    }

    #[test]
    fn sectors_that_were_written_again_are_not_restored() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "old data").unwrap();
        let flips = Flips::make(file.path(), &mut ChaCha8Rng::seed_from_u64(1)).unwrap();
        fs::write(&file, "new data").unwrap();
        assert_eq!(flips.take_back().unwrap(), 0);
        assert_eq!(fs::read_to_string(&file).unwrap(), "new data".to_owned());
    }
}
