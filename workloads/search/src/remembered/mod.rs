//! Keeps the findings of a store between searches, and replays them against today's build.
//!
//! ```text
//! open -> next_order and add, until no replay is left -> save, before the shrinking and after it
//! ```
//!
//! A replay takes the store, its promise, its load and its checks from today's request. So a record can cost time, but cannot cause a false alarm.

mod record;
#[cfg(test)]
mod tests;

use crate::announce::{announce, next_aloud};
use crate::doubt::{NoVerdict, shows_wrong_answer};
use crate::earlier::{Earlier, SEARCHES, State, TRIES};
use crate::finding::Finding;
use crate::outcome::Outcome;
use cluster::faults::{Fault, PlanFile};
use evidence::duration;
use judge::words::counted;
use judge::{Conclusion, Fact, Results, Signature};
use record::Record;
use run::failure::Failure;
use run::folder::RunFolder;
use run::request::{Load, Nodes, Request};
use run::setup::rounds::{Choice, Space, Workload, drawn_load};
use run::trial::{self, Order, Pool, Trial};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{fs, io};

/// The subfolder of a store's ledger.
const FOLDER: &str = "findings";

pub(super) struct Remembered {
    /// The file of this search; `None` if it remembers nothing.
    file: Option<PathBuf>,
    /// The files that it replaces.
    replaced: Vec<PathBuf>,
    now_ms: u64,
    /// The folder of the search.
    out: PathBuf,
    user: Request,
    may_use_virtual_time: bool,
    /// The choices of the search before its probes narrow them.
    space: Space,
    tests: Vec<Test>,
}

/// An earlier finding, and its replays in this search.
#[derive(Default)]
struct Test {
    record: Record,
    begun: u32,
    ended: u32,
    passed: u32,
    has_failed: bool,
    has_same_build: bool,
    /// Why today's search would not make its run.
    exclusion: Option<String>,
}

/// The tag of an order.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Replay {
    finding: usize,
    attempt: u32,
}

impl Remembered {
    /// `memory` is the store's ledger, and `out` the folder of the search.
    pub(super) fn open(
        memory: Option<&Path>,
        user: &Request,
        space: &Space,
        out: &Path,
        tries_virtual_time: bool,
    ) -> Remembered {
        // The user's own steps may break the store in ways that other searches must not.
        let folder = if user.has_steps() { None } else { memory.map(|memory| memory.join(FOLDER)) };
        let (records, replaced) = folder.as_deref().map(record::read_all).unwrap_or_default();
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        let mut remembered = Remembered {
            file: folder.map(|folder| folder.join(format!("{now_ms}-{}.json", std::process::id()))),
            replaced,
            now_ms,
            out: out.to_owned(),
            user: user.clone(),
            may_use_virtual_time: tries_virtual_time || user.clock.virtual_time,
            space: space.clone(),
            tests: Vec::new(),
        };
        let test = |record| Test { exclusion: remembered.exclusion(&record), record, ..Test::default() };
        remembered.tests = records.into_iter().map(test).collect();
        remembered
    }

    /// Plays all replays in a pool of their own.
    pub(super) fn replay_all(&mut self, mut pool: Pool<Replay>, outcome: &mut Outcome) {
        let open = self.tests.iter().filter(|test| test.exclusion.is_none()).count();
        if open > 0 {
            announce(&format!("replaying {}", counted(open, "earlier finding")));
        }
        while let Some((order, trial)) =
            next_aloud(&mut pool, "replaying earlier findings", || self.next_order())
        {
            if !self.add(order.tag, &order.request, trial, &order.out, pool.is_overloaded(), outcome) {
                trial::remove(&order.out);
            }
        }
    }

    /// Each finding gets one replay, and further ones if that does not show it. So `None` is final only when no replay is running.
    pub(super) fn next_order(&mut self) -> Option<Order<Replay>> {
        let is_due = |test: &Test| {
            !test.has_failed
                && test.begun < TRIES
                && (test.begun == 0 || test.ended > 0)
                && test.exclusion.is_none()
        };
        let due = self.tests.iter().enumerate().filter(|(_, test)| is_due(test));
        let (finding, _) =
            due.min_by_key(|(_, test)| (test.begun, !test.record.finding.accepted.is_empty()))?;
        let test = &mut self.tests[finding];
        let replay = Replay { finding, attempt: test.begun };
        test.begun += 1;
        self.order(replay).inspect_err(|error| tracing::warn!(%error, "a finding is not replayed")).ok()
    }

    fn allowed_faults(&self) -> Vec<String> {
        let mut names = self.space.faults.names();
        names.extend(self.space.virtual_faults.names());
        names.extend(self.space.may_fill_disk.then(|| Fault::FULL_DISK.to_string()));
        names
    }

    fn workload_of(&self, round: &Request) -> Option<&Workload> {
        self.space.workloads.iter().find(|workload| Some(&workload.name) == round.load.workload.as_ref())
    }

