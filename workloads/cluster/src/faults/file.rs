//! A server is killed, its files are damaged, and it starts again.
//!
//! The damage may erase votes and acknowledged entries, and consensus promises nothing if further faults follow. So these
//! faults run alone, the server starts only after the other nodes have taken over, and it is made whole before the next
//! fault (`recovery`). A server that refuses to start or ends is right. The checks find wrong answers and losses.
//!
//! Proof: length and checksum of the files before and after, and the server's reaction. Undone when the node serves.

use super::{
    Family,
    injection::{Definition, FaultError, Injection, Scene},
    kill,
    kinds::words,
    recovery::{Damaged, Reaction},
};
use crate::{
    ClusterError, NodeIndex,
    disk::{
        blocking,
        damage::{self, Change, Flips},
        files,
    },
    testbed::{Need, Testbed},
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// Age of a stale copy, at least and at most. It grows until the server has changed a file.
const STALE_AGE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));
/// Time that the other nodes get to take over, if the store does not tell when they have.
const TAKEOVER: Duration = Duration::from_secs(1);
/// Maximum number of files in a proof.
const CHANGES_SHOWN: usize = 5;

words! {
    /// The damage to the files of a node.
    #[non_exhaustive]
    Damage {
        /// A few bits of a file are flipped.
        Flip = "flip",
        /// The end of a file is cut off.
        Truncate = "truncate",
        /// A file is removed.
        Remove = "remove",
        /// An older copy of a file, or of all files, comes back.
        Stale = "stale",
    }
}

/// Damages the files of one node. Each node has its turn.
pub(super) struct File;

impl Definition for File {
    type Detail = Damage;
    const DETAILS: &[Damage] = Damage::ALL;
    const FAMILY: Family = Family::File;

    fn nodes_min(_: Damage) -> usize {
        3
    }

    fn needs(_: Damage) -> Vec<Need> {
        vec![Need::DataFiles]
    }

    async fn inject(scene: &mut Scene, damage: Damage) -> Result<Option<Injection>, FaultError> {
        if scene.testbed.members() < 3 {
            return Err(FaultError::NotProved("damaged files need three nodes that hold data".to_owned()));
        }
        let node = take_node_with_data(scene)?;
        let older = match damage {
            Damage::Stale => Some(OlderCopy::make(&scene.testbed, node).await?),
            Damage::Flip | Damage::Truncate | Damage::Remove => None,
        };
        let (act_at, mut damaged) = (Instant::now(), Damaged { node, flips: None });
        let proof = start(scene, &mut damaged, damage, older).await;
        Ok(Some(Injection {
            active: Box::new(damaged),
            detail: json!({"nodes": [node.to_string()]}),
            act_at,
            proof,
        }))
    }
}

/// Takes the next node in turn. Nodes without data, such as arbiters, are passed over.
fn take_node_with_data(scene: &mut Scene) -> Result<NodeIndex, FaultError> {
    while let Some(node) = scene.take_in_turn() {
        if data_files(&scene.testbed, node, &scene.testbed.node(node).data).any(|(_, file)| file.len() > 0) {
            return Ok(node);
        }
        scene.named.clear();
    }
    let folder = scene.testbed.node(NodeIndex(0)).data.display();
    Err(FaultError::NotProved(format!(
        "no node has data files in its folder, such as {folder}; check that the servers write there"
    )))
}

async fn start(
    scene: &mut Scene,
    damaged: &mut Damaged,
    damage: Damage,
    older: Option<OlderCopy>,
) -> Result<Value, FaultError> {
    let (testbed, node) = (Arc::clone(&scene.testbed), damaged.node);
    kill::start(&testbed, &[node]).await?;
    let mut rng = ChaCha8Rng::seed_from_u64(scene.rng.random());
    let work = move || apply(&testbed, node, damage, older.as_ref(), &mut rng);
    let (changes, flips) = blocking("damaging the files of", node, work).await?;
    damaged.flips = flips;
    if changes.is_empty() {
        let folder = scene.testbed.node(node).data.display();
        return Err(FaultError::NotProved(format!(
            "{node} has written no data below {folder}; check that the server keeps its files there"
        )));
    }
    await_takeover(scene, node).await;
    let reaction = Reaction::to_start(scene, node).await?;
    let shown: Vec<String> = changes.iter().take(CHANGES_SHOWN).map(Change::to_string).collect();
    let mut proof = json!({"at_its_start": reaction.to_string(), "damage": shown.join("; ")});
    if changes.len() > CHANGES_SHOWN {
        proof["files_changed"] = changes.len().into();
    }
    if let Some(log) = reaction.log() {
        proof["log"] = log.into();
    }
    Ok(json!({node.to_string(): proof}))
}

