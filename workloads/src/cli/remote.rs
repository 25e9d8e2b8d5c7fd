//! The flags for other machines: SSH hosts and Kubernetes.

use super::{ClusterArg, Failure};
use crate::cluster::{
    ClusterError,
    etcd::fault_names,
    faults::FaultSet,
    kubernetes::{Kubectl, Pods, Rights},
    remote::{Site, SshHosts, serve, wait_for_agent},
};
use checker::render::visible;
use cluster::task::WaitFor;
use program::SystemFile;
use std::{
    fmt::Display,
    io::{self, Write},
    path::PathBuf,
    sync::Arc,
};

#[derive(Clone, Debug, Default, PartialEq, clap::Args)]
pub(super) struct RemoteArgs {
    /// Hosts of --cluster ssh, separated by commas, as `ssh` takes them. HOST=ADDRESS names the address at which the other
    /// hosts reach one [default: the address of the login].
    #[arg(long, value_name = "HOSTS", value_delimiter = ',')]
    pub(super) hosts: Vec<String>,
    /// Configuration file for `ssh` [default: your own].
    #[arg(long, value_name = "FILE")]
    pub(super) ssh_config: Option<PathBuf>,
    /// Context of `kubectl`.
    #[arg(long, value_name = "NAME")]
    pub(super) context: Option<String>,
    /// Image of the containers that Assay creates in Kubernetes.
    #[arg(long, value_name = "IMAGE")]
    pub(super) image: Option<String>,
    /// Class of the volumes of --cluster kubernetes [default: a folder on the disk of each pod's node].
    #[arg(long, value_name = "CLASS")]
    pub(super) storage_class: Option<String>,
    /// Follows from other flags.
    #[arg(skip)]
    pub(super) rights: Rights,
}

impl RemoteArgs {
    /// The same flags, with the least rights for the pods of a store under a value of `--faults`. Wrong names are reported later.
    pub(super) fn for_faults(&self, names: &str, has_latency: bool, file: Option<&SystemFile>) -> RemoteArgs {
        let mut rights = file.map_or_else(
            || Rights::for_faults(&FaultSet::parse(names, &[], fault_names).unwrap_or_default()),
            |file| file.rights_of_pods(names),
        );
        rights.cuts_links |= has_latency;
        RemoteArgs { rights, ..self.clone() }
    }

    /// Reaches the hosts of a kind of cluster; `None` for the kinds on this machine.
    pub(super) fn site(&self, cluster: ClusterArg) -> Result<Option<Arc<dyn Site>>, Failure> {
        let usage = |text: &str| Err(Failure::Usage(text.to_owned()));
        match (cluster, self.hosts.is_empty()) {
            (ClusterArg::Ssh, true) => usage("--cluster ssh needs --hosts, such as --hosts db1,db2,db3"),
            (ClusterArg::Ssh | ClusterArg::Auto, false) => {
                survey(SshHosts::survey(&self.hosts, self.ssh_config.as_deref()))
            }
            (_, false) => usage("--hosts belongs to --cluster ssh; leave out --hosts or --cluster"),
            (ClusterArg::Kubernetes, true) => match &self.image {
                Some(image) => survey(self.pods(image)),
                None => usage(
                    "--cluster kubernetes needs --image, with a shell, iptables and the store's programs",
                ),
            },
            (_, true) => Ok(None),
        }
    }

    async fn pods(&self, image: &str) -> Result<Pods, ClusterError> {
        let context = match &self.context {
            Some(context) => context.clone(),
            None => Kubectl::current_context().await?,
        };
        let pods =
            Pods::survey(&Kubectl::connect(&context).await?, image, self.storage_class.clone(), self.rights)
                .await?;
        let _ = writeln!(
            io::stderr(),
            "pods in the namespace {} of the context {}",
            pods.namespace(),
            visible(&context)
        );
        if let Err(error) = pods.isolate().await {
            let reason = error.to_string();
            let _ = writeln!(io::stderr(), "note: other pods may reach the servers: {}", visible(&reason));
        }
        Ok(pods)
    }

    /// Whether the nodes of a kind of cluster are on other machines.
    pub(super) fn is_named(&self, cluster: ClusterArg) -> bool {
        let is_here =
            matches!(cluster, ClusterArg::Auto | ClusterArg::Netns | ClusterArg::Local | ClusterArg::Compose);
        !is_here || !self.hosts.is_empty()
    }

    /// The flags that were given, each with its value.
    pub(super) fn words(&self) -> impl Iterator<Item = (&'static str, String)> {
        let flags = [
            ("hosts", (!self.hosts.is_empty()).then(|| self.hosts.join(","))),
            ("ssh-config", self.ssh_config.as_ref().map(|path| path.display().to_string())),
            ("context", self.context.clone()),
            ("image", self.image.clone()),
            ("storage-class", self.storage_class.clone()),
        ];
        flags.into_iter().filter_map(|(flag, value)| Some((flag, value?)))
    }
}

fn survey<S: Site + 'static>(
    site: impl Future<Output = Result<S, impl Display>>,
) -> Result<Option<Arc<dyn Site>>, Failure> {
    let site = tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(site);
    Ok(Some(Arc::new(site.map_err(|error| Failure::Usage(error.to_string()))?)))
}

/// `assay agent`.
pub(super) fn agent(waits: bool) -> Result<u8, Failure> {
    let served = if waits { wait_for_agent() } else { serve() };
    served.map(|()| 0).map_err(|error| Failure::Unknown(error.to_string()))
}
