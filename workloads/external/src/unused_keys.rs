//! The keys of a system file that have no effect on a run. One file serves many hosts and workloads, so they are no errors.

use crate::nodes::exports::OWN_VARIABLES;
use crate::{Subject, WorkloadName};
use cluster::Kind;
use nix::unistd::geteuid;

impl Subject {
    /// A note for each key that these hosts or workloads do not use.
    pub fn unused_keys(&self, workloads: &[WorkloadName]) -> Vec<String> {
        let Some((file, kind)) = self.system_file() else { return Vec::new() };
        let in_containers = kind == Kind::Compose;
        let is_remote = self.is_remote();
        let has_image = file.roles(1).any(|role| role.image.is_some())
            || file.upgrade.as_ref().is_some_and(|upgrade| upgrade.image.is_some());
        let changes_user = in_containers || is_remote || geteuid().is_root() || file.server.is_some();
        let of_hosts = [
            ("image", has_image && !in_containers, "only --cluster compose starts the file's images"),
            (
                "path",
                !file.search_path.is_empty() && in_containers,
                "the servers have the PATH of their image; only adapters and checks get the folders",
            ),
            ("memory", file.memory.is_some() && is_remote, "only this machine's memory is checked"),
            (
                "user",
                file.roles(1).any(|role| role.user.is_some()) && !changes_user,
                "only root can start a server as another user",
            ),
        ];
        let of_hosts = of_hosts.into_iter().filter(|(_, is_unused, _)| *is_unused);
        let variables = OWN_VARIABLES.into_iter().filter(|name| file.environment.contains_key(*name));
        let empty_groups = file.groups.iter().filter(|(_, group)| group.nodes == 0);
        let promises = workloads.iter().filter(|name| {
            file.promises.contains_key(name) && !name.takes_level() && !name.has_quorum_levels()
        });
        of_hosts
            .map(|(key, _, why)| (key.to_owned(), why))
            .chain(
                variables.map(|name| (format!("environment.{name}"), "Assay sets that variable; rename it")),
            )
            .chain(empty_groups.map(|(name, _)| (format!("groups.{}", name.0), "it has 0 nodes")))
            .chain(promises.map(|name| (format!("promises.{name}"), "that workload has one guarantee only")))
            .map(|(key, why)| format!("`{key}` of {} has no effect: {why}", self.name))
            .chain(file.server.iter().flat_map(|server| server.notes()))
            .collect()
    }
}
