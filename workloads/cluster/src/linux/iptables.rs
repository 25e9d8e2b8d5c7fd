//! The text that iptables reads and writes: rules that drop packets, in a chain of their own, and their counters.

use crate::{Block, ClusterError};
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// The TCP ports of probes: those of echo, discard and other services that no store uses.
pub const PROBE_PORTS: RangeInclusive<u16> = 1..=19;

/// Neighbour discovery passes, as ARP does. Otherwise a link that is cut one way would fail in both.
pub const DISCOVERY: [&str; 2] =
    ["-p ipv6-icmp --icmpv6-type 135 -j RETURN", "-p ipv6-icmp --icmpv6-type 136 -j RETURN"];

/// Matches TCP segments with payload: the total length minus the lengths of both headers is not zero. The classic BPF
/// program is the output of `tcpdump -y RAW -ddd 'tcp and ip[2:2]-((ip[0]&0xf)<<2)-((tcp[12]&0xf0)>>2)!=0'`.
pub const PAYLOAD: &str = "23,48 0 0 0,84 0 0 240,21 0 19 64,48 0 0 9,21 0 17 6,40 0 0 2,2 0 0 1,48 0 0 0,\
     84 0 0 15,100 0 0 2,7 0 0 5,96 0 0 1,28 0 0 0,2 0 0 5,177 0 0 0,80 0 0 12,84 0 0 240,116 0 0 2,\
     7 0 0 9,96 0 0 5,29 1 0 0,6 0 0 262144,6 0 0 0";

/// The same for IPv6 without extension headers: `ip6[4:2] != (ip6[52] & 0xf0) >> 2`.
const PAYLOAD_V6: &str = "8,48 0 0 52,84 0 0 240,116 0 0 2,7 0 0 0,40 0 0 4,29 1 0 0,6 0 0 262144,6 0 0 0";

/// Input for `iptables-restore -n` that makes `rules` the only ones of the chain. Naming the chain clears it, and the
/// commit replaces all rules atomically.
pub fn chain(rules: impl IntoIterator<Item = String>) -> String {
    let rules: String = rules.into_iter().map(|rule| format!("-A ASSAY {rule}\n")).collect();
    format!("*filter\n:ASSAY - [0:0]\n{rules}COMMIT\n")
}

/// The rules that drop what `block` names on the way from one address to another, or to any.
///
/// The store's packets have rules of their own, so that no counter mixes them with those of `probes` or of the kernel.
pub fn drops(
    from: IpAddr,
    to: Option<IpAddr>,
    block: Block,
    client_port: u16,
    probes: RangeInclusive<u16>,
) -> Vec<String> {
    let probes = format!("{}:{}", probes.start(), probes.end());
    let store_tcp = format!(" -p tcp ! --sport {probes} ! --dport {probes}");
    let matches = match block {
        Block::ClientPort => vec![format!(" -p tcp --dport {client_port}")],
        Block::Payload => {
            let program = if from.is_ipv4() { PAYLOAD } else { PAYLOAD_V6 };
            let payload = format!("-m bpf --bytecode \"{program}\"");
            // Every datagram is payload.
            vec![format!("{store_tcp} {payload}"), " -p udp".to_owned(), format!(" -p tcp {payload}")]
        }
        Block::Packets => vec![store_tcp, " -p udp".to_owned(), String::new()],
    };
    let to = to.map(|to| format!(" -d {to}")).unwrap_or_default();
    matches.iter().map(|what| format!("-s {from}{to}{what} -j DROP")).collect()
}

/// Whether a rule of [`drops`] matches only packets of the store.
pub fn is_of_store(rule: &str) -> bool {
    rule.contains(" ! --dport ") || rule.contains(" -p udp ")
}

/// Checks that a chain still drops incoming packets. `listed` has the rules of `INPUT` and of the chain.
pub fn check_in_force(listed: &str, chain: &str) -> Result<(), ClusterError> {
    let jump = format!(" -j {chain}");
    let mut input = listed.lines().filter(|line| line.contains("-A INPUT ") && !line.contains(" -i lo "));
    let drops =
        listed.lines().any(|line| line.contains(&format!("-A {chain} ")) && line.ends_with(" -j DROP"));
    let change = match input.find(|line| line.ends_with(&jump) || line.ends_with(" -j ACCEPT")) {
        Some(line) if drops && line.ends_with(&jump) => return Ok(()),
        Some(line) if drops => format!("lets packets pass with `{line}`"),
        Some(_) | None => "has removed Assay's rules".to_owned(),
    };
    let text = format!("another program {change}; stop the firewall's manager during the run");
    Err(ClusterError::io("checking that the links are still cut")(io::Error::other(text)))
}

