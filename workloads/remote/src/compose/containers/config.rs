//! The configuration in a user's compose files: services, replicas, profiles, images and networks.

use super::super::host::{Project, docker};
use cluster::ClusterError;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The files that compose looks for in a folder, in its order. Source: Compose specification, "Compose file".
const USUAL: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/// A container of a service, as a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The name of the service, followed by a number if the service has several containers: `db-2`.
    pub name: String,
    /// The service.
    pub service: String,
    /// Why its data cannot be put on a disk, as far as the files and the local images tell.
    pub no_disk: Option<String>,
}

/// The merged files, with variables replaced and with the services of all profiles.
#[derive(Debug)]
pub(super) struct Config {
    pub(super) files: Vec<PathBuf>,
    merged: Value,
}

impl Config {
    /// Reads the files. A folder stands for the files that compose would use in it.
    pub(super) async fn read(project: &Project, paths: &[PathBuf]) -> Result<Config, ClusterError> {
        let mut files = Vec::new();
        for path in paths {
            match fs::metadata(path) {
                Ok(found) if found.is_dir() => files.extend(files_in(path, env::var("COMPOSE_FILE").ok())?),
                Ok(_) => files.push(path.clone()),
                Err(error) => return Err(ClusterError::Spec(format!("{}: {error}", path.display()))),
            }
        }
        let mut config = Config { files, merged: Value::Null };
        let text = project.compose_files(&config.files, &["--profile", "*", "config"]).await;
        let text = text.map_err(|error| config.mistake(error))?;
        config.merged = serde_yaml_ng::from_str(&text).map_err(|error| config.mistake(error))?;
        Ok(config)
    }

    /// An error that the user must correct in the files.
    pub(super) fn mistake(&self, text: impl std::fmt::Display) -> ClusterError {
        let files: Vec<_> = self.files.iter().map(|file| file.to_string_lossy()).collect();
        ClusterError::Spec(format!("{}: {text}", files.join(", ")))
    }

    fn services(&self) -> impl Iterator<Item = (&String, &Value)> {
        self.merged["services"].as_object().into_iter().flatten()
    }

    fn service(&self, name: &str) -> &Value {
        &self.merged["services"][name]
    }

    /// The containers of these services, in their order.
    pub(super) fn replicas(&self, services: &[String]) -> Result<Vec<Replica>, ClusterError> {
        let mut all: Vec<Replica> = Vec::new();
        for (at, name) in services.iter().enumerate() {
            let service = self.service(name);
            let count = count(service);
            if service.is_null() {
                let known: Vec<&str> = self.services().map(|(name, _)| name.as_str()).collect();
                return Err(
                    self.mistake(format!("there is no service `{name}`; there are {}", known.join(", ")))
                );
            } else if services[..at].contains(name) {
                return Err(self.mistake(format!("the service `{name}` is named twice")));
            } else if count == 0 {
                return Err(self.mistake(format!("the service `{name}` has 0 replicas; name another one")));
            } else if let Some(mode) = service["network_mode"].as_str().filter(|mode| *mode != "bridge") {
                return Err(self.mistake(format!(
                    "the service `{name}` has no address of its own (network_mode: {mode}); put it on a network"
                )));
            }
            for number in 1..=count {
                let mut own = if count == 1 { name.clone() } else { format!("{name}-{number}") };
                // Another service may have that name.
                while count > 1 && !self.service(&own).is_null() {
                    own.push('_');
                }
                all.push(Replica { name: own, service: name.clone(), no_disk: None });
            }
        }
        Ok(all)
    }

    /// The mounts that the engine will report for each container that certainly runs if `services` are nodes.
    pub(super) async fn foresee_mounts(&self, services: &[String]) -> Vec<Value> {
        let mut all = Vec::new();
        for (name, service) in
            self.services().filter(|(name, _)| !self.has_profile(name) || services.contains(name))
        {
            let mut mounts: Vec<Value> =
                service["volumes"].as_array().into_iter().flatten().map(mount).collect();
            if let Some(image) = service["image"].as_str()
                && services.contains(name)
            {
                let format = "{{range $path, $_ := .Config.Volumes}}{{println $path}}{{end}}";
                let declared =
                    docker(["image", "inspect", "--format", format, image]).await.unwrap_or_default();
                mounts
                    .extend(declared.lines().filter(|path| !path.is_empty()).map(|path| mount(&path.into())));
            }
            let mut places = BTreeSet::new();
            mounts.retain(|mount| {
                places.insert(PathBuf::from(mount["Destination"].as_str().unwrap_or_default()))
            });
            for number in 0..count(service) {
                all.push(json!({ "Id": format!("{name} {number}"), "Name": name, "Mounts": mounts }));
            }
        }
        all
    }

    /// Whether compose starts the service only if it is named, or if its profile is active.
    pub(super) fn has_profile(&self, service: &str) -> bool {
        self.service(service)["profiles"].as_array().is_some_and(|profiles| !profiles.is_empty())
    }

    /// The services that build an image with a name of the user's choice, each with that name.
    pub(super) fn builds(&self) -> impl Iterator<Item = (&str, &str)> {
        self.services()
            .filter(|(_, service)| !service["build"].is_null())
            .filter_map(|(name, service)| Some((name.as_str(), service["image"].as_str()?)))
    }

    /// The services that run an image.
    pub(super) fn users(&self, image: &str) -> impl Iterator<Item = &String> {
        self.services().filter(move |(_, service)| service["image"] == image).map(|(name, _)| name)
    }

