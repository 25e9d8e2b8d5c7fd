//! One watch stream.

use super::Outgoing;
use crate::api::account::{Account, Held};
use crate::api::memory::WATCH_BYTES;
use crate::api::streams::End;
use crate::api::{Api, Caller};
use crate::auth::Needs;
use crate::backend::{Backend, Timer};
use crate::proto::etcdserverpb::watch_create_request::FilterType;
use crate::proto::etcdserverpb::watch_request::RequestUnion;
use crate::proto::etcdserverpb::{WatchCreateRequest, WatchRequest};
use crate::proto::mvccpb::Event;
use crate::watch::{Block, Filters, Hub, Interest, Item, Outbox, Slow, Ticket};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use prost::Message as _;
use rustc_hash::FxHashMap;
use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::watch;
use tonic::Status;

/// Watch id in responses that concern all watches of the stream, or none.
const NO_WATCH: i64 = -1;

/// Capacity of the buffer for items that an idle stream keeps.
const ITEMS_KEPT: usize = 8;

/// Errors for watches that cannot be created, with etcd's texts.
const DUPLICATE_ID: &str = "mvcc: duplicate watch ID provided on the WatchStream";
const EMPTY_RANGE: &str = "mvcc: watcher range is empty";
const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";

/// The state of one stream. Its watches end with it.
pub(crate) struct Session<B: Backend, R> {
    api: Arc<Api<B>>,
    hub: Arc<Hub>,
    requests: R,
    /// Whether requests may still arrive. A client that has closed its sending side still receives events.
    open: bool,
    outbox: Arc<Outbox>,
    items: Vec<Item>,
    watches: FxHashMap<i64, Watch>,
    next_id: i64,
    /// Watches that read history, in the order of their turns. May contain ids of watches that have ended since.
    behind: VecDeque<i64>,
    ready: VecDeque<Outgoing>,
    delivered: watch::Receiver<i64>,
    /// Revision of a pending progress request, which is answered once this revision is reached.
    asked: Option<i64>,
    progress_timer: ProgressTimer,
    end: End,
    ended: bool,
    caller: Caller,
    account: Account,
}

struct Watch {
    interest: Interest,
    prev_kv: bool,
    fragment: bool,
    progress_notify: bool,
    /// Whether the watch received events since the last progress notification was due.
    received_events: bool,
    state: WatchState,
    /// Registered while the watch reads history.
    slow: Option<Slow>,
    _memory: Held,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WatchState {
    /// Receives new events from the hub.
    Joined(Ticket),
    /// Reads history, beginning with `interest.next`.
    Behind,
}

/// The timer of progress notifications.
enum ProgressTimer {
    /// No watch has requested them.
    Off,
    Running(Timer),
    Due,
}

impl<B, R> Session<B, R>
where
    B: Backend,
    R: Stream<Item = Result<WatchRequest, Status>> + Send + Unpin,
{
    /// Creates a stream without watches.
    pub(crate) fn new(api: Arc<Api<B>>, requests: R, end: End) -> Session<B, R> {
        let hub = Arc::clone(api.backend().hub());
        hub.streams.inc();
        Session {
            outbox: Arc::new(Outbox::counted(hub.limits(), &api.pool)),
            account: api.account(),
            delivered: hub.delivered(),
            api,
            hub,
            requests,
            open: true,
            items: Vec::new(),
            watches: FxHashMap::default(),
            next_id: 0,
            behind: VecDeque::new(),
            ready: VecDeque::new(),
            asked: None,
            progress_timer: ProgressTimer::Off,
            end,
            ended: false,
            caller: Caller::current(),
        }
    }

    /// All responses in order.
    pub(crate) fn into_stream(self) -> impl Stream<Item = Result<Outgoing, Status>> {
        stream::unfold(self, |mut session| async move {
            let item = session.next().await?;
            Some((item, session))
        })
    }

    /// Waits for the next response; `None` once the stream has ended.
    pub(crate) async fn next(&mut self) -> Option<Result<Outgoing, Status>> {
        loop {
            if let Some(answer) = self.ready.pop_front() {
                return Some(Ok(answer));
            }
            if self.ended {
                return None;
            }
            self.send_progress();
            if !self.ready.is_empty() {
                continue;
            }
            let (idle, waiting) = (self.behind.is_empty(), self.asked.is_some());
            let deliverable = async {
                if idle {
                    self.outbox.ready().await
                } else {
                    tokio::task::yield_now().await
                }
                self.account.wait_for_room().await;
            };
            // The order is fixed, because simulations must be repeatable. Requests come first, so that a watch can be
            // cancelled while events arrive; a client that sends too many requests delays only its own stream.
            tokio::select! {
                biased;
                error = self.end.wait() => {
                    self.ended = true;
                    return Some(Err(error.into()));
                }
                request = self.requests.next(), if self.open => match request {
                    Some(Ok(request)) => self.handle_request(request),
                    Some(Err(status)) => {
                        self.ended = true;
                        return Some(Err(status));
                    }
                    None => self.open = false,
                },
                () = deliverable => self.deliver(),
                Ok(()) = self.delivered.changed(), if waiting => {}
                () = self.progress_timer.tick() => {}
            }
        }
    }

    fn handle_request(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(request),
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => {
                self.asked = Some(self.api.backend().state().kv().revision());
            }
            // As in etcd.
            None => {}
        }
    }

