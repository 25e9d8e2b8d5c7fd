//! The messages between nodes, on hosts that carry each one. Their types and the likely leader are learned from them, and
//! rules of faults delay, repeat or drop them.

use super::gate::Gate;
use crate::{Link, NodeIndex};
use parking_lot::{Mutex, MutexGuard};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Further types, and longer ones, count as [`OTHER_TYPE`].
const TYPES_MAX: usize = 64;
const TYPE_BYTES_MAX: usize = 64;
const OTHER_TYPE: &str = "(other)";
/// A type is rare if at most one of so many messages has it. Elections, snapshots and recoveries use such types.
const RARE_ONE_IN: u64 = 20;
/// Time over which the messages of each node are counted.
const WINDOW: Duration = Duration::from_millis(150);
/// A node is the likely leader if it has this many times the messages of any other.
const LEAD: f64 = 1.15;

/// A choice among the types of messages, including those that no node has sent yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Types {
    All,
    /// About half of the types. Equal seeds choose the same ones in every run.
    Some {
        seed: u64,
        only_rare: bool,
    },
}

impl Types {
    fn contains(&self, name: &str, is_rare: bool) -> bool {
        match self {
            Types::All => true,
            Types::Some { seed, only_rare } => {
                (is_rare || !only_rare)
                    && (seed & u64::from(crc32c::crc32c(name.as_bytes()))).count_ones() % 2 == 1
            }
        }
    }
}

/// What a rule does to a message. Times are upper bounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Drop,
    Delay(Duration),
    Repeat(Duration),
    /// Delays it until the end of the rule.
    Withhold,
}

#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) types: Types,
    /// `None` for every node.
    pub(crate) from: Option<NodeIndex>,
    pub(crate) to: Option<NodeIndex>,
    /// Percentage of the matching messages that are hit.
    pub(crate) percent: u32,
    pub(crate) action: Action,
    /// Counted from the first hit. No message is delayed beyond it.
    pub(crate) lasts: Duration,
    pub(crate) rng: ChaCha8Rng,
}

#[derive(Debug)]
struct ActiveRule {
    rule: Rule,
    end: Option<Instant>,
    hits: BTreeMap<String, u64>,
}

/// The fate of a message under all rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Treatment {
    pub is_dropped: bool,
    pub delay: Duration,
    /// The delay of a copy.
    pub repeat: Option<Duration>,
}

/// The carrier of the messages reports each one here, and does as the answer says.
#[derive(Debug, Default)]
pub struct Traffic {
    counts: Mutex<MessageCounts>,
    pub gate: Arc<Gate>,
}

#[derive(Debug, Default)]
struct MessageCounts {
    types: BTreeMap<String, u64>,
    total: u64,
    /// By the number of the fault.
    rules: BTreeMap<u64, ActiveRule>,
    /// Messages that each node has sent and received since `window_start`.
    window: BTreeMap<NodeIndex, [u32; 2]>,
    window_start: Option<Instant>,
    leader: Option<NodeIndex>,
}

impl Traffic {
    fn lock(&self) -> MutexGuard<'_, MessageCounts> {
        self.counts.lock()
    }

    /// Takes note of a message of the type `name`. `is_cut` says that a partition blocks its link.
    pub fn on_send(&self, link: Link, name: &str, is_cut: bool, may_repeat: bool, now: Instant) -> Treatment {
        let state = &mut *self.lock();
        let (name, is_rare) = state.count_type(name);
        state.count_ends(link, is_cut, now);
        let mut treatment = Treatment::default();
        if is_cut {
            return treatment;
        }
        for ActiveRule { rule, end, hits } in state.rules.values_mut() {
            let is_hit = !treatment.is_dropped
                && (may_repeat || !matches!(rule.action, Action::Repeat(_)))
                && rule.from.is_none_or(|node| node == link.from)
                && rule.to.is_none_or(|node| node == link.to)
                && rule.types.contains(name, is_rare)
                && rule.rng.random_ratio(rule.percent, 100);
            if !is_hit {
                continue;
            }
            let left = end.get_or_insert(now + rule.lasts).saturating_duration_since(now);
            let share: f64 = rule.rng.random();
            match rule.action {
                Action::Withhold => treatment.delay = treatment.delay.max(left),
                Action::Drop => treatment.is_dropped = true,
                Action::Delay(most) => treatment.delay = treatment.delay.max(most.min(left).mul_f64(share)),
                Action::Repeat(most) => treatment.repeat = Some(most.min(left).mul_f64(share)),
            }
            *hits.entry(name.to_owned()).or_default() += 1;
        }
        treatment
    }

    /// Number of messages of each type so far.
    pub fn types(&self) -> BTreeMap<String, u64> {
        self.lock().types.clone()
    }

    /// The node that was last seen at the centre of the traffic.
    pub fn likely_leader(&self) -> Option<NodeIndex> {
        self.lock().leader
    }

    /// Makes the next guess rest on later messages only.
    pub fn forget_leader(&self) {
        let state = &mut *self.lock();
        state.leader = None;
        state.window.clear();
        state.window_start = None;
    }

    pub(crate) fn set_rule(&self, fault: u64, rule: Rule) {
        self.lock().rules.insert(fault, ActiveRule { rule, end: None, hits: BTreeMap::new() });
    }

    /// Number of messages of each type that a rule has hit.
    pub(crate) fn hits(&self, fault: u64) -> BTreeMap<String, u64> {
        self.lock().rules.get(&fault).map(|active| active.hits.clone()).unwrap_or_default()
    }

    /// Returns the rule's hits.
    pub(crate) fn remove_rule(&self, fault: u64) -> BTreeMap<String, u64> {
        self.lock().rules.remove(&fault).map(|active| active.hits).unwrap_or_default()
    }

    /// The types so far that a choice lacks.
    pub(crate) fn types_outside(&self, chosen: &Types) -> Vec<String> {
        let state = self.lock();
        let others =
            state.types.iter().filter(|(name, count)| !chosen.contains(name, state.is_rare(**count)));
        others.map(|(name, _)| name.clone()).collect()
    }
}

