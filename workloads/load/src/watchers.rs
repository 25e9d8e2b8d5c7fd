//! Watches during a load: measures how long it takes until all watchers have received a write.
//!
//! Each written value contains the write's due time and send time ([`Stamp`]), so the latency can be computed from any
//! event, for any number of watchers. The latency starts when the put is due. etcd's `benchmark watch-latency` starts
//! at the put's response instead, so its fastest events seem to take no time.

use super::clock;
use super::endpoint::Endpoint;
use super::http2::Failure;
use super::interval::Tally;
use super::mix::Workload;
use super::stamp::Stamp;
use parking_lot::Mutex;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_stream::StreamExt;

const CREATE_LIMIT: Duration = Duration::from_secs(30);
/// After the load, outstanding events count as failed once none has arrived for this time.
pub(super) const LAST_EVENTS_LIMIT: Duration = Duration::from_secs(5);
/// Polling interval during that wait.
const LOOK: Duration = Duration::from_millis(5);

/// The watches during a load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Watching {
    /// Number of streams, spread over the servers.
    pub streams: usize,
    /// Number of watches per stream.
    pub per_stream: usize,
    /// Whether each watch covers all keys of the load. Otherwise each watches one key, chosen round-robin.
    pub whole: bool,
    /// Whether events include the previous value.
    pub prev_kv: bool,
}

impl Watching {
    /// Minimum size of a value, in bytes, so that it can carry a stamp.
    pub const VALUE_BYTES_MIN: usize = Stamp::BYTES;
    /// Maximum number of streams, and of watches per stream.
    const MAX: usize = 100_000;

    /// Whether there are no watches.
    pub fn is_none(&self) -> bool {
        self.streams == 0 || self.per_stream == 0
    }

    /// The number of watches that cover a key. `keys` is the number of keys before any insert.
    pub(super) fn of_key(&self, key: u64, keys: u64) -> u64 {
        let all = (self.streams * self.per_stream) as u64;
        let keys = keys.max(1);
        if self.whole {
            all
        } else if key < keys {
            all / keys + u64::from(key < all % keys)
        } else {
            0
        }
    }
}

impl fmt::Display for Watching {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Watching { streams, per_stream, whole, prev_kv } = self;
        write!(f, "{streams}x{per_stream}")?;
        f.write_str(if *whole { ":all" } else { "" })?;
        f.write_str(if *prev_kv { ":prev" } else { "" })
    }
}

impl FromStr for Watching {
    type Err = String;

    /// Parses `10x100`, `10x10:all` or `10x10:all:prev`.
    fn from_str(text: &str) -> Result<Watching, String> {
        let wrong = || {
            format!(
                "`{text}` names no watches: write STREAMSxWATCHES such as 10x100, and :all behind it where each \
                 watches all keys"
            )
        };
        let mut parts = text.split(':');
        let (streams, per_stream) = parts.next().and_then(|part| part.split_once('x')).ok_or_else(wrong)?;
        let number = |text: &str| text.parse().ok().filter(|n| *n <= Watching::MAX).ok_or_else(wrong);
        let (streams, per_stream) = (number(streams)?, number(per_stream)?);
        let mut watching = Watching { streams, per_stream, whole: false, prev_kv: false };
        for part in parts {
            match part {
                "all" => watching.whole = true,
                "prev" => watching.prev_kv = true,
                _ => return Err(wrong()),
            }
        }
        Ok(watching)
    }
}

#[derive(Debug, Default)]
struct WatchResults {
    /// Results since the last call of [`Watchers::take`].
    tally: Mutex<Tally>,
    /// Number of events caused by the load.
    events: AtomicU64,
    /// The error that ended a stream.
    error: Mutex<Option<String>>,
}

/// Running watches. They end when dropped.
#[derive(Debug)]
pub(super) struct Watchers {
    seen: Arc<WatchResults>,
    end: watch::Sender<bool>,
    thread: Option<JoinHandle<()>>,
}

impl Watchers {
    /// Creates the watches, and returns after the servers have confirmed all of them.
    ///
    /// # Errors
    /// Why a watch could not be created.
    pub(super) fn start(
        endpoints: &[Endpoint],
        workload: &Workload,
        watching: Watching,
    ) -> Result<Watchers, String> {
        let (end, ends) = watch::channel(false);
        let seen = Arc::new(WatchResults::default());
        let (tell, created) = std::sync::mpsc::channel();
        let requests: Vec<Vec<WatchRequest>> =
            (0..watching.streams).map(|stream| creates(workload, watching, stream)).collect();
        let endpoints: Vec<Endpoint> = endpoints.iter().cycle().take(watching.streams).cloned().collect();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| format!("no runtime for watches: {error}"))?;
        let shared = Arc::clone(&seen);
        let thread = thread::Builder::new().name("watchers".into()).spawn(move || {
            runtime.block_on(run(endpoints, requests, shared, tell, ends));
        });
        let thread = thread.map_err(|error| format!("no thread for watches: {error}"))?;
        let watchers = Watchers { seen, end, thread: Some(thread) };
        let until = Instant::now() + CREATE_LIMIT;
        for _ in 0..watching.streams {
            let Ok(outcome) = created.recv_timeout(until.saturating_duration_since(Instant::now())) else {
                let text = watchers.error().unwrap_or_else(|| "the server does not confirm them".into());
                return Err(format!("watches were not created in {} s: {text}", CREATE_LIMIT.as_secs()));
            };
            outcome?;
        }
        Ok(watchers)
    }

    pub(super) fn take(&self) -> Tally {
        std::mem::take(&mut self.seen.tally.lock())
    }

    /// Waits until `due` events have arrived in all, or until no more arrive. Returns the results since [`Watchers::take`]. A
    /// missing event has failed, and its time is at least that of this wait.
    pub(super) fn take_last(&self, due: u64) -> Tally {
        let begun = Instant::now();
        let (mut seen, mut since) = (self.count(), begun);
        while seen < due && since.elapsed() < LAST_EVENTS_LIMIT {
            thread::sleep(LOOK);
            let now = self.count();
            if now != seen {
                (seen, since) = (now, Instant::now());
            }
        }
        let missing = due.saturating_sub(self.count());
        let mut tally = self.take();
        if missing > 0 {
            let waited_ns = u64::try_from(begun.elapsed().as_nanos()).unwrap_or(u64::MAX);
            tally.errors.insert(Failure::Deadline, missing);
            tally.response.saturating_record_n(waited_ns, missing);
            tally.service.saturating_record_n(waited_ns, missing);
        }
        tally
    }

    /// Number of events of the load since the watches were created.
    fn count(&self) -> u64 {
        self.seen.events.load(Ordering::Relaxed)
    }

    /// The error that ended a stream early, if any.
    pub(super) fn error(&self) -> Option<String> {
        self.seen.error.lock().clone()
    }
}

