//! Service instances that announce themselves, and resolvers that follow them.
//!
//! An instance attaches its address to a lease and renews the lease while it lives. A resolver lists the addresses,
//! then watches them from the list's revision on, so that it misses no change. It returns them only while it is in
//! contact with the cluster: at regular intervals it reads the store's revision with a linearizable read and asks its
//! watch for its progress. Everything that the watch had delivered by then was current when the revision was read. Once
//! that was longer ago than allowed, the resolver returns no instances.
//!
//! A returned instance was therefore alive no longer ago than the sum of its TTL, the time to elect a leader (a new
//! leader restarts every lease with its whole TTL), and the time that a resolver may be out of contact.

use server::proto::etcdserverpb::kv_client::KvClient;
use server::proto::etcdserverpb::lease_client::LeaseClient;
use server::proto::etcdserverpb::watch_client::WatchClient;
use server::proto::etcdserverpb::watch_request::RequestUnion;
use server::proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, PutRequest, RangeRequest,
    WatchCreateRequest, WatchProgressRequest, WatchRequest,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

/// Pause before trying the next endpoint.
const PAUSE: Duration = Duration::from_millis(100);
/// Timeout of one call; after it, the next endpoint is tried.
const CALL: Duration = Duration::from_secs(2);

/// Endpoints, tried in turn.
struct Endpoints {
    urls: Vec<String>,
    next: usize,
}

impl Endpoints {
    async fn connect(&mut self) -> Result<Channel, Status> {
        let url = self.urls[self.next % self.urls.len()].clone();
        self.next += 1;
        let endpoint = Endpoint::from_shared(url).map_err(|error| Status::internal(error.to_string()))?;
        let connecting = endpoint.connect_timeout(CALL).connect().await;
        connecting.map_err(|error| Status::unavailable(error.to_string()))
    }
}

/// Applies the [`CALL`] timeout to a call.
async fn soon<T>(call: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
    timeout(CALL, call).await.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time")))
}

/// An instance, announced for as long as this value lives.
pub(crate) struct Announcement {
    endpoints: Vec<String>,
    lease: Arc<Mutex<Option<i64>>>,
    task: JoinHandle<()>,
}

impl Announcement {
    /// Announces `address` under `key`. The announcement disappears `ttl_s` seconds after the last renewal.
    pub(crate) fn start(endpoints: Vec<String>, key: String, address: String, ttl_s: i64) -> Announcement {
        let lease = Arc::new(Mutex::new(None));
        let known = Arc::clone(&lease);
        let urls = endpoints.clone();
        let task = tokio::spawn(async move {
            let mut endpoints = Endpoints { urls, next: 0 };
            loop {
                // After an error or a lost lease, announce again through the next endpoint.
                let _ = announce(&mut endpoints, &key, &address, ttl_s, &known).await;
                tokio::time::sleep(PAUSE).await;
            }
        });
        Announcement { endpoints, lease, task }
    }

    /// Shuts down cleanly: revokes the lease, so that resolvers see the change at once.
    pub(crate) async fn withdraw(mut self) {
        self.task.abort();
        let id = self.lease.lock().expect("no panic").take();
        let mut endpoints = Endpoints { urls: std::mem::take(&mut self.endpoints), next: 0 };
        if let (Some(id), Ok(channel)) = (id, endpoints.connect().await) {
            // If this fails, the lease expires by itself.
            let _ = soon(LeaseClient::new(channel).lease_revoke(LeaseRevokeRequest { id })).await;
        }
    }
}

