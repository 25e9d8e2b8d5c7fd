//! Compares the judge with a naive calculation on simulated stores, and demands that no worse store fares better.
//!
//! `ASSAY_STORES=N` sets the number of stores, and `ASSAY_SEED=N` the first seed.

mod naive;
mod store;

use super::{Bound, Judged, Objective, Outcome, Period, parse};
use crate::interval::EVENT;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use store::{END, NEVER, Operation, Store, WARMUP};

const STORES: u64 = 1000;

fn draw_objectives(rng: &mut ChaCha8Rng) -> Vec<Objective> {
    let mut texts = Vec::new();
    for _ in 0..rng.random_range(1..=4) {
        let mut pick = |all: &[&'static str]| *all.choose(rng).expect("there are some");
        let metric = pick(&["p50", "p90", "p99", "max", "mean", "errors", "errors", "rate", "outage"]);
        let limit = match metric {
            "errors" => pick(&["<=0", "<0.1%", "<2%", "<0.2", "<60%", "<1", "<100%"]),
            "rate" => pick(&[">5", ">9", ">17", ">19.9", ">25"]),
            "outage" => pick(&["<700ms", "<2s", "<5s", "<20s"]),
            _ => pick(&["<10ms", "<25ms", "<400ms", "<2s", "<10s"]),
        };
        let kind = pick(&["", "", "", "put", "get", EVENT]);
        let has_periods = !matches!(metric, "rate" | "outage");
        let period = if has_periods { pick(&["", "", "during-faults", "outside-faults"]) } else { "" };
        texts.push(format!("{metric}{{{kind},{period}}}{limit}"));
    }
    parse(&texts.join(",")).expect("all are well-formed")
}

/// Delays, refuses or loses some of the operations after the warm-up. Returns whether it has delayed any.
fn worsen(store: &mut Store, rng: &mut ChaCha8Rng) -> bool {
    let (from, share, how) =
        (rng.random_range(WARMUP..END), rng.random_range(0.0..1.0), rng.random_range(0..3));
    for one in store.operations.iter_mut().filter(|one| one.due >= from && rng.random_bool(share)) {
        match how {
            0 => one.takes += 700,
            1 => one.is_refused = one.kind != EVENT,
            _ => one.takes = NEVER,
        }
    }
    how == 0
}

fn assert_implied(seed: u64, store: &Store, objectives: &[Objective], judged: &[Judged]) {
    let is_met = judged.iter().all(|one| one.outcome == Outcome::Met);
    let allows_errors = |failed: &Operation| {
        objectives.iter().any(|one| matches!(one.bound, Bound::Errors(_)) && one.has_kind(failed.kind))
    };
    let mut failed = store.operations.iter().filter(|one| !one.is_ok() && one.due >= WARMUP);
    assert!(
        !is_met || failed.all(allows_errors),
        "seed {seed}: a failure passes without a limit: {judged:#?}"
    );
    let Some(recovery) = judged.iter().find(|one| one.objective == "recovery") else { return };
    let lasts = || store.troubles.iter().map(|trouble| trouble.until);
    let allows_less = objectives.iter().any(|one| match one.bound {
        Bound::Errors(most) => most > 0.05,
        Bound::Rate(_) => true,
        _ => false,
    });
    if store.is_sound && lasts().all(|until| until < END - 1500) {
        assert_eq!(recovery.outcome, Outcome::Met, "seed {seed}: {recovery:?}");
    } else if store.is_sound
        && !allows_less
        && store.troubles.iter().any(|one| one.until >= NEVER && one.tenths >= 5)
    {
        assert_ne!(recovery.outcome, Outcome::Met, "seed {seed}: {recovery:?}");
    }
}

#[test]
fn judge_agrees_with_the_single_operations() {
    let variable = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().expect("a number"));
    let first = variable("ASSAY_SEED").unwrap_or(0);
    // By the outcome, and by whether the naive calculation allows no other one.
    let mut counts = BTreeMap::<(Outcome, bool), u64>::new();
    for seed in first..first + variable("ASSAY_STORES").unwrap_or(STORES) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut store = Store::draw(rng);
        let objectives = draw_objectives(rng);
        let judged = store.judge(&objectives);
        for (objective, judged) in objectives.iter().zip(&judged) {
            let allowed = naive::outcomes(&store, objective);
            assert!(allowed.contains(&judged.outcome), "seed {seed}: {judged:?}, and not {allowed:?}");
            *counts.entry((judged.outcome, allowed.start() == allowed.end())).or_default() += 1;
        }
        assert_implied(seed, &store, &objectives, &judged);

        let is_delayed = worsen(&mut store, rng);
        for ((objective, before), after) in objectives.iter().zip(&judged).zip(store.judge(&objectives)) {
            // A later recovery moves operations to the other period, and a late success may break a silence in two.
            let is_comparable = objective.period == Period::Whole
                && !(is_delayed && matches!(objective.bound, Bound::Outage(_)));
            assert!(
                !is_comparable || after.outcome >= before.outcome,
                "seed {seed}: {before:?} became {after:?}"
            );
        }
    }
    println!("from seed {first}, by outcome and whether it is the only right one: {counts:?}");
    assert_eq!(counts.len(), 6, "some outcome never occurred");
}
