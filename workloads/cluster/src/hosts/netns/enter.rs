//! Moves the harness into its own namespaces.
//!
//! This takes three processes. The outermost one creates the namespaces, and waits. The first process inside them
//! mounts the file systems that a pid namespace needs, and reaps orphans, as process 1 must. The third one is the
//! harness itself, an ordinary process. Signals to the outer processes are forwarded inwards, and the exit status is
//! returned outwards. Each process dies with the one outside it. When process 1 ends, the kernel kills all others in
//! its pid namespace.

use super::Why;
use super::run_folders::Folders;
use crate::linux::disk::Throttle;
use crate::linux::process::janitor;
use crate::linux::tool::tool_path;
use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Pid, getegid, geteuid};
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio, exit};
use std::sync::OnceLock;
use std::{env, fmt, fs};

/// Environment variable with the role of a process: `init:PID` for process 1 of a new pid namespace, whose parent is
/// PID outside; `inside:NETNS` for the harness in network namespace NETNS; [`TRIED`].
const PART: &str = "ASSAY_NETNS";
/// The role of a process outside whose parent has found that namespaces work.
const TRIED: &str = "tried";
/// Environment variable with the id of the outermost process.
const OUTER: &str = "ASSAY_OUTER_PID";

static AVAILABLE: OnceLock<Result<(), Why>> = OnceLock::new();

/// Whether this process runs in the namespaces created by [`enter`].
pub(crate) fn entered() -> bool {
    matches!(part(), Part::Inside)
}

/// The id of the process that the user has started, if this one runs in namespaces below it.
pub fn outer_pid() -> Option<u32> {
    env::var(OUTER).ok().filter(|_| entered())?.parse().ok()
}

/// Lets another run of this program make namespaces of its own, instead of taking those of this process for them.
pub fn set_apart(command: &mut Command) {
    command.env_remove(PART).env_remove(Throttle::VARIABLE).env_remove(janitor::VARIABLE);
    if matches!(AVAILABLE.get(), Some(Ok(()))) {
        command.env(PART, TRIED);
    }
}

enum Part {
    Outside,
    Init { parent: String },
    Inside,
}

fn part() -> Part {
    let Ok(value) = env::var(PART) else { return Part::Outside };
    match value.split_once(':') {
        // Only process 1 may change mounts, even if the variable was inherited by accident.
        Some(("init", parent)) if std::process::id() == 1 => Part::Init { parent: parent.to_owned() },
        // The variable names the namespace, so it has no effect if it is inherited by processes elsewhere.
        Some(("inside", namespace)) if current_namespace().is_ok_and(|own| own == namespace) => Part::Inside,
        Some(_) | None => Part::Outside,
    }
}

fn current_namespace() -> io::Result<String> {
    Ok(fs::read_link("/proc/self/ns/net")?.to_string_lossy().into_owned())
}

/// Checks whether a `netns` cluster is possible here, by a test in temporary namespaces. The first call takes about 50 ms.
///
/// # Errors
/// The missing requirement.
pub fn available() -> Result<(), Why> {
    AVAILABLE.get_or_init(try_namespaces).clone()
}

/// Whether the supervisor of virtual time can run here.
pub fn allows_virtual_time() -> bool {
    cfg!(target_arch = "x86_64") && available().is_ok()
}

