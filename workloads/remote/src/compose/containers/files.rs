//! The user's compose files, and the variables that they use.

use checker::text_file::read_configuration;
use cluster::ClusterError;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The files that compose looks for in a folder, in its order. Source: compose-go, cli/options.go.
const USUAL: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// Compose adds the first of these, whatever the main file is called.
const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
/// Compose's own variables that change what it starts.
const OWN_VARIABLES: [&str; 4] =
    ["COMPOSE_ENV_FILES", "COMPOSE_FILE", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME"];
/// These describe the machine, and not the store.
const OF_MACHINE: [&str; 4] = ["HOME", "PATH", "PWD", "USER"];

pub type Variables = BTreeMap<String, String>;

/// The input of compose.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Files {
    /// Later files override earlier ones. A folder stands for the files that compose uses in it.
    pub paths: Vec<PathBuf>,
    /// They replace variables of this process's environment.
    pub variables: Variables,
    /// Whether the containers may reach other machines, this one, and its sockets.
    pub allows_outside: bool,
}

impl Files {
    /// The files, with those of the folders.
    ///
    /// # Errors
    /// If a path does not exist, or a folder has no compose file.
    pub fn list(&self) -> Result<Vec<PathBuf>, ClusterError> {
        let mut files = Vec::new();
        for path in &self.paths {
            match fs::metadata(path) {
                Ok(found) if found.is_dir() => files.extend(self.in_folder(path)?),
                Ok(_) => files.push(path.clone()),
                Err(error) => return Err(ClusterError::Spec(format!("{}: {error}", path.display()))),
            }
        }
        Ok(files)
    }

    /// Those in `COMPOSE_FILE`, or else the usual file and an override file.
    fn in_folder(&self, folder: &Path) -> Result<Vec<PathBuf>, ClusterError> {
        if let Some(list) = self.variable(folder, "COMPOSE_FILE") {
            let separator = self.variable(folder, "COMPOSE_PATH_SEPARATOR");
            return Ok(list
                .split(separator.as_deref().unwrap_or(":"))
                .map(|file| folder.join(file))
                .collect());
        }
        let first = |names: [&str; 4]| names.iter().map(|name| folder.join(name)).find(|file| file.is_file());
        let Some(usual) = first(USUAL) else {
            let text =
                format!("{} has none of {}; name the compose file", folder.display(), USUAL.join(", "));
            return Err(ClusterError::Spec(text));
        };
        Ok([usual].into_iter().chain(first(OVERRIDES)).collect())
    }

    /// The value that compose has for one of its own variables, which `.env` in the folder may set.
    pub(super) fn variable(&self, folder: &Path, name: &str) -> Option<String> {
        let in_dot_env = || {
            let text = read_configuration(&folder.join(".env")).ok()?;
            let value = text.lines().rev().find_map(|line| line.strip_prefix(name)?.strip_prefix('='))?;
            Some(value.trim().trim_matches(['"', '\'']).to_owned())
        };
        let value = self.variables.get(name).cloned().or_else(|| env::var(name).ok()).or_else(in_dot_env);
        value.filter(|value| !value.is_empty())
    }

    /// The names of the variables that compose looks up for these files, and for the files that they include or extend.
    pub fn variable_names(&self) -> BTreeSet<String> {
        let mut names: BTreeSet<String> = OWN_VARIABLES.map(str::to_owned).into();
        let mut pending = self.list().unwrap_or_default();
        pending.extend(pending.first().map(|first| first.with_file_name(".env")));
        let mut seen = BTreeSet::new();
        while let Some(file) = pending.pop() {
            if !fs::canonicalize(&file).is_ok_and(|file| file.is_file() && seen.insert(file)) {
                continue;
            }
            let text = read_configuration(&file).unwrap_or_default();
            names.extend(substituted(&text));
            add_passed_through(&serde_yaml_ng::from_str(&text).unwrap_or_default(), &mut names);
            let words = text.split(|letter: char| letter.is_whitespace() || "\"'[]{},".contains(letter));
            let included = words.filter(|word| word.ends_with(".yml") || word.ends_with(".yaml"));
            pending.extend(included.map(|word| file.with_file_name("").join(word)));
        }
        names
    }

    /// The variables that compose takes from this process's environment.
    pub fn inherited(&self) -> Variables {
        let is_inherited =
            |name: &String| !self.variables.contains_key(name) && !OF_MACHINE.contains(&&**name);
        let names = self.variable_names().into_iter().filter(is_inherited);
        names.filter_map(|name| env::var(&name).ok().map(|value| (name, value))).collect()
    }
}

/// The names in `$NAME` and `${NAME}`. `$$` is a dollar sign.
fn substituted(text: &str) -> Vec<String> {
    let name = |rest: &str| -> String {
        let letters = rest.strip_prefix('{').unwrap_or(rest).chars();
        letters.take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_').collect()
    };
    text.replace("$$", " ").split('$').skip(1).map(name).filter(|name| !name.is_empty()).collect()
}

/// Adds the variables of containers and builds that have no value, so that compose takes its own.
fn add_passed_through(part: &Value, names: &mut BTreeSet<String>) {
    for (key, value) in part.as_object().into_iter().flatten() {
        if key != "environment" && key != "args" {
            add_passed_through(value, names);
            continue;
        }
        let listed = value.as_array().into_iter().flatten().filter_map(Value::as_str);
        names.extend(listed.filter(|entry| !entry.contains('=')).map(str::to_owned));
        let mapped = value.as_object().into_iter().flatten();
        names.extend(mapped.filter(|(_, value)| value.is_null()).map(|(name, _)| name.clone()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_stands_for_the_files_that_compose_uses() {
        let folder = tempfile::tempdir().unwrap();
        let mut files = Files { paths: vec![folder.path().to_owned()], ..Files::default() };
        let names = |files: &Files| -> Vec<String> {
            let all = files.list().unwrap();
            all.iter().map(|file| file.strip_prefix(&folder).unwrap().display().to_string()).collect()
        };
        assert!(files.list().unwrap_err().to_string().contains("compose.yaml"));
        for file in ["compose.yaml", "docker-compose.override.yml"] {
            fs::write(folder.path().join(file), "").unwrap();
        }
        assert_eq!(names(&files), ["compose.yaml", "docker-compose.override.yml"]);
        fs::write(folder.path().join(".env"), "\u{feff}COMPOSE_FILE=\"a.yml:b.yml\"\r\n").unwrap();
        assert_eq!(names(&files), ["a.yml", "b.yml"]);
        files.variables.insert("COMPOSE_FILE".into(), "c.yml".into());
        assert_eq!(names(&files), ["c.yml"]);
    }

    #[test]
    fn variables_are_found_in_included_files() {
        let folder = tempfile::tempdir().unwrap();
        let main = "include: [b.yml]\nservices: {a: {command: '$A ${B:-$C} $$NOT', environment: [D, NO=1]}}";
        fs::write(folder.path().join("a.yml"), main).unwrap();
        fs::write(folder.path().join("b.yml"), "# a.yml\nservices: {b: {environment: {E: null}}}").unwrap();
        let mut names =
            Files { paths: vec![folder.path().join("a.yml")], ..Files::default() }.variable_names();
        names.retain(|name| !name.starts_with("COMPOSE_"));
        assert_eq!(names, ["A", "B", "C", "D", "E"].map(str::to_owned).into());
    }
}
