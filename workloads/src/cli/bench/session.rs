//! State shared by all runs of one command: the target, the folder, and how to drive it.

use super::{args::BenchArgs, strain::Strain};
use crate::{
    bench::{self, Place, Target},
    cli::{Failure, out, run::own_prefix},
    cluster::{Kind, faults::FaultSet},
    load::{self, Bench, BenchResults, Endpoint, Load, Machine, Row, Workload},
    report::{self, BenchMetrics, Dashboard},
    runner::Stop,
    workers::{Recording, Team},
};
use std::{
    cell::RefCell,
    io::{IsTerminal, Write},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::SystemTime,
};

/// State shared by all runs of one command.
pub(super) struct Session<'a> {
    pub(super) args: &'a BenchArgs,
    pub(super) program: &'a str,
    pub(super) target: Target,
    /// The target of `--vs`.
    pub(super) second: Option<Target>,
    pub(super) workload: Workload,
    pub(super) load: Load,
    pub(super) dir: PathBuf,
    pub(super) runtime: tokio::runtime::Runtime,
    pub(super) stop: Arc<AtomicBool>,
    /// Prefix of all keys in a running store.
    own_prefix: String,
    metrics: Option<BenchMetrics>,
    strain: Option<Strain>,
    /// The workers of `--on`.
    pub(super) team: Option<RefCell<Team>>,
}

