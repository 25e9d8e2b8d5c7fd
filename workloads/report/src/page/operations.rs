//! The operations of a workload in columns, for the timeline.

use super::budget::{TEXT_CHARS, json_bytes};
use checker::history::{Operation, Outcome};
use checker::{History, render};
use judge::words::cut;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Operations closer to a witness than this, in s, take precedence.
const NEAR_S: f64 = 2.0;

/// The operations of one workload. Every `Vec` except `texts`, `nodes` and `labels` has one entry per shown operation.
#[derive(Debug, Default, Serialize)]
pub(super) struct Operations {
    pub name: String,
    /// Number of operations in the history.
    pub total: usize,
    nodes: Vec<String>,
    /// Label of each lane, with the processes that use it one after the other.
    labels: Vec<String>,
    /// Distinct texts of operations.
    texts: Vec<String>,
    /// Index in the history; missing if all operations are shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    id: Option<Vec<u32>>,
    process: Vec<u64>,
    lane: Vec<usize>,
    /// Index in `nodes`, or -1 if unknown.
    node: Vec<i64>,
    /// Start, in µs after the start of the previous operation.
    start: Vec<u64>,
    /// Duration in µs.
    length: Vec<u64>,
    /// 0 ok, 1 fail, 2 info.
    outcome: Vec<u8>,
    /// Index in `texts`, or -1 if there was no space for the text.
    text: Vec<i64>,
}

/// The parts of a workload that take precedence.
#[derive(Debug, Default)]
pub(super) struct Focus {
    /// Indexes of operations that belong to a witness.
    pub witnesses: BTreeSet<u32>,
    /// Start and end of each witness, in s.
    pub spans: Vec<[f64; 2]>,
}

impl Operations {
    pub(super) fn shown(&self) -> usize {
        self.start.len()
    }

    /// At most `max` operations of a history. `bytes` is the remaining space for texts, and is reduced by the space
    /// used.
    pub(super) fn of(
        name: &str,
        history: &History,
        focus: &Focus,
        max: usize,
        bytes: &mut usize,
    ) -> Operations {
        let all = history.operations();
        let chosen = choose(all, focus, max);
        let (lanes, labels) = lanes(all);
        let end_ns = all.iter().filter_map(Operation::ended).map(|at| at.t).max().unwrap_or(0);
        let id = (chosen.len() < all.len()).then(Vec::new);
        let mut out =
            Operations { name: name.to_string(), total: all.len(), labels, id, ..Operations::default() };
        let mut texts = Texts { known: HashMap::new(), bytes };
        let mut before_us = 0;
        for operation in chosen.into_iter().map(|index| &all[index]) {
            if let Some(id) = &mut out.id {
                id.push(operation.id.0);
            }
            let start_us = operation.invoked.t / 1000;
            let end_us = operation.ended().map_or(end_ns, |at| at.t) / 1000;
            out.process.push(operation.process);
            out.lane.push(lanes[&operation.process]);
            out.node.push(place(&mut out.nodes, operation.node.as_deref()));
            out.start.push(start_us - before_us);
            out.length.push(end_us.saturating_sub(start_us));
            out.outcome.push(match operation.outcome {
                Outcome::Ok { .. } => 0,
                Outcome::Fail { .. } => 1,
                Outcome::Info { .. } => 2,
            });
            let wanted = focus.witnesses.contains(&operation.id.0);
            out.text.push(texts.place(&mut out.texts, operation, wanted));
            before_us = start_us;
        }
        out
    }
}

/// Deduplicated texts of operations.
struct Texts<'a> {
    known: HashMap<String, i64>,
    bytes: &'a mut usize,
}

impl Texts<'_> {
    /// Returns the index of the operation's text. A `wanted` text is added even if there is no space left.
    fn place(&mut self, texts: &mut Vec<String>, operation: &Operation, wanted: bool) -> i64 {
        if *self.bytes == 0 && !wanted {
            return -1;
        }
        let asked = render::invocation(operation);
        let answered = render::answer(operation);
        let text = format!("{} → {}", cut(&asked, TEXT_CHARS), cut(&answered, TEXT_CHARS));
        if let Some(known) = self.known.get(&text) {
            return *known;
        }
        *self.bytes = self.bytes.saturating_sub(json_bytes(&text));
        let place = texts.len() as i64;
        texts.push(text.clone());
        self.known.insert(text, place);
        place
    }
}

fn place(nodes: &mut Vec<String>, node: Option<&str>) -> i64 {
    let Some(node) = node else { return -1 };
    let place = nodes.iter().position(|known| known == node).unwrap_or_else(|| {
        nodes.push(node.to_string());
        nodes.len() - 1
    });
    place as i64
}

