//! Kills a process during activities that are rarely interrupted.
//!
//! `after-election`: the leader is killed, and then its successor as soon as it is elected. `while-lagging`: a follower
//! is paused until it is many entries behind, and killed before it catches up. `in-defrag`, `in-snapshot`,
//! `in-compaction`: a member is killed 0-250 ms after the start of this task. `loop`: a member is killed repeatedly,
//! 20-800 ms after each start.
//!
//! Proof: the same as for a kill, and the interrupted activity. Undone when each node answers itself. Every cluster
//! supports it if the system supports the request.

use super::kill::{self, Killed};
use crate::NodeIndex;
use crate::faults::Target;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged, names};
use crate::faults::repeat::Repeating;
use crate::task::erased;
use evidence::faults::Moment;
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use tokio_stream::StreamExt;

/// Time limit for the election of a new leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// Maximum time for which a follower is paused to fall behind.
const LAG_TIMEOUT: Duration = Duration::from_secs(8);
/// Time without a new entry after which the load counts as ended: the follower then falls no further behind.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// Minimum number of entries by which it must be behind.
const LAG_MIN: u64 = 10;
/// Time from a start to the next kill in a crash loop, in ms.
const UPTIME_MS: std::ops::RangeInclusive<u64> = 20..=800;
/// Number of revisions that a compaction keeps.
const KEPT: i64 = 20;

#[derive(Debug)]
struct CrashLoop {
    node: NodeIndex,
    crashes: Option<Repeating<Result<u64, FaultError>>>,
}

impl Active for CrashLoop {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let crashes = match &mut self.crashes {
                Some(crashes) => crashes.end().await?,
                None => Ok(0),
            };
            let revived = kill::revive_all(scene, &[self.node]).await?;
            Ok(merged(revived, json!({"crashes": 1 + crashes?})))
        })
    }
}

pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    moment: Moment,
) -> Result<Option<Injection>, FaultError> {
    let target = match moment {
        Moment::Election => Target::Leader,
        Moment::Lag => Target::Follower,
        Moment::Defrag | Moment::Snapshot | Moment::Compaction | Moment::Start => Target::One,
    };
    let Some(&node) = scene.take_members(target).first() else { return Ok(None) };
    let act_at = Instant::now();
    let testbed = Arc::clone(&scene.testbed);
    let delay = Duration::from_millis(scene.rng.random_range(0..=250));
    let mut nodes = vec![node];
    let proof = match moment {
        Moment::Election => after_election(scene, node, &mut nodes).await,
        Moment::Lag => while_lagging(scene, node).await,
        Moment::Defrag => {
            let busy = tokio::spawn(erased({
                let testbed = Arc::clone(&testbed);
                async move { Some(testbed.database().admin()?.defragment(node).await) }
            }));
            sleep(delay).await;
            let killed = kill::start(&testbed, &nodes).await;
            killed.map(|proof| merged(proof, json!({"defrag": under_way(&busy, delay)})))
        }
        Moment::Snapshot => match scene.admin()?.snapshot(node).await {
            Ok(mut snapshot) => {
                let first = snapshot.next().await.and_then(Result::ok).unwrap_or(0);
                let killed = kill::start(&testbed, &nodes).await;
                killed.map(|proof| merged(proof, json!({"snapshot": {"first_part_bytes": first}})))
            }
            Err(error) => Err(FaultError::NotProved(format!("{node} begins no snapshot: {error}"))),
        },
        Moment::Compaction => in_compaction(scene, node, delay).await,
        Moment::Start => {
            let proof = kill::start(&testbed, &nodes).await;
            let detail = json!({"nodes": names(&nodes)});
            let crashes = proof.is_ok().then(|| crash_again(scene, node));
            return Ok(Some(Injection {
                active: Box::new(CrashLoop { node, crashes }),
                detail,
                act_at,
                proof,
            }));
        }
    };
    let detail = json!({"nodes": names(&nodes)});
    Ok(Some(Injection { active: Box::new(Killed(nodes)), detail, act_at, proof }))
}

