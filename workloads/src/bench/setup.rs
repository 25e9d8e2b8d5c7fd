//! Turns the flags of `assay bench` into the stores of runs.

use crate::bench::request::{BenchArgs, Subject, has_containers};
use cluster::faults::Fault;
use cluster::task::WaitFor;
use cluster::testbed::Need;
use cluster::{Kind, System, etcd_dir};
use evidence::duration;
use external::{Placement, WorkloadName};
use load::{self, Endpoint};
use remote::Site;
use run::failure::Failure;
use run::request::{Cluster, Flag, Request, flags_of};
use run::runner::{PreparedStore, Recorded, RunSpec, Started, Stop};
use run::setup::{Run, Setting, StoreKind};
use run::stores;
use run::stores::bench::access;
use run::stores::etcd::EtcdApi;
use run::stores::{Deployment, Member};
use run::stores::{greet, open_here, open_running};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Workloads of etcd's API that share one phase, and allow every fault. A benchmark sends none of their operations.
const ONE_PHASE: &str = "register,set";

/// A store with its faults, checked but not started.
pub(crate) struct Setup {
    /// The endpoints of a store that was already running, and the prefix of the load's keys in it.
    pub guest: Option<(Vec<String>, String)>,
    /// Whether the store was already running, with any API.
    pub is_running: bool,
    /// Follows the name of a store that the benchmark starts.
    details: Option<String>,
    /// Takes the place of the name.
    url: Option<String>,
    /// The settings that select the store.
    selection: Vec<(String, String)>,
    store: Arc<dyn PreparedStore>,
    spec: RunSpec,
    /// The time that the objectives need after the last fault.
    calm: Duration,
}

impl Setup {
    pub(crate) async fn start(&self, dir: &Path, stop: &Stop) -> Result<Started, Failure> {
        Started::new(
            Arc::clone(&self.store),
            RunSpec { out: dir.to_owned(), own_findings: None, ..self.spec.clone() },
            self.calm,
            stop,
        )
        .await
    }

    pub(super) fn has_faults(&self) -> bool {
        !self.spec.faults.is_empty()
    }

    /// Tells that the faults may make the load last longer than its time limit.
    pub(super) fn extension(&self) -> Option<String> {
        let limit = duration::format(self.spec.time_limit);
        let failover = self.store.failover_limit().map(|most| {
            format!(
                ". If none has caused a failover, a further one may wait up to {} for it",
                duration::format(most)
            )
        });
        self.has_faults().then(|| {
            format!(
                "the load may last longer than --time-limit {limit}: it goes on until the store has had time to recover from each fault{}",
                failover.unwrap_or_default()
            )
        })
    }

    pub(super) fn name(&self, started: &Started) -> String {
        match (&self.details, &self.guest) {
            _ if let Some(url) = &self.url => url.clone(),
            (Some(details), _) => format!("{}{details}", started.system()),
            (None, Some((urls, _))) => urls.join(","),
            (None, None) => "the store of assay-server, in this process".to_owned(),
        }
    }

    /// The flags that select this store.
    pub(super) fn config(&self) -> BTreeMap<String, String> {
        let pairs = &self.selection;
        let mut config = BTreeMap::new();
        for (at, (flag, value)) in pairs.iter().enumerate() {
            // A repeated flag has a number after its name.
            let count = pairs[..=at].iter().filter(|(other, _)| other == flag).count();
            config.insert(if count == 1 { flag.clone() } else { format!("{flag} {count}") }, value.clone());
        }
        config
    }
}

impl BenchArgs {
    /// The store, and that of `--vs`. The process may move into namespaces, so no thread may have started.
    pub(crate) fn setups(&self) -> Result<(Setup, Option<Setup>), Failure> {
        let faults = self.run.faults.names.as_deref().unwrap_or("none");
        let site =
            self.remote.for_faults(faults, self.delays_servers(), None).site(self.run.hosts.cluster)?;
        if let Some((site, on)) = site.as_ref().zip(self.run.series.on.as_ref()) {
            site.admit(on.hosts());
        }
        let first = if self.store.speaks_protocol() {
            self.behind_protocol(self.first_subject())?
        } else if self.workload()?.kind == load::Kind::Store {
            // The store is in this process, so there is nothing to start.
            self.running(&[])?
        } else {
            self.with_etcd_api("--store", &self.first_system(), site.clone())?
        };
        let second = match (self.second_subject()?, &self.vs) {
            (Some(subject), _) => self.behind_protocol(subject)?,
            (None, Some(text)) => self.with_etcd_api("--vs", text, site)?,
            (None, None) => return Ok((first, None)),
        };
        let is_mixed = self.has_adapters() && !self.systems_with_etcd_api()?.is_empty();
        let is_alike = !is_mixed
            && first.spec.faults == second.spec.faults
            && first.spec.fault_time == second.spec.fault_time;
        if !is_alike && !first.spec.faults.is_empty() {
            let remedy =
                if is_mixed { "measure each alone" } else { "name single faults, and a --fault-time" };
            return Err(Failure::Usage(format!(
                "--faults: the two systems would get different faults; {remedy}"
            )));
        }
        Ok((first, Some(second)))
    }

