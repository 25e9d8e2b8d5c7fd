//! The files beside a system file that other machines need. Its folder may be a whole project, so only those are sent that the
//! scripts name, and the modules of the adapter.

use crate::SystemFile;
use regex_lite::Regex;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Maximum size of all files, and of the depth of folders. Links may form a cycle.
const BYTES_MAX: u64 = 256 << 20;
const DEPTH_MAX: usize = 16;

/// Each file, with its path below the folder of the system file.
pub(crate) fn find(file: &SystemFile) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let (folder, texts) = (file.folder(), file.texts_for_hosts().join("\n"));
    let mut pending: Vec<PathBuf> =
        fs::read_dir(folder)?.flatten().map(|entry| entry.file_name().into()).collect();
    let named = pending.iter().filter(|name| names(&file.adapter, name));
    let endings: Vec<_> = named.filter_map(|name| Some(name.extension()?.to_owned())).collect();
    let is_module = |name: &Path| endings.iter().any(|ending| name.extension() == Some(ending));
    pending.retain(|name| {
        !file.built_in.is_empty() || names(&texts, name) || names(&file.adapter, name) || is_module(name)
    });
    let (mut found, mut bytes) = (Vec::new(), 0);
    while let Some(inner) = pending.pop() {
        let path = folder.join(&inner);
        let Ok(metadata) = fs::metadata(&path) else { continue };
        bytes += metadata.len();
        if bytes > BYTES_MAX || inner.iter().count() > DEPTH_MAX {
            let limit = format!("{} MiB in {DEPTH_MAX} levels", BYTES_MAX >> 20);
            let text = format!(
                "with {}, its scripts name more than {limit}; install large files on the hosts",
                inner.display()
            );
            return Err(io::Error::other(text));
        }
        if metadata.is_dir() {
            pending.extend(fs::read_dir(&path)?.flatten().map(|entry| inner.join(entry.file_name())));
        } else if metadata.is_file() {
            found.push((path, inner));
        }
    }
    Ok(found)
}

/// Whether a script has the name as the start of a relative path.
fn names(script: &str, name: &Path) -> bool {
    let name = regex_lite::escape(&name.to_string_lossy());
    let pattern = format!(r#"(^|[^\w./$-])((\.|\$PWD"?|\$\{{PWD\}}"?)/)?{name}($|[^\w.-])"#);
    Regex::new(&pattern).is_ok_and(|pattern| pattern.is_match(script))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_that_scripts_name_are_sent() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["db.conf", "conf", "bin/db", "lib/a/b", "store/old", "secret.key", "a.py", "module.py"] {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(path, "")).unwrap();
        }
        let text = "port = 5\nstart = './bin/db -c db.conf \"$DATA/store\"'\nready = '\"$PWD\"/lib/a/b'\n\
                    adapter = './a.py'";
        fs::write(folder.path().join("s.toml"), text).unwrap();
        let found = find(&SystemFile::read(&folder.path().join("s.toml")).unwrap()).unwrap();
        let mut names: Vec<PathBuf> = found.into_iter().map(|(_, name)| name).collect();
        names.sort();
        assert_eq!(names, ["a.py", "bin/db", "db.conf", "lib/a/b", "module.py"].map(PathBuf::from));
    }
}
