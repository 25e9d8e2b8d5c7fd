//! The flags of `assay run` as they apply to stores with etcd's API.

use super::store::{Draft, Properties, Scope, StoreUnderTest};
use super::{RunArgs, args::TxnRewritesArg, space::choice};
use crate::cli::{Failure, containers, out};
use crate::cluster::faults::{Fault, FaultSet, UnknownFault};
use crate::cluster::{Ability, Delays, Kind, Lack, System, Tuning, compose, etcd, testbed::Need};
use crate::runner::{Deployment, EtcdStore, Store};
use crate::scenario::{WorkloadName, phases};
use crate::search::{Space, Workload};
use crate::workload::TxnRevisions;
use std::{path::Path, sync::Arc};

/// The cheapest cost that etcd accepts. Otherwise each change of a password would hold up all writes for tens of
/// milliseconds, since etcd 3.4 hashes it while it applies the change.
const BCRYPT_COST: u32 = 4;

pub(in crate::cli) struct EtcdApi {
    pub deployment: Deployment,
    pub upgrade_from: Option<System>,
}

impl EtcdApi {
    #[cfg(test)]
    pub(super) fn local(system: System, nodes: usize) -> EtcdApi {
        let placement = program::Placement::ThisMachine(Kind::Local);
        EtcdApi { deployment: Deployment::Start { placement, system, nodes }, upgrade_from: None }
    }

    fn lack(&self, need: Need) -> Option<Lack> {
        let Deployment::Start { placement, system, .. } = &self.deployment else {
            return Lack::always("a store that was not started here gets no faults");
        };
        match (placement.site(), need) {
            (Some(site), Need::Hosts(_) | Need::Links | Need::DataFiles) => site.lack(need),
            _ => etcd::lack(need, placement.kind_on_host(), system, self.upgrade_from.is_some()),
        }
    }

    pub(super) fn configure(&self, draft: &mut Draft, seed: u64) -> Result<EtcdStore, Failure> {
        let Draft { args, notes, left_out, .. } = draft;
        let mut deployment = self.deployment.clone();
        if let Deployment::Start { system: System::Assay { plant, .. }, .. } = &mut deployment {
            *plant = args.plant.clone().or(plant.take());
        }
        let workloads = args.workloads()?;
        let has_kv = workloads.contains(&WorkloadName::Kv);
        let system = match &deployment {
            // The settings must suit the older version too.
            Deployment::Start { system, .. } => Some(self.upgrade_from.as_ref().unwrap_or(system)),
            Deployment::Running { .. } => None,
        };
        let mut tuning = Tuning { trace: args.trace, ..args.settings.tuning(seed, system, notes) };
        if args.auth || workloads.contains(&WorkloadName::Api) {
            tuning.bcrypt_cost = Some(BCRYPT_COST);
        }
        Ok(EtcdStore {
            txn_revisions: if has_kv { args.txn_revisions(&deployment, left_out) } else { TxnRevisions::Any },
            txn_rewrites: args.txn_rewrites == Some(TxnRewritesArg::Any),
            deployment,
            upgrade_from: self.upgrade_from.clone(),
            workloads,
            mixes: args.mixes()?,
            tuning,
            auth: args.auth,
            value_padding: args.value_padding.map_or(0, usize::from),
        })
    }
}

impl StoreUnderTest for EtcdApi {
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

    fn words(&self, args: &RunArgs) -> Vec<(&'static str, String)> {
        let file =
            args.of_program.workload_file.iter().map(|path| ("workload-file", path.display().to_string()));
        let Deployment::Start { placement, system, nodes } = &self.deployment else {
            return [("endpoints", args.endpoints.join(","))]
                .into_iter()
                .chain(args.access.flags())
                .chain(file)
                .collect();
        };
        let mut words = vec![("cluster", placement.name()), ("store", system.to_string())];
        match system {
            System::Etcd { .. } if placement.is(Kind::Compose) => {}
            System::Etcd { dir } => words.push(("etcd-bin", dir.display().to_string())),
            System::Assay { plant, .. } => {
                words.extend(args.plant.clone().or(plant.clone()).map(|bug| ("plant", bug)))
            }
        }
        words.push(("nodes", nodes.to_string()));
        words.extend(args.of_program.latency.word().map(|latency| ("latency", latency)));
        words.extend(args.upgrade_from.iter().map(|path| ("upgrade-from", path.display().to_string())));
        words.extend(file);
        words
    }

