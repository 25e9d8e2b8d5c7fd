//! Does a run of a store with the harness's run loop, and collects what went wrong.

use checker::history::event::{Header, VERSION, What};
use checker::history::recorder::Recorder;
use checker::{History, Options, Verdict};
use external::{Complaint, Mix, RunError, Store, Subject, WorkloadName};
use harness::{Flag, Gap, Phase, Settings, Show};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const SEED: u64 = 1;
const DEADLINE: Duration = Duration::from_millis(500);

pub(crate) struct Run {
    pub(crate) subject: Subject,
    pub(crate) workload: WorkloadName,
    /// As for `--faults`. Each is injected at least once.
    pub(crate) faults: &'static str,
    pub(crate) time_limit: Duration,
    /// Whether the first successful operation interrupts the run.
    pub(crate) is_cut_short: bool,
    pub(crate) folder: PathBuf,
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) complaints: Vec<Complaint>,
    pub(crate) gaps: Vec<Gap>,
    pub(crate) interrupted: bool,
}

impl Run {
    pub(crate) fn new(folder: &Path, subject: Subject, workload: WorkloadName) -> Run {
        let time_limit = Duration::from_secs(2);
        Run { subject, workload, faults: "none", time_limit, is_cut_short: false, folder: folder.to_owned() }
    }

    fn history_file(&self) -> PathBuf {
        self.folder.join("history.jsonl")
    }

    pub(crate) fn history(&self) -> History {
        History::load(&self.history_file()).expect("a history")
    }

    pub(crate) fn verdict(&self) -> Verdict {
        checker::check(&self.history(), &Options::default()).verdict
    }

    #[tokio::main]
    pub(crate) async fn execute(&self) -> Result<Outcome, RunError> {
        println!("seed {SEED}");
        let nodes = self.folder.join("nodes");
        fs::create_dir(&nodes)?;
        let store = Store::create(&self.subject, (self.workload, &Mix::default()), &[], &nodes, SEED).await?;
        let interrupt = Flag::new();
        let gaps = self.load(&store, &interrupt).await;
        let interrupted = interrupt.is_cancelled();
        let remarks = store.end(!interrupted && matches!(gaps, Ok(Some(_)))).await;
        let complaints = [remarks.complaints, store.complaints_of(&remarks.crashes)].concat();
        Ok(Outcome { complaints, gaps: gaps?.unwrap_or_default(), interrupted })
    }

    /// `None` if the load did not begin.
    async fn load(&self, store: &Store, interrupt: &Flag) -> Result<Option<Vec<Gap>>, RunError> {
        let faults = self.subject.faults(self.faults).expect("known faults");
        let header = Header {
            v: VERSION,
            seed: SEED,
            scenario: self.workload.judged_as().to_owned(),
            faults: faults.names(),
            system: self.subject.name().to_owned(),
            nodes: 0,
            clock: "monotonic_ns".to_owned(),
        };
        let recorder = Arc::new(Recorder::create(&self.history_file(), &header)?);
        let mut turns = self.subject.turns();
        (turns.seed, turns.time_limit) = (SEED, self.time_limit);
        (turns.required, turns.faults) = (faults.clone(), faults);
        let plan = turns.plan().expect("time for all faults");
        if !store.start().await? || !store.is_empty(DEADLINE).await {
            return Ok(None);
        }
        let ids = self.subject.nodes().to_vec();
        let node = ids[0].clone();
        let value = json!({ "alone": true });
        recorder.append(What::Observe { node, f: "base".to_owned(), value })?;
        let on_answer = if self.is_cut_short { interrupt.clone() } else { Flag::new() };
        let show: Show = Arc::new(move |what| {
            if matches!(what, What::Ok { .. }) {
                on_answer.cancel();
            }
        });
        let stop = &interrupt.child_token();
        let mut settings = Settings::new(ids, recorder, Arc::clone(&show), stop.clone());
        (settings.rate_per_s, settings.processes, settings.deadline) = (100, 6, DEADLINE);
        let jobs = vec![store.job(settings)];
        let duration = self.time_limit;
        Ok(Some(Phase { driver: store, jobs, plan, duration, show, interrupt, stop }.run().await.gaps))
    }
}
