//! The facts that a run states in its notes, and the only place that knows their words.
//!
//! They cannot be fields of [`Results`]: users' programs may construct that type, and the results of released versions have only
//! the notes.

use super::results::Results;
use std::fmt;
use std::path::Path;

const EXACT: &str = "exact: ";
const NOT_EXACT: &str = "not exact: ";
const TESTED: &str = "tested ";
const FILES: &str = "tested files: ";
const MODEL: &str = "tested guarantee: the model ";
const ALONE: &str = " alone";
const BESIDE: &str = " and the usual checks of ";
const AT_LEVEL: &str = " are checked against the level ";
const KNOWN: &str = "the evidence fits the catalogued finding ";
pub(crate) const UNTESTED: &str = "not tested: ";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fact<'a> {
    /// The outcome of a comparison with another execution on virtual time.
    Exactness { is_exact: bool, evidence: &'a str },
    /// The tested `version`, `image` or `settings`.
    Tested { part: &'a str, value: &'a str },
    /// The tested files, each with its fingerprint.
    Files(Vec<(&'a str, &'a str)>),
    /// A model judges the run, `beside` the usual checks of this workload or alone.
    Model { name: &'a str, beside: Option<&'a str> },
    /// The consistency level `of` transactions or of reads.
    Level { of: &'a str, level: &'a str },
    /// A finding of a ready store, as `STORE/NAME`. Together, these explain all anomalies of the run.
    Known(&'a str),
    /// Something that a reader could take for tested.
    Untested(&'a str),
    /// Any other note.
    Remark(&'a str),
}

impl<'a> Fact<'a> {
    pub(super) fn of(note: &'a str) -> Fact<'a> {
        if let Some(evidence) = note.strip_prefix(EXACT) {
            Fact::Exactness { is_exact: true, evidence }
        } else if let Some(evidence) = note.strip_prefix(NOT_EXACT) {
            Fact::Exactness { is_exact: false, evidence }
        } else if let Some(what) = note.strip_prefix(UNTESTED) {
            Fact::Untested(what)
        } else if let Some(name) = note.strip_prefix(KNOWN) {
            Fact::Known(name)
        } else if let Some(list) = note.strip_prefix(FILES) {
            Fact::Files(
                list.trim_end_matches(')').split("), ").filter_map(|file| file.rsplit_once(" (")).collect(),
            )
        } else if let Some(model) = note.strip_prefix(MODEL) {
            match model.rsplit_once(BESIDE) {
                Some((name, workload)) => Fact::Model { name, beside: Some(workload) },
                None => Fact::Model { name: model.strip_suffix(ALONE).unwrap_or(model), beside: None },
            }
        } else if let Some((part, value)) = note.strip_prefix(TESTED).and_then(|rest| rest.split_once(": ")) {
            Fact::Tested { part, value }
        } else if let Some((of, level)) = note.split_once(AT_LEVEL) {
            Fact::Level { of, level }
        } else {
            Fact::Remark(note)
        }
    }
}

impl fmt::Display for Fact<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fact::Exactness { is_exact: true, evidence } => write!(f, "{EXACT}{evidence}"),
            Fact::Exactness { is_exact: false, evidence } => write!(f, "{NOT_EXACT}{evidence}"),
            Fact::Tested { part, value } => write!(f, "{TESTED}{part}: {value}"),
            Fact::Files(files) => {
                let files: Vec<_> =
                    files.iter().map(|(name, fingerprint)| format!("{name} ({fingerprint})")).collect();
                write!(f, "{FILES}{}", files.join(", "))
            }
            Fact::Model { name, beside: None } => write!(f, "{MODEL}{name}{ALONE}"),
            Fact::Model { name, beside: Some(workload) } => write!(f, "{MODEL}{name}{BESIDE}{workload}"),
            Fact::Level { of, level } => write!(f, "{of}{AT_LEVEL}{level}"),
            Fact::Known(name) => write!(f, "{KNOWN}{name}"),
            Fact::Untested(what) => write!(f, "{UNTESTED}{what}"),
            Fact::Remark(text) => f.write_str(text),
        }
    }
}

impl Results {
    pub(crate) fn facts(&self) -> impl Iterator<Item = Fact<'_>> {
        self.notes.iter().map(|note| Fact::of(note))
    }

    /// Adds a note, unless the results have it.
    pub(crate) fn state(&mut self, fact: &Fact<'_>) {
        if !self.facts().any(|other| other == *fact) {
            self.notes.push(fact.to_string());
        }
    }

    /// Whether the run is proved to repeat exactly, with the note that says so; `None` if it was executed once.
    pub(crate) fn exactness(&self) -> Option<(bool, String)> {
        self.facts().find_map(|fact| match fact {
            Fact::Exactness { is_exact, .. } => Some((is_exact, fact.to_string())),
            _ => None,
        })
    }

    pub(crate) fn tested_files(&self) -> impl Iterator<Item = &Path> {
        let files =
            self.facts().flat_map(|fact| if let Fact::Files(files) = fact { files } else { Vec::new() });
        files.map(|(name, _)| Path::new(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_of_releases_keep_their_meaning() {
        for (note, fact) in [
            ("exact: a second run", Fact::Exactness { is_exact: true, evidence: "a second run" }),
            ("not exact: it differs", Fact::Exactness { is_exact: false, evidence: "it differs" }),
            ("tested version: db: 7", Fact::Tested { part: "version", value: "db: 7" }),
            (
                "tested files: /a (2) (sha256:1), /b (sha256:2)",
                Fact::Files(vec![("/a (2)", "sha256:1"), ("/b", "sha256:2")]),
            ),
            ("tested guarantee: the model m.py alone", Fact::Model { name: "m.py", beside: None }),
            (
                "tested guarantee: the model m and the usual checks of set",
                Fact::Model { name: "m", beside: Some("set") },
            ),
            (
                "reads are checked against the level linearizable",
                Fact::Level { of: "reads", level: "linearizable" },
            ),
            ("not tested: kills", Fact::Untested("kills")),
            ("anything else", Fact::Remark("anything else")),
        ] {
            assert_eq!(Fact::of(note), fact);
            assert_eq!(fact.to_string(), note);
        }
    }
}
