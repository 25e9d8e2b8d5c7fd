//! The workloads of a command with their settings, from scenarios, workload files and `--load`.

use crate::failure::Failure;
use crate::request::Request;
use crate::runner::weight;
use etcd::scenario::WorkloadName;
use external::{Chosen, Mix, Source};
use generator::Rate;
use std::collections::{BTreeMap, BTreeSet};

/// The workloads for etcd's API: those that a flag names, or else those of the workload file, or else all.
pub(crate) fn workloads_of(request: &Request) -> Result<BTreeSet<WorkloadName>, Failure> {
    let tables = request.tables(None)?.names();
    let named = request.built_in_scenario().map_or(request.workload(), |scenario| scenario.workloads);
    let (flag, names): (_, Vec<&str>) = match named {
        "all" if tables.is_empty() => return Ok(WorkloadName::ALL.into()),
        "all" => ("--workload-file", tables.clone()),
        names => ("--workload", names.split([',', '+']).map(str::trim).collect()),
    };
    let workloads: Result<BTreeSet<_>, _> =
        names.into_iter().filter(|name| !name.is_empty()).map(str::parse).collect();
    let workloads = workloads.map_err(|error| Failure::Usage(format!("{flag}: {error}")))?;
    let refusal = if workloads.is_empty() {
        "--workload names none; `assay list` shows those there are"
    } else if !request.running.endpoints.is_empty() && workloads.contains(&WorkloadName::Roles) {
        "--workload: `roles` would leave its roles in the store; leave it out with --endpoints"
    } else if workloads.contains(&WorkloadName::Lock) && tables.contains(&"lock") {
        "--workload-file: [lock] is for programs and adapters; remove it, or name other workloads"
    } else {
        return Ok(workloads);
    };
    Err(Failure::Usage(refusal.into()))
}

/// The settings of the requested workloads that every store has, under their names in the protocol.
pub(crate) fn mixes_of(request: &Request) -> Result<BTreeMap<external::WorkloadName, Mix>, Failure> {
    let tables = request.tables(None)?;
    let mut mixes = BTreeMap::new();
    for chosen in workloads_of(request)?.into_iter().filter_map(|name| tables.choose(name.protocol_name()?)) {
        let Chosen { source: Source::BuiltIn(name), mix, model: None, .. } = chosen else {
            return Err(Failure::Usage(
                "--workload-file: with etcd's API, name the model with --model".into(),
            ));
        };
        mixes.insert(name, mix.with(name, &request.load.overrides.unwrap_or_default()));
    }
    Ok(mixes)
}

/// The rate of workloads that run side by side, if a flag or one of their tables sets one.
pub(crate) fn rate_of<'a>(request: &Request, mixes: impl Iterator<Item = &'a Mix> + Clone) -> Option<Rate> {
    let is_set = mixes.clone().any(|mix| mix.is_set("rate"));
    request.load.rate.or(Rate::new(mixes.map(weight).sum()).filter(|_| is_set))
}

/// Replaces a scenario by its workloads and faults, unless it applies as it is.
pub(crate) fn resolve_scenario(request: &mut Request) -> Result<(), Failure> {
    let speaks_protocol = request.store.speaks_protocol();
    let names_workloads = request.workload() != "all";
    let Some(scenario) = request.built_in_scenario() else { return Ok(()) };
    if !speaks_protocol && !names_workloads {
        return Ok(());
    }
    request.load.scenario = None;
    // For programs and adapters, these names stand for one fault each.
    let family = |name| match name {
        "kill" | "pause" | "partition" => format!("{name}-*"),
        _ => name.to_owned(),
    };
    let families = Vec::from_iter(scenario.faults.split(',').map(family)).join(",");
    request.faults.names = Some(if speaks_protocol { families } else { scenario.faults.to_owned() });
    if names_workloads || scenario.workloads == "all" {
        return Ok(());
    }
    let file = request.store.read_system_file()?;
    let tables = request.tables(file.as_ref().map(|(file, _)| file))?.names();
    let wanted = scenario.workloads.replace("kv", "register");
    let names = wanted.split(',').flat_map(str::parse).map(external::WorkloadName::name);
    let names: Vec<&str> = names.filter(|name| tables.is_empty() || tables.contains(name)).collect();
    request.load.workload = Some(names.join(","));
    if request.workload().is_empty() {
        let text = format!("--scenario {}: the store lists none of {wanted}; add --workload", scenario.name);
        return Err(Failure::Usage(text));
    }
    Ok(())
}
