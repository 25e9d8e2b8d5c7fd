//! The step `activity`, and the faults with `same-state`.

use super::director::{Director, limited};
use super::nodes::Nodes;
use super::outcome::Miss;
use super::step::{Activity, Break, Damage};
use crate::activity::{Failure, Progress, Recovery, Runner, SEED_MAX};
use cluster::task::erased;
use evidence::steps::SKIPPED;
use futures_util::future::BoxFuture;
use rand::RngExt;
use serde_json::{Value, json};
use std::io;
use std::sync::Arc;

impl Director<'_> {
    fn runner(&self) -> Result<Arc<Runner>, Miss> {
        self.runner
            .clone()
            .ok_or_else(|| Miss::Unreached("the store has no activities and no `state`".to_owned()))
    }

    /// The executions of a step, one after the other. They end at the first failure.
    async fn executions(
        &mut self,
        Activity { name, on, seed, count, .. }: &Activity,
    ) -> Result<BoxFuture<'static, Result<String, Failure>>, Miss> {
        let runner = self.runner()?;
        let nodes = self.select(on, self.testbed.members()).await?;
        let nodes: Vec<_> = nodes.into_iter().map(|node| (node, self.roles.name(node).to_owned())).collect();
        let first = seed.unwrap_or_else(|| self.rng.random_range(0..=SEED_MAX));
        let seeds = first..first.saturating_add(count.draw(&mut self.rng) as u32);
        let name = name.clone();
        Ok(erased(async move {
            let mut output = String::new();
            for seed in seeds {
                for node in &nodes {
                    output = runner.perform(&name, node.clone(), seed).await?;
                }
            }
            Ok(output)
        }))
    }

    /// An event stays held during the step, so that the activity can meet the store in the middle of other work.
    pub(super) async fn activity(&mut self, step: &Activity) -> Result<Value, Miss> {
        self.standstill = None;
        self.await_launches().await?;
        if self.sighting.is_none() && step.detach.is_none() {
            self.discard_watches();
            self.await_starts().await?;
        }
        self.logs.skip();
        let executions = self.executions(step).await?;
        if step.is_left_open() && self.precedes_images {
            self.deferred.get_mut().push(executions);
            return Ok(json!({"detached": true}));
        }
        if step.is_left_open() {
            self.watch_ahead().await;
        }
        let mut task = tokio::spawn(executions);
        let time = step.detach.map_or(std::time::Duration::MAX, |span| span.draw_time(&mut self.rng));
        let ended = if step.is_left_open() { Ok(None) } else { limited(self.stop, time, &mut task).await };
        let Ok(Some(ended)) = ended else {
            self.open_activities.push(task);
            return ended.map(|_| json!({"detached": true}));
        };
        match ended.map_err(io::Error::other)? {
            Ok(output) => Ok(json!({"output": output})),
            Err(failure) if step.is_optional => Ok(json!({SKIPPED: failure.text})),
            Err(failure) => Err(Miss::Unexpected(failure.text)),
        }
    }

    /// Waits for the detached activities, each of which has a time limit. Faults may have made them fail.
    pub(super) async fn await_activities(&mut self) -> Result<(), Miss> {
        for task in self.open_activities.drain(..) {
            let _ = task.await.map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Injects a fault with `same-state`. The fault comes even if no comparison is possible, since later steps may rely on it.
    pub(super) async fn restart_quietly(
        &mut self,
        step: &Break,
        recovery: Recovery<'_>,
    ) -> Result<Value, Miss> {
        let runner = self.runner()?;
        if !self.faults.is_empty() {
            return Err(Miss::Unreached(
                "`same-state` needs a healthy store; heal the other faults first".to_owned(),
            ));
        }
        self.discard_watches();
        self.let_go().await;
        self.await_starts().await?;
        self.await_open().await?;
        self.await_activities().await?;
        let mut progress = runner.begin_comparison(recovery).await;
        let mut step = step.clone();
        let answer = self.damage(&step).await?;
        let nodes: Vec<String> = serde_json::from_value(answer["nodes"].clone()).map_err(io::Error::from)?;
        let fault = step.damage.fault(false);
        step.damage = Damage::Fault { fault, on: Some(Nodes(nodes.clone())), seed: None };
        loop {
            self.let_go().await;
            progress = match progress {
                Progress::Restart(comparison) => {
                    runner.compare_after(comparison, (fault, &nodes), recovery).await
                }
                Progress::Decided => return Ok(answer),
                Progress::Undecided(why) => {
                    return Err(Miss::Unreached(format!("no state was compared: {why}")));
                }
            };
            if let Progress::Restart(_) = progress {
                // The end of the run's time must not drop a difference that only lacks its control.
                let stop = std::mem::replace(&mut self.stop, self.interrupt);
                let restarted = self.damage(&step).await;
                self.stop = stop;
                restarted?;
            }
        }
    }
}
