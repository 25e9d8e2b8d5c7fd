//! Where workers run, and the commands that reach them.

use crate::cluster::kubernetes::{Kubectl, Namespace};
use crate::cluster::remote::{RemoteError, Shell};
use crate::failure::Failure;
use futures_util::future::try_join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fmt, str::FromStr};
use tokio::process::Command;

/// The hidden subcommand.
const WORKER: &str = "worker";
const WORKERS_MAX: usize = 1000;

/// The value of `--on`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum On {
    /// This many child processes.
    Local(usize),
    /// One worker for each name. A host may be named several times.
    Ssh(Vec<String>),
    /// This many pods of an Indexed Job.
    Kubernetes(usize),
}

impl On {
    /// The further machines with workers; `None` if they are not known in advance.
    pub(crate) fn hosts(&self) -> Option<Vec<String>> {
        match self {
            On::Local(_) => Some(Vec::new()),
            On::Ssh(hosts) => Some(hosts.clone()),
            On::Kubernetes(_) => None,
        }
    }

    pub(crate) fn count(&self) -> usize {
        match self {
            On::Local(count) | On::Kubernetes(count) => *count,
            On::Ssh(hosts) => hosts.len(),
        }
    }

    pub(crate) fn is_local(&self) -> bool {
        matches!(self, On::Local(_))
    }
}

impl FromStr for On {
    type Err = String;

    fn from_str(text: &str) -> Result<On, String> {
        let on = match text.split_once(':') {
            Some(("local", count)) => count.parse().ok().map(On::Local),
            Some(("kubernetes", count)) => count.parse().ok().map(On::Kubernetes),
            Some(("ssh", hosts)) if !hosts.split(',').any(str::is_empty) => {
                Some(On::Ssh(hosts.split(',').map(str::to_owned).collect()))
            }
            Some(_) | None => None,
        };
        on.filter(|on| (1..=WORKERS_MAX).contains(&on.count())).ok_or_else(|| {
            format!("write local:N, ssh:HOST,HOST or kubernetes:N, for 1 to {WORKERS_MAX} workers")
        })
    }
}

impl fmt::Display for On {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            On::Local(count) => write!(f, "local:{count}"),
            On::Ssh(hosts) => write!(f, "ssh:{}", hosts.join(",")),
            On::Kubernetes(count) => write!(f, "kubernetes:{count}"),
        }
    }
}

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
