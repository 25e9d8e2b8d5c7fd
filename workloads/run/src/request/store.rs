//! The store of a request.

use super::stores::{self, StoreName};
use super::text::{self, variable};
use crate::failure::Failure;
use crate::ready_stores::Entry;
use crate::ready_stores::in_compose::{self, Found};
use external::SystemFile;
use external::recognition::Hints;
use remote::compose::Files;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The store under test. The default is Assay's server.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
#[command(group(clap::ArgGroup::new("subject").args(["program", "store", "system_file", "compose_file"]).multiple(true)))]
#[command(group(clap::ArgGroup::new("adapted").args(["compose_file"])))]
pub struct Store {
    /// A program that speaks Maelstrom's protocol. Every node runs it, and exchanges lines of JSON on standard input and
    /// output. --workload names some of the protocol's workloads.
    #[arg(long, alias = "bin", value_name = "FILE")]
    #[serde(with = "text")]
    pub program: Option<PathBuf>,
    /// The store: assay, etcd, or a ready store of `assay list`, such as nats or postgresql. A ready store
    /// is a built-in --system-file with safe settings. Beside --compose-file, it says which store the services are
    /// [default: that of ./store.toml, or else assay].
    #[arg(id = "store", long = "store", conflicts_with_all = ["program", "system_file", "adapter"], value_name = "NAME", ignore_case = true, hide_possible_values = true, value_parser = stores::any())]
    #[serde(rename = "store", with = "text")]
    pub name: Option<StoreName>,
    /// Your own store, in a file such as `assay init` writes. The file says how the nodes start, and which adapter passes
    /// requests on to them. --workload is that of --program [default: as in the file].
    #[arg(long, value_name = "FILE", conflicts_with = "program")]
    #[serde(with = "text")]
    pub system_file: Option<PathBuf>,
    /// A store in a compose file, which runs as a project of its own. Assay recognises well-known stores; others need --nodes-from
    /// and --adapter. Repeat the flag for several files. A folder such as `.` stands for the files that compose uses in it.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["program", "system_file"])]
    #[serde(with = "text")]
    pub compose_file: Vec<PathBuf>,
    /// Services of the --compose-file that faults hit, separated by commas. Each of their containers is a node
    /// [default: the servers of the store that Assay recognises].
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub nodes_from: Vec<String>,
    /// Further services of the --compose-file that faults hit and that need no adapter, such as the store behind an application.
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose_file")]
    pub targets: Vec<String>,
    /// Data folder in the containers of --nodes-from, for disk and file faults [default: the only writable volume].
    #[arg(long, value_name = "PATH", requires = "compose_file", conflicts_with_all = ["program", "system_file"], value_parser = inner_folder)]
    pub data_folder: Option<String>,
    /// Let the services of a compose file reach beyond their project: other machines, this one, and docker's socket.
    #[arg(long)]
    pub allow_outside: bool,
    /// Program that passes requests on to the services of the --compose-file. One runs for each of --nodes-from, or for
    /// each pod of a StatefulSet.
    #[arg(long, value_name = "FILE", requires = "adapted")]
    #[serde(with = "text")]
    pub adapter: Option<PathBuf>,
    /// Set an environment variable of the --program or --compose-file, or replace one in the [environment] of the --store or --system-file.
    /// A ready store takes VERSION=SERIES, and a server also PROGRAMS=FOLDER and CONFIG=FILE.
    #[arg(long, value_name = "NAME=VALUE", requires = "subject", value_parser = variable)]
    #[serde(with = "text")]
    pub env: Vec<(String, String)>,
    /// With `--scenario -`, the test sends and records all requests itself. The store needs no adapter then, and --workload
    /// only chooses the checks.
    #[arg(long)]
    pub own_client: bool,
    /// The text of the system file that `assay bench --url` stands for.
    #[arg(skip)]
    #[serde(skip)]
    pub system_text: Option<String>,
}

