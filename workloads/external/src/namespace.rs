//! Creates and removes a run's keys in a cluster that is already up.

use crate::{RunError, Store};
use cluster::NodeIndex;

const FIRST: NodeIndex = NodeIndex(0);

impl Store {
    /// The start of the names of the run's keys, if the cluster is not the run's own.
    pub fn namespace(&self) -> Option<&str> {
        Some(&self.subject.endpoints()?.namespace)
    }

    pub(crate) async fn create_namespace(&self) -> Result<(), RunError> {
        let Some(scripts) = &self.scripts else { return Ok(()) };
        if scripts.file.has_driver() {
            let version = scripts.set_up_driver().await.map_err(|why| {
                let is_explained = why.kind == drivers::ErrorKind::Setting;
                let remedy =
                    if is_explained { "" } else { "; check the addresses, and whether the store needs TLS" };
                RunError::Setting(format!("--endpoints: {why}{remedy}"))
            })?;
            self.endpoint_version.get_or_init(|| version);
        }
        let Some(text) = scripts.file.endpoint_scripts.as_ref().and_then(|texts| texts.setup.as_ref()) else {
            return Ok(());
        };
        let output = scripts.run(FIRST, "setup", &scripts.logged(FIRST, text)).await;
        let remedy = "check the addresses, and the login and rights of --user";
        let output = output.map_err(|why| RunError::Setting(format!("--endpoints: {why}; {remedy}")))?;
        self.endpoint_version.get_or_init(|| output.lines().last().unwrap_or_default().to_owned());
        Ok(())
    }

    /// Returns a note if the keys stay.
    pub(crate) async fn remove_namespace(&self) -> Option<String> {
        let endpoints = self.subject.endpoints()?;
        let note = format!("the run's keys are still in the store, below {}", endpoints.namespace);
        if endpoints.keeps_keys {
            return Some(note);
        }
        let scripts = self.scripts.as_ref()?;
        // A driver that could not begin has written nothing.
        if scripts.file.has_driver()
            && self.endpoint_version.get().is_some()
            && let Err(why) = scripts.clean_up_driver().await
        {
            return Some(format!("{note}; remove them with the store's client: {why}"));
        }
        let text = scripts.file.endpoint_scripts.as_ref()?.cleanup.as_ref()?;
        let mut why = String::new();
        for node in self.testbed.indexes() {
            why = scripts.run(node, "cleanup", &scripts.logged(node, text)).await.err()?;
        }
        Some(format!("{note}; remove them with the store's client: {why}"))
    }
}
