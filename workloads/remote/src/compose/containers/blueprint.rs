//! The settings of a container, from which it is created again with changes.
//!
//! A further compose file could not do this: it cannot give each replica its own address or disk, and does not know the
//! volumes that an image declares.

use super::super::engine::{Engine, EngineError};
use super::super::labels::{COMPOSE_NUMBER, COMPOSE_SERVICE};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

/// Length of the short form of a container's id.
const SHORT_ID: usize = 12;

/// The settings of a container, in the form of the engine's API.
#[derive(Clone, Debug)]
pub(super) struct Blueprint {
    pub(super) name: String,
    /// The request that creates it.
    pub(super) settings: Value,
    pub(super) endpoints: BTreeMap<String, Value>,
}

impl Blueprint {
    /// The settings of a container that the engine has described.
    pub(super) fn of(description: &Value) -> Blueprint {
        let mut settings = description["Config"].clone();
        settings["HostConfig"] = description["HostConfig"].clone();
        let host = &description["HostConfig"];
        // Docker fills these in, but refuses them in a request for a container that shares its network or host name.
        if host["NetworkMode"].as_str().is_some_and(|mode| mode.starts_with("container:")) {
            (settings["Hostname"], settings["ExposedPorts"]) = (Value::Null, Value::Null);
        } else if host["UTSMode"] == "host" {
            settings["Hostname"] = Value::Null;
        }
        let endpoint = |(network, endpoint): (&String, &Value)| {
            let kept = ["Aliases", "DriverOpts", "GwPriority", "IPAMConfig", "Links", "MacAddress"];
            (network.clone(), kept.into_iter().map(|key| (key, endpoint[key].clone())).collect())
        };
        let networks = description["NetworkSettings"]["Networks"].as_object().into_iter().flatten();
        // These are modes, which allow no settings.
        let networks = networks.filter(|(name, _)| !["bridge", "host", "none"].contains(&name.as_str()));
        let name = description["Name"].as_str().unwrap_or_default().trim_start_matches('/').to_owned();
        Blueprint { name, settings, endpoints: networks.map(endpoint).collect() }
    }

    pub(super) fn service(&self) -> &str {
        self.settings["Labels"][COMPOSE_SERVICE].as_str().unwrap_or(&self.name)
    }

    /// Its number among the replicas of its service.
    pub(super) fn number(&self) -> u64 {
        self.settings["Labels"][COMPOSE_NUMBER].as_str().and_then(|number| number.parse().ok()).unwrap_or(1)
    }

    /// Refers to another container by its name, which outlasts its id: in `volumes_from`, `network_mode` and the like.
    pub(super) fn refer_by_name(&mut self, id: &str, name: &str) {
        let host = self.settings["HostConfig"].to_string().replace(id, name);
        self.settings["HostConfig"] = serde_json::from_str(&host).expect("a name needs no escapes");
    }

    /// Makes the output readable, whatever the daemon's default is.
    pub(super) fn keep_log(&mut self) {
        let sizes = json!({ "max-size": "64m", "max-file": "2" });
        self.settings["HostConfig"]["LogConfig"] = json!({ "Type": "json-file", "Config": sizes });
    }

    /// Removes the restart policy, and returns whether there was one.
    pub(super) fn take_restart_policy(&mut self) -> bool {
        let policy = self.settings["HostConfig"]["RestartPolicy"].take();
        !matches!(policy["Name"].as_str(), None | Some("" | "no"))
    }

    /// Mounts a folder of this machine at `target`, instead of what is there.
    pub(super) fn bind(&mut self, source: &Path, target: &str) {
        let is_target = |path: Option<&str>| path.is_some_and(|path| Path::new(path) == Path::new(target));
        let host = &mut self.settings["HostConfig"];
        if let Some(binds) = host["Binds"].as_array_mut() {
            binds.retain(|bind| !is_target(bind.as_str().and_then(|bind| bind.split(':').nth(1))));
        }
        let mut mounts = host["Mounts"].as_array().cloned().unwrap_or_default();
        mounts.retain(|mount| !is_target(mount["Target"].as_str()));
        mounts.push(json!({ "Type": "bind", "Source": source, "Target": target }));
        host["Mounts"] = mounts.into();
    }

    /// Changes the image. Settings that came from the `old` one, as the engine describes it, are left to the new one.
    pub(super) fn set_image(&mut self, old: &Value, new: &str) {
        let old = &old["Config"];
        for key in ["Cmd", "Entrypoint", "Healthcheck", "StopSignal", "User", "Volumes", "WorkingDir"] {
            if self.settings[key] == old[key] {
                self.settings[key] = Value::Null;
            }
        }
        if let (Some(own), Some(inherited)) = (self.settings["Env"].as_array_mut(), old["Env"].as_array()) {
            own.retain(|variable| !inherited.contains(variable));
        }
        self.settings["Image"] = new.into();
    }

    pub(super) fn set_variable(&mut self, name: &str, value: &str) {
        let start = format!("{name}=");
        let mut all = self.settings["Env"].as_array().cloned().unwrap_or_default();
        all.retain(|variable| !variable.as_str().is_some_and(|variable| variable.starts_with(&start)));
        all.push(format!("{start}{value}").into());
        self.settings["Env"] = all.into();
    }

    /// Creates the container, without starting it.
    pub(super) async fn create(&self, engine: &Engine) -> Result<(), EngineError> {
        let mut settings = self.settings.clone();
        let first = self.endpoints.keys().next();
        if let Some(network) = first {
            settings["HostConfig"]["NetworkMode"] = network.as_str().into();
        }
        let id = engine.create(&self.name, &settings).await?;
        if let Some(network) = first {
            engine.disconnect(network, &id).await?;
        }
        for (network, endpoint) in &self.endpoints {
            let mut aliases = endpoint["Aliases"].as_array().cloned().unwrap_or_default();
            // docker-compose connects a container anew, without our address, unless its short id is an alias. The
            // host name is the short id of the first container.
            aliases.extend(
                [id.get(..SHORT_ID), settings["Hostname"].as_str()].into_iter().flatten().map(Value::from),
            );
            let mut endpoint = endpoint.clone();
            endpoint["Aliases"] = aliases.into();
            engine.connect(network, &id, &endpoint).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_replaces_the_mount_at_its_place() {
        let host = json!({ "Binds": ["v:/data/:rw", "/a:/b:ro"], "Mounts": [{ "Target": "/data" }] });
        let mut blueprint = Blueprint::of(&json!({ "Config": {}, "HostConfig": host }));
        blueprint.bind(Path::new("/disk"), "/data");
        let mount = json!({ "Type": "bind", "Source": "/disk", "Target": "/data" });
        assert_eq!(blueprint.settings["HostConfig"], json!({ "Binds": ["/a:/b:ro"], "Mounts": [mount] }));
    }

    #[test]
    fn new_image_brings_its_own_defaults() {
        let config = json!({ "Env": ["PATH=/old", "A=1", "AB=2"], "User": "old", "Cmd": ["own"] });
        let mut blueprint = Blueprint::of(&json!({ "Config": config }));
        blueprint
            .set_image(&json!({ "Config": { "Env": ["PATH=/old"], "User": "old", "Cmd": ["x"] } }), "new");
        blueprint.set_variable("A", "3");
        let settings = &blueprint.settings;
        assert_eq!((&settings["Env"], &settings["User"]), (&json!(["AB=2", "A=3"]), &Value::Null));
        assert_eq!((&settings["Cmd"], &settings["Image"]), (&json!(["own"]), &json!("new")));
    }
}
