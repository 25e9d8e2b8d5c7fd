//! Writes the steps of a stop. Each stop begins and ends with a whole cluster, and keeps to the store's promise.

use super::stop::{IDLE, Stop, Victim, has_leader, has_takeover, timers};
use crate::episodes::Episode;
use crate::point::Point;
use cluster::faults::{DiskTrouble, Family, Fault};
use harness::scenario::{Await, Break, Request, Step};
use run::setup::rounds::Space;
use std::time::Duration;

/// The longest wait for a failover or a recovery, as in a run.
const PATIENCE: Duration = Duration::from_secs(70);
/// The same for a failover, once the store has let that time pass without any.
const PATIENCE_WITHOUT_FAILOVER: Duration = Duration::from_secs(7);
/// The time for a call to the disk, beside that of a start.
const CALL_WITHIN: Duration = Duration::from_secs(5);
/// The time in which clients ask the old leader beside the new one.
const BESIDE_MS: u64 = 2000;
/// Clients outwait an outage, so that a late effect has a late answer.
const OPEN_MS: u64 = 30_000;
/// A node that is cut off may try its peers for some time before it answers alone.
const ASKED_MS: u64 = 20_000;
/// Enough for a snapshot, if the store is set to take one soon.
const MISSED_WRITES: u64 = 70;

/// The first victim, or the leader. The other members have the following letters.
const FIRST: &str = "a";
/// The node that crashes, and then has to answer for the cluster.
const WITNESS: &str = "b";
const SUCCESSOR: &str = "successor";

pub(super) struct Writer<'a> {
    space: &'a Space,
    workload: &'a str,
    patience: Duration,
    key: String,
    episode: Episode,
}

