//! A store with etcd's API before its start: its phases, its fault plans, and its known bugs.

use super::quota;
use super::running::RunningEtcd;
use super::settle::refusal;
use super::users::Users;
use super::{Deployment, Member};
use crate::request::RATE_PER_S;
use crate::runner::Stop;
use crate::runner::collected::SharedCollected;
use crate::runner::spec::{Recorded, RunSpec};
use crate::runner::store::{PreparedStore, RunningStore, Workload, weight};
use crate::stores::room::{Guard, stop_run};
use async_trait::async_trait;
use cluster::faults::{self, Plan, Planned};
use cluster::{Spec, System, Tuning};
use etcd::TxnRevisions;
use etcd::scenario::{WorkloadName, phases};
use etcd_cluster::Cluster;
use external::Mix;
use harness::Flag;
use judge::NodeResult;
use judge::StoreTerms;
use judge::words::counted;
use report::Progress;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct EtcdStore {
    pub deployment: Deployment,
    /// The program that the nodes run until they are upgraded; `None` for that of the deployment.
    pub upgrade_from: Option<System>,
    /// At least one.
    pub workloads: BTreeSet<WorkloadName>,
    /// The settings of those that every store has.
    pub mixes: BTreeMap<external::WorkloadName, Mix>,
    /// Which transactions of `kv` may hold ranges at revisions.
    pub txn_revisions: TxnRevisions,
    /// Whether transactions of `kv` may delete a key and put it again.
    pub txn_rewrites: bool,
    pub tuning: Tuning,
    /// Whether the cluster has users, and an administrator who changes them during the load.
    pub auth: bool,
    /// Maximum number of bytes that the clients add to a value.
    pub value_padding: usize,
}

#[async_trait]
impl PreparedStore for EtcdStore {
    fn hosts_name(&self) -> String {
        self.deployment.placement().map_or("endpoints".to_owned(), external::Placement::name)
    }

    fn phases(&self) -> Vec<Vec<Workload>> {
        let workload = |name: WorkloadName| Workload {
            name: name.name(),
            judged_as: name.definition().judged_as,
            level: None,
            further_levels: Vec::new(),
            lasts: name.lasts(),
            processes_min: name.processes_min(),
            weight: self.mix(name).map_or(RATE_PER_S, |(_, mix)| weight(mix)),
        };
        let of_phase = |phase: etcd::scenario::PhasePlan| phase.workloads.into_iter().map(workload).collect();
        phases(&self.workloads).into_iter().map(of_phase).collect()
    }

    fn faults_of(&self, spec: &RunSpec, phase: usize) -> faults::FaultSet {
        let workloads = &phases(&self.workloads)[phase - 1].workloads;
        // Random compactions would confuse a workload that runs alone, as it accounts for every revision, and `watch`
        // and `api`, which must know the compacted revisions.
        let counts = workloads.len() == 1
            || workloads.iter().any(|workload| matches!(workload, WorkloadName::Watch | WorkloadName::Api));
        if counts { spec.faults.without_compaction() } else { spec.faults.clone() }
    }

    fn plan(
        &self,
        spec: &RunSpec,
        phase: usize,
        duration: Duration,
        earlier: &[Planned],
    ) -> Result<Plan, Duration> {
        let faults = self.faults_of(spec, phase);
        // Each phase has a plan of its own, derived from the same seed.
        let mut options = faults::Options::new(spec.seed.wrapping_add(phase as u64), duration, faults);
        options.overlap = spec.overlap;
        let Some(time) = spec.fault_time else { return Ok(Plan::draw_after(&options, earlier)) };
        options.pace = options.pace.lasting(time);
        let plan = Plan::draw_after(&options, earlier);
        let needed = time + Duration::from_millis(*options.pace.gap_ms.end());
        if plan.faults.is_empty() && !options.faults.is_empty() { Err(needed) } else { Ok(plan) }
    }

    async fn start(
        &self,
        spec: &Arc<RunSpec>,
        collected: &SharedCollected,
        progress: &Progress,
        stop: &Flag,
    ) -> Option<Box<dyn RunningStore>> {
        let (cluster, members) = stop.run_until_cancelled(self.reach(spec, collected, progress)).await??;
        super::identity::state(cluster.as_deref(), &members, spec.model.as_ref(), collected).await;
        let members = self.guarded(members, spec, collected, stop).await?;
        let mut users = None;
        if let Some(started) = cluster.as_ref()
            && self.auth
        {
            match Users::create(started, &members, &self.workloads).await {
                Ok(created) => users = Some(created),
                Err(error) => {
                    collected.lock().no_store(format!("authentication was not enabled: {error}"));
                    started.testbed().stop().await;
                    return None;
                }
            }
        }
        let members = users.as_ref().map_or(members, |users| users.operators.clone());
        let activities = cluster.as_ref().map(|cluster| {
            super::activities::of(cluster.testbed(), &members, spec.activities.clone(), spec.seed)
        });
        let store = self.clone();
        let spec = Arc::clone(spec);
        let stop = Stop::of(stop);
        Some(Box::new(RunningEtcd {
            store,
            spec,
            cluster,
            members,
            users,
            activities,
            stop,
            seen: Default::default(),
        }))
    }

