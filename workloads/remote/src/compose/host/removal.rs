//! Removes containers of a run together with their anonymous volumes.

use super::docker::docker;
use cluster::ClusterError;

/// The length of the name that docker gives an anonymous volume.
const ANONYMOUS_NAME_LENGTH: usize = 64;
const WRITABLE_VOLUMES: &str = "{{range .Mounts}}{{if .RW}}{{println .Name}}{{end}}{{end}}";

pub(in super::super) fn is_anonymous(volume: &str) -> bool {
    volume.len() == ANONYMOUS_NAME_LENGTH && volume.bytes().all(|digit| digit.is_ascii_hexdigit())
}

/// `docker rm --volumes` keeps an anonymous volume that compose has handed on to a new container, since that mounts it by its name.
/// A run mounts no volume of the user for writing.
pub(in super::super) async fn remove_with_volumes(containers: &[String]) -> Result<(), ClusterError> {
    if containers.is_empty() {
        return Ok(());
    }
    let containers = || containers.iter().map(String::as_str);
    // An error means that another process is removing them.
    let mounted = docker(["inspect", "--format", WRITABLE_VOLUMES].into_iter().chain(containers())).await;
    docker(["rm", "--force", "--volumes"].into_iter().chain(containers())).await?;
    let mounted = mounted.unwrap_or_default();
    let volumes: Vec<&str> = mounted.lines().filter(|volume| is_anonymous(volume)).collect();
    if !volumes.is_empty() {
        // An error means that another container of the run still mounts one. It is removed with that container.
        let _ = docker(["volume", "rm", "--force"].into_iter().chain(volumes)).await;
    }
    Ok(())
}
