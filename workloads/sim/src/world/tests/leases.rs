//! A lease must expire without a further election, and further elections must not prolong it.

use super::script::{FOLLOWER, LEADER, with_images};
use crate::Plan;
use crate::member::Effects;
use crate::time::SECOND;
use crate::world::World;
use parking_lot::Mutex;
use raft::rare::{Situation, reached_by};
use server::backend::Backend as _;
use server::proto::etcdserverpb::{LeaseGrantRequest, PutRequest};
use server::proto::internal::command::Request;
use std::sync::Arc;

const LEASE: LeaseGrantRequest = LeaseGrantRequest { id: 7, ttl: 3 };

fn has_lease(world: &World, at: usize) -> bool {
    world.members[at].state().expect("the member is up").leases().contains(LEASE.id)
}

#[track_caller]
fn assert_lease_expires(world: &mut World, leader: usize) {
    let term = world.raft(leader).term();
    assert!(has_lease(world, leader));
    world.reach("the lease expires", |world| !has_lease(world, leader));
    assert_eq!(world.leader(), Some((leader, term)));
}

#[test]
fn leader_times_the_leases_of_an_image_that_it_loads_late() {
    let mut world = World::settled(&with_images(3));
    world.leave_follower_behind(Request::LeaseGrant(LEASE));
    world.stalls(FOLLOWER).apply = true;
    world.reach("the follower accepts an image", |world| {
        world.raft(FOLLOWER).snapshot().index == world.raft(LEADER).last_index()
    });
    world.elect(FOLLOWER);
    // The first scan for expired leases starts the timers.
    world.pass(SECOND);
    assert!(!has_lease(&world, FOLLOWER));
    world.stalls(FOLLOWER).apply = false;
    world.reach("the new leader loads the image", |world| has_lease(world, FOLLOWER));
    assert_lease_expires(&mut world, FOLLOWER);
}

#[test]
fn revocation_that_is_refused_after_the_request_timeout_is_repeated() {
    const UNCOMMITTED_BYTES: usize = 200;
    let mut plan = Plan::for_script(1);
    plan.core.max_uncommitted_bytes = UNCOMMITTED_BYTES;
    let mut world = World::settled(&plan);
    world.submit(Request::LeaseGrant(LEASE));
    world.reach("the lease is granted", |world| has_lease(world, LEADER));
    world.pass(SECOND);
    // The revocation queues behind a stuck flush, and behind a put that leaves no room for it.
    world.stalls(LEADER).write = true;
    world.propose_blanks(LEADER, 1);
    let value = vec![0; UNCOMMITTED_BYTES].into();
    world.submit(Request::Put(PutRequest { key: "k".into(), value, ..PutRequest::default() }));
    world.pass(LEASE.ttl.unsigned_abs() * SECOND + plan.shell().request_us);
    world.stalls(LEADER).write = false;
    let ((), reached) = reached_by(|| assert_lease_expires(&mut world, LEADER));
    assert!(reached.contains(&Situation::ExpiryRefused), "{reached:?}");
}

/// A cluster with a lease of a minute, of which a third has passed.
fn with_aged_lease(plan: &Plan) -> World {
    let mut world = World::settled(plan);
    world.submit(Request::LeaseGrant(LeaseGrantRequest { ttl: 60, ..LEASE }));
    world.pass(20 * SECOND);
    world
}

/// Asks a member for the remaining time of the lease, in whole seconds.
fn remaining_s(world: &mut World, at: usize, renew: bool) -> u64 {
    let member = world.members[at].node().expect("the member is up");
    let answer = Arc::new(Mutex::new(None));
    let node = member.node();
    let slot = Arc::clone(&answer);
    member.spawn(async move {
        let times = node.lease_times(vec![LEASE.id], renew).await;
        *slot.lock() = Some(times);
    });
    world.step(at, Effects::default());
    world.reach("the member answers", |_| answer.lock().is_some());
    let times = answer.lock().take().expect("an answer").expect("the cluster has a leader");
    times[0].expect("the lease exists").remaining.as_secs()
}

#[test]
fn lease_ends_although_leaders_change() {
    let mut world = World::settled(&Plan::for_script(3));
    let granted_us = world.now;
    world.submit(Request::LeaseGrant(LeaseGrantRequest { ttl: 10, ..LEASE }));
    world.converge();
    world.reach("the lease is granted", |world| has_lease(world, LEADER));
    let mut leader = LEADER;
    while has_lease(&world, leader) {
        assert!(world.now - granted_us < 20 * SECOND, "the lease grows with each leader");
        leader = (leader + 1) % 3;
        world.elect(leader);
        world.pass(3 * SECOND / 2);
    }
    assert!(world.now - granted_us >= 10 * SECOND);
}

#[test]
fn renewal_withdraws_the_checkpoint() {
    let mut world = with_aged_lease(&Plan::for_script(3));
    world.elect(FOLLOWER);
    assert!((39..=45).contains(&remaining_s(&mut world, LEADER, false)));
    assert_eq!(remaining_s(&mut world, LEADER, true), 60);
    world.elect(LEADER);
    assert!(remaining_s(&mut world, LEADER, false) >= 59);
}

#[test]
fn checkpoint_survives_a_restart_from_an_image() {
    let mut world = with_aged_lease(&with_images(1));
    world.crash(LEADER);
    world.start(LEADER);
    world.converge();
    assert!((39..=45).contains(&remaining_s(&mut world, LEADER, false)));
}
