//! The settings of a container that compose has created.

use super::super::labels::SERVICE;
use serde_json::Value;

#[derive(Clone, Debug)]
pub(super) struct Description {
    pub(super) name: String,
    /// Its `Config` in the engine's API.
    pub(super) settings: Value,
    pub(super) has_restart_policy: bool,
}

impl Description {
    /// `container` is the engine's answer.
    pub(super) fn of(container: &Value) -> Description {
        let policy = container["HostConfig"]["RestartPolicy"]["Name"].as_str();
        Description {
            name: container["Name"].as_str().unwrap_or_default().trim_start_matches('/').to_owned(),
            settings: container["Config"].clone(),
            has_restart_policy: !matches!(policy, None | Some("" | "no")),
        }
    }

    /// The service in the user's files.
    pub(super) fn service(&self) -> &str {
        self.settings["Labels"][SERVICE].as_str().unwrap_or(&self.name)
    }
}
