//! `assay supervise`: executes the plan of a run's folder below the supervisor.

use super::environment::{self, TEMPORARY};
use super::record::{FOLDER, MOUNT, Record, TRACE, VERSION};
use crate::failure::Failure;
use crate::request::{ClockStart, DiskModel};
use cluster::netns;
use cluster::virtual_time::{HUB, node_at};
use nix::mount::{MsFlags, mount};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io};

pub fn supervise(
    folder: &Path,
    seed: u64,
    clock_start: ClockStart,
    disk_model: DiskModel,
    stop_at_ns: Option<u64>,
) -> Result<u8, Failure> {
    // The end of this process takes the namespaces with it, and so every traced or stopped process.
    set_pdeathsig(Signal::SIGKILL).map_err(io::Error::from)?;
    netns::enter().map_err(|why| {
        Failure::Usage(format!("--virtual-time needs user, pid, mount and network namespaces: {why}"))
    })?;
    let failed =
        |error: io::Error| Failure::Unknown(format!("--virtual-time: {}", name_nodes(&error.to_string())));
    mount_folders(folder)
        .map_err(|error| failed(io::Error::other(format!("mounting its folders: {error}"))))?;
    let run = Path::new(MOUNT);
    let variables = environment::variables();
    let mut command = Command::new(env::current_exe()?);
    command.args(["run", "--out", MOUNT, "--replay"]).arg(run.join(FOLDER)).env_clear().envs(&variables);
    let stop_at = stop_at_ns.map(Duration::from_nanos);
    let disk_model = match disk_model {
        DiskModel::Ext4 => supervisor::DiskModel::Ext4,
        DiskModel::Posix => supervisor::DiskModel::Posix,
    };
    let epoch = clock_start.since_1970();
    let job = supervisor::Job { seed, epoch, host: HUB, trace: run.join(TRACE), stop_at, disk_model };
    let record = Record {
        v: VERSION,
        outcome: supervisor::supervise(&job, command).map_err(failed)?,
        variables: environment::checksums(&variables),
        pid_namespace: fs::read_link("/proc/self/ns/pid")?,
    };
    record.write(run)?;
    loop {
        match record.outcome.status {
            Some(status) => return Ok(status as u8),
            // The servers wait for a debugger until this process is killed.
            None => std::thread::park(),
        }
    }
}

/// The supervisor knows hosts only by their addresses.
fn name_nodes(message: &str) -> String {
    let name = |word: &str| {
        word.parse().ok().and_then(node_at).map_or_else(|| word.to_owned(), |node| node.to_string())
    };
    Vec::from_iter(message.split(' ').map(name)).join(" ")
}

fn mount_folders(run: &Path) -> io::Result<()> {
    let none: Option<&str> = None;
    [MOUNT, TEMPORARY].into_iter().try_for_each(fs::create_dir_all)?;
    mount(Some(run), MOUNT, none, MsFlags::MS_BIND, none)?;
    let here = env::current_dir()?;
    for private in [TEMPORARY, "/dev/shm"].map(Path::new) {
        if private.is_dir() && !here.starts_with(private) {
            mount(Some("tmpfs"), private, Some("tmpfs"), MsFlags::empty(), none)?;
        }
    }
    Ok(())
}
