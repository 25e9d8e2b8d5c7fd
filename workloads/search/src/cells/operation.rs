//! The cells whose episode is the work of an operator: the cluster runs two versions or has other members, and other faults meet it in that state.

use super::edge::{SUCCESSOR, VICTIM, patience, takeover};
use crate::acts::{OPEN_MS, Stage};
use crate::episodes::Episode;
use cluster::faults::{Change, Fault, Switch, Target};
use cluster::testbed::SPARES;
use harness::scenario::{Await, Break, Request, Step};
use std::fmt;
use std::ops::RangeInclusive;

const UPGRADE: Fault = Fault::Upgrade(Switch::One);
const ROLLBACK: Fault = Fault::Upgrade(Switch::Rollback);
const JOIN: Fault = Fault::Member(Change::Grow);
const LEAVE: Fault = Fault::Member(Change::Shrink);

const REMOVED: &str = "removed";
/// The time for which a client waits for a node that should have no majority, in moments.
const OUTSIDER_MOMENTS: u64 = 10;

/// A fault that begins while an operation runs.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Interruption {
    Crash,
    Cut,
}

impl Interruption {
    /// Those within the store's promise.
    pub(super) fn all(stage: &Stage<'_>) -> impl Iterator<Item = Interruption> + use<> {
        let crash = stage.allows("kill-one").then_some(Interruption::Crash);
        let may_cut = stage.members.len() >= 3 && stage.allows("partition-one");
        crash.into_iter().chain(may_cut.then_some(Interruption::Cut))
    }

    /// The time for which the operation runs before the fault.
    pub(super) fn head_start_ms(stage: &Stage<'_>) -> RangeInclusive<u64> {
        0..=stage.moment_ms()
    }

    /// Begins the fault, and waits. The operation meets a new leader in some tries, and the old one again in others.
    pub(super) fn steps(self, stage: &Stage<'_>, node: &str) -> [Step; 2] {
        let fault = match self {
            Interruption::Crash => Break::kill(node),
            Interruption::Cut => Break::isolate(node),
        };
        let longest_ms = if stage.members.len() >= 3 { stage.election_ms() } else { stage.moment_ms() };
        [fault.named(VICTIM).into(), Step::sleep_ms(stage.moment_ms()..=longest_ms)]
    }
}

impl fmt::Display for Interruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Interruption::Crash => "a crash",
            Interruption::Cut => "a partition",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Operation {
    /// The leadership moves to the new version, and back.
    MixedFailovers,
    /// A node crashes in its first start of the new version. Then a node of each version misses enough writes for a snapshot,
    /// and all restart.
    MixedCatchUp,
    /// The new version leads and writes, and then the old one must serve its data.
    Rollback,
    /// The cluster grows, loses a majority of its first members, and shrinks again, beginning with the leader.
    Growth,
    /// A node is removed while it is down, and comes back without knowing that.
    UnnoticedRemoval { is_leader: bool },
    /// The leader is lost while a node joins, and again while one leaves.
    InterruptedChanges(Interruption),
}

impl Operation {
    /// Those within the store's promise.
    pub(super) fn all(stage: &Stage<'_>) -> impl Iterator<Item = Operation> {
        let all = [
            Operation::MixedFailovers,
            Operation::MixedCatchUp,
            Operation::Rollback,
            Operation::Growth,
            Operation::UnnoticedRemoval { is_leader: true },
            Operation::UnnoticedRemoval { is_leader: false },
        ];
        let interrupted = Interruption::all(stage).map(Operation::InterruptedChanges);
        all.into_iter().chain(interrupted).filter(|operation| operation.fits(stage))
    }

    fn fits(self, stage: &Stage<'_>) -> bool {
        let is_replicated = stage.members.len() >= 3 && stage.has_failover;
        let is_allowed = |fault| stage.space.faults.contains(fault);
        is_allowed(self.fault())
            && match self {
                Operation::MixedFailovers => is_replicated && can_depose(stage),
                Operation::MixedCatchUp => is_replicated && stage.allows("kill-one"),
                Operation::Rollback => is_replicated && is_allowed(UPGRADE),
                Operation::Growth => is_replicated && is_allowed(LEAVE),
                Operation::UnnoticedRemoval { is_leader } => {
                    stage.has_witnesses() && stage.allows(if is_leader { "pause-one" } else { "kill-one" })
                }
                Operation::InterruptedChanges(_) => is_replicated && stage.space.overlap_max > 1,
            }
    }

    /// The fault to which it gives a turn.
    pub(super) fn fault(self) -> Fault {
        match self {
            Operation::MixedFailovers | Operation::MixedCatchUp => UPGRADE,
            Operation::Rollback => ROLLBACK,
            Operation::Growth => JOIN,
            Operation::UnnoticedRemoval { .. } | Operation::InterruptedChanges(_) => LEAVE,
        }
    }

