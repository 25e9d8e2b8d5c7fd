//! `assay check-adapter`: checks how an adapter handles the failures of its server.

use checker::render::visible;
use cluster::task::WaitFor;
use cluster::{Kind, netns};
use external::adapter_check::{self, Line, Outcome};
use external::{Mix, Store, Subject, WorkloadName};
use run::failure::{ANOMALY, Failure, UNKNOWN};
use run::out;
use run::output::{log, print};
use run::ready_stores::Entry;
use run::request;
use run::request::{Cluster, stores};
use run::runner::Stop;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::runtime::Builder;

const DEADLINE_MIN: Duration = Duration::from_secs(1);
const DEADLINE_MAX: Duration = Duration::from_secs(3600);

/// Arguments of `assay check-adapter`.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("subject").args(["store", "system_file", "compose_file"]).required(true)))]
pub(super) struct CheckAdapterArgs {
    /// Check the adapter of a ready store; `assay list` shows them all.
    #[arg(long, value_name = "NAME", ignore_case = true, hide_possible_values = true, value_parser = stores::entry())]
    store: Option<&'static Entry>,
    /// Check the adapter of a system file.
    #[arg(long, value_name = "FILE")]
    system_file: Option<PathBuf>,
    /// Replace a variable in the [environment] of the --store or --system-file.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "compose_file", value_parser = request::variable)]
    env: Vec<(String, String)>,
    /// Number of nodes [default: as in the system file].
    #[arg(long, conflicts_with = "compose_file")]
    nodes: Option<usize>,
    /// Check the --adapter of a store in a compose file. Repeat the flag for several files.
    #[arg(long, value_name = "FILE", requires_all = ["nodes_from", "adapter", "workload"])]
    compose_file: Vec<PathBuf>,
    /// Services of the --compose-file that are nodes, separated by commas.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', conflicts_with_all = ["store", "system_file"])]
    nodes_from: Vec<String>,
    /// Program that passes requests on to these services.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["store", "system_file"])]
    adapter: Option<PathBuf>,
    /// Workloads, separated by commas [default: those of the system file that write].
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    workload: Vec<WorkloadName>,
    /// Longest wait for an answer, and so the length of a silence. It should exceed the adapter's own timeouts.
    #[arg(long, value_name = "DURATION", default_value = "25s", value_parser = evidence::duration::parse)]
    deadline: Duration,
    /// Folder for the logs [default: a new one in assay-results/check-adapter].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl CheckAdapterArgs {
    /// Must be called before any thread starts, since the process may move into namespaces.
    fn subject(&self) -> Result<Subject, Failure> {
        netns::available()
            .map_err(|why| Failure::Usage(format!("the check needs network namespaces: {why}")))?;
        let Some((file, name)) = stores::system_file(self.store, self.system_file.as_deref())? else {
            let adapter = self.adapter.clone().unwrap_or_default();
            let files = remote::compose::Files { paths: self.compose_file.clone(), ..Default::default() };
            run::rootless::join_rootless_daemon()?;
            let survey = Subject::compose(files, self.nodes_from.clone(), Vec::new(), &adapter, None);
            let subject = Builder::new_current_thread().enable_all().build()?.wait_for(survey);
            return subject.map_err(|error| Failure::Usage(error.to_string()));
        };
        let subject = run::stores::system(file, name, &self.env, Cluster::Auto, self.nodes, &mut Vec::new())?;
        let checked = subject.system_file().map(|(file, _)| file.check_machine(subject.members()));
        checked.transpose().map_err(|error| Failure::Usage(format!("{}: {error}", subject.name())))?;
        Ok(subject)
    }

    fn workloads(&self, subject: &Subject) -> Result<BTreeMap<WorkloadName, Mix>, Failure> {
        let mut tables = subject.system_file().map(|(file, _)| file.tables().built_in.0).unwrap_or_default();
        if let Some(name) = self.workload.iter().find(|name| !adapter_check::has_writes(**name)) {
            return Err(Failure::Usage(format!("--workload: {name} has no write to check; name another")));
        }
        if !self.workload.is_empty() {
            let named = self.workload.iter();
            tables = named.map(|name| (*name, tables.get(name).cloned().unwrap_or_default())).collect();
        }
        tables.retain(|name, _| adapter_check::has_writes(*name));
        if tables.is_empty() {
            return Err(Failure::Usage(format!(
                "{} has no built-in workload that writes; name one with --workload. The requests of models cannot be checked",
                subject.name()
            )));
        }
        Ok(tables)
    }
}

