//! Turns the flags and the store of a search into the choices of its rounds.

use super::{RunArgs, tested::Tested};
use crate::{
    cli::Failure,
    cluster::{
        Kind,
        faults::{Effect, Family, Fault, FaultSet},
        testbed::Need,
    },
    runner::Target,
    scenario::phases,
    search::{Space, Workload, promise},
    trial::Width,
};
use harness::duration;
use program::{Mix, Subject, WorkloadName};
use std::time::Duration;

/// Mean times between faults, in ms. They lie around the usual timeouts of programs, and of servers.
const GAPS_OF_PROGRAMS: [u64; 8] = [300, 400, 400, 500, 500, 600, 800, 1500];
const GAPS_OF_SERVERS: [u64; 3] = [600, 1200, 2500];
/// A single node has no replica that hides a mistake in its storage.
const SIZES: [usize; 10] = [3, 3, 3, 3, 3, 3, 5, 5, 5, 1];
const OVERLAP_MAX: usize = 3;
/// Memory of a node that does not state its need, and of the harness.
const PROCESS_BYTES: u64 = 100 << 20;

fn choice(flag: &'static str, values: &str) -> (&'static str, Vec<String>) {
    (flag, values.split(' ').map(str::to_owned).collect())
}

/// The space without the user's flags. `varied` has the values of `--vary`.
pub(super) fn space(
    args: &RunArgs,
    tested: &Tested,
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
        ..Space::default()
    };
    space.choices.push(choice("deadline", "500ms 1s 3s"));
    let usual = match tested {
        Tested::Etcd(..) if !varied.is_empty() => return Err(no_variables()),
        Tested::Etcd(target, _, site) => of_etcd(args, target, site.is_some(), &mut space)?,
        Tested::Protocol(subject) => {
            add_variables(subject, varied, &mut space)?;
            of_protocol(args, subject, &mut space)?
        }
    };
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

/// Returns the usual faults.
fn of_etcd(
    args: &RunArgs,
    target: &Target,
    is_remote: bool,
    space: &mut Space,
) -> Result<&'static str, Failure> {
    let of_phase = |names: Vec<&str>| Workload {
        name: names.join(","),
        open: Vec::new(),
        forbids_compaction: names.len() == 1 || names.contains(&"watch") || names.contains(&"api"),
    };
    space.workloads = phases(&args.workloads()?)
        .iter()
        .map(|phase| of_phase(phase.workloads.iter().map(|name| name.name()).collect()))
        .collect();
    let Target::Start { kind, .. } = target else { return Ok("none") };
    space.choices.push(choice("settings", "swarm"));
    if *kind != Kind::Compose && !is_remote {
        space.sizes = vec![3, 3, 5];
    }
    Ok("all,disk-power-loss-all")
}

/// Returns the usual faults.
fn of_protocol(args: &RunArgs, subject: &Subject, space: &mut Space) -> Result<&'static str, Failure> {
    space.guesses_workloads =
        subject.is_program() && args.workload == "all" && args.of_program.workload_file.is_none();
    let workloads = if space.guesses_workloads {
        WorkloadName::ALL.map(|name| (name, Mix::default())).to_vec()
    } else {
        args.protocol_workloads(subject)?
    };
    for (name, mix) in workloads {
        let settings = name.settings().iter().copied().chain(args.rate.is_none().then_some("rate"));
        let open = settings.filter(|setting| !mix.is_set(setting)).collect();
        space.workloads.push(Workload { name: name.to_string(), open, forbids_compaction: false });
    }
    space.load = args.maelstrom.load.map(|load| load.load_text());
    if subject.is_program() {
        space.gaps = GAPS_OF_PROGRAMS.map(Duration::from_millis).to_vec();
        space.sizes = SIZES.to_vec();
        space.guesses_durability = args.faults.is_none();
        space.choices.push(choice("concurrency", "12 30 60 120"));
        space.choices.push(choice("latency", "0ms 5ms exponential:3ms exponential:10ms exponential:30ms"));
    } else {
        space.choices.push(choice("concurrency", "3n 6n 12n"));
    }
    if let Some(time) = subject.default_fault_time() {
        space.gaps = vec![time / 2, time];
    }
    if subject.system_file().is_some_and(|(file, _)| file.leaves_size_open())
        && !args.remote.is_named(args.cluster)
    {
        space.sizes = vec![3, 3, 5];
    }
    if subject.stateful_set().is_some() {
        // The pods outlive the search, so a majority stays.
        space.overlap_max = 1;
        return Ok("kill,pause,partition");
    }
    Ok(promise::USUAL)
}

fn no_variables() -> Failure {
    Failure::Usage("--vary is for the variables of a --program, a --system-file or a --store".to_owned())
}

fn add_variables(
    subject: &Subject,
    given: &[(String, Vec<String>)],
    space: &mut Space,
) -> Result<(), Failure> {
    let mut file = subject.system_file().map(|(file, _)| file.clone());
    let mut all = file.as_ref().map(|file| file.varied().clone()).unwrap_or_default();
    for (name, values) in given {
        match &mut file {
            Some(file) => file.set(name, "").map_err(|error| Failure::Usage(format!("--vary: {error}")))?,
            None if subject.is_program() => {}
            None => return Err(no_variables()),
        }
        all.insert(name.clone(), values.clone());
    }
    if all.is_empty() && (file.is_some() || subject.is_program()) {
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

fn add_faults(args: &RunArgs, tested: &Tested, usual: &str, space: &mut Space) -> Result<(), Failure> {
    let of_file = matches!(tested, Tested::Protocol(subject) if subject.system_file().is_some_and(|(file, _)| file.default_faults().is_some()));
    let is_named = args.faults.is_some() || of_file;
    let parse = |names: &str| -> FaultSet {
        names
            .split(',')
            .flat_map(|name| tested.parse_faults(name))
            .flat_map(|set| Vec::from_iter(set.iter()))
            .collect()
    };
    let promised = promise::with_special_cases(&if is_named {
        args.faults(tested, &mut Vec::new())?.0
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
    let left_out: Vec<(Fault, &str)> = possible
        .iter()
        .filter(|fault| !promised.contains(*fault))
        .map(|fault| (fault, beyond))
        .chain(lacking)
        .collect();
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
pub(super) fn width(args: &RunArgs, tested: &Tested, jobs: Option<usize>) -> Result<Width, Failure> {
    let (is_apart, node_bytes) = match tested {
        Tested::Etcd(Target::Start { kind, .. }, _, site) => (*kind != Kind::Compose && site.is_none(), None),
        Tested::Etcd(Target::Running { .. }, ..) => (false, None),
        Tested::Protocol(subject) => {
            subject.system_file().map_or((subject.is_program(), None), |(file, kind)| {
                (kind == Kind::Netns, file.node_memory_bytes())
            })
        }
    };
    if jobs > Some(1)
        && (args.pods.statefulset.is_some() || !args.remote.hosts.is_empty() || !args.endpoints.is_empty())
    {
        return Err(Failure::Usage("--jobs: the rounds would share their hosts; leave it out".to_owned()));
    }
    let bytes_each = PROCESS_BYTES + node_bytes.unwrap_or(PROCESS_BYTES) * tested.members() as u64;
    Ok(Width { runs: jobs.or((!is_apart).then_some(1)), bytes_each })
}
