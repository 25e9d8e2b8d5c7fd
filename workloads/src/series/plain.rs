//! The runs of a plain `assay run`: one for each workload that needs its own, as often as `--test-count` says.

use crate::series;
use cluster::task::WaitFor;
use judge::{Conclusion, Doubt, DoubtKind, Results};
use run::failure;
use run::failure::Failure;
use run::output::{colour, log, print, print_json, print_json_text, tell_ci};
use run::request::{Format, Request, ScenarioName};
use run::runner;
use run::runner::{Kept, RunError, Stop};
use run::setup::{Run, Setting};
use run::{out, virtual_time};
use serde_json::json;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Does the one run that the process above the supervisor has planned, and has made the folder and the notes for.
pub(crate) fn supervised(request: &Request, setting: &Setting) -> Result<u8, Failure> {
    let mut run = setting.run(
        request,
        request.seed.unwrap_or_default(),
        request.output.out.clone().unwrap_or_default(),
    )?;
    run.spec.notes.clear();
    run.spec.facts.clear();
    log();
    with_runtime(async |stop| carry_out(run, stop, None).await.map(|_| 0))
}

/// Does the run as often as `--test-count` says, or until it is not valid.
pub(crate) fn repeated(request: &Request, setting: &Setting, seed: u64) -> Result<u8, Failure> {
    let count = request.series.test_count.unwrap_or(1);
    let mut all = Results::default();
    for number in 1..=count {
        let mut one = request.clone();
        if let Some(out) = &mut one.output.out
            && count > 1
        {
            out.push(number.to_string());
        }
        all.add_run(once(&one, setting, seed.wrapping_add(number - 1))?);
        // A replay looks for its anomaly, and a try without a verdict has not shown it.
        let is_interrupted = all.doubts.iter().any(|doubt| doubt.kind == DoubtKind::Interrupted);
        let enough = if request.replay.is_some() && !is_interrupted {
            Conclusion::Anomaly
        } else {
            Conclusion::Unknown
        };
        if all.verdict_for_gate() >= enough {
            break;
        }
    }
    Ok(all.verdict_for_gate().exit_code())
}

/// Does the run, or one for each workload if the store takes one at a time.
fn once(request: &Request, setting: &Setting, seed: u64) -> Result<Results, Failure> {
    // All runs are checked before any folder is created.
    let mut runs = Vec::new();
    for one in setting.tested.runs(request)? {
        runs.push((setting.tested.folder_name(&one)?, setting.run(&one, seed, PathBuf::new())?));
    }
    if request.series.is_child && runs.len() > 1 {
        return Err(Failure::Usage("this store gets a run for each workload; name one workload".to_owned()));
    }
    let top = if runs.len() > 1 { request.output.out.as_deref() } else { None };
    let are_several = runs.len() > 1;
    let mut all = Results::default();
    let mut verdicts = Vec::new();
    let mut recaps = String::new();
    let write_junit = |all: &Results| match top.filter(|top| top.exists()) {
        Some(top) => secrets::write(top.join(report::JUNIT), report::junit(all).map_err(io::Error::other)?),
        None => Ok(()),
    };
    log();
    let ended = with_runtime(async |stop| {
        for (name, mut run) in runs {
            if stop.is_stopped() {
                all.doubt(Doubt::new(
                    DoubtKind::Interrupted,
                    format!("the run was interrupted before {name}"),
                ));
                verdicts.push((name, Conclusion::Unknown.to_string()));
                continue;
            }
            let dir = out::make(
                top.map(|top| top.join(&name)).as_deref().or(request.output.out.as_deref()),
                &name,
            )?;
            run.spec.out.clone_from(&dir);
            // The steps that a search has drawn or shrunk have no file but the run's own copy.
            if request.load.scenario_text.is_some()
                && (request.series.is_of_search || request.replay.is_some())
            {
                let copy = ScenarioName::File(dir.join(runner::SCENARIO));
                run.spec.command =
                    setting.command(&request.with(|again| again.load.scenario = Some(copy)), seed);
            }
            let _ = writeln!(secrets::stderr(), "seed {seed}, results in {}", dir.display());
            if let Some((earlier, event)) = request.replay.as_ref().zip(request.clock.stop_at) {
                return virtual_time::stop_replay(&*run.store, &run.spec, earlier, event, &stop).await;
            }
            let mut kept = None;
            let results = if request.clock.virtual_time {
                virtual_time::run(&*run.store, &run.spec, request.replay.as_deref(), &stop).await?
            } else {
                carry_out(run, stop.clone(), request.output.keep_cluster.map(|_| &mut kept)).await?
            };
            tell_ci(&report::summary(&results));
            if !request.series.is_child && !request.is_driven_by_test() {
                results.proposal().into_iter().for_each(report::print_entry);
            }
            print_results(request, &results, &dir)?;
            recaps += &series::recap(&name, &results);
            verdicts.push((name, results.word_for_gate()));
            all.add_run(results);
            write_junit(&all)?;
            if let Some((kept, time)) = kept.zip(request.output.keep_cluster) {
                kept.hold(time, &stop).await;
            }
        }
        Ok(write_junit(&all)?)
    });
    match ended {
        // A later failure must not hide an anomaly.
        Err(failure) if all.verdict_for_gate() == Conclusion::Anomaly => {
            let _ = writeln!(
                secrets::stderr(),
                "{}{}",
                failure::PREFIX,
                report::inert_line(&failure.to_string())
            );
        }
        ended => ended?,
    }
    if are_several {
        let all: Vec<String> = verdicts.iter().map(|(name, verdict)| format!("{name} {verdict}")).collect();
        let _ = writeln!(secrets::stderr(), "\n{recaps}all workloads: {}", all.join(", "));
    }
    Ok(all)
}

/// Prints the results of the run in the folder `dir`.
fn print_results(request: &Request, results: &Results, dir: &Path) -> Result<(), Failure> {
    match request.output.format {
        _ if request.is_driven_by_test() => {
            let summary = report::screen(results, dir, false);
            let _ = write!(secrets::stderr(), "{summary}");
            let report = std::path::absolute(dir.join(report::PAGE))?;
            let answer = json!({"verdict": results.verdict, "reasons": results.reasons, "report": report, "summary": summary});
            print_json_text(&answer.to_string())
        }
        Format::Text if !request.output.verbose => print(&report::screen(results, dir, colour())),
        Format::Text => print(&report::text(results, dir, colour())),
        Format::Json => print_json(results),
    }
}

/// Runs asynchronous work that Ctrl-C can stop.
fn with_runtime<T>(work: impl AsyncFnOnce(Stop) -> Result<T, Failure>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.wait_for(async {
        let stop = Stop::default();
        stop.on_signals(|times| {
            let text = if times == 1 {
                "interrupted; healing the faults and ending the nodes first"
            } else {
                "still cleaning up; this takes a few seconds"
            };
            let _ = writeln!(secrets::stderr(), "\nassay: {text}");
        })?;
        work(stop).await
    })
}

/// Executes one run.
async fn carry_out(
    Run { store, spec, .. }: Run,
    stop: Stop,
    keep: Option<&mut Option<Kept>>,
) -> Result<Results, Failure> {
    let dir = spec.out.clone();

    runner::run_and_keep(store, spec, stop, keep).await.map_err(|error| match error {
        RunError::Usage(text) => {
            // Only empty folders are removed. The log of a server that did not start tells why.
            let _ = std::fs::remove_dir(dir.join("nodes"));
            let _ = std::fs::remove_dir(&dir);
            Failure::Usage(text)
        }
        RunError::Report(_) => Failure::Unknown(error.to_string()),
    })
}
