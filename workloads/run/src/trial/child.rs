//! A run as a child process, which reads its request from standard input.

use super::cpu::Processes;
use super::interruption::Interruption;
use super::private_folders;
use super::shared_files;
use crate::code_reach::Probes;
use crate::failure::{Failure, USAGE};
use crate::folder::RunFolder;
use crate::request::Request;
use crate::runner::{WAITED, WIND_UP};
use cluster::faults::PlanFile;
use cluster::netns;
use judge::Results;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};
use std::time::{Duration, Instant};

/// The hidden subcommand of a child.
pub const SUBCOMMAND: &str = "requested";
/// It stays valid if the file is replaced.
pub(super) const THIS_PROGRAM: &str = "/proc/self/exe";

pub(super) struct Child {
    process: process::Child,
    out: PathBuf,
    started: Instant,
    /// The time until its cluster was up; `None` while it starts.
    start_up: Option<Duration>,
    cpu: Duration,
    /// The CPU time of its family at the last reading. It falls if a process ends and no parent waits for it.
    family_cpu: Duration,
    /// The age at which its open files are due to be read.
    next_look: Duration,
    pub(super) had_neighbours: bool,
    probes: Probes,
    is_wound_up: bool,
    is_interrupted: bool,
    interruption: Interruption,
}

impl Child {
    pub(super) fn start(
        program: &Path,
        request: &Request,
        out: &Path,
        shows_progress: bool,
        has_private_folders: bool,
    ) -> io::Result<Child> {
        let parent = Path::new(".").join(out.parent().unwrap_or(Path::new("")));
        fs::create_dir_all(&parent)?;
        let mut command = Command::new(program);
        if has_private_folders {
            private_folders::give(&mut command, &request.command().join(" "), &parent);
        }
        let probes = Probes::give(&mut command, request);
        if program == Path::new(THIS_PROGRAM) {
            // The results name the program in the command that repeats the run.
            command.arg0(std::env::args_os().next().unwrap_or_else(|| "assay".into()));
            if request.store.has_compose_files() {
                remote::compose::share_with(&mut command).map_err(io::Error::other)?;
            }
        }
        command.args([SUBCOMMAND, "--"]).arg(out);
        // Unlike a pipe, a file never makes the parent wait. It has no name, since the request may hold a password.
        let mut input = tempfile::tempfile()?;
        input.write_all(&serde_json::to_vec(request)?)?;
        input.rewind()?;
        command.stdin(input).stdout(Stdio::null());
        if !shows_progress {
            command.stderr(File::create(log_path(out))?);
        }
        // The plan of the child then has references that this process can resolve.
        secrets::hand_over(&mut command, &secrets::conceal(&request.command()));
        // The parent writes the one summary.
        command.env_remove("GITHUB_STEP_SUMMARY");
        netns::set_apart(&mut command);
        end_with_this_thread(&mut command);
        Ok(Child {
            process: command.spawn()?,
            out: out.to_owned(),
            started: Instant::now(),
            start_up: None,
            cpu: Duration::ZERO,
            family_cpu: Duration::ZERO,
            next_look: Duration::ZERO,
            had_neighbours: false,
            probes,
            is_wound_up: false,
            is_interrupted: false,
            interruption: Interruption::default(),
        })
    }

    pub(super) fn age(&self) -> Duration {
        self.started.elapsed()
    }

    /// See [`Trial::start_up`](super::Trial::start_up); `None` while the cluster starts.
    pub(super) fn start_up(&self) -> Option<Duration> {
        self.start_up
    }

    /// Whether the cluster has come up since the last call.
    pub(super) fn notice_start(&mut self) -> bool {
        let is_new = self.start_up.is_none() && has_started(&self.out);
        if is_new {
            self.start_up = Some(self.age());
        }
        is_new
    }

    pub(super) fn follow_faults(&mut self) {
        self.probes.follow_faults(&self.out);
    }

    /// Whether a run that has ended may have failed to start because of its probes. A run that the pool has cut short tells nothing.
    pub(super) fn has_failed_by_probes(&self) -> bool {
        let has_started = self.start_up.is_some();
        (has_started || !self.is_interrupted) && self.probes.are_suspected(has_started)
    }

