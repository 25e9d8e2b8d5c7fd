//! The leftovers of a run in docker, if its watchdog was killed too.

use super::super::labels::{COMPOSE_PROJECT, OWNER, PROJECT};
use super::docker::docker;
use super::front::socket;
use super::owner::Owner;
use super::project::Project;
use crate::agents::Leftover;
use checker::render::shell_word;
use cluster::ClusterError;

/// Lists the leftovers, and removes them if asked. Those of living processes and of manual use of compose are none.
///
/// # Errors
/// If docker cannot list them, although it answers or a killed run has used it.
pub async fn sweep(removes: bool) -> Result<Vec<Leftover>, ClusterError> {
    let own = Owner::own()?;
    let is_gone = |label: &str| Owner::parse(label).is_some_and(|owner| owner.is_gone(&own));
    // A living watchdog lets the harness heal the cluster and write its results, and then removes the project itself.
    let mut watched = Vec::new();
    let mut dead = Vec::new();
    for (project, owner) in Project::claimed() {
        if project.watchdog().is_some_and(|watchdog| !watchdog.is_gone(&own)) {
            watched.push(project);
        } else if is_gone(&owner) {
            dead.push(project);
        }
    }
    if removes {
        for project in dead.iter() {
            project.stop_compose();
        }
    }
    // The owners on another machine's daemon would all look dead from here.
    let images = async {
        socket().await?;
        docker(["images", "--format", "{{.Repository}}:{{.Tag}}"]).await
    };
    let images = match images.await {
        Err(_) if dead.is_empty() => return Ok(Vec::new()),
        listed => listed?,
    };
    let mut found = Vec::new();
    let mut add = |project, kind: &str, name: &str, remove: &str| {
        let command = format!("docker {kind} {remove} {}", shell_word(name));
        found.push((project, Leftover::new(format!("docker {kind} {name}"), command)));
    };
    let labels =
        [OWNER, COMPOSE_PROJECT, PROJECT].map(|label| format!("|{{{{.Label \"{label}\"}}}}")).concat();
    // Networks and volumes can be removed only after the containers that use them.
    for (kind, list, name, remove) in [
        ("container", &["ls", "--all"][..], "{{.Names}}", "rm --force --volumes"),
        ("network", &["ls"], "{{.Name}}", "rm"),
        ("volume", &["ls"], "{{.Name}}", "rm --force"),
    ] {
        let format = format!("{name}{labels}");
        for line in docker([&[kind], list, &["--format", &format]].concat()).await?.lines() {
            let [name, owner, of_compose, of_harness] = Vec::from_iter(line.split('|'))[..] else { continue };
            let is_part_of = |project: &Project| [of_compose, of_harness].contains(&project.name());
            let project = dead.iter().find(|project| is_part_of(project));
            if project.is_some() || is_gone(owner) && !watched.iter().any(is_part_of) {
                add(project, kind, name, remove);
            }
        }
    }
    for project in &dead {
        for image in images.lines().filter(|image| image.starts_with(project.name())) {
            add(Some(project), "image", image, "rm --force");
        }
    }
    if removes {
        for (_, leftover) in found.iter_mut() {
            leftover.remove().await;
        }
    }
    for project in &dead {
        let mut folder = Leftover::folder(&project.folder());
        if found.iter().any(|(of, part)| *of == Some(project) && part.failure.is_some()) {
            folder.failure = Some("the next `assay clean` needs it to find the remaining parts".to_owned());
        } else if removes {
            folder.remove().await;
        }
        found.push((None, folder));
    }
    Ok(found.into_iter().map(|(_, leftover)| leftover).collect())
}
