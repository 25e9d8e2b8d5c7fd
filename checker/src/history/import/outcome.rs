//! Determines the type of an event, and how a call ended. Recorders say that with a type, an error, a status, or a field
//! such as `success`.

use super::super::text::{fields as map_fields, plain, short, string};
use super::field_names::Field;
use super::fields::Fields;
use super::function;
use super::hints::UNKNOWN_STATUS;
use super::words::{Kind, Named, READS, is_absence, is_no_error, is_refusal, letters, named, named_type};

/// Functions that do nothing if they are refused, and say so.
const CONDITIONAL: [&str; 4] = ["cas", "acquire", "release", "transfer"];

/// Returns how a call ended that returned, as far as its error tells. That a read found nothing is an answer, and some
/// errors prove that the call had no effect. Others leave that open.
pub(super) fn returned(fields: &Fields<'_>) -> Kind {
    let Some(error) = fields.error().filter(|_| fields.stated.is_none()) else {
        return fields.stated.unwrap_or(Kind::Ok);
    };
    let f = fields.get(Field::Function).and_then(string).map(|f| function::known(&f)).unwrap_or_default();
    let key = fields.get(Field::Key).unwrap_or_default();
    match plain(error) {
        error if READS.contains(&&*f) && is_absence(&error, key) => Kind::Ok,
        error if is_refusal(&error) || ended(fields, &f).0 == Kind::Fail => Kind::Fail,
        _ => Kind::Info,
    }
}

/// Returns the type of an event from its field `type`. Other recorders mark every end of a call in the same way, whatever
/// its outcome was.
pub(super) fn kind(field: &str, fields: &Fields<'_>) -> Result<Kind, String> {
    match field {
        "\"invoke\"" => return Ok(Kind::Invoke),
        "\"ok\"" => return Ok(Kind::Ok),
        _ => {}
    }
    let name = string(field).ok_or_else(|| format!("an event's type is a word, not {}", short(field)))?;
    match named_type(&name) {
        Some(Kind::Ok) if !name.eq_ignore_ascii_case("ok") => Ok(returned(fields)),
        Some(kind) => Ok(kind),
        None => Err(format!("the type `{name}` is none of invoke, ok, fail and info")),
    }
}

/// Returns how a call of the function `f` ended that seems to have succeeded, and the reason if it did not.
pub(super) fn ended(fields: &Fields<'_>, f: &str) -> (Kind, Option<String>) {
    if let Some(stated) = fields.stated {
        return (stated, None);
    }
    if fields.is_verbatim {
        let kind = fields.get(Field::Status).and_then(|word| named_type(&plain(word)));
        return (kind.filter(|kind| *kind != Kind::Invoke).unwrap_or(Kind::Ok), None);
    }
    if ![Field::Answer, Field::Success, Field::Status].into_iter().any(|field| fields.has(field)) {
        return (Kind::Ok, None);
    }
    let is_conditional = CONDITIONAL.contains(&f);
    let key = fields.get(Field::Key).unwrap_or_default();
    if let Some(refusal) = fields.get(Field::Answer).and_then(|answer| answered_error(answer, f, key)) {
        return (Kind::Info, Some(refusal));
    }
    if fields.success_is_unknown() {
        return (Kind::Info, Some("no outcome".to_owned()));
    }
    let refused = match fields.get(Field::Success) {
        Some("false") => true,
        // Other changes of nothing may also have written what was there.
        Some("0") => is_conditional,
        Some(_) | None => false,
    };
    if refused {
        let is_certain = is_conditional || fields.failure_is_certain();
        return (if is_certain { Kind::Fail } else { Kind::Info }, Some("refused".to_owned()));
    }
    let Some(status) = fields.get(Field::Status) else { return (Kind::Ok, None) };
    // A code may be quoted, and have its words behind it: "200 OK".
    let code = plain(status).split_whitespace().next().unwrap_or_default().parse::<u16>();
    let kind = match code {
        Ok(0 | 200..=299) => Kind::Ok,
        // There is nothing to be read.
        Ok(404) if READS.contains(&f) => Kind::Ok,
        Ok(408) => Kind::Info,
        Ok(400..=499) => Kind::Fail,
        Ok(_) => Kind::Info,
        Err(_) => {
            let word = plain(status);
            match named(&word) {
                _ if is_absence(&word, key) && (READS.contains(&f) || f == "delete") => Kind::Ok,
                _ if is_refusal(&word) => return (Kind::Fail, Some(word.into_owned())),
                _ if is_absence(&word, key) && is_conditional => Kind::Fail,
                Some(Named::Ok) => Kind::Ok,
                Some(Named::Fail) => Kind::Fail,
                Some(Named::NotDone) if is_conditional => Kind::Fail,
                Some(Named::NotDone | Named::Open) => Kind::Info,
                None => return (Kind::Info, Some(format!("{UNKNOWN_STATUS} {word}"))),
            }
        }
    };
    (kind, (kind != Kind::Ok).then(|| format!("status {}", status.trim_matches('"'))))
}

/// Returns the error in the answer to a call of `f`, if there is one.
fn answered_error(answer: &str, f: &str, key: &str) -> Option<String> {
    let says_nothing =
        |error: &str| is_no_error(error) || READS.contains(&f) && is_absence(&plain(error), key);
    // Rust prints `Err(Timeout)`.
    if let Some(error) = plain(answer).strip_prefix("Err(").and_then(|rest| rest.strip_suffix(')')) {
        return (!says_nothing(error)).then(|| error.to_owned());
    }
    map_fields(answer)?.find_map(|(name, value)| match &*letters(name) {
        "error" | "err" => (!says_nothing(value)).then(|| plain(value).into_owned()),
        "timedout" | "timeout" => plain(value).eq_ignore_ascii_case("true").then(|| "timeout".to_owned()),
        _ => None,
    })
}
