//! Turns the request and the store of a search into the choices of its rounds.

use super::branching::are_images_possible;
use super::clock_choice::{explain, would_help};
use super::faults::{Gaps, faults_of, gaps_of, has_similar, named_faults_of, trigger_of};
use super::store::{Properties, StoreKind};
use crate::failure::Failure;
use crate::request::Request;
use crate::setup::promise;
use crate::setup::rounds::{Choice, Space};
use crate::trial::Width;
use cluster::Lack;
use cluster::faults::{Effect, Family, Fault, FaultSet};
use cluster::testbed::Need;
use external::SystemFile;
use std::collections::BTreeSet;
use std::time::Duration;

/// Mean times between faults, in ms. They lie around the usual timeouts of servers.
const GAPS_OF_SERVERS: [u64; 3] = [600, 1200, 2500];
const DEADLINES_MS: [u64; 3] = [500, 1000, 3000];
const NO_VARIABLES: &str = "--vary is for the variables of a --program, a --system-file or a ready store";
const OVERLAP_MAX: usize = 3;
const WITHOUT: &str = "left out by --without";
/// Memory of a node that does not state its need, and of the harness.
const PROCESS_BYTES: u64 = 100 << 20;
/// The same for a container, which may hold a virtual machine of Java or Erlang.
const CONTAINER_BYTES: u64 = 1 << 30;

/// `values` are separated by spaces.
pub fn latencies(values: &str) -> Vec<Choice> {
    values.split(' ').map(|value| Choice::Latency(value.parse().expect("it is a valid latency"))).collect()
}

/// `varied` has the values of `--vary`, and `without` that of `--without`.
pub fn space(
    request: &Request,
    tested: &dyn StoreKind,
    varied: &[(String, Vec<String>)],
    without: Option<&str>,
) -> Result<Space, Failure> {
    if let Some((name, _)) =
        varied.iter().find(|(name, _)| request.store.env.iter().any(|(set, _)| set == name))
    {
        return Err(Failure::Usage(format!(
            "--vary {name}: --env sets that variable in every round; leave out one of them"
        )));
    }
    let Properties { is_routed, runs_side_by_side, is_of_compose_files, file, .. } = tested.properties();
    let mut space = Space {
        members: tested.node_names().into_iter().take(tested.members()).collect(),
        groups: groups(tested),
        tells_leader: !is_routed && tested.lack(Need::Leader).is_none(),
        // Steps wait for calls with the supervisor's tracer.
        shows_calls: cfg!(target_arch = "x86_64")
            && (runs_side_by_side || is_of_compose_files)
            && tested.lack(Need::Syscalls).is_none(),
        takes_images: are_images_possible(request, tested) && !request.has_steps(),
        has_failover: file.is_none_or(SystemFile::has_failover),
        shows_messages: is_routed,
        gaps: GAPS_OF_SERVERS.map(Duration::from_millis).to_vec(),
        overlap_max: OVERLAP_MAX,
        named_faults: named_faults_of(request, tested),
        names_workloads: request.workload() != "all"
            || request.load.workload_file.is_some()
            || request.store.system_file.is_some(),
        ..Space::default()
    };
    if file.is_some() && !are_images_possible(request, tested) {
        space.leave_out("crash images", super::branching::NEEDS);
    }
    if !cfg!(target_arch = "x86_64") {
        space.leave_out("rounds of crash points", "their steps need an x86-64 processor");
    }
    space.choices.push(DEADLINES_MS.map(Duration::from_millis).map(Choice::Deadline).to_vec());
    add_variables(&tested.properties(), varied, &mut space)?;
    let usual = tested.add_choices(request, &mut space)?;
    // Steps are written for one number of nodes.
    if request.given_nodes().is_some() || request.has_steps() {
        space.sizes.clear();
    }
    add_faults(request, tested, usual, &mut space)?;
    if !space.workloads.iter().any(|workload| workload.can_be_restored) {
        let reason = "only registers, sets and transactions can be judged across a restore";
        space.remove_faults(|fault| fault == Fault::BACKUP, reason);
    }
    if let Some(names) = without {
        remove_faults(names, tested, &mut space)?;
    }
    if space.faults.contains(Fault::Packet(Effect::Delay)) {
        space.choices.push(latencies("0ms 0ms 2ms uniform:15ms"));
    }
    if let Some(gap) = request.faults.rough.or(request.faults.fault_time) {
        space.gaps = vec![gap];
    }
    trigger_of(request, tested)?;
    Ok(space)
}

/// The nodes of a group differ only in the numbers at the end of their names.
fn groups(tested: &dyn StoreKind) -> Vec<String> {
    let mut stems = BTreeSet::new();
    let mut firsts = Vec::new();
    for (at, name) in tested.node_names().into_iter().enumerate() {
        let is_first = stems.insert(name.trim_end_matches(char::is_numeric).to_owned());
        firsts.extend((is_first && at >= tested.members()).then_some(name));
    }
    firsts
}

