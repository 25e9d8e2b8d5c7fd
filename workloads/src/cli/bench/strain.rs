//! Faults during a benchmark, and a check of its history.

use super::{args::BenchArgs, finding::Finding, session::Session};
use crate::{
    bench::{Place, Target},
    cli::{Failure, run},
    cluster::{
        Ability, Kind, Lack, etcd,
        faults::{self, FaultSet, Plan, Summary, UnknownFault},
        testbed::{Need, Testbed},
    },
    load::{Action, Bench, BenchResults, Outage, Row, Trace, Workload},
    recorder::Recorder,
    runner::{self, Member, Stop},
    workers::Seen,
};
use checker::history::event::{Header, VERSION, What};
use program::Subject;
use serde_json::json;
use std::{
    io::Write,
    path::Path,
    sync::{Arc, Mutex, PoisonError, atomic::Ordering},
    time::{Duration, Instant},
};
use tokio::task::JoinHandle;

/// What records the requests of a benchmark that is checked.
type Recording = (Arc<Trace>, Arc<Recorder>);

/// Length of the measurement intervals during faults, short enough to show short outages.
const INTERVAL: Duration = Duration::from_millis(250);
/// Interval between checks whether the load has started.
const BEGUN_POLL: Duration = Duration::from_millis(5);
/// Time limit for the members to agree after the last fault.
const SETTLE_LIMIT: Duration = Duration::from_secs(30);
/// Name of the history's file in the run's folder.
const HISTORY: &str = "history.jsonl";

/// The faults and the recording during a load.
pub(super) struct Strain {
    pub(super) faults: FaultSet,
    /// Number of recorded keys.
    keys: Option<u64>,
    /// The kind of network between the nodes.
    pub(super) kind: Kind,
}

impl Strain {
    /// Creates it from the arguments; `None` if neither faults nor a check are requested. If the faults need network
    /// namespaces, this process moves into them, so this must happen before any thread starts.
    pub(super) fn of(
        args: &BenchArgs,
        (target, second): (&Target, Option<&Target>),
        workload: &Workload,
    ) -> Result<Option<Strain>, Failure> {
        let keys = args.check_keys(workload)?;
        if keys.is_some() {
            checkable(workload)?;
        }
        let Some(names) = &args.faults else {
            return Ok(keys.map(|keys| Strain {
                faults: FaultSet::default(),
                keys: Some(keys),
                kind: Kind::Local,
            }));
        };
        let (mut kind, mut notes) = (Kind::Local, Vec::new());
        let faults = match (target, second) {
            (Target::Protocol(first), None | Some(Target::Protocol(_))) => {
                let faults = faults_of(&first.subject, names, &mut notes)?;
                run::isolate(&first.subject, &faults)?;
                if let Some(Target::Protocol(second)) = second
                    && faults_of(&second.subject, names, &mut Vec::new())? != faults
                {
                    let text =
                        format!("--faults {names} gives the two systems other faults; name single faults");
                    return Err(Failure::Usage(text));
                }
                faults
            }
            (Target::Protocol(_), _) | (_, Some(Target::Protocol(_))) => {
                let text = "--faults: stores with and without adapters get other plans; measure each alone";
                return Err(Failure::Usage(text.into()));
            }
            (Target::Running(_) | Target::Distant(_), _) => {
                let text =
                    "--faults: a store that was not started here gets no faults; leave --endpoints out";
                return Err(Failure::Usage(text.into()));
            }
            (Target::Start { nodes, system, site }, _) => {
                let (faults, few) =
                    FaultSet::parse(names, &[], etcd::fault_names).map_err(unknown_fault)?.for_nodes(*nodes);
                if site.is_none() {
                    kind = run::network(&mut notes)?;
                }
                notes.extend(few.iter().map(|fault| format!("{nodes} nodes are too few for {fault}")));
                let (faults, left_out) = faults.possible(|need| match (site, need) {
                    (_, Need::Hosts(Ability::ClientLinks)) if args.has_distant_workers() => {
                        Lack::always("it cuts off only the clients on this machine")
                    }
                    (Some(site), Need::Hosts(_) | Need::Links | Need::DataFiles) => site.lack(need),
                    _ => etcd::lack(need, kind, system, false),
                });
                notes.extend(left_out.iter().map(|(fault, lack)| format!("{fault} left out: {}", lack.text)));
                faults
            }
        };
        if faults.is_empty() {
            return Err(Failure::Usage(format!(
                "--faults {names}: nothing is left of it: {}",
                notes.join("; ")
            )));
        }
        for note in notes {
            let _ = writeln!(std::io::stderr(), "{note}");
        }
        Ok(Some(Strain { faults, keys, kind }))
    }

