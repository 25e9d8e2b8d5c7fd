//! Runs of a program that speaks Maelstrom's protocol, or of a store behind adapters that do.

use super::{
    judge::{CHECK_LIMIT, judge_guarded},
    run::{RunError, remove_data},
    stop::Stop,
    verdict::verdict_reasons,
    writes,
};
use crate::report::{
    self, Conclusion, Doubt, DoubtKind, NodeResult, Progress, Results, Run, Service, Tally, WorkloadResult,
};
use checker::{
    History,
    history::{Outcome as OpOutcome, event::What},
};
use program::{Complaint, ComplaintKind, Config, Fault, Outcome};
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Instant, SystemTime},
};

/// Maximum length of a quoted error, in characters.
const CRASH_CHARS_MAX: usize = 240;

/// A run of a program or a store.
#[derive(Clone, Debug)]
pub struct ProgramRun {
    /// The settings of the run.
    pub config: Config,
    /// Consistency level to check transactions against; `None` for the strongest.
    pub model: Option<&'static str>,
    /// Output folder of the run. It exists and is empty.
    pub out: PathBuf,
    /// Command that repeats the run.
    pub command: String,
    /// Remarks for the user on how the run was set up.
    pub notes: Vec<String>,
    /// Whether progress is hidden.
    pub quiet: bool,
}

impl ProgramRun {
    /// The file with the history, relative to the folder of the run.
    fn history(&self) -> PathBuf {
        Path::new(self.config.workload.name()).join("history.jsonl")
    }
}

/// Runs the program under load and faults, checks the history, and writes the results and the report into the run's
/// folder.
///
/// # Errors
/// See [`RunError`]. What the program does wrong is in the results instead.
pub async fn run_program(mut run: ProgramRun, stop: Stop) -> Result<Results, RunError> {
    let (start, started) = (Instant::now(), SystemTime::now());
    let progress = Arc::new(Progress::new(start, run.quiet));
    run.config.folder = run.out.join("nodes");
    run.config.history = run.out.join(run.history());
    for folder in [run.config.folder.clone(), run.out.join(run.config.workload.name())] {
        fs::create_dir_all(folder).map_err(RunError::Report)?;
    }
    let subject = subject(&run.config).display();
    progress.phase(&format!("starting {} nodes of {subject}", run.config.nodes), Vec::new());
    let outcome = program::run(&run.config, show(&run.config, &progress), stop.stopped()).await;
    let outcome = outcome.map_err(|error| match error {
        program::RunError::Program(..) | program::RunError::Setting(_) => RunError::Usage(error.to_string()),
        program::RunError::Io(error) => RunError::Report(error),
    })?;
    progress.phase("checking", Vec::new());
    let (out, nodes) = (run.out.clone(), run.config.ids());
    let judged = tokio::task::spawn_blocking(move || judge(&run, outcome, started, &stop)).await;
    let mut results = judged.map_err(|error| RunError::Report(io::Error::other(error)))?;
    results.run.duration_s = start.elapsed().as_secs_f64();
    if results.verdict == Conclusion::Valid {
        remove_data(&out, nodes);
    }
    report::write_all(&out, &results).map_err(RunError::Report)?;
    Ok(results)
}

/// Returns a function that shows the phases, faults and answers of a run.
fn show(config: &Config, progress: &Arc<Progress>) -> impl Fn(&What) + use<> {
    let (workload, lasts, progress) = (config.workload, config.time_limit, Arc::clone(progress));
    let tally = Arc::<Tally>::default();
    move |event| match event {
        What::Phase { f } if f == "load" => {
            progress.phase_of(workload.name(), vec![Arc::clone(&tally)], lasts);
        }
        What::Phase { f } => {
            let doing = if f == "final" { "final reads" } else { "healing" };
            progress.phase(&format!("{workload}: {doing}"), Vec::new());
        }
        _ => {
            tally.recorded(event);
            progress.fault(event);
        }
    }
}

/// The file that names what is tested.
fn subject(config: &Config) -> &Path {
    config.compose.as_ref().map_or(&config.program, |(file, _)| file)
}

