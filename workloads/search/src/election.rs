//! Learns from the messages of its first runs how the nodes of a program choose a leader.

use evidence::journal::{Fate, Journaled};
use std::collections::BTreeSet;
use std::time::Duration;

/// A type belongs to elections if the heartbeat is more frequent by this factor.
const RARITY: usize = 4;

/// The types of the messages of a change of leader.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Election {
    /// A node asks the others to follow it.
    pub(super) campaign: String,
    /// Their answer.
    pub(super) ballot: String,
    /// Only the leader sends it, to all others.
    pub(super) heartbeat: String,
    /// The answer to that.
    pub(super) acknowledgement: String,
    /// The leader sends it in place of the heartbeat while it has no requests.
    pub(super) keep_alive: Option<String>,
    /// From the first message, or from the loss of the leader, to the first heartbeat of the next one.
    pub(super) took: Duration,
}

/// The traffic of a store while one node leads.
pub(super) struct Reign {
    leader: String,
    pub(super) heartbeat: String,
    acknowledgement: String,
    types: BTreeSet<String>,
}

/// The messages between the nodes, each with its type.
pub(super) fn between<'a>(journal: &'a [Journaled], nodes: &[String]) -> Vec<(&'a str, &'a Journaled)> {
    let all = journal.iter().filter(|entry| nodes.contains(&entry.from) && nodes.contains(&entry.to));
    all.filter_map(|entry| Some((entry.message["body"]["type"].as_str()?, entry))).collect()
}

/// Whether one node is an end of nearly all recent messages, as a leader or a fixed primary is. Otherwise it has two thirds or fewer.
pub(super) fn has_centre(journal: &[Journaled], nodes: &[String]) -> bool {
    let typed = between(journal, nodes);
    let late = &typed[typed.len() / 2..];
    let of_node =
        |node: &String| late.iter().filter(|(_, entry)| entry.from == *node || entry.to == *node).count();
    nodes.iter().any(|node| of_node(node) * 10 > late.len() * 8)
}

/// The most frequent type that only one node sends, to all others; and that node.
fn broadcast<'a>(typed: &[(&'a str, &'a Journaled)], nodes: &[String]) -> Option<(&'a str, &'a String)> {
    let of_type = |name| typed.iter().filter(move |(other, _)| *other == name).map(|(_, entry)| *entry);
    let with_sole_sender = |name| {
        let sender = &of_type(name).next()?.from;
        let receivers: BTreeSet<&String> = of_type(name).map(|entry| &entry.to).collect();
        (of_type(name).all(|entry| entry.from == *sender) && receivers.len() + 1 >= nodes.len())
            .then_some((name, sender))
    };
    let names: BTreeSet<&str> = typed.iter().map(|(name, _)| *name).collect();
    names.into_iter().filter_map(with_sole_sender).max_by_key(|(name, _)| of_type(name).count())
}

/// The nodes that have sent a type of message, in order and without direct repeats.
pub(super) fn senders<'a>(name: &str, journal: &'a [Journaled], nodes: &[String]) -> Vec<&'a str> {
    let of_type = between(journal, nodes).into_iter().filter(|(other, _)| *other == name);
    let mut senders: Vec<&str> = of_type.map(|(_, entry)| &*entry.from).collect();
    senders.dedup();
    senders
}

impl Reign {
    /// `None` if the messages show no single leader.
    pub(super) fn of(journal: &[Journaled], nodes: &[String]) -> Option<Reign> {
        let typed = between(journal, nodes);
        let count = |name: &str| typed.iter().filter(|(other, _)| *other == name).count();

        // The first half may have had other leaders.
        let late = &typed[typed.len() / 2..];
        let (heartbeat, leader) = broadcast(late, nodes)?;

        let to_leader: BTreeSet<&str> =
            late.iter().filter(|(_, entry)| entry.to == *leader).map(|(name, _)| *name).collect();
        let acknowledgement =
            to_leader.into_iter().min_by_key(|name| count(name).abs_diff(count(heartbeat)))?;
        Some(Reign {
            leader: leader.clone(),
            heartbeat: heartbeat.to_owned(),
            acknowledgement: acknowledgement.to_owned(),
            types: late.iter().map(|(name, _)| (*name).to_owned()).collect(),
        })
    }

    fn election(&self, [campaign, ballot]: [&str; 2], [first, last]: [&Journaled; 2]) -> Election {
        Election {
            campaign: campaign.to_owned(),
            ballot: ballot.to_owned(),
            heartbeat: self.heartbeat.clone(),
            acknowledgement: self.acknowledgement.clone(),
            keep_alive: None,
            took: Duration::from_micros(last.sent.saturating_sub(first.sent)),
        }
    }

