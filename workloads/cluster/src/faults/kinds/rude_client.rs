//! The clients of one node are slow, or die in the middle of their requests.
//!
//! `slow` delays all their packets, so that their transactions last long beside those of other clients, and their tokens and handles are
//! stale on arrival. `cut` ends connections before, within or after a packet of a request. The server sees the end of the stream, and the
//! client a reset.
//!
//! Proof: packets were delayed, or connections cut. Undone when the node's port answers.

use super::client::await_port;
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, names};
use crate::testbed::Tap;
use crate::{Disturbance, Disturbed, NodeIndex};
use evidence::faults::Rudeness;
use rand::RngExt;
use serde_json::json;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const DELAYS_MS: [u32; 4] = [30, 100, 400, 1500];
/// Time for which the start of the fault waits for an affected packet. In a scenario, the requests may come later.
const EFFECT_TIMEOUT: Duration = Duration::from_millis(500);
const POLL: Duration = Duration::from_millis(20);

#[derive(Debug)]
struct Tapped {
    node: NodeIndex,
    /// `None` after the end.
    tap: Option<Box<dyn Tap>>,
}

fn hits(counts: Disturbed) -> u64 {
    counts.delayed + counts.lost
}

fn reach(counts: Disturbed) -> Reach {
    match (hits(counts), counts.packets) {
        (_, 0) => Reach::Missed(
            "no client sent a packet to the node's port; make the adapter connect to its own node, at $IP and $PORT".to_owned(),
        ),
        (0, all) => Reach::Missed(format!("none of the clients' {all} packets was hit; raise --fault-time or --rate")),
        (hits, all) => Reach::Touched(format!("{hits} of the clients' {all} packets were hit")),
    }
}

impl Active for Tapped {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let counts = self.tap.take().map(|tap| tap.counts()).unwrap_or_default();
            let mut proof = json!({"packets": counts, "port": await_port(scene, self.node).await?});
            reach(counts).add_to(&mut proof);
            Ok(proof)
        })
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    rudeness: Rudeness,
) -> Result<Option<Injection>, FaultError> {
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let mut disturbance = Disturbance::default();
    match rudeness {
        Rudeness::Slow => {
            disturbance.delay_ms = DELAYS_MS[scene.rng.random_range(0..DELAYS_MS.len())];
            disturbance.jitter_ms = disturbance.delay_ms / 2;
        }
        Rudeness::Cut => disturbance.loss_percent = scene.rng.random_range(10..=50),
    }
    let act_at = Instant::now();
    let tap = scene.testbed.hosts().disturb_clients(node, disturbance).await?;
    while hits(tap.counts()) == 0 && act_at.elapsed() < EFFECT_TIMEOUT {
        sleep(POLL).await;
    }
    let proof = Ok(json!({"packets": tap.counts()}));
    let detail = json!({"nodes": names(&[node]), "disturbance": disturbance});
    Ok(Some(Injection { active: Box::new(Tapped { node, tap: Some(tap) }), detail, act_at, proof }))
}
