//! Chooses the clocks on which a failing run is shrunk, and divides the time among them.
//!
//! ```text
//! servers:  real time, where a candidate must fail once -> virtual time, if time is left
//! programs: virtual time, where it must fail reliably   -> if none does, the clock of the run, where it must fail once
//! ```

use super::draft::{Draft, with_repeats};
use super::failing::{FailingRun, write_scenario};
use super::rate::{Reliability, count_replays};
use super::reduce::{Liberties, Reduced, reduce};
use super::trials::{Hit, Trials, Way};
use super::{exact, starts};
use crate::announce::announce;
use cluster::faults::Fault;
use evidence::duration;
use judge::{Proposal, Results, Signature};
use run::failure::Failure;
use run::request::Request;
use run::runner::Stop;
use run::setup::rounds::Space;
use run::trial::{Pool, Width};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The number of replays from which a search learns how often a finding without a smaller run comes again.
const REPLAYS: u32 = 8;
/// The least time of a try beside its start: for its steps, its final reads and its checks.
const TRY_MIN: Duration = Duration::from_secs(5);

pub struct Effort<'a> {
    pub budget: Duration,
    /// The plays of a candidate that must fail once, before it counts as one that does not fail.
    pub tries: u32,
    pub width: Width,
    pub stop: &'a Stop,
    /// Gets the folder of each smaller run that fails.
    pub on_smaller: Option<fn(&Path)>,
    pub search: Option<FromSearch<'a>>,
}

/// What the search that found the failure knows about the store.
pub struct FromSearch<'a> {
    pub(crate) may_use_virtual_time: bool,
    pub(crate) space: &'a Space,
    /// Returns a further round of situations for a store with these settings, if there is any.
    pub(crate) situations: &'a mut dyn FnMut(&Request) -> Option<Request>,
}

pub struct Shrunk {
    /// The folder and the results of the smallest run that fails like the original; `None` if there is no other.
    pub smallest: Option<(PathBuf, Results)>,
    /// How often the scenario in the folder of the original run has failed, or why there is none.
    pub scenario: Result<Reliability, String>,
    pub steps: Option<usize>,
    pub tries: u64,
    /// Replays of the smallest run, or else of the original one, and those among them that failed.
    pub replays: u32,
    pub came_again: u32,
    /// The folder of a failing run that repeats exactly.
    pub exact: Option<PathBuf>,
    /// The entry of `findings.toml` for the original run, with the faults and settings of the scenario.
    pub entry: Option<Proposal>,
}

/// Looks for the smallest run that fails like the one in `folder`, and writes a scenario for it into that folder.
///
/// # Errors
/// If the folder cannot be read, or its flags are refused.
pub fn shrink(folder: &Path, effort: Effort<'_>) -> Result<Shrunk, Failure> {
    let end = Instant::now() + effort.budget;
    let run = FailingRun::read(folder)?;
    let mut course = Course { run: &run, effort, end, tries: 0 };
    let reduced = course.reduce();
    let mut shrunk = Shrunk {
        smallest: None,
        scenario: Ok(Reliability::default()),
        steps: None,
        tries: course.tries,
        replays: 0,
        came_again: 0,
        exact: None,
        entry: None,
    };
    match reduced {
        Ok(reduced) => shrunk.take(&run, reduced)?,
        Err(_) if course.effort.stop.is_stopped() => {
            shrunk.scenario = Err("the search was interrupted".to_owned())
        }
        Err(why) => shrunk.scenario = Err(first_line(&why)),
    }
    let is_exact = run.results.exactness().is_some_and(|(is_exact, _)| is_exact);
    if shrunk.smallest.is_none() && course.effort.search.is_some() && !is_exact {
        let mut pool = Pool::new(course.effort.width, course.effort.stop);
        pool.end_at(end);
        (shrunk.came_again, shrunk.replays) =
            count_replays(&run.results, &run.plan.file, &folder.join("shrink/replays"), REPLAYS, pool)?;
    }
    Ok(shrunk)
}

