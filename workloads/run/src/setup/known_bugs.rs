//! The further runs that test the known bugs of etcd. These bugs damage or end members within seconds, so on the cluster of the main
//! run they would hide all others.

use crate::request::{Faults, Request, Rewrites, Transactions};
use std::time::Duration;

/// Both bugs usually show well within this time.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// The main run of a cluster of etcd, and a run for each known bug about which the request says nothing. A request that chooses its
/// workloads, or is part of a series, gets only the main run.
pub fn with_runs_for_known_bugs(mut main: Request) -> Vec<Request> {
    let is_default = main.workload() == "all"
        && main.load.scenario.is_none()
        && main.guarantee.model.is_none()
        && main.replay.is_none()
        && main.series.profile.is_none()
        && !main.series.is_child;
    if !is_default {
        return vec![main];
    }
    let tests_revisions = main.server.txn_revisions.is_none();
    let tests_rewrites = main.server.txn_rewrites.is_none();
    avoid_known_bugs(&mut main);
    let further = |revisions, rewrites| {
        main.with(|run| {
            run.load.workload = Some("kv".to_owned());
            run.load.time_limit = Some(main.time_limit().min(TIME_LIMIT));
            run.faults = Faults { names: Some("none".to_owned()), ..Faults::default() };
            (run.checks.baseline, run.checks.baseline_tolerance) = (None, None);
            (run.server.txn_revisions, run.server.txn_rewrites) = (Some(revisions), Some(rewrites));
        })
    };
    let of_revisions = tests_revisions.then(|| further(Transactions::Any, Rewrites::None));
    let of_rewrites = tests_rewrites.then(|| further(Transactions::ReadOnly, Rewrites::Any));
    [Some(main), of_revisions, of_rewrites].into_iter().flatten().collect()
}

/// Leaves out the transactions with known bugs, unless the request names them.
pub fn avoid_known_bugs(request: &mut Request) {
    request.server.txn_revisions.get_or_insert(Transactions::ReadOnly);
    request.server.txn_rewrites.get_or_insert(Rewrites::None);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_known_bug_gets_a_run_that_repeats_alone() {
        let runs = with_runs_for_known_bugs(Request::default());
        let tested =
            runs.iter().map(|run| (run.server.txn_revisions.unwrap(), run.server.txn_rewrites.unwrap()));
        assert_eq!(
            tested.collect::<Vec<_>>(),
            [
                (Transactions::ReadOnly, Rewrites::None),
                (Transactions::Any, Rewrites::None),
                (Transactions::ReadOnly, Rewrites::Any)
            ]
        );
        for run in runs {
            assert_eq!(with_runs_for_known_bugs(run.clone()), [run]);
        }
    }
}
