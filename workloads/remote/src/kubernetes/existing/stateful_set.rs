//! What a StatefulSet consists of, and which faults it can have.

use super::super::Kubectl;
use super::super::waiting::{items, text, why_waiting};
use super::status::{container_status, running_container};
use cluster::faults::{Family, Fault, FaultSet};
use cluster::testbed::Need;
use cluster::{ClusterError, Lack, Spec};
use serde_json::Value;

/// The annotation with which a pod tells kubectl its main container.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";
const ONLY: &str = "pods that exist get only kills, deletions, pauses and whole cuts of links";

/// The flags that name a StatefulSet.
#[derive(Clone, Debug, Default)]
pub struct Choice {
    pub context: String,
    pub namespace: String,
    pub name: String,
    /// The image of the ephemeral containers.
    pub image: String,
    /// The store's container; `None` for kubectl's default.
    pub container: Option<String>,
    /// The TCP ports for clients; empty for those that the pods declare.
    pub ports: Vec<u16>,
}

/// A StatefulSet whose pods all ran when it was read.
#[derive(Clone, Debug)]
pub struct StatefulSet {
    pub(super) kubectl: Kubectl,
    pub(super) image: String,
    pub(super) container: String,
    pub(super) ports: Vec<u16>,
    /// In the order of their numbers.
    pub(super) pods: Vec<String>,
    images: Vec<(String, String)>,
    /// Why links cannot be cut.
    no_links: Option<&'static str>,
}

impl StatefulSet {
    /// Reads the StatefulSet and its pods, and changes nothing.
    ///
    /// # Errors
    /// If the cluster does not answer or refuses, or the StatefulSet is unfit for a run.
    pub async fn survey(choice: &Choice) -> Result<StatefulSet, ClusterError> {
        let Choice { context, namespace, name, .. } = choice;
        // kubectl would take the context's namespace.
        if namespace.is_empty() {
            return Err(ClusterError::Spec("the namespace has no name; name it with --namespace".to_owned()));
        }
        let kubectl = Kubectl::connect(context).await?.in_namespace(namespace);
        let set = kubectl.get(&[&format!("statefulset/{name}"), "--ignore-not-found"]).await?;
        let Some(count) = set["spec"]["replicas"].as_u64() else {
            return Err(ClusterError::Spec(format!(
                "the namespace {namespace} has no StatefulSet {name}; `kubectl get statefulsets --all-namespaces` \
                 lists them"
            )));
        };
        if !(1..=Spec::NODES_MAX as u64).contains(&count) {
            let text = format!("{name} has {count} replicas; scale it to between 1 and {}", Spec::NODES_MAX);
            return Err(ClusterError::Spec(text));
        }
        let first = set["spec"]["ordinals"]["start"].as_u64().unwrap_or(0);
        let names: Vec<String> = (first..first + count).map(|number| format!("{name}-{number}")).collect();
        let pods = kubectl.list("pods", &selector(&names)).await?;
        StatefulSet::of_pods(kubectl, choice, names, &pods).map_err(ClusterError::Spec)
    }

    fn of_pods(
        kubectl: Kubectl,
        choice: &Choice,
        names: Vec<String>,
        pods: &[Value],
    ) -> Result<StatefulSet, String> {
        let find = |name: &String| {
            let found = pods.iter().find(|pod| pod["metadata"]["name"] == **name);
            found.ok_or_else(|| format!("pod {name} does not exist; wait until all pods run"))
        };
        let pods = names.iter().map(find).collect::<Result<Vec<&Value>, String>>()?;
        let containers = items(&pods[0]["spec"]["containers"]);
        let known: Vec<&str> = containers.iter().map(|container| text(&container["name"])).collect();
        let default =
            pods[0]["metadata"]["annotations"][DEFAULT_CONTAINER].as_str().or(known.first().copied());
        let container = choice.container.as_deref().or(default).unwrap_or_default();
        if !known.contains(&container) {
            let known = known.join(", ");
            return Err(format!("the pods have no container {container}; --container takes {known}"));
        }
        if let Some(pod) = pods.iter().find(|pod| running_container(pod, container).is_none()) {
            return Err(why_waiting(pod));
        }
        let declared = containers.iter().flat_map(|container| items(&container["ports"]));
        let declared = declared.filter(|port| port["protocol"] == "TCP");
        let declared = declared.filter_map(|port| u16::try_from(port["containerPort"].as_u64()?).ok());
        let mut ports = if choice.ports.is_empty() { declared.collect() } else { choice.ports.clone() };
        let mut seen = std::collections::BTreeSet::new();
        ports.retain(|port| seen.insert(*port));
        if ports.is_empty() {
            return Err("the pods declare no TCP port; name those of the adapter with --ports".to_owned());
        }
        let no_links = if pods.iter().any(|pod| pod["spec"]["hostNetwork"] == true) {
            Some("the pods use their machines' network (hostNetwork), whose links Assay does not cut")
        } else if pods.iter().any(|pod| items(&pod["status"]["podIPs"]).len() > 1) {
            Some("the pods have addresses of two families, and only the first would be cut")
        } else {
            None
        };
        let statuses = pods.iter().map(|pod| container_status(pod, container));
        let images =
            statuses.map(|status| format!("{} ({})", text(&status["image"]), text(&status["imageID"])));
        let images = names.iter().cloned().zip(images).collect();
        let (image, container) = (choice.image.clone(), container.to_owned());
        Ok(StatefulSet { kubectl, image, container, ports, pods: names, images, no_links })
    }

