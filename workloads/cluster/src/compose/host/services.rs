//! A compose file that was written without this program: starts it as a project of its own, and injects faults into some
//! of its services. The file is not changed.

use super::{
    super::{
        images::Image,
        labels::{COMPOSE_PROJECT, COMPOSE_SERVICE},
    },
    docker::{Compose, docker},
    project::Project,
    watchdog::{self, Watchdog},
};
use crate::{ClusterError, tool::run};
use nix::unistd::geteuid;
use serde_json::Value;
use std::{
    fmt::Write,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Command,
};

/// A started compose project. [`Services::remove`] removes it; the watchdog does so if this process is killed.
#[derive(Debug)]
pub struct Services {
    project: Project,
    watchdog: Watchdog,
    nodes: Vec<Node>,
}

/// The container of a service that faults hit.
#[derive(Debug)]
struct Node {
    service: String,
    container: String,
    /// Its addresses, one per network.
    addresses: Vec<Ipv4Addr>,
}

impl Services {
    /// Starts all services of the file. Faults can hit `nodes`, which need an address each.
    ///
    /// # Errors
    /// If docker or compose is missing, the file cannot be started, or a service is unknown. Nothing is left behind.
    pub async fn start(file: &Path, nodes: &[String]) -> Result<Services, ClusterError> {
        let project = Project::new(Compose::find().await?);
        let services = project.compose_file(file, &["config", "--services"]).await?;
        if let Some(why) = unusable(nodes, &services.lines().collect::<Vec<_>>()) {
            return Err(ClusterError::Spec(format!("{}: {why}", file.display())));
        }
        let watchdog = watchdog::post(&project)?;
        let mut services = Services { project, watchdog, nodes: Vec::new() };
        match services.bring_up(file, nodes).await {
            Ok(()) => Ok(services),
            Err(error) => {
                let error = match services.troubles(&[]).await {
                    Ok(troubles) if !troubles.is_empty() => {
                        ClusterError::Spec(format!("{error}\n{}", troubles.join("\n")))
                    }
                    Ok(_) | Err(_) => error,
                };
                services.remove().await?;
                Err(error)
            }
        }
    }

    /// The service, id and description of each container of the project.
    async fn containers(&self) -> Result<Vec<(String, String, Value)>, ClusterError> {
        let filter = format!("label={COMPOSE_PROJECT}={}", self.project.name());
        let mut all = Vec::new();
        for container in docker(["ps", "--all", "--quiet", "--filter", &filter]).await?.split_whitespace() {
            let found = inspect(container).await?;
            let service = found["Config"]["Labels"][COMPOSE_SERVICE].as_str().unwrap_or(container);
            all.push((service.to_owned(), container.to_owned(), found));
        }
        Ok(all)
    }

