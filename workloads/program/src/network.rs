//! Carries all messages between nodes, clients and services.

use crate::{
    calls::{Calls, Response},
    complaint::{ComplaintKind, Complaints},
    conditions::Conditions,
    input::{Delivery, Input, WAITING_BYTES_MAX, WAITING_MAX},
    links::Links,
    message::{Body, Message, is_client, line},
    services::{Services, is_service},
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};
use tokio::sync::Notify;

/// Random stream of the network, so that it does not disturb the operations of the same seed.
const STREAM: u64 = 100;

/// Number of the client that stands for the harness itself.
pub(crate) const HARNESS: u64 = 0;

/// The network of a run.
#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) calls: Calls,
    pub(crate) complaints: Complaints,
    conditions: Conditions,
    state: Mutex<State>,
    /// Notified if a message is due earlier than all others.
    earlier: Notify,
}

#[derive(Debug)]
struct State {
    rng: ChaCha8Rng,
    links: Links,
    services: Services,
    /// Standard input of each node; `None` while its process does not run.
    inputs: BTreeMap<String, Option<Arc<Input>>>,
    /// Messages of other nodes, and their size in bytes, for each node that has yet to answer `init`.
    held: BTreeMap<String, (Vec<Vec<u8>>, usize)>,
    delayed: BinaryHeap<Reverse<Delayed>>,
    delayed_bytes: usize,
    /// Number of messages between nodes.
    sent: u64,
}

/// A message between nodes that is on its way. The order is that of arrival.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    due: Instant,
    number: u64,
    src: String,
    dest: String,
    line: Vec<u8>,
}

impl Network {
    pub(crate) fn new(nodes: &[String], conditions: Conditions, seed: u64) -> Network {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let state = State {
            rng,
            links: Links::default(),
            services: Services::default(),
            inputs: nodes.iter().map(|node| (node.clone(), None)).collect(),
            held: nodes.iter().map(|node| (node.clone(), Default::default())).collect(),
            delayed: BinaryHeap::new(),
            delayed_bytes: 0,
            sent: 0,
        };
        Network {
            calls: Calls::default(),
            complaints: Complaints::default(),
            conditions,
            state: Mutex::new(state),
            earlier: Notify::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Connects the standard input of a node's new process.
    pub(crate) fn connect(&self, node: &str, input: Arc<Input>) {
        let mut state = self.lock();
        state.held.entry(node.to_owned()).or_default();
        state.inputs.insert(node.to_owned(), Some(input));
    }

    /// From now on, other nodes reach this node. It also gets what they sent while it started.
    pub(crate) fn release(&self, node: &str) {
        let mut state = self.lock();
        for line in state.held.remove(node).unwrap_or_default().0 {
            state.deliver(node, &line, true);
        }
    }

    /// From now on, clients reach this node too.
    pub(crate) fn set_ready(&self, node: &str) {
        self.release(node);
        if let Some(Some(input)) = self.lock().inputs.get_mut(node) {
            input.set_ready();
        }
    }

    /// Whether a process of the node reads messages.
    pub(crate) fn is_connected(&self, node: &str) -> bool {
        matches!(self.lock().inputs.get(node), Some(Some(input)) if input.is_open())
    }

    pub(crate) fn with_links<T>(&self, change: impl FnOnce(&mut Links) -> T) -> T {
        change(&mut self.lock().links)
    }

    /// Number of messages that nodes sent each other.
    pub(crate) fn sent(&self) -> u64 {
        self.lock().sent
    }

    /// Sends a client's request, and waits for the answer; `None` after the time limit.
    pub(crate) async fn ask(
        &self,
        client: u64,
        node: &str,
        request: &Body,
        limit: Duration,
    ) -> Option<Response> {
        let sent = self.calls.begin(client, node, request);
        let delivery = match &mut *self.lock() {
            state if client != HARNESS && state.links.unreachable.contains(node) => Delivery::Done,
            state => state.deliver(node, &sent.line, client == HARNESS),
        };
        match delivery {
            Delivery::Done | Delivery::Full => {}
            Delivery::Down => self.calls.refuse(sent.id),
        }
        match tokio::time::timeout(limit, sent.response).await {
            Ok(Ok(response)) => Some(response),
            Ok(Err(_)) | Err(_) => {
                self.calls.give_up(sent.id);
                None
            }
        }
    }

    /// Takes one line from a node's standard output.
    pub(crate) fn on_line(&self, node: &str, number: u64, text: &[u8]) {
        let complain = |kind| self.complaints.add(node, kind, Some(number), &String::from_utf8_lossy(text));
        let Ok(message) = serde_json::from_slice::<Message<'_>>(text) else {
            return complain(ComplaintKind::NoMessage);
        };
        if !message.body.get().starts_with('{') {
            return complain(ComplaintKind::NoMessage);
        }
        // A node may pass on a client's request, so that another node answers it.
        if message.src != node && !is_client(&message.src) {
            return complain(ComplaintKind::WrongSource);
        }
        if is_client(&message.dest) {
            if let Err(kind) = self.calls.answer(&message) {
                complain(kind);
            }
        } else if is_service(&message.dest) {
            let Ok(request) = serde_json::from_str::<Body>(message.body.get()) else {
                return complain(ComplaintKind::NoMessage);
            };
            let mut state = self.lock();
            let State { services, rng, .. } = &mut *state;
            let answer = services.answer(&message.dest, node, &request, rng);
            // A node that was killed since needs no answer.
            let _ = state.deliver(node, &line(&message.dest, node, &answer), true);
        } else {
            self.between_nodes(node, &message, text).unwrap_or_else(complain);
        }
    }

    fn between_nodes(&self, node: &str, message: &Message<'_>, text: &[u8]) -> Result<(), ComplaintKind> {
        let mut state = self.lock();
        if !state.inputs.contains_key(&*message.dest) {
            return Err(ComplaintKind::UnknownDestination);
        }
        state.sent += 1;
        let Conditions { latency, loss, duplication } = self.conditions;
        if loss > 0.0 && state.rng.random_bool(loss) {
            return Ok(());
        }
        let copies = if duplication > 0.0 && state.rng.random_bool(duplication) { 2 } else { 1 };
        for _ in 0..copies {
            let latency = latency.draw(&mut state.rng);
            let mut line = text.to_vec();
            line.push(b'\n');
            if latency.is_zero() {
                if state.links.passes(node, &message.dest)
                    && matches!(state.pass_on(&message.dest, line), Delivery::Full)
                {
                    return Err(ComplaintKind::Flood);
                }
                continue;
            }
            if state.delayed.len() >= WAITING_MAX || state.delayed_bytes > WAITING_BYTES_MAX {
                return Err(ComplaintKind::Flood);
            }
            let due = Instant::now() + latency;
            let (src, dest, number) = (node.to_owned(), message.dest.to_string(), state.sent);
            if state.delayed.peek().is_none_or(|Reverse(first)| due < first.due) {
                self.earlier.notify_one();
            }
            state.delayed_bytes += line.len();
            state.delayed.push(Reverse(Delayed { due, number, src, dest, line }));
        }
        Ok(())
    }

    /// Delivers delayed messages when they are due. Never ends.
    pub(crate) async fn carry(&self) {
        loop {
            let next = self.lock().deliver_due(Instant::now());
            match next {
                Some(due) => {
                    tokio::select! {
                        () = tokio::time::sleep_until(due.into()) => {}
                        () = self.earlier.notified() => {}
                    }
                }
                None => self.earlier.notified().await,
            }
        }
    }
}

impl State {
    /// Writes a message of another node to a node, or holds it until the node knows its name.
    fn pass_on(&mut self, node: &str, line: Vec<u8>) -> Delivery {
        let Some((lines, bytes)) = self.held.get_mut(node) else { return self.deliver(node, &line, true) };
        // A node that stays down makes no other node a flooder.
        if lines.len() < WAITING_MAX / 2 && *bytes < WAITING_BYTES_MAX / 2 {
            *bytes += line.len();
            lines.push(line);
        }
        Delivery::Done
    }

