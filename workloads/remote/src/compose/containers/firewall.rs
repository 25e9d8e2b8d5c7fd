//! The addresses of a node's container, and the rules that drop its incoming packets.
//!
//! The rules are in the container's own network namespace, so they disappear with it. Docker makes a new namespace at
//! each start. Outgoing packets are never dropped, because the sender would get an error that no network gives.

use super::super::daemon;
use super::super::engine::Engine;
use super::super::host::Project;
use super::namespace::Namespace;
use super::shaping::{Purpose, Senders, Shaping};
use cluster::linux::{iptables, proc};
use cluster::{Block, ClusterError, NodeIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;

/// The programs for IPv4 and IPv6.
const PROGRAMS: [&str; 2] = ["iptables", "ip6tables"];

/// Creates the chain, and sends all incoming packets through it, before any rule of the store.
const INSTALL: &str = "*filter\n:ASSAY - [0:0]\n-I INPUT -j ASSAY\nCOMMIT\n";

/// What is dropped from each address, and the node that has the address; `None` for clients.
pub(super) type Blocked = BTreeMap<IpAddr, (Block, Option<NodeIndex>)>;

/// An address, and the name of its network; `None` for a link-local one.
pub(super) type Address = (IpAddr, Option<String>);

/// The network side of one node.
#[derive(Debug)]
pub(super) struct Firewall {
    engine: Engine,
    project: Project,
    container: String,
    /// The last known addresses, in their order: IPv4 first.
    addresses: Mutex<Vec<Address>>,
    state: tokio::sync::Mutex<State>,
    /// One for each [`Purpose`].
    shapings: [Shaping; 2],
}

#[derive(Debug, Default)]
struct State {
    /// The container's first process, if it runs.
    pid: Option<u32>,
    /// Entered at the first use.
    namespace: Option<Arc<Namespace>>,
    /// Whether the chain exists, for each of [`PROGRAMS`].
    installed: [bool; 2],
    blocked: Blocked,
    /// The counters of the present rules at the last reading, by sender.
    seen: BTreeMap<NodeIndex, u64>,
    /// The counters of earlier rules.
    retired: BTreeMap<NodeIndex, u64>,
}

impl Firewall {
    pub(super) fn new(engine: Engine, project: &Project, container: &str) -> Firewall {
        let shapings = [Purpose::Latency, Purpose::Faults].map(Shaping::new);
        Firewall {
            engine,
            project: project.clone(),
            container: container.to_owned(),
            addresses: Mutex::default(),
            state: Default::default(),
            shapings,
        }
    }

    pub(super) fn addresses(&self) -> Vec<Address> {
        self.addresses.lock().clone()
    }

    /// Reads the container's addresses, and returns whether it runs.
    pub(super) async fn is_up(&self) -> Result<bool, ClusterError> {
        self.refresh(&mut *self.state.lock().await).await
    }

    async fn refresh(&self, state: &mut State) -> Result<bool, ClusterError> {
        let found = match self.engine.inspect(&self.container).await {
            Ok(found) => Some(found),
            // It is being created again.
            Err(error) if error.is_missing() => None,
            Err(error) => return Err(error.during(format!("looking at {}", self.container))),
        };
        let pid = found.as_ref().filter(|found| found.state.running).map(|found| found.state.pid);
        if pid != state.pid {
            let mut old = std::mem::take(state);
            iptables::add(&mut old.retired, old.seen);
            (state.pid, state.retired) = (pid, old.retired);
            if let Some(namespace) = old.namespace {
                namespace.leave().await;
            }
        }
        let mut addresses: Vec<Address> = found
            .iter()
            .flat_map(|found| found.addresses())
            .map(|(ip, network)| (ip, Some(network)))
            .collect();
        addresses.sort_by_key(|(address, _)| address.is_ipv6());
        if !addresses.is_empty() {
            let visible = if daemon::is_outside() { None } else { pid };
            addresses.extend(visible.into_iter().flat_map(link_local).map(|address| (address.into(), None)));
            *self.addresses.lock() = addresses;
        }
        Ok(pid.is_some())
    }

    /// The container's network namespace; `None` if it does not run.
    pub(super) async fn namespace(&self) -> Result<Option<Arc<Namespace>>, ClusterError> {
        self.enter(&mut *self.state.lock().await).await
    }

    async fn enter(&self, state: &mut State) -> Result<Option<Arc<Namespace>>, ClusterError> {
        self.refresh(state).await?;
        if let (Some(pid), None) = (state.pid, &state.namespace) {
            match Namespace::enter(&self.project, &self.container, pid).await {
                Ok(namespace) => state.namespace = Some(Arc::new(namespace)),
                Err(_) if self.has_ended(pid).await => {}
                Err(error) => return Err(error),
            }
        }
        Ok(state.namespace.clone())
    }

    /// Docker learns of the end of a process a moment later than the kernel.
    async fn has_ended(&self, pid: u32) -> bool {
        if daemon::is_outside() {
            return self.engine.inspect(&self.container).await.is_ok_and(|found| found.state.pid != pid);
        }
        proc::stat(pid).is_none_or(|stat| matches!(stat.state, 'Z' | 'X'))
    }

    pub(super) fn shaping(&self, purpose: Purpose) -> &Shaping {
        &self.shapings[purpose as usize]
    }

    /// Replaces the disturbances of a purpose. Does nothing while the container does not run.
    pub(super) async fn disturb(&self, purpose: Purpose, senders: Senders) -> Result<(), ClusterError> {
        if self.shaping(purpose).stays_idle(&senders) {
            return Ok(());
        }
        match self.namespace().await? {
            Some(namespace) => self.shaping(purpose).set(&namespace, senders).await,
            None => Ok(()),
        }
    }

    /// Replaces all rules with `blocked`. Does nothing while the container does not run.
    pub(super) async fn block(&self, blocked: Blocked) -> Result<(), ClusterError> {
        let state = &mut *self.state.lock().await;
        if !self.refresh(state).await? || state.blocked == blocked {
            return Ok(());
        }
        let Some(namespace) = self.enter(state).await? else { return Ok(()) };
        read_counters(state).await?;
        let seen = std::mem::take(&mut state.seen);
        iptables::add(&mut state.retired, seen);
        // After an error the rules are unknown, and the next call must replace them.
        state.blocked.extend(blocked.iter().map(|(&from, &(_, node))| (from, (Block::ClientPort, node))));
        for (family, program) in PROGRAMS.into_iter().enumerate() {
            let (is_ipv6, restore) = (family == 1, format!("{program}-restore"));
            let senders = blocked.iter().filter(|(from, _)| from.is_ipv6() == is_ipv6);
            // The port is not needed: clients are blocked by their address.
            let rules: Vec<String> = senders
                .flat_map(|(&from, &(block, _))| iptables::drops(from, None, block, 0, iptables::PROBE_PORTS))
                .collect();
            if !state.installed[family] {
                if rules.is_empty() {
                    continue;
                }
                namespace.run(&restore, &["-w", "-n"], INSTALL).await?;
                state.installed[family] = true;
            }
            let first = iptables::DISCOVERY.into_iter().filter(|_| is_ipv6).map(str::to_owned);
            namespace.run(&restore, &["-w", "-n"], &iptables::chain(first.chain(rules))).await?;
        }
        state.blocked = blocked;
        Ok(())
    }

    /// Number of dropped packets of each other node, over all starts of the container.
    pub(super) async fn dropped(&self) -> Result<BTreeMap<NodeIndex, u64>, ClusterError> {
        let state = &mut *self.state.lock().await;
        let saved = read_counters(state).await?;
        for (saved, is_ipv6) in saved.iter().zip([false, true]) {
            if !saved.is_empty() && state.blocked.keys().any(|from| from.is_ipv6() == is_ipv6) {
                iptables::check_in_force(saved, "ASSAY")?;
            }
        }
        let mut all = state.retired.clone();
        iptables::add(&mut all, state.seen.clone());
        Ok(all)
    }
}

/// Returns the rules of each of [`PROGRAMS`].
async fn read_counters(state: &mut State) -> Result<[String; 2], ClusterError> {
    let mut saved = [String::new(), String::new()];
    let Some(namespace) = state.namespace.as_ref().filter(|_| !state.blocked.is_empty()) else {
        return Ok(saved);
    };
    for (family, program) in PROGRAMS.into_iter().enumerate().filter(|(family, _)| state.installed[*family]) {
        saved[family] = namespace.run(&format!("{program}-save"), &["-c", "-t", "filter"], "").await?;
    }
    state.seen = iptables::counters(&saved.concat(), |from, _| state.blocked.get(&from)?.1);
    Ok(saved)
}

/// The link-local addresses of a process, which docker does not report. A store may find its peers by multicast, and
/// then use them. Source: Linux, net/ipv6/addrconf.c, `if6_seq_show`.
fn link_local(pid: u32) -> Vec<Ipv6Addr> {
    let table = fs::read_to_string(format!("/proc/{pid}/net/if_inet6")).unwrap_or_default();
    let addresses = table.lines().filter_map(|line| u128::from_str_radix(line.split(' ').next()?, 16).ok());
    addresses.map(Ipv6Addr::from_bits).filter(Ipv6Addr::is_unicast_link_local).collect()
}
