//! Names of functions, and arguments that follow from a name or stand in fields of their own.

use std::borrow::Cow;

use serde_json::Value;

use super::super::Json;
use super::super::codes::whole;
use super::super::text::{plain, short, string};
use super::hints::AdditionAnswers;
use super::words::tokens;

/// Other names of functions, without separators and in lower case.
const SYNONYMS: [(&str, &str); 59] = [
    ("lock", "acquire"),
    ("trylock", "acquire"),
    ("tryacquire", "acquire"),
    ("unlock", "release"),
    ("set", "write"),
    ("update", "write"),
    ("upsert", "write"),
    ("replace", "write"),
    ("store", "write"),
    ("save", "write"),
    ("getset", "getset"),
    ("getandset", "getset"),
    ("mset", "write"),
    ("mget", "read"),
    ("select", "read"),
    ("find", "read"),
    ("fetch", "read"),
    ("load", "read"),
    ("lookup", "read"),
    ("query", "read"),
    // The first read of `jepsen.tests.causal`.
    ("readinit", "read"),
    ("create", "insert"),
    ("compareandset", "cas"),
    ("compareandswap", "cas"),
    ("compareexchange", "cas"),
    ("checkandput", "cas"),
    ("cmpxchg", "cas"),
    ("checkandset", "cas"),
    ("del", "delete"),
    ("destroy", "delete"),
    // Of the browser's storage, whose calls name keys.
    ("removeitem", "delete"),
    ("sadd", "add"),
    ("srem", "remove"),
    ("sismember", "contains"),
    ("has", "contains"),
    ("smembers", "read"),
    ("blpop", "lpop"),
    ("brpop", "rpop"),
    ("lrange", "read"),
    ("members", "read"),
    ("values", "read"),
    ("readall", "read"),
    ("getall", "read"),
    ("balances", "read"),
    ("getbalances", "read"),
    ("snapshot", "read"),
    ("count", "read"),
    ("getcount", "read"),
    ("move", "transfer"),
    ("transfermoney", "transfer"),
    ("sendmoney", "transfer"),
    ("publish", "enqueue"),
    ("produce", "enqueue"),
    ("consume", "dequeue"),
    ("transaction", "txn"),
    ("tx", "txn"),
    ("getandadd", "add"),
    ("fetchadd", "add"),
    ("fetchandadd", "add"),
];
const INCREMENTS: [&str; 6] = ["increment", "incr", "inc", "incrby", "getandincrement", "incrementandget"];
const DECREMENTS: [&str; 6] = ["decrement", "decr", "dec", "decrby", "getanddecrement", "decrementandget"];
/// Functions that return the total before the addition.
const PREVIOUS: [&str; 5] = ["getandadd", "fetchadd", "fetchandadd", "getandincrement", "getanddecrement"];
/// Functions that return the total after the addition, among them Redis's commands.
const NEW: [&str; 6] = ["incr", "incrby", "decr", "decrby", "incrementandget", "decrementandget"];
/// Functions of Porcupine's key-value operations by number.
const NUMBERED: [&str; 3] = ["get", "put", "append"];

const AMOUNTS: [&str; 6] = ["by", "delta", "amount", "n", "increment", "step"];
/// Fields with the expected and the new value of a compare-and-set.
const EXPECTED: [&str; 9] =
    ["old", "from", "expected", "expect", "oldvalue", "expectedvalue", "compare", "prev", "current"];
const DESIRED: [&str; 8] = ["new", "to", "desired", "update", "newvalue", "swap", "replacement", "next"];

/// Fields with the answer to an acquired lock. The first may also hold a random number.
const TOKENS: [&str; 3] = ["token", "fencingtoken", "fence"];

/// A field without a known meaning: its name, and its value as JSON text.
type Other = (String, String);

/// Returns the name of a function in the file.
pub(super) fn name(f: &str) -> Result<Cow<'_, str>, String> {
    let numbered = || f.parse().ok().and_then(|number: usize| NUMBERED.get(number));
    match string(f) {
        Some(name) => Ok(name),
        None => numbered()
            .map(|name| (*name).into())
            .ok_or_else(|| format!("a function has a name, not {}", short(f))),
    }
}

