//! Links between nodes are blocked. Clients still reach every node.
//!
//! A `netns` cluster drops packets in its hub with iptables, on all links atomically. A `compose` cluster drops
//! incoming packets in each machine's own network namespace, on all machines in parallel. A `local` cluster holds bytes
//! back in its proxies. In all cases, connections stay open. A one-way partition drops only segments with payload. If
//! it also dropped acknowledgements, the other direction would stall after ten segments.
//!
//! Proof: on every blocked link, a probe between the two nodes is lost. For a one-way partition, a probe in the other direction
//! arrives. The rules stay in force until the end, and have then dropped traffic of the store itself. Undone when probes arrive
//! again.

use crate::faults::injection::{Active as Undo, FaultError, Injection, Scene, Undoing, names};
use crate::faults::repeat::Repeating;
use crate::faults::shape::{self, Cut};
use crate::faults::{Reach, Shape, rename};
use crate::task::erased;
use crate::testbed::Testbed;
use crate::{Block, ClusterError, Link, Probe};
use rand::RngExt;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Time limit for a probe to arrive on an open link.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

/// Time between the changes of a flapping link, in ms: long enough for one or two heartbeats, and sometimes for an
/// election.
const FLAP_MS: std::ops::RangeInclusive<u64> = 150..=1500;

/// Minimum time between two checks that the rules are still in force...
const GUARD_INTERVAL: Duration = Duration::from_secs(1);
/// ...and the same as a multiple of the time that a check takes.
const GUARD_TIMES: u32 = 100;

#[derive(Debug)]
struct Partitioned {
    number: u64,
    active: Active,
    /// Task that opens and blocks the links repeatedly, and returns the number of changes.
    flapping: Option<Repeating<u64>>,
    guard: Repeating<Result<(), ClusterError>>,
}

impl Undo for Partitioned {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let flaps = match &mut self.flapping {
                Some(flapping) => Some(flapping.end().await?),
                None => None,
            };
            let guarded = self.guard.end().await;
            let undone = undo(&scene.testbed, self.number, &self.active).await;
            guarded?.map_err(|error| FaultError::NotProved(error.to_string()))?;
            let mut proof = undone?;
            if let (Some(flaps), Value::Object(proof)) = (flaps, &mut proof) {
                proof.insert("turns".to_owned(), json!(flaps));
            }
            Ok(proof)
        })
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    shape: Shape,
) -> Result<Option<Injection>, FaultError> {
    let nodes = scene.testbed.nodes().len();
    let cut = match scene.named.as_slice() {
        [] => shape::draw(shape, nodes, scene.view.leader, &mut scene.rng),
        named => {
            let rest: Vec<_> = scene.testbed.indexes().filter(|node| !named.contains(node)).collect();
            shape::around(shape, named, &rest, &mut scene.rng)
        }
    };
    block(scene, cut, shape == Shape::Flapping).await
}

pub(in crate::faults) async fn block(
    scene: &Scene,
    Cut { links, groups }: Cut,
    flaps: bool,
) -> Result<Option<Injection>, FaultError> {
    let number = scene.number;
    let act_at = std::time::Instant::now();
    let (active, proof) = start(&scene.testbed, number, links.clone()).await?;
    let named: Vec<_> = links.keys().map(Link::to_string).collect();
    let groups: Vec<_> = groups.iter().map(|group| names(group)).collect();
    let flapping = (flaps && proof.is_ok()).then(|| flap(scene, links));
    let mut detail = json!({"groups": groups, "links": named});
    if !scene.named.is_empty() {
        detail["nodes"] = json!(names(&scene.named));
    }
    Ok(Some(Injection {
        active: Box::new(Partitioned { number, active, flapping, guard: guard(scene) }),
        detail,
        act_at,
        proof,
    }))
}

