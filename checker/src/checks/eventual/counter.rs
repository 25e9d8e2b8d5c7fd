//! A counter whose nodes agree in the end. An earlier read is the sum of any of the additions that had begun.

use std::collections::{BTreeMap, BTreeSet};

use super::Checked;
use crate::checks::context::{Context, conclude, sound};
use crate::checks::counter;
use crate::decode;
use crate::history::OpId;
use crate::linearizability::Call;
use crate::render::who;
use crate::sort::SharedSort;
use crate::spec::counter::Addition;
use crate::verdict::{Anomaly, AnomalyKind};
use crate::witness::aside;

/// Maximum number of separate ranges of sums. Beyond that, only the least and the greatest sum count.
const RANGES_MAX: usize = 1024;

pub(super) fn check(context: Context<'_>, finals: &BTreeSet<OpId>) -> Checked {
    let mut decoded = sound(decode::additions(context.history))?;
    let is_read = |call: &Call<Addition>| context.operation(call.id).f == "read";
    let impossible = impossible(&decoded.calls, counter::first(context)?.into());
    decoded.calls.retain(|call| !is_read(call) || finals.contains(&call.id));
    // A node's total after an addition may lag like its reads.
    decoded.calls.iter_mut().filter(|call| !is_read(call)).for_each(|call| call.op.total = None);
    let mut result = counter::check(context, &decoded)?;
    let early: Vec<_> = impossible.into_iter().filter(|wrong| !finals.contains(&wrong.read)).collect();
    result.verdict = result.verdict.merge(conclude(&early, |wrong| explain(context, wrong)));
    Ok(result)
}

struct Impossible {
    read: OpId,
    found: i128,
    /// The least and the greatest possible sum.
    bounds: (i128, i128),
}

/// Returns the totals that no selection of the additions before their return explains.
fn impossible(calls: &[Call<Addition>], first: i128) -> Vec<Impossible> {
    let mut answered: Vec<_> =
        calls.iter().filter_map(|call| Some((call.returned?, call.op.total?, call))).collect();
    answered.shared_sort_by_key(|(returned, ..)| *returned);
    let (mut begun, mut sums) = (calls.iter().peekable(), BTreeMap::new());
    let mut wrong = Vec::new();
    for (returned, found, read) in answered {
        while let Some(add) = begun.next_if(|call| call.invoked < returned) {
            sums.entry(&add.op.key).or_insert_with(|| Sums(vec![(first, first)])).add(add.op.amount.into());
        }
        let (Some(Sums(ranges)), found) = (sums.get(&read.op.key), i128::from(found)) else { continue };
        if !ranges.iter().any(|(least, most)| (*least..=*most).contains(&found)) {
            wrong.push(Impossible {
                read: read.id,
                found,
                bounds: (ranges[0].0, ranges[ranges.len() - 1].1),
            });
        }
    }
    wrong
}

/// The possible sums, as ascending ranges that include their ends. There is at least one.
struct Sums(Vec<(i128, i128)>);

impl Sums {
    /// Adds an amount that may be part of each sum or not.
    fn add(&mut self, amount: i128) {
        let ranges = &mut self.0;
        ranges.extend(Vec::from_iter(ranges.iter().map(|(least, most)| (least + amount, most + amount))));
        ranges.shared_sort();
        let gap_max = if ranges.len() > 2 * RANGES_MAX { i128::MAX } else { 1 };
        ranges.dedup_by(|next, range| {
            let joins = next.0 - range.1 <= gap_max;
            if joins {
                range.1 = range.1.max(next.1);
            }
            joins
        });
    }
}

fn explain(context: Context<'_>, &Impossible { read, found, bounds: (least, most) }: &Impossible) -> Anomaly {
    let operation = context.operation(read);
    let why = if (least..=most).contains(&found) {
        "no selection of the additions so far has that sum".to_owned()
    } else {
        format!("the additions so far give {least} to {most}")
    };
    let sentence = format!(
        "impossible total: {} got {found}{}, but {why}",
        who(operation),
        aside(context.history, operation)
    );
    context.anomaly(AnomalyKind::WrongTotal, sentence, &[read])
}
