//! The packets to one node arrive seconds late, as behind a full queue. Then the node's own packets are lost.
//!
//! The delay grows in small steps, so the node never misses its peers for a whole timeout. After the cut it still receives
//! the backlog: a leader gets acknowledgements and retried requests from followers that have elected another leader. Stores
//! that take an old answer for a new one, or measure a lease from its arrival, serve stale reads then. That needs a fault
//! time of at least eight election timeouts.
//!
//! Proof and undoing are those of `packet-delay`.

use super::packet::Shaken;
use crate::faults::Effect;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::repeat::{Repeating, Until};
use crate::testbed::Testbed;
use crate::{Block, ClusterError, Disturbance, Hindrance, Link, NodeIndex};
use evidence::faults::Laggard;
use rand::RngExt;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Number of steps in which the delay grows.
const STEPS: u32 = 10;
/// Maximum delay. Twice this is still within the time for which etcd retries a request (7 s).
const DELAY_MAX: Duration = Duration::from_secs(3);

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    laggard: Laggard,
) -> Result<Option<Injection>, FaultError> {
    let any = NodeIndex(scene.rng.random_range(0..scene.testbed.nodes().len()));
    let leader = if laggard == Laggard::Leader { scene.view.leader } else { None };
    let node = scene.named.first().copied().or(leader).unwrap_or(any);
    let peers = scene.testbed.indexes().filter(|peer| *peer != node);
    let course = Course {
        testbed: Arc::clone(&scene.testbed),
        fault: scene.number,
        incoming: peers.map(|peer| Link::new(peer, node)).collect(),
        delay: scene.lasts.mul_f64(scene.rng.random_range(0.2..0.3)).min(DELAY_MAX),
        lasts: scene.lasts,
    };
    let detail = json!({"nodes": names(&[node]), "delay_ms": course.delay.as_millis() as u64});
    let shaken = Shaken::new(&scene.testbed, course.incoming.clone(), Effect::Delay);
    let act_at = Instant::now();
    scene.testbed.hinder(scene.number, course.delayed(1)).await?;
    let course = Repeating::start(|until| course.follow(until));
    let proof = Ok(shaken.await_hit(&scene.testbed).await);
    Ok(Some(Injection { active: Box::new(Lagging { shaken, course }), detail, act_at, proof }))
}

/// The changes of the links during the fault.
struct Course {
    testbed: Arc<Testbed>,
    fault: u64,
    incoming: BTreeSet<Link>,
    /// The delay after the last step.
    delay: Duration,
    lasts: Duration,
}

impl Course {
    fn delayed(&self, step: u32) -> Hindrance {
        let delay_ms = (self.delay * step / STEPS).as_millis().max(1) as u32;
        let disturbance = Disturbance { delay_ms, ..Disturbance::default() };
        let disturbed = self.incoming.iter().map(|link| (*link, disturbance)).collect();
        Hindrance { disturbed, ..Hindrance::default() }
    }

    /// Raises the delay, and cuts the outgoing links so that the backlog lasts until the end of the fault. Returns whether
    /// they were cut.
    async fn follow(self, mut until: Until) -> Result<bool, ClusterError> {
        let cut_at = Instant::now() + (self.lasts - self.delay);
        for step in 2..=STEPS {
            if !until.wait(self.delay / STEPS).await {
                return Ok(false);
            }
            self.testbed.hinder(self.fault, self.delayed(step)).await?;
        }
        if !until.wait(cut_at.saturating_duration_since(Instant::now())).await {
            return Ok(false);
        }
        let links =
            self.incoming.iter().map(|link| (Link::new(link.to, link.from), Block::Packets)).collect();
        self.testbed.hinder(self.fault, Hindrance { links, ..self.delayed(STEPS) }).await?;
        Ok(true)
    }
}

#[derive(Debug)]
struct Lagging {
    shaken: Shaken,
    course: Repeating<Result<bool, ClusterError>>,
}

impl Active for Lagging {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let was_cut = self.course.end().await;
            let proof = self.shaken.undo(scene).await?;
            Ok(merged(proof, json!({"cut": was_cut??})))
        })
    }
}