impl Shrunk {
    fn take(&mut self, original: &FailingRun, reduced: Reduced) -> Result<(), Failure> {
        self.entry = original.results.proposal().map(|entry| narrowed(entry, &reduced.needs()));
        let Reduced { draft, run, reliability, .. } = reduced;
        let about = run.results.clearest_anomaly().map_or("", |(.., anomaly)| &anomaly.sentence);
        write_scenario(&original.folder, &draft.text(about))?;
        self.scenario = Ok(reliability);
        self.steps = Some(draft.steps.len());
        let is_exact = run.results.exactness().is_some_and(|(is_exact, _)| is_exact);
        // A run that has repeated its steps may be longer than the original.
        if is_exact || run.results.faults.len() <= original.results.faults.len() {
            let (folder, results) = run.keep();
            if is_exact {
                self.exact = Some(folder.clone());
            } else {
                self.came_again = reliability.failures;
                self.replays = reliability.runs;
            }
            self.smallest = Some((folder, results));
        }
        Ok(())
    }
}

/// Each item keeps its harm. Its further faults and settings would let it accept bugs that need them.
fn narrowed(entry: &Proposal, needs: &[Signature]) -> Proposal {
    let narrow = |item: Signature| {
        let alike = needs.iter().filter(|small| small.is_same_mistake(&item));
        alike.min_by_key(|small| small.harshness()).map_or(item.clone(), |small| item.with_needs_of(small))
    };
    let items = entry.cases.iter().filter_map(|case| Signature::parse(case)).map(narrow);
    let items = Signature::fewest(items.chain(needs.iter().cloned()).collect(), Signature::may_explain);
    Proposal {
        name: items.first().map_or(entry.name.clone(), Signature::name),
        cases: items.iter().map(Signature::to_string).collect(),
        ..entry.clone()
    }
}

struct Course<'a, 'b> {
    run: &'a FailingRun,
    effort: Effort<'b>,
    end: Instant,
    tries: u64,
}

