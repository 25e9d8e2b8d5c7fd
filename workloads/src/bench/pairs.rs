//! Measures the two systems of a comparison, one pair of runs after the other. Each run starts its system anew.

use super::comparison::{Entry, System};
use super::order::Order;
use super::session::Session;
use super::side::Outcome;
use judge::Anomaly;
use load::statistics::{Design, Metric, Run};
use load::{Kind, Load, Shape, Slices};
use run::failure::Failure;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// Without `--warmup`. Both systems are equally cold.
const WARMUP: Duration = Duration::from_millis(500);
/// Without `--time-limit`, the runs from these numbers on have this load. Short ones end a clear case soon, and long ones lose less time
/// to their starts.
const LENGTHS: [(usize, Duration); 3] =
    [(0, Duration::from_secs(1)), (2, Duration::from_secs(2)), (16, Duration::from_secs(4))];
/// How often the runs for `--require` are made if they leave an objective undecided.
const OBJECTIVE_TRIES: usize = 3;

/// The pairs so far.
pub(crate) struct Pairs<'a> {
    session: &'a Session<'a>,
    pub systems: [System; 2],
    pub design: Design,
    /// Of runs that have failed by themselves.
    pub anomalies: Vec<Anomaly>,
    /// Why no further pair can follow.
    pub early_end: Option<String>,
    /// Whether both systems have the same address.
    pub is_one_server: bool,
    /// The number of runs that have a folder.
    folders: usize,
    /// The least time that a pair has needed beside its load.
    overhead: Option<Duration>,
    operations: u64,
    written_bytes: [u64; 2],
}

