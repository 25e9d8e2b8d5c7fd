//! One damaged history, from its seed to the checker's verdict on each of its files.

use std::path::Path;

use checker::budget::Budget;
use checker::history::import::Mapping;
use checker::history::import::file::read_plain;
use checker::{History, Options, check, render};
use serde_json::Value;

use super::changes::Change;
use super::draw::Draw;
use super::evidence;
use super::execution::{Mistake, execute};
use super::formats::Format;
use super::reference::Guarantee;

const NO_DOUBTS: &str = "doubts=none";
/// The evidence that only a user's own file must give. Without it, a legal history does not count as undecided.
const OF_OWN_FILES: [&str; 3] =
    ["were not read back", "each last read until it succeeds", "let that client repeat"];

pub(crate) struct Trial {
    pub damage: String,
    /// Whether the history keeps the guarantee.
    pub is_allowed: bool,
    pub files: Vec<Judged>,
}

pub(crate) struct Judged {
    pub format: Format,
    pub text: String,
    /// A file that the import refuses counts as `unknown`.
    pub verdict: &'static str,
    /// The verdict of the brute-force judge.
    pub right: &'static str,
    pub report: String,
}

impl Judged {
    pub(crate) fn is_wrong(&self) -> bool {
        self.verdict != self.right && self.verdict != "unknown"
    }

    /// Returns whether only the judge could decide.
    pub(crate) fn is_undecided(&self) -> bool {
        self.verdict != self.right && self.verdict == "unknown"
    }
}

/// Returns `None` if the history of this seed gave no occasion for its damage.
pub(crate) fn trial<R: Guarantee>(spec: &'static str, seed: u64) -> Option<Trial> {
    let mut draw = Draw::new(seed);
    let reference = R::new(spec, &mut draw);
    let (damage, ops) = if draw.chance(45) {
        let mistake = draw.pick(&Mistake::ALL);
        (format!("{mistake:?}"), execute(&reference, &mut draw, Some(mistake))?)
    } else {
        let change = draw.pick(&Change::ALL);
        let sound = execute(&reference, &mut draw, None)?;
        assert!(reference.allows(&sound), "{spec}, seed {seed}: the judge rejects its reference: {sound:#?}");
        (format!("{change:?}"), change.apply(&reference, sound, &mut draw)?)
    };
    // The usual minimum of successful operations would leave such short histories undecided.
    let options = reference.options(Options { ok_min: 0, threads: 1, ..Options::default() });
    let names_spec = draw.chance(50);
    let initial = reference.initial().filter(|_| draw.chance(70));
    let is_allowed = reference.allows(&ops);
    let lacks_evidence = is_allowed && evidence::is_missing(&reference, &ops);
    let judged = |format: Format| {
        let text = format.write(spec, &reference, &ops);
        let judge = |setting| judge(&text, setting, spec, names_spec, initial.as_ref(), &options);
        let (mut verdict, mut report) = judge(None);
        // A file of another tool may accuse only under its mildest reading, and then names the flag that settles it.
        if !is_allowed && format != Format::Assay && report.contains(NO_DOUBTS) {
            (verdict, report) = judge(Some(NO_DOUBTS));
        }
        let lacks_reads = !format.defines_outcomes() && OF_OWN_FILES.iter().any(|lack| report.contains(lack));
        let right = if !is_allowed {
            "anomaly"
        } else if lacks_evidence && format.marks_final_reads() || lacks_reads {
            "unknown"
        } else {
            "valid"
        };
        Judged { format, text, verdict, right, report }
    };
    let files = Format::all_for(&reference, &ops).into_iter().map(judged).collect();
    Some(Trial { damage, is_allowed, files })
}

/// Reads and checks a file as `assay check` does. It gets `--spec` if asked, or if it would assume another spec.
pub(crate) fn judge(
    text: &str,
    setting: Option<&str>,
    spec: &str,
    names_spec: bool,
    initial: Option<&Value>,
    options: &Options,
) -> (&'static str, String) {
    let read = match setting {
        None => read_plain(text.as_bytes(), Path::new("damaged")),
        Some(setting) => {
            let mut mapping = Mapping::default();
            mapping.set(setting).expect("a setting");
            let file = tempfile::NamedTempFile::new().expect("a file");
            std::fs::write(&file, text).expect("room on the disk");
            mapping.read(file.path(), &Budget::endless())
        }
    };
    let history = match read {
        Ok((_, history)) if names_spec || history.header().scenario != spec => history.with_scenario(spec),
        Ok((_, history)) => history,
        Err(error) => return ("unknown", error.to_string()),
    };
    let history = initial.into_iter().cloned().fold(history, History::with_initial);
    let report = check(&history, options);
    (report.verdict.name(), render::report(&report))
}
