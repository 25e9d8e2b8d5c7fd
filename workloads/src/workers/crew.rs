//! All workers of one command.

use super::command::GRACE;
use super::files;
use super::link::{Link, Loss, Message};
use super::protocol::{Order, Report};
use super::site::Site;
use checker::render::visible;
use cluster::task::WaitFor;
use remote::kubernetes::Namespace;
use run::failure::Failure;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Interval between checks whether the workers must stop.
const POLL: Duration = Duration::from_millis(50);
/// Number of reports that may wait for the coordinator. Further ones wait in their workers.
const INBOX: usize = 64;

/// The workers that failed to carry out an order, by index. Each message names its worker.
pub(crate) type Failures = BTreeMap<usize, Failure>;

/// Running workers. They end when it is dropped.
pub(crate) struct Crew {
    workers: Vec<Worker>,
    messages: mpsc::Receiver<Message>,
    namespace: Option<Namespace>,
    runtime: Runtime,
}

struct Worker {
    name: String,
    link: Link,
    /// Why it is lost.
    lost: Option<String>,
}

impl Crew {
    /// Starts the workers, and waits for their greetings.
    pub(crate) fn start(site: &Site, stop: &AtomicBool) -> Result<Crew, Failure> {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let stopped = async {
            while !stop.load(Relaxed) {
                tokio::time::sleep(POLL).await;
            }
        };
        let (commands, namespace) = runtime.wait_for(async {
            tokio::select! {
                launched = site.launch() => launched,
                () = stopped => Err(Failure::Unknown("interrupted before the workers had started".into())),
            }
        })?;
        let (sender, messages) = mpsc::channel(INBOX);
        let mut crew = Crew { workers: Vec::new(), messages, namespace, runtime };
        for (index, (place, command)) in commands.into_iter().enumerate() {
            let name = format!("worker {} ({place})", index + 1);
            let link = crew.runtime.wait_for(async { Link::open(command, index, sender.clone()) });
            crew.workers.push(Worker { name, link, lost: None });
        }
        first(crew.gather((0..crew.len()).collect(), stop, |_, _, _| {}))?;
        Ok(crew)
    }

    pub(crate) fn len(&self) -> usize {
        self.workers.len()
    }

    pub(crate) fn name(&self, worker: usize) -> &str {
        &self.workers[worker].name
    }

    /// Name of the folder with a worker's files, in the output folder.
    pub(crate) fn folder(worker: usize) -> String {
        format!("worker-{}", worker + 1)
    }

    pub(super) fn is_lost(&self, worker: usize) -> bool {
        self.workers[worker].lost.is_some()
    }

    pub(super) fn received_bytes(&self, worker: usize) -> u64 {
        self.workers[worker].link.received_bytes.load(Relaxed)
    }

    /// Gives each worker its order, if it has one, and passes on the reports with their arrival times until all orders are
    /// carried out. A lost worker reports [`Report::Failed`]. Once `stop` is set, the workers end their work early.
    pub(super) fn exchange(
        &mut self,
        order: impl Fn(usize) -> Option<Order>,
        stop: &AtomicBool,
        each: impl FnMut(usize, Instant, &Report),
    ) -> Failures {
        let busy = (0..self.len())
            .filter(|worker| order(*worker).inspect(|order| self.send(*worker, order)).is_some())
            .collect();
        self.gather(busy, stop, each)
    }

    /// Copies files and folders of each worker to its [`Crew::folder`] in `out`.
    pub(crate) fn fetch(&mut self, out: &Path, paths: impl Fn(usize) -> Vec<PathBuf>) -> Failures {
        let order = |worker| Some(paths(worker)).filter(|paths| !paths.is_empty()).map(Order::Fetch);
        let mut errors = BTreeMap::new();
        let mut failures = self.exchange(order, &AtomicBool::new(false), |worker, _, report| {
            if let Report::Piece { path, data } = report
                && let Err(error) = files::receive(&out.join(Crew::folder(worker)), path, data)
            {
                errors
                    .entry(worker)
                    .or_insert(format!("its file {} cannot be stored: {error}", path.display()));
            }
        });
        let named = |(worker, text)| (worker, Failure::Unknown(format!("{}: {text}", self.name(worker))));
        failures.extend(errors.into_iter().map(named));
        failures
    }