/// Returns the name of a function that has it here too, and whose argument and answer always stand in their fields.
pub(super) fn plain_name(name: &str) -> Option<&'static str> {
    match name {
        "txn" => Some("txn"),
        "read" => Some("read"),
        "write" => Some("write"),
        "append" => Some("append"),
        _ => None,
    }
}

/// Returns the name of a function in this project, given its fields without a known meaning.
pub(super) fn of(name: &str, others: &[Other]) -> String {
    // The `replace` of Java's maps may take the old value.
    let has_old = || others.iter().any(|(name, _)| EXPECTED.contains(&&*letters(name)));
    if letters(name) == "replace" && has_old() { "cas".to_owned() } else { known(name) }
}

/// Returns the name of a function in this project.
pub(super) fn known(name: &str) -> String {
    /// Words that only say what the function is applied to, or how it is called, as in `getItem`, `kv-put` and
    /// `TryDequeueAsync`.
    const ASIDE: [&str; 11] =
        ["item", "one", "kv", "key", "value", "data", "object", "document", "row", "try", "async"];
    let letters = letters(name);
    let known = |letters: &str| SYNONYMS.iter().find(|(other, _)| *other == letters).map(|(_, known)| *known);
    if let Some(known) = known(&letters) {
        return known.to_owned();
    }
    if INCREMENTS.contains(&&*letters) || DECREMENTS.contains(&&*letters) {
        return "add".to_owned();
    }
    let mut words = tokens(name);
    words.retain(|word| !ASIDE.contains(&word.as_str()));
    match words.as_slice() {
        [one] if one.len() < letters.len() => known(one).unwrap_or(one).to_owned(),
        _ => name.trim().to_ascii_lowercase(),
    }
}

/// Returns a name without separators and in lower case.
fn letters(name: &str) -> String {
    let letters = name.chars().filter(|letter| !matches!(letter, '-' | '_' | ' '));
    letters.map(|letter| letter.to_ascii_lowercase()).collect()
}

/// Returns whether the amount of an addition has a field of its own.
pub(super) fn has_amount(others: &[Other]) -> bool {
    others.iter().any(|(name, _)| AMOUNTS.contains(&&*letters(name)))
}

/// Returns what the answers to additions mean, according to the function. `is_apart` tells that the answer cannot be a
/// repeated argument, and `has_amount` that the call has an argument, unlike Redis's `INCR`.
pub(super) fn addition_answers(name: &str, is_apart: bool, has_amount: bool) -> AdditionAnswers {
    let letters = letters(name);
    match () {
        () if !is_apart && (INCREMENTS.contains(&&*letters) || DECREMENTS.contains(&&*letters)) => {
            AdditionAnswers::MayReplace
        }
        () if !is_apart => AdditionAnswers::MayRepeat,
        () if PREVIOUS.contains(&&*letters) => AdditionAnswers::Previous,
        () if NEW.contains(&&*letters) && (!has_amount || letters.ends_with("by")) => AdditionAnswers::New,
        () if known(name) == "add" => AdditionAnswers::Apart,
        () => AdditionAnswers::MayRepeat,
    }
}

/// Returns `increment` or `decrement` for a function that implies its amount.
pub(super) fn step(name: &str) -> Option<&'static str> {
    let is_increment = INCREMENTS.contains(&&*letters(name));
    is_increment.then_some("increment").or_else(|| is_decrement(name).then_some("decrement"))
}

pub(super) fn is_decrement(name: &str) -> bool {
    DECREMENTS.contains(&&*letters(name))
}

pub(super) fn only_argument(f: &str, value: Json) -> Json {
    const TAKE_ONE: [&str; 12] = [
        "add", "remove", "contains", "enqueue", "dequeue", "push", "pop", "offer", "send", "rpush", "lpush",
        "write",
    ];
    let is_one = TAKE_ONE.contains(&f) || f == "txn" && value.mentions("[[[");
    let Some(mut parts) = value.parts().filter(|_| is_one) else { return value };
    match (parts.next(), parts.next()) {
        (None, _) => Json::default(),
        (Some(only), None) => Json::from_text(only),
        (Some(_), Some(_)) => value,
    }
}

