//! State shared by all measurements of one command, and how their load reaches the store.

use super::job::{Generator, Route};
use super::order::Order;
use super::setup::Setup;
use crate::bench::request::BenchArgs;
use crate::bench::{BenchMetrics, Dashboard};
use crate::workers::{Site, Team};
use checker::quorum_levels::QuorumLevel;
use cluster::task::WaitFor;
use etcd_cluster::Cluster;
use load::{BenchResults, Endpoint, Load, Machine, Row, Slo, Workload};
use report::StatusLine;
use run::failure::Failure;
use run::out;
use run::runner::{Api, Started, Stop};
use run::stores::bench;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

const TUNNEL: &str = "this machine reaches the nodes only through a tunnel, which is in every figure; generate the load near \
                      them with --on";

pub(crate) struct Session<'a> {
    pub(crate) args: &'a BenchArgs,
    pub(crate) program: &'a str,
    pub(crate) first: Setup,
    /// The store of `--vs`.
    pub(crate) second: Option<Setup>,
    /// Set in a child process that does one run of a comparison.
    pub(crate) order: Option<Order>,
    pub(super) workload: Workload,
    pub(super) load: Load,
    pub(super) checked_keys: Option<u64>,
    pub(crate) dir: PathBuf,
    pub(super) runtime: tokio::runtime::Runtime,
    pub(super) stop: Stop,
    /// The same flag for the threads of the generator.
    is_stopped: Arc<AtomicBool>,
    metrics: Option<Arc<BenchMetrics>>,
    /// Shared by all measurements, so that a log gets ever fewer lines.
    status: Arc<Mutex<StatusLine>>,
    /// The workers of `--on`.
    team: Option<Arc<tokio::sync::Mutex<Team>>>,
    /// The programs whose keys have been read. From then on, a store behind one may hold the data of earlier measurements.
    read_programs: Mutex<BTreeSet<String>>,
}

impl<'a> Session<'a> {
    pub(crate) fn new(args: &'a BenchArgs, program: &'a str) -> Result<Session<'a>, Failure> {
        let workload = args.workload()?;
        let load = args.load()?;
        args.check_objective(&workload)?;
        let checked_keys = args.check_keys(&workload)?;
        let site = Site::of(args.run.series.on.as_ref(), &args.remote)?;
        let (first, second) = args.setups()?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let is_stopped = Arc::default();
        let stop = runtime.wait_for(stop_on_signals(&is_stopped))?;
        let order = Order::of_process();
        let address = if order.is_some() { None } else { args.metrics.as_deref() };
        let metrics = address.map(|address| {
            BenchMetrics::serve(address).map_err(|error| {
                Failure::Usage(format!("--metrics {address}: {error}; name another HOST:PORT"))
            })
        });
        let metrics = metrics.transpose()?.map(Arc::new);
        let team =
            site.map(|site| Team::start(&site, &is_stopped)).transpose()?.map(|team| Arc::new(team.into()));
        let dir = match &order {
            Some(order) => order.dir.clone(),
            None => out::make(args.run.output.out.as_deref(), "bench")?,
        };
        if let Some(metrics) = &metrics {
            let _ = writeln!(secrets::stderr(), "metrics at http://{}/metrics", metrics.address());
        }
        Ok(Session {
            args,
            program,
            first,
            second,
            order,
            workload,
            load,
            checked_keys,
            dir,
            runtime,
            stop,
            is_stopped,
            metrics,
            status: Arc::default(),
            team,
            read_programs: Mutex::default(),
        })
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    pub(crate) fn config(&self, setup: &Setup) -> BTreeMap<String, String> {
        self.args.config(setup.config(), &self.workload, &self.load)
    }

