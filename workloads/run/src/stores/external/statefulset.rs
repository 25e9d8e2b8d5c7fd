//! Opens the pods of a StatefulSet that exists.

use crate::failure::Failure;
use crate::request::Pods;
use crate::setup::store::Instead;
use cluster::ClusterError;
use cluster::faults::{Fault, FaultSet};
use cluster::task::WaitFor;
use external::{Chosen, Subject};
use remote::kubernetes::{Choice, StatefulSet};
use std::path::Path;

impl Pods {
    /// Reads the StatefulSet of the request, if it names one.
    pub fn open(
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
}

fn ask<T>(cluster: impl Future<Output = Result<T, ClusterError>>) -> Result<T, Failure> {
    let answer = tokio::runtime::Builder::new_current_thread().enable_all().build()?.wait_for(cluster);
    answer.map_err(|error| {
        if error.is_usage() { Failure::Usage(error.to_string()) } else { Failure::Unknown(error.to_string()) }
    })
}

/// `--dry-run`.
pub(super) fn dry_run(subject: &Subject, workloads: &[Chosen], faults: &FaultSet) -> Option<Instead> {
    let set = subject.stateful_set()?;
    let workloads: Vec<&str> = workloads.iter().map(Chosen::name).collect();
    let faults: Vec<Fault> = faults.iter().collect();
    let mut lines = set.describe(&faults);
    lines.push(format!("write to the store through the adapter, with the workload {}", workloads.join(", ")));
    let names: Vec<String> = faults.iter().map(Fault::to_string).collect();
    lines.extend((!names.is_empty()).then(|| format!("inject the faults {}", names.join(", "))));
    let plan = format!("A run on {} would:\n- {}\n", subject.name(), lines.join("\n- "));
    Some(Instead::DryRun { plan, rights: ask(set.check_rights(&faults)) })
}
