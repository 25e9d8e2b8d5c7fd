//! A workload whose requests come from a model.

use super::{Request, Sender};
use crate::model::Model;
use crate::protocol::message::Body;
use checker::Options;
use checker::history::event::OpError;
use checker::user_model::{Failure, GENERATOR_FAILED, Session};
use harness::{Completion, Impossible, Wanted};
use rand_chacha::ChaCha8Rng;
use serde::Deserialize;
use serde_json::{Value, json};
use std::cell::RefCell;

const TYPES_MAX: usize = 64;
/// The fields that belong to the protocol.
const ENVELOPE: [&str; 3] = ["type", "msg_id", "in_reply_to"];

pub(crate) struct Generated(RefCell<State>);

struct State {
    /// A failure stays.
    session: Result<Session, Failure>,
    types: Vec<&'static str>,
    /// The operations that the model has not learned of yet.
    completed: Vec<Value>,
    has_drained: bool,
    /// Whether the model that judges the history may rely on all acknowledged writes having been learned.
    relies_on_learning: bool,
}

#[derive(Deserialize)]
struct Answer {
    /// Go writes an empty list as null.
    requests: Option<Vec<Body>>,
    reads: Option<Vec<bool>>,
}

impl Generated {
    pub(crate) fn new(model: &Model, start: &Value, relies_on_learning: bool) -> Generated {
        let session = model
            .connect(&Options::default())
            .and_then(|mut session| session.ask::<Body>(&start.to_string()).map(|_| session));
        Generated(RefCell::new(State {
            session,
            types: Vec::new(),
            completed: Vec::new(),
            has_drained: false,
            relies_on_learning,
        }))
    }

    /// After a failure, the only request is one that carries it into the history.
    fn generate(&self, stage: &str) -> Vec<Request> {
        let state = &mut *self.0.borrow_mut();
        state.generate(stage).unwrap_or_else(|failure| {
            let body = json!({ "type": GENERATOR_FAILED, "text": failure.0 });
            state.session = Err(failure);
            vec![Request::new(GENERATOR_FAILED, None, Value::Null, body)]
        })
    }
}

impl State {
    fn generate(&mut self, stage: &str) -> Result<Vec<Request>, Failure> {
        let completed = Value::from(std::mem::take(&mut self.completed));
        let message = format!(r#"{{"type":"generate","stage":"{stage}","completed":{completed}}}"#);
        let session = self.session.as_mut().map_err(|failure| failure.clone())?;
        let Answer { requests, reads } = session.ask(&message)?;
        let bodies = requests.unwrap_or_default();
        let mut wrong = |what: &str| session.failure(&format!("the model {what}"), &message);
        match (stage, bodies.len()) {
            ("load" | "write", 0 | 2..) => return Err(wrong("must generate exactly one request")),
            ("final", 0) if !self.has_drained => {
                return Err(wrong(
                    "names no final reads, so lost data would go unnoticed; define `final_reads`",
                ));
            }
            (_, count) => self.has_drained |= stage == "drain" && count > 0,
        }
        let mut reads = reads.into_iter().flatten();
        let request = |body| {
            let created = request(&mut self.types, body, reads.next().unwrap_or(false));
            created.map_err(|Impossible(why)| wrong(&format!("generated {why}")))
        };
        bodies.into_iter().map(request).collect()
    }
}

/// `types` has those of all earlier requests.
fn request(types: &mut Vec<&'static str>, body: Body, read_only: bool) -> Result<Request, Impossible> {
    let name = body.get("type").and_then(Value::as_str).filter(|name| (1..=100).contains(&name.len()));
    let Some(name) = name.filter(|_| !body.contains_key("msg_id")) else {
        return Err(Impossible(format!(
            "{:.200}; a request has a short `type` and no `msg_id`",
            json!(body).to_string()
        )));
    };
    let f = match types.iter().find(|known| **known == name) {
        Some(known) => *known,
        None if types.len() == TYPES_MAX => {
            return Err(Impossible(format!("more than {TYPES_MAX} types of requests")));
        }
        None => {
            let name: &'static str = name.to_owned().leak();
            types.push(name);
            name
        }
    };
    let key = body.get("key").map(|key| key.as_str().map_or_else(|| key.to_string(), str::to_owned));
    Ok(Request {
        read_only,
        is_verbatim: true,
        result: |_, answer| Some(content(answer)),
        ..Request::new(f, key, content(&body), body.into())
    })
}

fn content(body: &Body) -> Value {
    let mut fields = body.clone();
    fields.retain(|name, _| !ENVELOPE.contains(&&**name));
    fields.into()
}

/// The outcome of a request that only carries the failure of its generator. Its kind is never retried.
pub(crate) fn failure_of(request: &Request) -> Option<OpError> {
    let text = (request.f == GENERATOR_FAILED).then(|| request.body.get("text")?.as_str())??;
    Some(OpError { kind: "malformed_request".to_owned(), text: text.to_owned() })
}

impl Sender for Generated {
    fn next(&mut self, _: &mut ChaCha8Rng) -> Request {
        self.generate("load").remove(0)
    }

    fn last_write(&mut self) -> Request {
        self.generate("write").remove(0)
    }

    fn create(&mut self, wanted: &Wanted) -> Option<Result<Request, Impossible>> {
        Some(request(&mut self.0.get_mut().types, wanted.body.clone()?, false))
    }

    fn learn(&mut self, request: &Request, completion: &Completion) {
        let (outcome, output, error) = match completion {
            Completion::Ok(output, _) => ("ok", Some(output), None),
            Completion::Fail(error) => ("fail", None, Some(&error.kind)),
            Completion::Info(_) => ("info", None, None),
        };
        let Request { f, key, value, .. } = request;
        let operation = json!({ "f": f, "key": key, "input": value, "output": output, "outcome": outcome, "error": error });
        self.0.get_mut().completed.push(operation);
    }

    /// A model that has not asked for late answers expects each operation once.
    fn learn_late(&mut self, request: &Request, completion: &Completion) -> bool {
        let state = self.0.get_mut();
        if !state.session.as_ref().is_ok_and(Session::learns_late) {
            return !state.relies_on_learning;
        }
        self.learn(request, completion);
        true
    }

    fn final_reads(&self) -> Vec<Request> {
        self.generate("final")
    }

    fn closing_requests(&self) -> Vec<Request> {
        self.generate("drain")
    }
}