    /// See [`Trial::cpu`](super::Trial::cpu).
    pub(super) fn cpu(&self) -> Duration {
        self.cpu
    }

    /// Returns the CPU time since the last call.
    pub(super) fn measure(&mut self, processes: &Processes) -> Duration {
        let before = std::mem::replace(&mut self.family_cpu, processes.time_of_family(self.process.id()));
        let spent = self.family_cpu.saturating_sub(before);
        self.cpu += spent;
        spent
    }

    /// A server opens most files early, so the intervals grow.
    pub(super) fn observe_files(&mut self, is_urgent: bool) {
        if is_urgent || self.age() >= self.next_look {
            self.next_look = self.age().mul_f64(1.5);
            shared_files::observe(self.process.id(), &self.out);
        }
    }

    /// Asks a run of a search to end its faults and its load, and to give its verdict.
    pub(super) fn wind_up(&mut self) {
        if !std::mem::replace(&mut self.is_wound_up, true) && fs::write(self.out.join(WIND_UP), "").is_err() {
            self.interrupt();
        }
    }

    pub(super) fn interrupt(&mut self) {
        self.is_interrupted = true;
        self.interruption.signal(self.process.id());
    }

    /// Leaves the process a zombie, whose CPU time can still be read.
    pub(super) fn has_ended(&self) -> bool {
        let process = Id::Pid(Pid::from_raw(self.process.id().cast_signed()));
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        waitid(process, flags) != Ok(WaitStatus::StillAlive)
    }

    /// The error is the run's own message, if it has one.
    pub(super) fn results(&mut self) -> Result<Results, Failure> {
        let status = self.process.wait()?;
        if self.is_wound_up {
            let _ = fs::remove_file(self.out.join(WIND_UP));
        }
        if !self.is_interrupted {
            let _ = fs::remove_file(self.out.join(WAITED));
        }
        // The results of a failed start say less than its exit status: the user must mend the request.
        let is_refused = status.code() == Some(USAGE.into());
        let results = if is_refused {
            Err(io::Error::other("it was refused"))
        } else {
            RunFolder::at(&self.out).results()
        };
        results.map_err(|error| {
            let log = fs::read_to_string(log_path(&self.out)).unwrap_or_default();
            Failure::of_child(status, &log, || {
                let error = crate::out::why_unwritable(&self.out).unwrap_or_else(|| error.to_string());
                format!("the run into {} ended ({status}) without results: {error}", self.out.display())
            })
        })
    }

    /// Removes the files of a run that has ended.
    pub(super) fn discard(mut self) {
        let _ = self.process.wait();
        remove(&self.out);
    }
}

/// Whether the cluster of a run is up. The run writes its plan then.
pub fn has_started(out: &Path) -> bool {
    out.join(PlanFile::NAME).exists()
}

/// Whether a round that is still running, or was interrupted, has had to wait for its store after healing.
pub fn has_waited(out: &Path) -> bool {
    out.join(WAITED).exists()
}

/// `with_extension` would cut names with dots, such as versions.
fn log_path(out: &Path) -> PathBuf {
    let mut name = out.as_os_str().to_owned();
    name.push(".log");
    name.into()
}

/// Removes the folder and the messages of a run that has ended.
pub fn remove(out: &Path) {
    let errors =
        [fs::remove_dir_all(out), fs::remove_file(log_path(out))].into_iter().filter_map(Result::err);
    for error in errors.filter(|error| error.kind() != io::ErrorKind::NotFound) {
        tracing::warn!(run = %out.display(), %error, "the files of a run stay");
    }
}

/// Has the kernel interrupt the command if this process is killed.
#[expect(unsafe_code, reason = "only the child itself can ask for it, between fork and exec")]
pub fn end_with_this_thread(command: &mut Command) {
    // SAFETY: it makes one system call.
    unsafe { command.pre_exec(|| Ok(set_pdeathsig(Signal::SIGTERM)?)) };
}
