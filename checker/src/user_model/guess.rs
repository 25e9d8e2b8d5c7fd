//! Guesses the order of the writes in a part from their values, without the model.
//!
//! Most workloads give each write a value of its own. The values in one answer, such as a list, then show a chain of
//! writes that follow each other, and so does a write that names an older value, such as a compare-and-set. The chains are
//! sorted by time. For registers and lists with unique values, the result is a valid order if there is one.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use crate::history::{History, Json, Operation};
use crate::linearizability::{Call, Class};

/// Number of different lengths of values that are looked for within a longer string.
const LENGTHS_MAX: usize = 16;

/// Returns the indices of the writes in their likely order, without those that have no answer and were never seen. The
/// result is empty if the values tell too little.
pub(super) fn order(
    history: &History,
    calls: &[Call<Class>],
    is_write: impl Fn(Class) -> bool,
) -> Vec<usize> {
    let operation = |call: usize| history.operation(calls[call].id);
    let writes: Vec<usize> = (0..calls.len()).filter(|call| is_write(calls[*call].op)).collect();
    let mut owners = Owners::default();
    let unique = writes.iter().filter(|write| owners.claim(**write, &operation(**write).value)).count();
    if 4 * unique < 3 * writes.len() {
        return Vec::new();
    }
    let mut chains = Chains::new(calls);
    let mut has_seen_any = false;
    for (index, call) in calls.iter().enumerate() {
        let mut values = Vec::new();
        let input = is_write(call.op).then_some(&operation(index).value);
        input.into_iter().chain(operation(index).answer()).for_each(|json| owners.find(json, &mut values));
        values.retain(|writes| writes.binary_search(&index).is_err());
        let mut seen = choose(&values, call.returned.unwrap_or(call.invoked), calls);
        seen.dedup();
        has_seen_any |= !seen.is_empty();
        chains.add(call, &seen, is_write(call.op).then_some(index));
    }
    if has_seen_any { chains.sorted(&writes, operation) } else { Vec::new() }
}

/// The numbers and strings in the inputs of writes.
#[derive(Default)]
struct Owners {
    /// The writes of each value, in the order of their invocations. A scalar such as a key has none.
    by_text: FxHashMap<String, Vec<usize>>,
    string_lengths: BTreeSet<usize>,
}

impl Owners {
    /// Gives a write its value: the last scalar of its input that no earlier write has, or else the last known value. Returns
    /// whether the value is new.
    fn claim(&mut self, write: usize, input: &Json) -> bool {
        let mut new = None;
        let mut known = None;
        scalars(&input.read(), &mut |text, is_string| match self.by_text.get(text) {
            _ if text.is_empty() => {}
            Some(writes) if writes.is_empty() => {}
            Some(_) => known = Some((text.to_owned(), is_string)),
            None => {
                let earlier = new.replace((text.to_owned(), is_string));
                self.by_text.extend(earlier.map(|(text, _)| (text, Vec::new())));
            }
        });
        let is_new = new.is_some();
        if let Some((text, is_string)) = new.or(known) {
            if is_string && self.string_lengths.len() < LENGTHS_MAX {
                self.string_lengths.insert(text.len());
            }
            let writes = self.by_text.entry(text).or_insert_with(|| Vec::with_capacity(1));
            writes.push(write);
        }
        is_new
    }

    /// Adds the writes of each value in `json`. A string may consist of several values.
    fn find<'a>(&'a self, json: &Json, found: &mut Vec<&'a [usize]>) {
        let writes = |text: &str| self.by_text.get(text).map(Vec::as_slice).filter(|all| !all.is_empty());
        scalars(&json.read(), &mut |mut text, is_string| {
            if let Some(writes) = writes(text) {
                return found.push(writes);
            }
            let lengths = || self.string_lengths.iter().rev();
            while is_string
                && let Some((writes, length)) =
                    lengths().find_map(|length| Some((writes(text.get(..*length)?)?, *length)))
            {
                found.push(writes);
                text = &text[length..];
            }
        });
    }
}

