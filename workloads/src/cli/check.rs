//! `assay check`: checks stored histories of this program and of other tools.

mod files;
mod joined;
mod maelstrom;
mod map;
mod own_verdict;
mod runs;

use super::{interrupt, levels};
use checker::budget::Budget;
use checker::history::file::{ReadError, ReadErrorKind};
use checker::history::import::Mapping;
use checker::history::import::file::Form;
use checker::{Engine, History, Options, workloads};
use evidence::duration;
use external::Model;
use judge::{Check, RESULTS_VERSION};
use judge::{Conclusion, Results, WorkloadResult};
use judge::{Part, Terms};
use run::failure::Failure;
use run::folder::RunFolder;
use run::output::{colour, print, print_json};
use run::request::model;
use run::runner;
use std::fmt::Write as _;
use std::io::{self, IsTerminal, Write as _};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Average memory per search state, in bytes, including everything that refers to it.
const STATE_BYTES: u64 = 256;
/// Name of the check entry that shows as which workload a history was judged.
const JUDGED_AS: &str = "workload";
/// Interval between progress messages of a long check.
const ALIVE: Duration = Duration::from_secs(2);

/// Arguments of `assay check`.
#[derive(Debug, clap::Args)]
pub(super) struct CheckArgs {
    /// Histories, folders with histories or runs, or `-` for standard input. Supported are history.jsonl of a run,
    /// Jepsen's history.edn, history.txt and jepsen.log, the same events as JSON or in a table, Porcupine's key-value
    /// logs, transactions by session in the text formats of AWDIT and Plume, and the folders of Maelstrom's runs and of etcd's
    /// robustness tests; plain, gzip or zstd. The folder of a run gets that run's verdict again. With several files,
    /// unreadable ones are reported, and the overall verdict is then at least unknown.
    #[arg(required_unless_present = "explain")]
    files: Vec<PathBuf>,
    /// Workload as which to judge the histories, if the file does not name it or names the wrong one.
    #[arg(long, value_name = "WORKLOAD", value_parser = workload, long_help = workloads_help())]
    spec: Option<String>,
    /// The meaning of fields and words, and the format of times: NAME=VALUE, or a file of such lines.
    #[arg(long, value_name = "SETTING|FILE", long_help = map::HELP)]
    map: Vec<String>,
    /// Initial value of every register or counter, such as 0 or "a". For sets and queues: a list, or `any` [default: registers are absent, counters are 0].
    #[arg(long, value_name = "VALUE", value_parser = initial, allow_hyphen_values = true)]
    initial: Option<serde_json::Value>,
    /// Consistency level to check against, such as serializable or read-after-write. --explain describes the levels
    /// [default: the level of the run that recorded the history, or else strict-serializable].
    #[arg(long, value_name = "LEVEL", value_parser = checker::isolation::levels::parse)]
    level: Option<&'static str>,
    /// Your own guarantee: a program or command that judges the histories in place of the built-in checks.
    #[arg(long, value_name = "PROGRAM", value_parser = model::model)]
    model: Option<Model>,
    /// Run the built-in checks beside the --model.
    #[arg(long, requires = "model")]
    keep_checks: bool,
    /// Time limit for all checks of a history; undecided checks are then unknown.
    #[arg(long = "time-limit", alias = "time", value_name = "DURATION", default_value = "60s", value_parser = duration::parse)]
    time: Duration,
    /// Memory limit for reading a history, and again for a search in it, such as 512MiB or 2GiB. A history that needs
    /// more is unknown [default: half of the free memory, at least 1GiB].
    #[arg(long, value_name = "SIZE", value_parser = harness::memory::parse)]
    memory: Option<u64>,
    /// Engine that searches for a valid order of the operations.
    #[arg(long, value_enum, default_value_t)]
    engine: EngineArg,
    /// Number of threads for independent parts of a history [default: one per core].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
    /// Explain a consistency level with a small example, and check nothing.
    #[arg(long, value_name = "LEVEL", conflicts_with = "files")]
    explain: Option<String>,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: CheckFormat,
}

#[derive(Clone, Copy, Debug, Default, clap::ValueEnum)]
enum EngineArg {
    /// Assay's own.
    #[default]
    Assay,
    /// stateright's, for small histories.
    Stateright,
}

/// Output formats.
#[derive(Clone, Copy, Debug, Default, clap::ValueEnum)]
enum CheckFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON document.
    Json,
    /// JUnit XML, with a test case per check.
    Junit,
    /// One self-contained page.
    Html,
}

