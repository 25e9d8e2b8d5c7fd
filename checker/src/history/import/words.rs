//! The words with which clients and stores say how a call ended.

use super::super::text::{plain, string};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Invoke,
    Ok,
    Fail,
    Info,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Named {
    Ok,
    /// It had no effect.
    Fail,
    /// It had no effect if the call only acts under a condition.
    NotDone,
    Open,
}

/// Functions whose answer is what they found.
pub(super) const READS: [&str; 12] = [
    "read", "get", "dequeue", "pop", "remove", "poll", "receive", "take", "contains", "lpop", "rpop",
    "getset",
];

const OK: [&str; 36] = [
    "ok",
    "success",
    "successful",
    "succeeded",
    "committed",
    "commit",
    "done",
    "completed",
    "complete",
    "finished",
    "found",
    "hit",
    "miss",
    "created",
    "updated",
    "inserted",
    "written",
    "saved",
    "stored",
    "persisted",
    "replicated",
    "enqueued",
    "deleted",
    "released",
    "unlocked",
    "swapped",
    "applied",
    "acknowledged",
    "acked",
    "granted",
    "acquired",
    "true",
    "t",
    "yes",
    "y",
    "passed",
];
const FAIL: [&str; 20] = [
    "fail",
    "aborted",
    "abort",
    "conflict",
    "mismatch",
    "versionmismatch",
    "badversion",
    "exists",
    "alreadyexists",
    "nodeexists",
    "notstored",
    "full",
    "rejected",
    "refused",
    "denied",
    "rollback",
    "rolledback",
    "notacquired",
    "busy",
    "ewouldblock",
];
const NOT_DONE: [&str; 8] = ["failed", "failure", "false", "f", "no", "n", "wait", "waiting"];
/// Parts of words and sentences that describe an error.
const ERRORS: [&str; 22] = [
    "info",
    "error",
    "exception",
    "timeout",
    "timedout",
    "timed",
    "deadline",
    "exceeded",
    "unknown",
    "unavailable",
    "cancelled",
    "canceled",
    "interrupted",
    "disconnected",
    "lost",
    "closed",
    "reset",
    "no",
    "not",
    "failed",
    "failure",
    "pending",
];
/// The first words of a database's answer to a statement, before the number of rows.
const STATEMENTS: [&str; 6] = ["insert", "update", "upsert", "delete", "select", "merge"];

/// Other names of the types.
const CALLS: [&str; 7] = ["call", "invocation", "request", "req", "start", "begin", "sent"];
const RETURNS: [&str; 12] = [
    "return",
    "returned",
    "response",
    "res",
    "complete",
    "completed",
    "completion",
    "end",
    "finish",
    "success",
    "commit",
    "committed",
];
const FAILURES: [&str; 3] = ["abort", "aborted", "rollback"];
const OPEN: [&str; 4] = ["failure", "failed", "error", "timeout"];
/// Returns the type of an event with this name; `None` for an unknown one.
pub(super) fn named_type(name: &str) -> Option<Kind> {
    let is = |known: &&str| name.trim().eq_ignore_ascii_case(known);
    let types = [("invoke", Kind::Invoke), ("ok", Kind::Ok), ("fail", Kind::Fail), ("info", Kind::Info)];
    if let Some((_, kind)) = types.iter().find(|(known, _)| is(known)) {
        return Some(*kind);
    }
    let others =
        [(&CALLS[..], Kind::Invoke), (&RETURNS, Kind::Ok), (&FAILURES, Kind::Fail), (&OPEN, Kind::Info)];
    others.into_iter().find(|(names, _)| names.iter().any(is)).map(|(_, kind)| kind)
}

pub(super) fn is_type(value: &str) -> bool {
    string(value).is_some_and(|name| named_type(&name).is_some())
}

/// Returns whether a value tells how a call ended.
pub(super) fn is_status(value: &str) -> bool {
    value.parse::<u16>().is_ok() || string(value).is_some_and(|word| named(&word).is_some())
}

