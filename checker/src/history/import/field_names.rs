//! The names of an event's fields.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::super::Json;
use super::super::text::NULL;
use super::duration::{Duration, unit_in_name, unit_ns};
use super::endless;
use super::time::Time;
use super::words::{is_no_error, is_status, is_type, tokens};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    Type,
    Function,
    Key,
    Value,
    Error,
    Client,
    Time,
    Index,
    Answer,
    /// The times of a whole call.
    Start,
    End,
    Status,
    Success,
    /// The identifier that a call and its answer share.
    Call,
    /// The time that a whole call took.
    Duration,
}

/// The names of each [`Field`], without separators and in lower case. If an event has several of them, the first one
/// counts.
pub(super) const NAMES: [&[&str]; 15] = [
    // The last ones may have another meaning, too.
    &["type", "kind", "event", "phase", "ev", "msg", "message"],
    &[
        "f",
        "function",
        "func",
        "op",
        "operation",
        "method",
        "command",
        "cmd",
        "fn",
        "action",
        "api",
        "verb",
        "opname",
        "optype",
        "operationname",
        "operationtype",
        "methodname",
        "functionname",
        "requesttype",
    ],
    &["key", "k", "object", "resource", "register", "lock", "queue"],
    &[
        "value",
        "val",
        "v",
        "input",
        "argument",
        "arg",
        "args",
        "arguments",
        "params",
        "parameters",
        "kwargs",
        "request",
        "data",
        "payload",
        "body",
        "element",
        "doc",
        "member",
        "balances",
        "item",
        "newvalue",
        "ops",
        "operations",
        "steps",
        "mops",
        "txn",
    ],
    // The last ones hold whether there was one.
    &[
        "error",
        "err",
        "exception",
        "exc",
        "errors",
        "errormessage",
        "errormsg",
        "errmsg",
        "errorcode",
        "errortype",
        "errno",
        "failure",
        "failed",
        "timeout",
        "timedout",
        "cancelled",
        "canceled",
        "iserror",
        "haserror",
    ],
    &[
        "process",
        "client",
        "clientid",
        "worker",
        "workerid",
        "thread",
        "threadid",
        "proc",
        "p",
        "session",
        "sessionid",
        "connection",
        "conn",
        "agent",
        "who",
    ],
    &[
        "time",
        "timestamp",
        "ts",
        "t",
        "timens",
        "timeus",
        "timems",
        "timestampns",
        "timestampus",
        "timestampms",
        "tsns",
        "tsus",
        "tsms",
        "at",
        "atns",
        "atms",
        "unix",
        "unixns",
        "unixms",
        "epoch",
        "epochms",
    ],
    &["index", "i"],
    // The last one may hold whether there was something.
    &[
        "output",
        "result",
        "response",
        "answer",
        "returnvalue",
        "ret",
        "reply",
        "out",
        "res",
        "resp",
        "retval",
        "returnval",
        "rv",
        "got",
        "observed",
        "actual",
        "seen",
        "fetched",
        "readvalue",
        "valueread",
        "foundvalue",
        "found",
    ],
    &["start", "sent"],
    &["end", "return", "returned", "returns", "received"],
    // From the fifth name on: also names of other things.
    &[
        "status",
        "outcome",
        "statuscode",
        "code",
        "state",
        "rc",
        "returncode",
        "resultcode",
        "httpstatus",
        "httpstatuscode",
        "httpcode",
        "responsecode",
        "responsestatus",
        "exitcode",
        "grpccode",
        "grpcstatus",
        "opstatus",
    ],
    &[
        "success",
        "succeeded",
        "ok",
        "acked",
        "acknowledged",
        "acquired",
        "granted",
        "committed",
        "applied",
        "swapped",
        "released",
        "held",
        // Numbers of changed objects.
        "modified",
        "modifiedcount",
        "matchedcount",
        "affected",
        "affectedrows",
        "rowsaffected",
        "rowcount",
        "rows",
        "matched",
        "updated",
    ],
    &["id", "callid", "requestid", "opid", "operationid"],
    // By unit; `duration` has more names. The last one may also be the time of the end.
    &[
        "duration",
        "durationns",
        "durationus",
        "durationms",
        "durations",
        "durationmin",
        "durationh",
        "responsetime",
    ],
];
pub(super) const RESPONSE_TIME: usize = 7;
/// No known name is longer.
const NAME_BYTES_MAX: usize = 48;
/// Maximum number of names whose meaning is kept.
const NAMES_MAX: usize = 1_000;
/// Number of the first names of a value that may hold the answer too. The others name only arguments.
pub(super) const VALUE_NAMES: usize = 3;
/// Number of the first names of [`Field::Success`] that do not tell whether a failed call may have had an effect.
pub(super) const VAGUE_NAMES: usize = 5;
/// Number of the first names of [`Field::Success`] that hold a truth value. The others count changed objects.
const FLAG_NAMES: usize = 12;
/// Number of the first names of a type, and of a status, that have no other meaning.
const TYPE_NAMES: usize = 3;
const STATUS_NAMES: usize = 4;
/// Number of the first names of an error that hold its text. The others hold `true`.
const ERROR_NAMES: usize = 12;
/// Words in names of [`Field::Start`] and [`Field::End`], and those that may stand beside them.
const STARTS: [&str; 14] = [
    "start",
    "started",
    "begin",
    "begun",
    "call",
    "called",
    "invoke",
    "invoked",
    "requested",
    "enter",
    "t0",
    "sent",
    "issued",
    "request",
];
const ENDS: [&str; 14] = [
    "end",
    "ended",
    "finish",
    "finished",
    "return",
    "returned",
    "complete",
    "completed",
    "ret",
    "exit",
    "responded",
    "received",
    "recv",
    "t1",
];
const UNITS: [&str; 20] = [
    "",
    "time",
    "timestamp",
    "at",
    "t",
    "ts",
    "ns",
    "us",
    "ms",
    "s",
    "sec",
    "seconds",
    "millis",
    "micros",
    "nanos",
    "unix",
    "epoch",
    "utc",
    "timens",
    "timems",
];
/// Fields that only inform.
const ASIDE: [&str; 12] = [
    "node",
    "host",
    "hostname",
    "server",
    "replica",
    "instance",
    "endpoint",
    "address",
    "pid",
    "debug",
    "clockoffsets",
    "attempt",
];
/// Objects in which loggers put the fields of an event.
const WRAPPERS: [&str; 6] = ["fields", "attributes", "attrs", "context", "extra", "span"];