    /// A further compose file that gives other names to images, in all services that use them.
    pub(super) fn renaming(&self, images: &[(&str, String)]) -> Value {
        let renamed = |(name, service): (&String, &Value)| {
            let (_, new) = images.iter().find(|(old, _)| service["image"] == *old)?;
            Some((name.clone(), json!({ "image": new })))
        };
        let mut file = json!({ "services": self.services().filter_map(renamed).collect::<Map<_, _>>() });
        // Old releases of docker-compose merge only files of one version.
        if let Some(version) = self.merged.get("version") {
            file["version"] = version.clone();
        }
        file
    }

    /// Docker's name of each network of a service, and the endpoint on it in the form of the engine's API.
    pub(super) fn endpoints(&self, project: &str, service: &str) -> Vec<(String, Value)> {
        let endpoint = |(key, settings): (&String, &Value)| {
            let network = &self.merged["networks"][key];
            let name = network["name"].as_str().or(network["external"]["name"].as_str());
            let mut aliases = settings["aliases"].as_array().cloned().unwrap_or_default();
            aliases.push(service.into());
            let addresses = json!({
                "IPv4Address": settings["ipv4_address"],
                "IPv6Address": settings["ipv6_address"],
                "LinkLocalIPs": settings["link_local_ips"],
            });
            let name = name.map_or_else(|| format!("{project}_{key}"), str::to_owned);
            (name, json!({ "Aliases": aliases, "IPAMConfig": addresses }))
        };
        self.service(service)["networks"].as_object().into_iter().flatten().map(endpoint).collect()
    }

    /// Whether the files name this address, for a container, a gateway or anything else.
    pub(super) fn mentions(&self, address: &str) -> bool {
        self.merged.to_string().contains(&format!("\"{address}\""))
    }
}

fn count(service: &Value) -> u64 {
    service["deploy"]["replicas"].as_u64().or(service["scale"].as_u64()).unwrap_or(1)
}

/// An entry of `volumes` in the short or the long syntax, as the engine describes it. An anonymous volume has no source.
fn mount(entry: &Value) -> Value {
    let (source, target, is_writable) =
        match entry.as_str().map(|text| text.split(':').collect::<Vec<_>>()).as_deref() {
            Some([target]) => (None, Some(*target), true),
            Some([source, target, options @ ..]) => (
                Some(*source),
                Some(*target),
                options.iter().flat_map(|list| list.split(',')).all(|option| option != "ro"),
            ),
            Some([]) | None => (
                entry["source"].as_str(),
                entry["target"].as_str(),
                entry["read_only"] != true && entry["type"] != "tmpfs",
            ),
        };
    let kind = if source.is_some_and(|source| source.starts_with('/')) { "bind" } else { "volume" };
    json!({ "Type": kind, "Source": source, "Destination": target, "RW": is_writable })
}

/// The files that compose uses in a folder: those in `COMPOSE_FILE`, which `.env` may set, or else the usual file and
/// its override file.
fn files_in(folder: &Path, variable: Option<String>) -> Result<Vec<PathBuf>, ClusterError> {
    let in_dot_env = || {
        let text = checker::text_file::read_configuration(&folder.join(".env")).ok()?;
        let value = text.lines().rfind(|line| line.starts_with("COMPOSE_FILE="))?.split_once('=')?.1;
        Some(value.trim().trim_matches(['"', '\'']).to_owned())
    };
    if let Some(list) = variable.or_else(in_dot_env).filter(|list| !list.is_empty()) {
        let separator = env::var("COMPOSE_PATH_SEPARATOR").unwrap_or_else(|_| ":".to_owned());
        return Ok(list.split(&separator).map(|file| folder.join(file)).collect());
    }
    let Some(usual) = USUAL.iter().map(|name| folder.join(name)).find(|file| file.is_file()) else {
        let text = format!("{} has none of {}; name the compose file", folder.display(), USUAL.join(", "));
        return Err(ClusterError::Spec(text));
    };
    let overrides = ["override.yml", "override.yaml"].map(|ending| usual.with_extension(ending));
    Ok([usual].into_iter().chain(overrides.into_iter().find(|file| file.is_file())).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        Config { files: vec!["c.yml".into()], merged: serde_yaml_ng::from_str(text).unwrap() }
    }

    #[test]
    fn each_replica_is_a_node() {
        let config = config(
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
    fn built_image_is_renamed_for_all_its_users() {
        let config =
            config("services: {a: {build: ., image: x}, b: {image: x}, c: {image: y}, d: {build: .}}");
        assert_eq!(config.builds().collect::<Vec<_>>(), [("a", "x")]);
        let wanted = json!({ "services": { "a": { "image": "p-0" }, "b": { "image": "p-0" } } });
        assert_eq!(config.renaming(&[("x", "p-0".to_owned())]), wanted);
    }

    #[test]
    fn folder_stands_for_the_files_that_compose_uses() {
        let folder = tempfile::tempdir().unwrap();
        let names = |variable: Option<&str>| -> Vec<String> {
            let files = files_in(folder.path(), variable.map(str::to_owned)).unwrap();
            files.iter().map(|file| file.strip_prefix(&folder).unwrap().display().to_string()).collect()
        };
        assert!(files_in(folder.path(), None).unwrap_err().to_string().contains("compose.yaml"));
        for file in ["docker-compose.yml", "docker-compose.override.yaml"] {
            fs::write(folder.path().join(file), "").unwrap();
        }
        assert_eq!(names(None), ["docker-compose.yml", "docker-compose.override.yaml"]);
        fs::write(folder.path().join(".env"), "\u{feff}COMPOSE_FILE=\"a.yml:b.yml\"\r\n").unwrap();
        assert_eq!(names(None), ["a.yml", "b.yml"]);
        assert_eq!(names(Some("c.yml")), ["c.yml"]);
    }
}
