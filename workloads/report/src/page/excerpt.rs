//! Chooses the few log lines that may explain an anomaly: those around its operations and around the last change of leader before
//! them, and those that report trouble.

use super::super::time;
use super::entries::Entries;
use super::focus::{Best, Focus, NEAR_S, SPREAD_S};
use super::logs::Lines;
use super::roles::{Roles, elections, roles};
use checker::History;
use judge::{Anomaly, Results};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;

/// Lines around the operations, for all of them together.
const AROUND_MAX: usize = 18;
/// Lines of trouble and changes of leader from the first operation to the last.
const BETWEEN_MAX: usize = 12;
/// Lines of each other topic.
const TOPIC_MAX: usize = 3;
/// Lines from the ends of the logs, of all nodes together.
const LAST_MAX: usize = 21;
/// A warning counts from this time before an operation on, in s.
const TROUBLE_BEFORE_S: f64 = 10.0;
/// Assay polls the nodes, so it sees a new leader up to this much later than the logs do, in s.
const POLL_S: f64 = 1.0;

/// Parts of words with which servers report trouble and their recovery from it.
const TROUBLE: [&str; 7] = ["warn", "error", "panic", "assert", "truncat", "snapshot", "recover"];
/// The same for a crash. The stack trace that follows must not displace them.
const GRAVE: [&str; 4] = ["fatal", "panic:", "panicked", "corrupt"];
/// A line reports a change of leader if it has a role and a change. Many lines only name the leader.
const ROLES: [&str; 3] = ["leader", "primary", "master"];
const CHANGES: [&str; 9] =
    ["becam", "becom", " elect", "chang", "promot", "switch", "step", "now ", "transfer"];
const TAKEOVERS: [&str; 4] = [" elected", "won election", "won the election", "failover"];

/// Of two lines, the lighter one is left out first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// The witness has the assertions that matter.
    Assertion,
    Plain,
    /// It may report a change of leader in other words.
    Role,
    Trouble,
    NewLeader,
    Grave,
}

impl Weight {
    fn of(line: &str) -> Weight {
        let line = line.to_ascii_lowercase();
        let has = |parts: &[&str]| parts.iter().any(|part| line.contains(part));
        // After the role, "new" describes something else, such as an entry.
        let has_new_role =
            || line.split_once("new ").is_some_and(|(_, rest)| ROLES.iter().any(|role| rest.contains(role)));
        if has(&["antithesis_assert", "assay_agree"]) {
            Weight::Assertion
        } else if has(&GRAVE) {
            Weight::Grave
        } else if has(&ROLES) && has(&CHANGES) || has_new_role() || has(&TAKEOVERS) {
            Weight::NewLeader
        } else if has(&TROUBLE) {
            Weight::Trouble
        } else if has(&ROLES) {
            Weight::Role
        } else {
            Weight::Plain
        }
    }
}

pub(super) fn reports_new_leader(line: &str) -> bool {
    Weight::of(line) == Weight::NewLeader
}

#[derive(Clone, Debug, PartialEq)]
pub struct LogLine {
    /// In s from the start of the run.
    pub at: f64,
    pub node: String,
    /// The whole entry on one line, without colours.
    pub text: String,
}

/// A line while the logs are read.
struct Candidate<'a> {
    /// Counts the lines of all logs.
    number: usize,
    at: f64,
    node: &'a str,
    text: &'a str,
    weight: Weight,
}

/// The importance of a line for a topic, and its distance in s; `None` if it does not belong there.
type Ranking<'a> = Box<dyn Fn(&Candidate<'_>) -> Option<(u8, f64)> + 'a>;

/// One reason to show lines. Each has its own room, so that a chatty log cannot displace a rare line.
struct Topic<'a> {
    ranking: Ranking<'a>,
    best: Best<(Reverse<u8>, u64), (usize, LogLine)>,
}

impl<'a> Topic<'a> {
    fn new(room: usize, ranking: impl Fn(&Candidate<'_>) -> Option<(u8, f64)> + 'a) -> Topic<'a> {
        Topic { ranking: Box::new(ranking), best: Best::new(room) }
    }

