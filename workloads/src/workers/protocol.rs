//! The messages between coordinator and worker.
//!
//! Each side first sends its [`greeting`], the coordinator before the worker. Every further line is a message in JSON, or
//! empty: a heartbeat. A worker carries out one order at a time, and ends each with a report that [`Report::is_last`].

use checker::history::event::Header;
use load::{Interval, Load, Part, PartResults, Workload};
use run::failure::Failure;
use serde::{Deserialize, Serialize};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

/// Version of the messages.
const VERSION: u32 = 1;
/// Start of a greeting. A login shell may print other lines before it.
pub(super) const GREETING_START: &str = "assay-worker ";
/// Interval of the heartbeats.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(1);
/// Each side gives the other one up after this time without a line.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Both sides must send the same one: another version of the program may draw other operations from a seed.
pub(super) fn greeting() -> String {
    format!("{GREETING_START}protocol {VERSION}, assay {}", env!("CARGO_PKG_VERSION"))
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Order {
    /// Ends the current load or command early, and all later ones. It does not wait for its turn, and gets no report.
    Stop,
    /// Asks for [`Report::Clock`].
    Clock,
    /// Reaches the store, and writes the part's initial keys.
    Assign(Box<Assignment>),
    /// Begins the history and prepares the generator. The next order must be [`Order::Start`].
    Arm,
    /// Generates the load from this time on the worker's clock. An open-ended load goes on until [`Order::End`].
    Start {
        at_ns: u64,
        #[serde(default)]
        is_open_ended: bool,
    },
    /// Ends the current load at this time of its schedule. It does not wait for its turn, and gets no report.
    End {
        after: Duration,
    },
    /// Reads the checked keys, and ends the history.
    ReadFinal,
    RemoveKeys {
        store: StoreAccess,
        prefix: String,
    },
    /// Runs `assay SUBCOMMAND --out OUT WORDS`, where `out` is relative to the worker's folder.
    Run {
        subcommand: String,
        out: PathBuf,
        words: Vec<String>,
    },
    /// Appends these bytes, in Base64, to a file of the worker's folder.
    Put {
        path: PathBuf,
        data: String,
    },
    /// Sends these files and folders of the worker's folder, as far as they exist.
    Fetch(Vec<PathBuf>),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Report {
    Done,
    Failed(Failure),
    /// The worker's clock: monotonic time since its start.
    Clock {
        now_ns: u64,
    },
    Interval(Box<Interval>),
    /// The load has ended. It began `late_ns` after its time.
    Generated {
        results: Box<PartResults>,
        late_ns: u64,
    },
    /// A line of the command's standard error.
    Line(String),
    /// The command has ended; without a status if a signal ended it.
    Exited {
        status: Option<i32>,
    },
    /// The next piece of a file, in base64.
    Piece {
        path: PathBuf,
        data: String,
    },
}

impl Report {
    pub(super) fn is_last(&self) -> bool {
        match self {
            Report::Done
            | Report::Failed(_)
            | Report::Clock { .. }
            | Report::Generated { .. }
            | Report::Exited { .. } => true,
            Report::Interval(_) | Report::Line(_) | Report::Piece { .. } => false,
        }
    }

    /// Sends it to the coordinator. If that fails, the worker's input ends or falls silent too, which ends the worker.
    pub(super) fn send(&self) {
        let line = serde_json::to_string(self).or_else(|error| {
            serde_json::to_string(&Report::Failed(Failure::Unknown(format!(
                "a report cannot be sent: {error}"
            ))))
        });
        send_line(&line.unwrap_or_default());
    }
}

pub(super) fn send_line(line: &str) {
    let _ = io::stdout().lock().write_all(format!("{line}\n").as_bytes());
}

/// One worker's part of a load. The fields without a comment are those of [`load::Plan`], for the whole load.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Assignment {
    pub(super) part: Part,
    pub(super) store: StoreAccess,
    /// First line of the history, if the part has checked keys.
    pub(super) header: Option<Header>,
    pub(super) workload: Workload,
    pub(super) load: Load,
    pub(super) warmup: Duration,
    pub(super) duration: Duration,
    pub(super) deadline: Duration,
    pub(super) interval: Duration,
    pub(super) connections: usize,
    pub(super) threads: usize,
    pub(super) in_flight_max: usize,
    pub(super) seed: u64,
}

/// How to reach a store with etcd's API. Each worker resolves the names and logs in itself.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct StoreAccess {
    pub(crate) urls: Vec<String>,
    /// Whether only the leader gets requests.
    pub(crate) leader_only: bool,
    /// The trusted certificates, in PEM.
    pub(crate) ca: Option<String>,
    /// The client's certificate and its key, in PEM.
    pub(crate) identity: Option<(String, String)>,
    pub(crate) accept_any_certificate: bool,
    /// Whether the store was already running, so that the load must not fill it.
    pub(crate) is_guest: bool,
    /// The value of `--quota`.
    pub(crate) quota: Option<u64>,
    /// Name and password.
    pub(crate) user: Option<(String, String)>,
}

impl std::fmt::Debug for StoreAccess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("urls", &self.urls).finish_non_exhaustive()
    }
}
