//! All of `results.json`. Users' programs may construct [`Results`], so that type can get no further field.

use super::fact::{Fact, NO_FAILOVER, UNTESTED};
use super::results::{self, Results};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::io;
use std::ops::{Deref, DerefMut};
use std::path::Path;

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RunResults {
    #[serde(flatten)]
    pub(crate) results: Results,
    /// Facts about the run, for programs. The words of `notes` and `reasons` may change.
    #[serde(default)]
    pub(crate) facts: Vec<Fact>,
}

impl RunResults {
    /// See [`results::read`].
    pub(crate) fn read(dir: &Path) -> io::Result<RunResults> {
        #[derive(Deserialize)]
        struct Further {
            facts: Option<Vec<Fact>>,
        }
        let (results, Further { facts }) = results::read_with(dir)?;
        let of_notes = || results.notes.iter().filter_map(|note| Fact::of_released_note(note)).collect();
        Ok(RunResults { facts: facts.unwrap_or_else(of_notes), results })
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        results::write_json(dir, self)
    }

    /// Adds a fact and its note, unless the results have it.
    pub(crate) fn state(&mut self, fact: Fact) {
        if !self.facts.contains(&fact) {
            self.results.notes.push(fact.to_string());
            self.facts.push(fact);
        }
    }

    /// Whether the run is proved to repeat exactly, with the note that says so; `None` if it was executed once.
    pub(crate) fn exactness(&self) -> Option<(bool, String)> {
        self.facts.iter().find_map(|fact| match fact {
            Fact::Exactness { is_exact, .. } => Some((*is_exact, fact.to_string())),
            _ => None,
        })
    }

    pub(crate) fn tested_files(&self) -> impl Iterator<Item = &Path> {
        let files = self
            .facts
            .iter()
            .flat_map(|fact| if let Fact::Files { files } = fact { &files[..] } else { &[] });
        files.map(|(name, _)| Path::new(name))
    }
}

impl Results {
    /// Whether faults should have led to a failover, and none did.
    pub(crate) fn lacks_failover(&self) -> bool {
        self.left_out.iter().any(|part| part.starts_with(NO_FAILOVER))
    }

    /// Adds a note about something that a reader could take for tested, unless the results have it.
    pub(crate) fn note_untested(&mut self, what: &str) {
        let note = format!("{UNTESTED}{what}");
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }
}

impl From<Results> for RunResults {
    fn from(results: Results) -> RunResults {
        RunResults { results, facts: Vec::new() }
    }
}

impl Deref for RunResults {
    type Target = Results;

    fn deref(&self) -> &Results {
        &self.results
    }
}

impl DerefMut for RunResults {
    fn deref_mut(&mut self) -> &mut Results {
        &mut self.results
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_are_read_only_if_the_file_has_no_facts() {
        let dir = tempfile::tempdir().unwrap();
        let notes = vec!["exact: a second run".to_owned()];
        let mut run = RunResults::from(Results { v: results::VERSION, notes, ..Results::default() });
        results::write(dir.path(), &run).unwrap();
        assert!(RunResults::read(dir.path()).unwrap().exactness().is_some());
        run.facts.push(Fact::Known { name: "store/bug".into() });
        run.write(dir.path()).unwrap();
        assert_eq!(RunResults::read(dir.path()).unwrap(), run);
    }
}
