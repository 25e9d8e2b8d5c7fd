//! Requests of clients, and the answers that belong to them.

use super::message::{Body, Message, body, line, parse};
use evidence::complaint::ComplaintKind;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::{io, mem};
use tokio::sync::oneshot;

/// Number of the client that stands for the harness itself.
pub(crate) const HARNESS: u64 = 0;

#[derive(Debug)]
pub(crate) enum Response {
    /// The node answered.
    Body(Body),
    /// The node's process does not run, so it never saw the request.
    Refused,
}

/// All requests of all clients. The `msg_id` of a request is its position, counted from 1.
#[derive(Debug, Default)]
pub(crate) struct Calls(Mutex<OpenCalls>);

#[derive(Debug, Default)]
struct OpenCalls {
    calls: Vec<Call>,
    /// The requests of clients to each node, without those of the harness.
    served: BTreeMap<Arc<str>, Served>,
    /// Number of answers to requests that had an answer.
    repeated: u64,
    /// Number of late acknowledgements that are not in the history.
    unjudged: u64,
    refuses_repeats: bool,
    /// Whether the clients are those of a benchmark, which keeps its own calls.
    is_benchmarked: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Served {
    pub(crate) asked: u64,
    pub(crate) answered: u64,
    /// Number of answers that came after the client had given up.
    pub(crate) late: u64,
    /// Number of requests since the last answer.
    pub(crate) open: u64,
}

#[derive(Debug)]
struct Call {
    client: u64,
    /// The node that got the request. Another one may answer.
    node: Arc<str>,
    progress: Progress,
}

#[derive(Debug)]
enum Progress {
    Open(oneshot::Sender<Response>),
    /// Holds a hash of the answer without its own `msg_id`.
    Answered(u64),
    /// The client no longer waits. An answer is not a fault of the node, and may still be judged.
    GivenUp(oneshot::Sender<Response>),
    /// The node's process did not run.
    Refused,
}

/// A request on its way.
pub(crate) struct Sent {
    pub(crate) id: u64,
    pub(crate) line: Vec<u8>,
    pub(crate) response: oneshot::Receiver<Response>,
}

impl OpenCalls {
    fn call(&mut self, id: u64) -> Option<&mut Call> {
        self.calls.get_mut(usize::try_from(id).ok()?.checked_sub(1)?)
    }

    /// Registers a request, and returns its id.
    fn begin(&mut self, client: u64, node: &str, progress: Progress) -> u64 {
        let known = self.served.get_key_value(node).map(|(node, _)| Arc::clone(node));
        let node = known.unwrap_or_else(|| node.into());
        let served = self.served.entry(Arc::clone(&node)).or_default();
        if client != HARNESS {
            served.asked += 1;
            served.open += 1;
        }
        self.calls.push(Call { client, node, progress });
        self.calls.len() as u64
    }
}

impl Calls {
    fn lock(&self) -> parking_lot::MutexGuard<'_, OpenCalls> {
        self.0.lock()
    }

    /// Makes every second answer a violation, also an equal one. An adapter that repeats an answer may have repeated
    /// the request.
    pub(crate) fn refuse_repeats(&self) {
        self.lock().refuses_repeats = true;
    }

    /// From now on, only answers to the harness count. Others have come too late for a benchmark.
    pub(crate) fn leave_to_benchmark(&self) {
        self.lock().is_benchmarked = true;
    }

    /// Registers a request, and formats its message.
    pub(crate) fn begin(&self, client: u64, node: &str, request: &Body) -> Sent {
        let (sender, response) = oneshot::channel();
        let client = if self.lock().is_benchmarked { HARNESS } else { client };
        let id = self.lock().begin(client, node, Progress::Open(sender));
        let mut request = request.clone();
        request.insert("msg_id".to_owned(), id.into());
        Sent { id, line: line(&format!("c{client}"), node, &request), response }
    }

    /// The client no longer waits for an answer.
    pub(crate) fn give_up(&self, id: u64) {
        if let Some(call) = self.lock().call(id) {
            call.progress = match mem::replace(&mut call.progress, Progress::Refused) {
                Progress::Open(sender) => Progress::GivenUp(sender),
                ended @ (Progress::Answered(_) | Progress::GivenUp(_) | Progress::Refused) => ended,
            };
        }
    }

    /// The request, which has just begun, did not reach a process.
    pub(crate) fn refuse(&self, id: u64) {
        let state = &mut *self.lock();
        let Some(call) = state.call(id) else { return };
        if let Progress::Open(sender) = mem::replace(&mut call.progress, Progress::Refused) {
            // A client that no longer waits needs no response.
            let _ = sender.send(Response::Refused);
        }
        let node = Arc::clone(&call.node);
        if let Some(served) = state.served.get_mut(&node) {
            served.open = served.open.saturating_sub(1);
        }
    }

