//! The servers of a system file as a store. Each call of the nemesis runs one of the file's scripts.

use super::backups::ScriptedBackups;
use super::scripts::Scripts;
use crate::SystemFile;
use crate::system_file::OwnScripts;
use crate::system_file::text_log;
use crate::transport::sdk_files::SdkFiles;
use async_trait::async_trait;
use cluster::faults::CustomName;
use cluster::linux::proc;
use cluster::testbed::{
    Backups, Custom, Database, Launch, Limits, Members, Port, Rollback, Script, Standing, Version, View,
    last_lines,
};
use cluster::{ClockBounds, ClusterError, Node, NodeIndex};
use futures_util::future::join_all;
use remote::compose::Containers;
use serde_json::{Map, Value, json};
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::Path;
use std::sync::Arc;

/// The line with which `after-heal` asks for the restart of its node.
const RESTART: &str = "assay-restart";

#[derive(Debug)]
pub(crate) struct Scripted {
    scripts: Arc<Scripts>,
    /// Set if the nodes are containers. These run `prepare` and `start` themselves.
    containers: Option<Arc<Containers>>,
    own_faults: Vec<Own>,
    backups: ScriptedBackups,
    /// Set if the servers are processes of this machine.
    sdk_files: Option<Arc<SdkFiles>>,
}

impl Scripted {
    pub(crate) fn new(
        scripts: Arc<Scripts>,
        containers: Option<Arc<Containers>>,
        sdk_files: Option<Arc<SdkFiles>>,
        backups: ScriptedBackups,
    ) -> Scripted {
        let own = |(name, texts): (&crate::system_file::system_keys::OwnFault, &OwnScripts)| Own {
            name: name.0,
            texts: texts.clone(),
            scripts: Arc::clone(&scripts),
        };
        Scripted {
            own_faults: scripts.file.custom_faults.iter().map(own).collect(),
            scripts,
            containers,
            sdk_files,
            backups,
        }
    }

    fn file(&self) -> &SystemFile {
        &self.scripts.file
    }

    /// Runs `join` or `leave` on the node that joins or leaves.
    async fn change(
        &self,
        key: &str,
        text: Option<&str>,
        by: NodeIndex,
        node: NodeIndex,
    ) -> Result<String, String> {
        let mut script = self.scripts.logged(node, text.ok_or_else(|| format!("the file has no `{key}`"))?);
        script.variables.insert("PEER".to_owned(), self.scripts.hosts.address(by).to_string());
        self.scripts.run(node, key, &script).await
    }
}

#[async_trait]
impl Database for Scripted {
    fn launch(&self, node: &Node) -> Result<Launch, ClusterError> {
        let text = self.file().role(node.index, self.scripts.members).start;
        let mut launch = Launch::from(self.scripts.script(node.index, text));
        if let Some(files) = &self.sdk_files {
            files.assign(node.index, self.scripts.owner(node.index), &mut launch.command);
        }
        Ok(launch)
    }

    async fn answers(&self, node: &Node) -> Result<(), String> {
        match (self.file().role(node.index, self.scripts.members).ready, &self.containers) {
            (Some(text), _) => self.scripts.look(node.index, "ready", text).await.map(drop),
            (None, Some(containers)) if let Some(table) = &self.file().compose => {
                let serves = node.index.0 < self.scripts.members;
                // Many files have a wrong health check, on which no service depends.
                let has_own_wait = self.file().has_driver() || table.client_setup.is_some();
                containers.check_health(node.index, serves, !has_own_wait).await
            }
            (None, _) => match self.scripts.hosts.knock(node).await {
                Port::Accepts | Port::Unknown => Ok(()),
                // The kernel of a container answers for a node without a port.
                Port::Refuses if node.client_url.is_empty() => Ok(()),
                _ => Err(format!("nothing listens on {}", node.client_url.trim_start_matches("tcp://"))),
            },
        }
    }

    fn limits(&self) -> Limits {
        let mut limits = Limits::of_any_store(self.file().start_limit());
        limits.stop = self.file().time_limits.stop.unwrap_or(limits.stop);
        limits
    }

