//! The transport for a built-in driver. The worker's thread runs its clients, each with one call at a time.

use super::alarm::Alarm;
use super::nodes::Requests;
use super::slot::{Ended, Slot, Step};
use crate::budget::WriteBudget;
use crate::drive::Plan;
use crate::http2::{Answer, Failure};
use crate::mix::{Action, Workload};
use crate::source::{CALLS_MAX, Source, Token};
use crate::trace::{Act, Tracer, complete};
use crate::transport::{Ledger, Pace, RunMax, Transport};
use drivers::{Driver, Error, ErrorKind, NamedRequest, Session};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::task::coop::unconstrained;

/// Size of a key with its namespace.
const KEY_BYTES: usize = 32;

/// The state that all workers and loads of a bench share.
pub(super) struct BuiltIn {
    pub driver: Arc<dyn Driver>,
    pub requests: Vec<NamedRequest>,
    pub nodes: Vec<String>,
    /// Number of successful operations of each node.
    pub served: Arc<[AtomicU64]>,
    /// Number of named requests so far.
    pub named: AtomicU64,
}

pub(super) struct Direct<'a> {
    clients: Clients<'a>,
    alarm: Alarm,
    runtime: Runtime,
}

struct Clients<'a> {
    shared: &'a BuiltIn,
    workload: Arc<Workload>,
    deadline: Duration,
    unique: [u64; 2],
    budget: Option<Arc<WriteBudget>>,
    /// The size of each named request without its arguments. It may have a large literal body.
    named_bytes: Vec<usize>,
    source: Source,
    text_pool: Arc<str>,
    /// Takes the place of the source.
    own: Option<&'a mut dyn Requests>,
    tracer: Option<Tracer>,
    pools: Vec<Pool>,
    /// Most calls on one node, so that a silent one leaves connections for the others.
    node_calls_max: usize,
    /// The call that each client has in flight.
    tokens: Vec<Option<Token>>,
    calls: FuturesUnordered<BoxFuture<'static, Ended>>,
}

/// The clients of one node.
#[derive(Default)]
struct Pool {
    #[expect(clippy::vec_box, reason = "a slot moves into each call")]
    idle: Vec<Box<Slot>>,
    in_flight: usize,
}

impl<'a> Direct<'a> {
    pub(super) fn new(
        shared: &'a BuiltIn,
        plan: &Plan,
        source: Source,
        own: Option<&'a mut dyn Requests>,
    ) -> io::Result<Direct<'a>> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let alarm = runtime.block_on(async { Alarm::new() })?;
        let nodes = shared.nodes.len();
        let source = source.into_text();
        let clients = Clients {
            shared,
            workload: Arc::clone(&plan.workload),
            deadline: plan.deadline,
            unique: plan.unique,
            budget: plan.budget.clone(),
            named_bytes: shared
                .requests
                .iter()
                .map(|request| serde_json::to_vec(&request.fields).map_or(0, |text| text.len()))
                .collect(),
            text_pool: source.text_pool(),
            source,
            own,
            tracer: plan.trace.clone().map(|trace| Tracer::new(trace, nodes)),
            pools: (0..nodes).map(|_| Pool::default()).collect(),
            node_calls_max: plan.in_flight_max.div_ceil(nodes * plan.workers.max(1)),
            tokens: Vec::new(),
            calls: FuturesUnordered::new(),
        };
        Ok(Direct { clients, alarm, runtime })
    }
}

impl Transport for Direct<'_> {
    /// Each session connects when it needs to, and keeps its own deadline.
    fn maintain(&mut self, _: &mut Ledger, _: u64) {}

    fn nodes(&self) -> Vec<String> {
        self.clients.shared.nodes.clone()
    }

    fn kinds(&self) -> Option<Vec<&'static str>> {
        self.clients.own.as_ref().map(|own| own.names())
    }

    fn established(&self) -> usize {
        self.clients.pools.len()
    }

    fn start(&mut self, ledger: &mut Ledger, run_max: RunMax, due_ns: u64, now: u64) -> bool {
        self.clients.start(ledger, run_max, due_ns, now)
    }

    fn skip(&mut self) -> u8 {
        let Clients { own, source, tokens, .. } = &mut self.clients;
        own.as_mut().map_or_else(|| source.choose().0, |own| own.skip(tokens.len()))
    }

    fn flush(&mut self, ledger: &mut Ledger) {
        let clients = &mut self.clients;
        self.runtime.block_on(unconstrained(poll_fn(|context| Poll::Ready(clients.poll(ledger, context)))));
    }

    fn wait(&mut self, ledger: &mut Ledger, timeout: Duration) {
        let Direct { clients, alarm, runtime } = self;
        alarm.set(ledger.now(), timeout);
        runtime.block_on(unconstrained(poll_fn(|context| {
            if clients.poll(ledger, context) { Poll::Ready(()) } else { alarm.poll(context) }
        })));
    }
}

