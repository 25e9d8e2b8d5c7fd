//! The system file: how the servers of a store start, and which adapter answers the workloads' requests with them.

use crate::{
    endpoints::{EndpointScripts, Endpoints},
    requirements::{Requirement, packages},
    server_choice::{CONFIG, OWN_PATH, PROGRAMS, ServerChoice, VERSION},
    system_keys::{
        FaultName, Folder, Glob, GroupName, Level, OwnFault, OwnTarget, Pattern, Size, duration, environment,
        list, vary,
    },
    toml_file::{self, SystemError, suggestion, unknown},
    workload::{Tables, WorkloadName, Workloads},
};
use cluster::{
    Ability, Lack, NodeIndex,
    faults::{CustomName, Fault, Target},
    testbed::Need,
};
use serde::Deserialize;
use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::Duration,
};

/// A store of servers, as described in a TOML file. Its commands are scripts for `sh`; they run in the folder of the file.
/// `docs/system-file.md` explains the keys.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct SystemFile {
    /// The absolute path of the file.
    #[serde(skip)]
    pub(crate) path: PathBuf,
    /// Name and text of each file of a store that is built in. They are written into the folder of each run.
    #[serde(skip)]
    pub(crate) built_in: &'static [(&'static str, &'static str)],
    /// Default number of nodes.
    #[serde(default = "three")]
    pub nodes: usize,
    /// Whether the file has no key `nodes`.
    #[serde(skip)]
    pub(crate) is_size_open: bool,
    pub(crate) port: u16,
    pub(crate) ready: Option<String>,
    pub(crate) user: Option<String>,
    /// The container image of the nodes.
    pub image: Option<String>,
    pub(crate) prepare: Option<String>,
    pub(crate) start: String,
    pub(crate) adapter: String,
    #[serde(default)]
    pub(crate) start_in_turn: bool,
    pub(crate) setup: Option<String>,
    pub(crate) leader: Option<String>,
    pub(crate) recovered: Option<String>,
    pub(crate) join: Option<String>,
    pub(crate) leave: Option<String>,
    pub(crate) repair: Option<String>,
    pub(crate) clock: Option<String>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) log_files: Vec<Glob>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) data_files: Vec<Glob>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) crash_patterns: Vec<Pattern>,
    #[serde(default)]
    pub(crate) crash: Crash,
    #[serde(default)]
    pub(crate) time_limits: TimeLimits,
    #[serde(default, deserialize_with = "environment")]
    pub(crate) environment: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "vary")]
    pub(crate) vary: BTreeMap<String, Vec<String>>,
    /// The consistency level that the store promises, by workload.
    #[serde(default)]
    pub promises: BTreeMap<WorkloadName, Level>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) faults: Vec<FaultName>,
    #[serde(default, deserialize_with = "duration")]
    pub(crate) fault_time: Option<Duration>,
    /// The workloads of a run that names none, and their settings.
    #[serde(default)]
    pub workloads: Workloads,
    #[serde(skip)]
    pub(crate) tables: Tables,
    #[serde(default)]
    pub(crate) groups: BTreeMap<GroupName, Group>,
    #[serde(default)]
    pub(crate) custom_faults: BTreeMap<OwnFault, OwnScripts>,
    pub(crate) upgrade: Option<Upgrade>,
    /// One line that describes the store.
    #[serde(default)]
    pub about: String,
    /// The guarantee under test, with its source.
    #[doc(hidden)]
    pub claim: Option<String>,
    #[serde(default, rename = "path", deserialize_with = "list")]
    pub(crate) search_path: Vec<Folder>,
    pub(crate) version: Option<String>,
    /// The need of one node.
    pub(crate) memory: Option<Size>,
    #[serde(default)]
    pub(crate) requires: Vec<Requirement>,
    pub(crate) client: Option<String>,
    pub(crate) server: Option<ServerChoice>,
    #[serde(rename = "endpoints")]
    pub(crate) endpoint_scripts: Option<EndpointScripts>,
    /// Set if the cluster is already up.
    #[serde(skip)]
    pub(crate) running: Option<Endpoints>,
}

