//! Decides whether a selection of many transfers changes each account by a given amount.
//!
//! The problem contains subset sum, so this is branch and bound. The transfers between two accounts form an edge. If an edge
//! could carry any amount within its bounds, augmenting paths would decide. Where such a flow has an amount that no selection
//! gives, the search tries the amounts below it and those above it. Many transfers leave few gaps, and so need few branches.

use std::collections::{BTreeMap, VecDeque};

use super::sums::{Range, Sums};
use crate::budget::{Budget, Stop};
use crate::decode::bank::Transfer;

/// An edge with more ranges of sums takes no further transfer, which then begins a parallel edge.
const RANGES_MAX: usize = 64;
/// Limit of the search: its number of branches times the number of edges.
const WORK_MAX: usize = 20_000_000;

struct Edge {
    from: usize,
    to: usize,
    amounts: Sums,
}

struct Network {
    edges: Vec<Edge>,
    /// The edges of each account. One more account stands for the world outside.
    incident: Vec<Vec<usize>>,
    bounds: Vec<Range>,
    flow: Vec<i128>,
    /// Inflow minus outflow of each account. A solution has none.
    surplus: Vec<i128>,
}

/// New bounds for one edge, below the first `depth` branches of the current path.
struct Branch {
    depth: usize,
    edge: usize,
    bounds: Range,
}

/// Returns whether some of the transfers change each account by an amount in its `wanted` range.
pub(super) fn exists(transfers: &[&Transfer], wanted: &[Range], budget: &Budget) -> Result<bool, Stop> {
    let mut network = Network::new(transfers, wanted);
    let mut pending: Vec<Branch> = Vec::new();
    let mut undo: Vec<(usize, Range)> = Vec::new();
    for _ in 0..=WORK_MAX / network.edges.len().max(1) {
        if network.balance(budget)? {
            let Some((edge, (below, above))) = network.widest_gap() else { return Ok(true) };
            let (least, most) = network.bounds[edge];
            let mut halves = [(least, below), (above, most)];
            // The wider half comes first, since it more likely has a solution.
            halves.sort_unstable_by_key(|(least, most)| most - least);
            pending.extend(halves.map(|bounds| Branch { depth: undo.len(), edge, bounds }));
        }
        let Some(Branch { depth, edge, bounds }) = pending.pop() else { return Ok(false) };
        undo.drain(depth..).rev().for_each(|(edge, bounds)| network.bounds[edge] = bounds);
        undo.push((edge, network.bounds[edge]));
        network.restrict(edge, bounds);
    }
    Err(Stop::Ambiguous)
}

impl Network {
    fn new(transfers: &[&Transfer], wanted: &[Range]) -> Network {
        let outside = wanted.len();
        let drain = |(from, range): (usize, &Range)| Edge { from, to: outside, amounts: Sums::new(*range) };
        let mut edges: Vec<Edge> = wanted.iter().enumerate().map(drain).collect();
        let mut growing = BTreeMap::new();
        for transfer in transfers.iter().filter(|transfer| transfer.from != transfer.to) {
            let [payer, payee] = [transfer.from, transfer.to].map(|account| account.unwrap_or(outside));
            let ends @ [from, to] = [payer.min(payee), payer.max(payee)];
            let edge = *growing.entry(ends).or_insert_with(|| {
                edges.push(Edge { from, to, amounts: Sums::new((0, 0)) });
                edges.len() - 1
            });
            edges[edge].amounts.add(i128::from(transfer.amount) * if payer == from { 1 } else { -1 });
            if edges[edge].amounts.count_ranges() > RANGES_MAX {
                growing.remove(&ends);
            }
        }
        let mut network = Network {
            incident: vec![Vec::new(); outside + 1],
            bounds: edges.iter().map(|edge| edge.amounts.bounds()).collect(),
            flow: vec![0; edges.len()],
            surplus: vec![0; outside + 1],
            edges,
        };
        for edge in 0..network.edges.len() {
            let Edge { from, to, .. } = network.edges[edge];
            network.incident[from].push(edge);
            network.incident[to].push(edge);
            network.restrict(edge, network.bounds[edge]);
        }
        network
    }

    fn restrict(&mut self, edge: usize, (least, most): Range) {
        self.bounds[edge] = (least, most);
        self.send(edge, self.flow[edge].clamp(least, most) - self.flow[edge]);
    }

