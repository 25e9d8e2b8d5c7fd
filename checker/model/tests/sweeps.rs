//! Long searches of the model find planted bugs. `cargo long-tests` runs this program.
#![cfg(feature = "plant")]

use model::raft::{Bounds, Counterexample, Named, Script, Search, Walks, shrink};
use raft::Mutation;

fn walk(named: Named, mutation: Mutation) -> Option<(Bounds, Counterexample)> {
    let bounds = Bounds { mutation: Some(mutation), ..named.bounds() };
    let walks = Walks { bounds, seed: 1, steps_max: 120, walks_max: 200_000, time_max: None, threads: 2 };
    walks.run().counterexample.map(|(_, found)| (walks.bounds.clone(), shrink(&walks.bounds, &found)))
}

#[test]
fn walks_find_classic_bugs_and_scripts_reproduce_them() {
    for (named, mutation) in [
        (Named::Churn, Mutation::CommitsOldTerm),
        (Named::Deep, Mutation::VoteNotPersisted),
        (Named::Deep, Mutation::TornTailAccepted),
        (Named::Deep, Mutation::AckBeforeDurable),
    ] {
        let (bounds, found) = walk(named, mutation).unwrap_or_else(|| panic!("{mutation} is not found"));
        breaks_again(mutation, &bounds, &found);
    }
}

fn breaks_again(mutation: Mutation, bounds: &Bounds, found: &Counterexample) {
    let text = Script::write(bounds, found);
    let mut script = Script::parse(&text).unwrap_or_else(|error| panic!("{mutation}: {error}\n{text}"));
    script.bounds.mutation = Some(mutation);
    let broken = script.play().0.pop().and_then(|(_, replayed)| replayed.broken);
    assert_eq!(broken.map(|broken| broken.name()), Some(found.broken.name()), "{mutation}:\n{text}");
}

/// In the standard configuration, writes without a visible effect are not delayed. These bugs must be found
/// nevertheless.
#[test]
fn standard_search_finds_bugs_that_need_a_crash() {
    for mutation in [Mutation::VoteNotPersisted, Mutation::AckBeforeDurable, Mutation::TornTailAccepted] {
        let bounds = Bounds { mutation: Some(mutation), ..Named::Standard.bounds() };
        let search = Search { bounds, states_max: Some(20_000_000), ..Search::of(Named::Standard) };
        let report = search.run(|_| {});
        let found = report.counterexample.unwrap_or_else(|| panic!("{mutation}: {:?}", report.end));
        breaks_again(mutation, &search.bounds, &found);
    }
}
