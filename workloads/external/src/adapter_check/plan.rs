//! Takes each kind of request through all situations, and repeats trials whose fault has missed.

use super::failover::{self, Recipient};
use super::outcome::{CheckError, Ending, Line, Outcome, Situation};
use super::probe::Kind;
use super::trial::{Reach, Seen, Trials};
use crate::{Mix, Store, WorkloadName};
use cluster::relay::Half;
use std::time::Duration;

/// The first loss finds the exchange with the effect, at which the slower ones aim.
const SITUATIONS: [Situation; 8] = [
    Situation::Healthy,
    Situation::Absent,
    Situation::Lost(Half::Answer, Ending::Reset),
    Situation::Lost(Half::Answer, Ending::Death),
    Situation::Lost(Half::Answer, Ending::Silence),
    Situation::Lost(Half::Request, Ending::Reset),
    Situation::Lost(Half::Request, Ending::Death),
    Situation::Lost(Half::Request, Ending::Silence),
];
/// For each attempt, the time for the server to show an effect after its answer has begun.
const GRACES_MS: [u64; 6] = [20, 20, 50, 100, 200, 400];
/// Maximum number of trials in one sweep.
const TRIALS_MAX: usize = 40;

/// Checks the adapter of a store that has started, and reports each outcome. `deadline` limits each wait for an answer.
pub async fn check(
    store: &Store,
    workload: WorkloadName,
    mix: &Mix,
    deadline: Duration,
    mut report: impl FnMut(Line),
) {
    let mut report = |title: String, result: Result<String, CheckError>| {
        report(Line { title, outcome: result.map_or_else(|error| error.outcome(), Outcome::Passed) });
    };
    let mut trials = match Trials::start(store, workload, mix, deadline).await {
        Ok(trials) => trials,
        Err(error) => return report(workload.to_string(), Err(error)),
    };
    let mut kinds = Kind::all(workload);
    kinds.retain(|(name, _)| mix.sends(name));
    for &(name, kind) in &kinds {
        let mut series = Series { trials: &mut trials, kind, decisive: None };
        for situation in SITUATIONS {
            let result = series.produce(situation).await;
            let is_over =
                result.as_ref().is_err_and(|error| !error.is_local() || situation == Situation::Healthy);
            report(format!("{workload} {name}: {situation}"), result.map(|seen| describe(&seen, deadline)));
            if is_over {
                return;
            }
        }
    }
    let result = trials.restart_server().await.map(|()| "writes succeed again".to_owned());
    let is_over = result.is_err();
    report(format!("{workload}: server killed and restarted"), result);
    if is_over {
        return;
    }
    if let Some(why) = failover::lack(store) {
        return report(format!("{workload}: leader changes"), Err(CheckError::Impossible(why)));
    }
    for (name, kind) in kinds.into_iter().filter(|(_, kind)| kind.has_effect()) {
        for recipient in [Recipient::Follower, Recipient::Leader] {
            let result = failover::check(&mut trials, kind, recipient).await;
            let is_over = result.as_ref().is_err_and(|error| !error.is_local());
            report(format!("{workload} {name}: {recipient}"), result);
            if is_over {
                return;
            }
        }
    }
}

fn describe(seen: &Seen, deadline: Duration) -> String {
    let waited = seen.has_waited.then(|| format!(" after the fault's {} s", deadline.as_secs_f64()));
    format!("{}{}", seen.answer.with_effects(seen.effects), waited.unwrap_or_default())
}

/// The trials of one kind of request.
struct Series<'a, 'b> {
    trials: &'a mut Trials<'b>,
    kind: Kind,
    /// Index of the exchange in which the request takes effect, or of the last one if it need have none.
    decisive: Option<usize>,
}

impl Series<'_, '_> {
    async fn produce(&mut self, situation: Situation) -> Result<Seen, CheckError> {
        let mut result = Err(CheckError::Missed);
        for (attempt, grace) in GRACES_MS.map(Duration::from_millis).into_iter().enumerate() {
            result = match (situation, self.decisive) {
                (Situation::Healthy | Situation::Absent, _) => self.aim(situation, 0, grace).await,
                // Handshakes and heartbeats shift the exchanges, so later attempts search again.
                (Situation::Lost(_, Ending::Death | Ending::Silence), Some(exchange)) if attempt < 2 => {
                    self.aim(situation, exchange, grace).await
                }
                (Situation::Lost(half, ending), _) => self.sweep(half, ending, grace).await,
            };
            if !matches!(result, Err(CheckError::Missed | CheckError::NotServed { .. })) {
                break;
            }
        }
        result
    }

    fn counts(&self, seen: &Seen) -> bool {
        seen.reach == Reach::Hit || seen.reach == Reach::Early && !self.kind.has_effect()
    }

    async fn aim(
        &mut self,
        situation: Situation,
        exchange: usize,
        grace: Duration,
    ) -> Result<Seen, CheckError> {
        let seen = self.trials.run(self.kind, situation, exchange, grace).await?;
        if self.counts(&seen) { Ok(seen) } else { Err(CheckError::Missed) }
    }

    /// Breaks each exchange in turn, until a request succeeds before its fault. Returns the trial nearest to the effect.
    async fn sweep(&mut self, half: Half, ending: Ending, grace: Duration) -> Result<Seen, CheckError> {
        let mut nearest: Option<Seen> = None;
        let mut exchange = 0;
        for _ in 0..TRIALS_MAX {
            let seen = self.trials.run(self.kind, Situation::Lost(half, ending), exchange, grace).await?;
            if seen.reach == Reach::Spared {
                return nearest.filter(|_| seen.answer.is_ok()).ok_or(CheckError::Missed);
            }
            // The adapter may have timed out before it could see the fault, so this exchange is still untested.
            if seen.reach == Reach::Doubtful && !seen.answer.is_ok() {
                continue;
            }
            if self.counts(&seen) && nearest.as_ref().is_none_or(|earlier| earlier.effects == 0) {
                nearest = Some(seen);
                if half == Half::Answer {
                    self.decisive = Some(exchange);
                }
            }
            exchange += 1;
        }
        Err(CheckError::Missed)
    }
}
