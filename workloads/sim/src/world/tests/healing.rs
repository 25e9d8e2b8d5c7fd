//! The checks of a healed cluster raise no false alarm if a removal takes effect while they run.

use super::script::{FOLLOWER, LEADER};
use crate::world::World;
use crate::{Plan, absence, run};
use checker::history::event::What;

#[test]
fn member_removed_during_final_reads_may_stop_serving() {
    // The final reads begin at the first member.
    const REMOVED: usize = 0;
    let plan = Plan::for_script(3);
    let mut world = World::settled(&plan);
    world.elect(FOLLOWER);
    world.converge();
    world.pass(plan.election_timeout_us());
    world.stalls(REMOVED).write = true;
    world.request_removal(REMOVED);
    world.history.clear();
    assert_eq!(run::recover(&plan, &mut world), Ok(()));
    assert!(world.history.iter().any(|event| matches!(event.what, What::Fail { .. } | What::Info { .. })));
    assert!(!world.participants().contains(&REMOVED));
}

#[test]
fn late_removal_may_need_the_absent_member() {
    const ABSENT: usize = 2;
    let plan = Plan::for_script(3);
    let mut world = World::settled(&plan);
    world.request_removal(FOLLOWER);
    assert!(world.can_spare(ABSENT));
    assert_eq!(absence::deposes(&plan, &mut world, ABSENT), Ok(false));
    assert!(world.raft(LEADER).membership().is_joint() && !world.is_led());
    world.converge();
}
