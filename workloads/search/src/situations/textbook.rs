//! The situations with which each search opens. Drawn ones are mostly variations of these.

use super::act::Company::{All, Majority, Minority, OtherMajority, OtherMinority};
use super::act::Side::{First, Second};
use super::act::{Act, Direction, Late, Messages, Mishap, Situation, Stop, Takeover, Victim, Work};
use super::stage::Stage;
use crate::calibration::Cause;
use crate::point::Point;
use cluster::events::DiskCall;

/// The situations that ask one question, for each mishap or kind of message.
pub(super) type Chapter = Vec<Situation>;

/// Some of the situations may be beyond the store's promise.
pub(super) fn chapters(stage: &Stage<'_>) -> Vec<Chapter> {
    if stage.minority() > 1 && stage.space.sizes.contains(&3) {
        return of_larger_minority(stage);
    }
    let own = stage.own_messages();
    let relayed = stage.further_messages(&[Cause::Write, Cause::Read, Cause::Time]);
    let mishaps = [stage.crash(Victim::Shared), Mishap::None, Mishap::Restart(Victim::Shared)];
    let crashes = [stage.crash(Victim::All), stage.crash(Victim::Actor)];
    let mut chapters: Vec<Chapter> = vec![
        mishaps.map(bare_majority).into(),
        [Mishap::Pause, Mishap::None].map(deposed).into(),
        crashes.map(two_crashes).into(),
        late(&relayed).map(repeated_request).collect(),
        own.iter().cloned().map(overtaken).collect(),
        rivals(stage),
        crash_points(stage),
    ];
    if stage.has_leader() {
        chapters.push(late(&own).map(late_in_minority).collect());
        chapters.push([2, 1, 3].map(short_reigns).into());
        chapters
            .push([Takeover::CaughtUp, Takeover::Forced].map(|takeover| comeback(stage, takeover)).into());
        chapters.push(far_behind(stage));
        chapters.push(vec![replaced_requests()]);
        chapters.extend(stage.election.map(|election| vec![forgotten_promise(stage, &election.ballot)]));
        chapters.extend(stage.space.shows_calls.then(|| vec![torn_catch_up(stage)]));
        chapters.push(relayed.into_iter().map(repeated_after_snapshot).collect());
        chapters.push(stage.further_messages(&[Cause::Election]).into_iter().map(repeated_victory).collect());
        chapters.push(lost_during_catch_up(stage));
    } else {
        chapters.push(own.into_iter().map(switch).collect());
        chapters.push(vec![late_repair()]);
    }
    chapters.push(stage.damages().map(bare_majority).collect());
    if stage.minority() > 1 {
        chapters.extend(of_larger_minority(stage));
    }
    // A situation takes seconds in a server.
    if stage.space.shows_messages {
        chapters.iter_mut().for_each(add_variations);
    }
    chapters
}

/// Adds each situation without its crashes, and with copies in place of its held messages.
fn add_variations(chapter: &mut Chapter) {
    let without_crash = |act: &mut Act| {
        if matches!(act.mishap, Mishap::Restart(_) | Mishap::PowerLoss(_)) {
            act.mishap = Mishap::None;
        }
    };
    let with_copies = |act: &mut Act| {
        if let Stop::Hold(messages) = &act.stop {
            act.stop = Stop::Copy(messages.clone());
        }
    };
    let basic = chapter.clone();
    for change in [without_crash, with_copies] {
        for mut situation in basic.iter().cloned() {
            situation.iter_mut().for_each(change);
            if !chapter.contains(&situation) {
                chapter.push(situation);
            }
        }
    }
}

fn of_larger_minority(stage: &Stage<'_>) -> Vec<Chapter> {
    let mut chapters = vec![
        vec![deposed(Mishap::None)],
        stage
            .own_messages()
            .into_iter()
            .filter(|kind| kind.direction != Direction::FromActor)
            .map(answers_twice)
            .collect(),
    ];
    chapters.extend(
        stage.election.map(|election| vec![answers_of_old_reign(stage.of_type(&election.acknowledgement))]),
    );
    chapters
}

