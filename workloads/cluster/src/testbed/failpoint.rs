//! Failpoints for unmodified programs: a tracer delays system calls, makes them fail, or kills the process at one of them.
//!
//! The tracer attaches to the process and stops it at every system call, so the program is slower while a failpoint is armed.
//! On x86-64 the tracer is our own, and on virtual time it is the supervisor. Other processors need strace. Source: strace(1), "Tampering".

use super::Testbed;
use super::tracer::Traced;
use crate::linux::disk::files;
use crate::linux::subnet::address;
use crate::task::erased;
use crate::virtual_time::ask;
use crate::{ClusterError, Node, NodeIndex, ProcessState};
use std::fs;
use std::future::pending;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use supervisor::{Action, Request, Seen};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

/// Time limit for strace to attach or detach on a busy machine.
const STRACE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two questions to the supervisor. The thread is held meanwhile, so this only bounds how long the other threads go on.
const HITS_POLL: Duration = Duration::from_millis(5);

pub(crate) const OPENS: &str = "open,openat,creat";
pub(crate) const READS: &str = "read,readv,pread64,preadv,preadv2";
pub(crate) const SENDS: &str = "write,writev,sendto,sendmsg,sendmmsg,sendfile,splice";
pub(crate) const HAS_OWN_TRACER: bool = cfg!(target_arch = "x86_64");
/// Maximum number of files that strace watches besides the open ones. Those that changed last are taken.
const CLOSED_FILES_MAX: usize = 200;

/// The files on which calls are affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Any,
    /// The open logs. If there are none, the same as `Data`.
    Logs,
    /// The files in the data folder. strace sees only those that exist already.
    Data,
    /// The open sockets, or standard output if that carries the node's messages.
    Connections,
}

/// The effect on a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tampering {
    /// The call is delayed.
    Delay(Duration),
    /// The call is not executed, and returns `EIO`.
    Fail,
    /// See [`Action::FailSync`]. With strace, no data is lost.
    FailSync,
    /// The process is killed before the call is executed.
    Kill,
    /// See [`Action::HoldUnsynced`]. strace can only kill the process before the call.
    HoldUnsynced,
}

/// The affected system calls, and the effect on them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failpoint {
    /// Names of the calls, separated by commas.
    pub calls: &'static str,
    /// The effect on them.
    pub tampering: Tampering,
    /// Number of the affected call, from 1; `None` for every call. strace counts each thread apart.
    pub when: Option<u32>,
    /// Whether only calls on the process's log files are affected.
    pub on_log: bool,
}

impl Failpoint {
    fn for_supervisor(&self, node: NodeIndex, files: &[PathBuf]) -> supervisor::Failpoint {
        let action = match self.tampering {
            Tampering::Delay(delay) => Action::Delay(delay),
            Tampering::Fail => Action::Fail,
            Tampering::FailSync => Action::FailSync,
            Tampering::Kill => Action::Kill,
            Tampering::HoldUnsynced => Action::HoldUnsynced,
        };
        let calls = self.calls.split(',').map(str::to_owned).collect();
        supervisor::Failpoint {
            host: address(node),
            calls,
            files: files.to_vec(),
            pattern: None,
            is_by_peer: false,
            except: Vec::new(),
            reported: Vec::new(),
            when: self.when,
            action,
        }
    }

    /// The arguments for strace.
    fn expressions(&self) -> [String; 2] {
        let tampering = match self.tampering {
            Tampering::Delay(delay) => format!("delay_enter={}", delay.as_micros()),
            Tampering::Fail | Tampering::FailSync => "error=EIO".to_owned(),
            // The signal is delivered on entry, so the call is not executed.
            Tampering::Kill | Tampering::HoldUnsynced => "error=EINTR:signal=KILL".to_owned(),
        };
        let when = self.when.map(|number| format!(":when={number}")).unwrap_or_default();
        // With the mark, strace ignores a call that the processor lacks.
        let calls = format!("?{}", self.calls.replace(',', ",?"));
        [format!("trace={calls}"), format!("inject={calls}:{tampering}{when}")]
    }
}

#[derive(Debug)]
enum Tracer {
    Strace {
        process: Box<Child>,
        trace: PathBuf,
    },
    Own(Traced),
    /// With the number of the failpoint.
    Supervisor(usize),
}

