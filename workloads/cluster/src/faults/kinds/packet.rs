//! Packets between nodes are delayed, lost, reordered or duplicated, or slowed down by limited bandwidth.
//!
//! This affects all links of one node, or all links of the cluster, in both directions. TCP hides most of it from the
//! servers, except the time it takes: heartbeats arrive in bursts, elections start without need, and responses arrive
//! after their timeout. The strength is drawn from the seed: delays of 50-250 ms, varying by half; 5-30 % loss; every
//! second to fourth packet overtaking others by 20-60 ms; 10-50 % duplicates; 128-1024 kbit/s.
//!
//! Proof: some of the store's own packets were delayed, lost, reordered or duplicated, according to the
//! fault. Undone when the counters stop, and probes arrive. `netns` supports it if the kernel provides packet queues
//! (NFQUEUE). It does not need netem.

use super::partition;
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, names};
use crate::testbed::Testbed;
use crate::{Disturbance, Disturbed, Hindrance, Link, NodeIndex};
use evidence::faults::Effect;
use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time for which the start of the fault waits for an affected packet.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Disturbed links, with their counters before the fault.
#[derive(Debug)]
pub(crate) struct Shaken {
    links: BTreeSet<Link>,
    before: Disturbed,
    effect: Effect,
}

impl Shaken {
    pub(crate) fn new(testbed: &Testbed, links: BTreeSet<Link>, effect: Effect) -> Shaken {
        Shaken { before: count(testbed, &links), links, effect }
    }

    /// Waits a while until a packet is affected, and returns the counters.
    pub(crate) async fn await_hit(&self, testbed: &Testbed) -> Value {
        let start = Instant::now();
        loop {
            let seen = count(testbed, &self.links) - self.before;
            if self.hits(seen) > 0 || start.elapsed() > EFFECT_TIMEOUT {
                return json!({"packets": seen});
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    fn hits(&self, seen: Disturbed) -> u64 {
        match self.effect {
            Effect::Delay | Effect::Slow => seen.delayed,
            Effect::Loss => seen.lost,
            Effect::Reorder => seen.reordered,
            Effect::Duplicate => seen.duplicated,
        }
    }

    fn reach(&self, seen: Disturbed) -> Reach {
        match (self.hits(seen), seen.packets) {
            (0, 0) => Reach::Missed(
                "the store sent nothing over the disturbed links; check that the nodes form one cluster"
                    .to_owned(),
            ),
            (0, all) => Reach::Missed(format!(
                "none of the store's {all} packets was hit; raise --fault-time or --rate"
            )),
            (hits, all) => Reach::Touched(format!("{hits} of the store's {all} packets were hit")),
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
            let seen = after - self.before;
            let mut proof = json!({"packets": seen, "probes": probes.len()});
            self.reach(seen).add_to(&mut proof);
            Ok(proof)
        })
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    effect: Effect,
) -> Result<Option<Injection>, FaultError> {
    let all: Vec<NodeIndex> = scene.testbed.indexes().collect();
    let whole = scene.rng.random();
    let nodes = if !scene.named.is_empty() {
        scene.named.clone()
    } else if whole {
        all.clone()
    } else {
        // The node need not be reserved, because its process is not affected.
        let leader = scene.view.leader.filter(|_| scene.rng.random());
        vec![leader.or_else(|| all.choose(&mut scene.rng).copied()).unwrap_or(NodeIndex(0))]
    };
    let pairs = all.iter().flat_map(|&a| all.iter().map(move |&b| Link::new(a, b)));
    let links: BTreeSet<Link> = pairs
        .filter(|link| link.from != link.to && (nodes.contains(&link.from) || nodes.contains(&link.to)))
        .collect();
    let disturbance = draw(effect, &mut scene.rng);
    let shaken = Shaken::new(&scene.testbed, links, effect);
    let act_at = Instant::now();
    let disturbed = shaken.links.iter().map(|&link| (link, disturbance)).collect();
    scene.testbed.hinder(scene.number, Hindrance { disturbed, ..Hindrance::default() }).await?;
    let proof = Ok(shaken.await_hit(&scene.testbed).await);
    let detail = json!({"nodes": names(&nodes), "disturbance": disturbance});
    Ok(Some(Injection { active: Box::new(shaken), detail, act_at, proof }))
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
pub(super) fn count(testbed: &Testbed, links: &BTreeSet<Link>) -> Disturbed {
    let mut all = Disturbed::default();
    for (_, count) in testbed.disturbed().iter().filter(|(link, _)| links.contains(link)) {
        all += *count;
    }
    all
}
