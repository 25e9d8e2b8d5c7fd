//! Derives the services of a run: one for each container, with a name of the run's own and no published port.
//!
//! A service for each replica lets compose give each its own address and disk, and start it alone.

use super::super::labels::SERVICE;
use super::config::Config;
use super::mapping::{entries, remove};
use cluster::ClusterError;
use serde_json::{Map, Value, json};

/// The keys with which a service joins a namespace of another.
pub(super) const SHARING: [&str; 3] = ["network_mode", "ipc", "pid"];
/// The network that replaces docker's default bridge, which all containers of the machine share.
const BRIDGE: &str = "assay-bridge";

pub(super) fn container_name(project: &str, replica: &str) -> String {
    format!("{project}-{replica}")
}

/// The value of `services` for the run. The error tells which service would reach beyond the run.
pub(super) fn derive(config: &Config, project: &str, notes: &mut Vec<String>) -> Result<Value, ClusterError> {
    let mut all = Map::new();
    let mut publishers = Vec::new();
    for (name, original) in config.services() {
        if original["ports"].as_array().is_some_and(|ports| !ports.is_empty()) {
            publishers.push(name.as_str());
        }
        for (number, replica) in (1..).zip(config.replica_names(name)) {
            let mut service = original.clone();
            if !config.allows_outside
                && let Some(what) = way_out(&service)
            {
                return Err(config.mistake(format!(
                    "the service `{name}` has {what}, which reaches beyond the run's containers; change that in a further compose \
                     file, give the service a profile so that it does not start, or add --allow-outside"
                )));
            }
            redirect(config, &mut service).map_err(|what| {
                config.mistake(format!(
                    "the service `{name}` has {what}, which reaches beyond the run's containers; change that in a further compose \
                     file, or give the service a profile so that it does not start"
                ))
            })?;
            join_networks(config, (name, number), &mut service);
            remove(&mut service, &["external_links", "ports", "profiles", "scale"]);
            if let Some(deploy) = service.get_mut("deploy") {
                remove(deploy, &["replicas"]);
            }
            service["container_name"] = container_name(project, &replica).into();
            service["labels"][SERVICE] = name.as_str().into();
            // This driver can read logs back, and sends them nowhere.
            service["logging"] =
                json!({ "driver": "json-file", "options": { "max-size": "64m", "max-file": "2" } });
            all.insert(replica, service);
        }
    }
    if !publishers.is_empty() {
        notes.push(format!(
            "the ports of {} are not published in a run; adapters must use $IP",
            publishers.join(", ")
        ));
    }
    Ok(all.into())
}

