//! Gives the scripts of a system file their variables, user and time limit, and runs them on the nodes.

use super::adapter::AdapterStart;
use super::driver::Sessions;
use super::exports::Exports;
use crate::system_file::compose_file;
use crate::system_file::requirements::{OWN_PROGRAMS, expanded, is_real_root, packages_on_hosts};
use crate::system_file::server_choice::PROGRAMS;
use crate::{Placement, RunError, SystemFile};
use cluster::testbed::{Hosts, Layout, Roster, RunAs, Script};
use cluster::{ClusterError, Kind, Node, NodeIndex, find_user};
use nix::unistd::{User, chown, geteuid};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

const MAKE_DATA_FOLDER: &str =
    r#"mkdir -p "$DATA"; test -z "$OWNER" || test "$(id -u)" -ne 0 || chown "$OWNER" "$DATA""#;

#[derive(Debug)]
pub(crate) struct Scripts {
    pub(crate) file: Arc<SystemFile>,
    pub(crate) hosts: Arc<dyn Hosts>,
    pub(crate) roster: Arc<Roster>,
    /// Set when the adapters of the first nodes have started.
    pub(crate) spare_adapters: OnceLock<BTreeMap<NodeIndex, AdapterStart>>,
    /// Set when the run is interrupted.
    pub(crate) interrupt: OnceLock<harness::Flag>,
    /// Number of nodes of the store itself, spare ones included. The nodes of its groups follow.
    pub(crate) members: usize,
    nodes: Vec<Node>,
    placement: Placement,
    /// For each node; set if this process runs as root and the server must not.
    users: Vec<Option<RunAs>>,
    /// Why the servers keep rights of root.
    pub(crate) user_note: Option<String>,
    /// Their names, for the driver.
    pub(crate) workloads: Vec<String>,
    pub(crate) has_leader: bool,
    pub(super) leader_sessions: Sessions,
    pub(super) usage_sessions: Sessions,
    state: Mutex<State>,
}

/// The changes that scripts and faults have made to the nodes.
#[derive(Debug, Default)]
pub(crate) struct State {
    exports: Exports,
    pub(crate) upgraded: BTreeSet<NodeIndex>,
    /// The image of each container before its upgrade.
    pub(crate) old_images: BTreeMap<NodeIndex, String>,
    /// Nodes that have ever left.
    pub(crate) joining: BTreeSet<NodeIndex>,
}

impl Scripts {
    pub(crate) fn new(
        file: Arc<SystemFile>,
        placement: Placement,
        layout: &Layout,
    ) -> Result<Scripts, String> {
        let user = |node: &Node| {
            let name = file.role(node.index, layout.members).user;
            if placement.site().is_some() {
                return Ok(Some(RunAs::OnHost(name.unwrap_or_default().to_owned())));
            }
            let Some(name) = name.filter(|_| geteuid().is_root() && !placement.is(Kind::Compose)) else {
                return Ok(None);
            };
            let user = find_user(name).ok_or_else(|| {
                format!("`user`: this machine has no user `{name}`; install the server, or name another")
            })?;
            Ok(Some(if placement.is(Kind::Local) { RunAs::User(user) } else { RunAs::Mapped(user) }))
        };
        let users = layout.nodes.iter().map(user).collect::<Result<_, String>>()?;
        let (hosts, nodes) = (Arc::clone(&layout.hosts), layout.nodes.clone());
        Ok(Scripts {
            workloads: Vec::new(),
            has_leader: file.has_leader(),
            leader_sessions: Sessions::default(),
            usage_sessions: Sessions::default(),
            file,
            hosts,
            roster: Arc::clone(&layout.roster),
            spare_adapters: OnceLock::new(),
            interrupt: OnceLock::new(),
            members: layout.members,
            nodes,
            placement,
            users,
            user_note: None,
            state: Mutex::default(),
        })
    }

