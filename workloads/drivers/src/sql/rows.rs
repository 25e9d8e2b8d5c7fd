//! The result of a statement.

use crate::Error;
use std::ops::Range;

const ANSWER_MIB_MAX: usize = 64;

/// A session reuses it, so that a request allocates nothing.
#[derive(Debug, Default)]
pub(crate) struct Rows {
    /// Rows that the statement has matched or inserted.
    pub affected: u64,
    /// Whether only the size of the rows is needed.
    pub discards_cells: bool,
    answer_bytes: usize,
    text: Vec<u8>,
    cells: Vec<Range<usize>>,
}

impl Rows {
    pub(super) fn reset(&mut self, discards_cells: bool) {
        self.affected = 0;
        self.discards_cells = discards_cells;
        self.answer_bytes = 0;
        self.text.clear();
        self.cells.clear();
    }

    pub(crate) fn count_row(&mut self, bytes: usize) -> Result<(), Error> {
        self.answer_bytes += bytes;
        Rows::check_size(self.answer_bytes)
    }

    pub(crate) fn check_size(bytes: usize) -> Result<(), Error> {
        if bytes > ANSWER_MIB_MAX << 20 {
            return Err(Error::unknown(format!("an answer is larger than {ANSWER_MIB_MAX} MiB")));
        }
        Ok(())
    }

    /// Takes a value as text. A null is empty.
    pub(crate) fn push_cell(&mut self, cell: &[u8]) {
        self.cells.push(self.text.len()..self.text.len() + cell.len());
        self.text.extend_from_slice(cell);
    }

    pub(super) fn answer_bytes(&self) -> usize {
        self.answer_bytes
    }

    /// The cells of all rows, one row after the other.
    pub(crate) fn cells(&self) -> impl Iterator<Item = &[u8]> {
        self.cells.iter().map(|range| &self.text[range.clone()])
    }

    pub(crate) fn first(&self) -> Option<&[u8]> {
        self.cells().next()
    }
}
