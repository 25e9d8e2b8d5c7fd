//! Shrinks the new findings of a search.

use super::Search;
use super::cells::Cells;
use super::finding::{Finding, Novelty};
use super::message_profile::MessageProfile;
use crate::announce::announce;
use crate::shrink::{Effort, FromSearch, Shrunk, shrink};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use run::request::Request;

/// A try on servers mostly waits, and may need a minute. So this number of findings share their time, in place of dividing it.
const SIDE_BY_SIDE: usize = 4;
/// The number of situations in each round that looks for a shorter way to a finding.
const SITUATIONS: u32 = 8;

impl Search {
    pub(super) fn shrink_findings(&self, findings: &mut [Finding], cells: &Cells, profile: &MessageProfile) {
        if self.shrink_time.is_zero() {
            return;
        }
        let mut new: Vec<_> =
            findings.iter_mut().filter(|finding| finding.novelty() < Novelty::Known).collect();
        // One bug may show in many cells, so the first finding of each kind comes before the others.
        let mut kinds = BTreeSet::new();
        let is_repeat: Vec<bool> =
            new.iter().map(|finding| !kinds.insert(finding.identity().mistake())).collect();
        let mut repeats = is_repeat.into_iter();
        let further: Vec<_> = new.extract_if(.., |_| repeats.next() == Some(true)).collect();
        let room = SIDE_BY_SIDE.saturating_sub(new.len());
        new.extend(further.into_iter().take(room));
        let are_waiting = self.width.has_servers && self.width.runs != Some(1);
        let batches = new.chunks_mut(if are_waiting { SIDE_BY_SIDE } else { 1 });
        let budget = self.shrink_time / batches.len().max(1) as u32;
        for batch in batches {
            thread::scope(|scope| {
                for finding in batch {
                    scope.spawn(move || self.shrink_finding(finding, cells, profile, budget));
                }
            });
        }
    }

    fn shrink_finding(
        &self,
        finding: &mut Finding,
        cells: &Cells,
        profile: &MessageProfile,
        budget: Duration,
    ) {
        let first = self.out.join(&finding.first);
        announce(&format!(
            "found {} in {}; shrinking it, which Ctrl-C cuts short",
            finding.kind,
            first.display()
        ));
        let mut cells = cells.untried();
        let mut seeds = 1..;
        let situations = &mut |found: &Request| {
            let mut round = found.clone();
            round.seed = found.seed.zip(seeds.next()).map(|(seed, offset)| seed.wrapping_add(offset));
            round.series.is_of_search = true;
            cells.refill(&self.space, profile, &mut round, SITUATIONS).map(|()| round)
        };
        let search = Some(FromSearch {
            may_use_virtual_time: self.tries_virtual_time,
            space: &self.space,
            situations,
        });
        let effort =
            Effort { budget, tries: 2, width: self.width, stop: &self.stop, on_smaller: None, search };
        match shrink(&first, effort) {
            Ok(shrunk) => self.record(finding, shrunk),
            Err(failure) => {
                announce(&format!("{} is not shrunk: {failure}", finding.kind));
                finding.no_scenario = Some(failure.to_string());
            }
        }
    }

    fn record(&self, finding: &mut Finding, shrunk: Shrunk) {
        if let Some((run, results)) = &shrunk.smallest {
            finding.shrink_to(results, self.name_of(run));
        }
        finding.replays = shrunk.replays;
        finding.came_again = shrunk.came_again;
        finding.exact = shrunk.exact.map(|run| self.name_of(&run));
        finding.entry = shrunk.entry.or(finding.entry.take());
        match shrunk.scenario {
            Ok(reliability) => finding.scenario = Some(reliability),
            Err(why) => finding.no_scenario = Some(why),
        }
    }

    fn name_of(&self, run: &Path) -> PathBuf {
        run.strip_prefix(&self.out).unwrap_or(run).to_owned()
    }
}
