//! The latency between the servers of a benchmark.

use super::args::BenchArgs;
use crate::{
    bench::Target,
    cli::Failure,
    cluster::{Ability, Delays, Kind, netns},
    load::{self, Workload},
};

impl BenchArgs {
    /// Whether `--latency` applies to servers. After `--program` it applies only to programs.
    pub(super) fn delays_servers(&self) -> bool {
        self.of_program.latency.word().is_some() && self.of_program.program.is_none()
    }

    /// Refuses a `--latency` that cannot work. The process may move into namespaces, so no thread may have started.
    pub(super) fn prepare_latency(&self, workload: &Workload) -> Result<(), Failure> {
        if !self.delays_servers() {
            return Ok(());
        }
        let refusal = |why: &str| Failure::Usage(format!("--latency: {why}"));
        if workload.kind == load::Kind::Store {
            return Err(refusal("this workload has no servers; choose another --workload"));
        }
        if self.needs_own_network()? || self.remote.is_named(self.cluster) {
            return Err(refusal(
                "the servers must start in network namespaces on this machine; that excludes --endpoints, --metrics, \
                 containers and other hosts",
            ));
        }
        netns::enter().map_err(|why| refusal(&format!("network namespaces are unavailable: {why}")))?;
        Ok(())
    }

    pub(super) fn delays(&self, target: &Target) -> Result<Delays, Failure> {
        let latency = &self.of_program.latency;
        match target {
            Target::Protocol(protocol) if self.delays_servers() || protocol.subject.is_program() => {
                latency.of_subject(&protocol.subject)
            }
            Target::Start { nodes, .. } if self.delays_servers() => {
                latency.of_members(*nodes, || Ability::Packets.lack_of_hosts(Kind::Netns))
            }
            Target::Protocol(_) | Target::Start { .. } | Target::Running(_) | Target::Distant(_) => {
                Ok(Delays::new())
            }
        }
    }
}
