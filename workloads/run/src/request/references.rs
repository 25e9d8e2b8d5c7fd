//! A stored request has references to variables in the place of its secrets.

use super::Request;
use crate::failure::Failure;
use external::Model;
use std::path::Path;

impl Request {
    /// Takes the secrets from the environment.
    ///
    /// # Errors
    /// Names a variable that is missing.
    pub fn with_secrets(mut self) -> Result<Request, Failure> {
        // A later --env replaces an earlier one, whose secret is then not needed.
        let all = std::mem::take(&mut self.store.env);
        let is_last = |at: &usize| all[at + 1..].iter().all(|(name, _)| *name != all[*at].0);
        self.store.env = (0..all.len()).filter(is_last).map(|at| all[at].clone()).collect();
        let mut missing = Vec::new();
        let request = self
            .with_references(&mut |name| secrets::value_of(name).map_err(|error| missing.push(error)).ok());
        missing.first().map_or(Ok(request), |missing| Err(Failure::Usage(missing.to_string())))
    }

    /// Replaces each reference by the value for its name.
    pub fn with_references(&self, value: &mut dyn FnMut(&str) -> Option<String>) -> Request {
        self.with(|Request { store, maelstrom, running, guarantee, load, .. }| {
            let values = store.env.iter_mut().map(|(_, value)| value).chain(&mut maelstrom.arguments);
            let addresses = running.endpoints.iter_mut().chain(&mut running.access.user);
            for text in values.chain(addresses).chain(&mut load.scenario_text) {
                *text = secrets::restore(text, value);
            }
            for model in guarantee.model.iter_mut().chain(&mut guarantee.generator) {
                let text = secrets::restore(model.text(), value);
                if text != model.text() {
                    *model = Model::new(&text, Path::new(""));
                }
            }
        })
    }
}
