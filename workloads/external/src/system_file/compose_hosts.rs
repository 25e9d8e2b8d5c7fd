//! Joins `[compose]` with the other keys of a system file.

use super::SystemFile;
use super::compose_caveat::Caveat;
use remote::compose::{Files, Setup};
use std::path::{Path, PathBuf};

impl SystemFile {
    /// The compose files of `[compose]`, with the variables of `[environment]`.
    pub fn compose_files(&self) -> Option<Files> {
        let table = self.compose.as_ref()?;
        let mut paths: Vec<PathBuf> = table.files.iter().map(|file| self.folder().join(file)).collect();
        if paths.is_empty() {
            paths.push(self.folder().to_owned());
        }
        Some(Files { paths, variables: self.environment.clone(), allows_outside: table.allow_outside })
    }

    /// Lets the containers of `[compose]` reach beyond their project.
    pub fn allow_outside(&mut self) {
        if let Some(table) = &mut self.compose {
            table.allow_outside = true;
        }
    }

    pub(crate) fn compose_setup(&self, folder: &Path, has_disks: bool) -> Option<Setup> {
        let table = self.compose.as_ref()?;
        let mut setup = Setup::new(self.compose_files()?, table.services(), folder.to_owned());
        setup.disks = if has_disks { table.nodes.clone() } else { Vec::new() };
        setup.data.clone_from(&table.data_folder);
        setup.spares.clone_from(&table.spares);
        Some(setup)
    }

    /// Whether only the services of `nodes` run from the start; `None` without `[compose]`.
    pub fn are_all_services_nodes(&self) -> Option<bool> {
        let table = self.compose.as_ref()?;
        Some(
            table
                .survey
                .services
                .iter()
                .all(|service| table.nodes.contains(service) || table.spares.contains(service)),
        )
    }

    /// The caveats of `[compose]` that apply to the settings of its nodes.
    pub fn caveats(&self) -> Vec<Caveat> {
        self.compose.as_ref().map(|table| table.caveats()).unwrap_or_default()
    }

    /// The port of a node or target, if `[compose]` gives it one of its own.
    pub(super) fn own_port(&self, node: usize) -> Option<u16> {
        let table = self.compose.as_ref()?;
        table.ports.get(&table.survey.replicas.get(node)?.service).copied()
    }

    /// Why a service of `nodes` cannot have a disk.
    pub(crate) fn no_disk(&self) -> Option<String> {
        let table = self.compose.as_ref()?;
        let mut members =
            table.survey.replicas.iter().filter(|replica| table.nodes.contains(&replica.service));
        let why = members.find_map(|replica| replica.no_disk.as_ref())?;
        Some(why.replace("--data-folder PATH", "`data-folder` in [compose]"))
    }

    /// Why the other keys do not fit the presence or absence of `[compose]`.
    pub(super) fn contradiction_with_compose(&self) -> Option<String> {
        if self.port == 0 && (self.compose.is_some() || !self.start.is_empty()) {
            return Some(
                "missing field `port`; name the TCP port on which a node serves its clients".to_owned(),
            );
        }
        let table = self.compose.as_ref()?;
        if table.nodes.is_empty() {
            return Some("`nodes` in [compose] is empty; name the services that get requests".to_owned());
        }
        if let Some(service) = table.services().iter().find(|service| table.spares.contains(service)) {
            return Some(format!(
                "`spares` in [compose] names `{service}`, which runs from the start; name other services"
            ));
        }
        let is_unknown =
            |service: &&String| !table.services().contains(service) && !table.spares.contains(service);
        if let Some(service) = table.ports.keys().find(is_unknown) {
            return Some(format!(
                "`ports` in [compose] names `{service}`, which is no node or target; remove it"
            ));
        }
        if table.data_folder.as_ref().is_some_and(|folder| !folder.starts_with('/')) {
            return Some(
                "`data-folder` in [compose] is relative; write the absolute path in the container".to_owned(),
            );
        }
        let of_compose = [
            ("`start`", !self.start.is_empty()),
            ("`prepare`", self.prepare.is_some()),
            ("`start-in-turn`", self.start_in_turn),
            ("`nodes`", self.nodes.is_some()),
            ("`image`", self.image.is_some()),
            ("`user`", self.user.is_some()),
            ("[groups]", !self.groups.is_empty()),
            ("[server]", self.server.is_some()),
        ];
        let (key, _) = of_compose.into_iter().find(|(_, is_set)| *is_set)?;
        Some(format!(
            "{key} does not apply beside [compose], since the compose file says what runs; remove it"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::NodeIndex;
    use remote::compose::Replica;
    use std::fs;

    fn read(folder: &Path, keys: &str) -> Result<SystemFile, crate::toml_file::SystemError> {
        fs::write(folder.join("compose.yaml"), "services: {db: {command: '$SYNC'}}").unwrap();
        fs::write(folder.join("store.toml"), format!("port = 1\nadapter = 'a'\n{keys}")).unwrap();
        SystemFile::read(&folder.join("store.toml"))
    }

    #[test]
    fn keys_that_contradict_compose_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        for (keys, say) in [
            ("start = 'x'\ncompose.nodes = ['db']", "`start` does not apply"),
            ("compose.nodes = []", "is empty"),
            ("compose = { nodes = ['db'], spares = ['db'] }", "runs from the start"),
        ] {
            assert!(read(folder.path(), keys).unwrap_err().to_string().contains(say), "{keys}");
        }
    }

    #[test]
    fn variables_of_the_compose_file_can_be_set() {
        let folder = tempfile::tempdir().unwrap();
        let mut file = read(folder.path(), "compose.nodes = ['db']").unwrap();
        file.set("SYNC", "no").unwrap();
        assert!(file.set("SYNK", "no").is_err());
        assert_eq!(file.compose_files().unwrap().variables["SYNC"], "no");
    }

    #[test]
    fn nodes_have_the_names_of_their_containers() {
        let folder = tempfile::tempdir().unwrap();
        let mut file = read(folder.path(), "compose = { nodes = ['db'], targets = ['log'] }").unwrap();
        let replica = |(name, service): (&str, &str)| Replica {
            name: name.into(),
            service: service.into(),
            no_disk: None,
            is_stateless: false,
        };
        file.compose.as_mut().unwrap().survey.replicas =
            [("db-1", "db"), ("db-2", "db"), ("log", "log")].map(replica).into();
        assert_eq!(file.roles(2).map(|role| role.port).collect::<Vec<_>>(), [Some(1), Some(1), None]);
        let variables = file.variables(NodeIndex(1), 2, &["a", "b", "c"].map(str::to_owned));
        assert_eq!(["NODE", "SERVICE", "IPS"].map(|name| &*variables[name]), ["db-2", "db", "a b"]);
        file.environment.insert("SERVICE".into(), "own".into());
        assert_eq!(file.variables(NodeIndex(1), 2, &["a", "b", "c"].map(str::to_owned))["SERVICE"], "own");
    }
}
