//! Gives a phase of the run loop its files, its checks during the load, and its progress.

use super::online::Online;
use super::spec::RunSpec;
use super::store::{RunningStore, Workload};
use super::wind_up;
use checker::history::event::{Header, VERSION, What};
use checker::history::recorder::Recorder;
use cluster::faults::{FailoverTest, Plan, PlanFile};
use harness::scenario::{Promise, Scenario};
use harness::{Flag, Phase, Settings, Show, Waiting};
use judge::words::counted;
use judge::{Part, Sent};
use report::{Progress, Tally, inert_line};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

/// Time after a deadline for which the final reads wait for the answer.
const LATE_LIMIT: Duration = Duration::from_secs(5);

pub(super) struct Phases<'a> {
    pub spec: &'a RunSpec,
    pub store: &'a dyn RunningStore,
    /// The header of all histories, but for the workload.
    pub header: Header,
    /// Time 0 of the histories.
    pub start: Instant,
    /// Planned duration of the load of each phase.
    pub duration: Duration,
    pub progress: &'a Arc<Progress>,
    pub interrupt: &'a Flag,
    /// The faults of all phases so far.
    pub plan_file: PlanFile,
}

pub(super) fn header(seed: u64, faults: Vec<String>, system: String, nodes: usize) -> Header {
    Header { v: VERSION, seed, scenario: String::new(), faults, system, nodes, clock: "monotonic_ns".into() }
}

