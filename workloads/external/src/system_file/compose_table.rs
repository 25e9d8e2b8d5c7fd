//! `[compose]`: the user's compose files as the hosts of a system file.

use remote::compose::Survey;
use serde::Deserialize;
use std::path::PathBuf;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ComposeTable {
    /// Relative to the system file. Without any, those that compose uses in its folder.
    #[serde(default)]
    pub(super) files: Vec<PathBuf>,
    /// The services with an adapter.
    pub(crate) nodes: Vec<String>,
    /// Further services that faults hit.
    #[serde(default)]
    targets: Vec<String>,
    pub(crate) data_folder: Option<String>,
    /// Empty until compose has read the files.
    #[serde(skip)]
    pub(crate) survey: Survey,
}

impl ComposeTable {
    /// Those of `nodes` first.
    pub(crate) fn services(&self) -> Vec<String> {
        [&self.nodes[..], &self.targets].concat()
    }
}
