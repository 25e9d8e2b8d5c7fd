//! A worker generates its part of a load.

use super::protocol::{Assignment, Order, Report, StoreAccess};
use super::{clock, history};
use checker::history::event::What;
use checker::history::recorder::Recorder;
use cluster::task::WaitFor;
use load::{self, Bench, Client, Endpoint, Part, Plan, Security, Trace};
use run::failure::Failure;
use run::stores::bench;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};
use std::{fs, thread};
use tokio::runtime::Runtime;

/// Interval between checks whether the worker must stop.
const POLL: Duration = Duration::from_millis(20);

pub(super) struct Job {
    bench: Bench,
    part: Part,
    recording: Option<(Arc<Trace>, Arc<Recorder>)>,
    /// Time 0 of the worker's clock.
    origin: Instant,
    runtime: Runtime,
}

impl Job {
    /// Reaches the store, and writes the part's initial keys.
    pub(super) fn new(
        given: Assignment,
        folder: &Path,
        origin: Instant,
        stop: &AtomicBool,
    ) -> Result<Job, Failure> {
        let Assignment { part, deadline, interval, connections, in_flight_max, seed, .. } = given;
        let runtime = runtime()?;
        let endpoints = runtime.wait_for(reach(&given.store, folder))?;
        let budget =
            given.store.is_guest.then(|| bench::write_budget(&endpoints, given.store.quota, part.of));
        let usual = Plan {
            budget: budget.transpose()?,
            ..Plan::new(endpoints, given.workload, given.load, given.duration)
        };
        let plan =
            Plan { deadline, interval, connections, workers: given.threads, in_flight_max, seed, ..usual };
        let mut bench =
            Bench { plan: Plan { warmup: given.warmup, ..plan }, client: Client::Raw, watched: Vec::new() };
        bench.prepare_part(part, stop).map_err(|error| Failure::Unknown(error.to_string()))?;
        let recorder =
            given.header.map(|header| Recorder::create_at(&folder.join(history::FILE), &header, origin));
        let recording = recorder
            .transpose()?
            .map(Arc::new)
            .map(|recorder| (Arc::new(Trace::of_part(Arc::clone(&recorder), part)), recorder));
        bench.plan.trace = recording.as_ref().map(|(trace, _)| Arc::clone(trace));
        Ok(Job { bench, part, recording, origin, runtime })
    }

    /// Reports when it is ready, takes [`Order::Start`] from `orders`, and then reports each interval.
    pub(super) fn generate(
        &self,
        orders: &Receiver<Order>,
        stop: &AtomicBool,
        end: &load::End,
    ) -> Result<Report, Failure> {
        if let Some((trace, recorder)) = &self.recording {
            self.unless_stopped(trace.write_initial_values(&self.bench.plan), stop)?;
            recorder.append(What::Phase { f: "load".into() })?;
        }
        let mut late = Duration::ZERO;
        let begin = || {
            // The order to end may arrive before this thread has taken the order to start.
            end.set(Duration::MAX);
            Report::Done.send();
            let Ok(Order::Start { at_ns, is_open_ended }) = orders.recv() else {
                stop.store(true, Relaxed);
                return Instant::now();
            };
            if !is_open_ended {
                end.set(self.bench.plan.duration);
            }
            let start = self.origin + Duration::from_nanos(at_ns);
            thread::sleep(start.saturating_duration_since(Instant::now()));
            late = start.elapsed();
            if stop.load(Relaxed) { Instant::now() } else { start }
        };
        let results = self
            .bench
            .run_part(self.part, begin, (end, stop), |interval| Report::Interval(Box::new(interval)).send());
        let results = Box::new(results.map_err(|error| Failure::Unknown(error.to_string()))?);
        Ok(Report::Generated { results, late_ns: clock::ns(late) })
    }

    pub(super) fn read_final(&self, stop: &AtomicBool) -> Result<Report, Failure> {
        let Some((trace, recorder)) = &self.recording else { return Ok(Report::Done) };
        recorder.append(What::Phase { f: history::FINAL.into() })?;
        self.unless_stopped(trace.read_final_values(&self.bench.plan), stop)?;
        match trace.failure().or(recorder.flush().err()) {
            Some(error) => Err(Failure::Unknown(format!("the history cannot be written: {error}"))),
            None => Ok(Report::Done),
        }
    }

    fn unless_stopped(
        &self,
        work: impl Future<Output = Result<(), String>>,
        stop: &AtomicBool,
    ) -> Result<(), Failure> {
        let stopped = async {
            while !stop.load(Relaxed) {
                tokio::time::sleep(POLL).await;
            }
        };
        self.runtime.wait_for(async {
            tokio::select! {
                outcome = work => outcome.map_err(Failure::Unknown),
                () = stopped => Err(Failure::Unknown("interrupted".into())),
            }
        })
    }
}

pub(super) fn remove_keys(store: &StoreAccess, prefix: &str, folder: &Path) -> Result<Report, Failure> {
    runtime()?.wait_for(async {
        bench::remove_keys(&reach(store, folder).await?, prefix).await?;
        Ok(Report::Done)
    })
}

fn runtime() -> std::io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// The store's endpoints, with the user's credentials.
async fn reach(store: &StoreAccess, folder: &Path) -> Result<Vec<Endpoint>, Failure> {
    // The private key is on the disk only until it is read.
    let pems = tempfile::tempdir_in(folder)?;
    let file = |name: &str, text: &String| {
        let path = pems.path().join(name);
        fs::write(&path, text).map(|()| path)
    };
    let security = Security {
        ca: store.ca.as_ref().map(|ca| file("cacert.pem", ca)).transpose()?,
        identity: match &store.identity {
            Some((certificate, key)) => Some((file("cert.pem", certificate)?, file("key.pem", key)?)),
            None => None,
        },
        accept_any_certificate: store.accept_any_certificate,
    };
    let endpoints =
        store.urls.iter().map(|url| Endpoint::secure(url, &security)).collect::<Result<Vec<_>, _>>();
    drop(pems);
    let endpoints = endpoints.map_err(|error| Failure::Usage(format!("--endpoints: {error}")))?;
    load::check_reachable(&endpoints)
        .map_err(|error| Failure::Usage(format!("{error}; name endpoints that every worker can reach")))?;
    let endpoints = if store.leader_only { vec![bench::leader(&endpoints).await?] } else { endpoints };
    bench::log_in(endpoints, store.user.as_ref()).await
}
