//! A seeded random test driver for a whole cluster. Messages are lost, duplicated and reordered, links are cut in one
//! or both directions, and disks are slow and lose unsynced writes in a crash. After each step the invariants of
//! [`observer`] are checked. At the end everything is healed, and the cluster must make progress again.
//!
//! `RAFT_SEEDS=N` runs N seeds, `RAFT_SEED=S` only seed S, `RAFT_TRACE=1` prints each step.

mod actions;
mod liveness;
mod observer;
mod world;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use world::{Setup, World};

const SEEDS_DEFAULT: u64 = 500;

fn env(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap_or_else(|_| panic!("{name} must be a number")))
}

/// Runs one setup. Panics if an invariant is broken; returns how often each situation occurred.
fn run(setup: Setup) -> BTreeMap<&'static str, u64> {
    let mut world = World::new(setup);
    world.storm();
    world.heal_and_converge();
    world.observer.seen
}

fn seeds() -> std::ops::Range<u64> {
    match env("RAFT_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..env("RAFT_SEEDS").unwrap_or(SEEDS_DEFAULT),
    }
}

/// Situations that the runs must reach; otherwise their success means nothing.
const MUST_BE_SEEN: [&str; 14] = [
    "a leader commits",
    "a leader commits during a change of membership",
    "a leader commits that is being removed",
    "a leader steps down within its term",
    "a log is truncated",
    "a node starts from an image that had not replaced its log",
    "a read is lost",
    "a read is served",
    "an append is rejected",
    "an election is won",
    "an image is sent",
    "an image replaces a log",
    "leadership is handed over",
    "several writes wait for the disk",
];

fn assert_clean(nodes: u64) {
    let mut seen: BTreeMap<&str, u64> = BTreeMap::new();
    for seed in seeds() {
        let setup = Setup::draw(seed, nodes);
        match catch_unwind(AssertUnwindSafe(|| run(setup.clone()))) {
            Ok(saw) => saw.into_iter().for_each(|(what, count)| *seen.entry(what).or_default() += count),
            Err(panic) => {
                eprintln!("REPRODUCE WITH: RAFT_SEED={seed} RAFT_TRACE=1, {nodes} nodes\n{setup:#?}");
                std::panic::resume_unwind(panic);
            }
        }
    }
    println!("{nodes} nodes: {seen:#?}");
    if seeds().count() >= SEEDS_DEFAULT as usize {
        let missing: Vec<&str> = MUST_BE_SEEN.into_iter().filter(|what| !seen.contains_key(what)).collect();
        assert!(missing.is_empty(), "the driver never brought about: {missing:?}");
    }
}

#[test]
fn three_nodes() {
    assert_clean(3);
}

#[test]
fn five_nodes() {
    assert_clean(5);
}

/// Equal seeds give equal runs, so a failure can be reproduced.
#[test]
fn a_run_can_be_repeated() {
    let trace = |seed| {
        let mut world = World::new(Setup::draw(seed, 3));
        world.storm();
        world.fingerprint()
    };
    for seed in 0..5 {
        assert_eq!(trace(seed), trace(seed), "seed {seed}");
    }
    assert_ne!(trace(1), trace(2), "different seeds give different runs");
}

#[cfg(feature = "plant")]
mod planted {
    use super::*;
    use raft::Mutation;

    /// More seeds than any mutation needs that is not in [`UNSEEN`].
    const SEEDS_MAX: u64 = 3_000;

    /// Mutations that this driver has not detected within that many seeds. The first three need one particular order of
    /// messages; golden scripts show them (`script::planted`), and the model finds the first. The others break no
    /// safety property; the simulator finds the last four of these by their effect on the leadership. The last two
    /// need about four thousand seeds; the simulator and golden scripts show them sooner.
    const UNSEEN: [Mutation; 12] = [
        Mutation::StaleRoundConfirmed,
        Mutation::StaleRejectionBelieved,
        Mutation::ReadByMinority,
        Mutation::CommitNotClamped,
        Mutation::UnsafeTransfer,
        Mutation::ChangeTooEarly,
        Mutation::PreVoteSkipped,
        Mutation::TransferVoteUnmarked,
        Mutation::PreVoteDespiteLeader,
        Mutation::ActiveForever,
        Mutation::NewMajorityElects,
        Mutation::OwnVoteCountsUnsaved,
    ];

    /// Every other mutation is detected within a bounded number of seeds. `RAFT_PLANT=NAME` tests only one.
    #[test]
    fn every_mutation_is_caught() {
        let only = std::env::var("RAFT_PLANT").ok();
        let wanted = |mutation: &&Mutation| match &only {
            Some(name) => mutation.name() == name,
            None => !UNSEEN.contains(mutation),
        };
        let mut missed = Vec::new();
        for &mutation in Mutation::ALL.iter().filter(wanted) {
            let caught = (0..SEEDS_MAX).find_map(|seed| {
                let setup = Setup { mutation: Some(mutation), ..Setup::draw(seed, 3 + 2 * (seed % 2)) };
                let panic = catch_unwind(AssertUnwindSafe(|| run(setup))).err()?;
                let what = panic.downcast_ref::<String>().cloned();
                Some((seed, what.or(panic.downcast_ref::<&str>().map(|what| what.to_string()))))
            });
            match caught {
                Some((seed, what)) => {
                    println!("{mutation}: caught by seed {seed}: {}", what.unwrap_or_default())
                }
                None => missed.push(mutation),
            }
        }
        assert!(missed.is_empty(), "not caught within {SEEDS_MAX} seeds: {missed:?}");
    }
}
