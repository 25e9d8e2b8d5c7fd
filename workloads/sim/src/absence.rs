//! Checks what a healthy cluster promises while one member is unreachable, and when that member returns.
//!
//! The others must serve. With the check of the quorum, the member must not go on leading. With pre-vote, it must not
//! raise its own term meanwhile; with both, it must not depose the leader, also if it only misses the leader's messages
//! (Raft thesis, sections 4.2.3, 6.2 and 9.6). A transfer of the leadership to a reachable voter must succeed.

use super::{
    plan::Plan,
    run::{await_leader, serves},
    world::World,
};
use raft::Term;

/// How long the member is away, and how long its return is observed, in election timeouts.
const AWAY: u64 = 3;
/// Number of trials that must all fail. A single failure may be due to a late heartbeat.
const TRIALS: usize = 8;

/// An experiment with one voter. Returns whether it failed.
type Trial = fn(&Plan, &mut World, usize) -> Result<bool, String>;

pub(super) fn check(plan: &Plan, world: &mut World) -> Result<(), String> {
    let trials: [(Trial, &str); 3] = [
        (deposes, "a returning member deposed a working leader"),
        (deposes_while_deaf, "a member that missed only the leader's messages deposed it"),
        (misses_transfer, "a transfer did not make its reachable target the leader of the next term"),
    ];
    for (trial, failure) in trials {
        let mut failures = 0;
        while let Some(voter) = world.spare_voter()
            && trial(plan, world, voter)?
        {
            failures += 1;
            if failures == TRIALS {
                return Err(format!("{failure}, {TRIALS} times in a row"));
            }
            await_leader(plan, world)?;
        }
    }
    Ok(())
}

/// Blocks the messages from the leader to a follower for a while. Returns whether the leader was deposed.
fn deposes_while_deaf(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, String> {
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
fn misses_transfer(plan: &Plan, world: &mut World, voter: usize) -> Result<bool, String> {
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
fn deposes(plan: &Plan, world: &mut World, away: usize) -> Result<bool, String> {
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
fn leader_without(plan: &Plan, world: &mut World, away: usize) -> Result<Option<(usize, Term)>, String> {
    let until = world.now + AWAY * plan.election_timeout_us();
    world.run_until(until);
    if plan.core.check_quorum && world.leads(away) {
        return Err(format!("n{} still leads after {AWAY} election timeouts without a majority", away + 1));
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
        ));
    }
    let other = world.participants().into_iter().find(|at| *at != away);
    if let Some(other) = other
        && !serves(plan, world, other)?
    {
        return Err(format!("n{} does not serve while only n{} is unreachable", other + 1, away + 1));
    }
    let before = world.leader();
    if let (Some((_, term)), Some(own)) = (before, world.term(away))
        && plan.core.pre_vote
        && own > term
    {
        let away = away + 1;
        return Err(format!(
            "n{away} raised its term to {own} while it was unreachable; the leader has {term}"
        ));
    }
    Ok(before)
}
