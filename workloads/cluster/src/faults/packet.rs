//! Packets between nodes are delayed, lost, reordered or duplicated, or slowed down by limited bandwidth.
//!
//! This affects all links of one node, or all links of the cluster, in both directions. TCP hides most of it from the
//! servers, except the time it takes: heartbeats arrive in bursts, elections start without need, and responses arrive
//! after their timeout. The strength is drawn from the seed: delays of 50-250 ms, varying by half; 5-30 % loss; every
//! second to fourth packet overtaking others by 20-60 ms; 10-50 % duplicates; 128-1024 kbit/s.
//!
//! Proof: of the packets sent since the start, some were delayed, lost, reordered or duplicated, according to the
//! fault. Undone when the counters stop, and probes arrive. `netns` supports it if the kernel provides packet queues
//! (NFQUEUE). It does not need netem.

use super::{
    Family,
    injection::{Active, Definition, FaultError, Injection, Scene, Undoing, names},
    kinds::words,
    partition,
};
use crate::{
    Ability, Disturbance, Disturbed, Hindrance, Link, NodeIndex,
    testbed::{Need, Testbed},
};
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// Time limit until a packet is affected.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Disturbed links, with their counters before the fault.
#[derive(Debug)]
pub(super) struct Shaken {
    links: BTreeSet<Link>,
    before: Disturbed,
}

impl Shaken {
    pub(super) fn new(testbed: &Testbed, links: BTreeSet<Link>) -> Shaken {
        Shaken { before: count(testbed, &links), links }
    }

    /// Waits until a packet has had this effect.
    pub(super) async fn prove(&self, testbed: &Arc<Testbed>, effect: Effect) -> Result<Value, FaultError> {
        let start = Instant::now();
        loop {
            // Probes provide some traffic that can be affected.
            partition::probe_all(testbed, self.links.iter().copied()).await?;
            let seen = difference(count(testbed, &self.links), self.before);
            let hit = match effect {
                Effect::Delay | Effect::Slow => seen.delayed,
                Effect::Loss => seen.lost,
                Effect::Reorder => seen.reordered,
                Effect::Duplicate => seen.duplicated,
            };
            if hit > 0 {
                return Ok(json!({"packets": seen}));
            }
            if start.elapsed() > EFFECT_TIMEOUT {
                return Err(FaultError::NotProved(format!("of {} packets none was hit", seen.packets)));
            }
            sleep(Duration::from_millis(50)).await;
        }
    }
}

impl Active for Shaken {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let testbed = &scene.testbed;
            testbed.mend(scene.number).await?;
            let still_disturbed = count(testbed, &self.links);
            let probes = partition::await_open(testbed, self.links.clone()).await?;
            let after = count(testbed, &self.links);
            if after.packets != still_disturbed.packets && !(scene.others_active)() {
                return Err(FaultError::NotUndone("packets are still disturbed".to_owned()));
            }
            let probes = probes.map_err(FaultError::NotUndone)?;
            Ok(json!({"packets": difference(after, self.before), "probes": probes.len()}))
        })
    }
}

words! {
    /// The effect on packets.
    Effect {
        /// Packets are delayed by a varying time.
        Delay = "delay",
        /// Some packets are lost.
        Loss = "loss",
        /// Some packets overtake others.
        Reorder = "reorder",
        /// Some packets arrive twice.
        Duplicate = "duplicate",
        /// The bandwidth of a link is limited.
        Slow = "slow",
    }
}

/// Disturbs the links.
pub(super) struct Packet;

impl Definition for Packet {
    type Detail = Effect;
    const DETAILS: &[Effect] = Effect::ALL;
    const FAMILY: Family = Family::Packet;

    fn nodes_min(_: Effect) -> usize {
        2
    }

    fn needs(_: Effect) -> Vec<Need> {
        vec![Need::Links, Need::Hosts(Ability::Packets)]
    }

    async fn inject(scene: &mut Scene, effect: Effect) -> Result<Option<Injection>, FaultError> {
        let all: Vec<NodeIndex> = scene.testbed.indexes().collect();
        let whole = scene.rng.random();
        let nodes = match whole {
            true => all.clone(),
            false => {
                // The node need not be reserved, because its process is not affected.
                let leader = scene.view.leader.filter(|_| scene.rng.random());
                vec![leader.or_else(|| all.choose(&mut scene.rng).copied()).unwrap_or(NodeIndex(0))]
            }
        };
        let pairs = all.iter().flat_map(|&a| all.iter().map(move |&b| Link::new(a, b)));
        let links: BTreeSet<Link> = pairs
            .filter(|link| link.from != link.to && (nodes.contains(&link.from) || nodes.contains(&link.to)))
            .collect();
        let disturbance = draw(effect, &mut scene.rng);
        let shaken = Shaken::new(&scene.testbed, links);
        let act_at = Instant::now();
        let disturbed = shaken.links.iter().map(|&link| (link, disturbance)).collect();
        scene.testbed.hinder(scene.number, Hindrance { disturbed, ..Hindrance::default() }).await?;
        let proof = shaken.prove(&scene.testbed, effect).await;
        let detail = json!({"nodes": names(&nodes), "disturbance": disturbance});
        Ok(Some(Injection { active: Box::new(shaken), detail, act_at, proof }))
    }
}

fn draw(effect: Effect, rng: &mut ChaCha8Rng) -> Disturbance {
    let none = Disturbance::default();
    match effect {
        Effect::Delay => {
            let delay_ms = rng.random_range(50..=250);
            Disturbance { delay_ms, jitter_ms: delay_ms / 2, ..none }
        }
        Effect::Loss => Disturbance { loss_percent: rng.random_range(5..=30), ..none },
        Effect::Reorder => Disturbance {
            delay_ms: rng.random_range(20..=60),
            reorder_percent: rng.random_range(25..=50),
            ..none
        },
        Effect::Duplicate => Disturbance { duplicate_percent: rng.random_range(10..=50), ..none },
        Effect::Slow => Disturbance { rate_kbit: rng.random_range(128..=1024), ..none },
    }
}

/// Counters of the packets on these links so far.
fn count(testbed: &Testbed, links: &BTreeSet<Link>) -> Disturbed {
    let mut all = Disturbed::default();
    for (_, count) in testbed.disturbed().iter().filter(|(link, _)| links.contains(link)) {
        all.packets += count.packets;
        all.delayed += count.delayed;
        all.lost += count.lost;
        all.reordered += count.reordered;
        all.duplicated += count.duplicated;
    }
    all
}

fn difference(after: Disturbed, before: Disturbed) -> Disturbed {
    Disturbed {
        packets: after.packets - before.packets,
        delayed: after.delayed - before.delayed,
        lost: after.lost - before.lost,
        reordered: after.reordered - before.reordered,
        duplicated: after.duplicated - before.duplicated,
    }
}
