//! Takes each message to its receiver, with the latency, loss and partitions of the run.

use super::console;
use super::input::{Delivery, Input, WAITING_BYTES_MAX, WAITING_MAX};
use super::journal::Journal;
use super::links::Links;
use crate::Program;
use crate::conditions::{Conditions, Latency};
use crate::protocol::message::{Message, line, parse};
use crate::protocol::services::{Services, is_service};
use cluster::testbed::gate::{Carried, Gate, Passage};
use cluster::testbed::{Traffic, Treatment};
use cluster::{Link, NodeIndex};
use evidence::complaint::ComplaintKind;
use evidence::journal::Fate;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Random stream of the network, so that it does not disturb the operations of the same seed.
const STREAM: u64 = 100;
/// In Maelstrom, the request of a client may arrive between two messages that a node sent together. To allow that, a message
/// keeps this distance from the one before on its link, which is the resolution of the timers...
const SPACING: Duration = Duration::from_millis(1);
/// ...unless it would be late by more than this.
const LATE_MAX: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(crate) struct Router {
    program: Program,
    rng: ChaCha8Rng,
    pub(crate) links: Links,
    gate: Arc<Gate>,
    services: Services,
    /// Standard input of each node; `None` while its process does not run.
    pub(crate) inputs: BTreeMap<String, Option<Arc<Input>>>,
    /// Messages of other nodes, and their size in bytes, for each node that has yet to answer `init`.
    held: BTreeMap<String, (Vec<Vec<u8>>, usize)>,
    delayed: BinaryHeap<Reverse<Delayed>>,
    delayed_bytes: usize,
    /// When the last message of each link is due, if messages are spaced.
    last_due: BTreeMap<[String; 2], Instant>,
    /// Number of messages between nodes.
    pub(crate) sent: u64,
    /// Number of messages that were delayed, and that were delivered.
    delays: u64,
    deliveries: u64,
    /// Number of messages between servers, which are nodes and services.
    pub(crate) server_messages: u64,
    pub(crate) cost: Cost,
    pub(crate) journal: Option<Journal>,
}

/// The recorded operations, and the messages between servers until the last one ended.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Cost {
    pub(crate) messages: u64,
    pub(crate) operations: u64,
}

/// A message between servers that is on its way. The order is that of arrival.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    due: Instant,
    number: u64,
    sent: Instant,
    ends: [String; 2],
    line: Vec<u8>,
}

impl Router {
    pub(crate) fn new(nodes: &[String], program: &Program, gate: Arc<Gate>, seed: u64) -> Router {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        Router {
            program: program.clone(),
            rng,
            links: Links::default(),
            gate,
            services: Services::new(program.is_maelstrom),
            inputs: nodes.iter().map(|node| (node.clone(), None)).collect(),
            held: nodes.iter().map(|node| (node.clone(), Default::default())).collect(),
            delayed: BinaryHeap::new(),
            delayed_bytes: 0,
            last_due: BTreeMap::new(),
            sent: 0,
            delays: 0,
            deliveries: 0,
            server_messages: 0,
            cost: Cost::default(),
            journal: None,
        }
    }

    /// Connects the standard input of a node's new process.
    pub(crate) fn connect(&mut self, node: &str, input: Arc<Input>) {
        self.held.entry(node.to_owned()).or_default();
        self.inputs.insert(node.to_owned(), Some(input));
    }

    /// From now on, other nodes reach this node. It also gets what they sent while it started.
    pub(crate) fn release(&mut self, node: &str) {
        for line in self.held.remove(node).unwrap_or_default().0 {
            self.deliver(node, &line, true);
        }
    }

    /// Delivers a client's request at once. Returns false if the node's process does not run. The harness's own requests are
    /// `early`: they reach every node, also one that still starts.
    pub(crate) fn request(&mut self, ends @ [_, node]: [&str; 2], line: &[u8], early: bool) -> bool {
        self.log_sent(line);
        let is_cut = !early && self.links.unreachable.contains(node);
        let delivery = (!is_cut).then(|| self.deliver(node, line, early));
        self.note(ends, line, None, delivery.map_or(Fate::Cut, fate));
        delivery != Some(Delivery::Down)
    }

    /// Notes a node's message to a client.
    pub(crate) fn answer(&mut self, ends: [&str; 2], line: &[u8]) {
        self.log_sent(line);
        self.log_received(line);
        self.note(ends, line, None, Fate::Delivered);
    }

