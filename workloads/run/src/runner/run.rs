//! A complete run, from starting the store to writing the report.

use super::branches::Trunk;
use super::collected::{Collected, SharedCollected};
use super::kept::Kept;
use super::observed;
use super::phase::{Phases, header};
use super::spec::{Recorded, RunSpec};
use super::speed_probe::SpeedProbe;
use super::stop::Stop;
use super::store::{PreparedStore, RunningStore};
use super::verdict::{judge_run, write_early};
use crate::failure;
use crate::machine_load;
use cluster::faults::{FailoverTest, Plan, PlanFile, Rough};
use cluster::task::erased;
use cluster::testbed::{Need, Testbed};
use evidence::duration;
use judge::RESULTS_VERSION;
use judge::{Conclusion, Doubt, DoubtKind, Results, Run};
use judge::{Incident, Machine};
use report::Progress;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fmt, io};

/// The time for the checks of a round that its search has interrupted. The search waits for them, beyond its limit or after a finding.
const LATE_CHECKS: Duration = Duration::from_secs(1);

/// Why a run has no results.
#[derive(Debug)]
pub enum RunError {
    /// The configuration is impossible, and the user has to change it.
    Usage(String),
    /// The results could not be written.
    Report(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Usage(text) => f.write_str(text),
            RunError::Report(error) => write!(f, "the report cannot be written: {error}"),
        }
    }
}

impl std::error::Error for RunError {}

/// Does a complete run, and writes the results and the report into the run's folder. Unless the run is valid or interrupted, its
/// cluster stays up in `keep`, and the caller must end it.
///
/// # Errors
/// See [`RunError`]. Errors after the start are doubts in the results instead.
pub async fn run_and_keep(
    store: Arc<dyn PreparedStore>,
    spec: RunSpec,
    stop: Stop,
    keep: Option<&mut Option<Kept>>,
) -> Result<Results, RunError> {
    let started = SystemTime::now();
    // The results give the start in whole ms. Histories begin at just that moment, so that logs and messages line up with them.
    let fraction_ns = started.duration_since(UNIX_EPOCH).unwrap_or_default().subsec_nanos() % 1_000_000;
    let start = Instant::now() - Duration::from_nanos(fraction_ns.into());
    let plans = plans(&*store, &spec).map_err(RunError::Usage)?;
    let spec = Arc::new(spec);
    let progress = Arc::new(Progress::new(start, spec.quiet));
    progress.set_terse(spec.is_terse);
    let collected = Collected::new(&*store, &spec);
    collected.lock().keeps_cluster = keep.is_some();
    let body = tokio::spawn(erased(body(
        Arc::clone(&store),
        (Arc::clone(&spec), plans),
        start,
        Arc::clone(&progress),
        Stop::of(&stop.flag().child_token()),
        Arc::clone(&collected),
    )));
    if let Err(error) = body.await {
        collected.lock().observed.incidents.push(Incident::HarnessFailed(error.to_string()));
    }
    let mut collected = std::mem::take(&mut *collected.lock());
    let kept = collected.kept.take();
    if let Some(usage) = collected.usage.take() {
        write_failed_start(&*store, &spec, collected, started, &usage);
        return Err(RunError::Usage(usage));
    }
    progress.phase("checking", Vec::new());
    let mut results = skeleton(&*store, &spec, &collected, started);
    results.run.duration_s = start.elapsed().as_secs_f64();
    let is_virtual = spec.schedule.is_some();
    // The budgets of the checks are real time, on which the earlier instants mean nothing.
    let _progress = (!is_virtual).then_some(progress);
    if is_virtual {
        supervisor::Request::Release.send::<()>().map_err(RunError::Report)?;
    }
    let mut observed = collected.observed;
    let was_stopped = stop.is_stopped();
    observed.incidents.extend(was_stopped.then_some(Incident::Interrupted));
    observed.machine = collected
        .speed
        .map(|speed| Machine { runnable_threads: speed.runnable_threads, cores: machine_load::cores() });
    observed::write(&spec.out, &observed);
    // If the checks crash this process, there is still a report.
    if !spec.is_round && !is_virtual {
        write_early(&spec.out, results.clone());
    }
    let cancel = checker::Cancel::default();
    if was_stopped && spec.is_round {
        let cancel = cancel.clone();
        std::thread::spawn(move || {
            std::thread::sleep(LATE_CHECKS);
            cancel.cancel();
        });
    }
    let checking = tokio::task::spawn_blocking({
        let spec = Arc::clone(&spec);
        let cancel = cancel.clone();
        move || {
            judge_run(&spec, &observed, &cancel, &mut results);
            results
        }
    });
    tokio::pin!(checking);
    let judged = tokio::select! {
        judged = &mut checking => judged,
        () = async { stop.stopped().await; cancel.cancel() }, if !stop.is_stopped() => checking.await,
    };
    let mut results = judged.map_err(|error| RunError::Report(io::Error::other(error)))?;
    if stop.is_stopped() && !was_stopped {
        let sentence = "the run was interrupted during its checks: faults are healed and all processes ended";
        results.doubt(Doubt::new(DoubtKind::Interrupted, sentence));
    }
    if is_virtual {
        // Only this process knows the exported secrets.
        secrets::seal(&spec.out);
        // The process above the supervisor completes the results.
        return match report::write(&spec.out, &results) {
            Ok(()) => Ok(results),
            Err(error) => Err(RunError::Report(io::Error::new(error.kind(), with_anomaly(&error, &results)))),
        };
    }
    results.run.duration_s = start.elapsed().as_secs_f64();
    if let Some((baselines, tolerance)) = &spec.baseline
        && !stop.is_stopped()
    {
        let check = report::compare_all(&results, baselines, *tolerance);
        observed::amend(&spec.out, |observed| observed.checks.push(check.clone()));
        results.add_check(check);
    }
    match (kept, keep) {
        (kept, Some(keep)) if results.verdict != Conclusion::Valid && !stop.is_stopped() => *keep = kept,
        (Some(kept), _) => results.notes.extend(kept.testbed.stop().await),
        (None, _) => {}
    }
    write_results(&spec, &mut results, &stop);
    Ok(results)
}