    async fn prepare(&self, node: &Node) -> Result<(), String> {
        if let Some(containers) = &self.containers {
            // A spare container for `image` has the variable from the start.
            let is_spare_service = self.file().compose.is_some() && self.scripts.roster.is_spare(node.index);
            if !is_spare_service && !self.scripts.state().joining.contains(&node.index) {
                return Ok(());
            }
            let joins = [("JOINS".to_owned(), "yes".to_owned())].into();
            return containers.switch(node.index, None, &joins).await.map_err(|error| error.to_string());
        }
        self.scripts
            .make_data_folder(node)
            .await
            .map_err(|error| format!("{}: {error}", node.data.display()))?;
        if let Some(text) = self.file().role(node.index, self.scripts.members).prepare {
            self.scripts.run(node.index, "prepare", &self.scripts.logged(node.index, text)).await?;
        }
        Ok(())
    }

    async fn view(&self) -> Option<View> {
        if !self.scripts.has_leader {
            return None;
        }
        let leads = join_all((0..self.scripts.members).map(|node| self.leads(NodeIndex(node)))).await;
        Some(View { leader: leads.iter().position(|leads| *leads).map(NodeIndex), lagging: None })
    }

    async fn leads(&self, node: NodeIndex) -> bool {
        if !self.scripts.has_leader {
            return false;
        }
        // The script would get a container of its own, which takes long and has no network.
        if let Some(containers) = &self.containers
            && self.asks_by_script()
            && !containers.is_running(node).await
        {
            return false;
        }
        node.0 < self.scripts.members
            && self.scripts.roster.is_member(node)
            && self.scripts.why_not_leader(node).await.is_none()
    }

    fn asks_by_script(&self) -> bool {
        self.file().leader.is_some() || !self.file().has_driver()
    }

    fn script(&self, node: &Node, text: &str) -> Script {
        self.scripts.of_fault(node.index, text)
    }

    fn is_log(&self, file: &Path) -> bool {
        self.file().log_files.iter().any(|pattern| pattern.matches(file))
    }

    fn is_data(&self, file: &Path) -> bool {
        self.is_log(file)
            || self.file().data_files.iter().any(|pattern| pattern.matches(file))
            || !self.file().names_files() && !text_log::is_certain(file)
    }

    fn may_be_text_log(&self, file: &Path) -> bool {
        !self.file().names_files() && text_log::is_possible(file)
    }

    fn can_repair(&self) -> bool {
        self.file().repair.is_some()
    }

    async fn repair(&self, node: &Node) -> Option<Result<String, String>> {
        let script = self.scripts.logged(node.index, self.file().repair.as_deref()?);
        Some(self.scripts.run(node.index, "repair", &script).await)
    }

    async fn after_heal(&self, node: &Node, faults: &[String]) -> Result<bool, ClusterError> {
        let Some(text) = &self.file().after_heal else { return Ok(false) };
        // It also visits a node that has crashed, whose log must end with the server's own words.
        let mut script = self.scripts.script(node.index, text);
        script.variables.insert("FAULTS".to_owned(), faults.join(" "));
        let output = self.scripts.run(node.index, "after-heal", &script).await.map_err(ClusterError::Spec)?;
        Ok(output.lines().any(|line| line.trim() == RESTART))
    }

    fn clock_bounds(&self) -> ClockBounds {
        self.file().clock_bounds()
    }

    async fn time_of_day(&self, node: &Node) -> Result<f64, String> {
        let text = self.file().clock.as_deref().ok_or("the file has no `clock`")?;
        // In a container the script too would follow the node's clock, and could prove a jump that the server has missed.
        let text = format!("export FAKETIME=+0; {text}");
        let output = self.scripts.look(node.index, "clock", &text).await?;
        let seconds = output.split_whitespace().next().and_then(|word| word.parse().ok());
        seconds
            .ok_or_else(|| format!("`clock` printed {:?} instead of seconds since 1970", last_lines(&output)))
    }

    fn members(&self) -> Option<&dyn Members> {
        self.file().leave.is_some().then_some(self)
    }

