//! Translates a system file with an image into a compose file.

use super::Role;
use crate::SystemFile;
use cluster::NodeIndex;
use serde_json::{Map, Value, json};

/// The place of a node's volume. Every user can write there.
pub(crate) const VOLUME: &str = "/var/tmp";
/// The data folder in a container. It is below the volume, so that the server's user can create it and own it.
pub(crate) const DATA: &str = "/var/tmp/assay-data";
/// Runs `prepare` ($1) if there is no data folder, and then `start` ($2). A power loss must not undo the first.
const ENTRYPOINT: &str = r#"[ -e "$DATA" ] || { mkdir -p "$DATA"; sh -euc "$1"; sync -f "$DATA" 2>/dev/null || :; }; exec sh -euc "$2""#;

/// Returns a compose file with a service for each node, in the /24 subnet that begins with `prefix`. The folder of the
/// system file is mounted read-only at the same path.
pub(crate) fn render(system: &SystemFile, members: usize, prefix: &str) -> String {
    let addresses: Vec<String> =
        (0..system.roles(members).count()).map(|at| format!("{prefix}.{}", 11 + at)).collect();
    let folder = system.folder().to_string_lossy();
    let volume = |role: &Role<'_>| format!("data-{}", role.name);
    let service = |(at, role): (usize, Role<'_>)| {
        let mut variables = system.variables(NodeIndex(at), members, &addresses);
        variables.insert("DATA".to_owned(), DATA.to_owned());
        let prepare = role.prepare.unwrap_or("true");
        let mut service = json!({
            "image": role.image,
            "entrypoint": ["sh", "-euc", ENTRYPOINT, "sh", prepare, role.start],
            "environment": variables,
            "working_dir": folder,
            "volumes": [
                { "type": "volume", "source": volume(&role), "target": VOLUME },
                { "type": "bind", "source": folder, "target": folder, "read_only": true },
            ],
            "networks": { "nodes": { "ipv4_address": addresses[at] } },
        });
        if let Some(user) = role.user {
            service["user"] = user.into();
        }
        (role.name, service)
    };
    let file = json!({
        "services": system.roles(members).enumerate().map(service).collect::<Map<String, Value>>(),
        "volumes": system.roles(members).map(|role| (volume(&role), json!({}))).collect::<Map<String, Value>>(),
        "networks": { "nodes": { "ipam": { "config": [{ "subnet": format!("{prefix}.0/24") }] } } },
    });
    // JSON is YAML. Compose would replace variables with a single dollar sign.
    format!("{file:#}\n").replace('$', "$$")
}
