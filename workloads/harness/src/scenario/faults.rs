//! The steps that begin and end faults.

use super::director::{Applied, Director, limited};
use super::nodes::{ALL, Nodes};
use super::outcome::Miss;
use super::step::{Break, Damage, Ending};
use cluster::events::Sighting;
use cluster::faults::ordered::{Aim, Order};
use cluster::faults::{Change, Family, Fault, Shape};
use cluster::task::erased;
use cluster::testbed::Roster;
use cluster::testbed::gate::{Filter, Handling, Interception};
use cluster::{Block, Link, NodeIndex, ProcessState};
use futures_util::future::join_all;
use rand::RngExt;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::sleep;

/// The time by which a fault plans its course, if its step has no `for`.
const USUAL_LENGTH: Duration = Duration::from_secs(5);
const LAUNCH_POLL: Duration = Duration::from_millis(1);

impl Director<'_> {
    pub(super) async fn damage(
        &mut self,
        Break { damage, label, lasts, detach, .. }: &Break,
    ) -> Result<Value, Miss> {
        self.await_launches().await?;
        let lasts = lasts.map(|span| span.draw_time(&mut self.rng));
        let mut fault = damage.fault(self.testbed.hosts().traffic().is_some());
        if fault == Fault::BACKUP && self.faults.iter().any(is_backup) {
            return Err(Miss::Unreached(
                "an earlier backup has not been restored; add a step `restore`".to_owned(),
            ));
        }
        let aims = self.aims(damage, &mut fault).await?;
        self.logs.skip();
        let at = self.sighting.as_ref().map(|sighting| sighting.text.clone());
        if fault.is_prompt() || matches!(damage, Damage::Intercept { .. }) {
            self.stand_still();
        } else {
            self.let_go().await;
        }
        let seed = if let Damage::Fault { seed, .. } = damage { *seed } else { None };
        let choice = seed.unwrap_or_else(|| self.rng.random());
        let order = |aim| Order { fault, aim, lasts: lasts.unwrap_or(USUAL_LENGTH), choice, at: at.clone() };
        if let Some(time) = detach {
            let Ok([aim]) = <[Aim; 1]>::try_from(aims) else {
                return Err(Miss::Unreached("only one node at a time can leave with `detach`".to_owned()));
            };
            return self.detach_start(order(aim), label.clone(), *time).await;
        }
        let started = join_all(aims.into_iter().map(|aim| self.nemesis.start(order(aim)))).await;

        let is_isolation = matches!(damage, Damage::Isolate(_));
        let is_hold = matches!(damage, Damage::Intercept { handling: Handling::Hold | Handling::Copy, .. });
        let mut numbers = Vec::new();
        let mut hit = Vec::new();
        let mut failure = None;
        for one in started {
            match one {
                Ok(in_force) => {
                    numbers.push(in_force.number());
                    hit.extend_from_slice(&in_force.nodes);
                    self.faults.push(Applied { in_force, label: label.clone(), is_isolation, is_hold });
                }
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)?;
        self.begun.clone_from(&numbers);
        label.iter().for_each(|label| self.roles.give(label, hit.clone()));
        self.discard_unsent().await;
        let is_new = |applied: &Applied| numbers.contains(&applied.in_force.number());
        // Only now, so that no message slips through between the two isolations.
        self.undo(|applied| is_isolation && applied.is_isolation && !is_new(applied)).await?;
        if let Some(time) = lasts {
            self.sleep(time).await?;
        }
        if lasts.is_some() || damage.ends_with_step() {
            self.undo(is_new).await?;
        }
        Ok(json!({"nodes": hit.iter().map(|node| self.roles.name(*node)).collect::<Vec<_>>()}))
    }

    /// One aim for each fault of a step. A partition may get a more fitting name.
    async fn aims(&mut self, damage: &Damage, fault: &mut Fault) -> Result<Vec<Aim>, Miss> {
        let links = |from: &[NodeIndex], to: &[NodeIndex]| {
            let pairs = from.iter().flat_map(|from| to.iter().map(|to| Link::new(*from, *to)));
            let links: BTreeSet<Link> = pairs.filter(|link| link.from != link.to).collect();
            if links.is_empty() {
                Err(Miss::Unreached("there is no link between its nodes".to_owned()))
            } else {
                Ok(links)
            }
        };
        Ok(match damage {
            Damage::Fault { on: None, .. } => vec![Aim::Nodes(Vec::new())],
            Damage::Fault { fault: Fault::Member(Change::Grow), on: Some(nodes), .. } => {
                vec![Aim::Nodes(self.select(nodes, self.testbed.all_nodes().len()).await?)]
            }
            Damage::Fault { on: Some(nodes), .. } => {
                let nodes = self.any_nodes(nodes).await?;
                if matches!(fault.family(), Family::Partition | Family::Packet | Family::Backup)
                    || matches!(fault, Fault::Power(_) | Fault::Upgrade(_))
                {
                    vec![Aim::Nodes(nodes)]
                } else {
                    // So that each node can be started by itself.
                    nodes.into_iter().map(|node| Aim::Nodes(vec![node])).collect()
                }
            }
            Damage::Isolate(nodes) => {
                let side = self.any_nodes(nodes).await?;
                links(
                    &side,
                    &self.testbed.indexes().filter(|node| !side.contains(node)).collect::<Vec<_>>(),
                )?;
                if side.len() > 1 {
                    *fault = Fault::Partition(Shape::Minority);
                }
                vec![Aim::Nodes(side)]
            }
            Damage::Cut(one, other) => {
                let one = self.any_nodes(one).await?;
                let other = self.any_nodes(other).await?;
                *fault = Fault::Partition(Shape::Bridge);
                vec![Aim::Links(&links(&one, &other)? | &links(&other, &one)?, Block::Packets)]
            }
            Damage::Intercept { handling, pattern, from, to, limit } => {
                let from = self.any_nodes(from).await?;
                let to = self.any_nodes(to).await?;
                let links = links(&from, &to)?;
                vec![match fault {
                    Fault::Partition(Shape::OneWay) => Aim::Links(links, Block::Payload),
                    Fault::Partition(_) => Aim::Links(links, Block::Packets),
                    _ => Aim::Messages(Interception {
                        handling: *handling,
                        filter: Filter { pattern: pattern.clone(), from, to },
                        limit: limit.map_or(u32::MAX, |span| span.draw(&mut self.rng) as u32),
                    }),
                }]
            }
        })
    }

    /// A node that ends before it sends a message has sent no later one either.
    async fn discard_unsent(&self) {
        if let (Some(sighting), Some(traffic)) = (&self.sighting, self.testbed.hosts().traffic())
            && self.is_before_send
            && self.has_ended(sighting.node).await
        {
            traffic.gate.discard_from(sighting.node);
        }
    }

    async fn has_ended(&self, node: NodeIndex) -> bool {
        !matches!(self.testbed.state(node).await, ProcessState::Running { .. } | ProcessState::Paused { .. })
    }

    /// Whether no server runs before a further step starts it. A fault that is not prompt may do that by itself.
    pub(super) async fn keeps_all_down(&self) -> bool {
        self.starts.is_empty()
            && self.detached.is_none()
            && self.faults.iter().all(|applied| applied.in_force.fault().is_prompt())
            && self.ended_nodes().await.len() == self.testbed.nodes().len()
    }

    async fn ended_nodes(&self) -> Vec<NodeIndex> {
        let mut ended = Vec::new();
        for node in self.testbed.indexes() {
            ended.extend(self.has_ended(node).await.then_some(node));
        }
        ended
    }

    pub(super) async fn end(&mut self, ending: Ending, names: &Nodes) -> Result<Value, Miss> {
        self.await_launches().await?;
        let has_label = |applied: &Applied| {
            names.0.iter().any(|name| name == ALL || applied.label.as_ref() == Some(name))
        };
        let of_nodes = names
            .0
            .iter()
            .filter(|name| self.faults.iter().all(|applied| applied.label.as_ref() != Some(name)));
        let of_nodes = Nodes(of_nodes.cloned().collect());
        let mut nodes = Vec::new();
        if ending != Ending::Release && !of_nodes.0.is_empty() {
            nodes = self.any_nodes(&of_nodes).await?;
        }
        let ended = self.ended_nodes().await;
        let has_ended_server = |applied: &Applied| {
            let family = applied.in_force.fault().family();
            let is_on_links =
                matches!(family, Family::Partition | Family::Packet | Family::Message | Family::Client);
            !is_on_links
                && !matches!(family, Family::Pause | Family::Member | Family::Backup)
                && applied.in_force.nodes.iter().any(|node| ended.contains(node))
        };
        let is_chosen = |applied: &Applied| {
            let hit = &applied.in_force.nodes;
            let is_kind = match ending {
                Ending::Start => has_ended_server(applied),
                Ending::Resume => is_pause(applied),
                Ending::Release => applied.is_hold,
                Ending::Restore { .. } => is_backup(applied),
                Ending::Heal if is_backup(applied) => {
                    applied.label.as_ref().is_some_and(|own| names.0.contains(own))
                }
                Ending::Heal => true,
            };
            is_kind && (has_label(applied) || hit.iter().any(|node| nodes.contains(node)))
        };
        let had_fault = self.faults.iter().any(is_chosen);
        match ending {
            Ending::Heal => self.heal_and_attach(is_chosen).await?,
            Ending::Restore { .. } => self.heal_and_attach(|_| true).await?,
            Ending::Start | Ending::Resume | Ending::Release => {}
        }
        let chosen = self.faults.iter().filter(|applied| is_chosen(applied));
        let numbers: Vec<u64> = chosen.map(|applied| applied.in_force.number()).collect();
        if !had_fault && numbers.is_empty() && (ending != Ending::Heal || names.0 != [ALL]) {
            return Err(Miss::Unreached(format!(
                "no earlier step has left such a fault on {}",
                names.0.join(", ")
            )));
        }
        self.logs.skip();
        self.stand_still();
        // The watch could hold a server in its start, so then no step but a request waits for that.
        let is_watched = self.watch_ahead_of_end().await;
        if ending == Ending::Start || is_watched {
            let restarts = |applied: &mut Applied| is_chosen(applied) && has_ended_server(applied);
            // A pause cannot end before a server that was killed in it runs again.
            let waits = ending == Ending::Heal
                && self.faults.iter().any(|applied| is_chosen(applied) && is_killed_pause(applied, &ended));
            for Applied { in_force, .. } in self.faults.extract_if(.., restarts) {
                self.launching.extend(&in_force.nodes);
                self.starts.spawn(erased(self.nemesis.end(in_force)));
            }
            if waits {
                self.await_launches().await?;
            }
        }
        if ending == Ending::Start {
            return Ok(json!({}));
        }
        if let Ending::Restore { detach: Some(time) } = ending {
            self.undo_all_but_backup().await?;
            self.let_go().await;
            let backup = self.faults.pop().expect("the step has found a backup");
            return self.detach_restore(backup.in_force, time).await;
        }
        self.undo(is_chosen).await?;
        if ending == Ending::Release && numbers.iter().all(|number| self.nemesis.has_missed(*number)) {
            return Err(Miss::Unreached(
                "nothing was held; send a request meanwhile, and compare the step with `assay events`"
                    .to_owned(),
            ));
        }
        Ok(json!({}))
    }

    pub(super) async fn undo(&mut self, is_chosen: impl Fn(&Applied) -> bool) -> Result<(), Miss> {
        if !self.faults.iter().any(|applied| is_backup(applied) && is_chosen(applied)) {
            return self.undo_together(&is_chosen).await;
        }
        self.undo_all_but_backup().await.and(self.undo_together(&is_backup).await)
    }

    /// Precedes a restore, since the end of another fault could start a server in the middle of it.
    async fn undo_all_but_backup(&mut self) -> Result<(), Miss> {
        self.undo_together(&|applied| !is_backup(applied)).await.and(self.await_starts().await)
    }

    /// Ends some faults at the same time, since a server may answer only when its peers run.
    pub(super) async fn undo_together(&mut self, is_chosen: &impl Fn(&Applied) -> bool) -> Result<(), Miss> {
        let ended = self.ended_nodes().await;
        let pauses = self.faults.iter().filter(|applied| is_chosen(applied) && is_pause(applied));
        let resumed: Vec<NodeIndex> = pauses.flat_map(|applied| applied.in_force.nodes.clone()).collect();
        let is_free =
            |sighting: &mut Sighting| resumed.contains(&sighting.node) || ended.contains(&sighting.node);
        let free: Vec<Sighting> = self.frozen.extract_if(.., is_free).collect();
        for mut sighting in free {
            sighting.release_call().await;
        }
        let mut outcome = Ok(());
        let roster = self.testbed.roster();
        for pass in Pass::ALL {
            let is_due =
                |applied: &mut Applied| is_chosen(applied) && Pass::of(applied, &ended, roster) == pass;
            let ends = self.faults.extract_if(.., is_due).map(|applied| self.nemesis.end(applied.in_force));
            outcome = join_all(ends.collect::<Vec<_>>()).await.into_iter().fold(outcome, Result::and);
        }
        Ok(outcome?)
    }

    /// Waits until the servers of earlier `start` steps have processes.
    pub(super) async fn await_launches(&mut self) -> Result<(), Miss> {
        while let Some(&node) = self.launching.first() {
            while let Some(started) = self.starts.try_join_next() {
                started.map_err(std::io::Error::other)??;
            }
            if self.starts.is_empty() || !self.has_ended(node).await {
                self.launching.remove(&node);
            } else {
                limited(self.stop, Duration::MAX, sleep(LAUNCH_POLL)).await?;
            }
        }
        Ok(())
    }

    /// Waits until these servers answer, as far as other faults allow that. Each has the store's time limit for a start.
    pub(super) async fn await_starts(&mut self) -> Result<(), Miss> {
        let mut outcome = Ok(());
        while let Some(started) = self.starts.join_next().await {
            outcome = outcome.and(started.map_err(std::io::Error::other)?);
        }
        self.launching.clear();
        Ok(outcome?)
    }
}

