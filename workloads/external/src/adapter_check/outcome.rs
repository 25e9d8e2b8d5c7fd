//! The situations of a check, and their outcomes in words.

use cluster::ClusterError;
use cluster::relay::Half;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Situation {
    Healthy,
    Absent,
    Lost(Half, Ending),
}

/// The state of the adapter's connection after a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Reset,
    Death,
    Silence,
}

impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Situation::Healthy => f.write_str("no fault"),
            Situation::Absent => f.write_str("server absent"),
            Situation::Lost(Half::Request, ending) => write!(f, "request lost, {ending}"),
            Situation::Lost(Half::Answer, ending) => write!(f, "answer lost, {ending}"),
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ending::Reset => "connection reset",
            Ending::Death => "server dies",
            Ending::Silence => "silence",
        })
    }
}

/// The outcome of one type of request in one situation.
#[derive(Debug)]
pub struct Line {
    pub title: String,
    pub outcome: Outcome,
}

/// Each text says what was seen. Those of `Failed` and `Unknown` also name the remedy.
#[derive(Debug)]
pub enum Outcome {
    Passed(String),
    Failed(String),
    Unknown(String),
    /// The situation cannot arise in this cluster.
    Skipped(String),
}

/// Why a situation was not passed. Texts are answers or log lines of the adapter.
#[derive(Debug)]
pub(super) enum CheckError {
    Mistake(Mistake, String),
    Ended(String),
    BrokeProtocol(String),
    StaysDisconnected(String),
    NoStart(String),
    NotServed { request: String, answer: String },
    NoRecovery { node: String, answer: String },
    NoSuccessor(String),
    Impossible(String),
    NoTraffic,
    Missed,
    Opaque,
    Hosts(ClusterError),
}

/// A wrong handling of one request.
#[derive(Clone, Copy, Debug)]
pub(super) enum Mistake {
    Repeated(usize),
    Resent,
    Denied,
    DeniedInFailover,
    HiddenOutage,
    Invented,
    Untrue,
}

impl CheckError {
    pub(super) fn outcome(&self) -> Outcome {
        match self {
            Self::Mistake(..) | Self::Ended(_) | Self::BrokeProtocol(_) | Self::StaysDisconnected(_) => {
                Outcome::Failed(self.to_string())
            }
            Self::NoSuccessor(_) | Self::Impossible(_) => Outcome::Skipped(self.to_string()),
            Self::NoStart(_)
            | Self::NoRecovery { .. }
            | Self::NotServed { .. }
            | Self::NoTraffic
            | Self::Missed
            | Self::Opaque
            | Self::Hosts(_) => Outcome::Unknown(self.to_string()),
        }
    }

    /// Whether further situations can be checked.
    pub(super) fn is_local(&self) -> bool {
        matches!(self, Self::Mistake(..) | Self::Missed | Self::Opaque)
    }
}

impl fmt::Display for CheckError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const NO_RETRIES: &str = "switch off the retries of the adapter and its client library";
        match self {
            Self::Mistake(Mistake::Repeated(times), answer) => {
                write!(f, "the write took effect {times} times, and got {answer}; {NO_RETRIES}")
            }
            Self::Mistake(Mistake::Resent, answer) => {
                write!(f, "the write was sent again after it had taken effect, and got {answer}; {NO_RETRIES}")
            }
            Self::Mistake(Mistake::Denied, answer) => write!(
                f,
                "the write took effect, but got {answer}, which means that it had none; answer with code 13 once a \
                 write may have been sent"
            ),
            Self::Mistake(Mistake::DeniedInFailover, answer) => write!(
                f,
                "the write took effect, but got {answer}, which means that it had none; answer with code 13 after a \
                 redirect or a lost leadership, and do not send the write again. If the store promises that this error \
                 has no effect, the bug is the store's"
            ),
            Self::Mistake(Mistake::HiddenOutage, answer) => write!(
                f,
                "the request got {answer} without an answer of the server, so a run would count an outage as served; \
                 answer with code 11 if the request can have no effect, and otherwise with code 13"
            ),
            Self::Mistake(Mistake::Invented, answer) => write!(
                f,
                "the write had no effect, but got {answer}; wait for the server's confirmation, and answer with code 13 \
                 without it"
            ),
            Self::Mistake(Mistake::Untrue, answer) => write!(
                f,
                "the request got {answer}, which is untrue of the stored data; answer with code 13 if the server has \
                 not answered"
            ),
            Self::Ended(how) => write!(f, "the adapter ended: {how}; catch the error, and answer with code 13"),
            Self::BrokeProtocol(how) => write!(f, "{how}; print one answer for each request, and nothing else"),
            Self::StaysDisconnected(answer) => write!(
                f,
                "writes still get {answer}, although a new process of the adapter serves them; replace a connection \
                 after an error"
            ),
            Self::NoStart(why) => write!(
                f,
                "a further process of the adapter did not start: {why}; it must run beside the first one, and use TCP \
                 over IPv4"
            ),
            Self::NotServed { request, answer } => write!(
                f,
                "without a fault, {request} got {answer}; see the logs, or raise --deadline if the store is slow"
            ),
            Self::NoRecovery { node, answer } => write!(
                f,
                "after the faults, writes to {node} still get {answer}; see the logs, or raise --deadline if the store \
                 recovers slowly"
            ),
            Self::NoSuccessor(leader) => write!(
                f,
                "the other nodes took no write without {leader}; if the store fails over by itself, raise --deadline"
            ),
            Self::Impossible(why) => f.write_str(why),
            Self::NoTraffic => f.write_str(
                "the adapter answered without sending anything over TCP, so no fault can reach it; connect to $IP",
            ),
            Self::Missed => f.write_str(
                "no attempt produced this situation; a read must show the write while the adapter still waits for the \
                 server, so raise the adapter's timeout, or make its reads consistent",
            ),
            Self::Opaque => write!(
                f,
                "the write got ok without the server's answer, and neither data nor traffic show whether it was sent \
                 again; {NO_RETRIES}"
            ),
            Self::Hosts(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for CheckError {}

impl From<ClusterError> for CheckError {
    fn from(error: ClusterError) -> CheckError {
        CheckError::Hosts(error)
    }
}