impl Drop for Tracer {
    fn drop(&mut self) {
        if let Tracer::Supervisor(number) = *self {
            // It fails only after the run.
            let _ = ask::<()>(&Request::Disarm(number));
        }
    }
}

/// An active failpoint. It detaches from the process when dropped.
#[derive(Debug)]
pub(crate) struct Armed {
    tracer: Tracer,
    /// The files on which calls are affected; empty for all files.
    pub files: Vec<PathBuf>,
    /// The process to which the tracer is attached.
    pub pid: u32,
    /// The same with its descendants.
    pub(crate) pids: Vec<u32>,
}

impl Testbed {
    /// Activates a failpoint in a node's process.
    ///
    /// # Errors
    /// If the process does not run, has no matching file open, or the tracer cannot attach to it.
    pub(crate) async fn arm(&self, index: NodeIndex, failpoint: &Failpoint) -> Result<Armed, ClusterError> {
        self.arm_on(index, failpoint, if failpoint.on_log { Scope::Logs } else { Scope::Any }).await
    }

    pub(crate) async fn arm_on(
        &self,
        index: NodeIndex,
        failpoint: &Failpoint,
        scope: Scope,
    ) -> Result<Armed, ClusterError> {
        let node = self.node(index);
        let doing = || ClusterError::io(format!("attaching a tracer to {}", node.name));
        let ProcessState::Running { pid } = self.state(index).await else {
            return Err(doing()(std::io::Error::other("it does not run")));
        };
        let pids = self.pids(index).await;
        let mut files = self.files_in(scope, index, &pids);
        files.sort();
        files.dedup();
        if scope != Scope::Any && files.is_empty() {
            let what = if scope == Scope::Connections { "connection" } else { "file in its data folder" };
            return Err(doing()(std::io::Error::other(format!("it has no {what}"))));
        }
        if HAS_OWN_TRACER {
            return self.arm_own_tracer(index, failpoint.for_supervisor(index, &files)).await;
        }
        let trace = self.fresh_trace(index, pid);
        let mut command = Command::new("strace");
        command.args(["-f", "-y", "-o"]).arg(&trace);
        for pid in &pids {
            command.args(["-p", &pid.to_string()]);
        }
        for expression in failpoint.expressions() {
            command.args(["-e", &expression]);
        }
        for file in &files {
            command.arg("-P").arg(file);
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        // A new process group, so that Ctrl-C reaches only the harness.
        command.process_group(0).kill_on_drop(true);
        tracing::debug!(?command, "running");
        let mut strace = command.spawn().map_err(doing())?;
        let mut said = BufReader::new(strace.stderr.take().expect("it is piped")).lines();
        let attached = timeout(STRACE_TIMEOUT, async {
            let mut attached = 0;
            let mut ended = 0;
            let mut last = String::new();
            while let Ok(Some(line)) = said.next_line().await {
                // For a link, strace first prints a line with the file's path.
                attached += usize::from(line.contains("attached"));
                ended += usize::from(line.contains("No such process"));
                if attached > 0 && attached + ended >= pids.len() {
                    return Ok(());
                }
                last = line;
            }
            Err(std::io::Error::other(last))
        });
        match attached.await {
            Ok(attached) => attached.map_err(doing())?,
            Err(_) => return Err(doing()(std::io::ErrorKind::TimedOut.into())),
        }
        // strace also reports new threads, so its output must be read continuously.
        tokio::spawn(erased(async move { while let Ok(Some(_)) = said.next_line().await {} }));
        Ok(Armed { tracer: Tracer::Strace { process: Box::new(strace), trace }, files, pid, pids })
    }

    /// Like [`Testbed::arm_own_tracer`], for all files in the node's data folder.
    pub(crate) async fn arm_on_data(
        &self,
        index: NodeIndex,
        failpoint: &Failpoint,
    ) -> Result<Armed, ClusterError> {
        self.arm_own_tracer(index, failpoint.for_supervisor(index, &[self.traced_data_folder(index)])).await
    }

    /// The first node whose server can reach its disk without a system call for each request, with the name of that way.
    pub async fn untraced_io(&self) -> Option<(&Node, &'static str)> {
        for node in self.nodes() {
            if let Some(way) = self.pids(node.index).await.into_iter().find_map(asynchronous_io) {
                return Some((node, way));
            }
        }
        None
    }

    /// Activates a failpoint without strace. It also applies to later processes of the node, from their first call on.
    pub(crate) async fn arm_own_tracer(
        &self,
        index: NodeIndex,
        failpoint: supervisor::Failpoint,
    ) -> Result<Armed, ClusterError> {
        let doing = || ClusterError::io(format!("attaching a tracer to {}", self.node(index).name));
        let files = failpoint.files.clone();
        // No process may start between the list and the tracer.
        let mut server = self.servers[index.0].lock().await;
        let runs = matches!(server.state().await, ProcessState::Running { .. } | ProcessState::Paused { .. });
        let pids = if runs { server.pids() } else { Vec::new() };
        let tracer = if self.hosts().has_virtual_time() {
            Tracer::Supervisor(ask(&Request::Arm(failpoint))?)
        } else {
            Tracer::Own(self.tracers[index.0].arm(&pids, failpoint).await.map_err(doing())?)
        };
        Ok(Armed { tracer, files, pid: pids.first().copied().unwrap_or_default(), pids })
    }

    /// Removes the trace of an earlier failpoint in this process, which has already been evaluated.
    fn fresh_trace(&self, index: NodeIndex, pid: u32) -> PathBuf {
        let trace = self.node(index).log.with_extension(format!("strace-{pid}"));
        let _ = fs::remove_file(&trace);
        trace
    }

    pub(crate) fn traced_data_folder(&self, index: NodeIndex) -> PathBuf {
        self.hosts().traced_data_folder(self.node(index))
    }

    fn files_in(&self, scope: Scope, index: NodeIndex, pids: &[u32]) -> Vec<PathBuf> {
        let open = pids.iter().flat_map(|pid| open_for_writing(*pid));
        let data = &self.traced_data_folder(index);
        match scope {
            Scope::Any => Vec::new(),
            Scope::Logs => {
                let is_log =
                    |file: &PathBuf| file.strip_prefix(data).is_ok_and(|file| self.database().is_log(file));
                let logs: Vec<PathBuf> = open.filter(is_log).collect();
                if logs.is_empty() { self.files_in(Scope::Data, index, pids) } else { logs }
            }
            Scope::Data if HAS_OWN_TRACER => vec![data.clone()],
            Scope::Data => {
                let all = files::list(&self.node(index).data);
                let latest = all.into_iter().take(CLOSED_FILES_MAX).map(|(file, _)| data.join(file));
                open.filter(|file| file.starts_with(data)).chain(latest).collect()
            }
            Scope::Connections if self.hosts().traffic().is_some() => {
                pids.iter().flat_map(|pid| fs::read_link(format!("/proc/{pid}/fd/1"))).collect()
            }
            Scope::Connections => open.filter(|file| file.to_string_lossy().starts_with("socket:")).collect(),
        }
    }
}

impl Armed {
    /// Lines of the trace about calls that were affected, or are currently delayed.
    pub(crate) fn effects(&self) -> Vec<String> {
        let text = match &self.tracer {
            Tracer::Strace { trace, .. } => fs::read_to_string(trace).unwrap_or_default(),
            Tracer::Own(traced) => return traced.hits(),
            Tracer::Supervisor(number) => return ask(&Request::Hits(*number)).unwrap_or_default(),
        };
        let told = |line: &&str| {
            ["(DELAYED)", "(INJECTED)", "killed by SIGKILL"].iter().any(|mark| line.contains(mark))
        };
        text.lines().filter(told).map(str::to_owned).collect()
    }

