//! Writes the system file of a store that was recognised.

use super::known::Role;
use super::{Candidate, Hints, Recognised, names};
use remote::compose::Outline;
use serde::Serialize;
use std::path::Path;

/// TOML reads the strings, numbers and lists of JSON.
fn key(name: &str, value: impl Serialize) -> String {
    format!("{name} = {}\n", serde_json::to_string(&value).expect("it is text").replace("\",\"", "\", \""))
}

pub(super) fn system_file(
    chosen: &Candidate<'_>,
    nodes: &[&Outline],
    services: &[Outline],
    hints: &Hints,
) -> Recognised {
    let Candidate { store, signs, helpers, .. } = chosen;
    let ports_of = |role: &Role, services: &[&Outline]| -> Vec<(String, u16)> {
        services.iter().filter_map(|service| Some((service.name.clone(), port(role, service)?))).collect()
    };
    let mut ports = ports_of(&signs.servers, nodes);
    let first_port = ports.first().map(|(_, port)| *port).unwrap_or_default();
    let mut summary = format!("{} on {}", store.name, with_ports(nodes, &ports));
    ports.retain(|(_, port)| *port != first_port);
    if let Some(role) = &signs.helpers
        && !helpers.is_empty()
    {
        let of_helpers = ports_of(role, helpers);
        summary += &format!(", with {}", with_ports(helpers, &of_helpers));
        ports.extend(of_helpers);
    }
    let mut remarks = Vec::new();

    let (keys, tables) = store.parts();
    let mut text = format!(
        "# A store in a compose file. Check `port` and the services in [compose]; `assay manual compose-stores` explains the keys.\n{keys}\n"
    );
    text += &key("port", first_port);
    if signs.failover_if.as_ref().is_some_and(|sources| sources.find(nodes.iter().copied()).is_none()) {
        text += &key("failover", false);
    }
    if let Some(forming) = &signs.forming
        && forming.needed_by.find(nodes.iter().copied()).is_some()
        && forming.done_by.find(services).is_none()
    {
        text += &format!("# No service forms the cluster.\nsetup = '''\n{}'''\n", forming.script);
        remarks.push(format!("no service forms the cluster, so Assay does that in {}", nodes[0].name));
    }
    let volumes: Option<Vec<String>> = nodes.iter().map(|node| data_volume(chosen, node)).collect();
    let shared = volumes.as_ref().filter(|all| all.iter().all(|volume| *volume == all[0])).map(|all| &all[0]);
    let data_folder = hints.data_folder.as_ref().or(shared);
    let mut faults = signs.faults.clone();
    if data_folder.is_none() && (volumes.is_none() || nodes.iter().any(|node| node.volumes.len() > 1)) {
        faults.retain(|fault| !fault.starts_with("disk-"));
        text += "# For power losses, name `data-folder` below, and add \"disk-power-loss\".\n";
        remarks.push("power losses are left out, since no volume is known to hold the data; name its folder with --data-folder".to_owned());
    }
    text += &key("faults", faults);

    text += "\n[compose]\n";
    if !hints.files.is_empty() {
        text += &key("files", hints.files.iter().map(|file| file.to_string_lossy()).collect::<Vec<_>>());
    }
    text += &key("nodes", nodes.iter().map(|node| &node.name).collect::<Vec<_>>());
    let unnamed = helpers.iter().map(|helper| &helper.name).filter(|name| !hints.targets.contains(name));
    let targets: Vec<&String> = unnamed.chain(&hints.targets).collect();
    if !targets.is_empty() {
        text += &key("targets", targets);
    }
    text.extend(data_folder.map(|folder| key("data-folder", folder)));
    text.extend(ports.iter().map(|(service, port)| key(&format!("ports.{service:?}"), port)));
    // The file may add keys to this table.
    text += tables.trim_start().strip_prefix("[compose]\n").unwrap_or(&tables[1..]);
    Recognised { store, system_file: text, summary, remarks }
}

/// Such as `a, b (port 1)` or `a:1, b:2`.
fn with_ports(services: &[&Outline], ports: &[(String, u16)]) -> String {
    match ports.first() {
        None => names(services.iter().copied()),
        Some((_, first)) if ports.iter().all(|(_, port)| port == first) => {
            format!("{} (port {first})", names(services.iter().copied()))
        }
        Some(_) => ports.iter().map(|(name, port)| format!("{name}:{port}")).collect::<Vec<_>>().join(", "),
    }
}

/// Many files publish a port at which nothing listens. So that counts only if the settings may be hidden in the image.
fn port(role: &Role, service: &Outline) -> Option<u16> {
    // The value may be a list of addresses or URLs.
    let number =
        |value: String| value.split(',').next()?.rsplit(':').next()?.trim_end_matches('/').parse().ok();
    let usual = role.usual_port?;
    let may_hide =
        !role.have_image_of(service) || service.configuration.is_empty() && service.command.contains(".conf");
    let published =
        if may_hide && !service.ports.contains(&usual) { service.ports.iter().copied().min() } else { None };
    role.port.values(service).filter_map(number).find(|port| *port != 0).or(published).or(Some(usual))
}

/// The innermost volume that has the data of a node.
fn data_volume(chosen: &Candidate<'_>, node: &Outline) -> Option<String> {
    chosen.signs.data_folder.values(node).find_map(|folder| {
        let above = node.volumes.iter().filter(|volume| Path::new(&folder).starts_with(volume));
        above.max_by_key(|volume| volume.len()).cloned()
    })
}
