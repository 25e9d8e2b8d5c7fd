//! The variables and the promise of a store's second version.

use super::SystemFile;
use cluster::Lack;
use cluster::testbed::Rollback;
use std::collections::BTreeMap;

impl SystemFile {
    /// The name and the value of the variable of `[environment]` that a value such as `$NEW_VERSION` stands for.
    fn referenced(&self, value: &str) -> Option<(&String, &String)> {
        self.environment.get_key_value(value.strip_prefix('$')?)
    }

    /// The variables that the new version sets.
    pub(crate) fn upgraded_variables(&self) -> BTreeMap<String, String> {
        let resolve = |(name, value): (&String, &String)| {
            (name.clone(), self.referenced(value).map_or(value, |(_, value)| value).clone())
        };
        self.upgrade.iter().flat_map(|upgrade| &upgrade.environment).map(resolve).collect()
    }

    /// The same file in the new version; `None` if it has none.
    pub fn upgraded(&self) -> Option<SystemFile> {
        let mut file = self.lack_of_upgrade().is_none().then(|| self.clone())?;
        file.environment.extend(self.upgraded_variables());
        file.upgrade = None;
        Some(file)
    }

    /// Whether a variable is meant to name the new version, and is empty.
    pub(super) fn is_unset_upgrade(&self, variable: &str) -> bool {
        let values = self.upgrade.iter().flat_map(|upgrade| upgrade.environment.values());
        values
            .filter_map(|value| self.referenced(value))
            .any(|(name, value)| name == variable && value.is_empty())
    }

    pub(super) fn lack_of_upgrade(&self) -> Option<Lack> {
        if self.upgrade.is_none() {
            return Lack::always("add [upgrade] to the system file");
        }
        let name = self.environment.keys().find(|name| self.is_unset_upgrade(name))?;
        Lack::always(format!("name the new version with --env {name}=VALUE"))
    }

    pub(crate) fn promised_rollback(&self) -> Option<Rollback> {
        self.upgrade.as_ref()?.rollback
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(upgrade: &str) -> Result<SystemFile, toml::de::Error> {
        toml::from_str(&format!(
            "port = 5\nenvironment = {{ VERSION = '1', NEXT = '' }}\n[upgrade]\n{upgrade}"
        ))
    }

    #[test]
    fn new_version_may_come_from_a_variable() {
        let mut file = file("environment.VERSION = '$NEXT'").unwrap();
        assert!(file.lack_of_upgrade().unwrap().text.contains("--env NEXT="));
        file.set("NEXT", "2").unwrap();
        assert_eq!(file.upgraded().unwrap().environment["VERSION"], "2");
    }

    #[test]
    fn rollback_has_three_values() {
        let promise = |value: &str| file(&format!("rollback = {value}")).map(|file| file.promised_rollback());
        assert_eq!(promise("true"), Ok(Some(Rollback::Always)));
        assert_eq!(promise("false"), Ok(None));
        assert_eq!(promise("'while-mixed'"), Ok(Some(Rollback::WhileMixed)));
        assert!(promise("'yes'").unwrap_err().to_string().contains("true, false or"));
    }
}
