//! Starts a store: `prepare`, the servers, `setup`, and then the adapters.

use crate::nodes::adapter::Adapter;
use crate::store::crash_text;
use crate::{ComplaintKind, RunError, Store};
use cluster::testbed::{Port, last_lines};
use cluster::{ClusterError, Kind, NodeIndex, ProcessState};
use futures_util::future::join_all;
use std::fs;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time between two looks whether a process is ready.
const POLL: Duration = Duration::from_millis(30);

impl Store {
    /// Starts everything, and waits until it is ready. Returns false if a process breaks the protocol; [`Store::end`] then
    /// tells how.
    ///
    /// # Errors
    /// If a program cannot be run, or a script of the system file fails.
    pub async fn start(&self) -> Result<bool, RunError> {
        if self.namespace().is_some() {
            self.create_namespace().await?;
            self.start_adapters().await?;
            return Ok(self.wait_for_connections().await);
        }
        self.check_ports().await?;
        if let Some(scripts) = self.scripts.as_ref()
            && self.subject.is_remote()
        {
            scripts.check_servers().await?;
        }
        // A requirement may be the adapter's alone, so it only explains a failure.
        let missing = self.missing_on_hosts().await;
        let failed = |why: String| {
            RunError::Program(self.subject.name.clone().into(), [&[why], &missing[..]].concat().join("; "))
        };
        for node in self.testbed.nodes() {
            self.testbed.database().prepare(node).await.map_err(failed)?;
        }
        let all: Vec<NodeIndex> = self.testbed.indexes().collect();
        let in_turn = self.subject.system_file().is_some_and(|(file, _)| file.start_in_turn);
        for nodes in all.chunks(if in_turn { 1 } else { all.len() }) {
            for &node in nodes {
                self.testbed.start_node(node).await.map_err(cannot_run)?;
            }
            // The adapters of compose files wait for their services themselves.
            if self.scripts.is_some() {
                self.wait_for_servers(nodes).await.map_err(failed)?;
            }
        }
        if !self.servers_own_their_ports().await {
            return Ok(false);
        }
        self.set_up().await.map_err(failed)?;
        self.start_adapters().await?;
        let is_ready = self.subject.has_own_client || self.wait_for_connections().await;
        // A power loss must not undo the setup.
        for &node in &all {
            self.testbed.hosts().sync(node).await.map_err(|error| RunError::Setting(error.to_string()))?;
        }
        Ok(is_ready)
    }

    /// Adapters run beside their nodes, as on one machine. If other machines lack what they need, they run here.
    async fn start_adapters(&self) -> Result<(), RunError> {
        let (hosts, mut scripts) = (self.testbed.hosts(), self.scripts.as_ref());
        if let Some(all) = scripts {
            let trials =
                join_all(self.adapters.iter().map(|adapter| all.try_adapter(adapter.node.index))).await;
            if let Some(why) = trials.into_iter().flatten().next() {
                let note = format!(
                    "the adapters run on this machine, and reach each node's `port` through a tunnel: {why}"
                );
                self.adapters_note.get_or_init(|| note);
                scripts = None;
            }
        }
        for (at, Adapter { node, command, process }) in self.adapters.iter().enumerate() {
            let mut process = process.lock().await;
            let on_host = scripts.and_then(|scripts| scripts.adapter_on_host(node.index));
            match on_host.as_ref().and_then(|_| hosts.adapter(node.index, &node.log)) {
                Some(remote) => *process = remote?,
                None => fs::create_dir_all(&node.data)?,
            }
            let launch = || match &on_host {
                Some(script) => {
                    Ok(self.connections.launch(at, script.command(), &self.testbed.node(node.index).data))
                }
                None => Ok(self.connections.launch(at, command(), &node.data)),
            };
            process.start(node, &launch, hosts).await.map_err(cannot_run)?;
        }
        Ok(())
    }

    /// Notes on missing requirements of other machines, and on how servers and adapters run.
    #[doc(hidden)]
    pub async fn notes(&self) -> Vec<String> {
        let mut notes = self.missing_on_hosts().await;
        notes.extend(self.adapters_note.get().cloned());
        if let Some(scripts) = &self.scripts {
            notes.extend(scripts.passed_over().await.into_iter().chain(scripts.user_note.clone()));
        }
        notes
    }

    /// The requirements of the system file that are missing on the first remote host that lacks any.
    async fn missing_on_hosts(&self) -> Vec<String> {
        let Some(scripts) = &self.scripts else { return Vec::new() };
        let all = join_all(self.testbed.indexes().map(|node| scripts.missing(node))).await;
        all.into_iter().find(|missing| !missing.is_empty()).unwrap_or_default()
    }

    /// Another server on a node's port would pass for that node, and get the setup and the load. Namespaces and
    /// containers are new.
    async fn check_ports(&self) -> Result<(), RunError> {
        if !self.subject.is_remote() && self.subject.placement().is_none_or(|hosts| !hosts.is(Kind::Local)) {
            return Ok(());
        }
        for node in self.testbed.nodes() {
            if self.testbed.hosts().knock(node).await == Port::Accepts {
                return Err(RunError::Setting(format!(
                    "{}'s address {} is in use by another program; end that program, or change `port` in the system file",
                    node.name,
                    node.client_url.trim_start_matches("tcp://")
                )));
            }
        }
        Ok(())
    }

