//! A program that was refused a feature may have taken a path that it never takes on Linux. Its anomalies then count only if they
//! also show on real time.

use super::record::FOLDER;
use crate::failure::Failure;
use crate::folder::RunFolder;
use crate::request::{Clock, Request};
use crate::runner;
use crate::runner::{RunSpec, Stop};
use crate::trial;
use crate::trial::{Order, Pool, Width};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};

use judge::{Conclusion, Results};

/// Real time does not repeat, so one run may miss the anomaly.
const TRIES: u32 = 2;

pub(super) async fn review(
    spec: &RunSpec,
    refusals: &BTreeSet<String>,
    replayed: Option<&Path>,
    results: &mut Results,
    stop: &Stop,
) {
    if refusals.is_empty() {
        return;
    }
    let features = refusals.iter().map(String::as_str).collect::<Vec<_>>().join("; ");
    let refused = format!("virtual time has refused a node {features}");
    if results.verdict != Conclusion::Anomaly {
        return results
            .note_untested(&format!("what the store does with {features}: virtual time has refused that"));
    }
    // That run has kept its anomaly only after a confirmation.
    if replayed
        .and_then(|folder| RunFolder::at(folder).results().ok())
        .is_some_and(|earlier| earlier.shares_anomaly(results))
    {
        return results.notes.push(format!("{refused}; the replayed run has the same kind of anomaly"));
    }
    let _ = writeln!(secrets::stderr(), "{refused}; running the same faults on real time");
    let why = match confirm(spec, results, stop).await {
        Ok(Some(folder)) => {
            return results.notes.insert(
                0,
                format!("{refused}, but the anomaly shows on real time too: {}", folder.display()),
            );
        }
        Ok(None) => format!("{TRIES} runs on real time did not show it"),
        Err(failure) => {
            format!("a run on real time failed: {}", failure.to_string().lines().next().unwrap_or_default())
        }
    };
    let why = format!("{refused}, which may be its cause; {why}; run without --virtual-time");
    results.withdraw_anomalies(&why);
    runner::amend(&spec.out, |observed| observed.unconfirmed = Some(why));
}

/// Returns the folder of a run on real time that has one of the anomalies.
async fn confirm(spec: &RunSpec, results: &Results, stop: &Stop) -> Result<Option<PathBuf>, Failure> {
    let plan = spec.out.join(FOLDER);
    let request =
        Request { replay: Some(plan.clone()), clock: Clock::default(), ..Request::of_command(&spec.args)? };
    let out = plan.join("on-real-time");
    for _ in 0..TRIES {
        let limit = spec.time_limit + trial::OVERHEAD;
        let mut order =
            Some(Order { request: request.clone(), out: out.clone(), limit, is_alone: false, tag: () });
        let mut pool = Pool::new(Width::ONE, stop);
        let ended = tokio::task::spawn_blocking(move || pool.next(|| order.take())).await;
        let Ok(Some((_, trial))) = ended else {
            return Err(Failure::Unknown("it was interrupted".to_owned()));
        };
        if trial?.results.shares_anomaly(results) {
            return Ok(Some(out));
        }
        trial::remove(&out);
    }
    Ok(None)
}