/// Returns the argument of a call. Some functions imply it, and that of others may be spread over several fields, which
/// are removed from `others`.
pub(super) fn argument(name: &str, value: Json, others: &mut Vec<Other>) -> Json {
    let letters = letters(name);
    let negative = DECREMENTS.contains(&&*letters);
    // Any other amount stays as it is, so that the decoder refuses it.
    let signed = |amount: Json| {
        let number =
            whole(&amount.read()).map(|number| if negative { number.saturating_neg() } else { number });
        number.map_or(amount, |number| Value::from(number).into())
    };
    if let Some((key, amount)) = step(name).and_then(|_| key_and_amount(&value))
        && !has_amount(others)
    {
        return Json::from_text(&format!("[{key},{}]", signed(amount)));
    }
    match known(name).as_str() {
        // The value may be the new total.
        "add" if value.is_null() || has_amount(others) => {
            let implied = negative || INCREMENTS.contains(&&*letters);
            let amount = take(others, &AMOUNTS)
                .map(|amount| Json::from_text(&amount))
                .filter(|amount| !amount.is_null());
            amount.or(implied.then(|| Value::from(1).into())).map_or(value, signed)
        }
        "add" if negative => signed(value),
        "transfer" if value.is_null() => {
            match (take(others, &["from"]), take(others, &["to"]), take(others, &["amount"])) {
                (Some(from), Some(to), Some(amount)) => {
                    Json::from_text(&format!("{{\"amount\":{amount},\"from\":{from},\"to\":{to}}}"))
                }
                _ => value,
            }
        }
        "cas" if value.parts().is_none() => swap(&value, others).unwrap_or(value),
        _ => value,
    }
}

/// Splits the arguments of an increment that begin with the counter's name, as in `INCR hits` and `INCRBY hits 9`.
fn key_and_amount(value: &Json) -> Option<(String, Json)> {
    let (key, amount) = match value.parts().map(Vec::from_iter).as_deref() {
        None => (value.to_string(), "1"),
        Some([key, amount]) => ((*key).to_owned(), *amount),
        Some(_) => return None,
    };
    let is_name = string(&key).is_some_and(|name| name.starts_with(char::is_alphabetic));
    is_name.then(|| (key, Json::from_text(amount)))
}

pub(super) fn is_token(name: &str) -> bool {
    TOKENS.contains(&&*letters(name))
}

/// Removes the token of an acquired lock from the fields. Returns it, and whether its name says that it is a fencing token.
pub(super) fn take_token(others: &mut Vec<Other>) -> Option<(Json, bool)> {
    let token = take(others, &TOKENS[1..])
        .map(|token| (token, true))
        .or_else(|| Some((take(others, &TOKENS)?, false)));
    token.map(|(token, fences)| (Json::from_text(&token), fences))
}

/// Returns the answer to a call. That to a compare-and-set may repeat the names of its arguments.
pub(super) fn answer(name: &str, answer: Json, others: &mut Vec<Other>) -> Json {
    match known(name).as_str() {
        "cas" if answer.fields().is_some() => swap(&answer, others).unwrap_or(answer),
        _ => answer,
    }
}

/// Returns `[old, new]` for a compare-and-set whose values have names; `None` if one of them is missing.
fn swap(value: &Json, others: &mut Vec<Other>) -> Option<Json> {
    let array = |old: String, new: String| Json::from_text(&format!("[{old},{new}]"));
    if let Some(fields) = value.fields() {
        let mut named: Vec<Other> =
            fields.map(|(name, part)| (plain(name).into_owned(), part.to_owned())).collect();
        let old = take(&mut named, &EXPECTED)?;
        let new = take(&mut named, &DESIRED).or_else(|| take(&mut named, &["value"]))?;
        // An object with a key is split later.
        return named.is_empty().then(|| array(old, new));
    }
    // One of the two may stand in the same field as the value of a write.
    let value = (!value.is_null()).then(|| value.to_string());
    match (take(others, &EXPECTED), take(others, &DESIRED)) {
        (Some(old), new) => Some(array(old, new.or(value)?)),
        (None, new) => Some(array(value?, new?)),
    }
}

/// Removes the first field with one of these names, and returns its value.
fn take(fields: &mut Vec<Other>, names: &[&str]) -> Option<String> {
    let at = fields.iter().position(|(name, _)| names.contains(&&*letters(name)))?;
    Some(fields.remove(at).1)
}
