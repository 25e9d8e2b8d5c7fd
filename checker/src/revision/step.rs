//! Operations as the replay sees them: a request to a store and the constraints from its response.

use std::ops::Deref;

use crate::history::OpId;
use crate::linearizability::Call;
use crate::spec::kv::{KvOp, Reply, may_mutate, mutates};
use crate::spec::kv_types::{
    Compare, CompareOp, CompareTarget, KeyRange, KeyValue, PutRequest, RangeRequest, Request, Response,
    TxnRequest,
};
use crate::spec::register::{Action, Found, RegisterOp};

/// An operation of the replay.
#[derive(Clone, Debug, PartialEq)]
pub struct Step<'a> {
    /// The operation's identifier in the history.
    pub id: OpId,
    /// The request.
    pub request: StepRequest<'a>,
    /// The constraints from the response; [`Expectation::Unknown`] if the outcome is unknown.
    pub expect: Expectation<'a>,
    /// The revision in the response; 0 if the outcome is unknown.
    pub rev: i64,
    /// Whether the response may come from an older revision than the newest (a serializable read).
    pub stale_allowed: bool,
    /// Position of its invocation in the history.
    pub invoked: u64,
    /// Position of its return in the history; `u64::MAX` if the outcome is unknown.
    pub returned: u64,
    /// Number of the member that received the request; 0 if unknown.
    pub member: u32,
    /// Cached results of [`Step::is_write`] and [`Step::proves`], which are called often.
    write: bool,
    proves: i64,
}

/// The request of a step, borrowed if possible. This keeps steps small, so that scanning a history is fast.
#[derive(Clone, Debug, PartialEq)]
pub enum StepRequest<'a> {
    /// A request of a recorded operation.
    There(&'a Request),
    /// A request built for this step.
    Here(Box<Request>),
}

impl Deref for StepRequest<'_> {
    type Target = Request;

    fn deref(&self) -> &Request {
        match self {
            StepRequest::There(request) => request,
            StepRequest::Here(request) => request,
        }
    }
}

/// The facts that a response tells about the store.
#[derive(Clone, Debug, PartialEq)]
pub enum Expectation<'a> {
    /// There was no response.
    Unknown,
    /// The full response.
    Response(&'a Response),
    /// The value of one key.
    Found(Option<Found>),
    /// That the write took effect.
    Written,
    /// Whether the compare of a transaction held.
    Swapped(bool),
}

impl Step<'_> {
    /// Returns whether the operation created the revision in its response.
    pub fn is_write(&self) -> bool {
        self.write
    }

    /// Returns whether this is a compaction, which has no place in the order of revisions.
    pub fn is_compaction(&self) -> bool {
        matches!(*self.request, Request::Compact { .. })
    }

    /// Returns the newest revision that certainly existed when the operation returned: normally the one in its
    /// response. A compaction proves only the revision that it compacts at, because the store fills in the response
    /// header later.
    pub(crate) fn proves(&self) -> i64 {
        self.proves
    }

    /// Returns whether the operation has no response and may have created a revision.
    pub fn may_have_written(&self) -> bool {
        self.expect == Expectation::Unknown && may_mutate(&self.request)
    }

    /// Returns whether the recorded response matches the store's.
    pub fn fits(&self, reply: &Reply) -> bool {
        match (&self.expect, &reply.response) {
            (Expectation::Unknown | Expectation::Written, _) => true,
            (Expectation::Response(response), given) => response.admits(given),
            (Expectation::Found(found), Response::Range { kvs, .. }) => found_fits(found.as_ref(), kvs),
            (Expectation::Swapped(swapped), Response::Txn { succeeded, .. }) => swapped == succeeded,
            (Expectation::Found(_) | Expectation::Swapped(_), _) => false,
        }
    }
}

fn found_fits(found: Option<&Found>, kvs: &[KeyValue]) -> bool {
    match (found, kvs) {
        (None, []) => true,
        (Some(found), [pair]) => {
            pair.value.parse() == Ok(found.value)
                && found.mod_revision.is_none_or(|revision| revision == pair.mod_revision)
                && found.version.is_none_or(|version| version == pair.version)
        }
        (None | Some(_), _) => false,
    }
}

