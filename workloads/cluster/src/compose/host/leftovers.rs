//! What a run has left in docker, if its watchdog was killed too.

use super::{
    super::labels::{COMPOSE_PROJECT, OWNER},
    docker::docker,
    owner::Owner,
    project::Project,
};
use crate::{ClusterError, remote::Leftover, tool::quoted};

/// Lists the leftovers, and removes them if asked. Those of living processes and of manual use of compose are none.
///
/// # Errors
/// If docker answers, but cannot list them.
pub async fn sweep(removes: bool) -> Result<Vec<Leftover>, ClusterError> {
    let Ok(images) = docker(["images", "--format", "{{.Repository}}:{{.Tag}}"]).await else {
        return Ok(Vec::new());
    };
    let own = Owner::own()?;
    let is_gone = |label: &str| Owner::parse(label).is_some_and(|owner| owner.is_gone(&own));
    let dead: Vec<Project> =
        Project::claimed().filter(|(_, owner)| is_gone(owner)).map(|(project, _)| project).collect();
    let mut found = Vec::new();
    let mut add = |kind: &str, name: &str, remove: &str| {
        found.push(Leftover::new(
            format!("docker {kind} {name}"),
            format!("docker {kind} {remove} {}", quoted(name)),
        ));
    };
    // Networks and volumes can be removed only after the containers that use them.
    for (kind, list, name, remove) in [
        ("container", &["ls", "--all"][..], "{{.Names}}", "rm --force --volumes"),
        ("network", &["ls"], "{{.Name}}", "rm"),
        ("volume", &["ls"], "{{.Name}}", "rm --force"),
    ] {
        let format = format!("{name}|{{{{.Label \"{OWNER}\"}}}}|{{{{.Label \"{COMPOSE_PROJECT}\"}}}}");
        for line in docker([&[kind], list, &["--format", &format]].concat()).await?.lines() {
            if let [name, owner, project] = Vec::from_iter(line.split('|'))[..]
                && (is_gone(owner) || dead.iter().any(|dead| dead.name() == project))
            {
                add(kind, name, remove);
            }
        }
    }
    for image in images.lines().filter(|image| dead.iter().any(|dead| image.starts_with(dead.name()))) {
        add("image", image, "rm --force");
    }
    found.extend(dead.iter().map(|project| Leftover::folder(&project.folder())));
    if removes {
        for leftover in &mut found {
            leftover.remove().await;
        }
    }
    Ok(found)
}
