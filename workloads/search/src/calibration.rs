//! Learns what provokes each type of message. A short run gives a program one cause after the other, and each type belongs to the
//! first cause under which it shows.

use super::election::between;
use crate::episodes::Episode;
use cluster::faults::Fault;
use cluster::testbed::gate::Point;
use evidence::journal::Journaled;
use harness::scenario::{Await, Break, Request, Step};
use run::setup::rounds::Space;
use std::collections::BTreeMap;
use std::time::Duration;

/// Longer than the interval of most heartbeats.
const IDLE_MS: u64 = 400;
/// The time for the messages that follow an answer, and for those of a catch-up.
const ECHO_MS: u64 = 40;
const CATCH_UP_MS: u64 = 300;
/// Enough for a snapshot.
const MISSED_WRITES: u64 = 100;

/// In the order of the calibration. An isolated node may campaign, so the election comes before the lag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Time,
    Write,
    Read,
    Election,
    Lag,
    Restart,
}

impl Cause {
    pub(super) fn name(self) -> &'static str {
        match self {
            Cause::Time => "time",
            Cause::Write => "a write",
            Cause::Read => "a read",
            Cause::Election => "an election",
            Cause::Lag => "a lag",
            Cause::Restart => "a restart",
        }
    }
}

/// The cause of a type of message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Learnt {
    pub(super) cause: Cause,
    /// For a type of an election, whether only its winner sends it.
    pub(super) is_of_winner: bool,
}

pub(super) type Causes = BTreeMap<String, Learnt>;

/// The episodes of a calibration, each with its cause. The first one only waits for the store. `heartbeat` is the type that shows the leader,
/// if the store has one.
pub(super) fn episodes(
    space: &Space,
    heartbeat: Option<&str>,
    patience: Duration,
) -> Vec<(Option<Cause>, Episode)> {
    let episode = |cause, steps: Vec<Step>| (Some(cause), Episode::of_all(steps));
    let settle = || Step::sleep_ms(ECHO_MS);
    let mut all = vec![
        (None, Episode::of_all(vec![Step::recovery(), Step::sleep_ms(CATCH_UP_MS)])),
        episode(Cause::Time, vec![Step::sleep_ms(IDLE_MS)]),
        episode(Cause::Write, vec![Request::write("all").count(2).into(), settle()]),
        episode(Cause::Read, vec![Request::new("any", "all").count(4).into(), settle()]),
    ];
    let mut nodes = [0, 1].map(|at| space.members[at].clone());
    if let Some(heartbeat) = heartbeat {
        let leads = |role| Await::message(Point::BeforeSend, Some(heartbeat)).within(patience).named(role);
        let mut steps = vec![Request::write("any").left_open().into(), leads("a").other("b").into()];
        nodes = ["a", "b"].map(String::from);
        if space.allows(Fault::PARTITION) {
            steps.push(Break::isolate("a").into());
            steps.push(Request::write("!a").left_open().into());
            steps.push(Request::write("b").until_ok(patience).into());
            all.push(episode(Cause::Election, steps));
            let open_write = Request::write("b").left_open().into();
            steps = vec![open_write, leads("c").at("!a").into(), Step::heal("all"), Step::recovery()];
            nodes = ["c", "a"].map(String::from);
        }
        all.push(episode(Cause::Lag, steps));
    }
    let [serving, other] = nodes.each_ref().map(String::as_str);
    let catch_up = || [Request::write(serving).into(), Step::sleep_ms(CATCH_UP_MS)];
    if space.allows(Fault::PARTITION) {
        let lag = [
            Break::isolate(other).into(),
            Request::write(serving).key("x").count(MISSED_WRITES).burst().into(),
        ];
        all.push(episode(Cause::Lag, [&lag[..], &[Step::heal("all")], &catch_up()].concat()));
    }
    if space.allows(Fault::KILL) {
        all.push(episode(
            Cause::Restart,
            [&[Break::kill(other).for_ms(10).into()][..], &catch_up()].concat(),
        ));
    }
    all.push((None, Episode::of_all(vec![Step::heal("all"), Step::recovery(), Step::abort("all")])));
    all
}

/// The messages of each episode. `ends` has the end of each, in µs after 1970.
pub(super) fn by_episode<'a>(journal: &'a [Journaled], ends: &[u64]) -> Vec<&'a [Journaled]> {
    let mut rest = journal;
    let of_episode = |end: &u64| {
        rest.split_off(..rest.iter().take_while(|entry| entry.ended <= *end).count()).unwrap_or_default()
    };
    ends.iter().map(of_episode).collect()
}

/// `winner` is the node that has won the calibration's election.
pub(super) fn causes(
    episodes: &[(Option<Cause>, &[Journaled])],
    nodes: &[String],
    winner: Option<&str>,
) -> Causes {
    let mut causes = Causes::new();
    for (cause, journal) in episodes.iter().filter_map(|(cause, journal)| Some(((*cause)?, journal))) {
        let typed = between(journal, nodes);
        for (name, _) in &typed {
            let is_of_winner = cause == Cause::Election
                && typed.iter().all(|(other, entry)| other != name || Some(&*entry.from) == winner);
            causes.entry((*name).to_owned()).or_insert(Learnt { cause, is_of_winner });
        }
    }
    causes
}

/// A sentence such as "time: beat; a write: append, ok".
pub(super) fn describe(causes: &Causes) -> String {
    let mut by_cause: BTreeMap<Cause, Vec<&str>> = BTreeMap::new();
    for (name, learnt) in causes {
        by_cause.entry(learnt.cause).or_default().push(name);
    }
    let part = |(cause, names): (Cause, Vec<&str>)| format!("{} provokes {}", cause.name(), names.join(", "));
    by_cause.into_iter().map(part).collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::tests::journal;

    #[test]
    fn each_type_belongs_to_its_first_cause() {
        let episodes = [
            (None, "1hello2"),
            (Some(Cause::Time), "1beat2 1beat3"),
            (Some(Cause::Write), "2forward1 1accept2 1beat3"),
            (Some(Cause::Election), "2ask3 3vote2 3ask2 2start3 2beat3"),
            (Some(Cause::Lag), "1fetch2 2start1"),
        ]
        .map(|(cause, words)| (cause, journal(words)));
        let episodes = episodes.each_ref().map(|(cause, journal)| (*cause, &journal[..]));
        let causes = causes(&episodes, &["1", "2", "3"].map(String::from), Some("2"));
        assert_eq!(
            describe(&causes),
            "time provokes beat; a write provokes accept, forward; an election provokes ask, start, vote; a lag provokes fetch"
        );
        assert!(causes["start"].is_of_winner && !causes["ask"].is_of_winner);
    }
}