fn workload(text: &str) -> Result<String, String> {
    if workloads::is_known(text) {
        Ok(text.to_owned())
    } else {
        Err(format!("there is no such workload; there are {}", workloads::names()))
    }
}

fn workloads_help() -> String {
    let line = |workload: workloads::Workload| format!("\n  {:<20} {}", workload.name, workload.meaning);
    let lines = String::from_iter(workloads::all().map(line));
    format!(
        "Workload to judge them as, if the file does not name it or names the wrong one:\n{lines}\n\nThe names of all workloads of `assay run`, such as lin-kv, are accepted too."
    )
}

/// Parses a value as JSON or EDN. A plain word is a string.
#[expect(clippy::unnecessary_wraps, reason = "clap asks for a result")]
fn initial(text: &str) -> Result<serde_json::Value, String> {
    let json = if text == "nil" { "null" } else { text };
    let parsed = serde_json::from_str::<checker::history::Json>(json);
    Ok(parsed.map_or_else(|_| text.strip_prefix(':').unwrap_or(text).into(), Into::into))
}

pub(super) fn check(mut args: CheckArgs) -> Result<u8, Failure> {
    if let Some(level) = &args.explain {
        print(&levels::explain(level).map_err(Failure::Usage)?)?;
        return Ok(0);
    }
    check_model(&args)?;
    let started = Instant::now();
    // The page embeds its drawings, so their files are needed only until it is printed.
    let drawings = matches!(args.format, CheckFormat::Html).then(tempfile::tempdir).transpose()?;
    let drawings = drawings.as_ref().map(tempfile::TempDir::path);
    interrupt::tell_how_far()?;
    let mut runs = runs::Runs::new(&args);
    let mut results = judge_files(&args, &mut runs, drawings)?;
    if args.keep_checks {
        // A model gets the operations as they were written, so the built-in checks need a reading of their own.
        args.model = None;
        for usual in judge_files(&args, &mut runs, drawings)? {
            match results.iter_mut().find(|result| result.history == usual.history) {
                Some(result) => {
                    result.name = format!("{}+{}", result.name, usual.name);
                    result.verdict = result.verdict.max(usual.verdict);
                    result.checks.extend(usual.checks);
                }
                None => results.push(usual),
            }
        }
    }
    let (worse, untested) = runs.judge(&mut results);
    if results.len() > 1 && matches!(args.format, CheckFormat::Text) {
        print(&worse.concat())?;
    }
    let mut all = Results { v: RESULTS_VERSION, workloads: results, ..Results::default() };
    all.weigh();
    match (args.format, all.workloads.as_slice()) {
        (CheckFormat::Text, [result]) => print(&text(result))?,
        (CheckFormat::Text, results) => print(&sum(results, started.elapsed()))?,
        (CheckFormat::Json, [result]) => print_json(result)?,
        (CheckFormat::Json, results) => print_json(&results)?,
        (CheckFormat::Html | CheckFormat::Junit, _) => {
            let page = match args.format {
                CheckFormat::Junit => {
                    report::junit(&all).map_err(|error| Failure::Unknown(error.to_string()))?
                }
                _html => report::html(&all, Path::new(".")),
            };
            print(&page)?;
        }
    }
    if all.verdict == Conclusion::Valid && matches!(args.format, CheckFormat::Text) {
        untested.iter().try_for_each(|line| print(&format!("    {}\n", report::inert_line(line))))?;
    }
    Ok(all.verdict.exit_code())
}

/// Refuses a model that does not start, or does not fit the other arguments.
fn check_model(args: &CheckArgs) -> Result<(), Failure> {
    let Some(model) = &args.model else { return Ok(()) };
    let sets_checks = args.spec.is_some()
        || args.level.is_some()
        || args.initial.is_some()
        || !matches!(args.engine, EngineArg::Assay);
    let is_stream =
        |path: &PathBuf| path == Path::new("-") || path.exists() && !path.is_file() && !path.is_dir();
    let refusal = if sets_checks && !args.keep_checks {
        "--model replaces the checks that --spec, --level, --initial and --engine are for; add --keep-checks"
    } else if args.keep_checks && args.files.iter().any(is_stream) {
        "--keep-checks reads each history twice, which a pipe does not allow; save it in a file"
    } else {
        return model::tried(model).map(drop);
    };
    Err(Failure::Usage(refusal.to_owned()))
}