fn under_way<T>(task: &tokio::task::JoinHandle<T>, after: Duration) -> Value {
    json!({"killed_after_ms": after.as_millis() as u64, "had_answered": task.is_finished()})
}

async fn after_election(
    scene: &mut Scene,
    first: NodeIndex,
    nodes: &mut Vec<NodeIndex>,
) -> Result<Value, FaultError> {
    let testbed = Arc::clone(&scene.testbed);
    let proof = kill::start(&testbed, &[first]).await?;
    let start = Instant::now();
    let second = loop {
        match scene.leader().await.filter(|&leader| leader != first) {
            Some(leader) => break leader,
            // Other faults may prevent an election. The first kill has taken effect.
            None if scene.is_rough && start.elapsed() > scene.patience() => return Ok(proof),
            None if start.elapsed() > ELECTION_TIMEOUT.max(testbed.database().limits().start / 2) => {
                return Err(FaultError::NotProved(format!("no leader was elected after {first}")));
            }
            None => sleep(Duration::from_millis(5)).await,
        }
    };
    let elected_ms = start.elapsed().as_millis() as u64;
    if !scene.take_node(second) {
        if scene.is_rough {
            return Ok(proof);
        }
        return Err(FaultError::NotProved(format!("another fault holds the new leader, {second}")));
    }
    nodes.push(second);
    let proof = merged(proof, kill::start(&testbed, &[second]).await?);
    Ok(merged(proof, json!({"elected": second.to_string(), "elected_after_ms": elected_ms})))
}

async fn while_lagging(scene: &mut Scene, node: NodeIndex) -> Result<Value, FaultError> {
    let testbed = Arc::clone(&scene.testbed);
    let wanted: u64 = scene.rng.random_range(50..=500);
    let admin = scene.admin()?;
    testbed.pause(node).await?;
    let (start, at_pause) = (Instant::now(), admin.committed().await);
    let (mut lag, mut grown_at) = (0, start);
    while lag < wanted && start.elapsed() < LAG_TIMEOUT && grown_at.elapsed() < IDLE_TIMEOUT {
        sleep(Duration::from_millis(20)).await;
        let now = admin.committed().await.saturating_sub(at_pause);
        if now > lag {
            (lag, grown_at) = (now, Instant::now());
        }
    }
    let proof = kill::start(&testbed, &[node]).await?;
    if lag < LAG_MIN {
        return Err(FaultError::NotProved(format!("{node} lags by {lag} entries only")));
    }
    Ok(merged(proof, json!({"lag_entries": lag})))
}

async fn in_compaction(scene: &Scene, node: NodeIndex, delay: Duration) -> Result<Value, FaultError> {
    let testbed = &scene.testbed;
    let asked = scene.admin()?.revision(node).await;
    let newest =
        asked.map_err(|error| FaultError::NotProved(format!("{node} tells no revision: {error}")))?;
    let revision = (newest - KEPT).max(1);
    let busy = tokio::spawn(erased({
        let testbed = Arc::clone(testbed);
        async move { Some(testbed.database().admin()?.compact(node, revision).await) }
    }));
    sleep(delay).await;
    let proof = kill::start(testbed, &[node]).await?;
    let compaction = merged(under_way(&busy, delay), json!({"revision": revision}));
    Ok(merged(proof, json!({"compaction": compaction})))
}

/// Starts and kills the process repeatedly until stopped. Returns the number of kills.
fn crash_again(scene: &Scene, node: NodeIndex) -> Repeating<Result<u64, FaultError>> {
    let (testbed, mut rng) = (Arc::clone(&scene.testbed), scene.rng.clone());
    Repeating::start(|mut until| async move {
        let mut crashes = 0;
        while until.goes_on() {
            testbed.start_node(node).await?;
            if !until.wait(Duration::from_millis(rng.random_range(UPTIME_MS))).await {
                break;
            }
            crashes += u64::from(testbed.kill(node).await?.is_some());
        }
        Ok(crashes)
    })
}