pub(super) fn check_adapter(args: &CheckAdapterArgs) -> Result<u8, Failure> {
    if !(DEADLINE_MIN..=DEADLINE_MAX).contains(&args.deadline) {
        return Err(Failure::Usage("--deadline is out of range; choose 1s to 1h".to_owned()));
    }
    let subject = args.subject()?;
    if subject.system_file().is_none_or(|(_, kind)| kind == Kind::Compose)
        && !nix::unistd::geteuid().is_root()
    {
        return Err(Failure::Usage(
            "only root can put a relay between an adapter and containers; use sudo".to_owned(),
        ));
    }
    let workloads = args.workloads(&subject)?;
    let folder = out::make(args.out.as_deref(), "check-adapter")?;
    log();
    let mut tally = Checklist::default();
    Builder::new_current_thread().enable_all().build()?.wait_for(async {
        let stop = Stop::default();
        stop.on_signals(|_| {})?;
        for (name, mix) in &workloads {
            let folder = folder.join(name.name());
            check_workload(&subject, (*name, mix), &folder, args.deadline, &stop, &mut tally).await?;
        }
        Ok::<(), Failure>(())
    })?;
    let names = subject.system_file().map(|(file, _)| file.tables().names()).unwrap_or_default();
    for name in names.iter().filter(|name| args.workload.is_empty() && name.parse::<WorkloadName>().is_err())
    {
        print(&format!("note: {name} was not checked, since its requests come from a model\n"))?;
    }
    let (status, verdict) = tally.verdict();
    print(&format!("\nlogs: {}\n{verdict}\n", folder.display()))?;
    Ok(status)
}

/// Checks one workload on a new store.
async fn check_workload(
    subject: &Subject,
    (name, mix): (WorkloadName, &Mix),
    folder: &Path,
    deadline: Duration,
    stop: &Stop,
    tally: &mut Checklist,
) -> Result<(), Failure> {
    let refuse = |error: external::RunError| Failure::Usage(error.to_string());
    let interrupted = || Failure::Unknown("interrupted; the check is incomplete".to_owned());
    let store = tokio::select! {
        store = Store::create(subject, (name, mix), &[], folder, 0) => store.map_err(refuse)?,
        () = stop.stopped() => return Err(interrupted()),
    };
    let work = async {
        let is_up = store.start().await.map_err(refuse)? && store.is_empty(deadline).await;
        if is_up {
            adapter_check::check(&store, name, mix, deadline, |line| tally.add(&line)).await;
        }
        Ok(is_up)
    };
    let is_up = tokio::select! {
        is_up = work => is_up,
        () = stop.stopped() => Err(interrupted()),
    };
    let remarks = store.end(false).await;
    let crashes = store.complaints_of(&remarks.crashes);
    let mut doubts: Vec<String> =
        crashes.iter().chain(&remarks.complaints).map(ToString::to_string).collect();
    if !is_up? && doubts.is_empty() {
        doubts.push("the store did not start; see the logs".to_owned());
    }
    for doubt in doubts {
        tally.add(&Line { title: name.to_string(), outcome: Outcome::Unknown(doubt) });
    }
    Ok(())
}

/// Prints and counts outcomes.
#[derive(Default)]
struct Checklist {
    passed: usize,
    failed: usize,
    unknown: usize,
    skipped: usize,
}

impl Checklist {
    fn add(&mut self, line: &Line) {
        let (count, label, text) = match &line.outcome {
            Outcome::Passed(text) => (&mut self.passed, "ok", text),
            Outcome::Failed(text) => (&mut self.failed, "FAILED", text),
            Outcome::Unknown(text) => (&mut self.unknown, "UNKNOWN", text),
            Outcome::Skipped(text) => (&mut self.skipped, "skipped", text),
        };
        *count += 1;
        // Printing the verdict reports an error of the output.
        let _ = print(&format!("{label:<8}{}: {}\n", line.title, visible(text)));
    }

    fn verdict(&self) -> (u8, String) {
        let Checklist { passed, failed, unknown, skipped } = self;
        let all = passed + failed + unknown;
        match (failed, unknown) {
            (0, 0) if *skipped > 0 => {
                (0, format!("VALID: the adapter passed {all} situations; not tested: a change of the leader"))
            }
            (0, 0) => (0, format!("VALID: the adapter passed all {all} situations")),
            (0, _) => (UNKNOWN, format!("UNKNOWN: {unknown} of {all} situations could not be judged")),
            _ => (
                ANOMALY,
                format!(
                    "ANOMALY: the adapter failed {failed} of {all} situations; a run would misjudge the store"
                ),
            ),
        }
    }
}