    /// Gives the servers of a file with `[server]` the fewest rights with which they find the same files and program as root.
    pub(crate) async fn limit_rights(&mut self, folder: &Path) {
        let Some(server) = self.file.own_server() else { return };
        let Some(RunAs::User(user) | RunAs::Mapped(user)) = self.users[0].clone() else { return };
        let runs_assay = self.file.texts_for_hosts().iter().any(|text| text.contains("$ASSAY"));
        let program =
            format!("\"$(command -v {})\"{}", server.program, if runs_assay { " \"$ASSAY\"" } else { "" });
        let version = self.file.version.as_deref().unwrap_or("true");
        let mut probe = self.of_fault(NodeIndex(0), &format!(
r#"for path in "$RUN" "$PWD" "$PACKAGES" {program}; do test ! -x "$path" || echo "$path"; done; exec > /dev/null 2>&1; {version}"#
));
        probe.variables.insert("RUN".to_owned(), folder.display().to_string());
        let of_root = self.hosts.run(NodeIndex(0), &probe).await;
        let can_switch = is_real_root() && !cluster::virtual_time::is_chosen();
        let ways: [fn(User) -> RunAs; 2] = [RunAs::Switched, RunAs::Mapped];
        let mut chosen = None;
        for way in ways.into_iter().skip(usize::from(!can_switch)) {
            probe.user = Some(way(user.clone()));
            if self.hosts.run(NodeIndex(0), &probe).await == of_root {
                chosen = Some(way);
                break;
            }
        }
        for run_as in &mut self.users {
            if let Some(RunAs::User(user) | RunAs::Mapped(user)) = run_as.take() {
                *run_as = chosen.map(|way| way(user));
            }
        }
        if can_switch && self.owner(NodeIndex(0)).is_none() {
            self.user_note = Some(format!(
                "the servers {}, since the user `{}` cannot use their programs or {}; move these to an open folder, or run without root",
                if chosen.is_some() {
                    "have no privileges but can change root's files"
                } else {
                    "run as root"
                },
                user.name,
                folder.display()
            ));
        }
    }

    /// Refuses hosts that would run another server than the chosen one.
    pub(crate) async fn check_servers(&self) -> Result<(), RunError> {
        let Some(server) = &self.file.server else { return Ok(()) };
        for node in &self.nodes[..self.members] {
            let check = self.script(node.index, &server.check(self.file.version.as_deref()));
            if let Err(why) = self.hosts.run(node.index, &check).await {
                let install =
                    |command| format!("install with `{}`, or ", expanded(command, &check.variables));
                let install = server.install(&check.variables).map(install).unwrap_or_default();
                return Err(RunError::Setting(format!(
                    "the host of {} lacks the server: {why}; {install}{OWN_PROGRAMS}",
                    node.name
                )));
            }
        }
        Ok(())
    }

