//! The runs of stores with etcd's API.

use super::system::txn_revisions_of;
use crate::failure::Failure;
use crate::request::{self, Cluster, Nodes, Request, Rewrites, Settings, StoreName};
use crate::runner::PreparedStore;
use crate::setup::known_bugs::with_runs_for_known_bugs;
use crate::setup::rounds::{Choice, Space, Workload};
use crate::setup::store::{Draft, Instead, Properties, Scope, StoreKind};
use crate::setup::workloads::{mixes_of, rate_of, workloads_of};
use crate::stores::{Deployment, EtcdStore};
use cluster::faults::{Fault, FaultSet, UnknownFault};
use cluster::testbed::{Need, Script};
use cluster::{Delays, Kind, Lack, System, Tuning};
use etcd::TxnRevisions;
use etcd::scenario::{WorkloadName, phases};
use remote::compose;
use std::sync::Arc;

/// A member that misses a burst of writes then needs a snapshot. Few random settings bring one, so no situation could count on it.
const FREQUENT_SNAPSHOTS: &str = "snapshot-count=20,catch-up=10";

/// The cheapest cost that etcd accepts. Otherwise each change of a password would hold up all writes for tens of
/// milliseconds, since etcd 3.4 hashes it while it applies the change.
const BCRYPT_COST: u32 = 4;

pub struct EtcdApi {
    pub deployment: Deployment,
    pub upgrade_from: Option<System>,
    /// Whether the clients log in.
    pub auth: bool,
}

impl EtcdApi {
    #[cfg(test)]
    pub fn local(system: System, nodes: usize) -> EtcdApi {
        let placement = external::Placement::ThisMachine(Kind::Local);
        EtcdApi {
            deployment: Deployment::Start { placement, system, nodes },
            upgrade_from: None,
            auth: false,
        }
    }

    pub fn configure(&self, draft: &mut Draft, seed: u64) -> Result<EtcdStore, Failure> {
        let Draft { request, notes, left_out, .. } = draft;
        let mut deployment = self.deployment.clone();
        if let Deployment::Start { system: System::Assay { plant, .. }, .. } = &mut deployment {
            *plant = request.server.plant.clone().or(plant.take());
        }
        let workloads = workloads_of(request)?;
        let has_kv = workloads.contains(&WorkloadName::Kv);
        let system = match &deployment {
            // The settings must suit the older version too.
            Deployment::Start { system, .. } => Some(self.upgrade_from.as_ref().unwrap_or(system)),
            Deployment::Running { .. } => None,
        };
        let mut tuning =
            Tuning { trace: request.server.trace, ..request.settings().tuning(seed, system, notes) };
        if request.server.auth || workloads.contains(&WorkloadName::Api) {
            tuning.bcrypt_cost = Some(BCRYPT_COST);
        }
        Ok(EtcdStore {
            txn_revisions: if has_kv {
                txn_revisions_of(request, &deployment, left_out)
            } else {
                TxnRevisions::Any
            },
            txn_rewrites: request.server.txn_rewrites == Some(Rewrites::Any),
            deployment,
            upgrade_from: self.upgrade_from.clone(),
            workloads,
            mixes: mixes_of(request)?,
            tuning,
            auth: request.server.auth,
            value_padding: request.server.value_padding.map_or(0, usize::from),
        })
    }
}

impl StoreKind for EtcdApi {
    fn members(&self) -> usize {
        match &self.deployment {
            Deployment::Start { nodes, .. } => *nodes,
            Deployment::Running { members, .. } => members.len(),
        }
    }

