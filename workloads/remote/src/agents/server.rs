//! A server or an adapter that is the child of an agent, and the copy of its log on this machine.

use super::protocol::{Action, Request, Role, ServerReply};
use super::stream::Stream;
use super::{Agent, RemoteError};
use async_trait::async_trait;
use cluster::linux::process::TimedLog;
use cluster::task::erased;
use cluster::testbed::{Hosts, Launch, Launcher, Server, Talk};
use cluster::{ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::process::{ChildStdin, ChildStdout};
use tokio::task::JoinSet;

/// The copy of a node's log. Its times are those of the arrival here, so they are on the clock of the history.
#[derive(Debug)]
struct LogCopy {
    agent: Arc<Agent>,
    role: Role,
    /// The file, and the number of bytes that it has of the original.
    file: Mutex<(TimedLog, u64)>,
}

impl LogCopy {
    /// Fetches what the server has written since. With `waits`, waits a while if that is nothing.
    async fn update(&self, waits: bool) -> Result<(), RemoteError> {
        let offset = self.file.lock().1;
        let ((), mut stream) = self.agent.open(&Request::Log { role: self.role, offset, waits }, b"").await?;
        let mut bytes = Vec::new();
        // After an error, the next call fetches the rest.
        let _ = stream.read_to_end(&mut bytes).await;
        let (log, copied) = &mut *self.file.lock();
        // Another call may have been faster.
        if let Some(new @ [_, ..]) = bytes.get((*copied - offset) as usize..) {
            *copied += new.len() as u64;
            // A full disk shows in the history, which is on the same one.
            let _ = log.append(new);
        }
        Ok(())
    }
}

#[derive(Debug)]
pub(super) struct RemoteServer {
    log: Arc<LogCopy>,
    /// For programs of this machine, the path of their copy.
    programs: BTreeMap<PathBuf, String>,
    /// Whether the agent has yet to hear of [`Server::expect_end`].
    expects_end: bool,
    latest: Option<ServerReply>,
    talk: JoinSet<()>,
    _log_follower: JoinSet<()>,
}

impl RemoteServer {
    pub(super) fn new(
        agent: Arc<Agent>,
        role: Role,
        log: &Path,
        programs: BTreeMap<PathBuf, String>,
    ) -> io::Result<RemoteServer> {
        let log = Arc::new(LogCopy { agent, role, file: Mutex::new((TimedLog::open(log)?, 0)) });
        let (mut follower, followed) = (JoinSet::new(), Arc::clone(&log));
        follower.spawn(erased(async move { while followed.update(true).await.is_ok() {} }));
        Ok(RemoteServer {
            log,
            programs,
            expects_end: false,
            latest: None,
            talk: JoinSet::new(),
            _log_follower: follower,
        })
    }

    /// Gives `talk` two pipes, like those of a child, and joins them to the adapter's.
    fn converse(&mut self, talk: Talk, mut stream: Stream) -> io::Result<()> {
        let ((input, from_input), (to_output, output)) = (pipe::pipe()?, pipe::pipe()?);
        let input = ChildStdin::from_std(input.into_nonblocking_fd()?.into())?;
        let output = ChildStdout::from_std(output.into_nonblocking_fd()?.into())?;
        self.talk.abort_all();
        self.talk.spawn(talk(input, output));
        self.talk.spawn(erased(async move {
            let (mut from, mut to) = tokio::io::split(&mut stream);
            let (mut from_input, mut to_output) = (from_input, to_output);
            // The pipes close as soon as the adapter's do.
            tokio::select! {
                _ = tokio::io::copy(&mut from_input, &mut to) => {}
                _ = tokio::io::copy(&mut from, &mut to_output) => {}
            }
        }));
        Ok(())
    }

    async fn act<T: DeserializeOwned>(&mut self, action: Action) -> Result<T, ClusterError> {
        let agent = &self.log.agent;
        let reply =
            agent.call(&Request::Server { role: self.log.role, expects_end: self.expects_end, action }).await;
        self.expects_end = false;
        let reply: ServerReply = reply?;
        // The last words of a server explain its end.
        let is_news = self.latest.as_ref().is_none_or(|latest| latest.state != reply.state);
        if is_news && matches!(reply.state, ProcessState::Killed | ProcessState::Exited { .. }) {
            self.log.update(false).await?;
        }
        let value = T::deserialize(&self.latest.insert(reply).value);
        Ok(value.map_err(|error| RemoteError::new(agent.host(), error, ""))?)
    }
}

#[async_trait]
impl Server for RemoteServer {
    async fn start(&mut self, _: &Node, launch: Launcher<'_>, _: &dyn Hosts) -> Result<u32, ClusterError> {
        let Launch { command, user, talk, .. } = launch()?;
        let text = |word: &OsStr| word.to_string_lossy().into_owned();
        let copy = self.programs.get(&PathBuf::from(command.get_program())).cloned();
        let program = copy.unwrap_or_else(|| text(command.get_program()));
        let words = [program].into_iter().chain(command.get_args().map(text)).collect();
        let variables =
            command.get_envs().filter_map(|(name, value)| Some((text(name), text(value?)))).collect();
        let pid = self.act(Action::Start { words, variables, user }).await?;
        if let Some(talk) = talk {
            let ((), stream) = self.log.agent.open(&Request::Talk, b"").await?;
            self.converse(talk, stream).map_err(ClusterError::io("making pipes for an adapter"))?;
        }
        Ok(pid)
    }

    async fn state(&mut self) -> ProcessState {
        // An agent that is lost ends its server. `Hosts::lost` reports that; it is no crash of the store.
        self.act(Action::State).await.unwrap_or(ProcessState::Killed)
    }

    fn evidence(&self, _: &ProcessState) -> Value {
        self.latest.as_ref().map(|latest| latest.evidence.clone()).unwrap_or_default()
    }

    fn program(&self) -> Option<PathBuf> {
        self.latest.as_ref()?.program.clone()
    }

    async fn owns_listener(&mut self, address: SocketAddr) -> Option<bool> {
        self.act(Action::OwnsListener(address)).await.unwrap_or_default()
    }

    async fn kill(&mut self, _: &Node) -> Result<Option<Ended>, ClusterError> {
        self.act(Action::Kill).await
    }

    async fn terminate(&mut self, _: &Node, limit: Duration) -> Result<Option<Ended>, ClusterError> {
        self.act(Action::Terminate(limit)).await
    }

    async fn pause(&mut self) -> Result<ProcessState, ClusterError> {
        self.act(Action::Pause).await
    }

    async fn resume(&mut self) -> Result<ProcessState, ClusterError> {
        self.act(Action::Resume).await
    }

    fn expect_end(&mut self) {
        self.expects_end = true;
    }

    async fn expected_end(&mut self) -> Option<Ended> {
        self.act(Action::ExpectedEnd).await.unwrap_or_default()
    }

    async fn crashes(&mut self, _: &Node) -> Vec<Crash> {
        self.act(Action::Crashes).await.unwrap_or_default()
    }

    async fn limit_memory(&mut self) -> Result<MemoryLimit, ClusterError> {
        self.act(Action::LimitMemory).await
    }

    async fn unlimit_memory(&mut self) -> Result<(), ClusterError> {
        self.act(Action::UnlimitMemory).await
    }
}
