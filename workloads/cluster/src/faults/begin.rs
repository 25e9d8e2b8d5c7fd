//! Starts a planned fault, and ends it.

use super::data::DataFolders;
use super::dispatch::inject;
use super::failover::Watched;
use super::injection::{Active, FaultError, Held, Injection, Scene, Sink, merged};
use super::shape::minority;
use super::{Detachment, Family, Fault, Planned, Trigger, View, target};
use crate::NodeIndex;
use crate::testbed::{Need, Testbed};
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time limit for the roles of the nodes in a rough plan, if the fault can do without them.
const VIEW_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct InjectedFault {
    active: Box<dyn Active>,
    scene: Scene,
    /// Whether [`aim`] chose the nodes, and will do so in a repetition.
    is_aimed: bool,
    /// Kind, targets and parameters of the fault.
    pub(super) value: Value,
    /// Evidence that the fault took effect.
    pub(super) proof: Value,
}

impl InjectedFault {
    /// The nodes whose processes the fault has hit.
    pub(super) fn nodes(&self) -> Vec<NodeIndex> {
        let is_named = |node: &NodeIndex| {
            self.value["nodes"].as_array().is_some_and(|all| all.contains(&node.to_string().into()))
        };
        self.scene.taken.iter().copied().filter(is_named).collect()
    }

    /// `None` if no failover can follow.
    pub(super) fn watched(&self, fault: Fault) -> Option<Watched> {
        // A partition that has drawn its nodes names them only as its first group.
        let names = self.value.get("nodes").unwrap_or(&self.value["groups"][0]).as_array()?;
        let hit = self.scene.testbed.indexes().filter(|node| names.contains(&node.to_string().into()));
        Watched::new(fault, hit.collect(), self.scene.has_roles.then_some(self.scene.view.leader))
    }

    /// Notes the selection of nodes in the plan, so that a repetition hits the same ones.
    pub(super) fn note(&self, planned: &mut Planned) {
        planned.view = self.scene.has_roles.then_some(self.scene.view);
        if !self.is_aimed {
            planned.nodes.clone_from(&self.scene.named);
        }
    }
}

impl Scene {
    /// `view` is `None` if the store has no roles.
    pub(super) fn new(
        testbed: &Arc<Testbed>,
        sink: &Sink,
        planned: &Planned,
        view: Option<View>,
        held: Arc<Held>,
        others_active: Arc<dyn Fn() -> bool + Send + Sync>,
    ) -> Scene {
        Scene {
            testbed: Arc::clone(testbed),
            sink: Arc::clone(sink),
            number: planned.number,
            lasts: Duration::from_millis(planned.duration_ms),
            is_last: false,
            is_rough: false,
            fault: planned.fault.to_string(),
            family: planned.fault.family(),
            named: planned.nodes.clone(),
            has_roles: view.is_some(),
            view: view.unwrap_or_default(),
            rng: ChaCha8Rng::seed_from_u64(planned.choice),
            others_active,
            detachment: Detachment::default(),
            held,
            taken: Vec::new(),
        }
    }
}

/// The roles of the nodes; `None` if the fault should take the nodes in turn.
pub(super) async fn view(testbed: &Testbed, planned: &Planned, is_rough: bool) -> Option<View> {
    let needs_roles = planned.fault.family() == Family::Custom
        || planned.fault.needs().iter().any(|need| matches!(need, Need::Leader | Need::Admin));
    match testbed.hosts().traffic() {
        Some(_) if is_rough || needs_roles => testbed.database().view().await,
        Some(_) => None,
        None if is_rough && !needs_roles && !planned.fault.needs_quorum() => {
            tokio::time::timeout(VIEW_TIMEOUT, testbed.database().view()).await.ok()?
        }
        None => target::view(testbed).await,
    }
}

/// The nodes of a fault that leaves them open, if an event or a rough plan chooses them.
fn aim(scene: &Scene, planned: &Planned, at_event: Option<NodeIndex>) -> Option<Vec<NodeIndex>> {
    let (fault, members) = (planned.fault, scene.testbed.members());
    let needs_data = matches!(fault.family(), Family::Disk | Family::Syscall);
    let nodes = if needs_data { members } else { scene.testbed.nodes().len() };
    let size = if fault.hits_minority() {
        1 + planned.choice as usize % minority(members).max(1)
    } else {
        fault.hits_any_node().then_some(1)?
    };
    // A node that was just cut off or restarted holds unusual state, so some kills and pauses follow it.
    let follows = scene.is_rough && fault.family() != Family::Partition && (planned.choice >> 32) % 3 == 1;
    match at_event.or(scene.held.latest().filter(|_| follows)).filter(|node| node.0 < nodes) {
        Some(node) => Some(vec![node]),
        None => {
            scene.is_rough.then(|| target::around_leader(nodes, size, scene.view, &mut scene.rng.clone()))
        }
    }
}

/// Starts a fault. Returns `None` if no node is available, or if there was no suitable moment.
pub(super) async fn begin(
    testbed: &Arc<Testbed>,
    sink: &Sink,
    (held, data): (&Arc<Held>, &DataFolders),
    planned: &Planned,
    is_last: bool,
    is_rough: bool,
    others_active: Arc<dyn Fn() -> bool + Send + Sync>,
) -> Result<Option<InjectedFault>, FaultError> {
    let mut view = self::view(testbed, planned, is_rough).await;
    let mut event = None;
    if let Some(trigger) = &planned.trigger {
        event = trigger.wait(testbed, planned.choice).await;
        if event.is_none() && *trigger != Trigger::Rare {
            return Ok(None);
        }
        if planned.fault.needs().contains(&Need::Leader) {
            view = self::view(testbed, planned, is_rough).await;
        }
    }
    data.observe(testbed, &held.reserved()).await;
    let mut scene = Scene::new(testbed, sink, planned, view, Arc::clone(held), others_active);
    scene.is_last = is_last;
    scene.is_rough = is_rough;
    let aimed = aim(&scene, planned, event.as_ref().map(|event| event.node));
    let is_aimed = aimed.is_some();
    scene.named = aimed.unwrap_or(scene.named);
    let leader = if scene.fault.ends_with("-leader") { scene.view.leader } else { None };
    if let Some(node) = scene.named.first().copied().or(leader) {
        held.set_latest(node);
    }
    let at = event.as_ref().map(|event| event.text.clone());
    if !planned.fault.is_prompt() {
        drop(event.take());
    }
    let injection = inject(planned.fault, &mut scene).await;
    drop(event);
    let injected = conclude(scene, planned.fault, injection, at).await?;
    Ok(injected.map(|mut injected| {
        if planned.is_added {
            injected.value["added"] = true.into();
        }
        InjectedFault { is_aimed, ..injected }
    }))
}

/// Undoes a fault that has failed or has no proof. `at` is the event at which it began.
pub(super) async fn conclude(
    mut scene: Scene,
    fault: Fault,
    injection: Result<Option<Injection>, FaultError>,
    at: Option<String>,
) -> Result<Option<InjectedFault>, FaultError> {
    let injection = match injection {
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
            scene.testbed.mend(scene.number).await?;
            scene.release();
            return Err(error);
        }
    };
    let Injection { mut active, detail, act_at, proof } = injection;
    let leader = scene.view.leader.map(|leader| leader.to_string());
    let mut value = merged(json!({"fault": fault.to_string(), "leader": leader}), detail);
    if let Some(event) = at {
        value["at"] = event.into();
    }
    match proof {
        Ok(proof) => {
            Ok(Some(InjectedFault { active, scene, is_aimed: false, value, proof: timed(proof, act_at) }))
        }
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
