//! Decodes sets whose elements are also read all at once.

use rustc_hash::FxHashSet;
use serde_json::Value;

use super::objects::{key, member, members_action, op};
use super::{Answered, Decoded, decode, wrong};
use crate::history::History;
use crate::spec::whole_set::{WholeSetAction, WholeSetOp};

pub(crate) fn whole_sets(history: &History) -> Decoded<WholeSetOp> {
    let codes = history.codes();
    let read_sets: FxHashSet<_> =
        history.operations().iter().filter(|call| call.f == "read").map(key).collect();
    decode(history, |operation, asked, answered| {
        let set = key(operation);
        if operation.f != "read" {
            let element = codes.number(asked);
            let part = if read_sets.contains(&set) { set } else { member(&set, element).into() };
            return op(WholeSetOp {
                part,
                action: WholeSetAction::On(element, members_action(operation, asked, answered)?),
            });
        }
        let mut found = match answered {
            Answered::No | Answered::Ok { value: Value::Null, .. } => Vec::new(),
            Answered::Ok { value: Value::Array(found), .. } => {
                found.iter().map(|element| codes.number(element)).collect()
            }
            Answered::Ok { value, .. } => {
                return Err(wrong(operation, format!("a read answers an array, not {value}")));
            }
        };
        found.sort_unstable();
        found.dedup();
        op(WholeSetOp { part: set, action: WholeSetAction::Read(found) })
    })
}
