//! Turns a finding into a page and an archive for the maintainers of the store.

mod archive;
pub(crate) mod artifact;
mod files;
pub(crate) mod image;
mod page;
mod redaction;

use checker::History;
use cluster::faults::PlanFile;
use external::SystemFile;
use files::Files;
pub(crate) use files::Lack;
use judge::{Anomaly, Check, Results};
pub(crate) use redaction::HIDDEN;
use redaction::Secrets;
use run::ready_stores::Entry;
use run::request::Request;
use run::runner::{IMAGE, SCENARIO};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::{fs, io};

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
    request: Request,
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
        request: &Request,
        revealed: &[String],
    ) -> Option<Self> {
        let (workload, check, anomaly) = results.clearest_anomaly()?;
        let text = |word: std::ffi::OsString| word.to_string_lossy().into_owned();
        let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        let value = |name: &str| secrets::value_of(name).ok();
        let typed = request.with_references(&mut |name| Some(value(name).unwrap_or_default()));
        let is_revealed =
            |name: &str| revealed.iter().any(|shown| name.strip_suffix("_SECRET").unwrap_or(name) == shown);
        let request = &request.with_references(&mut |name| {
            is_revealed(name).then(|| value(name)).flatten().or(Some(HIDDEN.to_owned()))
        });
        let mut secrets = Secrets::gather(&typed, variables, revealed);
        let base = working_folder(results, request);
        let mut files = Files::find(request, &base, &secrets, revealed);
        secrets.add_files(
            results.tested_files().map(PathBuf::from).chain(files.packed.values().cloned()).collect(),
        );
        if image::of(run).is_some_and(|image| {
            !is_revealed(IMAGE) && image::may_hold_secrets(&image.join(image::DATA), &secrets)
        }) {
            files.lacking.insert(IMAGE.into(), Lack::Secret);
        }
        let mut plan = plan.clone();
        let mut request = secrets.hide_in_request(request, &|word| base.join(word).is_file());
        request.load.scenario_text = request.load.scenario_text.map(|text| secrets.hide(&text));
        plan.header.args = request.command();
        // The rest of an outcome may quote the store, and a replay does not read it.
        for line in plan.lines.iter_mut().filter(|line| !line.outcome.is_null()) {
            line.outcome = json!({ "result": line.outcome["result"] });
        }
        let own = results.workloads.iter().find(|one| one.name == workload).or(results.workloads.first());
        let history = own.and_then(|own| History::load(&run.join(&own.history)).ok());
        Some(Finding { run, results, workload, check, anomaly, history, secrets, request, plan, files })
    }

    /// Copies the packed files into `folder`, and returns the plan with which a maintainer would replay the run there.
    pub(crate) fn unpack(&self, folder: &Path) -> io::Result<PlanFile> {
        self.files.copy_to(folder)?;
        let mut plan = self.plan.clone();
        plan.header.args.extend(self.files.flags.iter().cloned().chain(image::flags(self.run)));
        Ok(plan)
    }

    /// The variables of `--env` whose values the archive lacks.
    pub(crate) fn hidden_variables(&self) -> Vec<&str> {
        let hidden = self.request.store.env.iter().filter(|(_, value)| value.contains(HIDDEN));
        hidden.map(|(name, _)| name.as_str()).collect()
    }

    /// Returns the two files, which are in the run's folder. `frequency` is a sentence about the replays.
    pub(crate) fn write(&self, frequency: &str) -> io::Result<[PathBuf; 2]> {
        let [page, archive] = [PAGE, ARCHIVE].map(|name| self.run.join(name));
        fs::write(&page, page::render(self, frequency))?;
        archive::write(self, &archive)?;
        Ok([page, archive])
    }

    /// The steps of the run, or those to which it was shrunk. The runs of a shrinking lie up to two folders below the first one.
    fn scenario(&self) -> Option<String> {
        let mut runs = self.run.ancestors().take(3).filter(|folder| folder.join(PlanFile::NAME).exists());
        runs.find_map(|folder| fs::read_to_string(folder.join(SCENARIO)).ok())
    }

    /// The claim of the system file, unless a flag has made the run check something else.
    fn promise(&self) -> Option<String> {
        let Request { store, guarantee, maelstrom, .. } = &self.request;
        if guarantee.level.is_some() || guarantee.model.is_some() || !maelstrom.consistency_models.is_empty()
        {
            return None;
        }
        let own = || {
            SystemFile::read(&working_folder(self.results, &self.request).join(store.system_file.as_ref()?))
                .ok()
        };
        store.ready_store().map(Entry::system_file).or_else(own)?.claim
    }
}

/// The folder to which the run's flags are relative. The results have the full path of the system file, which tells it.
fn working_folder(results: &Results, request: &Request) -> PathBuf {
    let of_system_file = || {
        let named = request.store.system_file.as_deref()?;
        let named = named.strip_prefix(".").unwrap_or(named);
        let full = results
            .tested_files()
            .find(|file| named.is_relative() && file.ends_with(named) && file.is_file())?;
        Some(full.ancestors().nth(named.components().count())?.to_owned())
    };
    of_system_file().or_else(|| std::env::current_dir().ok()).unwrap_or_default()
}
