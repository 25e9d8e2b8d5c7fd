//! One request in one situation: the fault, the adapter's recovery, and the judgement.

use super::caller::{Answer, Call, Caller};
use super::candidate::{Candidate, POLL};
use super::outcome::{CheckError, Ending, Mistake, Situation};
use super::probe::{Kind, Probe, VALUES};
use crate::protocol::error_code::is_about_data;
use crate::workload::Sender;
use crate::{Mix, Store, WorkloadName};
use cluster::NodeIndex;
use cluster::relay::{Cut, Half, Relay};
use serde_json::Value;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Far from the workload's own keys and values, and unlikely to appear in traffic by chance.
const FIRST_NUMBER: u32 = 731_904_257;
/// Number of writes in a row that make an adapter notice the state of its pooled connections.
const POOL_WRITES: usize = 4;

pub(super) struct Trials<'a> {
    pub(super) store: &'a Store,
    mix: &'a Mix,
    /// Supplies the writes that show whether the adapter serves.
    workload: Box<dyn Sender>,
    observer: Caller,
    candidate: Candidate,
    relay: Relay,
    deadline: Duration,
    number: u32,
}

/// How far a fault reached the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// The request had fewer exchanges.
    Spared,
    /// The fault came too late, or may have hit other traffic.
    Doubtful,
    /// The lost answer preceded the effect.
    Early,
    Hit,
}

/// A trial in which the adapter made no mistake.
pub(super) struct Seen {
    pub(super) reach: Reach,
    pub(super) answer: Answer,
    pub(super) effects: usize,
    /// Whether the adapter gave no answer while the fault lasted.
    pub(super) has_waited: bool,
}

