//! Gives the adapters, which run beside this process, a route to the containers.

use super::super::daemon;
use super::super::host::{Project, docker, is_routed};
use super::links::Links;
use cluster::{ClusterError, NodeIndex};
use std::net::IpAddr;

/// If this process runs in a container of the same daemon, that container joins the project's networks.
///
/// # Errors
/// If the containers' addresses exist only in a network of the daemon.
pub(super) async fn provide(project: &Project, links: &Links) -> Result<(), ClusterError> {
    links.is_up(NodeIndex(0)).await?;
    let Some(IpAddr::V4(address)) = links.address(NodeIndex(0)) else { return Ok(()) };
    if is_routed(address) {
        return Ok(());
    }
    let refusal = |message: String, remedy: &str| ClusterError::Docker {
        doing: "connecting to the containers".to_owned(),
        message,
        remedy: remedy.to_owned(),
    };
    let Some(own) = daemon::own_container() else {
        return Err(refusal(
            format!("there is no route to {address}, so adapters cannot reach them"),
            "with rootless Podman, put `podman unshare --rootless-netns` before the command; with Docker Desktop or a daemon \
             on another machine, run Assay in a container of that daemon, and mount its socket",
        ));
    };
    for network in project.labelled(&["network", "ls"]).await? {
        docker(["network", "connect", &network, &own]).await.map_err(|error| {
            refusal(
                error.to_string(),
                "run Assay in a container of the daemon whose socket it has, on a bridge network",
            )
        })?;
    }
    Ok(())
}
