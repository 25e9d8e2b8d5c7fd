//! Executes a scenario from its first request to the end of its faults.

use super::branch::Branching;
use super::check::{Check, Vocabulary};
use super::director::{Director, limited};
use super::fields::Mistake;
use super::images::Recording;
use super::live::{self, Input};
use super::nodes::{ALL, Roles};
use super::operations::{check_operation, record, record_at_once};
use super::outcome::{Miss, add_miss};
use super::own_client::{OwnClient, Promise};
use super::parse::WITHIN;
use super::patience::Patience;
use super::step::{Await, Damage, Invocation, Request, Step};
use crate::Flag;
use crate::activity::{Recovery, Runner, StateUse};
use crate::ordered::Orders;
use checker::history::recorder::Recorder;
use cluster::events::Logs;
use cluster::faults::ordered::Nemesis;
use cluster::faults::{FaultSet, Sink, Summary, Written};
use cluster::netns::Forwarding;
use cluster::testbed::Testbed;
use evidence::duration;
use evidence::steps::{Executed, Necessity, Played, Reach, SKIPPED, SOME_SKIPPED, trail_line};
use parking_lot::Mutex;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Random stream of the steps.
const STREAM: u64 = 0x0073_7465_7073;
/// Time limit for the next line of a test.
const IDLE_LIMIT: Duration = Duration::from_secs(600);
/// Maximum number of lines of the trail.
const TRAIL_LINES: usize = 10_000;

#[derive(Clone, Debug)]
pub struct Scenario {
    pub source: Source,
    pub vocabulary: Vocabulary,
    /// The faults for which the hosts are prepared.
    pub faults: FaultSet,
    /// Whether the load of the workload runs beside the steps.
    pub has_load: bool,
    /// Whether the steps go on after one that is not reached.
    pub is_optional: bool,
    /// Whether a search has drawn the steps, without knowing what the store and the workload can do.
    pub is_drawn: bool,
    /// The timeout of a request that names none.
    pub deadline: Duration,
    pub seed: u64,
    pub promise: Promise,
    pub branching: Branching,
}

#[derive(Clone, Debug)]
pub enum Source {
    /// Checked steps, which are executed `repeat` times. All faults end in between.
    File { lines: Vec<Line>, repeat: u32 },
    /// A test writes them to standard input.
    Test,
}

#[derive(Clone, Debug)]
pub struct Line {
    /// In its file, from 1.
    pub number: usize,
    pub text: String,
    pub step: Step,
}

/// The parts of a phase on which a scenario plays.
pub(crate) struct Stage<'a> {
    pub(crate) recovery: Recovery<'a>,
    pub(crate) testbed: &'a Arc<Testbed>,
    pub(crate) orders: Arc<dyn Orders>,
    pub(crate) runner: Option<Arc<Runner>>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) sink: Sink,
    pub(crate) written: Written,
    /// The numbers before belong to the faults of the plan.
    pub(crate) first_fault: u64,
    pub(crate) stop: &'a Flag,
    /// If it is set together with `stop`, the remaining steps are not missed.
    pub(crate) wind_up: &'a Flag,
    pub(crate) interrupt: &'a Flag,
}

/// A scenario that has begun.
struct Play<'a> {
    scenario: &'a Scenario,
    recovery: Recovery<'a>,
    director: Director<'a>,
    /// Shared with the thread that reads the lines of a test.
    own_client: Arc<Mutex<OwnClient>>,
    played: Played,
    wind_up: &'a Flag,
    patience: Patience,
    /// Whether a step was skipped or not reached, so that the store may not be in the situation that later demands assume.
    has_strayed: bool,
    /// Whether a required step of the current situation was skipped.
    has_skipped: bool,
    recording: Recording,
    recorder: Arc<Recorder>,
}

impl Scenario {
    /// The functions and lines that its steps `reach` name.
    pub fn places_to_reach(&self) -> Vec<String> {
        match &self.source {
            Source::File { lines, .. } => super::code_reach::places(lines.iter().map(|line| &line.step)),
            Source::Test => Vec::new(),
        }
    }