    /// Connects the load to a started store. `turn` names a run of a comparison.
    pub(super) fn generator(
        &self,
        setup: &Setup,
        started: &Started,
        turn: Option<&str>,
    ) -> Result<Generator, Failure> {
        let config = self.config(setup);
        let base = BenchResults {
            command: self.args.command(self.program, &config),
            started: report::rfc3339(SystemTime::now()),
            target: setup.name(started),
            config,
            machine: Machine::here(),
            ..BenchResults::default()
        };
        let as_guest = setup.guest.as_ref().map(|(_, prefix)| self.args.as_guest(&self.workload, prefix));
        let mut bench = self.args.bench(as_guest.unwrap_or_else(|| self.workload.clone()), self.load.clone());
        bench.plan.interval =
            self.args.objective().as_ref().and_then(Slo::interval).unwrap_or(bench.plan.interval);
        bench.plan.reads_may_lag = started.level().and_then(QuorumLevel::named).is_some();
        match &self.order {
            Some(order) => order.amend(&mut bench.plan, &self.load),
            // A check needs the history of the whole load.
            None if self.checked_keys.is_none() => bench.plan.objective = self.args.objective(),
            None => {}
        }
        let stop = Arc::clone(&self.is_stopped);
        let show = Box::new(self.show(turn));
        let mut generator = Generator { bench, route: Route::Direct, requests: None, base, stop, show };
        match started.running.api() {
            Api::Protocol(store) => {
                self.read_first(setup, started, store)?;
                generator.bench.plan.budget = self.runtime.wait_for(started.running.write_budget());
                if let Some((order, budget)) = self.order.as_ref().zip(generator.bench.plan.budget.as_ref())
                    && self.workload.mix.first_if_named().is_some()
                {
                    // After a refusal, the load ends at once, and tells why.
                    let _ = budget.admit_write(order.written_bytes as usize);
                }
                self.through_adapters(&mut generator, started.running.nodes(), store)?;
            }
            Api::Etcd(cluster) => self.through_grpc(&mut generator, setup, cluster)?,
        }
        Ok(generator)
    }

    /// Refuses to overwrite the data of a store that Assay has not started.
    fn read_first(&self, setup: &Setup, started: &Started, store: &external::Store) -> Result<(), Failure> {
        let is_first = setup.config().remove("program").is_none_or(|program| match &self.order {
            Some(order) if order.is_second && self.first.config().get("program") == Some(&program) => false,
            Some(order) => order.earlier == 0,
            None => self.read_programs.lock().expect("an insertion does not panic").insert(program),
        });
        let keys = if is_first { self.workload.key_count } else { 0 };
        let reads = started.flag().run_until_cancelled(store.read_before_bench(keys, started.spec.deadline));
        match self.runtime.wait_for(reads).flatten() {
            Some(obstacle) if is_first => Err(Failure::Unknown(obstacle)),
            Some(_) | None => Ok(()),
        }
    }

    fn through_adapters(
        &self,
        generator: &mut Generator,
        nodes: Vec<String>,
        store: &Arc<external::Store>,
    ) -> Result<(), Failure> {
        generator.requests = self.args.own_workload().map(|_| bench::SharedRequests::new(store));
        let driver = store.driver().map_err(|why| Failure::Usage(why.to_string()))?;
        generator.bench.watched = bench::behind_adapters(store, if driver.is_some() { &[] } else { &nodes });
        let mut adapters =
            bench::adapters(store, nodes, generator.requests.clone(), self.runtime.handle().clone());
        if let Some((driver, settings)) = driver {
            adapters = adapters.with_driver(driver, settings.requests);
        }
        generator.route = Route::Adapters(Arc::new(adapters), Arc::clone(store));
        Ok(())
    }

    fn through_grpc(
        &self,
        generator: &mut Generator,
        setup: &Setup,
        cluster: Option<&Cluster>,
    ) -> Result<(), Failure> {
        let is_local = !self.args.remote.is_named(self.args.run.hosts.cluster);
        let is_distant = self.args.has_distant_workers();
        let mut urls = setup.guest.clone().unwrap_or_default().0;
        let is_guest = !urls.is_empty();
        if let Some(cluster) = cluster {
            generator.bench.watched = self.runtime.wait_for(bench::members(cluster, is_local));
            urls.extend(cluster.testbed().nodes().iter().map(|node| node.client_url.clone()));
            if is_distant {
                urls = cluster.listen_urls().to_vec();
            } else if !is_local && urls != cluster.listen_urls() {
                generator.base.invalid.push(TUNNEL.to_owned());
            }
        } else if !is_distant {
            generator.bench.watched = self.args.endpoints_at(&urls)?.iter().map(bench::of_endpoint).collect();
        }
        match &self.team {
            Some(team) => {
                generator.route = Route::Workers(Arc::clone(team), Box::new(self.args.store(urls, is_guest)?))
            }
            None => {
                let plan = &mut generator.bench.plan;
                plan.endpoints = self.endpoints(&urls, is_guest)?;
                let budget = || bench::write_budget(&plan.endpoints, self.args.access.quota, 1);
                plan.budget = is_guest.then(budget).transpose()?;
            }
        }
        Ok(())
    }

