//! Links between nodes are blocked. Clients still reach every node.
//!
//! A `netns` cluster drops packets in its hub with iptables, on all links atomically. A `compose` cluster drops
//! incoming packets in each machine's own network namespace, on all machines in parallel. A `local` cluster holds bytes
//! back in its proxies. In all cases, connections stay open. A one-way partition drops only segments with payload. If
//! it also dropped acknowledgements, the other direction would stall after ten segments.
//!
//! Proof: on every blocked link, a probe between the two nodes' namespaces is lost, and the link's drop counter has
//! increased. For a one-way partition, a probe in the other direction arrives. Undone when probes arrive again. The
//! total number of dropped packets is then recorded in the history.

use super::{
    Family,
    injection::{Active as Undo, Definition, FaultError, Injection, Scene, Undoing, names},
    repeat::Repeating,
    shape::{self, Cut, Shape},
};
use crate::{
    Ability, Block, Link, Probe,
    testbed::{Need, Testbed},
};
use rand::RngExt;
use serde_json::{Map, Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

/// Time limit for a probe to arrive on an open link.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

/// Time between the changes of a flapping link, in ms: long enough for one or two heartbeats, and sometimes for an
/// election.
const FLAP_MS: std::ops::RangeInclusive<u64> = 150..=1500;

/// An active partition.
#[derive(Debug)]
struct Partitioned {
    number: u64,
    active: Active,
    /// Task that opens and blocks the links repeatedly, and returns the number of changes.
    flapping: Option<Repeating<u64>>,
}

impl Undo for Partitioned {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let flaps = match &mut self.flapping {
                Some(flapping) => Some(flapping.end().await?),
                None => None,
            };
            let mut proof = undo(&scene.testbed, self.number, &self.active).await?;
            if let (Some(flaps), Value::Object(proof)) = (flaps, &mut proof) {
                proof.insert("turns".to_owned(), json!(flaps));
            }
            Ok(proof)
        })
    }
}

/// Blocks the links of the given shape.
pub(super) struct Partition;

impl Definition for Partition {
    type Detail = Shape;
    const DETAILS: &[Shape] = Shape::ALL;
    const FAMILY: Family = Family::Partition;

    fn nodes_min(shape: Shape) -> usize {
        match shape {
            Shape::One | Shape::Leader | Shape::OneWay | Shape::OneWayPackets | Shape::Flapping => 2,
            Shape::Minority | Shape::Bridge => 3,
            Shape::Ring => 4,
        }
    }

    fn needs(shape: Shape) -> Vec<Need> {
        let payload = (shape == Shape::OneWay).then_some(Need::Hosts(Ability::Payload));
        [Need::Links]
            .into_iter()
            .chain(payload)
            .chain((shape == Shape::Leader).then_some(Need::Leader))
            .collect()
    }

    async fn inject(scene: &mut Scene, shape: Shape) -> Result<Option<Injection>, FaultError> {
        let nodes = scene.testbed.nodes().len();
        let Cut { links, groups } = match scene.named.as_slice() {
            [] => shape::draw(shape, nodes, scene.view.leader, &mut scene.rng),
            named => {
                let rest: Vec<_> = scene.testbed.indexes().filter(|node| !named.contains(node)).collect();
                shape::split(named, &rest)
            }
        };
        let number = scene.number;
        let act_at = std::time::Instant::now();
        let (active, proof) = start(&scene.testbed, number, links.clone()).await?;
        let named: Vec<_> = links.keys().map(Link::to_string).collect();
        let groups: Vec<_> = groups.iter().map(|group| names(group)).collect();
        let flapping = (shape == Shape::Flapping && proof.is_ok()).then(|| flap(scene, links));
        let mut detail = json!({"groups": groups, "links": named});
        if !scene.named.is_empty() {
            detail["nodes"] = json!(names(&scene.named));
        }
        Ok(Some(Injection {
            active: Box::new(Partitioned { number, active, flapping }),
            detail,
            act_at,
            proof,
        }))
    }
}

/// Opens and blocks the links repeatedly. Returns the number of changes.
fn flap(scene: &Scene, links: BTreeMap<Link, Block>) -> Repeating<u64> {
    let (testbed, number, mut rng) = (Arc::clone(&scene.testbed), scene.number, scene.rng.clone());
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
pub(super) struct Active {
    links: BTreeMap<Link, Block>,
    dropped_before: BTreeMap<Link, u64>,
}

/// Blocks `links` on behalf of fault `number`, and proves it. Without proof, the links must still be reopened.
pub(super) async fn start(
    testbed: &Arc<Testbed>,
    number: u64,
    links: BTreeMap<Link, Block>,
) -> Result<(Active, Result<Value, FaultError>), FaultError> {
    // Together, so that the cut does not wait for a round trip to the hosts. The probes raise the counters later.
    let (cut, dropped) = tokio::join!(testbed.cut(number, links.clone()), testbed.dropped());
    cut?;
    let mut active = Active { links, dropped_before: BTreeMap::new() };
    let proof = async {
        active.dropped_before = dropped?;
        prove(testbed, &active).await
    };
    let proof = proof.await;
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
    let dropped = since(&testbed.dropped().await?, active);
    if dropped.values().all(|&count| count == 0) {
        return Err(FaultError::NotProved("the counters of the blocked links do not move".to_owned()));
    }
    Ok(json!({"probes": probes, "dropped": named(&dropped)}))
}

/// Reopens the links, except those that another fault also blocks, and proves it.
pub(super) async fn undo(testbed: &Arc<Testbed>, number: u64, active: &Active) -> Result<Value, FaultError> {
    testbed.mend(number).await?;
    let dropped = since(&testbed.dropped().await?, active);
    let links = active.links.keys().copied().collect();
    let probes = await_open(testbed, links).await?.map_err(FaultError::NotUndone)?;
    Ok(json!({"probes": probes, "dropped": named(&dropped)}))
}

/// Waits until a probe has arrived on each of `links` that no fault blocks. Returns the links with arrived probes, or
/// an error for the missing ones.
pub(super) async fn await_open(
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

pub(super) async fn probe_all(
    testbed: &Arc<Testbed>,
    links: impl Iterator<Item = Link>,
) -> Result<BTreeMap<Link, Probe>, FaultError> {
    let mut probes = JoinSet::new();
    for link in links {
        let testbed = Arc::clone(testbed);
        probes.spawn(async move { (link, testbed.probe(link).await) });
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