impl<'a> Session<'a> {
    pub(super) fn new(args: &'a BenchArgs, program: &'a str) -> Result<Session<'a>, Failure> {
        let (workload, load) = (args.workload()?, args.load()?);
        if args.vs.is_some() && !(1..=100).contains(&args.rounds) {
            return Err(Failure::Usage("--rounds: choose 1 to 100".into()));
        }
        let site = args.of_workers.site(&args.remote)?;
        // These may move the process into namespaces, so they must happen before any thread starts.
        args.prepare_latency(&workload)?;
        let (target, second) = (args.target()?, args.second_target()?);
        let hosts = args.remote.site(args.cluster)?;
        let target = args.on_hosts(target, hosts.as_ref())?;
        let second = second.map(|second| args.on_hosts(second, hosts.as_ref())).transpose()?;
        second.iter().chain([&target]).try_for_each(|target| args.delays(target).map(drop))?;
        let strain = Strain::of(args, (&target, second.as_ref()), &workload)?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let stop = Arc::new(AtomicBool::new(false));
        runtime.block_on(stop_on_signals(&stop))?;
        let metrics = args.metrics.as_deref().map(|address| {
            BenchMetrics::serve(address).map_err(|error| {
                Failure::Usage(format!("--metrics {address}: {error}; name another HOST:PORT"))
            })
        });
        let metrics = metrics.transpose()?;
        let team = site.map(|site| Team::start(&site, &stop)).transpose()?.map(RefCell::new);
        let dir = out::make(args.out.as_deref(), "bench")?;
        if let Some(metrics) = &metrics {
            let _ = writeln!(std::io::stderr(), "metrics at http://{}/metrics", metrics.address());
        }
        let own_prefix = own_prefix();
        Ok(Session {
            args,
            program,
            target,
            second,
            workload,
            load,
            dir,
            runtime,
            stop,
            own_prefix,
            metrics,
            strain,
            team,
        })
    }

    /// Starts the target on a network that supports the faults and the latency.
    pub(super) fn start(&self, target: &Target, dir: &Path) -> Result<Place, Failure> {
        let no_faults = FaultSet::default();
        let network = self.faults().or(self.args.delays_servers().then_some((Kind::Netns, &no_faults)));
        self.runtime.block_on(Place::make(target, dir, network, &self.stop))
    }

    /// Starts the target, runs the load, and stops the target.
    pub(super) fn measure(&self, target: &Target, dir: &Path, load: Load) -> Result<BenchResults, Failure> {
        let place = match self.workload.kind {
            // The store runs in this process, so there is nothing to start.
            load::Kind::Store => Place::Running(Vec::new()),
            load::Kind::Calls | load::Kind::KeepAlive | load::Kind::Replay { .. } => {
                self.start(target, dir)?
            }
        };
        let outcome =
            self.drive(target, &place, Some(dir), self.args.bench(Vec::new(), self.workload.clone(), load));
        self.leave(&place);
        let crashes = self.runtime.block_on(place.end());
        let mut results = outcome.map_err(|failure| match failure {
            Failure::Unknown(why) => Failure::Unknown([&[why], &crashes[..]].concat().join("; ")),
            other => other,
        })?;
        if !crashes.is_empty() {
            results.invalid.extend(crashes);
            keep(dir, &mut results, |results| load::rewrite_results(dir, results));
        }
        keep(dir, &mut results, |results| {
            std::fs::write(dir.join("report.html"), report::bench_html(results))
        });
        Ok(results)
    }

    /// Removes the load's keys from a running store.
    pub(super) fn leave(&self, place: &Place) {
        if !place.is_guest() || self.args.keep_keys || self.args.prefix.is_some() {
            return;
        }
        let removed = match (place, &self.team) {
            (Place::Distant(urls), Some(team)) => {
                let removed = self
                    .args
                    .store(urls.clone())
                    .and_then(|store| team.borrow_mut().remove_keys(&store, &self.own_prefix));
                removed.map_err(|why| format!("keys below {} may be left: {why}", self.own_prefix))
            }
            _ => self.runtime.block_on(async {
                let endpoints = self.endpoints(place).await.map_err(|_| "it does not answer".to_owned())?;
                bench::remove_keys(&endpoints, &self.own_prefix).await
            }),
        };
        if let Err(error) = removed {
            let _ = writeln!(std::io::stderr(), "assay: {error}");
        }
    }

    /// The faults to inject, with the kind of network that they need. With `None`, the nodes are connected directly,
    /// because a proxy or firewall would take CPU time and add latency.
    fn faults(&self) -> Option<(Kind, &FaultSet)> {
        self.args.faults.as_ref().and(self.strain.as_ref()).map(|strain| (strain.kind, &strain.faults))
    }

    /// Whether live charts are requested and possible.
    fn draws(&self) -> bool {
        self.args.tui && std::io::stderr().is_terminal()
    }

    /// The endpoints for the load, with the user's credentials.
    async fn endpoints(&self, place: &Place) -> Result<Vec<Endpoint>, Failure> {
        let endpoints = place.endpoints(self.args.target_leader).await?;
        bench::log_in(endpoints, self.args.access.credentials()?.as_ref()).await
    }

    /// Has the workers, if there are any, write the initial keys and get ready for [`Session::generate`].
    pub(super) fn assign(
        &self,
        place: &Place,
        bench: &Bench,
        recording: Option<Recording>,
    ) -> Result<(), Failure> {
        let Some(team) = &self.team else { return Ok(()) };
        team.borrow_mut().prepare(
            bench,
            &self.args.store(place.urls(self.args.has_distant_workers()))?,
            recording,
            &self.stop,
        )
    }

    /// Generates the load, here or on the workers.
    pub(super) fn generate(
        &self,
        place: &Place,
        bench: &Bench,
        dir: Option<&Path>,
        results: BenchResults,
        each: impl FnMut(&Row),
    ) -> Result<BenchResults, Failure> {
        if let Some(team) = &self.team {
            return team.borrow_mut().measure(bench, dir, results, &self.stop, each);
        }
        let outcome = bench.run_through(place.adapters(), dir, results, &self.stop, each);
        Ok(outcome.map_err(|error| Failure::Unknown(error.to_string()))?.0)
    }

    /// Runs the load on a running target.
    pub(super) fn drive(
        &self,
        target: &Target,
        place: &Place,
        dir: Option<&Path>,
        mut bench: Bench,
    ) -> Result<BenchResults, Failure> {
        if self.team.is_none() {
            bench.plan.endpoints = self.runtime.block_on(self.endpoints(place))?;
        }
        let delays = self.args.delays(target)?;
        let delayed = place.testbed().map(|testbed| self.runtime.block_on(testbed.delay_links(&delays)));
        let _delays = delayed
            .transpose()
            .map_err(|error| Failure::Unknown(format!("--latency did not take effect: {error}")))?;
        bench.watched = self.runtime.block_on(place.watched());
        if place.is_guest() {
            let guest = self.args.as_guest(&bench.plan.workload, &self.own_prefix);
            bench.plan.workload = Arc::new(guest);
        }
        let config = self.args.config(target, &self.workload, &bench.plan.load);
        let results = BenchResults {
            command: self.args.command(self.program, &config),
            started: report::rfc3339(SystemTime::now()),
            target: match self.workload.kind {
                load::Kind::Store => "the store of assay-server, in this process".to_owned(),
                load::Kind::Calls | load::Kind::KeepAlive | load::Kind::Replay { .. } => place.name(),
            },
            config,
            machine: Machine::here(),
            ..BenchResults::default()
        };
        let mut dashboard = self.draws().then(Dashboard::default);
        let each = |row: &Row| {
            if let Some(metrics) = &self.metrics {
                metrics.add(row);
            }
            match &mut dashboard {
                Some(dashboard) => drop(write!(std::io::stderr(), "{}", dashboard.draw(row))),
                None if dir.is_some() => show_row(row),
                None => {}
            }
        };
        let mut results = match (&self.strain, dir) {
            (Some(strain), Some(dir)) => strain.drive(self, place, dir, bench, results, each)?,
            (None, _) | (_, None) => {
                self.assign(place, &bench, None)?;
                self.generate(place, &bench, dir, results, each)?
            }
        };
        if let Some(adapters) = place.adapters() {
            // First, because a search tells only one reason, and an overloaded machine also makes the generator late.
            let doubts = adapters.doubts(&results);
            results.invalid.splice(..0, doubts);
        }
        if !self.args.has_distant_workers() && place.urls(true) != place.urls(false) {
            let text = "this machine reaches the nodes only through a tunnel, which is in every figure; generate the load near \
                        them with --on";
            results.invalid.push(text.to_owned());
        }
        results.invalid.splice(..0, self.runtime.block_on(place.lost_host()));
        if let Some(dir) = dir {
            keep(dir, &mut results, |results| load::rewrite_results(dir, results));
        }
        Ok(results)
    }
}

