//! A program may wrap all messages of its protocol in one type, as in `{"type": "raft", "message": {"type": "vote"}}`. The search then
//! goes by the inner types, which steps name as `raft/vote`.

use super::election::between;
use cluster::testbed::gate::inner_type;
use evidence::journal::Journaled;
use std::collections::{BTreeMap, BTreeSet};

/// The type that wraps the others in a run without faults. A request of a protocol may carry a typed command too, but has a reply of
/// another type. So only a type of most messages counts.
pub(super) fn find(journal: &[Journaled], nodes: &[String]) -> Option<String> {
    let typed = between(journal, nodes);
    let mut inner_types: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, entry) in &typed {
        inner_types.entry(name).or_default().extend(inner_type(&entry.message["body"]));
    }
    let wraps = |inner: &[String]| {
        inner.len() * 5 > typed.len() * 3 && inner.iter().collect::<BTreeSet<_>>().len() > 1
    };
    inner_types.into_iter().find(|(_, inner)| wraps(inner)).map(|(name, _)| name.to_owned())
}

/// Gives each message in this wrapper the type by which steps name it. Returns these types.
pub(super) fn open(wrapper: &str, journal: &mut [Journaled]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for body in journal.iter_mut().filter_map(|entry| entry.message.get_mut("body")) {
        if body["type"] == wrapper
            && let Some(inner) = inner_type(body)
        {
            let name = format!("{wrapper}/{inner}");
            body["type"] = name.clone().into();
            names.insert(name);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::Election;
    use crate::election::tests::journal;
    use serde_json::json;

    #[test]
    fn election_is_learnt_inside_an_wrapper() {
        let nodes = ["1", "2", "3"].map(String::from);
        let steady = "2accept1 2accept3 1accepted2 3accepted2 ".repeat(10);
        let mut journal = journal(&format!("2prepare1 2prepare3 3promise2 {steady}"));
        for entry in &mut journal {
            entry.message["body"] = json!({"type": "paxos", "message": entry.message["body"]});
        }
        assert_eq!(Election::of(&journal, &nodes), None);
        let wrapper = find(&journal, &nodes).unwrap();
        assert_eq!(open(&wrapper, &mut journal).len(), 4);
        assert_eq!(Election::of(&journal, &nodes).unwrap().ballot, "paxos/promise");
    }

    #[test]
    fn request_with_a_typed_command_is_no_wrapper() {
        let mut journal = journal(&"2accept1 1accepted2 ".repeat(10));
        for (at, entry) in journal.iter_mut().step_by(2).enumerate() {
            entry.message["body"]["command"] = json!({"type": (["read", "write"][at % 2])});
        }
        assert_eq!(find(&journal, &["1", "2"].map(String::from)), None);
    }
}