    /// Runs the load with faults and recording.
    pub(super) fn drive(
        &self,
        session: &Session<'_>,
        place: &Place,
        dir: &Path,
        mut bench: Bench,
        results: BenchResults,
        each: impl FnMut(&Row),
    ) -> Result<BenchResults, Failure> {
        let unknown = |error: String| Failure::Unknown(error);
        bench.plan.interval = INTERVAL;
        let recording = self.prepare(session, place, dir, &mut bench)?;
        let faults =
            self.faults(session, place, &bench, recording.as_ref().map(|(_, recorder)| Arc::clone(recorder)));
        let outcome = session.generate(place, &bench, Some(dir), results, each);
        let faults = session.runtime.block_on(faults.end());
        let mut results = outcome?;
        let began = bench.plan.began.get().copied();
        faults.tell(began, &mut results);
        let Some(keys) = self.keys.filter(|_| !session.stop.load(Ordering::Relaxed)) else {
            return Ok(results);
        };
        // Its node's writes may be gone, which is not the store's fault.
        if let Some(loss) = session.runtime.block_on(place.lost_host()) {
            results.check = Some(Finding::unknown(loss).checked(keys));
        } else if let Some(team) = &session.team {
            let before_final = settle(session, place, &mut results);
            let observe = || Seen {
                faults: faults.events,
                before_final,
                after_final: settle(session, place, &mut results),
            };
            let histories = team.borrow_mut().histories(dir, &session.stop, observe);
            results.check = Some(Finding::of_workers(histories).checked(keys));
        } else if let Some((trace, recorder)) = recording {
            let observe = |results: &mut BenchResults| {
                settle(session, place, results)
                    .into_iter()
                    .try_for_each(|what| recorder.append(what).map(drop))
            };
            observe(&mut results)?;
            recorder.append(What::Phase { f: "final".into() })?;
            match place.adapters() {
                Some(adapters) => {
                    results.invalid.extend(adapters.read_final_values(&bench.plan, &session.stop).err())
                }
                None => session.runtime.block_on(trace.read_final_values(&bench.plan)).map_err(unknown)?,
            }
            observe(&mut results)?;
            if let Some(error) = trace.failure() {
                return Err(unknown(format!("the history cannot be written: {error}")));
            }
            drop((bench, trace, recorder));
            results.check = Some(Finding::of(&dir.join(HISTORY))?.checked(keys));
        }
        Ok(results)
    }

    /// Writes the initial keys, and begins the history if there is one.
    fn prepare(
        &self,
        session: &Session<'_>,
        place: &Place,
        dir: &Path,
        bench: &mut Bench,
    ) -> Result<Option<Recording>, Failure> {
        if session.team.is_some() {
            let recording =
                self.keys.map(|keys| (self.header(session, place, place.urls(false).len()), keys));
            return session.assign(place, bench, recording).map(|()| None);
        }
        let preload = |bench: &mut Bench| {
            bench
                .prepare_through(place.adapters(), &session.stop)
                .map_err(|error| Failure::Unknown(error.to_string()))
        };
        let Some(keys) = self.keys else { return preload(bench).map(|()| None) };
        let header = self.header(session, place, bench.plan.endpoints.len());
        let recorder = Arc::new(Recorder::create(&dir.join(HISTORY), &header)?);
        let new = if place.adapters().is_some() { Trace::without_revisions } else { Trace::new };
        let trace = Arc::new(new(Arc::clone(&recorder), keys));
        bench.plan.trace = Some(Arc::clone(&trace));
        // Through adapters, the history begins with an empty store and includes the initial keys.
        if let Place::Started(started) = place {
            if !session.runtime.block_on(started.is_empty(bench.plan.deadline)) {
                return Err(Failure::Unknown("--check needs an empty store".into()));
            }
            let (node, value) = (started.subject.nodes()[0].clone(), json!({ "alone": true }));
            recorder.append(What::Observe { node, f: "base".into(), value })?;
        }
        preload(bench)?;
        if place.adapters().is_none() {
            session.runtime.block_on(trace.write_initial_values(&bench.plan)).map_err(Failure::Unknown)?;
        }
        recorder.append(What::Phase { f: "load".into() })?;
        Ok(Some((trace, recorder)))
    }

