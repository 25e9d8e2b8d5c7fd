//! A server is killed, its files are damaged, and it starts again.
//!
//! The damage may erase votes and acknowledged entries, and consensus promises nothing if further faults follow. So these
//! faults run alone, the server starts only after the other nodes have taken over, and it is made whole before the next
//! fault (`recovery`). A server that refuses to start or ends is right, unless it ends of an invalid memory access. The
//! checks find wrong answers and losses.
//!
//! Proof: length and checksum of the files before and after, and the server's reaction. Undone when the node serves.

use super::kill;
use super::recovery::{Damaged, Reaction};
use crate::faults::injection::{FaultError, Injection, Scene};
use crate::linux::disk::work::{Harm, OnFiles, Stamp};
use crate::testbed::Testbed;
use crate::{ClusterError, NodeIndex};
use evidence::faults::Damage;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Age of a stale copy, at least and at most. It grows until the server has changed a file.
const STALE_AGE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));
/// Time that the other nodes get to take over, if the store does not tell when they have.
const TAKEOVER: Duration = Duration::from_secs(1);
/// Maximum number of files in a proof.
const CHANGES_SHOWN: usize = 5;

/// Damages the files of one node. Each node has its turn.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    damage: Damage,
) -> Result<Option<Injection>, FaultError> {
    if scene.testbed.members() < 3 {
        return Err(FaultError::NotProved("damaged files need three nodes that hold data".to_owned()));
    }
    let node = take_node_with_data(scene).await?;
    if damage == Damage::Stale {
        make_older_copy(&scene.testbed, node).await?;
    }
    let act_at = Instant::now();
    let mut damaged = Damaged { node, has_flips: false };
    let proof = start(scene, &mut damaged, damage).await;
    Ok(Some(Injection {
        active: Box::new(damaged),
        detail: json!({"nodes": [node.to_string()]}),
        act_at,
        proof,
    }))
}

/// Takes the next node in turn. Nodes without data, such as arbiters, are passed over.
async fn take_node_with_data(scene: &mut Scene) -> Result<NodeIndex, FaultError> {
    while let Some(node) = scene.take_in_turn() {
        if data_files(&scene.testbed, node, false).await?.iter().any(|file| file.bytes > 0) {
            return Ok(node);
        }
        scene.named.clear();
    }
    let folder = scene.testbed.node(NodeIndex(0)).data.display();
    Err(FaultError::NotProved(format!(
        "no node has data files in its folder, such as {folder}; check that the servers write there"
    )))
}

async fn start(scene: &mut Scene, damaged: &mut Damaged, damage: Damage) -> Result<Value, FaultError> {
    let (testbed, node) = (Arc::clone(&scene.testbed), damaged.node);
    kill::start(&testbed, &[node]).await?;
    let mut rng = ChaCha8Rng::seed_from_u64(scene.rng.random());
    let changes = apply(&testbed, node, damage, &mut rng).await?;
    damaged.has_flips = damage == Damage::Flip && !changes.is_empty();
    if changes.is_empty() {
        let folder = scene.testbed.node(node).data.display();
        return Err(FaultError::NotProved(format!(
            "{node} has written no data below {folder}; check that the server keeps its files there"
        )));
    }
    await_takeover(scene, node).await;
    let reaction = Reaction::to_start(scene, node).await?;
    let shown = &changes[..changes.len().min(CHANGES_SHOWN)];
    let mut proof = json!({"at_its_start": reaction.to_string(), "damage": shown.join("; ")});
    if changes.len() > CHANGES_SHOWN {
        proof["files_changed"] = changes.len().into();
    }
    reaction.note(&mut proof);
    Ok(json!({node.to_string(): proof}))
}

/// Returns a sentence for each changed file.
async fn apply(
    testbed: &Testbed,
    node: NodeIndex,
    damage: Damage,
    rng: &mut ChaCha8Rng,
) -> Result<Vec<String>, ClusterError> {
    let harm = match damage {
        Damage::Flip => Harm::Flip,
        Damage::Truncate => Harm::Truncate,
        Damage::Remove => Harm::Remove,
        Damage::Stale => Harm::PutBack,
    };
    let mut candidates = if damage == Damage::Stale {
        changed_files(testbed, node).await?
    } else {
        data_files(testbed, node, false).await?.into_iter().map(|file| file.path).collect()
    };
    let is_whole_folder = damage == Damage::Stale && rng.random();
    if !candidates.is_empty() && !is_whole_folder {
        // Files that changed last are likely to be read again, and logs hold what is nowhere else on this node.
        if rng.random() {
            candidates.sort_by_key(|file| !testbed.database().is_log(file));
        }
        let skipped = (0..).take_while(|_| rng.random()).count() % candidates.len();
        candidates.rotate_left(skipped);
    }
    testbed
        .on_files(
            node,
            OnFiles::Damage { harm, files: candidates, hits_all: is_whole_folder, seed: rng.random() },
        )
        .await
}

/// The files with data that the server has written, the latest one first; in the older copy, if asked.
async fn data_files(testbed: &Testbed, node: NodeIndex, is_older: bool) -> Result<Vec<Stamp>, ClusterError> {
    let all: Vec<Stamp> = testbed.on_files(node, OnFiles::List { is_older }).await?;
    Ok(all.into_iter().filter(|file| testbed.database().is_data(&file.path)).collect())
}

/// Waits until the other nodes hold everything that the killed one has acknowledged. Otherwise it could help to elect a
/// leader that lacks an entry.
async fn await_takeover(scene: &Scene, node: NodeIndex) {
    let (database, start) = (scene.testbed.database(), Instant::now());
    // A store without an operator's API may have no failover at all.
    let limit = database.admin().map_or(scene.lasts, |_| database.limits().start);
    let pause = || sleep(Duration::from_millis(50));
    while scene.has_roles
        && start.elapsed() < limit
        && !scene.testbed.is_interrupted()
        && scene.leader().await.is_none_or(|leader| leader == node)
    {
        pause().await;
    }
    let Some(admin) = database.admin() else { return sleep(TAKEOVER).await };
    // A leader counts the last acknowledgements of the killed node, so the first commits prove nothing.
    for _ in 0..2 {
        let (committed, since) = (admin.committed().await, Instant::now());
        pause().await;
        while admin.committed().await <= committed && since.elapsed() < 2 * TAKEOVER {
            pause().await;
        }
    }
}

/// Copies the folder of a paused server, and lets the server continue until the copy is out of date.
async fn make_older_copy(testbed: &Testbed, node: NodeIndex) -> Result<(), ClusterError> {
    testbed.pause(node).await?;
    testbed.on_files::<()>(node, OnFiles::Copy).await?;
    testbed.resume(node).await?;
    let start = Instant::now();
    loop {
        sleep(STALE_AGE.0).await;
        if !changed_files(testbed, node).await?.is_empty() || start.elapsed() > STALE_AGE.1 {
            return Ok(());
        }
    }
}

/// The data files that were written, created or removed since the older copy, the most recently written one first.
async fn changed_files(testbed: &Testbed, node: NodeIndex) -> Result<Vec<PathBuf>, ClusterError> {
    let older = data_files(testbed, node, true).await?;
    let mut then: BTreeMap<PathBuf, Stamp> =
        older.into_iter().map(|file| (file.path.clone(), file)).collect();
    let now = data_files(testbed, node, false).await?.into_iter();
    let mut changed: Vec<PathBuf> =
        now.filter(|file| then.remove(&file.path).as_ref() != Some(file)).map(|file| file.path).collect();
    changed.extend(then.into_keys());
    Ok(changed)
}
