//! Stops the messages between nodes at an event, and holds, drops or copies chosen ones.
//!
//! While the gate is stopped, all messages wait in the order in which they came. So an action at an event precedes the messages
//! that the event causes, and the next event cannot be missed.

use crate::{Link, NodeIndex};
use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, VecDeque};
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, oneshot};

/// Maximum total size of the waiting messages in bytes. Further messages are lost.
const WAITING_BYTES_MAX: usize = 64 << 20;
/// Maximum number of kinds of messages that a watcher or a rule counts apart.
const KINDS_MAX: usize = 200;

/// A choice of messages by their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Pattern {
    /// The `type` of the body, perhaps with a slash and its [`inner_type`]; `None` for any.
    pub name: Option<String>,
    /// Fields that the body must have.
    pub fields: Map<String, Value>,
    /// Types that are never chosen.
    pub except: Vec<String>,
}

/// A choice of messages by their content and their link.
#[derive(Clone, Debug)]
pub struct Filter {
    pub pattern: Pattern,
    pub from: Vec<NodeIndex>,
    pub to: Vec<NodeIndex>,
}

impl Filter {
    fn takes(&self, message: &Carried) -> bool {
        let Pattern { name, fields, except } = &self.pattern;
        let whole = || serde_json::from_slice::<Value>(&message.line).unwrap_or_default();
        let has_type = |name: &String| {
            let inner = name.strip_prefix(&message.name).and_then(|rest| rest.strip_prefix('/'));
            *name == message.name || inner.is_some() && inner == inner_type(&whole()["body"]).as_deref()
        };
        self.from.contains(&message.link.from)
            && self.to.contains(&message.link.to)
            && name.as_ref().is_none_or(has_type)
            && !except.iter().any(has_type)
            && (fields.is_empty() || includes(&whole()["body"], fields))
    }
}

/// The type of the message that a body wraps: a field such as `kind` or `msg_type`, the `type` of a nested object, or the only key
/// of one if it is capitalised, as serde writes an enum.
pub fn inner_type(body: &Value) -> Option<String> {
    tag(body.as_object()?.iter().filter(|(name, _)| *name != "type"))
}

fn tag<'a>(mut fields: impl Iterator<Item = (&'a String, &'a Value)> + Clone) -> Option<String> {
    let of_field = |(name, value): (&String, &Value)| {
        let name = name.to_ascii_lowercase();
        if !name.ends_with("type") && !name.ends_with("kind") {
            return None;
        }
        value.as_str().map(str::to_owned).or_else(|| Some(value.as_u64()?.to_string()))
    };
    fields.clone().find_map(of_field).or_else(|| {
        fields.find_map(|(_, value)| {
            let inner = value.as_object()?;
            let variant = inner.keys().find(|name| inner.len() == 1 && name.starts_with(char::is_uppercase));
            variant.cloned().or_else(|| tag(inner.iter()))
        })
    })
}

/// Whether a value has these fields. Nested objects may have further ones too.
pub fn includes(value: &Value, fields: &Map<String, Value>) -> bool {
    fields.iter().all(|(name, wanted)| match wanted {
        Value::Object(inner) => includes(&value[name], inner),
        _ => value[name] == *wanted,
    })
}

/// A point on the way of a message, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Point {
    BeforeSend,
    /// Only messages that are about to be delivered come here.
    BeforeReceive,
    /// The message was delivered, or a cut or a rule has taken it.
    AfterSend,
    AfterReceive,
}

/// The action of a rule on its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handling {
    /// They arrive at the end of the rule.
    Hold,
    Drop,
    /// They arrive, and once more at the end of the rule.
    Copy,
}

#[derive(Clone, Debug)]
pub struct Interception {
    pub handling: Handling,
    pub filter: Filter,
    /// Maximum number of messages that the rule affects.
    pub limit: u32,
}

/// A message between two nodes.
#[derive(Clone, Debug)]
pub struct Carried {
    pub link: Link,
    pub line: Vec<u8>,
    /// `None` for a message without latency.
    pub sent: Option<Instant>,
    name: String,
    /// The last point at which watchers have seen it.
    passed: Option<Point>,
    /// A released message was in the network all the time, so later cuts and rules do not affect it.
    is_released: bool,
}

