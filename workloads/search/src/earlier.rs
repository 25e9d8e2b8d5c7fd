//! The state of a finding over several searches.

use judge::words::counted;
use serde::{Deserialize, Serialize};

/// The replays that a finding must pass in one search.
pub(crate) const TRIES: u32 = 3;
/// A finding is forgotten once it has passed its replays in this number of searches in a row.
pub(crate) const SEARCHES: u32 = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, strum::IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum State {
    /// No earlier search of this store has found it.
    #[default]
    New,
    Ongoing,
    /// It has passed its replays on another build of the store.
    Gone,
    /// It has passed them on the build that had it, so it only needs luck.
    Dormant,
    /// Too few replays got a verdict.
    Unchecked,
    /// Today's promise or flags exclude it.
    Closed,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Earlier {
    pub(crate) state: State,
    pub(crate) kind: String,
    pub(crate) sentence: String,
    /// The entries of `findings.toml` that accepted it when it last occurred.
    pub(crate) accepted: Vec<String>,
    /// Whether it has ever occurred a second time.
    pub(crate) has_recurred: bool,
    /// The replays of this search that were valid.
    pub(crate) passed_replays: u32,
    /// The searches in a row in which it has passed all its replays, or was closed.
    pub(crate) passed_searches: u32,
    /// Why it is closed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) exclusion: String,
}

impl State {
    pub(crate) fn word(self) -> &'static str {
        self.into()
    }
}

impl Earlier {
    /// The evidence for its state.
    pub(crate) fn evidence(&self) -> String {
        let passed = format!("passed {}", counted(self.passed_replays, "replay"));
        let outlook = match SEARCHES.saturating_sub(self.passed_searches) {
            0 => "it is now forgotten".to_owned(),
            1 => "the next search replays it again".to_owned(),
            left => format!("the next {left} searches replay it again"),
        };
        match self.state {
            State::New | State::Ongoing => "occurred again".to_owned(),
            State::Gone if self.has_recurred => format!("{passed}; {outlook}"),
            State::Gone => format!("{passed}, but it had occurred only once; {outlook}"),
            State::Dormant => format!("{passed}, but the store seems unchanged; {outlook}"),
            State::Unchecked => {
                format!("{passed} of {TRIES}; the others lacked time or a verdict")
            }
            State::Closed => format!("is not replayed, since {}", self.exclusion),
        }
    }
}
