//! The steps of scripted tests.

use crate::member::Scheduled;
use crate::plan::Plan;
use crate::run::operations_of;
use crate::time::{Micros, SECOND};
use crate::world::World;
use raft::Raft;
use server::proto::internal::MemberRemove;
use server::proto::internal::command::Request;

/// The member that leads at the start of a script.
pub(super) const LEADER: usize = 0;
pub(super) const FOLLOWER: usize = 1;
const STEP_US: Micros = 30 * SECOND;

/// A plan in which members write an image after each entry, and keep no entries for slow followers.
pub(super) fn with_images(nodes: u64) -> Plan {
    Plan { snapshot_count: 1, entries_kept: 0, ..Plan::for_script(nodes) }
}

impl World {
    /// Runs the plan's safety phase. Returns a converged cluster without clients, led by [`LEADER`].
    pub(super) fn settled(plan: &Plan) -> World {
        let mut world = World::new(plan, operations_of(plan), 0);
        world.pass(plan.safety_us);
        world.heal();
        world.converge();
        world.elect(LEADER);
        world.converge();
        world
    }

    /// Runs up to the first event after which the condition holds.
    #[track_caller]
    pub(super) fn reach(&mut self, situation: &str, holds: impl Fn(&World) -> bool) {
        let until = self.now + STEP_US;
        while !holds(self) {
            let Some(next) = self.next_at().filter(|next| *next <= until) else {
                panic!("not reached: {situation}\n{}", self.status());
            };
            self.pass(next - self.now);
        }
    }

    #[track_caller]
    pub(super) fn pass(&mut self, time_us: Micros) {
        self.run_until(self.now + time_us);
        assert_eq!(self.violation, None, "{}", self.status());
    }

    #[track_caller]
    pub(super) fn converge(&mut self) {
        self.reach("the cluster converges", |world| {
            world.has_converged()
                && world.leader().is_some_and(|(at, _)| {
                    world.members[at].node().is_some_and(|node| node.applied() == node.raft().last_index())
                })
        });
    }

    #[track_caller]
    pub(super) fn elect(&mut self, at: usize) {
        self.transfer(at);
        self.reach("the transfer succeeds", |world| world.leads(at));
    }

    /// Proposes a request at the leader.
    pub(super) fn submit(&mut self, request: Request) {
        let leader = self.working_leader().expect("a leader");
        self.propose(leader, vec![request]);
    }

    pub(super) fn request_removal(&mut self, at: usize) {
        self.submit(Request::MemberRemove(MemberRemove { member_id: self.members[at].id.0 }));
    }

    /// Commits a request without the follower, which then needs an image. For a plan [`with_images`].
    pub(super) fn leave_follower_behind(&mut self, request: Request) {
        self.cut_off(&[FOLLOWER]);
        self.submit(request);
        self.reach("the leader drops an entry that the follower lacks", |world| {
            world.raft(LEADER).log().term_at(world.raft(FOLLOWER).last_index()).is_none()
        });
        // Appends that are in flight must not arrive.
        self.pass(self.plan.election_timeout_us());
        self.reconnect();
    }

    #[track_caller]
    pub(super) fn raft(&self, at: usize) -> &Raft {
        self.members[at].raft().expect("the member is up")
    }

    /// An idle part of a member stalls while its flag is set, because the world queues no step for it.
    pub(super) fn stalls(&mut self, at: usize) -> &mut Scheduled {
        &mut self.members[at].running.as_mut().expect("the member is up").scheduled
    }
}
