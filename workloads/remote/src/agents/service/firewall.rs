//! The agent's rules: they cut and disturb links, and keep strangers from the server.

use super::super::protocol::{Fence, PROBE_PORT, Powers, Rule};
use super::account::has_tag;
use super::chain::{self, CUTS, Chain, FENCE, Purpose, QUEUE, UDP_FENCE};
use super::freezer::processes;
use super::presence;
use cluster::hosts::netns::Shaper;
use cluster::hosts::preflight::on_path;
use cluster::linux::iptables::{self, DISCOVERY, PAYLOAD, PROBE_PORTS};
use cluster::linux::process::{mark_prefix, udp_listeners};
use cluster::{Block, ClusterError, Disturbance, Disturbed};
use nix::unistd::{Gid, geteuid};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};

/// By default, Linux picks ports from this one on for sockets that name none.
const EPHEMERAL_PORT_MIN: u16 = 32768;
const REPLY: &str = "-m conntrack --ctstate ESTABLISHED --ctdir REPLY";

#[derive(Debug, Default)]
pub(super) struct Firewall {
    /// By purpose and program. Each exists from its first rule to the agent's end.
    chains: BTreeMap<(Purpose, &'static str), Chain>,
    /// The counters of rules that have been replaced.
    dropped: BTreeMap<IpAddr, u64>,
    /// Its lanes are the senders' addresses.
    shaper: Option<Shaper<IpAddr>>,
    /// The UDP ports that have been found, and the group whose processes are searched for more.
    udp: Option<(Fence, Gid)>,
}

impl Firewall {
    /// The powers over links.
    pub(super) async fn powers() -> Powers {
        let no_links = Firewall::lack().await;
        let mut powers = Powers::default();
        if no_links.is_none() {
            powers.matches_payload = TcpListener::bind((Ipv4Addr::LOCALHOST, PROBE_PORT)).is_ok()
                && chain::supports(&format!("-m bpf --bytecode \"{PAYLOAD}\"")).await;
            powers.queues_packets = start_shaper().is_ok() && chain::supports("-j NFQUEUE").await;
        }
        Powers { no_links, ..powers }
    }

    async fn lack() -> Option<String> {
        if !geteuid().is_root() {
            return Some("cutting links needs root, or sudo without a password".to_owned());
        }
        if !on_path("iptables-restore") {
            return Some("there is no program `iptables`; install it".to_owned());
        }
        let refusal = chain::check(chain::tools().await[0]).await.err()?;
        Some(format!("cutting links needs the capability NET_ADMIN: {refusal}"))
    }

    pub(super) async fn cuts_ipv6() -> bool {
        chain::check(chain::tools().await[1]).await.is_ok()
    }

    /// Replaces the rules of a purpose: those for IPv4, and those for IPv6.
    async fn set(&mut self, purpose: Purpose, rules: [Vec<String>; 2]) -> Result<(), ClusterError> {
        for (tool, rules) in chain::tools().await.into_iter().zip(rules) {
            if self.chains.get(&(purpose, tool)).map_or(!rules.is_empty(), |chain| chain.rules != rules) {
                let chain = self.chains.entry((purpose, tool)).or_insert_with(|| Chain::new(tool, purpose));
                let listed = chain.set(rules).await?;
                iptables::add(&mut self.dropped, listed.lines().filter_map(counter));
            }
        }
        Ok(())
    }

    pub(super) async fn block(
        &mut self,
        all: &BTreeSet<Rule>,
        spared: &BTreeSet<u16>,
    ) -> Result<(), ClusterError> {
        self.set(CUTS, [true, false].map(|is_v4| cuts(all, spared, is_v4))).await
    }

    pub(super) async fn disturb(
        &mut self,
        senders: &BTreeMap<IpAddr, Disturbance>,
        spared: &BTreeSet<u16>,
    ) -> Result<(), ClusterError> {
        let mut rules = Vec::new();
        if !senders.is_empty() {
            self.shaper = Some(self.shaper.take().map_or_else(start_shaper, Ok)?);
            // Probes skip the queue, so that a slow link does not pass for a cut one. Duplicates arrive on `lo`.
            rules.extend(spared.iter().chain([&PROBE_PORT]).flat_map(spare));
            let enqueue =
                |from| format!("! -i lo -s {from} -j NFQUEUE --queue-num {} --queue-bypass", queue());
            rules.extend(senders.keys().map(enqueue));
        }
        if let Some(shaper) = &self.shaper {
            shaper.shape(senders);
        }
        self.set(QUEUE, [rules, Vec::new()]).await
    }