impl<'a> Writer<'a> {
    pub(super) fn new(space: &'a Space, workload: &'a str, lacks_failover: bool) -> Writer<'a> {
        let patience = if lacks_failover { PATIENCE_WITHOUT_FAILOVER } else { PATIENCE };
        Writer { space, workload, patience, key: String::new(), episode: Episode::default() }
    }

    /// `number` tells the keys of the stops apart.
    pub(super) fn episode(&mut self, stop: &Stop, number: usize) -> Episode {
        self.key = format!("k{number}");
        match stop {
            Stop::Watch { is_catching_up } => self.watch(*is_catching_up),
            Stop::Failover(family, victim) => self.failover(*family, victim),
            Stop::Wake(victim) => self.wake(victim),
            Stop::Outlast(family, victim) => self.outlast(*family, victim),
            Stop::Idle(family, victim) => self.idle(*family, victim),
            Stop::Crash { point, is_catching_up: false } => self.crash_while_serving(point),
            Stop::Crash { point, is_catching_up: true } => self.crash_while_catching_up(point),
            Stop::FullDisk => self.full_disk(),
        }
        self.recover();
        std::mem::take(&mut self.episode)
    }

    /// The step that waits until another node has taken over from [`FIRST`]. It is always the same, so that a run notices if it is never
    /// met.
    pub(super) fn takeover(&self) -> Step {
        if has_leader(self.space) {
            Await::leader().named(SUCCESSOR).within(self.patience).into()
        } else {
            Request::write(["any", "!a"]).until_ok(self.patience).into()
        }
    }

    fn step(&mut self, step: impl Into<Step>) {
        self.episode.step(step);
    }

    fn recover(&mut self) {
        self.step(Step::heal("all"));
        self.step(Step::Recovery(PATIENCE.max(self.space.start_up * 2)));
    }

    /// A write that a later [`Writer::read_back`] asks for, as far as the workload has keys.
    fn write(&self, to: &str) -> Request {
        if self.workload == "lin-kv" { Request::write(to).key(&self.key) } else { Request::write(to) }
    }

    fn read_back(&self, to: &str) -> Request {
        if self.workload == "lin-kv" {
            Request::new("read", to).key(&self.key)
        } else {
            Request::new("any", to).count(4)
        }
    }

    fn hit(&mut self, family: Family, victim: &Victim) {
        let node = match victim {
            Victim::Leader => "leader",
            Victim::Node(name) => name,
        };
        let fault = match family {
            Family::Kill => Break::kill(node),
            Family::Pause => Break::pause(node),
            _ => Break::isolate(node),
        };
        self.step(fault.named(FIRST));
    }

    fn failover(&mut self, family: Family, victim: &Victim) {
        self.step(Request::new("any", "all").count(3).burst());
        self.step(Request::write("all").count(2).left_open().deadline_ms(OPEN_MS));
        self.hit(family, victim);
        let wakes_alone = family == Family::Pause && self.isolate_paused_node();
        let is_asked = family != Family::Kill;
        if is_asked {
            self.step(Request::write(FIRST).count(2).left_open().deadline_ms(OPEN_MS));
        }
        if has_takeover(self.space) {
            self.write_after_takeover();
            self.step(Request::new("any", "!a").count(4).burst());
        }
        if is_asked {
            self.step(self.read_back(FIRST).left_open().deadline_ms(OPEN_MS));
            self.step(Request::new("any", FIRST).count(4).left_open().deadline_ms(OPEN_MS));
            if wakes_alone {
                self.step(Step::resume(FIRST));
            }
            self.step(Step::sleep_ms(BESIDE_MS));
        }
    }

    /// A node that wakes would else hear of its successor before it reads the waiting requests. Returns false if the promise forbids that.
    fn isolate_paused_node(&mut self) -> bool {
        let is_allowed = self.may_isolate_beside_a_fault("partition-one");
        if is_allowed {
            self.step(Break::isolate(FIRST));
        }
        is_allowed
    }

    fn write_after_takeover(&mut self) {
        self.step(self.takeover());
        if has_leader(self.space) {
            self.step(self.write(SUCCESSOR).until_ok(self.patience));
        } else {
            self.step(self.write("!a"));
        }
    }

    fn wake(&mut self, victim: &Victim) {
        self.step(self.write("all"));
        self.hit(Family::Pause, victim);
        self.isolate_paused_node();
        self.write_after_takeover();
        self.step(self.read_back(FIRST).count(4).left_open().deadline_ms(OPEN_MS));
        self.step(Step::resume(FIRST));
        self.step(Step::sleep_ms(BESIDE_MS));
    }

    fn outlast(&mut self, family: Family, victim: &Victim) {
        self.step(Request::new("any", "all").count(6).burst());
        self.hit(family, victim);
        // Some timers begin only with a request that finds the node missing.
        self.step(Request::new("any", "all").count(4).left_open().deadline_ms(OPEN_MS));
        self.step(Step::sleep_ms(timers(self.space).as_millis() as u64));
        if self.space.members.len() > 1 {
            self.step(Request::write("!a").count(4).burst());
        }
        self.step(Request::new("any", "all").count(24).burst().deadline_ms(ASKED_MS));
    }

    fn idle(&mut self, family: Family, victim: &Victim) {
        // One after the other, so that each client keeps what it has acquired.
        self.step(Request::new("any", "all").count(6));
        self.hit(family, victim);
        if has_takeover(self.space) {
            self.step(self.takeover());
        }
        self.step(Step::heal("all"));
        self.step(Step::sleep_ms(IDLE.as_millis() as u64));
        self.step(Request::new("any", "all").count(12));
    }

    /// Returns the words for the members: first the leader if one is known, and then the witness.
    fn cast(&mut self) -> Vec<String> {
        let members = &self.space.members;
        if !has_leader(self.space) {
            // A single node is its own witness.
            return members.iter().cycle().take(members.len().max(2)).cloned().collect();
        }
        let roles: Vec<String> = ('a'..='z').take(members.len()).map(String::from).collect();
        debug_assert_eq!(roles[..2], [FIRST, WITNESS]);
        self.step(
            roles[1..]
                .iter()
                .fold(Await::leader().named(FIRST).within(PATIENCE), |event, role| event.other(role)),
        );
        roles
    }

    /// A kill loses nothing that was written, so a crash before a sync is a power loss if the store must survive that.
    fn crash(&self, node: &str, is_at_sync: bool) -> Break {
        if self.space.allows("disk-power-loss") && (is_at_sync || !self.space.allows("kill-one")) {
            Break::fault(Fault::Disk(DiskTrouble::PowerLoss), Some(node.into()), None)
        } else {
            Break::kill(node)
        }
    }

    fn fall_behind(&mut self, cast: &[String]) {
        self.step(self.crash(&cast[1], false));
        if has_takeover(self.space) {
            let writes = self.write(&cast[0]).key(&format!("{}-missed", self.key));
            let writes = if self.workload == "lin-kv" { writes } else { Request::write(&*cast[0]) };
            self.step(writes.count(MISSED_WRITES).burst());
        }
    }

    /// Watches for as long as a crash would wait for its call.
    fn watch(&mut self, is_catching_up: bool) {
        let mut time = CALL_WITHIN;
        if is_catching_up {
            let cast = self.cast();
            self.fall_behind(&cast);
            self.step(Step::start(&cast[1]));
            time += self.space.start_up;
        }
        self.step(Step::watch_ms(time.as_secs() * 1000));
    }

    /// A rename has published its file, while an unlink or a sync has not happened yet.
    fn await_call(&mut self, point: &Point, node: &str, within: Duration) {
        let within = Duration::from_secs(within.as_secs());
        self.step(point.event(point.is_call("rename")).at(node).within(within));
    }

    fn crash_while_serving(&mut self, point: &Point) {
        let cast = self.cast();
        let is_alone = self.leave_minority_behind(&cast);
        self.await_call(point, &cast[1], CALL_WITHIN);
        self.step(self.crash(&cast[1], point.is_call("sync")));
        if is_alone {
            self.cut_off_other_copies(&cast);
        }
        self.step(Step::start(&cast[1]));
        self.ask(&cast, is_alone);
    }

    fn crash_while_catching_up(&mut self, point: &Point) {
        let cast = self.cast();
        self.fall_behind(&cast);
        self.step(Step::start(&cast[1]));
        self.await_call(point, &cast[1], CALL_WITHIN + self.space.start_up);
        // A store that allows no overlap is owed its recovery only after the last of these crashes, as with `kill-loop`.
        self.step(self.crash(&cast[1], point.is_call("sync")).for_ms(10));
        // Otherwise the leader would lose its majority next, and an election would repair the witness.
        self.recover();
        let is_alone = self.leave_minority_behind(&cast);
        if is_alone {
            // The damage may show only in the next recovery.
            self.step(self.crash(&cast[1], false));
            self.cut_off_other_copies(&cast);
            self.step(Step::start(&cast[1]));
        }
        self.ask(&cast, is_alone);
    }

    fn full_disk(&mut self) {
        let cast = self.cast();
        self.step(Break::fault(Fault::Disk(DiskTrouble::Full), Some(cast[1][..].into()), None));
        self.step(Request::write(&*cast[0]).count(2));
        self.step(Step::sleep_ms(1000));
        self.recover();
        let is_alone = self.leave_minority_behind(&cast);
        if is_alone {
            self.cut_off_other_copies(&cast);
        } else if has_leader(self.space) && has_takeover(self.space) {
            self.step(Break::kill(FIRST));
            self.step(self.takeover());
        }
        self.ask(&cast, is_alone);
    }

    fn minority(&self) -> usize {
        (self.space.members.len() - 1) / 2
    }

    fn may_isolate_beside_a_fault(&self, partition: &str) -> bool {
        self.space.allows(partition) && self.space.overlap_max > 1 && has_takeover(self.space)
    }

    /// Has a bare majority with the witness acknowledge a write. Returns false if the promise does not allow what must follow: only
    /// the witness is to connect that majority with the next one, since the leader would repair it before any client looks.
    fn leave_minority_behind(&mut self, cast: &[String]) -> bool {
        let minority = self.minority();
        let partition = if minority > 1 { "partition-minority" } else { "partition-one" };
        if minority == 0 || !self.may_isolate_beside_a_fault(partition) {
            return false;
        }
        self.step(Break::isolate(cast[2..2 + minority].to_vec()));
        self.step(self.write(&cast[0]).until_ok(self.patience));
        true
    }

    fn cut_off_other_copies(&mut self, cast: &[String]) {
        let others = cast[2 + self.minority()..].iter().take(self.minority() - 1);
        self.step(Break::isolate(cast[..1].iter().chain(others).cloned().collect::<Vec<_>>()));
    }

    /// A write of the new majority keeps the old one from bringing back what the witness has lost.
    fn ask(&mut self, cast: &[String], is_alone: bool) {
        let mut node = &*cast[1];
        if is_alone {
            if has_leader(self.space) {
                self.step(self.takeover());
                node = SUCCESSOR;
            }
            self.step(Request::write(node).until_ok(self.patience));
        }
        self.step(self.read_back(node));
    }
}
