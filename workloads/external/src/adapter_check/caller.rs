//! Sends single requests to a process of the adapter.

use super::outcome::CheckError;
use crate::protocol::calls::{HARNESS, Response};
use crate::protocol::error_code::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED};
use crate::protocol::message::body;
use crate::transport::connections::Connections;
use cluster::NodeIndex;
use cluster::task::erased;
use serde_json::Value;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Maximum length of a quoted answer, in characters.
const QUOTE_CHARS_MAX: usize = 160;

#[derive(Clone, Debug, Default)]
pub(super) enum Answer {
    Ok(Value),
    Error(i64, String),
    Malformed(Value),
    #[default]
    Missing,
}

impl Answer {
    pub(super) fn is_ok(&self) -> bool {
        matches!(self, Answer::Ok(_))
    }

    /// The answer without its fields.
    pub(super) fn brief(&self) -> String {
        match self {
            Answer::Ok(_) => "ok".to_owned(),
            Answer::Error(code, _) => format!("code {code}"),
            Answer::Malformed(_) => "a malformed answer".to_owned(),
            Answer::Missing => "no answer".to_owned(),
        }
    }

    pub(super) fn with_effects(&self, effects: usize) -> String {
        format!("{}, {}", if effects == 0 { "no effect" } else { "one effect" }, self.brief())
    }

    pub(super) fn not_served(&self, request: &Value) -> CheckError {
        CheckError::NotServed { request: request.to_string(), answer: self.to_string() }
    }
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Ok(body) | Answer::Malformed(body) => write!(f, "{:.QUOTE_CHARS_MAX$}", body.to_string()),
            Answer::Error(code, text) if !text.is_empty() => {
                write!(f, "code {code} ({text:.QUOTE_CHARS_MAX$})")
            }
            Answer::Error(..) | Answer::Missing => f.write_str(&self.brief()),
        }
    }
}

#[derive(Clone)]
pub(super) struct Caller {
    pub(super) connections: Arc<Connections>,
    pub(super) node: NodeIndex,
    pub(super) deadline: Duration,
}

impl Caller {
    pub(super) async fn ask(&self, request: &Value, limit: Duration) -> Answer {
        let Connections { network, ids, .. } = &*self.connections;
        let response = network.ask(HARNESS + 1, &ids[self.node.0], &body(request.clone()), limit).await;
        let Some(Response::Body(mut answer)) = response else { return Answer::Missing };
        answer.remove("in_reply_to");
        let answer = Value::from(answer);
        match (answer["type"].as_str(), answer["code"].as_i64()) {
            (Some("error"), Some(code)) => {
                Answer::Error(code, answer["text"].as_str().unwrap_or_default().to_owned())
            }
            (Some(name), _) if name.strip_suffix("_ok") == request["type"].as_str() => Answer::Ok(answer),
            _ => Answer::Malformed(answer),
        }
    }

    /// The body of the answer to a request that must succeed.
    pub(super) async fn demand(&self, request: Value) -> Result<Value, CheckError> {
        let answer = self.ask(&request, self.deadline).await;
        let Answer::Ok(body) = answer else { return Err(answer.not_served(&request)) };
        Ok(body)
    }

    /// The same, but null if the key does not exist or a precondition fails.
    pub(super) async fn query(&self, request: Value) -> Result<Value, CheckError> {
        match self.ask(&request, self.deadline).await {
            Answer::Ok(body) => Ok(body),
            Answer::Error(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED, _) => Ok(Value::Null),
            answer @ (Answer::Error(..) | Answer::Malformed(_) | Answer::Missing) => {
                Err(answer.not_served(&request))
            }
        }
    }
}

/// A request in flight.
pub(super) struct Call(watch::Receiver<Option<Answer>>);

impl Call {
    pub(super) fn begin(caller: Caller, request: Value) -> Call {
        let (sender, receiver) = watch::channel(None);
        tokio::spawn(erased(
            async move { sender.send_replace(Some(caller.ask(&request, Duration::MAX).await)) },
        ));
        Call(receiver)
    }

    pub(super) fn is_open(&self) -> bool {
        self.0.borrow().is_none()
    }

    pub(super) async fn wait(&mut self, limit: Duration) -> Answer {
        let answer = timeout(limit, self.0.wait_for(Option::is_some)).await;
        answer.ok().and_then(|answer| answer.ok()?.clone()).unwrap_or_default()
    }
}