    /// Of a node's lines that differ only in numbers, the best one stays.
    fn see(&mut self, line: &Candidate<'_>) {
        let Some((importance, distance)) = (self.ranking)(line) else { return };
        let letters = |text| str::chars(text).filter(|letter| letter.is_alphabetic());
        let rank = (Reverse(importance), (distance * 1e6) as u64);
        if !self.best.has_room_for(&rank) {
            return;
        }
        let like = self.best.events.iter().position(|(_, (_, other))| {
            other.node == line.node && letters(&other.text).eq(letters(line.text))
        });
        match like {
            Some(at) if self.best.events[at].0 < rank => return,
            Some(at) => drop(self.best.events.remove(at)),
            None => {}
        }
        let kept = || LogLine { at: line.at, node: line.node.to_owned(), text: line.text.to_owned() };
        self.best.offer(rank, || (line.number, kept()));
    }
}

/// The topics of a witness with operations.
fn around<'a>(foci: &'a [Focus<'a>], roles: &Roles) -> Vec<Topic<'a>> {
    let mut topics = Vec::new();
    for focus in foci {
        topics.push(Topic::new(AROUND_MAX / foci.len(), move |line| {
            let mentions = || focus.is_mentioned_in(line.text);
            let (Reverse(relevance), distance) = focus.rank(line.at, focus.is_on(line.node), mentions)?;
            Some((relevance as u8, distance as f64 / 1e6))
        }));
    }
    // The first operation is often the write that was harmed, and the last one the read that shows it.
    if let [first, .., last] = foci {
        topics.push(Topic::new(BETWEEN_MAX, move |line| {
            let counts = line.weight >= Weight::Trouble && (first.to..last.from).contains(&line.at);
            counts.then_some((line.weight as u8, line.at - first.to))
        }));
    }
    for focus in foci.first().into_iter().chain(foci.last()) {
        let end = focus.to + NEAR_S;
        let distance = move |line: &Candidate<'_>| (line.at - focus.from).abs();
        topics.push(Topic::new(TOPIC_MAX, move |line| {
            let is_of_leader = matches!(line.weight, Weight::NewLeader | Weight::Role);
            (is_of_leader && line.at <= focus.from).then(|| (line.weight as u8, distance(line)))
        }));
        topics.push(Topic::new(TOPIC_MAX, move |line| {
            let is_meanwhile = line.at > focus.from && line.at < focus.to + SPREAD_S;
            (line.weight == Weight::NewLeader && is_meanwhile).then(|| (0, distance(line)))
        }));
        topics.push(Topic::new(TOPIC_MAX, move |line| {
            let is_recent = line.weight == Weight::Trouble && line.at > focus.from - TROUBLE_BEFORE_S;
            let counts = line.at <= end && (is_recent || line.weight == Weight::Grave);
            counts.then(|| (line.weight as u8, distance(line)))
        }));
        // The store may have other words for an election.
        if let Some((seen, ..)) = elections(roles).into_iter().rfind(|(at, ..)| *at <= end) {
            topics.push(Topic::new(TOPIC_MAX, move |line| {
                let is_near = (seen - POLL_S..seen + NEAR_S).contains(&line.at);
                is_near.then(|| (line.weight as u8, (line.at - seen).abs()))
            }));
        }
    }
    topics
}

/// The topics of an anomaly without operations, such as a crash: the end of each log.
fn last_lines<'a>(results: &'a Results, end: f64) -> Vec<Topic<'a>> {
    let of_node = |name: &'a str| {
        Topic::new(LAST_MAX.div_ceil(results.nodes.len()), move |line| {
            // Lines that arrive together have the same time, so their order decides.
            let age = f64::from(u32::MAX) - line.number as f64;
            (line.node == name && line.at <= end).then_some((line.weight as u8, age))
        })
    };
    results.nodes.iter().map(|node| of_node(&node.name)).collect()
}

/// The lines of each list of topics, in order of time. Each log is read once, up to the time `end`.
fn choose(mut all: Vec<Vec<Topic<'_>>>, end: f64, results: &Results, dir: &Path) -> Vec<Vec<LogLine>> {
    let start = time::parse(&results.run.started).unwrap_or_default();
    let mut number = 0;
    for (node, log) in results.nodes.iter().filter_map(|node| Some((&node.name, node.log.as_ref()?))) {
        let mut see = |(at, text): (f64, String)| {
            number += 1;
            if at <= end && text.contains(char::is_alphanumeric) {
                let line = Candidate { number, at, node, text: &text, weight: Weight::of(&text) };
                all.iter_mut().flatten().for_each(|topic| topic.see(&line));
            }
        };
        let mut entries = Entries::default();
        let add = |at, line: &str| entries.add(at, line).into_iter().for_each(&mut see);
        // The report's section on the logs, and the archive, name a file that cannot be read.
        let _ = Lines::open(&dir.join(log), start).and_then(|lines| lines.for_each(add));
        entries.take().into_iter().for_each(see);
    }
    let merge = |topics: Vec<Topic<'_>>| {
        let chosen = topics.into_iter().flat_map(|topic| topic.best.events).map(|(_, line)| line);
        let mut lines = Vec::from_iter(BTreeMap::from_iter(chosen).into_values());
        lines.sort_by(|one, other| one.at.total_cmp(&other.at));
        lines
    };
    all.into_iter().map(merge).collect()
}