    /// Describes the services that failed, were restarted or are unhealthy, with the end of their logs.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn troubles(&self, except: &[String]) -> Result<Vec<String>, ClusterError> {
        let mut troubles = Vec::new();
        for (service, container, found) in self.containers().await? {
            if let Some(trouble) = trouble(&found).filter(|_| !except.contains(&service)) {
                let log = log_end(&container).await;
                troubles.push(format!("the service `{service}` {trouble}; its log ends: {log}"));
            }
        }
        Ok(troubles)
    }

    async fn bring_up(&mut self, file: &Path, nodes: &[String]) -> Result<(), ClusterError> {
        self.project.compose_file(file, &["up", "--detach"]).await?;
        for service in nodes {
            let filters = [
                format!("label={COMPOSE_PROJECT}={}", self.project.name()),
                format!("label={COMPOSE_SERVICE}={service}"),
            ];
            let found =
                docker(["ps", "--all", "--quiet", "--filter", &filters[0], "--filter", &filters[1]]).await?;
            let containers: Vec<&str> = found.split_whitespace().collect();
            let &[container] = containers.as_slice() else {
                let text = format!(
                    "{}: the service `{service}` has {} containers; name services with one each",
                    file.display(),
                    containers.len()
                );
                return Err(ClusterError::Spec(text));
            };
            let addresses = addresses(&inspect(container).await?);
            if addresses.is_empty() {
                let text = format!(
                    "{}: the service `{service}` has no address; it must run, and on a network of its own",
                    file.display()
                );
                return Err(ClusterError::Spec(text));
            }
            self.nodes.push(Node { service: service.clone(), container: container.to_owned(), addresses });
        }
        Ok(())
    }

    /// The service and the first address of each node.
    pub fn nodes(&self) -> impl Iterator<Item = (&str, Ipv4Addr)> {
        self.nodes.iter().map(|node| (&*node.service, node.addresses[0]))
    }

    /// Kills a node's container. Returns its state as docker shows it.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn kill(&self, node: usize) -> Result<String, ClusterError> {
        let container = &self.nodes[node].container;
        docker(["kill", container]).await?;
        docker(["wait", container]).await?;
        self.state(node).await
    }

    /// Starts a killed container again. Docker may give it other addresses.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn restart(&mut self, node: usize) -> Result<(), ClusterError> {
        let node = &mut self.nodes[node];
        docker(["start", &node.container]).await?;
        let now = addresses(&inspect(&node.container).await?);
        // A container that has ended again has none.
        if !now.is_empty() {
            node.addresses = now;
        }
        Ok(())
    }

    /// Returns whether a script for `sh` succeeds in a node's container.
    pub async fn succeeds(&self, node: usize, script: &str) -> bool {
        docker(["exec", &self.nodes[node].container, "sh", "-euc", script]).await.is_ok()
    }

    /// The last lines of a node's log, in one line.
    pub async fn log_end(&self, node: usize) -> String {
        log_end(&self.nodes[node].container).await
    }

    /// Freezes or continues a node's container. Returns its state as docker shows it.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn pause(&self, node: usize, pause: bool) -> Result<String, ClusterError> {
        docker([if pause { "pause" } else { "unpause" }, &self.nodes[node].container]).await?;
        self.state(node).await
    }

    /// The state of a node's container: `running`, `paused`, or `exited` with its status.
    ///
    /// # Errors
    /// Docker's error.
    pub async fn state(&self, node: usize) -> Result<String, ClusterError> {
        let state = inspect(&self.nodes[node].container).await?["State"].take();
        let status = state["Status"].as_str().unwrap_or_default();
        Ok(match status {
            "exited" | "dead" => format!("{status} with status {}", state["ExitCode"]),
            _ => status.to_owned(),
        })
    }

    /// Checks that this user can cut links.
    ///
    /// # Errors
    /// If the user is not root, and the image with iptables is missing.
    pub async fn check_partitions() -> Result<(), ClusterError> {
        let image = Image::harness();
        if geteuid().is_root() || docker(["image", "inspect", &image.name]).await.is_ok() {
            return Ok(());
        }
        Err(ClusterError::Spec(format!(
            "a partition needs root, or an image with iptables; {}",
            image.missing()
        )))
    }

    /// Drops all packets between two groups of nodes. The rules are in the containers' own network namespaces, and
    /// disappear with them.
    ///
    /// # Errors
    /// If a namespace cannot be entered.
    pub async fn cut(&self, one: &[usize], other: &[usize]) -> Result<(), ClusterError> {
        for (group, peers) in [(one, other), (other, one)] {
            let mut rules = "*filter\n:ASSAY - [0:0]\n-I INPUT -j ASSAY\n".to_owned();
            for address in peers.iter().flat_map(|peer| &self.nodes[*peer].addresses) {
                writeln!(rules, "-A ASSAY -s {address} -j DROP").expect("to a string");
            }
            for &node in group {
                self.inside(node, &["iptables-restore", "-w", "-n"], &(rules.clone() + "COMMIT\n")).await?;
            }
        }
        Ok(())
    }

    /// Opens all links between these nodes. Returns the number of dropped packets.
    ///
    /// # Errors
    /// The first error. The other nodes are still opened.
    pub async fn open(&self, nodes: &[usize]) -> Result<u64, ClusterError> {
        let mut dropped = Ok(0);
        for &node in nodes {
            let opened = self.open_node(node).await;
            dropped = dropped.and_then(|sum| Ok(sum + opened?));
        }
        dropped
    }

    async fn open_node(&self, node: usize) -> Result<u64, ClusterError> {
        let saved = self.inside(node, &["iptables-save", "-c", "-t", "filter"], "").await?;
        let rules = "*filter\n-D INPUT -j ASSAY\n-F ASSAY\n-X ASSAY\nCOMMIT\n";
        self.inside(node, &["iptables-restore", "-w", "-n"], rules).await?;
        Ok(count(&saved))
    }

    /// Runs a program in the network namespace of a node. Only root can enter it; other users start a container in it.
    async fn inside(&self, node: usize, program: &[&str], input: &str) -> Result<String, ClusterError> {
        let container = &self.nodes[node].container;
        if !geteuid().is_root() {
            let mut command = Command::new("docker");
            command.args(["run", "--rm", "--interactive", "--cap-add", "NET_ADMIN", "--entrypoint", ""]);
            command.arg(format!("--network=container:{container}")).arg(Image::harness().name);
            return run(command.args(program), input).await;
        }
        let pid = inspect(container).await?["State"]["Pid"].to_string();
        run(Command::new("nsenter").args(["--target", &pid, "--net", "--"]).args(program), input).await
    }

    /// Appends the output of each container to the file of its service.
    ///
    /// # Errors
    /// Docker's error, or that of the file.
    pub async fn save_logs(&self, file: impl Fn(&str) -> PathBuf) -> Result<(), ClusterError> {
        for (service, container, _) in self.containers().await? {
            let path = file(&service);
            let failed = || ClusterError::io(format!("writing {}", path.display()));
            let log = std::fs::File::options().create(true).append(true).open(&path).map_err(failed())?;
            let errors = log.try_clone().map_err(failed())?;
            let mut command = tokio::process::Command::new("docker");
            command.args(["logs", &container]).stdout(log).stderr(errors).kill_on_drop(true);
            command.status().await.map_err(failed())?;
        }
        Ok(())
    }

    /// Removes all containers, networks and volumes of the project.
    ///
    /// # Errors
    /// If something is left.
    pub async fn remove(self) -> Result<(), ClusterError> {
        let removed = self.project.remove().await;
        self.watchdog.dismiss();
        removed
    }
}

