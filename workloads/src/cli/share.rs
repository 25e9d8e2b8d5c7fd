//! `assay share`: writes a finding up for the maintainers of the store.

use super::interrupt;
use crate::share::{Finding, HIDDEN, Lack, artifact, image};
use checker::render::visible;
use cluster::faults::PlanFile;
use judge::Results;
use judge::words::counted;
use report::shell::quote;
use run::failure::Failure;
use run::folder::{RecordedPlan, RunFolder};
use run::output::print;
use run::runner::Stop;
use run::trial::{Pool, Width};
use search::Outcome;
use std::env;
use std::io::Write;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
pub(super) struct ShareArgs {
    /// Folder of a failing run or search
    dir: PathBuf,
    /// Replays that count how often the finding comes again
    #[arg(long, value_name = "N", default_value_t = 5)]
    replays: u32,
    /// Pack this file, or show this variable of --env, although it seems to hold a secret; may be repeated
    #[arg(long, value_name = "NAME")]
    reveal: Vec<String>,
    /// Write no page, but pack the whole folder into this .tar.gz, for CI. Of the nodes' data, it has only the crash images of findings
    #[arg(long, value_name = "FILE", conflicts_with = "replays")]
    artifact: Option<PathBuf>,
}

pub(super) fn share(args: &ShareArgs) -> Result<u8, Failure> {
    let refuse = |why: &str| {
        Failure::Usage(format!("{}: {why}; name the folder of a failing run or search", args.dir.display()))
    };
    // A link such as assay-results/latest may move meanwhile.
    let dir = args.dir.canonicalize().map_err(|error| refuse(&error.to_string()))?;
    if let Some(file) = &args.artifact {
        let lacks = artifact::write(&dir, file, &args.reveal)
            .map_err(|error| Failure::Usage(format!("--artifact {}: {error}", file.display())))?;
        let lacks: String = lacks.iter().map(|lack| format!("lacks    {}\n", visible(lack))).collect();
        return print(&format!("archive  {}\n{lacks}", file.display())).map(|()| 0);
    }
    let runs = Outcome::read(&dir).map_or_else(|_| vec![dir.clone()], |search| search.clearest_runs(&dir));
    if runs.is_empty() {
        return Err(refuse("the search found nothing"));
    }
    let stop = interrupt::catch(|_| {})?;
    for run in &runs {
        let results = &RunFolder::at(run).results().map_err(|error| refuse(&error.to_string()))?;
        let RecordedPlan { request, file: plan } = &RunFolder::at(run).plan()?;
        let finding = Finding::of(run, results, plan, request, &args.reveal)
            .ok_or_else(|| refuse("the run has no anomaly (an outage is one only with --must-recover)"))?;
        // Writing a page must not put load on a cluster that Assay did not start.
        let is_live = !request.running.endpoints.is_empty() || request.pods.statefulset.is_some();
        let count = if is_live { 0 } else { args.replays };
        let frequency = Replays { run, results, count, stop: &stop }.frequency(&finding, plan)?;
        let [page, archive] = finding.write(&frequency)?;
        let mut lines = vec![
            frequency,
            format!("page     {}", page.display()),
            format!("archive  {}", archive.display()),
        ];
        lines.extend(contents(&finding));
        print(&(String::from_iter(lines.iter().map(|line| format!("{}\n", visible(line)))) + "\n"))?;
    }
    print("Possible secrets are hidden by their names and shapes. Read the files before you send them.\n")?;
    Ok(0)
}

/// Which of the user's files are in the archive, and what it lacks.
fn contents(finding: &Finding<'_>) -> Vec<String> {
    let packed: Vec<_> = finding.files.packed.keys().map(|name| name.to_string_lossy()).collect();
    let mut lines = Vec::from_iter((!packed.is_empty()).then(|| format!("packed   {}", packed.join(", "))));
    let remedy = |name: &str| format!("; if you may share it, add --reveal {}", quote(name));
    for (name, lack) in &finding.files.lacking {
        let name = name.to_string_lossy();
        let remedy = match lack {
            Lack::Secret => remedy(&name),
            Lack::Gone => "; run `assay share` in the working folder of the run".to_owned(),
            Lack::NoText | Lack::Outside => String::new(),
        };
        lines.push(format!("lacks    {name}, because {}{remedy}", lack.reason()));
    }
    let hidden = finding.hidden_variables().into_iter();
    lines.extend(
        hidden.map(|name| format!("lacks    the value of {name}{}, with the value in ${name}", remedy(name))),
    );
    lines
}

struct Replays<'a> {
    run: &'a Path,
    results: &'a Results,
    count: u32,
    stop: &'a Stop,
}

impl Replays<'_> {
    /// Replays the run as a maintainer would, so that an archive which lacks something is noticed before it is sent.
    fn frequency(&self, finding: &Finding<'_>, plan: &PlanFile) -> Result<String, Failure> {
        if self.count == 0 {
            return Ok("The run was not replayed.".to_owned());
        }
        let mut is_archive_tried = false;
        if finding.files.lacking.is_empty() {
            let folder = tempfile::tempdir_in(self.run)?;
            let shared = finding.unpack(folder.path())?;
            let before = env::current_dir()?;
            env::set_current_dir(folder.path())?;
            let counted = self.count_failures(&shared, "the archive");
            env::set_current_dir(before)?;
            let (failures, replays) = counted?;
            if failures > 0 || self.stop.is_stopped() {
                return Ok(format!("It came again in {failures} of {replays} replays of the archive."));
            }
            is_archive_tried = true;
        }
        // Without a secret, the replay may still show the finding.
        let mut plan = plan.clone();
        plan.header.args.extend(image::flags(self.run));
        for word in &mut plan.header.args {
            *word = secrets::restore(word, &mut |name| {
                secrets::value_of(name).is_err().then(|| HIDDEN.to_owned())
            });
        }
        let (failures, replays) = self.count_failures(&plan, "the run")?;
        let lacks_something = is_archive_tried && failures > 0;
        let archive =
            if lacks_something { " It did not come with the files of the archive alone." } else { "" };
        Ok(format!("It came again in {failures} of {replays} replays with the original files.{archive}"))
    }

    fn count_failures(&self, plan: &PlanFile, what: &str) -> Result<(u32, u32), Failure> {
        writeln!(
            secrets::stderr(),
            "replaying {what} {}, which Ctrl-C cuts short",
            counted(self.count, "time")
        )?;
        let pool = Pool::new(Width::ONE, self.stop);
        search::shrink::count_replays(self.results, plan, &self.run.join("replays"), self.count, pool)
    }
}