/// What the released fields of [`SystemFile`] cannot hold.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SecondPass {
    nodes: Option<usize>,
    workloads: Tables,
}

pub(crate) fn three() -> usize {
    3
}

/// The verdict after a crash of a server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Crash {
    #[default]
    Unknown,
    Anomaly,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct TimeLimits {
    #[serde(deserialize_with = "duration")]
    start: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    ready: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) stop: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) final_reads: Option<Duration>,
    #[serde(deserialize_with = "duration")]
    pub(crate) recovery: Option<Duration>,
}

/// Nodes that run another program than the store's own, and hold none of its data.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    pub(crate) nodes: u8,
    port: Option<u16>,
    ready: Option<String>,
    user: Option<String>,
    image: Option<String>,
    prepare: Option<String>,
    start: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnScripts {
    target: Option<OwnTarget>,
    pub(crate) start: String,
    pub(crate) prove: String,
    pub(crate) end: String,
}

impl OwnScripts {
    pub(crate) fn target(&self) -> Target {
        self.target.as_ref().map_or(Target::One, |target| target.0)
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Upgrade {
    pub(crate) image: Option<String>,
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) version: Option<String>,
}

/// The server that one node runs.
pub(crate) struct Role<'a> {
    pub(crate) name: String,
    /// Its number in its group, from 1.
    number: usize,
    pub(crate) port: Option<u16>,
    pub(crate) ready: Option<&'a str>,
    pub(crate) user: Option<&'a str>,
    pub(crate) image: Option<&'a str>,
    pub(crate) prepare: Option<&'a str>,
    pub(crate) start: &'a str,
}

impl SystemFile {
    /// Reads a system file.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake. The text names the line, and the nearest known word after a typo.
    pub fn read(path: &Path) -> Result<SystemFile, SystemError> {
        let error = |why: &dyn std::fmt::Display| SystemError(format!("{}: {why}", path.display()));
        let mut file: SystemFile = toml_file::read(path, "`assay init FILE` writes a system file")?;
        let SecondPass { nodes, workloads } = toml_file::read(path, "")?;
        file.is_size_open = nodes.is_none();
        file.tables = workloads;
        file.path = fs::canonicalize(path).map_err(|why| error(&why))?;
        file.add_choices().map_err(|why| error(&why))?;
        file.contradiction().map_or(Ok(file), |why| Err(error(&why)))
    }

    /// A store that is built into the program. The first of its files is the system file.
    ///
    /// # Errors
    /// If that has a mistake.
    #[doc(hidden)]
    pub fn built_in(files: &'static [(&'static str, &'static str)]) -> Result<SystemFile, SystemError> {
        let (name, text) = files.first().copied().unwrap_or_default();
        let file: SystemFile = toml::from_str(text).map_err(|why| SystemError(format!("{name}: {why}")))?;
        let tables = toml::from_str::<SecondPass>(text).unwrap_or_default().workloads;
        let mut file = SystemFile { path: Path::new(".").join(name), built_in: files, tables, ..file };
        file.add_choices().map_err(|why| SystemError(format!("{name}: {why}")))?;
        file.contradiction().map_or(Ok(file), |why| Err(SystemError(format!("{name}: {why}"))))
    }

    /// Adds the variables of `[server]`, unless the file has them.
    fn add_choices(&mut self) -> io::Result<()> {
        let Some(server) = &mut self.server else { return Ok(()) };
        self.environment.entry(VERSION.to_owned()).or_default();
        for name in [PROGRAMS, CONFIG] {
            self.environment.entry(name.to_owned()).or_default();
            server.update(&mut self.environment, name, &self.path.with_file_name(""))?;
        }
        Ok(())
    }