    fn setup(
        &self,
        tested: Arc<dyn StoreKind>,
        workload: &'static str,
        mut request: Request,
        notes: Vec<String>,
    ) -> Result<Setup, Failure> {
        let is_routed = tested.properties().is_routed;
        if !is_routed && !self.delays_servers() {
            request.network.latency = None;
        }
        request.load.workload = Some(workload.to_owned());
        // They would be in every figure.
        request.load.activities.get_or_insert_with(|| run::setup::activities::NONE.to_owned());
        let setting = Setting { tested: Arc::clone(&tested), notes, baseline: None, program: String::new() };
        let Run { store, mut spec, .. } =
            setting.run(&tested.runs(&request)?[0], self.seed(), PathBuf::new())?;
        tested.enter(&request, &spec.faults)?;
        spec.notes.extend_from_slice(&self.notes);
        spec.recorded = if self.check.is_some() { Recorded::Sample } else { Recorded::Nothing };
        let cuts_clients = |fault: Fault| fault.needs().contains(&Need::ClientLinks);
        if self.has_distant_workers() && spec.faults.iter().any(cuts_clients) {
            let why = "the family `client` cuts off only the clients on this machine";
            if spec.faults.iter().all(cuts_clients) {
                return Err(Failure::Usage(format!("--faults: {why}; leave it out with --on")));
            }
            spec.faults = spec.faults.iter().filter(|fault| !cuts_clients(*fault)).collect();
            spec.required = spec.required.iter().filter(|fault| !cuts_clients(*fault)).collect();
            spec.notes.push(format!("{why}, and is left out"));
        }
        if self.metrics.is_some() && is_routed && spec.faults.iter().any(Fault::needs_disks) {
            return Err(Failure::Usage(
                "--faults: disks need namespaces, which would hide --metrics; leave one out".into(),
            ));
        }
        let calm = self.required().map(|slo| slo.recovery_time()).unwrap_or_default();
        Ok(Setup {
            guest: None,
            is_running: false,
            details: None,
            url: None,
            selection: Vec::new(),
            store,
            spec,
            calm,
        })
    }

    fn behind_protocol(&self, Subject { store, running, url }: Subject) -> Result<Setup, Failure> {
        let is_local = self.run.hosts.cluster == Cluster::Auto
            && !has_containers(&store)?
            && self.needs_own_network()?;
        let mut request = Request { store, ..self.request() };
        request.hosts.cluster = if is_local { Cluster::Local } else { self.run.hosts.cluster };
        request.hosts.nodes = self.run.hosts.nodes.clone();
        request.running = running;
        let mut notes = Vec::new();
        let subject = match open_running(&request, &mut notes)? {
            Some(running) => running,
            None => open_here(&request, &mut notes)?,
        };
        if let Some(ready) = request.store.ready_store()
            && is_local
            && request.running.endpoints.is_empty()
        {
            ready.check_loopback("--metrics or the other system needs the machine's network")?;
        }
        let variables: String =
            request.store.env.iter().map(|(name, value)| format!(" {name}={value}")).collect();
        let endpoints = request.running.endpoints.join(",");
        let is_running = !endpoints.is_empty();
        let hosts = if is_running { format!("at {endpoints}") } else { subject.hosts_name() };
        let details = Some(format!("{variables}, {} node(s), {hosts}", subject.members()));
        let selection = selection(&request, &subject);
        let workload = self.own_workload().map_or(WorkloadName::LinKv.name(), |own| own.name());
        Ok(Setup {
            details,
            is_running,
            url,
            selection,
            ..self.setup(Arc::new(subject), workload, request, notes)?
        })
    }

    fn with_etcd_api(&self, flag: &str, text: &str, site: Option<Arc<dyn Site>>) -> Result<Setup, Failure> {
        if let Some(urls) = text.strip_prefix("endpoints:") {
            return self.running(&Vec::from_iter(urls.split(',').map(str::to_owned)));
        }
        let system = self.system_named(flag, text)?;
        let hosts = site.as_ref().and_then(|site| site.size());
        let nodes = self.run.given_nodes().or(hosts).unwrap_or(self.run.nodes());
        if !(1..=9).contains(&nodes) {
            return Err(Failure::Usage(format!("--nodes {nodes}: choose 1 to 9")));
        }
        if let Some(hosts) = hosts.filter(|hosts| *hosts < nodes) {
            return Err(Failure::Usage(format!(
                "--nodes {nodes}: each needs a host, but --hosts names {hosts}"
            )));
        }
        // Namespaces take CPU time and add latency, so `auto` uses them only if they are needed.
        let needs_links =
            (self.run.faults.names.is_some() || self.delays_servers()) && !self.needs_own_network()?;
        let mut notes = Vec::new();
        let placement = match site {
            Some(site) => Placement::Remote(site),
            None if self.run.hosts.cluster == Cluster::Auto && needs_links
                || self.run.hosts.cluster == Cluster::Netns =>
            {
                Placement::ThisMachine(stores::kind(self.run.hosts.cluster, &mut notes)?)
            }
            None => Placement::ThisMachine(Kind::Local),
        };
        self.cluster_of(system, nodes, placement, notes)
    }

