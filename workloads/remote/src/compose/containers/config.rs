//! The user's compose files, as compose resolves them.

use super::super::host::{Compose, docker};
use super::files::Files;
use super::mapping::entries;
use super::mounts::Mount;
use super::{networks, resolved, volume};
use cluster::ClusterError;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{self, Path, PathBuf};
use std::time::Duration;

/// Time limit for compose to resolve the files.
const CONFIG_TIMEOUT: Duration = Duration::from_secs(60);
/// Time for a container to come up, beyond the `start_period` of its health check.
const START_TIME: Duration = Duration::from_secs(60);

/// A container of a service, as a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The name of the service, followed by a number if the service has several containers: `db-2`.
    pub name: String,
    /// The service.
    pub service: String,
    /// Why its data cannot be put on a disk, as far as the files and the local images tell.
    pub no_disk: Option<String>,
    /// Whether it has neither a writable volume nor a named data folder.
    pub is_stateless: bool,
}

/// The facts that a run needs before it creates anything.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The nodes, in the order of their services.
    pub replicas: Vec<Replica>,
    /// All services that have a container.
    pub services: Vec<String>,
    /// Time limit for a node to come up.
    pub start_limit: Duration,
    /// Whether the files name subnets or addresses, which only one run at a time can have.
    pub has_fixed_addresses: bool,
}

/// The merged files, with variables replaced, and with only the services that run.
#[derive(Debug)]
pub(super) struct Config {
    files: Vec<PathBuf>,
    /// The folder to which paths in the files are relative.
    pub(super) folder: PathBuf,
    /// The name of the project if the user starts it.
    pub(super) name: String,
    pub(super) merged: Value,
    /// See [`Files::allows_outside`].
    pub(super) allows_outside: bool,
}

impl Config {
    /// Reads the services of the active profiles, and the `named` ones with their dependencies.
    pub(super) async fn read(
        compose: Compose,
        input: &Files,
        named: &[String],
    ) -> Result<Config, ClusterError> {
        let files = input.list()?;
        let first = path::absolute(files.first().cloned().unwrap_or_default());
        let folder = first.map_err(ClusterError::io("looking for the compose file"))?.with_file_name("");
        let allows_outside = input.allows_outside;
        let mut config = Config { files, folder, name: String::new(), merged: Value::Null, allows_outside };
        config.merged = config.resolve(compose, input, &[]).await?;
        if let Some(name) = config.merged["name"].as_str() {
            config.name = name.to_owned();
            for service in named {
                config.enable(compose, input, service).await?;
            }
        } else {
            // docker-compose 1.29 prints no name, and the services of all profiles.
            let of_folder = || config.folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let name = input.variable(&config.folder, "COMPOSE_PROJECT_NAME").unwrap_or_else(of_folder);
            config.name = name.to_lowercase();
            config.name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
            config.retain_active(
                &input.variable(&config.folder, "COMPOSE_PROFILES").unwrap_or_default(),
                named,
            );
        }
        Ok(config)
    }

    pub(super) fn survey(&self, replicas: Vec<Replica>) -> Survey {
        let has_fixed_addresses = networks::has_fixed_addresses(&self.merged);
        let with_containers = self.services().filter(|(_, service)| count(service) > 0);
        let services = with_containers.map(|(name, _)| name.clone()).collect();
        Survey { replicas, services, start_limit: self.start_limit(), has_fixed_addresses }
    }

    pub(super) fn builds_images(&self) -> bool {
        self.services().any(|(_, service)| !service["build"].is_null())
    }

    async fn resolve(
        &self,
        compose: Compose,
        input: &Files,
        services: &[&str],
    ) -> Result<Value, ClusterError> {
        let files = self.files.iter().flat_map(|file| ["--file".as_ref(), file.as_os_str()]);
        let arguments: Vec<&OsStr> = files.chain(["config"].iter().chain(services).map(OsStr::new)).collect();
        let key = resolved::key(&(&arguments, &input.variables));
        if let Some(merged) = resolved::recall(key) {
            return Ok(merged);
        }
        let text = compose.run_with(arguments, &input.variables, CONFIG_TIMEOUT).await;
        let merged: Value = serde_yaml_ng::from_str(&text.map_err(|error| self.mistake(error))?)
            .map_err(|error| self.mistake(error))?;
        resolved::remember(key, &merged);
        Ok(merged)
    }

    /// Adds a service of another profile, with all that it needs. [`Config::replicas`] reports an unknown one.
    async fn enable(&mut self, compose: Compose, input: &Files, service: &str) -> Result<(), ClusterError> {
        if !self.service(service).is_null() {
            return Ok(());
        }
        let more = match self.resolve(compose, input, &["--", service]).await {
            Err(error) if error.to_string().contains(&format!("no such service: {service}")) => return Ok(()),
            more => more?,
        };
        for section in ["services", "networks", "volumes", "configs", "secrets"] {
            for (name, entry) in entries(&more[section]) {
                self.merged[section][name] = entry.clone();
            }
        }
        Ok(())
    }

