//! The flags of `assay run` for the pods of a StatefulSet that exists.

use crate::cli::{Failure, print};
use crate::cluster::ClusterError;
use crate::cluster::faults::{Fault, FaultSet};
use crate::cluster::kubernetes::{Choice, StatefulSet};
use cluster::task::WaitFor;
use program::{Chosen, Subject};
use std::path::Path;

#[derive(Clone, Debug, Default, PartialEq, clap::Args)]
pub(super) struct StatefulSetArgs {
    /// Test the pods of a StatefulSet that exists in Kubernetes. Faults come from ephemeral containers of --image. --workload
    /// is that of --program.
    #[arg(long, value_name = "NAME", groups = ["subject", "adapted"], requires_all = ["context", "namespace", "image", "adapter"])]
    #[arg(conflicts_with_all = ["on", "nodes", "nodes_from", "targets", "data_folder", "env", "latency", "loss", "duplication"])]
    pub(super) statefulset: Option<String>,
    /// Namespace of the --statefulset.
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,
    /// Container of the store in the pods of the --statefulset [default: that of `kubectl logs`].
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
    /// TCP ports at which the --adapter reaches each pod, separated by commas [default: those that the pods declare].
    #[arg(long, value_name = "PORTS", value_delimiter = ',', value_parser = clap::value_parser!(u16).range(1..))]
    ports: Vec<u16>,
    /// Show what the run would do to the --statefulset, check the rights for it, and change nothing.
    #[arg(long, conflicts_with = "on")]
    pub(super) dry_run: bool,
}

impl StatefulSetArgs {
    /// Reads the StatefulSet that the flags name, if they name one.
    pub(super) fn open(
        &self,
        context: Option<&str>,
        image: Option<&str>,
        adapter: Option<&Path>,
    ) -> Result<Option<Subject>, Failure> {
        let (Some(name), Some(namespace), Some(context), Some(image), Some(adapter)) =
            (&self.statefulset, &self.namespace, context, image, adapter)
        else {
            return Ok(None);
        };
        let set = ask(StatefulSet::survey(&Choice {
            context: context.to_owned(),
            namespace: namespace.clone(),
            name: name.clone(),
            image: image.to_owned(),
            container: self.container.clone(),
            ports: self.ports.clone(),
        }))?;
        Subject::pods(name, set, adapter)
            .map(Some)
            .map_err(|error| Failure::Usage(format!("--adapter: {error}")))
    }

    /// The flags that name the pods again, each with its value.
    pub(super) fn words(&self) -> impl Iterator<Item = (&'static str, String)> {
        let ports: Vec<String> = self.ports.iter().map(u16::to_string).collect();
        let flags = [
            ("namespace", self.namespace.clone()),
            ("statefulset", self.statefulset.clone()),
            ("container", self.container.clone()),
            ("ports", (!ports.is_empty()).then(|| ports.join(","))),
        ];
        flags.into_iter().filter_map(|(flag, value)| Some((flag, value?)))
    }
}

fn ask<T>(cluster: impl Future<Output = Result<T, ClusterError>>) -> Result<T, Failure> {
    let answer = tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(cluster);
    answer.map_err(|error| match error.is_usage() {
        true => Failure::Usage(error.to_string()),
        false => Failure::Unknown(error.to_string()),
    })
}

/// `--dry-run`.
pub(super) fn dry_run(subject: &Subject, workloads: &[Chosen], faults: &FaultSet) -> Result<u8, Failure> {
    let Some(set) = subject.stateful_set() else { return Ok(0) };
    let workloads: Vec<&str> = workloads.iter().map(Chosen::name).collect();
    let faults: Vec<Fault> = faults.iter().collect();
    let mut lines = set.describe(&faults);
    lines.push(format!("write to the store through the adapter, with the workload {}", workloads.join(", ")));
    let names: Vec<String> = faults.iter().map(Fault::to_string).collect();
    lines.extend((!names.is_empty()).then(|| format!("inject the faults {}", names.join(", "))));
    print(&format!("A run on {} would:\n- {}\n", subject.name(), lines.join("\n- ")))?;
    ask(set.check_rights(&faults))?;
    print("The cluster allows that. Nothing was changed.\n").map(|()| 0)
}
