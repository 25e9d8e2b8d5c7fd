//! Splits a history into independent parts and decides them on several threads.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rustc_hash::FxHashMap;

use super::call::Call;
use super::search::{DeadEnd, Decision, search};
use super::{SequentialSpec, unique};
use crate::budget::Budget;

/// The calls on one part of the state.
#[derive(Clone, Debug)]
pub struct Part<Op> {
    /// The part's name; `None` if the state has no parts.
    pub name: Option<String>,
    /// The calls, in order of invocation.
    pub calls: Vec<Call<Op>>,
}

/// The method that decided a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Layer {
    /// The order follows from unique values.
    UniqueValues,
    /// An exhaustive search for an order.
    Search,
}

impl Layer {
    /// Returns the name that appears in results.
    pub fn name(self) -> &'static str {
        match self {
            Layer::UniqueValues => "order of unique values",
            Layer::Search => "exact search",
        }
    }
}

/// A decision and the method that made it.
#[derive(Clone, Debug, PartialEq)]
pub struct Decided<State> {
    /// The decision.
    pub decision: Decision<State>,
    /// The method.
    pub by: Layer,
}

/// Decides one part with the first method that can.
pub fn decide_part<S: SequentialSpec>(spec: &S, calls: &[Call<S::Op>], budget: &Budget) -> Decided<S::State> {
    let decision = match spec.shortcut(calls, budget) {
        Ok(None) => return Decided { decision: search_likely(spec, calls, budget), by: Layer::Search },
        Err(stop) => Decision::Undecided { stop, done: 0 },
        Ok(Some(unique::Answer::Legal)) => Decision::Legal,
        Ok(Some(unique::Answer::Illegal(conflict))) => {
            Decision::Illegal(DeadEnd { id: conflict.culprit, states: Vec::new(), shown_by: conflict.ids })
        }
    };
    Decided { decision, by: Layer::UniqueValues }
}

/// First tries a reduced set of calls in which an order is most likely to be found quickly.
fn search_likely<S: SequentialSpec>(spec: &S, calls: &[Call<S::Op>], budget: &Budget) -> Decision<S::State> {
    if let Some(fewer) = spec.fewer(calls)
        && let legal @ Decision::Legal = search(spec, &fewer, budget)
    {
        return legal;
    }
    let alike = spec.alike(calls);
    search(spec, alike.as_deref().unwrap_or(calls), budget)
}

/// Splits calls into independent groups, according to the parts that they touch; sorted by the groups' names.
pub fn split<S: SequentialSpec>(spec: &S, calls: Vec<Call<S::Op>>) -> Vec<Part<S::Op>> {
    let mut groups = Groups::default();
    let mut touched = Vec::new();
    for call in &calls {
        touched.clear();
        if !spec.touches(&call.op, &mut touched) {
            return vec![Part { name: None, calls }];
        }
        groups.add(&touched);
    }
    let (names, of) = groups.by_name();
    let mut counts = vec![0; names.len()];
    of.iter().for_each(|group| counts[*group] += 1);
    let part = |(name, count)| Part { name: Some(name), calls: Vec::with_capacity(count) };
    let mut parts: Vec<Part<S::Op>> = names.into_iter().zip(counts).map(part).collect();
    for (call, group) in calls.into_iter().zip(of) {
        parts[group].calls.push(call);
    }
    parts
}

/// Groups of calls that share parts of the state.
#[derive(Default)]
struct Groups<'a> {
    numbers: FxHashMap<&'a str, usize>,
    names: Vec<&'a str>,
    joined: UnionFind,
    /// For each call one of the parts that it touches.
    touched: Vec<usize>,
}

