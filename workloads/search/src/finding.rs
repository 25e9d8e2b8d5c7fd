//! A finding of a search: its anomaly, its runs, and the result of shrinking it.

use super::coverage::proved_faults;
use crate::earlier::State;
use crate::shrink::{Reliability, repeat_flag};
use checker::AnomalyKind;
use checker::isolation::levels::STRONGEST;
use judge::{Acceptance, Fact, Proposal, Results, Signature};
use report::shell::quote;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The faults that a search adds to a promise, and that Maelstrom never injects.
const UNUSUAL_FAULTS: [(&str, &str); 3] = [
    ("disk-full", "a node with a full disk may crash or refuse, but gives no wrong answer"),
    ("message-repeat", "a message may come twice, unlike in Maelstrom"),
    ("client-cut", "the adapter repeats no request after a reset, and reports its outcome as unknown"),
];

/// The runs that show one mistake of the store.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Finding {
    pub(super) kind: String,
    pub(super) sentence: String,
    pub(super) witness: String,
    /// The check that has found it.
    #[serde(default)]
    pub(super) check: String,
    /// The consistency level of that check, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) level: Option<String>,
    /// The catalogued findings that explain its run, as `STORE/NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) known: Vec<String>,
    /// The same if another bug could have left their evidence. It is then treated as a new one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) similar: Vec<String>,
    /// What the store does not promise with its settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) unpromised: Vec<String>,
    /// The entries of the user's `findings.toml` that accept every anomaly of its run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) accepted: BTreeSet<Acceptance>,
    /// Otherwise the entry that would, if the store has a system file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) entry: Option<Proposal>,
    /// Why the entry that it resembles does not explain it, if an experiment was planned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) objection: Option<String>,
    /// Its anomaly with the circumstances in which it first arose, by which later searches know it.
    #[serde(default)]
    pub(super) signature: String,
    /// The anomalies of its first run that no entry accepts, as they were seen.
    #[serde(skip)]
    pub(super) seen: Vec<Signature>,
    #[serde(default)]
    pub(super) state: State,
    /// The situation in which it came, if its round had cells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cell: Option<String>,
    pub(super) rounds: u64,
    /// The end of the first of them, in s from the start of the search; `None` for a calm run.
    #[serde(default)]
    pub(super) found_s: Option<f64>,
    /// Folders of the first run that showed it, and of the smallest one, relative to that of the search.
    pub(super) first: PathBuf,
    pub(super) smallest: PathBuf,
    /// Replays of the smallest run, or else of the first one, and those among them that showed it again.
    pub(super) replays: u32,
    pub(super) came_again: u32,
    /// Whether it repeats exactly, as a sentence; and for a search in real time, the run that shows it on virtual time.
    pub(super) exactness: Option<String>,
    pub(super) exact: Option<PathBuf>,
    /// Set if the folder of the first run has a scenario that shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) scenario: Option<Reliability>,
    /// Otherwise the reason, if the search has tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) no_scenario: Option<String>,
    /// The faults of the smallest run, and their number in the first.
    pub(super) faults: Vec<String>,
    pub(super) faults_at_first: usize,
    pub(super) operations: u64,
}

/// The order in which a search shows its findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Novelty {
    New,
    /// It resembles an accepted finding. It fails the gate, and the search goes on, so that it hides no other bug.
    NearAccepted,
    /// The store's catalogue has it.
    Known,
    Accepted,
}

impl Finding {
    /// Whether it ends a search.
    pub(super) fn is_new(&self) -> bool {
        self.novelty() == Novelty::New
    }

    pub(super) fn is_accepted(&self) -> bool {
        !self.accepted.is_empty()
    }

    pub(super) fn novelty(&self) -> Novelty {
        if self.is_accepted() {
            Novelty::Accepted
        } else if !self.known.is_empty() {
            Novelty::Known
        } else if self.entry.iter().any(|entry| !entry.resembles.is_empty()) {
            Novelty::NearAccepted
        } else {
            Novelty::New
        }
    }

    /// Whether this finding may stand for a later one. It never stands for a worse one.
    pub(super) fn is_like(&self, other: &Finding) -> bool {
        self.novelty() == other.novelty()
            && self.known == other.known
            && self.similar == other.similar
            && match self.novelty() {
                Novelty::New => self.cell == other.cell && self.identity().has_harm_of(&other.identity()),
                // Each needs its own entry, and may be a bug of its own.
                Novelty::NearAccepted => {
                    self.entry == other.entry && self.identity().is_same_finding(&other.identity())
                }
                Novelty::Known => true,
                Novelty::Accepted => self.accepted == other.accepted,
            }
    }

    /// A new finding that lacks an activity of this one may be another bug.
    pub(super) fn shares_activities(&self, later: &Finding) -> bool {
        self.novelty() != Novelty::New || self.identity().activities.is_subset(&later.identity().activities)
    }

    pub(super) fn identity(&self) -> Signature {
        // Early releases stored only the kind.
        Signature::parse(&self.signature)
            .unwrap_or_else(|| Signature { anomaly: self.kind.clone(), ..Signature::default() })
    }