fn try_namespaces() -> Result<(), Why> {
    const TRIAL: &str = "mount --make-rprivate / && mount -t proc proc /proc && echo in && \
        mount -t tmpfs tmpfs /run && ip link set lo up && \
        ip link add v0 type veth peer name v1 && iptables-restore -w -n && iptables-save -c -t filter >&2 && \
        echo 1 > /proc/sys/net/ipv4/ip_forward && echo works";
    if !matches!(part(), Part::Outside) || env::var_os(PART).is_some_and(|role| role == TRIED) {
        return Ok(());
    }
    let needed = [
        ("mount", "mount"),
        ("ip", "iproute2"),
        ("iptables-restore", "iptables"),
        ("iptables-save", "iptables"),
    ];
    let path = tool_path();
    for (program, package) in needed {
        if !env::split_paths(&path).any(|dir| dir.join(program).is_file()) {
            return Err(Why::Missing { program: program.to_owned(), package: package.to_owned() });
        }
    }
    visible()?;
    let refused = |e: io::Error| Why::Refused { message: e.to_string() };
    // The inner shell is process 1 of the new pid namespace, so all other processes there are its children.
    let mut command = Command::new("sh");
    command.args(["-c", "sh -c \"$0\"; exit $?", TRIAL]).env("PATH", path);
    enter_before_exec(&mut command);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(refused)?;
    // If the test fails before it reads its input, its output contains the reason.
    let _ = child.stdin.take().expect("its input is a pipe").write_all(super::rules::trial().as_bytes());
    let output = child.wait_with_output().map_err(refused)?;
    let said = String::from_utf8_lossy(&output.stdout);
    let complaint = String::from_utf8_lossy(&output.stderr);
    if output.status.success() && said.trim_end().ends_with("works") {
        return Ok(());
    }
    let message = complaint.trim().to_owned();
    Err(if said.starts_with("in") { Why::Network { message } } else { Why::Refused { message } })
}

/// Makes a child process enter the same namespaces as [`enter`]. This program does it itself, because a security module
/// may allow only certain programs to create user namespaces, and give others no privileges in them. AppArmor does this
/// in Ubuntu 24.04.
#[expect(unsafe_code, reason = "only the child itself can move there, between fork and exec")]
fn enter_before_exec(command: &mut Command) {
    // SAFETY: it makes system calls and allocates, which glibc and musl allow in a forked child.
    unsafe {
        // Only an error number can be passed from the child to the parent.
        command.pre_exec(|| separate().map_err(|_| io::Error::last_os_error()));
    }
}

/// Fails if a folder of the harness would be hidden by a file system of the namespaces.
fn visible() -> Result<(), Why> {
    for path in [env::current_dir(), env::current_exe()].into_iter().flatten() {
        if path.starts_with("/run") {
            return Err(Why::Hidden { path });
        }
    }
    Ok(())
}

/// Moves this program into its own namespaces. The program starts again there, with the same arguments and working
/// directory. In this process, the call does not return, but ends the process with the other one's exit status. In the
/// process inside, the same call returns `Ok`.
///
/// Must be called at the very start of `main`, before any thread is created and before any output.
///
/// # Errors
/// The kernel's refusal. Nothing has changed in that case. See [`available`] for a complete test.
pub fn enter() -> Result<(), Why> {
    match part() {
        Part::Inside => {
            janitor::adopt();
            // The signal mask was inherited from the process outside, which reads its signals from a file descriptor.
            supervised_signals().thread_unblock().map_err(refused("signals"))
        }
        Part::Init { parent } => {
            let failure = init(&parent);
            // There is no way back from here. A fallback must be chosen earlier, with the help of `available`.
            eprintln!("assay: setting up namespaces: {}", secrets::inert_line(&failure));
            exit(3)
        }
        Part::Outside => {
            visible()?;
            Throttle::prefix();
            let janitor = janitor::post_outside();
            separate()?;
            let signals = hold_signals().map_err(refused("signals"))?;
            let child =
                again(&format!("init:{}", std::process::id()), janitor).map_err(refused("starting over"))?;
            supervise(&child, &signals)
        }
    }
}

fn refused<E: fmt::Display>(doing: &'static str) -> impl FnOnce(E) -> Why {
    move |error| Why::Refused { message: format!("{doing}: {error}") }
}

