//! The figures that a comparison can have.

use serde::{Serialize, Serializer};
use std::fmt;

const MILLION: f64 = 1e6;

/// Times are in ms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Metric {
    /// Operations that succeeded per second.
    Throughput,
    /// The response time that so many operations in a million stay below.
    Percentile(u32),
    /// Mean response time.
    Mean,
    /// CPU time of the servers for one successful operation.
    Cpu,
}

impl Metric {
    pub const P50: Metric = Metric::Percentile(500_000);
    pub const P97: Metric = Metric::Percentile(970_000);
    pub const P99: Metric = Metric::Percentile(990_000);
    pub const P999: Metric = Metric::Percentile(999_000);

    pub(super) fn named(name: &str) -> Option<Metric> {
        match name {
            "throughput" | "rate" => Some(Metric::Throughput),
            "mean" => Some(Metric::Mean),
            "cpu" => Some(Metric::Cpu),
            _ => {
                let parts = (name.strip_prefix('p')?.parse::<f64>().ok()? / 100.0 * MILLION).round();
                // A percentile below 1 is more likely a fraction.
                (MILLION / 100.0..MILLION).contains(&parts).then_some(Metric::Percentile(parts as u32))
            }
        }
    }

    /// The share of the operations below a percentile.
    pub(super) fn share(self) -> Option<f64> {
        match self {
            Metric::Percentile(parts) => Some(f64::from(parts) / MILLION),
            Metric::Throughput | Metric::Mean | Metric::Cpu => None,
        }
    }

    pub fn more_is_better(self) -> bool {
        self == Metric::Throughput
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Metric::Throughput => f.write_str("throughput"),
            Metric::Percentile(parts) => write!(f, "p{}", f64::from(*parts) / 1e4),
            Metric::Mean => f.write_str("mean"),
            Metric::Cpu => f.write_str("cpu"),
        }
    }
}

/// As in the names of the fields of `results.json`, p99.9 is `p999`.
impl Serialize for Metric {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.to_string().replace('.', ""))
    }
}