fn add_variables(
    store: &Properties<'_>,
    given: &[(String, Vec<String>)],
    space: &mut Space,
) -> Result<(), Failure> {
    let mut file = store.file.cloned();
    let mut all = file.as_ref().map(|file| file.varied().clone()).unwrap_or_default();
    for (name, values) in given {
        match &mut file {
            Some(file) => file.set(name, "").map_err(|error| Failure::Usage(format!("--vary: {error}")))?,
            None if store.takes_any_variable => {}
            None => return Err(Failure::Usage(NO_VARIABLES.to_owned())),
        }
        all.insert(name.clone(), values.clone());
    }
    if all.is_empty() && (file.is_some() || store.takes_any_variable) {
        space.leave_out(
            "other settings",
            "list the values of a variable with --vary, or under [vary] in a system file",
        );
    }
    for (name, values) in all {
        space.choices.push(values.into_iter().map(|value| Choice::Variable(name.clone(), value)).collect());
    }
    Ok(())
}

fn add_faults(
    request: &Request,
    tested: &dyn StoreKind,
    usual: &str,
    space: &mut Space,
) -> Result<(), Failure> {
    let file = tested.properties().file;
    let of_file = file.is_some_and(|file| file.default_faults().is_some());
    let is_named = request.faults.names.is_some() || of_file;
    let parse = |names: &str| -> FaultSet {
        let sets = names.split(',').flat_map(|name| tested.parse_faults(name));
        sets.flat_map(|set| Vec::from_iter(set.iter())).collect()
    };
    let stated_clocks = file.into_iter().flat_map(SystemFile::clock_faults).collect::<Vec<_>>().join(",");
    space.has_clock_bounds = !stated_clocks.is_empty();
    let of_keys = if request.faults.names.is_none() { parse(&stated_clocks) } else { FaultSet::default() };
    let chosen = if is_named {
        // Rounds with more nodes than the store's own can have further faults.
        let named = space.named_faults.values().flat_map(FaultSet::iter);
        faults_of(request, tested, &mut Vec::new())?.0.iter().chain(named).collect()
    } else {
        parse(usual)
    };
    let mut explicit: FaultSet = chosen.iter().chain(of_keys.iter()).collect();
    if request.faults.names.is_none() && !explicit.is_empty() {
        explicit = explicit.iter().chain(tested.possible(parse(promise::OPERATIONS)).0.iter()).collect();
    }
    let mut promised = promise::with_special_cases(&explicit);
    // The pods of a StatefulSet outlive the search, and get only what their owner expects.
    if !promised.is_empty() && request.pods.statefulset.is_none() {
        promised = promised.iter().chain(parse(promise::ALWAYS).iter()).collect();
    }
    let implied = &promised.families() - &explicit.families();
    space.implied_families = implied.iter().map(Family::to_string).collect();
    let stated = if request.faults.names.is_none() { file.and_then(SystemFile::overlap) } else { None };
    space.overlap_max = request.faults.overlap.or(stated).unwrap_or(if is_named || !space.has_failover {
        1
    } else {
        space.overlap_max
    });
    if is_named {
        space.sizes.retain(|size| *size > 1);
    }
    let fits = |fault: &Fault| {
        tested.too_small(*fault).is_none() || space.sizes.iter().any(|size| fault.nodes_min() <= *size)
    };
    // Faults with ports are in no list.
    let all: FaultSet = parse("*").iter().chain(explicit.iter()).filter(fits).collect();
    let (possible, lacking) = tested.possible(all.clone());
    space.faults = possible.iter().filter(|fault| promised.contains(*fault)).collect();
    let needs_virtual_time = |(fault, lack): &&(Fault, Lack)| {
        fault.parts_clocks() && promised.contains(*fault) && would_help(request, tested, *fault, lack)
    };
    space.virtual_faults = lacking.iter().filter(needs_virtual_time).map(|(fault, _)| *fault).collect();
    // A node with a full disk may crash, so the store must survive a kill. The flag --faults says exactly what the user wants.
    space.may_fill_disk = possible.contains(Fault::FULL_DISK)
        && space.allows(Fault::KILL)
        && (request.faults.names.is_none() || promised.contains(Fault::FULL_DISK));
    if space.overlap_max == 1 && space.faults.families().len() > 1 {
        space.leave_out(
            "simultaneous faults",
            "allow them with --overlap 3, or with `overlap = 3` in a system file",
        );
    }
    let beyond = if is_named {
        "beyond the store's promise; name them with --faults, or under `faults` in a system file"
    } else {
        "not among the default faults of a search; name them with --faults, or under `faults` in a system file"
    };
    // No key or flag gives a store the faults of another kind of store.
    let is_foreign = |fault: &Fault| {
        let is_of_others = |need: &Need| {
            let is_of_streams = *need == Need::ClientPackets || matches!(fault, Fault::Connection(_));
            is_of_streams && tested.properties().is_routed
                || *need == Need::Names && tested.lack(*need).is_some()
                || *need == Need::Drift && file.is_none()
        };
        fault
            .needs()
            .iter()
            .any(|need| matches!(need, Need::Admin | Need::Pods | Need::Messages) || is_of_others(need))
    };
    let gaps = if is_named {
        gaps_of(request, tested)
    } else {
        // The usual faults are for all kinds of hosts, so only those count that a user would expect here.
        let expected = lacking.iter().filter(|(fault, lack)| {
            promised.contains(*fault)
                && !has_similar(&possible, *fault)
                && (lack.of_machine || fault.needs().contains(&Need::Links))
        });
        let families = expected.map(|(fault, _)| fault.family()).filter(|family| !implied.contains(family));
        let names: Vec<_> =
            BTreeSet::from_iter(families).iter().map(|family| format!("{family}-*")).collect();
        Gaps::of(request, tested, &names.join(","))
    };
    space.gaps_of_promise = gaps.sentences;
    space.impossible_faults = gaps.names;
    let is_told = |fault: &Fault| {
        gaps.faults.contains(*fault)
            || gaps.faults.families().contains(&fault.family()) && !has_similar(&possible, *fault)
    };
    let lacking = lacking.iter().filter(|(fault, _)| !is_foreign(fault) && !is_told(fault));
    let lacking =
        lacking.map(|(fault, lack)| (*fault, explain(request, tested, *fault, lack))).collect::<Vec<_>>();
    let lacking = lacking.iter().map(|(fault, why)| (*fault, why.as_str()));
    let is_tested =
        |fault: Fault| promised.contains(fault) || fault == Fault::FULL_DISK && space.may_fill_disk;
    let unpromised = possible.iter().filter(|fault| !is_tested(*fault));
    let left_out: Vec<(Fault, &str)> = unpromised.map(|fault| (fault, beyond)).chain(lacking).collect();
    let is_whole = |family: Family, why| {
        all.iter()
            .filter(|fault| fault.family() == family && !is_foreign(fault))
            .all(|fault| left_out.contains(&(fault, why)))
    };
    for &(fault, why) in &left_out {
        space.leave_out(
            if is_whole(fault.family(), why) { fault.family().to_string() } else { fault.to_string() },
            why,
        );
    }
    Ok(())
}

