//! Restarts the cluster from each crash image that the steps of a run have taken.
//!
//! Each branch is a phase with its own history, and the judge decides on it at once. A valid branch is only counted. The first other one
//! replaces the phase that took the images, so the folder is that of a run from this image.

use super::collected::SharedCollected;
use super::phase::Phases;
use super::spec::RunSpec;
use super::steps::{SCENARIO, Steps};
use super::store::{Api, Workload};
use super::verdict::judge_run;
use super::wind_up::WIND_UP;
use cluster::faults::{Fault, Plan, PlanFile, Target};
use evidence::steps::{Image, Reach};
use harness::scenario::{
    Branch, Branching, IMAGES, Line, Request, Scenario, Source, Step, VERSION, toml_text,
};
use judge::{Conclusion, Observations, Results};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use report::shell::quote;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

/// The image from which a run has begun, in its folder.
pub const IMAGE: &str = "image";
const BRANCHES: &str = "branches.json";
/// The folder of the current branch.
const SCRATCH: &str = "branch";
const STREAM: u64 = 0x6272_616e_6368;
/// Calls that publish or remove a file come so much earlier in the order, on average.
const EARLIER: u32 = 5;
/// Time limit for the adapters to finish the requests that clients have given up.
const IDLE_LIMIT: Duration = Duration::from_secs(10);
const WRITE_WITHIN: Duration = Duration::from_secs(60);
const NO_IMAGE: &str = "they need nodes that all take writes, and data folders of at most 1 GiB";
const NO_CONTROL: &str = "the store does not work again after a restart from copies of its data folders, which were taken while it was \
    healthy; it may keep state elsewhere, or its clients may remember later states";

/// The branches of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Branches {
    /// Whether the store has passed the branch from its healthy state, which comes before all others.
    pub has_passed_control: bool,
    /// Why images do not suit the store.
    pub obstacle: Option<String>,
    pub played: Vec<PlayedBranch>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayedBranch {
    /// The kind of its image and the name of its steps. It is the same in other runs.
    pub label: String,
    /// Whether all its steps were reached, or it has shown an anomaly.
    pub has_arisen: bool,
}

impl Branches {
    /// Empty for a run without branches.
    pub fn read(run: &Path) -> Branches {
        let json = fs::read(run.join(BRANCHES)).unwrap_or_default();
        serde_json::from_slice(&json).unwrap_or_default()
    }
}

/// The parts of a run that all its branches share.
pub(super) struct Trunk<'a> {
    pub(super) phases: &'a Phases<'a>,
    pub(super) workloads: &'a [Workload],
    pub(super) collected: &'a SharedCollected,
}

/// A branch that has been played in the folder [`SCRATCH`].
struct Ended {
    label: String,
    /// Its scenario file.
    text: String,
    observed: Observations,
    verdict: Conclusion,
    has_reached_all: bool,
    has_crashed: bool,
}

impl Ended {
    fn is_valid(&self) -> bool {
        self.verdict == Conclusion::Valid && !self.has_crashed
    }
}

