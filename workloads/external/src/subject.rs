//! The store under test: a program, the servers of a system file, or services of compose files.

use crate::form::{Channel, Compose, Form, Pods, System};
use crate::protocol::message::is_client;
use crate::protocol::services::is_service;
use crate::{Conditions, Endpoints, Placement, Program, RunError, SystemFile, executable};
use cluster::faults::{Family, Fault, FaultSet, Shape, Switch, Target, Turns, UnknownFault};
use cluster::testbed::Need;
use cluster::{Kind, Lack, Spec};
use remote::Site;
use remote::compose::{Containers, Files, Outline, Replica, Survey};
use remote::kubernetes::StatefulSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A store behind Maelstrom's protocol, checked but not started.
#[derive(Clone, Debug)]
pub struct Subject {
    pub(crate) form: Arc<dyn Form>,
    /// The file that names it, as the user wrote it.
    pub(crate) name: String,
    /// The names of all nodes. The first `members` serve clients.
    pub(crate) ids: Vec<String>,
    pub(crate) members: usize,
    /// Whether a test sends all requests itself, so that no adapter runs.
    pub(crate) has_own_client: bool,
    /// Replaces `final-reads` of a system file.
    final_limit: Option<Duration>,
    /// The default of `--faults` for a store without a system file.
    assumed_faults: Option<String>,
    is_application: bool,
}

fn numbered(nodes: usize) -> Vec<String> {
    (1..=nodes).map(|number| format!("n{number}")).collect()
}

/// Whether the first `members` containers are stateless, and a later one is not.
fn is_application(replicas: &[Replica], members: usize) -> bool {
    let (nodes, targets) = replicas.split_at(members);
    nodes.iter().all(|node| node.is_stateless) && targets.iter().any(|target| !target.is_stateless)
}

/// The names of the containers as nodes, and the number of those that belong to the services `served`.
fn names_of(replicas: &[Replica], served: &[String]) -> (Vec<String>, usize) {
    let members = replicas.iter().filter(|replica| served.contains(&replica.service)).count();
    // The protocol has other uses for some names.
    let is_free = |replica: &Replica| !is_client(&replica.name) && !is_service(&replica.name);
    let mut ids: Vec<String> = replicas.iter().map(|replica| replica.name.clone()).collect();
    if !replicas[..members].iter().all(is_free) {
        ids.splice(..members, numbered(members));
    }
    (ids, members)
}

impl Subject {
    /// A program that every node runs.
    ///
    /// # Errors
    /// If the file cannot be run, or the number of nodes is impossible. The text names the remedy.
    pub fn program(path: &Path, nodes: usize, conditions: Conditions) -> Result<Subject, RunError> {
        Subject::of_program(Program { conditions, ..Program::new(path, numbered(nodes)) })
    }

    /// The same with all settings.
    ///
    /// # Errors
    /// Also if a name of a node is impossible.
    pub fn of_program(program: Program) -> Result<Subject, RunError> {
        let (path, nodes) = (program.path.clone(), program.nodes.clone());
        let members = nodes.len();
        let program = Program { path: executable::check(&path)?, ..program };
        let subject = Subject::new(program.clone(), &path, nodes, members)?;
        program.check_names().map(|()| subject)
    }

    /// The store of the system file at `path`, on hosts of this kind.
    ///
    /// # Errors
    /// If the file does not fit the hosts, or the number of nodes is impossible.
    pub fn system(path: &Path, file: SystemFile, kind: Kind, nodes: usize) -> Result<Subject, RunError> {
        if kind == Kind::Compose && file.image.is_none() {
            let why = "the file names no `image` for containers; add one, or use --cluster netns or local";
            return Err(RunError::Setting(why.to_owned()));
        }
        Subject::placed(path, file, Placement::ThisMachine(kind), nodes)
    }

