//! The node of an agent: its folder, its server, its adapter and its scripts.

use super::super::protocol::{Action, Paths, Role, ServerReply};
use crate::{
    ClusterError, Node, NodeIndex, ProcessState, SERVER_ARGV0,
    address::Address,
    disk::{
        Disk,
        work::{Storage, Work},
    },
    local::Plain,
    process::Cleanup,
    testbed::{Hosts, Launch, Process, RunAs, Script, Server},
};
use nix::unistd::{User, geteuid, mkdtemp};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    env,
    fs::{self, File, Permissions},
    io::{self, Read, Seek, SeekFrom},
    net::SocketAddr,
    os::linux::net::SocketAddrExt,
    os::unix::{self, fs::PermissionsExt, net::UnixDatagram, process::CommandExt},
    path::{Component, Path, PathBuf},
    process::Command,
    sync::{Arc, Mutex as StdMutex, PoisonError},
    time::{Duration, Instant},
};
use tokio::{
    process::{ChildStdin, ChildStdout},
    sync::Mutex,
    time::sleep,
};

/// Removes the folder `$0` after the agent was killed. The server and the disk go first.
const REMOVE: &str = r#"sleep 2; rm -rf "$0""#;
/// Time between two looks at the log, and the longest wait for news.
const LOG_POLL: Duration = Duration::from_millis(10);
const LOG_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(super) struct OwnNode {
    node: Node,
    server: Mutex<Process>,
    /// The node with the adapter's log, and the adapter.
    adapter: (Node, Mutex<Process>),
    /// Those of the adapter that was started last, until the harness asks for them.
    pipes: Arc<StdMutex<Option<(ChildStdin, ChildStdout)>>>,
    hosts: Plain,
    storage: Arc<Storage>,
    disk: Mutex<Option<Disk>>,
    folder: Folder,
    reservations: Mutex<Vec<UnixDatagram>>,
}

/// The only folder in which the agent writes.
#[derive(Debug)]
struct Folder {
    path: PathBuf,
    _cleanup: Cleanup,
}

impl Folder {
    /// `/tmp` is often in memory, where a sync does nothing.
    fn create() -> Result<Folder, ClusterError> {
        let parent = env::var_os("TMPDIR").map_or_else(|| PathBuf::from("/var/tmp"), PathBuf::from);
        let create = || {
            let path = mkdtemp(&parent.join("assay-XXXXXX"))?;
            let folder = Folder { _cleanup: Cleanup::new(REMOVE, &path), path };
            fs::create_dir(folder.files())?;
            // Servers may run as other users.
            [&folder.path, &folder.files()]
                .iter()
                .try_for_each(|path| fs::set_permissions(path, Permissions::from_mode(0o711)))?;
            let own = env::current_exe()?;
            for link in ["assay", SERVER_ARGV0].map(|name| folder.path.join(name)) {
                fs::hard_link(&own, &link).or_else(|_| unix::fs::symlink(&own, &link))?;
            }
            Ok(folder)
        };
        create().map_err(ClusterError::io(format!(
            "creating a folder in {} (TMPDIR names another)",
            parent.display()
        )))
    }

    /// The working directory of scripts.
    fn files(&self) -> PathBuf {
        self.path.join("files")
    }

    fn remove(&self) -> Result<(), ClusterError> {
        match fs::remove_dir_all(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(ClusterError::io(format!("removing {}", self.path.display()))),
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // Only a node that could not be created still has it, and that error is the one to report.
        let _ = self.remove();
    }
}

impl OwnNode {
    pub(super) async fn create(
        name: String,
        has_disk: bool,
        addresses: &[SocketAddr],
    ) -> Result<OwnNode, ClusterError> {
        let reservations = Mutex::new(addresses.iter().map(reserve).collect::<Result<_, _>>()?);
        let (folder, index) = (Folder::create()?, NodeIndex(0));
        let disk = if has_disk { Some(Disk::make(&folder.path, index).await?) } else { None };
        let (client_url, peer_url, peer_listen_url) = Default::default();
        let address =
            Address { index, client_url, peer_url, peer_listen_url, data: disk.as_ref().map(Disk::data) };
        let node = Node { name, ..address.into_node(&folder.path) };
        Ok(OwnNode {
            storage: Storage::of(&node),
            adapter: (Node { log: folder.path.join("adapter.log"), ..node.clone() }, Mutex::default()),
            pipes: Arc::default(),
            node,
            server: Mutex::default(),
            hosts: Plain::new(Vec::new())?,
            disk: Mutex::new(disk),
            folder,
            reservations,
        })
    }