impl Trunk<'_> {
    /// Follows the last phase of any run.
    pub(super) async fn branch(&self) {
        let spec = self.phases.spec;
        let Some(Steps { steps, .. }) = &spec.scenario else { return };
        let mut outcome = self.play_all(steps).await;
        // The folder of a replay can be replayed and shared too.
        if let Some(image) = steps.branching.image.as_ref().filter(|image| image.is_dir()) {
            outcome = outcome.and(cluster::images::copy(image, &spec.out.join(IMAGE)));
        }
        for folder in [IMAGES, SCRATCH] {
            // Most runs have neither.
            let _ = fs::remove_dir_all(spec.out.join(folder));
        }
        if let Err(error) = outcome {
            self.collected.lock().no_store(format!("a branch from a crash image failed: {error}"));
        }
    }

    async fn play_all(&self, scenario: &Scenario) -> io::Result<()> {
        if scenario.branching.branches.is_empty() || self.is_time_over() {
            return Ok(());
        }
        let spec = self.phases.spec;
        let recorded = self.collected.lock().observed.clone();
        let played = recorded.phases.last().and_then(|phase| phase.played.as_ref());
        let mut branches = Branches::default();
        match played.and_then(|played| played.images.split_first()) {
            None => branches.obstacle = Some(NO_IMAGE.to_owned()),
            Some(_) if self.has_crashed().await => {}
            Some(_) if verdict(spec.clone(), recorded.clone()).await? != Conclusion::Valid => {}
            Some((healthy, images)) => {
                let order = order(images, &scenario.branching.branches, spec.seed);
                if order.is_empty() {
                    self.leave_out(
                        "crash images, since the watched node made no call to its disk".to_owned(),
                    );
                } else if self.play_control(scenario, healthy, &mut branches).await? {
                    self.play_in_order(scenario, &order, &mut branches.played).await?;
                }
            }
        }
        branches.obstacle.iter().for_each(|why| self.leave_out(format!("crash images: {why}")));
        fs::write(spec.out.join(BRANCHES), serde_json::to_vec(&branches)?)
    }

    /// Returns whether the other branches may follow.
    async fn play_control(
        &self,
        scenario: &Scenario,
        image: &Image,
        branches: &mut Branches,
    ) -> io::Result<bool> {
        let Some(ended) = self.play(scenario, image, &control()).await? else { return Ok(false) };
        branches.has_passed_control = ended.is_valid() && ended.has_reached_all;
        if !branches.has_passed_control && !self.phases.interrupt.is_cancelled() {
            branches.obstacle = Some(NO_CONTROL.to_owned());
        }
        if !ended.is_valid() {
            self.collected.lock().observed.unconfirmed = Some(NO_CONTROL.to_owned());
            self.keep(ended, image)?;
        }
        Ok(branches.has_passed_control)
    }

    async fn play_in_order(
        &self,
        scenario: &Scenario,
        order: &[(&Image, &Branch)],
        played: &mut Vec<PlayedBranch>,
    ) -> io::Result<()> {
        for (image, branch) in order {
            let Some(ended) = self.play(scenario, image, branch).await? else { break };
            let has_arisen =
                ended.has_reached_all || ended.has_crashed || ended.verdict == Conclusion::Anomaly;
            played.push(PlayedBranch { label: ended.label.clone(), has_arisen });
            if !ended.is_valid() {
                self.keep(ended, image)?;
                break;
            }
        }
        let arisen = played.iter().filter(|branch| branch.has_arisen).count();
        if arisen < order.len() {
            self.leave_out("some restarts from crash images".to_owned());
        }
        let note = format!("restarts from crash images: {arisen} of {}; see {BRANCHES}", order.len());
        self.collected.lock().notes.push(note);
        Ok(())
    }

    fn is_time_over(&self) -> bool {
        self.phases.interrupt.is_cancelled() || self.phases.spec.out.join(WIND_UP).exists()
    }

    fn leave_out(&self, part: String) {
        let observed = &mut self.collected.lock().observed;
        if let Some(played) = observed.phases.last_mut().and_then(|phase| phase.played.as_mut()) {
            played.skipped.insert(part);
        }
    }

    /// The judge learns of crashes only at the end of the run.
    async fn has_crashed(&self) -> bool {
        let Some(testbed) = self.phases.store.testbed() else { return false };
        !testbed.crashes().await.is_empty()
    }

    /// A request of an earlier branch could otherwise take effect in the next one, whose history lacks it.
    async fn adapters_are_idle(&self) -> bool {
        let Api::Protocol(store) = self.phases.store.api() else { return false };
        let idle = async {
            while store.has_open_requests() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(IDLE_LIMIT, idle).await.is_ok()
    }

    /// Returns `None` if no further branch can be played.
    async fn play(&self, trunk: &Scenario, image: &Image, branch: &Branch) -> io::Result<Option<Ended>> {
        if self.is_time_over() {
            return Ok(None);
        }
        if !self.adapters_are_idle().await {
            self.leave_out("further crash images, since an adapter has left a request unanswered".to_owned());
            return Ok(None);
        }
        let label = format!("{}; {}", image.label, branch.name);
        let steps = branch.steps_from(image);
        let text = scenario_text(&label, &steps);
        let mut spec = self.phases.spec.clone();
        spec.out.push(SCRATCH);
        if spec.out.exists() {
            fs::remove_dir_all(&spec.out)?;
        }
        fs::create_dir(&spec.out)?;
        let count = steps.len();
        let line = |(number, step): (usize, Step)| Line { number, text: step.to_string(), step };
        let scenario = Scenario {
            source: Source::File { lines: (FIRST_LINE..).zip(steps).map(line).collect(), repeat: 1 },
            branching: Branching { image: Some(image.folder.clone()), branches: Vec::new() },
            faults: [Fault::Kill(Target::One)].into_iter().collect(),
            is_optional: true,
            ..trunk.clone()
        };
        spec.scenario = Some(Steps { steps: scenario, text: Some(text.clone()) });
        spec.ready_store = None;
        let mut phases = Phases {
            spec: &spec,
            header: self.phases.header.clone(),
            plan_file: PlanFile::new(Vec::new()),
            ..*self.phases
        };
        let (parts, phase) = phases.run(1, self.workloads, Plan::again(Vec::new(), Duration::ZERO)).await?;
        let executed = phase.played.iter().flat_map(|played| &played.executed);
        let has_reached_all = executed.filter(|step| step.result == Reach::Reached).count() == count;
        let observed = Observations { parts, phases: vec![phase], ..self.collected.lock().observed.clone() };
        let verdict = verdict(spec, observed.clone()).await?;
        Ok(Some(Ended {
            label,
            text,
            observed,
            verdict,
            has_reached_all,
            has_crashed: self.has_crashed().await,
        }))
    }

    /// Makes a branch the run.
    fn keep(&self, Ended { label, text, observed, .. }: Ended, image: &Image) -> io::Result<()> {
        let RunSpec { out, args, command, .. } = self.phases.spec;
        let scratch = out.join(SCRATCH);
        let histories = observed.parts.iter().map(|part| part.history.as_path());
        for file in histories.chain([Path::new(SCENARIO)]) {
            fs::rename(scratch.join(file), out.join(file))?;
        }
        fs::rename(&image.folder, out.join(IMAGE))?;
        cluster::images::count_entries(&out.join(IMAGE))?;
        let mut plan = PlanFile::new(args.clone());
        if let Some(at) = args.iter().position(|word| word == "--scenario-text") {
            plan.header.args[at + 1] = text;
        }
        plan.write(out)?;
        let mut collected = self.collected.lock();
        collected.observed.parts = observed.parts;
        collected.observed.phases = observed.phases;
        collected.notes.push(format!("the servers restarted from a crash image ({label})"));
        let name = args.iter().skip_while(|word| *word != "--scenario").nth(1);
        let flag = |file: &str| format!("--scenario {}", quote(file));
        let own = out.join(SCENARIO);
        collected.command = name.map(|name| command.replacen(&flag(name), &flag(&own.to_string_lossy()), 1));
        Ok(())
    }
}

