//! Ends the faults and the load of a search's round early. The round still heals the store, reads everything back and gets a verdict.

use harness::Waits;
use report::Tally;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The search creates this file in the folder of a round whose time is over.
pub(crate) const WIND_UP: &str = ".wind-up";
/// A round creates this file once it has had to wait for its store after healing.
pub(crate) const WAITED: &str = ".waited";
const POLL: Duration = Duration::from_millis(250);
/// The pause between two checks of the answers: at least this, and so many times the duration of the last check.
const CHECK_PAUSE_MIN: Duration = Duration::from_secs(2);
const CHECK_PAUSE_TIMES: u32 = 20;

/// Returns when the search asks for it, or when an answer is malformed.
async fn request(out: &Path, tallies: &[Arc<Tally>]) {
    while !out.join(WIND_UP).exists() && tallies.iter().all(|tally| tally.malformed() == 0) {
        sleep(POLL).await;
    }
}

async fn wrong_answer(waits: &Waits) {
    let mut pause = CHECK_PAUSE_MIN;
    loop {
        sleep(pause).await;
        let begun = Instant::now();
        if waits.sees_anomaly().await {
            return;
        }
        pause = CHECK_PAUSE_MIN.max(begun.elapsed() * CHECK_PAUSE_TIMES);
    }
}

/// Winds the round up at the first reason. The rounds of a program are too short to gain from `checks_answers`.
pub(super) async fn watch(out: &Path, waits: &Waits, tallies: &[Arc<Tally>], checks_answers: bool) {
    tokio::select! {
        () = waits.wind_up.cancelled() => {}
        () = request(out, tallies) => {}
        () = wrong_answer(waits), if checks_answers => {}
    }
    waits.wind_up.cancel();
}