    /// The names of the pods.
    pub fn pods(&self) -> &[String] {
        &self.pods
    }

    /// Each pod, with the name and the id of the store's image.
    pub fn images(&self) -> &[(String, String)] {
        &self.images
    }

    /// Why the pods cannot meet a need.
    pub fn lack(&self, need: Need) -> Option<Lack> {
        match need {
            Need::Messages => Lack::always("only a --program has single messages"),
            Need::Pods if self.pods.len() == 1 => Lack::always(
                "Assay never deletes a majority, and this is the only pod; scale the StatefulSet",
            ),
            Need::Pods => None,
            Need::Links => Lack::always(self.no_links?),
            Need::Leader => Lack::always("a StatefulSet does not tell which pod leads"),
            Need::TimeOfDay | Need::Drift | Need::Uptime => Lack::of_remote_clocks(),
            _ => Lack::always(ONLY),
        }
    }

    /// Splits faults into those that the pods can have, and the others.
    pub fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>) {
        let (known, others): (Vec<Fault>, Vec<Fault>) = faults.iter().partition(|fault| {
            matches!(fault, Fault::Kill(_) | Fault::Delete(_) | Fault::Pause(_) | Fault::Partition(_))
        });
        let (possible, mut left_out) =
            cluster::faults::possible(&FaultSet::from_iter(known), |need| self.lack(need));
        for fault in others {
            let is_of_clocks = fault.family() == Family::Clock;
            let lack = if is_of_clocks { Lack::of_remote_clocks() } else { Lack::always(ONLY) };
            left_out.extend(lack.map(|lack| (fault, lack)));
        }
        (possible, left_out)
    }
}

/// Selects pods by the label in which their StatefulSet repeats their name.
pub(super) fn selector(pods: &[String]) -> String {
    format!("statefulset.kubernetes.io/pod-name in ({})", pods.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn survey(choice: &Choice, change: impl FnOnce(&mut Value)) -> Result<StatefulSet, String> {
        let ports = json!([{ "containerPort": 7001, "protocol": "TCP" }, { "containerPort": 7002, "protocol": "UDP" }]);
        let mut pod = json!({
            "metadata": { "name": "db-0" },
            "spec": { "containers": [{ "name": "db", "ports": ports }] },
            "status": { "containerStatuses": [{ "name": "db", "containerID": "x://1", "state": { "running": {} } }] },
        });
        change(&mut pod);
        StatefulSet::of_pods(Kubectl::fake("false"), choice, vec!["db-0".to_owned()], &[pod])
    }

    #[test]
    fn pods_name_their_container_and_ports() {
        let set = survey(&Choice::default(), |_| {}).unwrap();
        assert_eq!((set.container.as_str(), &set.ports, set.lack(Need::Links)), ("db", &vec![7001], None));
        let error = survey(&Choice::default(), |pod| pod["spec"]["containers"][0]["ports"] = Value::Null);
        assert!(error.unwrap_err().contains("--ports"));
        let error = survey(&Choice { container: Some("web".to_owned()), ..Choice::default() }, |_| {});
        assert!(error.unwrap_err().ends_with("--container takes db"));
    }

    #[test]
    fn links_of_a_machine_are_not_cut() {
        let set = survey(&Choice::default(), |pod| pod["spec"]["hostNetwork"] = true.into()).unwrap();
        assert!(set.lack(Need::Links).unwrap().text.contains("hostNetwork"));
    }
}
