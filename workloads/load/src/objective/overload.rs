//! Decides whether other programs have slowed down the servers on this machine.

use crate::resources::Usage;
use crate::summary::BenchResults;

/// Below this share of the machine's CPU time, other programs are not the cause of the servers' waits.
const OTHERS_SHARE_MIN: f64 = 0.25;
/// The waits for a CPU matter from this share of the load's time, or of the operations' service time.
const WAIT_SHARE_MIN: f64 = 0.25;

/// The evidence, if servers have waited for CPUs that other programs used.
pub(super) fn overload(results: &BenchResults) -> Option<String> {
    let others = results.others_share.filter(|share| *share >= OTHERS_SHARE_MIN)?;
    let wait_s: f64 = results.servers.values().map(|seen| Usage::grown(seen, |usage| usage.starved_s)).sum();
    let load_s: f64 = results.rows.iter().map(|row| row.length_s).sum();
    let service_s: f64 =
        results.rows.iter().map(|row| row.service.count as f64 * row.service.mean_ms / 1000.0).sum();
    // A starved server builds up a queue, so its requests wait far longer than it does.
    (wait_s > WAIT_SHARE_MIN * load_s.min(service_s)).then(|| {
        format!(
            "other programs took {:.0} % of its CPU, and the store waited {wait_s:.1} s for one",
            others * 100.0
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::summary::{Quantiles, Row};

    #[test]
    fn only_waits_beside_other_programs_are_an_overload() {
        for (others, starved_s, mean_ms, expected) in [
            (0.9, 6.0, 1500.0, true),
            (0.9, 0.5, 1.0, true),
            (0.9, 0.5, 200.0, false),
            (0.1, 6.0, 1500.0, false),
        ] {
            let service = Quantiles { count: 100, mean_ms, ..Quantiles::default() };
            let results = BenchResults {
                others_share: Some(others),
                servers: [("n1".into(), vec![Usage::default(), Usage { starved_s, ..Usage::default() }])]
                    .into(),
                rows: vec![Row { length_s: 1.0, service, ..Row::default() }; 10],
                ..BenchResults::default()
            };
            assert_eq!(overload(&results).is_some(), expected, "{others} {starved_s} {mean_ms}");
        }
    }
}
