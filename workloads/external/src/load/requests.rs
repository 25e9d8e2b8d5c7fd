//! A workload of the protocol as the load of the run loop: sends its requests, and records their answers.

use super::completion::{REFUSED, judge, judge_and_complain};
use super::converge::{SETTLE_LIMIT, converge};
use super::deliveries;
use super::drain::{close, drain};
use super::late::{LateAnswers, Overdue};
use super::old_keys;
use super::shared::{Shared, State};
use super::support::Support;
use super::written_keys::WrittenKeys;
use crate::protocol::calls::{HARNESS, Response};
use crate::protocol::error_code::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, name};
use crate::transport::connections::Connections;
use crate::transport::network::Network;
use crate::workload::{Guarantee, Request, Sender, abridge, failure_of};
use checker::history::event::{OpError, ProcessId};
use evidence::complaint::ComplaintKind;
use harness::{Clients, Completion, Impossible, Invocation, Load, Settings, Wanted};
use parking_lot::{Mutex, MutexGuard};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot::Receiver;
use tokio::time::sleep;

/// Maximum number of requests for one read.
const PARTS_MAX: usize = 10_000;
/// Number of empty answers in a row after which a read ends although data is missing.
const EMPTY_PARTS_MAX: usize = 50;
/// One of so many requests reads an old key: usually, and soon after a request that the store has not served. Restarts and
/// elections show as such requests, with every kind of store.
const REVISIT_EVERY: [u32; 2] = [16, 5];
/// Number of requests that count as soon.
const SOON: u64 = 200;
/// Random stream of the requests.
pub(crate) const STREAM: u64 = 102;

pub(crate) struct Requests {
    shared: Arc<Shared>,
    late: LateAnswers,
    guarantee: Guarantee,
}

pub(crate) struct Client {
    node: usize,
    process: ProcessId,
    deadline: Duration,
    /// The completion of its last request in full length, until the history has it.
    completion: Option<Completion>,
    /// The channel of the answer, if its last request timed out.
    overdue: Option<Receiver<Response>>,
}

impl Requests {
    pub(crate) fn new(
        connections: Arc<Connections>,
        workload: Box<dyn Sender>,
        guarantee: Guarantee,
        support: Support,
        seed: u64,
        settings: &Settings,
    ) -> Requests {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let state = State {
            workload,
            support,
            rng,
            drawn: 0,
            sent: 0,
            wary_until: 0,
            served_late: 0,
            consumers: BTreeSet::new(),
            written: WrittenKeys::default(),
            is_closing: false,
        };
        let shared = Arc::new(Shared { connections, state: Mutex::new(state) });
        let late = LateAnswers::new(Arc::clone(&shared), Arc::clone(&settings.recorder));
        Requests { late, shared, guarantee }
    }

    pub(crate) fn guarantee(&self) -> Guarantee {
        self.guarantee
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.shared.state.lock()
    }

    fn network(&self) -> &Network {
        &self.shared.connections.network
    }

    pub(crate) fn with_workload<T>(&self, look: impl FnOnce(&dyn Sender) -> T) -> T {
        look(&*self.lock().workload)
    }

    /// See [`State::consumers`].
    pub(crate) fn consumers(&self) -> BTreeSet<(usize, ProcessId)> {
        self.lock().consumers.clone()
    }

    fn draw(&self, node: Option<usize>) -> Request {
        let State { workload, rng, drawn, wary_until, .. } = &mut *self.lock();
        *drawn += 1;
        let revisits = rng.random_ratio(1, REVISIT_EVERY[usize::from(drawn < wary_until)]);
        let revisit = if revisits { workload.revisit(rng) } else { None };
        revisit.or_else(|| workload.probe(rng)).unwrap_or_else(|| workload.next_for(node, rng))
    }

    /// Sends a request, and the further ones that a long read needs. The workload does not learn of it.
    async fn ask(&self, request: &Request, client: &mut Client) -> Completion {
        if let Some(error) = failure_of(request) {
            return Completion::Fail(error);
        }
        if let Some(gate) = self.shared.connections.write_gate.get()
            && !request.read_only
            && !gate.0(serde_json::to_vec(&request.body).map_or(0, |body| body.len()))
        {
            let text = "the store has no room for it".to_owned();
            return Completion::Fail(OpError { kind: "not-sent".to_owned(), text });
        }
        let network = self.network();
        let node = &self.shared.connections.ids[client.node];
        let (mut request, mut all) = (request.clone(), Vec::new());
        let mut empty_parts = 0;
        for _ in 0..PARTS_MAX {
            let asked =
                network.ask_or_give_up(HARNESS + 1 + client.process, node, &request.body, client.deadline);
            let response = match asked.await {
                Ok(response) => response,
                Err(overdue) => {
                    client.overdue = all.is_empty().then_some(overdue);
                    return judge(&request, None).0;
                }
            };
            let outcome = judge_and_complain(network, node, &request, &response);
            let Response::Body(answer) = response else { return outcome };
            let next = (request.more)(&request, &answer);
            empty_parts = if next.as_ref() == Some(&request.body) { empty_parts + 1 } else { 0 };
            match (outcome, next) {
                (Completion::Ok(Value::Array(part), _), Some(next)) if empty_parts < EMPTY_PARTS_MAX => {
                    all.extend(part);
                    request.body = next;
                }
                // Some stores answer a poll beyond the end of a log as if the log did not exist.
                (Completion::Ok(part, _), _) if !all.is_empty() => {
                    all.extend(part.as_array().into_iter().flatten().cloned());
                    return Completion::Ok(all.into(), None);
                }
                (outcome, _) => return outcome,
            }
        }
        let text = format!("a read did not end after {PARTS_MAX} requests");
        network.complaints.add(node, ComplaintKind::WrongAnswer, None, &text);
        Completion::Fail(OpError { kind: "malformed".to_owned(), text })
    }
}

