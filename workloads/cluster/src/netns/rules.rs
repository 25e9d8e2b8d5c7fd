//! Converts blocked links to iptables rules in a separate chain.

use super::addresses::{HUB, address, node_at};
use crate::{Block, Hindrance, Link, NodeIndex};
use std::{collections::BTreeMap, fmt::Write};

/// Creates the chain, and sends every packet between nodes, and from the hub to nodes, through it.
pub(super) const INSTALL: &str = "*filter\n:ASSAY - [0:0]\n-A FORWARD -j ASSAY\n-A OUTPUT -j ASSAY\nCOMMIT\n";

/// Matches TCP segments with payload: the total length minus the lengths of both headers is not zero. The classic BPF
/// program is the output of `tcpdump -y RAW -ddd 'tcp and ip[2:2]-((ip[0]&0xf)<<2)-((tcp[12]&0xf0)>>2)!=0'`.
pub(crate) const PAYLOAD: &str = "23,48 0 0 0,84 0 0 240,21 0 19 64,48 0 0 9,21 0 17 6,40 0 0 2,2 0 0 1,48 0 0 0,\
     84 0 0 15,100 0 0 2,7 0 0 5,96 0 0 1,28 0 0 0,2 0 0 5,177 0 0 0,80 0 0 12,84 0 0 240,116 0 0 2,\
     7 0 0 9,96 0 0 5,29 1 0 0,6 0 0 262144,6 0 0 0";

/// Number of the kernel queue for packets that the shaper handles.
pub(super) const QUEUE: u16 = 7;

/// Input for `iptables-restore -n` that replaces the chain's rules with `all`, for nodes with these client
/// ports. Naming the chain clears it, and the
/// commit replaces all rules atomically.
pub(super) fn render(all: &Hindrance, ports: &[u16]) -> String {
    let mut text = String::from("*filter\n:ASSAY - [0:0]\n");
    for &node in &all.unreachable {
        let (to, port) = (address(node), ports[node.0]);
        writeln!(text, "-A ASSAY -s {HUB} -d {to} -p tcp --dport {port} -j DROP").expect("to a string");
    }
    for (link, block) in &all.links {
        let (from, to) = (address(link.from), address(link.to));
        let what = match block {
            Block::ClientPort => format!(" -p tcp --dport {}", ports[link.to.0]),
            Block::Payload => format!(" -p tcp -m bpf --bytecode \"{PAYLOAD}\""),
            Block::Packets => String::new(),
        };
        writeln!(text, "-A ASSAY -s {from} -d {to}{what} -j DROP").expect("to a string");
    }
    for link in all.disturbed.keys() {
        let (from, to) = (address(link.from), address(link.to));
        // If no program reads the queue, packets pass.
        writeln!(text, "-A ASSAY -s {from} -d {to} -j NFQUEUE --queue-num {QUEUE} --queue-bypass")
            .expect("to a string");
    }
    text.push_str("COMMIT\n");
    text
}

/// Input for `iptables-restore` in a node's own namespace. It blocks the clients there from a port, or none.
pub(super) fn render_inside(blocked: Option<u16>) -> String {
    let rule = blocked.map(|port| format!("-A INPUT -i lo -p tcp --dport {port} -j DROP\n"));
    format!("*filter\n{}COMMIT\n", rule.unwrap_or_default())
}

/// One rule of each kind in a new chain, to test whether this machine supports them.
pub(super) fn trial() -> String {
    let link = |from, to| Link::new(NodeIndex(from), NodeIndex(to));
    let links = BTreeMap::from([(link(0, 1), Block::Packets), (link(1, 0), Block::ClientPort)]);
    let rules = render(&Hindrance { links, ..Hindrance::default() }, &[1, 1]);
    format!("{INSTALL}{rules}")
}

