//! A steady delay on the links of a `netns` cluster.
//!
//! It has its own shaper, which gets the packets after the rules of faults. So it adds to packet faults, is not in their
//! counters, and stays when they are healed.

use crate::{
    ClusterError, Disturbance, Link, netns::Lab, supervised, task::erased, testbed::Testbed, virtual_time,
};
use std::{
    collections::BTreeMap,
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{task::JoinSet, time::sleep};

/// Time limit until a packet on each link has been delayed.
const PROOF_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay of each link that has one.
pub type Delays = BTreeMap<Link, Disturbance>;

impl Testbed {
    /// Delays the packets of these links until the returned value is dropped. No link may be blocked during the call.
    ///
    /// # Errors
    /// If the nodes are not in network namespaces, or no delayed packet was observed on one of the links.
    #[doc(hidden)]
    pub async fn delay_links(
        self: &Arc<Self>,
        delays: &Delays,
    ) -> Result<Option<impl Send + use<>>, ClusterError> {
        if delays.is_empty() {
            return Ok(None);
        }
        if virtual_time::is_chosen() {
            return supervised::delay_links(delays).map(|()| None);
        }
        let (shaper, start) = (Lab::start_delays(delays).await?, Instant::now());
        let mut unproved: Vec<Link> = delays.keys().copied().collect();
        loop {
            let mut probes = JoinSet::new();
            for &link in &unproved {
                let testbed = Arc::clone(self);
                probes.spawn(erased(async move { testbed.probe(link).await }));
            }
            probes.join_all().await.into_iter().try_for_each(|probe| probe.map(drop))?;
            let counts = shaper.counts();
            unproved.retain(|link| counts.get(link).is_none_or(|count| count.delayed == 0));
            let Some(link) = unproved.first() else { break };
            if start.elapsed() > PROOF_TIMEOUT {
                return Err(ClusterError::io(format!("probing {link}"))(io::Error::other(
                    "no packet was delayed",
                )));
            }
            sleep(Duration::from_millis(20)).await;
        }
        Lab::exempt_probes().await?;
        Ok(Some(shaper))
    }
}