impl Load for Requests {
    type Client = Client;
    type Op = Request;
    /// As in Maelstrom.
    const FAILS_OVER: bool = false;
    /// A node may still work through the load.
    const FINAL_DEADLINE: Duration = Duration::from_secs(5);
    const FINAL_READS_AT_ONCE: usize = 64;
    const IS_AUDITED: bool = true;

    fn open(&self, node: usize, process: ProcessId, deadline: Duration) -> Client {
        Client { node, process, deadline, completion: None, overdue: None }
    }

    fn next(&self) -> Request {
        self.draw(None)
    }

    fn next_for(&self, node: usize) -> Request {
        self.draw(Some(node))
    }

    fn next_read(&self) -> Option<Request> {
        let State { workload, rng, .. } = &mut *self.lock();
        if self.network().is_maelstrom { None } else { workload.next_read(rng) }
    }

    fn invocation(request: &Request) -> Invocation {
        let mut value = request.value.clone();
        abridge(&mut value);
        Invocation { f: request.f, key: request.key.clone(), value }
    }

    async fn execute(&self, request: &Request, client: &mut Client) -> Completion {
        let _admitted = self.shared.connections.admission.read().await;
        let mut completion = self.ask(request, client).await;
        client.completion = Some(completion.clone());
        if let Completion::Ok(result, _) = &mut completion {
            abridge(result);
        }
        completion
    }

    /// The workload learns only now. Otherwise a request that depends on this one could precede its completion in the history.
    fn on_recorded(&self, request: &Request, client: &mut Client, invocation: u64) {
        self.network().count_operation();
        if let Some(completion) = client.completion.take() {
            let state = &mut *self.lock();
            state.sent += u64::from(request.f != "dequeue");
            state.workload.learn(request, &completion);
            state.workload.observe(client.node, request, &completion);
            state.written.observe(client.node, request, &completion);
            state.support.observe(client.node, request, &completion);
            if request.f == "dequeue" && !matches!(completion, Completion::Fail(_)) {
                state.consumers.insert((client.node, client.process));
            }
            if !harness::is_service(&completion) {
                state.wary_until = state.drawn + SOON;
            }
        }
        if let Some(response) = client.overdue.take() {
            let node = self.shared.connections.ids[client.node].clone();
            self.late.expect(Overdue { request: request.clone(), node, invocation }, response);
        }
    }

    fn create(&self, wanted: &Wanted) -> Option<Result<Request, Impossible>> {
        self.lock().workload.create(wanted)
    }

    fn read_and_write_for_backup(&self, key: usize) -> Option<[Request; 2]> {
        self.lock().workload.read_and_write_for_backup(key)
    }

    fn on_abandoned(&self, request: &Request, completion: &Completion) {
        self.lock().workload.learn(request, completion);
    }

    fn is_write(request: &Request) -> bool {
        !request.read_only
    }

    fn is_turned_away(_: &Client, completion: &Completion) -> bool {
        matches!(completion, Completion::Fail(error) if error.kind == REFUSED)
    }

    fn served_late(&self) -> u64 {
        self.lock().served_late
    }

    async fn audit_data(clients: &Clients<Requests>, limit: Duration) -> io::Result<Option<String>> {
        let state = &clients.load.shared.state;
        let refused = old_keys::rewrite(clients, state, limit).await?;
        Ok(refused.or(deliveries::audit(clients, state, limit.max(SETTLE_LIMIT)).await?))
    }

    async fn conclude(clients: &Clients<Requests>, limit: Duration) -> io::Result<Option<String>> {
        let Clients { load, settings, .. } = clients;
        settings.stop.run_until_cancelled(load.late.wait(settings.late_limit)).await;
        load.lock().is_closing = true;
        let sent = load.lock().sent;
        let limit = limit.max(SETTLE_LIMIT);
        let undrained = close(clients, limit).await?.or(drain(clients, sent, limit).await?);
        let mut behind = None;
        if load.network().is_maelstrom && load.with_workload(|workload| workload.is_read_once()) {
            // As in Maelstrom, a node whose reads only become fresh by repetition fails.
            settings.stop.run_until_cancelled(sleep(SETTLE_LIMIT)).await;
        } else if load.guarantee.may_differ() && !load.final_reads().is_empty() {
            // Other workloads have an anomaly for a node that stays behind.
            behind = converge(clients, limit).await?.filter(|_| load.guarantee.is_of_transactions);
        }
        Ok(undrained.map(str::to_owned).or(behind))
    }

    fn final_reads(&self) -> Vec<Request> {
        self.lock().workload.final_reads()
    }

    fn renew(&self, read: &Request) -> Request {
        self.lock().workload.renew(read)
    }

    fn answers_read(request: &Request, error: &OpError) -> bool {
        let is_absent = request.is_verbatim && error.kind == name(KEY_DOES_NOT_EXIST);
        is_absent || !request.read_only && error.kind == name(PRECONDITION_FAILED)
    }

    fn last_write(&self) -> Option<Request> {
        Some(self.lock().workload.last_write())
    }
}
