//! Converts blocked links to iptables rules in a separate chain.

use crate::linux::iptables;
use crate::linux::subnet::{HUB, address, node_at};
use crate::{Block, Hindrance, Link, NodeIndex};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// Creates the chain, and sends every packet between nodes, and from the hub to nodes, through it.
pub(super) const INSTALL: &str = "*filter\n:ASSAY - [0:0]\n-A FORWARD -j ASSAY\n-A OUTPUT -j ASSAY\nCOMMIT\n";

/// Port of the responder in every namespace: that of the echo service.
pub(super) const PROBE_PORT: u16 = 7;

/// Number of the kernel queue for packets that the shaper handles.
pub(super) const QUEUE: u16 = 7;
/// The same for packets with a steady delay.
pub(super) const DELAY_QUEUE: u16 = 8;
/// The same in a node's namespace, for the packets of its clients.
pub(super) const CLIENT_QUEUE: u16 = 9;
/// The same in the hub, for the packets of blocked links. They are lost if no program reads it.
pub(super) const HOLD_QUEUE: u16 = 10;

/// Input for `iptables-restore -n` that replaces the chain's rules with `all`, for nodes with these client ports. If it `holds`, the
/// packets of blocked links go to [`HOLD_QUEUE`], but for datagrams.
pub(super) fn render(all: &Hindrance, ports: &[u16], holds: bool) -> String {
    let drops = |from: Ipv4Addr, to: NodeIndex, block| {
        iptables::drops(from.into(), Some(address(to).into()), block, ports[to.0], iptables::PROBE_PORTS)
    };
    let clients = all.unreachable.iter().flat_map(|&node| drops(HUB, node, Block::ClientPort));
    let links = all.links.iter().flat_map(|(link, &block)| drops(address(link.from), link.to, block));
    let links = links.map(|rule| match rule.strip_suffix(" -j DROP") {
        Some(packets) if holds && !packets.ends_with(" -p udp") => {
            format!("{packets} -j NFQUEUE --queue-num {HOLD_QUEUE}")
        }
        Some(_) | None => rule,
    });
    let disturbed = all.disturbed.keys().map(|link| enqueue(*link, QUEUE));
    // Probes skip the queue, so that it counts only the store's packets, and a slow link does not pass for a cut one.
    let probes = ["sport", "dport"].map(|end| format!("-p tcp --{end} {PROBE_PORT} -j RETURN"));
    iptables::chain(
        clients.chain(links).chain(probes.into_iter().filter(|_| !all.disturbed.is_empty())).chain(disturbed),
    )
}

/// The rule that sends the packets of a link to a queue. They pass if no program reads it.
fn enqueue(link: Link, queue: u16) -> String {
    format!("-s {} -d {} -j NFQUEUE --queue-num {queue} --queue-bypass", address(link.from), address(link.to))
}

/// Input for `iptables-restore` that queues the packets of these links after they have passed the rules of faults.
pub(super) fn render_delays(links: impl Iterator<Item = Link>) -> String {
    let rules: String =
        links.map(|link| format!("-A POSTROUTING {}\n", enqueue(link, DELAY_QUEUE))).collect();
    format!("*mangle\n{rules}COMMIT\n")
}

/// Input for `iptables-restore -n` that exempts the connections to a port from [`render_delays`].
pub(super) fn render_exemption(port: u16) -> String {
    let rules = ["sport", "dport"].map(|end| format!("-I POSTROUTING -p tcp --{end} {port} -j ACCEPT\n"));
    format!("*mangle\n{}COMMIT\n", rules.concat())
}

/// Input for `iptables-restore` in a node's own namespace. It blocks the clients there from a port, or none.
pub(super) fn render_inside(blocked: Option<u16>) -> String {
    let rule = blocked.map(|port| format!("-A INPUT -i lo -p tcp --dport {port} -j DROP\n"));
    format!("*filter\n{}COMMIT\n", rule.unwrap_or_default())
}

