//! Released items that nothing else uses.

use super::outage::{Outage, Timeline};
use super::summary::Row;

impl Outage {
    /// Computes the cost from the measurements. `due_per_s` is the expected number of successful operations per second.
    #[deprecated = "read the costs from `BenchResults::faults`"]
    pub fn measure(&mut self, rows: &[Row], due_per_s: f64) {
        let cost =
            Timeline::of_rows(rows, |row| due_per_s * row.length_s).outage(self.start_s, self.end_s, &[]);
        *self = Outage { fault: self.fault.clone(), number: self.number, what: self.what.clone(), ..cost };
    }
}
