//! Faults call nodes by their numbers: `n1`, `n2`. Histories call them by their names, such as those of compose services.

use crate::Node;
use serde_json::Value;

/// Replaces each word that is the number of a node by its name, in all keys and strings.
pub(super) fn value(nodes: &[Node], found: Value) -> Value {
    match found {
        Value::String(found) => text(nodes, &found).into(),
        Value::Array(all) => all.into_iter().map(|one| value(nodes, one)).collect(),
        Value::Object(all) => {
            all.into_iter().map(|(key, one)| (text(nodes, &key), value(nodes, one))).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => found,
    }
}

pub(super) fn text(nodes: &[Node], text: &str) -> String {
    // Paths, and names such as `db-n1`, are single words. The arrow of a link is not part of one.
    let is_border = |c: char| !(c.is_alphanumeric() || "-_./".contains(c));
    let rename = |piece: &str| {
        let word = piece.trim_end_matches(is_border).trim_end_matches('-');
        match nodes.iter().find(|node| node.index.to_string() == word) {
            Some(node) => format!("{}{}", node.name, &piece[word.len()..]),
            None => piece.to_owned(),
        }
    };
    text.split_inclusive(is_border).map(rename).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeIndex;
    use crate::linux::address::Address;
    use serde_json::json;

    #[test]
    fn numbers_become_names() {
        let node = |(index, name): (usize, &str)| {
            let (client_url, peer_url, peer_listen_url) = Default::default();
            let address =
                Address { index: NodeIndex(index), client_url, peer_url, peer_listen_url, data: None };
            Node { name: name.to_owned(), ..address.into_node("".as_ref()) }
        };
        let nodes: Vec<Node> = ["n2", "db"].into_iter().enumerate().map(node).collect();
        let found = value(&nodes, json!({"n1->n2": ["n2's log /n1.data, n12"]}));
        assert_eq!(found, json!({"n2->db": ["db's log /n1.data, n12"]}));
    }
}