    /// The election of a successor, in a run that has cut the leader off. Messages that bring the followers up to date may precede the
    /// first heartbeat, so the first unusual types count.
    pub(super) fn succession(
        &self,
        leader: &str,
        journal: &[Journaled],
        nodes: &[String],
    ) -> Option<Election> {
        let typed = between(journal, nodes);
        let typed = &typed[typed.iter().position(|(_, entry)| entry.fate == Fate::Cut)?..];
        let takeover =
            typed.iter().position(|(name, entry)| *name == self.heartbeat && entry.from != leader)?;
        let successor = &typed[takeover].1.from;
        let mut unusual = typed[..takeover].iter().filter(|(name, _)| !self.types.contains(*name));
        let (campaign, _) = unusual.find(|(_, entry)| entry.from == *successor)?;
        let (ballot, _) = unusual.find(|(name, entry)| name != campaign && entry.to == *successor)?;
        Some(self.election([campaign, ballot], [typed[0].1, typed[takeover].1]))
    }
}

impl Election {
    /// `None` if the messages show no single leader, or no election before it.
    pub(super) fn of(journal: &[Journaled], nodes: &[String]) -> Option<Election> {
        let reign = Reign::of(journal, nodes)?;
        let Reign { leader, heartbeat, .. } = &reign;
        let typed = between(journal, nodes);
        let count = |name: &str| typed.iter().filter(|(other, _)| *other == name).count();
        let takeover = typed.iter().position(|(name, entry)| name == heartbeat && entry.from == *leader)?;
        let mut before =
            typed[..takeover].iter().rev().filter(|(name, _)| count(name) * RARITY < count(heartbeat));
        let (ballot, _) = before.find(|(_, entry)| entry.to == *leader)?;
        let (campaign, _) = before.find(|(name, entry)| name != ballot && entry.from == *leader)?;
        Some(reign.election([campaign, ballot], [&journal[0], typed[takeover].1]))
    }

    /// The type that identifies the leader, also without requests.
    pub(super) fn sign_of_leader(&self) -> &str {
        self.keep_alive.as_ref().unwrap_or(&self.heartbeat)
    }

    /// Looks for a keep-alive in the longest stretch of a run that has neither heartbeats nor campaigns.
    pub(super) fn with_keep_alive(self, journal: &[Journaled], nodes: &[String]) -> Option<Election> {
        let typed = between(journal, nodes);
        let stretches = typed.split(|(name, _)| *name == self.heartbeat || *name == self.campaign);
        let idle = stretches.max_by_key(|stretch| stretch.len())?;
        let (name, _) = broadcast(&idle[idle.len() / 2..], nodes)?;
        Some(Election { keep_alive: Some(name.to_owned()), ..self })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use serde_json::json;

    /// Each word is a sender, a type and a receiver.
    pub(crate) fn journal(words: &str) -> Vec<Journaled> {
        let entry = |word: &str| {
            let (name, to) = word[1..].split_at(word.len() - 2);
            let message = json!({"body": {"type": name}});
            let entry = json!({"sent": 0, "ended": 0, "from": word[..1], "to": to, "fate": "delivered", "message": message});
            serde_json::from_value(entry).unwrap()
        };
        words.split_whitespace().map(entry).collect()
    }

    fn learn(words: &str) -> Option<[String; 4]> {
        let election = Election::of(&journal(words), &["1", "2", "3"].map(String::from))?;
        Some([election.campaign, election.ballot, election.heartbeat, election.acknowledgement])
    }

    #[test]
    fn types_follow_from_who_sends_them_and_when() {
        let steady = "2accept1 2accept3 1accepted2 3accepted2 3forward2 ".repeat(10);
        let elected = format!("1hello2 2prepare1 2prepare3 3forward2 3promise2 {steady}");
        assert_eq!(learn(&elected).unwrap(), ["prepare", "promise", "accept", "accepted"]);
        assert_eq!(learn(&steady), None, "a fixed primary");
        assert_eq!(learn(&"1gossip2 1gossip3 2gossip1 3gossip1 ".repeat(10)), None);
    }

    #[test]
    fn appointed_leader_has_an_elected_successor() {
        let nodes = ["1", "2", "3"].map(String::from);
        let reign = Reign::of(&journal(&"1commit2 1commit3 2ok1 3ok1 ".repeat(10)), &nodes).unwrap();
        let after_cut = |words| {
            let mut journal = journal(words);
            journal[0].fate = Fate::Cut;
            reign.succession("1", &journal, &nodes).map(|election| [election.campaign, election.ballot])
        };
        let view_change = "1commit2 2ok1 2change3 3change2 3log2 2start3 3fetch2 2state3 2commit3";
        assert_eq!(after_cut(view_change).unwrap(), ["change", "log"]);
        assert_eq!(after_cut("1commit2 2ping1 1commit3"), None, "a fixed primary");
    }

    #[test]
    fn idle_leader_is_known_by_its_keep_alive() {
        let nodes = ["1", "2", "3"].map(String::from);
        let busy = format!("1prepare2 2promise1 {}", "1accept2 1accept3 2ok1 3ok1 ".repeat(10));
        let sign = |idle: &str| {
            let election = Election::of(&journal(&busy), &nodes).unwrap();
            election.with_keep_alive(&journal(&format!("{busy}{}", idle.repeat(9))), &nodes)?.keep_alive
        };
        assert_eq!(sign("1beat2 1beat3 2seen1 3seen1 ").as_deref(), Some("beat"));
        assert_eq!(sign("1ping2 1ping3 2ping1 2ping3 "), None);
        assert_eq!(sign(""), None);
    }
}
