//! The words for the nodes of a situation.

use super::act::{Company, Side};
use super::stage::Stage;
use harness::scenario::Await;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;

pub(super) struct Cast {
    /// Each begins with its actor. With a leader these are roles, and otherwise names of nodes.
    sides: [Vec<String>; 2],
    /// One of the shared nodes.
    pub(super) shared: String,
}

impl Cast {
    pub(super) fn new(stage: &Stage<'_>, rng: &mut ChaCha8Rng) -> Cast {
        let size = stage.minority();
        if stage.has_leader() {
            let side = |actor: &str| {
                [actor.to_owned()]
                    .into_iter()
                    .chain((2..=size).map(|number| format!("{actor}{number}")))
                    .collect()
            };
            return Cast { sides: [side("a"), side("b")], shared: "c".to_owned() };
        }
        let mut members = stage.members.clone();
        members.shuffle(rng);
        // With fewer than three nodes, one has several parts.
        let mut members = members.into_iter().cycle();
        let sides = [(); 2].map(|()| members.by_ref().take(size).collect());
        Cast { sides, shared: members.next().expect("a store has a member") }
    }

    pub(super) fn side(&self, side: Side) -> &[String] {
        &self.sides[side as usize]
    }

    pub(super) fn actor(&self, side: Side) -> &str {
        &self.side(side)[0]
    }

    /// The nodes that are cut off from the others while a side has this company.
    pub(super) fn isolated(&self, side: Side, company: Company) -> Vec<String> {
        match company {
            Company::All | Company::Survivors => Vec::new(),
            Company::Majority => self.side(side.other()).to_vec(),
            Company::OtherMajority => vec![self.shared.clone()],
            Company::OtherMinority if self.side(side).len() > 1 => {
                vec![self.actor(side).to_owned(), self.shared.clone()]
            }
            Company::Minority | Company::OtherMinority => self.side(side).to_vec(),
        }
    }

    /// The nodes that the actor reaches, and the actor.
    pub(super) fn company(&self, side: Side, company: Company) -> Vec<String> {
        let isolated = self.isolated(side, company);
        match company {
            Company::All => vec!["all".to_owned()],
            Company::Survivors => vec![format!("!{}", self.shared)],
            Company::Majority | Company::OtherMajority => {
                isolated.iter().map(|node| format!("!{node}")).collect()
            }
            Company::Minority | Company::OtherMinority => isolated,
        }
    }

    /// Gives the node of the event the role `leader`, and the other nodes the remaining roles of these sides and of the shared node.
    pub(super) fn bind(&self, event: Await, leader: &str, sides: &[Side]) -> Await {
        let roles = sides.iter().flat_map(|side| self.side(*side)).chain([&self.shared]);
        roles.filter(|role| *role != leader).fold(event.named(leader), |event, role| event.other(role))
    }
}
