//! The time that each family of rounds has had, in this search and beyond its share of the earlier ones.

use super::topic::Topic;
use crate::score::{Claim, IN_ADVANCE};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// By the name of the family.
pub(crate) type Balances = BTreeMap<String, Balance>;

/// What a search leaves to the next one. So a family whose round costs more than its share of one search gets one in every few.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Balance {
    /// The time beyond its share; negative if it has waited for its turn.
    lead_s: f64,
    /// The cost of a round.
    cost_s: f64,
}

#[derive(Clone, Copy, Default)]
struct Account {
    running: u32,
    ended: u32,
    spent_s: f64,
    earlier: Option<Balance>,
}

pub(crate) struct Accounts {
    all: [Account; Topic::ALL.len()],
    /// Little happens during a fault unless another node takes over. Without that, the number of faults counts, and mixed and rapid
    /// rounds change their shares.
    pub(crate) needs_many_faults: bool,
}

impl Accounts {
    pub(crate) fn open(balances: &Balances) -> Accounts {
        let account = |topic: Topic| {
            let earlier = balances.get(topic.name()).copied().filter(|balance| balance.cost_s > 0.0);
            Account { earlier, ..Account::default() }
        };
        Accounts { all: Topic::ALL.map(account), needs_many_faults: false }
    }

    pub(crate) fn begin(&mut self, topic: Topic) {
        self.all[topic as usize].running += 1;
    }

    /// A round without results counts as a usual one.
    pub(crate) fn end(&mut self, topic: Topic, cost_s: Option<f64>) {
        let cost_s = cost_s.unwrap_or_else(|| self.claim(topic).cost);
        let account = &mut self.all[topic as usize];
        account.running -= 1;
        account.ended += 1;
        account.spent_s += cost_s;
    }

    fn known_cost_s(&self, topic: Topic) -> Option<f64> {
        let Account { ended, spent_s, earlier, .. } = self.all[topic as usize];
        if ended > 0 { Some(spent_s / f64::from(ended)) } else { earlier.map(|balance| balance.cost_s) }
    }

    fn claim(&self, topic: Topic) -> Claim {
        let Account { running, spent_s, earlier, .. } = self.all[topic as usize];
        // Most of a round's cost is that of its store, so a heavy store must not take each untried family for cheap.
        let guess_s = || self.known_cost_s(Topic::Core).unwrap_or(1.0) * topic.first_cost();
        let cost = self.known_cost_s(topic).unwrap_or_else(guess_s);
        let share = match topic {
            Topic::Mixed if self.needs_many_faults => Topic::Rapid.share(),
            Topic::Rapid if self.needs_many_faults => Topic::Mixed.share(),
            _ => topic.share(),
        };
        Claim { had: earlier.unwrap_or_default().lead_s + spent_s + cost * f64::from(running), cost, share }
    }

    /// The families in the order of their turns.
    pub(crate) fn in_order(&self) -> [Topic; Topic::ALL.len()] {
        let mut topics = Topic::ALL;
        topics.sort_by(|one, other| self.claim(*one).score().total_cmp(&self.claim(*other).score()));
        topics
    }

    /// Measures each family against the core. A lead or a lag of more than one round is forgotten, since it has other causes than the
    /// size of rounds: the turn that each verdict needs, or a time in which the family was impossible.
    pub(crate) fn close(&self, balances: &mut Balances) {
        let core = self.claim(Topic::Core);
        for topic in Topic::ALL.into_iter().filter(|topic| self.known_cost_s(*topic).is_some()) {
            let Claim { had, cost, share } = self.claim(topic);
            let lead_s = (had - share * core.had / core.share).clamp(-cost * IN_ADVANCE, cost);
            balances.insert(topic.name().to_owned(), Balance { lead_s, cost_s: cost });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    /// The rounds of one search with their costs. A round costs up to a fifth more or less than its family's usual time.
    fn search(
        balances: &mut Balances,
        usual_s: &[(Topic, f64)],
        limit_s: f64,
        rng: &mut ChaCha8Rng,
    ) -> Vec<(Topic, f64)> {
        let mut accounts = Accounts::open(balances);
        let mut rounds: Vec<(Topic, f64)> = Vec::new();
        while spent_s(&rounds, None) < limit_s {
            let possible = |topic: Topic| usual_s.iter().find(|(other, _)| *other == topic).copied();
            let (topic, usual_s) = accounts.in_order().into_iter().find_map(possible).unwrap();
            let cost_s = usual_s * rng.random_range(0.8..1.2);
            accounts.begin(topic);
            accounts.end(topic, Some(cost_s));
            rounds.push((topic, cost_s));
        }
        accounts.close(balances);
        rounds
    }

    fn spent_s(rounds: &[(Topic, f64)], only: Option<Topic>) -> f64 {
        rounds
            .iter()
            .filter(|(topic, _)| only.is_none_or(|only| only == *topic))
            .map(|(_, cost_s)| cost_s)
            .sum()
    }

    #[test]
    fn no_family_exceeds_its_share_by_more_than_one_round() {
        for seed in 0..20 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let usual_s = Topic::ALL.map(|topic| (topic, rng.random_range(1.0..40.0)));
            let rounds = search(&mut Balances::new(), &usual_s, 2000.0, rng);
            let of_core_s = spent_s(&rounds, Some(Topic::Core)) + usual_s[0].1;
            for (topic, cost_s) in usual_s {
                let due_s = of_core_s * topic.share() / Topic::Core.share();
                assert!(spent_s(&rounds, Some(topic)) <= due_s + cost_s * 1.2, "seed {seed}: {topic:?}");
            }
        }
    }

    #[test]
    fn core_opens_the_search_of_a_light_and_of_a_heavy_store() {
        for (seed, cost_s) in [(1, 2.0), (2, 100.0)] {
            let usual_s = [Topic::Core, Topic::Mixed, Topic::Backups, Topic::Members, Topic::Images]
                .map(|topic| (topic, cost_s));
            let rounds =
                search(&mut Balances::new(), &usual_s, cost_s * 3.7, &mut ChaCha8Rng::seed_from_u64(seed));
            let topics: Vec<Topic> = rounds.iter().map(|(topic, _)| *topic).collect();
            assert_eq!(topics[..4], [Topic::Core, Topic::Mixed, Topic::Core, Topic::Core], "seed {seed}");
        }
    }

    #[test]
    fn dear_families_take_turns_over_searches() {
        let dear = [Topic::Backups, Topic::Upgrades, Topic::Members];
        let usual_s =
            [(Topic::Core, 20.0), (Topic::Mixed, 20.0), (dear[0], 150.0), (dear[1], 90.0), (dear[2], 60.0)];
        for seed in 0..10 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let mut balances = Balances::new();
            let searches: Vec<_> = (0..40).map(|_| search(&mut balances, &usual_s, 300.0, rng)).collect();
            let all = searches.concat();
            for topic in dear {
                let turns = searches.iter().filter(|rounds| spent_s(rounds, Some(topic)) > 0.0).count();
                let ratio = spent_s(&all, Some(topic)) / spent_s(&all, Some(Topic::Core));
                assert!(
                    (4..20).contains(&turns) && (0.08..0.13).contains(&ratio),
                    "seed {seed}: {topic:?}, {turns}, {ratio}"
                );
            }
        }
    }
}