impl Carried {
    /// `name` is the type of the message.
    pub fn new(link: Link, name: &str, line: Vec<u8>, sent: Option<Instant>) -> Carried {
        Carried { link, line, sent, name: name.to_owned(), passed: None, is_released: false }
    }
}

/// The decision of the gate on a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passage {
    Delivered,
    Cut,
    Dropped,
}

/// Numbers of messages, by their type and link.
pub(crate) type Counts = BTreeMap<String, u64>;

fn count(counts: &mut Counts, message: &Carried) {
    let kind = format!("{} {}", message.name, message.link);
    if counts.len() < KINDS_MAX || counts.contains_key(&kind) {
        *counts.entry(kind).or_default() += 1;
    }
}

/// The messages of one type that a watcher has seen on one link.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub name: String,
    pub link: Link,
    /// By the monotonic clock.
    pub first_at: Duration,
    pub count: u64,
}

fn note_sent(all: &mut Vec<Sent>, Carried { name, link, .. }: &Carried) {
    if let Some(sent) = all.iter_mut().find(|sent| sent.link == *link && sent.name == *name) {
        sent.count += 1;
    } else if all.len() < KINDS_MAX {
        let first_at = clock_gettime(ClockId::CLOCK_MONOTONIC).map_or(Duration::ZERO, Duration::from);
        all.push(Sent { name: name.clone(), link: *link, first_at, count: 1 });
    }
}

/// Keeps all messages waiting until it is dropped.
#[derive(Debug)]
pub struct Standstill(Arc<Signals>);

impl Standstill {
    fn new(signals: &Arc<Signals>) -> Standstill {
        signals.standstills.fetch_add(1, SeqCst);
        Standstill(Arc::clone(signals))
    }
}

impl Drop for Standstill {
    fn drop(&mut self) {
        self.0.standstills.fetch_sub(1, SeqCst);
        self.0.changed.notify_one();
    }
}

#[derive(Debug, Default)]
struct Signals {
    standstills: AtomicUsize,
    changed: Notify,
}

/// The message that a watcher has waited for.
#[derive(Debug)]
pub(crate) struct Caught {
    pub(crate) link: Link,
    pub(crate) name: String,
    pub(crate) standstill: Standstill,
}

#[derive(Debug)]
struct Watcher {
    point: Point,
    filter: Filter,
    /// Number of matching messages up to the awaited one.
    remaining: u32,
    seen: Arc<Mutex<Vec<Sent>>>,
    caught: oneshot::Sender<Caught>,
}

#[derive(Debug)]
struct Rule {
    interception: Interception,
    hits: Counts,
    kept: Vec<Carried>,
}

impl Rule {
    fn takes(&self, message: &Carried) -> bool {
        self.interception.limit > 0 && self.interception.filter.takes(message)
    }
}

/// The carrier of the messages pushes each one here when it is due, and delivers those that [`Gate::pop`] returns.
#[derive(Debug, Default)]
pub struct Gate {
    state: Mutex<State>,
    signals: Arc<Signals>,
}

// The public `Loan` of `assay-external` holds a gate and must stay unwind safe, which the mutex of `parking_lot` is not.
impl RefUnwindSafe for Gate {}

#[derive(Debug, Default)]
struct State {
    queue: VecDeque<Carried>,
    /// Size of the queue and of the messages that rules keep.
    waiting_bytes: usize,
    watchers: Vec<Watcher>,
    /// By the number of the fault.
    rules: BTreeMap<u64, Rule>,
}

