//! The folder in which the searches of one store keep their ledger and their findings.

use run::out::STORE;
use run::request::Request;
use std::path::{Path, PathBuf};

/// A name must fit into 255 bytes.
const NAME_CHARS_MAX: usize = 60;

/// Its name follows from the flag that names the store. Settings and versions are no part of it, so a new build goes on from the old.
pub fn ledger_folder(request: &Request) -> PathBuf {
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
    Path::new(STORE).join("ledger").join(if name.is_empty() { "store" } else { &name })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_file_share_a_ledger() {
        let here = std::env::current_dir().unwrap();
        for file in ["db/store.toml".into(), "./db/store.toml".into(), here.join("db/store.toml")] {
            let request = Request::default().with(|request| request.store.system_file = Some(file));
            assert_eq!(ledger_folder(&request), Path::new("store/ledger/db-store-toml"));
        }
    }
}
