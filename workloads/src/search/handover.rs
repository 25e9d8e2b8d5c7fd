//! Looks for a finding of real time on virtual time, where it repeats exactly.

use super::outcome::Finding;
use crate::{
    failure::Failure,
    trial::{self, Order, Pool},
    virtual_time::exactness,
};
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// Replays the faults of the finding's runs under new schedules. `out` is the folder of the search.
pub(super) fn hand_over(finding: &mut Finding, out: &Path, mut pool: Pool<()>, budget: Duration) {
    let start = Instant::now();
    let runs = [&finding.smallest, &finding.first].map(|run| out.join(run));
    let order = |(schedule, run): (u32, &std::path::PathBuf)| Order {
        words: vec![
            format!("--replay={}", run.display()),
            "--virtual-time".into(),
            format!("--schedule={schedule}"),
        ],
        out: runs[1].join(format!("schedule-{schedule}")),
        limit: trial::OVERHEAD,
        tag: (),
    };
    let mut orders = (1..).zip(runs.iter().cycle()).take_while(|_| start.elapsed() < budget).map(order);
    let mut tries = 0;
    while let Some((order, trial)) = pool.next(|| orders.next()) {
        let results = match trial {
            Ok(trial) => trial.results,
            Err(Failure::Usage(why) | Failure::Unknown(why)) => {
                finding.exactness = Some(format!("not exact: {}", why.lines().next().unwrap_or_default()));
                return trial::remove(&order.out);
            }
        };
        if results.anomalies().any(|(.., anomaly)| anomaly.kind == finding.kind)
            && let Some((true, note)) = exactness(&results)
        {
            finding.exactness = Some(format!("on virtual time, {note}"));
            finding.exact = order.out.strip_prefix(out).ok().map(Path::to_owned);
            return;
        }
        tries += 1;
        finding.exactness =
            Some(format!("not exact: not found in {tries} runs on virtual time; search with --virtual-time"));
        trial::remove(&order.out);
    }
}
