//! Sorts events whose lines are not in order: concatenated logs of several clients, or calls that were written only
//! when they ended.
//!
//! The recorder's own count (`index`) has priority, then times. If the times of one client decrease, the events come
//! from two runs or the clock was changed. Then nothing tells the order, and the history is rejected.

use rustc_hash::FxHashMap;

use super::line::{Client, Line};
use super::time::Time;
use super::words::Kind;

/// Checks whether lines are in order.
#[derive(Debug, Default)]
pub(super) struct OrderCheck {
    index: Option<i64>,
    time: Option<Time>,
    list: u32,
}

impl OrderCheck {
    /// Returns whether a line may follow the lines before it.
    pub(super) fn is_next(&mut self, line: &Line) -> bool {
        let next = match (line.index, line.time) {
            (Some(index), _) => self.index.is_none_or(|last| last < index),
            (None, Some(time)) => self.time.is_none_or(|last| last <= time),
            // A separate list may be the log of another client.
            (None, None) => line.list == self.list,
        };
        self.index = line.index.or(self.index);
        self.time = line.time.or(self.time);
        self.list = line.list;
        next
    }
}

/// The key by which lines were sorted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sorted {
    /// The lines were already in order, or the recorder had counted them.
    ByCount,
    /// The times of the events. Events with the same time are concurrent.
    ByTime,
}

/// Sorts lines.
///
/// # Errors
/// The line at which the order becomes unknown, and the reason.
pub(super) fn sort(lines: &mut Vec<(u64, Line)>) -> Result<Sorted, (u64, String)> {
    let mut watch = OrderCheck::default();
    let Some(back) = lines.iter().position(|(_, line)| !watch.is_next(line)) else {
        return Ok(Sorted::ByCount);
    };
    if counted_once(lines) {
        sort_by(lines, |line| line.index);
        return Ok(Sorted::ByCount);
    }
    let mut watch = OrderCheck::default();
    if lines.iter().rev().all(|(_, line)| line.time.is_some() && watch.is_next(line)) {
        // The newest event stands first.
        lines.reverse();
        return Ok(Sorted::ByCount);
    }
    if !calls(lines).all(|(_, line)| line.time.is_some() || line.kind == Kind::Info) {
        let (number, line) = &lines[back];
        let (what, remedy) = match (line.index, line.time) {
            (Some(_), _) => {
                ("`index` does not count on here", ", and if the lines are in order, pass --map ignore=index")
            }
            (None, Some(_)) => ("time goes back here", ", and if the lines are in order, pass --map time="),
            (None, None) => ("another list begins here", ""),
        };
        let why = format!(
            "{what}, and not every event has a time that tells the order; if several histories were joined, check each \
             by itself{remedy}"
        );
        return Err((*number, why));
    }
    if let Some((number, client)) = turned_back(lines) {
        // The times of whole calls are the only sign of their overlap.
        let has_calls = lines.iter().any(|(_, line)| line.source.is_whole);
        let remedy = if has_calls {
            ""
        } else {
            ", and if the lines are in order, leave out the times with --map time="
        };
        let why = format!(
            "the times of {client} go back here, so neither the lines nor their times tell the order; if several \
             histories were joined, check each by itself{remedy}"
        );
        return Err((number, why));
    }
    // A timeout without a time has no place in the order, and its call stays open without it.
    lines.retain(|(_, line)| line.time.is_some() || !is_of_client(line));
    sort_by(lines, |line| line.time);
    Ok(Sorted::ByTime)
}

/// Returns the events of one moment in an order that loses as little as possible, and for each whether it is concurrent with
/// the one before. A client makes its calls one after the other. If one client returned from a call and began the next in
/// the same moment, its events keep their order, and those of the others surround them.
pub(super) fn within_moment(events: Vec<(u64, Line)>) -> Vec<((u64, Line), bool)> {
    let begins = |line: &Line| line.kind == Kind::Invoke;
    let mut returned: Vec<&Client> = Vec::new();
    let mut busy: Vec<&Client> = Vec::new();
    for (_, line) in events.iter().filter(|(_, line)| line.client != Client::Unnamed) {
        if !begins(line) {
            returned.push(&line.client);
        } else if returned.contains(&&line.client) && !busy.contains(&&line.client) {
            busy.push(&line.client);
        }
    }
    let busy = match busy.as_slice() {
        [one] => (*one).clone(),
        _ => return events.into_iter().enumerate().map(|(at, event)| (event, at > 0)).collect(),
    };
    let (own, others): (Vec<_>, Vec<_>) = events.into_iter().partition(|(_, line)| line.client == busy);
    let (begun, ended): (Vec<_>, Vec<_>) = others.into_iter().partition(|(_, line)| begins(line));
    let together =
        |events: Vec<(u64, Line)>| events.into_iter().enumerate().map(|(at, event)| (event, at > 0));
    together(begun).chain(own.into_iter().map(|event| (event, false))).chain(together(ended)).collect()
}

/// Sorts by a key. A line without a key stays behind the previous line.
fn sort_by<K: Copy + Ord>(lines: &mut Vec<(u64, Line)>, key: impl Fn(&Line) -> Option<K>) {
    let mut last = None;
    let mut keyed: Vec<(Option<K>, (u64, Line))> = std::mem::take(lines)
        .into_iter()
        .map(|line| {
            last = key(&line.1).or(last);
            (last, line)
        })
        .collect();
    keyed.sort_by_key(|(key, _)| *key);
    lines.extend(keyed.into_iter().map(|(_, line)| line));
}

/// Returns the events of clients. In some histories, those of the nemesis have neither index nor time.
fn calls(lines: &[(u64, Line)]) -> impl Iterator<Item = &(u64, Line)> {
    lines.iter().filter(|(_, line)| is_of_client(line))
}

fn is_of_client(line: &Line) -> bool {
    !line.is_description()
        && !matches!(&line.client, Client::Name(name) if name.eq_ignore_ascii_case("nemesis"))
}

/// Returns whether every event of a client has a distinct index.
fn counted_once(lines: &[(u64, Line)]) -> bool {
    let mut counts: Vec<Option<i64>> = calls(lines).map(|(_, line)| line.index).collect();
    counts.sort_unstable();
    counts.first().is_some_and(Option::is_some) && counts.windows(2).all(|pair| pair[0] < pair[1])
}

/// Returns the first line at which the times of a client decrease.
fn turned_back(lines: &[(u64, Line)]) -> Option<(u64, String)> {
    let mut last: FxHashMap<String, Time> = FxHashMap::default();
    calls(lines).find_map(|(number, line)| {
        let client = match &line.client {
            Client::Number(number) => format!("process {number}"),
            Client::Name(name) => name.clone(),
            Client::Unnamed => return None,
        };
        let time = line.time?;
        let before = last.insert(client.clone(), time)?;
        (time < before).then_some((*number, client))
    })
}
