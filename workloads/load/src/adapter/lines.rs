//! The transport for adapters: lines of JSON on the pipes of each node.

use super::calls::{Call, Calls, Stray};
use super::inside::Inside;
use super::limit::Waits;
use super::lin_kv::{LinKv, Request};
use super::message::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Reply, push_number};
use super::nodes::{Nodes, Pipes, Requests};
use crate::budget::WriteBudget;
use crate::flaw::InsideTimes;
use crate::http2::{Answer, Failure};
use crate::source::Token;
use crate::trace::{Act, Open, Tracer, complete};
use crate::transport::{Ledger, RunMax, Transport};
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::sys::time::TimeSpec;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A node gets no new operation while this many bytes wait for room in its pipe. Operations wait in the backlog then.
const BUFFERED_BYTES_MAX: usize = 64 << 10;
/// Interval between two looks for new processes, and at the requests in the pipes, in ns.
const LOOK_NS: u64 = 2_000_000;

pub(super) enum Generator<'a> {
    LinKv(Box<LinKv>),
    Own(&'a mut dyn Requests),
}

/// The state that outlasts a load, because answers may arrive during the next one.
#[derive(Debug, Default)]
pub(super) struct Ongoing {
    pub calls: Calls,
    pub waits: Waits,
    pub inside: Inside,
    /// The same of the last measured load.
    pub measured: (Waits, InsideTimes),
    /// Number of successful operations of each node.
    pub served: Arc<[AtomicU64]>,
    /// Number of answers that fit no request, with the first one.
    pub strays: Option<(u64, String)>,
}

/// The pipes of a node, and the requests for it.
#[derive(Default)]
struct Link {
    name: String,
    pipes: Option<Box<dyn Pipes>>,
    is_ready: bool,
    /// Requests since the last write.
    output: Vec<u8>,
    buffered_bytes: usize,
    in_flight: usize,
}

pub(super) struct Lines<'a> {
    nodes: &'a dyn Nodes,
    links: Vec<Link>,
    generator: Generator<'a>,
    ongoing: &'a mut Ongoing,
    tracer: Option<Tracer>,
    /// The traced calls that ended without an answer, by `msg_id`.
    overdue: BTreeMap<u64, (Call, Open)>,
    next_look_ns: u64,
    pub budget: Option<Arc<WriteBudget>>,
}

