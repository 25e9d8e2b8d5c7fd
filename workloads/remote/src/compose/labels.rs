//! Labels of containers, networks and volumes.

/// The creator: `compose` for manual use of compose, or else a process, see [`Owner`](super::host). It is on everything
/// in docker-compose.yml, and on every server.
pub(super) const OWNER: &str = "assay.owner";

/// The compose project of a container that the harness creates.
pub(super) const PROJECT: &str = "assay.project";

/// The service of a container in the user's files. In a run, each replica is a service of its own.
pub(super) const SERVICE: &str = "assay.service";

/// Compose's own labels, in all its versions: the project and the service of a container.
pub(super) const COMPOSE_PROJECT: &str = "com.docker.compose.project";
pub(super) const COMPOSE_SERVICE: &str = "com.docker.compose.service";