impl<'a> Groups<'a> {
    fn add(&mut self, parts: &[&'a str]) {
        // Calls that touch no part form a group of their own.
        let parts = if parts.is_empty() { &[""] } else { parts };
        let mut first = None;
        for name in parts {
            let number = *self.numbers.entry(name).or_insert_with(|| {
                self.names.push(name);
                self.joined.add()
            });
            self.joined.join(*first.get_or_insert(number), number);
        }
        self.touched.extend(first);
    }

    /// Returns the sorted names of the groups, and the group of each call.
    fn by_name(mut self) -> (Vec<String>, Vec<usize>) {
        let mut group_of_root: FxHashMap<usize, usize> = FxHashMap::default();
        let mut members: Vec<Vec<&str>> = Vec::new();
        for (number, name) in self.names.iter().enumerate() {
            let group = *group_of_root.entry(self.joined.root(number)).or_insert_with(|| {
                members.push(Vec::new());
                members.len() - 1
            });
            members[group].push(name);
        }
        let of = self.touched.iter().map(|number| group_of_root[&self.joined.root(*number)]).collect();
        by_name(members.into_iter().map(named).collect(), of)
    }
}

/// Renumbers the groups in the order of their names.
fn by_name(names: Vec<String>, of: Vec<usize>) -> (Vec<String>, Vec<usize>) {
    let mut order: Vec<usize> = (0..names.len()).collect();
    order.sort_by(|a, b| names[*a].cmp(&names[*b]));
    let mut place = vec![0; names.len()];
    order.iter().enumerate().for_each(|(at, group)| place[*group] = at);
    (
        order.iter().map(|group| names[*group].clone()).collect(),
        of.iter().map(|group| place[*group]).collect(),
    )
}

fn named(mut parts: Vec<&str>) -> String {
    const TOLD: usize = 3;
    parts.sort();
    let more = if parts.len() > TOLD { format!(" and {} more", parts.len() - TOLD) } else { String::new() };
    parts.truncate(TOLD);
    format!("{}{more}", parts.join(", "))
}

#[derive(Default)]
struct UnionFind {
    above: Vec<usize>,
}

impl UnionFind {
    fn add(&mut self) -> usize {
        self.above.push(self.above.len());
        self.above.len() - 1
    }

    fn root(&mut self, mut number: usize) -> usize {
        while self.above[number] != number {
            self.above[number] = self.above[self.above[number]];
            number = self.above[number];
        }
        number
    }

    fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.root(one), self.root(other));
        // The lower number becomes the root, so that names keep the order of their first appearance.
        self.above[one.max(other)] = one.min(other);
    }
}

/// Decides every part. The results are in the order of the parts, regardless of the number of threads.
pub fn decide_parts<S: SequentialSpec>(
    spec: &S,
    parts: &[Part<S::Op>],
    threads: usize,
    budget: &Budget,
) -> Vec<Decided<S::State>> {
    let answers: Vec<Mutex<Option<Decided<S::State>>>> = parts.iter().map(|_| Mutex::new(None)).collect();
    side_by_side(threads, parts.len(), &|index| {
        // There may be many parts that are too small for their searches to check the budget.
        let decided = match budget.go_on() {
            Ok(()) => decide_part(spec, &parts[index].calls, budget),
            Err(stop) => Decided { decision: Decision::Undecided { stop, done: 0 }, by: Layer::Search },
        };
        *answers[index].lock().unwrap_or_else(|poisoned| poisoned.into_inner()) = Some(decided);
    });
    answers
        .into_iter()
        .map(|answer| {
            let answer = answer.into_inner().unwrap_or_else(|poisoned| poisoned.into_inner());
            answer.expect("every part is taken by one thread, and the scope waits for all")
        })
        .collect()
}

/// Calls `work` with each number below `tasks`, on at most `threads` threads.
fn side_by_side(threads: usize, tasks: usize, work: &(dyn Fn(usize) + Sync)) {
    let next = AtomicUsize::new(0);
    let take = || {
        loop {
            let task = next.fetch_add(1, Ordering::Relaxed);
            if task >= tasks {
                return;
            }
            work(task);
        }
    };
    thread::scope(|scope| {
        for _ in 1..threads.clamp(1, tasks.max(1)) {
            scope.spawn(take);
        }
        take();
    });
}
