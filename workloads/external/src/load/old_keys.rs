//! Writes to keys of the load after healing. The audit's own writes take new keys, and the load soon replaces a key that refuses them.

use super::shared::State;
use super::written_keys::error_of;
use crate::workload::Request;
use futures_util::future::try_join_all;
use harness::{Clients, Load};
use parking_lot::Mutex;
use std::io;
use std::time::Duration;

/// Describes the first key that no node has served within `limit`.
pub(crate) async fn rewrite(
    clients: &Clients<impl Load<Op = Request>>,
    state: &Mutex<State>,
    limit: Duration,
) -> io::Result<Option<String>> {
    let keys = {
        let State { workload, written, rng, .. } = &mut *state.lock();
        written.choose(workload.overwrites(), rng)
    };
    let failures = try_join_all(
        keys.into_iter().enumerate().map(|(at, key)| rewrite_key(clients, state, key, at, limit)),
    );
    Ok(failures.await?.into_iter().flatten().next())
}

/// Begins at the node with the number `turn`, and goes to the next one after an error.
async fn rewrite_key(
    clients: &Clients<impl Load<Op = Request>>,
    state: &Mutex<State>,
    key: u64,
    mut turn: usize,
    limit: Duration,
) -> io::Result<Option<String>> {
    let settings = &clients.settings;
    let nodes = settings.nodes.len();
    let mut process = clients.late_process(turn % nodes);
    // The limit begins with the first round of failures, since one lost answer can take all of it.
    let mut wait = None;
    let mut served = 0;
    let mut failures = 0;
    // No value may be sent twice, so each try draws the requests again.
    let draw = || state.lock().workload.rewrites(key);
    while let Some(request) = draw().into_iter().nth(served) {
        let completion = clients.call(&mut process, &request).await?;
        let Some(error) = error_of(&request, &completion).filter(|error| !harness::is_permanent(error))
        else {
            served += 1;
            continue;
        };
        turn += 1;
        process = clients.late_process(turn % nodes);
        failures += 1;
        let lack = format!(
            "no node served `{}` of key {key} after healing, while the store took other writes",
            request.f
        );
        if failures % nodes == 0
            && !wait
                .get_or_insert_with(|| settings.waits.service(limit, &settings.stop))
                .goes_on(&lack, false)
                .await
        {
            return Ok(Some(format!("{lack}: {}", harness::error_text(error))));
        }
    }
    Ok(None)
}
