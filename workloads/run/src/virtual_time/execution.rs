//! One execution of a run below the supervisor, as a child process.

use super::record::{FOLDER, MOUNT, OUTPUT, Record};
use crate::failure::{self, Failure};
use crate::runner::{RunSpec, Stop};
use crate::trial::Interruption;
use cluster::faults::PlanFile;
use cluster::netns;
use judge::{Conclusion, Results};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::sleep;

pub(super) const POLL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
pub(super) struct Execution<'a> {
    pub(super) spec: &'a RunSpec,
    pub(super) plan: &'a PlanFile,
    pub(super) folder: &'a Path,
    pub(super) stop: &'a Stop,
}

impl Execution<'_> {
    /// Its messages go to a file, since the pace of a terminal or a pipe would be an input.
    pub(super) fn start(&self, stop_at: Option<Duration>) -> io::Result<Child> {
        fs::create_dir_all(self.folder.join(FOLDER))?;
        self.plan.write(&self.folder.join(FOLDER))?;
        let seed = self.spec.seed ^ self.spec.schedule.unwrap_or(0).reverse_bits();
        let mut command = Command::new("/proc/self/exe");
        command.arg0("assay").arg("supervise").arg(self.folder.canonicalize()?).arg(seed.to_string());
        command.arg(self.spec.clock_start.to_string()).arg(self.spec.disk_model.name());
        command.args(stop_at.map(|time| time.as_nanos().to_string()));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(File::create(self.folder.join(OUTPUT))?);
        secrets::hand_over(command.as_std_mut(), &self.plan.header.args);
        // The environment is an input. A replay has these variables, and the first run may have lacked them.
        for part in self.plan.header.args.iter().flat_map(|word| secrets::parts(word)) {
            if let secrets::Part::Reference { name, .. } = part {
                command.env_remove(name);
            }
        }
        netns::set_apart(command.as_std_mut());
        // Ctrl-C must not end the supervisor before the run has healed its faults.
        command.process_group(0).kill_on_drop(true).spawn()
    }

    pub(super) async fn complete(&self) -> Result<(Results, Record), Failure> {
        let status = self.follow(self.start(None)?).await?;
        let record = Record::read(self.folder).map_err(|_| self.failure(status))?;
        let results = if status.success() { self.results() } else { Err(self.failure(status)) };
        let is_valid = results.as_ref().is_ok_and(|results| results.verdict == Conclusion::Valid);
        if let Some(feature) = record.outcome.fatal_refusal.as_ref()
            && !is_valid
        {
            // They may blame the store.
            let _ = fs::remove_file(self.folder.join(report::RESULTS));
            return Err(Failure::Unknown(format!(
                "--virtual-time has no {feature}, and a node failed right after it asked for that; its log is in {}",
                self.folder.join("nodes").display()
            )));
        }
        Ok((results?, record))
    }

    /// Shows the progress of a first execution, and passes on an interruption.
    async fn follow(&self, mut child: Child) -> io::Result<ExitStatus> {
        let mut output = BufReader::new(File::open(self.folder.join(OUTPUT))?);
        let mut is_shown = self.folder == self.spec.out;
        let mut line = Vec::new();
        let mut interruption = Interruption::default();
        loop {
            let status = child.try_wait()?;
            while is_shown && output.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
                let text = self.with_real_paths(&String::from_utf8_lossy(&std::mem::take(&mut line)));
                is_shown = !text.starts_with(failure::PREFIX) && write!(secrets::stderr(), "{text}").is_ok();
            }
            if let Some(status) = status {
                return Ok(status);
            }
            if self.stop.is_stopped()
                && let Some(pid) = child.id()
            {
                interruption.signal(pid);
            }
            sleep(POLL).await;
        }
    }

    pub(super) fn failure(&self, status: ExitStatus) -> Failure {
        let output =
            String::from_utf8_lossy(&fs::read(self.folder.join(OUTPUT)).unwrap_or_default()).into_owned();
        let without_message = || match self.stop.is_stopped() {
            true => "interrupted before the run had any results".to_owned(),
            false => format!(
                "--virtual-time: the run ended ({status}): {}",
                output.lines().last().unwrap_or_default()
            ),
        };
        Failure::of_child(status, &self.with_real_paths(&output), without_message)
    }

    fn results(&self) -> Result<Results, Failure> {
        let quoted = serde_json::Value::from(self.folder.to_string_lossy()).to_string();
        let text = fs::read_to_string(self.folder.join(report::RESULTS))?
            .replace(MOUNT, &quoted[1..quoted.len() - 1]);
        let mut results: Results = serde_json::from_str(&text).map_err(io::Error::from)?;
        results.run.command.clone_from(&self.spec.command);
        results.notes.splice(..0, self.spec.notes.iter().cloned());
        self.spec.facts.iter().for_each(|fact| results.state(fact.clone()));
        // The supervised run was asked only for the possible faults.
        results.left_out.retain(|part| !self.spec.left_out.contains(part));
        results.left_out.splice(..0, self.spec.left_out.iter().cloned());
        results.mark_virtual();
        Ok(results)
    }

    pub(super) fn with_real_paths(&self, text: &str) -> String {
        text.replace(MOUNT, &self.folder.to_string_lossy())
    }
}