fn judge_files(
    args: &CheckArgs,
    runs: &mut runs::Runs,
    drawings: Option<&Path>,
) -> Result<Vec<WorkloadResult>, Failure> {
    let mapping = map::mapping(&args.map).map_err(Failure::Usage)?;
    let mapping = if args.model.is_some() { mapping.verbatim() } else { mapping };
    let found = files::histories(&args.files, &mapping).map_err(Failure::Usage)?;
    let has_lines = found.count() > 1 && matches!(args.format, CheckFormat::Text);
    let mut files = found.files;
    let mut results: Vec<_> = found.empty_runs.iter().map(|folder| without_history(folder)).collect();
    if has_lines {
        results.iter().try_for_each(|result| print(&one_line(result, Duration::ZERO)))?;
    }
    let budget = || {
        let memory_max = Some(memory(args));
        Budget::new(&Options { time_limit: Duration::MAX, memory_max, ..Options::default() })
    };
    let accuses = |file: &Path| {
        let alone = mapping.read(file, &budget()).map(|read| judge(args, &mapping, file, read, None, None).0);
        alone.is_ok_and(|result| result.verdict == Conclusion::Anomaly)
    };
    if let Some(read) =
        joined::logs_of_clients(&files, &mapping, &budget(), accuses).map_err(Failure::Usage)?
    {
        let (mut result, history) = judge(args, &mapping, &files[0], read, None, drawings);
        files[0].parent().unwrap_or(Path::new(".")).clone_into(&mut result.history);
        let note = format!(
            "the {} files have different clients and the same time, so they are one history",
            files.len()
        );
        result.checks[0].reasons.push(note);
        if !history.origin().has_dates() && mapping.has_doubts() {
            joined::doubt_the_clock(&mut result);
        }
        results.push(result);
        files.clear();
    }
    for (done, file) in files.iter().enumerate() {
        interrupt::reached(format!("{done} of {} histories are checked", files.len()));
        let begun = Instant::now();
        let budget = budget();
        let alive = Alive::new(format!("reading {}", file.display()));
        let read = mapping.read_among(file, &files, &budget);
        drop(alive);
        let result = match read {
            Ok((form, history)) => {
                let (result, history) =
                    judge(args, &mapping, file, (form, history), runs.part_of(file), drawings);
                if files.len() == 1 && !args.keep_checks {
                    // The program ends soon, and it takes long to free millions of values.
                    std::mem::forget(history);
                }
                result
            }
            Err(error) if is_out_of_memory(&error) => {
                unreadable(file, format!("{error}; allow more with --memory"))
            }
            // One unreadable file must not prevent the check of the others.
            Err(error) if files.len() > 1 => unreadable(file, with_forms(&error)),
            Err(error) => return Err(Failure::Usage(with_forms(&error))),
        };
        if has_lines {
            print(&one_line(&result, begun.elapsed()))?;
        }
        results.push(result);
    }
    Ok(results)
}

/// Formats the verdict on a history, below a line that says as which workload it was judged.
fn text(result: &WorkloadResult) -> String {
    let mut result = result.clone();
    let judged_as =
        result.checks.extract_if(.., |check| check.name == JUDGED_AS).flat_map(|check| check.reasons);
    let judged_as: String = judged_as.map(|reason| report::inert_line(&reason) + "\n").collect();
    format!("{judged_as}{}", report::workload_text(&result, colour()))
}

/// The memory limit in bytes.
fn memory(args: &CheckArgs) -> u64 {
    args.memory.unwrap_or_else(|| (harness::memory::available().unwrap_or(0) / 2).max(1 << 30))
}

fn is_out_of_memory(error: &ReadError) -> bool {
    matches!(&error.kind, ReadErrorKind::Io(error) if error.kind() == io::ErrorKind::OutOfMemory)
}

/// Adds the list of formats to an error, unless that already says what to do.
fn with_forms(error: &ReadError) -> String {
    if error.to_string().contains("--map") {
        return error.to_string();
    }
    format!(
        "{error}\nWhat can be read: history.jsonl of a run, histories of Jepsen or Porcupine, events as JSON, as a table or \
         as name=value pairs, text of AWDIT or Plume"
    )
}

fn without_history(run: &Path) -> WorkloadResult {
    let cause = RunFolder::at(run).results().ok().and_then(|results| results.reasons.into_iter().next());
    let cause = cause.as_deref().unwrap_or("see its logs");
    WorkloadResult {
        name: "run".to_owned(),
        ..unreadable(run, format!("the run recorded no history: {cause}"))
    }
}