    /// Waits for the first of the [effects](Armed::effects).
    pub(crate) async fn first_effect(&self) -> String {
        if let Tracer::Own(traced) = &self.tracer
            && !traced.await_hit().await
        {
            return pending().await;
        }
        loop {
            if let Some(effect) = self.effects().into_iter().next() {
                return effect;
            }
            sleep(HITS_POLL).await;
        }
    }

    /// The reported calls that have passed, after [`Armed::detach`].
    pub(crate) fn seen(&self) -> Vec<Seen> {
        match &self.tracer {
            Tracer::Strace { .. } => Vec::new(),
            Tracer::Own(traced) => traced.seen(),
            Tracer::Supervisor(number) => ask(&Request::Seen(*number)).unwrap_or_default(),
        }
    }

    /// The last call in the trace, with its arguments.
    pub(crate) fn last_call(&self) -> Option<String> {
        let Tracer::Strace { trace, .. } = &self.tracer else { return self.effects().pop() };
        let text = fs::read_to_string(trace).ok()?;
        let mut lines = text.lines().filter_map(|line| Some(line.split_once(' ')?.1.trim()));
        let call = lines.rfind(|line| line.starts_with(char::is_alphabetic))?;
        Some(call.trim_end_matches([' ', '=', '?']).to_owned())
    }