/// Parses the number of packets that each rule of the chain has dropped, from the output of `iptables-save -c`:
/// `[41:2460] -A ASSAY -s 10.99.0.11/32 -d 10.99.0.12/32 -j DROP`.
pub(super) fn counters(saved: &str) -> BTreeMap<Link, u64> {
    let mut all = BTreeMap::new();
    for line in saved.lines() {
        let mut words = line.split_whitespace();
        let packets =
            words.next().and_then(|word| word.strip_prefix('[')?.split(':').next()?.parse::<u64>().ok());
        if packets.is_none() || words.next() != Some("-A") || words.next() != Some("ASSAY") {
            continue;
        }
        let rest: Vec<&str> = words.collect();
        if rest.last() != Some(&"DROP") {
            continue;
        }
        let value =
            |flag: &str| rest.iter().skip_while(|word| **word != flag).nth(1).and_then(|word| node(word));
        if let (Some(packets), Some(from), Some(to)) = (packets, value("-s"), value("-d")) {
            *all.entry(Link::new(from, to)).or_insert(0) += packets;
        }
    }
    all
}

/// The node whose address this is.
fn node(address_text: &str) -> Option<NodeIndex> {
    node_at(address_text.split('/').next()?.parse().ok()?)
}

/// Number of packets dropped on each link, including those counted by replaced rules.
#[derive(Debug, Default)]
pub(super) struct Counters {
    retired: BTreeMap<Link, u64>,
}

impl Counters {
    /// Adds the counters of rules that are being replaced.
    pub(super) fn retire(&mut self, seen: &BTreeMap<Link, u64>) {
        for (&link, packets) in seen {
            *self.retired.entry(link).or_insert(0) += packets;
        }
    }

    /// The totals, including the counters of the current rules.
    pub(super) fn with_current(&self, seen: &BTreeMap<Link, u64>) -> BTreeMap<Link, u64> {
        let mut all = Counters { retired: self.retired.clone() };
        all.retire(seen);
        all.retired
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Disturbance;

    #[test]
    fn rules_name_one_link_each_and_counters_are_read_back() {
        let link = |from, to| Link::new(NodeIndex(from), NodeIndex(to));
        let text = render(
            &Hindrance {
                links: BTreeMap::from([(link(0, 1), Block::Packets), (link(1, 2), Block::Payload)]),
                unreachable: [NodeIndex(2)].into(),
                disturbed: BTreeMap::from([(link(2, 0), Disturbance::default())]),
            },
            &[2379; 3],
        );
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["*filter", ":ASSAY - [0:0]"]);
        assert_eq!(lines[2], "-A ASSAY -s 10.99.0.1 -d 10.99.0.13 -p tcp --dport 2379 -j DROP");
        assert_eq!(lines[3], "-A ASSAY -s 10.99.0.11 -d 10.99.0.12 -j DROP");
        assert!(lines[4].starts_with("-A ASSAY -s 10.99.0.12 -d 10.99.0.13 -p tcp -m bpf"), "{}", lines[4]);
        assert_eq!(
            lines[5..],
            ["-A ASSAY -s 10.99.0.13 -d 10.99.0.11 -j NFQUEUE --queue-num 7 --queue-bypass", "COMMIT"]
        );

        let saved = "# Generated by iptables-save\n*filter\n:FORWARD ACCEPT [9:9]\n:ASSAY - [0:0]\n\
            [7:70] -A FORWARD -j ASSAY\n[41:2460] -A ASSAY -s 10.99.0.11/32 -d 10.99.0.12/32 -j DROP\n\
            [0:0] -A ASSAY -s 10.99.0.12/32 -d 10.99.0.13/32 -p tcp -m bpf --bytecode \"1,6 0 0 0\" -j DROP\n\
            [5:5] -A ASSAY -s 10.99.0.1/32 -d 10.99.0.13/32 -j DROP\n\
            [8:8] -A ASSAY -s 10.99.0.13/32 -d 10.99.0.11/32 -j NFQUEUE --queue-num 7\nCOMMIT\n";
        assert_eq!(counters(saved), BTreeMap::from([(link(0, 1), 41), (link(1, 2), 0)]));

        let mut total = Counters::default();
        total.retire(&counters(saved));
        assert_eq!(total.with_current(&counters(saved))[&link(0, 1)], 82);
    }
}