    fn exclusion(&self, Record { promise, drawn, faults, .. }: &Record) -> Option<String> {
        let allowed = self.allowed_faults();
        if let Some(fault) = promise.iter().find(|fault| !allowed.contains(fault)) {
            return Some(format!("this search does not inject {fault}"));
        }
        if self.workload_of(drawn).is_none() {
            return Some(format!("this search does not have the workload {}", drawn.workload()));
        }
        if let Some(count) =
            drawn.hosts.nodes.as_ref().map(Nodes::count).filter(|count| !self.space.sizes.contains(count))
        {
            return Some(format!("this search has no cluster of {count} nodes"));
        }
        if drawn.overlap() > self.space.overlap_max.max(1) {
            return Some(format!("this search does not inject {} faults at a time", drawn.overlap()));
        }
        let longest_ms = faults.iter().map(|line| line.planned.duration_ms).max()?;
        let limit = self.user.faults.fault_time.filter(|limit| {
            limit.as_millis() < longest_ms.into() && drawn.faults.fault_time != Some(*limit)
        })?;
        Some(format!("its faults last longer than --fault-time {}", duration::format(limit)))
    }

    fn order(&self, replay: Replay) -> io::Result<Order<Replay>> {
        let Record { drawn, faults, .. } = &self.tests[replay.finding].record;
        let mut request = self.with_drawn(&self.user, drawn);
        // A seed reaches its situation only by luck after the store has changed.
        request.seed = Some(drawn.seed.unwrap_or_default().wrapping_add(replay.attempt.into()));
        request.series.is_of_search = true;
        if !faults.is_empty() {
            let folder = self.plan_folder(replay);
            fs::create_dir_all(&folder)?;
            PlanFile { lines: faults.clone(), ..PlanFile::new(secrets::conceal(&request.command())) }
                .write(&folder)?;
            request.replay = Some(folder);
        }
        let out = self.out.join(format!("earlier-{}-{}", replay.finding + 1, replay.attempt + 1));
        Ok(Order {
            is_alone: false,
            limit: request.time_limit() + trial::OVERHEAD,
            request,
            out,
            tag: replay,
        })
    }

    fn plan_folder(&self, replay: Replay) -> PathBuf {
        self.out.join(format!("earlier-{}-{}-plan", replay.finding + 1, replay.attempt + 1))
    }

    /// The request `base` with the parts of `round` that a search draws. The flags of `base` take precedence.
    fn with_drawn(&self, base: &Request, round: &Request) -> Request {
        base.with(|run| {
            run.seed = round.seed;
            run.load = Load {
                workload_file: base.load.workload_file.clone(),
                deadline: base.load.deadline.or(round.load.deadline),
                concurrency: base.load.concurrency.or(round.load.concurrency),
                impatient: base.load.impatient.or(round.load.impatient),
                rate: base.load.rate.or(round.load.rate),
                overrides: base.load.overrides,
                ..round.load.clone()
            };
            if let Some(workload) = self.workload_of(round) {
                drawn_load(round, workload, run);
            }
            run.faults = round.faults.clone();
            run.checks.must_recover |= round.checks.must_recover;
            run.network.latency = base.network.latency.clone().or(round.network.latency.clone());
            run.server.settings = base.server.settings.clone().or(round.server.settings.clone());
            if round.hosts.nodes.as_ref().is_some_and(|nodes| self.space.sizes.contains(&nodes.count())) {
                run.hosts.nodes.clone_from(&round.hosts.nodes);
            }
            if round.clock.virtual_time && self.may_use_virtual_time {
                run.clock.virtual_time = true;
                run.clock.schedule = round.clock.schedule;
            }
            for choice in self.space.choices.iter().flatten() {
                if let Choice::Variable(name, value) = choice
                    && round.store.env.contains(&(name.clone(), value.clone()))
                {
                    choice.apply(base, run);
                }
            }
        })
    }

    /// Adds the result of an order. Returns whether its folder is needed.
    pub(super) fn add(
        &mut self,
        replay: Replay,
        request: &Request,
        trial: Result<Trial, Failure>,
        out: &Path,
        is_overloaded: bool,
        outcome: &mut Outcome,
    ) -> bool {
        let test = &mut self.tests[replay.finding];
        test.ended += 1;
        let results = trial.ok().map(|trial| trial.results);
        let judged = results.filter(|results| NoVerdict::of(request, results, is_overloaded).is_none());
        let is_kept = judged.is_some_and(|results| test.add_verdict(&results, out, outcome));
        // The command in the run's report names its plan.
        if !is_kept {
            trial::remove(&self.plan_folder(replay));
        }
        is_kept
    }

    /// Drops the earlier findings with these signatures, for which an accepted one stands.
    pub(super) fn forget(&mut self, signatures: &[Signature]) {
        self.tests.retain(|test| !signatures.iter().any(|other| test.record.is(other)));
    }

