//! Executes runs as child processes, as many side by side as the machine allows. Searches, shrinking, soaks and the gallery
//! all use this loop.

mod child;
mod interruption;
mod machine;

use crate::failure::Failure;
use crate::request::Request;
use crate::runner::Stop;
use child::{Child, THIS_PROGRAM};
pub use child::{SUBCOMMAND, end_with_this_thread, has_started, remove};
pub use interruption::{GRACE, Interruption};
use machine::Machine;
pub use machine::Width;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use judge::Results;

/// Additional time for a run beyond its load: to start, to heal and settle, and to check.
pub const OVERHEAD: Duration = Duration::from_secs(240);
/// A run whose start has used up its time limit still gets so much time for its faults.
const SERVING_MIN: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(20);

/// A run to execute.
#[derive(Debug)]
pub struct Order<T> {
    pub request: Request,
    pub out: PathBuf,
    /// The run is interrupted after this time, or [wound up](Pool::wind_up_late).
    pub limit: Duration,
    /// The caller's own description of the run.
    pub tag: T,
}

/// The results of a run.
#[derive(Debug)]
pub struct Trial {
    pub results: Results,
    /// Total duration of the run, including its start and its checks.
    pub took: Duration,
    /// The part of it until the cluster was up.
    pub start_up: Duration,
}

/// The runs in progress. When it is dropped, they are interrupted and their folders removed.
pub struct Pool<T> {
    /// A run without an order was cancelled.
    running: Vec<(Child, Option<Order<T>>)>,
    machine: Machine,
    stop: Stop,
    shows_progress: bool,
    end: Option<Instant>,
    wind_up: Option<Instant>,
    may_wind_up: fn(&T) -> bool,
}

impl<T> Pool<T> {
    /// The messages of each run are written next to its folder, to a file with the additional extension `.log`.
    pub fn new(width: Width, stop: &Stop) -> Pool<T> {
        Pool {
            running: Vec::new(),
            machine: Machine::new(width),
            stop: stop.clone(),
            shows_progress: false,
            end: None,
            wind_up: None,
            may_wind_up: |_| false,
        }
    }

    /// One run at a time, with its messages on standard error.
    pub fn in_foreground(stop: &Stop) -> Pool<T> {
        let mut pool = Pool::new(Width::ONE, stop);
        pool.shows_progress = true;
        pool
    }

    /// From this time on, the pool behaves as after a stop.
    pub fn end_at(&mut self, end: Instant) {
        self.end = Some(end);
    }

    /// Lets some runs of a search reach a verdict after their time limit: they end their faults and their load, and go on to their final
    /// reads. Runs on virtual time cannot do that.
    pub fn wind_up_late(&mut self, is_chosen: fn(&T) -> bool) {
        self.may_wind_up = is_chosen;
    }

    /// From this time on no run starts, and all runs are late. Those that are still starting are interrupted.
    pub fn wind_up_at(&mut self, end: Instant) {
        self.wind_up = Some(end);
    }

    pub fn is_stopped(&self) -> bool {
        self.must_interrupt() || self.wind_up.is_some_and(|end| Instant::now() >= end)
    }

    fn must_interrupt(&self) -> bool {
        self.stop.is_stopped() || self.end.is_some_and(|end| Instant::now() >= end)
    }

    /// Starts runs of `source` whenever there is room, until one ends. Returns `None` if none is left. After a stop, the runs
    /// in progress are interrupted, and no others start.
    pub fn next(
        &mut self,
        mut source: impl FnMut() -> Option<Order<T>>,
    ) -> Option<(Order<T>, Result<Trial, Failure>)> {
        loop {
            let is_stopped = self.is_stopped();
            if let Some(ended) = self.reap(is_stopped) {
                return Some(ended);
            }
            let starting =
                self.running.iter_mut().map(|(child, _)| child.start_up()).filter(Option::is_none).count();
            let has_room = self.machine.has_room(self.running.iter().map(|(child, _)| child.age()), starting);
            match (has_room && !is_stopped).then(&mut source).flatten() {
                Some(order) => match Child::start(
                    Path::new(THIS_PROGRAM),
                    &order.request,
                    &order.out,
                    self.shows_progress,
                ) {
                    Ok(child) => self.running.push((child, Some(order))),
                    Err(error) => {
                        let text = format!("a run into {} cannot begin: {error}", order.out.display());
                        return Some((order, Err(Failure::Unknown(text))));
                    }
                },
                None if self.running.is_empty() => return None,
                None => thread::sleep(POLL),
            }
        }
    }

    fn reap(&mut self, is_stopped: bool) -> Option<(Order<T>, Result<Trial, Failure>)> {
        let must_interrupt = self.must_interrupt();
        for (child, order) in &mut self.running {
            let Some(Order { request, limit, tag, .. }) =
                (if must_interrupt { None } else { order.as_ref() })
            else {
                child.interrupt();
                continue;
            };
            let age = child.age();
            if !is_stopped && age <= *limit {
                continue;
            }
            let may_go_on =
                (self.may_wind_up)(tag) && !request.clock.virtual_time && age <= *limit + OVERHEAD;
            match child.start_up() {
                Some(start_up) if may_go_on && (is_stopped || age >= start_up + SERVING_MIN) => {
                    child.wind_up()
                }
                Some(_) if may_go_on => {}
                None if may_go_on && !is_stopped => {}
                Some(_) | None => child.interrupt(),
            }
        }
        let at = self.running.iter_mut().position(|(child, _)| child.has_ended())?;
        let (mut child, order) = self.running.remove(at);
        if order.is_none() {
            child.remove_files();
        }
        let took = child.age();
        let start_up = child.start_up().unwrap_or(took);
        Some((order?, child.results().map(|results| Trial { results, took, start_up })))
    }

    /// Discards the runs in progress, without waiting for them.
    pub fn cancel(&mut self) {
        self.running.iter_mut().for_each(|(_, order)| *order = None);
    }

    /// Whether the machine was so busy lately that a missed deadline says nothing about the store.
    pub fn is_overloaded(&self) -> bool {
        self.machine.is_overloaded()
    }
}

impl<T> Drop for Pool<T> {
    fn drop(&mut self) {
        self.cancel();
        self.next(|| None);
    }
}

/// Executes one run.
///
/// # Errors
/// If the run leaves no results.
pub fn run(request: Request, out: &Path, limit: Duration) -> Result<Trial, Failure> {
    let mut order = Some(Order { request, out: out.to_owned(), limit, tag: () });
    let (_, trial) =
        Pool::new(Width::ONE, &Stop::default()).next(|| order.take()).expect("nothing stops this pool");
    trial
}

impl Request {
    /// Does the run in a child process, and waits for its results. `assay` is the program, of the same version as this library. The
    /// histories and the report go into the folder `out`, which must be empty or missing, and the progress into `OUT.log`.
    ///
    /// An anomaly is no error: see [`Results::verdict`].
    ///
    /// # Errors
    /// If the request needs a change, or the run leaves no results.
    pub fn run(&self, assay: &Path, out: &Path) -> Result<Results, Failure> {
        // The parser knows the bounds of the values, and the fields that exclude each other.
        Request::of_command(&self.command())?;
        // The child would refuse the folder, and leave the results of an earlier run in it.
        if out.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
            return Err(Failure::Usage(format!("{}: the folder is not empty; name another", out.display())));
        }
        let cannot_start =
            |error| Failure::Usage(format!("{} cannot run into {}: {error}", assay.display(), out.display()));
        Child::start(assay, self, out, false).map_err(cannot_start)?.results()
    }
}
