//! The anomalies that the literature names, judged at every level of transactions.
//!
//! The expected levels follow Adya (1999), Berenson et al. (1995), Bailis et al. (2013), Cerone et al. (2015), Daudjee and
//! Salem (2006), and Elle where these differ.

use checker::History;
use serde_json::{Value, json};

use crate::imported_histories::load;
use crate::published_transactions::assert_levels;

const PER_KEY: &str = "serializable-per-key-linearizable";

/// Each case has its transactions and the weakest levels that they violate.
type Cases = &'static [(&'static str, &'static [&'static str])];

const OF_LISTS_AND_REGISTERS: Cases = &[
    // Aborted read, intermediate read, and circular information flow.
    ("a x+1 fail | b x=1", &["read-committed"]),
    ("a x+1 x+2 | b x=1", &["read-committed"]),
    ("a x+1 y=1 | b y+1 x=1", &["read-committed"]),
    // An observed transaction vanishes.
    ("a x+1 y+1 | b x=1 y=", &["monotonic-atomic-view"]),
    // Read skew, a fuzzy read, and a read that misses a write of its own transaction.
    ("a x+1 y+1 | b x= y=1", &["read-atomic"]),
    ("a x+1 | b x= x=1", &["read-atomic"]),
    ("a x+1 x= | b x=1", &["read-atomic"]),
    // Lost update.
    ("a x= x+1 | b x= x+2", &["cursor-stability", "update-atomic"]),
    // An effect without its cause.
    ("a x+1 | b x=1 y+1 | c y=1 x=", &["causal-cerone"]),
    // Long fork.
    ("a x+1 | b y+1 | c x=1 y= | d x= y=1", &["prefix"]),
    // Write skew, and the anomaly that only a read-only transaction shows.
    ("a x= y+1 | b y= x+1", &["repeatable-read"]),
    ("a x= y= x+1 | b y= y+1 | c x= y=1", &["repeatable-read"]),
    // Stale reads: in another session, of an own write, and after a newer read.
    ("a x+1; b x=", &["strong-snapshot-isolation", PER_KEY]),
    ("a x+1; a x=", &["strong-session-read-atomic", PER_KEY]),
    ("a x+1; b x=1; b x=", &["strong-session-causal", PER_KEY]),
    // Each session misses the write of the other.
    ("a x+1 | b y+1; a y= | b x=", &["strong-session-snapshot-isolation", PER_KEY]),
    // Reads of later writes.
    ("a x=1; b x+1", &["strong-read-committed", PER_KEY]),
    ("a x=1; a x+1", &["strong-session-read-committed", PER_KEY]),
];

/// These depend on the order of writes, which registers do not show.
const OF_LISTS: Cases = &[
    // Write cycles: alone, with a session, and with real time.
    ("a x+1 y+1 | b x+2 y+2 | c x=12 y=21", &["read-uncommitted"]),
    ("a x+1; a x+2; b x=21", &["strong-session-read-uncommitted", PER_KEY]),
    ("a x+1; b x+2; c x=21", &["strong-read-uncommitted", PER_KEY]),
    // A blind write follows a transaction that it does not see. No update is lost, so update atomic holds.
    ("a x+1 y+1 | b y= x+2 | c x=12", &["consistent-view", "repeatable-read"]),
    // Two anti-dependencies, with write dependencies between them.
    ("a y= v+2 | b y+1 z+1 | c z+2 x= | d x+1 v+1 | e z=12 v=12", &["snapshot-isolation", "repeatable-read"]),
];

/// `|` separates concurrent transactions, and `;` consecutive ones. Each begins with its process. `x+1` writes 1 to `x`, and
/// `x=12` reads the writes 1 and 2.
fn history(text: &str, lists: bool) -> History {
    let event = |txn: &str, is_answer: bool| {
        let words: Vec<&str> = txn.split_whitespace().collect();
        let step = |word: &&str| {
            let values: Vec<u32> = word.chars().filter_map(|digit| digit.to_digit(10)).collect();
            let found = if lists { json!(values) } else { json!(values.last()) };
            match word.split_once('+') {
                Some((key, _)) => Some(json!([if lists { "append" } else { "w" }, key, values[0]])),
                None => Some(json!(["r", word.split_once('=')?.0, is_answer.then_some(found)])),
            }
        };
        let end = if words.contains(&"fail") { "fail" } else { "ok" };
        let steps: Value = words.iter().filter_map(step).collect();
        let kind = if is_answer { end } else { "invoke" };
        // The short histories read few of their writes back, which only a user's own file must do.
        format!(
            "{{:process {} :type :{kind} :f :txn :value {}}}\n",
            words[0].as_bytes()[0],
            steps.to_string().replace("null", "nil")
        )
    };
    let mut events = String::new();
    for concurrent in text.split(';') {
        for is_answer in [false, true] {
            events.extend(concurrent.split('|').map(|txn| event(txn, is_answer)));
        }
    }
    let history = load(&events).expect("the history is read");
    if lists { history } else { history.with_initial(Value::Null) }
}

#[test]
fn named_anomalies_violate_exactly_their_levels() {
    for (cases, lists) in [(OF_LISTS_AND_REGISTERS, true), (OF_LISTS_AND_REGISTERS, false), (OF_LISTS, true)]
    {
        for (text, broken) in cases {
            assert_levels(&format!("{text} (lists: {lists})"), &history(text, lists), None, broken);
        }
    }
}
