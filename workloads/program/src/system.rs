//! The system file: how the servers of a store start, and which adapter answers the workloads' requests with them.

use crate::{
    fault::Fault,
    toml_file::{self, SystemError, suggestion, unknown},
    workload::{WorkloadName, Workloads},
};
use checker::isolation::levels;
use serde::{Deserialize, Deserializer, de::Error as _};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

/// A store of servers, as described in a TOML file. Its commands are scripts for `sh`; they run in the folder of the
/// file, with the variables that the [`TEMPLATE`] lists.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct System {
    /// The absolute path of the file.
    #[serde(skip)]
    pub file: PathBuf,
    /// Default number of nodes.
    #[serde(default = "three")]
    pub nodes: usize,
    /// The TCP port that clients use. A node is ready when it accepts connections there.
    pub port: u16,
    /// A command that succeeds when a node is ready, if an open port does not suffice.
    pub ready: Option<String>,
    /// The user that runs `prepare`, `start` and `ready`, for servers that refuse root.
    pub user: Option<String>,
    /// The container image in which `prepare`, `start` and `ready` run on a cluster of containers.
    pub image: Option<String>,
    /// Runs once on each node, before its first start.
    pub prepare: Option<String>,
    /// Runs the server in the foreground.
    pub start: String,
    /// Runs the adapter, a program that speaks the protocol of `--program`.
    pub adapter: String,
    /// Further variables for all commands.
    #[serde(default, deserialize_with = "environment")]
    pub environment: BTreeMap<String, String>,
    /// The consistency level that the store promises, by workload.
    #[serde(default)]
    pub promises: BTreeMap<WorkloadName, Level>,
    /// The faults that the store must survive: those of a run that names none.
    #[serde(default)]
    pub faults: Vec<Fault>,
    /// The workloads of a run that names none, and their settings.
    #[serde(default)]
    pub workloads: Workloads,
}

/// A system file that explains itself, for the example in [`TEMPLATE_PROGRAMS`].
pub const TEMPLATE: &str = include_str!("../template/store.toml");

/// The system file of etcd. Its adapter is among the [`TEMPLATE_PROGRAMS`].
pub const TEMPLATE_ETCD: &str = include_str!("../template/etcd.toml");
/// The system file of Assay's server, with the same adapter.
pub const TEMPLATE_ASSAY: &str = include_str!("../template/assay.toml");

/// The names and texts of the programs that the template runs. They must be in its folder.
pub const TEMPLATE_PROGRAMS: [(&str, &str); 4] = [
    ("etcd.py", include_str!("../template/etcd.py")),
    ("server.py", include_str!("../template/server.py")),
    ("adapter.py", include_str!("../template/adapter.py")),
    ("maelstrom.py", include_str!("../template/maelstrom.py")),
];

fn three() -> usize {
    3
}

/// Reads the variables. A key of the file among them was written below the table's heading by mistake, and a run would
/// silently lack it.
fn environment<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<String, String>, D::Error> {
    const KEYS: [&str; 9] =
        ["nodes", "port", "ready", "user", "image", "prepare", "start", "adapter", "faults"];

    #[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    #[serde(try_from = "String")]
    struct Name(String);

    impl TryFrom<String> for Name {
        type Error = String;

        fn try_from(name: String) -> Result<Name, String> {
            if KEYS.contains(&name.as_str()) {
                return Err(format!(
                    "`{name}` is below [environment], so it would be a variable; move it above the first table"
                ));
            }
            Ok(Name(name))
        }
    }

    let variables = BTreeMap::<Name, String>::deserialize(deserializer)?;
    Ok(variables.into_iter().map(|(Name(name), value)| (name, value)).collect())
}

/// The name of a consistency level that the checker knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level(pub &'static str);

impl<'de> Deserialize<'de> for Level {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Level, D::Error> {
        let name = String::deserialize(deserializer)?;
        levels::named(&name)
            .map(Level)
            .ok_or_else(|| D::Error::custom(unknown("level", &name, levels::names())))
    }
}