    fn endpoints(&self, urls: &[String], is_guest: bool) -> Result<Vec<Endpoint>, Failure> {
        let mut endpoints = self.args.endpoints_at(urls)?;
        if self.args.target_leader {
            endpoints = vec![self.runtime.wait_for(bench::leader(&endpoints))?];
        }
        self.runtime
            .wait_for(bench::log_in(endpoints, self.args.access.credentials()?.filter(|_| is_guest).as_ref()))
    }

    /// Removes the load's keys from a store that was already running.
    pub(super) fn remove_keys(&self, setup: &Setup) {
        let Some((urls, prefix)) =
            setup.guest.clone().filter(|_| !self.args.run.running.keep_keys && self.args.prefix.is_none())
        else {
            return;
        };
        let remove = || match self.team.as_ref().filter(|_| self.args.has_distant_workers()) {
            Some(team) => team.blocking_lock().remove_keys(&self.args.store(urls, true)?, &prefix),
            None => self.runtime.wait_for(bench::remove_keys(&self.endpoints(&urls, true)?, &prefix)),
        };
        if let Err(why) = remove() {
            let _ = writeln!(secrets::stderr(), "assay: keys below {prefix} may be left: {why}");
        }
    }

    /// Shows the rows of a child process, if the user has asked for rows.
    pub(super) fn show_later(&self, rows: &[Row], turn: &str) {
        if self.args.run.output.verbose || self.args.tui || self.metrics.is_some() {
            rows.iter().for_each(self.show(Some(turn)));
        }
    }

    /// Shows each row of a load as soon as it is complete.
    fn show(&self, turn: Option<&str>) -> impl Fn(&Row) + Send + Sync + use<> {
        let metrics = self.metrics.clone();
        let dashboard = self.args.tui.then(Mutex::<Dashboard>::default);
        let is_stopped = Arc::clone(&self.is_stopped);
        let warmup_s = self.args.warmup.as_secs_f64();
        let is_search = self.args.slo.is_some();
        let status = (!self.args.run.output.verbose).then(|| Arc::clone(&self.status));
        let prefix = turn.map(|turn| format!("{turn}: ")).unwrap_or_default();
        move |row| {
            metrics.iter().for_each(|metrics| metrics.add(row));
            let is_after_load = row.outside && row.t_s >= warmup_s || is_stopped.load(Ordering::Relaxed);
            match dashboard.as_ref().and_then(|dashboard| dashboard.lock().ok()) {
                Some(mut dashboard) if !is_after_load => {
                    let (erasure, drawing) = dashboard.draw(row);
                    secrets::control(&erasure);
                    drop(write!(secrets::stderr(), "{drawing}"))
                }
                None if !is_search => match status.as_ref().and_then(|status| status.lock().ok()) {
                    // The few lines of a log must not go to the warm-ups of a comparison.
                    Some(_) if row.outside && !prefix.is_empty() => {}
                    Some(mut status) => status.show(&format!("{prefix}{}", describe(row))),
                    None => drop(writeln!(secrets::stderr(), "{prefix}{}", describe(row))),
                },
                Some(_) | None => {}
            }
        }
    }
}

fn describe(row: &Row) -> String {
    format!(
        "{:>6.2} s {:>9.0}/s {:>7} failed  response p50 {:>8.2} p99 {:>8.2} max {:>8.2} ms  service p99 {:>8.2} ms  backlog {}{}",
        row.t_s,
        row.ok as f64 / row.length_s,
        row.failed,
        row.response.p50_ms,
        row.response.p99_ms,
        row.response.max_ms,
        row.service.p99_ms,
        row.backlog_max,
        if row.outside { "  (not counted)" } else { "" }
    )
}

/// From now on, Ctrl-C ends the load instead of the program.
pub(crate) async fn stop_on_signals(flag: &Arc<AtomicBool>) -> Result<Stop, Failure> {
    let stop = Stop::default();
    let flag = Arc::clone(flag);
    stop.on_signals(move |_| {
        flag.store(true, Ordering::Relaxed);
        let _ = writeln!(secrets::stderr(), "\nassay: interrupted; writing the partial results");
    })?;
    Ok(stop)
}