    fn terms(&self, _: &RunSpec) -> StoreTerms {
        StoreTerms {
            has_etcd_api: true,
            is_crash_an_anomaly: true,
            has_txn_rewrites: self.txn_rewrites,
            is_etcd: matches!(self.deployment, Deployment::Start { system: System::Etcd { .. }, .. }),
            ..StoreTerms::default()
        }
    }
}

impl EtcdStore {
    pub(super) fn mix(&self, name: WorkloadName) -> Option<(&external::WorkloadName, &Mix)> {
        self.mixes.get_key_value(&name.protocol_name()?.parse().ok()?)
    }

    /// The members, with clients that stop the run before it fills a running store. `None` if the store has no room; the reason is
    /// then in `collected`. The load of a benchmark has its own guard.
    async fn guarded(
        &self,
        members: Vec<Member>,
        spec: &RunSpec,
        collected: &SharedCollected,
        stop: &Flag,
    ) -> Option<Vec<Member>> {
        let quota = match self.deployment {
            Deployment::Running { quota, .. } if spec.recorded == Recorded::All => quota,
            Deployment::Running { .. } | Deployment::Start { .. } => return Some(members),
        };
        let watched = members.clone();
        let started = tokio::task::spawn_blocking(move || quota::guard(watched, quota, 1)).await;
        let budget = match started.unwrap_or_else(|error| Err(error.into())) {
            Ok(Guard { budget, refusal: None }) => budget,
            Ok(Guard { refusal: Some(reason), .. }) => {
                collected.lock().usage = Some(format!("--endpoints: {reason}"));
                return None;
            }
            Err(error) => {
                collected.lock().no_store(format!("the size of the store cannot be watched: {error}"));
                return None;
            }
        };
        let collected = Arc::clone(collected);
        let stop = stop.clone();
        let gate = Arc::new(move |method: &str, message: &[u8]| {
            budget.admit(method, message).map_err(|reason| {
                stop_run(reason, &collected, &stop);
                reason.to_owned()
            })
        });
        let guard =
            |member: Member| Member { access: member.access.with_gate(Arc::clone(&gate) as _), ..member };
        Some(members.into_iter().map(guard).collect())
    }

    /// Starts the cluster, or connects to the existing store. `None` on failure; the reason is then in `collected`.
    async fn reach(
        &self,
        run: &RunSpec,
        collected: &SharedCollected,
        progress: &Progress,
    ) -> Option<(Option<Arc<Cluster>>, Vec<Member>)> {
        let node =
            |member: &Member, log| NodeResult { name: member.name.clone(), url: member.url.clone(), log };
        let (placement, system, nodes) = match &self.deployment {
            Deployment::Start { placement, system, nodes } => (placement, system, *nodes),
            Deployment::Running { members, .. } => {
                // A benchmark needs no status, and perhaps only its workers reach the store.
                let usage = if run.recorded == Recorded::All { refusal(members).await } else { None };
                let mut collected = collected.lock();
                (collected.usage, collected.system) = (usage, Some("a running store".into()));
                collected.set_nodes(members.iter().map(|member| node(member, None)).collect());
                return collected.usage.is_none().then(|| (None, members.clone()));
            }
        };
        let doing = format!("starting {} of {system} ({})", counted(nodes, "node"), self.hosts_name());
        progress.phase(&doing, Vec::new());
        let dir = run.out.join("nodes");
        // The paths become arguments of the nodes' programs, so they must not depend on the working directory.
        let dir = std::path::absolute(&dir).unwrap_or(dir);
        let mut spec = Spec::new(placement.kind_on_host(), system.clone(), nodes, dir);
        spec.tuning = self.tuning;
        // Proxies would be in every figure of a benchmark.
        spec.direct = run.recorded != Recorded::All && run.faults.is_empty();
        cluster::etcd::prepare(&mut spec, run.faults_to_prepare());
        collected.lock().system = Some(system.to_string());
        let first = self.upgrade_from.as_ref().unwrap_or(system).clone();
        let start = async {
            let (layout, version) = remote::lay_out_etcd(placement.site(), &spec, &first).await?;
            Cluster::start_on(layout, spec, first, version).await
        };
        let started = progress.follow_start(&doing, start).await;
        let mut collected = collected.lock();
        match started {
            Ok(cluster) => {
                let members: Vec<Member> = cluster
                    .testbed()
                    .nodes()
                    .iter()
                    .map(|node| Member::new(&node.name, &node.client_url))
                    .collect();
                collected.system = Some(format!("{system} {}", cluster.version()));
                let log = |member: &Member| Path::new("nodes").join(format!("{}.log", member.name));
                collected.set_nodes(members.iter().map(|member| node(member, Some(log(member)))).collect());
                return Some((Some(Arc::new(cluster)), members));
            }
            Err(error) if error.is_usage() => collected.usage = Some(error.to_string()),
            Err(error) => collected.no_store(format!("the cluster did not start: {error}")),
        }
        None
    }
}
