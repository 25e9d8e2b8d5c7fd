//! The faults of a run: those that its request names, as far as the store can have them.

use super::clock_choice::explain;
use super::store::{Origin, Remark, StoreKind};
use crate::failure::Failure;
use crate::request::{Cluster, Request};
use cluster::Lack;
use cluster::faults::{Fault, FaultSet, Trigger};
use cluster::testbed::Need;
use judge::Fact;
use std::collections::{BTreeMap, BTreeSet};

/// The names that the user gave.
pub fn fault_names(request: &Request) -> Option<&str> {
    request.built_in_scenario().map(|scenario| scenario.faults).or(request.faults.names.as_deref())
}

/// The event of `--fault-at`.
pub(crate) fn trigger_of(request: &Request, tested: &dyn StoreKind) -> Result<Option<Trigger>, Failure> {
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

pub(super) fn asks_for_all(request: &Request) -> bool {
    fault_names(request).is_some_and(|names| split(names).any(|name| matches!(name, "all" | "*")))
}

/// Whether faults or families were named, by a flag or by the system file.
pub(crate) fn names_faults(request: &Request, tested: &dyn StoreKind) -> bool {
    let names = fault_names(request).map(str::to_owned);
    let names = names.or_else(|| promised(tested));
    names.is_some_and(|names| !split(&names).any(|name| matches!(name, "all" | "*")))
}

/// Each name in `--faults` or in the system file, with the faults that it stands for. A file serves many machines and
/// numbers of nodes, so its names count only if they are possible here.
pub fn named_faults_of(request: &Request, tested: &dyn StoreKind) -> BTreeMap<String, FaultSet> {
    let is_assumed = tested.properties().origin_of_faults == Origin::Assumed;
    let of_file = || if is_assumed { None } else { defaults_in_force(tested) };
    let names = request.faults.names.clone().or_else(of_file).unwrap_or_default();
    split(&names)
        .filter(|name| !matches!(*name, "all" | "*" | "none"))
        .filter_map(|name| Some((name.to_owned(), tested.parse_faults(name).ok()?)))
        .collect()
}

/// The faults that the store can have, and those among them that were named one by one. Adds notes on the others, unless they are
/// among the [`gaps_of`] the run.
pub fn faults_of(
    request: &Request,
    tested: &dyn StoreKind,
    notes: &mut Vec<Remark>,
) -> Result<(FaultSet, FaultSet), Failure> {
    let refuse = |text: &str| Failure::Usage(format!("--faults: {text}"));
    let given = names_in_force(request, tested);
    let mut names: Vec<&str> = split(&given).collect();
    if names.is_empty() {
        return Err(refuse("it names nothing; write `none` for a run without faults"));
    }
    if names.contains(&"none") && names.iter().any(|name| *name != "none") {
        notes.push(Remark::Note("`none` in --faults has no effect beside other faults".to_owned()));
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
    let mut fitting = for_nodes(request, tested, &asked, &single, notes)?;
    if fitting.contains(Fault::BACKUP)
        && let Some(why) = tested.lack_of_restores(request)
    {
        fitting = fitting.iter().filter(|fault| *fault != Fault::BACKUP).collect();
        if fitting.is_empty() && request.faults.names.is_some() {
            return Err(refuse(&why));
        }
        notes.push(Remark::Fact(Fact::Untested { what: format!("{} left out: {why}", Fault::BACKUP) }));
    }
    let (possible, left_out) = tested.possible(fitting);
    // The hosts may lack a part of a file's promise. The other faults may still find an anomaly.
    let in_pods = request.hosts.cluster == Cluster::Kubernetes;
    let is_remote = in_pods || !request.hosts.remote.hosts.is_empty();
    let is_essential = |(fault, lack): &&(Fault, Lack)| {
        // For pods that cannot cut links, the user can change the image or the cluster's policy.
        let is_remediable = in_pods && lack.of_machine && fault.needs().contains(&Need::Links);
        let is_promised = fault_names(request).is_none() && is_of_hosts(tested, *fault, lack);
        let takes_any = (request.store.ready_store().is_some() || is_remote || is_promised)
            && request.faults.names.is_none()
            && !is_remediable;
        let loses_family = !asks_for_all(request) && !possible.families().contains(&fault.family());
        !takes_any && (single.contains(*fault) || loses_family)
    };
    let essential: Vec<&(Fault, Lack)> = left_out.iter().filter(is_essential).collect();
    if !essential.is_empty() && (possible.is_empty() || !request.series.is_of_bench) {
        let text = format!(
            "--faults: {}",
            by_reason(request, tested, &left_out, |fault| fault.to_string()).join("; ")
        );
        let is_of_machine = essential.iter().all(|(_, lack)| lack.of_machine);
        return Err(if is_of_machine { Failure::Unknown(text) } else { Failure::Usage(text) });
    }
    let gaps = Gaps::of(request, tested, &given).faults;
    let others: Vec<_> = left_out.into_iter().filter(|(fault, _)| !gaps.contains(*fault)).collect();
    let others = by_reason(request, tested, &others, |fault| fault.to_string());
    notes.extend(others.into_iter().map(|what| Remark::Fact(Fact::Untested { what })));
    let required = single.iter().filter(|fault| possible.contains(*fault)).collect();
    Ok((possible, required))
}

/// The parts of a promise that the hosts cannot give the store: whole families, and faults that were named one by one. The first line
/// of the result names them, and they rule out `valid`.
#[derive(Default)]
pub(super) struct Gaps {
    pub(super) faults: FaultSet,
    /// One for each cause, with its remedy.
    pub(super) sentences: Vec<String>,
    /// The faults and families in the sentences.
    pub(super) names: Vec<String>,
}

impl Gaps {
    /// `names` is a value of `--faults`.
    pub(super) fn of(request: &Request, tested: &dyn StoreKind, names: &str) -> Gaps {
        let asked = tested.parse_faults(names).unwrap_or_default();
        let (possible, mut left_out) =
            tested.possible(asked.iter().filter(|fault| tested.too_small(*fault).is_none()).collect());
        let is_named = |fault: Fault| split(names).any(|name| name == fault.to_string());
        left_out.retain(|(fault, lack)| match is_of_hosts(tested, *fault, lack) {
            true => is_named(*fault) || !has_similar(&possible, *fault),
            false => {
                is_users_promise(request, tested)
                    && (is_named(*fault) || !possible.families().contains(&fault.family()))
            }
        });
        let name =
            |fault: Fault| if is_named(fault) { fault.to_string() } else { fault.family().to_string() };
        let faults = left_out.iter().map(|(fault, _)| *fault).collect();
        // A family gets the cause of its first fault.
        let mut told = BTreeSet::new();
        left_out.retain(|(fault, _)| told.insert(name(*fault)));
        Gaps {
            faults,
            sentences: by_reason(request, tested, &left_out, name),
            names: told.into_iter().collect(),
        }
    }
}

/// Whether the user has named the faults, by a flag or in a system file. `all` stands only for those that are possible.
fn is_users_promise(request: &Request, tested: &dyn StoreKind) -> bool {
    let is_of_file =
        fault_names(request).is_none() && tested.properties().origin_of_faults == Origin::UsersFile;
    (request.faults.names.is_some() || is_of_file) && names_faults(request, tested)
}

/// Whether one of the faults is of the same family. The loss of a whole disk is no substitute for a power loss.
pub(super) fn has_similar(faults: &FaultSet, fault: Fault) -> bool {
    faults.iter().any(|other| other.family() == fault.family() && other.needs_disks() == fault.needs_disks())
}

pub(super) fn gaps_of(request: &Request, tested: &dyn StoreKind) -> Gaps {
    Gaps::of(request, tested, &names_in_force(request, tested))
}

/// Whether other hosts would allow the fault, without a change to the store's files.
fn is_of_hosts(tested: &dyn StoreKind, fault: Fault, lack: &Lack) -> bool {
    let users_file = tested.properties().file.filter(|file| !file.is_built_in());
    let is_stated = users_file.is_some_and(|file| file.clock_faults().any(|name| name == fault.to_string()));
    let is_up_to_hosts = |need: Need| match need {
        // They may also need a key of the system file. On virtual time, a stated skew or drift needs no other.
        Need::TimeOfDay | Need::Drift => lack.of_machine || is_stated,
        _ => need.is_of_hosts() && (lack.of_machine || !tested.properties().is_routed),
    };
    fault.needs().into_iter().all(|need| is_up_to_hosts(need) || tested.lack(need).is_none())
}

pub(super) fn names_in_force(request: &Request, tested: &dyn StoreKind) -> String {
    fault_names(request).map_or_else(|| tested.properties().default_faults, str::to_owned)
}

/// Leaves out the faults for which there are too few nodes.
fn for_nodes(
    request: &Request,
    tested: &dyn StoreKind,
    asked: &FaultSet,
    single: &FaultSet,
    notes: &mut Vec<Remark>,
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
            true if tested.properties().file.is_some_and(|file| file.compose_files().is_some()) => {
                "name more services in `nodes` of [compose]".to_owned()
            }
            true => format!("use --nodes {least}"),
            false => "name more services in --nodes-from".to_owned(),
        };
        return Err(Failure::Usage(format!("--faults: {text}; that needs {least} nodes: {remedy}")));
    }
    notes.push(Remark::Fact(Fact::Untested { what: text }));
    Ok(fitting.into_iter().collect())
}