impl Phases<'_> {
    /// Runs a phase. `number` counts from 1.
    ///
    /// # Errors
    /// If the store does not answer, its latency is not proved, or no history can be created. No load and no fault has
    /// begun then.
    pub(super) async fn run(
        &mut self,
        number: usize,
        workloads: &[Workload],
        plan: Plan,
    ) -> io::Result<(Vec<Part>, judge::Phase)> {
        let (spec, store) = (self.spec, self.store);
        let base = store.begin(number, workloads.len()).await.map_err(io::Error::other)?;
        let no_latency = |error| io::Error::other(format!("--latency did not take effect: {error}"));
        let _delays = match store.testbed() {
            Some(testbed) => testbed.delay_links(&spec.delays).await.map_err(no_latency)?,
            None => None,
        };
        let stop = &self.interrupt.child_token();
        let weights: u64 = workloads.iter().map(|workload| workload.weight).sum();
        let promise = Promise { spec: workloads[0].judged_as, level: workloads[0].level };
        let steps = spec.scenario.as_ref().map(|scenario| Scenario { promise, ..scenario.steps.clone() });
        let steps = steps.as_ref();
        let has_load = !spec.ends_with_steps() || steps.is_some_and(|steps| steps.has_load);
        let waits = self.waits();
        let mut parts = Vec::new();
        let mut tallies = Vec::new();
        let mut jobs = Vec::new();
        let mut checks = Vec::new();
        for workload in workloads {
            let rate = spec.rate.part(workload.weight, weights);
            let history = PathBuf::from(workload.name).join("history.jsonl");
            fs::create_dir_all(spec.out.join(workload.name))?;
            let header = Header { scenario: workload.judged_as.into(), ..self.header.clone() };
            let recorder =
                Recorder::create_with_level(&spec.out.join(&history), &header, self.start, workload.level)?;
            let recorder = Arc::new(recorder);
            let nodes = store.nodes();
            let tally = Arc::<Tally>::default();
            let create = |options: &_| store.online(workload, &base, options).filter(|_| spec.online);
            checks.push(Online::begin(create, &recorder, stop.clone())?);
            recorder.append(What::Observe {
                node: nodes[0].clone(),
                f: "base".into(),
                value: base.clone(),
            })?;
            let counted = Arc::clone(&tally);
            let mut settings =
                Settings::new(nodes, recorder, Arc::new(move |what| counted.recorded(what)), stop.clone());
            (settings.rate_per_s, settings.processes) =
                (rate.per_s(), spec.concurrency.max(workload.processes_min));
            (settings.deadline, settings.impatient) = (spec.deadline, spec.impatient);
            // A search gains more from another round.
            settings.late_limit = if spec.is_rough() { Duration::ZERO } else { LATE_LIMIT };
            settings.waits = waits.clone();
            settings.roster = store.testbed().map(|testbed| Arc::clone(testbed.roster())).unwrap_or_default();
            jobs.push(store.job(workload, &base, settings));
            tallies.push(tally);
            parts.push(Part {
                name: workload.name.to_owned(),
                phase: number,
                lasts: workload.lasts,
                history,
                rate_per_s: if has_load { rate.per_s() } else { 0 },
                further_levels: workload.further_levels.clone(),
                ..Part::default()
            });
        }
        self.plan_file.plan(number, &plan);
        self.write_plan();
        if let Some(wait) = plan.failover.as_ref().and_then(FailoverTest::wait) {
            self.progress.note(&format!(
                "the load has {} in {} s, and goes on while the store recovers from each. Then come the faults that a test of the \
                 failover still lacks, each for up to {} s",
                counted(plan.faults.len(), "fault"),
                self.duration.as_secs(),
                wait.as_secs()
            ));
        }
        let show = self.show(number, &parts, tallies.clone());
        let duration = self.duration;
        let interrupt = self.interrupt;
        let phase = Phase { driver: store, jobs, plan, duration, show, interrupt, stop };
        // On virtual time, a file that the search creates would be an input that no replay has.
        let watch = async {
            if spec.is_round && spec.schedule.is_none() {
                let has_servers = store.testbed().is_some_and(|testbed| testbed.hosts().traffic().is_none());
                wind_up::watch(&spec.out, &waits, &tallies, has_servers && !spec.accepts_findings).await;
            }
        };
        let (outcome, ()) = tokio::join!(phase.run_after(steps), watch);
        drop(phase);
        if let Some((scenario, played)) = spec.scenario.as_ref().zip(outcome.played.as_ref())
            && let Err(error) = scenario.write(played, &spec.out)
        {
            tracing::warn!(%error, "the steps cannot be written");
        }
        self.plan_file.carried_out(number, &outcome.faults);
        self.write_plan();
        store.conclude(number, outcome.is_settled).await;
        for (at, (part, check)) in parts.iter_mut().zip(checks).enumerate() {
            // The check may still be busy with its current window.
            match tokio::task::spawn_blocking(|| check.map(|check| check.end().check())).await {
                Ok(Some(Ok(check))) => part.online = Some(check),
                Ok(Some(Err(why))) => part.online_lack = Some(why),
                Ok(None) | Err(_) => {}
            }
            let sent = outcome.sent.get(at).copied().flatten();
            part.sent = sent.map(|sent| Sent {
                due: sent.due,
                invoked: sent.invoked,
                took_s: sent.took.as_secs_f64(),
            });
            part.malformed = tallies[at].malformed();
        }
        Ok((parts, super::observed::of_phase(outcome)))
    }

    fn waits(&self) -> harness::Waits {
        let progress = Arc::clone(self.progress);
        let mut waits = harness::Waits::default();
        waits.for_data = true;
        waits.for_service = self.spec.must_recover && self.spec.final_reads.is_none();
        let is_watched = self.spec.is_round && self.spec.schedule.is_none();
        let marker = is_watched.then(|| self.spec.out.join(wind_up::WAITED));
        waits.show = Some(Arc::new(move |Waiting { lack, left }| {
            if let Some(Err(error)) = marker.as_ref().map(fs::File::create) {
                tracing::warn!(%error, "the search does not learn of this wait");
            }
            progress.update(format!(
                "waiting up to {} s more, unless the store makes progress: {}",
                left.as_secs(),
                inert_line(lack)
            ));
        }));
        waits
    }

    fn show(&self, number: usize, parts: &[Part], tallies: Vec<Arc<Tally>>) -> Show {
        let names: Vec<&str> = parts.iter().map(|part| &*part.name).collect();
        let name = format!("phase {number}: {}", names.join(", "));
        let (progress, duration) = (Arc::clone(self.progress), self.duration);
        Arc::new(move |what| match what {
            What::Phase { f } if f == "load" => progress.phase_of(&name, tallies.clone(), duration),
            What::Phase { f } if f == "heal" => progress.phase(&format!("{name}: healing"), Vec::new()),
            What::Phase { .. } => progress.phase(&format!("{name}: final reads"), Vec::new()),
            fault => progress.fault(fault),
        })
    }

    pub(super) fn write_plan(&self) {
        if let Err(error) = self.plan_file.write(&self.spec.out) {
            tracing::warn!(%error, "{} cannot be written", PlanFile::NAME);
        }
    }
}