    /// A note if the user's `$PATH` has another server than the tested one.
    pub(crate) async fn passed_over(&self) -> Option<String> {
        let server = self.file.own_server().filter(|_| self.file.environment[PROGRAMS].is_empty())?;
        let find = format!("$(command -v {})", server.program);
        let mut script = self.of_fault(NodeIndex(0), &format!(r#"test ! "$own" -ef "{find}"; echo "$own""#));
        script.text.insert_str(0, &format!("own={find}; "));
        let own = self.hosts.run(NodeIndex(0), &script).await.ok()?;
        Some(format!("{} on $PATH is not tested; to test it, {OWN_PROGRAMS}", own.trim()))
    }

    /// The file's `client` for a node, as a command for a shell on this machine.
    pub(crate) async fn client(&self, node: NodeIndex) -> Option<String> {
        let text = self.file.client.as_deref()?.trim();
        let (program, arguments) = text.split_once(' ').unwrap_or((text, ""));
        let mut find =
            self.plain(node, &format!("command -v {program}"), |node| self.hosts.client_address(node));
        let found = tokio::process::Command::from(find.command()).output().await.ok()?;
        let path = String::from_utf8_lossy(&found.stdout);
        find.variables.insert("CLIENT".to_owned(), path.trim().to_owned());
        let program = if path.starts_with('/') { "\"$CLIENT\"" } else { program };
        Some(expanded(&format!("{program} {arguments}"), &find.variables))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(super) fn variables(
        &self,
        node: NodeIndex,
        address: impl Fn(NodeIndex) -> IpAddr,
    ) -> BTreeMap<String, String> {
        let addresses: Vec<String> = self.nodes.iter().map(|node| address(node.index).to_string()).collect();
        let mut variables = BTreeMap::from_iter(cluster::proxies::bypass(&addresses));
        variables.extend(self.file.variables(node, self.members, &addresses));
        let state = self.state();
        variables.extend(state.exports.variables());
        if state.upgraded.contains(&node) {
            variables.extend(self.file.upgraded_variables());
        }
        if state.joining.contains(&node) {
            variables.insert("JOINS".to_owned(), "yes".to_owned());
        }
        variables
    }

    /// A node's adapter. It runs on this machine, as the user of the harness.
    pub(crate) fn adapter(&self, node: NodeIndex) -> Script {
        self.with_order(
            node,
            self.plain(node, self.file.adapter_command(), |node| self.hosts.client_address(node)),
        )
    }

    /// Runs a script where and as a node's adapter runs. The error has the end of the output.
    pub(crate) async fn run_as_client(&self, node: NodeIndex, text: &str) -> Result<(), ClusterError> {
        let script = self.plain(node, text, |node| self.hosts.client_address(node));
        let output = script.run_as(script.command(), |command| self.hosts.spawn(node, command)).await;
        output.map(drop).map_err(ClusterError::Spec)
    }

    /// A node's adapter for its host, if that is another machine and the file was not written for containers.
    pub(crate) fn adapter_on_host(&self, node: NodeIndex) -> Option<Script> {
        (self.placement.site().is_some() && self.file.image.is_none())
            .then(|| self.with_order(node, self.script(node, self.file.adapter_command())))
    }

    fn with_order(&self, node: NodeIndex, mut script: Script) -> Script {
        if let Some(order) = self.order(node, script.variables.clone()) {
            self.file.adapter_command().clone_into(&mut script.text);
            let json = serde_json::to_string(&order).expect("an order has only texts and numbers");
            script.variables.insert(drivers::ORDER_VARIABLE.to_owned(), json);
        }
        script
    }

    pub(crate) async fn why_not_leader(&self, node: NodeIndex) -> Option<String> {
        let name = &self.nodes[node.0].name;
        match &self.file.leader {
            Some(text) => self.look(node, "leader", text).await.err(),
            None => match self.driver_leads(node).await {
                Ok(true) => None,
                Ok(false) => Some(format!("{name} tells the driver that it does not lead")),
                Err(why) => Some(format!("{name} does not tell the driver whether it leads: {why}")),
            },
        }
    }

    /// Why a node's host cannot run its adapter. One that can ends well when it gets no input, or goes on waiting.
    pub(crate) async fn try_adapter(&self, node: NodeIndex) -> Option<String> {
        let (mut script, begun) = (self.adapter_on_host(node)?, Instant::now());
        script.limit = self.file.ready_limit();
        self.run(node, "adapter", &script).await.err().filter(|_| begun.elapsed() < script.limit)
    }

    fn plain(&self, node: NodeIndex, text: &str, address: impl Fn(NodeIndex) -> IpAddr) -> Script {
        let mut script = Script::default();
        (script.text, script.folder) = (self.file.with_path(text), self.file.folder().to_owned());
        (script.variables, script.limit) = (self.variables(node, address), self.file.start_limit());
        script.variables.insert("DATA".to_owned(), self.nodes[node.0].data.display().to_string());
        let program =
            std::env::current_exe().map(|program| ("ASSAY".to_owned(), program.display().to_string()));
        script.variables.extend(program);
        script
    }

    /// A script that runs where the node's server does, as its user.
    pub(crate) fn script(&self, node: NodeIndex, text: &str) -> Script {
        let mut script = self.plain(node, text, |node| self.hosts.address(node));
        script.user.clone_from(&self.users[node.0]);
        if self.placement.is(Kind::Compose) {
            text.clone_into(&mut script.text);
            script.variables.insert("DATA".to_owned(), compose_file::DATA.to_owned());
            script.variables.remove("ASSAY");
        }
        if let Some(table) = &self.file.compose {
            // The user's containers have neither the folder of the system file nor Assay's volume.
            script.folder.clear();
            script.variables.remove("DATA");
            script.variables.extend(table.data_folder.clone().map(|folder| ("DATA".to_owned(), folder)));
        }
        if self.placement.site().is_some() && !self.file.environment.contains_key("PACKAGES") {
            script.variables.insert("PACKAGES".to_owned(), packages_on_hosts().display().to_string());
        }
        script
    }

    /// The same with its output in the node's log.
    pub(crate) fn logged(&self, node: NodeIndex, text: &str) -> Script {
        let mut script = self.script(node, text);
        script.log = Some(self.nodes[node.0].log.clone());
        script
    }

    /// A script of the user's own fault. It keeps the rights of the harness, which it may need to break something.
    pub(crate) fn of_fault(&self, node: NodeIndex, text: &str) -> Script {
        let mut script = self.script(node, text);
        script.user = None;
        script
    }

    /// Runs the script of a key. The error names both, and has the end of the output.
    pub(crate) async fn run(&self, node: NodeIndex, key: &str, script: &Script) -> Result<String, String> {
        let failed = |why: String| format!("`{key}` failed on {}: {why}", self.nodes[node.0].name);
        let output = self.hosts.run(node, script).await.map_err(failed)?;
        // The logged scripts are those that change the store; the others only look at it.
        if script.log.is_some() {
            self.state().exports.collect(node, &output).map_err(|error| failed(error.to_string()))?;
        }
        Ok(output)
    }

    /// Runs a script that only asks the server something, and must be quick.
    pub(crate) async fn look(&self, node: NodeIndex, key: &str, text: &str) -> Result<String, String> {
        let mut script = self.script(node, text);
        script.limit = self.file.ready_limit();
        self.run(node, key, &script).await
    }

    /// The user that must own the folders of a server on this machine, unless it is the user of the harness.
    pub(crate) fn owner(&self, node: NodeIndex) -> Option<&User> {
        match &self.users[node.0] {
            Some(RunAs::User(user) | RunAs::Switched(user)) => Some(user),
            _ => None,
        }
    }

    pub(crate) async fn make_data_folder(&self, node: &Node) -> Result<(), String> {
        if self.placement.site().is_some() {
            let mut script = self.of_fault(node.index, MAKE_DATA_FOLDER);
            let owner = self.file.role(node.index, self.members).user.unwrap_or_default();
            script.variables.insert("OWNER".to_owned(), owner.to_owned());
            return self.hosts.run(node.index, &script).await.map(drop);
        }
        self.make_private_folder(node.index, &node.data).map_err(|error| error.to_string())
    }

    /// A folder on this machine that only a node's server can enter. Its configuration and its data may hold secrets.
    pub(crate) fn make_private_folder(&self, node: NodeIndex, folder: &Path) -> std::io::Result<()> {
        fs::create_dir_all(folder)?;
        fs::set_permissions(folder, fs::Permissions::from_mode(0o700))?;
        let Some(user) = self.owner(node) else { return Ok(()) };
        Ok(chown(folder, Some(user.uid), Some(user.gid))?)
    }

    pub(crate) fn is_remote(&self) -> bool {
        self.placement.site().is_some()
    }

    /// A sentence for each requirement that a node's host lacks. On this machine they are checked before the start.
    pub(crate) async fn missing(&self, node: NodeIndex) -> Vec<String> {
        let mut missing = Vec::new();
        if self.placement.site().is_some() {
            for requirement in self.file.requires.iter() {
                let check = self.of_fault(node, &requirement.check);
                if self.hosts.run(node, &check).await.is_err() {
                    missing.push(
                        requirement
                            .remedy(&format!("the host of {}", self.nodes[node.0].name), &check.variables),
                    );
                }
            }
        }
        missing
    }
}