impl Drop for Watchers {
    fn drop(&mut self) {
        self.end.send_replace(true);
        if let Some(thread) = self.thread.take() {
            // The thread cannot panic. If it did, the results would still be valid.
            let _ = thread.join();
        }
    }
}

fn creates(workload: &Workload, watching: Watching, stream: usize) -> Vec<WatchRequest> {
    let one = |number: usize| {
        let mut key = workload.prefix.as_bytes().to_vec();
        let mut range_end = workload.prefix_end();
        if !watching.whole {
            key.clear();
            range_end.clear();
            workload.write_key(number as u64 % workload.key_count.max(1), &mut key);
        } else if key.is_empty() {
            key.push(0);
        }
        let create = WatchCreateRequest {
            key: key.into(),
            range_end: range_end.into(),
            prev_kv: watching.prev_kv,
            ..WatchCreateRequest::default()
        };
        WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }
    };
    (0..watching.per_stream).map(|at| one(stream * watching.per_stream + at)).collect()
}

async fn run(
    endpoints: Vec<Endpoint>,
    requests: Vec<Vec<WatchRequest>>,
    seen: Arc<WatchResults>,
    tell: std::sync::mpsc::Sender<Result<(), String>>,
    ends: watch::Receiver<bool>,
) {
    let mut streams = JoinSet::new();
    for (endpoint, requests) in endpoints.into_iter().zip(requests) {
        let seen = Arc::clone(&seen);
        let tell = tell.clone();
        let mut ends = ends.clone();
        streams.spawn(async move {
            let stream = follow(endpoint, requests, &seen, &tell);
            let ended = tokio::select! {
                ended = stream => ended,
                _ = ends.wait_for(|end| *end) => return,
            };
            if let Err(error) = ended {
                let _ = tell.send(Err(error.clone()));
                seen.error.lock().get_or_insert(error);
            }
        });
    }
    while streams.join_next().await.is_some() {}
}

/// Receives the events of one stream until it ends, which is always an error.
async fn follow(
    endpoint: Endpoint,
    requests: Vec<WatchRequest>,
    seen: &WatchResults,
    tell: &std::sync::mpsc::Sender<Result<(), String>>,
) -> Result<(), String> {
    let url = &endpoint.url;
    let fault = |what: &str, error: &dyn fmt::Display| format!("{url}: {what}: {error}");
    let channel = endpoint.channel()?;
    let wanted = requests.len();
    // The request stream must stay open as long as the watches are needed.
    let requests = tokio_stream::iter(requests).chain(tokio_stream::pending());
    let mut client = WatchClient::new(channel).max_decoding_message_size(usize::MAX);
    let mut request = tonic::Request::new(requests);
    endpoint.authorize(request.metadata_mut())?;
    let answers = client.watch(request).await.map_err(|error| fault("no watch", &error))?;
    let mut answers = answers.into_inner();
    let mut created = 0;
    let ended = |why: &str| {
        format!(
            "{url}: a watch ended ({why}); a bench opens it only once, so use faults that keep its connection, such as `pause`"
        )
    };
    loop {
        let message = answers.message().await.map_err(|status| ended(status.message()))?;
        let Some(message) = message else { return Err(ended("the server closed it")) };
        if message.canceled {
            return Err(fault("a watch was cancelled", &message.cancel_reason));
        }
        if message.created {
            created += 1;
            if created == wanted {
                let _ = tell.send(Ok(()));
            }
        }
        count_events(&message, seen);
    }
}

fn count_events(message: &WatchResponse, seen: &WatchResults) {
    if message.events.is_empty() {
        return;
    }
    let (now_ns, mut stamped) = (clock::now_ns(), 0);
    let mut tally = seen.tally.lock();
    for stamp in message.events.iter().filter_map(stamp) {
        tally.ok += 1;
        tally.response.saturating_record(now_ns.saturating_sub(stamp.due_ns));
        tally.service.saturating_record(now_ns.saturating_sub(stamp.sent_ns));
        stamped += 1;
    }
    drop(tally);
    seen.events.fetch_add(stamped, Ordering::Relaxed);
}

fn stamp(event: &Event) -> Option<Stamp> {
    let put = event.r#type == i32::from(EventType::Put);
    event.kv.as_ref().filter(|_| put).and_then(|kv| Stamp::read(&kv.value))
}