/// Creates new namespaces. The children of this process are in the new pid namespace, but the process itself is not.
fn separate() -> Result<(), Why> {
    let spaces = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWPID;
    let (user, group) = (geteuid(), getegid());
    if user.is_root() {
        match unshare(spaces) {
            // Root of a container without privileges continues like an ordinary user.
            Err(Errno::EPERM) => {}
            outcome => return outcome.map_err(refused("unshare")),
        }
    }
    unshare(spaces | CloneFlags::CLONE_NEWUSER).map_err(refused("unshare"))?;
    for (file, text) in [
        ("/proc/self/setgroups", "deny".to_owned()),
        ("/proc/self/uid_map", format!("0 {user} 1")),
        ("/proc/self/gid_map", format!("0 {group} 1")),
    ] {
        fs::write(file, text).map_err(refused(file))?;
    }
    Ok(())
}

/// Runs as process 1 of the new pid namespace. Returns only if something fails.
fn init(parent: &str) -> String {
    let prepare = || -> io::Result<(Child, SignalFd)> {
        set_pdeathsig(Signal::SIGKILL)?;
        // The parent may have ended before the call above. Its /proc is still visible. A zombie has an empty command
        // line.
        if !fs::read(Path::new("/proc").join(parent).join("cmdline")).is_ok_and(|line| !line.is_empty()) {
            return Err(io::Error::other("the outer process has ended"));
        }
        let none: Option<&str> = None;
        mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)?;
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
        mount(Some("proc"), "/proc", Some("proc"), flags, none)?;
        let run = Path::new("/run");
        let folders = Folders::read(run);
        mount(Some("tmpfs"), run, Some("tmpfs"), flags, none)?;
        folders.create(run)?;
        let signals = hold_signals()?;
        let child = again(&format!("inside:{}", current_namespace()?), None)?;
        Ok((child, signals))
    };
    match prepare() {
        Ok((child, signals)) => supervise(&child, &signals),
        Err(error) => error.to_string(),
    }
}

/// Starts this program again with another role.
fn again(part: &str, janitor: Option<String>) -> io::Result<Child> {
    let mut arguments = env::args_os();
    let mut command = Command::new("/proc/self/exe");
    if let Some(name) = arguments.next() {
        command.arg0(name);
    }
    command
        .args(arguments)
        .env(PART, part)
        .envs(part.strip_prefix("init:").map(|pid| (OUTER, pid)))
        .envs(janitor.map(|pipe| (janitor::VARIABLE, pipe)))
        .env(Throttle::VARIABLE, Throttle::prefix())
        .env("PATH", tool_path())
        .spawn()
}

/// The signals that [`supervise`] handles.
fn supervised_signals() -> SigSet {
    SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT, Signal::SIGCHLD])
}

/// Blocks the signals that [`supervise`] handles, so that they can be read from a file descriptor.
fn hold_signals() -> io::Result<SignalFd> {
    let signals = supervised_signals();
    signals.thread_block()?;
    Ok(SignalFd::new(&signals)?)
}

/// Waits for the child, forwards signals to it, and ends with its exit status, or with 128 + the signal that ended it.
/// Also reaps orphans.
fn supervise(child: &Child, signals: &SignalFd) -> ! {
    let child = Pid::from_raw(i32::try_from(child.id()).expect("the kernel's process ids fit"));
    loop {
        let Ok(Some(received)) = signals.read_signal() else { continue };
        let signal = i32::try_from(received.ssi_signo).ok().and_then(|n| Signal::try_from(n).ok());
        match signal {
            Some(Signal::SIGCHLD) => {
                if let Some(status) = reap(child) {
                    exit(status);
                }
            }
            // A terminal sends signals to the whole foreground process group, including the child. Only signals that a
            // process sent to this process alone (code 0 or less) are forwarded.
            Some(signal) if received.ssi_code <= 0 => {
                // The child may have ended. Its status is read next.
                let _ = kill(child, signal);
            }
            Some(_) | None => {}
        }
    }
}

/// Reaps all children that have ended. Returns the exit status of `child` if it is one of them.
fn reap(child: Pid) -> Option<i32> {
    let mut status = None;
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) if pid == child => status = Some(code),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == child => status = Some(128 + signal as i32),
            Ok(WaitStatus::StillAlive) => return status,
            Ok(_) | Err(Errno::EINTR) => {}
            // There are no children left.
            Err(_) => return status,
        }
    }
}
