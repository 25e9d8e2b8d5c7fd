//! Compares the response times of each kind of operation. A rare kind may become far slower without a change in the overall figures.

use super::compare::{Comparison, Rules, Verdict};
use super::sample::{Metric, Run};
use serde::Serialize;
use std::collections::BTreeSet;
use std::fmt;

/// [`compare`](super::compare()) or [`compare_rounds`](super::compare_rounds).
pub type Method = fn(&[Run], &[Run], Rules) -> Vec<Comparison>;

/// The comparison of a percentile of one kind of operation. It is displayed as its name.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LatencyComparison {
    pub operation: String,
    #[serde(flatten)]
    pub comparison: Comparison,
}

impl fmt::Display for LatencyComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.comparison.metric, self.operation)
    }
}

/// Compares p50 and p99 of each kind that both systems have served. Returns nothing if the runs have only one kind.
pub fn compare_latencies(
    method: Method,
    before: &[Run],
    after: &[Run],
    rules: Rules,
) -> Vec<LatencyComparison> {
    let [ours, theirs] =
        [before, after].map(|runs| runs.iter().flat_map(|run| run.kinds.keys()).collect::<BTreeSet<_>>());
    let mut all = Vec::new();
    if ours.union(&theirs).count() < 2 {
        return all;
    }
    for operation in ours.intersection(&theirs) {
        // A rare kind may be missing in a run, which must still keep its place in its round.
        let of_kind =
            |run: &Run| run.kinds.get(*operation).cloned().unwrap_or_else(|| Run::new([(0.0, Vec::new())]));
        let [before, after] = [before, after].map(|runs| runs.iter().map(of_kind).collect::<Vec<_>>());
        for comparison in method(&before, &after, rules) {
            if matches!(comparison.metric, Metric::P50 | Metric::P99) {
                let verdict = strict_verdict(&comparison, rules);
                let comparison = Comparison { verdict, ..comparison };
                all.push(LatencyComparison { operation: (*operation).clone(), comparison });
            }
        }
    }
    all
}

/// Each kind is another chance for a false alarm. So a change counts only if its whole interval is beyond the smallest relevant one.
fn strict_verdict(&Comparison { verdict, interval, .. }: &Comparison, rules: Rules) -> Verdict {
    let most = 1.0 + rules.effect_min;
    match verdict {
        Verdict::Worse if interval.0 <= most => Verdict::Undecided,
        Verdict::Better if interval.1 >= 1.0 / most => Verdict::Undecided,
        Verdict::Worse | Verdict::Better | Verdict::Same | Verdict::Undecided => verdict,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::{compare, compare_rounds};

    fn run(kinds: &[(&str, u64)]) -> Run {
        let of_kind =
            |(name, ns): &(&str, u64)| ((*name).to_owned(), Run::new(vec![(1.0, vec![(*ns, 1)]); 3]));
        Run { kinds: kinds.iter().map(of_kind).collect(), ..Run::default() }
    }

    #[test]
    fn kind_that_some_runs_lack_is_undecided_in_rounds() {
        let before = vec![run(&[("get", 1000), ("put", 1000)]); 6];
        let mut after = vec![run(&[("get", 2000), ("put", 2000)]); 5];
        after.push(run(&[("get", 2000)]));
        let compared = compare_latencies(compare_rounds, &before, &after, Rules::default());
        let rows: Vec<String> =
            compared.iter().map(|one| format!("{one} {}", one.comparison.verdict)).collect();
        assert_eq!(
            rows,
            ["p50 of get worse", "p99 of get worse", "p50 of put undecided", "p99 of put undecided"]
        );
        assert_eq!(compare_latencies(compare, &before, &after, Rules::default()).len(), rows.len());
        assert_eq!(compare_latencies(compare, &after[5..], &after[5..], Rules::default()), []);
    }
}