/// Input for `iptables-restore` in a node's own namespace. It queues the packets of the clients there and in the hub. They pass if no
/// program reads the queue.
pub(super) fn render_clients(port: u16) -> String {
    let rules = ["-i lo".to_owned(), format!("-s {HUB}")].map(|origin| {
        format!(
            "-A INPUT {origin} -p tcp --dport {port} -j NFQUEUE --queue-num {CLIENT_QUEUE} --queue-bypass\n"
        )
    });
    format!("*mangle\n{}COMMIT\n", rules.concat())
}

/// One rule of each kind in a new chain, to test whether this machine supports them.
pub(super) fn trial() -> String {
    let link = |from, to| Link::new(NodeIndex(from), NodeIndex(to));
    let links = BTreeMap::from([(link(0, 1), Block::Packets), (link(1, 0), Block::ClientPort)]);
    let rules = render(&Hindrance { links, ..Hindrance::default() }, &[1, 1], false);
    format!("{INSTALL}{rules}")
}

/// The number of packets that the chain has dropped on each link, from the output of `iptables-save -c`.
pub(super) fn counters(saved: &str) -> BTreeMap<Link, u64> {
    let node = |address| match address {
        IpAddr::V4(address) => node_at(address),
        IpAddr::V6(_) => None,
    };
    iptables::counters(saved, |from, to| Some(Link::new(node(from)?, node(to?)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Disturbance;

    #[test]
    fn rules_name_one_link_each_and_counters_are_read_back() {
        let link = |from, to| Link::new(NodeIndex(from), NodeIndex(to));
        let hindrance = Hindrance {
            links: BTreeMap::from([(link(0, 1), Block::Packets), (link(1, 2), Block::Payload)]),
            unreachable: [NodeIndex(2)].into(),
            disturbed: BTreeMap::from([(link(2, 0), Disturbance::default())]),
        };
        let held = "-A ASSAY -s 10.99.0.11 -d 10.99.0.12 -j NFQUEUE --queue-num 10";
        assert_eq!(render(&hindrance, &[2379; 3], true).lines().nth(5), Some(held));
        let text = render(&hindrance, &[2379; 3], false);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[..2], ["*filter", ":ASSAY - [0:0]"]);
        assert_eq!(lines[2], "-A ASSAY -s 10.99.0.1 -d 10.99.0.13 -p tcp --dport 2379 -j DROP");
        assert_eq!(lines[5], "-A ASSAY -s 10.99.0.11 -d 10.99.0.12 -j DROP");
        assert!(lines[8].starts_with("-A ASSAY -s 10.99.0.12 -d 10.99.0.13 -p tcp -m bpf"), "{}", lines[8]);
        let want = ["-A ASSAY -s 10.99.0.13 -d 10.99.0.11 -j NFQUEUE --queue-num 7 --queue-bypass", "COMMIT"];
        assert_eq!(lines[11..], want);

        let saved = "# Generated by iptables-save\n*filter\n:FORWARD ACCEPT [9:9]\n:ASSAY - [0:0]\n\
            [7:70] -A FORWARD -j ASSAY\n[41:2460] -A ASSAY -s 10.99.0.11/32 -d 10.99.0.12/32 -p udp -j DROP\n\
            [0:0] -A ASSAY -s 10.99.0.12/32 -d 10.99.0.13/32 -p tcp -m bpf --bytecode \"1,6 0 0 0\" -j DROP\n\
            [2:9] -A ASSAY -s 10.99.0.11/32 -d 10.99.0.12/32 -p tcp -m tcp ! --dport 1:19 -j NFQUEUE --queue-num 10\n\
            [5:5] -A ASSAY -s 10.99.0.1/32 -d 10.99.0.13/32 -j DROP\n\
            [8:8] -A ASSAY -s 10.99.0.13/32 -d 10.99.0.11/32 -j NFQUEUE --queue-num 7\nCOMMIT\n";
        assert_eq!(counters(saved), BTreeMap::from([(link(0, 1), 43)]));
    }
}