/// The names that the first container of a service has among the others.
pub(super) fn aliases(config: &Config, name: &str) -> Vec<String> {
    let mut service = config.service(name).clone();
    join_networks(config, (name, 1), &mut service);
    let listed = entries(&service["networks"]).filter_map(|(_, endpoint)| endpoint["aliases"].as_array());
    listed.flatten().chain([&service["hostname"]]).filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Keeps the derived services of a `spare` one from starting as dependencies of others. Removes them unless they are nodes.
pub(super) fn hold_back(services: &mut Value, spare: &str, is_node: bool) {
    let of_spare = entries(services).filter(|(_, service)| service["labels"][SERVICE] == spare);
    let names: Vec<String> = of_spare.map(|(name, _)| name.clone()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    for (_, service) in services.as_object_mut().into_iter().flatten() {
        remove(&mut service["depends_on"], &names);
    }
    if !is_node {
        remove(services, &names);
    }
}

/// A setting with which a service runs beside the programs of this machine.
fn way_out(service: &Value) -> Option<&'static str> {
    if service["network_mode"] == "host" {
        Some("`network_mode: host`")
    } else {
        service["provider"].is_object().then_some("a `provider`")
    }
}

/// Makes a service refer to the derived services. The error is a setting that refers to something else.
fn redirect(config: &Config, service: &mut Value) -> Result<(), String> {
    let first = |name: &str| config.replica_names(name).into_iter().next().unwrap_or_else(|| name.to_owned());
    let of_container = |container: &str| {
        config
            .services()
            .find(|(_, other)| other["container_name"] == container)
            .map(|(name, _)| name.clone())
    };
    let mut dependencies = Map::new();
    for (name, condition) in
        entries(&service["depends_on"]).filter(|(name, _)| !config.service(name).is_null())
    {
        dependencies
            .extend(config.replica_names(name).into_iter().map(|replica| (replica, condition.clone())));
    }
    service["depends_on"] = dependencies.into();
    for key in SHARING {
        let owner = match service[key].as_str().and_then(|mode| mode.split_once(':')) {
            Some(("service", name)) => first(name),
            Some((_, name)) => of_container(name).ok_or_else(|| format!("`{key}: container:{name}`"))?,
            None => continue,
        };
        service[key] = format!("service:{owner}").into();
    }
    for link in service.get_mut("links").and_then(Value::as_array_mut).into_iter().flatten() {
        let text = link.as_str().unwrap_or_default();
        let (name, alias) = text.split_once(':').unwrap_or((text, text));
        *link = format!("{}:{alias}", first(name)).into();
    }
    for source in service.get_mut("volumes_from").and_then(Value::as_array_mut).into_iter().flatten() {
        let text = source.as_str().unwrap_or_default();
        let mode = if text.ends_with(":ro") { "ro" } else { "rw" };
        let owner = match text.split(':').collect::<Vec<_>>()[..] {
            ["container", name, ..] => of_container(name).ok_or_else(|| format!("`volumes_from: {text}`"))?,
            ["service", name, _] | [name, ..] => first(name),
            [] => continue,
        };
        *source = format!("{owner}:{mode}").into();
    }
    Ok(())
}

/// Lists the networks of a service, each with the names that its container has if the user starts it.
fn join_networks(config: &Config, (name, number): (&str, u64), service: &mut Value) {
    match service["network_mode"].as_str() {
        Some("bridge") => {
            remove(service, &["network_mode"]);
            service["networks"] = json!({ BRIDGE: null });
        }
        Some(_) => return,
        None if entries(&service["networks"]).next().is_none() => {
            service["networks"] = json!({ "default": null })
        }
        None => {}
    }
    let project = &config.name;
    let mut names = vec![name.to_owned()];
    match service["container_name"].as_str() {
        Some(own) => names.push(own.to_owned()),
        // Version 1 of compose joins the parts with underscores.
        None => names.extend([format!("{project}-{name}-{number}"), format!("{project}_{name}_{number}")]),
    }
    names.dedup();
    for (key, endpoint) in service["networks"].as_object_mut().into_iter().flatten() {
        let given = config.merged["networks"][key]["name"].as_str();
        let network = given.map_or_else(|| format!("{project}_{key}"), str::to_owned);
        let mut aliases = endpoint["aliases"].as_array().cloned().unwrap_or_default();
        // Docker's name server also knows each name with that of the network behind it.
        for alias in
            names.iter().flat_map(|name| [name.clone(), format!("{name}.{network}")]).map(Value::from)
        {
            if !aliases.contains(&alias) {
                aliases.push(alias);
            }
        }
        endpoint["aliases"] = aliases.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn derived(text: &str) -> Result<Value, ClusterError> {
        derive(&Config::of(text), "run", &mut Vec::new())
    }

    #[test]
    fn replicas_keep_the_names_that_compose_gives_them() {
        let all = derived(
            "services: {db: {deploy: {replicas: 2}}, app: {depends_on: {db: {condition: c}}, links: [db]}}",
        );
        let all = all.unwrap();
        let aliases = all["db-2"]["networks"]["default"]["aliases"].as_array().unwrap();
        for name in ["db", "db.shop_default", "shop-db-2", "shop_db_2"] {
            assert!(aliases.contains(&name.into()), "{name} in {aliases:?}");
        }
        assert_eq!(all["db-2"]["deploy"], json!({}));
        assert_eq!(
            all["app"]["depends_on"],
            json!({ "db-1": { "condition": "c" }, "db-2": { "condition": "c" } })
        );
        assert_eq!(all["app"]["links"], json!(["db-1:db"]));
    }

    #[test]
    fn no_service_depends_on_a_spare_one() {
        for is_node in [false, true] {
            let text = "services: {db: {}, new: {scale: 2}, app: {depends_on: {db: {}, new: {}}}}";
            let mut all = derived(text).unwrap();
            hold_back(&mut all, "new", is_node);
            assert_eq!(all["app"]["depends_on"], json!({ "db": {} }));
            assert_eq!(all.get("new-2").is_some(), is_node);
        }
    }

    #[test]
    fn fixed_names_and_ports_are_left_to_the_user() {
        let text =
            "services: {db: {container_name: main, ports: [1]}, side: {network_mode: 'container:main'}}";
        let all = derived(text).unwrap();
        assert_eq!((&all["db"]["container_name"], &all["db"]["ports"]), (&json!("run-db"), &Value::Null));
        assert!(all["db"]["networks"]["default"]["aliases"].as_array().unwrap().contains(&"main".into()));
        assert_eq!(all["side"]["network_mode"], "service:db");
    }

    #[test]
    fn service_that_reaches_beyond_the_run_is_refused() {
        for setting in ["network_mode: host", "pid: 'container:x'", "volumes_from: ['container:x']"] {
            let error = derived(&format!("services: {{a: {{{setting}}}}}")).unwrap_err().to_string();
            assert!(error.contains(setting.split(':').next().unwrap()), "{error}");
        }
    }
}
