//! The rounds of `assay search` on several workers.

use super::crew::Crew;
use super::ledger;
use super::search::{Ending, search_until, seeded};
use std::path::Path;
use std::sync::atomic::AtomicBool;

use run::failure::Failure;
use search::Outcome;

/// A worker's output folder.
const OUT: &str = "search";

/// Runs `assay search WORDS` on every worker. Their folders come back into `out`, their results into `outcome`, and their ledgers
/// into `memory`.
pub(crate) fn rounds(
    crew: &mut Crew,
    words: &[String],
    ends_at_anomaly: bool,
    (seed, out, memory): (u64, &Path, &Path),
    outcome: &mut Outcome,
    stop: &AtomicBool,
) -> Result<(), Failure> {
    let lent = ledger::lend(crew, memory, stop);
    let endings = search_until(crew, ("search", OUT), seeded(words, seed), stop, ends_at_anomaly)?;
    for failure in crew.fetch(out, |_| vec![OUT.into(), ledger::FOLDER.into()]).into_values() {
        outcome.doubt(failure.to_string());
    }
    let fetched: Vec<_> =
        (0..crew.len()).map(|worker| out.join(Crew::folder(worker)).join(ledger::FOLDER)).collect();
    if let Err(error) = ledger::take_back(&fetched, memory, &lent) {
        tracing::warn!(folder = %memory.display(), %error, "the next search cannot go on from this one");
    }
    for (worker, ending) in endings.into_iter().enumerate() {
        let folder = Path::new(&Crew::folder(worker)).join(OUT);
        match (Outcome::read(&out.join(&folder)), ending) {
            (Ok(theirs), _) => outcome.adopt(theirs, &folder),
            (Err(_), Ending::Lost(why)) => outcome.doubt(why),
            (Err(error), Ending::Finished(..) | Ending::Stopped) => {
                outcome.doubt(format!("{}: no results: {error}", crew.name(worker)))
            }
        }
    }
    Ok(())
}