    fn create(&mut self, request: WatchCreateRequest) {
        let (revision, permitted) = {
            let state = self.api.backend().state();
            // As in etcd, an empty key stands for the smallest possible key.
            let key = if request.key.is_empty() { &[0][..] } else { &request.key[..] };
            let needs = [Needs::Read(key, &request.range_end)];
            (state.kv().revision(), self.api.permit_to(self.caller.clone(), &state, needs))
        };
        let refuse = |reason: Cow<'static, str>| Outgoing {
            watch_id: NO_WATCH,
            created: true,
            canceled: true,
            cancel_reason: reason,
            ..Outgoing::default()
        };
        // As in etcd: permission errors have the format of Go's gRPC library, errors of the request itself are plain
        // text.
        let bytes = WATCH_BYTES + request.key.len() + request.range_end.len();
        let new_id = permitted
            .and_then(|()| self.account.keep(bytes))
            .map_err(|error| {
                format!(
                    "rpc error: code = {:?} desc = {}",
                    crate::error::code(error),
                    crate::error::text(error)
                )
                .into()
            })
            .and_then(|memory| Ok((self.choose_id(&request)?, memory)));
        let answer = match new_id {
            Ok((id, memory)) => {
                self.add(id, &request, revision, memory);
                Outgoing { watch_id: id, created: true, ..Outgoing::default() }
            }
            Err(reason) => refuse(reason),
        };
        self.answer(answer, revision);
    }

    /// The id of a new watch, or the reason why it cannot be created.
    fn choose_id(&mut self, request: &WatchCreateRequest) -> Result<i64, &'static str> {
        let (key, end) = (&request.key[..], &request.range_end[..]);
        if !matches!(end, [] | [0]) && end <= key.max(&[0][..]) {
            return Err(EMPTY_RANGE);
        }
        planted!(OpenRangeRefused if end == [0] => return Err(EMPTY_RANGE));
        if request.start_revision < 0 {
            return Err(COMPACTED);
        }
        if request.watch_id != 0 {
            let known = self.watches.contains_key(&request.watch_id);
            planted!(WatchIdReused => let known = false);
            return if known { Err(DUPLICATE_ID) } else { Ok(request.watch_id) };
        }
        while self.watches.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Ok(self.next_id - 1)
    }

    fn add(&mut self, id: i64, request: &WatchCreateRequest, revision: i64, memory: Held) {
        let filter = |filter: FilterType| request.filters.contains(&i32::from(filter));
        // Copied, because the request's bytes would keep the whole received message in memory.
        let key = if request.key.is_empty() {
            Bytes::from_static(&[0])
        } else {
            Bytes::copy_from_slice(&request.key)
        };
        let next = if request.start_revision == 0 { revision + 1 } else { request.start_revision };
        planted!(WatchStartsLate if request.start_revision == 0 => let next = next + 1);
        let interest = Interest {
            key,
            range_end: Bytes::copy_from_slice(&request.range_end),
            filters: Filters { no_put: filter(FilterType::Noput), no_delete: filter(FilterType::Nodelete) },
            next,
        };
        let joined = if interest.next > revision { self.hub.join(&self.outbox, id, &interest) } else { None };
        let watch = Watch {
            state: joined.map_or(WatchState::Behind, WatchState::Joined),
            interest,
            prev_kv: request.prev_kv,
            fragment: request.fragment,
            progress_notify: request.progress_notify,
            received_events: false,
            slow: joined.is_none().then(|| self.hub.slow()),
            _memory: memory,
        };
        if watch.state == WatchState::Behind {
            self.behind.push_back(id);
        }
        if watch.progress_notify && matches!(self.progress_timer, ProgressTimer::Off) {
            self.restart_progress_timer();
        }
        self.watches.insert(id, watch);
    }

    fn restart_progress_timer(&mut self) {
        let timer = self.api.backend().jittered_timer(self.api.limits().progress_interval);
        self.progress_timer = ProgressTimer::Running(timer);
    }

    fn cancel(&mut self, id: i64) {
        planted!(CanceledWatchGoesOn => return self.confirm_cancel(id));
        let Some(watch) = self.watches.remove(&id) else { return };
        if let WatchState::Joined(ticket) = watch.state {
            self.hub.leave(ticket);
        }
        planted!(CancellationUnanswered => return);
        let revision = self.api.backend().state().kv().revision();
        self.answer(Outgoing { watch_id: id, canceled: true, ..Outgoing::default() }, revision);
    }

    /// Sends events from the outbox. If it is empty, reads more history for a watch that lags behind.
    fn deliver(&mut self) {
        let mut items = std::mem::take(&mut self.items);
        self.outbox.take(self.hub.limits().merged_bytes, &mut items);
        if let Some(first) = items.first() {
            let (id, state) = (first.watch_id, WatchState::Joined(first.ticket));
            // The watch may have ended, and its id may belong to a new one.
            if self.watches.get(&id).is_some_and(|watch| watch.state == state) {
                let events = items.iter().flat_map(item_events).collect();
                let revision = items.last().map_or(0, |last| last.block.revision);
                self.send_events(id, events, revision);
            }
            items.clear();
            items.shrink_to(ITEMS_KEPT);
        } else {
            for lagging in self.outbox.take_lagging() {
                if let Some(watch) = self.watches.get_mut(&lagging.watch_id)
                    && watch.state == WatchState::Joined(lagging.ticket)
                {
                    watch.state = WatchState::Behind;
                    watch.slow = Some(self.hub.slow());
                    watch.interest.next = lagging.next;
                    planted!(WatchGapAfterLag => watch.interest.next += 1);
                    planted!(WatchRepeatsAfterLag => watch.interest.next -= 1);
                    self.behind.push_back(lagging.watch_id);
                }
            }
            if let Some(id) = self.behind.pop_front() {
                self.read_history(id);
            }
        }
        self.items = items;
    }

    /// Reads a piece of history for a watch. The watch joins the hub once it has caught up.
    fn read_history(&mut self, id: i64) {
        let Some(watch) = self.watches.get_mut(&id).filter(|watch| watch.state == WatchState::Behind) else {
            return;
        };
        let history_bytes = self.hub.limits().history_bytes;
        let (read, revision, compacted) = {
            let state = self.api.backend().state();
            let (kv, interest) = (state.kv(), &watch.interest);
            let read = kv.changes(&interest.key, &interest.range_end, interest.next, history_bytes);
            (read, kv.revision(), kv.compact_revision())
        };
        let Ok(mut changes) = read else {
            planted!(CompactedWatchGoesOn => { watch.interest.next = compacted + 1; return self.behind.push_back(id) });
            self.watches.remove(&id);
            // As in etcd, the header has no revision.
            let canceled =
                Outgoing { watch_id: id, canceled: true, compact_revision: compacted, ..Outgoing::default() };
            self.answer(canceled, 0);
            return;
        };
        let is_delete = |event: &Event| event.r#type != 0;
        let filters = watch.interest.filters;
        planted!(FilterIgnoredInHistory => let filters = Filters::default());
        changes.events.retain(|event| filters.pass(is_delete(event)));
        watch.interest.next = changes.next;
        let complete = changes.next > revision;
        let joined = if complete { self.hub.join(&self.outbox, id, &watch.interest) } else { None };
        match joined {
            Some(ticket) => (watch.state, watch.slow) = (WatchState::Joined(ticket), None),
            None => self.behind.push_back(id),
        }
        let sent_up_to = if complete { revision } else { changes.next - 1 };
        if !changes.events.is_empty() {
            let block = self.hub.block(sent_up_to, changes.events);
            let places = 0..u32::try_from(block.events.len()).expect("a piece of history is short");
            self.send_events(id, places.map(|at| (Arc::clone(&block), at)).collect(), sent_up_to);
        }
    }

    fn send_events(&mut self, id: i64, events: Vec<(Arc<Block>, u32)>, revision: i64) {
        let Some(watch) = self.watches.get_mut(&id) else { return };
        watch.received_events = true;
        // The hub fills the outbox before it announces the revision. Until then, progress would lie behind these events.
        watch.interest.next = watch.interest.next.max(revision + 1);
        let prev_kv = watch.prev_kv;
        let limit = self.api.limits().max_message_bytes().min(self.hub.limits().fragment_bytes);
        let cut = watch.fragment && events.len() > 1;
        planted!(FragmentsUnasked => let cut = events.len() > 1);
        let header = self.api.header(revision).unwrap_or_default();
        let answer = Outgoing { header, watch_id: id, events, prev_kv, ..Outgoing::default() };
        planted!(RevisionSplit => return self.send_apart(answer));
        if cut && answer.encoded_len() >= limit {
            self.ready.extend(answer.fragments(limit));
        } else {
            self.ready.push_back(answer);
        }
    }

    /// Sends progress responses if they are due and no events are pending.
    fn send_progress(&mut self) {
        let due = matches!(self.progress_timer, ProgressTimer::Due);
        if self.watches.is_empty() {
            // As in etcd, a progress request without watches is dropped.
            self.asked = None;
        }
        if !due && self.asked.is_none() {
            return;
        }
        // The order matters: everything delivered up to this revision has already been put into the outbox.
        let delivered = *self.delivered.borrow_and_update();
        planted!(ProgressTooEarly if self.report_asked_revision() => return);
        let has_events = !self.behind.is_empty() || !self.outbox.is_empty();
        planted!(PeriodicProgressTooEarly if due => let has_events = false);
        if has_events {
            return;
        }
        let next_max = delivered + 1;
        planted!(ProgressBeforeStart if due => let next_max = i64::MAX);
        let reached = |watch: &Watch| watch.interest.next <= next_max;
        if due {
            let mut ids = Vec::new();
            for (id, watch) in &mut self.watches {
                if watch.progress_notify && !std::mem::take(&mut watch.received_events) && reached(watch) {
                    ids.push(*id);
                }
            }
            planted!(NoPeriodicProgress => ids.clear());
            ids.sort_unstable();
            for id in ids {
                self.answer(Outgoing { watch_id: id, ..Outgoing::default() }, delivered);
            }
            self.restart_progress_timer();
        }
        if self.asked.is_some_and(|asked| asked <= delivered) && self.watches.values().all(reached) {
            self.asked = None;
            self.answer(Outgoing { watch_id: NO_WATCH, ..Outgoing::default() }, delivered);
        }
    }

    fn answer(&mut self, answer: Outgoing, revision: i64) {
        let header = self.api.header(revision).unwrap_or_default();
        self.ready.push_back(Outgoing { header, ..answer });
    }
}