impl<'a> Pairs<'a> {
    /// Judges the objectives, if they need runs of their own: a store works off its backlog between its slices.
    pub(crate) fn begin(session: &'a Session<'a>) -> Result<Pairs<'a>, Failure> {
        let mut pairs = Pairs {
            session,
            systems: Default::default(),
            design: Design::Turns,
            anomalies: Vec::new(),
            early_end: None,
            is_one_server: false,
            folders: 0,
            overhead: None,
            operations: 0,
            written_bytes: [0; 2],
        };
        if let Some(why) = session.obstacle_to_slices() {
            say(&format!("whole runs take turns, which is slower and noisier than slices, because {why}"));
            return Ok(pairs);
        }
        for _ in 0..if session.args.require.is_empty() { 0 } else { OBJECTIVE_TRIES } {
            pairs.clear();
            pairs.add()?;
            if pairs.is_over() || pairs.are_all_valid() {
                break;
            }
        }
        if !pairs.is_over() && pairs.are_all_valid() {
            pairs.clear();
            pairs.design = Design::Slices;
        }
        Ok(pairs)
    }

    pub(crate) fn count(&self) -> usize {
        self.systems[0].entries.len()
    }

    pub(crate) fn is_over(&self) -> bool {
        self.early_end.is_some() || !self.anomalies.is_empty()
    }

    fn are_all_valid(&self) -> bool {
        self.systems.iter().flat_map(|system| &system.entries).all(Entry::is_valid)
    }

    fn clear(&mut self) {
        self.systems.iter_mut().for_each(|system| system.entries.clear());
    }

    /// Measures both systems once more. A pair that ends early does not count.
    pub(crate) fn add(&mut self) -> Result<(), Failure> {
        let begun = Instant::now();
        // In the order ABBA, a slow drift of the machine's speed affects whole runs of both systems equally.
        let is_swapped = self.design == Design::Turns && self.count() % 2 == 1;
        let dirs = [(is_swapped, "a"), (!is_swapped, "b")].map(|(is_later, letter)| {
            self.session.dir.join(format!("{}-{letter}", self.folders + 1 + usize::from(is_later)))
        });
        self.folders += 2;
        let outcomes = if self.design == Design::Slices {
            self.in_slices(&dirs)
        } else {
            self.in_turns(&dirs, is_swapped)
        };
        if self.session.is_stopped() {
            self.early_end = Some("interrupted before there was anything to compare".to_owned());
            return Ok(());
        }
        // Two copies of a store may need the same port or folder. A store that has another fault shows it again.
        if self.design == Design::Slices && self.count() == 0 && self.session.starts_both() {
            let trouble = match &outcomes {
                Ok(both) => both.iter().find_map(|one| one.entry.failure().map(str::to_owned)),
                Err(failure) => Some(failure.to_string()),
            };
            if let Some(trouble) = trouble {
                say(&format!(
                    "whole runs take turns, because the systems did not run side by side: {}",
                    report::inert_line(&trouble)
                ));
                self.design = Design::Turns;
                return self.add();
            }
        }
        let outcomes = outcomes?;
        let anomaly = |sentence| Anomaly { kind: "failed-run".to_owned(), sentence, ..Anomaly::default() };
        self.anomalies.extend(outcomes.iter().filter_map(|one| one.anomaly.clone()).map(anomaly));
        let ends = outcomes.iter().filter_map(|one| one.early_end.clone());
        // A load that is out of room ends the other one, and its reason is the longer one.
        self.early_end = ends.max_by_key(String::len);
        if self.early_end.is_none() {
            let load_s = self.take(outcomes, &dirs)?;
            let overhead = begun.elapsed().saturating_sub(Duration::from_secs_f64(load_s));
            self.overhead = Some(self.overhead.map_or(overhead, |least| least.min(overhead)));
        }
        Ok(())
    }

    fn in_turns(&self, dirs: &[PathBuf; 2], is_swapped: bool) -> Result<[Outcome; 2], Failure> {
        let run = |is_second: bool| {
            let name = format!("pair {}, {}", self.count() + 1, if is_second { "after" } else { "before" });
            self.session.run_of_comparison(is_second, &dirs[usize::from(is_second)], &name)
        };
        let [first, second] = [run(is_swapped)?, run(!is_swapped)?];
        Ok(if is_swapped { [second, first] } else { [first, second] })
    }

    fn in_slices(&self, dirs: &[PathBuf; 2]) -> Result<[Outcome; 2], Failure> {
        let args = self.session.args;
        // A shape needs all its time.
        let is_steady = matches!(
            self.session.load,
            Load::Closed { .. } | Load::Open { shape: Shape::Constant { .. }, .. }
        );
        let length = match LENGTHS.iter().rfind(|(from, _)| self.count() >= *from) {
            Some((_, least)) if is_steady && !args.given.has("--time-limit") => {
                // The starts take at most half of the time.
                (self.overhead.unwrap_or_default() / 2).clamp(*least, args.run.time_limit())
            }
            Some(_) | None => args.run.time_limit(),
        };
        // If only one system is slow, the case is clear anyway.
        let medians_ms =
            self.systems.iter().filter_map(|system| Some(system.entries.last()?.run.value(Metric::P50)));
        let slice = Slices::length_for(medians_ms.reduce(f64::min).unwrap_or_default());
        self.session.side_by_side(&[0, 1].map(|side| Order {
            is_second: side == 1,
            earlier: self.folders as u64 / 2 - 1,
            dir: dirs[side].clone(),
            slice,
            warmup: if args.given.has("--warmup") { args.warmup } else { WARMUP },
            length,
            operations: self.operations,
            written_bytes: self.written_bytes[side],
        }))
    }

    /// Reads the figures of a pair. Returns the time of its load in s.
    fn take(&mut self, outcomes: [Outcome; 2], dirs: &[PathBuf; 2]) -> Result<f64, Failure> {
        let [one, other] = thread::scope(|scope| {
            let readers = dirs.each_ref().map(|dir| scope.spawn(move || Run::read(dir)));
            readers
                .map(|reader| reader.join().expect("reading files does not panic").map_err(Failure::Unknown))
        });
        let share_servers = outcomes[0].listeners.iter().any(|pid| outcomes[1].listeners.contains(pid));
        let mut load_s = 0.0;
        for (side, (outcome, (mut run, results))) in outcomes.into_iter().zip([one?, other?]).enumerate() {
            if share_servers {
                run.forget_cpu();
            }
            if results.is_sliced {
                self.session.show_later(&results.rows, ["before", "after"][side]);
            }
            if outcome.entry.is_valid() {
                remove_data(&dirs[side]);
            }
            load_s += results.measured_s;
            self.operations += results.rows.iter().map(|row| row.ok + row.failed).sum::<u64>();
            self.written_bytes[side] = outcome.written_bytes;
            self.systems[side].name = outcome.target;
            self.systems[side].entries.push(outcome.entry.with_run(run));
        }
        // Two builds of one version describe themselves alike.
        if self.systems[0].name == self.systems[1].name {
            self.is_one_server = self.session.first.is_running;
            self.systems[1].name.push_str(" (--vs)");
        }
        Ok(load_s)
    }
}

/// The data of a hundred starts could fill the disk.
fn remove_data(dir: &Path) {
    let entries = fs::read_dir(dir.join("nodes")).into_iter().flatten().flatten();
    for data in
        entries.map(|entry| entry.path()).filter(|path| path.extension().is_some_and(|end| end == "data"))
    {
        if let Err(error) = fs::remove_dir_all(&data) {
            tracing::debug!(%error, "the data of a node stays");
        }
    }
}

fn say(text: &str) {
    report::StatusLine::clear();
    let _ = writeln!(secrets::stderr(), "assay: {text}");
}

impl Session<'_> {
    fn obstacle_to_slices(&self) -> Option<&'static str> {
        let args = self.args;
        let obstacles = [
            (
                self.first.has_faults() || args.run.load.activities.is_some(),
                "faults and activities need a load without pauses",
            ),
            (args.run.series.on.is_some(), "the workers serve one load at a time"),
            (args.remote.is_named(args.run.hosts.cluster), "the hosts take one store at a time"),
            (self.workload.kind != Kind::Calls || args.uses_tonic(), "this client cannot pause"),
        ];
        obstacles.into_iter().find(|(applies, _)| *applies).map(|(_, why)| why)
    }

    fn starts_both(&self) -> bool {
        std::iter::once(&self.first).chain(&self.second).all(|setup| !setup.is_running)
    }
}
