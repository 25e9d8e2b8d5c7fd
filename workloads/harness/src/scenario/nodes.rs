//! The words for nodes in a step, and the roles that earlier steps have given them.

use cluster::NodeIndex;
use cluster::testbed::{Roster, Standing};
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(super) const ALL: &str = "all";
/// One of the nodes that the other words choose, drawn from the seed.
pub(super) const ANY: &str = "any";
pub(super) const LEADER: &str = "leader";
pub(super) const KEYWORDS: [&str; 3] = [ALL, ANY, LEADER];

/// The nodes that a word names, or all if none does, without those after `!`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Nodes(pub(super) Vec<String>);

impl Nodes {
    /// Without their `!`.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|word| word.strip_prefix('!').unwrap_or(word))
    }
}

/// The names that a step gives.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Binding {
    /// For the node of the event.
    pub(super) name: Option<String>,
    /// For the other end of the event, if it has one, and then for the remaining members.
    pub(super) others: Vec<String>,
}

/// The nodes of each name.
pub(super) struct Roles {
    own_names: Vec<String>,
    /// With the spare nodes.
    members: usize,
    roster: Arc<Roster>,
    given: BTreeMap<String, Vec<NodeIndex>>,
}

impl Roles {
    pub(super) fn new(own_names: Vec<String>, members: usize, roster: Arc<Roster>) -> Roles {
        Roles { own_names, members, roster, given: BTreeMap::new() }
    }

    pub(super) fn name(&self, node: NodeIndex) -> &str {
        &self.own_names[node.0]
    }

    pub(super) fn of(&self, node: NodeIndex) -> Vec<String> {
        self.given.iter().filter(|(_, nodes)| nodes.contains(&node)).map(|(role, _)| role.clone()).collect()
    }

    /// The names of the nodes of each role.
    pub(super) fn with_names(&self) -> BTreeMap<String, Vec<String>> {
        let names = |nodes: &[NodeIndex]| nodes.iter().map(|node| self.name(*node).to_owned()).collect();
        self.given.iter().map(|(role, nodes)| (role.clone(), names(nodes))).collect()
    }

    pub(super) fn clear(&mut self) {
        self.given.clear();
    }

    pub(super) fn give(&mut self, role: &str, nodes: Vec<NodeIndex>) {
        self.given.insert(role.to_owned(), nodes);
    }

    /// Among the remaining members, those without a role get one first, and then those at which the event was `awaited`.
    pub(super) fn bind(
        &mut self,
        Binding { name, others }: &Binding,
        node: NodeIndex,
        peer: Option<NodeIndex>,
        awaited: &[NodeIndex],
    ) {
        self.given.retain(|role, _| !others.contains(role));
        name.iter().for_each(|name| self.give(name, vec![node]));
        let members = (0..self.members).map(NodeIndex).filter(|other| self.roster.is_member(*other));
        let rest = members.filter(|other| *other != node && Some(*other) != peer);
        let has_role = |other: &NodeIndex| self.given.values().any(|nodes| nodes.contains(other));
        let rest: BTreeSet<_> =
            rest.map(|other| ((has_role(&other), !awaited.contains(&other)), other)).collect();
        for (name, other) in
            others.iter().zip(peer.into_iter().chain(rest.into_iter().map(|(_, other)| other)))
        {
            self.give(name, vec![other]);
        }
    }

    /// `among` is the number of nodes that `all` stands for. A role without a node names none.
    pub(super) fn select(
        &self,
        nodes: &Nodes,
        among: usize,
        leader: Option<NodeIndex>,
        rng: &mut ChaCha8Rng,
    ) -> Vec<NodeIndex> {
        let has_name = |node: NodeIndex, name: &str| {
            name == ALL
                || name == self.name(node)
                || self.given.get(name).is_some_and(|nodes| nodes.contains(&node))
                || name == LEADER && leader == Some(node)
        };
        let wanted: Vec<&String> =
            nodes.0.iter().filter(|word| !word.starts_with('!') && *word != ANY).collect();
        let is_any = nodes.0.iter().any(|word| word == ANY);
        let is_chosen = |&node: &NodeIndex| {
            let is_named = wanted.iter().any(|name| *name != ALL && has_name(node, name));
            // Clients ask a node that has left, but a step does not pick it by chance.
            let is_among_all = if is_any {
                self.roster.is_member(node)
            } else {
                self.roster.standing(node) != Standing::Idle
            };
            (is_named || is_among_all && (wanted.is_empty() || wanted.iter().any(|name| *name == ALL)))
                && !nodes.0.iter().filter_map(|word| word.strip_prefix('!')).any(|name| has_name(node, name))
        };
        let chosen: Vec<NodeIndex> = (0..among).map(NodeIndex).filter(is_chosen).collect();
        if is_any { chosen.choose(rng).copied().into_iter().collect() } else { chosen }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn node_that_the_step_leaves_out_is_the_last_to_get_a_role() {
        let mut roles = Roles::new(["n1", "n2", "n3"].map(String::from).to_vec(), 3, Arc::default());
        roles.give("isolated", vec![NodeIndex(0)]);
        roles.give("restarted", vec![NodeIndex(2)]);
        let awaited = [NodeIndex(1), NodeIndex(2)];
        roles.bind(&Binding { name: None, others: vec!["voter".into()] }, NodeIndex(1), None, &awaited);
        assert_eq!(roles.of(NodeIndex(2)), ["restarted", "voter"]);
    }

    #[test]
    fn words_choose_nodes_by_name_role_and_exclusion() {
        let mut roles =
            Roles::new(["n1", "n2", "n3", "filer1"].map(String::from).to_vec(), 3, Arc::default());
        roles.bind(&Binding { name: Some("a".into()), others: vec!["b".into()] }, NodeIndex(1), None, &[]);
        roles.bind(&Binding { name: None, others: vec!["c".into()] }, NodeIndex(1), None, &[]);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for (words, expected) in [
            ("a", vec![1]),
            ("b c", vec![0, 2]),
            ("!a", vec![0, 2, 3]),
            ("all !leader !filer1", vec![0, 1]),
            ("any !a !b !c", vec![3]),
        ] {
            let nodes = Nodes(words.split(' ').map(String::from).collect());
            let chosen = roles.select(&nodes, 4, Some(NodeIndex(2)), &mut rng);
            assert_eq!(chosen, expected.into_iter().map(NodeIndex).collect::<Vec<_>>(), "{words}");
        }
    }
}