/// The lines for each of these witnesses.
pub(super) fn lines_around(
    witnesses: &[Vec<Focus<'_>>],
    results: &Results,
    roles: &Roles,
    dir: &Path,
) -> Vec<Vec<LogLine>> {
    let ends = witnesses.iter().flatten().map(|focus| focus.to + SPREAD_S);
    let Some(end) = ends.reduce(f64::max) else { return vec![Vec::new(); witnesses.len()] };
    choose(witnesses.iter().map(|foci| around(foci, roles)).collect(), end, results, dir)
}

/// The lines for one anomaly. `history` is that of its workload.
pub fn log_excerpt(
    results: &Results,
    anomaly: &Anomaly,
    history: Option<&History>,
    dir: &Path,
) -> Vec<LogLine> {
    let foci = Focus::of(anomaly, history);
    if foci.is_empty() {
        let end = anomaly.span_s.map_or(f64::INFINITY, |[_, end]| end);
        return choose(vec![last_lines(results, end)], end, results, dir).concat();
    }
    lines_around(&[foci], results, &roles(history.into_iter()), dir).concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Event, Header, What};
    use judge::{NodeResult, Run};
    use serde_json::json;

    /// The excerpt of a log with these seconds and lines, for writes at these seconds.
    fn excerpt(log: &[(u64, &str)], writes: &[u64]) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        let line = |(s, text): &(u64, &str)| format!("\x1b[2m2026-01-31T09:15:{s:02}Z\x1b[0m {text}\n");
        std::fs::write(dir.path().join("n1.log"), String::from_iter(log.iter().map(line))).unwrap();
        let events = writes.iter().flat_map(|s| {
            let invoke =
                What::Invoke { p: 0, node: None, f: "add".into(), key: None, value: json!(1).into() };
            let ok = What::Ok { p: 0, f: "add".into(), key: None, value: json!(1).into(), rev: None };
            [(s, invoke), (s, ok)]
        });
        let events = events.zip(0..).map(|((s, what), i)| Event { i, t: s * 1_000_000_000 + i, what });
        let history = History::new(Header::new("set", "assay"), events);
        let results = Results {
            run: Run { started: "2026-01-31T09:15:00.000Z".into(), ..Run::default() },
            nodes: vec![NodeResult { name: "n1".into(), url: String::new(), log: Some("n1.log".into()) }],
            ..Results::default()
        };
        let anomaly = Anomaly { operations: (0..writes.len() as u32).collect(), ..Anomaly::default() };
        let lines = log_excerpt(&results, &anomaly, Some(&history), dir.path());
        lines.iter().map(|line| super::super::logs::shown(&line.text)).collect()
    }

    #[test]
    fn new_entry_is_no_new_leader() {
        assert!(reports_new_leader("new metadata leader: n2"));
        assert!(!reports_new_leader("master n2 sends 3 new entries"));
    }

    #[test]
    fn first_operation_gets_its_lines_and_its_election() {
        let mut log =
            vec![(0, "starting storage"), (1, "became leader in term 1"), (3, "became leader in term 2")];
        log.extend([(19, "forwarding to the leader"); 100]);
        log.extend([
            (20, "dropped an entry"),
            (30, "became leader in term 3"),
            (55, "became leader in term 4"),
        ]);
        let want = [
            "became leader in term 2",
            "forwarding to the leader",
            "dropped an entry",
            "became leader in term 3",
        ];
        assert_eq!(excerpt(&log, &[20, 40, 41, 42, 43, 44, 45, 46]), want);
    }

    #[test]
    fn crash_outweighs_its_stack_and_assertions() {
        let frames = Vec::from_iter((1..50).map(|length| format!("panic_{}", "x".repeat(length))));
        let mut log = vec![(1, r#"{"assay_agree": {"name": "new leader"}}"#), (1, "panicked at log.rs")];
        log.extend(frames.iter().map(|frame| (1, frame.as_str())));
        let lines = excerpt(&log, &[]);
        assert_eq!((lines.len(), &*lines[0], lines.last()), (LAST_MAX, "panicked at log.rs", frames.last()));
    }
}