/// Describes a container that does not run well. A job that ended with status 0 is fine.
fn trouble(container: &Value) -> Option<String> {
    let (state, restarts) = (&container["State"], &container["RestartCount"]);
    if restarts.as_u64() > Some(0) {
        Some(format!("was restarted by docker (restarts: {restarts})"))
    } else if state["Status"] != "running" {
        (state["ExitCode"] != 0).then(|| format!("ended with status {}", state["ExitCode"]))
    } else {
        (state["Health"]["Status"] == "unhealthy").then(|| "is unhealthy".to_owned())
    }
}

/// Returns why faults cannot hit these nodes; `None` if all of them are services.
fn unusable(nodes: &[String], services: &[&str]) -> Option<String> {
    let unknown = nodes.iter().find(|node| !services.contains(&node.as_str()));
    if let Some(node) = unknown {
        return Some(format!("there is no service `{node}`; there are {}", services.join(", ")));
    }
    let twice = nodes.iter().enumerate().find(|(at, node)| nodes[..*at].contains(node));
    twice.map(|(_, node)| format!("the service `{node}` is named twice"))
}

/// The last lines of a container's log, in one line.
async fn log_end(container: &str) -> String {
    const LINES: &str = "3";
    let mut command = tokio::process::Command::new("docker");
    let output = command.args(["logs", "--tail", LINES, container]).kill_on_drop(true).output().await;
    let Ok(output) = output else { return String::new() };
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8_lossy(&text).trim().replace('\n', " / ")
}

async fn inspect(container: &str) -> Result<Value, ClusterError> {
    let text = docker(["inspect", "--type", "container", container]).await?;
    let mut found: Value = serde_json::from_str(&text).unwrap_or_default();
    Ok(found[0].take())
}

/// The addresses of a container in all its networks.
fn addresses(container: &Value) -> Vec<Ipv4Addr> {
    let networks = container["NetworkSettings"]["Networks"].as_object();
    let addresses = networks.into_iter().flatten().filter_map(|(_, network)| network["IPAddress"].as_str());
    addresses.filter_map(|address| address.parse().ok()).collect()
}

/// Sums the packets that the rules have dropped, from the output of `iptables-save -c`.
fn count(saved: &str) -> u64 {
    let rules = saved.lines().filter(|line| line.contains("-A ASSAY ") && line.ends_with("-j DROP"));
    rules.filter_map(|line| line.strip_prefix('[')?.split(':').next()?.parse::<u64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn nodes_are_different_services() {
        let names = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let services = ["a", "b"];
        assert_eq!(unusable(&names("b a"), &services), None);
        assert!(unusable(&names("a c"), &services).unwrap().contains("there are a, b"));
        assert!(unusable(&names("a a"), &services).unwrap().contains("twice"));
    }

    #[test]
    fn addresses_and_dropped_packets_are_read() {
        let networks = json!({ "a": { "IPAddress": "10.1.2.3" }, "b": { "IPAddress": "10.1.3.3" }, "c": { "IPAddress": "" } });
        let container = json!({ "NetworkSettings": { "Networks": networks } });
        assert_eq!(addresses(&container), [Ipv4Addr::new(10, 1, 2, 3), Ipv4Addr::new(10, 1, 3, 3)]);
        assert!(addresses(&Value::Null).is_empty());
        let saved = "*filter\n:ASSAY - [0:0]\n[9:90] -A INPUT -j ASSAY\n[41:2460] -A ASSAY -s 10.1.2.3/32 -j DROP\n\
            [1:60] -A ASSAY -s 10.1.2.4/32 -j DROP\nCOMMIT\n";
        assert_eq!(count(saved), 42);
    }
}