    /// See [`Input::deliver`].
    fn deliver(&self, node: &str, line: &[u8], early: bool) -> Delivery {
        self.inputs
            .get(node)
            .and_then(Option::as_ref)
            .map_or(Delivery::Down, |input| input.deliver(line, early))
    }

    /// Delivers all messages that are due, and returns when the next one is.
    fn deliver_due(&mut self, now: Instant) -> Option<Instant> {
        loop {
            let due = self.delayed.peek()?.0.due;
            if due > now {
                return Some(due);
            }
            let Reverse(message) = self.delayed.pop()?;
            self.delayed_bytes -= message.line.len();
            if self.links.passes(&message.src, &message.dest) {
                // A message to a node that is down or does not read is lost.
                self.pass_on(&message.dest, message.line);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_messages_beyond_the_limit_are_a_flood() {
        let nodes = ["n1".to_owned(), "n2".to_owned()];
        let network = Network::new(&nodes, Conditions::default(), 1);
        let input = Arc::new(Input::new(tempfile::tempfile().unwrap()));
        network.connect("n2", Arc::clone(&input));
        let text = br#"{"src":"n1","dest":"n2","body":{"type":"x"}}"#;
        network.on_line("n1", 1, text);
        assert_eq!(input.waiting_bytes(), 0, "a node gets nothing before it knows its name");
        network.set_ready("n2");
        assert_eq!(input.waiting_bytes(), text.len() + 1, "the message was held for it");
        for number in 0..WAITING_MAX as u64 {
            network.on_line("n1", number, text);
        }
        let complaints = network.complaints.take();
        assert_eq!((complaints.len(), complaints[0].kind, complaints[0].count), (1, ComplaintKind::Flood, 1));
        assert_eq!(input.waiting_bytes(), WAITING_MAX * (text.len() + 1));
    }
}
