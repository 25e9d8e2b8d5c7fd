//! Restarts servers one after the other: SIGTERM, start, wait until the node answers, next node. In an upgrade or a rollback,
//! each server starts in the other version, and keeps that version when the fault ends.
//!
//! At most one node is down at a time. A fault on all members lasts until the last one has restarted, even beyond its planned
//! time. Version changes are spread over the planned time, so that the load meets a mixed cluster.
//!
//! Proof: each server has ended, as for `stop`, and answers again. After a version change, it also reports another version than
//! before. Variables are no proof, since the server may ignore them. So a server that cannot be asked must be another image, program or
//! command.

use super::kill::{expose_start, revive};
use super::stop::stop;
use crate::backoff::Backoff;
use crate::faults::injection::{Active, Done, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::repeat::Repeating;
use crate::faults::{Detachment, Target};
use crate::testbed::{Rollback, Testbed, Version};
use crate::{NodeIndex, ProcessState};
use evidence::faults::Switch;
use rand::seq::SliceRandom;
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Initial interval between queries for a server's version.
const VERSION_POLL: Duration = Duration::from_millis(100);

type Proofs = Result<Map<String, Value>, FaultError>;
type OthersActive = dyn Fn() -> bool + Send + Sync;

#[derive(Debug)]
struct Restarting {
    /// Restarts the remaining nodes; `None` if the first stop failed.
    rest: Option<Repeating<Proofs>>,
}

impl Active for Restarting {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let restarted = match &mut self.rest {
                Some(rest) => rest.end().await??,
                None => Map::new(),
            };
            for &node in scene.taken.iter().filter(|node| scene.testbed.roster().is_member(**node)) {
                scene.testbed.start_node(node).await?;
            }
            Ok(json!({"restarted": restarted}))
        })
    }
}

pub(in crate::faults) async fn restart_all(scene: &mut Scene) -> Result<Option<Injection>, FaultError> {
    let Some(nodes) = take_all(scene) else { return Ok(None) };
    Ok(roll(scene, nodes.into_iter().map(|node| Restart { node, to: None }).collect()).await)
}

pub(in crate::faults) async fn upgrade(
    scene: &mut Scene,
    switch: Switch,
) -> Result<Option<Injection>, FaultError> {
    let testbed = Arc::clone(&scene.testbed);
    let is_old = |node: &NodeIndex| testbed.version_of(*node) == Version::Old;
    let mut old: Vec<NodeIndex> = testbed.current_members().into_iter().filter(is_old).collect();
    old.shuffle(&mut scene.rng);
    let must_stay_mixed = testbed.database().rollback() == Rollback::WhileMixed;
    if !scene.named.is_empty() {
        let to = if switch == Switch::Rollback { Version::Old } else { Version::New };
        if to == Version::Old && must_stay_mixed && old.is_empty() {
            let why = "the store promises a rollback only while the versions are mixed; leave one member in the old version";
            return Err(FaultError::NotProved(why.to_owned()));
        }
        let nodes = scene.take_members(Target::All);
        return switch_now(scene, &nodes, to).await;
    }
    let upgrade = |node| Restart { node, to: Some(Version::New) };
    let restarts = match switch {
        Switch::One => {
            let may_upgrade = old.len() > 1 || testbed.members() == 1;
            let node = may_upgrade.then(|| old.into_iter().find(|node| scene.take_node(*node))).flatten();
            return switch_now(scene, node.as_slice(), Version::New).await;
        }
        Switch::Rolling => {
            let Some(nodes) = take_all(scene) else { return Ok(None) };
            nodes.into_iter().filter(is_old).map(upgrade).collect()
        }
        Switch::Rollback => {
            let Some(mut nodes) = take_all(scene) else { return Ok(None) };
            if must_stay_mixed {
                let Some(spared) = old.pop() else { return Ok(None) };
                nodes.retain(|node| *node != spared);
            }
            let back = nodes.into_iter().map(|node| Restart { node, to: Some(Version::Old) });
            old.into_iter().map(upgrade).chain(back).collect()
        }
    };
    Ok(roll(scene, restarts).await)
}

/// All members in a random order; `None` if another fault has reserved one.
fn take_all(scene: &mut Scene) -> Option<Vec<NodeIndex>> {
    let mut nodes = scene.take_members(Target::All);
    let members = scene.testbed.current_members();
    nodes.retain(|node| members.contains(node));
    nodes.shuffle(&mut scene.rng);
    (nodes.len() == members.len()).then_some(nodes)
}

/// Stops the first node as the fault's proof, and continues the restarts in the background.
async fn roll(scene: &Scene, restarts: Vec<Restart>) -> Option<Injection> {
    let first = *restarts.first()?;
    let mut nodes = Vec::new();
    for Restart { node, .. } in &restarts {
        if !nodes.contains(node) {
            nodes.push(*node);
        }
    }
    let act_at = Instant::now();
    let (proof, rest) = match first.stop(&scene.testbed).await {
        Ok(stopped) => (Ok(stopped.proof.clone()), Some(restart_in_background(scene, stopped, restarts))),
        Err(error) => (Err(error), None),
    };
    Some(Injection {
        active: Box::new(Restarting { rest }),
        detail: json!({"nodes": names(&nodes)}),
        act_at,
        proof,
    })
}

