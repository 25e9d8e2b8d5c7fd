//! The harness's connection to a machine.

use super::protocol::{ALIVE_EVERY, Ask, CONTROL_PORT, Line, Response};
use crate::{Block, ClusterError, task::erased};
use std::{collections::BTreeMap, io, net::Ipv4Addr, sync::Arc, time::Duration};
use tokio::{
    net::TcpStream,
    sync::Mutex,
    task::AbortHandle,
    time::{MissedTickBehavior, interval, timeout},
};

/// Timeout of a request to a machine. Changing the rules takes about 20 ms, and ten times as long on a busy machine.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends one request to a machine on a new connection.
pub(super) async fn ask_once(machine: Ipv4Addr, ask: Ask) -> io::Result<Response> {
    let asking = async {
        let mut line = Line::new(TcpStream::connect((machine, CONTROL_PORT)).await?)?;
        exchange(&mut line, &ask).await
    };
    timeout(ANSWER_TIMEOUT, asking).await?
}

async fn exchange(line: &mut Line, ask: &Ask) -> io::Result<Response> {
    line.say(ask).await?;
    line.hear().await?.ok_or_else(|| io::ErrorKind::ConnectionReset.into())
}

/// Holds the firewall rules of a machine. The machine removes them when this is dropped.
#[derive(Debug)]
pub(super) struct RemoteRules {
    held: Arc<Mutex<Held>>,
    keeper: AbortHandle,
}

#[derive(Debug)]
struct Held {
    name: String,
    machine: Ipv4Addr,
    line: Option<Line>,
    /// Rules that the machine currently has.
    blocked: BTreeMap<Ipv4Addr, Block>,
    /// Why the machine removed its rules by itself, until this has been reported.
    lost: Option<String>,
}

impl RemoteRules {
    /// Creates an empty set of rules. It connects to the machine at the first change of the rules.
    pub(super) fn new(name: String, machine: Ipv4Addr) -> RemoteRules {
        let held = Held { name, machine, line: None, blocked: BTreeMap::new(), lost: None };
        let held = Arc::new(Mutex::new(held));
        let keeper = tokio::spawn(erased(keep(Arc::clone(&held)))).abort_handle();
        RemoteRules { held, keeper }
    }

    /// Replaces all rules of the machine with `blocked`.
    ///
    /// # Errors
    /// The machine's error, or the information that it had removed its rules by itself because the connection was lost.
    /// It blocks nothing then, and the rules are not changed.
    pub(super) async fn block(&self, blocked: &BTreeMap<Ipv4Addr, Block>) -> Result<(), ClusterError> {
        let mut held = self.held.lock().await;
        if let Some(why) = held.lost.take() {
            let doing = format!("holding the rules of {}", held.name);
            return Err(ClusterError::io(doing)(io::Error::other(why)));
        }
        if held.blocked == *blocked {
            return Ok(());
        }
        match held.ask(&Ask::Block(blocked.clone())).await? {
            Response::Done => {
                held.blocked = blocked.clone();
                Ok(())
            }
            other => Err(held.odd(other)),
        }
    }

    /// Number of dropped packets per sender.
    pub(super) async fn dropped(&self) -> Result<BTreeMap<Ipv4Addr, u64>, ClusterError> {
        let mut held = self.held.lock().await;
        match held.ask(&Ask::Dropped).await? {
            Response::Dropped(packets) => Ok(packets),
            other => Err(held.odd(other)),
        }
    }
}

impl Drop for RemoteRules {
    fn drop(&mut self) {
        self.keeper.abort();
    }
}

/// Sends regular keep-alives to the machine, so that it keeps its rules.
async fn keep(held: Arc<Mutex<Held>>) {
    let mut ticks = interval(ALIVE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let mut held = held.lock().await;
        if held.line.is_some()
            && let Err(error) = held.ask(&Ask::Alive).await
        {
            tracing::warn!(machine = %held.name, %error, "a machine is lost");
        }
    }
}

impl Held {
    async fn ask(&mut self, ask: &Ask) -> Result<Response, ClusterError> {
        let machine = self.machine;
        let line = &mut self.line;
        let asking = async {
            let line = match line {
                Some(line) => line,
                none => none.insert(Line::new(TcpStream::connect((machine, CONTROL_PORT)).await?)?),
            };
            exchange(line, ask).await
        };
        let outcome = match timeout(ANSWER_TIMEOUT, asking).await {
            Ok(outcome) => outcome,
            Err(late) => Err(late.into()),
        };
        outcome.map_err(|error| {
            // When this connection is closed, the machine reopens its links.
            self.line = None;
            if !std::mem::take(&mut self.blocked).is_empty() {
                self.lost = Some(format!("it has opened its links by itself, since it was lost: {error}"));
            }
            ClusterError::io(format!("talking to the machine of {}", self.name))(error)
        })
    }

    fn odd(&self, answer: Response) -> ClusterError {
        let said = match answer {
            Response::Failed(message) => message,
            other => format!("an answer to another question: {other:?}"),
        };
        ClusterError::io(format!("changing the rules of {}", self.name))(io::Error::other(said))
    }
}
