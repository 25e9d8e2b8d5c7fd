//! Executes runs as child processes, as many side by side as the machine allows. Searches, shrinking, soaks and the gallery
//! all use this loop.

mod child;
mod cpu;
mod interruption;
mod machine;
mod offline;
mod private_folders;
mod project_files;
mod shared_files;

use crate::failure::Failure;
use crate::request::Request;
use crate::runner::Stop;
use child::{Child, THIS_PROGRAM};
pub use child::{SUBCOMMAND, end_with_this_thread, has_started, has_waited, remove};
use cpu::Processes;
pub use interruption::{GRACE, Interruption};
use machine::Machine;
pub use machine::Width;
pub(crate) use offline::run_offline;
use project_files::ProjectFiles;
pub use shared_files::shared_file;
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use judge::{Conclusion, Results};

/// Additional time for a run beyond its load: to start, to heal and settle, and to check.
pub const OVERHEAD: Duration = Duration::from_secs(240);
/// A run whose start has used up its time limit still gets so much time for its faults.
const SERVING_MIN: Duration = Duration::from_secs(15);
/// An older run has shown its files already.
const YOUNG: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(20);

/// A run to execute.
#[derive(Debug)]
pub struct Order<T> {
    pub request: Request,
    pub out: PathBuf,
    /// The run is interrupted after this time, or [wound up](Pool::wind_up_late).
    pub limit: Duration,
    /// The run waits until all others of the pool have ended, and no other starts before its end.
    pub is_alone: bool,
    /// The caller's own description of the run.
    pub tag: T,
}

/// The results of a run.
#[derive(Debug)]
pub struct Trial {
    pub results: Results,
    /// Whether the results had an anomaly that a shared file may have caused, and no time was left to repeat the run alone.
    pub has_unconfirmed_anomaly: bool,
    /// Total duration of the run, including its start and its checks.
    pub took: Duration,
    /// The part of it until the cluster was up.
    pub start_up: Duration,
    /// The CPU time of the run and all its descendants, in steps of 10 ms. Nodes in containers or on other hosts are not among them.
    pub cpu: Duration,
}

/// A run that has ended.
pub type Ended<T> = (Order<T>, Result<Trial, Failure>);

/// The runs in progress. When it is dropped, they are interrupted and their folders removed.
pub struct Pool<T> {
    /// A run without an order was cancelled.
    running: Vec<(Child, Option<Order<T>>)>,
    /// An order that has not started yet. Only one that [runs alone](Order::is_alone) stays here for long.
    waiting: Option<Order<T>>,
    /// Orders whose runs may have failed because of their neighbours or their probes.
    repeats: Vec<Order<T>>,
    /// Whether the latest run to start was such an order.
    is_reserved: bool,
    machine: Machine,
    /// Set from the first run on, if the runs could share them.
    project_files: Option<ProjectFiles>,
    stop: Stop,
    shows_progress: bool,
    end: Option<Instant>,
    /// The further time of the runs that wait for their store.
    patience: Duration,
    wind_up: Option<Instant>,
    may_wind_up: fn(&T) -> bool,
}

