//! Lends the ledger of a store to the workers of a search, and takes back what they have made of it.

use super::crew::Crew;
use super::files;
use super::protocol::Order;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::{fs, io};

/// The ledger in a worker's folder, and the variable that names it to the worker's search.
pub(super) const FOLDER: &str = "ledger";
pub(crate) const VARIABLE: &str = "ASSAY_LEDGER_OF_WORKER";

/// The files at and below `below`, relative to `top`.
fn files_in(top: &Path, below: &Path) -> Vec<PathBuf> {
    let of_entry = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => files_in(top, &below.join(entry.file_name())),
        Ok(kind) if kind.is_file() => vec![below.join(entry.file_name())],
        Ok(_) | Err(_) => Vec::new(),
    };
    fs::read_dir(top.join(below)).into_iter().flatten().flatten().flat_map(of_entry).collect()
}

/// Returns the files that were sent. A worker that misses one only loses time.
pub(super) fn lend(crew: &mut Crew, ledger: &Path, stop: &AtomicBool) -> Vec<PathBuf> {
    let lent = files_in(ledger, Path::new(""));
    for file in &lent {
        for data in files::pieces(&fs::read(ledger.join(file)).unwrap_or_default()) {
            let path = Path::new(FOLDER).join(file);
            crew.exchange(
                |_| Some(Order::Put { path: path.clone(), data: data.clone() }),
                stop,
                |_, _, _| {},
            );
        }
    }
    lent
}

/// Moves the files of these fetched ledgers into the store's own. A search removes the files that its own one replaces, so a `lent` file
/// stays only if every worker has kept it.
pub(super) fn take_back(fetched: &[PathBuf], ledger: &Path, lent: &[PathBuf]) -> io::Result<()> {
    for theirs in fetched {
        let returned = files_in(theirs, Path::new(""));
        for file in returned.iter().filter(|file| !lent.contains(file)) {
            let own = ledger.join(file);
            fs::create_dir_all(own.parent().unwrap_or(ledger))?;
            fs::copy(theirs.join(file), own)?;
        }
        for replaced in lent.iter().filter(|file| !returned.is_empty() && !returned.contains(file)) {
            // Another worker may have replaced it too.
            let _ = fs::remove_file(ledger.join(replaced));
        }
        let _ = fs::remove_dir_all(theirs);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_workers_take_the_place_of_those_that_they_replace() {
        let top = tempfile::tempdir().unwrap();
        for file in
            ["own/old", "own/findings/kept", "1/new-1", "1/findings/kept", "2/new-2", "2/findings/kept"]
        {
            let path = top.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
        let [own, fetched @ ..] = ["own", "1", "2", "lost"].map(|name| top.path().join(name));
        take_back(&fetched, &own, &files_in(&own, Path::new(""))).unwrap();
        let mut left = files_in(&own, Path::new(""));
        left.sort();
        assert_eq!(left, ["findings/kept", "new-1", "new-2"].map(PathBuf::from));
    }
}