    fn placed(
        path: &Path,
        file: SystemFile,
        placement: Placement,
        nodes: usize,
    ) -> Result<Subject, RunError> {
        if file.compose.is_some() {
            let why =
                "with [compose], the nodes are containers on this machine; leave out --cluster and --hosts";
            return Err(RunError::Setting(why.to_owned()));
        }
        if file.start.is_empty() && file.running.is_none() {
            let why = "missing field `start`; name the command of the server, or a compose file in [compose]; for a store that \
                       already runs, add --endpoints";
            return Err(RunError::Setting(why.to_owned()));
        }
        let ids = file.roles(nodes).take(Spec::NODES_MAX + 1).map(|role| role.name).collect();
        Subject::new(System { file: Arc::new(file), placement }, path, ids, nodes)
    }

    /// The containers of the services `served`, each with an adapter, and those of `targets`, which only faults hit.
    /// `data` is the data folder of the first ones; `None` for the only writable volume of each.
    ///
    /// # Errors
    /// If the adapter cannot be run, compose refuses the files, or a service cannot be a node.
    pub async fn compose(
        files: Files,
        served: Vec<String>,
        targets: Vec<String>,
        adapter: &Path,
        data: Option<String>,
    ) -> Result<Subject, RunError> {
        let adapter = executable::check(adapter)?;
        let names = files.variable_names();
        if let Some(name) = files.variables.keys().find(|name| !names.contains(*name)) {
            return Err(RunError::Setting(format!(
                "the files use no variable `{name}`; leave it out of --env"
            )));
        }
        let surveyed = Containers::survey(&files, &[&served[..], &targets].concat(), data.as_deref()).await;
        let Survey { replicas, start_limit, has_fixed_addresses, .. } =
            surveyed.map_err(|error| RunError::Setting(error.to_string()))?;
        let (ids, members) = names_of(&replicas, &served);
        let no_disk = replicas[..members].iter().find_map(|replica| replica.no_disk.clone());
        // A folder such as `.` would read badly in a sentence.
        let named = files.paths.first().filter(|path| path.file_name().is_some()).cloned();
        let name = named.or_else(|| files.list().ok()?.into_iter().next()).unwrap_or_default();
        let form =
            Compose { files, served, targets, adapter, data, no_disk, start_limit, has_fixed_addresses };
        let is_application = is_application(&replicas, members);
        Ok(Subject { is_application, ..Subject::new(form, &name, ids, members)? })
    }

    /// The store of a system file with `[compose]`.
    ///
    /// # Errors
    /// If compose refuses the files, or a service cannot be a node.
    pub async fn system_in_compose(path: &Path, mut file: SystemFile) -> Result<Subject, RunError> {
        let (Some(files), Some(table)) = (file.compose_files(), &mut file.compose) else {
            return Err(RunError::Setting("the file has no [compose]".to_owned()));
        };
        let services = [table.services(), table.spares.clone()].concat();
        let surveyed = Containers::survey(&files, &services, table.data_folder.as_deref()).await;
        table.set_survey(surveyed.map_err(|error| RunError::Setting(error.to_string()))?);
        let outlines = Outline::all(&files, &services).await;
        table.set_outlines(outlines.map_err(|error| RunError::Setting(error.to_string()))?);
        let (ids, members) = names_of(&table.survey.replicas, &table.nodes);
        let is_application = is_application(&table.survey.replicas, members);
        let form = System { file: Arc::new(file), placement: Placement::ThisMachine(Kind::Compose) };
        Ok(Subject { is_application, ..Subject::new(form, path, ids, members)? })
    }

    fn new(
        form: impl Form + 'static,
        path: &Path,
        ids: Vec<String>,
        members: usize,
    ) -> Result<Subject, RunError> {
        if members == 0 || ids.len() > Spec::NODES_MAX {
            let nodes = members.max(ids.len());
            return Err(RunError::Setting(format!("{nodes} nodes: choose 1 to {}", Spec::NODES_MAX)));
        }
        Ok(Subject {
            form: Arc::new(form),
            name: path.display().to_string(),
            ids,
            members,
            has_own_client: false,
            final_limit: None,
            assumed_faults: None,
            is_application: false,
        })
    }

