//! The folder in which the searches of one store keep their ledger and their findings.

use run::out;
use run::request::Request;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A name must fit into 255 bytes.
const NAME_CHARS_MAX: usize = 60;
/// The folder for results up to 0.2.0.
const EARLIER_RESULTS: &str = "store";

/// Returns the folder of a store's ledger. A search also works without one, so errors wait until it writes.
pub fn open_ledger(request: &Request) -> PathBuf {
    let inner = ledger_folder(request);
    let folder = Path::new(out::RESULTS).join(&inner);
    let earlier = Path::new(EARLIER_RESULTS).join(&inner);
    if out::results().is_ok()
        && earlier.is_dir()
        && !folder.exists()
        && let Err(error) = copy_files(&earlier, &folder)
    {
        tracing::warn!(%error, "the ledger in {} was not copied whole; copy it to {}", earlier.display(), folder.display());
    }
    folder
}

fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_files(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}

/// Its name follows from the flag that names the store. Settings and versions are no part of it, so a new build goes on from the old.
fn ledger_folder(request: &Request) -> PathBuf {
    let store = &request.store;
    let name = store.name.as_ref().map(ToString::to_string).or_else(|| request.pods.statefulset.clone());
    // The checkout of a CI job may lie in another folder each time.
    let here = std::env::current_dir().unwrap_or_default();
    let file = store.program.iter().chain(&store.system_file).chain(&store.compose_file).next();
    let of_file = file.map(|file| file.strip_prefix(&here).unwrap_or(file).to_string_lossy().into_owned());
    let name = name.or(of_file).unwrap_or_else(|| "assay".to_owned());
    let words = name.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
    let name: Vec<char> = words.collect::<Vec<_>>().join("-").chars().collect();
    let name: String = name[name.len().saturating_sub(NAME_CHARS_MAX)..].iter().collect();
    Path::new("ledger").join(if name.is_empty() { "store" } else { &name })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_file_share_a_ledger() {
        let here = std::env::current_dir().unwrap();
        for file in ["db/store.toml".into(), "./db/store.toml".into(), here.join("db/store.toml")] {
            let request = Request::default().with(|request| request.store.system_file = Some(file));
            assert_eq!(ledger_folder(&request), Path::new("ledger/db-store-toml"));
        }
    }
}
