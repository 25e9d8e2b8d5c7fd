//! The firewall rules of a machine, which drop incoming packets. They are in a separate chain in the machine's own
//! network namespace.
//!
//! Docker's tables on the host are never changed. Rules there would need root or a container on the host's network,
//! would depend on whether the host's iptables see bridged packets at all, and would have to be found and removed after
//! a crash. The rules here disappear with the machine.

use super::protocol::{CONTROL_PORT, PROBE_PORT};
use crate::{Block, ClusterError, iptables, tool::run};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    process::Command,
};

/// Creates the chain, and sends all incoming packets through it.
const INSTALL: &str = "*filter\n:ASSAY - [0:0]\n-A INPUT -j ASSAY\nCOMMIT\n";

/// The port on which the servers listen for clients.
const CLIENT_PORT: u16 = 2379;

/// The two variants of iptables. A kernel may support only one of them.
const FLAVOURS: [&str; 2] = ["iptables-nft", "iptables-legacy"];

/// A firewall for incoming packets.
pub(super) trait Firewall: Send + 'static {
    /// Atomically replaces all rules with `blocked`.
    fn block(
        &mut self,
        blocked: &BTreeMap<Ipv4Addr, Block>,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send;

    /// Number of dropped packets per sender since the start.
    fn dropped(&self) -> impl Future<Output = Result<BTreeMap<Ipv4Addr, u64>, ClusterError>> + Send;
}

/// iptables in this process's network namespace.
#[derive(Debug)]
pub(super) struct Iptables {
    flavour: &'static str,
    /// Whether the kernel can match packets with payload. This needs the module `xt_bpf`, which WSL2 lacks, and which
    /// SELinux prevents containers from loading. Without it, all packets of the link are dropped.
    matches_payload: bool,
    /// Counters of rules that have been replaced.
    retired: BTreeMap<Ipv4Addr, u64>,
}

impl Iptables {
    /// Installs the chain, and tests some rules.
    ///
    /// # Errors
    /// The error of iptables, if neither variant works here.
    pub(super) async fn install() -> Result<Iptables, ClusterError> {
        let packets = BTreeMap::from([(Ipv4Addr::new(192, 0, 2, 1), Block::Packets)]);
        let payload = BTreeMap::from([(Ipv4Addr::new(192, 0, 2, 2), Block::Payload)]);
        // The error of the first variant is reported, because the second one is outdated.
        let mut first_error = None;
        for flavour in FLAVOURS {
            let mut firewall = Iptables { flavour, matches_payload: true, retired: BTreeMap::new() };
            let installed = async {
                firewall.restore(INSTALL).await?;
                firewall.restore(&render(&packets, true)).await
            };
            if let Err(error) = installed.await {
                first_error.get_or_insert(error);
                continue;
            }
            if let Err(error) = firewall.restore(&render(&payload, true)).await {
                tracing::warn!(%error, "no kernel module xt_bpf: links that are cut one way lose all packets");
                firewall.matches_payload = false;
            }
            firewall.restore(&render(&BTreeMap::new(), true)).await?;
            return Ok(firewall);
        }
        Err(first_error.expect("iptables has flavours"))
    }

    async fn restore(&self, rules: &str) -> Result<(), ClusterError> {
        run(Command::new(format!("{}-restore", self.flavour)).args(["-w", "-n"]), rules).await.map(drop)
    }

    async fn counted(&self) -> Result<BTreeMap<Ipv4Addr, u64>, ClusterError> {
        let saved =
            run(Command::new(format!("{}-save", self.flavour)).args(["-c", "-t", "filter"]), "").await?;
        Ok(iptables::counters(&saved, |from, _| match from {
            IpAddr::V4(from) => Some(from),
            IpAddr::V6(_) => None,
        }))
    }
}

impl Firewall for Iptables {
    async fn block(&mut self, blocked: &BTreeMap<Ipv4Addr, Block>) -> Result<(), ClusterError> {
        // The counters of new rules start at zero.
        let seen = self.counted().await?;
        self.restore(&render(blocked, self.matches_payload)).await?;
        iptables::add(&mut self.retired, seen);
        Ok(())
    }

    async fn dropped(&self) -> Result<BTreeMap<Ipv4Addr, u64>, ClusterError> {
        let mut all = self.retired.clone();
        iptables::add(&mut all, self.counted().await?);
        Ok(all)
    }
}

/// Input for `iptables-restore -n` that makes `blocked` the only rules of the chain.
fn render(blocked: &BTreeMap<Ipv4Addr, Block>, matches_payload: bool) -> String {
    iptables::chain(blocked.iter().flat_map(|(&from, &block)| {
        let block = if block == Block::Payload && !matches_payload { Block::Packets } else { block };
        iptables::drops(from.into(), None, block, CLIENT_PORT, PROBE_PORT..=CONTROL_PORT)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_packets_are_dropped_if_payload_cannot_be_matched() {
        let blocked = BTreeMap::from([(Ipv4Addr::new(10, 213, 0, 12), Block::Payload)]);
        assert!(render(&blocked, true).contains("-A ASSAY -s 10.213.0.12 -p tcp -m bpf"));
        assert!(render(&blocked, false).contains("-A ASSAY -s 10.213.0.12 -j DROP\n"));
    }
}