    pub(crate) fn use_of_state(&self) -> StateUse {
        match &self.source {
            _ if self.branching.image.is_some() => StateUse::Adopted,
            Source::File { lines, .. } if lines.iter().any(|line| line.step.uses_activities()) => {
                StateUse::Needed
            }
            Source::File { .. } | Source::Test => StateUse::Unused,
        }
    }

    /// `on_served` is called before the first step, when each member has had its time to serve a request.
    pub(crate) async fn play<'a>(&'a self, stage: Stage<'a>, on_served: impl FnOnce()) -> (Played, Summary) {
        let Stage {
            recovery,
            testbed,
            orders,
            runner,
            recorder,
            sink,
            written,
            first_fault,
            stop,
            wind_up,
            interrupt,
        } = stage;
        let mut rng = ChaCha8Rng::seed_from_u64(self.seed);
        rng.set_stream(STREAM);
        let director = Director {
            testbed,
            stop,
            interrupt,
            rng,
            roles: Roles::new(
                testbed.all_nodes().iter().map(|node| node.name.clone()).collect(),
                testbed.members() + testbed.roster().spares().len(),
                Arc::clone(testbed.roster()),
            ),
            logs: Logs::open(testbed),
            sighting: None,
            frozen: Vec::new(),
            ahead: None,
            is_before_send: false,
            standstill: None,
            disk_calls: Default::default(),
            seen: Vec::new(),
            written,
            demands: None,
            nemesis: Arc::new(Nemesis::new(testbed, sink, self.faults.clone(), first_fault).await),
            faults: Vec::new(),
            detached: None,
            begun: Vec::new(),
            starts: JoinSet::new(),
            launching: Default::default(),
            orders,
            is_drawn: self.is_drawn,
            deadline: self.deadline,
            open: JoinSet::new(),
            answers: Vec::new(),
            aborts: testbed.all_nodes().iter().map(|_| stop.child_token()).collect(),
            runner,
            open_activities: Vec::new(),
            precedes_images: false,
            deferred: Mutex::default(),
        };
        let mut play = Play {
            scenario: self,
            recovery,
            director,
            own_client: Arc::new(Mutex::new(OwnClient::new(
                Arc::clone(&recorder),
                self.promise,
                &testbed.nodes()[0].name,
            ))),
            played: Played::default(),
            wind_up,
            patience: Patience::default(),
            has_strayed: false,
            has_skipped: false,
            recording: Recording::new(&recorder, self.seed),
            recorder,
        };
        if let Some(image) = &self.branching.image {
            if let Err(miss) = play.director.restore(image).await {
                add_miss(&mut play.played, "the start from the image", miss);
                // The final reads would compare the history with other data.
                interrupt.cancel();
            }
            on_served();
        } else if !self.branching.branches.is_empty() {
            if let Err(miss) = play.director.open_recording(&mut play.recording, &mut play.played).await {
                add_miss(&mut play.played, "the first step", miss);
            }
            on_served();
        } else if !self.vocabulary.has_own_client {
            let limit = WITHIN.max(testbed.database().limits().start);
            match play.director.open_with_requests(limit).await {
                Ok(false) if self.is_drawn => {
                    let why = format!("no node served a request within {}", duration::format(limit));
                    add_miss(&mut play.played, "the first step", Miss::Unreached(why));
                }
                Ok(_) => {}
                Err(miss) => add_miss(&mut play.played, "the first step", miss),
            }
            on_served();
        }
        match &self.source {
            Source::File { lines, repeat } => play.file(lines, *repeat).await,
            Source::Test => {
                if let Err(miss) = play.test(interrupt).await {
                    add_miss(&mut play.played, "the end of the test", miss);
                }
            }
        }
        super::headway::clear(&play.recorder);
        play.tidy_up().await;
        if self.vocabulary.has_own_client {
            match play.own_client.lock().finish() {
                Ok(lack) => play.played.doubts.extend(lack),
                Err(error) => add_miss(&mut play.played, "the end of the test", error.into()),
            }
        }
        let summary = play.director.nemesis.finish().await;
        play.played.disk_calls = play.director.disk_calls;
        (play.played, summary)
    }
}

