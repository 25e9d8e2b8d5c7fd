//! Tests the failover. It watches whether another node takes over during a fault, and names the faults that a plan still lacks.

use super::{Family, Fault, FaultSet, Shape, Target};
use crate::NodeIndex;
use crate::backoff::Backoff;
use crate::task::erased;
use crate::testbed::Testbed;
use evidence::faults::Takeover;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The least time for which clients ask the old leader beside the new one, and the least pause before an added fault.
pub(super) const BESIDE_MIN: Duration = Duration::from_secs(2);
const BESIDE_MAX: Duration = Duration::from_secs(10);
/// Time after the end of a fault in which an election that it has caused may still end.
const LATE_MAX: Duration = Duration::from_secs(10);
/// Asking the clients is free, but asking a node whether it leads may start a process.
const WRITES_POLL: Duration = Duration::from_millis(20);
const LEADER_POLL: Duration = Duration::from_millis(250);

/// For each family that should lead to a failover: its faults on the leader, on any one node, and on a minority. A kill comes
/// first, since a store that has any failover notices that one.
const KINDS: [[Fault; 3]; 3] = [
    [Fault::Kill(Target::Leader), Fault::Kill(Target::One), Fault::Kill(Target::Minority)],
    [Fault::Pause(Target::Leader), Fault::Pause(Target::One), Fault::Pause(Target::Minority)],
    [Fault::Partition(Shape::Leader), Fault::Partition(Shape::One), Fault::Partition(Shape::Minority)],
];

/// Whether a node has acknowledged a write that was sent after an instant; `None` if the clients cannot tell.
pub type Written = Arc<dyn Fn(NodeIndex, Instant) -> Option<bool> + Send + Sync>;

/// The families of faults that must each lead to a failover.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailoverTest {
    families: BTreeSet<Family>,
    /// Maximum duration of an added fault.
    limit: Duration,
}

impl FailoverTest {
    /// Adds faults of each family in which one of the `promised` faults may hit the leader. The default adds none.
    pub fn adding(promised: &FaultSet, limit: Duration) -> FailoverTest {
        let families = promised.iter().filter(|fault| may_depose(*fault)).map(Fault::family).collect();
        FailoverTest { families, limit }
    }

    /// The longest wait for a failover; `None` if no fault may be added.
    pub fn wait(&self) -> Option<Duration> {
        (!self.families.is_empty()).then_some(self.limit)
    }

    /// The same as `adding` for a store that has no failover to wait for.
    pub fn without_waiting(promised: &FaultSet) -> FailoverTest {
        FailoverTest::adding(promised, BESIDE_MIN)
    }
}

fn may_depose(fault: Fault) -> bool {
    KINDS.as_flattened().contains(&fault)
}

/// An active fault that may lead to a failover.
pub(super) struct Watched {
    family: Family,
    hit: Vec<NodeIndex>,
    leader: Option<NodeIndex>,
    since: Instant,
    takeover: Takeover,
}

impl Watched {
    /// `None` if the fault has spared the leader. `roles` is `None` for a store that does not tell its leader.
    pub(super) fn new(
        fault: Fault,
        hit: Vec<NodeIndex>,
        roles: Option<Option<NodeIndex>>,
    ) -> Option<Watched> {
        let is_hit = roles.is_none_or(|leader| leader.is_some_and(|leader| hit.contains(&leader)));
        (may_depose(fault) && is_hit).then(|| Watched {
            family: fault.family(),
            hit,
            leader: roles.flatten(),
            since: Instant::now(),
            takeover: Takeover { is_leader_known: roles.is_some(), ..Takeover::default() },
        })
    }

    /// The leader of a program is only a guess from its traffic, which two remaining nodes do not reveal.
    fn can_ask(&self, testbed: &Testbed) -> bool {
        self.leader.is_some() && testbed.hosts().traffic().is_none()
    }

    /// Waits until another node has taken over. Returns the time since the fault, and that node if the store tells it.
    async fn await_takeover(&self, testbed: &Testbed, written: &Written) -> (Duration, Option<NodeIndex>) {
        let others: Vec<_> =
            (0..testbed.members()).map(NodeIndex).filter(|node| !self.hit.contains(node)).collect();
        while others.iter().map(|node| written(*node, self.since)).max().flatten() == Some(false) {
            sleep(WRITES_POLL).await;
        }
        let mut after = self.since.elapsed();
        let mut successor = None;
        let backoff = Backoff::new(LEADER_POLL);
        // A client library may send the writes of the other nodes to the old leader.
        while self.can_ask(testbed) && successor.is_none() {
            after = self.since.elapsed();
            let leads = join_all(others.iter().map(|node| testbed.database().leads(*node))).await;
            successor = leads.iter().position(|leads| *leads).map(|at| others[at]);
            if successor.is_none() {
                backoff.pause().await;
            }
        }
        (after, successor)
    }

