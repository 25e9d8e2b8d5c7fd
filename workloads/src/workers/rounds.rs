//! The rounds of `assay search` on several workers.

use super::crew::Crew;
use super::search::{Ending, search_until, seeded};
use std::path::Path;
use std::sync::atomic::AtomicBool;

use run::failure::Failure;
use search::Outcome;

/// A worker's output folder.
const OUT: &str = "search";

/// Runs `assay search WORDS` on every worker. Their folders come back into `out`, and their results into `outcome`.
pub(crate) fn rounds(
    crew: &mut Crew,
    words: &[String],
    ends_at_anomaly: bool,
    (seed, out): (u64, &Path),
    outcome: &mut Outcome,
    stop: &AtomicBool,
) -> Result<(), Failure> {
    let endings = search_until(crew, ("search", OUT), seeded(words, seed), stop, ends_at_anomaly)?;
    for failure in crew.fetch(out, |_| vec![OUT.into()]).into_values() {
        outcome.doubt(failure.to_string());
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
