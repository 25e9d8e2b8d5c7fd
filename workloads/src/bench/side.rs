//! Keeps both systems of a comparison up at the same time, each in a child process.
//!
//! A store takes its addresses and namespaces from its process, so one process cannot have two. A child has the arguments of the command,
//! and its [`Order`] in a variable.

use super::comparison::Entry;
use super::order::{ORDER, Order, READY, monotonic};
use super::session::Session;
use cluster::netns;
use run::failure::Failure;
use run::trial::{Interruption, end_with_this_thread};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

/// Files in the folder of a run, until the command has read them.
const OUTCOME: &str = "outcome.json";
const LOG: &str = "assay.log";
const POLL: Duration = Duration::from_millis(20);
/// Time for both children to learn the start time.
const LEAD: Duration = Duration::from_millis(30);

/// The result of one run of a comparison, apart from the figures in its folder.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub entry: Entry,
    pub target: String,
    pub anomaly: Option<String>,
    /// Why the load has ended early.
    pub early_end: Option<String>,
    pub written_bytes: u64,
    /// The processes behind the endpoints of a running store.
    pub listeners: Vec<u32>,
}

struct Side<'a> {
    dir: &'a Path,
    process: Child,
    interruption: Interruption,
}

impl Side<'_> {
    fn start(order: &Order) -> io::Result<Side<'_>> {
        fs::create_dir_all(&order.dir)?;
        let mut command = Command::new("/proc/self/exe");
        let mut arguments = env::args_os();
        command.arg0(arguments.next().unwrap_or_else(|| "assay".into())).args(arguments);
        // The arguments have references in place of their secrets.
        let words: Vec<String> = env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
        secrets::hand_over(&mut command, &words);
        command.env(ORDER, serde_json::to_string(order)?);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(File::create(order.dir.join(LOG))?);
        netns::set_apart(&mut command);
        end_with_this_thread(&mut command);
        Ok(Side { dir: &order.dir, process: command.spawn()?, interruption: Interruption::default() })
    }

    fn is_running(&mut self) -> bool {
        matches!(self.process.try_wait(), Ok(None))
    }

    fn interrupt(&mut self) {
        if self.is_running() {
            self.interruption.signal(self.process.id());
        }
        self.process.stdin = None;
    }

    fn outcome(mut self) -> Result<Outcome, Failure> {
        let status = self.process.wait()?;
        let [outcome, log] =
            [OUTCOME, LOG].map(|name| fs::read_to_string(self.dir.join(name)).unwrap_or_default());
        let outcome = serde_json::from_str(&outcome).map_err(|error| {
            Failure::of_child(status, &log, || {
                format!("the run into {} ended ({status}) without results: {error}", self.dir.display())
            })
        })?;
        for name in [READY, OUTCOME, LOG] {
            // A file that stays does no harm.
            let _ = fs::remove_file(self.dir.join(name));
        }
        Ok(outcome)
    }
}

impl Session<'_> {
    /// Runs both systems in slices. If one fails, the other one is interrupted.
    pub(crate) fn side_by_side(&self, orders: &[Order; 2]) -> Result<[Outcome; 2], Failure> {
        let mut sides = [Side::start(&orders[0])?, Side::start(&orders[1])?];
        let mut failed = None;
        while sides.iter_mut().any(Side::is_running) {
            failed = failed.or_else(|| {
                sides.iter_mut().position(|side| !side.is_running() && !side.dir.join(OUTCOME).exists())
            });
            // A load that ends before it has begun leaves the other one waiting.
            let is_alone = sides.iter_mut().any(|side| side.process.stdin.is_some() && !side.is_running());
            if failed.is_some() || is_alone || self.is_stopped() {
                sides.iter_mut().for_each(Side::interrupt);
            } else if sides.iter().all(|side| side.process.stdin.is_some() && side.dir.join(READY).exists()) {
                let start = monotonic() + LEAD;
                for mut input in sides.iter_mut().filter_map(|side| side.process.stdin.take()) {
                    // A child that has ended shows in the next look.
                    let _ = writeln!(input, "{}", start.as_nanos());
                }
            }
            thread::sleep(POLL);
        }
        match sides.map(Side::outcome) {
            [Ok(one), Ok(other)] => Ok([one, other]),
            [_, Err(failure)] if failed == Some(1) => Err(failure),
            [Err(failure), _] | [_, Err(failure)] => Err(failure),
        }
    }

    /// The work of a child.
    pub(crate) fn follow(&self, order: &Order) -> Result<u8, Failure> {
        // Only this process learns the secrets that the nodes export.
        secrets::seal_at_exit(&order.dir);
        let outcome = self.run_of_comparison(order.is_second, &order.dir, "")?;
        secrets::write(order.dir.join(OUTCOME), serde_json::to_vec(&outcome).map_err(io::Error::from)?)?;
        Ok(0)
    }

    /// Measures one system in this process. `name` begins the lines of its progress.
    pub(crate) fn run_of_comparison(
        &self,
        is_second: bool,
        dir: &Path,
        name: &str,
    ) -> Result<Outcome, Failure> {
        fs::create_dir_all(dir)?;
        let setup = if is_second && let Some(second) = &self.second { second } else { &self.first };
        let judged = self.measure(setup, dir, Some(name))?;
        let figures = &judged.figures;
        let sentence = report::inert_line(&format!("{}: {}", dir.display(), judged.sentence));
        let interrupted = || "interrupted before there was anything to compare".to_owned();
        Ok(Outcome {
            entry: Entry::of_pair(
                dir,
                figures,
                &judged.objectives,
                &judged.route_flaws,
                judged.lag.as_deref(),
            ),
            target: report::inert_line(&figures.target),
            anomaly: (judged.verdict == judge::Conclusion::Anomaly).then_some(sentence),
            early_end: figures.partial.then(|| figures.stopped_for_quota.clone().unwrap_or_else(interrupted)),
            written_bytes: judged.written_bytes,
            listeners: judged.listeners.clone(),
        })
    }
}
