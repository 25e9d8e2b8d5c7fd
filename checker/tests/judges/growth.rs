//! Long histories whose states are large, or whose keys are broken by the thousand, are decided within a small budget.

use std::time::Duration;

use checker::{CheckReport, Options, check, render};

use crate::imported_histories::load;

const CALLS: usize = 3_000;

/// Judges calls of one client, one after the other: function, key, argument, answer. An answer `?` is a timeout.
fn report(spec: &str, calls: impl Iterator<Item = [String; 4]>) -> CheckReport {
    let events = calls.map(|[f, key, value, answer]| {
        let event = |kind, value| format!("{{:process 0 :type :{kind} :f :{f} :key {key} :value {value}}}\n");
        event("invoke", &value) + &if answer == "?" { event("info", &value) } else { event("ok", &answer) }
    });
    let history = load(&events.collect::<String>()).unwrap().with_scenario(spec);
    check(
        &history,
        &Options { time_limit: Duration::from_secs(600), states_max: 10_000, ..Options::default() },
    )
}

fn call(f: &str, key: usize, value: impl ToString, answer: impl ToString) -> [String; 4] {
    [f.to_owned(), key.to_string(), value.to_string(), answer.to_string()]
}

#[test]
fn first_of_many_lost_keys_is_the_witness() {
    let writes = (0..CALLS).map(|key| call("write", key, 1, 1));
    let reads = (0..CALLS).rev().map(|key| call("read", key, "nil", "nil"));
    let report = report("register", writes.chain(reads));
    let text = render::report(&report);
    assert!(report.verdict.anomalies()[0].sentence.contains(&format!("key {}", CALLS - 1)), "{text}");
    assert_eq!(report.results[0].counts["acknowledged"], CALLS as u64, "{text}");
}

#[test]
fn log_with_many_timeouts_is_decided() {
    let appends = (0..CALLS)
        .map(|at| call("append", 0, at + CALLS, if at % 20 == 3 { "?".to_owned() } else { at.to_string() }));
    let reads = (0..CALLS).step_by(43).map(|at| call("read", 0, at, at + CALLS));
    let report = report("log", appends.chain(reads));
    assert!(report.verdict.is_valid(), "{}", render::report(&report));
}

#[test]
fn small_set_with_many_elements_is_decided() {
    for (stale_at, verdict) in [(CALLS, "valid"), (CALLS / 4, "anomaly")] {
        let round = |at| {
            let found = if at == stale_at { format!("[{at}]") } else { "[]".to_owned() };
            [call("add", 0, at, true), call("remove", 0, at, true), call("read", 0, "nil", found)]
        };
        let report = report("members", (0..CALLS / 3).flat_map(round));
        assert_eq!(report.verdict.name(), verdict, "{}", render::report(&report));
    }
}
