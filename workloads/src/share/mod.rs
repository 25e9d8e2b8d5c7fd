//! Turns a finding into a page and an archive for the maintainers of the store.

mod archive;
mod escapes;
mod files;
mod forms;
mod page;
mod secrets;
mod split;

use crate::{
    catalogue::Entry,
    cluster::faults::PlanFile,
    report::{Anomaly, Check, Results, TESTED},
};
use checker::History;
use files::Files;
pub(crate) use files::Lack;
use program::SystemFile;
use secrets::Secrets;
use serde_json::json;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

const PAGE: &str = "finding.md";
const ARCHIVE: &str = "finding.tar.gz";
/// The folder within the archive.
const FOLDER: &str = "finding";

pub(crate) struct Finding<'a> {
    run: &'a Path,
    results: &'a Results,
    workload: &'a str,
    check: &'a Check,
    anomaly: &'a Anomaly,
    /// Of the anomaly's workload, or else of the first one.
    history: Option<History>,
    secrets: Secrets,
    /// Without secrets.
    plan: PlanFile,
    pub(crate) files: Files,
}

impl<'a> Finding<'a> {
    /// `None` if the run has no anomaly. `revealed` are names of files and variables that hold no secret.
    pub(crate) fn of(
        run: &'a Path,
        results: &'a Results,
        plan: &PlanFile,
        revealed: &[String],
    ) -> Option<Self> {
        let (workload, check, anomaly) = results.clearest_anomaly()?;
        let arguments = &plan.header.args;
        let text = |word: std::ffi::OsString| word.to_string_lossy().into_owned();
        let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        let mut secrets = Secrets::gather(arguments, variables, revealed);
        let base = working_folder(results, arguments);
        let files = Files::find(arguments, &base, &secrets, revealed);
        secrets.add_files(
            tested_files(results).map(PathBuf::from).chain(files.packed.values().cloned()).collect(),
        );
        let mut plan = plan.clone();
        plan.header.args = secrets.hide_in_arguments(arguments, &|word| base.join(word).is_file());
        // The rest of an outcome may quote the store, and a replay does not read it.
        for line in plan.lines.iter_mut().filter(|line| !line.outcome.is_null()) {
            line.outcome = json!({ "result": line.outcome["result"] });
        }
        let own = results.workloads.iter().find(|one| one.name == workload).or(results.workloads.first());
        let history = own.and_then(|own| History::load(&run.join(&own.history)).ok());
        Some(Finding { run, results, workload, check, anomaly, history, secrets, plan, files })
    }

    /// Copies the packed files into `folder`, and returns the plan with which a maintainer would replay the run there.
    pub(crate) fn unpack(&self, folder: &Path) -> io::Result<PlanFile> {
        self.files.copy_to(folder)?;
        let mut plan = self.plan.clone();
        plan.header.args.extend(self.files.flags.iter().cloned());
        Ok(plan)
    }

    /// The variables of `--env` whose values the archive lacks.
    pub(crate) fn hidden_variables(&self) -> Vec<&str> {
        let hidden = split::with_values(&self.plan.header.args)
            .filter(|(flag, value)| *flag == "--env" && value.contains(secrets::HIDDEN));
        hidden.filter_map(|(_, value)| Some(value.split_once('=')?.0)).collect()
    }

    /// Returns the two files, which are in the run's folder. `frequency` is a sentence about the replays.
    pub(crate) fn write(&self, frequency: &str) -> io::Result<[PathBuf; 2]> {
        let [page, archive] = [PAGE, ARCHIVE].map(|name| self.run.join(name));
        fs::write(&page, page::render(self, frequency))?;
        archive::write(self, &archive)?;
        Ok([page, archive])
    }

    fn flag(&self, name: &str) -> Option<&str> {
        split::with_values(&self.plan.header.args).find(|(flag, _)| *flag == name).map(|(_, value)| value)
    }

    fn ready_store(&self) -> Option<&'static Entry> {
        Entry::named(self.flag("--store")?)
    }

    /// The claim of the system file, unless a flag has made the run check something else.
    fn promise(&self) -> Option<String> {
        if ["--level", "--consistency-models", "--model"].iter().any(|flag| self.flag(flag).is_some()) {
            return None;
        }
        let own = || {
            let base = working_folder(self.results, &self.plan.header.args);
            SystemFile::read(&base.join(self.flag("--system-file")?)).ok()
        };
        self.ready_store().map(Entry::system_file).or_else(own)?.claim
    }
}

fn tested_files(results: &Results) -> impl Iterator<Item = &Path> {
    let lists = results.notes.iter().filter_map(|note| note.strip_prefix(TESTED)?.strip_prefix("files: "));
    lists.flat_map(|list| list.split("), ")).filter_map(|file| Some(Path::new(file.rsplit_once(" (")?.0)))
}

/// The folder to which the run's flags are relative. The results have the full path of the system file, which tells it.
fn working_folder(results: &Results, arguments: &[String]) -> PathBuf {
    let of_system_file = || {
        let (_, named) = split::with_values(arguments).find(|(flag, _)| *flag == "--system-file")?;
        let named = Path::new(named.trim_start_matches("./"));
        let full = tested_files(results)
            .find(|file| named.is_relative() && file.ends_with(named) && file.is_file())?;
        Some(full.ancestors().nth(named.components().count())?.to_owned())
    };
    of_system_file().or_else(|| std::env::current_dir().ok()).unwrap_or_default()
}
