//! The types of a program's messages, their causes, and its election.

use super::calibration::{self, Cause, Causes};
use super::election::{Election, Reign, senders};
use super::wrapper_type;
use evidence::journal::Journaled;
use judge::Results;
use report::figures;
use std::collections::BTreeSet;
use std::path::Path;

/// The cells of more types of messages would take the whole search.
const TYPES_MAX: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct MessageProfile {
    pub(super) election: Option<Election>,
    pub(super) message_types: BTreeSet<String>,
    /// Of the types that the calibration has shown.
    pub(super) causes: Causes,
    /// The type that wraps the messages of the protocol, if one does.
    pub(super) wrapper: Option<String>,
}

impl MessageProfile {
    pub(super) fn add_types(&mut self, results: &Results) {
        self.add_names(figures::message_types(results).map(|(name, _)| name));
    }

    fn add_names(&mut self, names: impl IntoIterator<Item = String>) {
        for name in names {
            if self.message_types.len() < TYPES_MAX && self.wrapper.as_ref() != Some(&name) {
                self.message_types.insert(name);
            }
        }
    }

    /// Adds the types of a run. Returns its messages, and the names of its nodes. The first run with messages must have no faults.
    pub(super) fn read_traffic(&mut self, run: &Path, results: &Results) -> (Vec<Journaled>, Vec<String>) {
        let (mut journal, _) =
            evidence::journal::read_journal(&run.join("nodes"), |_| true).unwrap_or_default();
        let nodes: Vec<String> = results.nodes.iter().map(|node| node.name.clone()).collect();
        if self.message_types.is_empty() {
            self.wrapper = wrapper_type::find(&journal, &nodes);
        }
        if let Some(name) = &self.wrapper {
            self.add_names(wrapper_type::open(name, &mut journal));
        }
        self.add_types(results);
        (journal, nodes)
    }

    /// Takes the messages of each episode of a calibration. `reign` is that of a leader that was not elected.
    pub(super) fn learn_calibration(
        &mut self,
        episodes: &[(Option<Cause>, &[Journaled])],
        nodes: &[String],
        reign: Option<&Reign>,
    ) {
        let during = |cause| {
            episodes.iter().find(|(other, _)| *other == Some(cause)).map_or(&[][..], |(_, journal)| journal)
        };
        let heartbeat = self
            .election
            .as_ref()
            .map(|election| &election.heartbeat)
            .or(reign.map(|reign| &reign.heartbeat));
        let leaders = heartbeat.map(|name| senders(name, during(Cause::Election), nodes)).unwrap_or_default();
        let winner = leaders.iter().copied().find(|node| *node != leaders[0]);
        if let Some((reign, leader)) = reign.zip(leaders.first()) {
            self.election = reign.succession(leader, during(Cause::Election), nodes);
        }
        if let Some(election) = &self.election
            && senders(&election.heartbeat, during(Cause::Time), nodes).is_empty()
        {
            self.election =
                election.clone().with_keep_alive(during(Cause::Time), nodes).or(self.election.take());
        }
        self.causes = calibration::causes(episodes, nodes, winner);
    }

    /// One line for the result; empty if the nodes show no messages.
    pub(super) fn describe(&self) -> String {
        let election = match &self.election {
            _ if self.message_types.is_empty() => return String::new(),
            Some(Election { campaign, ballot, .. }) => format!("an election by {campaign} and {ballot}"),
            None => "no election".to_owned(),
        };
        if self.causes.is_empty() {
            election
        } else {
            format!("{election}; {}", calibration::describe(&self.causes))
        }
    }
}
