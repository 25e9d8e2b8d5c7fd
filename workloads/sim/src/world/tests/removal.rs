//! The leader of two voters is removed. The follower needs its vote or its log until the removal is committed.

use super::script::{FOLLOWER, LEADER, with_images};
use crate::time::SECOND;
use crate::world::World;
use crate::{Fault, FaultKind, Plan};
use server::proto::internal::MemberUpdate;
use server::proto::internal::command::Request;

/// Number of election timeouts after which every timer of a removed member has expired.
const OUTAGE: u64 = 12;

fn counts_leader(world: &World, at: usize) -> bool {
    world.raft(at).membership().contains(world.members[LEADER].id)
}

fn knows_of_removal(world: &World, at: usize) -> bool {
    world.members[at].state().is_some_and(|state| state.roster().removed.contains(&world.members[LEADER].id))
}

/// Cuts the follower off before it receives the entry that ends the joint membership.
fn interrupt_last_entry(plan: &Plan) -> World {
    let mut world = World::settled(plan);
    world.request_removal(LEADER);
    world.reach("the leader appends a membership without itself", |world| !counts_leader(world, LEADER));
    world.cut_off(&[FOLLOWER]);
    world.reach("the follower applies the removal", |world| knows_of_removal(world, FOLLOWER));
    assert!(world.raft(FOLLOWER).membership().is_joint());
    world
}

#[track_caller]
fn assert_removal_completes(mut world: World) {
    world.heal();
    world.reach("the follower leads alone", |world| world.leads(FOLLOWER) && !counts_leader(world, FOLLOWER));
    world.reach("the removed member stops", |world| world.non_members.contains(&LEADER));
}

#[test]
fn removed_leader_stays_until_its_removal_is_committed() {
    let plan = Plan::for_script(2);
    let mut world = interrupt_last_entry(&plan);
    world.reach("the leader steps down", |world| !world.leads(LEADER));
    world.pass(OUTAGE * plan.election_timeout_us());
    assert_removal_completes(world);
}

#[test]
fn joined_member_reaches_a_moved_one_during_its_removal() {
    let join = Fault { at_us: SECOND, for_us: 0, kind: FaultKind::Join { at: FOLLOWER, learner: false } };
    let mut world = World::settled(&Plan { faults: vec![join], ..Plan::for_script(1) });
    let peer_urls = vec!["http://elsewhere:2380".to_owned()];
    let update = MemberUpdate { member_id: world.members[LEADER].id.0, peer_urls };
    world.submit(Request::MemberUpdate(update.clone()));
    world.reach("the leader applies the move", |world| world.has_applied(LEADER, &update));
    world.restart_moved(&update);
    world.converge();
    // Either member may win the election after the restart.
    world.elect(LEADER);
    world.converge();
    world.request_removal(LEADER);
    assert_removal_completes(world);
}

#[test]
fn removed_voter_waits_for_the_other_of_two() {
    let plan = Plan::for_script(2);
    let mut world = World::settled(&plan);
    world.request_removal(LEADER);
    world.reach("the joint membership begins", |world| world.raft(LEADER).membership().is_joint());
    world.crash(FOLLOWER);
    world.reach("the leader steps down", |world| !world.leads(LEADER));
    assert!(knows_of_removal(&world, LEADER) && counts_leader(&world, LEADER));
    world.pass(OUTAGE * plan.election_timeout_us());
    assert_removal_completes(world);
}

#[test]
fn removed_voter_announces_the_address_that_an_image_lacks() {
    let mut world = interrupt_last_entry(&with_images(2));
    world.reach("the leader steps down", |world| !world.leads(LEADER));
    world.crash(FOLLOWER);
    world.start(FOLLOWER);
    assert!(knows_of_removal(&world, FOLLOWER) && counts_leader(&world, FOLLOWER));
    assert!(world.members[FOLLOWER].node().unwrap().peers().is_empty());
    assert_removal_completes(world);
}

#[test]
fn learner_accepts_a_voter_whose_removal_is_uncommitted() {
    const LEARNER: usize = 2;
    let join = Fault { at_us: SECOND, for_us: 0, kind: FaultKind::Join { at: LEARNER, learner: true } };
    let mut world = interrupt_last_entry(&Plan { faults: vec![join], ..Plan::for_script(2) });
    world.reach("the leader steps down", |world| !world.leads(LEADER));
    assert!(knows_of_removal(&world, LEARNER) && !counts_leader(&world, LEARNER));
    world.reset_connections(LEARNER);
    assert!(world.connect(LEADER, LEARNER), "the learner refuses the connection");
    assert_removal_completes(world);
}
