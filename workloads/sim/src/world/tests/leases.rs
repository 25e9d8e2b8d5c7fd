//! A lease must expire without a further election, which would restart all timers.

use super::script::{FOLLOWER, LEADER, with_images};
use crate::Plan;
use crate::time::SECOND;
use crate::world::World;
use raft::rare::{Situation, reached_by};
use server::proto::etcdserverpb::{LeaseGrantRequest, PutRequest};
use server::proto::internal::command::Request;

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