/// Gives the logs of a store that did not start their results, so that the folder is known as that of a run.
fn write_failed_start(
    store: &dyn PreparedStore,
    spec: &RunSpec,
    mut collected: Collected,
    started: SystemTime,
    why: &str,
) {
    if !spec.out.join("nodes").read_dir().is_ok_and(|mut logs| logs.next().is_some()) {
        return;
    }
    let mut results = skeleton(store, spec, &collected, started);
    results.run.duration_s = started.elapsed().unwrap_or_default().as_secs_f64();
    collected.observed.incidents.insert(0, Incident::NoStore(why.to_owned()));
    observed::write(&spec.out, &collected.observed);
    judge_run(spec, &collected.observed, &checker::Cancel::default(), &mut results);
    write_results(spec, &mut results, &Stop::default());
}

/// Writes the results, and the report if there is something to see. A failure becomes a doubt, so that the terminal still gets them.
pub(crate) fn write_results(spec: &RunSpec, results: &mut Results, stop: &Stop) {
    spec.own_findings.iter().for_each(|own| own.judge(&spec.out, results));
    let Err(error) = write_files(spec, results, stop) else { return };
    // A search learns only this line from a round that has left no results.
    let message = RunError::Report(io::Error::new(error.kind(), with_anomaly(&error, results)));
    let _ = writeln!(secrets::stderr(), "{}{}", failure::PREFIX, report::inert_line(&message.to_string()));
    results.doubt(Doubt::new(DoubtKind::HarnessError, RunError::Report(error).to_string()));
    // If this file could be written, it must not keep the better verdict.
    let _ = report::write(&spec.out, results);
}

fn with_anomaly(error: &io::Error, results: &Results) -> String {
    match results.verdict {
        Conclusion::Anomaly => format!("{error}; the run has found {}", results.sentence()),
        Conclusion::Valid | Conclusion::Unknown => error.to_string(),
    }
}

fn write_files(spec: &RunSpec, results: &Results, stop: &Stop) -> io::Result<()> {
    secrets::seal(&spec.out);
    if spec.is_round
        && (results.verdict == Conclusion::Valid
            || stop.is_stopped() && results.verdict == Conclusion::Unknown)
    {
        secrets::skip_at_exit(&spec.out);
        return report::write(&spec.out, results);
    }
    if results.verdict == Conclusion::Valid {
        remove_data(&spec.out.join("nodes"));
    }
    report::write_all(&spec.out, results)
}