/// The pods of a StatefulSet that exists.
#[derive(Clone, Debug, Default, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Pods {
    /// Test the pods of a StatefulSet that exists in Kubernetes. Faults come from ephemeral containers of --image. --workload
    /// is that of --program.
    #[arg(long, value_name = "NAME", groups = ["subject", "adapted"], requires_all = ["context", "namespace", "image", "adapter"])]
    #[arg(conflicts_with_all = ["program", "store", "system_file", "compose_file", "on", "nodes", "nodes_from", "targets", "data_folder", "env", "latency", "loss", "duplication"])]
    pub statefulset: Option<String>,
    /// Namespace of the --statefulset.
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<String>,
    /// Container of the store in the pods of the --statefulset [default: that of `kubectl logs`].
    #[arg(long, value_name = "NAME")]
    pub container: Option<String>,
    /// TCP ports at which the --adapter reaches each pod, separated by commas [default: those that the pods declare].
    #[arg(long, value_name = "PORTS", value_delimiter = ',', value_parser = clap::value_parser!(u16).range(1..))]
    pub ports: Vec<u16>,
    /// Show what the run would do to the --statefulset, check the rights for it, and change nothing.
    #[arg(long, conflicts_with = "on")]
    pub dry_run: bool,
}

/// Parses the path of a folder in a container.
fn inner_folder(text: &str) -> Result<String, &'static str> {
    match text.trim_end_matches('/') {
        path if path.starts_with('/') => Ok(path.to_owned()),
        _ => Err("write the absolute path of a folder in the container, such as /var/lib/db"),
    }
}

impl Store {
    pub fn ready_store(&self) -> Option<&'static Entry> {
        self.started_name()?.ready()
    }

    /// Beside compose files, `--store` only says what they run.
    fn started_name(&self) -> Option<&StoreName> {
        if self.compose_file.is_empty() { self.name.as_ref() } else { None }
    }

    /// The store in the compose files, unless they come with an adapter.
    ///
    /// # Errors
    /// If they have no known store, or several.
    pub fn recognised(&self) -> Result<Option<&'static Found>, Failure> {
        if !self.needs_recognition() {
            return Ok(None);
        }
        let hints = Hints {
            store: self.name.as_ref().map(StoreName::to_string),
            nodes: self.nodes_from.clone(),
            targets: self.targets.clone(),
            data_folder: self.data_folder.clone(),
            ..Hints::default()
        };
        in_compose::find(self.compose_files(), hints).map(Some)
    }

    fn needs_recognition(&self) -> bool {
        !self.compose_file.is_empty() && self.adapter.is_none()
    }

    /// The value of `--store`, unless it is a ready store.
    pub fn store_with_etcd_api(&self) -> Option<&str> {
        self.started_name()?.with_etcd_api()
    }

    /// Whether it is a program, or has adapters. Only the rules for flags ask this; other code asks the opened store.
    pub fn speaks_protocol(&self) -> bool {
        self.program.is_some() || self.has_system_file() || self.adapter.is_some()
    }

    pub fn has_system_file(&self) -> bool {
        self.ready_store().is_some()
            || self.system_file.is_some()
            || self.system_text.is_some()
            || self.needs_recognition()
    }

    /// `false` also if the system file has a mistake, which the run reports.
    pub fn has_compose_files(&self) -> bool {
        let has_table = |(file, _): (SystemFile, _)| file.compose_files().is_some();
        !self.compose_file.is_empty()
            || self.system_file.is_some() && self.read_system_file().ok().flatten().is_some_and(has_table)
    }

    pub fn read_system_file(&self) -> Result<Option<(SystemFile, &Path)>, Failure> {
        if let Some(text) = &self.system_text {
            let file =
                SystemFile::of_text(text).map_err(|error| Failure::Usage(format!("--url: {error}")))?;
            return Ok(Some((file, Path::new("--url"))));
        }
        let mut found = match &self.system_file {
            Some(path) if self.own_client => match SystemFile::read_for_own_client(path) {
                Ok(file) => Some((file, &**path)),
                Err(error) => return Err(Failure::Usage(format!("--system-file: {error}"))),
            },
            None if self.needs_recognition() => self.recognised()?.map(Found::system_file),
            Some(_) | None => stores::system_file(self.ready_store(), self.system_file.as_deref())?,
        };
        if let Some((file, _)) = &mut found
            && self.allow_outside
        {
            file.allow_outside();
        }
        Ok(found)
    }

    /// The input of compose for `--compose-file`.
    pub fn compose_files(&self) -> Files {
        let variables = self.env.iter().cloned().collect();
        Files { paths: self.compose_file.clone(), variables, allows_outside: self.allow_outside }
    }

    /// The flag that names what is tested.
    pub fn flag(&self) -> &'static str {
        match (&self.program, self.compose_file.first()) {
            (Some(_), _) => "--program",
            _ if self.system_text.is_some() => "--url",
            (None, Some(_)) => "--compose-file",
            (None, None) if self.ready_store().is_some() => "--store",
            (None, None) if self.system_file.is_none() && self.adapter.is_some() => "--statefulset",
            (None, None) => "--system-file",
        }
    }
}
