//! A plain store with etcd's keys, revisions and events, for the references of the workloads that use etcd's API.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::super::operation::{Op, Outcome, integer};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pair {
    pub key: String,
    pub value: String,
    pub created: i64,
    pub modified: i64,
    pub version: i64,
    pub lease: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Event {
    /// After a deletion it has only its key and `modified`.
    pub pair: Pair,
    pub before: Option<Pair>,
}

impl Event {
    pub(crate) fn deletes(&self) -> bool {
        self.pair.version == 0
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Store {
    pub events: Vec<Event>,
}

impl Store {
    /// Returns the revision of the last event. That of an empty store is 1.
    pub(crate) fn revision(&self) -> i64 {
        self.events.last().map_or(1, |event| event.pair.modified)
    }

    /// Returns the pairs of a range after a revision, by key.
    pub(crate) fn at(&self, revision: i64, range: &Value) -> Vec<Pair> {
        let events = self
            .events
            .iter()
            .filter(|event| event.pair.modified <= revision && covers(range, &event.pair.key));
        let last: BTreeMap<&str, &Event> = events.map(|event| (event.pair.key.as_str(), event)).collect();
        last.into_values().filter(|event| !event.deletes()).map(|event| event.pair.clone()).collect()
    }

    pub(crate) fn now(&self, range: &Value) -> Vec<Pair> {
        self.at(i64::MAX, range)
    }

    pub(crate) fn get(&self, key: &str) -> Option<Pair> {
        self.now(&json!({"key": key})).pop()
    }

    /// Returns the previous pair.
    pub(crate) fn put(&mut self, key: &str, value: &str, lease: i64, revision: i64) -> Option<Pair> {
        let before = self.get(key);
        let (created, version) =
            before.as_ref().map_or((revision, 1), |pair| (pair.created, pair.version + 1));
        let pair = Pair { key: key.into(), value: value.into(), created, modified: revision, version, lease };
        self.events.push(Event { pair, before: before.clone() });
        before
    }

    pub(crate) fn delete(&mut self, pairs: &[Pair], revision: i64) {
        for before in pairs {
            let pair = Pair { key: before.key.clone(), modified: revision, ..Pair::default() };
            self.events.push(Event { pair, before: Some(before.clone()) });
        }
    }

    /// Returns whether all conditions of a transaction hold, and the requests of that branch.
    pub(crate) fn branch<'a>(&self, txn: &'a Value) -> (bool, &'a [Value]) {
        let succeeded = list(&txn["compare"]).iter().all(|compare| self.holds(compare));
        (succeeded, list(&txn[if succeeded { "success" } else { "failure" }]))
    }

    fn holds(&self, compare: &Value) -> bool {
        let holds = |pair: &Pair| {
            let numbers = [
                ("version", pair.version),
                ("create_revision", pair.created),
                ("mod_revision", pair.modified),
                ("lease", pair.lease),
            ];
            let number = numbers.iter().find_map(|(name, number)| Some(number.cmp(&compare[name].as_i64()?)));
            let order = number.unwrap_or_else(|| pair.value.as_str().cmp(text(&compare["value"])));
            match text(&compare["op"]) {
                "=" => order.is_eq(),
                "!=" => order.is_ne(),
                ">" => order.is_gt(),
                _ => order.is_lt(),
            }
        };
        match &self.now(compare)[..] {
            [] => compare["value"].is_null() && holds(&Pair::default()),
            pairs => pairs.iter().all(holds),
        }
    }
}

/// Returns whether the `key` and `end` of an object include a key.
pub(crate) fn covers(range: &Value, key: &str) -> bool {
    let first = text(&range["key"]);
    range["end"].as_str().map_or(key == first, |end| (first..end).contains(&key))
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or("")
}

pub(crate) fn int(value: &Value) -> i64 {
    value.as_i64().unwrap_or(0)
}

/// Returns whether two values are equal. As in Protocol Buffers, a field that is missing has its default value.
pub(crate) fn same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Object(a), Value::Object(b)) => {
            a.keys().chain(b.keys()).all(|name| same(&one[name], &other[name]))
        }
        (Value::Array(a), Value::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same(a, b)),
        (Value::Null, value) | (value, Value::Null) => {
            [json!(null), json!(0), json!(""), json!(false), json!([])].contains(value)
        }
        _ => one == other,
    }
}

/// Returns whether an answer still has the fields and types that the driver gives it.
pub(crate) fn keeps_types(changed: &Op, before: &Op) -> bool {
    fn fits(changed: &Value, before: &Value) -> bool {
        match (changed, before) {
            (Value::Object(a), Value::Object(b)) => {
                a.keys().eq(b.keys()) && a.values().zip(b.values()).all(|(a, b)| fits(a, b))
            }
            (Value::Array(a), Value::Array(b))
                if b.first().is_some_and(Value::is_string) && b.last().is_some_and(Value::is_number) =>
            {
                a.len() == b.len() && a.iter().zip(b).all(|(a, b)| fits(a, b))
            }
            (Value::Array(a), Value::Array(b)) => a.iter().all(|a| b.iter().any(|b| fits(a, b))),
            (Value::String(_), Value::String(_)) => integer(changed).is_none(),
            (Value::Number(_), Value::Number(_)) => changed.is_u64(),
            _ => std::mem::discriminant(changed) == std::mem::discriminant(before),
        }
    }
    changed.answer().zip(before.answer()).is_none_or(|(changed, before)| fits(changed, before))
}

pub(crate) fn header(op: &Op) -> Option<i64> {
    if let Outcome::Ok(_, revision) = op.outcome { revision } else { None }
}

/// The observation that the store was empty at the start, and that only the workload writes to it.
pub(crate) fn empty_store() -> Vec<Value> {
    vec![json!({"type": "observe", "node": "n1", "f": "base", "value": {"revision": 1, "alone": true}})]
}
