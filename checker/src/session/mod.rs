//! Checks sessions: sequences of requests by one client, on keys and leases that no other client uses.
//!
//! Without concurrency there is exactly one right answer to each request, and one right sequence of events for each
//! watch. So a session can use options that would make a concurrent history undecidable, and refusals are judged too.
//!
//! Source: etcd's `rpc.proto`, and <https://etcd.io/docs/v3.5/learning/api/>.

mod events;
mod record;
mod reference;

pub use record::{
    Answer, Event, Exchange, Pair, Put, Range, Refusal, Request, Session, Txn, ValueOrder, Watch, WatchLog,
};

use crate::verdict::AnomalyKind;
use reference::Reference;

/// Returns the first violation in a session. Later ones may only follow from it.
pub fn judge(session: &Session) -> Option<(AnomalyKind, String)> {
    let mut reference = Reference::default();
    let mut newest = 0;
    for (number, Exchange { request, answer, rev }) in (1..).zip(&session.exchanges) {
        let wrong = |why: String| {
            Some((
                AnomalyKind::WrongAnswer,
                format!("request {number} of a session, {}, {why}", json(request)),
            ))
        };
        let refusals = reference.refusals(request);
        match (answer, refusals.first()) {
            (Answer::Refused(refusal), _) if refusals.contains(refusal) => continue,
            (_, Some(refusal)) => {
                return wrong(format!("was answered {}, but must be refused: {refusal:?}", json(answer)));
            }
            (_, None) => {}
        }
        let before = reference.events().len();
        let mut right = reference.apply(request, *rev);
        omit_leases(request, answer, &mut right);
        if *answer != right {
            return wrong(format!("was answered {}, but the right answer is {}", json(answer), json(&right)));
        }
        let wrote = reference.events().len() > before;
        if *rev < newest + i64::from(wrote) {
            return wrong(format!("has revision {rev}, but the client had already seen revision {newest}"));
        }
        newest = newest.max(*rev);
    }
    session.watches.iter().find_map(|log| events::judge(log, reference.events(), session.compacted))
}

/// Removes from the right answer the leases that the store may leave out and did. Since 3.7, etcd answers a range with
/// `keys_only` from its index, which has no leases (pull request 21791, issue 22209).
fn omit_leases(request: &Request, answer: &Answer, right: &mut Answer) {
    match (request, answer, right) {
        (Request::Range(range), Answer::Range { pairs, .. }, Answer::Range { pairs: right, .. })
            if range.keys_only =>
        {
            let unleased = pairs.iter().zip(right).filter(|(pair, _)| pair.lease == 0);
            unleased.for_each(|(_, right)| right.lease = 0);
        }
        (Request::Txn(txn), Answer::Txn { answers, .. }, Answer::Txn { succeeded, answers: right }) => {
            let branch = if *succeeded { &txn.success } else { &txn.failure };
            for ((request, answer), right) in branch.iter().zip(answers).zip(right) {
                omit_leases(request, answer, right);
            }
        }
        _ => {}
    }
}