impl<B: Backend, R> Drop for Session<B, R> {
    fn drop(&mut self) {
        for watch in self.watches.values() {
            if let WatchState::Joined(ticket) = watch.state {
                self.hub.leave(ticket);
            }
        }
        self.hub.streams.sub(1);
    }
}

impl ProgressTimer {
    /// Returns when a notification becomes due.
    async fn tick(&mut self) {
        let ProgressTimer::Running(timer) = self else { return std::future::pending().await };
        timer.await;
        *self = ProgressTimer::Due;
    }
}

/// The events of an item, as their block and position.
fn item_events(item: &Item) -> impl Iterator<Item = (Arc<Block>, u32)> {
    let all = item.picks.is_none();
    let places = 0..u32::try_from(item.block.events.len()).expect("a revision has fewer than 2^32 writes");
    let some = item.picks.iter().flat_map(|picks| picks.iter().copied());
    places.filter(move |_| all).chain(some).map(|at| (Arc::clone(&item.block), at))
}

/// The longer parts of planted bugs.
#[cfg(feature = "plant")]
mod plant {
    use super::*;

    impl<B, R> Session<B, R>
    where
        B: Backend,
        R: Stream<Item = Result<WatchRequest, Status>> + Send + Unpin,
    {
        pub(super) fn confirm_cancel(&mut self, id: i64) {
            self.answer(Outgoing { watch_id: id, canceled: true, ..Outgoing::default() }, 0);
        }

        /// Sends each event in a response of its own.
        pub(super) fn send_apart(&mut self, mut answer: Outgoing) {
            let events = std::mem::take(&mut answer.events);
            self.ready
                .extend(events.into_iter().map(|event| Outgoing { events: vec![event], ..answer.clone() }));
        }

        /// Answers a progress request at once. Returns whether there was one.
        pub(super) fn report_asked_revision(&mut self) -> bool {
            let Some(asked) = self.asked.take() else { return false };
            self.answer(Outgoing { watch_id: NO_WATCH, ..Outgoing::default() }, asked);
            true
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::Limits;
    use crate::fake::Fake;
    use crate::proto::etcdserverpb::PutRequest;

    #[tokio::test]
    async fn progress_waits_for_the_revision_of_sent_events() {
        let api = Arc::new(Api::new(Fake::new(), Limits::default()));
        let mut session = Session::new(Arc::clone(&api), stream::pending(), End::new(&api, false));
        session.create(WatchCreateRequest { key: "k".into(), ..WatchCreateRequest::default() });
        assert!(session.next().await.unwrap().unwrap().created);
        // The hub has filled the outbox, but has not announced the revision yet.
        let announced = watch::Sender::new(1);
        session.delivered = announced.subscribe();
        api.put(PutRequest { key: "k".into(), ..PutRequest::default() }).await.unwrap();
        let events = session.next().await.unwrap().unwrap();
        assert_eq!((events.events.len(), events.header.revision), (1, 2));

        session.asked = Some(1);
        session.send_progress();
        assert!(session.ready.is_empty(), "progress at revision 1 follows an event of revision 2");
        announced.send_replace(2);
        let progress = session.next().await.unwrap().unwrap();
        assert_eq!((progress.watch_id, progress.header.revision), (NO_WATCH, 2));
    }
}