    /// Gives each finding of the outcome its state, adds the earlier ones, and stores all. A failure to store them is only a warning.
    pub(super) fn save(&mut self, outcome: &mut Outcome) {
        let mut records = Vec::new();
        for finding in &mut outcome.findings {
            let earlier = self.tests.iter_mut().find(|test| test.record.is(&finding.identity()));
            if let Some(test) = earlier {
                test.has_failed = true;
                finding.state = State::Ongoing;
            }
            records.extend(self.record(finding));
        }
        outcome.earlier = self.tests.iter().map(Test::conclusion).collect();
        for (Test { record, .. }, finding) in self.tests.iter().zip(&outcome.earlier) {
            if finding.passed_searches < SEARCHES && !records.iter().any(|new| new.is(&record.identity())) {
                let updated_ms =
                    if finding.state == State::Unchecked { record.updated_ms } else { self.now_ms };
                records.push(Record { finding: finding.clone(), updated_ms, ..record.clone() });
            }
        }
        let Some(file) = &self.file else { return };
        if !records.is_empty()
            && let Err(error) = record::write(file, records)
        {
            tracing::warn!(file = %file.display(), %error, "the next search will not replay these findings");
            return;
        }
        for replaced in self.replaced.drain(..) {
            // A parallel search may have replaced it too.
            let _ = fs::remove_file(replaced);
        }
    }

    fn record(&self, finding: &Finding) -> Option<Record> {
        let earlier = self.tests.iter().find(|test| test.record.is(&finding.identity()));
        let folder = self.out.join(&finding.smallest);
        // Another build may not read the data of a crash image. The next rounds of images take the same one anew.
        if folder.join(run::runner::IMAGE).is_dir() {
            return None;
        }
        let plan = RunFolder::at(&folder).plan().ok()?;
        let results = RunFolder::at(&folder).results().ok()?;
        let family = |fault: &str| fault.split('-').next().map(str::to_owned);
        let planned = plan.file.lines.iter().map(|line| line.planned.fault.to_string());
        let families: BTreeSet<_> =
            planned.chain(finding.faults.iter().cloned()).map(|fault| family(&fault)).collect();
        let promised = self.allowed_faults().into_iter();
        // A finding without a time is that of a calm run, a probe or a replay.
        let is_probe = earlier.map_or(finding.found_s.is_none(), |test| test.record.may_crash);
        let has_filled_disk =
            self.space.may_fill_disk && finding.faults.contains(&Fault::FULL_DISK.to_string());
        Some(Record {
            signature: finding.signature.clone(),
            finding: Earlier {
                state: finding.state,
                kind: finding.kind.clone(),
                sentence: finding.sentence.clone(),
                accepted: finding.accepted.iter().map(|entry| entry.name.clone()).collect(),
                has_recurred: earlier.is_some()
                    || finding.came_again > 0
                    || finding.smallest != finding.first,
                ..Earlier::default()
            },
            updated_ms: self.now_ms,
            build: build_of(&results),
            promise: promised.filter(|fault| families.contains(&family(fault))).collect(),
            may_crash: (is_probe || has_filled_disk) && shows_wrong_answer(&results),
            drawn: self.with_drawn(&Request::default(), &plan.request),
            faults: plan.file.lines,
        })
    }
}

impl Test {
    /// Returns whether the folder of the run is needed.
    fn add_verdict(&mut self, results: &Results, out: &Path, outcome: &mut Outcome) -> bool {
        if results.verdict == Conclusion::Valid || self.record.may_crash && !shows_wrong_answer(results) {
            self.passed += 1;
            self.has_same_build |= build_of(results) == self.record.build;
            return false;
        }
        let earlier = self.record.identity();
        let is_same = results.signatures().iter().any(|seen| seen.is_same_mistake(&earlier));
        self.has_failed |= is_same;
        let is_kept = outcome.add_finding(results, out);
        // The replay may have had other faults around its witness.
        if let Some(finding) = outcome.findings.iter_mut().find(|finding| out.ends_with(&finding.first))
            && finding.identity().is_same_mistake(&earlier)
        {
            finding.signature = Signature { faults: earlier.faults, ..finding.identity() }.to_string();
        }
        is_kept
    }

    fn conclusion(&self) -> Earlier {
        let earlier = &self.record.finding;
        let (state, passed_searches) = match self.passed {
            _ if self.has_failed => (State::Ongoing, 0),
            _ if self.exclusion.is_some() => (State::Closed, earlier.passed_searches.saturating_add(1)),
            TRIES.. if self.has_same_build => (State::Dormant, earlier.passed_searches.saturating_add(1)),
            TRIES.. => (State::Gone, earlier.passed_searches.saturating_add(1)),
            _ => (State::Unchecked, earlier.passed_searches),
        };
        let has_recurred = earlier.has_recurred || self.has_failed;
        let exclusion = self.exclusion.clone().unwrap_or_default();
        Earlier {
            state,
            has_recurred,
            passed_replays: self.passed,
            passed_searches,
            exclusion,
            ..earlier.clone()
        }
    }
}

fn build_of(results: &Results) -> Vec<String> {
    let parts = results.facts.iter().flat_map(|fact| match fact {
        Fact::Tested { values, .. } => values.clone(),
        Fact::Files { files } => files.iter().map(|(_, fingerprint)| fingerprint.clone()).collect(),
        _ => Vec::new(),
    });
    parts.collect()
}
