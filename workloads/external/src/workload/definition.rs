//! The parts of a workload: its definition, its generator, and its requests.

use super::mix::Mix;
use crate::protocol::message::{Body, body};
use crate::protocol::wide;
use checker::history::event::OpError;
use harness::{Completion, Impossible, Wanted};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

/// The facts about a workload that a run needs.
pub(super) struct ProtocolWorkload {
    /// The name, as in the protocol.
    pub(super) name: &'static str,
    /// The guarantee, in one line.
    pub(super) about: &'static str,
    /// The workload as which the checker judges the history.
    pub(super) judged_as: &'static str,
    pub(super) has_levels: bool,
    /// The kinds of requests with their default weights, the main write first; empty if there is only one kind.
    pub(super) weights: &'static [(&'static str, u32)],
    /// The fields of [`Mix`] that apply, besides the rate and the weights.
    pub(super) settings: &'static [&'static str],
    pub(super) create: fn(&Mix) -> Box<dyn Sender>,
}

/// A request of a client, and how it is recorded.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// The function in the history.
    pub(crate) f: &'static str,
    /// The key in the history.
    pub(crate) key: Option<String>,
    /// The argument in the history.
    pub(crate) value: Value,
    pub(crate) body: Body,
    /// Whether the request changes nothing, so that it has no effect without an answer.
    pub(crate) read_only: bool,
    /// Whether a model judges it, and so gets every error as it is.
    pub(crate) is_verbatim: bool,
    /// Converts the answer to the result in the history; `None` if the answer does not fit the request.
    pub(crate) result: fn(&Request, &Body) -> Option<Value>,
    /// Returns the next request of a read that needs several; its results are arrays, which are joined. It is the same
    /// request if the answer was empty although data is known to follow.
    pub(crate) more: fn(&Request, &Body) -> Option<Body>,
    /// For such a read, the position up to which data is known to exist.
    pub(crate) known_end: u64,
}

impl Request {
    /// Creates a write whose answer has no result.
    pub(crate) fn new(f: &'static str, key: Option<String>, value: Value, message: Value) -> Request {
        Request {
            f,
            key,
            value,
            body: body(message),
            read_only: false,
            is_verbatim: false,
            result: |_, _| Some(Value::Null),
            more: |_, _| None,
            known_end: 0,
        }
    }
}

/// The result field of an answer. Go writes an empty list as null, and may leave out empty fields.
pub(super) fn field_or(answer: &Body, field: &str, empty: Value) -> Option<Value> {
    let is_bare = || answer.keys().all(|name| ["type", "msg_id", "in_reply_to"].contains(&name.as_str()));
    match answer.get(field) {
        Some(Value::Null) => Some(empty),
        Some(found) => as_written(found.clone()),
        None => is_bare().then_some(empty),
    }
}

/// A value that was read, or a list of them, as the history records it. JSON makes no difference between 7 and 7.0.
/// `None` for "7": an adapter has not converted the store's text, and the checks would take it for a value that no client wrote.
pub(super) fn as_written(found: Value) -> Option<Value> {
    /// Larger floating-point numbers stand for several integers.
    const EXACT_MAX: f64 = (1_u64 << 53) as f64;
    match found {
        Value::Array(all) => all.into_iter().map(as_written).collect(),
        Value::String(text) if text.parse::<u64>().is_ok_and(|number| number.to_string() == text) => None,
        Value::Number(number) => match number.as_f64() {
            Some(float) if float.fract() == 0.0 && float.abs() < EXACT_MAX => Some((float as i64).into()),
            Some(_) | None => Some(number.into()),
        },
        other => match other["$number"].as_str().and_then(wide::whole) {
            Some(integer) => Some(integer.into()),
            None => Some(other),
        },
    }
}

/// Sends a workload over the protocol: it draws the requests of one run, and learns from their answers.
pub(crate) trait Sender: Send {
    /// The request that every node gets after `init`.
    fn setup(&self, _nodes: &[String]) -> Option<Body> {
        None
    }

    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request;

    /// The same for a run, which may know the node that gets the request. A benchmark does not call it.
    fn next_for(&mut self, _node: Option<usize>, rng: &mut ChaCha8Rng) -> Request {
        self.next(rng)
    }

