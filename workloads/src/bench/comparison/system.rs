//! The runs of one system of a comparison, and whether each of them counts.

use load::statistics::Run;
use load::{BenchResults, Judged, Outcome};
use report::inert_line;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// One run of a system.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    #[serde(skip)]
    pub run: Run,
    /// Why the figures may not be those of the store.
    pub(super) flaws: Vec<String>,
    /// Why a run with sound figures is not valid, such as too many errors.
    pub(super) miss: Option<String>,
    /// Whether the run is not valid only because of the machine, the generator or an adapter. It then has `flaws` or a `miss`.
    pub(super) is_spoilt: bool,
    pub(super) others_share: Option<f64>,
}

impl Entry {
    /// `not_valid` is the sentence of a verdict other than `valid`.
    pub(crate) fn new(dir: &Path, figures: &BenchResults, not_valid: Option<&str>) -> Entry {
        Entry {
            flaws: figures.invalid.iter().map(|why| describe_flaw(dir, why)).collect(),
            miss: not_valid.map(|why| inert_line(&format!("{}: {why}", dir.display()))),
            others_share: figures.others_share,
            ..Entry::default()
        }
    }

    /// For a run that is paired with one of the other system. `route_flaws` are the entries of the figures' `invalid` that are about the
    /// generator, the adapters or the route. The one about the generator's `lag` is noise that hits both systems alike.
    pub(crate) fn of_pair(
        dir: &Path,
        figures: &BenchResults,
        objectives: &[Judged],
        route_flaws: &[String],
        lag: Option<&str>,
    ) -> Entry {
        let unmet = objectives
            .iter()
            .filter(|one| one.outcome != Outcome::Met)
            .min_by_key(|one| one.outcome != Outcome::Missed);
        let commonest = figures.all.errors.iter().max_by_key(|(_, count)| **count);
        let error = commonest.map(|(error, _)| format!("most errors are {error}; ")).unwrap_or_default();
        let miss = unmet.map(|one| format!("{error}{}: {}", one.objective, one.sentence));
        let mut entry = Entry::new(dir, figures, miss.as_deref());
        let lag = lag.map(|why| describe_flaw(dir, why));
        entry.flaws.retain(|flaw| Some(flaw) != lag.as_ref());
        // An objective is missed, and not undecided, if no flaw can explain that.
        entry.is_spoilt = !entry.is_valid()
            && !route_flaws.is_empty()
            && figures.invalid.iter().all(|why| route_flaws.contains(why))
            && unmet.is_none_or(|one| one.outcome != Outcome::Missed);
        entry
    }

    pub(crate) fn with_run(self, run: Run) -> Entry {
        Entry { run, ..self }
    }

    /// Why the run rules out `valid`, if it counts.
    pub(super) fn problems(&self) -> &[String] {
        if self.is_sound() { self.miss.as_slice() } else { &self.flaws }
    }

    pub(crate) fn is_valid(&self) -> bool {
        self.problems().is_empty()
    }

    /// Whether it rules out `valid` however many pairs follow.
    pub(super) fn has_failed(&self) -> bool {
        !self.is_spoilt && !self.is_valid()
    }

    /// A flaw that is not the machine's, such as a crash.
    pub(crate) fn failure(&self) -> Option<&str> {
        if self.is_spoilt { None } else { self.flaws.first().map(String::as_str) }
    }

    pub(crate) fn is_sound(&self) -> bool {
        self.flaws.is_empty()
    }

    /// A run without any success has no timings that a flaw could distort, and its errors are the store's.
    pub(super) fn can_show_regression(&self) -> bool {
        self.is_sound() || !self.is_spoilt && self.run.has_only_errors()
    }
}

fn describe_flaw(dir: &Path, why: &str) -> String {
    inert_line(&format!("{}: INVALID: {why}", dir.display()))
}

/// One side of a comparison.
#[derive(Debug, Default)]
pub(crate) struct System {
    pub name: String,
    pub entries: Vec<Entry>,
}

impl System {
    pub(crate) fn runs(&self) -> Vec<Run> {
        self.runs_where(|_| true)
    }

    pub(super) fn runs_where(&self, is_wanted: impl Fn(usize) -> bool) -> Vec<Run> {
        self.entries
            .iter()
            .enumerate()
            .filter(|(at, _)| is_wanted(*at))
            .map(|(_, entry)| entry.run.clone())
            .collect()
    }

    /// The system without the runs of some pairs, which are counted from 1.
    pub(crate) fn without(&self, pairs: &BTreeMap<usize, String>) -> System {
        let kept = (1..).zip(&self.entries).filter(|(pair, _)| !pairs.contains_key(pair));
        System { name: self.name.clone(), entries: kept.map(|(_, entry)| entry.clone()).collect() }
    }

    pub(super) fn others_share(&self) -> Option<f64> {
        let sum: Option<f64> = self.entries.iter().map(|entry| entry.others_share).sum();
        Some(sum? / self.entries.len() as f64)
    }
}
