//! Starts a store: `prepare`, the servers, `setup`, and then the adapters.

use crate::nodes::adapter::{Adapter, AdapterStart};
use crate::nodes::scripts::Scripts;
use crate::store::crash_text;
use crate::{RunError, Store};
use cluster::backoff::Backoff;
use cluster::starting::{self, Excerpt};
use cluster::testbed::Port;
use cluster::{ClusterError, Crash, Kind, Node, NodeIndex, ProcessState};
use evidence::complaint::ComplaintKind;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time between two looks whether a process is ready.
const POLL: Duration = Duration::from_millis(30);
/// Time between two attempts of `client-setup`.
const SETUP_RETRY: Duration = Duration::from_secs(1);

/// A started node during a failed start.
struct Finding<'a> {
    node: &'a Node,
    state: State,
    log: Excerpt,
}

enum State {
    Ready,
    NotReady(String),
    Ended(Crash),
}

impl Finding<'_> {
    /// `None` for a ready node without an error in its log.
    fn text(&self) -> Option<String> {
        match &self.state {
            State::Ready => self.log.error().map(|error| format!("ready, but its log has: {error}")),
            State::NotReady(why) => Some(format!("{why}; {}", self.log)),
            State::Ended(crash) => Some(crash_text(crash)),
        }
    }
}