fn restart_in_background(scene: &Scene, first: Stopped, restarts: Vec<Restart>) -> Repeating<Proofs> {
    let testbed = Arc::clone(&scene.testbed);
    let others_active = Arc::clone(&scene.others_active);
    let pause = scene.lasts.div_f64(restarts.len() as f64);
    Repeating::start(move |mut until| async move {
        let mut proofs = Map::new();
        let mut first = Some(first);
        for restart in restarts {
            let stopped = match first.take() {
                Some(stopped) => stopped,
                None if testbed.is_interrupted() => break,
                None => restart.stop(&testbed).await?,
            };
            let started = restart.start(&testbed, &stopped, &*others_active, &Detachment::default()).await?;
            let way = if restart.to == Some(Version::Old) { " back" } else { "" };
            proofs.insert(
                format!("{}{way}", restart.node),
                json!({"stopped": stopped.proof, "started": started}),
            );
            if restart.to.is_some() {
                until.wait(pause).await;
            }
        }
        Ok(proofs)
    })
}

/// Restarts these nodes in the version `to`, and waits until each has answered.
async fn switch_now(
    scene: &Scene,
    nodes: &[NodeIndex],
    to: Version,
) -> Result<Option<Injection>, FaultError> {
    let testbed = &scene.testbed;
    let act_at = Instant::now();
    if let Some(node) = nodes.iter().find(|node| node.0 >= testbed.members()) {
        return Err(FaultError::NotProved(format!("{node} belongs to a group, which has only one version")));
    }
    let changing: Vec<NodeIndex> =
        nodes.iter().copied().filter(|node| testbed.version_of(*node) != to).collect();
    if changing.is_empty() && !nodes.is_empty() {
        return Err(FaultError::NotProved(format!(
            "that is the version of {} already",
            names(nodes).join(", ")
        )));
    }
    let mut proof = Map::new();
    for &node in &changing {
        let restart = Restart { node, to: Some(to) };
        let stopped = restart.stop(testbed).await?;
        let started = restart.start(testbed, &stopped, &*scene.others_active, &scene.detachment).await?;
        proof.insert(node.to_string(), merged(stopped.proof, started));
    }
    let detail = json!({"nodes": names(&changing)});
    Ok((!changing.is_empty()).then(|| Injection {
        active: Box::new(Done),
        detail,
        act_at,
        proof: Ok(proof.into()),
    }))
}

#[derive(Clone, Copy, Debug)]
struct Restart {
    node: NodeIndex,
    /// `None` if the node keeps its version.
    to: Option<Version>,
}

struct Stopped {
    proof: Value,
    /// The evidence of the server's version before its stop.
    shown: Value,
}

impl Restart {
    async fn stop(self, testbed: &Testbed) -> Result<Stopped, FaultError> {
        let shown = if self.to.is_some() { version(testbed, self.node).await } else { Value::Null };
        Ok(Stopped { proof: stop(testbed, self.node).await?, shown })
    }

    async fn start(
        self,
        testbed: &Testbed,
        Stopped { shown: before, .. }: &Stopped,
        others_active: &OthersActive,
        detachment: &Detachment,
    ) -> Result<Value, FaultError> {
        let node = self.node;
        let Some(to) = self.to else { return revive(testbed, node, others_active).await };
        testbed.set_version(node, to).await.map_err(FaultError::NotProved)?;
        let database = testbed.database();
        let has_admin = database.admin().is_some();
        let without_server =
            if has_admin { Value::Null } else { database.version(testbed.node(node), &[]).await };
        expose_start(testbed, &[node], detachment).await?;
        let started = revive(testbed, node, others_active).await?;
        let after = version(testbed, node).await;
        // A script that tells the new version before the server starts does not ask that server.
        let is_asked =
            after.get("version").is_some_and(|told| told.is_null() || *told != without_server["version"]);
        let parts: &[&str] = if has_admin {
            &["version", "program"]
        } else if is_asked {
            &["version"]
        } else {
            &["image", "program", "command"]
        };
        // A missing part proves no change, since its query may have failed.
        let differs =
            |part: &&str| !after[part].is_null() && !before[part].is_null() && after[part] != before[part];
        if !parts.iter().any(differs) {
            let change = if to == Version::New { "upgrade" } else { "rollback" };
            let remedy = if is_asked {
                ""
            } else {
                "; give [upgrade] a `version` script that asks the running server"
            };
            return Err(FaultError::NotProved(format!(
                "{node} shows the same version after its {change}: {after}{remedy}"
            )));
        }
        Ok(merged(started, json!({"from": before, "to": after})))
    }
}

/// Collects the evidence of a server's version. Retries for the time limit of a start, since the server may still be starting.
async fn version(testbed: &Testbed, node: NodeIndex) -> Value {
    let start = Instant::now();
    let backoff = Backoff::new(VERSION_POLL);
    let mut shown = loop {
        let shown = testbed.database().version(testbed.node(node), &testbed.pids(node).await).await;
        let may_tell = matches!(testbed.state(node).await, ProcessState::Running { .. })
            && !testbed.is_interrupted()
            && start.elapsed() < testbed.database().limits().start;
        if shown.get("version") != Some(&Value::Null) || !may_tell {
            break shown;
        }
        backoff.pause().await;
    };
    if let Some(program) = testbed.program(node).await {
        shown = merged(shown, json!({ "program": program.display().to_string() }));
    }
    testbed.versions.lock().note_shown(node, &shown);
    shown
}
