//! Turns the flags and the store of a search into the choices of its rounds.

use super::RunArgs;
use super::store::{Properties, StoreUnderTest};
use crate::cluster::faults::{Effect, Family, Fault, FaultSet};
use crate::cluster::testbed::Need;
use crate::search::{Space, promise};
use crate::{cli::Failure, trial::Width};
use harness::duration;
use std::time::Duration;

/// Mean times between faults, in ms. They lie around the usual timeouts of servers.
const GAPS_OF_SERVERS: [u64; 3] = [600, 1200, 2500];
const NO_VARIABLES: &str = "--vary is for the variables of a --program, a --system-file or a ready store";
const OVERLAP_MAX: usize = 3;
/// Memory of a node that does not state its need, and of the harness.
const PROCESS_BYTES: u64 = 100 << 20;

pub(super) fn choice(flag: &'static str, values: &str) -> (&'static str, Vec<String>) {
    (flag, values.split(' ').map(str::to_owned).collect())
}

/// The space without the user's flags. `varied` has the values of `--vary`.
pub(super) fn space(
    args: &RunArgs,
    tested: &dyn StoreUnderTest,
    varied: &[(String, Vec<String>)],
) -> Result<Space, Failure> {
    if let Some((name, _)) =
        varied.iter().find(|(name, _)| args.of_program.env.iter().any(|(set, _)| set == name))
    {
        return Err(Failure::Usage(format!(
            "--vary {name}: --env sets that variable in every round; leave out one of them"
        )));
    }
    let mut space = Space {
        gaps: GAPS_OF_SERVERS.map(Duration::from_millis).to_vec(),
        overlap_max: OVERLAP_MAX,
        named_faults: args.named_faults(tested),
        names_workloads: args.workload != "all"
            || args.of_program.workload_file.is_some()
            || args.of_program.system_file.is_some(),
        ..Space::default()
    };
    space.choices.push(choice("deadline", "500ms 1s 3s"));
    add_variables(&tested.properties(), varied, &mut space)?;
    let usual = tested.add_choices(args, &mut space)?;
    if args.nodes.is_some() {
        space.sizes.clear();
    }
    add_faults(args, tested, usual, &mut space)?;
    if space.faults.contains(Fault::Packet(Effect::Delay)) {
        space.choices.push(choice("latency", "0ms 0ms 2ms uniform:15ms"));
    }
    if let Some(gap) = args.rough.or(args.fault_time) {
        space.gaps = vec![gap];
    }
    space.of_faults.extend(args.fault_time.map(|time| format!("--fault-time={}", duration::format(time))));
    space.of_faults.extend(args.fault_at.iter().map(|event| format!("--fault-at={event}")));
    args.trigger(tested)?;
    Ok(space)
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
            None if store.is_program => {}
            None => return Err(Failure::Usage(NO_VARIABLES.to_owned())),
        }
        all.insert(name.clone(), values.clone());
    }
    if all.is_empty() && (file.is_some() || store.is_program) {
        space.leave_out(
            "other settings",
            "list the values of a variable with --vary, or under [vary] in a system file",
        );
    }
    space.choices.extend(
        all.iter()
            .map(|(name, values)| ("env", values.iter().map(|value| format!("{name}={value}")).collect())),
    );
    Ok(())
}

fn add_faults(
    args: &RunArgs,
    tested: &dyn StoreUnderTest,
    usual: &str,
    space: &mut Space,
) -> Result<(), Failure> {
    let of_file = tested.properties().file.is_some_and(|file| file.default_faults().is_some());
    let is_named = args.faults.is_some() || of_file;
    let parse = |names: &str| -> FaultSet {
        let sets = names.split(',').flat_map(|name| tested.parse_faults(name));
        sets.flat_map(|set| Vec::from_iter(set.iter())).collect()
    };
    let promised = promise::with_special_cases(&if is_named {
        // Rounds with more nodes than the store's own can have further faults.
        let named = space.named_faults.values().flat_map(FaultSet::iter);
        args.faults(tested, &mut Vec::new())?.0.iter().chain(named).collect()
    } else {
        parse(usual)
    });
    if is_named || args.given.has("--overlap") {
        space.overlap_max = args.overlap;
    }
    if is_named {
        space.sizes.retain(|size| *size > 1);
    }
    let fits = |fault: &Fault| {
        tested.too_small(*fault).is_none() || space.sizes.iter().any(|size| fault.nodes_min() <= *size)
    };
    let all: FaultSet = parse("*").iter().filter(fits).collect();
    let (possible, lacking) = tested.possible(all.clone());
    space.faults = possible.iter().filter(|fault| promised.contains(*fault)).collect();
    if space.overlap_max == 1 && space.faults.families().len() > 1 {
        space.leave_out("simultaneous faults", "allow them with --overlap 3");
    }
    let beyond = "beyond the store's promise; name them with --faults, or under `faults` in a system file";
    // No key or flag gives a store the faults of another kind of store.
    let is_foreign = |fault: &Fault| {
        fault.needs().iter().any(|need| matches!(need, Need::Admin | Need::Pods | Need::Messages))
    };
    let lacking =
        lacking.iter().filter(|(fault, _)| !is_foreign(fault)).map(|(fault, lack)| (*fault, &*lack.text));
    let unpromised = possible.iter().filter(|fault| !promised.contains(*fault));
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

/// Rounds run side by side only if each has its own network.
pub(super) fn width(
    args: &RunArgs,
    tested: &dyn StoreUnderTest,
    jobs: Option<usize>,
) -> Result<Width, Failure> {
    let Properties { file, runs_side_by_side, .. } = tested.properties();
    let node_bytes = file.and_then(|file| file.node_memory_bytes());
    if jobs > Some(1)
        && (args.pods.statefulset.is_some() || !args.remote.hosts.is_empty() || !args.endpoints.is_empty())
    {
        return Err(Failure::Usage("--jobs: the rounds would share their hosts; leave it out".to_owned()));
    }
    let bytes_each = PROCESS_BYTES + node_bytes.unwrap_or(PROCESS_BYTES) * tested.members() as u64;
    let width = Width { runs: jobs.or((!runs_side_by_side).then_some(1)), bytes_each };
    Ok(if args.virtual_time { width.on_virtual_time() } else { width })
}
