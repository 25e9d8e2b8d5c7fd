//! Checks the use of crash images in a scenario, and finds the image from which it begins.

use super::scenario_file::ScenarioFile;
use super::store::StoreKind;
use crate::failure::Failure;
use crate::request::Request;
use cluster::testbed::Need;
use harness::scenario::{Branching, Break, Check, Step};
use std::path::Path;

pub(super) const NEEDS: &str = "crash images need real time, x86-64, the right to trace processes, a workload without a model, and a system \
    file whose servers run in network namespaces; with [compose] they need root, and all services must be among its `nodes`";

/// Whether the servers are processes of this machine that can get the same addresses in another run, and whether the workload can draw
/// its writes again. An image would lack the state of a compose service that is no node.
pub(super) fn are_images_possible(request: &Request, tested: &dyn StoreKind) -> bool {
    let properties = tested.properties();
    cfg!(target_arch = "x86_64")
        && properties
            .file
            .is_some_and(|file| file.are_all_services_nodes().unwrap_or(properties.runs_side_by_side))
        && [Need::Syscalls, Need::DataFiles].into_iter().all(|need| tested.lack(need).is_none())
        && !request.clock.virtual_time
        && request.guarantee.model.is_none()
        && request.guarantee.generator.is_none()
}

/// `check` has taken the steps of the file `name`, and gets the faults of its branches.
pub(super) fn branching_of(
    request: &Request,
    tested: &dyn StoreKind,
    name: &str,
    file: &ScenarioFile,
    check: &mut Check<'_>,
) -> Result<Branching, Failure> {
    let Branching { image, branches } = file.branching.clone();
    let takes_images = file.lines.iter().any(|line| matches!(line.step, Step::Images(_)));
    if image.is_none() && branches.is_empty() && !takes_images {
        return Ok(Branching::default());
    }
    let refusal = |why: &str| Failure::Usage(format!("{name}: {why}"));
    if !are_images_possible(request, tested) {
        return Err(refusal(NEEDS));
    }
    if branches.is_empty() == takes_images || image.is_some() && takes_images {
        return Err(refusal("a file has either `image`, or both `branches` and a step `images`"));
    }
    if takes_images
        && (file.has_load() || file.repeat > 1 || request.load.time_limit.is_some_and(|time| !time.is_zero()))
    {
        return Err(refusal(
            "a run that takes crash images has only its steps; leave out `rate`, `repeat`, --faults and --time-limit",
        ));
    }
    let kill = Step::from(Break::kill("all"));
    for step in branches.iter().flat_map(|branch| &branch.steps).chain([&kill]) {
        check.step(step).map_err(|why| refusal(&format!("`branches`: {why}")))?;
    }
    let image = image.map(|image| {
        let of_replay = request.replay.as_ref().map(|run| run.join(&image)).filter(|image| image.is_dir());
        of_replay.unwrap_or_else(|| Path::new(name).with_file_name("").join(image))
    });
    match image {
        Some(image) if !image.is_dir() => Err(refusal(&format!(
            "`image`: there is no folder {}; use --replay with the folder of the run that has it",
            image.display()
        ))),
        image => Ok(Branching { image: image.map(|image| image.canonicalize().unwrap_or(image)), branches }),
    }
}