/// Takes for each value the latest of its writes that can precede the position `until`, and the writes of the later values.
fn choose(values: &[&[usize]], mut until: u64, calls: &[Call<Class>]) -> Vec<usize> {
    let mut chosen = Vec::with_capacity(values.len());
    for writes in values.iter().rev() {
        if let Some(&write) = writes[..writes.partition_point(|write| calls[*write].invoked <= until)].last()
        {
            until = until.min(calls[write].returned.unwrap_or(until));
            chosen.push(write);
        }
    }
    chosen.reverse();
    chosen
}

/// Visits the text of each number and string, and tells whether it is a string.
fn scalars(value: &Value, visit: &mut dyn FnMut(&str, bool)) {
    match value {
        Value::Null | Value::Bool(_) => {}
        Value::Number(number) => visit(&number.to_string(), false),
        Value::String(text) => visit(text, true),
        Value::Array(elements) => elements.iter().for_each(|element| scalars(element, visit)),
        Value::Object(fields) => fields.values().for_each(|field| scalars(field, visit)),
    }
}

#[derive(Clone, Copy)]
struct Link {
    next: Option<usize>,
    has_previous: bool,
    is_seen: bool,
    /// Among the write and the operations whose answer ends with its value.
    first_return: u64,
    last_invocation: u64,
}

/// A link for each call. Only those of writes are used.
struct Chains(Vec<Link>);

impl Chains {
    fn new(calls: &[Call<Class>]) -> Chains {
        let link = |call: &Call<Class>| Link {
            next: None,
            has_previous: false,
            is_seen: false,
            first_return: call.returned.unwrap_or(u64::MAX),
            last_invocation: call.invoked,
        };
        Chains(calls.iter().map(link).collect())
    }

    /// Adds a call that has seen these writes in this order, and that may be a write itself.
    fn add(&mut self, call: &Call<Class>, seen: &[usize], write: Option<usize>) {
        let Some(&last) = seen.last() else { return };
        let link = &mut self.0[last];
        link.first_return = link.first_return.min(call.returned.unwrap_or(u64::MAX));
        link.last_invocation = link.last_invocation.max(call.invoked);
        seen.iter().for_each(|write| self.0[*write].is_seen = true);
        // A write without an answer may have been refused.
        let own = if call.returned.is_some() { write } else { None };
        for (&earlier, later) in seen.iter().zip(seen[1..].iter().copied().chain(own)) {
            if self.0[earlier].next.is_none() && !self.0[later].has_previous {
                self.0[earlier].next = Some(later);
                self.0[later].has_previous = true;
            }
        }
    }

    fn sorted<'a>(&self, writes: &[usize], operation: impl Fn(usize) -> &'a Operation) -> Vec<usize> {
        let chain = |head: usize| std::iter::successors(Some(head), |write| self.0[*write].next);
        let (later, mut heads): (Vec<usize>, Vec<usize>) =
            writes.iter().partition(|write| self.0[**write].has_previous);
        heads.retain(|head| self.0[*head].is_seen || !operation(*head).is_info());
        // A chain that begins with a function such as `append` extends the initial state.
        let extending: FxHashSet<&str> = later.iter().map(|write| &*operation(*write).f).collect();
        let extends = |head: usize| self.0[head].is_seen && extending.contains(&*operation(head).f);
        let extends_alone = heads.iter().filter(|head| extends(**head)).count() == 1;
        // If chain A must precede chain B, and B need not precede A, then the sum for A is smaller.
        let time = |head: usize| {
            let first_return = chain(head).map(|write| self.0[write].first_return).min().unwrap_or(0);
            let last_invocation = chain(head).map(|write| self.0[write].last_invocation).max().unwrap_or(0);
            if extends_alone && extends(head) { 0 } else { first_return.saturating_add(last_invocation) }
        };
        let mut heads: Vec<(u64, usize)> = heads.into_iter().map(|head| (time(head), head)).collect();
        heads.sort();
        heads.into_iter().flat_map(|(_, head)| chain(head)).collect()
    }
}
