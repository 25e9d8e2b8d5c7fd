//! Decides what only the whole history shows: its clock, its faults and its workload.

use std::path::Path;

use super::JepsenReader;
use crate::history::conventions::Totals;
use crate::history::event::CLOCK_POSITION;
use crate::history::file::ReadError;
use crate::history::import::bad_line::foreign;
use crate::history::import::hints::Hints;
use crate::history::import::normalize::{normalize, take_key};
use crate::history::import::time::NS_PER_S;
use crate::history::import::words::READS;
use crate::history::import::{
    answers, kinds, maelstrom, nemesis, objects, results, totals, unused, verbatim,
};
use crate::history::{History, Json, Operation};
use crate::workloads::Spec;

impl JepsenReader {
    pub(crate) fn finish(mut self, path: &Path) -> Result<History, ReadError> {
        if self.at.is_none() {
            return Err(foreign(path, 0, "the history has no operations".to_owned()));
        }
        self.builder.name_faults(nemesis::faults);
        let calls = self.builder.operations().len();
        if calls == 0 && !self.builder.is_sound() {
            let why = "the file has only answers, and no `invoke`; record the begin of each call too, since only that tells \
                       which calls were concurrent";
            return Err(foreign(path, 0, why.to_owned()));
        }
        if calls == 0 && !self.has_events {
            return Err(foreign(path, 0, "no element of the file has the fields of an event".to_owned()));
        }
        if !self.clock.is_known() {
            CLOCK_POSITION.clone_into(&mut self.builder.header_mut().clock);
            self.builder.change_times(|_| 0);
        } else if let Some(first) = self.clock.unix_seconds() {
            self.builder.change_times(|seconds| seconds.saturating_sub(first) * NS_PER_S.unsigned_abs());
        }
        let origin = self.builder.origin_mut();
        origin.clients = std::mem::take(&mut self.names).renamed();
        origin.has_dates = self.clock.has_dates();
        if !self.mapping.is_verbatim {
            return Ok(self.interpret());
        }
        let mut history = self.builder.finish();
        history.finals.extend(self.finals);
        history.count_rest();
        verbatim::describe(&mut history, &self.columns);
        Ok(history)
    }

    /// Infers the workload, and converts the operations to its form.
    fn interpret(mut self) -> History {
        let keyed = self.seen.is_keyed() && !self.is_key_named;
        let mut guess = self.seen.guess();
        self.offsets.clear_answers(self.builder.operations_mut(), self.seen.knows("append"));
        let Hints { author, has_exact_values, rewrites, .. } = &mut self.hints;
        if !*has_exact_values {
            rewrites
                .watch(self.builder.operations_mut(), |calls| answers::settle(calls, &self.seen, *author));
        }
        if keyed {
            self.builder.operations_mut().iter_mut().for_each(take_key);
        }
        if let Some((workload, field)) = self.versions.convert(self.builder.operations_mut()) {
            guess.workload = workload;
            guess.reason = format!("its writes depend on `{field}`");
            self.hints.versions.extend(self.versions.understood.iter().cloned());
            self.hints.workload_given = self.versions.is_counted;
            self.builder
                .origin_mut()
                .assumptions
                .extend(self.mapping.versions.is_empty().then(|| format!("version={field}")));
        }
        let spec = Spec::named(guess.workload);
        let unused_value = unused::value(self.builder.operations(), spec, &self.mapping);
        self.builder.origin_mut().unjudged.extend(unused_value);
        for (operation, is_normal) in self.builder.operations_mut().iter_mut().zip(self.is_normal) {
            if !is_normal {
                normalize(operation, spec);
            }
        }
        results::settle(self.builder.operations_mut(), spec, &mut self.hints);
        self.hints.rewrites.report(self.builder.origin_mut());
        guess.workload.clone_into(&mut self.builder.header_mut().scenario);
        let is_read = |operation: &&Operation| READS.contains(&operation.f.as_str());
        let mut found =
            self.builder.operations().iter().filter(is_read).filter_map(Operation::answer).peekable();
        let is_unanswered = found.peek().is_some() && found.all(Json::is_null);
        let origin = self.builder.origin_mut();
        origin.workload_reason = guess.reason;
        origin.assumptions.extend(keyed.then(|| "each value begins with its key".to_owned()));
        let mut hints = self.hints;
        hints.has_keys |= keyed;
        if !self.is_key_named {
            hints.columns = self.columns.complete(self.builder.operations().len());
        }
        let mut history = self.builder.finish();
        history.finals.extend(self.finals);
        objects::name(&mut history, &mut hints);
        let objects = hints.objects.as_ref().map(|column| column.name.clone());
        let is_understood =
            |name: &str| objects.as_deref() == Some(name) || self.versions.understood.contains(name);
        hints.conditions = self.columns.conditions(self.seen.functions(), is_understood);
        hints.conditions.extend(self.unused.conditions(&self.seen));
        hints.conditions.extend(unused::key(&history, &self.mapping));
        if is_unanswered && hints.conditions.is_empty() && !spec.is_conditional() {
            hints.conditions.extend(self.columns.of_answers());
        }
        let judged: Vec<_> = objects.into_iter().chain(hints.versions.clone()).collect();
        hints.attach(&mut history);
        unused::note_version(&mut history, &self.mapping);
        history.count_rest();
        let totals = totals::infer(&history);
        history.conventions.totals = totals;
        history.conventions.may_start_at_zero = spec == Spec::MultiRegister;
        if history.spec() == Spec::Counter && totals != Totals::Unknown {
            "linearizable-counter".clone_into(&mut history.header.scenario);
            history.origin_mut().workload_reason.push_str(", and additions return totals");
        }
        maelstrom::recognise(&mut history);
        if self.has_quoted_digits && !self.mapping.has_exact_values {
            let assumed = kinds::text_for_number(&history);
            history.origin_mut().assumptions.extend(assumed);
        }
        for (name, count) in
            self.columns.counts().filter(|(name, _)| judged.iter().all(|judged| judged != name))
        {
            history.count_others(&format!("fields `{name}` without a known meaning"), count);
        }
        history
    }
}
