//! The cells whose episode is a promised fault itself: requests meet its beginning, its course and its end.

use super::backup::Rehearsal;
use super::operation::Operation;
use crate::acts::{OPEN_MS, Stage};
use crate::episodes::Episode;
use cluster::faults::{DiskTrouble, Family, Fault, PowerLoss, Shape, Target};
use harness::scenario::{Await, Break, Request, Step};
use std::fmt;
use std::time::Duration;

/// The longest wait for a failover, as in a run.
const PATIENCE: Duration = Duration::from_secs(70);
/// The same once the store has let that time pass without any.
const PATIENCE_WITHOUT_FAILOVER: Duration = Duration::from_secs(7);
/// Peers count as offline, and leases end, after about 10 to 20 s.
const TIMERS_MIN: Duration = Duration::from_secs(25);
/// Outlasts a lease and its grace period.
const MINUTE: Duration = Duration::from_secs(60);
/// A node that is cut off may try its peers for some time before it answers alone.
const ASKED_MS: u64 = 20_000;
/// Lets idle connections fall quiet before a fault, and lets TCP send again after one.
const QUIET_MS: u64 = 3000;
const FULL_DISK: Fault = Fault::Disk(DiskTrouble::Full);

pub(super) const VICTIM: &str = "victim";
pub(super) const SUCCESSOR: &str = "successor";
/// The roles of the nodes when a skew or a drift begins, and the name of that fault.
const OLD_LEADER: &str = "old";
const FOLLOWER: &str = "bystander";
const SKEWED: &str = "skewed";

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Edge {
    pub(super) fault: Fault,
    /// Without one, the fault chooses its nodes.
    node: Option<String>,
    course: Course,
    needs_virtual_time: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Course {
    /// Requests of all kinds are open at both edges.
    Asked,
    /// The victim gets only reads, which would otherwise wait behind a write that lacks its majority.
    Reads,
    /// The cluster is quiet, and one role gets the first request after the fault.
    First { is_conditional: bool, to: Asked },
    /// One link of the leader is cut meanwhile, and heals last.
    CutLink,
    /// The fault lasts longer than the store's timers.
    Outlast,
    /// A minute follows, without requests or under load.
    Minute { has_load: bool },
    /// The victim leads afterwards.
    Leads,
    /// The fault is a part of an operator's work.
    Operation(Operation),
    /// The store is restored from a backup.
    Backup(Rehearsal),
    /// While the clocks differ, a node that may hold a lease is cut off and then asked. It is the leader, if one is known.
    CutOff { skews_follower: bool },
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Asked {
    Victim,
    Successor,
    Bystander,
}

/// Cells share a round only if they agree in this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pace {
    Short,
    /// Long waits. A load would release the locks of an idle time.
    Quiet,
    Loaded,
    /// A node may stop while its disk is full.
    FullDisk,
    /// A torn backup shows only if many writes follow one another while it is taken.
    Backups,
    /// The round needs virtual time, although its search runs on real time.
    Virtual,
}

impl Edge {
    pub(super) fn all(stage: &Stage<'_>) -> Vec<Edge> {
        let space = stage.space;
        let mut all = Vec::new();
        let fits = |fault: &Fault| fault.nodes_min() <= stage.members.len() && has_edges(*fault);
        for fault in space.faults.iter().chain(space.virtual_faults.iter()).filter(fits) {
            let needs_virtual_time = space.virtual_faults.contains(fault);
            let mut nodes = vec![None];
            if is_on_one_node(fault) || fault.parts_clocks() {
                // Without a known leader, one of the members must be it.
                let members = if stage.has_leader() { &[][..] } else { &stage.members };
                let groups = if fault.parts_clocks() { &[][..] } else { &space.groups };
                nodes.extend(members.iter().chain(groups).cloned().map(Some));
            }
            for node in nodes {
                let mut edge = Edge { fault, node, course: Course::Asked, needs_virtual_time };
                all.push(edge.clone());
                for course in edge.further_courses(stage) {
                    edge.course = course;
                    all.push(edge.clone());
                }
            }
        }
        let of_operation = |operation: Operation| Edge {
            fault: operation.fault(),
            node: None,
            course: Course::Operation(operation),
            needs_virtual_time: false,
        };
        all.extend(Operation::all(stage).map(of_operation));
        if space.faults.contains(Fault::BACKUP) {
            let edge = |rehearsal| Edge {
                fault: Fault::BACKUP,
                node: None,
                course: Course::Backup(rehearsal),
                needs_virtual_time: false,
            };
            all.extend(Rehearsal::all(stage).into_iter().map(edge));
        }
        if space.may_fill_disk {
            all.push(Edge { fault: FULL_DISK, node: None, course: Course::Leads, needs_virtual_time: false });
        }
        all
    }

    fn further_courses(&self, stage: &Stage<'_>) -> Vec<Course> {
        if self.fault.parts_clocks() {
            let roles: &[bool] = match self.node {
                _ if cut_beside_skew(stage).is_none() => &[],
                Some(_) => &[false],
                None if stage.has_leader() => &[false, true],
                None => &[],
            };
            return roles.iter().map(|&skews_follower| Course::CutOff { skews_follower }).collect();
        }
        let mut courses = Vec::new();
        if self.causes_failover(stage) && self.fault.family() != Family::Kill {
            courses.push(Course::Reads);
            for to in [Asked::Bystander, Asked::Victim, Asked::Successor] {
                if to == Asked::Victim || stage.has_leader() {
                    courses.extend([true, false].map(|is_conditional| Course::First { is_conditional, to }));
                }
            }
        }
        let may_cut = stage.has_leader() && stage.has_witnesses() && stage.allows("partition-bridge");
        if may_cut && (self.is_on_leader() || self.fault.family() == Family::Custom) {
            courses.push(Course::CutLink);
        }
        // Programs have long rounds of random faults, which cost them little on virtual time.
        let is_aimed = self.is_on_leader() || self.node.is_some();
        if is_aimed && !stage.space.shows_messages {
            courses.push(Course::Outlast);
            courses.extend([false, true].map(|has_load| Course::Minute { has_load }));
        }
        courses
    }

    fn is_on_leader(&self) -> bool {
        matches!(
            self.fault,
            Fault::Kill(Target::Leader) | Fault::Pause(Target::Leader) | Fault::Partition(Shape::Leader)
        )
    }

    /// Whether the other members must take over.
    fn causes_failover(&self, stage: &Stage<'_>) -> bool {
        let is_on_member = self.node.as_ref().is_some_and(|node| stage.members.contains(node));
        let loses_node = if self.fault.parts_clocks() {
            matches!(self.course, Course::CutOff { .. })
        } else {
            self.is_on_leader() || is_on_member
        };
        stage.space.has_failover && stage.members.len() > 1 && loses_node
    }

    pub(super) fn is_basic(&self, stage: &Stage<'_>) -> bool {
        let is_aimed = self.is_on_leader() || self.node.is_some();
        let is_custom = self.fault.family() == Family::Custom;
        let is_outage = matches!(self.fault, Fault::Kill(Target::All) | Fault::Power(PowerLoss::All));
        match self.course {
            _ if stage.space.shows_messages => false,
            Course::Asked if self.fault.parts_clocks() => self.node.is_none(),
            Course::Asked => is_aimed || is_custom || is_outage || self.fault.family() == Family::Upgrade,
            Course::Reads
            | Course::Leads
            | Course::Operation(_)
            | Course::Backup(_)
            | Course::CutOff { .. } => true,
            Course::First { is_conditional, .. } => {
                is_conditional && self.fault.family() == Family::Partition
            }
            Course::CutLink => is_custom,
            Course::Outlast => self.fault.family() != Family::Pause,
            Course::Minute { .. } => self.fault.family() == Family::Kill || !stage.allows("kill-one"),
        }
    }

    pub(super) fn pace(&self) -> Pace {
        match self.course {
            _ if self.needs_virtual_time => Pace::Virtual,
            Course::Asked
            | Course::Reads
            | Course::First { .. }
            | Course::CutLink
            | Course::Operation(_)
            | Course::CutOff { .. } => Pace::Short,
            Course::Outlast | Course::Minute { has_load: false } => Pace::Quiet,
            Course::Minute { has_load: true } => Pace::Loaded,
            Course::Leads => Pace::FullDisk,
            Course::Backup(_) => Pace::Backups,
        }
    }

    /// The time of its own waits.
    pub(super) fn waits(&self, stage: &Stage<'_>) -> Duration {
        match self.course {
            Course::Outlast => timers(stage),
            Course::Minute { .. } => MINUTE,
            Course::First { .. } | Course::CutLink => Duration::from_millis(QUIET_MS),
            Course::Asked
            | Course::Reads
            | Course::Leads
            | Course::Operation(_)
            | Course::Backup(_)
            | Course::CutOff { .. } => Duration::ZERO,
        }
    }

    pub(super) fn is_operation(&self) -> bool {
        matches!(self.course, Course::Operation(_))
    }

    pub(super) fn outlasts_timers(&self) -> bool {
        self.course == Course::Outlast
    }

    pub(super) fn place(&self) -> [String; 2] {
        let column = if matches!(self.pace(), Pace::Short | Pace::Backups | Pace::Virtual) {
            "fault"
        } else {
            "long fault"
        };
        [format!("the edges of {}", self.fault.family()), column.to_owned()]
    }

    /// `key` is a new name for its key.
    pub(super) fn steps(&self, stage: &Stage<'_>, key: &str) -> Episode {
        let mut writer = Writer { edge: self, stage, key, steps: Episode::default() };
        match self.course {
            Course::Asked => writer.asked(),
            Course::Reads => writer.reads(),
            Course::First { is_conditional, to } => writer.first(is_conditional, to),
            Course::CutLink => writer.cut_link(),
            Course::Outlast => writer.outlast(),
            Course::Minute { .. } => writer.minute(),
            Course::Leads => writer.leads(),
            Course::Operation(operation) => writer.steps = operation.steps(stage, key),
            Course::Backup(rehearsal) => return rehearsal.steps(stage),
            Course::CutOff { skews_follower } => writer.cut_off(skews_follower),
        }
        writer.recover();
        writer.steps
    }
}

/// The other faults wait for a moment under load, which the cells of events and the mixed rounds give them.
fn has_edges(fault: Fault) -> bool {
    let needs_moment = matches!(
        fault,
        Fault::KillAt(_)
            | Fault::Syscall(_)
            | Fault::PowerLossAt(_)
            | Fault::Lag(_)
            | Fault::Power(PowerLoss::TornWrite)
    );
    !needs_moment && !fault.compacts() && fault != FULL_DISK && fault != Fault::BACKUP
}

fn is_on_one_node(fault: Fault) -> bool {
    matches!(fault, Fault::Kill(Target::One) | Fault::Pause(Target::One) | Fault::Partition(Shape::One))
}

/// The fault that cuts a node off while the clocks differ; `None` if the promise has none, or allows only one fault at a time.
fn cut_beside_skew(stage: &Stage<'_>) -> Option<Fault> {
    let of_leader = [Fault::Partition(Shape::Leader), Fault::Pause(Target::Leader)];
    let of_any = [Fault::Partition(Shape::One), Fault::Pause(Target::One)];
    let may_overlap = stage.space.has_clock_bounds || stage.space.overlap_max > 1;
    if !may_overlap || stage.members.len() < 2 {
        return None;
    }
    let cuts = if stage.has_leader() { of_leader } else { of_any };
    cuts.into_iter().find(|cut| stage.allows(&cut.to_string()))
}

fn timers(stage: &Stage<'_>) -> Duration {
    TIMERS_MIN.max(stage.space.gaps.iter().max().map_or(Duration::ZERO, |gap| *gap * 2))
}

pub(super) fn patience(stage: &Stage<'_>) -> Duration {
    if stage.space.shows_messages {
        stage.patience()
    } else if stage.has_failover {
        PATIENCE
    } else {
        PATIENCE_WITHOUT_FAILOVER
    }
}

/// The step that waits until another node has taken over. It is always the same, so that a search can tell the time of a failover.
pub(super) fn takeover(stage: &Stage<'_>) -> Step {
    if stage.has_leader() {
        Await::leader().named(SUCCESSOR).within(patience(stage)).into()
    } else {
        Request::write(["any", "!victim"]).until_ok(patience(stage)).into()
    }
}

struct Writer<'a> {
    edge: &'a Edge,
    stage: &'a Stage<'a>,
    key: &'a str,
    steps: Episode,
}

