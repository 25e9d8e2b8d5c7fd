//! Follows a watch from its creation to its end.

use super::Watch;
use crate::driver::{Client, DriverError, revision};
use crate::number;
use checker::watch::{Event, EventKind, PreviousState, Response, StopReason, WatchOutcome, WatchRequest};
use proto::etcdserverpb::watch_create_request::FilterType;
use proto::etcdserverpb::{RangeRequest, WatchCreateRequest, WatchResponse};
use proto::mvccpb;
use proto::mvccpb::event::EventType;
use std::time::Duration;

/// Interval of progress requests, for watches that send them.
const PROGRESS_EVERY: Duration = Duration::from_millis(100);
const FINAL_LIMIT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy, Debug)]
pub(super) enum Until {
    Time(Duration),
    /// When all events up to this revision have arrived.
    Revision(i64),
}

/// The requested id of the watch, which is the only one of its stream. The server chooses 0 itself.
fn id(asked: &WatchRequest) -> i64 {
    const IDS: i64 = 3;
    asked.from.max(0) % IDS
}

impl Watch {
    /// Records where a watch ended, so that a later one can continue from there.
    pub(super) fn ended(&self, asked: &WatchRequest, seen: &WatchOutcome) {
        let last = seen.responses.iter().rev().find_map(|response| response.events.last());
        let Some(last) = last.filter(|_| !matches!(seen.stopped, StopReason::Compacted(_))) else { return };
        self.known.lock().resume(WatchRequest { from: last.mod_revision + 1, ..asked.clone() });
    }

    /// Watches until all events that existed at the start have arrived.
    pub(super) async fn last(
        &self,
        asked: &WatchRequest,
        client: &mut Client,
    ) -> Result<WatchOutcome, DriverError> {
        let range = RangeRequest { key: self.space.key("w").into(), ..RangeRequest::default() };
        let newest = revision(client.range(range).await?.header.as_ref())?;
        self.watch(asked, Until::Revision(newest), true, client).await
    }

    pub(super) async fn watch(
        &self,
        asked: &WatchRequest,
        until: Until,
        progress: bool,
        client: &mut Client,
    ) -> Result<WatchOutcome, DriverError> {
        let clock = client.clock();
        let end = clock.now()
            + match until {
                Until::Time(window) => window,
                Until::Revision(_) => FINAL_LIMIT,
            };
        let mut stream = client.watch(self.create(asked, progress)).await?;
        let mut ending = self.ending.subscribe();
        let mut seen = WatchOutcome::default();
        let mut ask_at = clock.now() + PROGRESS_EVERY;
        loop {
            let response = tokio::select! {
                biased;
                response = stream.next() => response,
                () = clock.sleep_until(ask_at), if progress => {
                    stream.ask_progress();
                    ask_at = clock.now() + PROGRESS_EVERY;
                    continue;
                }
                () = clock.sleep_until(end) => break,
                // The sender belongs to this workload, so the channel cannot be closed.
                _ = ending.wait_for(|&ending| ending), if matches!(until, Until::Time(_)) => break,
            };
            match response {
                Ok(Some(response)) => {
                    if !self.note(response, id(asked), &mut seen)? {
                        break;
                    }
                }
                Ok(None) => {
                    seen.stopped = StopReason::Broke("the server ended the stream".into());
                    break;
                }
                // The events that arrived before the stream broke are still valid.
                Err(error) if seen.created > 0 => {
                    seen.stopped = StopReason::Broke(error.to_string());
                    break;
                }
                Err(error) => return Err(error),
            }
            if let Until::Revision(goal) = until
                && seen.responses.last().is_some_and(|response| told(response) >= goal)
            {
                return Ok(seen);
            }
        }
        if let StopReason::Compacted(revision) = seen.stopped
            && self.others_compact
        {
            let mut known = self.known.lock();
            known.compacted = known.compacted.max(revision);
            return Ok(seen);
        }
        match until {
            Until::Revision(goal) => Err(not_reached(goal, seen.stopped)),
            Until::Time(_) if seen.created == 0 && seen.stopped == StopReason::Enough => {
                Err(DriverError::Deadline { after_ms: 0 })
            }
            Until::Time(_) => Ok(seen),
        }
    }

