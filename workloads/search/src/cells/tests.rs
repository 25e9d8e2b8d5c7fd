use super::episode::Episode as Of;
use super::ledger::Tally;
use super::settings::Settings;
use super::*;
use crate::calibration::{Cause, Learnt};
use crate::election::Election;
use crate::episodes::{Episode, episodes_of};
use crate::message_profile::MessageProfile;
use crate::point::{Event, Point, Role};
use crate::topics::Topic;
use cluster::events::DiskCall;
use cluster::faults::FaultSet;
use cluster::testbed::Need;
use harness::scenario::{Check, Step, Vocabulary};
use run::request::Request;
use run::setup::rounds::{Choice, Space, Workload};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use strum::IntoEnumIterator;

const TYPES: [&str; 9] = [
    "campaign\"",
    "ballot",
    "heartbeat",
    "acknowledgement",
    "forward",
    "victory",
    "fetch",
    "recover",
    "query",
];
const EVERYTHING: &str = "kill-*,pause-*,partition-*,message,disk-power-loss,disk-power-loss-all,file-*";
const OPERATIONS: &str = "kill-*,partition-*,upgrade-*,member-grow,member-shrink";

#[derive(Clone, Copy, Debug)]
struct Kind {
    shows_messages: bool,
    has_leader: bool,
    nodes: usize,
}

const SERVER: Kind = Kind { shows_messages: false, has_leader: true, nodes: 3 };

fn kinds() -> impl Iterator<Item = Kind> {
    let of_size = |nodes| {
        [[true, true], [true, false], [false, true], [false, false]]
            .map(|[shows_messages, has_leader]| Kind { shows_messages, has_leader, nodes })
    };
    [1, 2, 3, 5].into_iter().flat_map(of_size)
}

struct Store {
    kind: Kind,
    space: Space,
    profile: MessageProfile,
    vocabulary: Vocabulary,
    cells: Cells,
}

impl Store {
    fn new(kind: Kind, promise: &str, overlap_max: usize) -> Store {
        let Kind { shows_messages, has_leader, nodes } = kind;
        let lacks =
            move |need| need == Need::Messages && !shows_messages || need == Need::Leader && !has_leader;
        let promised = FaultSet::parse(promise, &[], |_| None).unwrap();
        let members: Vec<String> = (1..=nodes).map(|number| format!("n{number}")).collect();
        let space = Space {
            workloads: vec![Workload { name: "lin-kv".into(), ..Workload::default() }],
            faults: promised.iter().filter(|fault| !fault.needs().into_iter().any(lacks)).collect(),
            gaps: vec![Duration::from_secs(1)],
            members: members.clone(),
            tells_leader: has_leader && !shows_messages,
            has_failover: true,
            shows_calls: true,
            shows_messages,
            overlap_max,
            ..Space::default()
        };
        let lack = Arc::new(move |need| lacks(need).then(String::new));
        let vocabulary = Vocabulary { nodes: members, members: nodes, lack, has_own_client: false };
        let profile = if shows_messages { profile(has_leader) } else { MessageProfile::default() };
        Store { kind, space, profile, vocabulary, cells: Cells::default() }
    }

    fn with_events(mut self) -> Store {
        for episode in Of::iter().filter(|episode| episode.watched_as() == Some(*episode)) {
            let calls = DiskCall::ALL.map(|call| Point::Disk { call, file: format!("{episode:?}.*") });
            let points = calls.into_iter().chain((!self.kind.shows_messages).then_some(Point::Send(None)));
            let is_electoral = episode == Of::Election;
            let of_roles = |point: Point| {
                [Role::Actor, Role::Shared].map(|at| Event { point: point.clone(), at, is_electoral })
            };
            self.cells.ledger.watched.add(Settings::default(), episode, points.flat_map(of_roles).collect());
        }
        self
    }

