//! Tells one build of a store's files from another.

use external::CODE_ENDINGS;
use report::rfc3339;
use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// A larger file is named by its size and time, since its checksum would delay every round of a search.
const CHECKSUM_BYTES_MAX: u64 = 64 << 20;
/// For the same reason, a folder with more entries has no fingerprint.
const ENTRIES_MAX: usize = 5000;

/// Of a file, of the code below a folder, or of the files `FOLDER/*.ENDING` if there are several.
pub(super) fn fingerprint(path: &Path) -> Option<String> {
    let is_pattern = path.file_stem().is_some_and(|stem| stem == "*");
    if !is_pattern && !path.is_dir() {
        return of_file(path);
    }
    // On virtual time each system call is an input, and the entries of a folder may differ in a replay.
    if supervisor::is_supervised() {
        return None;
    }
    let files = if is_pattern { neighbours(path)? } else { code_below(path)? };
    let all: BTreeMap<_, _> = files.iter().filter_map(|file| Some((file, of_file(file)?))).collect();
    let listing: String = all.values().map(String::as_str).collect();
    (all.len() > usize::from(is_pattern)).then(|| checksum(listing.as_bytes()))
}

fn neighbours(pattern: &Path) -> Option<Vec<PathBuf>> {
    let all = fs::read_dir(pattern.parent()?).ok()?.flatten().map(|entry| entry.path());
    Some(all.filter(|file| file.extension() == pattern.extension()).collect())
}

fn code_below(folder: &Path) -> Option<Vec<PathBuf>> {
    let mut all = vec![folder.to_owned()];
    for at in 0..ENTRIES_MAX {
        let Some(path) = all.get(at) else {
            all.retain(|path| {
                path.extension().is_some_and(|own| CODE_ENDINGS.iter().any(|ending| own == *ending))
            });
            return Some(all);
        };
        all.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path()));
    }
    None
}

fn of_file(path: &Path) -> Option<String> {
    let metadata = fs::metadata(path).ok().filter(|metadata| metadata.is_file() && metadata.len() > 0)?;
    if metadata.len() > CHECKSUM_BYTES_MAX {
        return Some(format!("{} bytes of {}", metadata.len(), rfc3339(metadata.modified().ok()?)));
    }
    Some(checksum(&fs::read(path).ok()?))
}

fn checksum(bytes: &[u8]) -> String {
    let start: String =
        digest(&SHA256, bytes).as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{start}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_code_is_a_new_build_and_changed_data_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        let both = || ["ebin", "*.py"].map(|name| fingerprint(&folder.path().join(name)));
        fs::create_dir_all(folder.path().join("ebin/kv")).unwrap();
        write("server.py", "1");
        assert_eq!(both(), [None, None]);
        let builds =
            [["ebin/kv/a.beam", "log.py", "1"], ["ebin/kv/a.beam", "log.py", "2"], ["ebin/data", "log", "3"]];
        let [first, second, with_data] = builds.map(|[class, module, text]| {
            write(class, text);
            write(module, text);
            both()
        });
        assert!(
            first[0] != second[0] && first[1] != second[1] && second == with_data,
            "{first:?} {second:?}"
        );
    }
}