    fn create(&self, asked: &WatchRequest, asks: bool) -> WatchCreateRequest {
        let mut filters = Vec::new();
        if asked.no_put {
            filters.push(FilterType::Noput.into());
        }
        if asked.no_delete {
            filters.push(FilterType::Nodelete.into());
        }
        let range_end = if asked.end.is_empty() { String::new() } else { self.space.key(&asked.end) };
        WatchCreateRequest {
            key: self.space.key(&asked.key).into(),
            range_end: range_end.into(),
            start_revision: asked.from,
            // The others ask for them.
            progress_notify: !asks,
            filters,
            prev_kv: asked.prev_kv,
            watch_id: id(asked),
            fragment: asked.fragment,
        }
    }

    /// Records a response. Returns false if it is the last one.
    fn note(&self, response: WatchResponse, id: i64, seen: &mut WatchOutcome) -> Result<bool, DriverError> {
        let rev = revision(response.header.as_ref())?;
        if response.canceled {
            seen.stopped = match response.compact_revision {
                0 => StopReason::Broke(response.cancel_reason),
                compacted => StopReason::Compacted(compacted),
            };
            return Ok(false);
        }
        if response.created {
            if response.watch_id != id {
                let text = format!("watch {id} was created as {}", response.watch_id);
                return Err(DriverError::Malformed { text });
            }
            seen.created = rev;
            return Ok(true);
        }
        let events: Result<Vec<Event>, DriverError> =
            response.events.iter().map(|event| self.event(event)).collect();
        seen.responses.push(Response { rev, events: events?, fragment: response.fragment });
        Ok(true)
    }

    fn event(&self, event: &mvccpb::Event) -> Result<Event, DriverError> {
        let malformed = |text: &str| DriverError::Malformed { text: text.into() };
        let kv = event.kv.as_ref().ok_or_else(|| malformed("an event without a pair"))?;
        let kind = match EventType::try_from(event.r#type) {
            Ok(EventType::Put) => EventKind::Put,
            Ok(EventType::Delete) => EventKind::Delete,
            Err(_) => return Err(malformed("an event of an unknown type")),
        };
        let prev = event.prev_kv.as_ref().map(|prev| {
            Ok(PreviousState {
                value: number(&prev.value)?,
                create_revision: prev.create_revision,
                mod_revision: prev.mod_revision,
                version: prev.version,
            })
        });
        Ok(Event {
            kind,
            key: self.space.strip(&kv.key)?,
            value: (kind == EventKind::Put).then(|| number(&kv.value)).transpose()?,
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
            version: kv.version,
            prev: prev.transpose()?,
        })
    }
}
/// The error if a final watch did not receive all events.
fn not_reached(goal: i64, stopped: StopReason) -> DriverError {
    match stopped {
        // The member was too slow, but its responses were correct.
        StopReason::Enough => DriverError::Deadline { after_ms: FINAL_LIMIT.as_millis() as u64 },
        StopReason::Broke(text) => DriverError::Lost { text },
        StopReason::Compacted(revision) => DriverError::Malformed {
            text: format!(
                "a watch up to revision {goal} ended for a compaction at {revision} that no client requested"
            ),
        },
    }
}

/// The revision up to which all events have arrived with this response.
fn told(response: &Response) -> i64 {
    response.events.last().map_or(response.rev, |event| event.mod_revision - i64::from(response.fragment))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::watch::everything;
    use crate::{Space, WatchPace};

    #[test]
    fn a_watch_that_ended_is_resumed_after_its_last_event() {
        let workload = Watch::new(Space::new("", "watch"), 1, WatchPace { per_s: 300, processes: 9 });
        let event = Event {
            kind: EventKind::Delete,
            key: "w1".into(),
            value: None,
            create_revision: 0,
            mod_revision: 41,
            version: 0,
            prev: None,
        };
        let response = Response { rev: 44, events: vec![event], fragment: false };
        let seen = WatchOutcome {
            created: 40,
            responses: vec![response],
            stopped: StopReason::Broke("gone".into()),
        };
        workload.ended(&WatchRequest { from: 7, ..everything() }, &seen);
        assert_eq!(workload.known.lock().ended, [WatchRequest { from: 42, ..everything() }]);
    }
}