    /// The store of a system file on the hosts of a site.
    ///
    /// # Errors
    /// If the number of nodes is impossible there.
    pub fn system_on(
        path: &Path,
        file: SystemFile,
        site: Arc<dyn Site>,
        nodes: usize,
    ) -> Result<Subject, RunError> {
        let subject = Subject::placed(path, file, Placement::Remote(Arc::clone(&site)), nodes)?;
        if let Some(hosts) = site.size().filter(|hosts| *hosts < subject.ids.len()) {
            let nodes = subject.ids.join(", ");
            return Err(RunError::Setting(format!(
                "each of {nodes} needs a host, but --hosts names {hosts}"
            )));
        }
        Ok(subject)
    }

    /// The pods of the StatefulSet `name`, each with an adapter.
    ///
    /// # Errors
    /// If the adapter cannot be run.
    pub fn pods(name: &str, set: StatefulSet, adapter: &Path) -> Result<Subject, RunError> {
        let (ids, members) = (set.pods().to_vec(), set.pods().len());
        let form = Pods { set, adapter: executable::check(adapter)? };
        Subject::new(form, &Path::new("statefulset").join(name), ids, members)
    }

    /// The user's own compose files, if the nodes are their containers.
    pub fn compose_files(&self) -> Option<Files> {
        self.form.compose_files()
    }

    /// Whether several runs of the user's compose files can each have all that the files ask for.
    pub fn has_movable_containers(&self) -> bool {
        self.form.has_movable_containers()
    }

    /// Whether the nodes are containers that keep their data in a target, such as a service in front of its database.
    pub fn is_application(&self) -> bool {
        self.is_application
    }

    /// What the user should know before the nodes get the disks that these faults need.
    pub fn note_on_disks(&self, mut faults: impl Iterator<Item = Fault>) -> Option<String> {
        let is_in_containers = self.compose_files().is_some()
            || self.system_file().is_some_and(|(_, kind)| kind == Kind::Compose);
        let needs_disks = faults.any(|fault| fault.needs_disks() || fault.family() == Family::File);
        if is_in_containers && needs_disks { remote::compose::disk_helper_note() } else { None }
    }

    pub fn stateful_set(&self) -> Option<&StatefulSet> {
        self.form.stateful_set()
    }

    /// The length of each fault, if the store needs another than the usual one.
    pub fn default_fault_time(&self) -> Option<Duration> {
        self.form.fault_time()
    }

    #[must_use]
    pub fn with_own_client(self, has_own_client: bool) -> Subject {
        Subject { has_own_client, ..self }
    }

    #[must_use]
    pub fn with_final_limit(self, final_limit: Option<Duration>) -> Subject {
        Subject { final_limit, ..self }
    }

    #[must_use]
    pub fn with_assumed_faults(self, names: String) -> Subject {
        Subject { assumed_faults: Some(names), ..self }
    }

    pub fn assumed_faults(&self) -> Option<&str> {
        self.assumed_faults.as_deref()
    }

    /// The time that the user gives the store after healing. It replaces both the usual limit and the long wait.
    pub(crate) fn final_limit(&self) -> Option<Duration> {
        self.final_limit.or_else(|| self.system_file()?.0.time_limits.final_reads)
    }

    /// The file that names it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The names of all nodes.
    pub fn nodes(&self) -> &[String] {
        &self.ids
    }

    /// Number of nodes that serve clients. They come first.
    pub fn members(&self) -> usize {
        self.members
    }

    /// The system file, and the kind of its hosts.
    pub fn system_file(&self) -> Option<(&SystemFile, Kind)> {
        self.form.system_file().map(|(file, placement)| (file, placement.kind_on_host()))
    }

    /// The hosts of a system file's servers.
    pub fn placement(&self) -> Option<&Placement> {
        self.form.system_file().map(|(_, placement)| placement)
    }

    /// Set if the cluster of a system file is already up.
    pub fn endpoints(&self) -> Option<&Endpoints> {
        self.system_file()?.0.running.as_ref()
    }

    pub(crate) fn is_remote(&self) -> bool {
        self.placement().and_then(Placement::site).is_some()
    }

    /// Whether the nodes speak the protocol themselves, without adapters.
    pub fn is_program(&self) -> bool {
        self.form.routed().is_some()
    }

