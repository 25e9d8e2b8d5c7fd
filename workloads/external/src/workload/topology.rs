//! The neighbours that the nodes of a `broadcast` are told. They are those of Maelstrom, in the same order.

use serde_json::{Map, Value};
use std::fmt;
use std::str::FromStr;

/// How the nodes are arranged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Topology {
    /// Rows and columns, as square as possible.
    #[default]
    Grid,
    Line,
    /// Each node has up to this many children.
    Tree(u8),
    /// Every node is a neighbour of every other one.
    Total,
}

const NAMES: [(&str, Topology); 7] = [
    ("grid", Topology::Grid),
    ("line", Topology::Line),
    ("total", Topology::Total),
    ("tree2", Topology::Tree(2)),
    ("tree3", Topology::Tree(3)),
    ("tree4", Topology::Tree(4)),
    ("tree", Topology::Tree(2)),
];

impl Topology {
    /// The neighbours of each node.
    pub(super) fn of(self, nodes: &[String]) -> Map<String, Value> {
        let names = |at| self.around(at, nodes.len()).into_iter().filter_map(|at| nodes.get(at).cloned());
        nodes.iter().enumerate().map(|(at, node)| (node.clone(), names(at).collect())).collect()
    }

    /// The positions next to one. Some may lie beyond the last node.
    fn around(self, at: usize, nodes: usize) -> Vec<usize> {
        match self {
            Topology::Grid => {
                let width = (1..).find(|width| width * width >= nodes).unwrap_or(1);
                let right = (at % width + 1 < width).then_some(at + 1);
                let left = if at.is_multiple_of(width) { None } else { at.checked_sub(1) };
                [Some(at + width), at.checked_sub(width), right, left].into_iter().flatten().collect()
            }
            Topology::Line => Topology::Tree(1).around(at, nodes),
            Topology::Tree(children) => {
                let children = usize::from(children.max(1));
                let parent = at.checked_sub(1).map(|before| before / children);
                parent.into_iter().chain(at * children + 1..=(at + 1) * children).collect()
            }
            Topology::Total => (0..nodes).filter(|other| *other != at).collect(),
        }
    }
}

impl fmt::Display for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match NAMES.iter().find(|(_, topology)| topology == self) {
            Some((name, _)) => f.write_str(name),
            None => write!(f, "{self:?}"),
        }
    }
}

impl FromStr for Topology {
    type Err = String;

    fn from_str(text: &str) -> Result<Topology, String> {
        let found = NAMES.iter().find(|(name, _)| *name == text).map(|(_, topology)| *topology);
        found.ok_or_else(|| format!("there are {}", NAMES.map(|(name, _)| name).join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_topology_names_the_neighbours() {
        let nodes = ["a", "b", "c", "d", "e"].map(str::to_owned);
        for (name, want) in [
            ("grid", ["db", "eca", "b", "ae", "bd"]),
            ("line", ["b", "ac", "bd", "ce", "d"]),
            ("tree", ["bc", "ade", "a", "b", "b"]),
            ("tree4", ["bcde", "a", "a", "a", "a"]),
            ("total", ["bcde", "acde", "abde", "abce", "abcd"]),
        ] {
            let topology: Topology = name.parse().unwrap();
            let want = want.map(|neighbours| neighbours.chars().map(String::from).collect::<Value>());
            assert_eq!(topology.of(&nodes).into_values().collect::<Vec<_>>(), want, "{name}");
            assert_eq!(Value::from(topology.of(&nodes[..1])), json!({ "a": [] }));
        }
    }
}