    pub(super) fn disturbed(&self) -> BTreeMap<IpAddr, Disturbed> {
        self.shaper.as_ref().map(Shaper::counts).unwrap_or_default()
    }

    /// Closes the fence's ports, and those of all processes in `group`. Returns whether the kernel could do the second.
    pub(super) async fn fence(&mut self, fence: &Fence, group: Option<Gid>) -> Result<bool, ClusterError> {
        let has_ipv6 = Firewall::cuts_ipv6().await;
        let rules = |group| {
            [
                fence_rules(fence, group, true),
                if has_ipv6 { fence_rules(fence, group, false) } else { Vec::new() },
            ]
        };
        if group.is_some() && self.set(FENCE, rules(group)).await.is_ok() {
            self.udp = group.map(|group| (Fence { ports: Vec::new(), ..fence.clone() }, group));
            return Ok(chain::supports(REPLY).await);
        }
        self.set(FENCE, rules(None)).await.map(|()| false)
    }

    /// Sets up the fence again after a firewall's manager has removed it, and closes the server's new UDP ports.
    pub(super) async fn repair_fence(&mut self) -> Result<(), ClusterError> {
        for (_, chain) in self.chains.iter_mut().filter(|(key, _)| [FENCE, UDP_FENCE].contains(&key.0)) {
            chain.repair().await?;
        }
        let Some((fence, group)) = &mut self.udp else { return Ok(()) };
        let pids: Vec<_> = processes(|_| true).into_iter().filter(|&pid| has_tag(pid, *group)).collect();
        // Fixed ports stay closed, so that a restart opens no gap.
        let fixed = fence.ports.iter().copied().filter(|bound| bound.port() < EPHEMERAL_PORT_MIN);
        fence.ports = Vec::from_iter(BTreeSet::from_iter(fixed.chain(udp_listeners(&pids))));
        let [ipv4, ipv6] = [true, false].map(|is_v4| udp_rules(fence, is_v4));
        let has_ipv6 = self.chains.contains_key(&(FENCE, chain::tools().await[1]));
        self.set(UDP_FENCE, [ipv4, if has_ipv6 { ipv6 } else { Vec::new() }]).await
    }

    pub(super) async fn dropped(&self) -> Result<BTreeMap<IpAddr, u64>, ClusterError> {
        let mut all = self.dropped.clone();
        for ((purpose, _), chain) in &self.chains {
            if *purpose == CUTS && !chain.rules.is_empty() {
                let listed = chain.listed().await?;
                iptables::check_in_force(&listed, &presence::name())?;
                iptables::add(&mut all, listed.lines().filter_map(counter));
            }
        }
        Ok(all)
    }