/// Adds a line for each node to a message, the likeliest cause first.
fn with_findings(message: String, findings: &[Finding<'_>]) -> String {
    let mut findings: Vec<_> = findings.iter().collect();
    findings.sort_by_key(|finding| finding.log.rank());
    let line = |finding: &Finding<'_>| Some(format!("\n  {}: {}", finding.node.name, finding.text()?));
    message + &findings.into_iter().filter_map(line).collect::<String>()
}

impl Store {
    /// Starts everything, and waits until it is ready. Returns false if a process breaks the protocol; [`Store::end`] then
    /// tells how.
    ///
    /// # Errors
    /// If a program cannot be run, or a script of the system file fails.
    pub async fn start(&self) -> Result<bool, RunError> {
        let outcome = self.start_processes().await;
        match (outcome, self.containers.as_ref().and_then(|containers| containers.remedy())) {
            (Err(RunError::Program(name, why)), Some(remedy)) => {
                Err(RunError::Program(name, format!("{why}\n{remedy}")))
            }
            (Ok(false), Some(remedy)) => {
                self.adapters_note.get_or_init(|| remedy);
                Ok(false)
            }
            (outcome, _) => outcome,
        }
    }

    async fn start_processes(&self) -> Result<bool, RunError> {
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
            let mut lines: Vec<String> = why.split('\n').map(str::to_owned).collect();
            lines[0] = [&lines[..1], &missing[..]].concat().join("; ");
            RunError::Program(self.subject.name.clone().into(), lines.join("\n"))
        };
        for node in self.testbed.nodes() {
            starting::report(format!("preparing {}", node.name));
            self.testbed.database().prepare(node).await.map_err(failed)?;
            self.sync_disk(node.index).await?;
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
        if let Err(why) = self.set_up().await {
            let mut findings = self.examine(self.testbed.nodes()).await;
            // The output of a script is also in the log of its node.
            findings.retain(|finding| finding.log.error().is_none_or(|error| !why.contains(error)));
            return Err(failed(with_findings(why, &findings)));
        }
        self.wait_for_port().await.map_err(failed)?;
        self.set_up_as_client().await.map_err(|error| failed(error.to_string()))?;
        self.start_adapters().await?;
        let is_ready = self.subject.has_own_client || self.wait_for_connections().await;
        // A container has no `prepare`. Its entrypoint does that work, and those of well-known images do not sync it.
        if self.containers.is_some() {
            for &node in &all {
                self.sync_disk(node).await?;
            }
        }
        Ok(is_ready)
    }

    /// Keeps a power loss from undoing the installation of a node.
    async fn sync_disk(&self, node: NodeIndex) -> Result<(), RunError> {
        self.testbed.hosts().sync(node).await.map_err(|error| RunError::Setting(error.to_string()))
    }

    /// Adapters run beside their nodes, as on one machine. If other machines lack what they need, they run here.
    async fn start_adapters(&self) -> Result<(), RunError> {
        let (hosts, mut scripts) = (self.testbed.hosts(), self.scripts.as_ref());
        if let Some(all) = scripts {
            let trials = join_all(
                self.adapters
                    .iter()
                    .take(self.subject.members)
                    .map(|adapter| all.try_adapter(adapter.node.index)),
            )
            .await;
            if let Some(why) = trials.into_iter().flatten().next() {
                let note = format!(
                    "the adapters run on this machine, and reach each node's `port` through a tunnel: {why}"
                );
                self.adapters_note.get_or_init(|| note);
                scripts = None;
            }
        }
        let mut of_spares = BTreeMap::new();
        for adapter in &self.adapters {
            let Adapter { node, process, .. } = &**adapter;
            let on_host = scripts.and_then(|scripts| scripts.adapter_on_host(node.index));
            match on_host.as_ref().and_then(|_| hosts.adapter(node.index, &node.log)) {
                Some(remote) => *process.lock().await = remote?,
                None => fs::create_dir_all(&node.data)?,
            }
            let start = AdapterStart {
                adapter: Arc::downgrade(adapter),
                connections: Arc::clone(&self.connections),
                on_host: on_host.map(|script| (script, self.testbed.node(node.index).data.clone())),
            };
            if self.testbed.roster().is_spare(node.index) {
                of_spares.insert(node.index, start);
            } else {
                start.start(hosts).await.map_err(cannot_run)?;
            }
        }
        if let Some(scripts) = &self.scripts {
            scripts.spare_adapters.get_or_init(|| of_spares);
        }
        Ok(())
    }

    /// Notes on missing requirements of other machines, and on how servers and adapters run.
    pub async fn notes(&self) -> Vec<String> {
        let mut notes = self.missing_on_hosts().await;
        notes.extend(self.adapters_note.get().cloned());
        notes.extend(self.containers.iter().flat_map(|containers| containers.notes().to_vec()));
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
        for node in self.testbed.all_nodes() {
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

    /// Waits for `nodes`, which are the last ones that were started.
    async fn wait_for_servers(&self, nodes: &[NodeIndex]) -> Result<(), String> {
        let (begun, database) = (Instant::now(), self.testbed.database());
        let (started, unstarted) =
            self.testbed.nodes().split_at(nodes.last().map_or(0, |last| last.number()));
        let mut surveyed = begun;
        starting::report(format!(
            "waiting for {}",
            starting::names(nodes.iter().map(|node| &*self.testbed.node(*node).name))
        ));
        let backoff = Backoff::new(POLL);
        for node in nodes.iter().map(|node| self.testbed.node(*node)) {
            loop {
                let answer = database.answers(node).await;
                // The others may be waiting for a server that has ended.
                if let Some(crash) = self.testbed.crashes().await.first() {
                    return Err(self.explain_crash(crash, started).await);
                }
                let Err(why) = answer else { break };
                if begun.elapsed() > database.limits().start {
                    return Err(self.explain_timeout((node, why), begun.elapsed(), started, unstarted).await);
                }
                if surveyed.elapsed() >= starting::SURVEY_EVERY {
                    starting::report_waiting(&self.not_ready(&started[node.index.0..]).await);
                    surveyed = Instant::now();
                }
                backoff.pause().await;
            }
        }
        Ok(())
    }

    /// A container is ready by its health check, which says nothing of the file's `port`. One listener is enough, since the services of
    /// a compose file may each have a port of their own.
    async fn wait_for_port(&self) -> Result<(), String> {
        let Some(Scripts { file, .. }) = self.scripts.as_deref() else { return Ok(()) };
        if file.compose.is_none() || file.ready.is_some() {
            return Ok(());
        }
        let members = &self.testbed.nodes()[..self.subject.members];
        let begun = Instant::now();
        let backoff = Backoff::new(POLL);
        loop {
            let ports = join_all(members.iter().map(|node| self.testbed.hosts().knock(node))).await;
            if ports.iter().any(|port| *port != Port::Refuses) {
                return Ok(());
            }
            let addresses = self.testbed.other_addresses(NodeIndex(0)).await;
            let ports: BTreeSet<String> =
                addresses.iter().map(|address| address.port().to_string()).collect();
            let mut why = format!("no node listens on port {}", file.port);
            if !ports.is_empty() {
                why += &format!(
                    ", and {} listens on {}",
                    members[0].name,
                    starting::names(ports.iter().map(String::as_str))
                );
            }
            if begun.elapsed() > file.start_limit() {
                return Err(why + "; change `port`, or set `ready` if clients use no TCP");
            }
            starting::report(format!("waiting, since {why}"));
            backoff.pause().await;
        }
    }

    /// Repeats `client-setup`, since the servers of a compose file listen long before they have formed a cluster.
    async fn set_up_as_client(&self) -> Result<(), ClusterError> {
        let Some(scripts) = &self.scripts else { return Ok(()) };
        let Some(text) = scripts.file.compose.as_ref().and_then(|table| table.client_setup.as_ref()) else {
            return Ok(());
        };
        starting::report("waiting for `client-setup`".to_owned());
        let begun = Instant::now();
        while let Err(why) = scripts.run_as_client(NodeIndex(0), text).await {
            if begun.elapsed() > scripts.file.start_limit() {
                let message =
                    format!("`client-setup` still fails after {} s: {why}", begun.elapsed().as_secs());
                return Err(ClusterError::Spec(with_findings(
                    message,
                    &self.examine(self.testbed.nodes()).await,
                )));
            }
            sleep(SETUP_RETRY).await;
        }
        Ok(())
    }

    /// The names of those `nodes` that are not ready now, with the reasons.
    async fn not_ready<'a>(&self, nodes: &'a [Node]) -> Vec<(&'a str, String)> {
        let answers = join_all(nodes.iter().map(|node| self.testbed.database().answers(node))).await;
        nodes.iter().zip(answers).filter_map(|(node, answer)| Some((&*node.name, answer.err()?))).collect()
    }

    async fn examine<'a>(&self, nodes: &'a [Node]) -> Vec<Finding<'a>> {
        let not_ready = self.not_ready(nodes).await;
        let crashes = self.testbed.crashes().await;
        let finding = |node: &'a Node| {
            let crash = crashes.iter().find(|crash| crash.node == node.name);
            let state = match (crash, not_ready.iter().find(|(name, _)| *name == node.name)) {
                (Some(crash), _) => State::Ended(crash.clone()),
                (None, Some((_, why))) => State::NotReady(why.clone()),
                (None, None) => State::Ready,
            };
            Finding { node, state, log: Excerpt::of(&self.testbed.log_tail(node.index)) }
        };
        nodes.iter().map(finding).collect()
    }

    async fn explain_crash(&self, crash: &Crash, started: &[Node]) -> String {
        if self.subject.compose_files().is_some() {
            let others = self.examine(started).await;
            return with_findings(format!("the service {} has ended at its start", crash.node), &others);
        }
        let is_daemon = crash.status.ends_with("status: 0");
        let remedy = if is_daemon { "; `start` must run the server in the foreground" } else { "" };
        let mut others = self.examine(started).await;
        others.retain(|finding| finding.node.name != crash.node);
        with_findings(format!("`start` failed on {}: {}{remedy}", crash.node, crash_text(crash)), &others)
    }

    /// `late` is the node whose time is over, with its last answer.
    async fn explain_timeout(
        &self,
        (late, why): (&Node, String),
        waited: Duration,
        started: &[Node],
        unstarted: &[Node],
    ) -> String {
        let mut findings = self.examine(started).await;
        findings[late.index.0].state = State::NotReady(why);
        for Finding { node, state, .. } in &mut findings {
            let State::NotReady(why) = state else { continue };
            let addresses: Vec<String> =
                self.testbed.other_addresses(node.index).await.iter().map(ToString::to_string).collect();
            if !addresses.is_empty() {
                *why += &format!(
                    "; the server listens on {} instead: make it listen on $IP and $PORT, or change `port`",
                    addresses.join(" and ")
                );
            }
        }
        let not_ready = findings.iter().filter(|finding| !matches!(finding.state, State::Ready));
        let names: Vec<&str> = not_ready.map(|finding| &*finding.node.name).collect();
        let verb = if names.len() == 1 { "is" } else { "are" };
        let mut message = format!("{} {verb} not ready after {} s", starting::names(names), waited.as_secs());
        if !unstarted.is_empty() {
            let names = starting::names(unstarted.iter().map(|node| &*node.name));
            message += &format!(", so `start-in-turn` has not started {names}");
        }
        with_findings(message + "; if the logs show no cause, raise `start` in [time-limits]", &findings)
    }

    /// Runs `setup` on the first node and `after-setup` on each, and waits until some node leads.
    async fn set_up(&self) -> Result<(), String> {
        let Some(scripts) = &self.scripts else { return Ok(()) };
        let first = NodeIndex(0);
        if let Some(text) = &scripts.file.setup {
            starting::report("waiting for `setup`".to_owned());
            scripts.run(first, "setup", &scripts.logged(first, text)).await?;
        }
        if let Some(text) = &scripts.file.after_setup {
            for node in self.testbed.current_members() {
                starting::report(format!("waiting for `after-setup` on {}", self.testbed.node(node).name));
                scripts.run(node, "after-setup", &scripts.logged(node, text)).await?;
            }
        }
        if scripts.file.has_driver() {
            self.wait_for_driver(scripts).await.map_err(|why| {
                let is_guessed =
                    scripts.file.compose.as_ref().is_some_and(|table| table.has_variable("PASSWORD"));
                let remedy = if is_guessed && why.kind == drivers::ErrorKind::Setting {
                    "; --env LOGIN=NAME and --env PASSWORD=TEXT replace the login from the services' settings"
                } else {
                    ""
                };
                format!("the driver cannot use the store: {why}{remedy}")
            })?;
        }
        if !scripts.has_leader {
            return Ok(());
        }
        let begun = Instant::now();
        starting::report("waiting for a node on which `leader` succeeds".to_owned());
        let backoff = Backoff::new(4 * POLL);
        let mut surveyed = begun;
        while self.testbed.database().view().await.is_some_and(|view| view.leader.is_none()) {
            if begun.elapsed() > scripts.file.start_limit() {
                let failure = scripts.why_not_leader(first).await;
                let why =
                    failure.as_deref().unwrap_or("`start` in [time-limits] gives the election more time");
                return Err(format!("no node leads after {} s; {why}", begun.elapsed().as_secs()));
            }
            if surveyed.elapsed() >= starting::SURVEY_EVERY
                && let Some(why) = scripts.why_not_leader(first).await
            {
                starting::report(format!("waiting for a leader; {why}"));
                surveyed = Instant::now();
            }
            backoff.pause().await;
        }
        Ok(())
    }

    /// Lets the driver create its tables. A server may listen long before it serves.
    async fn wait_for_driver(&self, scripts: &Scripts) -> Result<(), drivers::Error> {
        let begun = Instant::now();
        let backoff = Backoff::new(4 * POLL);
        loop {
            let Err(why) = scripts.set_up_driver().await else { return Ok(()) };
            if why.kind == drivers::ErrorKind::Setting
                || begun.elapsed() > scripts.file.start_limit()
                || !self.testbed.crashes().await.is_empty()
            {
                return Err(why);
            }
            starting::report(format!("waiting for the store to serve; {why}"));
            backoff.pause().await;
        }
    }

    /// Waits until all programs or adapters have answered their first requests.
    async fn wait_for_connections(&self) -> bool {
        let mut surveyed = Instant::now();
        loop {
            let mut waiting = Vec::new();
            let mut has_failed = false;
            for (at, id) in self.connections.ids[..self.subject.members].iter().enumerate() {
                let state = match self.adapters.get(at) {
                    Some(adapter) => adapter.process.lock().await.state().await,
                    None => self.testbed.state(NodeIndex(at)).await,
                };
                match self.connections.greeting(at) {
                    _ if matches!(state, ProcessState::Exited { .. }) => return false,
                    Some(Ok(())) => {}
                    Some(Err(_)) => has_failed = true,
                    None => waiting.push(id.as_str()),
                }
            }
            if has_failed {
                self.complain_of_silence().await;
                return false;
            }
            if waiting.is_empty() {
                return true;
            }
            // An adapter would wait in vain for a server that has ended.
            if !self.testbed.crashes().await.is_empty() {
                return false;
            }
            if surveyed.elapsed() >= starting::SURVEY_EVERY {
                starting::report(format!("waiting for {} to answer `init`", starting::names(waiting)));
                starting::report_waiting(&self.not_ready(self.servers_of_adapters()).await);
                surveyed = Instant::now();
            }
            sleep(POLL).await;
        }
    }

    /// The nodes that this run has started, and that adapters may wait for.
    fn servers_of_adapters(&self) -> &[Node] {
        if self.adapters.is_empty() || self.namespace().is_some() { &[] } else { self.testbed.nodes() }
    }

    /// Names each program or adapter that has not answered its first requests, and each server that is not ready.
    async fn complain_of_silence(&self) {
        let complaints = &self.connections.network.complaints;
        for (at, id) in self.connections.ids[..self.subject.members].iter().enumerate() {
            let waiting = || Err(format!("{id} had not finished its start either"));
            if let Err(why) = self.connections.greeting(at).unwrap_or_else(waiting) {
                complaints.add(id, ComplaintKind::Silent, None, &why);
            }
        }
        for finding in self.examine(self.servers_of_adapters()).await {
            if let State::NotReady(_) = finding.state
                && let Some(text) = finding.text()
            {
                complaints.add(
                    &self.subject.form.process_name(&finding.node.name),
                    ComplaintKind::Silent,
                    None,
                    &text,
                );
            }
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
