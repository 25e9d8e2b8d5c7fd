//! Makes a failing draft smaller. The faults and settings come first, since they identify the finding.

use super::draft::{Draft, REPEATS, label};
use super::rate::Reliability;
use super::trials::{Hit, LAST_EXECUTIONS, Run, Trials, Way};
use cluster::faults::Fault;
use evidence::steps::Reach;
use harness::scenario::{Step, shrink};
use judge::Signature;
use run::request::{Nodes, Request};

/// The settings of the load and the network that a search draws, and that most bugs do not need.
const DRAWN: [fn(&mut Request); 3] = [
    |run| run.load.overrides = None,
    |run| run.network.latency = None,
    |run| {
        run.load.deadline = None;
        run.load.concurrency = None;
    },
];
/// A reader gains too little from a shorter scenario to pay for tries on real time.
const STEPS_ENOUGH: usize = 6;

/// The changes that the store allows.
#[derive(Clone, Copy)]
pub(super) struct Liberties {
    pub(super) may_partition: bool,
    pub(super) runs_on_three_nodes: bool,
}

pub(super) struct Reduced {
    pub(super) draft: Draft,
    /// It shows the finding.
    pub(super) run: Run,
    pub(super) reliability: Reliability,
    /// Whether the draft has passed without each of its kinds of faults.
    pub(super) are_faults_needed: bool,
    /// The anomalies of all tries that have shown the finding.
    pub(super) signs: Vec<Signature>,
}

impl Reduced {
    /// The items of `findings.toml` for its anomalies. The symptom and the size of a loss vary from run to run, so those of all tries
    /// count that had no other faults or settings.
    pub(super) fn needs(&self) -> Vec<Signature> {
        let faults = self.draft.faults();
        let own = self.run.signatures();
        let is_alike = |sign: &&Signature| {
            own.iter().any(|one| one.anomaly == sign.anomaly && one.settings == sign.settings)
                && !sign.follows(|fault| !faults.contains(fault))
        };
        let item = |seen: &Signature| {
            let earlier = if self.are_faults_needed { &seen.earlier } else { &seen.faults };
            Signature { faults: &seen.faults | earlier, ..seen.to_item() }
        };
        let all = own.iter().chain(self.signs.iter().filter(is_alike));
        all.filter(|seen| !seen.is_unbounded).map(item).collect()
    }
}

/// The candidates of a pass: for each place of the draft, its other versions.
type Places = Vec<Vec<Draft>>;

struct Reducer<'a, 'b> {
    trials: &'a mut Trials<'b>,
    best: Hit,
    /// The larger hits that take its place if it fails on no cluster of its own.
    reserves: Vec<Hit>,
}

pub(super) fn reduce(trials: &mut Trials<'_>, start: Hit, liberties: Liberties) -> Reduced {
    let is_cheap = trials.way == Way::Reliably;
    let mut reducer = Reducer { trials, best: start, reserves: Vec::new() };
    reducer.trials.use_share(if is_cheap { 0.6 } else { 0.9 });
    if is_cheap {
        reducer.make_strict();
    }
    reducer.exhaust(|best| fewer_situations(best, !is_cheap));
    // A miss here leaves the entry of the finding too narrow for its own bug.
    reducer.trials.plays *= 2;
    reducer.exhaust(|best| lesser_needs(best, liberties, !is_cheap));
    reducer.trials.plays /= 2;
    let are_faults_needed = !reducer.trials.is_over();
    if !is_cheap {
        reducer.leave_time(2);
    }
    reducer.exhaust(|best| plainer_setup(best, liberties));
    reducer.fewer_steps(reducer.best.draft.steps.len().div_ceil(5));
    if is_cheap {
        reducer.polish();
    }
    reducer.conclude(are_faults_needed)
}

