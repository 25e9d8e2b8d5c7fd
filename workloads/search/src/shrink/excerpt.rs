//! The steps around one anomaly of a run, to be played again without some of their faults.

use super::draft::Draft;
use super::scenario::obstacle;
use super::starts;
use crate::episodes::forget_unused_rate;
use cluster::faults::Fault;
use harness::scenario::shrink;
use judge::Signature;
use run::folder::RunFolder;
use run::request::Request;
use std::path::Path;

pub(crate) struct Excerpt {
    draft: Draft,
    first_node: String,
}

impl Excerpt {
    /// Takes the shortest witness of this anomaly. Returns `None` if steps cannot stand for the run in `folder`.
    pub(crate) fn of(folder: &Path, seen: &Signature) -> Option<Excerpt> {
        if folder.join(run::runner::IMAGE).is_dir() {
            return None;
        }
        let stored = RunFolder::at(folder);
        let results = stored.results().ok()?;
        let plan = stored.plan().ok()?;
        let request = plan.request.with(forget_unused_rate);
        if obstacle(&request, &results).is_some() {
            return None;
        }
        let span_s = results
            .decisive_signatures()
            .into_iter()
            .filter(|(_, other)| other.is_same_finding(seen))
            .map(|(anomaly, _)| anomaly.span_s.unwrap_or([0.0, f64::INFINITY]))
            .min_by(|one, other| (one[1] - one[0]).total_cmp(&(other[1] - other[0])))?;
        let steps = starts::around(span_s, &results, &stored.steps(), &request, &plan.file);
        let draft = Draft { is_optional: true, ..Draft::new(&request, steps) };
        Some(Excerpt { draft, first_node: results.nodes.first()?.name.clone() })
    }

    /// The request of a run whose seed is that of the original plus `seed_offset`. `None` if no step is left.
    pub(crate) fn without(&self, is_removed: &dyn Fn(Fault) -> bool, seed_offset: u64) -> Option<Request> {
        let has_messages = self.draft.request.store.program.is_some();
        let steps = shrink::without_faults(&self.draft.steps, is_removed, has_messages, &self.first_node)?;
        Some(self.draft.with_steps(steps).run("", seed_offset))
    }
}