impl Writer<'_> {
    fn step(&mut self, step: impl Into<Step>) {
        self.steps.step(step);
    }

    fn open(&mut self, request: Request) {
        self.step(request.left_open().deadline_ms(OPEN_MS));
    }

    fn wait(&mut self, moments: u64) {
        self.step(Step::sleep_ms(self.stage.moment_ms() * moments));
    }

    fn recover(&mut self) {
        self.step(Step::heal("all"));
        self.step(Step::Recovery(self.stage.recovery()));
    }

    fn hit(&mut self) {
        let Edge { fault, node, .. } = self.edge;
        self.step(Break::fault(*fault, node.as_deref().map(Into::into), None).named(VICTIM));
    }

    /// Returns false if the fault causes none.
    fn fail_over(&mut self) -> bool {
        if !self.edge.causes_failover(self.stage) {
            return false;
        }
        self.step(takeover(self.stage));
        if self.stage.has_leader() {
            self.step(self.stage.write(self.key, SUCCESSOR).until_ok(patience(self.stage)));
        } else {
            self.step(self.stage.write(self.key, "!victim"));
        }
        true
    }

    fn asked(&mut self) {
        self.step(Request::new("any", "all").count(3).burst());
        self.open(Request::write("all").count(2));
        self.hit();
        self.open(Request::write("all").count(2));
        if self.fail_over() {
            self.step(Request::new("any", "!victim").count(4).burst());
            self.open(self.stage.read(self.key, VICTIM));
        } else {
            self.wait(3);
        }
        self.open(Request::new("any", "all").count(4));
        self.wait(4);
    }

    fn reads(&mut self) {
        self.step(self.stage.write(self.key, "all"));
        self.hit();
        self.fail_over();
        self.open(self.stage.read(self.key, VICTIM).count(4));
        self.wait(1);
        self.step(Step::heal(VICTIM));
        self.wait(2);
    }

    fn first(&mut self, is_conditional: bool, to: Asked) {
        self.step(Step::sleep_ms(QUIET_MS));
        self.hit();
        self.fail_over();
        self.step(Step::heal(VICTIM));
        let to = match to {
            Asked::Victim => &[VICTIM][..],
            Asked::Successor => &[SUCCESSOR],
            Asked::Bystander => &["any", "!victim", "!successor"],
        };
        self.step(if is_conditional {
            self.stage.conditional(self.key, to)
        } else {
            self.stage.read(self.key, to)
        });
        self.step(self.stage.conditional(self.key, "all").burst());
    }

    fn cut_link(&mut self) {
        self.step(Await::leader().named("a").other("b").within(self.stage.patience()));
        self.step(Break::cut("a", "b"));
        self.step(Break::fault(self.edge.fault, Some("a".into()), None).named(VICTIM));
        self.open(Request::write("all"));
        self.step(Step::sleep_ms(self.stage.election_ms()));
        self.step(Step::heal(VICTIM));
        self.step(Step::heal("all"));
        self.step(Step::sleep_ms(QUIET_MS));
    }

    fn outlast(&mut self) {
        self.step(Request::new("any", "all").count(6).burst());
        self.hit();
        // Some timers begin only with a request that finds the node missing.
        self.open(Request::new("any", "all").count(4));
        self.step(Step::sleep_ms(timers(self.stage).as_millis() as u64));
        if self.stage.members.len() > 1 {
            self.step(Request::write("!victim").count(4).burst());
        }
        self.step(Request::new("any", "all").count(24).burst().deadline_ms(ASKED_MS));
    }

    fn minute(&mut self) {
        // One after the other, so that each client keeps what it has acquired.
        self.step(Request::new("any", "all").count(6));
        self.hit();
        if self.edge.causes_failover(self.stage) {
            self.step(takeover(self.stage));
        } else {
            self.wait(1);
        }
        self.step(Step::heal(VICTIM));
        self.step(Step::sleep_ms(MINUTE.as_millis() as u64));
        self.step(Request::new("any", "all").count(12));
    }

    fn cut_off(&mut self, skews_follower: bool) {
        let stage = self.stage;
        let holder = self.edge.node.as_deref().unwrap_or(OLD_LEADER);
        if self.edge.node.is_none() {
            self.step(Await::leader().named(OLD_LEADER).other(FOLLOWER).within(stage.patience()));
        }
        let skewed = if skews_follower { FOLLOWER } else { holder };
        self.step(Break::fault(self.edge.fault, Some(skewed.into()), None).named(SKEWED));
        // The leases that these requests take or renew are timed by the wrong clocks.
        self.step(stage.write(self.key, holder));
        self.step(stage.read(self.key, "all"));
        if let Some(cut) = cut_beside_skew(stage) {
            self.step(Break::fault(cut, Some(holder.into()), None).named(VICTIM));
        }
        if !self.fail_over() {
            self.step(stage.write(self.key, ["any", "!victim"]));
        }
        self.open(stage.read(self.key, VICTIM).count(4));
        self.wait(1);
        // A paused server could not prove the end of its skew.
        self.step(Step::heal(VICTIM));
        self.wait(2);
    }

    fn leads(&mut self) {
        let stage = self.stage;
        let [first, last] =
            [stage.members.first(), stage.members.last()].map(|node| node.map_or("any", |node| node));
        let [leader, victim] = if stage.has_leader() { [VICTIM, "full"] } else { [first, last] };
        if stage.has_leader() {
            self.step(Await::leader().named(leader).other(victim).within(PATIENCE));
        }
        self.step(Break::fault(self.edge.fault, Some(victim.into()), None));
        self.step(Request::write(leader).count(2));
        self.wait(6);
        self.recover();
        if stage.has_leader() && stage.has_failover {
            // A write that only these two have leaves no other candidate.
            if stage.has_witnesses() && stage.members.len() == 3 {
                self.step(Break::isolate(["!victim", "!full"]));
                self.step(stage.write(self.key, leader).until_ok(stage.patience()));
                self.step(Break::isolate(leader));
            } else {
                self.step(Break::kill(leader));
            }
            self.step(takeover(stage));
        }
        self.step(Request::new("any", victim).count(8));
    }
}

