//! A store with etcd's API while it serves.

use super::load::EtcdLoad;
use super::permissions::{self, Permissions};
use super::roles::observe_roles;
use super::settle::{newest_revision, settle_with};
use super::users::{PASSWORD, ROOT, Users};
use super::{Deployment, EtcdStore, Member, remove_keys};
use crate::runner::Stop;
use crate::runner::collected::SharedCollected;
use crate::runner::kept::Kept;
use crate::runner::spec::{Recorded, RunSpec};
use crate::runner::store::{Api, RunningStore, Workload};
use async_trait::async_trait;
use checker::Options;
use checker::history::event::What;
use checker::history::recorder::Recorder;
use checker::online::Check;
use cluster::System;
use cluster::faults::{Family, Fault};
use cluster::testbed::Testbed;
use etcd::scenario::WorkloadName;
use etcd::{Scope, Setup, WatchPace};
use etcd_cluster::Cluster;
use harness::activity::Activities;
use harness::{Clients, Driver, Flag, Job, Settings};
use judge::Ended;
use parking_lot::{Mutex, MutexGuard};
use report::Progress;
use report::shell::quote;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// Timeout for a healed cluster until all members agree, and for each final read.
const SETTLE_LIMIT: Duration = Duration::from_secs(30);
/// Timeout for reading the store's revision before the load.
const BASE_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct RunningEtcd {
    pub store: EtcdStore,
    pub spec: Arc<RunSpec>,
    pub cluster: Option<Arc<Cluster>>,
    /// The members, as the harness reaches them.
    pub members: Vec<Member>,
    pub users: Option<Users>,
    pub activities: Option<Arc<Activities>>,
    pub stop: Stop,
    pub seen: Mutex<Seen>,
}

/// Observations of users and roles in all phases.
#[derive(Default)]
pub(super) struct Seen {
    /// The current phase, from 1.
    phase: usize,
    /// Number of changes of users and roles during the load.
    changes: u64,
    /// For each phase, whether the members agree on the permissions to write.
    permissions: Vec<Option<Permissions>>,
}

impl RunningEtcd {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }

    /// Whether the members are asked for their roles and hashes. A benchmark does so only if it needs them, because a large
    /// store takes long for a hash.
    fn is_inspected(&self) -> bool {
        match self.spec.recorded {
            Recorded::All => true,
            Recorded::Sample => self.cluster.is_some(),
            Recorded::Nothing => !self.spec.faults.is_empty(),
        }
    }

    /// A command that lists the keys of one member.
    fn client(&self, url: &str) -> String {
        let program = match &self.store.deployment {
            Deployment::Start { system: System::Etcd { dir }, .. } => dir.join("etcdctl").canonicalize().ok(),
            Deployment::Start { .. } | Deployment::Running { .. } => None,
        };
        let program = program.map_or("etcdctl".to_owned(), |path| quote(&path.to_string_lossy()));
        let login = if self.store.auth { format!(" --user {ROOT}:{PASSWORD}") } else { String::new() };
        format!("{program} --endpoints {url}{login} get --prefix '' --consistency s")
    }

    fn scope(&self) -> Scope {
        let changes_members = |fault: &Fault| {
            matches!(fault.family(), Family::Member | Family::Upgrade | Family::Disk | Family::File)
        };
        Scope {
            alone: self.store.workloads.len() == 1,
            fixed_members: !self.spec.faults_to_prepare().iter().any(changes_members),
            has_auth: self.users.is_some(),
            ..Scope::default()
        }
    }
}

fn name(workload: &Workload) -> WorkloadName {
    workload.name.parse().expect("the store has listed it")
}

fn revision(base: &Value) -> i64 {
    base["revision"].as_i64().expect("`begin` has read it")
}

#[async_trait]
impl Driver for RunningEtcd {
    fn testbed(&self) -> Option<&Arc<Testbed>> {
        self.cluster.as_ref().map(|cluster| cluster.testbed())
    }

    fn final_limit(&self, _had_faults: bool) -> Duration {
        self.spec.final_reads.unwrap_or(SETTLE_LIMIT)
    }

    fn activities(&self) -> Option<Arc<Activities>> {
        self.activities.clone()
    }

    async fn beside_load(&self, recorders: &[Arc<Recorder>], until: &Flag) {
        if !self.is_inspected() {
            return;
        }
        let until = &Stop::of(until);
        let seed = self.spec.seed.wrapping_add(self.seen().phase as u64);
        let administrate = async {
            let Some(users) = &self.users else { return 0 };
            users.administrate(seed, until).await
        };
        let ((), changes) = tokio::join!(observe_roles(&self.members, recorders, until), administrate);
        self.seen().changes += changes;
    }

    async fn settle(&self, limit: Duration) -> Result<Vec<What>, harness::Unsettled> {
        if !self.is_inspected() {
            return Ok(Vec::new());
        }
        settle_with(&self.members, &self.store.deployment.absent_key(), limit, &self.stop).await
    }
}

