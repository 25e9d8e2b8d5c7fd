//! Histories as Maelstrom records them.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, compare, judge, load};

/// Formats calls that take a millisecond each: start in ms, process, function, argument, answer, and further fields.
fn timed(all: &[(u64, u8, &str, &str, &str, &str)]) -> String {
    let call = |(ms, process, f, asked, answered, more): &(u64, u8, &str, &str, &str, &str)| {
        let event = |kind, ms: u64, value| {
            let ns = ms * 1_000_000;
            format!("{{:time {ns} :type :{kind} :process {process} :f :{f} :value {value} {more}}}\n")
        };
        event("invoke", *ms, asked) + &event("ok", ms + 1, answered)
    };
    all.iter().map(call).collect()
}

#[test]
fn early_reads_may_lag_and_final_ones_decide() {
    const FINAL: &str = ":final? true";
    for (workload, f, amount, [nothing, all], mark) in [
        ("broadcast", "broadcast", "3", ["[]", "[3]"], FINAL),
        ("g-set", "add", "3", ["[]", "[3]"], FINAL),
        ("g-set", "add", "3", ["[]", "[3]"], ""),
        ("g-counter", "add", "3", ["0", "3"], FINAL),
        ("pn-counter", "add", "-3", ["0", "-3"], FINAL),
    ] {
        for (last, verdict) in [(all, "valid"), (nothing, "anomaly")] {
            let text = timed(&[
                (1, 0, f, amount, amount, ""),
                (5, 1, "read", "nil", nothing, ""),
                (10_010, 0, "read", "nil", all, mark),
                (10_012, 1, "read", "nil", last, mark),
            ]);
            let history = load(&text).expect("reads");
            assert_eq!(history.header().scenario, workload, "{text}");
            for history in [history.clone(), history.with_scenario(workload)] {
                assert_eq!(checker::check(&history, &Default::default()).verdict.name(), verdict, "{text}");
            }
        }
    }
}

#[test]
fn set_without_final_reads_stays_strict() {
    let text = timed(&[
        (1, 0, "add", "3", "3", ""),
        (5, 1, "read", "nil", "[]", ""),
        (900, 1, "read", "nil", "[3]", ""),
    ]);
    assert_eq!(load(&text).expect("reads").header().scenario, "set");
}

#[test]
fn echo_is_taken_from_the_body() {
    let echo = |echoed| {
        calls(&[("0", "echo", "\"a\"", &format!("{{:type \"echo_ok\" :echo {echoed} :in_reply_to 1}}"))])
    };
    judge(&echo("\"a\""), Valid);
    judge(&echo("\"b\""), Broken(WrongAnswer));
}

#[test]
fn workloads_of_run_name_their_specs() {
    let text = calls(&[
        ("0", "read", "[1 nil]", "[1 4]"),
        ("0", "write", "[1 2]", "[1 2]"),
        ("0", "read", "[1 nil]", "[1 2]"),
    ]);
    let history = load(&text).expect("reads");
    compare(&text, &history, Unknown("--initial 4"));
    compare(&text, &history.with_scenario("lin-kv"), Broken(PhantomValue));
    for (holder, workload) in [("1", "try-lock"), ("nil", "mutex")] {
        let history = load(&calls(&[("0", "acquire", holder, holder)])).expect("reads");
        assert_eq!(history.with_scenario("lock").header().scenario, workload);
    }
}
