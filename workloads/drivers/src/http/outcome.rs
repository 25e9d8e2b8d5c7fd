//! Decides from a response whether its request succeeded, had no effect, or may have had one.

use super::connection::Response;
use super::pointer::find;
use crate::error::{Error, ErrorKind};
use serde::Deserialize;
use serde_json::{Map, Value};

/// Characters of a body that an error quotes.
const QUOTED_CHARS: usize = 120;

/// A status, a table of `status` and JSON pointers with their values, or a list of these.
#[derive(Deserialize)]
pub(super) struct Patterns(Value);

#[derive(Debug)]
struct Pattern {
    status: Option<u16>,
    fields: Map<String, Value>,
}

impl Pattern {
    fn new(value: Value) -> Option<Pattern> {
        let (status, fields) = match value {
            Value::Object(mut fields) => (fields.remove("status"), fields),
            status => (Some(status), Map::new()),
        };
        let status = match status {
            Some(status) => Some(status.as_u64().filter(|status| (200..600).contains(status))? as u16),
            None => None,
        };
        let is_sound =
            fields.keys().all(|pointer| pointer.starts_with('/')) && (status.is_some() || !fields.is_empty());
        is_sound.then_some(Pattern { status, fields })
    }

    fn matches(&self, status: u16, body: Option<&Value>) -> bool {
        self.status.is_none_or(|own| own == status)
            && self
                .fields
                .iter()
                .all(|(pointer, value)| body.and_then(|body| find(body, pointer)).as_ref() == Some(value))
    }
}

impl Patterns {
    fn compile(self) -> Result<Vec<Pattern>, Error> {
        let all = if let Value::Array(all) = self.0 { all } else { vec![self.0] };
        all.into_iter().map(Pattern::new).collect::<Option<_>>().ok_or_else(|| {
            Error::setting(
                "an outcome is a status such as 409, a table such as { status = 400, \"/error\" = \"too low\" }, or a list of these",
            )
        })
    }
}

#[derive(Debug)]
pub(super) struct Outcomes {
    /// `None` for every status from 200 to 299.
    ok: Option<Vec<Pattern>>,
    errors: Vec<(ErrorKind, Pattern)>,
    /// Whether a pattern looks into the body.
    pub needs_body: bool,
}

impl Outcomes {
    pub(super) fn new(
        ok: Option<Patterns>,
        of_errors: [(ErrorKind, Option<Patterns>); 4],
    ) -> Result<Outcomes, Error> {
        let ok = ok.map(Patterns::compile).transpose()?;
        let mut errors = Vec::new();
        for (kind, patterns) in of_errors {
            let patterns = patterns.map(Patterns::compile).transpose()?;
            errors.extend(patterns.into_iter().flatten().map(|pattern| (kind, pattern)));
        }
        // A pattern with fields is the more exact one.
        errors.sort_by_key(|(_, pattern)| pattern.fields.is_empty());
        let mut all = ok.iter().flatten().chain(errors.iter().map(|(_, pattern)| pattern));
        let needs_body = all.any(|pattern| !pattern.fields.is_empty());
        Ok(Outcomes { ok, errors, needs_body })
    }

    pub(super) fn judge(&self, response: &Response) -> Result<(), Error> {
        let status = response.status;
        let is_success = (200..300).contains(&status);
        let body = self.needs_body.then(|| response.json());
        let body = match body {
            // It may stand for an error that only its fields would tell.
            Some(Err(error)) if is_success && !response.body.is_empty() => return Err(error),
            body => body.and_then(Result::ok),
        };
        let matches = |pattern: &Pattern| pattern.matches(status, body.as_ref());
        let (kind, cause) = match self.errors.iter().find(|(_, pattern)| matches(pattern)) {
            Some((kind, _)) => (*kind, String::new()),
            // A pattern without a status must not pass a server's error.
            None if self.ok.as_ref().map_or(is_success, |ok| {
                ok.iter().any(|pattern| matches(pattern) && (is_success || pattern.status.is_some()))
            }) =>
            {
                return Ok(());
            }
            None => unmapped(response),
        };
        Err(response.error(kind, &cause))
    }
}

/// Only the statuses of which RFC 9110 says so prove that a request had no effect.
fn unmapped(response: &Response) -> (ErrorKind, String) {
    let redirect = || {
        format!(
            "it redirects to {}, and Assay follows no redirect; name that address yourself",
            response.location
        )
    };
    match response.status {
        200..=299 => {
            (ErrorKind::Unknown, "the answer matches neither `ok` nor an error of its table".to_owned())
        }
        307 | 308 => (ErrorKind::Unavailable, redirect()),
        300..=399 if !response.location.is_empty() => (ErrorKind::Unknown, redirect()),
        401 => (
            ErrorKind::Setting,
            "the login is missing or wrong; see --user, or the header Authorization".to_owned(),
        ),
        403 => (ErrorKind::Unknown, "the login may lack a permission".to_owned()),
        405 | 501 => (ErrorKind::Unsupported, "the path does not take this method".to_owned()),
        412 => (ErrorKind::Precondition, String::new()),
        _ => (ErrorKind::Unknown, String::new()),
    }
}

impl Response {
    pub(super) fn json(&self) -> Result<Value, Error> {
        serde_json::from_slice(&self.body).map_err(|_| {
            let cause = if self.body.is_empty() {
                "the answer is empty, and so no JSON"
            } else {
                "the answer is no JSON"
            };
            self.error(ErrorKind::Unknown, cause)
        })
    }

    pub(super) fn error(&self, kind: ErrorKind, cause: &str) -> Error {
        let body = String::from_utf8_lossy(&self.body[..self.body.len().min(4 * QUOTED_CHARS)]);
        // The cut falls between words, since half a secret would not be masked.
        let mut quoted = String::new();
        for word in body.split_inclusive(|letter: char| letter.is_whitespace() || "\"<>,".contains(letter)) {
            if quoted.len() + word.len() > QUOTED_CHARS {
                quoted += "...";
                break;
            }
            quoted += &word.replace(char::is_control, " ");
        }
        let status = format!("status {}", self.status);
        let parts: Vec<&str> =
            [&status, cause, quoted.trim()].into_iter().filter(|part| !part.is_empty()).collect();
        Error { kind, text: parts.join(": "), status: Some(self.status) }
    }
}
