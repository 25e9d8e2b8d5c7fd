//! Limits the write rate of a process to a device, with a control group.
//!
//! Both version 1 (`blkio`) and version 2 (`io`) of control groups count direct writes, and writes caused by a sync,
//! for the process that syncs. The groups are outside the run's namespaces, so a [`Cleanup`] removes those of a
//! harness that was killed. Source: Linux, Documentation/admin-guide/cgroup-v{1/blkio-controller,2}.rst.

use crate::linux::process::{Cleanup, has_ended, mark_prefix};
use checker::render::shell_word;
use nix::unistd::Pid;
use procfs_core::{FromRead, ProcessCGroups};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use std::{env, fs, io};

const BLKIO: &str = "/sys/fs/cgroup/blkio";
const UNIFIED: &str = "/sys/fs/cgroup";
/// Prefix of our groups' names.
const PREFIX: &str = "assay-";

/// Removes the groups whose paths begin with `$0`. A group is busy until the kernel has removed its last process.
const REMOVE: &str = r#"
for group in "$0"*; do
  tries=300
  while [ -d "$group" ] && ! rmdir "$group" && [ $((tries -= 1)) -gt 0 ]; do sleep 0.1; done
done"#;

/// A control group that limits the write rate of its processes.
#[derive(Clone, Debug)]
pub struct Throttle {
    group: PathBuf,
    /// The harness's own group, to which the processes move at the end.
    home: PathBuf,
}

impl Throttle {
    /// Variable that passes [`Throttle::prefix`] into the run's namespaces.
    pub(crate) const VARIABLE: &str = "ASSAY_GROUPS";