/// The meanings of the names in a file. Each name is looked up only once.
#[derive(Debug, Default)]
pub(super) struct FieldNames {
    known: Vec<KnownName>,
    /// The place of each name in `known`.
    places: FxHashMap<String, usize>,
    /// The place of the last name. Most events have their fields in the same order, so it predicts the next name.
    last: usize,
    /// Whether the begin of a call had an event of its own.
    pub(super) has_invocations: bool,
    /// For each [`Field`], a bit for each place of a name that was used.
    used: [u32; NAMES.len()],
    /// The nanoseconds in the units of times, as their names tell them.
    units: Vec<(Field, f64)>,
}

#[derive(Debug)]
struct KnownName {
    name: String,
    meaning: Meaning,
    /// The place of the name that last followed this one.
    next: usize,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Meaning {
    /// A field, and the place of the name among its names.
    Field(Field, usize),
    /// It only informs.
    Aside,
    /// It may hold further fields.
    Wrapper,
    Unknown,
}

impl FieldNames {
    pub(super) fn meaning(&mut self, name: &str) -> Meaning {
        let next = self.known.get(self.last).map_or(0, |last| last.next);
        if let Some(known) = self.known.get(next)
            && known.name == name
        {
            self.last = next;
            return known.meaning;
        }
        if let Some(place) = self.places.get(name) {
            self.known[self.last].next = *place;
            self.last = *place;
            return self.known[*place].meaning;
        }
        let meaning = match field(name) {
            Some((field, place)) => Meaning::Field(field, place),
            None if ASIDE.iter().any(|known| is_same(name, known)) => Meaning::Aside,
            None if WRAPPERS.iter().any(|known| is_same(name, known)) => Meaning::Wrapper,
            None => Meaning::Unknown,
        };
        if let Meaning::Field(field, _) = meaning {
            self.note_unit(field, name);
        }
        // Keys of data may be field names too, without end.
        if self.known.len() < NAMES_MAX {
            self.places.insert(name.to_owned(), self.known.len());
            self.known.push(KnownName { name: name.to_owned(), meaning, next: 0 });
        }
        meaning
    }

    /// Notes the unit at the end of the name of a time: `start_ms`, `End (s)`.
    pub(super) fn note_unit(&mut self, field: Field, name: &str) {
        if matches!(field, Field::Time | Field::Start | Field::End)
            && self.units.iter().all(|(known, _)| *known != field)
        {
            let unit = tokens(name).pop().and_then(|last| unit_ns(&last)).filter(|ns| *ns <= 1e9);
            self.units.extend(unit.map(|ns| (field, ns)));
        }
    }

    /// Returns the nanoseconds in the unit of a time. Start and end share it if only one of them names it.
    pub(super) fn unit_ns(&self, field: Field) -> Option<f64> {
        let is_related = |(known, _): &&(Field, f64)| (*known == Field::Time) == (field == Field::Time);
        let own = self.units.iter().find(|(known, _)| *known == field);
        own.or_else(|| self.units.iter().find(is_related)).map(|(_, ns)| *ns)
    }

    /// Notes that an event was read with the name at this place.
    pub(super) fn note_use(&mut self, field: usize, place: usize) {
        self.used[field] |= 1 << place;
    }

    /// Returns the names in the file that were taken for a field.
    pub(super) fn used(&self, field: Field) -> Vec<&str> {
        self.spelled(field, self.used[field as usize]).collect()
    }

