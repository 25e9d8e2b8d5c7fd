//! The ways to let a client see the harm of a disturbance before the other nodes repair it.

use super::disturbance::Disturbance;
use super::episode::Episode;
use crate::acts::Company::{All, Majority, Minority, OtherMajority, OtherMinority};
use crate::acts::{Act, Late, Mishap, Side, Stage, Takeover, Victim, Work};

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumIter)]
pub(super) enum Exposure {
    /// Reads, with all links whole.
    Reads,
    /// Only the shared node can tell the next majority what has happened.
    Witness,
    /// The same after it has stored a further write.
    LeadsNext,
    /// The same with another crash.
    RestartsAgain,
    /// The other side writes, and the old leader is then asked alone.
    Deposed,
    /// The same, but the old leader is paused meanwhile.
    Woken,
    /// The other side writes, and the old leader then gets its majority back.
    Overtaken,
    /// Kept messages arrive after their write was replaced.
    Overwritten,
    /// They arrive at a leader that knows that write only from its snapshot.
    Compacted,
    /// They arrive during a write that has no majority.
    Stranded,
    /// They arrive after the leader has lost the lead, and has won it again.
    Reelected,
    /// They arrive only after a node that waits for them has had time to ask the next leader.
    Retried,
    /// The other side's actor is the only candidate, and should lose if it is behind.
    StaleCandidate,
    /// It catches up first. The wrong state of a follower shows only when it leads.
    CaughtUpCandidate,
}