    fn properties(&self) -> Properties<'_> {
        let placement = self.deployment.placement();
        Properties {
            default_faults: if placement.is_some() { "kill,pause,partition" } else { "none" }.to_owned(),
            takes_heavy_load: placement.is_some(),
            runs_side_by_side: placement.is_some_and(|hosts| hosts.is(Kind::Netns) || hosts.is(Kind::Local)),
            ..Properties::default()
        }
    }

    fn start_script(&self) -> Option<Script> {
        let Deployment::Start { placement, system, .. } = &self.deployment else { return None };
        let variables = [("SERVER".to_owned(), system.program().display().to_string())].into();
        let script = Script { text: "$SERVER".to_owned(), variables, ..Script::default() };
        (placement.is(Kind::Netns) || placement.is(Kind::Local)).then_some(script)
    }

    fn pin(&self, request: &mut Request) {
        request.store = request::Store::default();
        request.guarantee.level = None;
        request.hosts.node_count = None;
        let Deployment::Start { placement, system, nodes } = &self.deployment else { return };
        request.store.name = Some(StoreName::named(system.to_string()));
        request.hosts.cluster = Cluster::of(placement);
        request.hosts.nodes = Some(Nodes::Count(*nodes));
        if let System::Etcd { dir } = system
            && !placement.is(Kind::Compose)
        {
            request.server.etcd_bin = Some(dir.clone());
        }
    }

    fn scope(&self, request: &Request) -> Result<Scope, Failure> {
        Ok(Scope { nodes: self.members(), of_etcd: workloads_of(request)?, ..Scope::default() })
    }

    fn delays(&self, request: &Request) -> Result<Delays, Failure> {
        request
            .network
            .latency()
            .of_members(self.members(), self.deployment.placement(), || self.lack(Need::Packets))
    }

    fn offer(&self) -> harness::activity::Offer {
        match &self.deployment {
            Deployment::Start { nodes, .. } => super::activities::offer(*nodes),
            Deployment::Running { .. } => harness::activity::Offer::default(),
        }
    }

    fn parse_faults(&self, names: &str) -> Result<FaultSet, UnknownFault> {
        FaultSet::parse(names, &[], cluster::etcd::fault_names)
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        let Deployment::Start { placement, system, .. } = &self.deployment else {
            return Lack::always("a store that was not started here gets no faults");
        };
        if need == Need::Spares && self.auth {
            return Lack::always("with --auth, the clients log in only at the first members");
        }
        match placement.site() {
            site if need == Need::Spares && !placement.is(Kind::Compose) => {
                Lack::of_spares(self.members(), site.and_then(|site| site.size()))
            }
            Some(site) if need.is_of_hosts() => site.lack(need),
            _ => cluster::etcd::lack(need, placement.kind_on_host(), system, self.upgrade_from.is_some()),
        }
    }

    fn too_small(&self, fault: Fault) -> Option<Lack> {
        let least = fault.nodes_min();
        Lack::always(format!("it needs {least} nodes or more")).filter(|_| self.members() < least)
    }

    fn needs_more_nodes(&self, _: &Request, fitting: &[Fault], _: &FaultSet) -> bool {
        fitting.is_empty()
    }

    fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>) {
        cluster::faults::possible(&faults, |need| self.lack(need))
    }

    fn check_faults(&self, request: &Request, asked: &FaultSet) -> Result<(), Failure> {
        if self.deployment.placement().is_none() && !asked.is_empty() {
            let remedy = match request.built_in_scenario() {
                Some(_) => "choose the workloads with --workload instead of --scenario",
                None => "leave --faults out",
            };
            let text = format!("--endpoints: a store that was not started here gets no faults; {remedy}");
            return Err(Failure::Usage(text));
        }
        let fitting: FaultSet = asked.iter().filter(|fault| self.too_small(*fault).is_none()).collect();
        if !fitting.is_empty() && fitting.without_compaction().is_empty() && workloads_of(request)?.len() == 1
        {
            return Err(Failure::Usage(format!(
                "--faults: {} compacts the store, and a workload that runs alone accounts for every revision; name two, as in \
                 --workload kv,register",
                fitting.names().join(", ")
            )));
        }
        Ok(())
    }

    fn enter(&self, _: &Request, _: &FaultSet) -> Result<Option<Instead>, Failure> {
        Ok(match &self.deployment {
            Deployment::Start { placement, system, nodes }
                if placement.is(Kind::Compose) && !compose::inside() =>
            {
                Some(Instead::InContainers { system: system.clone(), nodes: *nodes })
            }
            Deployment::Start { .. } | Deployment::Running { .. } => None,
        })
    }

    fn runs(&self, request: &Request) -> Result<Vec<Request>, Failure> {
        let rate = rate_of(request, mixes_of(request)?.values());
        let run = request.with(|run| run.load.rate = rate);
        Ok(match &self.deployment {
            // An upgrade is a fault, which the further runs do not have.
            Deployment::Start { system: System::Etcd { .. }, .. } if self.upgrade_from.is_none() => {
                with_runs_for_known_bugs(run)
            }
            // The known bugs would damage a store that was not started here.
            Deployment::Start { .. } | Deployment::Running { .. } => vec![run],
        })
    }

    fn folder_name(&self, request: &Request) -> Result<String, Failure> {
        let workloads = workloads_of(request)?;
        Ok(match request.built_in_scenario() {
            Some(scenario) => scenario.name.to_string(),
            None if workloads == WorkloadName::ALL.into() => "all".to_string(),
            None if request.workload() == "kv" && request.server.txn_rewrites == Some(Rewrites::Any) => {
                "kv-rewrites".to_string()
            }
            None => workloads.iter().map(|workload| workload.name()).collect::<Vec<_>>().join("+"),
        })
    }

    fn prepare(&self, draft: &mut Draft, seed: u64) -> Result<Arc<dyn PreparedStore>, Failure> {
        draft.baseline.take_if(|_| draft.request.checks.baseline.is_none());
        let guarantee = &draft.request.guarantee;
        draft.model =
            guarantee.model.clone().map(|model| model.over_built_in().keeping_checks(guarantee.keep_checks));
        Ok(Arc::new(self.configure(draft, seed)?))
    }

    fn add_choices(&self, request: &Request, space: &mut Space) -> Result<&'static str, Failure> {
        crate::setup::activities::add_to_search(request, self.offer(), space)?;
        let of_phase = |names: Vec<&str>| Workload {
            name: names.join(","),
            open: Vec::new(),
            can_be_restored: false,
            lacks_cas: false,
            forbids_compaction: names.len() == 1 || names.contains(&"watch") || names.contains(&"api"),
        };
        space.workloads = phases(&workloads_of(request)?)
            .iter()
            .map(|phase| of_phase(phase.workloads.iter().map(|name| name.name()).collect()))
            .collect();
        let Deployment::Start { placement, system, .. } = &self.deployment else { return Ok("none") };
        let mut settings = vec![Settings::Swarm; 3];
        if self.upgrade_from.as_ref().unwrap_or(system).accepts_catch_up() {
            settings.push(FREQUENT_SNAPSHOTS.parse().expect("they are valid settings"));
        }
        space.choices.push(settings.into_iter().map(Choice::Settings).collect());
        space.runs_for_known_bugs = self.runs(request)?.split_off(1);
        if placement.is(Kind::Netns) || placement.is(Kind::Local) {
            space.sizes = vec![3, 3, 5];
        }
        Ok("all")
    }
}