    fn scope(&self, args: &RunArgs) -> Result<Scope, Failure> {
        Ok(Scope { nodes: self.members(), of_etcd: args.workloads()?, ..Scope::default() })
    }

    fn delays(&self, args: &RunArgs) -> Result<Delays, Failure> {
        args.of_program.latency.of_members(self.members(), self.deployment.placement(), || {
            self.lack(Need::Hosts(Ability::Packets))
        })
    }

    fn parse_faults(&self, names: &str) -> Result<FaultSet, UnknownFault> {
        FaultSet::parse(names, &[], etcd::fault_names)
    }

    fn too_small(&self, fault: Fault) -> Option<Lack> {
        let least = fault.nodes_min();
        Lack::always(format!("it needs {least} nodes or more")).filter(|_| self.members() < least)
    }

    fn needs_more_nodes(&self, _: &RunArgs, fitting: &[Fault], _: &FaultSet) -> bool {
        fitting.is_empty()
    }

    fn possible(&self, faults: FaultSet) -> (FaultSet, Vec<(Fault, Lack)>) {
        faults.possible(|need| self.lack(need))
    }

    fn check_faults(&self, args: &RunArgs, asked: &FaultSet) -> Result<(), Failure> {
        if self.deployment.placement().is_none() && !asked.is_empty() {
            let remedy = match args.scenario {
                Some(_) => "choose the workloads with --workload instead of --scenario",
                None => "leave --faults out",
            };
            let text = format!("--endpoints: a store that was not started here gets no faults; {remedy}");
            return Err(Failure::Usage(text));
        }
        let fitting: FaultSet = asked.iter().filter(|fault| self.too_small(*fault).is_none()).collect();
        if !fitting.is_empty() && fitting.without_compaction().is_empty() && args.workloads()?.len() == 1 {
            return Err(Failure::Usage(format!(
                "--faults: {} compacts the store, and a workload that runs alone accounts for every revision; name two, as in \
                 --workload kv,register",
                fitting.names().join(", ")
            )));
        }
        Ok(())
    }

    /// A run in containers is done by a copy of this program among them.
    fn enter(&self, args: &RunArgs, _: &FaultSet, program: &str) -> Result<Option<u8>, Failure> {
        let Deployment::Start { placement, system, nodes } = &self.deployment else { return Ok(None) };
        if !placement.is(Kind::Compose) || compose::inside() {
            return Ok(None);
        }
        containers::front(system, *nodes, args.out.as_deref().unwrap_or(Path::new(out::STORE)), program)
            .map(Some)
    }

    fn runs(&self, args: &RunArgs) -> Result<Vec<RunArgs>, Failure> {
        Ok(vec![RunArgs { rate: args.rate_of(args.mixes()?.values()), ..args.clone() }])
    }

    fn folder_name(&self, args: &RunArgs) -> Result<String, Failure> {
        let workloads = args.workloads()?;
        Ok(match args.scenario {
            Some(scenario) => scenario.name.to_string(),
            None if workloads == WorkloadName::ALL.into() => "all".to_string(),
            None => workloads.iter().map(|workload| workload.name()).collect::<Vec<_>>().join("+"),
        })
    }

    fn prepare(&self, draft: &mut Draft, seed: u64) -> Result<Arc<dyn Store>, Failure> {
        let flags = &draft.args.of_program;
        draft.model =
            flags.model.clone().map(|model| model.over_built_in().keeping_checks(flags.keep_checks));
        Ok(Arc::new(self.configure(draft, seed)?))
    }

    fn add_choices(&self, args: &RunArgs, space: &mut Space) -> Result<&'static str, Failure> {
        let of_phase = |names: Vec<&str>| Workload {
            name: names.join(","),
            open: Vec::new(),
            forbids_compaction: names.len() == 1 || names.contains(&"watch") || names.contains(&"api"),
        };
        space.workloads = phases(&args.workloads()?)
            .iter()
            .map(|phase| of_phase(phase.workloads.iter().map(|name| name.name()).collect()))
            .collect();
        let Some(placement) = self.deployment.placement() else { return Ok("none") };
        space.choices.push(choice("settings", "swarm"));
        if placement.is(Kind::Netns) || placement.is(Kind::Local) {
            space.sizes = vec![3, 3, 5];
        }
        Ok("all,disk-power-loss-all")
    }
}
