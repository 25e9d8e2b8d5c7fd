//! The watch stream of a turn, as a sequence of requests with one response each.

use super::messages::{decode, encode, method};
use crate::driver::{Client, DriverError, WatchStream};
use checker::calls::BEHIND_COMPACTION;
use prost::Message as _;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{WatchRequest, WatchResponse};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Timeout of a response. etcd drops a progress request while a watch lags behind.
const RESPONSE_LIMIT: Duration = Duration::from_secs(1);
/// The id in a response to a progress request.
const ALL_WATCHES: i64 = -1;

#[derive(Default)]
pub(super) struct Stream {
    stream: Option<WatchStream>,
    /// The ids of the watches that the store has created and not ended.
    live: BTreeSet<i64>,
    /// The events that no recorded response has yet, by watch.
    events: BTreeMap<i64, Vec<Value>>,
}

impl Stream {
    /// Returns `None`, and sends nothing, if the request is about no watch. The store would not answer it.
    pub(super) async fn exchange(
        &mut self,
        request: &Value,
        client: &mut Client,
    ) -> Option<Result<Value, DriverError>> {
        let request = WatchRequest::decode(&encode(method("Watch").request, request)[..]).ok()?;
        match (request.request_union?, &mut self.stream) {
            (RequestUnion::CreateRequest(create), Some(stream)) => stream.create(create),
            (RequestUnion::CreateRequest(create), None) => match client.start_operation().watch(create).await
            {
                Ok(stream) => self.stream = Some(stream),
                Err(error) => return Some(Err(error)),
            },
            (RequestUnion::CancelRequest(cancel), Some(stream)) if self.live.contains(&cancel.watch_id) => {
                stream.cancel(cancel.watch_id);
            }
            (RequestUnion::ProgressRequest(_), Some(stream)) if !self.live.is_empty() => {
                stream.ask_progress()
            }
            (RequestUnion::CancelRequest(_) | RequestUnion::ProgressRequest(_), _) => return None,
        }
        let clock = client.clock();
        let response = clock.timeout_at(clock.now() + RESPONSE_LIMIT, self.receive()).await;
        Some(response.unwrap_or(Err(DriverError::Deadline { after_ms: RESPONSE_LIMIT.as_millis() as u64 })))
    }

    /// Collects events until another response arrives.
    async fn receive(&mut self) -> Result<Value, DriverError> {
        let lost = |text: &str| DriverError::Lost { text: text.into() };
        loop {
            let stream = self.stream.as_mut().ok_or_else(|| lost("there is no stream"))?;
            let response = stream.next().await?.ok_or_else(|| lost("the store ended the stream"))?;
            let WatchResponse { watch_id, created, canceled, compact_revision, .. } = response;
            let message = decode(method("Watch").response, &response.encode_to_vec());
            let mut message = message.ok_or_else(|| lost("a response cannot be decoded"))?;
            if compact_revision != 0 {
                return Err(DriverError::Revision { text: BEHIND_COMPACTION.into() });
            } else if let Value::Array(events) = message["events"].take() {
                self.events.entry(watch_id).or_default().extend(events);
                continue;
            } else if canceled {
                self.live.remove(&watch_id);
                self.events.remove(&watch_id);
            } else if created {
                self.live.insert(watch_id);
            } else if watch_id == ALL_WATCHES {
                message["delivered"] = self.take_events(response.header.map_or(0, |header| header.revision));
            }
            message.as_object_mut().map(|fields| fields.remove("events"));
            return Ok(message);
        }
    }

    /// Takes the events up to a revision. Later ones may have arrived for some of the watches only.
    fn take_events(&mut self, revision: i64) -> Value {
        let of_watch = |(id, events): (&i64, &mut Vec<Value>)| {
            let is_due =
                |event: &mut Value| event["kv"]["mod_revision"].as_i64().is_none_or(|at| at <= revision);
            let due: Vec<Value> = events.extract_if(.., is_due).collect();
            (!due.is_empty()).then(|| json!({ "watch_id": id, "events": due }))
        };
        self.events.iter_mut().filter_map(of_watch).collect()
    }
}