    fn retain_active(&mut self, profiles: &str, named: &[String]) {
        let is_active = |service: &Value| match service["profiles"].as_array() {
            Some(own) if !own.is_empty() => {
                profiles.split(',').any(|profile| profile == "*" || own.contains(&profile.into()))
            }
            Some(_) | None => true,
        };
        let active = self.services().filter(|(_, service)| is_active(service)).map(|(name, _)| name);
        let mut pending: Vec<String> = active.chain(named).cloned().collect();
        let mut kept = BTreeSet::new();
        while let Some(name) = pending.pop() {
            if kept.insert(name.clone()) {
                pending.extend(entries(&self.service(&name)["depends_on"]).map(|(name, _)| name.clone()));
            }
        }
        if let Some(services) = self.merged["services"].as_object_mut() {
            services.retain(|name, _| kept.contains(name));
        }
    }

    /// An error that the user must correct in the files.
    pub(super) fn mistake(&self, text: impl std::fmt::Display) -> ClusterError {
        let files: Vec<_> = self.files.iter().map(|file| file.to_string_lossy()).collect();
        ClusterError::Spec(format!("{}: {text}", files.join(", ")))
    }

    pub(super) fn services(&self) -> impl Iterator<Item = (&String, &Value)> {
        entries(&self.merged["services"])
    }

    pub(super) fn service(&self, name: &str) -> &Value {
        &self.merged["services"][name]
    }

    /// The name of each container of a service, as a node.
    pub(super) fn replica_names(&self, service: &str) -> Vec<String> {
        let count = count(self.service(service));
        let name = |number| {
            let mut own = format!("{service}-{number}");
            // Another service may have that name.
            while !self.service(&own).is_null() {
                own.push('_');
            }
            own
        };
        if count == 1 { vec![service.to_owned()] } else { (1..=count).map(name).collect() }
    }

    /// The containers of these services, in their order.
    pub(super) fn replicas(&self, services: &[String]) -> Result<Vec<Replica>, ClusterError> {
        let mut all = Vec::new();
        for (at, name) in services.iter().enumerate() {
            let service = self.service(name);
            if service.is_null() {
                let known: Vec<&str> = self.services().map(|(name, _)| name.as_str()).collect();
                return Err(
                    self.mistake(format!("there is no service `{name}`; there are {}", known.join(", ")))
                );
            } else if services[..at].contains(name) {
                return Err(self.mistake(format!("the service `{name}` is named twice")));
            } else if count(service) == 0 {
                return Err(self.mistake(format!("the service `{name}` has 0 replicas; name another one")));
            } else if let Some(mode) = service["network_mode"].as_str().filter(|mode| *mode != "bridge") {
                return Err(self.mistake(format!(
                    "the service `{name}` has no address of its own (network_mode: {mode}); put it on a network"
                )));
            }
            let replica =
                |own| Replica { name: own, service: name.clone(), no_disk: None, is_stateless: false };
            all.extend(self.replica_names(name).into_iter().map(replica));
        }
        Ok(all)
    }

    /// The folder of a service that a disk replaces; `named` is the user's choice. `image` is the one that the service runs.
    pub(super) async fn data_folder(
        &self,
        service: &str,
        image: Option<&str>,
        named: Option<&str>,
    ) -> Result<String, String> {
        let (own, all) = self.describe_mounts(service, image).await;
        volume::choose(&own, &all, named).map_err(|why| format!("the service `{service}` {why}"))
    }

    pub(super) async fn has_writable_volume(&self, service: &str, image: Option<&str>) -> bool {
        volume::writable(&self.describe_mounts(service, image).await.0).next().is_some()
    }

    /// The first container of a service and all containers, as the engine would describe their mounts.
    async fn describe_mounts(&self, service: &str, image: Option<&str>) -> (Value, Vec<Value>) {
        let format = "{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}";
        let declared = match image {
            Some(image) => docker(["image", "inspect", "--format", format, image]).await.unwrap_or_default(),
            None => String::new(),
        };
        let mut all = Vec::new();
        for (name, settings) in self.services() {
            let mut listed = settings["volumes"].as_array().cloned().unwrap_or_default();
            if name == service {
                listed.extend(declared.lines().filter(|path| !path.is_empty()).map(Value::from));
            }
            let mut places = BTreeSet::new();
            let mounts =
                listed.iter().map(Mount::of).filter(|mount| places.insert(PathBuf::from(&mount.target)));
            let mounts: Vec<Value> = mounts.map(|mount| mount.described()).collect();
            for number in 0..count(settings) {
                all.push(json!({ "Id": format!("{name} {number}"), "Name": name, "Mounts": mounts }));
            }
        }
        let own = all.iter().find(|container| container["Name"] == service).cloned();
        (own.unwrap_or_default(), all)
    }