impl Gate {
    /// Whether a message may bypass the gate.
    pub fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.queue.is_empty() && state.watchers.is_empty() && state.rules.is_empty() && !self.is_stopped()
    }

    fn is_stopped(&self) -> bool {
        self.signals.standstills.load(SeqCst) > 0
    }

    pub fn push(&self, message: Carried) {
        let state = &mut *self.state.lock();
        if state.waiting_bytes < WAITING_BYTES_MAX {
            state.waiting_bytes += message.line.len();
            state.queue.push_back(message);
        }
    }

    /// The next message whose fate is decided; `None` if there is none, or if the gate is stopped.
    pub fn pop(&self, is_cut: impl Fn(Link) -> bool) -> Option<(Carried, Passage)> {
        let state = &mut *self.state.lock();
        while !self.is_stopped() {
            let mut message = state.queue.pop_front()?;
            let is_cut = !message.is_released && is_cut(message.link);
            let is_free = message.is_released || is_cut;
            let rule = state.rules.iter().find(|(_, rule)| !is_free && rule.takes(&message));
            let rule = rule.map(|(number, rule)| (*number, rule.interception.handling));
            let arrives = !is_cut && rule.is_none_or(|(_, handling)| handling == Handling::Copy);
            if state.show(&mut message, Point::BeforeSend, &self.signals)
                || arrives && state.show(&mut message, Point::BeforeReceive, &self.signals)
            {
                state.queue.push_front(message);
                continue;
            }
            if let Some((number, _)) = rule {
                state.intercept(number, &message);
            }
            state.waiting_bytes -= message.line.len();
            if !message.is_released {
                state.show(&mut message, Point::AfterSend, &self.signals);
            }
            if arrives {
                state.show(&mut message, Point::AfterReceive, &self.signals);
                return Some((message, Passage::Delivered));
            }
            match rule {
                Some((_, Handling::Hold)) => {}
                Some(_) => return Some((message, Passage::Dropped)),
                None => return Some((message, Passage::Cut)),
            }
        }
        None
    }

    /// Completes when [`Gate::pop`] may have messages again.
    pub async fn changed(&self) {
        self.signals.changed.notified().await;
    }

    pub fn stop(&self) -> Standstill {
        Standstill::new(&self.signals)
    }

    /// Discards the waiting messages of a node that ends before it has sent them.
    pub fn discard_from(&self, node: NodeIndex) {
        let State { queue, waiting_bytes, .. } = &mut *self.state.lock();
        queue.retain(|message| {
            let is_kept = message.link.from != node || message.is_released;
            *waiting_bytes -= if is_kept { 0 } else { message.line.len() };
            is_kept
        });
    }

    /// Stops at the `nth` such message. Until then, it counts all messages that are sent.
    pub(crate) fn watch(
        &self,
        point: Point,
        filter: Filter,
        nth: u32,
    ) -> (oneshot::Receiver<Caught>, Arc<Mutex<Vec<Sent>>>) {
        let (caught, receiver) = oneshot::channel();
        let seen = Arc::default();
        self.state.lock().watchers.push(Watcher {
            point,
            filter,
            remaining: nth,
            seen: Arc::clone(&seen),
            caught,
        });
        (receiver, seen)
    }

    pub(crate) fn add_rule(&self, fault: u64, interception: Interception) {
        self.state.lock().rules.insert(fault, Rule { interception, hits: Counts::new(), kept: Vec::new() });
    }

    /// Ends a rule, and returns its hits. The messages that it has kept arrive before all waiting ones.
    pub(crate) fn remove_rule(&self, fault: u64) -> Counts {
        let state = &mut *self.state.lock();
        let Some(Rule { hits, kept, .. }) = state.rules.remove(&fault) else { return Counts::new() };
        kept.into_iter().rev().for_each(|message| state.queue.push_front(message));
        assert_eq!(
            state.waiting_bytes,
            state.count_bytes(),
            "a wrong count would lose messages, or exceed the limit"
        );
        self.signals.changed.notify_one();
        hits
    }
}

impl State {
    fn count_bytes(&self) -> usize {
        let kept = self.rules.values().flat_map(|rule| &rule.kept);
        self.queue.iter().chain(kept).map(|message| message.line.len()).sum()
    }

    /// Shows a message to the watchers of a point, unless it has been there. Returns whether one has waited for it.
    fn show(&mut self, message: &mut Carried, point: Point, signals: &Arc<Signals>) -> bool {
        if message.passed >= Some(point) {
            return false;
        }
        message.passed = Some(point);
        self.watchers.retain(|watcher| !watcher.caught.is_closed());
        for watcher in &mut self.watchers {
            if point == Point::BeforeSend {
                note_sent(&mut watcher.seen.lock(), message);
            }
            watcher.remaining -= u32::from(watcher.point == point && watcher.filter.takes(message));
        }
        let mut is_awaited = false;
        for watcher in self.watchers.extract_if(.., |watcher| watcher.remaining == 0) {
            let caught = Caught {
                link: message.link,
                name: message.name.clone(),
                standstill: Standstill::new(signals),
            };
            is_awaited |= watcher.caught.send(caught).is_ok();
        }
        is_awaited
    }