impl Reducer<'_, '_> {
    /// Returns the position of the candidate that is the best one now, if any has failed.
    fn attempt(&mut self, candidates: impl IntoIterator<Item = Draft>) -> Option<usize> {
        let best = &self.best.draft;
        let is_candidate = |(_, draft): &(usize, Draft)| draft != best && draft.may_replace(best);
        let (positions, drafts): (Vec<usize>, Vec<Draft>) =
            candidates.into_iter().enumerate().filter(is_candidate).unzip();
        let (at, hit) = self.trials.first_failing(drafts)?;
        self.reserves.push(std::mem::replace(&mut self.best, hit));
        if self.best.was_alone {
            self.reserves.clear();
        }
        Some(positions[at])
    }

    /// Repeats a pass until none of its candidates fails. Where they are tried in order, it goes on at the place of the last change.
    fn exhaust(&mut self, pass: impl Fn(&Draft) -> Places) {
        let mut first = 0;
        while !self.trials.is_over() {
            let rest = pass(&self.best.draft).into_iter().enumerate().skip(first);
            let (places, drafts): (Vec<usize>, Vec<Draft>) =
                rest.flat_map(|(place, drafts)| drafts.into_iter().map(move |draft| (place, draft))).unzip();
            let Some(at) = self.attempt(drafts) else { return };
            if self.trials.way == Way::Reliably {
                first = places[at];
            }
        }
    }

    /// Ends the tries early enough for so many runs, but for at most half of the time that is left.
    fn leave_time(&mut self, runs: u32) {
        self.trials.end_at(self.trials.end - (self.trials.pace * runs).min(self.trials.left() / 2));
    }

    /// Goes from the end, since later steps use the roles of earlier ones, and may come after the anomaly.
    fn fewer_steps(&mut self, mut chunk: usize) {
        let is_played = self.trials.way == Way::Once;
        while chunk > 0 {
            self.exhaust(|best| {
                let count = if is_played && best.steps.len() <= STEPS_ENOUGH { 0 } else { best.steps.len() };
                let without = |end: usize| {
                    best.without(&|at| (end.saturating_sub(chunk)..end).contains(&at), is_played)
                };
                (1..=count).rev().step_by(chunk).map(|end| without(end).into_iter().collect()).collect()
            });
            chunk = if chunk == 2 { 1 } else { chunk / 3 };
        }
    }

    /// Demands each step that the runs of the best draft have reached. The others go, or else stay optional. The steps after the
    /// wrong answer go too.
    fn make_strict(&mut self) {
        let Hit { draft: best, runs, .. } = &self.best;
        let first_line = best.line_of(0);
        let is_unsure = |at: usize| {
            let mut trail = runs.iter().flat_map(|run| &run.trail);
            trail.any(|step| {
                step.line == first_line + at && matches!(step.result, Reach::Skipped | Reach::Unreached)
            })
        };
        let last_line = if best.repeat == 1 { runs.iter().map(Run::last_needed_line).max() } else { None };
        let is_late = |at| last_line.is_some_and(|last| first_line + at > last);
        let strict = |draft| Draft { is_optional: false, ..draft };
        let shorter =
            [best.without(&|at| is_unsure(at) || is_late(at), false), best.without(&is_unsure, false)];
        let shorter: Vec<Draft> = shorter
            .into_iter()
            .flatten()
            .filter(|draft| draft.steps.len() < best.steps.len())
            .map(strict)
            .collect();
        let relax =
            |(at, step): (usize, &Step)| if is_unsure(at) { shrink::as_optional(step) } else { step.clone() };
        let relaxed = best.with_steps(best.steps.iter().enumerate().map(relax).collect());
        let relaxed = relaxed.without(
            &|at| is_unsure(at) && matches!(best.steps[at], Step::End(..) | Step::Recovery(_)),
            false,
        );
        // These steps do what the runs have done, so they need no further try.
        if self.attempt(shorter).is_none()
            && let Some(relaxed) = relaxed
        {
            self.best.draft = strict(relaxed);
        }
    }

