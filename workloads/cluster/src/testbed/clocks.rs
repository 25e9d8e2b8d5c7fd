//! Faults on the clocks of the nodes.

use super::{Shift, Testbed};
use crate::linux::clocks;
use crate::linux::subnet::address;
use crate::virtual_time::ask;
use crate::{ClusterError, NodeIndex, ProcessState};
use std::ops::RangeInclusive;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use supervisor::{ClockState, Request};

fn seconds_since_1970() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64()
}

impl Testbed {
    /// Moves the time of day that the nodes' processes see, in µs, on behalf of a fault. `None` ends its shift.
    pub(crate) fn shift_time_of_day(
        &self,
        fault: u64,
        shift: Option<Shift<i64>>,
    ) -> Result<(), ClusterError> {
        if !self.has_clocks {
            return Err(ClusterError::Spec("the clocks of this cluster cannot be set".to_owned()));
        }
        // The lock keeps the writes of two faults in order.
        let mut offsets = self.offsets_us.lock();
        for (index, offset_us) in offsets.set(fault, shift, self.nodes().len()) {
            if self.hosts().has_virtual_time() {
                ask::<()>(&Request::SetClock { host: address(index), offset_us })?;
            } else {
                clocks::set_offset(&clocks::offset_file(&self.node(index).log), offset_us)?;
            }
        }
        Ok(())
    }

    /// The offset that the faults in force give to a node's time of day.
    pub(crate) fn offset_us(&self, index: NodeIndex) -> i64 {
        self.offsets_us.lock().of(index)
    }

    /// The offsets of a server's time of day that fit its answer, in seconds.
    pub(crate) async fn clock_reading(&self, index: NodeIndex) -> Result<RangeInclusive<f64>, ClusterError> {
        let asked = seconds_since_1970();
        let told = self.database().time_of_day(self.node(index)).await.map_err(ClusterError::Spec)?;
        let resolution = if told.fract() == 0.0 { 1.0 } else { 0.001 };
        Ok(told - seconds_since_1970()..=told + resolution - asked)
    }

    /// Makes monotonic clocks run fast, in parts per million, on behalf of a fault. `None` ends its shift. It needs virtual time.
    pub(crate) fn shift_rates(&self, fault: u64, shift: Option<Shift<u32>>) -> Result<(), ClusterError> {
        let mut rates = self.rates_ppm.lock();
        for (index, fast_ppm) in rates.set(fault, shift, self.nodes().len()) {
            ask::<()>(&Request::SetRate { host: address(index), fast_ppm })?;
        }
        Ok(())
    }

    /// It needs virtual time.
    pub(crate) fn clock_state(&self, index: NodeIndex) -> Result<ClockState, ClusterError> {
        ask(&Request::ClockState(address(index)))
    }

    /// Ends the shifts of all faults.
    pub(super) fn reset_clocks(&self) -> Result<(), ClusterError> {
        self.uptimes.lock().clear();
        let of_offsets = self.offsets_us.lock().faults();
        let of_rates = self.rates_ppm.lock().faults();
        of_offsets.into_iter().try_for_each(|fault| self.shift_time_of_day(fault, None))?;
        of_rates.into_iter().try_for_each(|fault| self.shift_rates(fault, None))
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
