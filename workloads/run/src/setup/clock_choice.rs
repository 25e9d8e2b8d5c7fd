//! Takes virtual time for the power losses and the clock faults of a run, if real time cannot give them.

use super::effects::check_command;
use super::faults::{fault_names, promised, split};
use super::rounds::{Workload, calm};
use super::steps::faults_of_steps;
use super::store::{Origin, StoreKind};
use crate::failure::Failure;
use crate::request::{Given, Output, Request, Series};
use crate::trial;
use cluster::faults::{Family, Fault, FaultSet};
use cluster::testbed::Need;
use cluster::{Lack, netns, virtual_time};
use generator::Rate;
use judge::Conclusion;
use judge::words::cut;
use report::inert_line;
use std::io::Write;
use std::sync::OnceLock;
use std::time::Duration;

/// The virtual time of the probe's load. It outlasts a first election.
const PROBE_LOAD: Duration = Duration::from_secs(6);
const PROBE_RATE: u64 = 30;
/// Real time. A store that needs longer is too slow on virtual time.
const PROBE_LIMIT: Duration = Duration::from_secs(45);
const REASON_CHARS_MAX: usize = 100;

/// Why the store of this process does not run on virtual time.
static FAILED_PROBE: OnceLock<String> = OnceLock::new();

/// Moves the request and this process to virtual time, if only that gives the store one of its [`essential`] faults, and a calm run on it
/// is `valid`. `without` names faults that the user does not want. Returns a note on the change.
pub fn choose_clock(
    request: &mut Request,
    tested: &dyn StoreKind,
    without: Option<&str>,
) -> Result<Option<String>, Failure> {
    if request.replay.is_some() || request.clock.virtual_time || !tested.properties().runs_side_by_side {
        return Ok(None);
    }
    let unwanted = tested.parse_faults(without.unwrap_or_default()).unwrap_or_default();
    let (_, left_out) = tested.possible(essential(request, tested));
    let gains = |(fault, lack): &&(Fault, Lack)| {
        !unwanted.contains(*fault)
            && tested.too_small(*fault).is_none()
            && would_help(request, tested, *fault, lack)
    };
    let Some((gained, _)) = left_out.iter().find(gains) else { return Ok(None) };
    let [gain, note] = if gained.parts_clocks() {
        ["each node has its own clocks", "real time cannot give this store its clock faults"]
    } else {
        ["power losses need no root", "power losses on real time need root and loop devices"]
    };
    let _ = writeln!(secrets::stderr(), "trying the store on virtual time, where {gain}");
    if let Some(why) = probe(request, tested)? {
        let why = inert_line(why.split(['\n', ';']).next().unwrap_or_default());
        let _ = FAILED_PROBE.set(cut(&why, REASON_CHARS_MAX));
        return Ok(None);
    }
    request.clock.virtual_time = true;
    virtual_time::choose();
    Ok(Some(format!("{note}, so Assay took virtual time")))
}

/// The faults that are worth a change of the clock: those that the store promises, and the clock faults that the user asks for.
fn essential(request: &Request, tested: &dyn StoreKind) -> FaultSet {
    let parse = |names: &str| tested.parse_faults(names).unwrap_or_default();
    let Some(names) = fault_names(request) else {
        // The known findings of a ready store are those of real time. A search gives its clock faults rounds of their own.
        let is_ready = tested.properties().origin_of_faults == Origin::ReadyStore;
        let promised = parse(&promised(tested).unwrap_or_default());
        return promised.iter().filter(|fault| !(is_ready && fault.parts_clocks())).collect();
    };
    let named = parse(names);
    // Beside other families, `clock` stands only for its possible faults, since virtual time might lack some of the others.
    let is_alone = named.families().into_iter().eq([Family::Clock]);
    let asked = named.iter().filter(|fault| is_alone || split(names).any(|name| name == fault.to_string()));
    asked.chain(faults_of_steps(request).iter()).filter(|fault| fault.parts_clocks()).collect()
}

/// The text of a lack, with virtual time as a further remedy, or with the reason why it is none.
pub(super) fn explain(request: &Request, tested: &dyn StoreKind, fault: Fault, lack: &Lack) -> String {
    let text = &lack.text;
    match FAILED_PROBE.get() {
        _ if !would_help(request, tested, fault, lack) => text.clone(),
        Some(why) => format!("the store does not run on virtual time ({why}), and on real time {text}"),
        None => format!("{text}, or add --virtual-time"),
    }
}

pub(super) fn would_help(request: &Request, tested: &dyn StoreKind, fault: Fault, lack: &Lack) -> bool {
    let is_accepted = || {
        let changed = request.with(|changed| changed.clock.virtual_time = true);
        !request.series.is_of_bench && check_command(&changed, &Given::of(&changed)).is_ok()
    };
    let is_met_there = |need: Need| match need {
        Need::Disks | Need::Drift => lack.of_machine,
        // It needs neither libfaketime nor the key `clock` there.
        _ => need == Need::TimeOfDay,
    };
    fault.needs().into_iter().any(is_met_there)
        && tested.properties().runs_side_by_side
        && !request.clock.virtual_time
        && netns::allows_virtual_time()
        && is_accepted()
}

/// Returns why a calm run on virtual time is not `valid`.
fn probe(request: &Request, tested: &dyn StoreKind) -> Result<Option<String>, Failure> {
    // The faults may be impossible so far.
    let without_faults = request.with(|run| run.faults.names = Some("none".to_owned()));
    let name = tested.runs(&without_faults)?.first().unwrap_or(request).workload().to_owned();
    let alone = Request { series: Series::default(), output: Output::default(), ..request.clone() };
    let mut run =
        calm(&alone, &Workload { name, ..Workload::default() }, PROBE_LOAD, request.seed.unwrap_or(1));
    run.load.rate = Rate::new(PROBE_RATE);
    run.clock.virtual_time = true;
    let folder = tempfile::tempdir()?;
    Ok(match trial::run(run, &folder.path().join("probe"), PROBE_LIMIT) {
        Ok(trial) if trial.results.verdict == Conclusion::Valid => None,
        Ok(trial) if trial.took >= PROBE_LIMIT => Some("it is too slow there".to_owned()),
        Ok(trial) => Some(trial.results.sentence()),
        Err(failure) => Some(failure.to_string()),
    })
}