/// Returns the outcome that a word or a short sentence describes; `None` if it is unknown.
pub(super) fn named(text: &str) -> Option<Named> {
    let letters = letters(text);
    let is = |words: &[&str]| words.contains(&letters.as_str());
    let tokens = tokens(text);
    match () {
        () if is(&OK) => Some(Named::Ok),
        () if is(&FAIL) => Some(Named::Fail),
        () if is(&NOT_DONE) => Some(Named::NotDone),
        () if tokens.iter().any(|token| ERRORS.contains(&token.as_str())) => Some(Named::Open),
        () if tokens.first().is_some_and(|first| first == "ok") => Some(Named::Ok),
        () if tokens.first().is_some_and(|first| STATEMENTS.contains(&first.as_str())) => Some(Named::Ok),
        () => None,
    }
}

/// Returns whether the text in the field of an error says that there was none.
pub(super) fn is_no_error(text: &str) -> bool {
    let text = plain(text);
    matches!(
        &*letters(&text),
        "" | "0" | "ok" | "success" | "none" | "nil" | "null" | "no" | "noerror" | "noerr" | "false" | "na"
    )
}

/// Returns whether an error proves that the call had no effect: a condition did not hold, or a transaction was undone.
pub(super) fn is_refusal(text: &str) -> bool {
    const REFUSALS: [&str; 9] = [
        "conditionalcheckfailed",
        "preconditionfailed",
        "couldnotserialize",
        "sqlstate40001",
        "sqlstate40p01",
        "deadlockdetected",
        "versionmismatch",
        "badversion",
        "nodeexists",
    ];
    let letters = letters(text);
    REFUSALS.iter().any(|known| letters.contains(known)) || letters == "keydoesnotexist"
}

/// Words for a lock that another client holds, or that the caller has got.
pub(super) const HELD: [&str; 3] = ["locked", "held", "taken"];

/// Returns whether an error states a lock's state, as in `already-held` or `NotLocked`. Only the store can know that.
pub(super) fn is_state_of_lock(text: &str) -> bool {
    tokens(text).last().is_some_and(|word| HELD.contains(&word.as_str()))
}

/// Returns whether an error says that the expected version was wrong.
pub(super) fn is_mismatch(text: &str) -> bool {
    const PARTS: &str = "errversion badversion wrongversion wrongexpected versionconflict versionmismatch revisionmismatch \
        etagmismatch offsetmismatch preconditionfailed conditionalcheckfailed conditionnotmet nodeexists alreadyexists";
    let letters = letters(text);
    PARTS.split(' ').any(|part| letters.contains(part))
        || matches!(
            letters.trim_start_matches("unknown").trim_start_matches("status"),
            "412" | "mismatch" | "exists"
        )
}

/// Returns whether an error, a state or an answer says that there was nothing, as in `NoNode for /x` for the key `/x`.
pub(super) fn is_absence(text: &str, key: &str) -> bool {
    /// Longer texts say more.
    const BYTES_MAX: usize = 100;
    /// Texts without the words below.
    const NOTHING: [&str; 24] = [
        "404",
        "404notfound",
        "notfound",
        "errnotfound",
        "keynotfound",
        "errkeynotfound",
        "no",
        "nosuch",
        "nosuchkey",
        "nokey",
        "errnokey",
        "notexist",
        "notexists",
        "doesnotexist",
        "doesntexist",
        "keydoesnotexist",
        "enoent",
        "missing",
        "absent",
        "novalue",
        "empty",
        "errempty",
        "isempty",
        "undefined",
    ];
    const NULL: [&str; 3] = ["nil", "null", "none"];
    /// Words that only say what is missing, or who says it.
    const ABOUT: [&str; 41] = [
        "option",
        "optional",
        "a",
        "an",
        "and",
        "at",
        "code",
        "data",
        "doc",
        "document",
        "documents",
        "element",
        "entry",
        "err",
        "error",
        "exception",
        "file",
        "for",
        "http",
        "in",
        "is",
        "item",
        "key",
        "matching",
        "message",
        "node",
        "object",
        "of",
        "query",
        "queue",
        "record",
        "redis",
        "resource",
        "result",
        "row",
        "rows",
        "set",
        "sql",
        "status",
        "the",
        "value",
    ];
    if text.len() > BYTES_MAX {
        return false;
    }
    if matches!(text, "-" | "--" | "\\N") || matches!(&*letters(text), "na" | "nan") {
        return true;
    }
    let (tokens, key) = (tokens(text), tokens_of_key(key));
    let says = |token: &&String| !ABOUT.contains(&token.as_str()) && !key.contains(token);
    let rest: String = tokens.iter().filter(says).map(String::as_str).collect();
    match rest.as_str() {
        "" => letters(text) == "keyerror",
        "no" => tokens.len() > 1,
        rest => NOTHING.contains(&rest) || NULL.contains(&rest),
    }
}