    /// Returns when another node has taken over, and has served beside the old leader for a while.
    pub(super) async fn outlast_failover(&mut self, testbed: &Testbed, written: &Written) {
        let (after, successor) = self.await_takeover(testbed, written).await;
        self.takeover.after = Some(after);
        let end = Instant::now() + beside(after);
        if let Some((old, new)) = self.leader.zip(successor)
            && self.family == Family::Partition
            && testbed.database().leads(old).await
        {
            self.takeover.rivals = Some([old, new].map(|node| testbed.node(node).name.clone()));
        }
        sleep_until(end).await;
    }
}

/// A store with a slow failover has long timers for its other steps too.
fn beside(failover: Duration) -> Duration {
    (failover / 2).clamp(BESIDE_MIN, BESIDE_MAX)
}

/// The failovers of one plan so far.
pub(super) struct Failovers {
    pub(super) written: Written,
    test: FailoverTest,
    seen: Arc<Mutex<Seen>>,
    /// Watches the latest fault that has ended without a takeover.
    late_watch: Mutex<JoinSet<()>>,
}

#[derive(Default)]
struct Seen {
    /// By the number of the fault.
    takeovers: BTreeMap<u64, Takeover>,
    /// The families, and the nodes, whose faults have lasted long enough.
    tested: BTreeSet<(Family, NodeIndex)>,
    /// Those of the families that have hit a known leader. The leader of a program may show only after some faults.
    on_leader: BTreeSet<Family>,
    has_waited_in_vain: bool,
}

impl Failovers {
    pub(super) fn new(test: FailoverTest, written: Written) -> Failovers {
        Failovers { written, test, seen: Arc::default(), late_watch: Mutex::default() }
    }

    /// Maximum duration of the next added fault. After one long wait in vain, it gets only the time that other failovers took.
    pub(super) fn limit(&self) -> Duration {
        let seen = self.seen.lock();
        let slowest = seen.takeovers.values().filter_map(|takeover| takeover.after).max().unwrap_or_default();
        if seen.has_waited_in_vain { self.test.limit.min(slowest + beside(slowest)) } else { self.test.limit }
    }

    /// Notes a fault that is about to be undone, and goes on watching if no node has taken over yet.
    pub(super) fn end(&self, number: u64, mut watched: Watched, testbed: &Arc<Testbed>) {
        watched.takeover.nodes = watched.hit.iter().map(|node| testbed.node(*node).name.clone()).collect();
        self.note(number, &watched);
        // Once the old leader is back, only the store can tell who has taken a write.
        if watched.takeover.after.is_none() && watched.can_ask(testbed) {
            let (testbed, written, seen) =
                (Arc::clone(testbed), Arc::clone(&self.written), Arc::clone(&self.seen));
            self.late_watch.lock().spawn(erased(async move {
                if let Ok((after, _)) = timeout(LATE_MAX, watched.await_takeover(&testbed, &written)).await {
                    seen.lock().takeovers.entry(number).or_default().late = Some(after);
                }
            }));
        }
    }

    /// A takeover from now on may be due to the fault that has just taken effect.
    pub(super) fn begin(&self) {
        self.late_watch.lock().abort_all();
    }

    /// Gives the election after the last fault a moment to end.
    pub(super) async fn await_late_takeover(&self) {
        let mut watch = std::mem::take(&mut *self.late_watch.lock());
        let _ = timeout(BESIDE_MIN, async { while watch.join_next().await.is_some() {} }).await;
    }

    fn note(&self, number: u64, Watched { family, hit, since, takeover, .. }: &Watched) {
        let lasted = since.elapsed();
        let is_at_limit = lasted >= self.limit();
        let mut seen = self.seen.lock();
        if is_at_limit || takeover.after.is_some_and(|after| lasted >= after + BESIDE_MIN) {
            seen.tested.extend(hit.iter().map(|node| (*family, *node)));
            seen.on_leader.extend(takeover.is_leader_known.then_some(*family));
        }
        seen.has_waited_in_vain |= is_at_limit && takeover.after.is_none();
        seen.takeovers.insert(number, takeover.clone());
    }

    /// The faults that the test still lacks, each with the node that it names: one on the leader for each family, or else one on each
    /// spared member.
    pub(super) fn lacking(&self, is_leader_known: bool, members: usize) -> Vec<(Fault, Option<NodeIndex>)> {
        let Seen { tested, on_leader: deposing, .. } = &*self.seen.lock();
        let mut lacking = Vec::new();
        for [on_leader, on_one, _] in KINDS {
            let family = on_leader.family();
            if members == 1 || !self.test.families.contains(&family) {
                continue;
            }
            if !is_leader_known {
                let spared = (0..members).map(NodeIndex).filter(|node| !tested.contains(&(family, *node)));
                lacking.extend(spared.map(|node| (on_one, Some(node))));
            } else if !deposing.contains(&family) {
                lacking.push((on_leader, None));
            }
        }
        lacking
    }

