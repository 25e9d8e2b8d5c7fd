//! The faults of a run: those that its request names, as far as the store can have them.

use super::store::StoreUnderTest;
use crate::cluster::Lack;
use crate::cluster::faults::{Fault, FaultSet, Trigger};
use crate::cluster::testbed::Need;
use crate::failure::Failure;
use crate::report::UNTESTED;
use crate::request::{Cluster, Request};
use std::collections::BTreeMap;

/// The names that the user gave.
pub(crate) fn fault_names(request: &Request) -> Option<&str> {
    request.built_in_scenario().map(|scenario| scenario.faults).or(request.faults.names.as_deref())
}

/// The event of `--fault-at`.
pub(crate) fn trigger_of(request: &Request, tested: &dyn StoreUnderTest) -> Result<Option<Trigger>, Failure> {
    let Some(text) = &request.faults.fault_at else { return Ok(None) };
    let refuse = |why| Err(Failure::Usage(format!("--fault-at {text}: {why}")));
    let has_messages = tested.lack(Need::Messages).is_none();
    match Trigger::parse(text) {
        None => refuse("write message:TYPE or log:TEXT"),
        Some(Trigger::Message(_)) if !has_messages => {
            refuse("only a --program has single messages; use log:TEXT")
        }
        trigger => Ok(trigger),
    }
}

fn asks_for_all(request: &Request) -> bool {
    fault_names(request).is_some_and(|names| split(names).any(|name| matches!(name, "all" | "*")))
}

/// Whether faults or families were named, by a flag or by the system file.
pub(crate) fn names_faults(request: &Request, tested: &dyn StoreUnderTest) -> bool {
    let names = fault_names(request).map(str::to_owned);
    let names = names.or_else(|| promised(tested));
    names.is_some_and(|names| !split(&names).any(|name| matches!(name, "all" | "*")))
}

/// Each name in `--faults` or in the system file, with the faults that it stands for. A file serves many machines and
/// numbers of nodes, so its names count only if they are possible here.
pub(crate) fn named_faults_of(request: &Request, tested: &dyn StoreUnderTest) -> BTreeMap<String, FaultSet> {
    let names = request.faults.names.clone().or_else(|| defaults_in_force(tested)).unwrap_or_default();
    split(&names)
        .filter(|name| !matches!(*name, "all" | "*" | "none"))
        .filter_map(|name| Some((name.to_owned(), tested.parse_faults(name).ok()?)))
        .collect()
}

/// The faults that the store can have, and those among them that were named one by one. Adds notes on the others.
pub(crate) fn faults_of(
    request: &Request,
    tested: &dyn StoreUnderTest,
    notes: &mut Vec<String>,
) -> Result<(FaultSet, FaultSet), Failure> {
    let refuse = |text: &str| Failure::Usage(format!("--faults: {text}"));
    let given = fault_names(request).map_or_else(|| tested.properties().default_faults, str::to_owned);
    let mut names: Vec<&str> = split(&given).collect();
    if names.is_empty() {
        return Err(refuse("it names nothing; write `none` for a run without faults"));
    }
    if names.contains(&"none") && names.iter().any(|name| *name != "none") {
        notes.push("`none` in --faults has no effect beside other faults".to_owned());
    }
    names.extend(request.server.upgrade_from.is_some().then_some("upgrade"));
    let parse = |name: &&str| {
        tested.parse_faults(name).map_err(|error| refuse(&format!("{error}; see `assay list`")))
    };
    let sets = names.iter().map(parse).collect::<Result<Vec<FaultSet>, Failure>>()?;
    let asked: FaultSet = sets.iter().flat_map(FaultSet::iter).collect();
    let single: FaultSet =
        sets.iter().filter(|set| set.iter().count() == 1).flat_map(FaultSet::iter).collect();
    tested.check_faults(request, &asked)?;
    let fitting = for_nodes(request, tested, &asked, &single, notes)?;
    let (possible, left_out) = tested.possible(fitting);
    // Ready stores and other machines serve a user without root too, with a note on the faults that this leaves out.
    let in_pods = request.hosts.cluster == Cluster::Kubernetes;
    let is_remote = in_pods || !request.hosts.remote.hosts.is_empty();
    let is_essential = |(fault, lack): &&(Fault, Lack)| {
        // For pods that cannot cut links, the user can change the image or the cluster's policy.
        let is_remediable = in_pods && lack.of_machine && fault.needs().contains(&Need::Links);
        let takes_any = (request.store.ready_store().is_some() || is_remote)
            && request.faults.names.is_none()
            && !is_remediable;
        let loses_family = !asks_for_all(request) && !possible.families().contains(&fault.family());
        !takes_any && (single.contains(*fault) || loses_family)
    };
    let essential: Vec<&(Fault, Lack)> = left_out.iter().filter(is_essential).collect();
    if !essential.is_empty() && (possible.is_empty() || !request.series.is_of_bench) {
        let text = format!("--faults: {}", by_reason(&left_out).join("; "));
        let is_of_machine = essential.iter().all(|(_, lack)| lack.of_machine);
        return Err(if is_of_machine { Failure::Unknown(text) } else { Failure::Usage(text) });
    }
    notes.extend(by_reason(&left_out).iter().map(|why| format!("{UNTESTED}{why}")));
    let required = single.iter().filter(|fault| possible.contains(*fault)).collect();
    Ok((possible, required))
}