    /// Detaches from the process.
    ///
    /// # Errors
    /// If the tracer does not end.
    pub(crate) async fn disarm(mut self) -> Result<(), ClusterError> {
        self.detach().await
    }

    /// The same, for a caller that then reads the complete trace.
    pub(crate) async fn detach(&mut self) -> Result<(), ClusterError> {
        let doing = || ClusterError::io("ending a tracer");
        let tracer = match &mut self.tracer {
            Tracer::Strace { process, .. } => process,
            Tracer::Own(traced) => {
                let ended = timeout(STRACE_TIMEOUT, traced.disarm()).await;
                return ended.map_err(|elapsed| doing()(elapsed.into()));
            }
            Tracer::Supervisor(number) => return ask(&Request::Disarm(*number)),
        };
        if let Some(pid) = tracer.id() {
            let pid = nix::unistd::Pid::from_raw(i32::try_from(pid).expect("the kernel's process ids fit"));
            // An error means that the tracer has already ended with the process.
            let _ = nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM);
        }
        match timeout(STRACE_TIMEOUT, tracer.wait()).await {
            Ok(ended) => ended.map(drop).map_err(doing()),
            // strace can hang if it is interrupted while the threads of a process end.
            Err(_) => tracer.kill().await.map_err(doing()),
        }
    }
}

/// A ring of io_uring has a descriptor, and one of Linux AIO a mapping. Source: Linux, io_uring/io_uring.c and fs/aio.c.
fn asynchronous_io(pid: u32) -> Option<&'static str> {
    if open_for_writing(pid).iter().any(|file| file.as_os_str() == "anon_inode:[io_uring]") {
        return Some("io_uring");
    }
    fs::read_to_string(format!("/proc/{pid}/maps")).ok()?.contains(" /[aio]").then_some("Linux AIO")
}

fn open_for_writing(pid: u32) -> Vec<PathBuf> {
    let Ok(open) = fs::read_dir(format!("/proc/{pid}/fd")) else { return Vec::new() };
    open.flatten()
        .filter(|entry| {
            let number = entry.file_name();
            let info = fs::read_to_string(format!("/proc/{pid}/fdinfo/{}", number.to_string_lossy()));
            info.is_ok_and(|info| writable(&info))
        })
        .filter_map(|entry| fs::read_link(entry.path()).ok())
        .collect()
}

/// Whether a file is open for writing, according to /proc: the last octal digit of its flags is the access mode.
fn writable(info: &str) -> bool {
    let flags = info.lines().find_map(|line| line.strip_prefix("flags:"));
    flags.is_some_and(|flags| flags.trim_end().ends_with(['1', '2', '5', '6']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failpoint_gives_strace_arguments() {
        let failpoint = |tampering, when| {
            Failpoint { calls: "fdatasync,fsync", tampering, when, on_log: true }.expressions()[1].clone()
        };
        let want = "inject=?fdatasync,?fsync:delay_enter=80000";
        assert_eq!(failpoint(Tampering::Delay(Duration::from_millis(80)), None), want);
        assert_eq!(failpoint(Tampering::Fail, Some(3)), "inject=?fdatasync,?fsync:error=EIO:when=3");
        assert!(failpoint(Tampering::Kill, Some(1)).ends_with("signal=KILL:when=1"));
    }

    #[test]
    fn files_open_for_writing_are_recognized() {
        assert!(writable("pos:\t0\nflags:\t0100002\nmnt_id:\t30\n"));
        assert!(!writable("pos:\t0\nflags:\t0100000\n") && !writable(""));
    }
}
