//! Carries all messages between nodes, clients and services.

use crate::{
    Program,
    calls::{Calls, Response},
    complaint::{ComplaintKind, Complaints},
    conditions::Conditions,
    console,
    input::{Delivery, Input, WAITING_BYTES_MAX, WAITING_MAX},
    links::Links,
    message::{Body, Message, is_client, line, parse},
    schema,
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
    /// See [`Program::is_maelstrom`].
    pub(crate) is_maelstrom: bool,
    state: Mutex<State>,
    /// Notified if a message is due earlier than all others.
    earlier: Notify,
}

#[derive(Debug)]
struct State {
    conditions: Conditions,
    is_maelstrom: bool,
    logs_sent: bool,
    logs_received: bool,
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
    /// Number of messages that were delayed, and that were delivered.
    delays: u64,
    deliveries: u64,
    cost: Cost,
}

/// The messages between servers, which are nodes and services, and the operations that caused them.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) messages: u64,
    pub(crate) operations: u64,
    /// Whether the last recorded operation has ended.
    is_final: bool,
}

/// A message between servers that is on its way. The order is that of arrival.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    due: Instant,
    number: u64,
    src: String,
    dest: String,
    /// For a service, only the body.
    line: Vec<u8>,
}

impl Network {
    /// Adapters have the default settings of a program.
    pub(crate) fn new(nodes: &[String], program: &Program, seed: u64) -> Network {
        let &Program { conditions, is_maelstrom, logs_sent, logs_received, .. } = program;
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let state = State {
            conditions,
            is_maelstrom,
            logs_sent,
            logs_received,
            rng,
            links: Links::default(),
            services: Services::new(is_maelstrom),
            inputs: nodes.iter().map(|node| (node.clone(), None)).collect(),
            held: nodes.iter().map(|node| (node.clone(), Default::default())).collect(),
            delayed: BinaryHeap::new(),
            delayed_bytes: 0,
            sent: 0,
            delays: 0,
            deliveries: 0,
            cost: Cost::default(),
        };
        Network {
            calls: Calls::default(),
            complaints: Complaints::default(),
            is_maelstrom,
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

    pub(crate) fn cost(&self) -> Cost {
        self.lock().cost
    }

    pub(crate) fn count_operation(&self) {
        let cost = &mut self.lock().cost;
        cost.operations += u64::from(!cost.is_final);
    }

    /// Later messages and operations do not count for the cost.
    pub(crate) fn end_count(&self) {
        self.lock().cost.is_final = true;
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
        let delivery = {
            let mut state = self.lock();
            state.log_sent(&sent.line);
            match client != HARNESS && state.links.unreachable.contains(node) {
                true => Delivery::Done,
                false => state.deliver(node, &sent.line, client == HARNESS),
            }
        };
        match delivery {
            Delivery::Done | Delivery::Full => {}
            Delivery::Down => self.calls.refuse(sent.id),
        }
        match tokio::time::timeout(limit, sent.response).await {
            Ok(Ok(response)) => {
                if let (true, Response::Body(answer)) = (self.is_maelstrom, &response)
                    && let Some(why) = schema::violation(answer)
                {
                    self.complaints.add(node, ComplaintKind::WrongAnswer, None, &why);
                }
                Some(response)
            }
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
        let mut state = self.lock();
        state.log_sent(text);
        if is_client(&message.dest) {
            state.log_received(text);
            drop(state);
            return self.calls.answer(&message).unwrap_or_else(complain);
        }
        let first = state.first_due();
        let sent = match is_service(&message.dest) {
            true => state.send_to_service(node, &message),
            false => state.send_to_node(node, &message, text),
        };
        if state.first_due() != first {
            self.earlier.notify_one();
        }
        sent.unwrap_or_else(complain);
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
    fn log_sent(&self, line: &[u8]) {
        if self.logs_sent {
            console::print("send", line);
        }
    }

    fn log_received(&self, line: &[u8]) {
        if self.logs_received {
            console::print("recv", line);
        }
    }

    fn count_message(&mut self) {
        self.cost.messages += u64::from(!self.cost.is_final);
    }

    fn send_to_node(&mut self, node: &str, message: &Message<'_>, text: &[u8]) -> Result<(), ComplaintKind> {
        if !self.inputs.contains_key(&*message.dest) {
            return Err(ComplaintKind::UnknownDestination);
        }
        self.sent += 1;
        self.count_message();
        let Conditions { latency, loss, duplication } = self.conditions;
        if loss > 0.0 && self.rng.random_bool(loss) {
            return Ok(());
        }
        let copies = if duplication > 0.0 && self.rng.random_bool(duplication) { 2 } else { 1 };
        for _ in 0..copies {
            let line = match self.is_maelstrom {
                // A message that a node passes on gets a new `id`.
                true => line(&message.src, &message.dest, message.body),
                false => [text, b"\n"].concat(),
            };
            match latency.draw(&mut self.rng) {
                Duration::ZERO if !self.links.passes(node, &message.dest) => {}
                Duration::ZERO => {
                    if self.pass_on(&message.dest, line) == Delivery::Full {
                        return Err(ComplaintKind::Flood);
                    }
                }
                latency => self.delay(latency, node, &message.dest, line)?,
            }
        }
        Ok(())
    }

    fn send_to_service(&mut self, node: &str, message: &Message<'_>) -> Result<(), ComplaintKind> {
        self.count_message();
        match self.service_latency() {
            Duration::ZERO => self.serve(&message.dest, node, message.body.get()),
            latency => self.delay(latency, node, &message.dest, message.body.get().into()),
        }
    }

    /// Lets a service answer the request with this body.
    fn serve(&mut self, service: &str, node: &str, body: &str) -> Result<(), ComplaintKind> {
        let request = parse(body).ok_or(ComplaintKind::NoMessage)?;
        if self.logs_received {
            self.log_received(&line(node, service, &request));
        }
        let line = line(service, node, self.services.answer(service, node, &request, &mut self.rng));
        self.log_sent(&line);
        self.count_message();
        match self.service_latency() {
            // A node that was killed since needs no answer.
            Duration::ZERO => _ = self.deliver(node, &line, true),
            latency => self.delay(latency, service, node, line)?,
        }
        Ok(())
    }

    fn service_latency(&mut self) -> Duration {
        if self.is_maelstrom { self.conditions.latency.draw(&mut self.rng) } else { Duration::ZERO }
    }

    fn delay(
        &mut self,
        latency: Duration,
        src: &str,
        dest: &str,
        line: Vec<u8>,
    ) -> Result<(), ComplaintKind> {
        if self.delayed.len() >= WAITING_MAX || self.delayed_bytes > WAITING_BYTES_MAX {
            return Err(ComplaintKind::Flood);
        }
        self.delays += 1;
        self.delayed_bytes += line.len();
        let (due, src, dest) = (Instant::now() + latency, src.to_owned(), dest.to_owned());
        self.delayed.push(Reverse(Delayed { due, number: self.delays, src, dest, line }));
        Ok(())
    }

    fn first_due(&self) -> Option<Instant> {
        self.delayed.peek().map(|Reverse(message)| message.due)
    }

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
    fn deliver(&mut self, node: &str, line: &[u8], early: bool) -> Delivery {
        let Some(Some(input)) = self.inputs.get(node) else { return Delivery::Down };
        let delivery = match self.is_maelstrom {
            true => input
                .deliver(&[format!("{{\"id\":{},", self.deliveries).as_bytes(), &line[1..]].concat(), early),
            false => input.deliver(line, early),
        };
        if delivery == Delivery::Done {
            self.deliveries += 1;
            self.log_received(line);
        }
        delivery
    }

    /// Delivers all messages that are due, and returns when the next one is.
    fn deliver_due(&mut self, now: Instant) -> Option<Instant> {
        loop {
            let due = self.first_due()?;
            if due > now {
                return Some(due);
            }
            let Reverse(message) = self.delayed.pop()?;
            self.delayed_bytes -= message.line.len();
            if is_service(&message.dest) {
                // A request that is nested too deeply stays without an answer.
                let _ = self.serve(&message.dest, &message.src, &String::from_utf8_lossy(&message.line));
            } else if is_service(&message.src) {
                self.deliver(&message.dest, &message.line, true);
            } else if self.links.passes(&message.src, &message.dest) {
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
        let network = Network::new(&nodes, &Program::default(), 1);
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