    /// Makes the adapters clients of a cluster that is already up.
    ///
    /// # Errors
    /// If the adapter does not keep to keys of its own, or cannot use so many servers.
    #[doc(hidden)]
    pub fn connect_to(&mut self, endpoints: Endpoints) -> Result<(), SystemError> {
        if self.endpoint_scripts.is_none() {
            let why = "the adapter might change your data; make it use $NAMESPACE, and add [endpoints] to the system file";
            return Err(SystemError(why.to_owned()));
        }
        if self.nodes == 1 && endpoints.addresses.len() > 1 {
            return Err(SystemError("this store is a single server; name only its primary".to_owned()));
        }
        self.nodes = endpoints.addresses.len();
        self.running = Some(endpoints);
        self.is_size_open = false;
        (self.user, self.image, self.memory, self.fault_time) = Default::default();
        (self.faults, self.groups, self.vary, self.recovered) = Default::default();
        self.requires.retain(|requirement| !requirement.server_only);
        Ok(())
    }

    /// Whether a variable describes the store under test.
    pub(crate) fn is_in_force(&self, name: &str) -> bool {
        if let Some(scripts) = self.endpoint_scripts.as_ref().filter(|_| self.running.is_some()) {
            return scripts.variables.iter().any(|variable| variable == name);
        }
        self.server
            .as_ref()
            .is_none_or(|server| ![PROGRAMS, CONFIG].contains(&name) && !server.replaces(name))
    }

    /// `[server]`, if the run starts the servers.
    pub(crate) fn own_server(&self) -> Option<&ServerChoice> {
        self.server.as_ref().filter(|_| self.running.is_none())
    }

    /// Writes the files of a store that is built in, and makes its scripts run beside them.
    pub(crate) fn unpack(&mut self, folder: &Path) -> io::Result<()> {
        fs::create_dir_all(folder)?;
        for (name, text) in self.built_in {
            let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
            let mut file = fs::File::options()
                .write(true)
                .create(true)
                .truncate(true)
                .mode(mode)
                .open(folder.join(name))?;
            file.write_all(text.as_bytes())?;
        }
        self.path = folder.join(&self.path);
        Ok(())
    }

    fn contradiction(&self) -> Option<String> {
        if self.join.is_some() != self.leave.is_some() {
            return Some("`join` and `leave` belong together; add the other one".to_owned());
        }
        if let Some(name) = self.vary.keys().find(|name| !self.environment.contains_key(*name)) {
            let similar = suggestion(&unknown("variable", name, self.environment.keys().map(String::as_str)));
            return Some(format!(
                "[vary] lists `{name}`, which has no default; add that to [environment]{similar}"
            ));
        }
        let upgrade = self.upgrade.as_ref()?;
        if upgrade.image.is_none() && upgrade.environment.is_empty() {
            return Some("[upgrade] changes nothing; give it an `image` or an `environment`".to_owned());
        }
        let new = upgrade.environment.keys().find(|name| !self.environment.contains_key(*name))?;
        Some(format!("[upgrade] sets `{new}`, which has no old value; add that to [environment]"))
    }

