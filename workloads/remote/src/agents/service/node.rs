//! The node of an agent: its folder, its server, its adapter and its scripts.

use super::super::protocol::{Action, Paths, Role, ServerReply};
use super::account::Account;
use super::home::Home;
use super::presence;
use cluster::hosts::local::Plain;
use cluster::linux::address::Address;
use cluster::linux::disk::Disk;
use cluster::linux::disk::work::{Storage, Work};
use cluster::linux::process::log_tail;
use cluster::testbed::{Hosts, Launch, Process, Script, Server};
use cluster::{ClusterError, Node, NodeIndex, ProcessState, SERVER_ARGV0};
use parking_lot::Mutex as BlockingMutex;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::env;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// Time between two looks at the log, and the longest wait for news.
const LOG_POLL: Duration = Duration::from_millis(10);
const LOG_WAIT: Duration = Duration::from_secs(2);
/// PostgreSQL and etcd want no other.
const DATA_MODE: u32 = 0o700;

#[derive(Debug)]
pub(super) struct OwnNode {
    node: Node,
    server: Mutex<Process>,
    /// The node with the adapter's log, and the adapter.
    adapter: (Node, Mutex<Process>),
    /// Those of the adapter that was started last, until the harness asks for them.
    pipes: Arc<BlockingMutex<Option<(ChildStdin, ChildStdout)>>>,
    hosts: Plain,
    storage: Arc<Storage>,
    disk: Mutex<Option<Disk>>,
    pub(super) home: Home,
    reservations: Mutex<Vec<UnixDatagram>>,
}

impl OwnNode {
    pub(super) async fn create(
        name: String,
        has_disk: bool,
        addresses: &[SocketAddr],
        account: Option<Account>,
    ) -> Result<OwnNode, ClusterError> {
        let reservations = Mutex::new(addresses.iter().map(reserve).collect::<Result<_, _>>()?);
        if let Some(account) = &account {
            account.check().await?;
        }
        let home = Home::create(account)?;
        let index = NodeIndex(0);
        let disk = if has_disk { Some(Disk::make(&home.data, index).await?) } else { None };
        let data = disk.as_ref().map_or_else(|| home.of_server().join("data"), Disk::data);
        let made =
            home.hand_over(&data.with_file_name(""), 0o711).and_then(|()| home.make_folder(&data, DATA_MODE));
        made.map_err(ClusterError::io(format!("creating {}", data.display())))?;
        if let Some(disk) = &disk {
            disk.sync().await?;
        }
        let (client_url, peer_url, peer_listen_url) = Default::default();
        let address = Address { index, client_url, peer_url, peer_listen_url, data: Some(data) };
        let node = Node { name, ..address.into_node(&home.data) };
        Ok(OwnNode {
            storage: Storage::of(&node),
            adapter: (Node { log: home.data.join("adapter.log"), ..node.clone() }, Mutex::default()),
            pipes: Arc::default(),
            node,
            server: Mutex::default(),
            hosts: Plain::new(Vec::new())?,
            disk: Mutex::new(disk),
            home,
            reservations,
        })
    }

    /// Puts this program and others within the reach of the server's user.
    pub(super) async fn offer(&self, others: &[PathBuf]) -> Result<Paths, ClusterError> {
        let own = env::current_exe().map_err(ClusterError::io("finding the agent's program"))?;
        let own = self.home.offer(&own, Path::new("assay")).await?;
        let server = self.home.offer(&own, Path::new(SERVER_ARGV0)).await?;
        let mut programs = Vec::new();
        for (number, program) in others.iter().enumerate() {
            let name = Path::new(&format!("bin{number}")).join(program.file_name().unwrap_or_default());
            programs.push(self.home.offer(program, &name).await?);
        }
        Ok(Paths { data: self.node.data.clone(), server, programs })
    }

    /// The server's user. The harness of an earlier release names it in each request.
    pub(super) fn account(&self, named: Option<String>) -> Result<Option<Account>, ClusterError> {
        if self.home.account.is_some() { Ok(self.home.account.clone()) } else { Account::find(named) }
    }

    pub(super) async fn remove(&self) -> Result<(), ClusterError> {
        let killed = self.server.lock().await.kill(&self.node).await;
        let killed = killed.and(self.adapter.1.lock().await.kill(&self.adapter.0).await);
        self.disk.lock().await.take();
        self.reservations.lock().await.clear();
        killed.and(self.home.remove())
    }

    pub(super) async fn wipe(&self) -> Result<(), ClusterError> {
        self.storage.note_wipe();
        self.hosts.wipe(&self.node).await?;
        self.home
            .make_folder(&self.node.data, DATA_MODE)
            .map_err(ClusterError::io("creating the data folder"))
    }

    pub(super) async fn work(&self, work: Work) -> Result<Value, ClusterError> {
        let disk = self.disk.lock().await;
        self.storage.execute(work, disk.as_ref(), async { self.server.lock().await.pids() }).await
    }