    /// Makes the steps easy to read, and gives them enough time for a store whose timeouts have grown.
    fn polish(&mut self) {
        self.trials.use_share(0.5);
        let best = self.best.draft.clone();
        let fewer = REPEATS.into_iter().filter(|repeat| *repeat < best.repeat);
        self.attempt(fewer.map(|repeat| Draft { repeat, ..best.clone() }));
        self.exhaust(|best| {
            let versions = |at| {
                shrink::simpler(&best.steps, at).into_iter().map(|steps| best.with_steps(steps)).collect()
            };
            (0..best.steps.len()).rev().map(versions).collect()
        });
        self.fewer_steps(1);
        self.trials.use_share(0.4);
        let changes = [shrink::with_usual_waits, shrink::with_long_sleeps, shrink::with_usual_deadlines];
        let with_all = changes.iter().fold(self.best.draft.steps.clone(), |steps, change| change(&steps));
        if self.attempt([self.best.draft.with_steps(with_all)]).is_none() {
            for change in changes {
                self.attempt([self.best.draft.with_steps(change(&self.best.draft.steps))]);
            }
        }
        self.best.draft.steps = shrink::with_plain_names(&self.best.draft.steps);
    }

    fn conclude(mut self, mut are_faults_needed: bool) -> Reduced {
        self.leave_time(if self.trials.way == Way::Reliably { LAST_EXECUTIONS } else { 0 });
        loop {
            let Hit { draft, mut runs, was_alone } = self.best;
            let (draft, reliability, run) = confirm(self.trials, draft);
            match self.reserves.pop() {
                Some(larger) if run.is_none() && !was_alone => self.best = larger,
                Some(_) | None => {
                    let run = run.unwrap_or_else(|| runs.swap_remove(0));
                    let signs = std::mem::take(&mut self.trials.signs);
                    return Reduced { draft, run, reliability, are_faults_needed, signs };
                }
            }
            are_faults_needed = false;
        }
    }
}

/// Counts the failures under new seeds. A draft that passes under one of them needs luck, and makes up for that by repetitions.
fn confirm(trials: &mut Trials<'_>, mut draft: Draft) -> (Draft, Reliability, Option<Run>) {
    let [.., most] = REPEATS;
    let seeds = if trials.way == Way::Reliably { 10 } else { 3 };
    let mut tally = |draft: &Draft| {
        if trials.left() < trials.pace {
            Default::default()
        } else {
            trials.tally(draft, seeds, draft.repeat == most)
        }
    };
    let (mut reliability, mut run) = tally(&draft);
    while reliability.failures < reliability.runs
        && let Some(repeat) = REPEATS.into_iter().find(|repeat| *repeat > draft.repeat)
    {
        draft = Draft { repeat, ..draft.with_recovery() };
        let (of_longer, failing) = tally(&draft);
        run = run.or(failing);
        if of_longer.runs == 0 {
            draft.repeat = most;
            reliability.raised_repeat = Some(most);
        } else {
            reliability = of_longer;
        }
    }
    (draft, reliability, run)
}

/// Each situation alone, the last one first, and then the draft without each. A situation ends with a whole cluster.
fn fewer_situations(best: &Draft, is_played: bool) -> Places {
    let steps = &best.steps;
    let is_end =
        |at: usize| at > 0 && matches!(steps[at], Step::Recovery(_)) && steps[at - 1] == Step::heal("all");
    let situation_of = |at: usize| (0..at).filter(|earlier| is_end(*earlier)).count();
    let count = situation_of(steps.len() - 1) + 1;
    if count == 1 {
        return Vec::new();
    }
    let alone = (0..count).rev().filter_map(|one| best.without(&|at| situation_of(at) != one, is_played));
    let without = |one| best.without(&|at| situation_of(at) == one, is_played).into_iter().collect();
    [alone.collect()].into_iter().chain((0..count).map(without)).collect()
}