/// Removes the nodes' data, which is large and useless if nothing is wrong. Their logs stay.
fn remove_data(nodes: &Path) {
    for path in nodes.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()) {
        let removed = match path.extension().and_then(|ending| ending.to_str()) {
            Some("data" | "disk") => std::fs::remove_dir_all(&path),
            Some("img") => std::fs::remove_file(&path),
            Some(_) | None => Ok(()),
        };
        if let Err(error) = removed {
            tracing::debug!(path = %path.display(), %error, "data of a node stays");
        }
    }
}

/// The duration of each phase.
fn phase_duration(store: &dyn PreparedStore, spec: &RunSpec) -> Duration {
    spec.time_limit / u32::try_from(store.phases().len()).unwrap_or(u32::MAX)
}

/// The fault plan of each phase: the replayed one, or a new one from the seed.
///
/// # Errors
/// A text for the user, if no phase has time for the faults.
pub fn plans(store: &dyn PreparedStore, spec: &RunSpec) -> Result<Vec<Plan>, String> {
    let phases = store.phases().len();
    let duration = phase_duration(store, spec);
    let mut plans = Vec::new();
    let mut earlier = Vec::new();
    let mut needed = None;
    for phase in 1..=phases {
        let mut plan = match (&spec.replay, spec.rough) {
            (Some(file), None) => Plan::again(file.of_phase(phase), duration),
            (Some(file), Some(_)) => Plan::again(file.of_phase(phase), duration).roughly(spec.overlap),
            (None, Some(gap)) => Rough {
                seed: spec.seed.wrapping_add(phase as u64),
                time_limit: duration,
                faults: store.faults_of(spec, phase),
                gap,
                fault_time: spec.fault_time,
                overlap: spec.overlap,
            }
            .plan(),
            (None, None) => store.plan(spec, phase, duration, &earlier).unwrap_or_else(|time| {
                needed = Some(time);
                Plan::again(Vec::new(), duration)
            }),
        };
        if spec.fault_at.is_some() {
            plan.faults.iter_mut().for_each(|planned| planned.trigger.clone_from(&spec.fault_at));
        }
        plan.failover = failover_test(store, spec, phase);
        earlier.extend(plan.faults.iter().cloned());
        plans.push(plan);
    }
    let Some(needed) = needed.filter(|_| earlier.is_empty()) else { return Ok(plans) };
    Err(format!(
        "--fault-time {}: these faults and the pauses between them do not fit into {}; use --time-limit {}s",
        duration::format(spec.fault_time.unwrap_or_default()),
        duration::format(spec.time_limit),
        (needed.as_secs_f64() * phases as f64).ceil()
    ))
}

/// The first phase adds what its faults lack to test the failover, unless the user has said when each fault comes.
fn failover_test(store: &dyn PreparedStore, spec: &RunSpec, phase: usize) -> Option<FailoverTest> {
    if spec.is_round || spec.is_rough() || spec.scenario.is_some() || spec.fault_at.is_some() {
        return None;
    }
    let limit = store.failover_limit()?;
    let promised = store.faults_of(spec, phase);
    // The time in a store's file is a guess at its failover, and must not cut the real one short.
    Some(match spec.fault_time.filter(|time| Some(*time) != store.own_fault_time()) {
        _ if phase > 1 || spec.replay.is_some() => FailoverTest::default(),
        Some(time) => FailoverTest::adding(&promised, time),
        None if spec.has_failover => FailoverTest::adding(&promised, limit),
        None => FailoverTest::without_waiting(&promised),
    })
}

/// The flags of a run with these plans.
pub(crate) fn plan_file(spec: &RunSpec, plans: &[Plan]) -> PlanFile {
    let mut file = PlanFile::new(spec.args.clone());
    (1..).zip(plans).for_each(|(phase, plan)| file.plan(phase, plan));
    file
}

/// Starts the store, and refuses faults that its hosts could not prove.
pub(super) async fn start_store(
    store: &dyn PreparedStore,
    spec: &Arc<RunSpec>,
    collected: &SharedCollected,
    progress: &Progress,
    stop: &Stop,
) -> Option<Box<dyn RunningStore>> {
    let running = store.start(spec, collected, progress, stop.flag()).await?;
    let cuts = spec.faults_to_prepare().iter().any(|fault| fault.needs().contains(&Need::Links));
    if let Some(testbed) = running.testbed()
        && cuts
        && let Err(error) = testbed.check_links().await
    {
        collected.lock().usage = Some(error.to_string());
        running.end(collected, progress).await;
        return None;
    }
    Some(running)
}