impl Transport for Lines<'_> {
    fn maintain(&mut self, ledger: &mut Ledger, now: u64) {
        let deadline_ns = ledger.deadline_ns;
        while let Some(call) = self.ongoing.calls.expire(|token| token.call_ns + deadline_ns <= now) {
            self.fail(ledger, &call, now, Failure::Deadline);
        }
        for link in &mut self.links {
            if let Some(pipes) = link.pipes.as_ref()
                && link.buffered_bytes > 0
            {
                link.buffered_bytes = pipes.buffered_bytes();
            }
        }
        if self.next_look_ns == 0 {
            self.look(ledger, now);
        }
    }

    fn nodes(&self) -> Vec<String> {
        self.nodes.names()
    }

    fn kinds(&self) -> Option<Vec<&'static str>> {
        match &self.generator {
            Generator::LinKv(_) => None,
            Generator::Own(requests) => Some(requests.names()),
        }
    }

    fn established(&self) -> usize {
        self.links.iter().filter(|link| link.is_ready).count()
    }

    fn start(&mut self, ledger: &mut Ledger, run_max: RunMax, due_ns: u64, now: u64) -> bool {
        let node = ledger.turn.next(self.links.len(), run_max, |at| {
            let link = &self.links[at];
            let has_room = link.output.len() + link.buffered_bytes < BUFFERED_BYTES_MAX;
            (link.is_ready && has_room).then_some(link.in_flight)
        });
        let Some(node) = node else { return false };
        let client = self.ongoing.calls.client();
        let (token, request) = match &mut self.generator {
            Generator::LinKv(lin_kv) => lin_kv.draw(due_ns, now),
            Generator::Own(_) => (Token::first(0, 0, due_ns, now), Request::Read),
        };
        let refused = self.send(Call { token, node, client, id: 0 }, request);
        refused.inspect(|call| self.forget(call, Failure::NotSent)).is_none()
    }

    fn skip(&mut self) -> u8 {
        match &mut self.generator {
            Generator::LinKv(lin_kv) => lin_kv.draw(0, 0).0.op,
            Generator::Own(requests) => {
                let client = self.ongoing.calls.client();
                let op = requests.skip(client);
                self.ongoing.calls.release(client);
                op
            }
        }
    }

    fn flush(&mut self, _: &mut Ledger) {
        for link in self.links.iter_mut().filter(|link| !link.output.is_empty()) {
            if let Some(pipes) = &mut link.pipes {
                pipes.send(&link.output);
                link.buffered_bytes = pipes.buffered_bytes();
            }
            link.output.clear();
        }
    }

    fn wait(&mut self, ledger: &mut Ledger, timeout: Duration) {
        let open = || self.links.iter().enumerate().filter_map(|(at, link)| Some((at, link.pipes.as_ref()?)));
        let mut polled: Vec<_> =
            open().map(|(_, pipes)| PollFd::new(pipes.output(), PollFlags::POLLIN)).collect();
        // A wait that a signal interrupts is treated as a short wait.
        let _ = ppoll(&mut polled, Some(TimeSpec::from(timeout)), None);
        let readable = open().zip(&polled).filter(|(_, fd)| fd.any().unwrap_or(true));
        for node in readable.map(|((at, _), _)| at).collect::<Vec<_>>() {
            self.receive(ledger, node);
        }
        let now = ledger.now();
        // Before the next write, so that only requests count that stayed unread during the whole wait.
        if now >= self.next_look_ns {
            self.look(ledger, now);
        }
        self.flush(ledger);
    }
}