impl Clients<'_> {
    fn start(&mut self, ledger: &mut Ledger, run_max: RunMax, due_ns: u64, now: u64) -> bool {
        let in_flight =
            |node: usize| Some(self.pools[node].in_flight).filter(|calls| *calls < self.node_calls_max);
        let Some(node) = ledger.turn.next(self.pools.len(), run_max, in_flight) else { return false };
        let mut slot = self.pools[node].idle.pop().unwrap_or_else(|| {
            self.tokens.push(None);
            let session = Session::new(Arc::clone(&self.shared.driver), node, self.deadline);
            Box::new(Slot::new(self.tokens.len() - 1, node, session))
        });
        let token = if let Some(own) = &mut self.own {
            let mut body = vec![b'{'];
            let op = own.next(slot.client, &mut body);
            body.push(b'}');
            slot.step = Step::Request(serde_json::from_slice(&body).expect("a workload writes JSON"));
            Token::first(op, 0, due_ns, now)
        } else {
            let (op, key) = self.source.choose();
            slot.key = key;
            slot.step = self.first_step(self.source.action(op), &mut slot.numbers);
            self.source.token(op, key, due_ns, now)
        };
        self.pools[node].in_flight += 1;
        self.send(slot, Token { node: node as u16, ..token })
    }

    fn first_step(&mut self, action: Action, numbers: &mut Vec<i64>) -> Step {
        match action {
            Action::Put | Action::Insert => Step::Put,
            Action::Get | Action::ReadModifyWrite | Action::Stm => Step::Get,
            Action::Delete => Step::Delete,
            Action::Scan => {
                Step::Scan(self.source.draw_number(1..=self.workload.scan_max.cast_signed()) as u64)
            }
            Action::Named(name) => {
                let requests = &self.shared.requests;
                let index = requests.iter().position(|request| request.name == name);
                let index = index.expect("the mix has only the file's requests");
                // Beyond the keys, so that it can name a new row.
                let [first, step] = self.unique;
                let count = self.shared.named.fetch_add(1, Ordering::Relaxed);
                let unique = self.workload.key_count + first + step * count;
                numbers.clear();
                numbers.push(unique.cast_signed());
                let ranges = requests[index].draw.values();
                numbers.extend(ranges.map(|[least, greatest]| self.source.draw_number(*least..=*greatest)));
                Step::Named(index)
            }
            Action::GetSerializable
            | Action::List
            | Action::Count
            | Action::TxnPut
            | Action::Update
            | Action::Event => {
                unreachable!("`check` refuses {action}")
            }
        }
    }

    /// Returns false if the budget refuses the call, which is then no longer in flight.
    fn send(&mut self, mut slot: Box<Slot>, mut token: Token) -> bool {
        let mut tag = None;
        if let Some(tracer) = self.tracer.as_mut().filter(|tracer| tracer.covers(slot.key))
            && matches!(slot.step, Step::Get | Step::Put)
        {
            tag = matches!(slot.step, Step::Put).then(|| tracer.value());
            let act = tag.map_or(Act::Read { serializable: false }, Act::Write);
            token.trace =
                tracer.invoke(slot.node, &self.shared.nodes[slot.node], slot.key.to_string().as_bytes(), act);
        }
        if matches!(slot.step, Step::Put | Step::Cas | Step::Named(_)) {
            let drawn = self.source.draw_value_range();
            slot.value = match tag {
                None => (Arc::clone(&self.text_pool), drawn),
                Some(tag) => {
                    let mut text = format!("{tag}-");
                    text += self.text_pool[drawn].get(text.len()..).unwrap_or_default();
                    (text.as_str().into(), 0..text.len())
                }
            };
        }
        if !self.admits(&slot) {
            complete(&mut self.tracer, &token, &Err(Failure::NotSent));
            if let Some(own) = &mut self.own {
                own.complete(slot.client, None);
            }
            self.release(slot);
            return false;
        }
        self.tokens[slot.client] = Some(token);
        self.calls.push(Box::pin(slot.call()));
        true
    }

    /// Charges a call that may enlarge the store.
    fn admits(&self, slot: &Slot) -> bool {
        let Some(budget) = &self.budget else { return true };
        let bytes = match &slot.step {
            Step::Put | Step::Cas => slot.value_bytes(),
            Step::Named(index) if !self.shared.driver.only_reads(*index) => {
                self.named_bytes[*index] + slot.value_bytes()
            }
            Step::Request(body) if self.own.as_ref().is_some_and(|own| own.is_write(slot.client)) => {
                body.to_string().len()
            }
            Step::Get | Step::Delete | Step::Scan(_) | Step::Named(_) | Step::Request(_) => return true,
        };
        budget.admit_write(KEY_BYTES + bytes).is_ok()
    }

    fn release(&mut self, slot: Box<Slot>) {
        let pool = &mut self.pools[slot.node];
        pool.in_flight -= 1;
        pool.idle.push(slot);
    }

    /// Advances the calls. Returns whether one has ended.
    fn poll(&mut self, ledger: &mut Ledger, context: &mut Context<'_>) -> bool {
        let mut has_ended = false;
        while let Poll::Ready(Some(ended)) = self.calls.poll_next_unpin(context) {
            self.end_call(ledger, ended);
            has_ended = true;
        }
        has_ended
    }

    fn end_call(&mut self, ledger: &mut Ledger, (mut slot, result): Ended) {
        let now = ledger.now();
        let token = self.tokens[slot.client].take().expect("each call has a token");
        let is_late = now.saturating_sub(token.call_ns) >= ledger.deadline_ns;
        let (outcome, next) = self.judge(&slot, &token, &result);
        let mut outcome = outcome.map_err(|failure| if is_late { Failure::Deadline } else { failure });
        complete(&mut self.tracer, &token, &outcome);
        if self.own.is_none() {
            outcome = outcome.and_then(|answer| self.source.on_answer(&token, answer, &mut ledger.interval));
        } else if let Some(lookup) = self.own.as_ref().and_then(|own| own.lookup()) {
            outcome = ledger.interval.count_read(token.op, lookup).and(outcome);
        }
        match (outcome, next, result) {
            (Ok(_), Some(step), _) => {
                slot.step = step;
                if !self.send(slot, Token { call_ns: now, calls: token.calls + 1, trace: 0, ..token }) {
                    ledger.end(&token, now, &Err(Failure::NotSent));
                }
                return;
            }
            (Ok(_), None, _) => _ = self.shared.served[slot.node].fetch_add(1, Ordering::Relaxed),
            (Err(_), _, Err(error)) => {
                ledger
                    .interval
                    .error
                    .get_or_insert_with(|| format!("{}: {error}", self.shared.nodes[slot.node]));
                let is_down = error.status.is_none()
                    && matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Setting);
                slot.must_rest = is_down && matches!(ledger.pace, Pace::Closed { .. });
            }
            (Err(_), _, Ok(_)) => {}
        }
        ledger.end(&token, now, &outcome);
        self.release(slot);
    }

    /// The outcome of a call, and the next step of its operation.
    fn judge(
        &mut self,
        slot: &Slot,
        token: &Token,
        result: &Result<usize, Error>,
    ) -> (Result<Answer, Failure>, Option<Step>) {
        let answer = Answer { bytes: *result.as_ref().unwrap_or(&0), ..Answer::default() };
        let kind = result.as_ref().err().map(|error| error.kind);
        let is_declined = matches!(kind, Some(ErrorKind::NotFound | ErrorKind::Precondition));
        let outcome = result.as_ref().map(|_| answer).map_err(failure);
        if let Some(own) = &mut self.own {
            let fits = own.complete(slot.client, Some(&slot.found));
            return match outcome {
                Ok(_) if !fits => (Err(Failure::Malformed), None),
                Err(_) if is_declined => (Ok(answer), None),
                outcome => (outcome, None),
            };
        }
        let action = self.source.action(token.op);
        match slot.step {
            Step::Get if matches!(kind, None | Some(ErrorKind::NotFound)) => {
                let is_found = kind.is_none();
                let next = match action {
                    Action::Stm if is_found => Some(Step::Cas),
                    _ => matches!(action, Action::Stm | Action::ReadModifyWrite).then_some(Step::Put),
                };
                let tag = if token.trace == 0 { 0 } else { tag(&slot.found).unwrap_or(0) };
                (Ok(Answer { mod_revision: is_found.into(), tag, ..answer }), next)
            }
            Step::Cas if is_declined && token.calls < CALLS_MAX => (Ok(answer), Some(Step::Get)),
            Step::Scan(_) => {
                let is_found = answer.bytes > 0 || self.workload.values.min() == 0;
                (outcome.map(|answer| Answer { mod_revision: is_found.into(), ..answer }), None)
            }
            Step::Put if action == Action::Insert && outcome.is_ok() => {
                self.source.on_inserted();
                (outcome, None)
            }
            Step::Get | Step::Put | Step::Cas | Step::Delete | Step::Named(_) | Step::Request(_) => {
                (outcome, None)
            }
        }
    }
}

impl Drop for Clients<'_> {
    /// A stopped load leaves calls in flight.
    fn drop(&mut self) {
        for (client, token) in self.tokens.iter().enumerate() {
            let Some(token) = token else { continue };
            complete(&mut self.tracer, token, &Err(Failure::Lost));
            if let Some(own) = &mut self.own {
                own.complete(client, None);
            }
        }
    }
}

fn failure(error: &Error) -> Failure {
    error.status.map_or(Failure::of_adapter(error.kind.code()), Failure::Http)
}

/// The number before the first `-` of a recorded value.
fn tag(value: &[u8]) -> Option<u64> {
    str::from_utf8(value.split(|byte| *byte == b'-').next()?).ok()?.parse().ok()
}