    async fn set_version(&self, node: &Node, version: Version) -> Result<(), String> {
        let upgrade = self.file().upgrade.as_ref().ok_or("the file has no [upgrade]")?;
        match version {
            Version::Old => self.scripts.state().upgraded.remove(&node.index),
            Version::New => self.scripts.state().upgraded.insert(node.index),
        };
        let Some(containers) = &self.containers else { return Ok(()) };
        let mut variables = self.file().upgraded_variables();
        let image = match version {
            Version::Old => {
                variables
                    .iter_mut()
                    .for_each(|(name, value)| value.clone_from(&self.file().environment[name]));
                self.scripts.state().old_images.remove(&node.index)
            }
            Version::New => {
                if upgrade.image.is_some() {
                    let container =
                        containers.describe(node.index).await.map_err(|error| error.to_string())?;
                    let old = container["Config"]["Image"].as_str().unwrap_or_default();
                    self.scripts.state().old_images.insert(node.index, old.to_owned());
                }
                upgrade.image.clone()
            }
        };
        containers.switch(node.index, image.as_deref(), &variables).await.map_err(|error| error.to_string())
    }

    fn rollback(&self) -> Rollback {
        self.file().promised_rollback().unwrap_or(Rollback::WhileMixed)
    }

    async fn version(&self, node: &Node, pids: &[u32]) -> Value {
        let Some(upgrade) = &self.file().upgrade else { return Value::Null };
        let mut shown = Map::new();
        if let Some(text) = &upgrade.version {
            let output = self.scripts.look(node.index, "version", text).await;
            shown.insert("version".to_owned(), json!(output.ok().map(|output| last_lines(&output))));
        }
        if let Some(containers) = &self.containers {
            shown.insert("image".to_owned(), json!(containers.image(node.index).await.ok()));
        }
        if let Some(pid) = pids.first() {
            shown.insert("program".to_owned(), json!(fs::read_link(format!("/proc/{pid}/exe")).ok()));
            // The first process may be a wrapper. Its arguments may hold a password, so only their hash is kept.
            let commands: Vec<String> = pids.iter().take(2).map(|pid| proc::text(pid, "cmdline")).collect();
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(commands);
            shown.insert("command".to_owned(), format!("{hash:016x}").into());
            let value = |name: &String| Some((name.clone(), proc::variable(pid, name)?.into()));
            shown.extend(upgrade.environment.keys().filter_map(value));
        }
        shown.into()
    }

    fn backups(&self) -> Option<&dyn Backups> {
        self.file().has_backups().then_some(&self.backups)
    }

    fn custom(&self, name: &str) -> Option<&dyn Custom> {
        self.own_faults.iter().find(|own| Some(own.name) == CustomName::new(name)).map(|own| own as _)
    }
}

#[async_trait]
impl Members for Scripted {
    async fn is_member(&self, _by: NodeIndex, node: NodeIndex) -> Result<bool, String> {
        Ok(self.scripts.roster.is_member(node))
    }

    async fn remove(&self, by: NodeIndex, node: NodeIndex) -> Result<Value, String> {
        let output = self.change("leave", self.file().leave.as_deref(), by, node).await?;
        self.scripts.roster.set(node, Standing::Removed);
        self.scripts.state().joining.insert(node);
        Ok(json!(format!("`leave` succeeded: {}", last_lines(&output))))
    }

    async fn admit(&self, by: NodeIndex, node: NodeIndex) -> Result<(), String> {
        self.change("join", self.file().join.as_deref(), by, node).await?;
        match self.scripts.spare_adapters.get().and_then(|all| all.get(&node)) {
            Some(adapter) => adapter.start_and_greet(&*self.scripts.hosts).await,
            None => Ok(()),
        }
    }
}

/// A fault of the user's own.
#[derive(Debug)]
struct Own {
    name: CustomName,
    texts: OwnScripts,
    scripts: Arc<Scripts>,
}

#[async_trait]
impl Custom for Own {
    fn target(&self) -> &str {
        self.texts.target().name()
    }

    async fn start(&self, node: &Node) -> Result<String, String> {
        self.scripts.run(node.index, "start", &self.scripts.of_fault(node.index, &self.texts.start)).await
    }

    async fn prove(&self, node: &Node) -> Result<String, String> {
        self.scripts.run(node.index, "prove", &self.scripts.of_fault(node.index, &self.texts.prove)).await
    }

    async fn end(&self, node: &Node) -> Result<String, String> {
        self.scripts.run(node.index, "end", &self.scripts.of_fault(node.index, &self.texts.end)).await
    }
}
