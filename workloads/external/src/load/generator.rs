//! The requests of a workload for a benchmark, which sends them itself.

use super::completion::judge;
use super::late::Overdue;
use super::lookups::{Lookup, Lookups};
use super::requests::STREAM;
use crate::protocol::calls::Response;
use crate::protocol::message::parse;
use crate::workload::{Request, Sender, failure_of};
use crate::{Chosen, Mix, WorkloadName};
use checker::history::event::What;
use checker::history::recorder::Recorder;
use checker::quorum_levels::QuorumLevel;
use harness::Completion;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Draws requests, and learns from their answers.
pub struct Generator {
    pub(crate) workload: Box<dyn Sender>,
    rng: ChaCha8Rng,
    /// A model's types are added as its requests appear.
    names: Vec<&'static str>,
    is_model: bool,
    /// By client, with the `i` of the invocation if it is recorded.
    in_flight: BTreeMap<usize, (Request, Option<u64>)>,
    /// The recorded requests whose clients have given up, by `msg_id`.
    overdue: BTreeMap<u64, Overdue>,
    recorder: Option<Arc<Recorder>>,
    failure: Option<String>,
    /// Only for `lin-kv`.
    lookups: Option<Lookups>,
    lookup: Option<Lookup>,
}

impl fmt::Debug for Generator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Generator").field("names", &self.names).finish_non_exhaustive()
    }
}

impl Generator {
    pub fn new(workload: WorkloadName, mix: &Mix, seed: u64) -> Generator {
        Generator::of(&Chosen::new(workload, mix.clone()), seed, &[])
    }

    pub(crate) fn of(chosen: &Chosen, seed: u64, nodes: &[String]) -> Generator {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let mut names = chosen.built_in().map(WorkloadName::request_types).unwrap_or_default();
        let is_model = chosen.built_in().is_none();
        if names.is_empty() && !is_model {
            names.push(chosen.create(seed, nodes).next(&mut rng.clone()).f);
        }
        let workload = chosen.create(seed, nodes);
        let may_lag = !chosen.has_built_in_checks()
            || chosen.levels.iter().any(|level| QuorumLevel::named(level).is_some());
        Generator {
            workload,
            rng,
            names,
            is_model,
            in_flight: BTreeMap::new(),
            overdue: BTreeMap::new(),
            recorder: None,
            failure: None,
            lookups: (chosen.built_in() == Some(WorkloadName::LinKv)).then(|| Lookups::new(may_lag)),
            lookup: None,
        }
    }

    /// Names of the kinds of requests.
    pub fn names(&self) -> &[&'static str] {
        &self.names
    }

    /// Records all further operations.
    pub fn record(&mut self, recorder: Arc<Recorder>) {
        self.recorder = Some(recorder);
    }

    /// The first failure of the model or the recorder.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Appends the fields of a client's next request, without braces and `msg_id`. Returns its index in the names.
    pub fn next(&mut self, client: usize, fields: &mut Vec<u8>) -> usize {
        let request = self.workload.next(&mut self.rng);
        let body = serde_json::to_vec(&request.body).expect("JSON values can be written");
        fields.extend_from_slice(&body[1..body.len() - 1]);
        let kind = if self.is_model {
            self.kind_of(request.f)
        } else {
            self.names.iter().position(|name| request.body["type"] == *name).unwrap_or(0)
        };
        let invocation = self.append(|| {
            let Request { f, key, value, .. } = request.clone();
            What::Invoke { p: client as u64, node: None, f: f.to_owned(), key, value: value.into() }
        });
        if let Some(lookups) = &mut self.lookups {
            lookups.begin(client, &request);
        }
        self.in_flight.insert(client, (request, invocation));
        kind
    }

    /// Whether a client's request in flight may change the store.
    pub fn is_write(&self, client: usize) -> bool {
        self.in_flight.get(&client).is_some_and(|(request, _)| !request.read_only)
    }

    /// The index of a model's type. Its name becomes part of file names, tags and objectives, so it keeps only harmless characters.
    fn kind_of(&mut self, kind: &str) -> usize {
        let harmless = |letter: char| if letter.is_alphanumeric() || letter == '-' { letter } else { '_' };
        let letters = || kind.chars().map(harmless);
        self.names.iter().position(|name| name.chars().eq(letters())).unwrap_or_else(|| {
            // A model has few types, so little is leaked.
            self.names.push(letters().collect::<String>().leak());
            self.names.len() - 1
        })
    }

    /// Takes the body of the answer to a client, or `None` if there is none. Returns whether the request succeeded.
    pub fn complete(&mut self, client: usize, body: Option<&[u8]>) -> bool {
        let Some((request, _)) = self.in_flight.remove(&client) else { return false };
        let mut completion = judge_text(&request, body);
        if let Some(error) = failure_of(&request) {
            self.failure.get_or_insert_with(|| error.text.clone());
            completion = Completion::Fail(error);
        }
        // The other workloads keep outcomes only for their final reads, in memory that grows.
        if self.is_model || self.names.len() > 1 || self.recorder.is_some() {
            self.workload.learn(&request, &completion);
        }
        self.lookup = self.lookups.as_mut().and_then(|lookups| lookups.end(client, &request, &completion));
        let is_ok = matches!(completion, Completion::Ok(..));
        self.append(|| completion.into_event(client as u64, request.f, request.key));
        is_ok
    }

    /// The answer to the request that was completed last, if that has read a key.
    pub fn lookup(&self) -> Option<Lookup> {
        self.lookup
    }

    /// Ends a client's request, which went to `node` with this `msg_id`, without an answer.
    pub fn give_up(&mut self, client: usize, node: &str, id: u64) {
        if let Some((request, Some(invocation))) = self.in_flight.get(&client).cloned() {
            self.overdue.insert(id, Overdue { request, node: node.to_owned(), invocation });
        }
        self.complete(client, None);
    }

    /// Takes the body of an answer whose client has given up.
    pub fn complete_late(&mut self, id: u64, body: Option<&[u8]>) {
        let (Some(overdue), Some(recorder)) = (self.overdue.remove(&id), &self.recorder) else { return };
        let completion = judge_text(&overdue.request, body);
        if let Err(error) = overdue.record(completion, Some(&mut *self.workload), recorder) {
            self.failure.get_or_insert_with(|| format!("the history cannot be written: {error}"));
        }
    }

    /// Draws a request that is not sent, and returns its kind. A model is asked only for the first one, since it may be the bottleneck.
    pub fn skip(&mut self, client: usize) -> usize {
        if (self.recorder.is_some() || self.is_model) && !self.names.is_empty() {
            return 0;
        }
        let kind = self.next(client, &mut Vec::new());
        self.complete(client, None);
        kind
    }

    /// Returns the `i` of the event, if it is recorded.
    fn append(&mut self, event: impl FnOnce() -> What) -> Option<u64> {
        let appended = self.recorder.as_ref()?.append(event());
        if let Err(error) = &appended {
            self.failure.get_or_insert_with(|| format!("the history cannot be written: {error}"));
        }
        appended.ok()
    }
}

fn judge_text(request: &Request, body: Option<&[u8]>) -> Completion {
    let response = body.and_then(|body| parse(str::from_utf8(body).ok()?)).map(Response::Body);
    judge(request, response.as_ref()).0
}