impl<T> Pool<T> {
    /// The messages of each run are written next to its folder, to a file with the additional extension `.log`.
    pub fn new(width: Width, stop: &Stop) -> Pool<T> {
        Pool {
            running: Vec::new(),
            waiting: None,
            repeats: Vec::new(),
            is_reserved: false,
            machine: Machine::new(width),
            project_files: None,
            stop: stop.clone(),
            shows_progress: false,
            end: None,
            patience: Duration::ZERO,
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

    /// Lets the rounds that [wait for their store](has_waited) go on for so long after the end, since such a wait may become a finding.
    pub fn spare_waiting_rounds(&mut self, patience: Duration) {
        self.patience = patience;
    }

    /// Lets some runs of a search reach a verdict after their time limit: they end their faults and their load, and go on to their final
    /// reads. Runs on virtual time cannot do that.
    pub fn wind_up_late(&mut self, is_chosen: fn(&T) -> bool) {
        self.may_wind_up = is_chosen;
    }

    /// From this time on no run starts, and all runs are late. Those that are still starting are interrupted.
    pub fn wind_up_at(&mut self, end: Option<Instant>) {
        self.wind_up = end;
    }

    pub fn is_stopped(&self) -> bool {
        self.must_interrupt() || self.wind_up.is_some_and(|end| Instant::now() >= end)
    }

    fn must_interrupt(&self) -> bool {
        self.stop.is_stopped() || self.end.is_some_and(|end| Instant::now() >= end)
    }

    /// Starts runs of `source` whenever there is room, until one ends. Returns `None` if none is left. After a stop, the runs
    /// in progress are interrupted, and no others start.
    pub fn next(&mut self, mut source: impl FnMut() -> Option<Order<T>>) -> Option<Ended<T>> {
        loop {
            if let Poll::Ready(ended) = self.next_within(Duration::MAX, &mut source) {
                return ended;
            }
        }
    }

    /// Like [`Pool::next`], but returns `Pending` if no run ends within `patience`, so that the caller can show its progress.
    pub fn next_within(
        &mut self,
        patience: Duration,
        mut source: impl FnMut() -> Option<Order<T>>,
    ) -> Poll<Option<Ended<T>>> {
        let begun = Instant::now();
        loop {
            let is_stopped = self.is_stopped();
            let ended = self.running.iter().position(|(child, _)| child.has_ended());
            self.measure(ended.is_some());
            self.running.iter_mut().for_each(|(child, _)| child.follow_faults());
            self.enforce_limits(is_stopped);
            if let Some(at) = ended {
                match self.reap(at) {
                    Some(ended) => return Poll::Ready(Some(ended)),
                    None => continue,
                }
            }
            if self.waiting.is_none() {
                self.waiting = self.repeats.pop();
            }
            if !is_stopped && self.has_room() {
                self.waiting = source();
            }
            let is_empty = self.running.is_empty();
            match self.waiting.take_if(|order| is_empty || !order.is_alone) {
                Some(order) => match self.start(&order, is_stopped) {
                    Ok(child) => self.running.push((child, Some(order))),
                    Err(failure) => return Poll::Ready(Some((order, Err(failure)))),
                },
                None if is_empty => return Poll::Ready(None),
                None if begun.elapsed() >= patience => return Poll::Pending,
                None => thread::sleep(POLL),
            }
        }
    }

    fn has_room(&self) -> bool {
        self.waiting.is_none()
            && (self.running.is_empty() || !self.is_reserved && !self.must_take_turns())
            && self
                .machine
                .may_start_beside(self.running.iter().filter(|(child, _)| child.start_up().is_none()).count())
            && self.machine.has_room(self.running.iter().map(|(child, _)| child.age()))
    }

    fn must_take_turns(&self) -> bool {
        self.machine.may_share_files() && shared_file().is_some()
    }

    fn start(&mut self, order: &Order<T>, is_stopped: bool) -> Result<Child, Failure> {
        let cannot_begin =
            |why: String| Failure::Unknown(format!("a run into {} cannot begin: {why}", order.out.display()));
        if is_stopped {
            return Err(cannot_begin("it was stopped while it waited for the other runs".to_owned()));
        }
        self.is_reserved = order.is_alone;
        if self.project_files.is_none() {
            self.project_files =
                ProjectFiles::of(&order.request, &order.out).filter(|_| self.machine.may_share_files());
        }
        Child::start(
            Path::new(THIS_PROGRAM),
            &order.request,
            &order.out,
            self.shows_progress,
            self.machine.may_share_files(),
        )
        .map_err(|error| cannot_begin(error.to_string()))
    }

    /// Reads the CPU time of the runs at intervals, and whenever one has come up or ended.
    fn measure(&mut self, has_one_ended: bool) {
        let risen: Vec<usize> =
            (0..self.running.len()).filter(|at| self.running[*at].0.notice_start()).collect();
        if !has_one_ended && risen.is_empty() && !self.machine.is_reading_due() {
            return;
        }
        if self.machine.may_share_files() {
            let are_several = self.running.len() > 1;
            for (child, _) in &mut self.running {
                child.had_neighbours |= are_several;
                // A run that has just started may have spoiled the one that has ended.
                child.observe_files(has_one_ended && child.age() < YOUNG);
            }
        }
        if let Some(files) = &mut self.project_files
            && (has_one_ended || !risen.is_empty())
            && let Some(file) = files.look(has_one_ended)
        {
            shared_files::record(file);
        }
        let processes = Processes::read();
        let spent = self.running.iter_mut().map(|(child, _)| child.measure(&processes)).sum();
        self.machine.measure(spent, self.running.len());
        for at in risen {
            self.machine.add_start(self.running[at].0.cpu());
        }
    }

    fn enforce_limits(&mut self, is_stopped: bool) {
        let must_interrupt = self.must_interrupt();
        let is_patient = !self.stop.is_stopped() && self.end.is_some_and(|end| end.elapsed() < self.patience);
        for (child, order) in &mut self.running {
            let must_interrupt =
                must_interrupt && !(is_patient && order.as_ref().is_some_and(|order| has_waited(&order.out)));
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
    }

    /// `None` for a run that was cancelled, or is to be repeated alone.
    fn reap(&mut self, at: usize) -> Option<Ended<T>> {
        let (mut child, order) = self.running.remove(at);
        let Some(order) = order else {
            child.discard();
            return None;
        };
        if child.has_failed_by_probes() && !self.is_stopped() {
            child.discard();
            self.repeats.push(Order { is_alone: true, ..order });
            return None;
        }
        let took = child.age();
        let start_up = child.start_up().unwrap_or(took);
        let mut results = child.results();
        let suspect = match (&self.project_files, &results) {
            (Some(files), Ok(results)) if results.verdict == Conclusion::Anomaly => {
                files.suspect_since(SystemTime::now() - took)
            }
            _ => None,
        };
        let mut has_unconfirmed_anomaly = false;
        if let Some(file) = shared_file().or(suspect)
            && child.had_neighbours
            && !results.as_ref().is_ok_and(|results| results.verdict == Conclusion::Valid)
        {
            if !self.is_stopped() {
                child.discard();
                self.repeats.push(Order { is_alone: true, ..order });
                return None;
            }
            let why = format!(
                "{} changed while runs went side by side, and no time was left to repeat this one alone; replay it",
                file.display()
            );
            has_unconfirmed_anomaly =
                results.as_ref().is_ok_and(|results| results.verdict == Conclusion::Anomaly);
            results.iter_mut().for_each(|results| results.withdraw_anomalies(&why));
        }
        Some((
            order,
            results.map(|results| Trial {
                results,
                has_unconfirmed_anomaly,
                took,
                start_up,
                cpu: child.cpu(),
            }),
        ))
    }

    /// Discards the runs in progress, without waiting for them.
    pub fn cancel(&mut self) {
        self.running.iter_mut().for_each(|(_, order)| *order = None);
        self.waiting = None;
        self.repeats.clear();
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
    let mut order = Some(Order { request, out: out.to_owned(), limit, is_alone: false, tag: () });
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
        if crate::out::has_files(out).unwrap_or(false) {
            return Err(Failure::Usage(format!("{}: the folder is not empty; name another", out.display())));
        }
        let cannot_start =
            |error| Failure::Usage(format!("{} cannot run into {}: {error}", assay.display(), out.display()));
        Child::start(assay, self, out, false, false).map_err(cannot_start)?.results()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its child is the program of these tests, which finds no test of such a name and ends.
    fn order(folder: &Path, tag: &'static str) -> Order<&'static str> {
        let out = folder.join(tag);
        Order { request: Request::default(), out, limit: OVERHEAD, is_alone: tag == "alone", tag }
    }

    /// A pool with a run in progress, and an order that waits for its end.
    fn pool_with_waiting_order(folder: &Path) -> Pool<&'static str> {
        let mut pool = Pool::new(Width { runs: Some(3), ..Width::ONE }, &Stop::default());
        pool.machine.add_start(Duration::ZERO);
        let first = order(folder, "first");
        let child = pool.start(&first, false).unwrap();
        pool.running.push((child, Some(first)));
        pool.waiting = Some(order(folder, "alone"));
        pool
    }

    #[test]
    fn order_that_runs_alone_has_no_neighbours() {
        let folder = tempfile::tempdir().unwrap();
        let mut pool = pool_with_waiting_order(folder.path());
        for tag in ["first", "alone"] {
            let (ended, _) = pool.next(|| panic!("the pool asks for another order")).unwrap();
            assert_eq!((ended.tag, pool.running.len()), (tag, 0));
        }
        let mut last = Some(order(folder.path(), "last"));
        assert_eq!(pool.next(|| last.take()).unwrap().0.tag, "last");
        assert!(matches!(pool.next_within(Duration::ZERO, || None), Poll::Ready(None)));
    }

    #[test]
    fn waiting_order_comes_back_after_a_stop() {
        let folder = tempfile::tempdir().unwrap();
        let mut pool = pool_with_waiting_order(folder.path());
        pool.end_at(Instant::now());
        assert_eq!(pool.next(|| None).unwrap().0.tag, "first");
        let (order, trial) = pool.next(|| None).unwrap();
        assert_eq!(order.tag, "alone");
        assert!(trial.unwrap_err().to_string().contains("it was stopped while it waited"));
    }
}