    fn intercept(&mut self, fault: u64, message: &Carried) {
        let rule = self.rules.get_mut(&fault).expect("the caller has found it");
        rule.interception.limit -= 1;
        count(&mut rule.hits, message);
        if rule.interception.handling != Handling::Drop {
            self.waiting_bytes += message.line.len();
            let sent = message.sent.or_else(|| Some(Instant::now()));
            rule.kept.push(Carried {
                sent,
                passed: Some(Point::BeforeSend),
                is_released: true,
                ..message.clone()
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn filter(name: &str, fields: Value) -> Filter {
        let all = vec![NodeIndex(0), NodeIndex(1)];
        let fields = serde_json::from_value(fields).unwrap();
        let pattern = Pattern { name: Some(name.to_owned()), fields, except: Vec::new() };
        Filter { pattern, from: all.clone(), to: all }
    }

    fn send(gate: &Gate, name: &str, term: u64) {
        let line = json!({"body": {"type": name, "term": term}}).to_string().into_bytes();
        gate.push(Carried::new(Link::new(NodeIndex(0), NodeIndex(1)), name, line, None));
    }

    fn passages(gate: &Gate, is_cut: bool) -> Vec<(String, Passage)> {
        std::iter::from_fn(|| gate.pop(|_| is_cut))
            .map(|(message, passage)| (message.name, passage))
            .collect()
    }

    #[test]
    fn message_is_chosen_by_its_inner_type() {
        for (body, inner) in [
            (json!({"type": "raft", "kind": "vote"}), "vote"),
            (json!({"type": "raft", "a": {}, "message": {"Type": 3, "entry": {"type": "put"}}}), "3"),
            (json!({"type": "raft", "message": {"Vote": {"entry": {"type": "put"}}}}), "Vote"),
        ] {
            let line = json!({"body": body}).to_string().into_bytes();
            let message = Carried::new(Link::new(NodeIndex(0), NodeIndex(1)), "raft", line, None);
            let is_taken = ["raft", &format!("raft/{inner}"), "raft/put", inner]
                .map(|name| filter(name, json!({})).takes(&message));
            assert_eq!(is_taken, [true, true, false, false], "{body}");
        }
    }

    #[test]
    fn cut_at_an_event_takes_its_message_and_all_later_ones() {
        let gate = Gate::default();
        let (mut caught, _) = gate.watch(Point::BeforeSend, filter("vote", json!({"term": 2})), 1);
        [("vote", 1), ("vote", 2), ("append", 2)]
            .into_iter()
            .for_each(|(name, term)| send(&gate, name, term));
        assert_eq!(passages(&gate, false), [("vote".to_owned(), Passage::Delivered)]);
        drop(caught.try_recv().unwrap());
        assert_eq!(passages(&gate, true), ["vote", "append"].map(|name| (name.to_owned(), Passage::Cut)));
        assert!(gate.is_idle());
    }

    #[test]
    fn copy_keeps_the_time_at_which_it_was_sent() {
        let gate = Gate::default();
        gate.add_rule(
            7,
            Interception { handling: Handling::Copy, filter: filter("vote", json!({})), limit: 1 },
        );
        send(&gate, "vote", 1);
        assert_eq!(passages(&gate, false).len(), 1);
        let released = Instant::now();
        gate.remove_rule(7);
        assert!(gate.pop(|_| false).unwrap().0.sent.is_some_and(|sent| sent <= released));
    }

    #[test]
    fn held_messages_arrive_first_and_across_a_later_cut() {
        let gate = Gate::default();
        gate.add_rule(
            7,
            Interception { handling: Handling::Hold, filter: filter("vote", json!({})), limit: 1 },
        );
        let (mut received, _) = gate.watch(Point::AfterReceive, filter("vote", json!({"term": 1})), 1);
        send(&gate, "vote", 1);
        assert_eq!(passages(&gate, false), []);
        assert!(received.try_recv().is_err());
        send(&gate, "vote", 2);
        assert_eq!(gate.remove_rule(7), [("vote n1->n2".to_owned(), 1)].into());
        assert_eq!(passages(&gate, true), [("vote".to_owned(), Passage::Delivered)]);
        drop(received.try_recv().unwrap());
        assert_eq!(passages(&gate, true), [("vote".to_owned(), Passage::Cut)]);
        assert_eq!(gate.state.lock().waiting_bytes, 0);
    }
}
