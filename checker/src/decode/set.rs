//! Decodes `add` and `read` on sets by key. Without a key there is a single set.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{Answered, Decoded, Typed, decode, unknown, wrong};
use crate::history::History;
use crate::spec::set::{SetAction, SetOp};

/// Decodes a history of the `set` workload. The elements of a read keep their order and duplicates.
pub fn set(history: &History) -> Decoded<SetOp> {
    let mut keys: FxHashMap<String, Arc<str>> = FxHashMap::default();
    let codes = history.codes();
    let mut decoded = decode(history, |operation, asked, answered| {
        let action = match operation.f.as_str() {
            "add" | "write" => SetAction::Add(codes.number(asked)),
            "read" => match answered {
                Answered::No => SetAction::Read(Vec::new()),
                Answered::Ok { value, .. } => {
                    let found = match value {
                        // The set does not exist yet.
                        Value::Null => &[][..],
                        Value::Array(found) => found,
                        _ => return Err(wrong(operation, format!("a read answers an array, not {value}"))),
                    };
                    SetAction::Read(found.iter().map(|element| codes.number(element)).collect())
                }
            },
            _ => return Err(unknown(operation)),
        };
        let name = operation.key.as_deref().unwrap_or_default();
        let key = match keys.get(name) {
            Some(key) => key.clone(),
            None => keys.entry(name.to_owned()).or_insert_with(|| Arc::from(name)).clone(),
        };
        Ok(Typed { op: SetOp { key, action }, serializable: false })
    });
    decoded.accept_absent_reads(history);
    decoded
}
