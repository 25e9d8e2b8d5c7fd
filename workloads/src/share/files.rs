//! The user's files that a replay needs: those that the run's flags name, and those that these files name or import.

use super::redaction::Secrets;
use external::Model;
use run::request::Request;
use secrets::split::{is_source, words};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

/// The folder within the archive in which a replay runs.
pub(super) const FOLDER: &str = "files";
/// Programs in these folders come from packages.
const INSTALLED: [&str; 3] = ["/usr", "/bin", "/sbin"];
const FILES_MAX: usize = 200;
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why a file is not in the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lack {
    Secret,
    NoText,
    Outside,
    Gone,
}

impl Lack {
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Lack::Secret => "it may hold a secret",
            Lack::NoText => "it is a compiled program, or no small text file",
            Lack::Outside => "the replay looks for it outside the archive",
            Lack::Gone => "it cannot be read",
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Files {
    /// The source of each file, by its path below [`FOLDER`]. Files are packed unchanged: a hidden word could break a script.
    pub(crate) packed: BTreeMap<PathBuf, PathBuf>,
    pub(crate) lacking: BTreeMap<PathBuf, Lack>,
    /// Flags that lead a replay to files that had their place outside the working folder.
    pub(super) flags: Vec<String>,
}

impl Files {
    /// `base` is the working folder of the run. The files with `revealed` names are packed even if they hold secrets.
    pub(super) fn find(request: &Request, base: &Path, secrets: &Secrets, revealed: &[String]) -> Files {
        let mut files = Files::default();
        // The name in the archive, and the source.
        let mut pending: Vec<(PathBuf, PathBuf)> = Vec::new();
        let Request { store, guarantee, .. } = request;
        let [model, generator] =
            [&guarantee.model, &guarantee.generator].map(|model| model.as_ref().map(Model::text));
        // Texts whose words may name files. A model may be a command.
        let mut texts: Vec<String> = Vec::new();
        for (flag, path, may_be_text) in [
            ("--program", store.program.as_deref(), false),
            ("--system-file", store.system_file.as_deref(), false),
            ("--adapter", store.adapter.as_deref(), false),
            ("--workload-file", request.load.workload_file.as_deref(), false),
            ("--model", model.map(Path::new), true),
            ("--generator", generator.map(Path::new), true),
        ] {
            let Some(path) = path else { continue };
            let source = base.join(path);
            if source.is_file() {
                let name = inner(path).or_else(|| files.move_in(flag, &source));
                pending.extend(name.map(|name| (name, source)));
            } else if may_be_text {
                texts.push(path.display().to_string());
            } else if path.to_string_lossy().contains(['/', '.']) {
                files.lacking.insert(path.to_owned(), Lack::Gone);
            }
        }
        // Compose reads `.env` unasked.
        let of_compose =
            store.compose_file.iter().flat_map(|file| [file.clone(), file.with_file_name(".env")]);
        texts.extend(of_compose.map(|file| file.display().to_string()));
        texts.extend(store.env.iter().map(|(_, value)| value).chain(&request.maelstrom.arguments).cloned());
        pending.extend(
            texts
                .iter()
                .flat_map(|text| words(text))
                .filter_map(|word| files.place(Path::new(""), base, word)),
        );
        // These are no part of the store's description.
        let Request { server, running, .. } = request;
        let elsewhere = [&server.etcd_bin, &server.upgrade_from, &running.access.cert, &running.access.key];
        files.lacking.extend(elsewhere.into_iter().flatten().map(|path| (path.clone(), Lack::Outside)));
        let mut seen = BTreeSet::new();
        while let Some((name, source)) = pending.pop().filter(|_| seen.len() < FILES_MAX) {
            if !seen.insert(name.clone()) {
                continue;
            }
            let text = match read_text(&source) {
                Ok(text) => text,
                Err(lack) => {
                    files.lacking.insert(name, lack);
                    continue;
                }
            };
            let [inside, folder] = [&name, &source].map(|path| path.parent().unwrap_or(Path::new("")));
            pending.extend(needs(&source, &text).iter().filter_map(|word| files.place(inside, folder, word)));
            let is_revealed = revealed.iter().any(|word| inner(Path::new(word)).as_ref() == Some(&name));
            if !is_revealed && secrets.are_in(&source, &text) {
                files.lacking.insert(name, Lack::Secret);
            } else {
                files.packed.insert(name, source);
            }
        }
        files
    }

