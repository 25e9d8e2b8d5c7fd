//! Checks a request before any host is contacted.

use crate::cluster::{Spec, compose};
use crate::failure::Failure;
use crate::generator::Rate;
use crate::request::{Cluster, Nodes, Request};
use program::Mix;
use std::time::Duration;

impl Request {
    /// Replaces a scenario by its meaning, and checks the settings of the workloads.
    pub(crate) fn resolved(mut self) -> Result<Request, Failure> {
        if self.load.rate == Some(Rate::ZERO) && !self.maelstrom.is_strict {
            return Err(Failure::Usage(
                "--rate 0 sends no request: write 1 or more, or watch the nodes of a program with `assay test`".into(),
            ));
        }
        self.resolve_scenario()?;
        self.resolve_steps()?;
        // Before the first of several runs. Workloads that only a file names are checked when they start.
        let of_protocol = self.workload().split([',', '+']).filter(|_| self.store.speaks_protocol());
        for workload in of_protocol.filter_map(|name| name.trim().parse().ok()) {
            let mix = Mix::default().with(workload, &self.overrides());
            mix.check_load(workload).map_err(Failure::Usage)?;
        }
        if let Some(Nodes::Names(names)) = &self.hosts.nodes
            && self.store.program.is_none()
        {
            let names = names.first().map_or("", String::as_str);
            return Err(Failure::Usage(format!(
                "--nodes {names}: write a number; only a --program takes names"
            )));
        }
        Ok(self)
    }

    /// Checks the numeric arguments.
    pub(crate) fn bounds(&self) -> Result<(), Failure> {
        let refuse = |text: String| Err(Failure::Usage(text));
        let is_fleet = self.hosts.cluster == Cluster::Compose && !self.store.speaks_protocol();
        let nodes_max = if is_fleet { compose::NODES_MAX } else { Spec::NODES_MAX };
        if !(1..=nodes_max).contains(&self.nodes()) {
            return refuse(format!("--nodes {}: such a cluster has 1 to {nodes_max} nodes", self.nodes()));
        }
        let processes = self.concurrency(self.nodes());
        if !(1..=1000).contains(&processes) {
            return refuse(format!("--concurrency {processes}: choose 1 to 1000 processes"));
        }
        // Steps need no load after them.
        let time_limit = if self.has_steps() { Duration::MAX } else { self.time_limit() };
        if [self.deadline(), time_limit, self.load.impatient.unwrap_or(Duration::MAX)]
            .contains(&Duration::ZERO)
        {
            return refuse("--time-limit, --deadline and --impatient must be longer than 0".into());
        }
        if self.faults.rough.is_some_and(|gap| gap < Duration::from_millis(10)) {
            return refuse("--rough: choose 10ms or more".into());
        }
        if !(1..=8).contains(&self.overlap()) {
            return refuse(format!("--overlap {}: choose 1 to 8 faults at a time", self.overlap()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::unquote;

    #[test]
    fn invalid_requests_are_refused_with_a_remedy() {
        for (flags, remedy) in [
            ("--workload bnak", "`assay list`"),
            ("--workload ,", "names none"),
            ("--store etcd", "--etcd-bin PATH"),
            ("--etcd-bin /x", "--store etcd"),
            ("--nodes 0", "1 to 99"),
            ("--concurrency 0", "1 to 1000"),
            ("--time-limit 0s", "longer than 0"),
        ] {
            let request = Request::of_command(&unquote(&format!("run {flags}"))).unwrap();
            let checked = request.bounds().and(request.workloads()).and(request.system());
            assert!(
                matches!(&checked, Err(Failure::Usage(text)) if text.contains(remedy)),
                "{flags}: {checked:?}"
            );
        }
    }
}
