//! The wait for a leader. A question may start a script, which costs more than the election.

use crate::NodeIndex;
use crate::backoff::Backoff;
use crate::testbed::Testbed;
use futures_util::FutureExt;
use futures_util::future::select_all;
use std::future::pending;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Time between two questions that cost next to nothing.
const POLL: Duration = Duration::from_millis(30);
/// Time between the first questions to a script.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// Time for which only the last known leader is asked. Its script may hang.
const HEAD_START: Duration = Duration::from_millis(200);

/// Waits until one of the candidates leads. `written` ends when clients show that the store takes writes, which cuts a pause short.
pub async fn await_leader(
    testbed: &Testbed,
    candidates: &[NodeIndex],
    written: impl Future<Output = ()>,
) -> NodeIndex {
    if candidates.is_empty() {
        return pending().await;
    }
    let database = testbed.database();
    let last = *testbed.last_leader.lock();
    if let Some(last) = last.filter(|last| database.asks_by_script() && candidates.contains(last))
        && timeout(HEAD_START, database.leads(last)).await == Ok(true)
    {
        return last;
    }
    let begun = Instant::now();
    let expected = *testbed.last_election.lock();
    let written = written.shared();
    let leads = |&node: &NodeIndex| {
        let mut written = written.clone().fuse();
        Box::pin(async move {
            let backoff = Backoff::new(FIRST_PAUSE).expecting(expected);
            while !database.leads(node).await {
                if !database.asks_by_script() {
                    sleep(POLL).await;
                    continue;
                }
                tokio::select! {
                    biased;
                    () = &mut written => {}
                    () = backoff.pause() => {}
                }
            }
            node
        })
    };
    let leader = select_all(candidates.iter().map(leads)).await.0;
    *testbed.last_leader.lock() = Some(leader);
    if begun.elapsed() > FIRST_PAUSE {
        *testbed.last_election.lock() = begun.elapsed();
    }
    leader
}
