//! Tells an overloaded machine from a store that does not serve.

use super::{Conclusion, DoubtKind, Machine, Observations, Results};

/// With more runnable threads for each core, timeouts and elections say little about the store.
const RUNNABLE_MAX: usize = 4;

/// Adds the load of the machine to the first reason of an `unknown`, if a lack of CPU time can have caused that.
pub(super) fn explain(results: &mut Results, observed: &Observations, machine: &Machine) {
    let Machine { runnable_threads, cores } = *machine;
    if results.verdict == Conclusion::Valid || runnable_threads <= RUNNABLE_MAX * cores {
        return;
    }
    if results.verdict == Conclusion::Anomaly {
        let note = "the machine was overloaded, so the fixed waits of `assay test` may have ended too soon; try `assay run`";
        return results.notes.extend(observed.terms.may_be_brief.then(|| note.to_owned()));
    }
    let Some((reason, doubt)) = results.reasons.first_mut().zip(results.doubts.first_mut()) else { return };
    let is_lack_of_service =
        matches!(doubt.kind, DoubtKind::HardlyServed | DoubtKind::HardlyAnyWrite | DoubtKind::NotSettled);
    if *reason == doubt.sentence && is_lack_of_service {
        *reason += &format!(
            ". The machine was overloaded, with {runnable_threads} runnable threads on {cores} cores; if requests timed out, \
             first stop other work or lower --rate"
        );
        doubt.sentence.clone_from(reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Doubt;

    #[test]
    fn overload_explains_only_a_lack_of_service() {
        for (kind, threads, is_explained) in [
            (DoubtKind::HardlyServed, 17, true),
            (DoubtKind::HardlyServed, 8, false),
            (DoubtKind::MalformedAnswers, 17, false),
        ] {
            let mut results = Results::default();
            results.doubt(Doubt::new(kind, "a reason"));
            explain(&mut results, &Observations::default(), &Machine { runnable_threads: threads, cores: 2 });
            assert_eq!(results.reasons[0].contains("17 runnable threads on 2 cores"), is_explained, "{kind}");
            assert_eq!(results.reasons[0], results.doubts[0].sentence);
        }
    }
}
