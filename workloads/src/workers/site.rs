//! Where workers run, and the commands that reach them.

use futures_util::future::try_join_all;
use remote::kubernetes::{Kubectl, Namespace};
use remote::{RemoteError, Shell};
use run::failure::Failure;
use run::request::{On, Remote, Request, StoreName};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use tokio::process::Command;

/// The hidden subcommand.
const WORKER: &str = "worker";

/// The place of the workers, with the settings that reach it.
#[derive(Clone, Debug)]
pub(crate) enum Site {
    Local { count: usize },
    Ssh { hosts: Vec<String>, config: Option<PathBuf> },
    Kubernetes { count: usize, context: String, image: String },
}

/// The name of each worker's place, and the command that carries its streams.
type Commands = Vec<(String, Command)>;

impl Site {
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Site::Local { .. })
    }

    /// Prepares the workers' places. The namespace of pods must outlive them.
    pub(super) async fn launch(&self) -> Result<(Commands, Option<Namespace>), Failure> {
        match self {
            Site::Local { count } => {
                let program = std::env::current_exe()?;
                let child = |_| {
                    let mut command = Command::new(&program);
                    command.arg(WORKER);
                    ("local".to_owned(), command)
                };
                Ok(((0..*count).map(child).collect(), None))
            }
            Site::Ssh { hosts, config } => {
                let commands = over_ssh(hosts, config.as_deref()).await;
                Ok((commands.map_err(|error| Failure::Usage(format!("--on: {error}")))?, None))
            }
            Site::Kubernetes { count, context, image } => {
                let namespace = Namespace::new(&Kubectl::connect(context).await?).await?;
                Ok((namespace.start_job(image, &["assay", WORKER], *count).await?, Some(namespace)))
            }
        }
    }
}

async fn over_ssh(hosts: &[String], config: Option<&Path>) -> Result<Commands, RemoteError> {
    let install = async |host| {
        let shell = Shell::ssh(host, config)?;
        Ok::<_, RemoteError>((host, (shell.install_assay().await?, shell)))
    };
    let distinct: BTreeSet<&str> = hosts.iter().map(String::as_str).collect();
    let installed = BTreeMap::from_iter(try_join_all(distinct.into_iter().map(install)).await?);
    let command = |host: &String| {
        let (program, shell) = &installed[host.as_str()];
        (host.clone(), shell.command([program, WORKER]).into())
    };
    Ok(hosts.iter().map(command).collect())
}

impl Site {
    /// `None` without `--on`.
    pub(crate) fn of(on: Option<&On>, remote: &Remote) -> Result<Option<Site>, Failure> {
        let Some(on) = on.cloned() else { return Ok(None) };
        Ok(Some(match (on, remote.context.clone().zip(remote.image.clone())) {
            (On::Local(count), _) => Site::Local { count },
            (On::Ssh(hosts), _) => Site::Ssh { hosts, config: remote.ssh_config.clone() },
            (On::Kubernetes(count), Some((context, image))) => Site::Kubernetes { count, context, image },
            (On::Kubernetes(_), None) => {
                let text = "--on kubernetes:N needs --context NAME, and an --image with `assay` on its PATH";
                return Err(Failure::Usage(text.into()));
            }
        }))
    }
}

/// The request that each worker gets, without a seed.
pub(crate) fn request_of_worker(request: &Request) -> Result<Request, Failure> {
    if request.hosts.remote.is_named(request.hosts.cluster) || request.pods.statefulset.is_some() {
        let text = "--on: each worker starts the nodes on its own machine; leave out --cluster, --hosts and --statefulset";
        return Err(Failure::Usage(text.into()));
    }
    Ok(request.with(|request| {
        request.series.on = None;
        request.hosts.remote = Remote::default();
        request.seed = None;
        // Otherwise the worker would take a `store.toml` in its own folder.
        if !request.store.speaks_protocol() && request.running.endpoints.is_empty() {
            request.store.name.get_or_insert_with(|| StoreName::named("assay".to_owned()));
        }
        request.output.out = None;
    }))
}