    /// Gives an answer to the client that waits for it.
    ///
    /// # Errors
    /// If the message answers no open request, and the reason is the node.
    pub(crate) fn answer(&self, message: &Message<'_>) -> Result<(), ComplaintKind> {
        let answer = parse(message.body.get()).ok_or(ComplaintKind::NoMessage)?;
        let id = answer.get("in_reply_to").and_then(serde_json::Value::as_u64);
        let at = id.and_then(|id| usize::try_from(id).ok()).and_then(|id| id.checked_sub(1));
        let state = &mut *self.lock();
        if state.is_benchmarked && message.dest != format!("c{HARNESS}") {
            return Ok(());
        }
        let call = at.and_then(|at| state.calls.get_mut(at)).ok_or(ComplaintKind::AnswersNothing)?;
        if message.dest != format!("c{}", call.client) {
            return Err(ComplaintKind::AnsweredAnother);
        }
        let hash = hash(&answer);
        if let Progress::Answered(first) = call.progress {
            state.repeated += 1;
            // Nodes that replay a log may repeat an answer. That does no harm.
            let is_harmless = first == hash && !state.refuses_repeats;
            return if is_harmless { Ok(()) } else { Err(ComplaintKind::AnsweredTwice) };
        }
        let before = mem::replace(&mut call.progress, Progress::Answered(hash));
        if let Some(served) = state.served.get_mut(&call.node)
            && call.client != HARNESS
        {
            served.open = 0;
            served.answered += u64::from(matches!(before, Progress::Open(_)));
            served.late += u64::from(matches!(before, Progress::GivenUp(_)));
        }
        if let Progress::Open(sender) | Progress::GivenUp(sender) = before {
            // The answer to a request that is not recorded may have no receiver.
            let _ = sender.send(Response::Body(answer));
        }
        Ok(())
    }

    /// Returns the number of answers to requests that had an answer.
    pub(crate) fn repeated(&self) -> u64 {
        self.lock().repeated
    }

    pub(crate) fn count_unjudged(&self) {
        self.lock().unjudged += 1;
    }

    /// Returns the number of late acknowledgements that are not in the history.
    pub(crate) fn unjudged(&self) -> u64 {
        self.lock().unjudged
    }

    /// Returns the number of requests to, and of answers from, a node.
    pub(crate) fn served(&self, node: &str) -> Served {
        self.lock().served.get(node).copied().unwrap_or_default()
    }
}

fn hash(answer: &Body) -> u64 {
    let mut hasher = DefaultHasher::new();
    // The order of the fields is that of their names.
    for (name, value) in answer.iter().filter(|(name, _)| *name != "msg_id") {
        name.hash(&mut hasher);
        serde_json::to_writer(Hashed(&mut hasher), value).expect("JSON values can be written");
    }
    hasher.finish()
}

struct Hashed<'a>(&'a mut DefaultHasher);

impl io::Write for Hashed<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The answer of a service or of the harness to a request.
pub(crate) fn reply(request: &Body, mut answer: Body) -> Body {
    if let Some(id) = request.get("msg_id") {
        answer.insert("in_reply_to".to_owned(), id.clone());
    }
    answer
}

pub(crate) fn error(code: i64, text: &str) -> Body {
    body(json!({ "type": "error", "code": code, "text": text }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(calls: &Calls, dest: &str, in_reply_to: u64) -> Result<(), ComplaintKind> {
        let text =
            format!(r#"{{"src":"n1","dest":"{dest}","body":{{"type":"x_ok","in_reply_to":{in_reply_to}}}}}"#);
        calls.answer(&serde_json::from_str(&text).unwrap())
    }

    #[test]
    fn answers_must_fit_an_open_request_of_the_client() {
        let calls = Calls::default();
        let sent = calls.begin(3, "n1", &body(json!({ "type": "x" })));
        let want = "{\"src\":\"c3\",\"dest\":\"n1\",\"body\":{\"msg_id\":1,\"type\":\"x\"}}\n";
        assert_eq!(String::from_utf8(sent.line).unwrap(), want);
        assert_eq!(answer(&calls, "c3", 2), Err(ComplaintKind::AnswersNothing));
        assert_eq!(answer(&calls, "c3", 0), Err(ComplaintKind::AnswersNothing));
        assert_eq!(answer(&calls, "c4", 1), Err(ComplaintKind::AnsweredAnother));
        assert_eq!(answer(&calls, "c3", 1), Ok(()));
        assert_eq!(answer(&calls, "c3", 1), Ok(()), "the same answer again does no harm");
        let other = r#"{"src":"n2","dest":"c3","body":{"type":"error","code":11,"in_reply_to":1}}"#;
        let other = calls.answer(&serde_json::from_str(other).unwrap());
        assert_eq!((other, calls.repeated()), (Err(ComplaintKind::AnsweredTwice), 2));
        let mut late = calls.begin(3, "n1", &Body::new());
        calls.give_up(late.id);
        assert_eq!(answer(&calls, "c3", late.id), Ok(()), "late answers are no fault");
        assert!(matches!(late.response.try_recv(), Ok(Response::Body(_))), "and can be judged");
        calls.refuse_repeats();
        assert_eq!(answer(&calls, "c3", 1), Err(ComplaintKind::AnsweredTwice));
    }
}