    /// The situations of the next round. They must be read back as they were written, suit the store, and keep to its promise.
    fn round(&mut self, seed: u64, topic: Topic, due: Vec<BTreeSet<String>>) -> Vec<(String, Episode)> {
        let Store { kind, space, profile, vocabulary, cells } = self;
        let each = Duration::from_secs(1);
        let order = Order {
            space,
            profile,
            user: &Request::default(),
            seed,
            topic,
            may_use_virtual_time: false,
            length: [each * 200; 2],
            each,
            due,
            welcome: Vec::new(),
        };
        let Some(round) = cells.next_round(&order) else { return Vec::new() };
        let playing = cells.playing.remove(&seed).unwrap();
        let mut situations = Vec::new();
        for (entry, printed) in playing.entries.into_iter().zip(&episodes_of(&round)[1..]) {
            assert_eq!(entry.steps, *printed, "{kind:?}, seed {seed}");
            // Each one alone, since shrinking leaves out the others.
            let mut check = Check::new(vocabulary);
            for step in printed.steps() {
                check
                    .step(step)
                    .unwrap_or_else(|why| panic!("{kind:?}, seed {seed}, {}: {step}: {why:?}", entry.name));
            }
            assert!(
                check.faults.iter().all(|fault| space.faults.contains(fault)),
                "{kind:?}, seed {seed}: {printed:?}"
            );
            cells.ledger.add(
                &entry.name,
                &playing.setup.name(),
                Tally { tries: 1, arose: 1, ..Tally::default() },
            );
            situations.push((entry.name, entry.steps));
        }
        situations
    }

    fn rounds(&mut self, count: u64) -> Vec<(String, Episode)> {
        (0..count).flat_map(|seed| self.round(seed, Topic::Core, Vec::new())).collect()
    }
}

fn profile(has_leader: bool) -> MessageProfile {
    let [campaign, ballot, heartbeat, acknowledgement, ..] = TYPES.map(String::from);
    let election =
        Election { campaign, ballot, heartbeat, acknowledgement, keep_alive: None, took: Duration::ZERO };
    let learnt = |(name, cause): (&&str, Cause)| {
        ((*name).to_owned(), Learnt { cause, is_of_winner: cause == Cause::Election })
    };
    let causes = [Cause::Election, Cause::Lag, Cause::Restart, Cause::Read];
    MessageProfile {
        election: has_leader.then_some(election),
        message_types: TYPES.map(String::from).into(),
        causes: TYPES[5..].iter().zip(causes).map(learnt).collect(),
        wrapper: None,
    }
}

#[test]
fn every_kind_of_store_gets_cells_within_its_promise() {
    for kind in kinds() {
        let mut store = Store::new(kind, EVERYTHING, 3).with_events();
        assert!(store.rounds(4).len() > 50, "{kind:?}");
        assert_eq!(store.round(9, Topic::Quiet, Vec::new()).is_empty(), kind.shows_messages, "{kind:?}");
        assert!(!Store::new(kind, "kill-one", 3).rounds(1).is_empty(), "{kind:?}");
        assert_eq!(Store::new(kind, "none", 3).rounds(1), [], "{kind:?}");
    }
}

#[test]
fn server_without_overlap_recovers_between_two_faults() {
    for kind in kinds().filter(|kind| !kind.shows_messages) {
        for (name, situation) in Store::new(kind, EVERYTHING, 1).with_events().rounds(3) {
            for steps in situation.steps().split(|step| matches!(step, Step::Recovery(_))) {
                let faults = steps.iter().filter(|step| matches!(step, Step::Break(_)));
                assert!(faults.count() <= 1, "{kind:?}, {name}: {steps:?}");
            }
        }
    }
}

#[test]
fn each_operation_gets_a_turn_and_a_round_changes_versions_once() {
    for (has_leader, overlap_max) in [(true, 3), (false, 3), (true, 1)] {
        let mut store = Store::new(Kind { has_leader, ..SERVER }, OPERATIONS, overlap_max);
        let mut names = Vec::new();
        for seed in 10..16 {
            let round = store.round(seed, Topic::Upgrades, Vec::new());
            assert!(round.len() > 1 && round[1..].iter().all(|(name, _)| !name.starts_with("upgrade")));
            names.extend(round.into_iter().map(|(name, _)| name));
        }
        names.extend(store.round(3, Topic::Members, Vec::new()).into_iter().map(|(name, _)| name));
        assert!(
            store
                .rounds(1)
                .iter()
                .all(|(name, _)| !name.starts_with("upgrade") && !name.starts_with("member"))
        );
        for part in ["with failovers", "with catch-ups", "with a rollback", "with a split"] {
            assert!(names.iter().any(|name| name.contains(part)), "{part}: {names:?}");
        }
        let is_interrupted = names.iter().any(|name| name.contains("in the middle of each change"));
        assert_eq!(is_interrupted, overlap_max > 1, "{names:?}");
    }
}