    /// See [`Load::next_read`](harness::Load::next_read).
    fn next_read(&mut self, _rng: &mut ChaCha8Rng) -> Option<Request> {
        None
    }

    /// Sometimes returns a request that takes the place of the next one, and that only a check needs: one that the store must
    /// refuse, or a read of a growing object. A benchmark sends none.
    fn probe(&mut self, _rng: &mut ChaCha8Rng) -> Option<Request> {
        None
    }

    /// Returns a read of a key that may have been replaced; `None` while none has been. A node that has lost old data may
    /// serve it only for a while. A benchmark sends none.
    fn revisit(&mut self, _rng: &mut ChaCha8Rng) -> Option<Request> {
        None
    }

    /// Returns a new write that a healthy store accepts, whatever the load left behind. The drain or the final reads must
    /// cover it.
    fn last_write(&mut self) -> Request;

    /// Returns a write that a healthy store accepts, however often it is called and whatever the answers were.
    fn any_write(&mut self) -> Request {
        self.last_write()
    }

    /// The requests, in their order, that show whether a key of the load still takes writes. The drain or the final reads must cover
    /// them.
    fn rewrites(&mut self, _key: u64) -> Vec<Request> {
        Vec::new()
    }

    /// Whether [`Sender::rewrites`] replace the value of their key.
    fn overwrites(&self) -> bool {
        false
    }

    /// For a queue: a request that puts a new element in, and one that takes an element of the same queue.
    fn round_trip(&mut self) -> Option<[Request; 2]> {
        None
    }

    /// See [`Load::create`](harness::Load::create).
    fn create(&mut self, _wanted: &Wanted) -> Option<Result<Request, Impossible>> {
        None
    }

    /// See [`Load::read_and_write_for_backup`](harness::Load::read_and_write_for_backup).
    fn read_and_write_for_backup(&mut self, _key: usize) -> Option<[Request; 2]> {
        None
    }

    /// Calls one of the next three methods.
    fn learn(&mut self, request: &Request, completion: &Completion) {
        match completion {
            Completion::Ok(result, _) => self.on_ok(request, result),
            Completion::Fail(error) => self.on_fail(request, error),
            Completion::Info(_) => self.on_info(request),
        }
    }

    /// Called in a run after [`Sender::learn`], with the node that got the request.
    fn observe(&mut self, _node: usize, _request: &Request, _completion: &Completion) {}

    /// Takes the real outcome of a request that [`Sender::learn`] got as a timeout. Returns whether the final reads will
    /// allow for it.
    fn learn_late(&mut self, request: &Request, completion: &Completion) -> bool {
        self.learn(request, completion);
        true
    }

    /// Called for each request of the load that succeeded.
    fn on_ok(&mut self, _request: &Request, _result: &Value) {}

    /// Called for each request of the load that certainly had no effect.
    fn on_fail(&mut self, _request: &Request, _error: &OpError) {}

    /// Called for each request of the load whose outcome is unknown.
    fn on_info(&mut self, _request: &Request) {}

    /// Requests before the load whose results show values of an earlier run. No key has been replaced yet, so they are few.
    fn first_reads(&self) -> Vec<Request> {
        self.final_reads()
    }

    /// A read of any key, if the workload takes ever new ones.
    fn read_of(&self, _key: u64) -> Option<Request> {
        None
    }

    /// The reads that every node gets after the faults are healed. They cover everything that was written.
    fn final_reads(&self) -> Vec<Request> {
        Vec::new()
    }

    /// A final read as it is sent to one node.
    fn renew(&mut self, read: &Request) -> Request {
        read.clone()
    }

    /// Whether Maelstrom gives each node only one final read.
    fn is_read_once(&self) -> bool {
        false
    }

    /// The next requests between healing and the final reads, which may depend on all earlier answers; empty at their end.
    fn closing_requests(&self) -> Vec<Request> {
        Vec::new()
    }

    /// For objects that cannot be read: requests that take out what must still be there. A request for a queue takes one
    /// element, or returns null; a request for a lock releases it.
    fn drains(&self) -> Vec<Request> {
        Vec::new()
    }
}
