//! Maps the operations of a mix to the requests of `lin-kv`: `read`, `write` and `cas`.

use super::message::{Body, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, push_number};
use crate::http2::{Answer, Failure};
use crate::interval::Interval;
use crate::mix::{Action, Kind, Workload};
use crate::source::{CALLS_MAX, Source, Token};

/// Values up to this size in bytes are integers, which every adapter takes. Larger ones are strings.
pub(super) const INTEGER_BYTES: usize = 8;
/// Integers stay below this limit, so that they fit 32 bits.
const INTEGER_MAX: u64 = 1 << 31;

const MAPPED: [Action; 5] = [Action::Put, Action::Insert, Action::Get, Action::ReadModifyWrite, Action::Stm];

/// Refuses a workload that needs more than `lin-kv`, or than a driver has.
pub(super) fn check(workload: &Workload, has_driver: bool) -> Result<(), String> {
    let mapped = [&MAPPED[..], if has_driver { &[Action::Scan, Action::Delete] } else { &[] }].concat();
    let is_mapped = |action| mapped.contains(action) || has_driver && matches!(action, Action::Named(_));
    let unmapped = workload.mix.0.iter().find(|(action, _)| !is_mapped(action));
    let lack = match unmapped {
        _ if workload.kind != Kind::Calls => format!("`{}`", workload.name),
        Some((action, _)) => format!("the operation `{action}`"),
        None if workload.watching.is_some() => "a watch".to_owned(),
        None if workload.compact_every.is_some() => "a compaction".to_owned(),
        None => return Ok(()),
    };
    let why = if has_driver { "" } else { ", and an adapter has only read, write and cas" };
    let names: Vec<&str> = mapped.into_iter().map(Action::name).collect();
    Err(format!("{lack} needs etcd's API{why}; choose a load of {}", names.join(", ")))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request<'a> {
    Read,
    Write,
    /// Holds the expected value as JSON.
    Cas(&'a str),
}

impl Request<'_> {
    /// The request of the call that an operation has in flight. The expected value is not kept.
    fn of(action: Action, token: &Token) -> Request<'static> {
        match action {
            Action::Put | Action::Insert => Request::Write,
            _ if token.calls.is_multiple_of(2) => Request::Read,
            Action::Stm if token.calls != CREATING => Request::Cas(""),
            _ => Request::Write,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Request::Read => "read",
            Request::Write => "write",
            Request::Cas(_) => "cas",
        }
    }
}

/// Stands for the number of calls while `stm` writes a key that does not exist, which `cas` cannot do.
const CREATING: u8 = u8::MAX;

#[derive(Debug)]
pub(super) struct LinKv {
    source: Source,
    /// The last integer that was written to a key without a history.
    integer: u64,
}

impl LinKv {
    pub(super) fn new(source: Source) -> LinKv {
        LinKv { source: source.into_text(), integer: 0 }
    }

    pub(super) fn draw(&mut self, due_ns: u64, now: u64) -> (Token, Request<'static>) {
        let (op, key) = self.source.choose();
        let token = self.source.token(op, key, due_ns, now);
        (token, Request::of(self.source.action(op), &token))
    }

    /// Appends the fields of a request. A written value is `tag`, or starts with it, if that is given.
    pub(super) fn write(&mut self, request: Request<'_>, key: u64, tag: Option<u64>, out: &mut Vec<u8>) {
        for part in ["\"type\":\"", request.name(), "\",\"key\":"] {
            out.extend_from_slice(part.as_bytes());
        }
        push_number(out, key);
        let parts = match request {
            Request::Read => return,
            Request::Write => [",\"value\":", "", ""],
            Request::Cas(from) => [",\"from\":", from, ",\"to\":"],
        };
        parts.iter().for_each(|part| out.extend_from_slice(part.as_bytes()));
        let value = self.source.draw_value();
        if value.len() <= INTEGER_BYTES {
            self.integer = (self.integer + 1) % INTEGER_MAX;
            return push_number(out, tag.unwrap_or(self.integer));
        }
        out.push(b'"');
        let start = out.len();
        if let Some(tag) = tag {
            push_number(out, tag);
            out.push(b'-');
        }
        out.extend_from_slice(value.get(out.len() - start..).unwrap_or_default());
        out.push(b'"');
    }

    /// See [`Source::on_answer`].
    pub(super) fn count(
        &self,
        token: &Token,
        answer: Answer,
        interval: &mut Interval,
    ) -> Result<Answer, Failure> {
        self.source.on_answer(token, answer, interval)
    }

    /// Judges the answer to a call. Also returns the operation's next call, if it needs one.
    pub(super) fn answer<'a>(
        &mut self,
        token: &Token,
        body: &Body<'a>,
    ) -> (Result<Answer, Failure>, Option<(Token, Request<'a>)>) {
        let action = self.source.action(token.op);
        let request = Request::of(action, token);
        let next = |calls, request| Some((Token { calls, ..*token }, request));
        let found = match (request, body.status()) {
            (Request::Read, Some(Ok("read"))) => match body.value {
                // The adapter has not converted the store's text.
                Some(value) if is_quoted_integer(value.get()) => return (Err(Failure::Malformed), None),
                Some(value) => Some(value.get()).filter(|value| *value != "null"),
                None => return (Err(Failure::Malformed), None),
            },
            (Request::Read, Some(Err(KEY_DOES_NOT_EXIST))) => None,
            (Request::Write, Some(Ok("write"))) | (Request::Cas(_), Some(Ok("cas"))) => {
                if action == Action::Insert {
                    self.source.on_inserted();
                }
                return (Ok(Answer::default()), None);
            }
            (Request::Cas(_), Some(Err(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED)))
                if token.calls < CALLS_MAX =>
            {
                return (Ok(Answer::default()), next(token.calls + 1, Request::Read));
            }
            (_, Some(Err(code))) => return (Err(Failure::of_adapter(code)), None),
            (_, Some(Ok(_)) | None) => return (Err(Failure::Malformed), None),
        };
        let mod_revision = found.is_some().into();
        let answer = Answer { mod_revision, tag: found.and_then(tag).unwrap_or(0), ..Answer::default() };
        let next = match (action, found) {
            (Action::ReadModifyWrite, _) => next(1, Request::Write),
            (Action::Stm, Some(from)) => next(token.calls + 1, Request::Cas(from)),
            (Action::Stm, None) => next(CREATING, Request::Write),
            _ => None,
        };
        (Ok(answer), next)
    }
}

fn tag(value: &str) -> Option<u64> {
    match value.strip_prefix('"') {
        Some(text) => {
            let end = text.bytes().take(21).position(|byte| byte == b'-')?;
            text[..end].parse().ok()
        }
        None => value.strip_suffix(".0").unwrap_or(value).parse().ok(),
    }
}

fn is_quoted_integer(value: &str) -> bool {
    let text = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    text.is_some_and(|text| text.len() <= INTEGER_BYTES && text.parse::<u64>().is_ok())
}