async fn body(
    store: Arc<dyn PreparedStore>,
    (spec, plans): (Arc<RunSpec>, Vec<Plan>),
    start: Instant,
    progress: Arc<Progress>,
    stop: Stop,
    collected: SharedCollected,
) {
    let Some(running) = start_store(&*store, &spec, &collected, &progress, &stop).await else { return };
    let system = collected.lock().system.clone().unwrap_or_default();
    let mut phases = Phases {
        spec: &spec,
        store: &*running,
        header: header(spec.seed, fault_names(&*store, &spec), system, running.observed_nodes()),
        start,
        duration: phase_duration(&*store, &spec),
        progress: &progress,
        interrupt: stop.flag(),
        plan_file: PlanFile::new(spec.args.clone()),
    };
    // Even a run without a phase can be repeated from its folder.
    phases.write_plan();
    let speed_probe = (!spec.is_round && spec.schedule.is_none()).then(|| SpeedProbe::start(&spec.out));
    let all_phases = async {
        for ((number, workloads), plan) in (1..).zip(store.phases()).zip(plans) {
            if stop.is_stopped() {
                break;
            }
            match phases.run(number, &workloads, plan).await {
                Ok((parts, phase)) => {
                    let observed = &mut collected.lock().observed;
                    observed.parts.extend(parts);
                    observed.phases.push(phase);
                }
                Err(error) => collected.lock().no_store(format!("phase {number}: {error}")),
            }
            // After a crash, further phases would show little.
            if let Some(testbed) = running.testbed()
                && !testbed.crashes().await.is_empty()
            {
                break;
            }
        }
        Trunk { phases: &phases, workloads: &store.phases()[0], collected: &collected }.branch().await;
    };
    while_hosts_last(all_phases, running.testbed(), &collected, &stop).await;
    let started = SystemTime::now() - start.elapsed();
    if let Some(fact) = running.testbed().and_then(|testbed| super::identity::versions(testbed, started)) {
        collected.lock().state(fact);
    }
    let ends_cluster = running.testbed().is_some() && !collected.lock().wants_cluster();
    progress.phase(if ends_cluster { "ending the cluster" } else { "ending" }, Vec::new());
    collected.lock().speed = tokio::task::spawn_blocking(|| speed_probe?.stop()).await.ok().flatten();
    running.end(&collected, &progress).await;
}

/// Does the work, and asks it to stop if a host is lost.
pub(super) async fn while_hosts_last(
    work: impl Future<Output = ()>,
    testbed: Option<&Arc<Testbed>>,
    collected: &SharedCollected,
    stop: &Stop,
) {
    let mut work = std::pin::pin!(work);
    let loss = tokio::select! {
        biased;
        Some(loss) = async { Some(testbed?.hosts().lost().await) } => loss,
        () = &mut work => return,
    };
    collected.lock().observed.incidents.push(Incident::LostHost(loss.to_string()));
    stop.stop();
    work.await;
}

pub(super) fn fault_names(store: &dyn PreparedStore, spec: &RunSpec) -> Vec<String> {
    spec.faults.iter().map(|fault| store.fault_name(fault)).collect()
}

/// The results without the checks of the histories.
pub(super) fn skeleton(
    store: &dyn PreparedStore,
    spec: &RunSpec,
    collected: &Collected,
    started: SystemTime,
) -> Results {
    let mut results = Results {
        v: RESULTS_VERSION,
        verdict: Conclusion::Valid,
        run: Run {
            command: collected.command.as_ref().unwrap_or(&spec.command).clone(),
            started: report::rfc3339_ms(started),
            duration_s: 0.0,
            seed: spec.seed,
            system: collected.system.clone().unwrap_or_default(),
            cluster: store.hosts_name(),
            faults: fault_names(store, spec),
            rate_per_s: spec.rate.per_s(),
            concurrency: spec.concurrency,
            time_limit_s: spec.time_limit.as_secs_f64(),
            yardstick_ms: collected.speed.map(|speed| speed.work_ms),
        },
        notes: spec.notes.iter().chain(&collected.notes).cloned().collect(),
        left_out: spec.left_out.clone(),
        nodes: collected.nodes.clone(),
        facts: collected.facts.clone(),
        ..Results::default()
    };
    spec.facts.iter().for_each(|fact| results.state(fact.clone()));
    super::checks::name_checks(store, spec, &mut results);
    if spec.recorded == Recorded::All {
        store.levels().into_iter().for_each(|level| results.state(level));
    }
    results
}
