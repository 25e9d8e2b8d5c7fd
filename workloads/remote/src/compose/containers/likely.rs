//! Guesses which services of a compose file are the store.

use super::files::Files;
use super::outline::Outline;
use cluster::ClusterError;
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
        let none = || ClusterError::Spec("no service can be a node; add one with a network".to_owned());
        Likely::of(&Outline::all(files, &[]).await?).ok_or_else(none)
    }

    /// Takes the services of the image with the most containers. Among equals, it prefers those on which others depend, and
    /// then those with volumes.
    fn of(services: &[Outline]) -> Option<Likely> {
        let is_needed =
            |service: &Outline| services.iter().any(|other| other.depends_on.contains(&service.name));
        let mut by_image: BTreeMap<_, Vec<&Outline>> = BTreeMap::new();
        for service in services.iter().filter(|service| service.has_address && !service.is_job) {
            by_image.entry(&service.origin).or_default().push(service);
        }
        let rank = |group: &Vec<&Outline>| {
            let containers: u64 = group.iter().map(|service| service.containers).sum();
            let has_volumes = group.iter().any(|service| !service.volumes.is_empty());
            (containers, group.iter().any(|service| is_needed(service)), has_volumes)
        };
        let mut nodes = by_image.into_values().max_by_key(rank)?;
        // A store's image also has its tools. Beside numbered members, a service that only depends on others uses the store.
        let is_numbered = |service: &Outline| service.name.ends_with(|last: char| last.is_ascii_digit());
        if nodes.iter().filter(|node| is_numbered(node)).count() > 1 {
            nodes.retain(|node| is_numbered(node) || node.depends_on.is_empty() || is_needed(node));
        }
        let port = nodes.iter().find_map(|node| node.ports.first()).or(nodes[0].image_ports.iter().min());
        Some(Likely { nodes: nodes.iter().map(|node| node.name.clone()).collect(), port: port.copied() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_group_of_servers_is_the_store() {
        let guess = |text: &str| {
            Likely::of(&Outline::in_text(text, "/".as_ref()).unwrap())
                .map(|guess| (guess.nodes.join(" "), guess.port))
        };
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
