//! The servers of a system: each node runs one, beside the adapter that answers for it.

use crate::{
    complaint::{ComplaintKind, Complaints},
    node::NodeError,
    output::write_log,
    process::{Mark, Process, log_end},
    system::System,
};
use cluster::{Hosts, Kind, NodeIndex, Probe};
use nix::unistd::{User, chown, geteuid};
use serde_json::{Value, json};
use std::{
    fs, io,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{net::TcpStream, task::JoinSet, time::sleep};

/// Time limit for a server to be prepared, and again to be ready. Some need several seconds on a busy machine.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(60);
/// Time limit of a single look whether a server is ready.
pub(crate) const READY_LIMIT: Duration = Duration::from_secs(5);
/// Time between two looks whether a server is ready.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(50);

/// All servers of a run.
pub(crate) struct Servers {
    system: Arc<System>,
    kind: Kind,
    hosts: Arc<Hosts>,
    /// Set if this process runs as root and the servers must not.
    user: Option<User>,
    all: Vec<Server>,
    /// The groups of the current partition.
    cut: Option<[Vec<NodeIndex>; 2]>,
    /// Number of packets that earlier partitions dropped.
    dropped: u64,
}

struct Server {
    host: NodeIndex,
    log: PathBuf,
    data: PathBuf,
    process: Option<Process>,
}

impl Server {
    fn failed(&self, command: &'static str, why: impl Into<String>) -> NodeError {
        let log = log_end(&self.log).map(|line| format!("; its log ends: {line}"));
        let why = why.into() + &log.unwrap_or_default();
        NodeError::Command { node: self.host.to_string(), command, why }
    }
}

/// Creates the command for a script of the system file.
pub(crate) fn script(
    system: &System,
    hosts: &Hosts,
    nodes: usize,
    host: NodeIndex,
    data: &Path,
    text: &str,
) -> Command {
    let ips: Vec<String> = (0..nodes).map(|node| hosts.address(NodeIndex(node)).to_string()).collect();
    let mut command = Command::new("sh");
    // A variable that does not exist is a typo.
    command.args(["-euc", text]).current_dir(system.folder()).envs(system.variables(host.0, &ips));
    command.env("DATA", data).envs(std::env::current_exe().map(|program| ("ASSAY", program)));
    command
}

impl Servers {
    /// Prepares servers whose logs and data are in `folder`.
    pub(crate) fn new(
        system: Arc<System>,
        kind: Kind,
        hosts: Arc<Hosts>,
        nodes: usize,
        folder: &Path,
    ) -> io::Result<Servers> {
        let user = system.user.as_deref().filter(|_| geteuid().is_root()).map(find_user).transpose()?;
        let server = |host: NodeIndex| Server {
            host,
            log: folder.join(format!("{host}.log")),
            data: folder.join(format!("{host}.data")),
            process: None,
        };
        let all = (0..nodes).map(NodeIndex).map(server).collect();
        Ok(Servers { system, kind, hosts, user, all, cut: None, dropped: 0 })
    }

    /// Runs `prepare` on every node, starts all servers, and waits until they are ready.
    pub(crate) async fn start_all(&mut self) -> Result<(), NodeError> {
        for at in 0..self.all.len() {
            let server = &self.all[at];
            fs::create_dir_all(&server.data).map_err(|error| server.failed("prepare", error.to_string()))?;
            if let Some(user) = self.user.as_ref().filter(|_| self.kind == Kind::Local) {
                chown(&server.data, Some(user.uid), Some(user.gid))
                    .map_err(|error| server.failed("prepare", error.to_string()))?;
            }
            let Some(text) = &self.system.prepare else { continue };
            let process = self.spawn(server, text, true).await;
            let mut process = process.map_err(|why| server.failed("prepare", why))?;
            process.succeed(START_LIMIT).await.map_err(|why| server.failed("prepare", why))?;
        }
        let all: Vec<usize> = (0..self.all.len()).collect();
        self.start(&all).await
    }

    /// Starts the listed servers on their data, and waits until they are ready.
    pub(crate) async fn start(&mut self, nodes: &[usize]) -> Result<(), NodeError> {
        for &at in nodes {
            let server = &self.all[at];
            let process = self.spawn(server, &self.system.start, true).await;
            self.all[at].process = Some(process.map_err(|why| self.all[at].failed("start", why))?);
        }
        let begun = Instant::now();
        for &at in nodes {
            loop {
                if let Some(status) = self.all[at].process.as_mut().and_then(Process::ended) {
                    self.all[at].process = None;
                    let remedy = match &*status {
                        "exit status: 0" => "; `start` must run the server in the foreground",
                        _ => "",
                    };
                    return Err(self.all[at].failed("start", format!("{status}{remedy}")));
                }
                if self.is_ready(&self.all[at]).await {
                    break;
                }
                if begun.elapsed() > START_LIMIT {
                    let (server, seconds) = (&self.all[at], START_LIMIT.as_secs());
                    let address = format!("{}:{}", self.hosts.address(server.host), self.system.port);
                    return Err(match self.system.ready {
                        Some(_) => server.failed("ready", format!("it was not ready in {seconds} s")),
                        None => {
                            server.failed("start", format!("nothing listened on {address} in {seconds} s"))
                        }
                    });
                }
                sleep(LOOK_EVERY).await;
            }
        }
        Ok(())
    }

    async fn is_ready(&self, server: &Server) -> bool {
        let Some(text) = &self.system.ready else {
            let address = (self.hosts.address(server.host), self.system.port);
            return matches!(tokio::time::timeout(READY_LIMIT, TcpStream::connect(address)).await, Ok(Ok(_)));
        };
        let Ok(mut process) = self.spawn(server, text, false).await else { return false };
        process.succeed(READY_LIMIT).await.is_ok()
    }

    /// Runs a script on the server's node. Its output goes to the server's log if it is `logged`.
    async fn spawn(&self, server: &Server, text: &str, logged: bool) -> Result<Process, String> {
        let mut command = script(&self.system, &self.hosts, self.all.len(), server.host, &server.data, text);
        match (&self.user, self.kind) {
            (Some(user), Kind::Local) => {
                command.gid(user.gid.as_raw()).uid(user.uid.as_raw());
            }
            (Some(user), _) => command = appear_as(user, &command),
            (None, _) => {}
        }
        let output = || if logged { Stdio::piped() } else { Stdio::null() };
        command.stdin(Stdio::null()).stdout(output()).stderr(output());
        let mark = Mark::put(&mut command);
        let child = self.hosts.spawn(server.host, command).await;
        let mut child = child.map_err(|error| match &self.user {
            Some(user) => {
                let folder = self.system.folder().display();
                format!("it cannot be run: {error}; can the user {} enter {folder}?", user.name)
            }
            None => format!("it cannot be run: {error}"),
        })?;
        let mut tasks = JoinSet::new();
        if let (Some(output), Some(errors)) = (child.stdout.take(), child.stderr.take()) {
            tasks.spawn(write_log(output, server.log.clone()));
            tasks.spawn(write_log(errors, server.log.clone()));
        }
        Ok(Process::new(child, mark, tasks))
    }

    /// Kills a server with all its processes. Returns how it ended.
    pub(crate) async fn kill(&mut self, at: usize) -> Result<String, String> {
        match self.all[at].process.take() {
            Some(mut process) => process.kill().await,
            None => Ok("it did not run".to_owned()),
        }
    }

    /// Stops or continues a server with all its processes. Returns its state as the kernel shows it.
    pub(crate) async fn pause(&self, at: usize, pause: bool) -> Result<char, String> {
        match &self.all[at].process {
            Some(process) => process.pause(pause).await,
            None => Err("its process ended".to_owned()),
        }
    }

    /// Drops all packets between two groups of nodes. Returns the proof.
    pub(crate) async fn cut(&mut self, one: &[usize], other: &[usize]) -> Result<Value, String> {
        let groups = [one, other].map(|group| group.iter().copied().map(NodeIndex).collect::<Vec<_>>());
        // Kept also after an error, since some links may be cut then.
        let [one, other] = self.cut.insert(groups);
        let probes = self.hosts.cut(one, other).await.map_err(|error| error.to_string())?;
        match probes.contains(&Probe::Arrived) {
            false => Ok(json!({ "probes": probes })),
            true => Err(format!("packets still arrive: {probes:?}")),
        }
    }

    /// Opens all links. Returns the number of packets that the partition dropped.
    pub(crate) async fn open(&mut self) -> Result<u64, String> {
        let Some([one, other]) = self.cut.take() else { return Ok(0) };
        let (probes, total) = self.hosts.open(&one, &other).await.map_err(|error| error.to_string())?;
        let dropped = total - std::mem::replace(&mut self.dropped, total);
        match probes {
            [Probe::Arrived, Probe::Arrived] => Ok(dropped),
            _ => Err(format!("packets do not arrive: {probes:?}")),
        }
    }

    /// Undoes the pause and the partition that a fault may have left.
    pub(crate) async fn heal(&mut self) {
        for at in 0..self.all.len() {
            // A server that ended since is noted elsewhere.
            let _ = self.pause(at, false).await;
        }
        if let Err(error) = self.open().await {
            // The final reads show whether the nodes serve again.
            tracing::warn!(error, "a partition was not undone");
        }
    }

    /// Ends all servers.
    pub(crate) async fn end(&mut self) {
        for at in 0..self.all.len() {
            // A process that does not end within the time limit has got its signal, and ends when the kernel can do it.
            let _ = self.kill(at).await;
        }
    }

    /// Complains about each server that ended by itself, and forgets it.
    pub(crate) async fn note_ended(&mut self, complaints: &Complaints) {
        for server in &mut self.all {
            let Some(process) = &mut server.process else { continue };
            let Some(status) = process.ended() else { continue };
            process.drain().await;
            server.process = None;
            let log = log_end(&server.log).unwrap_or_default();
            let text = format!("{status}; its log ends: {log}");
            complaints.add(&format!("{}'s server", server.host), ComplaintKind::Ended, None, &text);
        }
    }
}

fn find_user(name: &str) -> io::Result<User> {
    User::from_name(name)?.ok_or_else(|| {
        let text = format!("`user`: this machine has no user `{name}`; install the server, or name another");
        io::Error::new(io::ErrorKind::NotFound, text)
    })
}

/// Makes a command appear to run as another user, in a user namespace of its own. Its files belong to the real user, so
/// the other one needs no access to the folders of the run.
fn appear_as(user: &User, command: &Command) -> Command {
    let mut inside = Command::new("unshare");
    let (uid, gid) = (user.uid, user.gid);
    inside.args(["--user", &format!("--map-user={uid}"), &format!("--map-group={gid}"), "--"]);
    inside.arg(command.get_program()).args(command.get_args());
    inside.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(folder) = command.get_current_dir() {
        inside.current_dir(folder);
    }
    inside
}
