//! The workloads of programs and adapters, with their settings, levels and models.

use crate::failure::Failure;
use crate::request::Request;
use checker::isolation::levels::{STRONGEST, implies};
use checker::quorum_levels::QuorumLevel;
use external::{Chosen, Model, Overrides, Subject, WorkloadName, ready_models};
use std::collections::BTreeMap;

/// The workloads of each run, with their settings: those of --workload, or else all that the files have.
pub fn protocol_workloads(request: &Request, subject: &Subject) -> Result<Vec<Vec<Chosen>>, Failure> {
    let tables = request.tables(subject.system_file().map(|(file, _)| file))?;
    let mut known = WorkloadName::ALL.map(WorkloadName::name).to_vec();
    for name in ready_models().map(|(name, _)| name).chain(tables.names()) {
        known.extend((!known.contains(&name)).then_some(name));
    }
    let known = known.join(", ");
    let mut defaults = tables.names();
    // A ready store keeps the runs and folders that it was released with.
    if request.store.ready_store().is_some() && request.load.workload_file.is_none() {
        defaults.retain(|name| Model::ready(name).is_none());
    }
    let names = match request.workload() {
        "all" => request.workload_of_model()?.map_or(defaults, |name| vec![name]),
        names => names.split(',').map(str::trim).collect(),
    };
    if names.is_empty() {
        return Err(Failure::Usage(format!("{} needs --workload, one of {known}", request.store.flag())));
    }
    let choose = |name: &str| {
        let unknown =
            || Failure::Usage(format!("--workload: programs have no workload `{name}`; there are {known}"));
        let mut chosen = request.choose(&tables, name).ok_or_else(unknown)?;
        // Releases have run any built-in workload, so those only get a note.
        if chosen.built_in().is_none()
            && let Some(text) = why_unserved(request, subject, &chosen)
        {
            return Err(Failure::Usage(text));
        }
        if let Some(name) = chosen.built_in() {
            if takes_repeats(request, &chosen) {
                let repeats = Overrides::of_load("adds-per-element=2").expect("it is a valid setting");
                chosen.mix = chosen.mix.with(name, &repeats);
            }
            // A bench measures the contention for a few accounts, which a bank with large amounts would replace.
            if name == WorkloadName::Bank && request.series.is_of_bench && !chosen.mix.is_set("amount") {
                let small = Overrides::of_load("amount=5").expect("it is a valid setting");
                chosen.mix = chosen.mix.with(name, &small);
            }
            chosen.mix = chosen.mix.with(name, &request.overrides());
            if chosen.has_built_in_checks() {
                // A named level replaces the one that the name `set` implies.
                let levels = levels_of(request, subject, name)?;
                if !levels.is_empty() {
                    chosen.levels = levels;
                }
            }
        }
        Ok(((chosen.built_in().is_none(), chosen.built_in(), chosen.name()), chosen))
    };
    let mut all = BTreeMap::new();
    for names in names {
        let run: BTreeMap<_, _> =
            names.split('+').map(str::trim).map(choose).collect::<Result<_, Failure>>()?;
        let (order, run): (Vec<_>, Vec<_>) = run.into_iter().unzip();
        for (at, one) in run.iter().enumerate() {
            let of_pods = subject.stateful_set().map(|_| "a StatefulSet has fresh keys for only one");
            if let Some((other, why)) =
                run[..at].iter().find_map(|other| Some((other, one.collision(other).or(of_pods)?)))
            {
                return Err(Failure::Usage(format!(
                    "--workload: {} and {} cannot run side by side, since {why}; separate them by a comma",
                    other.name(),
                    one.name()
                )));
            }
        }
        all.insert(order, run);
    }
    Ok(all.into_values().collect())
}

/// Whether a set gets some elements twice by default. Models may rely on distinct elements, and Maelstrom repeats none.
fn takes_repeats(request: &Request, chosen: &Chosen) -> bool {
    chosen.built_in() == Some(WorkloadName::GSet)
        && !request.maelstrom.is_strict
        && chosen.model.is_none()
        && !chosen.mix.is_set("adds-per-element")
}

/// See [`Chosen::levels`].
fn levels_of(
    request: &Request,
    subject: &Subject,
    workload: WorkloadName,
) -> Result<Vec<&'static str>, Failure> {
    let mut levels: Vec<&str> = Vec::new();
    if workload.has_levels() {
        for level in request.maelstrom.consistency_models.iter() {
            if let Some(level) = QuorumLevel::named(level) {
                return Err(Failure::Usage(format!(
                    "--consistency-models: {}",
                    level.refusal(workload.name())
                )));
            }
            if !levels.iter().any(|other| implies(other, level)) {
                levels.retain(|other| !implies(level, other));
                levels.push(level);
            }
        }
    }
    if !levels.is_empty() {
        return Ok(levels);
    }
    let promised = subject.system_file().and_then(|(file, _)| file.promises.get(&workload));
    let level = request.guarantee.level.or(promised.map(|level| level.0));
    if let Some(level) = level.and_then(QuorumLevel::named) {
        if !workload.has_quorum_levels() {
            return Err(Failure::Usage(format!("--level or [promises]: {}", level.refusal(workload.name()))));
        }
        return Ok(vec![level.name]);
    }
    if let Some(level) = level.filter(|level| *level != STRONGEST && !workload.has_levels()) {
        let text = format!(
            "--level or [promises]: the level {level} is for transactions; {workload} does not have it, \
             so leave out one of them. Registers and sets have read-after-write and session-guarantees"
        );
        return Err(Failure::Usage(text));
    }
    let replaces_promise =
        workload.has_quorum_levels() && promised.is_some_and(|promised| Some(promised.0) != level);
    Ok(if workload.takes_level() || replaces_promise { Vec::from_iter(level) } else { Vec::new() })
}

/// Names a workload that a ready store does not list. The user's own adapter may answer more than its file lists, and so does a driver.
pub(crate) fn why_unserved(request: &Request, subject: &Subject, chosen: &Chosen) -> Option<String> {
    let (file, _) = subject.system_file()?;
    let names = file.tables().names();
    let workload = chosen.name();
    let is_served =
        chosen.built_in().map_or(names.contains(&workload) || Model::ready(workload).is_none(), |name| {
            file.has_driver() || file.serves(name)
        });
    if request.store.ready_store().is_none() || is_served || request.replay.is_some() {
        return None;
    }
    Some(format!(
        "--workload: {} has no workload `{workload}`; choose from {}",
        subject.name(),
        names.join(", ")
    ))
}
