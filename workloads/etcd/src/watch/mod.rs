//! `watch`: writes, and watches of many ranges on all members, from old, current and future revisions.
//!
//! A watch is an operation that returns all its responses, until its time is over, its stream breaks, or the server
//! ends it. Later, another watch, possibly on another member, continues right after the last event of the first one.
//! Some watches are long enough to cover a fault and the recovery from it. Writes are puts and deletes of one key, or
//! of several at the same revision. The history is compacted every few seconds. At the end, each member is watched from
//! the oldest available revision until it has sent all events.
//!
//! The number of simultaneous watches and the frequency of compactions do not depend on the rate. Otherwise, at
//! thousands of writes per second, watches would occupy all processes, and there would be no history left to read.

mod follow;
mod generator;

pub(crate) use generator::WatchGenerator;
use parking_lot::Mutex;

use super::{Completion, Definition, Invocation, Phase, Space, WatchPace, Workload, operations, request};
use crate::driver::{Client, DriverError, WatchStream, revision};
use crate::read_completion;
use ::generator::{Purpose, rng};
use checker::watch::{Change, WatchRequest};
use follow::Until;
use generator::Known;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response as Answer;
use proto::etcdserverpb::watch_create_request::FilterType;
use proto::etcdserverpb::{CompactionRequest, WatchCreateRequest};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

pub(crate) const DEFINITION: Definition = Definition {
    name: "watch",
    about: "watches of ranges on all members from old, new and future revisions; ordered, unique, atomic, reliable, \
            resumable, bookmarkable",
    judged_as: "watch",
    by_default: true,
    phase: Phase::Streams,
    lasts: true,
    processes_min: 1,
    online: None,
    operations: |setup| {
        let watch =
            Watch { others_compact: !setup.own_store, ..Watch::new(setup.space, setup.base, setup.pace) };
        operations(if setup.may_compact { watch } else { watch.without_compaction() }, setup.seed)
    },
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Watch {
    space: Space,
    known: Arc<Mutex<Known>>,
    pace: WatchPace,
    compacts: bool,
    others_compact: bool,
    /// Set when watches must end.
    ending: Arc<watch::Sender<bool>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchOp {
    /// Writes several keys at one revision.
    Write(Vec<Change>),
    /// Watches for a limited time.
    Watch {
        /// The range and the start revision.
        asked: WatchRequest,
        window: Duration,
        /// Whether to request progress notifications.
        progress: bool,
    },
    /// Watches the whole available history, until all events that existed at the start have arrived.
    Final(WatchRequest),
    /// Compacts the history up to a revision.
    Compact(i64),
}

impl Watch {
    /// Creates the workload with its keys in `space`, on a store at revision `base`.
    pub fn new(space: Space, base: i64, pace: WatchPace) -> Watch {
        let known = Known::at(base);
        let ending = Arc::new(watch::Sender::new(false));
        Watch {
            space,
            known: Arc::new(Mutex::new(known)),
            pace,
            compacts: true,
            others_compact: false,
            ending,
        }
    }

    /// Disables compactions, for a store with other users.
    #[must_use]
    pub fn without_compaction(self) -> Watch {
        Watch { compacts: false, ..self }
    }
}

fn everything() -> WatchRequest {
    WatchRequest { key: "w".into(), end: "x".into(), ..WatchRequest::default() }
}

impl Workload for Watch {
    type Op = WatchOp;
    type Generator = WatchGenerator;

    fn generator(&self, seed: u64) -> WatchGenerator {
        let mut generator =
            WatchGenerator::new(rng(seed, Purpose::Watch), Arc::clone(&self.known), self.pace);
        generator.others_compact = self.others_compact;
        if self.compacts { generator } else { generator.without_compaction() }
    }

    fn wind_down(&self) {
        self.ending.send_replace(true);
    }

    fn invocation(&self, op: &WatchOp) -> Invocation {
        let (f, value) = match op {
            WatchOp::Write(acts) => ("write", json!(acts)),
            WatchOp::Watch { asked, .. } | WatchOp::Final(asked) => ("watch", json!(asked)),
            WatchOp::Compact(revision) => ("compact", json!(revision)),
        };
        Invocation { f, key: None, value }
    }

    async fn execute(&self, op: &WatchOp, client: &mut Client) -> Completion {
        match op {
            WatchOp::Write(acts) => self.write(acts, client).await,
            WatchOp::Compact(revision) => {
                {
                    let mut known = self.known.lock();
                    known.compacted = known.compacted.max(*revision);
                }
                let request = CompactionRequest { revision: *revision, physical: revision % 2 == 0 };
                match client.compact(request).await {
                    Ok(_) => Completion::Ok(Value::Null, None),
                    Err(error) => error.of_write(),
                }
            }
            WatchOp::Watch { asked, window, progress } => {
                let seen = self.watch(asked, Until::Time(*window), *progress, client).await;
                self.known.lock().count(*window, false);
                if let Ok(seen) = &seen {
                    self.ended(asked, seen);
                }
                read_completion(seen.map(|seen| json!(seen)))
            }
            WatchOp::Final(asked) => read_completion(self.last(asked, client).await.map(|seen| json!(seen))),
        }
    }
}

impl Watch {
    async fn write(&self, acts: &[Change], client: &mut Client) -> Completion {
        let txn = request::txn(Vec::new(), acts.iter().map(|act| self.request(act)));
        // A single write uses a plain request or a transaction, with equal probability. Several writes use a
        // transaction.
        let answer = match acts {
            [Change::Put { key, value }] => client
                .put(request::put(&self.space.key(key), value))
                .await
                .and_then(|answer| Ok((vec![true], revision(answer.header.as_ref())?))),
            [Change::Delete { key }] => client
                .delete_range(request::delete(&self.space.key(key)))
                .await
                .and_then(|answer| Ok((vec![answer.deleted > 0], revision(answer.header.as_ref())?))),
            _ => client.txn(txn).await.and_then(|answer| {
                let changed = answer.responses.iter().map(|response| match &response.response {
                    Some(Answer::ResponseDeleteRange(deleted)) => deleted.deleted > 0,
                    _ => true,
                });
                Ok((changed.collect(), revision(answer.header.as_ref())?))
            }),
        };
        match answer {
            Ok((changed, rev)) => {
                let mut known = self.known.lock();
                known.newest = known.newest.max(rev);
                let deletes =
                    |(act, changed): (&Change, &bool)| *changed && matches!(act, Change::Delete { .. });
                if acts.iter().zip(&changed).any(deletes) {
                    known.deleted = known.deleted.max(rev);
                }
                Completion::Ok(json!(changed), Some(rev))
            }
            Err(error) => error.of_write(),
        }
    }

    fn request(&self, act: &Change) -> Request {
        match act {
            Change::Put { key, value } => Request::RequestPut(request::put(&self.space.key(key), value)),
            Change::Delete { key } => Request::RequestDeleteRange(request::delete(&self.space.key(key))),
        }
    }
}

/// Watches only the deletions of keys with a prefix, for other workloads.
pub(super) async fn deletions(
    client: &mut Client,
    prefix: &str,
    end: String,
    from: i64,
) -> Result<WatchStream, DriverError> {
    let create = WatchCreateRequest {
        key: prefix.to_owned().into(),
        range_end: end.into(),
        start_revision: from,
        filters: vec![FilterType::Noput.into()],
        ..WatchCreateRequest::default()
    };
    client.watch(create).await
}
