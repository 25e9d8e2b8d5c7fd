//! Translates a system file with an image into a compose file.

use crate::system::System;
use serde_json::{Map, Value, json};

/// The data folder in a container. Every user can create it, and it survives a kill.
const DATA: &str = "/var/tmp/assay-data";
/// Runs `prepare` ($1) at the first start only, and then `start` ($2).
const ENTRYPOINT: &str = r#"[ -e "$DATA" ] || { mkdir -p "$DATA" && sh -euc "$1"; }; exec sh -euc "$2""#;

/// Returns a compose file with a service for each of `ids`, in the /24 subnet that begins with `prefix`. The folder of the
/// system file is mounted read-only at the same path.
pub(crate) fn render(system: &System, ids: &[String], prefix: &str) -> String {
    let addresses: Vec<String> = (0..ids.len()).map(|at| format!("{prefix}.{}", 11 + at)).collect();
    let folder = system.folder().to_string_lossy();
    let service = |(at, id): (usize, &String)| {
        let mut variables = system.variables(at, &addresses);
        variables.insert("DATA".to_owned(), DATA.to_owned());
        let prepare = system.prepare.as_deref().unwrap_or("true");
        let mut service = json!({
            "image": system.image,
            "entrypoint": ["sh", "-euc", ENTRYPOINT, "sh", prepare, system.start],
            "environment": variables,
            "working_dir": folder,
            "volumes": [{ "type": "bind", "source": folder, "target": folder, "read_only": true }],
            "networks": { "nodes": { "ipv4_address": addresses[at] } },
        });
        if let Some(user) = &system.user {
            service["user"] = user.as_str().into();
        }
        (id.clone(), service)
    };
    let file = json!({
        "services": ids.iter().enumerate().map(service).collect::<Map<String, Value>>(),
        "networks": { "nodes": { "ipam": { "config": [{ "subnet": format!("{prefix}.0/24") }] } } },
    });
    // JSON is YAML. Compose would replace variables with a single dollar sign.
    format!("{file:#}\n").replace('$', "$$")
}