/// Leaves out the faults for which there are too few nodes.
fn for_nodes(
    request: &Request,
    tested: &dyn StoreUnderTest,
    asked: &FaultSet,
    single: &FaultSet,
    notes: &mut Vec<String>,
) -> Result<FaultSet, Failure> {
    let (fitting, rest): (Vec<Fault>, Vec<Fault>) =
        asked.iter().partition(|fault| tested.too_small(*fault).is_none());
    let Some(least) = rest.iter().map(|fault| fault.nodes_min()).min() else { return Ok(asked.clone()) };
    let nodes = tested.members();
    let nodes = if nodes == 1 { "1 node is".to_owned() } else { format!("{nodes} nodes are") };
    let text =
        format!("{nodes} too few for {}", rest.iter().copied().collect::<FaultSet>().names().join(", "));
    if tested.needs_more_nodes(request, &fitting, single)
        && (fitting.is_empty() || !request.series.is_of_bench)
    {
        let remedy = match request.store.compose_file.is_empty() {
            true if request.pods.statefulset.is_some() => "scale the StatefulSet".to_owned(),
            true => format!("use --nodes {least}"),
            false => "name more services in --nodes-from".to_owned(),
        };
        return Err(Failure::Usage(format!("--faults: {text}; that needs {least} nodes: {remedy}")));
    }
    notes.push(format!("{UNTESTED}{text}"));
    Ok(fitting.into_iter().collect())
}

fn promised(tested: &dyn StoreUnderTest) -> Option<String> {
    let properties = tested.properties();
    properties.promises_faults.then_some(properties.default_faults)
}

/// The faults that a store promises to survive, without those that it cannot have here.
pub(crate) fn defaults_in_force(tested: &dyn StoreUnderTest) -> Option<String> {
    let names = promised(tested)?;
    let fits = |name: &&str| {
        let possible = tested.parse_faults(name).map(|all| tested.possible(all).0);
        possible.is_ok_and(|all| all.iter().any(|fault| tested.too_small(fault).is_none()))
    };
    let names: Vec<&str> = names.split(',').filter(fits).collect();
    Some(if names.is_empty() { "none".to_owned() } else { names.join(",") })
}

fn split(names: &str) -> impl Iterator<Item = &str> {
    names.split(',').map(str::trim).filter(|name| !name.is_empty())
}

/// A sentence for each reason why faults are left out.
fn by_reason(left_out: &[(Fault, Lack)]) -> Vec<String> {
    let mut all: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (fault, lack) in left_out {
        all.entry(&lack.text).or_default().push(fault.to_string());
    }
    all.iter().map(|(reason, faults)| format!("{} left out: {reason}", faults.join(", "))).collect()
}