    /// `key` is a new name for its key. The faults of the steps are still in force at their end.
    pub(super) fn steps(self, stage: &Stage<'_>, key: &str) -> Episode {
        let mut writer = Writer::begin(stage, key);
        match self {
            Operation::MixedFailovers => writer.mixed_failovers(),
            Operation::MixedCatchUp => writer.mixed_catch_up(),
            Operation::Rollback => writer.rollback(),
            Operation::Growth => writer.growth(),
            Operation::UnnoticedRemoval { is_leader } => writer.unnoticed_removal(is_leader),
            Operation::InterruptedChanges(by) => writer.interrupted_changes(by),
        }
        writer.steps
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Operation::MixedFailovers => "failovers between two versions",
            Operation::MixedCatchUp => "catch-ups and restarts between two versions",
            Operation::Rollback => "a rollback after the new version has led",
            Operation::Growth => "a split of the larger cluster, and the removal of the leader",
            Operation::UnnoticedRemoval { is_leader: true } => "a leader that is paused meanwhile",
            Operation::UnnoticedRemoval { is_leader: false } => "a follower that is down meanwhile",
            Operation::InterruptedChanges(by) => return write!(f, "{by} in the middle of each change"),
        })
    }
}

fn can_depose(stage: &Stage<'_>) -> bool {
    stage.allows("kill-one") || stage.allows("partition-one")
}

struct Writer<'a> {
    stage: &'a Stage<'a>,
    key: &'a str,
    /// The words for three members. The first one leads at the beginning, if the store tells its leader.
    cast: [&'a str; 3],
    steps: Episode,
}

