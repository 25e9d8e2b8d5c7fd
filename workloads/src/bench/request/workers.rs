//! The flags of `assay bench` that go with `--on`.

use super::args::{BenchArgs, ClientArg};
use load::{Kind, Workload};
use run::failure::Failure;
use run::request::On;

impl BenchArgs {
    /// Whether the load comes from other machines. Then this one need not reach a running store.
    pub(crate) fn has_distant_workers(&self) -> bool {
        self.run.series.on.as_ref().is_some_and(|on| !on.is_local())
    }

    /// Refuses the loads that cannot be divided.
    pub(crate) fn refuse_for_workers(&self, workload: &Workload) -> Result<(), Failure> {
        let Some(count) = self.run.series.on.as_ref().map(On::count) else { return Ok(()) };
        let refusals = [
            (self.has_adapters(), "workers speak only etcd's API, and start no adapters; leave it out"),
            (self.client == ClientArg::Tonic, "workers have only --client raw"),
            (
                workload.kind != Kind::Calls,
                "only a mix of operations can be divided; choose another --workload",
            ),
            (
                workload.watching.is_some(),
                "an event's latency would compare the clocks of two workers; add --watch 0x0",
            ),
            (
                self.check.is_some() && workload.key_count < count as u64,
                "with --check, every worker needs a key; raise --keys",
            ),
            (
                self.clients.is_some_and(|clients| clients < count),
                "every worker needs a client; raise --clients",
            ),
            (
                self.has_distant_workers()
                    && self.starts_store()
                    && !self.remote.is_named(self.run.hosts.cluster),
                "other hosts cannot reach a store that starts on this machine; name a running one with --endpoints, or hosts with --cluster",
            ),
        ];
        match refusals.iter().find(|(applies, _)| *applies) {
            Some((_, why)) => Err(Failure::Usage(format!("--on: {why}"))),
            None => Ok(()),
        }
    }
}
