//! The list of mutants, those that are equivalent to the original, and those that every change must still find.

use super::searches::Method;
use raft::Mutation;
use server::plant::{Area, Plant};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mutant {
    /// No bug. Anything found is a false alarm, or a real bug.
    None,
    Core(Mutation),
    Server(Plant),
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Bugs in the core that concern membership.
const OF_MEMBERSHIP: [Mutation; 7] = [
    Mutation::NewMajorityOnly,
    Mutation::NewMajorityElects,
    Mutation::TwoChangesAtOnce,
    Mutation::ChangeTooEarly,
    Mutation::LearnerCounts,
    Mutation::MembershipNotRolledBack,
    Mutation::ImageForgetsMembership,
];

/// Bugs of the server that the model of the core can also have, because they are in its simulated disk.
const IN_MODEL: [(Plant, Mutation); 1] = [(Plant::TornTailAccepted, Mutation::TornTailAccepted)];

impl Mutant {
    /// The corresponding bug in the model: in the core, or in its disk.
    pub(crate) fn core(self) -> Option<Mutation> {
        match self {
            Mutant::None => None,
            Mutant::Core(mutation) => Some(mutation),
            Mutant::Server(plant) => {
                IN_MODEL.iter().find_map(|(known, mutation)| (*known == plant).then_some(*mutation))
            }
        }
    }

    pub(crate) fn name(&self) -> &'static str {
        match self {
            Mutant::None => "none",
            Mutant::Core(mutation) => mutation.name(),
            Mutant::Server(plant) => plant.name(),
        }
    }

    pub(crate) fn named(name: &str) -> Option<Mutant> {
        Mutant::all().into_iter().find(|mutant| mutant.name() == name)
    }

    /// The heading under which it is listed.
    pub(crate) fn area(self) -> &'static str {
        match self {
            Mutant::None => "None",
            Mutant::Core(mutation) if OF_MEMBERSHIP.contains(&mutation) => "Membership",
            Mutant::Core(_) => "Raft",
            Mutant::Server(plant) => match plant.area() {
                Area::Raft => "Raft",
                Area::Disk => "Disk and log",
                Area::Image => "State images",
                Area::Read => "Reads",
                Area::Reply => "What clients are told",
                Area::Store => "Keys and history",
                Area::Lease => "Leases",
                Area::Watch => "Watches",
                Area::Members => "Membership",
                Area::Api | Area::Refusal => "Options, sizes and refusals",
                Area::Auth => "Users and roles",
            },
        }
    }

    pub(crate) fn is_of_membership(self) -> bool {
        matches!(self, Mutant::Core(mutation) if OF_MEMBERSHIP.contains(&mutation))
    }

    /// Whether the gate also tests it with real processes.
    pub(crate) fn is_in_gate(self) -> bool {
        self.name() == "stale-range"
    }

    /// All mutants. Server bugs that are core bugs under another name are listed only once.
    pub(crate) fn all() -> Vec<Mutant> {
        let (members, core): (Vec<Mutant>, Vec<Mutant>) = Mutation::ALL
            .iter()
            .filter(|mutation| IN_MODEL.iter().all(|(_, known)| known != *mutation))
            .map(|mutation| Mutant::Core(*mutation))
            .partition(|mutant| mutant.is_of_membership());
        let plants = Plant::ALL.iter().filter(|plant| plant.area() != Area::Raft);
        let mut server: Vec<Mutant> = plants.map(|plant| Mutant::Server(*plant)).collect();
        server.sort_by_key(|mutant| (mutant.area() != "Membership", mutant.area()));
        [core, members, server].concat()
    }
}

const EQUIVALENT: &[(&str, &str)] = &[
    (
        "commit-not-clamped",
        "hints never fall short of where two logs part, so the first append that a follower takes begins just there and \
         removes what contradicts: nothing is left to commit wrongly",
    ),
    (
        "change-too-early",
        "every change of voters is joint, and one that stands in the log uncommitted refuses the next, so what two \
         leaders begin shares the old majority; the rule is for changes of one server in one step (raft-dev, 2015)",
    ),
    (
        "stale-rejection-believed",
        "a leader never looks for agreement below what was acknowledged, so who believes a late rejection sends once more \
         what the follower holds: time is lost, no promise broken; golden script append/late_rejection_is_ignored shows \
         the appends",
    ),
    (
        "transfer-before-caught-up",
        "who campaigns with a shorter log is not elected (Raft paper, section 5.4.1): time is lost, no promise broken",
    ),
];

/// Mutants that these searches do not find reliably, and the test or run that does.
const ELSEWHERE: &[(&str, &str)] = &[
    ("two-changes-at-once", "golden script membership/one_change_at_a_time, and the core's random driver"),
    // The server sends the membership of its state instead of the core's.
    ("image-forgets-membership", "golden script membership_comes_with_the_image"),
    ("image-checksum-ignored", "the disk's test an_image_cut_or_flipped_anywhere_is_refused"),
    ("expiry-of-earlier-term", "the replica's test a_former_leader_cannot_end_leases"),
];

/// The test or run that finds a mutant that the searches miss.
pub(crate) fn elsewhere(name: &str) -> Option<&'static str> {
    ELSEWHERE.iter().find(|(known, _)| *known == name).map(|(_, by)| *by)
}

pub(crate) fn equivalent(name: &str) -> Option<&'static str> {
    EQUIVALENT.iter().find(|(known, _)| *known == name).map(|(_, why)| *why)
}

/// Mutants that every change must still find, and the searches that find them. The first one is the canary.
pub(crate) const CI: &[(&str, &[Method])] = &[
    ("ack-before-commit", &[Method::Bfs, Method::Walks, Method::Sim]),
    ("vote-not-persisted", &[Method::Bfs, Method::Walks, Method::Sim]),
    ("vote-without-log-check", &[Method::Bfs, Method::Walks, Method::Sim]),
    ("conflict-kept", &[Method::Bfs, Method::Walks]),
    ("stale-round-confirmed", &[Method::Bfs, Method::Walks]),
    ("torn-tail-accepted", &[Method::Sim]),
    ("flush-error-swallowed", &[Method::Sim]),
    ("some-turns-not-flushed", &[Method::Sim]),
    ("lost-delete", &[Method::Sim]),
    ("read-before-applied", &[Method::Sim]),
    ("renewal-forgotten", &[Method::Sim]),
    ("keys-end-apart", &[Method::Sim]),
    ("directory-ignored", &[Method::Sim]),
    ("revoke-ignored", &[Method::Sim]),
    ("watches-mixed", &[Method::Sim]),
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn names_are_unique_and_the_lists_name_mutants() {
        let all = Mutant::all();
        let names: BTreeSet<&str> = all.iter().map(|mutant| mutant.name()).collect();
        assert_eq!(names.len(), all.len());
        assert!(all.len() >= 60, "{} mutants", all.len());
        let argued = EQUIVALENT.iter().chain(ELSEWHERE).map(|(name, _)| name);
        for name in argued.chain(CI.iter().map(|(name, _)| name)) {
            assert!(names.contains(name), "{name}");
        }
        assert!(CI.iter().all(|(name, _)| equivalent(name).is_none()));
    }
}
