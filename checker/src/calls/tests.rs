//! Small sequences of calls with a known verdict. `assay-sim` damages every field of simulated ones.

use super::{Candidates, Objection, Turn};
use serde_json::{Value, json};

fn ok(method: &str, request: Value, mut response: Value) -> Value {
    response["header"] = json!({ "cluster_id": 1, "member_id": 1, "raft_term": 1, "revision": 5 });
    json!({ "method": method, "request": request, "response": response })
}

fn failed(method: &str, request: Value, text: &str) -> Value {
    json!({ "method": method, "request": request, "error": { "text": text } })
}

/// Judges one turn for each episode.
fn judge(episodes: &[&[&Value]]) -> Result<(), Objection> {
    let mut candidates = Candidates::default();
    let scope = json!({ "own_store": true, "alone": true });
    (0..).zip(episodes).try_for_each(|(number, calls)| {
        let turn = json!({ "number": number, "episode": number, "scope": scope, "calls": calls });
        candidates.follow(&serde_json::from_value::<Turn>(turn).unwrap())
    })
}

#[test]
fn unanswered_write_takes_effect_at_most_once_and_at_any_later_time() {
    let lost = &failed("RoleAdd", json!({ "name": "r" }), "deadline");
    let absent = &failed("RoleGet", json!({ "role": "r" }), "etcdserver: role name not found");
    let present = &ok("RoleGet", json!({ "role": "r" }), json!({}));
    let delete = &ok("RoleDelete", json!({ "role": "r" }), json!({}));
    let mut unsent = lost.clone();
    unsent["error"]["definite"] = true.into();
    for (calls, is_valid) in [
        (&[lost, absent, absent, present, present][..], true),
        (&[lost, lost, delete, present], true),
        (&[lost, present, absent], false),
        (&[lost, delete, present], false),
        (&[present, lost], false),
        (&[&unsent, present], false),
    ] {
        assert_eq!(judge(&[calls]).is_ok(), is_valid, "{calls:?}");
    }
}

#[test]
fn doubt_about_the_cluster_outlasts_its_episode() {
    let lost =
        failed("Alarm", json!({ "action": "ACTIVATE", "memberID": 7, "alarm": "NOSPACE" }), "deadline");
    let refused = failed("Put", json!({ "key": "k" }), "etcdserver: mvcc: database space exceeded");
    assert_eq!(judge(&[&[&lost], &[], &[&refused]]), Ok(()));
    assert!(judge(&[&[], &[], &[&refused]]).is_err());
}

#[test]
fn lock_is_granted_only_after_its_release() {
    let grant = |id: i64| ok("LeaseGrant", json!({ "ID": id, "TTL": 99 }), json!({ "ID": id, "TTL": 99 }));
    let lock = |id: i64| ok("Lock", json!({ "name": "l", "lease": id }), json!({ "key": format!("l/{id}") }));
    let unlock = ok("Unlock", json!({ "key": "l/1" }), json!({}));
    let mut second = lock(2);
    assert!(judge(&[&[&grant(1), &grant(2), &lock(1), &second, &unlock]]).is_err());
    second["overlaps_next"] = true.into();
    assert_eq!(judge(&[&[&grant(1), &grant(2), &lock(1), &second, &unlock]]), Ok(()));
}

#[test]
fn objection_names_request_and_both_answers() {
    let renewal = ok("LeaseKeepAlive", json!({ "ID": 3 }), json!({ "ID": 3 }));
    let grant = ok("LeaseGrant", json!({ "ID": 3, "TTL": 99 }), json!({ "ID": 3, "TTL": 99 }));
    let Err(Objection::WrongAnswer(text)) = judge(&[&[&grant, &renewal]]) else {
        panic!("TTL 0 is accepted")
    };
    assert!(text.starts_with(r#"LeaseKeepAlive {"ID":3} was answered {"ID":3,"header":"#), "{text}");
    assert!(text.ends_with(r#"expected {"ID":3,"TTL":99}"#), "{text}");
}
