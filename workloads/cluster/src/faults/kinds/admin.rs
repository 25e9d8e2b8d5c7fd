//! Maintenance during the load: defragmentation, a snapshot, or compaction.
//!
//! Proof: the members' responses; for a snapshot, its size in bytes; for a compaction, that an earlier revision cannot
//! be read any more. There is nothing to undo. `compact` is not injected if a workload
//! accounts for every revision.

use crate::NodeIndex;
use crate::faults::Target;
use crate::faults::injection::{Done, FaultError, Injection, Scene, names};
use evidence::faults::Task;
use serde_json::{Map, Value, json};
use std::time::Instant;
use tokio_stream::StreamExt;

/// Number of revisions that a compaction keeps.
const KEPT: i64 = 100;

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    task: Task,
) -> Result<Option<Injection>, FaultError> {
    let target = match task {
        Task::Defrag => Target::All,
        Task::Snapshot | Task::Compact => Target::One,
    };
    // Nodes that are affected by other faults are left out, because they would not answer.
    let nodes = scene.take(target);
    let Some(&first) = nodes.first() else { return Ok(None) };
    let act_at = Instant::now();
    let proof = match task {
        Task::Defrag => defragment(scene, &nodes).await,
        Task::Snapshot => snapshot(scene, first).await,
        Task::Compact => compact(scene, first).await,
    };
    let detail = json!({"nodes": names(&nodes)});
    Ok(Some(Injection { active: Box::new(Done), detail, act_at, proof }))
}

async fn defragment(scene: &Scene, nodes: &[NodeIndex]) -> Result<Value, FaultError> {
    let mut proof = Map::new();
    for &node in nodes {
        let start = Instant::now();
        let failed = |error: String| FaultError::NotProved(format!("{node}: {error}"));
        scene.admin()?.defragment(node).await.map_err(failed)?;
        proof.insert(node.to_string(), json!({"took_ms": start.elapsed().as_millis() as u64}));
    }
    Ok(Value::Object(proof))
}

async fn snapshot(scene: &Scene, node: NodeIndex) -> Result<Value, FaultError> {
    let failed = |error: String| FaultError::NotProved(format!("{node}: {error}"));
    let mut parts = scene.admin()?.snapshot(node).await.map_err(failed)?;
    let mut bytes = 0;
    while let Some(part) = parts.next().await {
        bytes += part.map_err(failed)?;
    }
    match bytes {
        0 => Err(FaultError::NotProved(format!("{node}'s snapshot is empty"))),
        bytes => Ok(json!({node.to_string(): {"snapshot_bytes": bytes}})),
    }
}

async fn compact(scene: &Scene, node: NodeIndex) -> Result<Value, FaultError> {
    let failed = |error: String| FaultError::NotProved(format!("{node}: {error}"));
    let revision = scene.admin()?.revision(node).await.map_err(failed)? - KEPT;
    if revision < 2 {
        return Err(FaultError::NotProved(format!("there is nothing to compact before {KEPT} revisions")));
    }
    let asked = scene.admin()?.compact(node, revision).await;
    match scene.admin()?.compacted(node, revision - 1).await {
        Some(refusal) => Ok(json!({node.to_string(): {"revision": revision, "read_before_it": refusal}})),
        None => Err(FaultError::NotProved(format!("{node} still reads before {revision}: {asked:?}"))),
    }
}
