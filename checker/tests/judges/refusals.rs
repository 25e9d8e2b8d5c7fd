//! Refusals of `kv`: those that an earlier or concurrent operation explains, and those that none does.

use checker::history::event::OpError;
use serde_json::{Value, json};

use crate::support::script::Script;

const COMPACTED: &str = "etcdserver: mvcc: required revision has been compacted";
const FUTURE: &str = "etcdserver: mvcc: required revision is a future revision";

/// Returns the verdict on a refusal by a store at revision 5, in which a compaction has an unknown outcome.
fn verdict(request: &Value, kind: &str, text: &str, compacted: i64) -> &'static str {
    let mut script = Script::new("kv");
    script.observe("n1", "base", json!({"revision": 1, "alone": true}));
    for rev in 2..=5 {
        script.kv(0, "put", json!({"key": "a", "value": format!("v{rev}")}), json!({}), rev);
    }
    let pair = json!({"key": "a", "value": "v5", "create_revision": 2, "mod_revision": 5, "version": 4});
    script.kv(0, "range", json!({"key": "a"}), json!({"kvs": [pair], "count": 1}), 5);
    script.invoke(1, "compact", "", json!({"compact": {"revision": compacted}})).info(1);
    let f = request.as_object().and_then(|request| request.keys().next()).expect("a request");
    script.invoke(0, f, "", request.clone()).fail_with(0, OpError { kind: kind.into(), text: text.into() });
    let report = script.report();
    let result = report.results.iter().find(|result| result.check == "refusals");
    result.unwrap_or_else(|| panic!("{report:?}")).verdict.name()
}

#[test]
fn a_refusal_needs_a_reason() {
    let range = |revision: i64| json!({"range": {"key": "a", "revision": revision}});
    let compact = |revision: i64| json!({"compact": {"revision": revision}});
    for (request, text, want) in [
        (range(2), COMPACTED, "valid"),
        (range(3), COMPACTED, "anomaly"),
        (range(0), COMPACTED, "anomaly"),
        (compact(3), COMPACTED, "valid"),
        (compact(4), COMPACTED, "anomaly"),
        (range(6), FUTURE, "valid"),
        (range(5), FUTURE, "anomaly"),
        (compact(5), FUTURE, "anomaly"),
        (json!({"txn": {"success": [range(4)], "failure": [range(2)]}}), COMPACTED, "valid"),
        (json!({"txn": {"success": [range(9)]}}), COMPACTED, "anomaly"),
        (range(0), "etcdserver: invalid sort option", "anomaly"),
    ] {
        assert_eq!(verdict(&request, "revision", text, 3), want, "{request}: {text}");
    }
}

#[test]
fn only_a_later_compaction_ends_a_stream() {
    let range = json!({"range": {"key": "a"}});
    assert_eq!(verdict(&range, "unavailable", COMPACTED, 6), "valid");
    assert_eq!(verdict(&range, "unavailable", COMPACTED, 5), "anomaly");
    assert_eq!(verdict(&range, "revision", COMPACTED, 6), "anomaly");
}
