//! The watches of a session. They share one stream, as in etcd's client libraries.

use super::convert::pair;
use crate::Space;
use crate::driver::{Client, Clock, DriverError, WatchStream};
use crate::kv_convert::key_range;
use checker::session::{Event, Watch, WatchLog};
use proto::etcdserverpb::watch_create_request::FilterType;
use proto::etcdserverpb::{WatchCreateRequest, WatchResponse};
use proto::mvccpb;
use proto::mvccpb::event::EventType;
use std::time::Duration;

/// The id in a response to a progress request, which concerns all watches of the stream.
const ALL_WATCHES: i64 = -1;
/// Number and interval of progress requests at the end. etcd drops them while a watch reads history.
const PROGRESS_TRIES: u32 = 10;
const PROGRESS_EVERY: Duration = Duration::from_millis(50);

pub(super) struct Watches {
    space: Space,
    /// `None` before the first watch, and after a failure.
    stream: Option<WatchStream>,
    watches: Vec<Followed>,
}

struct Followed {
    log: WatchLog,
    state: State,
    /// The events of a response whose last fragment has not arrived.
    fragments: Vec<Event>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Requested,
    Created,
    /// The client has asked for its end, before it requested the watch with the id `next`.
    Canceling {
        next: i64,
    },
    /// The store has announced its end, or the stream has failed.
    Ended,
}

impl Watches {
    pub(super) fn new(space: Space) -> Watches {
        Watches { space, stream: None, watches: Vec::new() }
    }

    pub(super) async fn create(
        &mut self,
        watch: Watch,
        from: i64,
        client: &mut Client,
    ) -> Result<(), DriverError> {
        let (key, range_end) = key_range(&watch.keys);
        let filters = [(watch.no_put, FilterType::Noput), (watch.no_delete, FilterType::Nodelete)];
        let request = WatchCreateRequest {
            key: key.into(),
            range_end: range_end.into(),
            start_revision: from,
            filters: filters
                .iter()
                .filter(|(is_set, _)| *is_set)
                .map(|(_, filter)| (*filter).into())
                .collect(),
            prev_kv: watch.prev_kv,
            watch_id: watch.id,
            fragment: allows_fragments(&watch),
            progress_notify: false,
        };
        match &self.stream {
            Some(stream) => stream.create(request),
            None => self.stream = Some(client.watch(request).await?),
        }
        let log = WatchLog {
            watch,
            from,
            batches: Vec::new(),
            complete_to: 0,
            canceled_at: None,
            refused: None,
            cancellation_skipped: false,
        };
        self.watches.push(Followed { log, state: State::Requested, fragments: Vec::new() });
        Ok(())
    }

    pub(super) fn cancel(&mut self, id: i64) {
        let next = self.watches.last().map_or(0, |last| last.log.watch.id + 1);
        let watch =
            self.watches.iter_mut().find(|watch| watch.log.watch.id == id && watch.state == State::Created);
        if let (Some(stream), Some(watch)) = (&self.stream, watch) {
            stream.cancel(id);
            watch.state = State::Canceling { next };
        }
    }

    /// Records responses for this long. `newest` is the latest revision that the session has seen.
    pub(super) async fn read(&mut self, clock: &Clock, time: Duration, newest: i64) {
        let until = clock.now() + time;
        while let Some(stream) = self.stream.as_mut().filter(|_| clock.now() < until) {
            match clock.timeout_at(until, stream.next()).await {
                None => return,
                Some(Ok(Some(response))) => self.record(&response, newest),
                Some(Ok(None) | Err(_)) => {
                    self.stream = None;
                    self.watches.iter_mut().for_each(|watch| watch.state = State::Ended);
                }
            }
        }
        clock.sleep_until(until).await;
    }

    /// Requests progress notifications until the watches are complete up to `newest`, for a limited time.
    pub(super) async fn finish(&mut self, clock: &Clock, newest: i64) {
        for _ in 0..PROGRESS_TRIES {
            if self.watches.iter().all(|watch| !watch.is_open() || watch.log.complete_to >= newest) {
                return;
            }
            // A notification says nothing about a watch that was created after it was requested.
            if self.watches.iter().all(|watch| watch.state != State::Requested) {
                self.stream.iter().for_each(WatchStream::ask_progress);
            }
            self.read(clock, PROGRESS_EVERY, newest).await;
        }
    }

    pub(super) fn into_logs(self) -> Vec<WatchLog> {
        self.watches.into_iter().map(|watch| watch.log).collect()
    }

    fn record(&mut self, response: &WatchResponse, newest: i64) {
        let is_progress = response.events.is_empty() && !response.created && !response.canceled;
        // The refusal of a watch has no id. Requests are answered in order.
        let requested = self.watches.iter().find(|watch| watch.state == State::Requested);
        let refused = if response.created && response.canceled { requested } else { None };
        let id = refused.map_or(response.watch_id, |watch| watch.log.watch.id);
        for watch in &mut self.watches {
            let is_addressed = id == watch.log.watch.id;
            if response.created && watch.state == (State::Canceling { next: id }) {
                watch.log.cancellation_skipped = true;
            }
            if is_progress
                && watch.state == State::Created
                && (is_addressed || response.watch_id == ALL_WATCHES)
            {
                watch.log.complete_to = response.header.map_or(0, |header| header.revision);
            } else if is_addressed && response.canceled {
                if watch.is_open() && response.compact_revision == 0 {
                    watch.log.refused = Some(response.cancel_reason.clone());
                }
                watch.state = State::Ended;
                watch.log.cancellation_skipped = false;
                watch.log.canceled_at.get_or_insert(newest);
            } else if is_addressed && response.created && watch.state == State::Requested {
                watch.state = State::Created;
            } else if is_addressed {
                watch.receive(response, &self.space);
            }
        }
    }
}

impl Followed {
    fn is_open(&self) -> bool {
        matches!(self.state, State::Requested | State::Created)
    }

    fn receive(&mut self, response: &WatchResponse, space: &Space) {
        let is_open_ended = self.log.watch.keys.end.as_deref() == Some("\0");
        let is_recorded = |event: &Event| !is_open_ended || event.pair.key.starts_with(space.prefix());
        self.fragments.extend(response.events.iter().map(event).filter(is_recorded));
        // A client that did not allow fragments takes each one for a whole response.
        let is_fragment = response.fragment && allows_fragments(&self.log.watch);
        if !is_fragment && !self.fragments.is_empty() {
            self.log.batches.push(std::mem::take(&mut self.fragments));
        }
    }
}

fn allows_fragments(watch: &Watch) -> bool {
    watch.id % 2 == 1
}

fn event(event: &mvccpb::Event) -> Event {
    Event {
        deleted: event.r#type() == EventType::Delete,
        pair: event.kv.as_ref().map(pair).unwrap_or_default(),
        prev: event.prev_kv.as_ref().map(pair),
    }
}
