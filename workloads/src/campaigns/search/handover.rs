//! Looks for a finding of real time on virtual time, where it repeats exactly.

use super::finding::Finding;
use crate::failure::Failure;
use crate::request::Request;
use crate::run::replay;
use crate::run::trial::{self, Order, Pool};
use crate::words::counted;
use std::path::Path;

/// Replays the faults of the finding's runs under new schedules, until the pool stops. `out` is the folder of the search.
pub(super) fn hand_over(finding: &mut Finding, out: &Path, mut pool: Pool<()>) -> Result<(), Failure> {
    let runs = [&finding.smallest, &finding.first].map(|run| out.join(run));
    let replays = [replay::request(&runs[0])?, replay::request(&runs[1])?];
    let order = |(schedule, replay): (u64, &Request)| Order {
        request: replay.with(|run| {
            run.clock.virtual_time = true;
            run.clock.schedule = Some(schedule);
        }),
        out: runs[1].join(format!("schedule-{schedule}")),
        limit: trial::OVERHEAD,
        tag: (),
    };
    let mut orders = (1..).zip(replays.iter().cycle()).map(order);
    let mut tries = 0;
    while let Some((order, trial)) = pool.next(|| orders.next()) {
        if pool.is_stopped() {
            trial::remove(&order.out);
            continue;
        }
        let results = trial.inspect_err(|_| trial::remove(&order.out))?.results;
        if results.anomalies().any(|(.., anomaly)| anomaly.kind == finding.kind)
            && let Some((true, note)) = results.exactness()
        {
            finding.exactness = Some(format!("on virtual time, {note}"));
            finding.exact = order.out.strip_prefix(out).ok().map(Path::to_owned);
            return Ok(());
        }
        tries += 1;
        finding.exactness = Some(format!(
            "not exact: not found in {} on virtual time; search with --virtual-time",
            counted(tries, "run")
        ));
        trial::remove(&order.out);
    }
    Ok(())
}