/// Selects the operations to show, in order. If there are more than `max`, witnesses come first, then operations near
/// them, then operations that did not end in `ok`, then an even sample of the rest.
fn choose(all: &[Operation], focus: &Focus, max: usize) -> Vec<usize> {
    if all.len() <= max {
        return (0..all.len()).collect();
    }
    let near = |operation: &Operation| {
        let at = operation.invoked.t as f64 / 1e9;
        focus.spans.iter().any(|[from, to]| (from - NEAR_S..=to + NEAR_S).contains(&at))
    };
    let mut ranks: [Vec<usize>; 4] = Default::default();
    for (index, operation) in all.iter().enumerate() {
        let rank = match operation {
            o if focus.witnesses.contains(&o.id.0) => 0,
            o if near(o) => 1,
            o if !o.is_ok() => 2,
            _ => 3,
        };
        ranks[rank].push(index);
    }
    let mut chosen = Vec::with_capacity(max);
    for rank in ranks {
        let room = max - chosen.len();
        if rank.len() <= room {
            chosen.extend(rank);
        } else {
            chosen.extend((0..room).map(|n| rank[n * rank.len() / room]));
            break;
        }
    }
    chosen.sort();
    chosen
}

/// Further clients of a node share its lanes. The final reads have many, which would push the next node off the screen.
const LANES_MAX: usize = 12;

/// Assigns a lane to each process, and returns the node of each lane as its label. The lanes of a node lie together, and the lane of a
/// process that has ended is reused.
fn lanes(all: &[Operation]) -> (BTreeMap<u64, usize>, Vec<String>) {
    let mut spans: BTreeMap<u64, (&str, u64, u64)> = BTreeMap::new();
    for operation in all {
        let end = operation.ended().unwrap_or(operation.invoked).i;
        let node = operation.node.as_deref().unwrap_or("clients");
        let span = spans.entry(operation.process).or_insert((node, operation.invoked.i, end));
        span.2 = span.2.max(end);
    }
    let mut by_start: Vec<_> = spans.into_iter().map(|(process, span)| (span, process)).collect();
    by_start.sort();
    let mut ends: Vec<(&str, u64)> = Vec::new();
    let mut lanes = BTreeMap::new();
    for ((node, from, to), process) in by_start {
        let own = || (0..ends.len()).filter(|lane| ends[*lane].0 == node);
        let shared = if own().count() >= LANES_MAX { own().min_by_key(|lane| ends[*lane].1) } else { None };
        let lane = own().find(|lane| ends[*lane].1 < from).or(shared).unwrap_or_else(|| {
            ends.push((node, 0));
            ends.len() - 1
        });
        ends[lane].1 = to.max(ends[lane].1);
        lanes.insert(process, lane);
    }
    (lanes, ends.into_iter().map(|(node, _)| node.to_owned()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::OpError;
    use checker::history::{Moment, OpId};
    use serde_json::Value;

    /// Operation `n` of a process, 10 ms after operation `n - 1`.
    fn operation(n: u32, process: u64, ok: bool) -> Operation {
        let at =
            |extra: u64| Moment { i: u64::from(n) * 2 + extra, t: u64::from(n) * 10_000_000 + extra * 1000 };
        let error = OpError { kind: "deadline".into(), text: String::new() };
        let outcome = if ok {
            Outcome::Ok { at: at(1), value: Value::Null.into(), rev: None }
        } else {
            Outcome::Info { at: Some(at(1)), error: Some(error) }
        };
        Operation {
            id: OpId(n),
            process,
            node: Some("n1".into()),
            f: "read".into(),
            key: Some(format!("k{}", n % 10)),
            value: Value::Null.into(),
            invoked: at(0),
            outcome,
        }
    }

    #[test]
    fn long_histories_show_witnesses_and_failures_first() {
        let all: Vec<Operation> = (0..1000).map(|n| operation(n, 1, n % 100 != 7)).collect();
        assert_eq!(choose(&all, &Focus::default(), 1000).len(), 1000);
        let focus = Focus { witnesses: [500].into(), spans: vec![] };
        let chosen = choose(&all, &focus, 50);
        assert_eq!(chosen.len(), 50);
        assert!(chosen.is_sorted() && chosen.contains(&500));
        assert!((0..10).all(|n| chosen.contains(&(n * 100 + 7))), "what was not ok is missing: {chosen:?}");
        // Near a witness, all operations are shown.
        let focus = Focus { witnesses: [500].into(), spans: vec![[5.0, 5.0]] };
        let chosen = choose(&all, &focus, 500);
        assert!((300..=700).all(|n| chosen.contains(&n)), "{chosen:?}");
    }

    #[test]
    fn a_process_that_never_acts_again_gives_its_lane_to_one_of_its_node() {
        let mut all = [
            operation(0, 0, true),
            operation(1, 1, false),
            operation(2, 0, true),
            operation(3, 3, true),
            operation(4, 4, true),
        ];
        for (operation, node) in all.iter_mut().zip(["n2", "n2", "n2", "n2", "n1"]) {
            operation.node = Some(node.into());
        }
        let (lanes, labels) = lanes(&all);
        assert_eq!(lanes, BTreeMap::from([(0, 1), (1, 2), (3, 1), (4, 0)]));
        assert_eq!(labels, ["n1", "n2", "n2"]);
    }
}
