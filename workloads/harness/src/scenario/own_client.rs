//! Records the operations that a test sends with its own client, and refuses those that no check could judge.

use super::fields::Mistake;
use super::final_reads::FinalReads;
use super::step::Invocation;
use crate::Completion;
use checker::History;
use checker::history::ALL_DOWN;
use checker::history::event::{Event, Header, OpError, ProcessId, What};
use checker::history::recorder::Recorder;
use checker::isolation::levels;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

/// How the history of a run is judged.
#[derive(Clone, Copy, Debug, Default)]
pub struct Promise {
    /// The checker's name of the workload.
    pub spec: &'static str,
    pub level: Option<&'static str>,
}

pub(super) struct OwnClient {
    recorder: Arc<Recorder>,
    promise: Promise,
    /// By their id.
    open: BTreeMap<u64, Open>,
    invoked: u64,
    sessions: BTreeMap<String, Session>,
    /// Whether two operations of one session have succeeded.
    has_order: bool,
    lacks_session: bool,
    /// Whether a written value or an added element was a list or an object.
    has_nested_values: bool,
    final_reads: FinalReads,
    /// The node that observations about the whole cluster name.
    first_node: String,
    are_all_down: bool,
}

struct Open {
    invocation: Invocation,
    process: ProcessId,
    /// Of its invocation in the history.
    position: u64,
}

struct Session {
    process: ProcessId,
    /// The id of its open operation.
    open: Option<u64>,
    has_succeeded: bool,
}

impl OwnClient {
    pub(super) fn new(recorder: Arc<Recorder>, promise: Promise, first_node: &str) -> OwnClient {
        OwnClient {
            recorder,
            promise,
            open: BTreeMap::new(),
            invoked: 0,
            sessions: BTreeMap::new(),
            has_order: false,
            lacks_session: false,
            has_nested_values: false,
            final_reads: FinalReads::default(),
            first_node: first_node.to_owned(),
            are_all_down: false,
        }
    }

    pub(super) fn on_fault(&mut self) {
        self.final_reads.on_fault();
    }

    /// The faults of a history cannot tell this, since one ends only after its server has answered.
    pub(super) fn set_all_down(&mut self, are_all_down: bool) -> io::Result<()> {
        if std::mem::replace(&mut self.are_all_down, are_all_down) != are_all_down {
            let (node, f) = (self.first_node.clone(), ALL_DOWN.to_owned());
            self.recorder.append(What::Observe { node, f, value: are_all_down.into() })?;
        }
        Ok(())
    }

    /// Refuses an operation that does not fit the workload, or whose session is busy.
    pub(super) fn check_invocation(&self, invocation: &Invocation) -> Result<(), Mistake> {
        if let Some(name) = &invocation.session
            && let Some(id) = self.sessions.get(name).and_then(|session| session.open)
        {
            return Err(Mistake(format!(
                "the session `{name}` has the open operation {id}; complete that first, or give each thread its own session"
            )));
        }
        // The checks take an object that is read for a value with its version.
        if self.promise.spec == "register" && invocation.f == "write" && invocation.value.is_object() {
            return Err(Mistake(
                "a written value is a number or a string; record an object as text".to_owned(),
            ));
        }
        self.check_form(invocation, unknown_outcome())
    }

    pub(super) fn check_completion(&self, id: u64, completion: &Completion) -> Result<(), Mistake> {
        let Open { invocation, .. } = self.open.get(&id).ok_or_else(|| not_open(id))?;
        let completion = invocation.as_recorded(completion.clone());
        // The checks would take a row of a table, or the bytes of a value, for a value that no client wrote.
        if let Completion::Ok(result, _) = &completion
            && !self.has_nested_values
            && let Some(nested) =
                self.values_read(invocation, result).into_iter().find(|value| is_nested(value))
        {
            return Err(Mistake(format!(
                "the result has {:.100}, but only numbers and strings were written; record a value as it was written, not as a row or as a list of the bytes",
                nested.to_string()
            )));
        }
        self.check_form(invocation, completion)
    }