    /// The command that replays one of its runs, as often as that needs. `out` is the folder of the search.
    pub(super) fn repeat_command(&self, program: &str, out: &Path, run: &Path) -> String {
        let is_exact = self.exact.as_deref() == Some(run);
        let tries = if is_exact { String::new() } else { repeat_flag(self.came_again, self.replays) };
        format!("{} run --replay {}{tries}", quote(program), quote(&out.join(run).to_string_lossy()))
    }

    /// Its anomalies that no entry accepts. Without a system file, only the clearest one is known.
    pub(super) fn cases(&self) -> Vec<Signature> {
        match &self.entry {
            Some(entry) => entry.cases.iter().filter_map(|case| Signature::parse(case)).collect(),
            None => vec![self.identity()],
        }
    }

    pub(super) fn headline(&self) -> String {
        let resembled = self.entry.iter().flat_map(|entry| &entry.resembles);
        let similar: Vec<&str> = self.similar.iter().chain(resembled).map(String::as_str).collect();
        let known = match (&self.known[..], &similar[..]) {
            _ if self.is_accepted() => " (accepted)".to_owned(),
            ([], []) => String::new(),
            ([], similar) => format!(" (similar to {})", similar.join(" and ")),
            (known, _) => format!(" (known as {})", known.join(" and ")),
        };
        format!("{}{known}: {}", self.kind, self.sentence)
    }

    /// The conditions under which the finding is a bug of the store, one sentence for each.
    pub(super) fn assumptions(&self) -> Vec<String> {
        let mut all = Vec::new();
        if [AnomalyKind::FailedOpObserved, AnomalyKind::G1a].iter().any(|kind| kind.to_string() == self.kind)
        {
            all.push("the write's error means that it had no effect; `assay check-adapter` tests that of an adapter".to_owned());
        }
        match &self.level {
            Some(level) => {
                all.push(format!("the store promises the level {level}; if not, name its own with --level"))
            }
            None if self.kind == "no-recovery" => {
                all.push(
                    "the store recovers in time; if it needs longer, give it more time with --final-reads"
                        .to_owned(),
                );
            }
            None if self.check.is_empty() => {}
            None => all.push(format!("the store must pass the check `{}` of its workload", self.check)),
        }
        all.extend(self.unpromised.iter().map(|what| format!("it has another cause than this: {what}")));
        let unusual =
            UNUSUAL_FAULTS.iter().filter(|(fault, _)| self.faults.iter().any(|other| other == fault));
        all.extend(unusual.map(|(fault, assumption)| format!("{assumption}; if not, add --without {fault}")));
        all
    }

    /// Takes the evidence of a smaller run in this folder.
    pub(super) fn shrink_to(&mut self, results: &Results, folder: PathBuf) {
        let Some(small) = Finding::of(results, folder) else { return };
        self.kind = small.kind;
        self.sentence = small.sentence;
        self.witness = small.witness;
        self.check = small.check;
        self.smallest = small.smallest;
        self.faults = small.faults;
        self.operations = small.operations;
        self.exactness = small.exactness.or(self.exactness.take());
    }

    pub(super) fn of(results: &Results, folder: PathBuf) -> Option<Finding> {
        let (workload, check, anomaly) = results.clearest_anomaly()?;
        let mut levels = Vec::new();
        let mut known = Vec::new();
        let mut similar = Vec::new();
        let mut unpromised = Vec::new();
        for fact in &results.facts {
            match fact {
                Fact::Level { level, .. } if results.workloads.iter().all(|one| one.name == workload) => {
                    levels.push(level.as_str())
                }
                Fact::Known { name } => known.push(name.clone()),
                Fact::Similar { name } => similar.push(name.clone()),
                Fact::Unpromised { what } => unpromised.push(what.clone()),
                _ => {}
            }
        }
        let faults: Vec<String> = proved_faults(results).collect();
        let proposed = results.proposal().and_then(|entry| Signature::parse(entry.cases.first()?));
        let settings = proposed.unwrap_or_default().settings;
        let with_settings = |(_, seen)| Signature { settings: settings.clone(), ..seen };
        Some(Finding {
            kind: anomaly.kind.clone(),
            sentence: anomaly.sentence.clone(),
            witness: anomaly.text.clone(),
            check: check.name.clone(),
            level: match &levels[..] {
                [] => (check.name == "isolation").then(|| STRONGEST.to_owned()),
                named => Some(named.join(" and ")),
            },
            known,
            similar,
            unpromised,
            accepted: results.acceptances().into_iter().cloned().collect(),
            entry: results.proposal().cloned(),
            objection: None,
            signature: results.clearest_signature()?.to_item().to_string(),
            seen: results.decisive_signatures().into_iter().map(with_settings).collect(),
            state: State::New,
            cell: None,
            rounds: 1,
            found_s: None,
            first: folder.clone(),
            smallest: folder,
            replays: 0,
            came_again: 0,
            exactness: results.exactness().map(|(_, note)| note),
            exact: None,
            scenario: None,
            no_scenario: None,
            faults_at_first: faults.len(),
            faults,
            operations: results.total().total(),
        })
    }
}
