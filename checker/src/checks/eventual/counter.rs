//! A counter whose nodes agree in the end. An earlier read is the sum of any of the additions that had begun.

use std::collections::{BTreeMap, BTreeSet};

use super::Checked;
use crate::checks::context::{Context, conclude, sound};
use crate::checks::sums::Sums;
use crate::checks::{agreement, counter};
use crate::decode;
use crate::history::OpId;
use crate::history::codes::whole;
use crate::linearizability::Call;
use crate::render::who;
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
    result.verdict =
        result.verdict.merge(agreement::of_final_reads(context, |total| whole(total).unwrap_or(0)));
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
    answered.sort_by_key(|(returned, ..)| *returned);
    let (mut begun, mut sums) = (calls.iter().peekable(), BTreeMap::new());
    let mut wrong = Vec::new();
    for (returned, found, read) in answered {
        while let Some(add) = begun.next_if(|call| call.invoked < returned) {
            let sums = sums.entry(&add.op.key).or_insert_with(|| Sums::new((first, first)));
            sums.add(add.op.amount.into());
            if sums.count_ranges() > RANGES_MAX {
                *sums = Sums::new(sums.bounds());
            }
        }
        if let Some(sums) = sums.get(&read.op.key).filter(|sums| !sums.contains(found.into())) {
            wrong.push(Impossible { read: read.id, found: found.into(), bounds: sums.bounds() });
        }
    }
    wrong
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