fn apply(
    testbed: &Testbed,
    node: NodeIndex,
    damage: Damage,
    older: Option<&OlderCopy>,
    rng: &mut ChaCha8Rng,
) -> io::Result<(Vec<Change>, Option<Flips>)> {
    let (folder, database) = (&testbed.node(node).data, testbed.database());
    let mut candidates = match older {
        Some(older) => older.changed(testbed, node),
        None => data_files(testbed, node, folder).map(|(file, _)| file).collect(),
    };
    let is_whole_folder = older.is_some() && rng.random();
    if !candidates.is_empty() && !is_whole_folder {
        // Files that changed last are likely to be read again, and logs hold what is nowhere else on this node.
        if rng.random() {
            candidates.sort_by_key(|file| !database.is_log(file));
        }
        let skipped = (0..).take_while(|_| rng.random()).count() % candidates.len();
        candidates.rotate_left(skipped);
    }
    let (mut changes, mut flips) = (Vec::new(), None);
    for file in candidates.iter().filter(|file| older.is_some() || damage::holds_data(&folder.join(file))) {
        changes.extend(damage::observe(folder, file, |path| match (damage, older) {
            (_, Some(older)) => damage::put_back(path, &older.0.join(file)),
            (Damage::Flip, None) => Flips::make(path, rng).map(|made| flips = Some(made)),
            (Damage::Truncate, None) => damage::truncate(path, rng),
            (Damage::Remove | Damage::Stale, None) => fs::remove_file(path),
        })?);
        if !changes.is_empty() && !is_whole_folder {
            break;
        }
    }
    Ok((changes, flips))
}

fn data_files(
    testbed: &Testbed,
    node: NodeIndex,
    folder: &Path,
) -> impl Iterator<Item = (PathBuf, fs::Metadata)> {
    files::list(folder).into_iter().filter(move |(file, metadata)| {
        testbed.database().is_data(file) && testbed.has_written(node, metadata)
    })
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

/// A copy of a data folder, beside the node's log. It is removed when dropped.
struct OlderCopy(PathBuf);

impl OlderCopy {
    /// Copies the folder of a paused server, and lets the server continue until the copy is out of date.
    async fn make(testbed: &Testbed, node: NodeIndex) -> Result<OlderCopy, ClusterError> {
        let (from, to) = (testbed.node(node).data.clone(), testbed.node(node).log.with_extension("older"));
        let older = OlderCopy(to.clone());
        testbed.pause(node).await?;
        blocking("copying the files of", node, move || damage::copy(&from, &to)).await?;
        testbed.resume(node).await?;
        let start = Instant::now();
        loop {
            sleep(STALE_AGE.0).await;
            if !older.changed(testbed, node).is_empty() || start.elapsed() > STALE_AGE.1 {
                return Ok(older);
            }
        }
    }

    /// The data files that were written, created or removed since, the most recently written one first.
    fn changed(&self, testbed: &Testbed, node: NodeIndex) -> Vec<PathBuf> {
        let stamp =
            |(file, metadata): (PathBuf, fs::Metadata)| (file, (metadata.len(), metadata.modified().ok()));
        let mut then: BTreeMap<_, _> = data_files(testbed, node, &self.0).map(stamp).collect();
        let now = data_files(testbed, node, &testbed.node(node).data).map(stamp);
        let mut changed: Vec<PathBuf> =
            now.filter(|(file, stamp)| then.remove(file) != Some(*stamp)).map(|(file, _)| file).collect();
        changed.extend(then.into_keys());
        changed
    }
}

impl Drop for OlderCopy {
    fn drop(&mut self) {
        // There is none if the copy failed at once.
        let _ = fs::remove_dir_all(&self.0);
    }
}