    /// Sends a node's message to a node or a service. `text` is the line that the node printed.
    pub(crate) fn send(
        &mut self,
        node: &str,
        message: &Message<'_>,
        text: &[u8],
        traffic: &Traffic,
    ) -> Result<(), ComplaintKind> {
        let ends = [node, &message.dest];
        let line = match self.program.is_maelstrom {
            // A message that a node passes on gets a new `id`.
            true => line(&message.src, &message.dest, message.body),
            false => [text, b"\n"].concat(),
        };
        if is_service(&message.dest) {
            return self.send_with_service(ends, line);
        }
        if !self.inputs.contains_key(&*message.dest) {
            return Err(ComplaintKind::UnknownDestination);
        }
        self.sent += 1;
        self.count(&line);
        let Conditions { latency, loss, duplication } = self.program.conditions;
        let treatment = self.treatment(node, message, traffic);
        if treatment.is_dropped || loss > 0.0 && self.rng.random_bool(loss) {
            self.note(ends, &line, None, Fate::Lost);
            return Ok(());
        }
        if let Some(delay) = treatment.repeat {
            let delay = delay + latency.draw(&mut self.rng);
            self.carry(ends, line.clone(), delay)?;
        }
        let copy = (duplication > 0.0 && self.rng.random_bool(duplication)).then(|| line.clone());
        copy.into_iter().chain([line]).try_for_each(|line| match latency {
            Latency::Constant(latency) if self.program.is_maelstrom && treatment.delay.is_zero() => {
                self.carry_spaced(ends, line, latency)
            }
            _ => {
                let latency = latency.draw(&mut self.rng);
                self.carry(ends, line, latency + treatment.delay)
            }
        })
    }

    /// Faults spare the messages of a node to itself. They do not repeat a client's request that a node passes on, since
    /// clients never send one twice.
    fn treatment(&self, node: &str, message: &Message<'_>, traffic: &Traffic) -> Treatment {
        let Some(link) = self.link([node, &message.dest]) else { return Treatment::default() };
        let is_cut = self.links.is_blocked(node, &message.dest);
        traffic.on_send(link, &message.type_name(), is_cut, message.src == node, Instant::now())
    }

    /// `None` unless the ends are two nodes.
    fn link(&self, ends: [&str; 2]) -> Option<Link> {
        let [from, to] =
            ends.map(|name| self.program.nodes.iter().position(|other| other == name).map(NodeIndex));
        Some(Link::new(from?, to?)).filter(|link| link.from != link.to)
    }

    /// Keeps the order of a link.
    fn carry_spaced(
        &mut self,
        ends: [&str; 2],
        line: Vec<u8>,
        latency: Duration,
    ) -> Result<(), ComplaintKind> {
        let (now, link) = (Instant::now(), ends.map(str::to_owned));
        let earliest = now + latency;
        let due = self
            .last_due
            .get(&link)
            .map_or(earliest, |last| (*last + SPACING).clamp(earliest, earliest + LATE_MAX));
        self.last_due.insert(link, due);
        if due > now {
            return self.delay(ends, line, now, due);
        }
        self.deliver_due(now);
        self.arrive(ends, line, None)
    }

    /// Sends a request to a service, or its answer.
    fn send_with_service(&mut self, ends: [&str; 2], line: Vec<u8>) -> Result<(), ComplaintKind> {
        self.count(&line);
        let latency = self.program.is_maelstrom.then(|| self.program.conditions.latency.draw(&mut self.rng));
        self.carry(ends, line, latency.unwrap_or_default())
    }

    fn carry(&mut self, ends: [&str; 2], line: Vec<u8>, latency: Duration) -> Result<(), ComplaintKind> {
        if latency.is_zero() {
            return self.arrive(ends, line, None);
        }
        let now = Instant::now();
        self.delay(ends, line, now, now + latency)
    }

    fn delay(
        &mut self,
        ends: [&str; 2],
        line: Vec<u8>,
        sent: Instant,
        due: Instant,
    ) -> Result<(), ComplaintKind> {
        if self.delayed.len() >= WAITING_MAX || self.delayed_bytes > WAITING_BYTES_MAX {
            return Err(ComplaintKind::Flood);
        }
        self.delays += 1;
        self.delayed_bytes += line.len();
        let ends = ends.map(str::to_owned);
        self.delayed.push(Reverse(Delayed { due, number: self.delays, sent, ends, line }));
        Ok(())
    }

    pub(crate) fn first_due(&self) -> Option<Instant> {
        self.delayed.peek().map(|Reverse(message)| message.due)
    }

    /// Delivers all messages that are due, and returns when the next one is.
    pub(crate) fn deliver_due(&mut self, now: Instant) -> Option<Instant> {
        while self.first_due()? <= now {
            let Reverse(Delayed { sent, ends: [from, to], line, .. }) = self.delayed.pop()?;
            self.delayed_bytes -= line.len();
            // A message that its receiver cannot take is lost.
            let _ = self.arrive([&from, &to], line, Some(sent));
        }
        self.first_due()
    }

