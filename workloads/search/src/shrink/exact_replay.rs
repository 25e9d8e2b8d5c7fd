//! Looks for a finding of real time on virtual time, where it repeats exactly.

use std::path::{Path, PathBuf};

use judge::Results;
use judge::words::counted;
use run::failure::Failure;
use run::folder::RunFolder;
use run::request::Request;
use run::trial;
use run::trial::{Order, Pool};

#[derive(Default)]
pub(super) struct Found {
    /// The run that repeats exactly.
    pub(super) folder: Option<PathBuf>,
    /// `None` if no replay has ended in time.
    pub(super) sentence: Option<String>,
}

/// Replays the faults of two runs under new schedules, until one has an anomaly of the `finding` or the pool stops.
pub(super) fn find(
    finding: &Results,
    smallest: &Path,
    original: &Path,
    mut pool: Pool<()>,
) -> Result<Found, Failure> {
    let replays = [RunFolder::at(smallest).replay()?, RunFolder::at(original).replay()?];
    let order = |(schedule, replay): (u64, &Request)| Order {
        request: replay.with(|run| {
            run.clock.virtual_time = true;
            run.clock.schedule = Some(schedule);
        }),
        out: original.join(format!("schedule-{schedule}")),
        limit: trial::OVERHEAD,
        is_alone: false,
        tag: (),
    };
    let mut orders = (1..).zip(replays.iter().cycle()).map(order);
    let mut tries = 0;
    let mut found = Found::default();
    while let Some((order, trial)) = pool.next(|| orders.next()) {
        if pool.is_stopped() {
            trial::remove(&order.out);
            continue;
        }
        let results = trial.inspect_err(|_| trial::remove(&order.out))?.results;
        if results.shares_anomaly(finding)
            && let Some((true, note)) = results.exactness()
        {
            return Ok(Found { folder: Some(order.out), sentence: Some(format!("on virtual time, {note}")) });
        }
        tries += 1;
        found.sentence = Some(format!(
            "not exact: not found in {} on virtual time; search with --virtual-time",
            counted(tries, "run")
        ));
        trial::remove(&order.out);
    }
    Ok(found)
}
