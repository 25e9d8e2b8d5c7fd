//! Checks what a healthy cluster promises while one member is unreachable, and when that member returns.
//!
//! The others must serve. With the check of the quorum, the member must not go on leading. With pre-vote, it must not
//! raise its own term meanwhile; with both, it must not depose the leader, also if it only misses the leader's messages
//! (Raft thesis, sections 4.2.3, 6.2 and 9.6). A transfer of the leadership to a reachable voter must succeed. A
//! member with a higher term than the leader must rejoin, and one without a leader must keep requests until it has one.

use super::plan::Plan;
use super::run::{await_convergence, await_leader, serves};
use super::service;
use super::world::World;
use crate::stall::Stall;
use raft::Term;

/// How long the member is away, and how long its return is observed, in election timeouts.
const AWAY: u64 = 3;
/// Number of trials that must all fail. A single failure may be due to a late heartbeat.
const TRIALS: usize = 8;

/// An experiment with one voter. Returns whether it failed.
type Trial = fn(&Plan, &mut World, usize) -> Result<bool, Stall>;

pub(super) fn check(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    minority_serves_no_read(plan, world)?;
    rejoins_with_higher_term(plan, world)?;
    let trials: [(Trial, &str); 5] = [
        (
            deposes_at_return,
            "the leader was deposed while a minority was away, or by its first request for votes",
        ),
        (deposes, "a returning member deposed a working leader"),
        (deposes_while_deaf, "a member that missed only the leader's messages deposed it"),
        (misses_transfer, "a transfer did not make its reachable target the leader of the next term"),
        (misses_transfer_during_write, "a transfer during a write did not make its target the next leader"),
    ];
    trials.into_iter().try_for_each(|(trial, failure)| repeat(plan, world, trial, failure))?;
    ignores_old_messages(world)
}

/// Like [`check`], for the promises whose trials write keys.
pub(super) fn check_writes(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    let failure = "a request failed that reached a member just before it found its leader";
    repeat(plan, world, drops_request, failure)
}

/// Repeats a trial until it succeeds.
fn repeat(plan: &Plan, world: &mut World, trial: Trial, failure: &str) -> Result<(), Stall> {
    let mut failures = 0;
    while let Some(voter) = world.spare_voter()
        && trial(plan, world, voter)?
    {
        failures += 1;
        if failures == TRIALS {
            return Err(format!("{failure}, {TRIALS} times in a row").into());
        }
        await_leader(plan, world)?;
    }
    Ok(())
}

/// Repeats messages of earlier terms, as a slow network might. No member may change its term or its leader for them.
fn ignores_old_messages(world: &mut World) -> Result<(), Stall> {
    await_convergence(world)?;
    let views = |world: &World| -> Vec<_> {
        let rafts = world.participants().into_iter().map(|at| world.members[at].raft());
        rafts.map(|raft| raft.map(|raft| (raft.term(), raft.leader()))).collect()
    };
    let before = views(world);
    let Some((term, _)) = before.iter().flatten().min() else { return Ok(()) };
    world.repeat_messages_before(*term);
    if views(world) != before {
        return Err(
            format!("a message of a term before {term} changed the term or the leader of a member").into()
        );
    }
    Ok(())
}