impl System {
    /// Reads a system file.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake. The text names the line, and the nearest known word after a typo.
    pub fn read(path: &Path) -> Result<System, SystemError> {
        let mut system: System = toml_file::read(path, "`assay init FILE` writes a system file")?;
        system.file =
            fs::canonicalize(path).map_err(|why| SystemError(format!("{}: {why}", path.display())))?;
        Ok(system)
    }

    /// Replaces a variable of the file's `environment`.
    ///
    /// # Errors
    /// If the file has no such variable.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SystemError> {
        let Some(variable) = self.environment.get_mut(name) else {
            let known = self.environment.keys().map(String::as_str);
            let text = match self.environment.is_empty() {
                true => format!("`{name}`: {} has no [environment]", self.file.display()),
                false => unknown("variable", name, known),
            };
            return Err(SystemError(format!("{text}{}", suggestion(&text))));
        };
        value.clone_into(variable);
        Ok(())
    }

    /// The variables of the commands of node `at`, besides `DATA`.
    pub(crate) fn variables(&self, at: usize, addresses: &[String]) -> BTreeMap<String, String> {
        let own = [
            ("NODE", format!("n{}", at + 1)),
            ("NUMBER", (at + 1).to_string()),
            ("IP", addresses[at].clone()),
            ("IPS", addresses.join(" ")),
            ("PORT", self.port.to_string()),
        ];
        self.environment
            .clone()
            .into_iter()
            .chain(own.map(|(name, value)| (name.to_owned(), value)))
            .collect()
    }

    /// The folder in which its commands run.
    pub(crate) fn folder(&self) -> &Path {
        self.file.parent().expect("a file has a folder")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<System, String> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("store.toml");
        fs::write(&file, text).unwrap();
        System::read(&file).map_err(|error| error.to_string())
    }

    const LEAST: &str = "port = 5\nstart = 'x'\nadapter = 'y'\n";

    #[test]
    fn mistakes_name_their_line_and_the_nearest_word() {
        for (text, line, say) in [
            (format!("{LEAST}raedy = 'x'"), 4, "did you mean `ready`?"),
            (format!("{LEAST}xyz = 'x'"), 4, "expected one of `nodes`"),
            (format!("{LEAST}[promises]\ntxn-list-apend = 'causal'"), 5, "did you mean `txn-list-append`?"),
            (format!("{LEAST}[promises]\nlin-kv = 'serialisable'"), 5, "did you mean `serializable`?"),
            (format!("{LEAST}nodes = 'x'"), 4, "invalid type"),
            (format!("{LEAST}faults = ['kill', 'puase']"), 4, "did you mean `pause`?"),
            (format!("{LEAST}[workloads.bank]\nsteps = 1"), 4, "`steps` does not apply"),
            (format!("{LEAST}[environment]\nA = 'b'\nfaults = 'kill'"), 6, "above the first table"),
            (format!("{LEAST}[environment]\nfaults = ['kill']"), 5, "above the first table"),
            ("port = 70000".to_owned(), 1, "70000"),
            ("port = 5\nstart = 'x'".to_owned(), 1, "missing field `adapter`"),
        ] {
            let error = read(&text).unwrap_err();
            assert!(error.contains(&format!("line {line}")) && error.contains(say), "{text}: {error}");
        }
        assert!(System::read(Path::new("missing.toml")).unwrap_err().to_string().contains("assay init"));
    }

    #[test]
    fn only_variables_of_the_file_can_be_set() {
        let mut system = read(&format!("{LEAST}[environment]\nSYNC = 'no'")).unwrap();
        assert_eq!((system.nodes, system.set("SYNC", "yes")), (3, Ok(())));
        assert_eq!(system.environment["SYNC"], "yes");
        assert!(system.set("SINC", "yes").unwrap_err().to_string().ends_with("did you mean `SYNC`?"));
        assert!(read(LEAST).unwrap().set("SYNC", "yes").unwrap_err().to_string().contains("has no"));
    }
}
