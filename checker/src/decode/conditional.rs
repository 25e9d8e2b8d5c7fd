//! Decodes conditional writes. A request has `value`, and `version` or `absent`; an answer has `value` and `version`.

use serde_json::Value;

use super::objects::{key, op};
use super::{Answered, Decoded, Refusal, decode, unknown, wrong};
use crate::history::History;
use crate::history::codes::whole;
use crate::spec::conditional::{Action, ConditionalOp, Expected};
use crate::workloads::Spec;

/// Returns the calls, with the refusals among them.
pub(crate) fn conditional(history: &History) -> Decoded<ConditionalOp> {
    let is_log = history.spec() == Spec::ConditionalLog;
    let is_opaque = history.spec() == Spec::EtagRegister;
    let code = |value: &Value| (!value.is_null()).then(|| history.codes().number(value));
    let mut decoded = decode(history, |operation, asked, answered| {
        let refuse = |why: &str| {
            wrong(
                operation,
                format!("{why}; name the fields with --map version=EXPECTED,ANSWERED, or use --model"),
            )
        };
        let answer = if let Answered::Ok { value, .. } = answered { value } else { &Value::Null };
        if !answer.is_null() && !answer.is_object() {
            return Err(refuse(&format!("an answer has `value` and `version`, unlike {answer}")));
        }
        let version = |of: &Value| match &of["version"] {
            version if version.is_null() || is_opaque || whole(version).is_some() => Ok(code(version)),
            version => Err(refuse(&format!("the version {version} is no whole number"))),
        };
        let mut expected = match version(asked)? {
            _ if asked["absent"] == true => Expected::Absent,
            Some(version) if version != -1 || is_log => Expected::Version(version),
            _ => Expected::Any,
        };
        let found = &answer["value"];
        let action = match (operation.f.as_str(), is_log) {
            ("write" | "put", false) | ("append", true) => {
                Action::Write(code(&asked["value"]).ok_or_else(|| refuse("the request has no `value`"))?)
            }
            ("delete", false) => Action::Delete,
            ("read" | "get", false) => Action::Read(code(found)),
            ("read" | "get", true) => match whole(asked).and_then(|offset| offset.try_into().ok()) {
                Some(offset) => Action::ReadAt(offset, code(found)),
                None if asked.is_null() && (found.is_array() || found.is_null()) => Action::ReadAll(
                    found.as_array().into_iter().flatten().map(|one| history.codes().number(one)).collect(),
                ),
                None => return Err(refuse("a read takes an offset, or answers the whole log")),
            },
            _ => return Err(unknown(operation)),
        };
        let action = match (Refusal::of(operation), action) {
            (Some(Refusal::PreconditionFailed), _) if expected == Expected::Any => {
                return Err(refuse("it was refused, but expects no version"));
            }
            (Some(Refusal::PreconditionFailed), _) => Action::Refuse,
            (Some(Refusal::KeyDoesNotExist), Action::Write(_)) if is_log => Action::ReadAt(0, None),
            (Some(Refusal::KeyDoesNotExist), Action::Write(_)) => Action::Read(None),
            (Some(Refusal::KeyDoesNotExist), Action::Delete) => {
                expected = Expected::Any;
                Action::Read(None)
            }
            (_, action) => action,
        };
        op(ConditionalOp {
            key: key(operation),
            action,
            expected,
            expected_value: None,
            is_settled: false,
            answered: version(answer)?,
        })
    });
    decoded
        .calls
        .extend(decoded.failed.extract_if(.., |call| Refusal::of(history.operation(call.id)).is_some()));
    decoded.calls.sort_by_key(|call| call.id);
    decoded
}