    pub(super) fn paths(&self) -> Paths {
        Paths { data: self.node.data.clone(), server: self.folder.path.join(SERVER_ARGV0) }
    }

    pub(super) async fn remove(&self) -> Result<(), ClusterError> {
        let killed = self.server.lock().await.kill(&self.node).await;
        let killed = killed.and(self.adapter.1.lock().await.kill(&self.adapter.0).await);
        self.disk.lock().await.take();
        self.reservations.lock().await.clear();
        killed.and(self.folder.remove())
    }

    pub(super) async fn wipe(&self) -> Result<(), ClusterError> {
        self.storage.note_wipe();
        self.hosts.wipe(&self.node).await
    }

    pub(super) async fn work(&self, work: Work) -> Result<Value, ClusterError> {
        let disk = self.disk.lock().await;
        self.storage.execute(work, disk.as_ref(), async { self.server.lock().await.pids() }).await
    }

    pub(super) fn store(&self, path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
        if !path.components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(io::Error::other("it is outside the agent's folder"));
        }
        let path = self.folder.files().join(path);
        fs::create_dir_all(path.parent().unwrap_or(&path))?;
        fs::write(&path, content)?;
        fs::set_permissions(&path, Permissions::from_mode(mode & 0o777))
    }

    pub(super) async fn run(
        &self,
        text: String,
        variables: BTreeMap<String, String>,
        user: Option<String>,
        limit: Duration,
        is_logged: bool,
    ) -> Result<Result<String, String>, ClusterError> {
        let (folder, variables, user) = (self.folder.files(), self.with_program(variables), find_user(user)?);
        let log = is_logged.then(|| self.node.log.clone());
        let script = Script { text, variables, folder, user: user.map(RunAs::User), limit, log };
        Ok(self.hosts.run(self.node.index, &script).await)
    }

    fn process(&self, role: Role) -> (&Node, &Mutex<Process>) {
        match role {
            Role::Server => (&self.node, &self.server),
            Role::Adapter => (&self.adapter.0, &self.adapter.1),
        }
    }

    pub(super) fn take_pipes(&self) -> Option<(ChildStdin, ChildStdout)> {
        self.pipes.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    fn with_program(&self, mut variables: BTreeMap<String, String>) -> BTreeMap<String, String> {
        variables.insert("ASSAY".to_owned(), self.folder.path.join("assay").display().to_string());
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
        let value = match action {
            Action::State => json!(server.state().await),
            Action::ExpectedEnd => json!(server.expected_end().await),
            Action::Crashes => json!(server.crashes(node).await),
            Action::Start { words, variables, user } => {
                let (user, variables) = (find_user(user)?, self.with_program(variables));
                let launch = || {
                    let mut command = Command::new(words.first().map_or("", String::as_str));
                    command.args(words.iter().skip(1)).envs(&variables).current_dir(self.folder.files());
                    if let Some(user) = &user {
                        command.gid(user.gid.as_raw()).uid(user.uid.as_raw());
                    }
                    let (mut launch, pipes) = (Launch::from(command), Arc::clone(&self.pipes));
                    match role {
                        Role::Server => self.storage.note_start(),
                        Role::Adapter => {
                            launch.talk = Some(Box::new(move |input, output| {
                                *pipes.lock().unwrap_or_else(PoisonError::into_inner) = Some((input, output));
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

/// Keeps other runs from an address while its server starts or is down. An abstract socket belongs to the network namespace, like
/// the port, and disappears with the agent. Source: unix(7).
fn reserve(address: &SocketAddr) -> Result<UnixDatagram, ClusterError> {
    let name = unix::net::SocketAddr::from_abstract_name(format!("assay-{address}"));
    name.and_then(|name| UnixDatagram::bind_addr(&name)).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => ClusterError::Spec(format!(
            "another run of Assay uses {address}; wait for its end, or take another port or other hosts"
        )),
        _ => ClusterError::io(format!("reserving {address}"))(error),
    })
}

/// The user for a server that must not run as root. An agent that is not root keeps its own.
fn find_user(name: Option<String>) -> Result<Option<User>, ClusterError> {
    let find = |name: String| {
        let text = format!("there is no user `{name}`; install the server, or name another `user`");
        User::from_name(&name).ok().flatten().ok_or(ClusterError::Spec(text))
    };
    name.filter(|_| geteuid().is_root()).map(find).transpose()
}