    pub(super) async fn run(
        &self,
        script: Script,
        account: Option<Account>,
        is_logged: bool,
    ) -> Result<String, String> {
        let variables = self.complete(script.variables, account.as_ref());
        let log = is_logged.then(|| self.node.log.clone());
        let script = Script { variables, folder: self.home.files(), log, ..script };
        let spawn = |mut command| {
            if let Some(account) = &account {
                account.apply(&mut command);
            }
            self.hosts.spawn(self.node.index, command)
        };
        script.run(spawn).await.map_err(|why| match account.as_ref().and_then(|account| account.hint(&why)) {
            Some(hint) => format!("{why} {hint}"),
            None => why,
        })
    }

    fn process(&self, role: Role) -> (&Node, &Mutex<Process>) {
        match role {
            Role::Server => (&self.node, &self.server),
            Role::Adapter => (&self.adapter.0, &self.adapter.1),
        }
    }

    pub(super) fn take_pipes(&self) -> Option<(ChildStdin, ChildStdout)> {
        self.pipes.lock().take()
    }

    /// Adds the variables that only the host knows. The folders of the login may be closed to another user.
    fn complete(
        &self,
        mut variables: BTreeMap<String, String>,
        account: Option<&Account>,
    ) -> BTreeMap<String, String> {
        let text = |path: PathBuf| path.display().to_string();
        variables.insert("ASSAY".to_owned(), text(self.home.programs.join("assay")));
        if let Some(Account { name, .. }) = account.filter(|account| !account.uid.is_root()) {
            let values =
                [text(self.home.of_server()), text(self.home.temporary()), name.clone(), name.clone()];
            for (variable, value) in ["HOME", "TMPDIR", "USER", "LOGNAME"].into_iter().zip(values) {
                variables.entry(variable.to_owned()).or_insert(value);
            }
        }
        variables
    }

    pub(super) async fn act(
        &self,
        role: Role,
        expects_end: bool,
        action: Action,
    ) -> Result<ServerReply, ClusterError> {
        let (node, server) = self.process(role);
        let mut server = server.lock().await;
        if expects_end {
            server.expect_end();
        }
        if matches!(server.state().await, ProcessState::Exited { .. })
            && let Some(hint) =
                self.home.account.as_ref().and_then(|account| account.hint(&log_tail(&node.log)))
        {
            // The log explains the server's end also without it.
            let _ = File::options().append(true).open(&node.log).and_then(|mut log| writeln!(log, "{hint}"));
        }
        let value = match action {
            Action::State => json!(server.state().await),
            Action::ExpectedEnd => json!(server.expected_end().await),
            Action::Crashes => json!(server.crashes(node).await),
            Action::Start { words, variables, user } => {
                let account = self.account(user)?;
                let variables = self.complete(variables, account.as_ref());
                let launch = || {
                    let mut command = Command::new(words.first().map_or("", String::as_str));
                    command.args(words.iter().skip(1)).envs(&variables).current_dir(self.home.files());
                    if let Some(account) = &account {
                        account.apply(&mut command);
                    }
                    let (mut launch, pipes) = (Launch::from(command), Arc::clone(&self.pipes));
                    match role {
                        Role::Server => self.storage.note_start(),
                        Role::Adapter => {
                            launch.talk = Some(Box::new(move |input, output| {
                                *pipes.lock() = Some((input, output));
                                Box::pin(async {})
                            }));
                        }
                    }
                    Ok(launch)
                };
                json!(server.start(node, &launch, &self.hosts).await?)
            }
            Action::OwnsListener(address) => json!(server.owns_listener(address).await),
            Action::Kill => json!(server.kill(node).await?),
            Action::Terminate(limit) => json!(server.terminate(node, limit).await?),
            Action::Pause => json!(server.pause().await?),
            Action::Resume => json!(server.resume().await?),
            Action::LimitMemory => json!(server.limit_memory().await?),
            Action::UnlimitMemory => json!(server.unlimit_memory().await?),
        };
        let state = server.state().await;
        let program = match state {
            ProcessState::Running { pid } | ProcessState::Paused { pid } => {
                fs::read_link(format!("/proc/{pid}/exe")).ok()
            }
            ProcessState::Killed | ProcessState::Exited { .. } => None,
        };
        Ok(ServerReply { value, program, evidence: server.evidence(&state), state })
    }

    /// The log from `offset` on; empty if there is none yet.
    pub(super) async fn log(&self, role: Role, offset: u64, waits: bool) -> Vec<u8> {
        let (begun, mut bytes) = (Instant::now(), Vec::new());
        loop {
            if let Ok(mut file) = File::open(&self.process(role).0.log) {
                // After an error, the next request reads the rest.
                let _ = file.seek(SeekFrom::Start(offset)).and_then(|_| file.read_to_end(&mut bytes));
            }
            if !bytes.is_empty() || !waits || begun.elapsed() > LOG_WAIT {
                return bytes;
            }
            sleep(LOG_POLL).await;
        }
    }
}

/// Keeps other runs from an address while its server starts or is down.
fn reserve(address: &SocketAddr) -> Result<UnixDatagram, ClusterError> {
    presence::hold(&format!("assay-{address}")).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => ClusterError::Spec(format!(
            "another run of Assay uses {address}; wait for its end, or take another port or other hosts"
        )),
        _ => ClusterError::io(format!("reserving {address}"))(error),
    })
}
