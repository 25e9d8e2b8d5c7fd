//! Makes a finding easier to debug: smaller, as a scenario, and exactly repeatable.

use super::outcome::Finding;
use super::{Search, handover, say};
use crate::campaigns::shrink::run::{Effort, Shrinker};
use crate::campaigns::shrink::scenario;
use crate::cluster::faults::PlanFile;
use crate::failure::Failure;
use crate::report::{self, StatusLine};
use crate::run::trial::Pool;
use crate::run::virtual_time::plan_folder;
use std::time::{Duration, Instant};

const REPLAYS: u32 = 8;

impl Search {
    /// Shrinks a finding, writes its scenario, and looks for an exact run. Each part may use what the earlier ones have left.
    pub(super) fn work_out(&self, finding: &mut Finding, budget: Duration) {
        let end = Instant::now() + budget;
        let left = || end.saturating_duration_since(Instant::now());
        if let Err(failure) = self.shrink(finding, budget / 2) {
            say(&format!("{} is not shrunk: {failure}", finding.kind));
        }
        let hands_over = self.tries_virtual_time && finding.exactness.is_none();
        if finding.came_again > 0 && !self.stop.is_stopped() {
            say(&format!("writing {} as a scenario, and trying that", finding.kind));
            let [smallest, first] = [&finding.smallest, &finding.first].map(|run| self.out.join(run));
            let share = if hands_over { left() / 2 } else { left() };
            match scenario::write(&smallest, &first, Pool::new(self.width, &self.stop), share) {
                Ok(None) => say(&format!(
                    "{} has no scenario: no try of its steps failed in time; raise --shrink-time",
                    finding.kind
                )),
                Ok(reliability) => finding.scenario = reliability,
                Err(failure) => say(&format!("{} has no scenario: {failure}", finding.kind)),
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
        say(&format!(
            "found {} in {}; replaying and shrinking it, which Ctrl-C cuts short",
            finding.kind,
            first.display()
        ));
        let results = report::RunResults::read(&first)?;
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
        if let Some((run, results)) = shrinker.smallest()
            && let Some(small) = Finding::of(results, run.strip_prefix(&self.out).unwrap_or(run).to_owned())
        {
            let Finding { kind, sentence, witness, check, smallest, faults, operations, .. } = small;
            *finding = Finding {
                kind,
                sentence,
                witness,
                check,
                smallest,
                faults,
                operations,
                first: finding.first.clone(),
                level: finding.level.take(),
                known: Vec::new(),
                similar: std::mem::take(&mut finding.similar),
                exactness: finding.exactness.take(),
                exact: None,
                ..*finding
            };
        }
        Ok(())
    }
}
