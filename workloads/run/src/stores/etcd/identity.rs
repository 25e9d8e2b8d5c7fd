//! Observes which versions, image and settings the members of a store with etcd's API have.

use super::Member;
use crate::runner::collected::SharedCollected;
use crate::runner::identity;
use cluster::Kind;
use etcd_cluster::Cluster;
use external::{Identity, Model};
use futures_util::future::join_all;
use remote::compose;
use std::time::Duration;

const STATUS_LIMIT: Duration = Duration::from_secs(2);
/// Parts of the names of the flags that only place a member.
const OF_PLACE: [&str; 5] = ["name", "urls", "initial-cluster", "data-dir", "trace"];

/// `cluster` is `None` for a store that the run did not start.
pub(super) async fn state(
    cluster: Option<&Cluster>,
    members: &[Member],
    model: Option<&Model>,
    collected: &SharedCollected,
) {
    let mut found = Identity { files: model.map(Model::files).unwrap_or_default(), ..Identity::default() };
    let Some(cluster) = cluster else {
        found.versions = join_all(members.iter().map(version)).await.into_iter().flatten().collect();
        return identity::state(found, None, collected).await;
    };
    let spec = cluster.spec();
    let first = &cluster.testbed().nodes()[0];
    found.versions.push((first.name.clone(), cluster.version().to_owned()));
    if spec.kind == Kind::Compose {
        match compose::server_image(&spec.system).await {
            Ok(image) => found.images.push((first.name.clone(), image)),
            Err(error) => found.failures.push(error.to_string()),
        }
    }
    let command =
        spec.system.node_command(first, cluster.testbed().nodes(), &spec.token, &spec.tuning, false);
    let flags = command.get_args().filter_map(|word| word.to_str()?.strip_prefix("--")?.split_once('='));
    let settings = flags.filter(|(name, _)| !OF_PLACE.iter().any(|part| name.contains(part)));
    found.settings = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    identity::state(found, Some(cluster.testbed()), collected).await
}

async fn version(member: &Member) -> Option<(String, String)> {
    Some((member.name.clone(), member.client(STATUS_LIMIT).status().await.ok()?.version))
}