/// Cuts a follower and the learners off, and connects them again when the follower has just asked for pre-votes. Returns
/// whether the leader was deposed.
fn deposes_at_return(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, Stall> {
    let Some(follower) = world.follower_near(voter).filter(|_| plan.core.pre_vote && plan.core.check_quorum)
    else {
        return Ok(false);
    };
    let (before, timeout_us) = (world.leader(), plan.election_timeout_us());
    world.cut_off_with_learners(vec![follower]);
    world.run_until(world.now + timeout_us);
    world.run_until_campaign(follower, world.now + timeout_us);
    let is_spare = world.can_spare(follower);
    world.reconnect();
    world.run_until(world.now + timeout_us / 2);
    Ok(is_spare && world.leader() != before)
}

/// Cuts the leader and the learners off, for less than an election timeout. They must not confirm a read.
fn minority_serves_no_read(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    let Some((leader, _)) = world.leader().filter(|(leader, _)| world.can_spare(*leader)) else {
        return Ok(());
    };
    world.cut_off_with_learners(vec![leader]);
    world.probe_read(leader);
    world.run_until(world.now + plan.election_timeout_us() / 5);
    world.reconnect();
    if world.leads(leader) && !world.members[leader].has_read_older_than(world.now) {
        return Err(format!("n{} has answered a read while it reached no other voter", leader + 1).into());
    }
    await_convergence(world)
}

/// Hands over to a follower whose messages are lost. It raises its term, also with pre-vote, while the leader goes on.
fn rejoins_with_higher_term(plan: &Plan, world: &mut World) -> Result<(), Stall> {
    let Some(mute) = world.spare_voter().and_then(|voter| world.follower_near(voter)) else { return Ok(()) };
    (0..world.members.len()).for_each(|to| world.block(mute, to));
    world.transfer(mute);
    world.run_until(world.now + plan.election_timeout_us() / 2);
    world.reconnect();
    await_convergence(world)?;
    await_leader(plan, world)
}

/// Sends requests to a follower that has just lost its leader and is reachable again. Returns whether they failed.
fn drops_request(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, Stall> {
    let Some(follower) = world.follower_near(voter) else { return Ok(false) };
    // Without pre-vote its return begins an election, which may rightly cost the request.
    if !plan.core.pre_vote || !world.is_voter(follower) {
        return Ok(false);
    }
    world.cut_off(&[follower]);
    world.run_until_campaign(follower, world.now + 2 * plan.election_timeout_us());
    world.reconnect();
    Ok(!world.operate_at(follower, service::operation(plan, world.has_old_lease(follower)))
        && world.participants().contains(&follower))
}

/// Like [`misses_transfer`], while the target lacks the last entry.
fn misses_transfer_during_write(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, Stall> {
    if let Some((leader, _)) = world.leader() {
        world.propose_blanks(leader, 1);
    }
    misses_transfer(plan, world, voter)
}

/// Blocks the messages from the leader to a follower for a while. Returns whether the leader was deposed.
fn deposes_while_deaf(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, Stall> {
    let Some((before @ (leader, _), deaf)) = world.leader().zip(world.follower_near(voter)) else {
        return Ok(false);
    };
    if !plan.core.pre_vote || !plan.core.check_quorum {
        return Ok(false);
    }
    world.block(leader, deaf);
    world.run_until(world.now + 2 * plan.election_timeout_us());
    let is_spare = world.can_spare(deaf);
    world.reconnect();
    world.run_until(world.now + plan.election_timeout_us() / 2);
    Ok(is_spare && world.leader() != Some(before))
}

/// Asks the leader to hand over to a follower. Returns whether that failed.
fn misses_transfer(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, Stall> {
    let Some(((_, term), to)) = world.leader().zip(world.follower_near(voter)) else { return Ok(false) };
    world.transfer(to);
    world.run_until(world.now + plan.election_timeout_us() / 2);
    let has_failed = world.leader() != Some((to, Term(term.0 + 1)));
    if has_failed {
        // The follower may have lacked entries.
        world.run_until(world.now + AWAY * plan.election_timeout_us());
    }
    Ok(has_failed)
}

/// Takes a member away and back. Returns whether a working leader was deposed by that.
pub(super) fn deposes(plan: &Plan, world: &mut World, away: usize) -> Result<bool, Stall> {
    world.isolate(away);
    let before = leader_without(plan, world, away);
    let is_spare = world.can_spare(away);
    world.reconnect();
    if !is_spare {
        // An earlier request to remove another voter has taken effect meanwhile.
        return Ok(false);
    }
    let before = before?;
    let until = world.now + AWAY * plan.election_timeout_us();
    world.run_until(until);
    Ok(plan.core.pre_vote && plan.core.check_quorum && world.leader() != before)
}

/// Checks that the others serve while a member is unreachable. Returns their leader.
fn leader_without(plan: &Plan, world: &mut World, away: usize) -> Result<Option<(usize, Term)>, Stall> {
    let until = world.now + AWAY * plan.election_timeout_us();
    world.run_until(until);
    if plan.core.check_quorum && world.leads(away) {
        return Err(
            format!("n{} still leads after {AWAY} election timeouts without a majority", away + 1).into()
        );
    }
    await_leader(plan, world)?;
    if let Some((leader, _)) = world.leader()
        && world.refuses_writes(leader)
    {
        return Err(format!(
            "n{} leads and refuses writes, {AWAY} election timeouts after it was asked to hand over to the \
             unreachable n{}",
            leader + 1,
            away + 1
        )
        .into());
    }
    let other = world.participants().into_iter().find(|at| *at != away && world.is_voter(*at));
    if let Some(other) = other
        && !serves(plan, world, other)?
    {
        return Err(format!("n{} does not serve while only n{} is unreachable", other + 1, away + 1).into());
    }
    let before = world.leader();
    if let (Some((_, term)), Some(own)) = (before, world.term(away))
        && plan.core.pre_vote
        && own > term
    {
        let away = away + 1;
        return Err(format!(
            "n{away} raised its term to {own} while it was unreachable; the leader has {term}"
        )
        .into());
    }
    Ok(before)
}
