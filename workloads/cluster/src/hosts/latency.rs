//! A steady delay on the links between namespaces or containers.
//!
//! It has its own shaper, which gets the packets after the rules of faults. So it adds to packet faults, is not in their
//! counters, and stays when they are healed.

use crate::hosts::netns::Lab;
use crate::hosts::supervised;
use crate::task::erased;
use crate::testbed::Testbed;
use crate::{ClusterError, Disturbance, Disturbed, Link};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;
use tokio::time::sleep;

/// Time limit until a packet on each link has been delayed.
const PROOF_TIMEOUT: Duration = Duration::from_secs(10);

/// The delay of each link that has one.
pub type Delays = BTreeMap<Link, Disturbance>;

impl Testbed {
    /// Delays the packets of these links until the returned value is dropped. No link may be blocked during the call.
    ///
    /// # Errors
    /// If the nodes are not in network namespaces, or no delayed packet was observed on one of the links.
    pub async fn delay_links(
        self: &Arc<Self>,
        delays: &Delays,
    ) -> Result<Option<impl Send + use<>>, ClusterError> {
        if delays.is_empty() {
            return Ok(None);
        }
        if self.hosts().has_virtual_time() {
            supervised::delay_links(delays, Some(supervisor::PROBE_PORT))?;
            self.prove_delays(delays, &|| supervised::disturbed(supervised::LATENCY)).await?;
            return supervised::delay_links(delays, None).map(|()| None);
        }
        if let Some(started) = self.hosts().delay(delays, true).await {
            started?;
            self.prove_delays(delays, &|| self.hosts().delayed()).await?;
            return self.hosts().delay(delays, false).await.transpose().map(|_| None);
        }
        let shaper = Lab::start_delays(delays).await?;
        self.prove_delays(delays, &|| shaper.counts()).await?;
        Lab::exempt_probes().await?;
        Ok(Some(shaper))
    }

    async fn prove_delays(
        self: &Arc<Self>,
        delays: &Delays,
        counts: &(dyn Fn() -> BTreeMap<Link, Disturbed> + Sync),
    ) -> Result<(), ClusterError> {
        let start = Instant::now();
        let mut unproved: Vec<Link> = delays.keys().copied().collect();
        loop {
            let mut probes = JoinSet::new();
            for &link in &unproved {
                let testbed = Arc::clone(self);
                probes.spawn(erased(async move { testbed.probe(link).await }));
            }
            probes.join_all().await.into_iter().try_for_each(|probe| probe.map(drop))?;
            let counts = counts();
            unproved.retain(|link| counts.get(link).is_none_or(|count| count.delayed == 0));
            let Some(link) = unproved.first() else { return Ok(()) };
            if start.elapsed() > PROOF_TIMEOUT {
                return Err(ClusterError::io(format!("probing {link}"))(io::Error::other(
                    "no packet was delayed",
                )));
            }
            sleep(Duration::from_millis(20)).await;
        }
    }
}
