//! Makes a finding easier to debug: smaller, as a scenario, and exactly repeatable.

use super::finding::Finding;
use super::habits::Habits;
use super::kinds::Planner;
use super::say::say;
use super::{Search, handover};
use crate::campaigns::shrink::exact::{Shrunk, Task};
use crate::campaigns::shrink::run::{Effort, Shrinker};
use crate::campaigns::shrink::{real_time, scenario};
use crate::cluster::faults::PlanFile;
use crate::failure::Failure;
use crate::report::{self, StatusLine};
use crate::request::Request;
use crate::run::trial::Pool;
use crate::run::virtual_time::plan_folder;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

const INTERRUPTED: &str = "the search was interrupted";
/// A try on servers mostly waits, and may need a minute. So this number of findings share their time, in place of dividing it.
const SIDE_BY_SIDE: usize = 4;
const REPLAYS: u32 = 8;
/// The number of situations in each round that looks for a shorter way to a finding.
const SITUATIONS: usize = 8;

impl Search {
    pub(super) fn work_out_all(&self, findings: &mut [Finding], habits: &Habits) {
        if self.shrink_time.is_zero() {
            return;
        }
        let mut new: Vec<_> = findings.iter_mut().filter(|finding| finding.is_new()).collect();
        let are_waiting = self.width.has_servers && self.width.runs != Some(1);
        let batches = new.chunks_mut(if are_waiting { SIDE_BY_SIDE } else { 1 });
        let budget = self.shrink_time / batches.len().max(1) as u32;
        for batch in batches {
            thread::scope(|scope| {
                for finding in batch {
                    scope.spawn(move || self.work_out(finding, habits, budget));
                }
            });
        }
    }

    fn work_out(&self, finding: &mut Finding, habits: &Habits, budget: Duration) {
        let end = Instant::now() + budget;
        let first = self.out.join(&finding.first);
        say(&format!("found {} in {}; shrinking it, which Ctrl-C cuts short", finding.kind, first.display()));
        let may_be_exact = self.tries_virtual_time || self.request.clock.virtual_time;
        // Most servers are slow on virtual time, or do not run on it.
        let is_dear =
            !self.space.shows_messages && finding.exactness.is_none() && !self.request.clock.virtual_time;
        let is_tried = is_dear && self.work_out_on_real_time(finding, end);
        if may_be_exact
            && end.saturating_duration_since(Instant::now()) > budget / 4
            && !self.stop.is_stopped()
        {
            match self.work_out_exactly(finding, habits, end) {
                Ok(()) => return,
                Err(_) if is_tried => {}
                Err(why) => say(&format!(
                    "{}; replaying the whole run",
                    why.to_string().lines().next().unwrap_or_default()
                )),
            }
        }
        if !is_tried {
            self.work_out_by_replays(finding, end);
        }
    }

    /// Returns false if steps cannot stand for the run of the finding.
    fn work_out_on_real_time(&self, finding: &mut Finding, end: Instant) -> bool {
        let folder = &self.out.join(&finding.first);
        let task = real_time::Task {
            folder,
            end,
            stop: &self.stop,
            width: self.width,
            start_up: self.space.start_up,
        };
        match task.run() {
            Ok(Some(real_time::Shrunk { folder, results, reliability })) => {
                // The failing cluster may have played many other candidates first.
                if results.faults.len() <= finding.faults_at_first {
                    finding.shrink_to(&results, self.name_of(&folder));
                }
                finding.scenario = Some(reliability);
            }
            Ok(None) => return false,
            Err(_) if self.stop.is_stopped() => finding.no_scenario = Some(INTERRUPTED.to_owned()),
            Err(why) => finding.no_scenario = Some(why.to_string()),
        }
        true
    }

    fn work_out_exactly(&self, finding: &mut Finding, habits: &Habits, end: Instant) -> Result<(), Failure> {
        let mut planner = Planner::new(&self.request, habits.clone());
        let mut seeds = 1..;
        let folder = &self.out.join(&finding.first);
        let task = Task { folder, end, stop: &self.stop, runs_on_three_nodes: self.space.sizes.contains(&3) };
        let situations = &mut |found: &Request| {
            let mut round = found.clone();
            round.seed = found.seed.zip(seeds.next()).map(|(seed, offset)| seed.wrapping_add(offset));
            round.series.is_of_search = true;
            planner.set_situations(&self.space, &mut round, SITUATIONS).map(|_| round)
        };
        let Shrunk { folder, results, reliability, .. } = task.run(situations)?;
        finding.shrink_to(&results, self.name_of(&folder));
        finding.scenario = Some(reliability);
        finding.no_scenario = None;
        finding.exact =
            results.exactness().filter(|(is_exact, _)| *is_exact).map(|_| finding.smallest.clone());
        Ok(())
    }

    fn name_of(&self, run: &Path) -> PathBuf {
        run.strip_prefix(&self.out).unwrap_or(run).to_owned()
    }

    /// Shrinks the plan of a finding, writes its scenario, and looks for an exact run. Each part may use what the earlier ones have left.
    fn work_out_by_replays(&self, finding: &mut Finding, end: Instant) {
        let left = || end.saturating_duration_since(Instant::now());
        if let Err(failure) = self.shrink(finding, left() / 2) {
            say(&format!("{} is not shrunk: {failure}", finding.kind));
        }
        let hands_over = self.tries_virtual_time && finding.exactness.is_none();
        if self.stop.is_stopped() {
            finding.no_scenario = Some(INTERRUPTED.to_owned());
        } else if finding.came_again == 0 {
            finding.no_scenario =
                Some("no replay showed the finding again in time; raise --shrink-time".to_owned());
        } else {
            say(&format!("writing {} as a scenario, and trying that", finding.kind));
            let [smallest, first] = [&finding.smallest, &finding.first].map(|run| self.out.join(run));
            let share = if hands_over { left() / 2 } else { left() };
            match scenario::write(&smallest, &first, Pool::new(self.width, &self.stop), share) {
                Ok(reliability) => finding.scenario = Some(reliability),
                Err(why) => finding.no_scenario = Some(why.to_string()),
            }
        }
        if hands_over && !self.stop.is_stopped() {
            say(&format!("looking for {} on virtual time, where it would repeat exactly", finding.kind));
            let mut pool = Pool::new(self.width.on_virtual_time(), &self.stop);
            pool.end_at(end);
            if let Err(failure) = handover::hand_over(finding, &self.out, pool) {
                let why = failure.to_string();
                finding.exactness = Some(format!(
                    "not exact, since virtual time cannot run it: {}",
                    why.lines().next().unwrap_or_default()
                ));
            }
        }
    }

    fn shrink(&self, finding: &mut Finding, budget: Duration) -> Result<(), Failure> {
        let first = self.out.join(&finding.first);
        let results = report::read(&first)?;
        let file = PlanFile::read(&plan_folder(&first)).map_err(Failure::Unknown)?;
        let effort = Effort { tries: 2, budget, width: self.width };
        let mut shrinker = Shrinker::new(&results, &file, first.join("shrink"), effort, &self.stop);
        shrinker.keep_time();
        shrinker.status = Some(StatusLine::default());
        (finding.came_again, finding.replays) = match results.exactness() {
            // The round has replayed itself.
            Some((true, _)) => (1, 1),
            Some((false, _)) | None => shrinker.count_failures(REPLAYS)?,
        };
        if finding.came_again > 0 {
            shrinker.shrink()?;
        }
        StatusLine::clear();
        if let Some((run, results)) = shrinker.smallest() {
            finding.shrink_to(results, self.name_of(run));
        }
        Ok(())
    }
}