impl<'a> Writer<'a> {
    fn begin(stage: &'a Stage<'a>, key: &'a str) -> Writer<'a> {
        let mut steps = Episode::default();
        let cast = if stage.has_leader() {
            steps.step(Await::leader().named("a").other("b").other("c").within(patience(stage)));
            ["a", "b", "c"]
        } else {
            [0, 1, 2].map(|at| stage.members[at].as_str())
        };
        steps.step(stage.write(key, "all"));
        Writer { stage, key, cast, steps }
    }

    fn step(&mut self, step: impl Into<Step>) {
        self.steps.step(step);
    }

    fn recover(&mut self) {
        self.step(Step::Recovery(self.stage.recovery()));
    }

    fn operate(&mut self, fault: Fault, node: &str) {
        self.step(Break::fault(fault, Some(node.into()), None));
        self.recover();
    }

    /// Leaves the fault on `victim` in force.
    fn interrupt(&mut self, operation: Fault, node: &str, by: Interruption, victim: &str) {
        let head_start_ms = Interruption::head_start_ms(self.stage);
        self.step(Break::fault(operation, Some(node.into()), None).detached_ms(head_start_ms));
        by.steps(self.stage, victim).into_iter().for_each(|step| self.step(step));
    }

    /// Writes enough for a snapshot through these nodes.
    fn write_much(&mut self, to: &str) {
        self.step(self.stage.write(&format!("{}-many", self.key), to).count(40..=60).burst());
        self.step(Request::new("any", to).count(6).burst());
    }

    fn read(&mut self) {
        self.step(self.stage.read(self.key, "all"));
        self.step(self.stage.read(&format!("{}-many", self.key), "all"));
    }

    /// Lets the other nodes take over from the victim of a fault, and write without it.
    fn fail_over(&mut self, fault: Break) {
        self.step(fault.named(VICTIM));
        self.step(takeover(self.stage));
        if self.stage.has_leader() {
            self.step(self.stage.write(self.key, SUCCESSOR).until_ok(patience(self.stage)));
        }
    }

    fn heal_victim(&mut self) {
        self.step(Step::heal(VICTIM));
        self.recover();
    }

    /// Takes a node away until the others serve. The node `behind` misses a write first, if the promise allows that, and so
    /// cannot be the successor.
    fn depose(&mut self, node: &str, behind: &str) {
        let stage = self.stage;
        if stage.has_witnesses() {
            self.step(Break::isolate(behind));
            self.step(Request::write(node).count(2).burst());
            self.fail_over(Break::isolate(node));
        } else if stage.allows("kill-one") {
            self.fail_over(Break::kill(node));
        } else {
            self.fail_over(Break::isolate(node));
        }
        self.step(self.stage.read(self.key, "!victim"));
        self.heal_victim();
    }

    fn mixed_failovers(&mut self) {
        let [a, b, c] = self.cast;
        self.operate(UPGRADE, b);
        self.depose(a, c);
        self.write_much("all");
        self.depose(b, c);
        self.operate(UPGRADE, c);
        self.depose(a, b);
        self.read();
    }

    fn mixed_catch_up(&mut self) {
        let [a, b, c] = self.cast;
        self.interrupt(UPGRADE, b, Interruption::Crash, b);
        self.heal_victim();
        self.catch_up(b);
        self.operate(UPGRADE, c);
        self.catch_up(a);
        if self.stage.allows("kill-all") {
            self.step(Break::fault(Fault::Kill(Target::All), None, None).named(VICTIM));
            self.heal_victim();
        }
        self.read();
    }

    fn catch_up(&mut self, node: &str) {
        self.fail_over(Break::kill(node));
        self.write_much("!victim");
        self.heal_victim();
        self.read();
    }

    /// Asks a node that must not answer from its own state.
    fn ask_outsider(&mut self, node: &str) {
        let deadline_ms = self.stage.moment_ms() * OUTSIDER_MOMENTS;
        self.step(self.stage.read(self.key, node).deadline_ms(deadline_ms));
        self.step(self.stage.write(self.key, node).deadline_ms(deadline_ms));
    }

    fn growth(&mut self) {
        let stage = self.stage;
        let [a, b, _] = self.cast;
        for number in (stage.members.len() + 1..).take(SPARES) {
            self.operate(JOIN, &format!("n{number}"));
        }
        self.step(stage.write(self.key, "all"));
        // Of three first members these are a majority, and of five a minority.
        let old_majority = if stage.allows("partition-minority") {
            Some(Break::isolate([a, b]))
        } else {
            stage.allows("kill-one").then(|| Break::kill(a))
        };
        if let Some(fault) = old_majority {
            self.step(fault.named(VICTIM));
            // New members may have no vote, so the others need not take over.
            self.step(if stage.has_leader() {
                Await::leader().within(stage.patience()).optional().into()
            } else {
                Step::sleep_ms(stage.election_ms())
            });
            self.step(stage.write(self.key, "!victim"));
            self.ask_outsider(a);
            self.step(stage.read(self.key, "!victim"));
            self.heal_victim();
        }
        let first = if stage.has_leader() { "leader" } else { a };
        self.step(Break::fault(LEAVE, Some(first.into()), None).named(REMOVED));
        self.recover();
        self.ask_outsider(REMOVED);
        self.step(Break::fault(LEAVE, Some(["any", "!removed"].into()), None));
        self.recover();
        self.step(stage.read(self.key, "all").burst().deadline_ms(stage.moment_ms() * OUTSIDER_MOMENTS));
    }

    /// A cut would keep the script `leave` from the peers, since it runs on the node's host.
    fn unnoticed_removal(&mut self, is_leader: bool) {
        let node = self.cast[usize::from(!is_leader)];
        self.fail_over(if is_leader { Break::pause(node) } else { Break::kill(node) });
        // Some stores cannot remove a node that does not answer. The removal then succeeds after the healing.
        self.step(Break::fault(LEAVE, Some(node.into()), None).detached_ms(self.stage.election_ms()));
        self.step(self.stage.write(self.key, "!victim").burst());
        // A leader that wakes finds this read before the news of its removal.
        self.step(self.stage.read(self.key, node).left_open().deadline_ms(OPEN_MS));
        self.step(Step::sleep_ms(self.stage.moment_ms()));
        self.heal_victim();
        self.step(Step::sleep_ms(self.stage.catch_up_ms()));
        self.ask_outsider(node);
        self.step(self.stage.read(self.key, "!victim"));
    }

    fn interrupted_changes(&mut self, by: Interruption) {
        let stage = self.stage;
        let [a, b, _] = self.cast;
        if stage.space.faults.contains(JOIN) {
            self.interrupted_change(JOIN, &format!("n{}", stage.members.len() + 1), by);
            if stage.has_leader() {
                self.step(Await::leader().named(a).other(b).within(patience(stage)));
            }
        }
        self.interrupted_change(LEAVE, b, by);
    }

    /// No step waits for a successor, since the other members may lack a majority until the change is complete.
    fn interrupted_change(&mut self, change: Fault, node: &str, by: Interruption) {
        let deadline_ms = self.stage.moment_ms() * OUTSIDER_MOMENTS;
        self.interrupt(change, node, by, self.cast[0]);
        self.step(self.stage.write(self.key, "all").burst().deadline_ms(deadline_ms));
        self.heal_victim();
        self.step(self.stage.read(self.key, "all").burst().deadline_ms(deadline_ms));
    }

    /// The first node never gets the new version, so every promise of a rollback covers it.
    fn rollback(&mut self) {
        let [a, b, c] = self.cast;
        self.operate(UPGRADE, b);
        self.operate(UPGRADE, c);
        if can_depose(self.stage) {
            self.depose(a, c);
        }
        self.write_much("all");
        self.operate(ROLLBACK, c);
        self.operate(ROLLBACK, b);
        self.read();
        // A follower's wrong state may show only when it leads.
        if can_depose(self.stage) {
            self.depose(a, c);
            self.read();
        }
    }
}