    fn header(&self, session: &Session<'_>, place: &Place, nodes: usize) -> Header {
        Header {
            v: VERSION,
            seed: session.args.seed,
            scenario: "register".into(),
            faults: self.faults.iter().map(|fault| fault.to_string()).collect(),
            system: place.name(),
            nodes,
            clock: "monotonic_ns".into(),
        }
    }

    /// Starts the faults after the warm-up.
    fn faults(
        &self,
        session: &Session<'_>,
        place: &Place,
        bench: &Bench,
        recorder: Option<Arc<Recorder>>,
    ) -> Faults {
        let mut faults = Faults { over: Stop::default(), events: Arc::default(), nemesis: None };
        let Some(testbed) = place.testbed().cloned() else { return faults };
        if self.faults.is_empty() {
            return faults;
        }
        let (warmup, duration) = (bench.warmup, bench.plan.duration.saturating_sub(bench.warmup));
        let plan = match place {
            Place::Started(started) => {
                let mut turns = started.subject.turns();
                (turns.seed, turns.time_limit, turns.faults) =
                    (session.args.seed, duration, self.faults.clone());
                turns.plan().expect("faults without a fixed duration fit every time limit")
            }
            Place::Cluster(..) | Place::Running(_) | Place::Distant(_) => {
                Plan::draw(&faults::Options::new(session.args.seed, duration, self.faults.clone()))
            }
        };
        let (over, events) = (faults.over.clone(), Arc::clone(&faults.events));
        let sink: faults::Sink = Arc::new(move |what: What| {
            if let Some(recorder) = &recorder
                && let Err(error) = recorder.append(what.clone())
            {
                tracing::error!(%error, "a fault is missing from the history");
            }
            events.lock().unwrap_or_else(PoisonError::into_inner).push((Instant::now(), what));
        });
        let began = Arc::clone(&bench.plan.began);
        faults.nemesis = Some(session.runtime.spawn(async move {
            // On a busy machine, the preparation of the load takes some time.
            while began.get().is_none() && !over.is_stopped() {
                tokio::time::sleep(BEGUN_POLL).await;
            }
            strike(plan, testbed, sink, over, warmup).await
        }));
        faults
    }
}

fn unknown_fault(error: UnknownFault) -> Failure {
    Failure::Usage(format!("--faults: {error}; see `assay list`"))
}

/// The named faults that a subject can have. A name that leaves none is refused.
fn faults_of(subject: &Subject, names: &str, notes: &mut Vec<String>) -> Result<FaultSet, Failure> {
    let mut all = Vec::new();
    for name in names.split(',') {
        let (possible, mut left_out) =
            subject.faults(name).map_err(unknown_fault)?.possible(|need| subject.lack(need));
        left_out.extend(possible.iter().filter_map(|fault| Some((fault, subject.too_small(fault)?))));
        let possible: Vec<_> = possible.iter().filter(|fault| subject.too_small(*fault).is_none()).collect();
        if let Some((_, lack)) = left_out.first().filter(|_| possible.is_empty()) {
            return Err(Failure::Usage(format!("--faults {name}: {}", lack.text)));
        }
        notes.extend(left_out.iter().map(|(fault, lack)| format!("{fault} left out: {}", lack.text)));
        all.extend(possible);
    }
    Ok(all.into_iter().collect())
}

async fn strike(
    plan: Plan,
    testbed: Arc<Testbed>,
    sink: faults::Sink,
    over: Stop,
    warmup: Duration,
) -> Summary {
    tokio::select! {
        () = tokio::time::sleep(warmup) => {}
        () = over.stopped() => return Summary::default(),
    }
    let mut summary = faults::run(&plan, testbed, sink, async {}, over.stopped()).await;
    // The load's end is the regular end of the plan.
    summary.stopped = false;
    summary
}

