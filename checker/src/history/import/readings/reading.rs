//! Another reading of a history, and how to choose it.

use crate::history::History;

pub(crate) struct Reading {
    pub(crate) history: History,
    /// The assumption, as a clause after "whether".
    pub(crate) assumes: String,
    /// How the user can make it the usual one.
    pub(crate) remedy: String,
}

impl Reading {
    /// Joins a reading of this one's history.
    pub(crate) fn and(self, further: Reading) -> Reading {
        Reading {
            history: further.history,
            assumes: format!("{}, and {}", self.assumes, further.assumes),
            remedy: format!("{}, and {}", self.remedy, further.remedy),
        }
    }
}
