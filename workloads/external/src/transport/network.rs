//! The network of a run, as clients, the processes of nodes and faults use it.

use super::input::Input;
use super::journal::Journal;
use super::links::Links;
use super::router::{Cost, Router};
use crate::Program;
use crate::protocol::calls::{Calls, HARNESS, Response};
use crate::protocol::complaint::Complaints;
use crate::protocol::message::{Body, Message, is_client};
use crate::protocol::schema;
use cluster::testbed::Traffic;
use evidence::complaint::ComplaintKind;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::sync::oneshot::Receiver;

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) calls: Calls,
    pub(crate) complaints: Complaints,
    /// See [`Program::is_maelstrom`].
    pub(crate) is_maelstrom: bool,
    pub(crate) traffic: Traffic,
    router: Mutex<Router>,
    /// Notified if a message is due earlier than all others.
    earlier: Notify,
}

impl Network {
    /// Adapters have the default settings of a program.
    pub(crate) fn new(nodes: &[String], program: &Program, seed: u64) -> Network {
        let traffic = Traffic::default();
        Network {
            calls: Calls::default(),
            complaints: Complaints::default(),
            is_maelstrom: program.is_maelstrom,
            router: Mutex::new(Router::new(nodes, program, Arc::clone(&traffic.gate), seed)),
            earlier: Notify::new(),
            traffic,
        }
    }

    fn lock(&self) -> MutexGuard<'_, Router> {
        self.router.lock()
    }

    /// See [`Router::connect`].
    pub(crate) fn connect(&self, node: &str, input: Arc<Input>) {
        self.lock().connect(node, input);
    }

    /// See [`Router::release`].
    pub(crate) fn release(&self, node: &str) {
        self.lock().release(node);
    }

    /// Begins a journal or ends it, and returns the one before.
    pub(crate) fn replace_journal(&self, journal: Option<Journal>) -> Option<Journal> {
        std::mem::replace(&mut self.lock().journal, journal)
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

    /// Counts an operation that has ended, with the messages so far.
    pub(crate) fn count_operation(&self) {
        let router = &mut *self.lock();
        router.cost = Cost { messages: router.server_messages, operations: router.cost.operations + 1 };
    }

    /// Sends a client's request, and waits for the answer; `None` after the time limit.
    pub(crate) async fn ask(
        &self,
        client: u64,
        node: &str,
        request: &Body,
        limit: Duration,
    ) -> Option<Response> {
        self.ask_or_give_up(client, node, request, limit).await.ok()
    }

    /// The same, but after the time limit it returns the channel on which a late answer comes.
    pub(crate) async fn ask_or_give_up(
        &self,
        client: u64,
        node: &str,
        request: &Body,
        limit: Duration,
    ) -> Result<Response, Receiver<Response>> {
        let mut sent = self.calls.begin(client, node, request);
        if !self.lock().request([&format!("c{client}"), node], &sent.line, client == HARNESS) {
            self.calls.refuse(sent.id);
        }
        let Ok(response) = tokio::time::timeout(limit, &mut sent.response).await else {
            self.calls.give_up(sent.id);
            return Err(sent.response);
        };
        let response = response.expect("a call keeps its sender until it has a response");
        if let (true, Response::Body(answer)) = (self.is_maelstrom, &response)
            && let Some(why) = schema::violation(answer)
        {
            self.complaints.add(node, ComplaintKind::WrongAnswer, None, &why);
        }
        Ok(response)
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
        // A node may pass on a client's request, and another node may answer it in the name of the first, as in Maelstrom.
        if message.src != node && !is_client(&message.src) && !self.lock().inputs.contains_key(&*message.src)
        {
            return complain(ComplaintKind::WrongSource);
        }
        if is_client(&message.dest) {
            self.lock().answer([node, &message.dest], text);
            return self.calls.answer(&message).unwrap_or_else(complain);
        }
        let mut router = self.lock();
        let first = router.first_due();
        let sent = router.send(node, &message, text, &self.traffic);
        if router.first_due() != first {
            self.earlier.notify_one();
        }
        sent.unwrap_or_else(complain);
    }

    /// Delivers delayed messages when they are due, and those that the gate lets go on. Never ends.
    pub(crate) async fn carry(&self) {
        loop {
            let next = self.lock().deliver_due(Instant::now());
            tokio::select! {
                () = tokio::time::sleep_until(next.unwrap_or_else(Instant::now).into()), if next.is_some() => {}
                () = self.earlier.notified() => {}
                // A message that its receiver cannot take is lost.
                () = self.traffic.gate.changed() => drop(self.lock().pass_gate()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::input::WAITING_MAX;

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