#[test]
fn backups_keep_to_the_promise_and_to_their_workloads() {
    for (nodes, promise, count) in
        [(3, "kill-*,partition-*,backup", 9), (1, "kill-one,backup", 4), (3, "backup", 1)]
    {
        let mut store = Store::new(Kind { nodes, ..SERVER }, promise, 1);
        assert_eq!(store.round(0, Topic::Backups, Vec::new()), []);
        store.space.workloads[0].can_be_restored = true;
        assert_eq!(store.round(1, Topic::Backups, Vec::new()).len(), count, "{promise}");
        assert!(store.rounds(1).iter().all(|(name, _)| !name.contains("backup")), "{promise}");
    }
}

#[test]
fn cells_send_no_cas_if_the_mix_leaves_it_out() {
    for kind in [SERVER, Kind { shows_messages: true, ..SERVER }] {
        for lacks_cas in [false, true] {
            let promise = format!("{EVERYTHING},{OPERATIONS},backup,client-*");
            let mut store = Store::new(kind, &promise, 3).with_events();
            store.space.workloads[0].lacks_cas = lacks_cas;
            store.space.workloads[0].can_be_restored = true;
            let mut situations = store.rounds(4);
            for (seed, topic) in (4..).zip([Topic::Quiet, Topic::Loaded, Topic::Backups]) {
                situations.extend(store.round(seed, topic, Vec::new()));
            }
            let mut steps = situations.iter().flat_map(|(_, situation)| situation.steps());
            assert_eq!(steps.any(|step| step.to_string().contains(r#""cas""#)), !lacks_cas, "{kind:?}");
        }
    }
}

#[test]
fn families_without_a_turn_come_first_and_then_the_watches() {
    let due = ["file-flip", "pause-all"].map(|fault| BTreeSet::from([fault.to_owned()]));
    let round = Store::new(SERVER, EVERYTHING, 3).round(1, Topic::Core, due.into());
    let names: Vec<&str> = round.iter().map(|(name, _)| &**name).collect();
    assert_eq!(names[..3], ["file-flip under requests", "pause-all under requests", "a write, watched"]);
}

#[test]
fn other_settings_wait_until_the_default_ones_are_watched() {
    for (is_watched, searches, turns) in [(false, 1, 1), (true, 1, 2), (false, 2, 2)] {
        let fresh = Store::new(SERVER, EVERYTHING, 3);
        let mut store = if is_watched { fresh.with_events() } else { fresh };
        store.cells.ledger.searches = searches;
        store
            .space
            .choices
            .push(["1", "2"].map(|value| Choice::Variable("SIZE".into(), value.into())).into());
        for seed in 0..2 {
            store.round(seed, Topic::Core, Vec::new());
        }
        assert_eq!(store.cells.ledger.rounds.len(), turns, "{:?}", store.cells.ledger.rounds);
    }
}

#[test]
fn long_waits_go_to_locks_first_however_many_short_rounds_they_had() {
    let mut store = Store::new(SERVER, EVERYTHING, 3);
    store.space.workloads.push(Workload { name: "lock".into(), ..Workload::default() });
    let mut turn = |topic| {
        let setup = store.cells.next_setup(&store.space, topic, &mut fill::rng(1)).unwrap();
        store.cells.take_turn(&store.space, &setup, topic);
        setup.workload
    };
    assert_eq!([Topic::Core; 5].map(&mut turn), ["lin-kv", "lock", "lin-kv", "lin-kv", "lock"]);
    assert_eq!([Topic::Quiet; 3].map(&mut turn), ["lock", "lin-kv", "lock"]);
}

/// The steps of a basic situation of a program, as text.
fn steps_of(nodes: usize, name: &str) -> Vec<String> {
    let mut store = Store::new(Kind { shows_messages: true, has_leader: true, nodes }, EVERYTHING, 3);
    let mut situations = (0..8).flat_map(|seed| store.round(seed, Topic::Core, Vec::new()));
    let (_, episode) = situations.find(|(other, _)| other == name).expect(name);
    episode.steps().iter().map(Step::to_string).collect()
}

/// Asserts that some of the steps have these parts, in this order.
#[track_caller]
fn assert_order(steps: &[String], parts: &[&str]) {
    let mut rest = steps.iter();
    for part in parts {
        assert!(rest.any(|step| step.contains(part)), "no `{part}` at its place in {steps:#?}");
    }
}

#[test]
fn relayed_write_goes_to_the_leader_that_later_restarts_and_catches_up() {
    let steps = steps_of(3, "a write through a follower, a repetition at `forward`, then a snapshot");
    assert!(steps[0].contains(r#"as = "a""#), "{steps:#?}");
    assert_order(&steps, &[r#"kill = "a""#, r#"to = "a", until = "ok""#, "sleep", "drop = ", "release"]);
}

#[test]
fn leader_is_replaced_while_a_follower_waits_for_its_answer() {
    let name =
        "a conditional write through a follower, a delay at `forward`, then a retry at the next leader";
    let parts =
        [r#"hold = "forward", from = "a""#, r#""cas""#, r#""read""#, r#"isolate = "a""#, "1s..2s", "release"];
    assert_order(&steps_of(3, name), &parts);
}

#[test]
fn challenger_asks_the_leader_itself_for_its_vote() {
    let steps =
        steps_of(3, "a campaign against the leader, a delay at `ballot`, then the old leader is asked");
    assert!(steps[0].contains(r#"as = "c""#), "{steps:#?}");
    assert_order(&steps, &[r#"isolate = "b""#, r#"hold = "ballot", from = "!b", to = "a""#, "release"]);
}

#[test]
fn repeated_ballot_arrives_before_the_next_campaign() {
    let steps = steps_of(5, "requests to a minority, a repetition at `ballot`, then reads");
    let released = steps.iter().position(|step| step.contains("release")).unwrap();
    assert_order(&steps[..released], &[r#"copy = "ballot""#, r#"after = "send", type = "ballot""#]);
    assert_order(&steps[released..], &[r#"heal = "cut""#, r#"request = "read""#]);
}

#[test]
fn returning_leader_has_missed_a_write_that_no_later_one_replaces() {
    let steps = steps_of(3, "the return of a deposed leader, stopped at its end, then reads");
    assert_order(
        &steps,
        &[r#"isolate = "a""#, r#"to = "b", until"#, r#"-burst", to = "b""#, r#"heal = "cut""#],
    );
}

#[test]
fn early_return_follows_too_few_writes_for_most_snapshots() {
    let name = "the early return of a deposed leader, a crash of the old leader at its end, then a follower takes over";
    let steps = steps_of(3, name);
    let cut = steps.iter().position(|step| step.contains("isolate")).unwrap();
    assert_order(&steps[cut..], &[r#"count = "2..5""#, r#"heal = "cut""#, "disk-power-loss", "drop = "]);
    assert!(steps[cut..].iter().all(|step| !step.contains("-burst")), "{steps:#?}");
}

#[test]
fn larger_cluster_gets_one_round_while_basic_cells_wait() {
    let mut store = Store::new(Kind { shows_messages: true, ..SERVER }, EVERYTHING, 3);
    store.space.sizes = vec![3, 5];
    let mut size = |do_basics_wait| {
        store.cells.do_basics_wait = do_basics_wait;
        let setup = store.cells.next_setup(&store.space, Topic::Core, &mut fill::rng(1)).unwrap();
        store.cells.take_turn(&store.space, &setup, Topic::Core);
        setup.members.len()
    };
    assert_eq!([true; 6].map(&mut size), [3, 3, 5, 3, 3, 3]);
    assert_eq!([false; 3].map(&mut size), [3, 3, 5]);
}

#[test]
fn images_get_the_busiest_settings_as_soon_as_these_are_known() {
    let mut store = Store::new(SERVER, EVERYTHING, 3);
    store.space.choices.push(["1", "2"].map(|value| Choice::Variable("SIZE".into(), value.into())).into());
    let [defaults, small] = Settings::groups(&store.space).try_into().unwrap();
    let user = Request::default();
    let takes = |store: &mut Store, settings: &Settings| {
        let [mut taken, mut expected] = [user.clone(), user.clone()];
        store.cells.apply_busiest_settings(&store.space, &user, &mut taken);
        settings.apply(&store.space, &user, &mut expected);
        taken == expected
    };
    assert!(takes(&mut store, &defaults));
    let point = Point::Disk { call: DiskCall::ALL[0], file: "snapshot".into() };
    let event = Event { point, at: Role::Actor, is_electoral: false };
    store.cells.ledger.watched.add(small.clone(), Of::ManyWrites, vec![event]);
    for settings in [&small, &small, &defaults] {
        assert!(takes(&mut store, settings), "{settings}");
    }
}

#[test]
fn failover_in_any_round_outweighs_a_vain_wait_for_one() {
    let mut cells = Cells::default();
    cells.map.has_seen_failover = Some(false);
    for (times_ms, has_seen) in [(vec![], false), (vec![900], true), (vec![], true)] {
        cells.note_failovers(&[judge::Fact::Failovers {
            faults: Vec::new(),
            is_leader_known: true,
            times_ms,
            stalled: Vec::new(),
        }]);
        assert_eq!(cells.map.has_seen_failover, Some(has_seen));
    }
}

#[test]
fn workload_whose_first_round_fails_is_due_once_more() {
    let Store { space, profile, mut cells, .. } = Store::new(SERVER, EVERYTHING, 3);
    for (seed, is_due) in [(1, true), (2, false)] {
        let each = Duration::from_secs(1);
        let user = &Request::default();
        let length = [each * 10; 2];
        let order = Order {
            space: &space,
            profile: &profile,
            user,
            seed,
            topic: Topic::Core,
            may_use_virtual_time: false,
            length,
            each,
            due: Vec::new(),
            welcome: Vec::new(),
        };
        cells.next_round(&order).unwrap();
        cells.note_failure(seed, false);
        assert_eq!(cells.lacks_workload(&space), is_due, "seed {seed}");
    }
}

#[test]
fn events_of_the_store_add_cells() {
    let aims_at_file =
        |mut store: Store| store.rounds(3).iter().any(|(name, _)| name.contains("`unlink Restart.*`"));
    assert!(!aims_at_file(Store::new(SERVER, EVERYTHING, 3)));
    assert!(aims_at_file(Store::new(SERVER, EVERYTHING, 3).with_events()));
}

#[test]
fn next_search_goes_on_from_the_ledger() {
    let folder = tempfile::tempdir().unwrap();
    let mut first = Store::new(SERVER, EVERYTHING, 3).with_events();
    let played: BTreeSet<String> = first.rounds(1).into_iter().map(|(name, _)| name).collect();
    first.cells.save(folder.path(), "first").unwrap();
    let mut second = Store::new(SERVER, EVERYTHING, 3);
    second.cells = Cells::resume(0, Some(folder.path()), &mut second.space);
    let next = second.rounds(1);
    assert!(next[..10].iter().all(|(name, _)| !played.contains(name)), "{next:?}");
    assert!(next.iter().any(|(name, _)| name.contains(".*`")), "it remembers the events");
}

#[test]
fn next_search_gives_each_family_its_turn_with_another_situation() {
    let folder = tempfile::tempdir().unwrap();
    let mut played = BTreeSet::new();
    for seed in 0..3 {
        let mut store = Store::new(SERVER, "kill-*,pause-*,disk-power-loss-all", 3);
        store.cells = Cells::resume(seed, Some(folder.path()), &mut store.space);
        let family =
            |name| store.space.faults.names().into_iter().filter(|fault| fault.starts_with(name)).collect();
        let due = ["kill", "pause", "disk"].map(family).into();
        for (name, _) in &store.round(seed, Topic::Core, due)[..3] {
            assert!(played.insert(name.clone()), "seed {seed}: {name}");
        }
        store.cells.save(folder.path(), &seed.to_string()).unwrap();
    }
}