/// The draft with the store's defaults, with fewer activities, and with fewer or milder faults. If many candidates run `side_by_side`, the
/// first ones guess at all changes together.
fn lesser_needs(best: &Draft, liberties: Liberties, side_by_side: bool) -> Places {
    let milder = |fault: Fault| {
        fault
            .milder()
            .iter()
            .copied()
            .filter(move |milder| liberties.may_partition || *milder != Fault::PARTITION)
    };
    let variables = best.variables();
    let activities = best.activities();
    let plain = best.without_variables(&variables);
    let mut guesses = Vec::new();
    if side_by_side && let Some(mildest) = plain.with_milder_faults(&|fault| milder(fault).next()) {
        guesses
            .extend(mildest.faults().iter().filter_map(|one| mildest.without_faults(&|other| other != one)));
        guesses.push(mildest);
    }
    let mut places = vec![guesses, vec![plain]];
    places.extend(variables.chunks(1).map(|variable| vec![best.without_variables(variable)]));
    let few = activities.chunks(1).chain([&[][..]]).rev().filter(|few| few.len() < activities.len());
    places.push(few.map(|few| best.with_activities(few)).collect());
    for one in &activities {
        let others: Vec<&str> = activities.iter().copied().filter(|other| other != one).collect();
        places.push(vec![best.with_activities(&others)]);
    }
    for one in best.faults() {
        let replaced = |by: Fault| {
            best.with_milder_faults(&|fault| {
                (label(fault) == one && milder(fault).any(|own| own == by)).then_some(by)
            })
        };
        let stand_ins = [Fault::KILL, Fault::KILL_ALL, Fault::POWER_LOSS, Fault::PARTITION].map(replaced);
        let changed = [best.without_faults(&|other| other == one)].into_iter().chain(stand_ins).flatten();
        places.push(changed.filter(|draft| draft.faults() != best.faults()).collect());
    }
    places
}

fn plainer_setup(best: &Draft, liberties: Liberties) -> Places {
    let changed = |changes: &[fn(&mut Request)]| Draft {
        request: best.request.with(|run| changes.iter().for_each(|change| change(run))),
        ..best.clone()
    };
    let on_three = (liberties.runs_on_three_nodes && best.nodes.len() > 3).then(|| Draft {
        steps: shrink::on_three_nodes(&best.steps, &best.nodes),
        nodes: best.nodes[..3].to_vec(),
        ..changed(&[|run| run.hosts.nodes = Some(Nodes::Count(3))])
    });
    let of_each = DRAWN.map(|change| vec![changed(&[change])]);
    [on_three.into_iter().collect(), vec![changed(&DRAWN)]].into_iter().chain(of_each).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::scenario::Break;
    use judge::Results;

    /// The faults and the activities of each candidate that differs from the draft.
    fn needs(request: &Request, steps: Vec<Step>, may_partition: bool, side_by_side: bool) -> Vec<String> {
        let best = Draft::new(request, steps, &Results::default());
        let liberties = Liberties { may_partition, runs_on_three_nodes: false };
        let describe = |draft: Draft| {
            let faults = draft.faults();
            faults.iter().map(String::as_str).chain(draft.activities()).collect::<Vec<_>>().join(" ")
        };
        let candidates = lesser_needs(&best, liberties, side_by_side).into_iter().flatten();
        candidates.filter(|draft| *draft != best).map(describe).collect()
    }

    #[test]
    fn each_fault_is_left_out_or_gets_milder_within_the_promise() {
        let steps = || {
            let outage = Break::fault(Fault::POWER_LOSS_ALL, None, None).for_ms(10);
            vec![outage.into(), Break::pause("n1").for_ms(10).into()]
        };
        let single =
            ["pause", "kill pause", "kill-all pause", "disk-power-loss pause", "disk-power-loss-all"];
        assert_eq!(needs(&Request::default(), steps(), false, false), single);
        let bold = needs(&Request::default(), steps(), true, true);
        assert_eq!(bold[..3], ["kill", "partition", "kill partition"]);
        assert_eq!(bold.last().unwrap(), "disk-power-loss-all partition");
    }

    #[test]
    fn activities_beside_the_load_are_tried_alone_and_left_out() {
        let request = Request::default().with(|run| run.load.activities = Some("a,b,c".into()));
        assert_eq!(
            needs(&request, vec![Step::sleep_ms(1)], false, false),
            ["", "c", "b", "a", "b c", "a c", "a b"]
        );
    }
}