#[async_trait]
impl RunningStore for RunningEtcd {
    fn nodes(&self) -> Vec<String> {
        self.members.iter().map(|member| member.name.clone()).collect()
    }

    fn api(&self) -> Api<'_> {
        Api::Etcd(self.cluster.as_deref())
    }

    fn observed_nodes(&self) -> usize {
        self.members.len()
    }

    async fn begin(&self, phase: usize, workloads: usize) -> Result<Value, String> {
        self.seen().phase = phase;
        // If a workload runs alone on its own store, it creates every revision after the base.
        let alone = workloads == 1 && self.cluster.is_some();
        let mut base =
            json!({ "revision": newest_revision(&self.members, BASE_LIMIT).await?, "alone": alone });
        if self.cluster.is_none() {
            base["others_compact"] = true.into();
        }
        Ok(base)
    }

    fn online(
        &self,
        workload: &Workload,
        base: &Value,
        options: &Options,
    ) -> Option<(&'static str, Box<dyn Check>)> {
        name(workload)
            .definition()
            .online
            .map(|check| (check.decided_by, (check.create)(options, revision(base))))
    }

    fn job(&self, workload: &Workload, base: &Value, settings: Settings) -> Arc<dyn Job> {
        let workload = name(workload);
        let (prefix, own_store, may_compact) = match &self.store.deployment {
            Deployment::Start { .. } => ("", true, true),
            Deployment::Running { prefix, may_compact, .. } => (prefix.as_str(), false, *may_compact),
        };
        let mut members = match &self.users {
            // Only the role `root` may change roles.
            Some(users) if workload != WorkloadName::Roles => users.clients.clone(),
            Some(_) | None => self.members.clone(),
        };
        if let Some(testbed) = self.testbed() {
            let spares = testbed.roster().spares().map(|spare| testbed.node(spare));
            members.extend(spares.map(|node| Member::new(&node.name, &node.client_url)));
        }
        let scope = self.scope();
        let setup = Setup {
            space: workload.space(prefix),
            seed: self.spec.seed,
            own_store,
            // `api` and `watch` would each miss the compactions of the other.
            may_compact: may_compact && (scope.alone || workload != WorkloadName::Api),
            txn_revisions: self.store.txn_revisions,
            txn_rewrites: self.store.txn_rewrites,
            base: revision(base),
            pace: WatchPace { per_s: settings.rate_per_s, processes: settings.processes },
        };
        let mix = self.store.mix(workload);
        let adjust = |defaults| match mix {
            Some((name, mix)) => name.shape(mix, defaults),
            None => defaults,
        };
        let operations = Mutex::new(workload.adjusted(setup, scope, &adjust));
        let value_bytes = mix.and_then(|(_, mix)| mix.get("value-bytes")).unwrap_or(0) as usize;
        // `api` chooses the sizes of its values itself.
        let padding = if workload == WorkloadName::Api { 0 } else { self.store.value_padding };
        Arc::new(Clients::new(EtcdLoad { members, padding, value_bytes, operations }, settings))
    }

    async fn conclude(&self, phase: usize, is_settled: bool) {
        let compared = match self.users.as_ref().filter(|_| is_settled) {
            Some(users) => {
                Some(permissions::compare(&users.clients, &users.operators, phase, &self.stop).await)
            }
            None => None,
        };
        self.seen().permissions.push(compared);
    }

    async fn end(mut self: Box<Self>, collected: &SharedCollected, progress: &Progress) {
        let Seen { changes, permissions, .. } = std::mem::take(&mut *self.seen());
        if let Some(users) = self.users.take() {
            users.end().await;
            let mut collected = collected.lock();
            collected.observed.checks.push(permissions::check(permissions.iter().map(Option::as_ref)));
            collected
                .notes
                .push(format!("an administrator made {changes} changes of users and roles during the load"));
        }
        if let Deployment::Running { prefix, keep_keys, .. } = &self.store.deployment
            && !permissions.is_empty()
        {
            let note = if *keep_keys {
                Some(format!("the run's keys are still in the store, below {prefix}"))
            } else {
                progress.phase("removing the run's keys", Vec::new());
                remove_keys(&self.members, prefix).await.err()
            };
            collected.lock().notes.extend(note);
        }
        let mut crashes = Vec::new();
        if let Some(cluster) = self.cluster.take() {
            crashes = cluster.testbed().crashes().await;
            if collected.lock().wants_cluster() {
                let testbed = Arc::clone(cluster.testbed());
                let clients = testbed.nodes().iter().map(|node| self.client(&node.client_url)).collect();
                collected.lock().kept = Some(Kept { testbed, clients, _owner: cluster });
            } else {
                let remarks = cluster.testbed().stop().await;
                collected.lock().notes.extend(remarks);
            }
        }
        let ended = crashes.into_iter().map(|crash| Ended { crash, sentence: String::new() });
        collected.lock().observed.ended.extend(ended);
    }
}