    /// The start of the names of this run's groups. The first call must come from outside the run's pid namespace.
    pub fn prefix() -> &'static str {
        static OWNER: OnceLock<(String, Option<Cleanup>)> = OnceLock::new();
        let own = || {
            let prefix = format!("{PREFIX}{}", mark_prefix());
            let root = if nix::unistd::geteuid().is_root() { root() } else { None };
            let cleanup = root.map(|root| Cleanup::new(REMOVE, root.join(&prefix)));
            (prefix, cleanup)
        };
        &OWNER.get_or_init(|| env::var(Throttle::VARIABLE).map_or_else(|_| own(), |prefix| (prefix, None))).0
    }

    /// The groups of the process with this prefix of marks, each with a command that removes it.
    pub fn removals(mark: &str) -> impl Iterator<Item = (String, String)> {
        let start = format!("{PREFIX}{mark}");
        let entries = root().into_iter().flat_map(fs::read_dir).flatten().flatten();
        entries.filter(move |entry| entry.file_name().to_string_lossy().starts_with(&start)).map(|entry| {
            let group = entry.path().display().to_string();
            let remove = format!("rmdir {}", shell_word(&group));
            (group, format!("{remove} || {{ sleep 2; {remove}; }}"))
        })
    }

    /// The removals of the groups whose harness has ended, if they hold no other processes than these.
    pub fn abandoned(orphans: &[Pid]) -> impl Iterator<Item = (String, String)> {
        let is_orphan = |pid: &str| orphans.iter().any(|orphan| orphan.to_string() == pid);
        Throttle::removals("").filter(move |(group, _)| {
            group.split_once(PREFIX).is_some_and(|(_, mark)| has_ended(mark, u64::MAX))
                && fs::read_to_string(format!("{group}/cgroup.procs"))
                    .is_ok_and(|all| all.lines().all(is_orphan))
        })
    }

    /// Why control groups cannot be used here; `None` if they can.
    pub fn lack() -> Option<String> {
        match root() {
            None => {
                Some("the kernel throttles no disks here (neither blkio of cgroup v1 nor io of v2)".into())
            }
            Some(root) => {
                let probe = root.join(format!("{}probe", Throttle::prefix()));
                let made = fs::create_dir(&probe).and_then(|()| fs::remove_dir(&probe));
                made.err()
                    .map(|error| format!("no control groups can be made in {}: {error}", root.display()))
            }
        }
    }

    /// Limits the writes of processes to a device to `per_s` per second.
    pub(super) fn begin(
        name: &str,
        pids: &[u32],
        (major, minor): (u64, u64),
        per_s: u32,
    ) -> io::Result<Throttle> {
        let root = root().ok_or_else(|| io::Error::other("the kernel throttles no disks here"))?;
        let group = root.join(format!("{}{name}", Throttle::prefix()));
        match fs::create_dir(&group) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let home = home(&root)?;
        let throttle = Throttle { group, home };
        if throttle.group.join("io.max").exists() {
            throttle.write("io.max", &format!("{major}:{minor} wiops={per_s}"))?;
        } else {
            throttle.write("blkio.throttle.write_iops_device", &format!("{major}:{minor} {per_s}"))?;
        }
        for (number, pid) in pids.iter().enumerate() {
            match throttle.write("cgroup.procs", &pid.to_string()) {
                Err(error) if number == 0 => return Err(error),
                // The others may have ended since.
                Ok(()) | Err(_) => {}
            }
        }
        Ok(throttle)
    }

    /// Duration of this many synced writes to a new file by a process in the group.
    pub(super) fn time(&self, file: &Path, writes: u32) -> io::Result<Duration> {
        let procs = self.group.join("cgroup.procs");
        // The shell joins the group, and then becomes dd.
        let mut command = Command::new("sh");
        command
            .args([
                "-c",
                "echo $$ > \"$1\" && exec dd if=/dev/zero of=\"$2\" bs=4096 count=\"$3\" oflag=dsync",
                "sh",
            ])
            .arg(procs)
            .arg(file)
            .arg(writes.to_string())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        let start = Instant::now();
        let output = command.output()?;
        let took = start.elapsed();
        // The file may not exist.
        let _ = fs::remove_file(file);
        if output.status.success() {
            Ok(took)
        } else {
            Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
        }
    }

    /// Removes the limit from all processes in the group.
    pub(super) fn end(self) -> io::Result<()> {
        for pid in fs::read_to_string(self.group.join("cgroup.procs"))?.lines() {
            // An error means that the process has just ended.
            let _ = fs::write(self.home.join("cgroup.procs"), pid);
        }
        let start = Instant::now();
        loop {
            match fs::remove_dir(&self.group) {
                // The group stays busy for a moment after a process has ended.
                Err(error) if start.elapsed() > Duration::from_secs(2) => return Err(error),
                Err(_) => std::thread::sleep(Duration::from_millis(5)),
                Ok(()) => return Ok(()),
            }
        }
    }

    fn write(&self, file: &str, text: &str) -> io::Result<()> {
        let path = self.group.join(file);
        fs::write(&path, text).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
    }
}

/// The parent of our groups.
fn root() -> Option<PathBuf> {
    if Path::new(BLKIO).join("blkio.throttle.write_iops_device").exists() {
        return Some(BLKIO.into());
    }
    let children = fs::read_to_string(Path::new(UNIFIED).join("cgroup.subtree_control")).ok()?;
    children.split_whitespace().any(|controller| controller == "io").then(|| UNIFIED.into())
}

/// The group of this process.
fn home(root: &Path) -> io::Result<PathBuf> {
    let groups = ProcessCGroups::from_file("/proc/self/cgroup").map_err(io::Error::other)?;
    let is_ours = |controllers: &[String]| {
        controllers.iter().any(|name| name == "blkio")
            || (root == Path::new(UNIFIED) && controllers.is_empty())
    };
    groups
        .0
        .iter()
        .find(|group| is_ours(&group.controllers))
        .map(|group| root.join(group.pathname.trim_start_matches('/')))
        .ok_or_else(|| io::Error::other("/proc/self/cgroup does not tell this process's group"))
}
