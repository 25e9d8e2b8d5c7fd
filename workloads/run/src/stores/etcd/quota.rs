//! Reads the size and the quota of a running store with etcd's API.
//!
//! At its quota, etcd raises the alarm NOSPACE, and refuses the writes of all its clients until an operator has compacted and
//! defragmented it. Removing the load's keys frees nothing, since their old versions stay.

use super::member::Member;
use crate::stores::room::{Gauge, Guard, Reading, Terms};
use async_trait::async_trait;
use cluster::task::WaitFor;
use etcd::driver::Client;
use futures_util::future::join_all;
use load::metric;
use std::sync::mpsc;
use std::time::Duration;
use std::{io, thread};

const DEADLINE: Duration = Duration::from_secs(3);
const ALARM: &str =
    "has raised the alarm NOSPACE; compact and defragment the store, and run `etcdctl alarm disarm`";

/// Waits for the first readings, and keeps the budget up to date until it is dropped. `given` is the value of `--quota`. The
/// room is divided among `parts` processes.
pub(crate) fn guard(members: Vec<Member>, given: Option<u64>, parts: usize) -> io::Result<Guard> {
    let terms = Terms {
        given,
        parts,
        // Such a store always has a quota, and one write beyond it stops all clients.
        blind_bytes: 0,
        pause_max: Duration::ZERO,
        remedy: "compact and defragment the store, raise its quota",
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (first_tx, first) = mpsc::channel();
    let follow = async move {
        let probes = members.iter().map(|member| (member.url.clone(), Probe::new(member)));
        let (guard, follower) = Guard::start(Box::new(Probes(probes.collect())), terms).await;
        if first_tx.send(guard).is_ok() {
            follower.run().await;
        }
    };
    thread::Builder::new().name("quota".into()).spawn(move || runtime.wait_for(follow))?;
    first.recv().map_err(io::Error::other)
}

/// By the URL of each member.
struct Probes(Vec<(String, Probe)>);

#[async_trait]
impl Gauge for Probes {
    async fn read(&mut self) -> Vec<(String, Reading)> {
        join_all(self.0.iter_mut().map(Probe::read_named)).await
    }
}

struct Probe {
    client: Client,
    quota: Option<u64>,
    /// The number of further readings that may ask the metrics for the quota.
    tries: u32,
}

impl Probe {
    fn new(member: &Member) -> Probe {
        Probe { client: member.client(DEADLINE), quota: None, tries: 3 }
    }

    async fn read_named((url, probe): &mut (String, Probe)) -> (String, Reading) {
        (url.clone(), probe.read().await)
    }

    /// The status has the quota only since etcd 3.6, and a store with users may tell it only to root. The metrics fill the gaps.
    async fn read(&mut self) -> Reading {
        let positive = |bytes: i64| u64::try_from(bytes).ok().filter(|bytes| *bytes > 0);
        let mut reading = Reading::default();
        let status = self.client.status().await;
        if let Ok(status) = &status {
            reading.has_answered = true;
            reading.size = positive(status.db_size);
            reading.alarm = status.errors.iter().any(|error| error.contains("NOSPACE")).then_some(ALARM);
            self.quota = positive(status.db_size_quota).or(self.quota);
        }
        let is_denied = status.is_err_and(|error| error.denial().is_some());
        reading.has_answered |= is_denied;
        if is_denied || reading.has_answered && self.quota.is_none() && self.tries > 0 {
            self.tries = self.tries.saturating_sub(1);
            let page = self.client.metrics().await.unwrap_or_default();
            let bytes = |name| metric(&page, name).and_then(|bytes| positive(bytes as i64));
            reading.size = reading.size.or(bytes("etcd_mvcc_db_total_size_in_bytes"));
            self.quota = self.quota.or(bytes("etcd_server_quota_backend_bytes"));
        }
        Reading { quota: self.quota, ..reading }
    }
}