/// Checks the rules from time to time. A firewall's manager may replace them at any moment.
fn guard(scene: &Scene) -> Repeating<Result<(), ClusterError>> {
    let testbed = Arc::clone(&scene.testbed);
    Repeating::start(|mut until| async move {
        let mut interval = GUARD_INTERVAL;
        while until.wait(interval).await {
            let begun = Instant::now();
            testbed.dropped().await?;
            interval = GUARD_INTERVAL.max(begun.elapsed() * GUARD_TIMES);
        }
        Ok(())
    })
}

/// Opens and blocks the links repeatedly. Returns the number of changes.
fn flap(scene: &Scene, links: BTreeMap<Link, Block>) -> Repeating<u64> {
    let testbed = Arc::clone(&scene.testbed);
    let number = scene.number;
    let mut rng = scene.rng.clone();
    Repeating::start(|mut until| async move {
        let mut turns = 0;
        while until.wait(Duration::from_millis(rng.random_range(FLAP_MS))).await {
            let changed = match turns % 2 {
                0 => testbed.mend(number).await,
                _ => testbed.cut(number, links.clone()).await,
            };
            if let Err(error) = changed {
                tracing::warn!(%error, "a link does not flap");
                break;
            }
            turns += 1;
        }
        turns
    })
}

/// Data for undoing a partition.
#[derive(Debug)]
pub(crate) struct Active {
    links: BTreeMap<Link, Block>,
    dropped_before: BTreeMap<Link, u64>,
}

/// Blocks `links` on behalf of fault `number`, and proves it. Without proof, the links must still be reopened.
pub(crate) async fn start(
    testbed: &Arc<Testbed>,
    number: u64,
    links: BTreeMap<Link, Block>,
) -> Result<(Active, Result<Value, FaultError>), FaultError> {
    // Before the cut, since a store may send only once and then wait.
    let dropped_before = testbed.dropped().await?;
    testbed.cut(number, links.clone()).await?;
    let active = Active { links, dropped_before };
    let proof = prove(testbed, &active).await;
    Ok((active, proof))
}

async fn prove(testbed: &Arc<Testbed>, active: &Active) -> Result<Value, FaultError> {
    let mut probes = Map::new();
    for (link, probe) in probe_all(testbed, active.links.keys().copied()).await? {
        if probe == Probe::Arrived {
            return Err(FaultError::NotProved(format!("{link} should be blocked, but a probe arrived")));
        }
        probes.insert(link.to_string(), json!(probe));
    }
    let one_way = active.links.iter().filter(|(_, block)| **block == Block::Payload);
    let backwards = one_way.map(|(link, _)| Link::new(link.to, link.from)).collect();
    let open = await_open(testbed, backwards).await?.map_err(FaultError::NotProved)?;
    probes.extend(open);
    Ok(json!({"probes": probes}))
}

/// Reopens the links, except those that another fault also blocks, and proves it.
pub(crate) async fn undo(testbed: &Arc<Testbed>, number: u64, active: &Active) -> Result<Value, FaultError> {
    let dropped = testbed.dropped().await;
    testbed.mend(number).await?;
    let dropped = since(&dropped.map_err(|error| FaultError::NotProved(error.to_string()))?, active);
    let links = active.links.keys().copied().collect();
    let probes = await_open(testbed, links).await?.map_err(FaultError::NotUndone)?;
    let mut proof = json!({"probes": probes, "dropped": named(&dropped)});
    reach(testbed, &dropped).add_to(&mut proof);
    Ok(proof)
}

fn reach(testbed: &Testbed, dropped: &BTreeMap<Link, u64>) -> Reach {
    let used = dropped.values().filter(|count| **count > 0).count();
    if used > 0 {
        let total = dropped.len();
        return Reach::Touched(format!("the store's own traffic was stopped on {used} of {total} cut links"));
    }
    let remedy = match testbed.hosts().traffic() {
        Some(traffic) if traffic.types().is_empty() => {
            "the nodes had sent each other nothing so far; if they talk rarely, raise --fault-time, and if never, they need no partitions"
        }
        Some(_) => "if these nodes talk rarely, raise --fault-time",
        None => {
            "check that the nodes form one cluster and reach each other directly; if they talk rarely, raise --fault-time"
        }
    };
    let example = dropped.keys().next().map(Link::to_string).unwrap_or_default();
    Reach::Missed(format!("the store sent nothing over the cut links, such as {example}; {remedy}"))
}