    /// Returns how the file spells the names of a field at the places with a bit.
    pub(super) fn spelled(&self, field: Field, places: u32) -> impl Iterator<Item = &str> {
        let is_it = move |known: &&KnownName| matches!(known.meaning, Meaning::Field(of, place) if of == field && places & (1 << place) != 0);
        self.known.iter().filter(is_it).map(|known| known.name.as_str())
    }
}

/// Returns whether a value can be that of a field. Names other than the first may have another meaning.
pub(super) fn fits(field: Field, place: usize, value: &str) -> bool {
    let first = value.as_bytes().first();
    let text = first == Some(&b'"');
    match field {
        // Some recorders write an empty error for every call.
        Field::Error if place < ERROR_NAMES => !is_no_error(value),
        Field::Error => value == "true",
        Field::End | Field::Duration if endless::is_infinite(value) => true,
        // Under a name such as `returned` or `response`, such a word may be the answer.
        Field::End if endless::is_missing(value) && !NAMES[field as usize][place].starts_with("re") => true,
        Field::Duration if endless::is_missing(value) => true,
        // `returned` may hold the answer or the time of a call's end.
        Field::Start | Field::End if place > 0 => value == NULL || is_time(value),
        Field::Duration if place == RESPONSE_TIME => is_time(value),
        Field::Duration => value == NULL || Duration::new(value, place).is_some(),
        _ if place == 0 => true,
        Field::Type if place >= TYPE_NAMES => is_type(value),
        Field::Status if place >= STATUS_NAMES => is_status(value),
        Field::Function => text || value.parse::<u8>().is_ok(),
        // The answer may be that there is nothing.
        Field::Answer => {
            place + 1 < NAMES[Field::Answer as usize].len() || !matches!(value, "true" | "false")
        }
        Field::Success if place < FLAG_NAMES => matches!(value, "true" | "false" | NULL),
        Field::Success => matches!(value, "true" | "false") || value.parse::<u64>().is_ok(),
        Field::Key => text || matches!(first, Some(b'0'..=b'9' | b'-')),
        _ => value != NULL,
    }
}

pub(super) fn is_time(text: &str) -> bool {
    Time::new(&Value::from(Json::from_text(text))).is_some()
}

/// Returns the field with this name, and the place of the name among the names of that field.
pub(super) fn field(name: &str) -> Option<(Field, usize)> {
    const ALL: [Field; NAMES.len()] = [
        Field::Type,
        Field::Function,
        Field::Key,
        Field::Value,
        Field::Error,
        Field::Client,
        Field::Time,
        Field::Index,
        Field::Answer,
        Field::Start,
        Field::End,
        Field::Status,
        Field::Success,
        Field::Call,
        Field::Duration,
    ];
    // Nearly all events use the first names.
    if let Some(field) = ALL.into_iter().find(|field| NAMES[*field as usize][0] == name) {
        return Some((field, 0));
    }
    static BY_LETTERS: LazyLock<FxHashMap<Vec<u8>, (Field, usize)>> = LazyLock::new(|| {
        let places = |field: Field| {
            (0..).zip(NAMES[field as usize]).map(move |(place, name)| (name.to_string(), (field, place)))
        };
        let with_units = |(stems, field): ([&'static str; 14], Field)| {
            stems.into_iter().flat_map(move |stem| UNITS.map(|unit| (format!("{stem}{unit}"), (field, 0))))
        };
        let times = [(STARTS, Field::Start), (ENDS, Field::End)].into_iter().flat_map(with_units);
        let mut known = FxHashMap::default();
        for (name, meaning) in ALL.into_iter().flat_map(places).chain(times) {
            known.entry(name.into_bytes()).or_insert(meaning);
        }
        known
    });
    // Parts of lines are tried as names too, while the format of a file is unknown.
    if name.len() > NAME_BYTES_MAX || name.contains(['{', '"']) {
        return None;
    }
    let known = BY_LETTERS.get(&letters(name).collect::<Vec<u8>>()).copied();
    known.or_else(|| Some((time_of_call(name)?, 0))).or_else(|| Some((Field::Duration, unit_in_name(name)?)))
}

/// Returns whether the words of a name are those of a call's start or end: `ts_end`, `Start Time`, `end (ms)`.
fn time_of_call(name: &str) -> Option<Field> {
    // Python prints such quotes, which are reported.
    if name.starts_with('\'') {
        return None;
    }
    let mut words = tokens(name);
    words.retain(|word| !UNITS.contains(&word.as_str()));
    match words.as_slice() {
        [one] if STARTS.contains(&one.as_str()) => Some(Field::Start),
        [one] if ENDS.contains(&one.as_str()) => Some(Field::End),
        _ => None,
    }
}

/// Returns whether a field with this name holds a key or a value, in which every word may be data.
pub(super) fn holds_data(name: &str) -> bool {
    matches!(field(name), Some((Field::Key | Field::Value | Field::Answer, _)))
}

/// Compares a name with a known one, regardless of separators and letter case.
pub(super) fn is_same(name: &str, known: &str) -> bool {
    letters(name).eq(known.bytes())
}

/// Returns a name without separators and in lower case.
fn letters(name: &str) -> impl Iterator<Item = u8> {
    name.bytes().filter(|byte| !matches!(byte, b'_' | b'-')).map(|byte| byte.to_ascii_lowercase())
}
