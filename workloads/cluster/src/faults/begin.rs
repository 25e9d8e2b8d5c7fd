//! Starts a planned fault, and ends it.

use super::{
    Planned,
    injection::{Active, FaultError, Held, Injection, Scene, merged},
    target,
};
use crate::testbed::Testbed;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// A fault that has taken effect.
#[derive(Debug)]
pub(super) struct InjectedFault {
    active: Box<dyn Active>,
    scene: Scene,
    /// Kind, targets and parameters of the fault.
    pub(super) value: Value,
    /// Evidence that the fault took effect.
    pub(super) proof: Value,
}

impl InjectedFault {
    /// Notes the selection of nodes in the plan, so that a repetition hits the same ones.
    pub(super) fn note(&self, planned: &mut Planned) {
        (planned.view, planned.nodes) =
            (self.scene.has_roles.then_some(self.scene.view), self.scene.named.clone());
    }
}

/// Starts a fault. Returns `None` if no node is available, or if there was no suitable moment.
pub(super) async fn begin(
    testbed: &Arc<Testbed>,
    held: &Arc<Held>,
    planned: &Planned,
    is_last: bool,
    others_active: Arc<dyn Fn() -> bool + Send + Sync>,
) -> Result<Option<InjectedFault>, FaultError> {
    let view = match planned.view {
        Some(view) => Some(view),
        None => target::view(testbed).await,
    };
    let mut scene = Scene {
        testbed: Arc::clone(testbed),
        number: planned.number,
        lasts: Duration::from_millis(planned.duration_ms),
        is_last,
        fault: planned.fault.to_string(),
        family: planned.fault.family(),
        named: planned.nodes.clone(),
        has_roles: view.is_some(),
        view: view.unwrap_or_default(),
        rng: ChaCha8Rng::seed_from_u64(planned.choice),
        others_active,
        held: Arc::clone(held),
        taken: Vec::new(),
    };
    let injection = match planned.fault.inject(&mut scene).await {
        Ok(Some(injection)) => injection,
        Ok(None) => {
            scene.release();
            return Ok(None);
        }
        Err(error) => {
            // The fault may have taken effect partly, and nothing else would restart these processes.
            for &node in &scene.taken {
                scene.testbed.resume(node).await?;
                scene.testbed.start_node(node).await?;
            }
            scene.testbed.mend(planned.number).await?;
            scene.release();
            return Err(error);
        }
    };
    let Injection { mut active, detail, act_at, proof } = injection;
    let leader = scene.view.leader.map(|leader| leader.to_string());
    let value = merged(json!({"fault": planned.fault.to_string(), "leader": leader}), detail);
    match proof {
        Ok(proof) => Ok(Some(InjectedFault { active, scene, value, proof: timed(proof, act_at) })),
        Err(error) => {
            let undone = active.undo(&scene).await;
            scene.release();
            undone?;
            Err(error)
        }
    }
}

/// Undoes a fault, and returns the proof.
pub(super) async fn undo(injected: &mut InjectedFault) -> Result<Value, FaultError> {
    let act_at = Instant::now();
    let undone = injected.active.undo(&injected.scene).await;
    injected.scene.release();
    Ok(timed(undone?, act_at))
}

/// Adds the time from the action to the complete proof. The fault started or ended at most this much earlier than its
/// event says.
fn timed(proof: Value, act_at: Instant) -> Value {
    merged(proof, json!({"proved_after_ms": act_at.elapsed().as_millis() as u64}))
}