fn judge(run: &ProgramRun, outcome: Outcome, started: SystemTime, stop: &Stop) -> Results {
    let mut results = skeleton(run, started);
    let mut workload = WorkloadResult {
        name: run.config.workload.name().to_owned(),
        phase: 1,
        history: run.history(),
        rate_per_s: run.config.rate_per_s,
        not_begun: outcome.not_sent,
        verdict: Conclusion::Unknown,
        ..WorkloadResult::default()
    };
    // Violations of the protocol explain a history with few answers, so they come first.
    doubts(&outcome).into_iter().for_each(|doubt| results.doubt(doubt));
    match History::load(&run.config.history) {
        Ok(history) => {
            report::measure(&history, &mut workload);
            let mut service = Service::default();
            service.add(&history, workload.rate_per_s);
            results.faults = report::faults(&history, 1);
            service.impacts(&mut results.faults);
            results.availability = service.availability(outcome.not_sent);
            let missing = writes::missing(&history);
            results.notes.extend(first_crash(&history, &run.config));
            // An adapter for another workload reads values that this one never wrote.
            let is_foreign =
                outcome.complaints.iter().any(|complaint| complaint.kind == ComplaintKind::NotSupported);
            if let Some(missing) = missing.as_ref().filter(|_| is_foreign) {
                let sentence = format!("{}: {missing}; nothing was judged", workload.name);
                results.doubt(Doubt::new(DoubtKind::HardlyAnyWrite, sentence));
            } else if !outcome.interrupted {
                let cancel = checker::Cancel::default();
                let options = checker::Options {
                    time_limit: CHECK_LIMIT,
                    cancel,
                    model: run.model,
                    ..Default::default()
                };
                judge_guarded(&history, &options, &mut workload, &run.out, &mut results);
                if let Some(missing) = missing.or_else(|| never_succeeded(&workload)) {
                    results.doubt(Doubt::new(
                        DoubtKind::HardlyAnyWrite,
                        format!("{}: {missing}", workload.name),
                    ));
                }
                let possible = service.possible(outcome.not_sent);
                report::too_little(&results, possible).into_iter().for_each(|doubt| results.doubt(doubt));
            }
        }
        Err(error) => {
            let sentence = format!("{}: its history cannot be read: {error}", workload.name);
            results.doubt(Doubt::new(DoubtKind::HarnessError, sentence));
        }
    }
    // The checks saw only those answers that followed the protocol.
    if !outcome.complaints.is_empty() {
        workload.verdict = workload.verdict.max(Conclusion::Unknown);
    }
    results.verdict = results.verdict.max(workload.verdict);
    results.workloads.push(workload);
    if stop.is_stopped() {
        let sentence = "the run was interrupted: faults are healed and all processes ended";
        results.doubt(Doubt::new(DoubtKind::Interrupted, sentence));
    }
    if let Some(level) = run.model {
        results.notes.push(format!("transactions are checked against the level {level}"));
    }
    results.notes.extend(notes(&outcome));
    let faults = &run.config.faults;
    if faults.contains(&Fault::Kill) && !faults.contains(&Fault::KillAll) && run.config.nodes > 1 {
        let note = "`kill` never hits all nodes; `--faults kill-all` tells whether the data survives that";
        results.notes.push(note.to_owned());
    }
    let doubts = std::mem::take(&mut results.reasons);
    results.reasons = match results.verdict {
        Conclusion::Unknown => doubts.into_iter().chain(verdict_reasons(&results)).collect(),
        Conclusion::Valid | Conclusion::Anomaly => {
            verdict_reasons(&results).into_iter().chain(doubts).collect()
        }
    };
    results
}

/// Describes a function that was called often and never succeeded. The history then says nothing about it.
fn never_succeeded(workload: &WorkloadResult) -> Option<String> {
    const CALLS_MIN: u64 = 50;
    let (f, counts) =
        workload.counts.iter().find(|(_, counts)| counts.ok == 0 && counts.total() >= CALLS_MIN)?;
    Some(format!("none of {} calls of `{f}` succeeded", counts.total()))
}