    /// Time limit for any one service to come up.
    pub(super) fn start_limit(&self) -> Duration {
        let periods =
            self.services().filter_map(|(_, service)| duration(&service["healthcheck"]["start_period"]));
        START_TIME.saturating_add(periods.max().unwrap_or_default())
    }

    /// Time limit for compose to start all services, even if each waits for the last possible health check of another.
    pub(super) fn up_limit(&self) -> Duration {
        let of_service = |(_, service): (_, &Value)| {
            let check = &service["healthcheck"];
            // Source of the defaults: Dockerfile reference, `HEALTHCHECK`.
            let time = |key: &str| duration(&check[key]).unwrap_or(Duration::from_secs(30));
            let retries = check["retries"].as_u64().and_then(|count| count.try_into().ok()).unwrap_or(3);
            let checks =
                if check.is_null() { Duration::ZERO } else { time("interval").saturating_mul(retries) };
            START_TIME
                .saturating_add(checks)
                .saturating_add(duration(&check["start_period"]).unwrap_or_default())
        };
        self.services().map(of_service).fold(START_TIME, Duration::saturating_add)
    }

    /// A file that needs no compose to resolve it.
    pub(super) fn parse(text: &str, folder: &Path) -> Result<Config, ClusterError> {
        let merged = serde_yaml_ng::from_str(text).map_err(|error| ClusterError::Spec(error.to_string()))?;
        let folder = folder.to_owned();
        Ok(Config { files: vec!["c.yml".into()], folder, name: "shop".into(), merged, allows_outside: false })
    }

    #[cfg(test)]
    pub(super) fn of(text: &str) -> Config {
        Config::parse(text, Path::new("/")).unwrap()
    }
}

pub(super) fn count(service: &Value) -> u64 {
    service["deploy"]["replicas"].as_u64().or(service["scale"].as_u64()).unwrap_or(1)
}

/// Parses a time such as `1m30s`. Source: Compose specification, "Specifying durations".
fn duration(value: &Value) -> Option<Duration> {
    let is_of_number = |letter: char| letter.is_ascii_digit() || letter == '.';
    let text = value.as_str()?;
    let numbers = text.split(|letter| !is_of_number(letter)).filter(|number| !number.is_empty());
    let units = text.split(is_of_number).filter(|unit| !unit.is_empty());
    let seconds = |(number, unit): (&str, &str)| {
        let factor = match unit {
            "h" => 3600.0,
            "m" => 60.0,
            "s" => 1.0,
            "ms" => 0.001,
            _ => 0.0,
        };
        Some(number.parse::<f64>().ok()? * factor)
    };
    Duration::try_from_secs_f64(numbers.zip(units).map(seconds).sum::<Option<f64>>()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_replica_is_a_node() {
        let config = Config::of(
            "services: {a: {deploy: {replicas: 2}}, a-1: {}, b: {scale: 0}, c: {network_mode: host}, d: {scale: 1}}",
        );
        let names = |services: &str| {
            let services: Vec<String> = services.split(' ').map(str::to_owned).collect();
            match config.replicas(&services) {
                Ok(replicas) => replicas.iter().map(|replica| &*replica.name).collect::<Vec<_>>().join(" "),
                Err(error) => error.to_string(),
            }
        };
        assert_eq!(names("d a a-1"), "d a-1_ a-2 a-1");
        for (services, say) in
            [("x", "there are a, a-1, b"), ("d d", "twice"), ("b", "0 replicas"), ("c", "network_mode: host")]
        {
            assert!(names(services).contains(say), "{}", names(services));
        }
    }

    #[test]
    fn services_of_other_profiles_run_only_for_a_node() {
        let mut config = Config::of(
            "services: {a: {}, b: {profiles: [x]}, c: {profiles: [y]}, d: {profiles: [z], depends_on: {e: {}}}, e: {profiles: [z]}}",
        );
        config.retain_active("w,x", &["d".to_owned()]);
        assert_eq!(config.services().map(|(name, _)| name).collect::<Vec<_>>(), ["a", "b", "d", "e"]);
    }

    #[test]
    fn start_period_extends_the_limits() {
        let config = Config::of(
            "services: {a: {}, b: {healthcheck: {start_period: 2m30s, interval: 1500ms, retries: 2}}}",
        );
        assert_eq!(config.start_limit(), Duration::from_secs(210));
        assert_eq!(config.up_limit(), Duration::from_secs(333));
    }
}