impl Testbed {
    /// Checks that probes arrive on all links. Otherwise no fault on links can be proved.
    pub async fn check_links(self: &Arc<Self>) -> Result<(), ClusterError> {
        let all = self.indexes().flat_map(|from| self.indexes().map(move |to| Link::new(from, to)));
        let opened = await_open(self, all.filter(|link| link.from != link.to).collect()).await;
        opened.unwrap_or_else(|error| Err(error.to_string())).map(drop).map_err(|why| {
ClusterError::Spec(format!(
            "faults on links cannot be proved on these hosts: {}; let their firewalls pass TCP port 9 between the nodes, \
             or choose other --faults", rename::text(self.nodes(), &why)))
})
    }
}

/// Waits until a probe has arrived on each of `links` that no fault blocks. Returns the links with arrived probes, or
/// an error for the missing ones.
pub(crate) async fn await_open(
    testbed: &Arc<Testbed>,
    links: BTreeSet<Link>,
) -> Result<Result<Map<String, Value>, String>, FaultError> {
    let start = Instant::now();
    let (mut waiting, mut arrived) = (links, Map::new());
    loop {
        // Another fault may have blocked some of them since.
        let blocked = testbed.blocked().await;
        waiting.retain(|&link| !hindered(&blocked, link));
        let mut last = None;
        for (link, probe) in probe_all(testbed, waiting.iter().copied()).await? {
            match probe {
                Probe::Arrived => {
                    waiting.remove(&link);
                    arrived.insert(link.to_string(), json!(probe));
                }
                Probe::NotConnected | Probe::Lost if !testbed.hosts().has_link(link).await? => {
                    waiting.remove(&link);
                }
                Probe::NotConnected | Probe::Lost => last = Some((link, probe)),
            }
        }
        match last {
            None => return Ok(Ok(arrived)),
            Some((link, probe)) if start.elapsed() > OPEN_TIMEOUT => {
                return Ok(Err(format!("{link} should be open, but a probe says {probe:?}")));
            }
            // A probe may take longer on a busy machine.
            Some(_) => sleep(Duration::from_millis(20)).await,
        }
    }
}

/// Whether a probe on `link` cannot arrive, because its payload is blocked, or all packets in the other direction.
fn hindered(blocked: &BTreeMap<Link, Block>, link: Link) -> bool {
    blocked.contains_key(&link) || blocked.get(&Link::new(link.to, link.from)) == Some(&Block::Packets)
}

pub(crate) async fn probe_all(
    testbed: &Arc<Testbed>,
    links: impl Iterator<Item = Link>,
) -> Result<BTreeMap<Link, Probe>, FaultError> {
    let mut probes = JoinSet::new();
    for link in links {
        let testbed = Arc::clone(testbed);
        probes.spawn(erased(async move { (link, testbed.probe(link).await) }));
    }
    let mut all = BTreeMap::new();
    for (link, probe) in probes.join_all().await {
        all.insert(link, probe?);
    }
    Ok(all)
}

/// Number of packets dropped on the partition's links since its start.
fn since(dropped: &BTreeMap<Link, u64>, active: &Active) -> BTreeMap<Link, u64> {
    let of = |counts: &BTreeMap<Link, u64>, link| counts.get(link).copied().unwrap_or(0);
    let links = active.links.keys();
    links.map(|link| (*link, of(dropped, link).saturating_sub(of(&active.dropped_before, link)))).collect()
}

fn named(counts: &BTreeMap<Link, u64>) -> Map<String, Value> {
    counts.iter().map(|(link, &count)| (link.to_string(), json!(count))).collect()
}