type Events = Arc<Mutex<Vec<(Instant, What)>>>;

/// The running faults.
struct Faults {
    over: Stop,
    events: Events,
    nemesis: Option<JoinHandle<Summary>>,
}

/// The results of the faults.
struct Struck {
    events: Vec<(Instant, What)>,
    summary: Option<Summary>,
    error: Option<String>,
}

impl Faults {
    /// Stops and undoes the remaining faults.
    async fn end(self) -> Struck {
        self.over.stop();
        let (mut summary, mut error) = (None, None);
        if let Some(nemesis) = self.nemesis {
            match nemesis.await {
                Ok(came) => summary = Some(came),
                Err(failed) => error = Some(format!("the faults ended by themselves: {failed}")),
            }
        }
        let events = std::mem::take(&mut *self.events.lock().unwrap_or_else(PoisonError::into_inner));
        Struck { events, summary, error }
    }
}

impl Struck {
    /// Adds the cost of the faults to the results, and the reasons why they prove less than they should.
    fn tell(&self, began: Option<Instant>, results: &mut BenchResults) {
        results.invalid.extend(self.error.clone());
        let Some(summary) = &self.summary else { return };
        results.invalid.extend(summary.doubts().into_iter().map(|doubt| format!("faults: {doubt}")));
        if summary.proved().is_empty() {
            let text = "no fault took effect; a longer --time-limit has room for more";
            results.invalid.push(text.to_owned());
        }
        let Some(began) = began else { return };
        results.faults = outages(&self.events, began);
        let counted: Vec<Row> = results.rows.iter().filter(|row| !row.outside).cloned().collect();
        let due_per_s = results.target_per_s.unwrap_or_else(|| median_per_s(&counted));
        results.faults.iter_mut().for_each(|outage| outage.measure(&counted, due_per_s));
    }
}

/// The expected rate of a closed loop: the median over all intervals.
fn median_per_s(rows: &[Row]) -> f64 {
    let mut rates: Vec<f64> = rows.iter().map(|row| row.ok as f64 / row.length_s).collect();
    rates.sort_by(f64::total_cmp);
    rates.get(rates.len() / 2).copied().unwrap_or_default()
}

fn outages(events: &[(Instant, What)], began: Instant) -> Vec<Outage> {
    let mut outages: Vec<Outage> = Vec::new();
    for (at, what) in events {
        let t_s = at.saturating_duration_since(began).as_secs_f64();
        match what {
            What::NemesisStart { f, fault, value, .. } => outages.push(Outage {
                fault: f.clone(),
                number: *fault,
                what: value.to_string(),
                start_s: t_s,
                ..Outage::default()
            }),
            What::NemesisEnd { fault, .. } => {
                if let Some(outage) = outages.iter_mut().find(|outage| outage.number == *fault) {
                    outage.end_s = Some(t_s);
                }
            }
            _other_than_faults => {}
        }
    }
    outages
}

/// Waits until all members agree. Returns their status and the hashes of their data.
fn settle(session: &Session<'_>, place: &Place, results: &mut BenchResults) -> Vec<What> {
    let Place::Cluster(cluster, _) = place else { return Vec::new() };
    let members: Vec<Member> =
        cluster.nodes().iter().map(|node| Member::new(&node.name, &node.client_url)).collect();
    let settled = session.runtime.block_on(runner::settle(&members, SETTLE_LIMIT, &Stop::default()));
    settled.unwrap_or_else(|missing| {
        results.invalid.push(format!("the members did not come to agree: {missing}"));
        Vec::new()
    })
}

/// Only operations that also occur in the workload `register` can be checked.
fn checkable(workload: &Workload) -> Result<(), Failure> {
    let fits = |action: &Action| {
        matches!(action, Action::Put | Action::Get | Action::GetSerializable | Action::ReadModifyWrite)
    };
    if workload.kind == crate::load::Kind::Calls && workload.mix.0.iter().all(|(action, _)| fits(action)) {
        return Ok(());
    }
    let text = "--check: only loads of put, get, get-serializable and rmw can be judged; ycsb-a, ycsb-b and ycsb-f are \
                such, or --workload mix with a --mix of these";
    Err(Failure::Usage(text.into()))
}
