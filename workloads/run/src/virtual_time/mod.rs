//! Runs on virtual time. The usual run loop executes in a second `assay run`, below the supervisor:
//!
//! ```text
//! assay run --virtual-time -> assay supervise, in namespaces -> assay run --replay -> nodes, adapters and scripts
//! ```

mod disks;
mod environment;
mod execution;
mod proof;
mod record;
mod refusals;
mod stop_at;
mod supervise;

use crate::failure::Failure;
use crate::request::DiskModel;
use crate::runner;
use crate::runner::{PreparedStore, RunSpec, Stop};
use execution::Execution;
use proof::Proof;
use std::path::Path;

use judge::{Conclusion, Doubt, DoubtKind, Results};

pub use stop_at::stop_replay;
pub use supervise::supervise;

/// Does a complete run, and writes its results and its report. `replayed` is the folder of `--replay`.
pub async fn run(
    store: &dyn PreparedStore,
    spec: &RunSpec,
    replayed: Option<&Path>,
    stop: &Stop,
) -> Result<Results, Failure> {
    let plan = runner::plan_file(spec, &runner::plans(store, spec).map_err(Failure::Usage)?);
    let execution = Execution { spec, plan: &plan, folder: &spec.out, stop };
    let (mut results, record) = execution.complete().await?;
    // The supervised run may have been asked only for the possible faults.
    if let Some(sentence) = &spec.unmet_promise
        && results.doubts.iter().all(|doubt| doubt.kind != DoubtKind::FaultUnavailable)
    {
        results.doubt(Doubt::new(DoubtKind::FaultUnavailable, sentence));
        runner::amend(&spec.out, |observed| observed.terms.unmet_promise = Some(sentence.clone()));
    }
    // A smaller version of a finding. Only the result of the shrinking is examined.
    let is_candidate = spec.is_round && replayed.is_some();
    if !is_candidate {
        refusals::review(spec, &record.outcome.refusals, replayed, &mut results, stop).await;
    }
    if results.verdict == Conclusion::Anomaly && record.outcome.power_losses > 0 {
        let fact = disks::needed_model(&execution, &results, is_candidate).await;
        results.notes.splice(..0, fact.as_ref().map(ToString::to_string));
        results.facts.extend(fact);
    }
    if results.verdict == Conclusion::Valid
        && record.outcome.power_losses > 0
        && spec.disk_model == DiskModel::Ext4
    {
        results
            .note_untested("file systems that keep less than ext4 in a power loss; add --disk-model posix");
    }
    if !stop.is_stopped() {
        let proof = match replayed.filter(|earlier| record::has_plan(earlier, &plan)) {
            Some(earlier) => Some(proof::compare(&spec.out, &results, earlier, "the replayed run")),
            None if results.verdict == Conclusion::Anomaly && !is_candidate => {
                proof::repeat(&execution, &results).await
            }
            None => None,
        };
        if let Some(fact) = proof.map(Proof::into_fact) {
            results.notes.insert(0, fact.to_string());
            results.facts.push(fact);
        }
    }
    runner::write_results(spec, &mut results, stop);
    Ok(results)
}