    /// Replaces a variable of the file's `environment`.
    ///
    /// # Errors
    /// If the file has no such variable.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SystemError> {
        set(&mut self.environment, &self.path, name, value)?;
        if self.running.is_some() && !self.is_in_force(name) {
            return Err(SystemError(format!(
                "{name}: a running store keeps its settings; change them there"
            )));
        }
        let Some(server) = &mut self.server else { return Ok(()) };
        server
            .update(&mut self.environment, name, Path::new(""))
            .map_err(|why| SystemError(format!("{name}: {why}")))
    }

    /// The variables of `[vary]`, each with the values from which a search draws. No list is empty.
    #[doc(hidden)]
    pub fn varied(&self) -> &BTreeMap<String, Vec<String>> {
        &self.vary
    }

    /// [`SystemFile::workloads`] with those of models.
    #[doc(hidden)]
    pub fn tables(&self) -> Tables {
        Tables {
            built_in: self.workloads.clone(),
            folder: self.path.with_file_name(""),
            ..self.tables.clone()
        }
    }

    /// Whether the file names a workload with the same requests, or lists none.
    #[doc(hidden)]
    pub fn serves(&self, workload: WorkloadName) -> bool {
        let mut named = self.workloads.0.keys().chain(self.promises.keys());
        self.workloads.0.is_empty() || named.any(|other| other.shares_requests(workload))
    }

    /// The memory that one node needs, if the file says so.
    #[doc(hidden)]
    pub fn node_memory_bytes(&self) -> Option<u64> {
        self.memory.as_ref().map(|size| size.0)
    }

    /// The faults of a run that names none, as a value of `--faults`.
    pub fn default_faults(&self) -> Option<String> {
        let names: Vec<&str> = self.faults.iter().map(|name| &*name.0).collect();
        (!names.is_empty()).then(|| names.join(","))
    }

    /// Whether a search may choose the number of nodes.
    #[doc(hidden)]
    pub fn leaves_size_open(&self) -> bool {
        self.is_size_open
    }

    /// The duration of each fault in a run that names none.
    pub fn default_fault_time(&self) -> Option<Duration> {
        self.fault_time
    }

    /// Everything that can name a file on the host of a server.
    pub(crate) fn texts_for_hosts(&self) -> Vec<&str> {
        let roles = self.roles(1).flat_map(|role| [Some(role.start), role.prepare, role.ready]);
        let others = [
            &self.setup,
            &self.leader,
            &self.recovered,
            &self.join,
            &self.leave,
            &self.repair,
            &self.clock,
            &self.version,
        ];
        let faults = self.custom_faults.values().flat_map(|own| [&own.start, &own.prove, &own.end]);
        let upgrade =
            self.upgrade.iter().flat_map(|upgrade| upgrade.environment.values().chain(&upgrade.version));
        let texts =
            others.into_iter().flatten().chain(faults).chain(upgrade).chain(self.environment.values());
        let folders = self.search_path.iter().map(|folder| &*folder.0);
        roles.flatten().chain(texts.map(String::as_str)).chain(folders).collect()
    }

    pub(crate) fn own_faults(&self) -> Vec<Fault> {
        self.custom_faults.keys().map(|name| Fault::Custom(name.0)).collect()
    }

    /// The key that the file needs for a fault, if it lacks one.
    pub(crate) fn lack(&self, need: Need) -> Option<Lack> {
        let add = |has: bool, what: &str| {
            if has { None } else { Lack::always(format!("add {what} to the system file")) }
        };
        match need {
            Need::Leader => add(self.leader.is_some(), "`leader`"),

            Need::Members => add(self.leave.is_some(), "`join` and `leave`"),
            Need::Upgrade => add(self.upgrade.is_some(), "[upgrade]"),
            Need::Hosts(Ability::TimeOfDay) => {
                add(self.clock.is_some() || cluster::virtual_time::is_chosen(), "`clock`")
            }
            Need::Custom(name) => {
                match CustomName::new(name).and_then(|own| self.custom_faults.get(&OwnFault(own))) {
                    Some(own) if matches!(own.target(), Target::Leader | Target::Follower) => {
                        self.lack(Need::Leader)
                    }
                    own => add(own.is_some(), &format!("[custom-faults.{name}]")),
                }
            }
            Need::Admin => Lack::always("only etcd's API has the requests for that"),
            _ => None,
        }
    }

    /// Whether the file tells data from settings.
    pub(crate) fn names_files(&self) -> bool {
        !self.data_files.is_empty() || !self.log_files.is_empty()
    }

    /// Time limit until a server is ready, and of each script that changes something.
    pub(crate) fn start_limit(&self) -> Duration {
        self.time_limits.start.unwrap_or(Duration::from_secs(60))
    }

    /// Time limit of each script that only asks.
    pub(crate) fn ready_limit(&self) -> Duration {
        self.time_limits.ready.unwrap_or(Duration::from_secs(5))
    }

    /// The roles of all nodes: the store's `members` first, then those of each group.
    pub(crate) fn roles(&self, members: usize) -> impl Iterator<Item = Role<'_>> {
        let own = (1..=members).map(|number| Role {
            name: format!("n{number}"),
            number,
            port: Some(self.port),
            ready: self.ready.as_deref(),
            user: self.user.as_deref(),
            image: self.image.as_deref(),
            prepare: self.prepare.as_deref(),
            start: &self.start,
        });
        own.chain(self.groups.iter().flat_map(move |(GroupName(name), group)| {
            (1..=group.nodes.into()).map(move |number| Role {
                name: format!("{name}{number}"),
                number,
                port: group.port,
                ready: group.ready.as_deref(),
                user: group.user.as_deref().or(self.user.as_deref()),
                image: group.image.as_deref().or(self.image.as_deref()),
                prepare: group.prepare.as_deref(),
                start: &group.start,
            })
        }))
    }

    pub(crate) fn role(&self, node: NodeIndex, members: usize) -> Role<'_> {
        self.roles(members).nth(node.0).expect("every node has a role")
    }

    /// The variables that are the same on all nodes.
    pub(crate) fn common_variables(&self) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::from([("PACKAGES".to_owned(), packages().display().to_string())]);
        variables.extend(self.environment.clone());
        variables
            .extend(self.server.iter().map(|server| ("CONFIG_TEXT".to_owned(), server.config.text.clone())));
        variables
    }

    /// A script that searches the folders of `path` first. Its lines keep their numbers.
    pub(crate) fn with_path(&self, script: &str) -> String {
        let own = self.server.as_ref().map(|_| OWN_PATH.to_owned());
        let folders: String =
            own.into_iter().chain(self.search_path.iter().map(|folder| format!("{}:", folder.0))).collect();
        if folders.is_empty() {
            script.to_owned()
        } else {
            format!("export PATH=\"{folders}$PATH\"; {script}")
        }
    }

    /// The variables of a node's scripts, besides `DATA` and `ASSAY`. `addresses` are those of all nodes.
    pub(crate) fn variables(
        &self,
        node: NodeIndex,
        members: usize,
        addresses: &[String],
    ) -> BTreeMap<String, String> {
        let Role { name, number, .. } = self.role(node, members);
        let own = [
            ("NODE", name),
            ("NUMBER", number.to_string()),
            ("IP", addresses[node.0].clone()),
            ("IPS", addresses[..members].join(" ")),
            ("PORT", self.port.to_string()),
        ];
        let mut variables = BTreeMap::from([("JOINS".to_owned(), "no".to_owned())]);
        if self.endpoint_scripts.is_some() {
            let ports = vec![self.port.to_string(); members].join(" ");
            let defaults = [("PORTS", &*ports), ("NAMESPACE", "assay"), ("LOGIN", ""), ("PASSWORD", "")];
            variables.extend(defaults.map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        variables.extend(self.common_variables());
        let own =
            own.into_iter().chain(self.running.iter().flat_map(|endpoints| endpoints.variables(node.0)));
        variables.extend(own.map(|(name, value)| (name.to_owned(), value)));
        let mut rest = &addresses[members..];
        for (GroupName(name), group) in &self.groups {
            let (of_group, name) = (rest.split_off(..usize::from(group.nodes)), name.to_uppercase());
            variables.insert(format!("{name}_IPS"), of_group.unwrap_or_default().join(" "));
            variables.extend(group.port.map(|port| (format!("{name}_PORT"), port.to_string())));
        }
        variables
    }

    /// The folder in which its commands run.
    pub(crate) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }
}