/// Writes results to a folder. If that fails, the error is added to the results.
fn keep(dir: &Path, results: &mut BenchResults, write: impl Fn(&BenchResults) -> std::io::Result<()>) {
    if let Err(error) = write(results) {
        let why = load::files_not_written(dir, &error);
        if !results.invalid.contains(&why) {
            results.invalid.push(why);
        }
    }
}

/// Prints a line per second to stderr.
fn show_row(row: &Row) {
    let _ = writeln!(
        std::io::stderr(),
        "{:>5.0} s {:>9.0}/s {:>7} failed  response p50 {:>8.2} p99 {:>8.2} max {:>8.2} ms  service p99 {:>8.2} ms  backlog {}{}",
        row.t_s,
        row.ok as f64 / row.length_s,
        row.failed,
        row.response.p50_ms,
        row.response.p99_ms,
        row.response.max_ms,
        row.service.p99_ms,
        row.backlog_max,
        if row.outside { "  (not counted)" } else { "" }
    );
}

/// From now on, Ctrl-C ends the load instead of the program.
pub(super) async fn stop_on_signals(flag: &Arc<AtomicBool>) -> Result<(), Failure> {
    let (stop, flag) = (Stop::default(), Arc::clone(flag));
    stop.on_signals(move |_| {
        flag.store(true, Ordering::Relaxed);
        let _ = writeln!(std::io::stderr(), "\nassay: interrupted; writing the partial results");
    })?;
    Ok(())
}