    fn send(&mut self, edge: usize, amount: i128) {
        self.flow[edge] += amount;
        self.surplus[self.edges[edge].from] -= amount;
        self.surplus[self.edges[edge].to] += amount;
    }

    /// Returns the other end of an edge, and how much more the edge can carry there.
    fn residual(&self, edge: usize, account: usize) -> (usize, i128) {
        let Edge { from, to, .. } = self.edges[edge];
        let (least, most) = self.bounds[edge];
        if account == from { (to, most - self.flow[edge]) } else { (from, self.flow[edge] - least) }
    }

    /// Returns false if no flow within the bounds balances all accounts.
    fn balance(&mut self, budget: &Budget) -> Result<bool, Stop> {
        let mut pace = budget.pace();
        for source in 0..self.surplus.len() {
            while self.surplus[source] > 0 {
                pace.steps(self.edges.len())?;
                if !self.augment(source) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Moves surplus along a shortest path to an account with a deficit. Returns false if there is no path.
    fn augment(&mut self, source: usize) -> bool {
        let mut reached_by: Vec<Option<(usize, usize)>> = vec![None; self.surplus.len()];
        let mut queue = VecDeque::from([(source, self.surplus[source])]);
        while let Some((mut account, most)) = queue.pop_front() {
            if self.surplus[account] < 0 {
                let amount = most.min(-self.surplus[account]);
                while let Some((edge, before)) = reached_by[account] {
                    self.send(edge, if self.edges[edge].from == before { amount } else { -amount });
                    account = before;
                }
                return true;
            }
            for &edge in &self.incident[account] {
                let (next, room) = self.residual(edge, account);
                if room > 0 && next != source && reached_by[next].is_none() {
                    reached_by[next] = Some((edge, account));
                    queue.push_back((next, most.min(room)));
                }
            }
        }
        false
    }

    /// Returns an edge whose flow no selection gives, with the nearest amounts that one does give.
    fn widest_gap(&self) -> Option<(usize, Range)> {
        let gap = |edge: usize| Some((edge, self.edges[edge].amounts.gap_around(self.flow[edge])?));
        (0..self.edges.len()).filter_map(gap).max_by_key(|(_, (below, above))| above - below)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Options;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    fn draw(rng: &mut ChaCha8Rng, accounts: usize, count: usize) -> Vec<Transfer> {
        let transfer = |_| {
            let [from, to] = [(); 2].map(|()| rng.random_range(0..=accounts).checked_sub(1));
            Transfer { from, to, amount: rng.random_range(1..=5) }
        };
        (0..count).map(transfer).collect()
    }

    fn effect(
        transfers: &[Transfer],
        accounts: usize,
        mut is_selected: impl FnMut(usize) -> bool,
    ) -> Vec<Range> {
        let mut changes = vec![0; accounts];
        for (_, transfer) in transfers.iter().enumerate().filter(|(at, _)| is_selected(*at)) {
            transfer.from.into_iter().for_each(|from| changes[from] -= i128::from(transfer.amount));
            transfer.to.into_iter().for_each(|to| changes[to] += i128::from(transfer.amount));
        }
        changes.into_iter().map(|change| (change, change)).collect()
    }

    fn decide(transfers: &[Transfer], wanted: &[Range]) -> Option<bool> {
        exists(&transfers.iter().collect::<Vec<_>>(), wanted, &Budget::new(&Options::default())).ok()
    }

    #[test]
    fn agrees_with_trying_every_selection() {
        let mut outcomes = [0; 2];
        for seed in 0..300 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let transfers = draw(rng, 3, 9);
            // The last transfer is not among those that may be selected.
            let wanted = effect(&transfers, 3, |_| rng.random());
            let right = (0..1 << 8).any(|set: u32| effect(&transfers, 3, |at| set >> at & 1 == 1) == wanted);
            assert_eq!(decide(&transfers[..8], &wanted), Some(right), "seed {seed}");
            outcomes[usize::from(right)] += 1;
        }
        assert!(outcomes.iter().all(|count| *count > 30), "{outcomes:?}");
    }

    #[test]
    fn finds_a_selection_among_many_transfers() {
        for seed in 0..200 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let transfers = draw(rng, 8, [20, 35, 60, 150, 1000][seed as usize % 5]);
            let share = rng.random();
            let wanted = effect(&transfers, 8, |_| rng.random_bool(share));
            assert_eq!(decide(&transfers, &wanted), Some(true), "seed {seed}");
        }
    }
}
