//! Reaches the other machines of a request: SSH hosts and Kubernetes.

use crate::failure::Failure;
use crate::request::{Cluster, Remote};
use checker::render::visible;
use cluster::ClusterError;
use cluster::etcd::fault_names;
use cluster::faults::FaultSet;
use cluster::task::WaitFor;
use external::SystemFile;
use remote::kubernetes::{Kubectl, Pods, Rights};
use remote::{Site, SshHosts};
use std::fmt::Display;
use std::io::Write;
use std::sync::Arc;

impl Remote {
    /// The same machines, with the least rights for the pods of a store under a value of `--faults`. Wrong names are reported later.
    pub fn for_faults(&self, names: &str, has_latency: bool, file: Option<&SystemFile>) -> Remote {
        let mut rights = file.map_or_else(
            || Rights::for_faults(&FaultSet::parse(names, &[], fault_names).unwrap_or_default()),
            |file| file.rights_of_pods(names),
        );
        rights.cuts_links |= has_latency;
        Remote { rights, ..self.clone() }
    }

    /// Reaches the hosts of a kind of cluster; `None` for the kinds on this machine.
    pub fn site(&self, cluster: Cluster) -> Result<Option<Arc<dyn Site>>, Failure> {
        let usage = |text: &str| Err(Failure::Usage(text.to_owned()));
        match (cluster, self.hosts.is_empty()) {
            (Cluster::Ssh, true) => usage("--cluster ssh needs --hosts, such as --hosts db1,db2,db3"),
            (Cluster::Ssh | Cluster::Auto, false) => {
                survey(SshHosts::survey(&self.hosts, self.ssh_config.as_deref(), self.allow_open_ports))
            }
            (_, false) => usage("--hosts belongs to --cluster ssh; leave out --hosts or --cluster"),
            (Cluster::Kubernetes, true) => match (&self.context, &self.image) {
                (Some(context), Some(image)) => survey(self.pods(context, image)),
                (None, _) => usage(
                    "--cluster kubernetes needs --context, so that it cannot hit a cluster by accident; \
                     `kubectl config get-contexts` lists the names for --context",
                ),
                (_, None) => usage(
                    "--cluster kubernetes needs --image, with a shell, iptables and the store's programs",
                ),
            },
            (_, true) => Ok(None),
        }
    }

    async fn pods(&self, context: &str, image: &str) -> Result<Pods, ClusterError> {
        let pods =
            Pods::survey(&Kubectl::connect(context).await?, image, self.storage_class.clone(), self.rights)
                .await?;
        let _ = writeln!(
            secrets::stderr(),
            "pods in the namespace {} of the context {}",
            pods.namespace(),
            visible(context)
        );
        if let Err(error) = pods.isolate().await {
            let reason = error.to_string();
            if !self.allow_open_ports {
                return Err(ClusterError::Spec(format!(
                    "other pods could reach the servers, since their NetworkPolicy was not created: {reason}; get the right to \
                     create networkpolicies, or accept that with --allow-open-ports"
                )));
            }
            let _ =
                writeln!(secrets::stderr(), "note: other pods may reach the servers: {}", visible(&reason));
        }
        Ok(pods)
    }
}

fn survey<S: Site + 'static>(
    site: impl Future<Output = Result<S, impl Display>>,
) -> Result<Option<Arc<dyn Site>>, Failure> {
    let site = tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(site);
    Ok(Some(Arc::new(site.map_err(|error| Failure::Usage(error.to_string()))?)))
}