    /// Whether a run needs no network, since Assay carries all messages.
    pub fn can_run_offline(&self) -> bool {
        self.form.routed().is_some()
    }

    pub fn channel(&self) -> &'static Channel {
        self.form.channel()
    }

    /// Where its nodes run, for the results.
    pub fn hosts_name(&self) -> String {
        self.form.hosts_name()
    }

    /// Why the store cannot meet a need on this machine. On [`Kind::Netns`], the process must have entered its namespaces.
    pub fn lack(&self, need: Need) -> Option<Lack> {
        self.form.lack(need).or_else(|| match need {
            Need::Spares => {
                let hosts = self.placement().and_then(Placement::site).and_then(|site| site.size());
                Lack::of_spares(self.members, hosts)
            }
            _ => None,
        })
    }

    /// Why there are too few nodes for a fault.
    pub fn too_small(&self, fault: Fault) -> Option<Lack> {
        let nodes = if fault.needs().contains(&Need::Links) { self.ids.len() } else { self.members };
        let least = fault.nodes_min();
        (nodes < least).then(|| Lack { text: format!("it needs {least} nodes or more"), of_machine: false })
    }

    /// Parses the value of `--faults`. The names `kill`, `pause`, `partition` and `delete` stand for one fault each, on a minority.
    /// `upgrade` stands for that of all members, and for a rollback if the store promises one. `syscall` leaves out the faults that need
    /// a promise of their own.
    ///
    /// # Errors
    /// The first unknown name.
    pub fn faults(&self, text: &str) -> Result<FaultSet, UnknownFault> {
        let own = self.system_file().map(|(file, _)| file.own_faults()).unwrap_or_default();
        FaultSet::parse(text, &own, |name| {
            if name == Family::Upgrade.name() {
                let has_rollback =
                    self.system_file().is_some_and(|(file, _)| file.promised_rollback().is_some());
                let switches = [Switch::Rolling].into_iter().chain(has_rollback.then_some(Switch::Rollback));
                return Some(switches.map(Fault::Upgrade).collect());
            }
            if name == Family::Syscall.name() {
                let is_meant =
                    |fault: &Fault| fault.family() == Family::Syscall && !fault.needs_own_promise();
                return Some(Fault::all().filter(is_meant).collect());
            }
            let short = self.on_minority().into_iter().find(|fault| fault.family().name() == name);
            let custom = || {
                own.iter().copied().find(|fault| fault.to_string() == format!("{}-{name}", Family::Custom))
            };
            // System files could call a fault of their own `delete`, `message` or `backup` before these were families.
            let is_known = || {
                ![Family::Delete, Family::Message, Family::Backup].map(Family::name).contains(&name)
                    && FaultSet::parse(name, &[], |_| None).is_ok()
            };
            custom().filter(|_| !is_known()).or(short).map(|fault| vec![fault])
        })
    }

    /// The shortest name of a fault in `--faults`.
    pub fn fault_name(&self, fault: Fault) -> String {
        if self.on_minority().contains(&fault) { fault.family().to_string() } else { fault.to_string() }
    }

    /// Of one or two nodes, one is hit.
    fn on_minority(&self) -> [Fault; 4] {
        let (target, shape) =
            if self.members < 3 { (Target::One, Shape::One) } else { (Target::Minority, Shape::Minority) };
        [Fault::Kill(target), Fault::Pause(target), Fault::Partition(shape), Fault::Delete(target)]
    }

    /// The parameters of a fault plan that follow from the nodes.
    pub fn turns(&self) -> Turns {
        let mut turns = Turns::default();
        (turns.nodes, turns.members) = (self.ids.len(), self.members);
        turns
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn application_has_stateless_nodes_and_a_target_with_data() {
        let replica = |is_stateless| Replica {
            name: String::new(),
            service: String::new(),
            no_disk: None,
            is_stateless,
        };
        assert!(is_application(&[true, true, false].map(replica), 2));
        // A store may keep its data in the container itself, and must then be asked for its folder.
        assert!(!is_application(&[true].map(replica), 1));
        assert!(!is_application(&[true, true].map(replica), 1));
        assert!(!is_application(&[true, false, false].map(replica), 2));
    }
}
