//! The results of all searches for one mutant.

use super::list::{Mutant, elsewhere, equivalent};
use super::searches::{Cell, Limits, Method, search};

#[derive(Debug, PartialEq)]
pub(crate) struct Row {
    pub(crate) mutant: Mutant,
    /// In the order of [`Method::ALL`].
    pub(super) cells: [Cell; 3],
}

impl Row {
    pub(crate) fn search(limits: &Limits, mutant: Mutant) -> Row {
        Row { mutant, cells: Method::ALL.map(|method| search(limits, mutant, method)) }
    }

    pub(super) fn is_found(&self) -> bool {
        self.cells.iter().any(Cell::is_found)
    }

    /// Median CPU time of the fastest method, in seconds.
    pub(super) fn fastest_s(&self) -> Option<f64> {
        self.cells.iter().filter_map(Cell::median_s).min_by(f64::total_cmp)
    }

    /// A message if the result contradicts the list of mutants.
    pub(crate) fn complaint(&self) -> Option<String> {
        let name = self.mutant.name();
        if equivalent(name).is_some() {
            return self.is_found().then(|| format!("{name}: said to be equivalent, and found"));
        }
        (!self.is_found() && elsewhere(name).is_none()).then(|| format!("{name}: not found"))
    }
}