impl<'a> Lines<'a> {
    pub(super) fn new(
        nodes: &'a dyn Nodes,
        generator: Generator<'a>,
        ongoing: &'a mut Ongoing,
        tracer: Option<Tracer>,
    ) -> Lines<'a> {
        let links = nodes.names().into_iter().map(|name| Link { name, ..Link::default() }).collect();
        Lines {
            nodes,
            links,
            generator,
            ongoing,
            tracer,
            overdue: BTreeMap::new(),
            next_look_ns: 0,
            budget: None,
        }
    }

    /// Opens the pipes of new processes, and samples the unread requests.
    fn look(&mut self, ledger: &mut Ledger, now: u64) {
        self.next_look_ns = now + LOOK_NS;
        for node in 0..self.links.len() {
            let link = &self.links[node];
            // A descendant may keep the output of an ended process open.
            if link.is_ready && link.pipes.as_ref().is_some_and(|pipes| !pipes.is_ready()) {
                self.close(ledger, node);
            }
            let link = &mut self.links[node];
            if link.pipes.is_none() {
                link.pipes = self.nodes.open(node);
            }
            let Some(pipes) = &link.pipes else { continue };
            link.is_ready |= pipes.is_ready();
            let unread_bytes = if link.in_flight > 0 { pipes.unread_bytes() } else { 0 };
            let is_full = link.buffered_bytes > 0;
            self.ongoing.waits.sample(ledger.interval.index, node, link.in_flight, unread_bytes, is_full);
            let waiting_bytes = unread_bytes + link.buffered_bytes + link.output.len();
            self.ongoing.inside.look(node, waiting_bytes, now, now.saturating_sub(ledger.deadline_ns));
        }
    }

    /// Buffers a call. `request` is that of `lin-kv`; other generators draw their own. Returns a call that the budget has refused,
    /// which the caller must end.
    fn send(&mut self, mut call: Call, request: Request<'_>) -> Option<Call> {
        let Link { name, output: out, in_flight, .. } = &mut self.links[call.node];
        let start = out.len();
        call.token.node = call.node as u16;
        out.extend_from_slice(b"{\"src\":\"c");
        push_number(out, call.client as u64 + 1);
        for part in ["\",\"dest\":\"", name, "\",\"body\":{"] {
            out.extend_from_slice(part.as_bytes());
        }
        let fields = out.len();
        let is_write = match &mut self.generator {
            Generator::LinKv(lin_kv) => {
                let (key, mut tag) = (call.token.key, None);
                if let Some(tracer) = self.tracer.as_mut().filter(|tracer| tracer.covers(key)) {
                    tag = (request != Request::Read).then(|| tracer.value());
                    let act = tag.map_or(Act::Read { serializable: false }, Act::Write);
                    call.token.trace = tracer.invoke(call.node, name, key.to_string().as_bytes(), act);
                }
                lin_kv.write(request, key, tag, out);
                request != Request::Read
            }
            Generator::Own(requests) => {
                call.token.op = requests.next(call.client, out);
                self.budget.is_some() && requests.is_write(call.client)
            }
        };
        *in_flight += 1;
        if is_write
            && self.budget.as_ref().is_some_and(|budget| budget.admit_write(out.len() - fields).is_err())
        {
            out.truncate(start);
            return Some(call);
        }
        out.extend_from_slice(b",\"msg_id\":");
        let id = self.ongoing.calls.begin(call);
        push_number(out, id);
        out.extend_from_slice(b"}}\n");
        self.ongoing.waits.count(call.node, out.len() - start);
        self.ongoing.inside.on_sent(call.node, id, out.len() - start);
        None
    }

    fn receive(&mut self, ledger: &mut Ledger, node: usize) {
        let Some(mut pipes) = self.links[node].pipes.take() else { return };
        // One reading of the clock for all lines, after they have been read.
        let mut now = None;
        let before = ledger.interval.ok();
        let runs = pipes.receive(&mut |line| {
            let now = *now.get_or_insert_with(|| ledger.now());
            self.take_line(ledger, node, line, now)
        });
        self.ongoing.served[node].fetch_add(ledger.interval.ok() - before, Ordering::Relaxed);
        if runs {
            self.links[node].pipes = Some(pipes);
        } else {
            self.close(ledger, node);
        }
    }

    /// Fails the calls to a node whose process has ended.
    fn close(&mut self, ledger: &mut Ledger, node: usize) {
        let now = ledger.now();
        for call in self.ongoing.calls.lose(node) {
            self.fail(ledger, &call, now, Failure::Lost);
        }
        let name = std::mem::take(&mut self.links[node].name);
        ledger.interval.disconnects += 1;
        ledger.interval.error = Some(format!("{name}: its process ended"));
        self.links[node] = Link { name, ..Link::default() };
    }

    /// Handles a line of a node. Returns false if it is not for a client of the load.
    fn take_line(&mut self, ledger: &mut Ledger, node: usize, line: &[u8], now: u64) -> bool {
        let Some(reply) = Reply::parse(line) else { return false };
        let Some(client) = reply.client() else { return false };
        self.ongoing.inside.on_answer(node);
        match reply.body.in_reply_to.ok_or(Stray).and_then(|id| self.ongoing.calls.answer(id, client)) {
            Ok(Some(call)) => self.answer(ledger, &call, line, &reply, now),
            Ok(None) => self.answer_late(line, &reply),
            Err(Stray) => {
                let first = || (0, format!("{}: {}", self.links[node].name, quote(line)));
                self.ongoing.strays.get_or_insert_with(first).0 += 1;
            }
        }
        true
    }

    fn answer(&mut self, ledger: &mut Ledger, call: &Call, line: &[u8], reply: &Reply<'_>, now: u64) {
        let (outcome, mut next) = match &mut self.generator {
            Generator::LinKv(lin_kv) => lin_kv.answer(&call.token, &reply.body),
            Generator::Own(requests) => {
                let fits = requests.complete(call.client, Reply::raw_body(line));
                let outcome = match reply.body.status() {
                    Some(Ok(_)) if fits => Ok(Answer::default()),
                    Some(Err(KEY_DOES_NOT_EXIST..=PRECONDITION_FAILED)) => Ok(Answer::default()),
                    Some(Err(code)) => Err(Failure::of_adapter(code)),
                    Some(Ok(_)) | None => Err(Failure::Malformed),
                };
                (outcome, None)
            }
        };
        let link = &mut self.links[call.node];
        link.in_flight -= 1;
        complete(&mut self.tracer, &call.token, &outcome);
        let outcome = match &self.generator {
            Generator::LinKv(lin_kv) => {
                outcome.and_then(|answer| lin_kv.count(&call.token, answer, &mut ledger.interval))
            }
            Generator::Own(requests) => match requests.lookup() {
                Some(lookup) => ledger.interval.count_read(call.token.op, lookup).and(outcome),
                None => outcome,
            },
        };
        if let (Err(failure), None) = (outcome, &ledger.interval.error) {
            let text = match failure {
                Failure::Malformed => format!("the answer does not fit its request: {}", quote(line)),
                _ => reply.body.error(failure),
            };
            ledger.interval.error = Some(format!("{}: {text}", link.name));
        }
        match next.take_if(|_| outcome.is_ok()) {
            Some((token, request)) => {
                let token = Token { call_ns: now, trace: 0, ..token };
                if let Some(refused) = self.send(Call { token, ..*call }, request) {
                    self.fail(ledger, &refused, now, Failure::NotSent);
                }
            }
            None => {
                self.ongoing.calls.release(call.client);
                self.ongoing.inside.on_end(call.node, call.id, call.token.op, now);
                ledger.end(&call.token, now, &outcome.map(|answer| Answer { bytes: line.len(), ..answer }));
            }
        }
    }

    /// The figures count the call as failed, but a history judges its answer.
    fn answer_late(&mut self, line: &[u8], reply: &Reply<'_>) {
        let Some(id) = reply.body.in_reply_to else { return };
        match &mut self.generator {
            Generator::Own(requests) => requests.complete_late(id, Reply::raw_body(line)),
            Generator::LinKv(lin_kv) => {
                if let Some(((call, open), tracer)) = self.overdue.remove(&id).zip(self.tracer.as_ref()) {
                    let (outcome, _) = lin_kv.answer(&call.token, &reply.body);
                    tracer.complete_late(&open, &self.links[call.node].name, &outcome);
                }
            }
        }
    }

    /// Ends a call without an answer.
    fn fail(&mut self, ledger: &mut Ledger, call: &Call, now: u64, failure: Failure) {
        self.forget(call, failure);
        ledger.end(&call.token, now, &Err(failure));
    }

    fn forget(&mut self, call: &Call, failure: Failure) {
        if let Generator::Own(requests) = &mut self.generator {
            requests.give_up(call.client, &self.links[call.node].name, call.id);
        }
        if let Some(open) =
            self.tracer.as_mut().and_then(|tracer| tracer.complete(call.token.trace, &Err(failure)))
        {
            self.overdue.insert(call.id, (*call, open));
        }
        self.links[call.node].in_flight -= 1;
        self.ongoing.calls.release(call.client);
    }
}

impl Drop for Lines<'_> {
    /// A stopped load leaves calls in flight. They must not count in the next load.
    fn drop(&mut self) {
        while let Some(call) = self.ongoing.calls.expire(|_| true) {
            self.forget(&call, Failure::Lost);
        }
    }
}

/// The start of a line, for people.
fn quote(line: &[u8]) -> String {
    const BYTES_MAX: usize = 240;
    String::from_utf8_lossy(&line[..line.len().min(BYTES_MAX)]).into_owned()
}