fn late(messages: &[Messages]) -> impl Iterator<Item = Stop> {
    let of_requests = messages.iter().filter(|kind| !kind.is_electoral());
    of_requests.flat_map(|kind| [Stop::Copy(kind.clone()), Stop::Hold(kind.clone())])
}

fn opening() -> Act {
    Act::new(First, All, Work::Write)
}

fn rival(work: Work) -> Act {
    Act::new(Second, Majority, work).leading(Takeover::Elected)
}

/// Only the shared node can tell the next majority of a write.
fn bare_majority(mishap: Mishap) -> Situation {
    vec![opening(), Act::new(First, Majority, Work::Write), rival(Work::Read).after(mishap)]
}

/// A minority gets requests before and after the majority has gone on.
fn deposed(mishap: Mishap) -> Situation {
    vec![
        opening(),
        Act::new(First, Minority, Work::FewWrites),
        rival(Work::Write).after(mishap),
        Act::new(First, Minority, Work::Read),
    ]
}

/// The clients of a deposed leader still wait when its successor replaces their requests.
fn replaced_requests() -> Situation {
    vec![Act::new(First, Minority, Work::Assorted), rival(Work::Burst), opening()]
}

/// The shared node has promised to follow a rival. After a crash it must still refuse the old leader.
fn forgotten_promise(stage: &Stage<'_>, ballot: &str) -> Situation {
    vec![
        opening(),
        Act::new(Second, Majority, Work::None).until(Stop::Hold(stage.of_type(ballot))),
        Act::new(First, Majority, Work::Write).after(stage.crash(Victim::Shared)),
        Act::new(Second, Majority, Work::Read).releasing(Late::BeforeWork),
    ]
}

/// The second recovery reads what the first one has left.
fn two_crashes(crash: Mishap) -> Situation {
    vec![
        Act::new(First, All, Work::ManyWrites),
        opening().after(crash),
        Act::new(First, All, Work::Read).after(crash),
    ]
}

/// A write has taken effect and was replaced, and then one of its messages arrives.
fn repeated_request(stop: Stop) -> Situation {
    vec![
        opening(),
        Act::new(First, All, Work::Relayed).until(stop),
        Act::new(First, All, Work::Read),
        Act::new(First, All, Work::Write),
        Act::new(First, All, Work::Read).after(Mishap::Silence).releasing(Late::BeforeWork),
    ]
}

/// The same for a leader that knows of the write only from its snapshot.
fn repeated_after_snapshot(messages: Messages) -> Situation {
    vec![
        opening().leading(Takeover::CaughtUp),
        Act::new(First, All, Work::Relayed).until(Stop::Copy(messages)),
        Act::new(First, All, Work::ManyWrites),
        opening().after(Mishap::Restart(Victim::Actor)).leading(Takeover::CaughtUp),
        Act::new(First, All, Work::Read).releasing(Late::BeforeWork),
    ]
}

/// A request or a campaign goes on long after a rival has finished.
fn overtaken(messages: Messages) -> Situation {
    vec![
        opening(),
        Act::new(First, Majority, Work::Write).until(Stop::Hold(messages)),
        rival(Work::Write),
        Act::new(First, Minority, Work::Read).after(Mishap::Silence).releasing(Late::BeforeWork),
        Act::new(First, Majority, Work::Read),
    ]
}

/// The messages of an earlier write arrive during a later one, which has no majority.
fn late_in_minority(stop: Stop) -> Situation {
    vec![
        opening(),
        Act::new(First, Majority, Work::Write).until(stop),
        Act::new(First, Majority, Work::Write),
        Act::new(First, Minority, Work::Write).releasing(Late::AfterWork),
        rival(Work::Read),
    ]
}