impl Play<'_> {
    async fn file(&mut self, lines: &[Line], repeat: u32) {
        for turn in 0..repeat {
            if turn > 0 {
                self.tidy_up().await;
                self.director.roles.clear();
                self.has_strayed = false;
            }
            if let Err(miss) = self.director.watch_places(self.scenario.places_to_reach()).await {
                return add_miss(&mut self.played, "the step `reach`", miss);
            }
            let mut next = 0;
            for (at, Line { number, text, step }) in lines.iter().enumerate() {
                if !self.played.is_complete() || self.wind_up.is_cancelled() {
                    return;
                }
                let place = format!("line {number}, {},", shortened(text));
                if at < next {
                    self.record(&place, Some(*number), &json!({SKIPPED: "its situation did not arise"}));
                    continue;
                }
                self.director.look_ahead(lines[at..].iter().map(|line| &line.step));
                let answer = self.perform(&place, Some(*number), step).await;
                // The end of the run waits for the store anyway, and judges it.
                if matches!(step, Step::Recovery(_)) && answer.get(SKIPPED).is_some() {
                    return;
                }
                // The rest of the situation would wait for events that cannot come.
                if self.scenario.is_drawn && is_required_wait(step) && answer.get(SKIPPED).is_some() {
                    next = at + lines[at..].iter().position(|line| line.step == Step::heal(ALL)).unwrap_or(0);
                }
                if matches!(step, Step::Recovery(_)) && at > 0 && lines[at - 1].step == Step::heal(ALL) {
                    self.played.situations += 1;
                    self.played.reached_situations += u64::from(!std::mem::take(&mut self.has_skipped));
                    super::headway::note(&self.recorder, self.played.reached_situations);
                }
            }
        }
    }

    async fn test(&mut self, interrupt: &Flag) -> Result<(), Miss> {
        let vocabulary = &self.scenario.vocabulary;
        let mut forwarding = vocabulary.has_own_client.then(Forwarding::default);
        let recorded = {
            let vocabulary = vocabulary.clone();
            let own_client = Arc::clone(&self.own_client);
            move |line| record_at_once(line, &vocabulary, &own_client)
        };
        let mut inputs = live::read(interrupt.clone(), recorded)?;
        live::write(&live::greeting(self.director.testbed, forwarding.as_mut())?);
        let mut check = Check::new(vocabulary);
        loop {
            let steps = match limited(self.director.stop, IDLE_LIMIT, inputs.recv()).await?.flatten() {
                Some(Input::Verdict) if self.played.steps == 0 && !vocabulary.has_own_client => {
                    return Err(Miss::Unreached("no step of the test was executed".to_owned()));
                }
                Some(Input::Verdict) => return Ok(()),
                Some(Input::Steps(values)) => self.checked(values, &mut check),
                Some(Input::Malformed(mistake)) => Err(mistake),
                Some(Input::Recorded) => continue,
                None => {
                    let limit = duration::format(IDLE_LIMIT);
                    return Err(Miss::Unreached(format!(
                        "the test has ended, or has sent no line for {limit}"
                    )));
                }
            };
            let mut answer = json!({"ok": true});
            match steps {
                Err(Mistake(error)) => answer = json!({"ok": false, "error": error}),
                Ok(steps) => {
                    for (at, (text, step)) in steps.iter().enumerate() {
                        self.director.look_ahead(steps[at..].iter().map(|(_, step)| step));
                        let Value::Object(fields) =
                            self.perform(&format!("the step {}", shortened(text)), None, step).await
                        else {
                            continue;
                        };
                        answer.as_object_mut().expect("it is an object").extend(fields);
                        if answer["ok"] == false {
                            break;
                        }
                    }
                }
            }
            self.director.ahead = None;
            self.director.let_go().await;
            // The test's own client would otherwise meet a server that is still starting.
            if let Err(miss) = self.director.await_starts().await {
                answer = self.note_miss("the start of a node", miss);
            }
            live::write(&answer);
        }
    }

    /// A line with a mistake has no effect, also not on the names that later lines may use.
    fn checked(&self, values: Vec<Value>, check: &mut Check<'_>) -> Result<Vec<(String, Step)>, Mistake> {
        let mut trial = check.clone();
        let mut steps = Vec::new();
        for value in values {
            let text = value.to_string();
            let step = Step::parse(value)?;
            trial.step(&step)?;
            // Earlier steps of the line may open or complete operations, so later ones are checked in their turn.
            if steps.is_empty() {
                check_operation(&step, &self.own_client.lock())?;
            }
            steps.push((text, step));
        }
        let has_disks = self.scenario.faults.iter().any(|fault| fault.needs_disks());
        if let Some(fault) = trial.faults.iter().find(|fault| fault.needs_disks() && !has_disks) {
            return Err(Mistake(format!(
                "{fault} needs disks, which are made at the start; add --faults {fault}"
            )));
        }
        *check = trial;
        Ok(steps)
    }

    /// Returns the fields of the answer to a test. Only the steps of a file have a `line`.
    async fn perform(&mut self, place: &str, line: Option<usize>, step: &Step) -> Value {
        let had_faults = !self.director.faults.is_empty();
        let may_change_servers =
            self.scenario.vocabulary.has_own_client && matches!(step, Step::Break(_) | Step::End(..));
        if may_change_servers {
            self.set_all_down(false);
        }
        let result = self.dispatch(&self.patience.for_step(step)).await;
        // The waits of a program's steps are short, and miss by chance.
        if self.scenario.is_drawn && self.director.testbed.hosts().traffic().is_none() {
            self.patience.note(step, result.as_ref().is_ok_and(|answer| answer.get(SKIPPED).is_none()));
        }
        if may_change_servers && self.director.keeps_all_down().await {
            self.set_all_down(true);
        }
        if had_faults || matches!(step, Step::Break(_)) {
            self.own_client.lock().on_fault();
        }
        self.played.steps += u64::from(result.is_ok());
        let begun = std::mem::take(&mut self.director.begun);
        if let Step::Break(step) = step {
            let of_step = if step.is_optional { Necessity::OptionalStep } else { Necessity::Required };
            let need = if self.scenario.is_optional { Necessity::OptionalFile } else { of_step };
            let message_type = if let Damage::Intercept { pattern, .. } = &step.damage {
                pattern.name.clone()
            } else {
                None
            };
            self.played.add_faults(place, line, message_type, &begun, need);
        }
        // Further faults before a recovery could exceed the store's promise, so drawn steps end there.
        let may_skip = self.scenario.is_optional
            && (self.scenario.is_drawn || !matches!(step, Step::Recovery(_)))
            && !self.director.stop.is_cancelled();
        let answer = match result {
            Ok(answer) if answer.get(SKIPPED).is_some() => {
                let part = if may_skip {
                    SOME_SKIPPED.to_owned()
                } else if matches!(step, Step::Activity(_)) {
                    format!("{place} which failed")
                } else {
                    format!("{place} whose event did not come")
                };
                self.played.skipped.insert(part);
                answer
            }
            Ok(answer) => answer,
            Err(Miss::Unreached(why) | Miss::Unexpected(why)) if self.wind_up.is_cancelled() => {
                self.has_skipped = true;
                json!({"ok": false, "error": why})
            }
            Err(Miss::Unreached(why) | Miss::Unexpected(why)) if may_skip => {
                self.has_skipped = true;
                self.played.skipped.insert(SOME_SKIPPED.to_owned());
                json!({SKIPPED: why})
            }
            Err(Miss::Violated(why) | Miss::Unexpected(why)) if self.has_strayed => {
                self.played.skipped.insert(format!("{place} whose situation was skipped: {why}"));
                json!({SKIPPED: why})
            }
            Err(miss) => {
                self.has_strayed |= !matches!(miss, Miss::Violated(_));
                self.note_miss(place, miss)
            }
        };
        self.has_strayed |= answer.get(SKIPPED).is_some();
        self.record(place, line, &answer);
        answer
    }

    fn record(&mut self, place: &str, line: Option<usize>, answer: &Value) {
        let events = std::mem::take(&mut self.director.seen);
        if self.played.trail.len() < TRAIL_LINES {
            let ended_s = self.recorder.now_ns() as f64 / 1e9;
            let result = Reach::of(answer, self.director.stop.is_cancelled());
            self.played.trail.push(trail_line(ended_s, place, answer));
            self.played.executed.extend(line.map(|line| Executed {
                line,
                ended_s: Some(ended_s),
                result,
                events,
            }));
        }
    }

    fn set_all_down(&mut self, are_all_down: bool) {
        if let Err(error) = self.own_client.lock().set_all_down(are_all_down) {
            add_miss(&mut self.played, "the end of the test", error.into());
        }
    }

    fn note_miss(&mut self, place: &str, miss: Miss) -> Value {
        let (Miss::Unreached(why) | Miss::Unexpected(why) | Miss::Violated(why)) = &miss;
        let answer = json!({"ok": false, "error": why});
        add_miss(&mut self.played, place, miss);
        answer
    }

    async fn dispatch(&mut self, step: &Step) -> Result<Value, Miss> {
        let director = &mut self.director;
        if director.detached.as_ref().is_some_and(|operation| operation.precedes(step)) {
            director.attach().await?;
        }
        match step {
            Step::Await(step) => return director.await_event(step).await,
            Step::Answer { at, demand, binding, within } => {
                return director.await_answer(at, demand.as_ref(), binding, *within).await;
            }
            Step::Recovery(within) => director.await_recovery(self.recovery, *within).await?,
            Step::Sleep(span) => {
                let time = span.draw_time(&mut director.rng);
                director.sleep(time).await?;
            }
            Step::Watch(span) => {
                let time = span.draw_time(&mut director.rng);
                return director.watch(time).await;
            }
            Step::Reach { place, within } => director.await_place(place, *within).await?,
            Step::Break(step) if step.keeps_state && self.scenario.has_load => {
                return Err(Miss::Unreached("`same-state` needs a quiet store; remove `rate`".to_owned()));
            }
            Step::Break(step) if step.keeps_state => {
                return director.restart_quietly(step, self.recovery).await;
            }
            Step::Break(step) => return director.damage(step).await,
            Step::Activity(step) => return director.activity(step).await,
            Step::End(ending, names) => return director.end(*ending, names).await,
            Step::Request(step) => return director.request(step).await,
            Step::Images(_) if self.played.images.is_empty() => {
                return Err(Miss::Unreached("the run has no image of its healthy cluster".to_owned()));
            }
            Step::Images(step) => {
                return director.take_images(step, &mut self.recording, &mut self.played).await;
            }
            Step::Abort(nodes) => director.abort(nodes).await?,
            Step::Run { command, on, demand, within } => {
                return director.run(command, on, demand, *within).await;
            }
            Step::Invoke(invocation) => {
                let mut node = None;
                if let Some(name) = &invocation.to {
                    node = director.any_nodes(&name[..].into()).await?.pop();
                }
                let to = node.map(|node| director.roles.name(node).to_owned());
                return record(
                    &Step::Invoke(Invocation { to, ..invocation.clone() }),
                    &mut self.own_client.lock(),
                );
            }
            Step::Complete { .. } => return record(step, &mut self.own_client.lock()),
        }
        Ok(json!({}))
    }

    /// Ends all faults and open requests. The summary of the nemesis has the faults that could not be undone.
    async fn tidy_up(&mut self) {
        self.set_all_down(false);
        let director = &mut self.director;
        if !director.faults.is_empty() || director.detached.is_some() {
            self.own_client.lock().on_fault();
        }
        director.ahead = None;
        director.let_go().await;
        let _ = director.await_launches().await;
        let _ = director.heal_and_attach(|_| true).await;
        let _ = director.undo(|_| true).await;
        let _ = director.await_starts().await;
        if let Err(miss) = director.await_open().await.and(director.await_activities().await) {
            add_miss(&mut self.played, "the end of the steps", miss);
        }
    }
}

fn is_required_wait(step: &Step) -> bool {
    matches!(
        step,
        Step::Await(Await { is_optional: false, .. }) | Step::Request(Request { demand: Some(_), .. })
    )
}

fn shortened(step: &str) -> String {
    const CHARS_MAX: usize = 120;
    format!("{step:.CHARS_MAX$}{}", if step.chars().count() > CHARS_MAX { "..." } else { "" })
}
