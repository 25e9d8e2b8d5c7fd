//! The code beside a system file that an interpreter or a virtual machine loads. The program of the process does not tell its build.

use crate::SystemFile;
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

/// The endings of scripts and of compiled classes.
pub const CODE_ENDINGS: [&str; 16] = [
    "beam", "cjs", "class", "clj", "dll", "exs", "jar", "js", "lua", "mjs", "php", "pl", "py", "rb", "sh",
    "ts",
];

/// The scripts, modules and folders that the file's commands name, and for each script the pattern `*.ENDING` of its neighbours, which it may import.
pub(crate) fn find(file: &SystemFile) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::new();
    if !file.built_in.is_empty() {
        return found;
    }
    let commands = format!("{}\n{}", file.texts_for_hosts().join("\n"), file.adapter);
    let words: BTreeSet<&str> = secrets::split::words(&commands).collect();
    for word in words {
        let path = file.folder().join(word.trim_start_matches("./"));
        let is_below = Path::new(word).is_relative()
            && Path::new(word).components().any(|part| matches!(part, Component::Normal(_)));
        if path.extension().is_some_and(|own| CODE_ENDINGS.iter().any(|ending| own == *ending)) {
            found.extend(path.is_file().then_some(path));
        } else if is_below && path.is_dir() {
            found.insert(path);
        } else if is_below {
            // As in `python3 -m kv.server`, `java Server` or `erl -s kv`.
            let module = file.folder().join(word.replace('.', "/"));
            found.extend(
                ["py", "class", "beam"]
                    .map(|ending| module.with_extension(ending))
                    .into_iter()
                    .filter(|path| path.is_file()),
            );
        }
    }
    let patterns: Vec<PathBuf> = found
        .iter()
        .filter(|path| path.starts_with(file.folder()))
        .filter_map(|path| Some(path.with_file_name("*").with_extension(path.extension()?)))
        .collect();
    found.extend(patterns);
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn scripts_modules_and_folders_of_the_commands_are_found() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["a.py", "ebin/kv.beam", "kv/Main.class", "unused/b.js"] {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(path, "")).unwrap();
        }
        let text = "port = 5\nstart = 'erl -pa \"$PWD/ebin\" -cp . kv.Main /tmp'\nadapter = 'python3 ./a.py'";
        fs::write(folder.path().join("s.toml"), text).unwrap();
        let file = SystemFile::read(&folder.path().join("s.toml")).unwrap();
        let expected = ["*.py", "a.py", "ebin", "kv/*.class", "kv/Main.class"];
        assert_eq!(find(&file), expected.map(|name| file.folder().join(name)).into());
    }
}