    /// The parts of a result that should be written values.
    fn values_read<'a>(&self, invocation: &Invocation, result: &'a Value) -> Vec<&'a Value> {
        match (self.promise.spec, &*invocation.f) {
            // A read of etcd's API has its version beside the value.
            ("register", "read") => vec![result.get("value").unwrap_or(result)],
            ("set" | "g-set", "read") => elements(result).collect(),
            ("append", "txn") => elements(result).flat_map(|step| elements(&step[2])).collect(),
            _ => Vec::new(),
        }
    }

    /// Asks the checker whether it can read this operation.
    fn check_form(&self, invocation: &Invocation, completion: Completion) -> Result<(), Mistake> {
        let events = [invocation.event(0), completion.into_event(0, &invocation.f, invocation.key.clone())];
        let events = (0..).zip(events).map(|(i, what)| Event { i, t: i, what });
        match checker::misfit(&History::new(Header::new(self.promise.spec, ""), events)) {
            Some(why) => {
                Err(Mistake(format!("{why}; compare the operation with those of --workload in the manual")))
            }
            None => Ok(()),
        }
    }

    /// Returns the id of the operation.
    pub(super) fn invoke(&mut self, invocation: Invocation) -> io::Result<u64> {
        let id = self.invoked;
        let mut process = id;
        if let Some(name) = &invocation.session {
            let new = Session { process, open: None, has_succeeded: false };
            let session = self.sessions.entry(name.clone()).or_insert(new);
            session.open = Some(id);
            process = session.process;
        }
        self.lacks_session |= invocation.session.is_none();
        self.has_nested_values |= match &*invocation.f {
            "cas" => is_nested(&invocation.value[1]),
            "txn" => elements(&invocation.value).any(|step| is_nested(&step[2])),
            _ => is_nested(&invocation.value),
        };
        let position = self.recorder.append(invocation.event(process))?;
        self.final_reads.on_invocation(position, &invocation);
        self.open.insert(id, Open { invocation, process, position });
        self.invoked += 1;
        Ok(id)
    }

    /// The operation must be open.
    pub(super) fn complete(&mut self, id: u64, completion: Completion) -> io::Result<()> {
        let Open { invocation, process, position } =
            self.open.remove(&id).expect("the completion was checked");
        let completion = invocation.as_recorded(completion);
        let is_ok = matches!(completion, Completion::Ok(..));
        if is_ok {
            self.final_reads.on_success(position, &invocation);
        }
        if let Some(name) = &invocation.session {
            let session = self.sessions.get_mut(name).expect("its invocation has added it");
            self.has_order |= is_ok && session.has_succeeded;
            session.has_succeeded |= is_ok;
            session.open = None;
            // A write may still take effect, so the next operation has no order with it.
            if matches!(completion, Completion::Info(_)) && invocation.f != "read" {
                self.sessions.remove(name);
            }
        }
        let event = completion.into_event(process, &invocation.f, invocation.key);
        self.recorder.append(event).map(drop)
    }

    /// Ends the open operations with an unknown outcome, marks the final reads, and returns a doubt about the sessions.
    pub(super) fn finish(&mut self) -> io::Result<Option<String>> {
        while let Some(&id) = self.open.keys().next() {
            self.complete(id, unknown_outcome())?;
        }
        self.recorder
            .append(checker::history::final_reads(&self.first_node, self.final_reads.positions()))?;
        let lack = if self.has_order {
            "some operations had no session"
        } else {
            "no session had two successful operations"
        };
        let of_sessions = self.promise.level.filter(|level| levels::needs_sessions(level) && (self.lacks_session || !self.has_order)).map(|level| {
            format!(
                "the level {level} judges the order within sessions, and {lack}; give each `invoke` the name of its client as `session`"
            )
        });
        Ok(of_sessions)
    }
}

impl Invocation {
    fn event(&self, p: ProcessId) -> What {
        let Invocation { f, key, value, to, .. } = self.clone();
        What::Invoke { p, node: to, f, key, value: value.into() }
    }

    /// The history has `true` for a swap, and only strings as keys.
    fn as_recorded(&self, mut completion: Completion) -> Completion {
        match (&*self.f, &mut completion) {
            ("cas", Completion::Ok(swapped @ Value::Null, _)) => *swapped = true.into(),
            // Libraries say so for a refusal, but also if the key existed before.
            ("write", Completion::Ok(Value::Bool(false), _)) if self.value != false => {
                return Completion::Info(OpError {
                    kind: "refused".to_owned(),
                    text: "answered false".to_owned(),
                });
            }
            ("txn", Completion::Ok(steps, _)) => keys_to_text(steps),
            _ => {}
        }
        completion
    }
}

/// Replaces each number that is the key of a transaction's step by its text.
pub(super) fn keys_to_text(steps: &mut Value) {
    for key in steps.as_array_mut().into_iter().flatten().filter_map(|step| step.get_mut(1)) {
        if key.is_number() {
            *key = key.to_string().into();
        }
    }
}

fn is_nested(value: &Value) -> bool {
    value.is_array() || value.is_object()
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn not_open(id: u64) -> Mistake {
    Mistake(format!("no operation with the id {id} is open"))
}

fn unknown_outcome() -> Completion {
    Completion::Info(OpError { kind: "lost".to_owned(), text: "the test has ended".to_owned() })
}