/// The order in which faults end together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    First,
    /// A server that was killed in a pause must run again before the pause can end.
    KilledPause,
    /// A change of the members needs a cluster that works.
    FirstMembers,
    /// They leave last, so that the cluster does not become smaller than it was.
    Spares,
}

impl Pass {
    const ALL: [Pass; 4] = [Pass::First, Pass::KilledPause, Pass::FirstMembers, Pass::Spares];

    fn of(applied: &Applied, ended: &[NodeIndex], roster: &Roster) -> Pass {
        if is_killed_pause(applied, ended) {
            Pass::KilledPause
        } else if applied.in_force.fault().family() != Family::Member {
            Pass::First
        } else if applied.in_force.nodes.iter().any(|node| roster.is_spare(*node)) {
            Pass::Spares
        } else {
            Pass::FirstMembers
        }
    }
}

fn is_backup(applied: &Applied) -> bool {
    applied.in_force.fault() == Fault::BACKUP
}

fn is_pause(applied: &Applied) -> bool {
    applied.in_force.fault().family() == Family::Pause
}

/// Whether it is a pause of one of the servers that have `ended`.
fn is_killed_pause(applied: &Applied, ended: &[NodeIndex]) -> bool {
    is_pause(applied) && applied.in_force.nodes.iter().any(|node| ended.contains(node))
}