    /// Complains about a listener that this run has not started, or that has left its server's processes. No fault would reach it.
    async fn servers_own_their_ports(&self) -> bool {
        for node in self.testbed.nodes() {
            if let Some(address) = self.testbed.foreign_listener(node.index).await {
                let why = format!(
                    "the process that listens on {address} is none of its own; make `start` run the server itself, in the \
                     foreground, or choose a `port` that no other program uses"
                );
                self.connections.network.complaints.add(
                    &format!("{}'s server", node.name),
                    ComplaintKind::Silent,
                    None,
                    &why,
                );
                return false;
            }
        }
        true
    }

    async fn wait_for_servers(&self, nodes: &[NodeIndex]) -> Result<(), String> {
        let (begun, database) = (Instant::now(), self.testbed.database());
        for node in nodes.iter().map(|node| self.testbed.node(*node)) {
            loop {
                let answer = database.answers(node).await;
                // The others may be waiting for a server that has ended.
                if let Some(crash) = self.testbed.crashes().await.first() {
                    let is_daemon = crash.status.ends_with("status: 0");
                    let remedy =
                        if is_daemon { "; `start` must run the server in the foreground" } else { "" };
                    return Err(format!("`start` failed on {}: {}{remedy}", crash.node, crash_text(crash)));
                }
                let Err(why) = answer else { break };
                if begun.elapsed() > database.limits().start {
                    let seconds = begun.elapsed().as_secs();
                    let remedy = self.remedy_for_silence(node.index).await;
                    return Err(format!("{} is not ready after {seconds} s: {why}; {remedy}", node.name));
                }
                sleep(POLL).await;
            }
        }
        Ok(())
    }

    /// Tells a server that listens on another address from one that starts slowly.
    async fn remedy_for_silence(&self, node: NodeIndex) -> String {
        let log = match last_lines(&self.testbed.log_tail(node)) {
            lines if lines.is_empty() => "its log is empty".to_owned(),
            lines => format!("the server's log ends: {lines}"),
        };
        let more_time = "`start` in [time-limits] gives it more time";
        let addresses: Vec<String> =
            self.testbed.other_addresses(node).await.iter().map(ToString::to_string).collect();
        if addresses.is_empty() {
            return format!("{log}; {more_time}");
        }
        format!(
            "the server listens on {} instead: make it listen on $IP and $PORT, or change `port`. If it opens that port later, \
             {more_time}; {log}",
            addresses.join(" and ")
        )
    }

    /// Runs `setup` on the first node and `after-setup` on each, and waits until some node leads.
    async fn set_up(&self) -> Result<(), String> {
        let Some(scripts) = &self.scripts else { return Ok(()) };
        let first = NodeIndex(0);
        if let Some(text) = &scripts.file.setup {
            scripts.run(first, "setup", &scripts.logged(first, text)).await?;
        }
        if let Some(text) = &scripts.file.after_setup {
            for node in (0..scripts.members).map(NodeIndex) {
                scripts.run(node, "after-setup", &scripts.logged(node, text)).await?;
            }
        }
        let (begun, Some(text)) = (Instant::now(), &scripts.file.leader) else { return Ok(()) };
        while self.testbed.database().view().await.is_some_and(|view| view.leader.is_none()) {
            if begun.elapsed() > scripts.file.start_limit() {
                let failure = scripts.look(first, "leader", text).await.err();
                let why =
                    failure.as_deref().unwrap_or("`start` in [time-limits] gives the election more time");
                return Err(format!("no node leads after {} s; {why}", begun.elapsed().as_secs()));
            }
            sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits until all programs or adapters have answered their first requests.
    async fn wait_for_connections(&self) -> bool {
        loop {
            let mut are_ready = true;
            for (at, id) in self.connections.ids.iter().enumerate() {
                let state = match self.adapters.get(at) {
                    Some(adapter) => adapter.process.lock().await.state().await,
                    None => self.testbed.state(NodeIndex(at)).await,
                };
                match self.connections.greeting(at) {
                    _ if matches!(state, ProcessState::Exited { .. }) => return false,
                    Some(Ok(())) => {}
                    Some(Err(why)) => {
                        self.connections.network.complaints.add(id, ComplaintKind::Silent, None, &why);
                        return false;
                    }
                    None => are_ready = false,
                }
            }
            if are_ready {
                return true;
            }
            // An adapter would wait in vain for a server that has ended.
            if !self.testbed.crashes().await.is_empty() {
                return false;
            }
            sleep(POLL).await;
        }
    }
}

fn cannot_run(error: ClusterError) -> RunError {
    match error {
        ClusterError::Program { program, message, remedy } => {
            RunError::Program(program, format!("it {message}; {remedy}"))
        }
        other => RunError::Setting(other.to_string()),
    }
}
