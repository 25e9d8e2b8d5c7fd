//! The response times of each node in a closed loop. A slow node gets few requests there, so the sum of all nodes hides it.

use super::http2::{Answer, Failure};
use serde::{Deserialize, Serialize};

/// A power of two has `2^PRECISION_BITS` buckets, so a time is rounded down by at most 6 %.
const PRECISION_BITS: u32 = 4;
const BUCKETS: usize = (u64::BITS as usize) << PRECISION_BITS;

/// The operations of one kind that have ended at one node within an interval.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeTimes {
    pub(crate) node: String,
    /// Index of the operation in the mix.
    pub(crate) op: usize,
    /// Whether they got no answer. Otherwise they succeeded.
    pub(crate) timed_out: bool,
    /// Pairs of a time in ns and a count.
    pub(crate) times: Vec<(u64, u64)>,
}

/// Counts in plain arrays, because a histogram for each node and interval would cost more than the requests.
#[derive(Debug)]
pub(super) struct NodeRecorder {
    nodes: Vec<String>,
    /// By operation, node and outcome. Empty until its first time.
    counts: Vec<Vec<u32>>,
}

impl NodeRecorder {
    pub(super) fn new(nodes: Vec<String>) -> NodeRecorder {
        NodeRecorder { counts: Vec::new(), nodes }
    }

    /// Other failures than timeouts say nothing about a node's speed, and are left out.
    pub(super) fn record(&mut self, node: usize, op: usize, ns: u64, outcome: &Result<Answer, Failure>) {
        let timed_out = matches!(outcome, Err(Failure::Deadline));
        if outcome.is_ok() || timed_out {
            let at = (op * self.nodes.len() + node) * 2 + usize::from(timed_out);
            if at >= self.counts.len() {
                self.counts.resize(at + 1, Vec::new());
            }
            let counts = &mut self.counts[at];
            counts.resize(BUCKETS, 0);
            counts[bucket(ns)] += 1;
        }
    }

    /// The times since the last call.
    pub(super) fn take(&mut self) -> Vec<NodeTimes> {
        let used = self.counts.iter_mut().enumerate().filter(|(_, counts)| !counts.is_empty());
        let times = |(at, counts): (usize, &mut Vec<u32>)| {
            let buckets = counts.drain(..).enumerate().filter(|(_, count)| *count > 0);
            NodeTimes {
                node: self.nodes[at / 2 % self.nodes.len()].clone(),
                op: at / 2 / self.nodes.len(),
                timed_out: at % 2 == 1,
                times: buckets.map(|(bucket, count)| (start_ns(bucket), count.into())).collect(),
            }
        };
        used.map(times).collect()
    }
}

fn bucket(ns: u64) -> usize {
    let ns = ns.max(1 << PRECISION_BITS);
    let shift = ns.ilog2() - PRECISION_BITS;
    ((shift as usize) << PRECISION_BITS) + (ns >> shift) as usize - (1 << PRECISION_BITS)
}

fn start_ns(bucket: usize) -> u64 {
    let steps = 1 << PRECISION_BITS;
    ((steps + bucket % steps) as u64) << (bucket / steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_down_a_little() {
        for ns in [16, 17, 1000, 5_000_000, 3_000_000_000, u64::MAX] {
            assert!((ns - ns / 16..=ns).contains(&start_ns(bucket(ns))), "{ns}");
        }
    }

    #[test]
    fn times_stay_with_their_node_and_operation() {
        let mut recorder = NodeRecorder::new(vec!["n1".into(), "n2".into()]);
        recorder.record(1, 2, 1024, &Err(Failure::Deadline));
        recorder.record(0, 1, 64, &Err(Failure::Lost));
        let timeout = NodeTimes { node: "n2".into(), op: 2, timed_out: true, times: vec![(1024, 1)] };
        assert_eq!((recorder.take(), recorder.take()), (vec![timeout], Vec::new()));
    }
}