    fn arrive(
        &mut self,
        ends @ [from, to]: [&str; 2],
        text: Vec<u8>,
        sent: Option<Instant>,
    ) -> Result<(), ComplaintKind> {
        if is_service(to) {
            self.log_received(&text);
            self.note(ends, &text, sent, Fate::Delivered);
            let request = serde_json::from_slice::<Message<'_>>(&text)
                .ok()
                .and_then(|message| parse(message.body.get()));
            let answer =
                self.services.answer(to, from, &request.ok_or(ComplaintKind::NoMessage)?, &mut self.rng);
            return self.send_with_service([to, from], line(to, from, answer));
        }
        if !self.gate.is_idle()
            && let Some(link) = self.link(ends)
        {
            let name =
                serde_json::from_slice::<Message<'_>>(&text).map(|message| message.type_name().into_owned());
            self.gate.push(Carried::new(link, &name.unwrap_or_default(), text, sent));
            return self.pass_gate();
        }
        let is_cut = !self.links.passes(from, to);
        self.hand_over(ends, text, sent, is_cut)
    }

    /// Carries out the decisions of the gate, until it has no further one.
    pub(crate) fn pass_gate(&mut self) -> Result<(), ComplaintKind> {
        let mut outcome = Ok(());
        loop {
            let nodes = &self.program.nodes;
            let is_cut = |link: Link| self.links.is_blocked(&nodes[link.from.0], &nodes[link.to.0]);
            let Some((Carried { link, line, sent, .. }, passage)) = self.gate.pop(is_cut) else {
                return outcome;
            };
            let [from, to] = [link.from, link.to].map(|node| nodes[node.0].clone());
            if passage == Passage::Dropped {
                self.note([&from, &to], &line, sent, Fate::Lost);
            } else {
                let is_cut = passage == Passage::Cut && !self.links.passes(&from, &to);
                outcome = outcome.and(self.hand_over([&from, &to], line, sent, is_cut));
            }
        }
    }

    fn hand_over(
        &mut self,
        ends @ [from, to]: [&str; 2],
        text: Vec<u8>,
        sent: Option<Instant>,
        is_cut: bool,
    ) -> Result<(), ComplaintKind> {
        if is_cut {
            self.note(ends, &text, sent, Fate::Cut);
        } else if self.held.contains_key(to) && !is_service(from) {
            self.note(ends, &text, sent, Fate::Held);
            self.hold(to, text);
        } else {
            let delivery = self.deliver(to, &text, true);
            self.note(ends, &text, sent, fate(delivery));
            if delivery == Delivery::Full {
                return Err(ComplaintKind::Flood);
            }
        }
        Ok(())
    }

    /// Keeps a message until its receiver knows its name.
    fn hold(&mut self, node: &str, line: Vec<u8>) {
        // A node that stays down makes no other node a flooder.
        if let Some((lines, bytes)) = self.held.get_mut(node)
            && lines.len() < WAITING_MAX / 2
            && *bytes < WAITING_BYTES_MAX / 2
        {
            *bytes += line.len();
            lines.push(line);
        }
    }

    /// See [`Input::deliver`].
    fn deliver(&mut self, node: &str, line: &[u8], early: bool) -> Delivery {
        let Some(Some(input)) = self.inputs.get(node) else { return Delivery::Down };
        let with_id = || [format!("{{\"id\":{},", self.deliveries).as_bytes(), &line[1..]].concat();
        let delivery =
            input.deliver(self.program.is_maelstrom.then(with_id).as_deref().unwrap_or(line), early);
        if delivery == Delivery::Done {
            self.deliveries += 1;
            self.log_received(line);
        }
        delivery
    }

    fn count(&mut self, line: &[u8]) {
        self.log_sent(line);
        self.server_messages += 1;
    }

    fn note(&mut self, ends: [&str; 2], line: &[u8], sent: Option<Instant>, fate: Fate) {
        if let Some(journal) = &mut self.journal {
            journal.add(ends, line, sent, fate);
        }
    }

    fn log_sent(&self, line: &[u8]) {
        if self.program.logs_sent {
            console::print("send", line);
        }
    }

    fn log_received(&self, line: &[u8]) {
        if self.program.logs_received {
            console::print("recv", line);
        }
    }
}

fn fate(delivery: Delivery) -> Fate {
    match delivery {
        Delivery::Done => Fate::Delivered,
        Delivery::Down | Delivery::Full => Fate::Down,
    }
}