/// Replaces a variable of the file at `path`.
pub(crate) fn set(
    all: &mut BTreeMap<String, String>,
    path: &Path,
    name: &str,
    value: &str,
) -> Result<(), SystemError> {
    let Some(variable) = all.get_mut(name) else {
        let text = match all.is_empty() {
            true => format!("`{name}`: {} has no [environment]", path.display()),
            false => unknown("variable", name, all.keys().map(String::as_str)),
        };
        return Err(SystemError(format!("{text}{}", suggestion(&text))));
    };
    value.clone_into(variable);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<SystemFile, String> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("store.toml");
        fs::write(&file, text).unwrap();
        SystemFile::read(&file).map_err(|error| error.to_string())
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
            (format!("{LEAST}[vary]\nA = []"), 5, "the list is empty"),
            (format!("{LEAST}[vary]\nA = [3.10]"), 5, "in quotes"),
            (format!("{LEAST}laeder = 'x'"), 4, "did you mean `leader`?"),
            (format!("{LEAST}log-files = ['wal/***']"), 4, "no pattern of files"),
            (format!("{LEAST}crash-patterns = 'PANIC('"), 4, "no regular expression"),
            (format!("{LEAST}crash = 'anomally'"), 4, "did you mean `anomaly`?"),
            (format!("{LEAST}[time-limits]\nstart = 'soon'"), 5, "is not a duration"),
            (format!("{LEAST}[groups.router]\nnodes = 1\nstrat = 'x'"), 6, "did you mean `start`?"),
            (format!("{LEAST}[custom-faults.Flush]"), 4, "small letters"),
            ("port = 70000".to_owned(), 1, "70000"),
            ("port = 5\nstart = 'x'".to_owned(), 1, "missing field `adapter`"),
        ] {
            let error = read(&text).unwrap_err();
            assert!(error.contains(&format!("line {line}")) && error.contains(say), "{text}: {error}");
        }
        assert!(SystemFile::read(Path::new("missing.toml")).unwrap_err().to_string().contains("assay init"));
    }

    #[test]
    fn line_ends_and_a_byte_order_mark_change_no_script() {
        let text = "port = 5\nadapter = 'y'\nstart = '''\ncd .\nexec x\n'''\n";
        let file = read(&format!("\u{feff}{}", text.replace('\n', "\r\n"))).unwrap();
        assert_eq!(file.start, "cd .\nexec x\n");
    }

    #[test]
    fn nodes_of_groups_follow_the_members() {
        let file = read(&format!("{LEAST}[groups.router]\nnodes = 2\nport = 9\nstart = 'r'")).unwrap();
        assert_eq!(file.roles(1).map(|role| role.name).collect::<Vec<_>>(), ["n1", "router1", "router2"]);
        let variables = file.variables(NodeIndex(2), 1, &["a", "b", "c"].map(String::from));
        let found = ["NUMBER", "IP", "IPS", "ROUTER_IPS", "ROUTER_PORT"].map(|name| &*variables[name]);
        assert_eq!(found, ["2", "c", "a", "b c", "9"]);
    }

    #[test]
    fn files_are_matched_by_name_or_folder() {
        let file = read(&format!("{LEAST}log-files = ['$DATA/pg_wal/', '*.aof']")).unwrap();
        let is_log = |path: &str| file.log_files.iter().any(|pattern| pattern.matches(Path::new(path)));
        assert!(is_log("pg_wal/0001") && is_log("dir/a.aof") && !is_log("base/1"));
    }

    #[test]
    fn varied_variables_need_a_default_and_keep_it() {
        let file = read(&format!("{LEAST}[environment]\nSIZE = 1\n[vary]\nSIZE = ['a', 2, true]")).unwrap();
        assert_eq!(file.environment["SIZE"], "1");
        assert_eq!(file.varied()["SIZE"], ["a", "2", "true"]);
        let error = read(&format!("{LEAST}[environment]\nSIZE = 1\n[vary]\nSISE = [2]")).unwrap_err();
        assert!(error.ends_with("add that to [environment]; did you mean `SIZE`?"), "{error}");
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
