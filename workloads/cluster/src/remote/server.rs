//! A server that is the child of an agent, and the copy of its log on this machine.

use super::{
    Agent, RemoteError,
    protocol::{Action, Request, ServerReply},
};
use crate::{
    ClusterError, Crash, Ended, MemoryLimit, Node, ProcessState,
    process::TimedLog,
    testbed::{Hosts, Launch, Launcher, Server},
};
use async_trait::async_trait;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    ffi::OsStr,
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::io::AsyncReadExt;

/// The copy of a node's log. Its times are those of the arrival here, so they are on the clock of the history.
#[derive(Debug)]
pub(super) struct LogCopy {
    pub(super) agent: Arc<Agent>,
    /// The file, and the number of bytes that it has of the original.
    pub(super) file: Mutex<(TimedLog, u64)>,
}

impl LogCopy {
    /// Fetches what the server has written since. With `waits`, waits a while if that is nothing.
    pub(super) async fn update(&self, waits: bool) -> Result<(), RemoteError> {
        let offset = self.file.lock().unwrap_or_else(PoisonError::into_inner).1;
        let ((), mut stream) = self.agent.open(&Request::Log { offset, waits }, b"").await?;
        let mut bytes = Vec::new();
        // After an error, the next call fetches the rest.
        let _ = stream.read_to_end(&mut bytes).await;
        let (log, copied) = &mut *self.file.lock().unwrap_or_else(PoisonError::into_inner);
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
}

impl RemoteServer {
    pub(super) fn new(log: Arc<LogCopy>, programs: BTreeMap<PathBuf, String>) -> RemoteServer {
        RemoteServer { log, programs, expects_end: false, latest: None }
    }

    async fn act<T: DeserializeOwned>(&mut self, action: Action) -> Result<T, ClusterError> {
        let agent = &self.log.agent;
        let reply = agent.call(&Request::Server { expects_end: self.expects_end, action }).await;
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
        let Launch { command, user, .. } = launch()?;
        let text = |word: &OsStr| word.to_string_lossy().into_owned();
        let copy = self.programs.get(&PathBuf::from(command.get_program())).cloned();
        let program = copy.unwrap_or_else(|| text(command.get_program()));
        let words = [program].into_iter().chain(command.get_args().map(text)).collect();
        let variables =
            command.get_envs().filter_map(|(name, value)| Some((text(name), text(value?)))).collect();
        self.act(Action::Start { words, variables, user }).await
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
