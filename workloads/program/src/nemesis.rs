//! Injects faults during the load, one after the other, and records them with their proof.

use crate::{deployment::Deployment, fault::Fault, node::NodeError, record::ShownRecorder};
use checker::history::event::What;
use rand::{RngExt, SeedableRng, seq::SliceRandom};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    io,
    time::{Duration, Instant},
};
use tokio::time::{sleep, sleep_until};

/// Random stream of the faults.
const STREAM: u64 = 101;
/// Minimum time for a fault and the quiet time before it, if there is time for several of each kind.
const TURN_MIN: Duration = Duration::from_secs(6);
/// Share of that time that is quiet.
const QUIET: f64 = 0.4;
/// The same for a fault during which nothing is served, because it hits all nodes.
const QUIET_OUTAGE: f64 = 0.8;
/// Share of the load after the last fault, in which the nodes can recover.
const RECOVERY: f64 = 0.15;
/// Time between two looks whether processes have ended by themselves.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The faults of a run.
pub(crate) struct Plan {
    pub(crate) faults: Vec<Fault>,
    pub(crate) fault_time: Option<Duration>,
    pub(crate) seed: u64,
    pub(crate) begins: Instant,
    pub(crate) ends: Instant,
}

/// The outcome of all faults.
#[derive(Debug, Default)]
pub(crate) struct Struck {
    /// Faults that could not be injected.
    pub(crate) errors: Vec<String>,
    /// Faults that could not be undone.
    pub(crate) not_healed: Vec<String>,
    /// Number of partitions, and of messages that they dropped.
    pub(crate) partitions: u64,
    pub(crate) dropped: u64,
}

/// The data needed to undo a fault.
enum Active {
    Killed(Vec<usize>),
    Paused(Vec<usize>),
    Cut,
}

impl Plan {
    /// Injects faults until the load ends. All are undone then. Returns early if no process is left.
    pub(crate) async fn carry_out(
        self,
        all: &mut Deployment,
        recorder: &ShownRecorder,
    ) -> io::Result<Struck> {
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(STREAM);
        let mut struck = Struck::default();
        let time = self.ends.saturating_duration_since(self.begins).mul_f64(1.0 - RECOVERY);
        let kinds = u32::try_from(self.faults.len()).unwrap_or(u32::MAX);
        if kinds > 0 {
            let rounds = (time.as_secs_f64() / (TURN_MIN * kinds).as_secs_f64()).floor().max(1.0) as u32;
            let turn = time / (rounds * kinds);
            let nodes = all.targets().len();
            // A majority of the nodes with clients can go on; of one or two nodes, one is hit.
            let minority = ((all.nodes.ids().len() - 1) / 2).max(1);
            let (mut number, mut turns) = (0, BTreeMap::<Fault, Turns>::new());
            for round in 0..rounds {
                let mut order = self.faults.clone();
                order.shuffle(&mut rng);
                for (index, fault) in (0..).zip(order) {
                    let quiet = if nodes == 1 || fault == Fault::KillAll { QUIET_OUTAGE } else { QUIET };
                    let lasts = self.fault_time.unwrap_or(turn.mul_f64(1.0 - quiet)).min(turn);
                    let ends = self.begins + turn * (round * kinds + index + 1);
                    if !wait(all, ends - lasts).await {
                        return Ok(struck);
                    }
                    let hit = match fault {
                        Fault::KillAll => (0..nodes).collect(),
                        Fault::Kill | Fault::Pause | Fault::Partition => {
                            turns.entry(fault).or_default().take(nodes, minority, &mut rng)
                        }
                    };
                    strike(fault, &hit, number, ends, all, recorder, &mut struck).await?;
                    number += 1;
                }
            }
        }
        wait(all, self.ends).await;
        Ok(struck)
    }
}

/// Waits until a time. Returns `false` early if no process runs.
async fn wait(all: &mut Deployment, until: Instant) -> bool {
    loop {
        all.note_ended().await;
        if !all.nodes.any_runs() {
            return false;
        }
        let now = Instant::now();
        if now >= until {
            return true;
        }
        sleep(LOOK_EVERY.min(until - now)).await;
    }
}