fn unreadable(path: &Path, why: String) -> WorkloadResult {
    let name = "file".to_owned();
    let check = Check { name, verdict: Conclusion::Unknown, reasons: vec![why], ..Check::default() };
    WorkloadResult {
        name: "unreadable".to_owned(),
        history: path.to_owned(),
        verdict: Conclusion::Unknown,
        checks: vec![check],
        ..WorkloadResult::default()
    }
}

fn judge(
    args: &CheckArgs,
    mapping: &Mapping,
    path: &Path,
    (form, mut history): (Form, History),
    recorded: Option<(&Terms, &Part)>,
    drawings: Option<&Path>,
) -> (WorkloadResult, History) {
    // A history never names a program to run.
    let ready =
        Model::ready(&history.header().scenario).filter(|_| form == Form::Assay && args.spec.is_none());
    let model = args.model.clone().or(ready);
    let run = maelstrom::run_of(path)
        .filter(|_| model.is_none())
        .filter(|run| form != Form::Assay && args.spec.as_ref().is_none_or(|spec| spec == run.workload));
    if let Some(spec) = args.spec.as_deref().or(run.as_ref().map(|run| run.workload)) {
        history = history.with_scenario(spec);
    }
    let has_debt = args.spec.is_none() && history.header().scenario == "bank" && maelstrom::allows_debt(path);
    if has_debt {
        history = history.with_scenario(workloads::BANK_WITH_DEBT);
    }
    if let Some(initial) = &args.initial {
        history = history.with_initial(initial.clone());
    }
    let engine = match args.engine {
        EngineArg::Assay => Engine::Assay,
        EngineArg::Stateright => Engine::Stateright,
    };
    let defaults = Options::default();
    let memory = memory(args);
    let options = Options {
        time_limit: args.time,
        states_max: usize::try_from((memory / STATE_BYTES).max(1)).unwrap_or(usize::MAX),
        memory_max: Some(memory),
        engine,
        model: args.level,
        threads: args.threads.map_or(defaults.threads, usize::from),
        ..defaults
    };
    let mut result = WorkloadResult {
        name: model.as_ref().map_or(&*history.header().scenario, |model| model.judged_as()).to_owned(),
        history: path.to_owned(),
        verdict: Conclusion::Unknown,
        ..WorkloadResult::default()
    };
    let alive = Alive::new(format!("checking {}, {} operations", path.display(), history.operations().len()));
    let report = thread::scope(|scope| {
        scope.spawn(|| judge::measure(&history, &mut result));
        match (recorded, &model, &run) {
            (Some(recorded), ..) => runner::report_as_run(&history, &options, model.as_ref(), recorded),
            (None, Some(model), _) => model.check(&history, &options),
            (None, None, Some(run)) => run.check(&history, &options),
            (None, None, None) => checker::check(&history, &options),
        }
    });
    let is_chosen = model.is_some() || args.spec.is_some() || args.level.is_some();
    let (report, other_verdict) = match own_verdict::OwnVerdict::beside(path) {
        Some(own) if run.is_none() => own.compare(report, is_chosen),
        Some(_) | None => (report, None),
    };
    runner::conclude(&report, &mut result, None);
    if let Some(folder) = drawings.and_then(|all| tempfile::tempdir_in(all).ok()) {
        runner::draw(&report, &mut result, Path::new(""), &folder.keep());
    }
    drop(alive);
    let reason = run.as_ref().map(|run| format!("its folder is a run of Maelstrom's {}", run.workload));
    let reason = reason.or(has_debt.then(|| "its run has `:negative-balances? true`".to_owned()));
    result.checks.insert(0, judged_as(path, mapping, form, &history, reason));
    result.checks[0].reasons.extend(other_verdict);
    if let Some(model) = model {
        let alone = if args.keep_checks { "" } else { " alone, in place of any built-in check" };
        result.checks[0].reasons[0] = format!("{form}, judged by the model {}{alone}", model.text());
        result.checks[0].decided_by.clone_from(&result.name);
        return (result, history);
    }
    let models = run.map(|run| run.models.join(" and ")).filter(|models| !models.is_empty());
    let level = models.as_deref().or(history.level()).filter(|_| args.level.is_none());
    result.checks[0]
        .reasons
        .extend(level.map(|level| format!("checked against {level}, the level of its run")));
    (result, history)
}