/// Converts `kv` operations to steps; `None` if a response has no revision.
pub fn from_kv<'a>(calls: &'a [Call<KvOp>], serializable: &'a [Call<KvOp>]) -> Option<Vec<Step<'a>>> {
    let step = |call: &'a Call<KvOp>, stale_allowed: bool| {
        let (expect, rev) = match &call.op.answer {
            None => (Expectation::Unknown, 0),
            Some(answer) => (Expectation::Response(&answer.response), answer.rev?),
        };
        Some(new_step(call, StepRequest::There(&call.op.request), expect, rev, stale_allowed))
    };
    let linearizable = calls.iter().map(|call| step(call, false));
    let mut steps = Vec::with_capacity(calls.len() + serializable.len());
    for step in linearizable.chain(serializable.iter().map(|call| step(call, true))) {
        steps.push(step?);
    }
    Some(steps)
}

/// Converts `register` operations to steps, as requests to a store. `revs` returns the revision in an operation's
/// response. `None` if a response has no revision.
pub fn from_register(
    calls: &[Call<RegisterOp>],
    serializable: &[Call<RegisterOp>],
    revs: impl Fn(OpId) -> Option<i64>,
) -> Option<Vec<Step<'static>>> {
    let step = |call: &Call<RegisterOp>, stale_allowed: bool| {
        let (request, expect) = register_request(&call.op);
        let request = StepRequest::Here(Box::new(request));
        if call.returned.is_none() {
            return Some(new_step(call, request, Expectation::Unknown, 0, stale_allowed));
        }
        Some(new_step(call, request, expect, revs(call.id)?, stale_allowed))
    };
    let linearizable = calls.iter().map(|call| step(call, false));
    linearizable.chain(serializable.iter().map(|call| step(call, true))).collect()
}

/// Returns the requests of `kv` operations.
pub(crate) fn kv_requests(calls: &[Call<KvOp>]) -> Vec<(OpId, Request)> {
    calls.iter().map(|call| (call.id, call.op.request.clone())).collect()
}

/// Returns the requests of `register` operations, as requests to a store.
pub(crate) fn register_requests(calls: &[Call<RegisterOp>]) -> Vec<(OpId, Request)> {
    calls.iter().map(|call| (call.id, register_request(&call.op).0)).collect()
}

fn new_step<'a, Op>(
    call: &Call<Op>,
    request: StepRequest<'a>,
    expect: Expectation<'a>,
    rev: i64,
    stale_allowed: bool,
) -> Step<'a> {
    let write = match &expect {
        Expectation::Unknown | Expectation::Found(_) => false,
        Expectation::Response(response) => mutates(&request, response),
        Expectation::Written => true,
        Expectation::Swapped(swapped) => *swapped,
    };
    let proves = match *request {
        Request::Compact { revision } => revision.min(rev),
        Request::Range(_) | Request::Put(_) | Request::Delete(_) | Request::Txn(_) => rev,
    };
    Step {
        id: call.id,
        write,
        proves,
        request,
        expect,
        rev,
        stale_allowed,
        invoked: call.invoked,
        returned: call.returned.unwrap_or(u64::MAX),
        member: 0,
    }
}

fn register_request(op: &RegisterOp) -> (Request, Expectation<'static>) {
    let key = op.key.to_string();
    let keys = KeyRange { key: key.clone(), end: None };
    let put =
        |value: i64| Request::Put(PutRequest { key: key.clone(), value: value.to_string(), prev_kv: false });
    match &op.action {
        Action::Read(found) => {
            (Request::Range(RangeRequest { keys, ..RangeRequest::default() }), Expectation::Found(*found))
        }
        Action::Write { value, .. } => (put(*value), Expectation::Written),
        Action::Cas { old, new, swapped, .. } => {
            let target = match old {
                Some(old) => CompareTarget::Value(old.to_string()),
                None => CompareTarget::Version(0),
            };
            let compare = vec![Compare { keys, op: CompareOp::Equal, target }];
            let txn = TxnRequest { compare, success: vec![put(*new)], failure: Vec::new() };
            (Request::Txn(txn), swapped.map_or(Expectation::Unknown, Expectation::Swapped))
        }
    }
}