    pub(crate) fn cluster_of(
        &self,
        system: System,
        nodes: usize,
        placement: Placement,
        notes: Vec<String>,
    ) -> Result<Setup, Failure> {
        let name = match &system {
            System::Etcd { dir } => format!("etcd:{}", dir.display()),
            System::Assay { program, .. } if std::env::current_exe().is_ok_and(|own| own == *program) => {
                "assay".to_owned()
            }
            System::Assay { program, .. } => format!("assay:{}", program.display()),
        };
        let site = placement.site().map(Site::name);
        let hosts = site.map_or("this machine".to_owned(), |site| format!("other machines ({site})"));
        let mut selection = vec![("system".to_owned(), name), ("nodes".to_owned(), nodes.to_string())];
        selection.extend(site.map(|site| ("cluster".to_owned(), site.to_owned())));
        let setup = self.deploy(Deployment::Start { placement, system, nodes }, notes)?;
        Ok(Setup { details: Some(format!(", {nodes} node(s) on {hosts}")), selection, ..setup })
    }

    fn deploy(&self, deployment: Deployment, notes: Vec<String>) -> Result<Setup, Failure> {
        let tested = Arc::new(EtcdApi { deployment, upgrade_from: None, auth: false });
        self.setup(tested, ONE_PHASE, self.request(), notes)
    }

    /// Parses `assay`, `assay:PROGRAM`, `etcd` or `etcd:FOLDER`.
    pub(crate) fn system_named(&self, flag: &str, text: &str) -> Result<System, Failure> {
        let no_folder =
            || Failure::Usage(format!("{flag} etcd needs --etcd-bin PATH, the folder that holds `etcd`"));
        let system = match text.split_once(':').unwrap_or((text, "")) {
            ("assay", "") => System::Assay { program: std::env::current_exe()?, plant: None },
            ("assay", program) => System::Assay { program: PathBuf::from(program), plant: None },
            ("etcd", "") => {
                System::Etcd { dir: etcd_dir(self.run.server.etcd_bin.as_deref().ok_or_else(no_folder)?) }
            }
            ("etcd", folder) => System::Etcd { dir: etcd_dir(Path::new(folder)) },
            _ => {
                return Err(Failure::Usage(format!(
                    "{flag}: there is no store `{text}`; write assay, etcd, etcd:FOLDER, assay:PROGRAM or \
                     endpoints:URL,URL; --store also takes the ready stores of `assay list`"
                )));
            }
        };
        // Checks the program before any files are created.
        system.version().map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(system)
    }

    fn running(&self, urls: &[String]) -> Result<Setup, Failure> {
        // This machine need not reach the store of distant workers. So the load removes its keys itself.
        let members = if self.has_distant_workers() { Vec::new() } else { reach(&self.endpoints_at(urls)?)? };
        let prefix = stores::own_prefix();
        let guest = (!urls.is_empty()).then(|| (urls.to_vec(), prefix.clone()));
        let selection = guest.iter().map(|(urls, _)| ("endpoints".to_owned(), urls.join(","))).collect();
        let deployment = Deployment::Running {
            members,
            prefix,
            keep_keys: true,
            may_compact: false,
            quota: self.access.quota,
        };
        Ok(Setup { guest, is_running: true, selection, ..self.deploy(deployment, Vec::new())? })
    }

    pub(super) fn endpoints_at(&self, urls: &[String]) -> Result<Vec<Endpoint>, Failure> {
        let usage = |error| Failure::Usage(format!("--endpoints: {error}"));
        urls.iter().map(|url| Endpoint::secure(url, &self.access.security()).map_err(usage)).collect()
    }
}

/// The flags that name a store behind the protocol again, each with its value.
fn selection(request: &Request, tested: &dyn StoreKind) -> Vec<(String, String)> {
    let named = Request::default().with(|named| {
        named.store.clone_from(&request.store);
        named.running.endpoints.clone_from(&request.running.endpoints);
        named.network.clone_from(&request.network);
        named.network.latency = request.network.other_latency().cloned();
        named.load.workload_file.clone_from(&request.load.workload_file);
        named.guarantee.level = request.guarantee.level;
        tested.pin(named);
    });
    flags_of(&named).into_iter().filter_map(|Flag { name, value }| Some((name, value?))).collect()
}

/// Checks that each endpoint accepts connections, and that the TLS flags match it.
fn reach(endpoints: &[Endpoint]) -> Result<Vec<Member>, Failure> {
    load::check_reachable(endpoints)
        .map_err(|error| Failure::Usage(format!("{error}; is the store running there?")))?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut members = Vec::new();
    for endpoint in endpoints {
        let access = access(endpoint)?;
        let greeted = runtime.wait_for(greet(&endpoint.url, &access));
        greeted.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
        members.push(Member { name: endpoint.url.clone(), url: endpoint.url.clone(), access });
    }
    Ok(members)
}