/// A check entry that says as which workload a history was judged, why, and what its file contained besides operations.
fn judged_as(path: &Path, mapping: &Mapping, form: Form, history: &History, reason: Option<String>) -> Check {
    let (workload, origin) = (&history.header().scenario, history.origin());
    let is_table = form == Form::Json && path.is_file() && mapping.is_table(path);
    let form = if is_table { "table".to_owned() } else { form.to_string() };
    let reason = reason.as_deref().unwrap_or(origin.workload_reason());
    let mut reasons = vec![format!("{form}, judged as {workload}: {reason}")];
    if !origin.assumptions().is_empty() {
        reasons.push(format!("assumed: {}", origin.assumptions().join("; ")));
    }
    if !origin.unjudged().is_empty() {
        reasons.push(format!("not judged: {}", origin.unjudged().join("; ")));
    }
    if !origin.rest().is_empty() {
        let rest: Vec<String> =
            origin.rest().iter().map(|(what, lines)| format!("{what} ({lines})")).collect();
        reasons.push(format!("beside operations and faults: {}", rest.join(", ")));
    }
    Check {
        name: JUDGED_AS.to_owned(),
        verdict: Conclusion::Valid,
        decided_by: workload.clone(),
        reasons,
        ..Check::default()
    }
}

/// Shows on a terminal which history is being read or checked, until it is dropped.
struct Alive {
    ended: Option<mpsc::Sender<()>>,
    teller: Option<thread::JoinHandle<()>>,
}

impl Alive {
    fn new(what: String) -> Alive {
        if !io::stderr().is_terminal() {
            return Alive { ended: None, teller: None };
        }
        let (ended, wait) = mpsc::channel();
        let started = Instant::now();
        let tell = move || {
            while wait.recv_timeout(ALIVE) == Err(mpsc::RecvTimeoutError::Timeout) {
                let seconds = started.elapsed().as_secs();
                // A failure to print progress is ignored.
                report::StatusLine::clear();
                let _ = write!(secrets::stderr(), "{}: {seconds} s", report::inert_line(&what));
            }
            if started.elapsed() >= ALIVE {
                let _ = writeln!(secrets::stderr());
            }
        };
        Alive { ended: Some(ended), teller: Some(thread::spawn(tell)) }
    }
}

impl Drop for Alive {
    fn drop(&mut self) {
        drop(self.ended.take());
        if let Some(teller) = self.teller.take() {
            // The thread only prints.
            let _ = teller.join();
        }
    }
}

/// Formats the verdict on one of many histories: `anomaly  register  85 ops  1.2 ms  FILE: sentence`.
fn one_line(result: &WorkloadResult, took: Duration) -> String {
    let operations: u64 = result.counts.values().map(|counts| counts.total()).sum();
    let mut line = format!(
        "{:<8} {:<15} {operations:>7} operations {:>9.1} ms  {}",
        result.verdict.to_string(),
        result.name,
        took.as_secs_f64() * 1e3,
        result.history.display(),
    );
    let judged_as = result.checks.iter().find(|check| check.name == JUDGED_AS);
    if let Some(reason) = judged_as.and_then(|check| check.reasons.first()) {
        let _ = write!(line, "  ({reason})");
    }
    let mut checks = result.checks.iter().filter(|check| check.verdict == result.verdict);
    if result.verdict != Conclusion::Valid {
        let first = checks.find_map(|check| {
            check.anomalies.first().map(|anomaly| &anomaly.sentence).or(check.reasons.first())
        });
        if let Some(first) = first {
            return format!("{}\n         {}\n", report::inert_line(&line), report::inert_line(first));
        }
    }
    report::inert_line(&line) + "\n"
}

fn sum(results: &[WorkloadResult], took: Duration) -> String {
    let count = |verdict| results.iter().filter(|result| result.verdict == verdict).count();
    let [valid, anomaly, unknown] = [Conclusion::Valid, Conclusion::Anomaly, Conclusion::Unknown].map(count);
    let took_s = took.as_secs_f64();
    let total = results.len();
    format!("{total} histories in {took_s:.2} s: {valid} valid, {anomaly} anomaly, {unknown} unknown\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn spec_takes_every_workload_of_run() {
        let of_programs = external::WorkloadName::ALL.map(external::WorkloadName::name);
        for name in etcd::scenario::WorkloadName::every().map(|name| name.name()).chain(of_programs) {
            assert_eq!(workload(name).as_deref(), Ok(name));
        }
    }

    #[test]
    fn initial_values_are_json_edn_or_words() {
        for (text, value) in
            [("0", json!(0)), ("-1.5", json!(-1.5)), ("a b", json!("a b")), (":x", json!("x"))]
        {
            assert_eq!(initial(text), Ok(value));
        }
        assert_eq!((initial("nil"), initial("\"0\"")), (Ok(json!(null)), Ok(json!("0"))));
    }
}