impl<'a> Trials<'a> {
    pub(super) async fn start(
        store: &'a Store,
        name: WorkloadName,
        mix: &'a Mix,
        deadline: Duration,
    ) -> Result<Trials<'a>, CheckError> {
        let pid = store.adapter_pids(0).await.first().copied();
        let pid = pid.ok_or_else(|| CheckError::Ended("before any request".to_owned()))?;
        let port = store
            .subject
            .system_file()
            .and_then(|(file, _)| file.role(NodeIndex(0), store.subject.members).port);
        let relay = Relay::beside(pid, port).await?;
        let workload = name.create(mix);
        let candidate =
            Candidate::start(store, &relay, workload.setup(&store.connections.ids), deadline).await?;
        let observer = Caller { connections: store.connections.clone(), node: NodeIndex(0), deadline };
        let mut trials =
            Trials { store, mix, workload, observer, candidate, relay, deadline, number: FIRST_NUMBER };
        trials.await_service(trials.candidate.caller.clone()).await?;
        if trials.relay.take_sent().is_empty() { Err(CheckError::NoTraffic) } else { Ok(trials) }
    }

    /// The adapter that the store has started for a node.
    pub(super) fn adapter_of(&self, node: NodeIndex) -> Caller {
        Caller { node, ..self.observer.clone() }
    }

    pub(super) async fn prepare(&mut self, kind: Kind, observer: Caller) -> Result<Probe, CheckError> {
        self.number += VALUES;
        Probe::prepare(kind, self.number, self.mix, &observer).await
    }

    /// A write that no probe counts.
    pub(super) fn any_write(&mut self) -> Value {
        self.workload.any_write().body.into()
    }

    /// A loss hits the request's exchange with this index. The server then has the time `grace` to show the effect.
    pub(super) async fn run(
        &mut self,
        kind: Kind,
        situation: Situation,
        exchange: usize,
        grace: Duration,
    ) -> Result<Seen, CheckError> {
        let mut probe = self.prepare(kind, self.observer.clone()).await?;
        let mut trap = None;
        match situation {
            Situation::Healthy => {}
            Situation::Absent => {
                self.relay.refuse().await;
                self.use_up_connections().await;
            }
            Situation::Lost(half, _) => trap = Some(self.relay.lose(half, exchange)),
        }
        let mut call = Call::begin(self.candidate.caller.clone(), probe.request());
        let cut = tokio::select! {
            biased;
            Some(cut) = async { trap.as_mut()?.await.ok() } => Some(cut),
            _ = call.wait(self.deadline) => None,
        };
        drop(trap);
        let sent_before = self.relay.take_sent();
        let mut effects_before = Ok(0);
        let reach = match (situation, cut) {
            (Situation::Healthy | Situation::Absent, _) => {
                let succeeded = call.wait(Duration::ZERO).await.is_ok();
                if succeeded == (situation == Situation::Healthy) { Reach::Hit } else { Reach::Doubtful }
            }
            (Situation::Lost(..), None) => Reach::Spared,
            (Situation::Lost(half, ending), Some(mut cut)) => {
                sleep(grace).await;
                if ending != Ending::Silence {
                    cut.close_server();
                }
                if half == Half::Answer {
                    effects_before = probe.count_effects().await;
                }
                let is_sure = cut.is_alone && call.is_open();
                self.end(cut, ending, &mut call).await?;
                if !is_sure {
                    Reach::Doubtful
                } else if half == Half::Answer && matches!(effects_before, Ok(0)) {
                    Reach::Early
                } else {
                    Reach::Hit
                }
            }
        };
        let has_waited = call.is_open();
        let mut sent_after = self.relay.take_sent();
        let lacked_server = situation != Situation::Healthy
            && matches!(reach, Reach::Hit | Reach::Early)
            && !has_waited
            && sent_after.is_empty();
        self.relay.heal().await?;
        self.candidate.check_health().await?;
        let answer = call.wait(self.deadline).await;
        // A library may send a buffered write when it connects again, so effects are counted after that.
        self.recover().await?;
        if effects_before? > 0 && kind.hides_repeats() && reach == Reach::Hit {
            sent_after.extend(self.relay.take_sent());
            judge_traffic(&probe, &answer, &sent_before, &sent_after)?;
        }
        let effects = self.judge(&mut probe, &answer).await?;
        if lacked_server && matches!(answer, Answer::Error(code, _) if is_about_data(code)) {
            return Err(CheckError::Mistake(Mistake::HiddenOutage, answer.to_string()));
        }
        if situation == Situation::Healthy && !answer.is_ok() {
            return Err(answer.not_served(&probe.request()));
        }
        Ok(Seen { reach, answer, effects, has_waited })
    }

    /// Lets the adapter notice the loss, and waits for its answer.
    async fn end(&mut self, mut cut: Cut, ending: Ending, call: &mut Call) -> Result<(), CheckError> {
        match ending {
            Ending::Reset => {
                self.relay.release();
                cut.reset()?;
            }
            Ending::Death => {
                self.relay.refuse().await;
                drop(cut);
            }
            Ending::Silence => {
                self.relay.release();
                tokio::select! {
                    () = cut.stay_silent() => {}
                    _ = call.wait(self.deadline) => {}
                }
                return Ok(());
            }
        }
        call.wait(self.deadline).await;
        Ok(())
    }

    /// Returns the number of effects, if it fits the answer.
    pub(super) async fn judge(&self, probe: &mut Probe, answer: &Answer) -> Result<usize, CheckError> {
        if let Answer::Malformed(_) = answer {
            return Err(CheckError::BrokeProtocol(format!(
                "the answer {answer} is neither ok nor an error with a code"
            )));
        }
        let begun = Instant::now();
        loop {
            let effects = probe.count_effects().await?;
            let Some(mistake) = probe.mistake(answer, effects) else { return Ok(effects) };
            if !probe.may_pass(mistake) || begun.elapsed() > self.deadline {
                return Err(CheckError::Mistake(mistake, answer.to_string()));
            }
            sleep(self.deadline / 20).await;
        }
    }

    /// Kills and starts the first node's server, which then has forgotten the adapter's sessions.
    pub(super) async fn restart_server(&mut self) -> Result<(), CheckError> {
        let testbed = &self.store.testbed;
        let node = testbed.node(NodeIndex(0));
        testbed.kill(node.index).await?.ok_or(CheckError::Missed)?;
        self.use_up_connections().await;
        testbed.start_node(node.index).await?;
        let limit = Instant::now() + testbed.database().limits().start;
        while testbed.database().answers(node).await.is_err() && Instant::now() < limit {
            sleep(POLL).await;
        }
        self.recover().await
    }

    /// Makes the adapter find its connections closed, so that the next request needs a new one.
    async fn use_up_connections(&mut self) {
        for _ in 0..POOL_WRITES {
            let write = self.any_write();
            self.candidate.caller.ask(&write, POLL).await;
        }
    }

    /// Waits until the adapter serves again. It is to blame only if a new process of it serves.
    async fn recover(&mut self) -> Result<(), CheckError> {
        let outcome = self.await_service(self.candidate.caller.clone()).await;
        let Err(CheckError::NotServed { .. }) = outcome else { return outcome };
        let setup = self.workload.setup(&self.store.connections.ids);
        let control = Candidate::start(self.store, &self.relay, setup, self.deadline).await?;
        self.await_service(control.caller.clone()).await?;
        let outcome = self.await_service(self.candidate.caller.clone()).await;
        let Err(CheckError::NotServed { answer, .. }) = outcome else { return outcome };
        Err(CheckError::StaysDisconnected(answer))
    }

    async fn await_service(&mut self, caller: Caller) -> Result<(), CheckError> {
        let begun = Instant::now();
        let mut successes = 0;
        while successes < POOL_WRITES {
            let outcome = caller.demand(self.any_write()).await;
            self.candidate.check_health().await?;
            match outcome {
                Ok(_) => successes += 1,
                Err(error) if begun.elapsed() > self.deadline * 2 => return Err(error),
                Err(_) => {
                    successes = 0;
                    sleep(POLL).await;
                }
            }
        }
        Ok(())
    }
}

/// Looks for a repeat that the data cannot show: a chunk with the value, as long as the last such chunk before the loss.
/// Its other bytes may differ in the id of the request.
fn judge_traffic(
    probe: &Probe,
    answer: &Answer,
    before: &[Vec<u8>],
    after: &[Vec<u8>],
) -> Result<(), CheckError> {
    let write = before.iter().rfind(|chunk| probe.is_in(chunk));
    if after.iter().any(|chunk| probe.is_in(chunk) && write.is_some_and(|write| write.len() == chunk.len())) {
        return Err(CheckError::Mistake(Mistake::Resent, answer.to_string()));
    }
    let may_be_resent = write.is_none() || after.iter().any(|chunk| probe.is_in(chunk));
    if answer.is_ok() && may_be_resent { Err(CheckError::Opaque) } else { Ok(()) }
}