pub(super) fn promised(tested: &dyn StoreKind) -> Option<String> {
    let properties = tested.properties();
    (properties.origin_of_faults != Origin::Sample).then_some(properties.default_faults)
}

/// The faults that a store promises to survive, without those that it cannot have here.
pub(crate) fn defaults_in_force(tested: &dyn StoreKind) -> Option<String> {
    let names = promised(tested)?;
    Some(possible_names(tested, split(&names)))
}

/// The names that stand for a fault which the store can have here, as a value of `--faults`.
pub(super) fn possible_names<'a>(tested: &dyn StoreKind, names: impl Iterator<Item = &'a str>) -> String {
    let fits = |name: &&str| {
        let possible = tested.parse_faults(name).map(|all| tested.possible(all).0);
        possible.is_ok_and(|all| all.iter().any(|fault| tested.too_small(fault).is_none()))
    };
    let names: Vec<&str> = names.filter(fits).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(",") }
}

pub(super) fn split(names: &str) -> impl Iterator<Item = &str> {
    names.split(',').map(str::trim).filter(|name| !name.is_empty())
}

/// A sentence for each reason why faults are left out.
fn by_reason(
    request: &Request,
    tested: &dyn StoreKind,
    left_out: &[(Fault, Lack)],
    name: impl Fn(Fault) -> String,
) -> Vec<String> {
    let mut all: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (fault, lack) in left_out {
        all.entry(explain(request, tested, *fault, lack)).or_default().push(name(*fault));
    }
    all.iter().map(|(reason, names)| format!("{} left out: {reason}", names.join(", "))).collect()
}