async fn strike(
    fault: Fault,
    hit: &[usize],
    number: u64,
    ends: Instant,
    all: &mut Deployment,
    recorder: &ShownRecorder,
    struck: &mut Struck,
) -> io::Result<()> {
    let f = fault.name().to_owned();
    match begin(fault, hit, all).await {
        Ok((active, value, proof)) => {
            recorder.append(What::NemesisStart { f: f.clone(), fault: number, value, proof })?;
            sleep_until(ends.into()).await;
            match undo(active, all, struck).await {
                Ok(proof) => recorder.append(What::NemesisEnd { f, fault: number, proof })?,
                Err(error) => {
                    let error = error.to_string();
                    struck.not_healed.push(format!("{f} could not be undone: {error}"));
                    recorder.append(What::NemesisError { f, fault: number, error })?;
                }
            };
        }
        Err(error) => {
            let error = error.to_string();
            struck.errors.push(format!("{f} had no effect: {error}"));
            recorder.append(What::NemesisError { f, fault: number, error })?;
        }
    }
    Ok(())
}

/// The nodes that a kind of fault hits. Every node has its turn before one is hit again, so that a leader is not spared.
#[derive(Debug, Default)]
struct Turns(Vec<usize>);

impl Turns {
    fn take(&mut self, nodes: usize, at_most: usize, rng: &mut ChaCha8Rng) -> Vec<usize> {
        let hit = rng.random_range(1..=at_most);
        if self.0.len() < hit {
            let mut others: Vec<usize> = (0..nodes).filter(|node| !self.0.contains(node)).collect();
            others.shuffle(rng);
            self.0.extend(others);
        }
        self.0.drain(..hit).collect()
    }
}

/// Injects a fault. Returns how to undo it, the nodes that it hits, and the proof.
async fn begin(
    fault: Fault,
    hit: &[usize],
    all: &mut Deployment,
) -> Result<(Active, Value, Value), NodeError> {
    let name = |all: &Deployment, at: usize| all.targets()[at].clone();
    let value = json!({ "nodes": hit.iter().map(|at| name(all, *at)).collect::<Vec<_>>() });
    let mut proof = serde_json::Map::new();
    match fault {
        Fault::Kill | Fault::KillAll => {
            for &at in hit {
                proof.insert(name(all, at), all.kill(at).await?.into());
            }
            Ok((Active::Killed(hit.to_vec()), value, json!({ "ended": proof })))
        }
        Fault::Pause => {
            for &at in hit {
                proof.insert(name(all, at), all.pause(at, true).await?.into());
            }
            Ok((Active::Paused(hit.to_vec()), value, json!({ "state": proof })))
        }
        Fault::Partition => {
            let rest: Vec<usize> = (0..all.targets().len()).filter(|at| !hit.contains(at)).collect();
            Ok((Active::Cut, value, all.cut(hit, &rest).await?))
        }
    }
}

async fn undo(active: Active, all: &mut Deployment, struck: &mut Struck) -> Result<Value, NodeError> {
    match active {
        Active::Killed(hit) => {
            all.restart(&hit).await?;
            Ok(json!({ "state": "ready" }))
        }
        Active::Paused(hit) => {
            for at in hit {
                all.pause(at, false).await?;
            }
            Ok(json!({ "state": "running" }))
        }
        Active::Cut => {
            let dropped = all.open().await?;
            struck.partitions += 1;
            struck.dropped += dropped;
            Ok(json!({ "dropped": dropped }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_is_hit_before_one_is_hit_again() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let mut turns = Turns::default();
        for _ in 0..10 {
            let mut round: Vec<usize> = (0..3).flat_map(|_| turns.take(3, 1, &mut rng)).collect();
            round.sort_unstable();
            assert_eq!(round, [0, 1, 2]);
        }
        for _ in 0..100 {
            let hit = turns.take(5, 2, &mut rng);
            assert!(hit.len() <= 2 && hit.iter().all(|node| *node < 5), "{hit:?}");
            assert!(hit.len() < 2 || hit[0] != hit[1]);
        }
    }
}
