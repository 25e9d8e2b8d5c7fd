//! Decodes sets whose elements are also read all at once. Each element becomes a register that holds 1 while it is in the
//! set, and a read of the set becomes a transaction that reads all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::objects::{key, member, members_action, op};
use super::{Answered, Decoded, decode, wrong};
use crate::history::History;
use crate::spec::members::MembersAction;
use crate::spec::multi_register::{MultiRegisterOp, MultiRegisterStep as Step};
use crate::spec::shared::SharedMap;

/// Returns the calls, and the state in which all sets are empty.
pub(crate) fn whole_sets(history: &History) -> (Decoded<MultiRegisterOp>, SharedMap<Arc<str>, Option<i64>>) {
    let codes = history.codes();
    let name = |set: &str, element: &Value| Arc::<str>::from(member(set, codes.number(element)));
    let mut elements: BTreeMap<Arc<str>, BTreeSet<Arc<str>>> = BTreeMap::new();
    for operation in history.operations() {
        let set = key(operation);
        let names = match operation.f.as_str() {
            "read" => {
                let found = operation.answer().map(|answer| answer.read().into_owned());
                let found = found.as_ref().and_then(Value::as_array).cloned().unwrap_or_default();
                found.iter().map(|element| name(&set, element)).collect()
            }
            _ => vec![name(&set, &operation.value.read())],
        };
        elements.entry(set).or_default().extend(names);
    }
    let decoded = decode(history, |operation, asked, answered| {
        let set = key(operation);
        if operation.f == "read" {
            let found: Option<BTreeSet<Arc<str>>> = match answered {
                Answered::No => None,
                Answered::Ok { value: Value::Null, .. } => Some(BTreeSet::new()),
                Answered::Ok { value: Value::Array(found), .. } => {
                    Some(found.iter().map(|element| name(&set, element)).collect())
                }
                Answered::Ok { value, .. } => {
                    return Err(wrong(operation, format!("a read answers an array, not {value}")));
                }
            };
            let read = |key: &Arc<str>| Step::Read {
                key: key.clone(),
                found: found.as_ref().map(|found| Some(i64::from(found.contains(key)))),
            };
            return op(MultiRegisterOp(elements[&set].iter().map(read).collect()));
        }
        let key = name(&set, asked);
        let read = |there: Option<bool>| Step::Read {
            key: key.clone(),
            found: there.map(|there| Some(i64::from(there))),
        };
        let write = |there: bool| Step::Write { key: key.clone(), value: i64::from(there) };
        op(MultiRegisterOp(match members_action(operation, asked, answered)? {
            MembersAction::Add(new) => vec![read(new.map(|new| !new)), write(true)],
            MembersAction::Remove(was) => vec![read(was), write(false)],
            MembersAction::Contains(found) => vec![read(operation.is_ok().then_some(found))],
        }))
    });
    let state = elements.into_values().flatten().map(|element| (element, Some(0))).collect();
    (decoded, state)
}
