//! Changes the leader while a write is in flight. Many stores then answer with a redirect or "not the leader", and the
//! successor commits the write all the same.
//!
//! The fault is between the servers, so these trials use the nodes' own adapters, and no relay.

use super::caller::{Answer, Call, Caller};
use super::candidate::POLL;
use super::outcome::{CheckError, Mistake};
use super::probe::Kind;
use super::trial::Trials;
use crate::Store;
use crate::protocol::error_code::is_definite;
use cluster::testbed::Need;
use cluster::{Block, Link, NodeIndex};
use harness::Driver;
use std::fmt;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The other members must be a majority without the leader.
const MEMBERS_MIN: usize = 3;
/// Time for a write to reach the logs of the other nodes.
const REPLICATION: Duration = Duration::from_millis(300);
/// A further election can make the observer's requests fail. The trial is then repeated.
const ATTEMPTS: usize = 3;
/// The number of the only fault on the testbed.
const FAULT: u64 = 0;

/// The node that gets the write. It can pass the write on, but does not hear the outcome.
#[derive(Clone, Copy, Debug)]
pub(super) enum Recipient {
    Follower,
    Leader,
}

impl fmt::Display for Recipient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Recipient::Follower => "sent to a follower, leader changes",
            Recipient::Leader => "sent to the leader, leader changes",
        })
    }
}

/// Why the leader of this store cannot be changed.
pub(super) fn lack(store: &Store) -> Option<String> {
    if store.testbed.members() < MEMBERS_MIN {
        return Some(format!("it needs at least {MEMBERS_MIN} nodes"));
    }
    [Need::Links, Need::Payload].into_iter().find_map(|need| Some(store.subject.lack(need)?.text))
}

/// Returns the observations in words. If the store does not name its leader, each node takes that role in turn.
pub(super) async fn check(
    trials: &mut Trials<'_>,
    kind: Kind,
    recipient: Recipient,
) -> Result<String, CheckError> {
    let testbed = &trials.store.testbed;
    let mut observations = Vec::new();
    for turn in (0..testbed.members()).map(NodeIndex) {
        for attempt in 1..=ATTEMPTS {
            await_all(trials).await?;
            let leader = testbed.database().view().await.and_then(|view| view.leader);
            match run(trials, kind, recipient, leader.unwrap_or(turn)).await {
                Ok(seen) if leader.is_some() => return Ok(seen),
                Ok(seen) => {
                    observations.push(format!("{} as leader: {seen}", testbed.node(turn).name));
                    break;
                }
                Err(CheckError::NotServed { .. } | CheckError::Missed) if attempt < ATTEMPTS => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(observations.join("; "))
}

async fn run(
    trials: &mut Trials<'_>,
    kind: Kind,
    recipient: Recipient,
    leader: NodeIndex,
) -> Result<String, CheckError> {
    let testbed = &trials.store.testbed;
    let [follower, third] = [1, 2].map(|step| NodeIndex((leader.0 + step) % testbed.members()));
    let others = || testbed.indexes().filter(|node| *node != leader);
    let (caller, silent_links) = match recipient {
        Recipient::Follower => (trials.adapter_of(follower), vec![Link::new(leader, follower)]),
        Recipient::Leader => {
            (trials.adapter_of(leader), others().map(|node| Link::new(node, leader)).collect())
        }
    };
    let observer = trials.adapter_of(third);
    let mut probe = trials.prepare(kind, observer.clone()).await?;

    testbed.cut(FAULT, silent_links.into_iter().map(|link| (link, Block::Payload)).collect()).await?;
    let mut call = Call::begin(caller, probe.request());
    // After a success, a change of the leader would only test the store.
    let is_in_flight = !call.wait(REPLICATION).await.is_ok();
    let mut lacks_successor = false;
    if is_in_flight {
        let links = others().flat_map(|node| [Link::new(node, leader), Link::new(leader, node)]);
        testbed.cut(FAULT, links.map(|link| (link, Block::Packets)).collect()).await?;
        lacks_successor = await_write(trials, &observer).await.is_err();
    }
    testbed.mend(FAULT).await?;
    let answer = call.wait(observer.deadline).await;
    await_all(trials).await?;

    let seen = match trials.judge(&mut probe, &answer).await {
        Ok(effects) => answer.with_effects(effects),
        // The key may stay locked for minutes, and this answer claims nothing about the effect.
        Err(CheckError::NotServed { .. }) if matches!(answer, Answer::Error(code, _) if !is_definite(code)) =>
        {
            format!("effect not readable, {}", answer.brief())
        }
        // The loss of data in a failover is the store's doing, which a run judges.
        Err(CheckError::Mistake(Mistake::Invented | Mistake::Untrue, _)) => answer.with_effects(0),
        Err(CheckError::Mistake(Mistake::Denied, answer)) => {
            return Err(CheckError::Mistake(Mistake::DeniedInFailover, answer));
        }
        Err(error) => return Err(error),
    };
    if lacks_successor {
        return Err(CheckError::NoSuccessor(testbed.node(leader).name.clone()));
    }
    Ok(if is_in_flight { seen } else { format!("{seen} before the leader could change") })
}

async fn await_all(trials: &mut Trials<'_>) -> Result<(), CheckError> {
    for node in (0..trials.store.testbed.members()).map(NodeIndex) {
        let caller = trials.adapter_of(node);
        await_write(trials, &caller).await?;
    }
    Ok(())
}

async fn await_write(trials: &mut Trials<'_>, caller: &Caller) -> Result<(), CheckError> {
    let end = Instant::now() + trials.store.final_limit(true).max(caller.deadline * 2);
    // A write to the old leader hangs. Waiting for its timeout would let the checked write time out too.
    let mut limit = REPLICATION;
    loop {
        let answer = caller.ask(&trials.any_write(), limit).await;
        match answer {
            Answer::Ok(_) => return Ok(()),
            Answer::Missing => limit += REPLICATION,
            Answer::Error(..) | Answer::Malformed(_) => sleep(POLL).await,
        }
        if Instant::now() > end {
            let node = trials.store.testbed.node(caller.node).name.clone();
            return Err(CheckError::NoRecovery { node, answer: answer.to_string() });
        }
    }
}
