//! The scripts and configuration files that a container gets from this machine: by mounts, as configs and secrets, or in its build.

use super::config::Config;
use super::dockerfile::Dockerfile;
use super::mounts::Mount;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

/// A larger file is taken for data.
const TEXT_BYTES_MAX: u64 = 256 << 10;
/// The most files and folders to look at in one mounted folder. The upper levels come first.
const ENTRIES_MAX: usize = 200;
/// The endings of the files that a server or its entry point may read although no command names them.
const ENDINGS: [&str; 12] =
    ["cfg", "cnf", "conf", "env", "hcl", "js", "json", "sh", "sql", "toml", "yaml", "yml"];
/// How many scripts deep the calls are followed.
const CALLS_MAX: usize = 3;

#[derive(Debug)]
enum Content {
    File(PathBuf),
    Text(String),
}

#[derive(Debug)]
struct Entry {
    content: Content,
    /// The place of the mount or copy that has it.
    top: PathBuf,
    /// Whether it counts as configuration even if no command names it.
    is_implied: bool,
}

/// By their paths in the container.
#[derive(Debug, Default)]
pub(super) struct Contents(BTreeMap<PathBuf, Entry>);

impl Contents {
    pub(super) fn of(config: &Config, service: &Value, dockerfile: &Dockerfile) -> Contents {
        let mut all = Contents::default();
        let mounted = Mount::all_of(service).filter_map(|mount| {
            let source = mount.path().or(mount.source.filter(|source| source.starts_with('.')))?;
            Some((PathBuf::from(mount.target), config.folder.join(source)))
        });
        for (top, source) in dockerfile.copies.iter().cloned().chain(mounted) {
            // The folder of the project has the files of all services.
            all.add(&top, &source, !config.folder.starts_with(&source));
        }
        for (section, folder) in [("configs", "/"), ("secrets", "/run/secrets")] {
            for used in service[section].as_array().into_iter().flatten() {
                let name = used.as_str().or(used["source"].as_str()).unwrap_or_default();
                let top = Path::new(folder).join(used["target"].as_str().unwrap_or(name));
                let defined = &config.merged[section][name];
                let of_variable = || std::env::var(defined["environment"].as_str()?).ok();
                let text =
                    defined["content"].as_str().map(|text| text.replace("$$", "$")).or_else(of_variable);
                let file = defined["file"].as_str().map(|file| Content::File(config.folder.join(file)));
                if let Some(content) = file.or(text.map(Content::Text)) {
                    all.0.insert(top.clone(), Entry { content, top, is_implied: section == "configs" });
                }
            }
        }
        all
    }

    fn add(&mut self, top: &Path, source: &Path, is_own: bool) {
        let mut open = VecDeque::from([(top.to_owned(), source.to_owned())]);
        let mut room = ENTRIES_MAX;
        while let Some((place, path)) = open.pop_front() {
            if path.is_file() {
                let is_usual =
                    place.extension().is_some_and(|ending| ENDINGS.iter().any(|usual| ending == *usual));
                let entry = Entry {
                    content: Content::File(path),
                    top: top.to_owned(),
                    is_implied: is_own && is_usual,
                };
                self.0.insert(place, entry);
                continue;
            }
            let names = fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.file_name());
            for name in names.filter(|name| !name.as_encoded_bytes().starts_with(b".")).take(room) {
                room -= 1;
                open.push_back((place.join(&name), path.join(name)));
            }
        }
    }

    /// The text of the file at a path in the container.
    pub(super) fn read(&self, path: impl AsRef<Path>) -> Option<String> {
        match &self.0.get(path.as_ref())?.content {
            Content::Text(text) => Some(text.clone()),
            Content::File(file) if fs::metadata(file).ok()?.len() <= TEXT_BYTES_MAX => {
                fs::read_to_string(file).ok()
            }
            Content::File(_) => None,
        }
    }

    /// Returns a command with the text of each script in place of its path, and the configuration. That is the files which the command
    /// names, and then those of mounts in which it names none: several services often share one folder.
    pub(super) fn resolve(&self, command: &str) -> (String, String) {
        let mut command = command.to_owned();
        let mut configuration = String::new();
        let mut named = BTreeSet::new();
        for _ in 0..CALLS_MAX {
            let mut longer = String::new();
            let ends_word = |letter: char| letter.is_whitespace() || "\"';=<>&".contains(letter);
            for part in command.split_inclusive(ends_word) {
                let word = part.trim_end_matches(ends_word);
                let file = self.find(word).filter(|path| named.insert(*path));
                match file.and_then(|path| self.read(path)) {
                    Some(text) if text.starts_with("#!") || word.ends_with(".sh") => {
                        longer += &format!("\n{}\n", without_comments(&text));
                    }
                    Some(text) => {
                        configuration += &without_comments(&text);
                        longer += part;
                    }
                    None => longer += part,
                }
            }
            command = longer;
        }
        let shared: BTreeSet<&PathBuf> = named.iter().map(|path| &self.0[*path].top).collect();
        for (path, _) in self.0.iter().filter(|(_, entry)| entry.is_implied && !shared.contains(&entry.top)) {
            configuration += &without_comments(&self.read(path).unwrap_or_default());
        }
        (command, configuration)
    }

    /// The file that a word of a command names. A relative path may be in the working folder or on `$PATH`.
    fn find(&self, word: &str) -> Option<&PathBuf> {
        let word = word.trim_start_matches("./");
        self.0.keys().find(|path| word.contains(['.', '/']) && path.ends_with(word))
    }
}

fn without_comments(text: &str) -> String {
    text.lines().filter(|line| !line.trim_start().starts_with('#')).flat_map(|line| [line, "\n"]).collect()
}
