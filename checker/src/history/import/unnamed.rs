//! Matches calls and responses that name no client: a response belongs to the call with its identifier, or else to the
//! only open call that it fits.

use std::borrow::Cow;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::clients::unnamed;
use super::super::event::ProcessId;
use super::line::Line;
use super::words::Kind;

/// Open calls without a client, or of clients that have several at once.
#[derive(Debug, Default)]
pub(super) struct AnonymousCalls {
    open: Vec<OpenCall>,
    /// The further calls of clients, by their identifier.
    further: FxHashMap<(ProcessId, String), ProcessId>,
    next: u64,
}

#[derive(Debug)]
struct OpenCall {
    process: ProcessId,
    id: Option<String>,
    f: Option<Cow<'static, str>>,
    key: Option<String>,
    value: Value,
}

impl AnonymousCalls {
    /// Returns the process of an event of a client. A call gets its own process if the client `is_busy` with another, and
    /// an identifier tells which of them is answered later.
    pub(super) fn process_of(&mut self, client: ProcessId, is_busy: bool, line: &Line) -> ProcessId {
        let Some(call) = &line.call else { return client };
        let call = (client, call.clone());
        match line.kind {
            Kind::Invoke if is_busy => {
                let process = self.new_process();
                self.further.insert(call, process);
                process
            }
            Kind::Invoke => client,
            Kind::Ok | Kind::Fail | Kind::Info => self.further.remove(&call).unwrap_or(client),
        }
    }

    fn new_process(&mut self) -> ProcessId {
        self.next += 1;
        unnamed(self.next - 1)
    }

    /// Returns the process of an event. Each call gets its own process.
    pub(super) fn process(&mut self, line: &Line) -> Result<ProcessId, String> {
        if line.kind == Kind::Invoke {
            let process = self.new_process();
            let f = line.f.clone();
            let key = line.key.clone();
            let value = line.value.read().into_owned();
            self.open.push(OpenCall { process, id: line.call.clone(), f, key, value });
            return Ok(process);
        }
        let same = self.open.iter().position(|call| call.id.is_some() && call.id == line.call);
        if let Some(at) = same {
            return Ok(self.open.remove(at).process);
        }
        let mut fitting = (0..self.open.len()).filter(|at| self.open[*at].may_be_answered_by(line));
        let f = line.f.as_deref().unwrap_or("txn");
        match (fitting.next(), fitting.next()) {
            (None, _) => Err(format!("`{f}` is completed and was not invoked")),
            (Some(_), Some(_)) => Err(format!(
                "several calls of `{f}` are open here, and nothing tells which of them this answers; name the client of \
                 each event in `process`"
            )),
            (Some(at), None) => Ok(self.open.remove(at).process),
        }
    }
}

impl OpenCall {
    fn may_be_answered_by(&self, line: &Line) -> bool {
        (line.f.is_none() || self.f == line.f)
            && (line.key.is_none() || self.key == line.key)
            && (line.value.is_null() || answers(&self.value, &line.value.read()))
    }
}

/// Returns whether a response repeats the arguments of a call. A `null` argument matches any value.
fn answers(asked: &Value, answered: &Value) -> bool {
    match (asked, answered) {
        (Value::Null, _) => true,
        (Value::Array(asked), Value::Array(answered)) => {
            asked.len() == answered.len()
                && asked.iter().zip(answered).all(|(asked, answered)| answers(asked, answered))
        }
        _ => asked == answered,
    }
}
