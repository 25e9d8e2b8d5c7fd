//! Brings the histories in a run's folder to the checker and to the judge.

use super::checks::{self, CHECK_LIMIT};
use super::spec::RunSpec;
use super::{known_findings, steps};
use checker::{Cancel, History, Options};
use judge::{Conclusion, Doubt, DoubtKind, Fact, Results, WorkloadResult};
use judge::{Judge, Observations, Part};
use std::path::Path;

/// Completes the results of a run that has just ended.
pub(super) fn judge_run(spec: &RunSpec, observed: &Observations, cancel: &Cancel, results: &mut Results) {
    // The histories of benchmarks are long.
    let time_limit = if observed.bench.is_some() { 2 * CHECK_LIMIT } else { CHECK_LIMIT };
    let options = Options {
        time_limit,
        // A supervised run has not read `findings.toml`, so it must expect entries.
        reports_each_key: spec.accepts_findings || spec.has_system_file && supervisor::is_supervised(),
        measures_harm: spec.has_system_file && observed.bench.is_none(),
        cancel: cancel.clone(),
        ..Options::default()
    };
    let mut judge = Judge::new(observed);
    for part in &observed.parts {
        let check = |history: &History, workload: &mut WorkloadResult| {
            checks::check_guarded(history, &options, spec, (&observed.terms, part), workload)
        };
        if examine(&mut judge, &spec.out, part, check) == Conclusion::Anomaly && observed.bench.is_none() {
            let mut early = results.clone();
            judge.so_far(&mut early);
            write_early(&spec.out, early);
        }
    }
    conclude(judge, observed, &spec.out, results);
    steps::write_misses(observed, &results.faults, &spec.out);
    state_caveats(spec, results);
    spec.ready_store.into_iter().for_each(|store| known_findings::recognise(store, &spec.out, results));
}

/// Tells which settings of the store may explain an anomaly.
fn state_caveats(spec: &RunSpec, results: &mut Results) {
    if results.verdict != Conclusion::Anomaly {
        return;
    }
    for caveat in &spec.caveats {
        if caveat.may_explain(results.faults.iter().map(|fault| &*fault.f)) {
            results.state(Fact::Unpromised { what: caveat.says.clone() });
        }
    }
}

/// The verdict of a stored run. `check` gives the results of the checker for each history.
pub fn judge_folder(
    folder: &Path,
    observed: &Observations,
    mut check: impl FnMut(&Part, &mut WorkloadResult),
) -> Results {
    let mut judge = Judge::new(observed);
    for part in &observed.parts {
        examine(&mut judge, folder, part, |_, workload| {
            check(part, workload);
            true
        });
    }
    let mut results = Results::default();
    conclude(judge, observed, folder, &mut results);
    results
}

fn conclude(judge: Judge<'_>, observed: &Observations, folder: &Path, results: &mut Results) {
    judge.conclude(results);
    if observed.terms.store.is_etcd {
        known_findings::recognise_of_etcd(folder, results);
    }
}

fn examine(
    judge: &mut Judge<'_>,
    folder: &Path,
    part: &Part,
    check: impl FnOnce(&History, &mut WorkloadResult) -> bool,
) -> Conclusion {
    let history = match &part.missing {
        Some(why) => Err(why.clone()),
        None => History::load(&folder.join(&part.history)).map_err(|error| error.to_string()),
    };
    judge.examine(part, history.as_ref().map_err(String::as_str), check)
}

/// Writes preliminary results, so that the evidence survives a check that crashes this process.
pub(super) fn write_early(out: &Path, mut early: Results) {
    let sentence = "this was written before all checks had ended: the harness has not come to its end since";
    early.doubt(Doubt::new(DoubtKind::HarnessError, sentence));
    if let Err(error) = report::write_all(out, &early) {
        tracing::warn!(%error, "the early report is not written");
    }
}