    /// Ends the current and all later loads and commands early.
    pub(super) fn stop(&self) {
        (0..self.len()).for_each(|worker| self.send(worker, &Order::Stop));
    }

    /// Returns a function that gives all workers an order while they carry out another one.
    pub(super) fn interjector(&self) -> impl Fn(&Order) + use<> {
        let inputs: Vec<_> = self.workers.iter().map(|worker| worker.link.lines.clone()).collect();
        move |order| inputs.iter().for_each(|input| send(input, order))
    }

    fn send(&self, worker: usize, order: &Order) {
        send(&self.workers[worker].link.lines, order);
    }

    fn gather(
        &mut self,
        mut busy: BTreeSet<usize>,
        stop: &AtomicBool,
        mut each: impl FnMut(usize, Instant, &Report),
    ) -> Failures {
        let (mut failures, mut is_stopped) = (Failures::new(), false);
        let mut lost: Vec<usize> = busy.iter().copied().filter(|worker| self.is_lost(*worker)).collect();
        while !busy.is_empty() {
            if !is_stopped && stop.load(Relaxed) {
                is_stopped = true;
                self.stop();
            }
            let earlier = lost.pop().map(|worker| (worker, Instant::now(), self.loss(worker)));
            let Some((worker, arrived, report)) = earlier.or_else(|| self.receive()) else { continue };
            if !busy.contains(&worker) {
                continue;
            }
            each(worker, arrived, &report);
            if report.is_last() {
                busy.remove(&worker);
            }
            if let Report::Failed(failure) = report {
                failures.insert(worker, failure.map(|text| format!("{}: {text}", self.name(worker))));
            }
        }
        failures
    }

    /// The next report, if one comes soon.
    fn receive(&mut self) -> Option<(usize, Instant, Report)> {
        let next = self.runtime.wait_for(async { timeout(POLL, self.messages.recv()).await });
        let Message { worker, arrived, report } = next.ok()??;
        let report = report.unwrap_or_else(|Loss(why)| {
            self.workers[worker].lost = Some(why.lines().map(visible).collect::<Vec<_>>().join(" "));
            self.loss(worker)
        });
        Some((worker, arrived, report))
    }

    fn loss(&self, worker: usize) -> Report {
        let why = self.workers[worker].lost.as_deref().unwrap_or_default();
        Report::Failed(Failure::Unknown(format!("lost: {why}")))
    }
}

impl Drop for Crew {
    fn drop(&mut self) {
        self.messages.close();
        let readers: Vec<_> = self.workers.drain(..).map(|worker| worker.link.reader).collect();
        self.runtime.wait_for(async {
            let _ = timeout(GRACE, futures_util::future::join_all(readers)).await;
            if let Some(namespace) = &self.namespace
                && let Some(remark) = namespace.remove().await
            {
                let _ = writeln!(secrets::stderr(), "assay: {remark}");
            }
        });
    }
}

fn send(input: &mpsc::UnboundedSender<String>, order: &Order) {
    // Paths in orders were read from JSON, or are constants.
    let line = serde_json::to_string(order).expect("orders hold only text and numbers");
    // The reader notices a worker that takes no more orders.
    let _ = input.send(line);
}

/// The first failure, if there is one.
pub(super) fn first(failures: Failures) -> Result<(), Failure> {
    let others = match failures.len() {
        0 | 1 => String::new(),
        all => format!(" ({all} workers have failed)"),
    };
    failures.into_values().next().map_or(Ok(()), |failure| Err(failure.map(|text| text + &others)))
}