/// Both sides are stopped halfway, and the shared node must remember the later one.
fn rivals(stage: &Stage<'_>) -> Chapter {
    let situation = |[older, newer]: [Messages; 2], mishap| {
        // A node that is behind cannot win an election. Without a leader, it has to repair its copy.
        let company = if older.is_electoral() { All } else { Majority };
        vec![
            Act::new(First, company, Work::Write),
            Act::new(First, Majority, Work::Write).until(Stop::Hold(older)),
            Act::new(Second, Majority, Work::Read).leading(Takeover::Forced).until(Stop::Hold(newer)),
            Act::new(First, Majority, if company == All { Work::Write } else { Work::Read })
                .after(mishap)
                .releasing(Late::BeforeWork),
            Act::new(Second, Majority, if company == All { Work::FewWrites } else { Work::Read })
                .releasing(Late::AfterWork),
        ]
    };
    let pairs = match stage.election {
        Some(election) => vec![[&election.campaign, &election.heartbeat].map(|name| stage.of_type(name))],
        None => stage.messages().into_iter().map(|kind| [kind.clone(), kind]).collect(),
    };
    let mishaps = [stage.crash(Victim::Shared), Mishap::Silence];
    pairs.iter().flat_map(|pair| mishaps.map(|mishap| situation(pair.clone(), mishap))).collect()
}

/// The shared node crashes while it stores a write, or while it replaces its files.
fn crash_points(stage: &Stage<'_>) -> Chapter {
    let situation = |call: DiskCall| {
        let point = Point::Disk { call, file: "*".to_owned() };
        let (work, stop) = match call.name {
            _ if !stage.space.shows_calls => return None,
            "write" => (Work::Write, Stop::Before(point)),
            "sync" => (Work::Burst, Stop::Before(point)),
            "rename" => (Work::ManyWrites, Stop::After(point)),
            _ => return None,
        };
        let company = if stage.space.overlap_max > 1 && stage.members.len() >= 3 { Majority } else { All };
        let mishap = if work == Work::ManyWrites {
            Mishap::Restart(Victim::Stopped)
        } else {
            stage.crash(Victim::Stopped)
        };
        Some(vec![
            opening(),
            Act::new(First, company, work).until(stop),
            Act::new(First, company, Work::None).after(mishap),
            Act { company, ..rival(Work::Read) },
        ])
    };
    DiskCall::ALL.into_iter().filter_map(situation).collect()
}

/// A node that catches up writes many sectors at once. Only some power losses tear them, so this has several.
fn torn_catch_up(stage: &Stage<'_>) -> Situation {
    let call = DiskCall::ALL.into_iter().find(|call| call.name == "sync").expect("it is a call to the disk");
    let acts = [
        Act::new(First, OtherMajority, Work::Burst),
        Act::new(First, All, Work::None).until(Stop::Before(Point::Disk { call, file: "*".to_owned() })),
        opening().after(stage.crash(Victim::Stopped)),
    ];
    std::iter::repeat_n(acts, 3).flatten().collect()
}

/// A node lacks so many writes that it needs a snapshot. It leads before or after it has one, and older messages come again.
fn far_behind(stage: &Stage<'_>) -> Chapter {
    let writes = || Act::new(First, Majority, Work::ManyWrites);
    let leads = || Act::new(Second, All, Work::Read).leading(Takeover::CaughtUp);
    let catches_up = || Act::new(First, All, Work::Relayed);
    let mut chapter = vec![
        vec![writes(), rival(Work::Read).leading(Takeover::Forced)],
        vec![writes(), catches_up(), leads().after(stage.crash(Victim::Actor))],
    ];
    for kind in stage.further_messages(&[Cause::Lag]) {
        let copied = catches_up().until(Stop::Copy(kind));
        chapter.push(vec![
            writes(),
            copied,
            opening(),
            Act::new(First, All, Work::Read),
            leads().releasing(Late::BeforeWork),
        ]);
    }
    chapter
}