/// Quotes the first answer with the error `crash`, which is usually an exception in the program.
fn first_crash(history: &History, config: &Config) -> Option<String> {
    let (operation, error) = history.operations().iter().find_map(|operation| match &operation.outcome {
        OpOutcome::Fail { error, .. } | OpOutcome::Info { error: Some(error), .. } => {
            (error.kind == "crash" && !error.text.is_empty()).then_some((operation, error))
        }
        OpOutcome::Ok { .. } | OpOutcome::Info { error: None, .. } => None,
    })?;
    let (node, f) = (operation.node.as_deref()?, &operation.f);
    let text: String = error.text.chars().take(CRASH_CHARS_MAX).collect();
    let log = if is_program(config) { "log" } else { "adapter.log" };
    Some(format!("the first `crash` was {node}'s answer to `{f}`: {text:?}; see nodes/{node}.{log}"))
}

/// Whether the nodes speak the protocol themselves, without adapters.
fn is_program(config: &Config) -> bool {
    config.system.is_none() && config.compose.is_none()
}

fn skeleton(run: &ProgramRun, started: SystemTime) -> Results {
    let config = &run.config;
    let node = |name: String| NodeResult {
        url: if is_program(config) { "its standard input" } else { "its adapter" }.to_owned(),
        log: Some(format!("nodes/{name}.log").into()),
        name,
    };
    Results {
        v: report::VERSION,
        verdict: Conclusion::Valid,
        run: Run {
            command: run.command.clone(),
            started: report::rfc3339_ms(started),
            seed: config.seed,
            system: subject(config).display().to_string(),
            cluster: match (&config.system, &config.compose) {
                (Some((_, kind)), _) => kind.to_string(),
                (None, Some(_)) => "docker".to_owned(),
                (None, None) => "a simulated network".to_owned(),
            },
            faults: config.faults.iter().map(ToString::to_string).collect(),
            rate_per_s: config.rate_per_s,
            concurrency: config.concurrency,
            time_limit_s: config.time_limit.as_secs_f64(),
            ..Run::default()
        },
        notes: run.notes.clone(),
        nodes: config.ids().into_iter().map(node).collect(),
        ..Results::default()
    }
}

/// Everything besides the history that keeps the run from being valid.
fn doubts(outcome: &Outcome) -> Vec<Doubt> {
    let complaint = |complaint: &Complaint| Doubt::new(doubt_kind(complaint.kind), complaint.to_string());
    let mut doubts: Vec<Doubt> = outcome.complaints.iter().map(complaint).collect();
    doubts.extend(outcome.fault_errors.iter().map(|error| Doubt::new(DoubtKind::FaultWithoutEffect, error)));
    doubts.extend(outcome.not_healed.iter().map(|error| Doubt::new(DoubtKind::NotHealed, error)));
    if outcome.not_drained {
        let sentence =
            "a queue could not be drained after the faults: `dequeue` kept failing, or never found it empty";
        doubts.push(Doubt::new(DoubtKind::NotSettled, sentence));
    }
    if !outcome.unread.is_empty() {
        let sentence = format!("no final read succeeded on {}", outcome.unread.join(", "));
        doubts.push(Doubt::new(DoubtKind::NotSettled, sentence));
    }
    doubts
}

fn doubt_kind(kind: ComplaintKind) -> DoubtKind {
    match kind {
        ComplaintKind::Silent | ComplaintKind::Ended | ComplaintKind::HasData => DoubtKind::NoStore,
        ComplaintKind::NoMessage
        | ComplaintKind::LongLine
        | ComplaintKind::WrongSource
        | ComplaintKind::UnknownDestination
        | ComplaintKind::AnswersNothing
        | ComplaintKind::AnsweredTwice
        | ComplaintKind::AnsweredAnother
        | ComplaintKind::WrongAnswer
        | ComplaintKind::NotSupported
        | ComplaintKind::Flood => DoubtKind::MalformedAnswers,
    }
}

fn notes(outcome: &Outcome) -> Vec<String> {
    let mut notes = outcome.troubles.clone();
    if outcome.messages > 0 {
        notes.push(format!("the nodes sent each other {} messages", outcome.messages));
    }
    if outcome.repeated_answers > 0 {
        notes.push(format!(
            "answers to requests that already had one: {}; only the first one counts",
            outcome.repeated_answers
        ));
    }
    if outcome.partitions > 0 && outcome.dropped == 0 {
        notes.push("the partitions dropped nothing, because the nodes sent none across them".to_owned());
    }
    notes
}