async fn verdict(spec: RunSpec, observed: Observations) -> io::Result<Conclusion> {
    let judge = move || {
        let mut results = Results { verdict: Conclusion::Valid, ..Results::default() };
        judge_run(&spec, &observed, &checker::Cancel::default(), &mut results);
        results.verdict
    };
    tokio::task::spawn_blocking(judge).await.map_err(io::Error::other)
}

/// Its image is the oldest one, so any state outside the data folders is furthest ahead of it.
fn control() -> Branch {
    let write = Request::write("all").burst().until_ok(WRITE_WITHIN);
    Branch { name: "control".to_owned(), steps: vec![Step::start("all"), write.into()] }
}

/// Each image with each branch. A run may have time for only the first ones, so the seed draws their order.
fn order<'a>(images: &'a [Image], branches: &'a [Branch], seed: u64) -> Vec<(&'a Image, &'a Branch)> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut all: Vec<_> =
        images.iter().flat_map(|image| branches.iter().map(move |branch| (image, branch))).collect();
    all.sort_by_cached_key(|(image, _)| {
        let is_early = image.call.is_some_and(|call| ["rename", "unlink", "truncate"].contains(&call.name));
        rng.random::<u32>() / if is_early { EARLIER } else { 1 }
    });
    all
}

/// The number of the line with the first step in [`scenario_text`].
const FIRST_LINE: usize = 6;

fn scenario_text(label: &str, steps: &[Step]) -> String {
    let about = toml_text(&label.into());
    let steps: String = steps.iter().map(|step| format!("  {step},\n")).collect();
    format!(
        "version = {VERSION}\nabout = {about}\nimage = \"{IMAGE}\"\noptional = true\nsteps = [\n{steps}]\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_of_a_branch_have_the_lines_of_its_file() {
        let steps = control().steps;
        let text = scenario_text("after rename \"a\nb\"", &steps);
        assert_eq!(text.lines().nth(FIRST_LINE - 1), Some(&*format!("  {},", steps[0])));
        let keys: toml::Table = toml::from_str(&text).unwrap();
        assert_eq!(keys["image"].as_str(), Some(IMAGE));
    }
}
