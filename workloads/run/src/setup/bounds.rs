//! Checks a request before any host is contacted.

use super::steps::resolve_steps;
use super::workloads::resolve_scenario;
use crate::failure::Failure;
use crate::request::{Cluster, Nodes, Request};
use cluster::Spec;
use external::Mix;
use generator::Rate;
use remote::compose;
use std::time::Duration;

/// Replaces a scenario by its meaning, and checks the settings of the workloads.
pub fn resolve(mut request: Request) -> Result<Request, Failure> {
    if request.load.rate == Some(Rate::ZERO) && !request.maelstrom.is_strict {
        return Err(Failure::Usage(
            "--rate 0 sends no request: write 1 or more, or watch the nodes of a program with `assay test`"
                .into(),
        ));
    }
    resolve_scenario(&mut request)?;
    resolve_steps(&mut request)?;
    // Before the first of several runs. Workloads that only a file names are checked when they start.
    let of_protocol = request.workload().split([',', '+']).filter(|_| request.store.speaks_protocol());
    for workload in of_protocol.filter_map(|name| name.trim().parse().ok()) {
        let mix = Mix::default().with(workload, &request.overrides());
        mix.check_load(workload).map_err(Failure::Usage)?;
    }
    if let Some(Nodes::Names(names)) = &request.hosts.nodes
        && request.store.program.is_none()
    {
        let names = names.first().map_or("", String::as_str);
        return Err(Failure::Usage(format!("--nodes {names}: write a number; only a --program takes names")));
    }
    Ok(request)
}

/// Checks the numeric arguments.
pub fn check_bounds(request: &Request) -> Result<(), Failure> {
    let refuse = |text: String| Err(Failure::Usage(text));
    let is_fleet = request.hosts.cluster == Cluster::Compose && !request.store.speaks_protocol();
    let nodes_max = if is_fleet { compose::NODES_MAX } else { Spec::NODES_MAX };
    if !(1..=nodes_max).contains(&request.nodes()) {
        return refuse(format!("--nodes {}: such a cluster has 1 to {nodes_max} nodes", request.nodes()));
    }
    let processes = request.concurrency(request.nodes());
    if !(1..=1000).contains(&processes) {
        return refuse(format!("--concurrency {processes}: choose 1 to 1000 processes"));
    }
    // Steps need no load after them.
    let time_limit = if request.has_steps() { Duration::MAX } else { request.time_limit() };
    if [request.deadline(), time_limit, request.load.impatient.unwrap_or(Duration::MAX)]
        .contains(&Duration::ZERO)
    {
        return refuse("--time-limit, --deadline and --impatient must be longer than 0".into());
    }
    if request.checks.final_reads == Some(Duration::ZERO) {
        return refuse("--final-reads must be longer than 0".into());
    }
    if request.faults.rough.is_some_and(|gap| gap < Duration::from_millis(10)) {
        return refuse("--rough: choose 10ms or more".into());
    }
    if !(1..=8).contains(&request.overlap()) {
        return refuse(format!("--overlap {}: choose 1 to 8 faults at a time", request.overlap()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::workloads::workloads_of;
    use crate::stores::etcd::system::system_of;
    use report::shell::unquote;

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
            let checked = check_bounds(&request).and(workloads_of(&request)).and(system_of(&request));
            assert!(
                matches!(&checked, Err(Failure::Usage(text)) if text.contains(remedy)),
                "{flags}: {checked:?}"
            );
        }
    }
}
