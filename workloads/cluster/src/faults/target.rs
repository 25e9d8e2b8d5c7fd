//! Selects the nodes for faults on processes.

use super::shape::{majority, minority};
use super::{Target, View};
use crate::NodeIndex;
use crate::backoff::Backoff;
use crate::testbed::Testbed;
use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// The wait for a leader is this share of the time for a start: about the duration of an election.
const LEADER_SHARE: u32 = 10;

/// Determines the leader and the most lagging node. Waits for a leader if there is none; `None` if the store
/// has no roles.
pub(super) async fn view(testbed: &Testbed) -> Option<View> {
    let give_up = Instant::now() + testbed.database().limits().start / LEADER_SHARE;
    let backoff = Backoff::new(Duration::from_millis(100));
    loop {
        let view = testbed.database().view().await?;
        if view.leader.is_some() || Instant::now() >= give_up {
            return Some(view);
        }
        backoff.pause().await;
    }
}

/// Draws `size` nodes. They are counted from the leader, so that a repetition hits the same roles. The leader is preferred.
pub(super) fn around_leader(nodes: usize, size: usize, view: View, rng: &mut ChaCha8Rng) -> Vec<NodeIndex> {
    let mut offsets: Vec<usize> = (0..nodes).collect();
    let fixed = usize::from(rng.random_ratio(2, 5) && view.leader.is_some());
    offsets[fixed..].shuffle(rng);
    let leader = view.leader.map_or(0, |leader| leader.0);
    offsets.into_iter().take(size).map(|offset| NodeIndex((leader + offset) % nodes)).collect()
}

/// Selects the nodes for a target among `nodes` nodes, of which the first `members` hold data, without
/// those that other faults have reserved. Returns
/// no nodes if all candidates are reserved.
pub(super) fn draw(
    target: Target,
    (nodes, members): (usize, usize),
    view: View,
    held: &BTreeSet<NodeIndex>,
    rng: &mut ChaCha8Rng,
) -> Vec<NodeIndex> {
    let mut order: Vec<NodeIndex> = (0..nodes).map(NodeIndex).collect();
    // Reserved nodes are shuffled too, so that they do not change the order of the others.
    order.shuffle(rng);
    let first = match target {
        Target::Leader => view.leader,
        Target::Lagging => view.lagging,
        Target::Follower => order.iter().copied().find(|&node| Some(node) != view.leader && node.0 < members),
        Target::One | Target::Minority | Target::Majority | Target::All => None,
    };
    let size = match target {
        Target::Leader | Target::Follower | Target::Lagging | Target::One => 1,
        Target::Minority => rng.random_range(1..=minority(members).max(1)),
        Target::Majority => majority(nodes),
        Target::All => nodes,
    };
    if let Some(position) = order.iter().position(|&node| Some(node) == first) {
        order.swap(0, position);
    }
    let has_role = matches!(target, Target::Leader | Target::Follower | Target::Lagging);
    order.retain(|node| !held.contains(node) && (!has_role || node.0 < members));
    order.truncate(size);
    order.sort();
    order
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn targets_have_the_right_size_and_skip_reserved_nodes() {
        for seed in 0..100 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut pick = |target, held: &[usize]| {
                let held = held.iter().copied().map(NodeIndex).collect();
                let view = View { leader: Some(NodeIndex(3)), lagging: Some(NodeIndex(1)) };
                draw(target, (5, 5), view, &held, &mut rng)
            };
            assert_eq!(pick(Target::Leader, &[]), [NodeIndex(3)]);
            assert_eq!(pick(Target::Lagging, &[]), [NodeIndex(1)]);
            assert_ne!(pick(Target::Follower, &[]), [NodeIndex(3)]);
            assert_ne!(pick(Target::Leader, &[3]), [NodeIndex(3)], "seed {seed}");
            assert_eq!(pick(Target::One, &[0, 1, 2, 3]), [NodeIndex(4)], "seed {seed}");
            assert!((1..=2).contains(&pick(Target::Minority, &[]).len()), "seed {seed}");
            assert_eq!(pick(Target::Majority, &[]).len(), 3);
            assert_eq!(pick(Target::All, &[]).len(), 5);
            assert_eq!(pick(Target::All, &[1]), [0, 2, 3, 4].map(NodeIndex));
            assert_eq!(pick(Target::One, &[0, 1, 2, 3, 4]), []);
        }
    }

    #[test]
    fn without_a_leader_its_fault_hits_a_member() {
        for seed in 0..100 {
            let view = View { leader: None, lagging: None };
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let hit = draw(Target::Leader, (6, 2), view, &BTreeSet::new(), &mut rng);
            assert!(matches!(hit[..], [NodeIndex(0 | 1)]), "seed {seed}: {hit:?}");
        }
    }
}