    /// Removes the chains of these purposes, even if one fails.
    pub(super) async fn remove(&mut self, purposes: &[Purpose]) -> Result<(), ClusterError> {
        let mut outcome = Ok(());
        for key in Vec::from_iter(self.chains.keys().copied().filter(|key| purposes.contains(&key.0))) {
            let removed = self.chains[&key].remove().await;
            outcome = outcome.and(removed.map(|()| drop(self.chains.remove(&key))));
        }
        self.shaper = None;
        self.udp = None;
        outcome
    }
}

/// Other programs of a host take the low numbers.
fn queue() -> u16 {
    presence::number(mark_prefix()) as u16 | 0x8000
}

fn start_shaper() -> Result<Shaper<IpAddr>, ClusterError> {
    Shaper::with_lanes(queue(), |from, _| Some(from.into()))
}

fn spare(port: &u16) -> [String; 2] {
    ["--dport", "--sport"].map(|side| format!("-p tcp {side} {port} -j RETURN"))
}

fn cuts(all: &BTreeSet<Rule>, spared: &BTreeSet<u16>, is_v4: bool) -> Vec<String> {
    let drop = |rule: &Rule| match rule.port {
        Some(port) => iptables::drops(rule.from, None, Block::ClientPort, port, PROBE_PORTS),
        None => {
            let block = if rule.is_payload_only { Block::Payload } else { Block::Packets };
            let drops = iptables::drops(rule.from, None, block, 0, PROBE_PORTS);
            // A floating address may move to this host during the fault.
            drops.iter().map(|rule| format!("! -i lo {rule}")).collect()
        }
    };
    let drops: Vec<String> = all.iter().filter(|rule| rule.from.is_ipv4() == is_v4).flat_map(drop).collect();
    if drops.is_empty() {
        return drops;
    }
    let discovery = DISCOVERY.into_iter().filter(|_| !is_v4).map(str::to_owned);
    spared.iter().flat_map(spare).chain(discovery).chain(drops).collect()
}

/// Drops the server's half of the TCP handshake, since only outgoing packets have an owner. So the fence also closes ports
/// that no system file names. Source: iptables-extensions(8).
fn fence_rules(fence: &Fence, group: Option<Gid>, is_v4: bool) -> Vec<String> {
    let passing = ["! -p tcp", "-p tcp ! --tcp-flags SYN,ACK SYN,ACK", "-o lo"].map(str::to_owned);
    let admitted = fence.admitted.iter().filter(|to| to.is_ipv4() == is_v4).map(|to| format!("-d {to}"));
    let ports = fence.ports.iter().filter(|port| port.is_ipv4() == is_v4);
    let closed = ports.map(|port| format!("-s {} -p tcp --sport {}", port.ip(), port.port()));
    let owned = group.map(|group| format!("-m owner --gid-owner {group} --suppl-groups"));
    let returns = passing.into_iter().chain(admitted).map(|rule| rule + " -j RETURN");
    returns.chain(closed.chain(owned).map(|rule| rule + " -j DROP")).collect()
}

/// A datagram needs no handshake, so it is dropped on arrival, by its port. Replies to the server, as from DNS, pass.
fn udp_rules(fence: &Fence, is_v4: bool) -> Vec<String> {
    let close = |bound: &SocketAddr| {
        let to = if bound.ip().is_unspecified() { String::new() } else { format!("-d {} ", bound.ip()) };
        // A socket on `::` also takes IPv4.
        (bound.is_ipv4() == is_v4 || is_v4 && to.is_empty())
            .then(|| format!("{to}-p udp --dport {} -j DROP", bound.port()))
    };
    let drops: Vec<_> = fence.ports.iter().filter_map(close).collect();
    if drops.is_empty() {
        return drops;
    }
    let passing = ["! -p udp", "-i lo", REPLY].map(str::to_owned);
    let admitted = fence.admitted.iter().filter(|ip| ip.is_ipv4() == is_v4).map(|ip| format!("-s {ip}"));
    passing.into_iter().chain(admitted).map(|rule| rule + " -j RETURN").chain(drops).collect()
}

/// Reads a line such as `-A ASSAY-1 -s 10.0.0.1/32 -p udp -c 41 2460 -j DROP`, if it is of this agent's cuts.
fn counter(line: &str) -> Option<(IpAddr, u64)> {
    let after = |flag| line.split(' ').skip_while(|word| *word != flag).nth(1);
    if after("-A")? != presence::name() || !iptables::is_of_store(line) {
        return None;
    }
    Some((after("-s")?.split('/').next()?.parse().ok()?, after("-c")?.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ssh_passes_before_any_rule_drops() {
        let from: IpAddr = "10.0.0.1".parse().unwrap();
        let all = [Rule { from, port: None, is_payload_only: false }].into();
        let rules = cuts(&all, &[22].into(), true);
        assert_eq!(rules[..2], ["-p tcp --dport 22 -j RETURN", "-p tcp --sport 22 -j RETURN"]);
        assert_eq!(rules.last().unwrap(), "! -i lo -s 10.0.0.1 -j DROP");
        assert!(cuts(&all, &[22].into(), false).is_empty());
        let counted = |rule| counter(&format!("-A {} {rule}", presence::name()));
        assert_eq!(counted("-s 10.0.0.1/32 -p udp -c 41 2460 -j DROP"), Some((from, 41)));
        assert_eq!(counted("-p tcp -m tcp --dport 22 -c 5 9 -j RETURN"), None);
    }
}
