//! The user's configuration file of a server, without the settings that would lead the server out of the run.
//!
//! It is read line by line. That suits `name value`, INI, YAML in block style, and formats with braces.

use regex_lite::Regex;
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The text becomes one environment variable, which Linux limits to 128 KiB.
const TEXT_BYTES_MAX: usize = 100 << 10;
/// With comments.
const FILE_BYTES_MAX: u64 = 4 << 20;
const INCLUDE_DEPTH_MAX: usize = 10;

/// The name of a setting at the start of a line, or within braces.
static NAME: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"(?:^|[{,;])\s*(?:export\s+)?"?(!?[A-Za-z0-9][\w.-]*)"?"#));
static PATH: LazyLock<Regex> = LazyLock::new(|| pattern(r#"[\s='":,\[](\.\.)?/[\w.][^\s'",]*"#));

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ConfigFile {
    /// The file, and those that it includes.
    pub(crate) paths: Vec<PathBuf>,
    pub(crate) text: String,
    /// Names of settings, as the user wrote them.
    pub(crate) applied: BTreeSet<String>,
    pub(crate) left_out: BTreeSet<String>,
}

/// Whether one of the globs, which spaces separate, matches a name. Servers accept several spellings of a name.
pub(crate) fn is_listed(globs: &str, name: &str) -> bool {
    let plain = |name: &str| name.to_lowercase().replace('_', "-").trim_start_matches("loose-").to_owned();
    let mut globs = globs.split_whitespace().flat_map(|glob| glob::Pattern::new(&plain(glob)));
    globs.any(|glob| glob.matches(&plain(name)))
}

impl ConfigFile {
    /// Leaves out the `reserved` settings, and those with a path outside of the data folder, except for a library.
    pub(crate) fn read(path: &Path, reserved: &str) -> io::Result<ConfigFile> {
        let mut file = ConfigFile::default();
        let lines = file.read_lines(path, 0)?;
        let mut kept: Vec<&str> = Vec::new();
        let mut rest = &lines[..];
        while let Some(line) = rest.first() {
            let names = names(line);
            let first = names.first().copied().unwrap_or("a path");
            let has_path = PATH.find_iter(code(line)).any(|path| !path.as_str().ends_with(".so"));
            if !has_path && !names.iter().any(|name| is_listed(reserved, name)) {
                file.applied.extend(names.into_iter().map(str::to_owned));
                kept.push(line);
                rest = &rest[1..];
                continue;
            }
            if line.trim_start().starts_with('{') || names.len() > 1 && !is_listed(reserved, first) {
                return Err(io::Error::other(format!(
                    "the run must leave out a part of the line with `{first}`; give each setting a line of its own"
                )));
            }
            file.left_out.insert(first.to_owned());
            rest = &rest[block_length(rest)..];
            // A section of YAML that has become empty would mean `null`.
            let is_empty = |parent: &mut &str| {
                code(parent).ends_with(':') && !rest.first().is_some_and(|next| is_child(next, parent))
            };
            while kept.pop_if(is_empty).is_some() {}
        }
        file.text = kept.join("\n");
        Ok(file)
    }

    /// The lines that are no comments, with included files in place.
    fn read_lines(&mut self, path: &Path, depth: usize) -> io::Result<Vec<String>> {
        let error = |why: &dyn std::fmt::Display| io::Error::other(format!("{}: {why}", path.display()));
        if depth > INCLUDE_DEPTH_MAX {
            return Err(error(&"its includes form a cycle; remove one"));
        }
        let mut bytes = Vec::new();
        let read = fs::File::open(path)
            .and_then(|file| checker::text_file::decoded(file).take(FILE_BYTES_MAX).read_to_end(&mut bytes));
        if read.map_err(|why| error(&why))? as u64 == FILE_BYTES_MAX || bytes.contains(&0) {
            return Err(error(&"it is too large or no text; name a configuration file"));
        }
        self.paths.push(path.to_owned());
        let mut lines = Vec::new();
        for line in String::from_utf8_lossy(&bytes).lines() {
            if let Some(included) = includes(line, path) {
                for inner in included {
                    lines.extend(self.read_lines(&inner, depth + 1)?);
                }
            } else if !code(line).is_empty() {
                lines.push(line.to_owned());
            }
        }
        if lines.iter().map(|line| line.len() + 1).sum::<usize>() > TEXT_BYTES_MAX {
            return Err(error(&format!("its settings exceed {} KiB; shorten it", TEXT_BYTES_MAX >> 10)));
        }
        Ok(lines)
    }
}

/// The files that a line of the file `from` includes, in the syntax of PostgreSQL, MySQL, Redis or NATS.
fn includes(line: &str, from: &Path) -> Option<Vec<PathBuf>> {
    let path = from.parent()?.join(value(line).trim_matches(['"', '\'', ';']));
    let matching = |path: &Path| Some(glob::glob(path.to_str()?).ok()?.flatten().collect());
    match &*names(line).first()?.to_lowercase() {
        "include" if value(line).contains('*') => matching(&path),
        "include" | "!include" => Some(vec![path]),
        "include_if_exists" => matching(&path),
        "include_dir" => matching(&path.join("[!.]*.conf")),
        "!includedir" => matching(&path.join("*.cnf")),
        _ => None,
    }
}

/// A line without its comment.
fn code(line: &str) -> &str {
    if ["#", "//", ";"].iter().any(|start| line.trim_start().starts_with(start)) {
        return "";
    }
    let end = [" #", "\t#", " // "].iter().filter_map(|start| line.find(start)).min();
    line[..end.unwrap_or(line.len())].trim()
}

fn names(line: &str) -> Vec<&str> {
    let has_several = code(line).starts_with('{') || value(line).starts_with('{');
    let all = NAME.captures_iter(code(line)).filter_map(|found| Some(found.get(1)?.as_str()));
    all.take(if has_several { usize::MAX } else { 1 }).collect()
}

fn value(line: &str) -> &str {
    let start = NAME.find(code(line)).map_or(0, |name| name.end());
    code(line)[start..].trim_start_matches([' ', '\t', '=', ':'])
}

/// In YAML, the items of a list may have the indentation of its name.
fn is_child(line: &str, parent: &str) -> bool {
    let indentation = |line: &str| line.len() - line.trim_start_matches([' ', '-']).len();
    indentation(line) > indentation(parent)
}

/// Number of lines of the first setting.
fn block_length(lines: &[String]) -> usize {
    let first = code(&lines[0]);
    if first.ends_with(':') || [": |", ": >"].iter().any(|start| first.contains(start)) {
        return 1 + lines[1..].iter().take_while(|line| is_child(line, &lines[0])).count();
    }
    if !value(first).starts_with(['{', '[']) && !first.ends_with('{') {
        return 1;
    }
    let mut depth = 0;
    let closes = |line: &String| {
        depth += code(line).matches(['{', '[']).count();
        depth = depth.saturating_sub(code(line).matches(['}', ']']).count());
        depth == 0
    };
    1 + lines.iter().position(closes).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_settings_and_paths_are_left_out() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("own");
        fs::write(folder.path().join("inner.conf"), "port = 1\nsync = off").unwrap();
        for (text, expected) in [
            (
                "# a\nPORT 1\nsync no # see /etc\nlog /var/log/a\nload /a.so",
                Ok("sync no # see /etc\nload /a.so"),
            ),
            ("[a]\nloose_bind_address = b\nsync", Ok("[a]\nsync")),
            ("include_dir = '.'\nb = 1", Ok("sync = off\nb = 1")),
            ("net:\n  port: 1\ndisk:\n  peers:\n  - a\n  sync: no", Ok("disk:\n  sync: no")),
            ("peers {\n a: [\n b\n ]\n}\ndisk { sync: no }", Ok("disk { sync: no }")),
            ("disk { sync: no, port: 1 }", Err("a line of its own")),
            ("export PORT=1\nexport SYNC=no", Ok("export SYNC=no")),
            ("include own", Err("cycle")),
            ("include absent", Err("absent: No such file")),
        ] {
            fs::write(&path, text).unwrap();
            let read = ConfigFile::read(&path, "port bind-* peers");
            match expected {
                Ok(kept) => assert_eq!(read.unwrap().text, kept),
                Err(part) => assert!(read.unwrap_err().to_string().contains(part), "{text}"),
            }
        }
    }
}