fn remove_faults(names: &str, tested: &dyn StoreKind, space: &mut Space) -> Result<(), Failure> {
    let parse = |names: &str| {
        tested
            .parse_faults(names)
            .map_err(|error| Failure::Usage(format!("--without: {error}; see `assay list`")))
    };
    let mut unwanted: Vec<Fault> = parse(names)?.iter().collect();
    // In --faults, the name of a family may stand for only one of its faults.
    let is_of_named_family =
        |fault: &Fault| names.split(',').any(|name| name.trim() == fault.family().to_string());
    unwanted.extend(
        space
            .faults
            .iter()
            .chain(space.virtual_faults.iter())
            .chain([Fault::FULL_DISK])
            .filter(is_of_named_family),
    );
    space.remove_faults(|fault| unwanted.contains(&fault), WITHOUT);
    space.virtual_faults = space.virtual_faults.iter().filter(|fault| !unwanted.contains(fault)).collect();
    if space.may_fill_disk && (unwanted.contains(&Fault::FULL_DISK) || !space.allows(Fault::KILL)) {
        space.may_fill_disk = false;
        space.leave_out(Fault::FULL_DISK, WITHOUT);
    }
    space.named_faults.retain(|_, named| !named.iter().all(|fault| unwanted.contains(&fault)));
    Ok(())
}

/// Rounds run side by side only if each has its own network.
pub fn width(request: &Request, tested: &dyn StoreKind, jobs: Option<usize>) -> Result<Width, Failure> {
    let Properties { file, runs_side_by_side, is_routed, is_of_compose_files, .. } = tested.properties();
    let node_bytes = file.and_then(|file| file.node_memory_bytes());
    if jobs > Some(1)
        && (request.pods.statefulset.is_some()
            || !request.hosts.remote.hosts.is_empty()
            || !request.running.endpoints.is_empty())
    {
        return Err(Failure::Usage("--jobs: the rounds would share their hosts; leave it out".to_owned()));
    }
    let usual_bytes = if is_of_compose_files { CONTAINER_BYTES } else { PROCESS_BYTES };
    let bytes_each = PROCESS_BYTES + node_bytes.unwrap_or(usual_bytes) * tested.members() as u64;
    let width = Width {
        runs: jobs.or((!runs_side_by_side).then_some(1)),
        bytes_each,
        has_servers: !is_routed,
        has_containers: is_of_compose_files,
        shares_files: runs_side_by_side && !is_of_compose_files,
    };
    Ok(if request.clock.virtual_time { width.on_virtual_time() } else { width })
}
