//! Guesses which services of a compose file are the store.

use super::super::host::{Compose, docker};
use super::config::{Config, count};
use super::files::Files;
use super::mapping::entries;
use cluster::ClusterError;
use serde_json::Value;
use std::collections::BTreeMap;

/// A guess that the user must check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Likely {
    /// The services that are the store.
    pub nodes: Vec<String>,
    /// The first port that one of them publishes or exposes, in its container; else the lowest one that their image exposes.
    pub port: Option<u16>,
}

impl Likely {
    /// # Errors
    /// If docker or compose is missing, or the files have a mistake or no server.
    pub async fn in_files(files: &Files) -> Result<Likely, ClusterError> {
        let config = Config::read(Compose::find().await?, files, &[]).await?;
        let mut likely = Likely::of(&config)
            .ok_or_else(|| config.mistake("no service can be a node; add one with a network"))?;
        if likely.port.is_none()
            && let Some(image) = config.service(&likely.nodes[0])["image"].as_str()
        {
            let format = "{{range $port, $_ := .Config.ExposedPorts}}{{println $port}}{{end}}";
            // The image may not have been pulled or built yet.
            let exposed = docker(["image", "inspect", "--format", format, image]).await.unwrap_or_default();
            likely.port = exposed.lines().filter_map(|port| inner_port(&port.into())).min();
        }
        Ok(likely)
    }

    /// Takes the services of the image with the most containers. Among equals, it prefers those on which others depend, and
    /// then those with volumes.
    fn of(config: &Config) -> Option<Likely> {
        let dependencies = || config.services().flat_map(|(_, service)| entries(&service["depends_on"]));
        let is_job = |name: &str| {
            name.split(['-', '_']).any(|word| ["init", "setup", "migrate", "client"].contains(&word))
                || dependencies().any(|(other, wait)| {
                    other == name && wait["condition"] == "service_completed_successfully"
                })
        };
        let mut by_image: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, service) in config.services() {
            if !is_job(name) && config.replicas(std::slice::from_ref(name)).is_ok() {
                by_image
                    .entry(format!("{} {}", service["image"], service["build"]))
                    .or_default()
                    .push(name.clone());
            }
        }
        let rank = |names: &Vec<String>| {
            let containers: u64 = names.iter().map(|name| count(config.service(name))).sum();
            let is_needed = dependencies().any(|(name, _)| names.contains(name));
            (containers, is_needed, names.iter().any(|name| config.service(name)["volumes"].is_array()))
        };
        let mut nodes = by_image.into_values().max_by_key(rank)?;
        // A store's image also has its tools. Beside numbered members, a service that only depends on others uses the store.
        let is_numbered = |name: &&String| name.ends_with(|last: char| last.is_ascii_digit());
        if nodes.iter().filter(is_numbered).count() > 1 {
            nodes.retain(|name| {
                is_numbered(&name)
                    || entries(&config.service(name)["depends_on"]).next().is_none()
                    || dependencies().any(|(needed, _)| needed == name)
            });
        }
        let listed =
            nodes.iter().flat_map(|name| ["ports", "expose"].map(|key| &config.service(name)[key][0]));
        let port = listed.filter_map(inner_port).next();
        Some(Likely { nodes, port })
    }
}

/// The container's port in an entry of `ports` or `expose`.
fn inner_port(entry: &Value) -> Option<u16> {
    match entry.as_str() {
        Some(text) => text.rsplit(':').next()?.split(['/', '-']).next()?.parse().ok(),
        None => entry.as_u64().or(entry["target"].as_u64())?.try_into().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_group_of_servers_is_the_store() {
        let guess =
            |text: &str| Likely::of(&Config::of(text)).map(|guess| (guess.nodes.join(" "), guess.port));
        let cluster = "services: {a: {image: db}, b: {image: db, ports: ['81:7000/tcp']}, db-init: {image: db}, ui: {image: ui}}";
        assert_eq!(guess(cluster), Some(("a b".to_owned(), Some(7000))));
        let single =
            "services: {db: {image: a, ports: [{target: 5}]}, web: {image: b, depends_on: {db: {}}}}";
        assert_eq!(guess(single), Some(("db".to_owned(), Some(5))));
        let with_tool = "services: {main: {image: db}, r1: {image: db}, r2: {image: db}, app: {image: db, depends_on: {r1: {}}}}";
        assert_eq!(guess(with_tool), Some(("main r1 r2".to_owned(), None)));
        assert_eq!(guess("services: {a: {network_mode: host}}"), None);
    }
}