/// Simulates a crash: the lease is not revoked and expires by itself.
impl Drop for Announcement {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Announces the instance and renews its lease until an error occurs.
async fn announce(
    endpoints: &mut Endpoints,
    key: &str,
    address: &str,
    ttl_s: i64,
    known: &Mutex<Option<i64>>,
) -> Result<(), Status> {
    let channel = endpoints.connect().await?;
    let mut leases = LeaseClient::new(channel.clone());
    let old = *known.lock().expect("no panic");
    // The previous lease may still be alive; then the announcement is still valid and only needs renewal.
    let mut lease = match old {
        Some(id) if renew(&mut leases, id).await? => id,
        _ => 0,
    };
    loop {
        if lease == 0 {
            let granted = soon(leases.lease_grant(LeaseGrantRequest { id: 0, ttl: ttl_s })).await?;
            lease = granted.into_inner().id;
            *known.lock().expect("no panic") = Some(lease);
            let (key, value) = (key.to_string().into(), address.to_string().into());
            let put = PutRequest { key, value, lease, ..PutRequest::default() };
            soon(KvClient::new(channel.clone()).put(put)).await?;
        }
        tokio::time::sleep(Duration::from_secs(ttl_s.unsigned_abs()) / 4).await;
        if !renew(&mut leases, lease).await? {
            lease = 0;
        }
    }
}

/// Renews the lease. Returns false if it no longer exists.
async fn renew(leases: &mut LeaseClient<Channel>, id: i64) -> Result<bool, Status> {
    let request = tokio_stream::iter([LeaseKeepAliveRequest { id }]);
    let mut answers = soon(leases.lease_keep_alive(request)).await?.into_inner();
    Ok(soon(answers.message()).await?.is_some_and(|answer| answer.ttl > 0))
}

/// Follows the instances under a prefix as they come and go.
pub(crate) struct Resolver {
    view: Arc<Mutex<View>>,
    touch_max: Duration,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct View {
    instances: BTreeMap<String, String>,
    /// Time at which `instances` was last known to be current.
    fresh: Option<Instant>,
}

impl Resolver {
    /// Follows the instances under `prefix`. Returns none once it has been out of contact for `touch_max`.
    pub(crate) fn start(endpoints: Vec<String>, prefix: String, touch_max: Duration) -> Resolver {
        let view = Arc::new(Mutex::new(View::default()));
        let shared = Arc::clone(&view);
        let task = tokio::spawn(async move {
            let mut endpoints = Endpoints { urls: endpoints, next: 0 };
            loop {
                let _ = follow(&mut endpoints, &prefix, touch_max / 4, &shared).await;
                tokio::time::sleep(PAUSE).await;
            }
        });
        Resolver { view, touch_max, task }
    }

    /// The instances by key; `None` while out of contact.
    pub(crate) fn instances(&self) -> Option<BTreeMap<String, String>> {
        let view = self.view.lock().expect("no panic");
        let fresh = view.fresh.filter(|fresh| fresh.elapsed() <= self.touch_max);
        fresh.map(|_| view.instances.clone())
    }
}

impl Drop for Resolver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// End of the range that holds all keys with this prefix.
fn prefix_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    if let Some(last) = end.last_mut() {
        *last += 1;
    }
    end
}

/// Lists the instances and follows their changes until an error occurs.
async fn follow(
    endpoints: &mut Endpoints,
    prefix: &str,
    pace: Duration,
    view: &Mutex<View>,
) -> Result<(), Status> {
    let channel = endpoints.connect().await?;
    let mut kv = KvClient::new(channel.clone());
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let range = RangeRequest {
        key: prefix.to_string().into(),
        range_end: prefix_end(prefix).into(),
        ..RangeRequest::default()
    };
    let asked = Instant::now();
    let listed = soon(kv.range(range.clone())).await?.into_inner();
    let revision = listed.header.map_or(0, |header| header.revision);
    {
        let mut view = view.lock().expect("no panic");
        view.instances = listed.kvs.iter().map(|kv| (text(&kv.key), text(&kv.value))).collect();
        view.fresh = Some(asked);
    }
    let (requests, receiver) = mpsc::channel(4);
    let send = async |request| {
        let request = WatchRequest { request_union: Some(request) };
        requests.send(request).await.map_err(|_| Status::unavailable("the stream has ended"))
    };
    let create = WatchCreateRequest {
        key: range.key.clone(),
        range_end: range.range_end,
        start_revision: revision + 1,
        ..WatchCreateRequest::default()
    };
    send(RequestUnion::CreateRequest(create)).await?;
    let mut answers =
        soon(WatchClient::new(channel).watch(ReceiverStream::new(receiver))).await?.into_inner();
    // The pending read of the store's revision with its start time, and later the revision that the watch must reach.
    let mut ticks = tokio::time::interval(pace);
    let mut target: Option<(Instant, i64)> = None;
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                let asked = Instant::now();
                let read = RangeRequest { key: range.key.clone(), limit: 1, keys_only: true, ..RangeRequest::default() };
                let read = soon(kv.range(read)).await?.into_inner();
                let revision = read.header.map_or(0, |header| header.revision);
                target = Some((asked, revision));
                send(RequestUnion::ProgressRequest(WatchProgressRequest {})).await?;
            }
            answer = answers.message() => {
                let answer = answer?.ok_or_else(|| Status::unavailable("the stream has ended"))?;
                if answer.canceled {
                    return Err(Status::out_of_range("history is compacted: list again"));
                }
                let mut view = view.lock().expect("no panic");
                for event in &answer.events {
                    let Some(kv) = &event.kv else { continue };
                    if event.r#type == 0 {
                        view.instances.insert(text(&kv.key), text(&kv.value));
                    } else {
                        view.instances.remove(&text(&kv.key));
                    }
                }
                // Only a response without events tells how far the watch has progressed.
                let reached = answer.header.map_or(0, |header| header.revision);
                if let Some((asked, _)) = target.filter(|(_, wanted)| {
                    answer.events.is_empty() && !answer.created && reached >= *wanted
                }) {
                    view.fresh = view.fresh.max(Some(asked));
                    target = None;
                }
            }
        }
    }
}
