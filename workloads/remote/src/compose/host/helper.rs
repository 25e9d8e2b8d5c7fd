//! Containers that do root's part of a fault for a user who may use docker.
//!
//! Their image has no program. It has only links to those of the daemon's machine, so it needs neither a registry nor a build.

use super::docker::docker;
use super::project::Project;
use cluster::ClusterError;
use std::fs::File;
use std::io;
use std::path::Path;
use tar::{Builder, EntryType, Header};
use tokio::sync::Mutex;

/// The place at which a helper has the files of the daemon's machine.
const MACHINE: &str = "/machine";
/// The programs and their libraries. Debian chooses its variant of iptables in `etc/alternatives`.
const LINKED: [&str; 7] = ["bin", "sbin", "lib", "lib64", "usr", "etc/alternatives", "etc/ld.so.cache"];
/// iptables has its lock in `run`.
const FOLDERS: [&str; 2] = ["etc", "run"];
/// What it takes to enter the mounts of another process, and to mount loop devices there. `--privileged` asks for every capability,
/// and fails if the daemon itself lacks one. The numbers of the devices are from Linux, Documentation/admin-guide/devices.txt.
const RIGHTS: [&str; 9] = [
    "--cap-add=SYS_ADMIN",
    "--cap-add=SYS_PTRACE",
    "--device-cgroup-rule=b 7:* rwm",
    "--device-cgroup-rule=c 10:237 rwm",
    "--security-opt=apparmor=unconfined",
    "--pid=host",
    "--userns=host",
    "--network=none",
    "--log-driver=none",
];

/// The arguments of docker that run `command` in a helper, with these further options of `docker run`.
pub(in super::super) async fn arguments(
    project: &Project,
    options: &[&str],
    command: &[&str],
) -> Result<Vec<String>, ClusterError> {
    let image = provide_image(project).await?;
    let files = format!("--volume=/:{MACHINE}:ro");
    // SELinux lets no confined container run the machine's programs.
    let own = ["run", "--security-opt=label=disable", &files];
    Ok([&own, options, &[&image], command].concat().into_iter().map(str::to_owned).collect())
}

/// The same for a command that runs as root among the mounts of this process, so that the daemon sees what it mounts.
pub(in super::super) async fn arguments_as_root(
    project: &Project,
    options: &[&str],
    command: &[&str],
) -> Result<Vec<String>, ClusterError> {
    let enter = ["nsenter", "--target", &std::process::id().to_string(), "--mount", "--"];
    arguments(project, &[&RIGHTS, options].concat(), &[&enter, command].concat()).await
}

/// Returns the name of the image, which is removed with the project.
async fn provide_image(project: &Project) -> Result<String, ClusterError> {
    /// A second import would leave an image without a name.
    static IMPORTING: Mutex<()> = Mutex::const_new(());
    let _turn = IMPORTING.lock().await;
    let name = format!("{}-helper", project.name());
    if docker(["image", "inspect", &name]).await.is_err() {
        let archive = project.make_folder()?.join("helper.tar");
        write_archive(&archive).map_err(ClusterError::io(format!("writing {}", archive.display())))?;
        docker(["import", &archive.to_string_lossy(), &name]).await?;
    }
    Ok(name)
}

fn write_archive(path: &Path) -> io::Result<()> {
    let header = |kind| {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(0o755);
        header.set_size(0);
        header
    };
    let mut archive = Builder::new(File::create(path)?);
    for folder in FOLDERS {
        archive.append_data(&mut header(EntryType::Directory), folder, io::empty())?;
    }
    for link in LINKED {
        archive.append_link(&mut header(EntryType::Symlink), link, Path::new(MACHINE).join(link))?;
    }
    archive.finish()
}
