//! Reads the CPU times of the machine, the generator and the servers after each interval of a load in slices.

use super::adapter::ADAPTER_SUFFIX;
use super::resources::{CpuUse, FindProcess, MachineUse, MonitoredServer, detached, tree_cpu_s};
use std::time::Instant;

pub(super) struct CpuMeter {
    /// The first processes of the trees of the servers, and of the adapters.
    servers: Vec<u32>,
    adapters: Vec<u32>,
    last: Option<Reading>,
}

#[derive(Clone, Copy)]
struct Reading {
    at: Instant,
    machine: MachineUse,
    servers_s: f64,
    adapters_s: f64,
}

impl CpuMeter {
    pub(super) fn new(watched: &[MonitoredServer], find: Option<&FindProcess>) -> CpuMeter {
        let roots = |of_adapters: bool| {
            let chosen = watched.iter().filter(|one| one.name.ends_with(ADAPTER_SUFFIX) == of_adapters);
            let pids = chosen.filter_map(|one| one.pid.or_else(|| find?(&one.name)));
            let mut roots: Vec<u32> = pids.flat_map(|pid| [vec![pid], detached(pid)].concat()).collect();
            // One process may listen at several endpoints.
            roots.sort_unstable();
            roots.dedup();
            roots
        };
        CpuMeter { servers: roots(false), adapters: roots(true), last: None }
    }

    /// The use since the last call.
    pub(super) fn read(&mut self) -> Option<CpuUse> {
        let sum = |roots: &[u32]| roots.iter().map(|pid| tree_cpu_s(*pid)).sum();
        let now = Reading {
            at: Instant::now(),
            machine: MachineUse::now(),
            servers_s: sum(&self.servers),
            adapters_s: sum(&self.adapters),
        };
        let last = self.last.replace(now)?;
        // Idle time is measured, while busy time is sampled at the ticks of the kernel.
        let all_s = now.at.duration_since(last.at).as_secs_f64() * now.machine.cores as f64;
        // A sum drops if a process leaves its tree.
        let servers_s = (now.servers_s - last.servers_s).max(0.0);
        let adapters_s = (now.adapters_s - last.adapters_s).max(0.0);
        (all_s > 0.0).then(|| CpuUse {
            busy_share: (1.0 - (now.machine.idle_s - last.machine.idle_s) / all_s).clamp(0.0, 1.0),
            own_share: (now.machine.own_s - last.machine.own_s + servers_s + adapters_s) / all_s,
            servers_s: (now.servers_s > 0.0).then_some(servers_s),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_of_a_server_shows_below_the_tick_of_the_kernel() {
        let own =
            MonitoredServer { name: "n1".into(), pid: Some(std::process::id()), address: None, data: None };
        let mut meter = CpuMeter::new(&[own], None);
        assert_eq!(meter.read(), None);
        let used = meter.read().unwrap();
        assert!(used.servers_s > Some(0.0) && used.own_share > 0.0, "{used:?}");
        let mut blind = CpuMeter::new(&[], None);
        blind.read();
        assert_eq!(blind.read().unwrap().servers_s, None);
    }
}
