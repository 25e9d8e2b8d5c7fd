//! `--stop-at`: replays a run up to an event, and leaves its servers stopped for a debugger.

use super::execution::{Execution, POLL};
use super::proof;
use super::record::{self, Record, TRACE};
use crate::failure::Failure;
use crate::folder::RunFolder;
use crate::request::StopAt;
use crate::runner;
use crate::runner::{PreparedStore, RunSpec, Stop};
use checker::render::visible;
use cluster::linux::proc;
use cluster::virtual_time::node_at;
use judge::Results;
use report::shell::quote;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

impl StopAt {
    /// On the clock of the run's histories.
    fn time(self, run: &Path, results: &Results) -> Result<Duration, Failure> {
        let anomaly = results.clearest_anomaly();
        let number = match self {
            StopAt::Time(time) => return Ok(time),
            StopAt::Anomaly => {
                let end =
                    anomaly.and_then(|(.., anomaly)| Duration::try_from_secs_f64(anomaly.span_s?[1]).ok());
                return end
                    .ok_or_else(|| usage("the run has no witness with a time; name a time of its report"));
            }
            StopAt::Call(number) | StopAt::Answer(number) => number,
        };
        let failing = results.workloads.iter().find(|one| anomaly.is_some_and(|(name, ..)| name == one.name));
        let workload =
            failing.or(results.workloads.first()).ok_or_else(|| usage("the run has no history"))?;
        let history = checker::History::load(&run.join(&workload.history))
            .map_err(|error| usage(&error.to_string()))?;
        let time = history.operations().get(number).and_then(|operation| match self {
            StopAt::Call(_) => Some(operation.invoked.t),
            _ => Some(operation.ended()?.t),
        });
        time.map(Duration::from_nanos).ok_or_else(|| {
            usage(&format!(
                "{} has no such event of #{number}; name another operation, or a time",
                workload.name
            ))
        })
    }
}

fn usage(text: &str) -> Failure {
    Failure::Usage(format!("--stop-at: {text}"))
}

/// Returns after an interruption, which ends the servers.
pub async fn stop_replay(
    store: &dyn PreparedStore,
    spec: &RunSpec,
    earlier: &Path,
    event: StopAt,
    stop: &Stop,
) -> Result<(), Failure> {
    let plan = &runner::plan_file(spec, &runner::plans(store, spec).map_err(Failure::Usage)?);
    if !record::has_plan(earlier, plan) {
        return Err(usage("it takes the replay of a run on virtual time, without flags that change the run"));
    }
    let results = RunFolder::at(earlier).results()?;
    let time = event.time(earlier, &results)?;
    let started_ms = (report::parse_time(&results.run.started).unwrap_or_default() * 1e3).round();
    let start = Duration::from_millis(started_ms as u64).saturating_sub(spec.clock_start.since_1970());
    if time.as_secs_f64() >= results.run.duration_s {
        return Err(usage(&format!(
            "the run took only {:.3} s; name an earlier time",
            results.run.duration_s
        )));
    }
    let execution = Execution { spec, plan, folder: &spec.out, stop };
    let mut child = execution.start(Some(start + time))?;
    let record = loop {
        match (child.try_wait()?, Record::read(&spec.out)) {
            (_, Ok(record)) if !record.outcome.stopped.is_empty() => break record,
            (_, Ok(_)) => {
                return Err(Failure::Unknown(
                    "--stop-at: no server runs at that time of the replay".to_owned(),
                ));
            }
            (Some(status), _) => return Err(execution.failure(status)),
            _ if stop.is_stopped() => return Ok(()),
            _ => tokio::time::sleep(POLL).await,
        }
    };
    let proof = match supervisor::first_difference(&spec.out.join(TRACE), &earlier.join(TRACE)) {
        Ok(None | Some([None, _])) => {
            format!("after the same {} system calls as the replayed run", record.outcome.calls)
        }
        Ok(Some(events)) => format!("but the replayed run first differs {}", proof::describe(events)),
        Err(error) => format!("but the replayed run cannot be compared: {error}"),
    };
    let commands = commands(&record, &results, &spec.out)?;
    writeln!(
        secrets::stdout(),
        "stopped at {:.6} s, {proof}\n{commands}\nCtrl-C ends the nodes.",
        time.as_secs_f64()
    )?;
    stop.stopped().await;
    Ok(child.kill().await?)
}

fn commands(record: &Record, results: &Results, out: &Path) -> io::Result<String> {
    // `NSpid` has the id of a process in each of its namespaces, the innermost one last. Source: proc(5).
    let ids = |pid: u32| -> Option<(i32, u32)> {
        fs::read_link(format!("/proc/{pid}/ns/pid"))
            .ok()
            .filter(|namespace| *namespace == record.pid_namespace)?;
        Some((proc::status(pid, "NSpid")?.rsplit('\t').next()?.parse().ok()?, pid))
    };
    let outer: BTreeMap<i32, u32> = proc::pids().into_iter().filter_map(ids).collect();
    let core = quote(&out.join("core").to_string_lossy());
    let describe = |process: &supervisor::Stopped| {
        let node = visible(&results.nodes.get(node_at(process.host)?.0)?.name);
        let pid = outer.get(&process.pid)?;
        let name = &process.name;
        Some(format!("\n{node}: {name}\n  debugger   gdb -p {pid}\n  core file  gcore -o {core} {pid}\n"))
    };
    Ok(record.outcome.stopped.iter().filter_map(describe).collect())
}