impl Exposure {
    pub(super) fn name(self) -> &'static str {
        match self {
            Exposure::Reads => "reads",
            Exposure::Witness => "the witness decides",
            Exposure::LeadsNext => "the witness leads next",
            Exposure::RestartsAgain => "another crash",
            Exposure::Deposed => "the old leader is asked",
            Exposure::Woken => "the old leader wakes",
            Exposure::Overtaken => "a rival writes first",
            Exposure::Overwritten => "a newer write",
            Exposure::Compacted => "a snapshot",
            Exposure::Stranded => "a write without a majority",
            Exposure::Reelected => "the leader is elected again",
            Exposure::Retried => "a retry at the next leader",
            Exposure::StaleCandidate => "a stale candidate",
            Exposure::CaughtUpCandidate => "a follower takes over",
        }
    }

    /// Whether it can show more of this disturbance than a simpler exposure.
    pub(super) fn fits(self, disturbance: Disturbance, stage: &Stage<'_>) -> bool {
        let has_crash = disturbance.mishap(stage) != Mishap::None;
        let keeps = disturbance.keeps_messages();
        // Only the messages of a program decide who wins an election.
        let can_force = stage.election.is_some();
        match self {
            _ if matches!(disturbance, Disturbance::Activities { .. }) => self == Exposure::Reads,
            Exposure::Reads | Exposure::Witness | Exposure::LeadsNext => true,
            Exposure::RestartsAgain => has_crash,
            Exposure::Deposed => !has_crash,
            Exposure::Woken => !has_crash && !matches!(disturbance, Disturbance::Pause { .. }),
            Exposure::Overtaken => {
                keeps
                    || matches!(
                        disturbance,
                        Disturbance::Pause { .. } | Disturbance::Switch | Disturbance::None
                    )
            }
            Exposure::Overwritten | Exposure::Stranded | Exposure::Retried => keeps && !has_crash,
            Exposure::Compacted | Exposure::Reelected => keeps && !has_crash && can_force,
            Exposure::StaleCandidate | Exposure::CaughtUpCandidate => can_force,
        }
    }

    /// The acts after an episode, at whose end the side `own` leads.
    pub(super) fn acts(
        self,
        stage: &Stage<'_>,
        episode: Episode,
        own: Side,
        disturbance: Disturbance,
    ) -> Vec<Act> {
        let other = own.other();
        let mishap = disturbance.mishap(stage);
        let rival = |work| Act::new(other, Majority, work).leading(Takeover::Elected);
        let late = |act: Act| act.releasing(Late::BeforeWork);
        // A kept message may do harm only when a timer has run out.
        let wait = if disturbance.keeps_messages() { Mishap::Silence } else { Mishap::None };
        // Otherwise the leader would lose its majority next, and an election would repair the witness.
        let recovery = Act::new(own, All, Work::Recovery);
        let mut acts = match self {
            Exposure::Reads => vec![Act::new(own, All, Work::Read), late(Act::new(own, All, Work::Mixed))],
            // Without a leader, a timer may repair a copy with an older write.
            Exposure::Witness if !stage.has_leader() => vec![rival(Work::Read).after(Mishap::Silence)],
            Exposure::Witness => vec![rival(Work::Read)],
            Exposure::LeadsNext => {
                let write = Act::new(own, Majority, Work::Write);
                let first = if disturbance.keeps_messages() { write.clone() } else { recovery };
                vec![first, write, late(rival(Work::Read))]
            }
            Exposure::RestartsAgain => match mishap {
                Mishap::Restart(Victim::All | Victim::Actor)
                | Mishap::PowerLoss(Victim::All | Victim::Actor) => {
                    vec![Act::new(own, All, Work::Write), Act::new(own, All, Work::Read).after(mishap)]
                }
                _ if stage.has_witnesses() => {
                    let again = rival(Work::Read).after(stage.crash(Victim::Shared));
                    vec![recovery, Act::new(own, Majority, Work::Write), again]
                }
                _ => {
                    let again = Act::new(own, All, Work::Mixed).after(stage.crash(Victim::Shared));
                    vec![recovery, Act::new(own, All, Work::Write), again]
                }
            },
            Exposure::Deposed => {
                let asked = late(Act::new(own, Minority, Work::Read).after(wait));
                let rejoined = disturbance.keeps_messages().then(|| Act::new(own, Majority, Work::Read));
                [rival(Work::Write), asked].into_iter().chain(rejoined).collect()
            }
            Exposure::Woken => vec![
                rival(Work::Write).after(Mishap::Pause),
                Act::new(own, Minority, Work::Read).releasing(Late::AfterWork),
            ],
            Exposure::Overtaken if !stage.has_leader() => vec![
                Act::new(own, Majority, Work::Read).after(wait),
                late(Act::new(other, Majority, Work::Read)),
                Act::new(own, Majority, Work::Read).releasing(Late::AfterWork),
                Act::new(other, OtherMajority, Work::Read),
            ],
            Exposure::Overtaken if stage.space.shows_messages && episode == Episode::Rivals => vec![
                late(Act::new(other, Majority, Work::Write).after(wait)),
                Act::new(own, Majority, Work::FewWrites).releasing(Late::AfterWork),
            ],
            Exposure::Overtaken if stage.space.shows_messages => {
                vec![Act::new(other, Majority, Work::Write), late(Act::new(own, Majority, Work::Read))]
            }
            Exposure::Overtaken => vec![rival(Work::Write), late(Act::new(own, Majority, Work::Read))],
            Exposure::Overwritten => vec![
                Act::new(own, All, Work::Read),
                Act::new(own, All, Work::Write),
                late(Act::new(own, All, Work::Read).after(Mishap::Silence)),
            ],
            Exposure::Compacted => vec![
                Act::new(own, All, Work::ManyWrites),
                Act::new(own, All, Work::Write)
                    .after(Mishap::Restart(Victim::Actor))
                    .leading(Takeover::CaughtUp),
                late(Act::new(own, All, Work::Read)),
            ],
            Exposure::Stranded => vec![
                Act::new(own, Majority, Work::Write),
                Act::new(own, Minority, Work::Write).releasing(Late::AfterWork),
                rival(Work::Read),
            ],
            Exposure::Reelected => vec![
                rival(Work::Write),
                Act::new(own, OtherMinority, Work::Write)
                    .leading(Takeover::CaughtUp)
                    .releasing(Late::AfterWork),
            ],
            // The first read tells the followers of the commit. A write would hide a second execution.
            Exposure::Retried => vec![
                Act::new(own, All, Work::Read),
                rival(Work::Read),
                Act::new(other, Majority, Work::Read).after(Mishap::Silence),
            ],
            Exposure::StaleCandidate => vec![rival(Work::Read).leading(Takeover::Forced)],
            Exposure::CaughtUpCandidate => {
                vec![late(Act::new(other, All, Work::Read).leading(Takeover::CaughtUp))]
            }
        };
        // It takes the place of a silence, since no exposure that fits a crash begins with a pause.
        if mishap != Mishap::None {
            // The victims of an act are named from its actor's side.
            let is_turned = acts[0].side != own;
            let turn = |victim| match victim {
                Victim::Actor if is_turned => Victim::Rival,
                Victim::Rival if is_turned => Victim::Actor,
                same => same,
            };
            acts[0].mishap = match mishap {
                Mishap::Restart(victim) => Mishap::Restart(turn(victim)),
                Mishap::PowerLoss(victim) => Mishap::PowerLoss(turn(victim)),
                other => other,
            };
        }
        acts
    }
}
