//! Readings of what each call is about.

use super::super::hints::{Column, Hints};
use super::super::mapping::flag;
use super::super::normalize::ONLY_REGISTER;
use super::super::objects;
use super::reading::Reading;
use crate::history::json::JsonKind;
use crate::history::{History, Operation};
use crate::terminal::shell_word;
use crate::workloads::Spec;

pub(super) fn all(history: &History) -> impl Iterator<Item = Reading> {
    by_field(history).chain(without_field(history)).chain(as_workload(history))
}

/// A field of unknown meaning names the object of each call.
fn by_field(history: &History) -> impl Iterator<Item = Reading> {
    let columns = Hints::of(history).columns.iter().filter(|column| objects::may_name(history, column));
    columns.map(|column| by_column(history, column))
}

/// The keys of the file belong to several containers, such as buckets, which another field names.
pub(super) fn by_container(history: &History) -> impl Iterator<Item = Reading> {
    let hints = Hints::of(history);
    let columns = hints.columns.iter().filter(|column| hints.has_keys && objects::names_container(column));
    columns.map(|column| by_column(history, column))
}

fn by_column(history: &History, column: &Column) -> Reading {
    let mut other = history.clone();
    let has_keys = Hints::of(history).has_keys;
    objects::take(&mut other, column, has_keys);
    Reading {
        history: other,
        assumes: format!("the field `{}` names what each call is about", column.name),
        remedy: match (has_keys, Hints::of(history).key_field.as_deref()) {
            (false, _) => format!("pass {}", flag("key", &column.name)),
            (true, Some(key)) => format!("pass --map {}", shell_word(&format!("key={},{key}", column.name))),
            (true, None) => "make it a part of the key".to_owned(),
        },
    }
}

/// The field that usually names the object of each call means something else.
fn without_field(history: &History) -> impl Iterator<Item = Reading> {
    Hints::of(history).objects.iter().map(|column| {
        let mut other = history.clone();
        other
            .operations_mut()
            .iter_mut()
            .for_each(|operation| operation.key = Some(ONLY_REGISTER.to_owned()));
        Reading {
            history: other,
            assumes: format!("the field `{}` means something else than the object of each call", column.name),
            remedy: "pass --map key=".to_owned(),
        }
    })
}

/// The functions belong to another workload.
fn as_workload(history: &History) -> impl Iterator<Item = Reading> {
    let functions =
        |names: &[&str]| history.operations().iter().all(|operation| names.contains(&operation.f.as_str()));
    let finds_several = || {
        let mut answers = history.operations().iter().filter_map(Operation::answer);
        answers.any(|answer| matches!(answer.kind(), JsonKind::Array | JsonKind::Object))
    };
    let others: &[&str] = match history.spec() {
        _ if Hints::of(history).workload_given => &[],
        Spec::VersionedRegister => &["etag-register"],
        Spec::Stack => &["fifo-queue", "unordered-queue"],
        Spec::Register | Spec::Strings if !Hints::of(history).has_keys && functions(&["put", "get"]) => {
            &["fifo-queue", "unordered-queue", "stack"]
        }
        // Reads may find several registers, or all that was written.
        Spec::Register if functions(&["read", "write", "get", "put"]) && finds_several() => {
            &["multi-register", "comments"]
        }
        _ => &[],
    };
    others.iter().map(|workload| Reading {
        history: history.clone().with_scenario(workload),
        assumes: format!("the functions are those of the workload {workload}"),
        remedy: format!("choose it with --spec {workload}"),
    })
}

/// The values of calls on locks name the locks, and not their holders.
pub(super) fn as_lock_names(history: &History) -> Option<Reading> {
    let mut operations = history.operations().iter();
    let first = history.operations().first().filter(|_| history.spec() == Spec::Mutex)?;
    if operations.clone().any(|operation| operation.key.as_ref().is_some_and(|key| !key.is_empty()))
        || operations.all(|operation| operation.value == first.value)
    {
        return None;
    }
    let mut other = history.clone();
    other.operations_mut().iter_mut().for_each(|operation| operation.key = Some(operation.value.to_string()));
    Some(Reading {
        history: other,
        assumes: "the values of `acquire` and `release` are the names of several locks".to_owned(),
        remedy: "name the lock in the field `key`".to_owned(),
    })
}