/// A message of the election comes again after its winner has gone on, and only the shared node knows how far.
fn repeated_victory(messages: Messages) -> Situation {
    vec![
        opening(),
        Act::new(Second, Majority, Work::None).until(Stop::Copy(messages)),
        Act::new(Second, Majority, Work::Write),
        Act::new(Second, Majority, Work::Write),
        Act::new(First, Majority, Work::Read).leading(Takeover::Elected).releasing(Late::BeforeWork),
    ]
}

/// The leader is lost at a message of a catch-up. The shared node has missed writes, or else the end of an election.
fn lost_during_catch_up(stage: &Stage<'_>) -> Chapter {
    let mut chapter = Vec::new();
    for kind in stage.further_messages(&[Cause::Lag]).into_iter().filter(Messages::is_of_catch_up) {
        let stop = Stop::Before(Point::Send(kind.name));
        for missed in stage.further_messages(&[Cause::Election]) {
            chapter.push(vec![
                opening(),
                Act::new(Second, Majority, Work::None).until(Stop::Hold(missed)),
                Act::new(Second, Majority, Work::Write).until(stop.clone()),
                Act::new(First, Majority, Work::Read).leading(Takeover::Elected),
            ]);
        }
        let catches_up = Act::new(First, Majority, Work::Write).until(stop);
        chapter.push(vec![
            opening(),
            Act::new(First, OtherMajority, Work::Burst),
            catches_up,
            rival(Work::Read),
        ]);
    }
    chapter
}

/// The shared node has missed a write, and can learn of it only after a newer one.
fn late_repair() -> Situation {
    vec![
        Act::new(First, OtherMajority, Work::Write),
        rival(Work::Write),
        Act::new(First, Majority, Work::Read).after(Mishap::Silence),
    ]
}

/// Each leader is deposed after a few messages.
fn short_reigns(answers: u64) -> Situation {
    vec![
        opening(),
        Act::new(First, Minority, Work::Burst),
        Act::new(Second, Minority, Work::None).leading(Takeover::Elected),
        Act::new(First, Majority, Work::None).leading(Takeover::Elected).until(Stop::AfterAnswers(answers)),
        rival(Work::Write),
    ]
}

/// A deposed leader has writes that were never committed, and leads again.
fn comeback(stage: &Stage<'_>, takeover: Takeover) -> Situation {
    let mishap = if stage.allows("kill-one") { Mishap::Restart(Victim::Actor) } else { Mishap::None };
    vec![
        Act::new(First, All, Work::Burst),
        Act::new(First, Minority, Work::FewWrites),
        rival(Work::Write),
        Act::new(First, All, Work::Read).after(mishap).leading(takeover),
    ]
}

/// The shared node sees only the end of a rival's write, and then an older one.
fn switch(messages: Messages) -> Situation {
    vec![
        Act::new(First, Majority, Work::Write).until(Stop::Hold(messages.clone())),
        Act::new(Second, Majority, Work::Write).until(Stop::Switch(messages)),
        Act::new(Second, Majority, Work::Read),
        Act::new(First, Majority, Work::Read).releasing(Late::BeforeWork),
        Act::new(First, OtherMajority, Work::Read),
    ]
}

/// A minority must not decide, however often its nodes answer.
fn answers_twice(messages: Messages) -> Situation {
    // A leader does not campaign.
    let mishap = if messages.is_electoral() { Mishap::Restart(Victim::Actor) } else { Mishap::None };
    let twice =
        |work| Act::new(First, Minority, work).until(Stop::Copy(messages.clone())).releasing(Late::AfterWork);
    vec![
        opening(),
        rival(Work::Write),
        twice(Work::Read).after(mishap),
        twice(Work::Write),
        Act::new(First, Majority, Work::Read),
    ]
}

/// A leader returns, and gets answers to writes that were replaced meanwhile.
fn answers_of_old_reign(answers: Messages) -> Situation {
    vec![
        opening(),
        Act::new(First, Minority, Work::Burst).until(Stop::Hold(answers)),
        rival(Work::Write),
        Act::new(First, OtherMinority, Work::Write).leading(Takeover::CaughtUp).releasing(Late::AfterWork),
    ]
}