impl<'a> Course<'a, '_> {
    fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    fn start_up(&self) -> Duration {
        self.effort.search.as_ref().map_or(Duration::ZERO, |search| search.space.start_up)
    }

    fn lack_of_time(&self, what: &str) -> Failure {
        let flag = if self.effort.search.is_some() { "--shrink-time" } else { "--budget" };
        Failure::Unknown(format!("{what}; raise {flag}"))
    }

    /// # Errors
    /// The reason why there is no scenario.
    fn reduce(&mut self) -> Result<Reduced, Failure> {
        if let Some(why) = self.run.obstacle() {
            return Err(Failure::Unknown(why.to_owned()));
        }
        let request = &self.run.plan.request;
        let is_virtual = request.clock.virtual_time;
        let may_be_exact =
            is_virtual || self.effort.search.as_ref().is_none_or(|search| search.may_use_virtual_time);
        // Most servers are slow on virtual time, or do not run on it.
        if request.store.program.is_none() && !is_virtual {
            let real = self.with_luck();
            if may_be_exact && self.left() > self.effort.budget / 4 && !self.effort.stop.is_stopped() {
                return self.reliably(real.as_ref().ok()).or(real);
            }
            return real;
        }
        if may_be_exact {
            match self.reliably(None) {
                Ok(reduced) => return Ok(reduced),
                Err(why) => {
                    announce(&format!("{}; looking for steps that fail now and then", first_line(&why)))
                }
            }
        }
        self.with_luck()
    }

    fn trials(&self, way: Way) -> Result<Trials<'a>, Failure> {
        let Effort { tries, width, stop, on_smaller, .. } = self.effort;
        let width = match way {
            Way::Reliably => Width::ONE,
            Way::Once if self.run.plan.request.clock.virtual_time => width.on_virtual_time(),
            Way::Once => width,
        };
        let mut trials = Trials::new(self.run, way, Pool::new(width, stop), self.end)?;
        trials.plays = tries.max(1);
        trials.start_up = self.start_up();
        trials.on_smaller = on_smaller;
        Ok(trials)
    }

    fn liberties(&self) -> Liberties {
        let space = self.effort.search.as_ref().map(|search| search.space);
        let has_partition = self.run.results.faults.iter().any(|fault| fault.label() == "partition");
        Liberties {
            may_partition: has_partition || space.is_some_and(|space| space.allows(Fault::PARTITION)),
            runs_on_three_nodes: space.is_some_and(|space| space.sizes.contains(&3)),
        }
    }

    fn with_luck(&mut self) -> Result<Reduced, Failure> {
        if self.left() < self.start_up() + TRY_MIN {
            let needed = duration::format(Duration::from_secs((self.start_up() + TRY_MIN).as_secs()));
            return Err(self.lack_of_time(&format!("a try needs at least {needed}, and less is left")));
        }
        // A real server mostly needs its load for the failure.
        let [without_load, with_load] = starts::of(self.run);
        let mut parts = [with_load, without_load].concat();
        if parts.iter().any(|part| !part.faults().is_empty()) {
            parts.retain(|part| !part.faults().is_empty());
        }
        let parts: Vec<Draft> = parts.iter().map(Draft::with_recovery).collect();
        let whole = self.run.results.clearest_anomaly().map(|(.., anomaly)| starts::whole(self.run, anomaly));
        let mut trials = self.trials(Way::Once)?;
        trials.use_share(0.7);
        let start = trials.first_failing([with_repeats(&parts), whole.unwrap_or_default()].concat());
        let reduced = start.map(|(_, hit)| reduce(&mut trials, hit, self.liberties()));
        self.tries += trials.count;
        reduced.ok_or_else(|| {
            trials.refusal.take().unwrap_or(self.lack_of_time("no part of it failed again in time"))
        })
    }

    /// Goes on from the result of real time, if there is one.
    fn reliably(&mut self, real: Option<&Reduced>) -> Result<Reduced, Failure> {
        let mut trials = self.trials(Way::Reliably)?;
        let start = match real {
            Some(real) => {
                trials.use_share(0.4);
                first_on_virtual_time(&mut trials, std::slice::from_ref(&real.draft))
            }
            None => self.reliable_start(&mut trials),
        };
        let reduced = start.map(|hit| {
            let mut reduced = reduce(&mut trials, hit, self.liberties());
            if let Some(real) = real {
                reduced.are_faults_needed |= real.are_faults_needed;
                reduced.signs.extend_from_slice(&real.signs);
            }
            exact::examine(&mut trials, reduced)
        });
        self.tries += trials.count;
        let futile = || Failure::Unknown("no tried part of it failed reliably on virtual time".to_owned());
        reduced.ok_or_else(|| trials.refusal.take().unwrap_or_else(futile))
    }

    /// Prefers a few requests to a load, even if that needs other situations than those of the run.
    fn reliable_start(&mut self, trials: &mut Trials<'_>) -> Option<Hit> {
        let [without_load, with_load] = starts::of(self.run);
        trials.use_share(if with_load.is_empty() { 0.4 } else { 0.15 });
        let mut start = first_on_virtual_time(trials, &without_load);
        if start.is_some() || !trials.has_served {
            return start;
        }
        trials.use_share(0.4);
        let request = without_load.first()?.on_virtual_time().request;
        while start.is_none()
            && !trials.is_over()
            && let Some(search) = &mut self.effort.search
            && let Some(round) = (search.situations)(&request)
        {
            let run = trials.run_once(round).filter(|run| trials.shows_finding(run));
            if let Some(other) = run.as_ref().and_then(|run| FailingRun::read(&run.folder).ok()) {
                start = first_on_virtual_time(trials, &starts::of(&other)[0]);
            }
        }
        trials.use_share(0.3);
        start.or_else(|| first_on_virtual_time(trials, &with_load))
    }
}

fn first_on_virtual_time(trials: &mut Trials<'_>, parts: &[Draft]) -> Option<Hit> {
    let parts: Vec<Draft> = parts.iter().map(Draft::on_virtual_time).collect();
    trials.first_failing(with_repeats(&parts)).map(|(_, hit)| hit)
}

fn first_line(failure: &Failure) -> String {
    failure.to_string().lines().next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_keeps_its_harm_and_gets_the_needs_of_the_scenario() {
        let found = [
            r#"{ anomaly = "lost-element", lost = 50, faults = ["disk-power-loss", "pause"], settings = ["A=1"] }"#,
            r#"{ anomaly = "x", faults = ["pause"] }"#,
        ];
        let entry = Proposal { cases: found.map(String::from).into(), ..Proposal::default() };
        let small = Signature::parse("{ anomaly = 'lost-element', faults = ['kill'] }").unwrap();
        let expected = [r#"{ anomaly = "lost-element", lost = 50, faults = ["kill"] }"#, found[1]];
        assert_eq!(narrowed(&entry, &[small]).cases, expected.map(String::from).into());
    }
}
