//! A history of any spec, with the means to judge changed copies of it.

use std::path::Path;

use checker::history::import::file::read_plain;
use checker::isolation::levels::names;
use checker::{CheckReport, Options, check, quorum_levels, render};

use super::draw::{Draw, KEYS, Values};
use super::execution::{Mistake, execute};
use super::formats::Format;
use super::operation::{Op, Request};
use super::reference::Guarantee;

/// The choices that do not follow from the seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Variant {
    pub level: Option<&'static str>,
    pub is_broken: bool,
    pub values: Values,
    pub keys: [&'static str; 2],
}

impl Variant {
    pub(crate) fn sound(level: Option<&'static str>) -> Variant {
        Variant { level, is_broken: false, values: Values::From(1), keys: KEYS[0] }
    }
}

/// Returns the levels at which a spec is tested. `None` is its default.
pub(crate) fn levels(spec: &str) -> Vec<Option<&'static str>> {
    match spec {
        "list-append" | "rw-register" => names().map(Some).collect(),
        "register" | "set" | "g-set" => {
            std::iter::once(None).chain(quorum_levels::ALL.iter().map(|level| Some(level.name))).collect()
        }
        _ => vec![None],
    }
}

/// The part of a [`Guarantee`] that does not depend on its type of states.
pub(crate) trait Definition {
    fn accepts(&self, ops: &[Op]) -> bool;
    fn file(&self, spec: &str, ops: &[Op]) -> String;
    fn files(&self, spec: &str, ops: &[Op]) -> Vec<(Format, String)>;
    fn errors(&self, f: &str) -> &'static [&'static str];
}

impl<R: Guarantee> Definition for R {
    fn accepts(&self, ops: &[Op]) -> bool {
        self.allows(ops)
    }

    fn file(&self, spec: &str, ops: &[Op]) -> String {
        Format::Assay.write(spec, self, ops)
    }

    fn files(&self, spec: &str, ops: &[Op]) -> Vec<(Format, String)> {
        let formats = Format::all_for(self, ops).into_iter();
        formats.map(|format| (format, format.write(spec, self, ops))).collect()
    }

    fn errors(&self, f: &str) -> &'static [&'static str] {
        self.refusals(f)
    }
}

pub(crate) struct Subject {
    spec: &'static str,
    pub ops: Vec<Op>,
    pub options: Options,
    pub definition: Box<dyn Definition>,
    /// The functions that answer nothing.
    pub acknowledged: &'static [&'static str],
}

pub(crate) struct Judged {
    pub verdict: &'static str,
    pub report: CheckReport,
    file: String,
}

impl Judged {
    pub(crate) fn text(&self) -> String {
        self.file.clone() + &render::report(&self.report)
    }
}

impl Subject {
    /// Returns `None` if the history of this seed gave no occasion for its mistake.
    pub(crate) fn new<R: Guarantee + 'static>(
        spec: &'static str,
        seed: u64,
        variant: Variant,
    ) -> Option<Subject> {
        let mut draw = Draw::new(seed);
        draw.values = variant.values;
        draw.keys = variant.keys;
        let reference = variant.level.into_iter().fold(R::new(spec, &mut draw), R::at_level);
        let mistake = variant.is_broken.then(|| draw.pick(&Mistake::ALL));
        Some(Subject {
            spec,
            ops: execute(&reference, &mut draw, mistake)?,
            options: reference.options(Options {
                ok_min: 0,
                threads: 1,
                model: variant.level,
                ..Options::default()
            }),
            acknowledged: reference.acknowledged(),
            definition: Box::new(reference),
        })
    }

    pub(crate) fn judge(&self, ops: &[Op]) -> Judged {
        let file = self.definition.file(self.spec, ops);
        let (_, history) = read_plain(file.as_bytes(), Path::new("changed")).expect("the history is read");
        let report = check(&history, &self.options);
        Judged { verdict: report.verdict.name(), report, file }
    }
}

pub(crate) fn is_read(request: &Request) -> bool {
    match request.f {
        "txn" => request.value.as_array().is_some_and(|steps| steps.iter().all(|step| step[0] == "r")),
        // The poll of a group takes messages away from the other consumers.
        "poll" if request.value[0].is_array() => false,
        f => ["read", "get", "range", "poll", "echo"].contains(&f),
    }
}