impl fmt::Display for Edge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.fault)?;
        if let Some(node) = &self.node {
            write!(f, " on {node}")?;
        }
        match self.course {
            Course::Asked => f.write_str(" under requests"),
            Course::Reads => f.write_str(", with reads from its victim"),
            Course::First { is_conditional, to } => {
                let request = if is_conditional { "a conditional write" } else { "a read" };
                let node = match to {
                    Asked::Victim => "its victim",
                    Asked::Successor => "the new leader",
                    Asked::Bystander => "a follower",
                };
                write!(f, ", then {request} to {node}")
            }
            Course::CutLink => f.write_str(" beside a cut link"),
            Course::Outlast => f.write_str(" for longer than the timers"),
            Course::Minute { has_load: false } => f.write_str(", then an idle minute"),
            Course::Minute { has_load: true } => f.write_str(", then a minute of load"),
            Course::Leads => f.write_str(", then its victim leads"),
            Course::Operation(operation) => write!(f, ", with {operation}"),
            Course::Backup(rehearsal) => rehearsal.fmt(f),
            Course::CutOff { .. } if self.node.is_some() => f.write_str(", which is then cut off"),
            Course::CutOff { skews_follower: false } => f.write_str(" on the leader, which is then cut off"),
            Course::CutOff { skews_follower: true } => {
                f.write_str(" on a follower, while the leader is cut off")
            }
        }
    }
}
