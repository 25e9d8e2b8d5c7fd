//! Faults on the clocks of a node.

use super::Testbed;
use crate::linux::clocks;
use crate::linux::subnet::address;
use crate::virtual_time::ask;
use crate::{ClusterError, NodeIndex, ProcessState};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use supervisor::Request;

impl Testbed {
    /// Changes the time of day that a node's processes see, by this many seconds.
    pub(crate) fn set_time_of_day(&self, index: NodeIndex, seconds: i64) -> Result<(), ClusterError> {
        if !self.has_clocks {
            return Err(ClusterError::Spec("the clocks of this cluster cannot be set".to_owned()));
        }
        if self.hosts().has_virtual_time() {
            return ask(&Request::SetClock { host: address(index), offset_s: seconds });
        }
        clocks::set_offset(self.node(index), seconds)
    }

    /// Difference between the time of day that a server reports and ours, in seconds.
    pub(crate) async fn time_of_day_off(&self, index: NodeIndex) -> Result<f64, ClusterError> {
        let told = self.database().time_of_day(self.node(index)).await.map_err(ClusterError::Spec)?;
        Ok(told - SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64())
    }

    /// The same, but on virtual time the supervisor tells what the server has read; `None` if it has not looked since the change.
    pub(crate) async fn clock_reading(&self, index: NodeIndex) -> Result<Option<f64>, ClusterError> {
        if self.hosts().has_virtual_time() {
            return ask(&Request::ClockReading(address(index)));
        }
        self.time_of_day_off(index).await.map(Some)
    }

    /// Sets the additional uptime that a node's processes see, from the next start on; `None` for the real uptime.
    pub(crate) fn set_uptime(&self, index: NodeIndex, longer: Option<Duration>) {
        let mut uptimes = self.uptimes.lock();
        match longer {
            Some(longer) => uptimes.insert(index, longer),
            None => uptimes.remove(&index),
        };
    }

    /// Difference between the uptime that a node's process sees and ours, in seconds, according to the kernel.
    pub(crate) async fn uptime_offset(&self, index: NodeIndex) -> Option<u64> {
        match self.state(index).await {
            ProcessState::Running { pid } | ProcessState::Paused { pid }
                if self.hosts().has_virtual_time() =>
            {
                ask::<Duration>(&Request::Uptime { pid: pid.cast_signed() }).ok().map(|extra| extra.as_secs())
            }
            ProcessState::Running { pid } | ProcessState::Paused { pid } => clocks::uptime_offset(pid),
            ProcessState::Killed | ProcessState::Exited { .. } => None,
        }
    }
}