/// Sums the store's packets that the chain has stopped, by the `key` of each rule's sender and receiver. `saved` is the output
/// of `iptables-save -c`: `[41:2460] -A ASSAY -s 10.99.0.11/32 -d 10.99.0.12/32 -p udp -j DROP`.
pub fn counters<K: Ord>(saved: &str, key: impl Fn(IpAddr, Option<IpAddr>) -> Option<K>) -> BTreeMap<K, u64> {
    let counter = |line: &str| {
        let (count, rule) = line.strip_prefix('[')?.split_once("] -A ASSAY ")?;
        let address = |flag: &str| {
            rule.split(' ').skip_while(|word| *word != flag).nth(1)?.split('/').next()?.parse().ok()
        };
        Some((key(address("-s")?, address("-d"))?, count.split(':').next()?.parse().ok()?))
    };
    let mut all = BTreeMap::new();
    add(&mut all, saved.lines().filter(|line| is_of_store(line)).filter_map(counter));
    all
}

/// Adds counters to a total. The counters of new rules start at zero, so those of replaced rules must be kept.
pub fn add<K: Ord>(total: &mut BTreeMap<K, u64>, more: impl IntoIterator<Item = (K, u64)>) {
    for (key, packets) in more {
        *total.entry(key).or_insert(0) += packets;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn rules_match_what_the_block_names() {
        let (one, other) = (address("10.0.0.1"), address("fd00::2"));
        let text = chain(drops(one, Some(address("10.0.0.2")), Block::ClientPort, 5, PROBE_PORTS));
        let rule = "-A ASSAY -s 10.0.0.1 -d 10.0.0.2 -p tcp --dport 5 -j DROP";
        assert_eq!(text, format!("*filter\n:ASSAY - [0:0]\n{rule}\nCOMMIT\n"));
        let all = drops(other, None, Block::Packets, 5, PROBE_PORTS);
        assert_eq!(Vec::from_iter(all.iter().filter(|rule| !is_of_store(rule))), ["-s fd00::2 -j DROP"]);
        let payload = drops(other, None, Block::Payload, 5, PROBE_PORTS);
        assert!(payload[0].contains(PAYLOAD_V6) && payload[1] == "-s fd00::2 -p udp -j DROP", "{payload:?}");
    }

    #[test]
    fn changes_by_other_programs_are_noticed() {
        let [jump, accept, drop] =
            ["-A INPUT -j C", "-A INPUT -p tcp -j ACCEPT", "-A C -s 10.0.0.1/32 -j DROP"];
        let holds = |lines: &[&str]| check_in_force(&lines.join("\n"), "C").is_ok();
        assert!(holds(&["-A INPUT -j OTHER", jump, accept, drop]));
        assert!(!holds(&[accept, jump, drop]) && !holds(&[jump]) && !holds(&[drop]));
    }

    #[test]
    fn counters_leave_out_probes() {
        let saved = "# Generated by iptables-save\n*filter\n:ASSAY - [0:0]\n[7:70] -A INPUT -j ASSAY\n\
            [41:2460] -A ASSAY -s 10.0.0.1/32 -d 10.0.0.2/32 -p tcp -m tcp ! --sport 1:19 ! --dport 1:19 -j DROP\n\
            [6:360] -A ASSAY -s 10.0.0.1/32 -d 10.0.0.2/32 -j DROP\n\
            [3:9] -A ASSAY -s fd00::2/128 -p tcp -m bpf --bytecode \"1,6 0 0 0\" -j DROP\n\
            [2:9] -A ASSAY -s fd00::2/128 -p udp -j DROP\n\
            [8:8] -A ASSAY -s 10.0.0.3/32 -j NFQUEUE --queue-num 7\n\
            [9:9] -A OTHER -s 10.0.0.4/32 -j DROP\nCOMMIT\n";
        let wanted =
            [((address("10.0.0.1"), Some(address("10.0.0.2"))), 41), ((address("fd00::2"), None), 2)];
        assert_eq!(counters(saved, |from, to| Some((from, to))), BTreeMap::from(wanted));
    }
}