fn json(value: &impl serde::Serialize) -> String {
    const CHARS_MAX: usize = 600;
    let text = serde_json::to_string(value).expect("records are JSON");
    match text.char_indices().nth(CHARS_MAX) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// A correct session: a key under a lease, a refused put, a revocation, and a watch of all that.
    fn session() -> Value {
        let pair = json!({"key": "a", "value": "v1", "create": 5, "mod": 5, "version": 1, "lease": 7});
        let events = [json!([{"pair": pair}]), json!([{"deleted": true, "pair": {"key": "a", "mod": 9}}])];
        json!({
            "exchanges": [
                {"request": {"grant": 7}, "answer": "done", "rev": 4},
                {"request": {"put": {"key": "a", "value": "v1", "lease": 7}}, "answer": {"put": null}, "rev": 5},
                {"request": {"put": {"key": "b", "ignore_value": true}}, "answer": {"refused": "key_not_found"}},
                {"request": {"range": {"keys": {"key": "a"}}}, "rev": 8,
                    "answer": {"range": {"pairs": [pair], "count": 1, "more": false}}},
                {"request": {"revoke": 7}, "answer": "done", "rev": 9},
            ],
            "watches": [{"watch": {"id": 1, "keys": {"key": "a"}}, "from": 5, "batches": events, "complete_to": 9}],
        })
    }

    fn kind(session: Value) -> Option<AnomalyKind> {
        judge(&serde_json::from_value(session).unwrap()).map(|(kind, _)| kind)
    }

    #[test]
    fn each_damage_of_a_correct_session_is_named() {
        assert_eq!(kind(session()), None);
        for (place, value, want) in [
            ("/exchanges/0/answer", json!({"refused": "lease_exists"}), AnomalyKind::WrongAnswer),
            ("/exchanges/2/answer", json!({"put": null}), AnomalyKind::WrongAnswer),
            ("/exchanges/2/answer/refused", json!("lease_not_found"), AnomalyKind::WrongAnswer),
            ("/exchanges/3/answer/range/pairs/0/lease", json!(0), AnomalyKind::WrongAnswer),
            ("/exchanges/4/rev", json!(8), AnomalyKind::WrongAnswer),
            ("/watches/0/batches/0/0/pair/value", json!("v2"), AnomalyKind::WatchWrongEvent),
            ("/watches/0/batches/1", json!([]), AnomalyKind::WatchMissed),
            ("/exchanges/3/rev", json!(4), AnomalyKind::WrongAnswer),
            ("/exchanges/3/answer", json!({"refused": "invalid"}), AnomalyKind::WrongAnswer),
            ("/watches/0/from", json!(6), AnomalyKind::WatchWrongEvent),
        ] {
            let mut damaged = session();
            *damaged.pointer_mut(place).expect(place) = value;
            assert_eq!(kind(damaged), Some(want), "{place}");
        }
    }

    #[test]
    fn a_range_of_keys_may_omit_leases_but_not_change_them() {
        let mut session = session();
        let mut range = session["exchanges"][3].clone();
        range["request"]["range"]["keys_only"] = json!(true);
        for (lease, want) in [(7, None), (0, None), (8, Some(AnomalyKind::WrongAnswer))] {
            range["answer"]["range"]["pairs"][0] =
                json!({"key": "a", "create": 5, "mod": 5, "version": 1, "lease": lease});
            let in_txn = json!({
                "request": {"txn": {"compare": [], "success": [range["request"]], "failure": []}},
                "answer": {"txn": {"succeeded": true, "answers": [range["answer"]]}},
                "rev": 8,
            });
            for exchange in [range.clone(), in_txn] {
                session["exchanges"][3] = exchange;
                assert_eq!(kind(session.clone()), want, "lease {lease}");
            }
        }
    }

    #[test]
    fn a_missing_previous_pair_needs_a_compaction() {
        let mut session = session();
        session["watches"][0]["watch"]["prev_kv"] = json!(true);
        for (compacted, want) in
            [(json!(null), None), (json!(9), None), (json!(8), Some(AnomalyKind::WatchWrongEvent))]
        {
            session["compacted"] = compacted;
            assert_eq!(kind(session.clone()), want);
        }
    }

    #[test]
    fn a_watch_may_be_refused_only_for_its_user_or_member() {
        for (reason, want) in [("permission denied", None), ("", Some(AnomalyKind::WrongAnswer))] {
            let mut session = session();
            session["watches"][0]["refused"] = json!(reason);
            assert_eq!(kind(session), want);
        }
    }

    #[test]
    fn a_watch_may_end_early_but_not_outlive_its_cancellation() {
        let mut early = session();
        early["watches"][0]["batches"][1] = json!([]);
        early["watches"][0]["complete_to"] = json!(8);
        assert_eq!(kind(early), None);
        let mut canceled = session();
        canceled["watches"][0]["canceled_at"] = json!(8);
        assert_eq!(kind(canceled), Some(AnomalyKind::WatchNotAskedFor));
    }
}