    /// Gives a file from outside the working folder a place in the archive, unless it is an installed program.
    fn move_in(&mut self, flag: &str, source: &Path) -> Option<PathBuf> {
        if is_installed(source) {
            return None;
        }
        let folder = source.parent()?.canonicalize().ok()?;
        let name = Path::new(folder.file_name().unwrap_or_default()).join(source.file_name()?);
        self.flags.extend([flag.to_owned(), format!("./{}", name.display())]);
        Some(name)
    }

    /// The name and the source of the file that a word names in `folder`, which is `inside` in the archive.
    fn place(&mut self, inside: &Path, folder: &Path, word: &str) -> Option<(PathBuf, PathBuf)> {
        let source = folder.join(word);
        if !source.is_file() {
            return None;
        }
        let name = inner(&inside.join(word));
        let is_of_system =
            is_installed(&source) || ["/etc", "/proc", "/sys"].iter().any(|top| source.starts_with(top));
        if name.is_none() && !is_of_system {
            self.lacking.insert(word.into(), Lack::Outside);
        }
        Some((name?, source))
    }

    pub(super) fn copy_to(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for (name, source) in &self.packed {
            let path = folder.join(name);
            path.parent().into_iter().try_for_each(fs::create_dir_all)?;
            fs::copy(source, path)?;
        }
        Ok(())
    }
}

fn is_installed(path: &Path) -> bool {
    INSTALLED.iter().any(|folder| path.starts_with(folder)) && read_text(path).is_err()
}

/// The same path without dots; `None` if it leads out of its folder.
fn inner(path: &Path) -> Option<PathBuf> {
    let mut inner = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => inner.push(name),
            Component::CurDir => {}
            Component::ParentDir if inner.pop() => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => return None,
        }
    }
    Some(inner)
}

fn read_text(path: &Path) -> Result<String, Lack> {
    if fs::metadata(path).map_err(|_| Lack::Gone)?.len() > FILE_BYTES_MAX {
        return Err(Lack::NoText);
    }
    let text = String::from_utf8(fs::read(path).map_err(|_| Lack::Gone)?);
    text.ok().filter(|text| !text.contains('\0')).ok_or(Lack::NoText)
}

/// The paths that a file may name or import. A comment needs no file.
fn needs(path: &Path, text: &str) -> BTreeSet<String> {
    let ending = path.extension().map_or("py".into(), |ending| ending.to_string_lossy());
    let mut all = BTreeSet::new();
    let text = text.replace("${PWD}", "$PWD").replace("$PWD\"/", "$PWD/");
    for line in
        text.lines().map(str::trim_start).filter(|line| !line.starts_with('#') && !line.starts_with("//"))
    {
        // In source code, a bare word is an identifier or prose.
        all.extend(
            words(line).filter(|word| !is_source(path) || word.contains(['.', '/'])).map(str::to_owned),
        );
        if line.contains("import") || line.contains("require") || line.contains(" -m ") {
            for word in words(line) {
                let module = if word.contains('/') {
                    word.to_owned()
                } else {
                    word.trim_matches('.').replace('.', "/")
                };
                all.extend([
                    format!("{module}.{ending}"),
                    format!("{module}.py"),
                    format!("{module}/__init__.py"),
                ]);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_and_imported_files_are_packed_unless_they_hold_secrets() {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in [
            (
                "db/store.toml",
                "# see notes.md\nstart = './db -c \"$PWD\"/db.conf'\nadapter = 'python3 adapter.py'",
            ),
            (
                "db/adapter.py",
                "from lib.client import ask\ntoken = ask()\nexcept ConnectionRefusedError: other",
            ),
            ("db/lib/client.py", ""),
            ("db/other.py", ""),
            ("db/notes.md", ""),
            ("db/db", "\x7fELF\0"),
            ("db/db.conf", "requirepass birch"),
            ("m.py", ""),
        ] {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).and_then(|()| fs::write(path, text)).unwrap();
        }
        let words = format!("run --system-file {}/db/store.toml --model m.py", folder.path().display());
        let find = |revealed: &[String]| {
            Files::find(
                &Request::of_command(&report::shell::unquote(&words)).unwrap(),
                folder.path(),
                &Secrets::default(),
                revealed,
            )
        };
        let files = find(&[]);
        let packed = ["db/adapter.py", "db/lib/client.py", "db/store.toml", "m.py"];
        assert_eq!(Vec::from_iter(files.packed.into_keys()), packed.map(PathBuf::from));
        assert_eq!(
            files.lacking,
            [("db/db".into(), Lack::NoText), ("db/db.conf".into(), Lack::Secret)].into()
        );
        assert_eq!(files.flags, ["--system-file", "./db/store.toml"]);
        assert!(find(&["db/db.conf".into()]).packed.contains_key(Path::new("db/db.conf")));
    }
}
