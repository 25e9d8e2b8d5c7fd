//! Fields of other tools that name the object of each call, although they are not called `key`.

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::clients::client;
use super::super::{History, Operation};
use super::hints::{Column, Hints};
use super::words::tokens;
use crate::workloads::Spec;

/// Fields that usually name an object; the first one of a file does.
const OBJECTS: [&str; 18] = [
    "path", "id", "row", "record", "file", "document", "item", "entity", "field", "variable", "account",
    "counter", "stack", "set", "bucket", "table", "topic", "name",
];
/// Fields that usually name what contains the objects with these keys.
const CONTAINERS: [&str; 8] =
    ["bucket", "table", "namespace", "database", "collection", "keyspace", "schema", "topic"];
/// Words in names of fields that say something about a value or a request, not about an object.
const OTHERS: [&str; 44] = [
    "version",
    "versionstamp",
    "revision",
    "rev",
    "index",
    "zxid",
    "lsn",
    "generation",
    "epoch",
    "term",
    "seq",
    "offset",
    "updated",
    "modified",
    "created",
    "etag",
    "checksum",
    "hash",
    "md5",
    "crc",
    "crc32",
    "sha",
    "size",
    "bytes",
    "length",
    "len",
    "retries",
    "retry",
    "attempts",
    "trace",
    "span",
    "request",
    "correlation",
    "thread",
    "host",
    "node",
    "leader",
    "cached",
    "latency",
    "duration",
    "level",
    "log",
    "user",
    "ttl",
];
/// Workloads whose objects are independent.
const WITH_OBJECTS: [Spec; 13] = [
    Spec::Register,
    Spec::Strings,
    Spec::Set,
    Spec::Counter,
    Spec::LinearizableCounter,
    Spec::Queue,
    Spec::TotalQueue,
    Spec::FifoQueue,
    Spec::UnorderedQueue,
    Spec::Stack,
    Spec::Members,
    Spec::Log,
    Spec::UniqueIds,
];

/// Takes the objects of the calls from the field that usually names them, if the file has one and no keys.
pub(super) fn name(history: &mut History, hints: &mut Hints) {
    if hints.has_keys || !WITH_OBJECTS.contains(&history.spec()) && !history.spec().is_conditional() {
        return;
    }
    let known = |name: &&str| hints.columns.iter().position(|column| is_same(&column.name, name));
    let mut found = OBJECTS.iter().filter_map(known);
    let Some(at) = found.find(|at| !names_clients(history, &hints.columns[*at])) else { return };
    let column = hints.columns.remove(at);
    take(history, &column, false);
    history.origin_mut().workload_reason.push_str(&format!(", and `{}` names the objects", column.name));
    hints.objects = Some(column);
}

/// Takes the objects of the calls from a field. If the calls have keys, the field names what contains those.
pub(super) fn take(history: &mut History, column: &Column, has_keys: bool) {
    for (operation, name) in history.operations_mut().iter_mut().zip(&column.of_calls) {
        let name = &column.names[*name as usize];
        operation.key = Some(match operation.key.take().filter(|_| has_keys) {
            Some(key) => format!("{name}/{key}"),
            None => name.clone(),
        });
    }
}

/// Returns whether each client has a value of its own in a field.
fn names_clients(history: &History, column: &Column) -> bool {
    let mut of_clients: FxHashMap<Option<u64>, u32> = FxHashMap::default();
    let mut calls = history.operations().iter().zip(&column.of_calls);
    calls.all(|(operation, name)| *of_clients.entry(client(operation.process)).or_insert(*name) == *name)
        && of_clients.len() == column.names.len()
}

/// Returns whether a field usually names what contains the objects with the keys of a file.
pub(super) fn names_container(column: &Column) -> bool {
    CONTAINERS.iter().any(|known| is_same(&column.name, known))
}

/// Returns whether a field may name the objects. One that is different for each write follows the values.
pub(super) fn may_name(history: &History, column: &Column) -> bool {
    /// Fewer writes may well be to different objects.
    const WRITES_MIN: usize = 3;
    let changes = |operation: &&Operation| matches!(operation.f.as_str(), "write" | "put" | "add" | "cas");
    let calls = || history.operations().iter().zip(&column.of_calls);
    let of_writes = calls().filter(|(operation, _)| changes(operation)).map(|(_, name)| *name);
    let writes = of_writes.clone().count();
    let names = of_writes.collect::<FxHashSet<u32>>().len();
    OBJECTS.iter().chain(&CONTAINERS).any(|known| is_same(&column.name, known))
        || !names_clients(history, column)
            && !tokens(&column.name).iter().any(|word| OTHERS.contains(&word.as_str()))
            && (writes < WRITES_MIN || names < writes)
}

/// Compares the name of a field with a known one, regardless of separators and letter case.
fn is_same(name: &str, known: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphabetic);
    letters.map(|letter| letter.to_ascii_lowercase()).eq(known.chars())
}
