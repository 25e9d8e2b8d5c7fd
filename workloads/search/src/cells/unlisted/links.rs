//! Links that lose only one type of message, or only one direction, during a part of a situation.

use crate::acts::Stage;
use crate::episodes::Episode;
use cluster::testbed::gate::Handling;
use evidence::faults::{Family, Fault, Shape};
use harness::scenario::{Break, Step};
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand_chacha::ChaCha8Rng;

const LABEL: &str = "lossy";

/// `None` if the promise does not allow such a link beside the faults of the situation.
pub(super) fn with_lossy_link(
    situation: &Episode,
    stage: &Stage<'_>,
    rng: &mut ChaCha8Rng,
) -> Option<Episode> {
    let mut steps = situation.steps().to_vec();
    let link =
        if stage.space.shows_messages { of_program(stage, rng) } else { of_server(&steps, stage, rng) }?;
    // The cluster must be whole where a step waits for that.
    let needs_whole = |step: &Step| matches!(step, Step::Recovery(_)) || *step == Step::heal("all");
    let begin = (0..steps.len()).filter(|at| !needs_whole(&steps[*at])).choose(rng)?;
    let latest = begin + steps[begin..].iter().position(needs_whole)?;
    steps.insert(rng.random_range(begin + 1..=latest), Step::heal(LABEL));
    steps.insert(begin, link.named(LABEL).optional().into());
    Some(Episode::of_all(steps))
}

/// As in any situation, the faults of single messages do not count towards the overlap.
fn of_program(stage: &Stage<'_>, rng: &mut ChaCha8Rng) -> Option<Break> {
    if !stage.allows(Handling::Drop.fault()) || stage.space.overlap_max < 2 {
        return None;
    }
    let [node, peer] = stage.members.sample_array(rng)?;
    let (from, to) = *[(&*node, &*peer), (&*node, "all"), ("all", &*node)].choose(rng)?;
    let name = stage.message_types.iter().map(|name| Some(name.as_str())).chain([None]).choose(rng)?;
    Some(Break::intercept(Handling::Drop, name, from, to))
}

/// A link of servers has one state, so the situation must leave the links alone.
fn of_server(steps: &[Step], stage: &Stage<'_>, rng: &mut ChaCha8Rng) -> Option<Break> {
    let mut faults = steps.iter().filter(|step| matches!(step, Step::Break(_))).map(Step::named_fault);
    let spares_links =
        |fault: Fault| matches!(fault.family(), Family::Kill | Family::Stop | Family::Pause | Family::Disk);
    if faults.clone().count() >= stage.space.overlap_max
        || !faults.all(|fault| fault.is_some_and(spares_links))
    {
        return None;
    }
    let ways = [(Handling::Hold, Shape::OneWay), (Handling::Drop, Shape::OneWayPackets)];
    let (handling, _) =
        ways.into_iter().filter(|(_, shape)| stage.allows(Fault::Partition(*shape))).choose(rng)?;
    let [from, to] = stage.members.sample_array(rng)?;
    Some(Break::intercept(handling, None, &*from, &*to))
}
