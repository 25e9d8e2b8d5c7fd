//! What a run would do to a StatefulSet, and whether the cluster allows it. Nothing here changes the cluster.

use super::StatefulSet;
use super::ephemeral::Role;
use cluster::ClusterError;
use cluster::faults::{Family, Fault};
use futures_util::future::{join_all, try_join_all};
use std::time::Duration;

/// The rights that neither the survey nor a dry run shows: verb, resource and subresource.
const RIGHTS: [[&str; 3]; 4] =
    [["watch", "pods", ""], ["create", "pods", "exec"], ["get", "pods", "log"], ["list", "events", ""]];

/// Time in which a disruption budget counts a pod that has just returned.
const BUDGET_LAG: Duration = Duration::from_secs(6);

fn deletes(faults: &[Fault]) -> bool {
    faults.iter().any(|fault| fault.family() == Family::Delete)
}

impl StatefulSet {
    /// Asks the API server whether it would allow a run with these faults.
    ///
    /// # Errors
    /// A missing right, or the refusal of Pod Security or another admission rule.
    pub async fn check_rights(&self, faults: &[Fault]) -> Result<(), ClusterError> {
        let lacks = async |[verb, resource, part]: [&str; 3]| {
            let asked = self
                .kubectl
                .run(&["auth", "can-i", verb, resource, &format!("--subresource={part}")], "")
                .await;
            asked.err().map(|_| format!("{verb} {resource}/{part}").trim_end_matches('/').to_owned())
        };
        let missing: Vec<String> = join_all(RIGHTS.map(&lacks)).await.into_iter().flatten().collect();
        if !missing.is_empty() {
            return Err(ClusterError::Spec(format!(
                "the context's user may not {}; grant the rights that `assay manual kubernetes` lists",
                missing.join(", ")
            )));
        }
        let (network, processes) = Role::for_faults(faults);
        for role in [network].into_iter().chain(processes) {
            self.kubectl
                .add_container(&self.pods[0], role.container(&self.image, &self.container), true)
                .await?;
        }
        if deletes(faults) {
            try_join_all(self.pods.iter().map(|pod| self.evict(pod, BUDGET_LAG, true))).await?;
        }
        Ok(())
    }

    /// The changes of a run with these faults, a line for each.
    pub fn describe(&self, faults: &[Fault]) -> Vec<String> {
        let StatefulSet { image, container, .. } = self;
        let (network, processes) = Role::for_faults(faults);
        let ports = self.ports.iter().map(u16::to_string).collect::<Vec<_>>().join(", ");
        let add = |role: Role, job: &str| {
            let rights = match role.capabilities() {
                [] => "without rights".to_owned(),
                all => format!("as root with {}", all.join(", ")),
            };
            format!("add an ephemeral container of {image} to each pod, {rights}, to {job}")
        };
        let cuts = if network == Role::Links { " and to cut links between the pods" } else { "" };
        let mut lines = vec![
            format!("use the pods {}", self.pods.join(", ")),
            add(network, &format!("reach the ports {ports}{cuts}")),
        ];
        lines.extend(processes.map(|role| add(role, &format!("pause or kill the container {container}"))));
        lines.extend(deletes(faults).then(|| { let count = self.pods.len();
format!("delete pods, with their own grace period, as far as disruption budgets allow, and never a majority: \
                 at most {} of {count} are down", count / 2)}));
        lines
    }
}