impl MessageCounts {
    /// Returns the name under which the type is counted, and whether it is rare.
    fn count_type<'a>(&mut self, mut name: &'a str) -> (&'a str, bool) {
        if !self.types.contains_key(name) {
            if self.types.len() >= TYPES_MAX || name.is_empty() || name.len() > TYPE_BYTES_MAX {
                name = OTHER_TYPE;
            }
            self.types.entry(name.to_owned()).or_default();
        }
        *self.types.get_mut(name).expect("it was inserted") += 1;
        self.total += 1;
        (name, self.is_rare(self.types[name]))
    }

    fn is_rare(&self, count: u64) -> bool {
        count * RARE_ONE_IN <= self.total
    }

    fn count_ends(&mut self, link: Link, is_cut: bool, now: Instant) {
        if now >= *self.window_start.get_or_insert(now) + WINDOW {
            self.leader = self.centre().or(self.leader);
            self.window.clear();
            self.window_start = Some(now);
        }
        self.window.entry(link.from).or_default()[0] += 1;
        self.window.entry(link.to).or_default()[1] += u32::from(!is_cut);
    }

    /// A deposed leader only sends while it is cut off, and only receives while it is paused.
    fn centre(&self) -> Option<NodeIndex> {
        let talking = self.window.iter().filter(|(_, counts)| !counts.contains(&0));
        let totals = talking.map(|(node, [sent, received])| (sent + received, *node));
        let (most, centre) = totals.clone().max()?;
        let (second, _) = totals.filter(|(_, node)| *node != centre).max()?;
        (f64::from(most) >= f64::from(second) * LEAD).then_some(centre)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    fn link(from: usize, to: usize) -> Link {
        Link::new(NodeIndex(from), NodeIndex(to))
    }

    #[test]
    fn leader_that_is_cut_off_is_replaced() {
        let traffic = Traffic::default();
        let start = Instant::now();
        let beat = |leader: usize, cut_off: Option<usize>, window: u32| {
            for peer in (0..3).filter(|peer| *peer != leader) {
                let is_cut = cut_off.is_some_and(|node| node == leader || node == peer);
                traffic.on_send(link(leader, peer), "ping", is_cut, true, start + WINDOW * window);
                if !is_cut {
                    traffic.on_send(link(peer, leader), "pong", false, true, start + WINDOW * window);
                }
            }
        };
        (0..2).for_each(|window| beat(1, None, window));
        assert_eq!(traffic.likely_leader(), Some(NodeIndex(1)));
        for window in 2..4 {
            [1, 1, 1, 0].into_iter().for_each(|leader| beat(leader, Some(1), window));
        }
        assert_eq!(traffic.likely_leader(), Some(NodeIndex(0)));
    }

    #[test]
    fn rule_hits_its_direction_until_its_end() {
        let traffic = Traffic::default();
        let lasts = Duration::from_secs(1);
        let rule = Rule {
            types: Types::All,
            from: Some(NodeIndex(0)),
            to: None,
            percent: 100,
            action: Action::Repeat(lasts * 1000),
            lasts,
            rng: ChaCha8Rng::seed_from_u64(1),
        };
        traffic.set_rule(7, rule);
        let repeat =
            |link, name, may_repeat| traffic.on_send(link, name, false, may_repeat, Instant::now()).repeat;
        assert!(repeat(link(0, 1), "vote", true).is_some_and(|delay| delay <= lasts));
        assert_eq!(repeat(link(1, 0), "vote", true), None);
        assert_eq!(repeat(link(0, 1), "vote", false), None);
        assert_eq!(traffic.remove_rule(7), [("vote".to_owned(), 1)].into());
        assert_eq!(repeat(link(0, 1), "vote", true), None);
    }

    #[test]
    fn number_of_types_is_bounded() {
        let traffic = Traffic::default();
        for number in 0..1000 {
            traffic.on_send(link(0, 1), &number.to_string(), false, true, Instant::now());
        }
        assert_eq!(traffic.types().len(), TYPES_MAX + 1);
    }
}
