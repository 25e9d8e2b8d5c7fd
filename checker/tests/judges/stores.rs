//! The complete check of the `kv` workload: large legal histories are valid, and changes to them are detected.

use std::time::Duration;

use checker::spec::kv_types::{DeleteRequest, KeyRange, Request};
use checker::{Options, check, render};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::support::requests::mixed;
use crate::support::synthetic;

#[test]
fn large_legal_histories_are_valid() {
    for (operations, clients, info, unique) in
        [(3000, 10, 0, 100), (5000, 50, 2, 100), (5000, 50, 5, 50), (2000, 20, 10, 0)]
    {
        let events = synthetic::kv(operations, clients, info, 7, mixed(unique));
        let history = synthetic::kv_history(events);
        let report = check(&history, &Options::default());
        let text = render::report(&report);
        assert!(report.verdict.is_valid(), "{operations} {clients} {info} {unique}: {text}");
    }
}

/// Like [`mixed`], but a quarter of the requests delete ranges, and values repeat.
fn of_ranges() -> impl FnMut(&mut ChaCha8Rng, i64) -> Request {
    let mut others = mixed(50);
    move |rng, newest| {
        if rng.random_ratio(3, 4) {
            return others(rng, newest);
        }
        let key = |at: i32| format!("k{at:02}");
        let from = rng.random_range(0..12);
        let keys = KeyRange { key: key(from), end: Some(key(from + rng.random_range(2..8))) };
        Request::Delete(DeleteRequest { keys, prev_kv: rng.random() })
    }
}

#[test]
fn unknown_range_deletions_respect_the_time_limit() {
    let time_limit = Duration::from_millis(500);
    let mut decided = 0;
    for seed in 0..8 {
        let info_percent = 5 + 5 * (seed as u32 % 4);
        let history = synthetic::kv_history(synthetic::kv(800, 20, info_percent, seed, of_ranges()));
        let report = check(&history, &Options { time_limit, ..Options::default() });
        let text = render::report(&report);
        assert_ne!(report.verdict.name(), "anomaly", "seed {seed}: {text}");
        assert!(report.elapsed < 20 * time_limit, "seed {seed}: {:?}", report.elapsed);
        decided += usize::from(report.verdict.is_valid());
        println!(
            "seed {seed}, {info_percent} % unanswered: {} in {:?}",
            report.verdict.name(),
            report.elapsed
        );
    }
    assert!(decided >= 2, "{decided} of 8 were decided");
}