    /// A fault of each tested family for each of the nodes that no `past` fault of that family has hit.
    pub(super) fn never_hit(
        &self,
        nodes: impl Iterator<Item = NodeIndex>,
        past: &[(Fault, &[NodeIndex])],
    ) -> Vec<(Fault, Option<NodeIndex>)> {
        let is_lacking = |(fault, node): &(Fault, NodeIndex)| {
            self.test.families.contains(&fault.family())
                && !past.iter().any(|(other, hit)| other.family() == fault.family() && hit.contains(node))
        };
        let all = nodes.flat_map(|node| KINDS.map(|[_, on_one, _]| (on_one, node)));
        all.filter(is_lacking).map(|(fault, node)| (fault, Some(node))).collect()
    }

    pub(super) fn adds_faults(&self) -> bool {
        !self.test.families.is_empty()
    }

    pub(super) fn takeovers(&self) -> BTreeMap<u64, Takeover> {
        self.seen.lock().takeovers.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn failovers(promised: &str) -> Failovers {
        let promised = promised.split(',').map(|name| name.parse::<Fault>().unwrap()).collect();
        Failovers::new(FailoverTest::adding(&promised, 70 * SECOND), Arc::new(|_, _| None))
    }

    /// Notes a fault on n1, which leads if `is_leader_known`.
    async fn inject(
        failovers: &Failovers,
        name: &str,
        is_leader_known: bool,
        after_s: Option<u32>,
        lasts_s: u32,
    ) {
        let roles = is_leader_known.then_some(Some(NodeIndex(0)));
        let mut watched = Watched::new(name.parse().unwrap(), vec![NodeIndex(0)], roles).unwrap();
        watched.takeover.after = after_s.map(|seconds| seconds * SECOND);
        sleep(lasts_s * SECOND).await;
        failovers.note(failovers.takeovers().len() as u64, &watched);
    }

    fn lacking(failovers: &Failovers, is_leader_known: bool) -> Vec<String> {
        let name = |(fault, node): (Fault, Option<NodeIndex>)| {
            node.map_or(fault.to_string(), |node| format!("{fault} {node}"))
        };
        failovers.lacking(is_leader_known, 3).into_iter().map(name).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn each_family_must_outlast_a_failover() {
        let failovers = failovers("kill-minority,pause-one,partition-leader");
        inject(&failovers, "kill-minority", true, Some(1), 3).await;
        inject(&failovers, "pause-one", true, Some(2), 3).await;
        inject(&failovers, "partition-leader", true, None, 3).await;
        assert_eq!(lacking(&failovers, true), ["pause-leader", "partition-leader"]);
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_leader_each_node_has_its_turn() {
        let failovers = failovers("kill-minority,pause-follower,partition-bridge");
        inject(&failovers, "kill-minority", false, Some(0), 3).await;
        assert_eq!(lacking(&failovers, false), ["kill-one n2", "kill-one n3"]);
    }

    #[test]
    fn a_sole_member_lacks_no_failover_but_a_node_behind_it_may_lack_a_fault() {
        let [with_kills, with_pauses] = ["kill-one", "pause-one"].map(failovers);
        let past =
            [(Fault::Kill(Target::One), &[NodeIndex(1)][..]), (Fault::Pause(Target::One), &[NodeIndex(2)])];
        assert_eq!(with_kills.lacking(false, 1), []);
        let never_hit = |failovers: Failovers| failovers.never_hit((1..3).map(NodeIndex), &past);
        assert_eq!(never_hit(with_kills), [(Fault::Kill(Target::One), Some(NodeIndex(2)))]);
        assert_eq!(never_hit(with_pauses), [(Fault::Pause(Target::One), Some(NodeIndex(1)))]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_one_fault_waits_in_vain() {
        let failovers = failovers("kill-one,pause-one,partition-one");
        inject(&failovers, "kill-leader", true, Some(10), 15).await;
        assert_eq!(failovers.limit(), 70 * SECOND);
        inject(&failovers, "pause-leader", true, None, 70).await;
        assert_eq!(failovers.limit(), 15 * SECOND);
        assert_eq!(lacking(&failovers, true), ["partition-leader"]);
    }

    #[test]
    fn fault_on_a_follower_is_not_watched() {
        let on_n2 = |leader| Watched::new(Fault::Kill(Target::One), vec![NodeIndex(1)], Some(leader));
        assert!(on_n2(Some(NodeIndex(0))).is_none() && on_n2(None).is_none());
        assert!(on_n2(Some(NodeIndex(1))).is_some());
    }
}
