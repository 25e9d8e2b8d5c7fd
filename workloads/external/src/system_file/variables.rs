//! The environment of a system file's scripts.

use super::requirements::packages;
use super::server_choice::{CONFIG, OWN_PATH, PROGRAMS};
use super::system_keys::GroupName;
use super::{Role, SystemFile};
use crate::toml_file::{SystemError, suggestion, unknown};
use cluster::NodeIndex;
use std::collections::BTreeMap;
use std::path::Path;

impl SystemFile {
    /// The value of a variable of the file's `environment`.
    pub fn variable(&self, name: &str) -> Option<&String> {
        self.environment.get(name)
    }

    /// Replaces a variable of the file's `environment`.
    ///
    /// # Errors
    /// If the file has no such variable.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), SystemError> {
        if self.driver.is_some_and(|driver| driver.reads(name))
            || self.compose.as_ref().is_some_and(|table| table.has_variable(name))
            || self.compose_files().is_some_and(|files| files.variable_names().contains(name))
        {
            self.environment.entry(name.to_owned()).or_default();
        }
        set(&mut self.environment, &self.path, name, value)?;
        if self.running.is_some() && !self.is_in_force(name) {
            return Err(SystemError(format!(
                "{name}: a running store keeps its settings; change them there"
            )));
        }
        let Some(server) = &mut self.server else { return Ok(()) };
        server
            .update(&mut self.environment, name, Path::new(""))
            .map_err(|why| SystemError(format!("{name}: {why}")))
    }

    /// The variables of `[vary]`, each with the values from which a search draws. No list is empty.
    pub fn varied(&self) -> &BTreeMap<String, Vec<String>> {
        &self.vary
    }

    /// Whether a variable describes the store under test.
    pub(crate) fn is_in_force(&self, name: &str) -> bool {
        if self.has_driver() && name.starts_with("TLS") {
            return true;
        }
        if let Some(scripts) = self.endpoint_scripts.as_ref()
            && self.running.is_some()
        {
            return scripts.variables.iter().any(|variable| variable == name);
        }
        !self.is_unset_upgrade(name)
            && self
                .server
                .as_ref()
                .is_none_or(|server| ![PROGRAMS, CONFIG].contains(&name) && !server.replaces(name))
    }

    /// The variables that are the same on all nodes.
    pub(crate) fn common_variables(&self) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::from([("PACKAGES".to_owned(), packages().display().to_string())]);
        variables.extend(self.compose.iter().flat_map(|table| table.values.clone()));
        variables.extend(self.environment.clone());
        variables
            .extend(self.server.iter().map(|server| ("CONFIG_TEXT".to_owned(), server.config.text.clone())));
        variables
    }

    /// A script that searches the folders of `path` first. Its lines keep their numbers.
    pub(crate) fn with_path(&self, script: &str) -> String {
        let own = self.server.as_ref().map(|_| OWN_PATH.to_owned());
        let folders: String =
            own.into_iter().chain(self.search_path.iter().map(|folder| format!("{}:", folder.0))).collect();
        if folders.is_empty() {
            script.to_owned()
        } else {
            format!("export PATH=\"{folders}$PATH\"; {script}")
        }
    }

    /// The variables of a node's scripts, besides `DATA` and `ASSAY`. `addresses` are those of all nodes.
    pub(crate) fn variables(
        &self,
        node: NodeIndex,
        members: usize,
        addresses: &[String],
    ) -> BTreeMap<String, String> {
        let Role { name, number, .. } = self.role(node, members);
        let first = members - self.spares;
        let is_spare = (first..members).contains(&node.0);
        let own = [
            ("NODE", name),
            ("NUMBER", number.to_string()),
            ("IP", addresses[node.0].clone()),
            ("IPS", addresses[..if is_spare { node.number() } else { first }].join(" ")),
            ("PORT", self.own_port(node.0).unwrap_or(self.port).to_string()),
        ];
        let mut variables =
            BTreeMap::from([("JOINS".to_owned(), if is_spare { "yes" } else { "no" }.to_owned())]);
        if self.endpoint_scripts.is_some() || self.has_driver() {
            let ports = vec![self.port.to_string(); members].join(" ");
            let defaults = [("PORTS", &*ports), ("NAMESPACE", "assay"), ("LOGIN", ""), ("PASSWORD", "")];
            variables.extend(defaults.map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        let replica = self.compose.as_ref().and_then(|table| table.survey.replicas.get(node.0));
        variables.extend(replica.map(|replica| ("SERVICE".to_owned(), replica.service.clone())));
        if let Some(table) = &self.compose {
            let port = |node| self.own_port(node).unwrap_or(self.port).to_string();
            variables.insert("PORTS".to_owned(), (0..members).map(port).collect::<Vec<_>>().join(" "));
            variables.extend(table.addresses(addresses));
        }
        variables.extend(self.common_variables());
        let own =
            own.into_iter().chain(self.running.iter().flat_map(|endpoints| endpoints.variables(node.0)));
        variables.extend(own.map(|(name, value)| (name.to_owned(), value)));
        let mut rest = &addresses[members..];
        for (GroupName(name), group) in &self.groups {
            let of_group = rest.split_off(..usize::from(group.nodes));
            let name = name.to_uppercase();
            variables.insert(format!("{name}_IPS"), of_group.unwrap_or_default().join(" "));
            variables.extend(group.port.map(|port| (format!("{name}_PORT"), port.to_string())));
        }
        variables
    }
}

/// Replaces a variable of the file at `path`.
pub(crate) fn set(
    all: &mut BTreeMap<String, String>,
    path: &Path,
    name: &str,
    value: &str,
) -> Result<(), SystemError> {
    let Some(variable) = all.get_mut(name) else {
        let text = if all.is_empty() {
            format!("`{name}`: {} has no [environment]", path.display())
        } else {
            unknown("variable", name, all.keys().map(String::as_str))
        };
        return Err(SystemError(format!("{text}{}", suggestion(&text))));
    };
    value.clone_into(variable);
    Ok(())
}
