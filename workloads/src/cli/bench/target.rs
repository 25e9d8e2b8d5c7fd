//! The flags of `assay bench` that name its target.

use super::args::{BenchArgs, Suite};
use crate::{
    bench::{Target, access},
    cli::{Failure, access::greet},
    cluster::{System, etcd_dir, remote::Site},
    load::{self, Endpoint, Security},
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

impl BenchArgs {
    /// The system of `--vs`.
    pub(super) fn second_target(&self) -> Result<Option<Target>, Failure> {
        let Some(text) = &self.vs else { return Ok(None) };
        Ok(Some(match self.second_flags()? {
            Some(flags) => Target::Protocol(Box::new(self.protocol(&flags)?)),
            None => self.named("--vs", text)?,
        }))
    }

    pub(super) fn target(&self) -> Result<Target, Failure> {
        let etcd = |system: &str| system == "etcd" || system.starts_with("etcd:");
        let compares =
            matches!(self.suite, Some(Suite::Etcd | Suite::Large)) || self.vs.as_deref().is_some_and(etcd);
        if self.etcd_bin.is_some() && !etcd(&self.system) && !compares {
            return Err(Failure::Usage("--etcd-bin belongs to --system etcd; add that".into()));
        }
        if self.of_program.subject().is_some() {
            return Ok(Target::Protocol(Box::new(self.protocol(&self.of_program)?)));
        }
        if !self.endpoints.is_empty() && self.has_distant_workers() {
            return Ok(Target::Distant(self.endpoints.clone()));
        }
        if !self.endpoints.is_empty() {
            return Target::running(&self.endpoints, &self.access.security());
        }
        self.named("--system", &self.system)
    }

    /// Whether this command starts a store.
    pub(super) fn starts_store(&self) -> bool {
        let is_started = |system: &str| !system.starts_with("endpoints:");
        (self.endpoints.is_empty() && is_started(&self.system)) || self.vs.as_deref().is_some_and(is_started)
    }

    /// Moves a cluster that is to be started to the hosts of a site, if there is one.
    pub(super) fn on_hosts(&self, target: Target, site: Option<&Arc<dyn Site>>) -> Result<Target, Failure> {
        let (Target::Start { system, .. }, Some(site)) = (&target, site) else { return Ok(target) };
        let nodes = self.nodes.or(site.size()).unwrap_or(self.nodes());
        match site.size().filter(|hosts| *hosts < nodes) {
            Some(hosts) => {
                Err(Failure::Usage(format!("--nodes {nodes}: each needs a host, but --hosts names {hosts}")))
            }
            None => Ok(Target::Start { system: system.clone(), nodes, site: Some(Arc::clone(site)) }),
        }
    }

    fn named(&self, flag: &str, text: &str) -> Result<Target, Failure> {
        match text.strip_prefix("endpoints:").filter(|_| self.has_distant_workers()) {
            Some(urls) => Ok(Target::Distant(urls.split(',').map(str::to_owned).collect())),
            None => Target::parse(flag, text, self.etcd_bin.as_deref(), self.nodes()),
        }
    }
}

impl Target {
    /// Parses `assay`, `assay:PROGRAM`, `etcd` (with the folder in `etcd_bin`), `etcd:FOLDER` or `endpoints:URL,URL`.
    pub(super) fn parse(
        flag: &str,
        text: &str,
        etcd_bin: Option<&Path>,
        nodes: usize,
    ) -> Result<Target, Failure> {
        if !(1..=9).contains(&nodes) {
            return Err(Failure::Usage(format!("--nodes {nodes}: choose 1 to 9")));
        }
        let (kind, rest) = text.split_once(':').unwrap_or((text, ""));
        let system = match (kind, rest) {
            ("assay", "") => System::Assay { program: std::env::current_exe()?, plant: None },
            ("assay", program) => System::Assay { program: PathBuf::from(program), plant: None },
            ("etcd", "") => match etcd_bin {
                Some(path) => System::Etcd { dir: etcd_dir(path) },
                None => {
                    return Err(Failure::Usage(format!(
                        "{flag} etcd needs --etcd-bin PATH, the folder that holds `etcd`"
                    )));
                }
            },
            ("etcd", folder) => System::Etcd { dir: etcd_dir(Path::new(folder)) },
            ("endpoints", urls) => {
                let urls: Vec<String> = urls.split(',').map(str::to_owned).collect();
                return Target::running(&urls, &Security::default());
            }
            _ => {
                return Err(Failure::Usage(format!(
                    "{flag}: there is no system `{text}`; write assay, etcd, etcd:FOLDER, assay:PROGRAM or \
                     endpoints:URL,URL; --vs also takes store:NAME, system-file:FILE, program:FILE, compose-file:FILE and \
                     env:NAME=VALUE"
                )));
            }
        };
        // Checks the program before any files are created.
        system.version().map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Target::Start { system, nodes, site: None })
    }

    /// A running store.
    pub(super) fn running(urls: &[String], security: &Security) -> Result<Target, Failure> {
        let endpoints: Result<Vec<Endpoint>, String> =
            urls.iter().map(|url| Endpoint::secure(url, security)).collect();
        let endpoints = endpoints.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
        reach(&endpoints)?;
        Ok(Target::Running(endpoints))
    }

    /// The flags that select this target.
    pub(super) fn config(&self) -> BTreeMap<String, String> {
        let pairs = match self {
            Target::Protocol(protocol) => return protocol.config.clone(),
            Target::Start { system: System::Etcd { dir }, nodes, .. } => {
                vec![("system", format!("etcd:{}", dir.display())), ("nodes", nodes.to_string())]
            }
            Target::Start { system: System::Assay { program, .. }, nodes, .. } => {
                let own = std::env::current_exe().is_ok_and(|own| own == *program);
                let system = if own { "assay".to_owned() } else { format!("assay:{}", program.display()) };
                vec![("system", system), ("nodes", nodes.to_string())]
            }
            Target::Running(endpoints) => {
                let urls: Vec<&str> = endpoints.iter().map(|endpoint| &*endpoint.url).collect();
                vec![("endpoints", urls.join(","))]
            }
            Target::Distant(urls) => vec![("endpoints", urls.join(","))],
        };
        pairs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// Checks that each endpoint accepts connections, and that the TLS flags match it.
pub(super) fn reach(endpoints: &[Endpoint]) -> Result<(), Failure> {
    load::check_reachable(endpoints)
        .map_err(|error| Failure::Usage(format!("{error}; is the store running there?")))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    for endpoint in endpoints {
        let access = access(endpoint).map_err(Failure::Usage)?;
        let greeted = runtime.block_on(greet(&endpoint.url, &access));
        greeted.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
    }
    Ok(())
}