/// Returns whether one clause of an error says that there was nothing. Libraries wrap such a clause in their names and codes.
pub(super) fn may_be_absence(text: &str, key: &str) -> bool {
    let clauses = text.split([':', '=', ';', ',', '(', ')']).map(str::trim);
    let phrases = clauses
        .flat_map(|clause| [" for ", " on ", " with "].into_iter().flat_map(|word| clause.split(word)));
    let identifiers = text.split(|letter: char| !letter.is_ascii_alphabetic() && letter != '_');
    // A null within an error is one of its empty fields.
    phrases
        .chain(identifiers)
        .any(|phrase| tokens(phrase).len() > 1 && is_absence(phrase, key) || letters(phrase) == "cachemiss")
}

fn tokens_of_key(key: &str) -> Vec<String> {
    if key.is_empty() { Vec::new() } else { tokens(&plain(key)) }
}

/// Returns the letters and digits of a text in lower case.
pub(super) fn letters(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Returns the words of a text in lower case; a capital letter after a small one begins a word.
pub(super) fn tokens(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    let (mut token, mut last) = (String::new(), ' ');
    for letter in text.chars() {
        let begins = last.is_ascii_lowercase() && letter.is_ascii_uppercase();
        if (begins || !letter.is_alphanumeric()) && !token.is_empty() {
            tokens.push(std::mem::take(&mut token));
        }
        if letter.is_alphanumeric() {
            token.push(letter.to_ascii_lowercase());
        }
        last = letter;
    }
    if !token.is_empty() {
        tokens.push(token);
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_name_outcomes_in_many_ways() {
        for (text, want) in [
            ("OK", Some(Named::Ok)),
            ("ok (cached)", Some(Named::Ok)),
            ("INSERT 0 1", Some(Named::Ok)),
            ("VersionMismatch", Some(Named::Fail)),
            ("NOT_STORED", Some(Named::Fail)),
            ("request timed out: timeout", Some(Named::Open)),
            ("no response", Some(Named::Open)),
            ("queued", None),
        ] {
            assert_eq!(named(text), want, "{text}");
        }
        assert!(["-", "<nil>", "Ok", "no error"].into_iter().all(is_no_error));
        assert!(!["timeout", "not leader", "连接超时"].into_iter().any(is_no_error));
        assert!(is_refusal("ERROR: could not serialize access (SQLSTATE 40001)") && !is_refusal("conflict?"));
    }

    #[test]
    fn absence_has_many_names() {
        for text in [
            "KeyNotFoundException",
            "Item matching query does not exist.",
            "NoNode for /x",
            "redis: nil",
            "sql: no rows in result set",
            "ENOENT",
            "HTTP 404",
            "404 Not Found",
            "Key x is missing",
            "key 'x' doesn't exist",
            "(nil)",
            "queue empty",
            "KeyError",
            "N/A",
        ] {
            assert!(is_absence(text, "\"/x\""), "{text}");
        }
        for text in [
            "no such host",
            "no leader",
            "not allowed",
            "empty reply from server",
            "no",
            "getaddrinfo ENOTFOUND",
            "alice",
            "",
        ] {
            assert!(!is_absence(text, "\"/x\""), "{text}");
        }
    }
}
