//! A soak on several workers.

use super::crew::Crew;
use super::files::is_below;
use super::search::{Ending, search, seeded};
use crate::series;
use crate::series::{Done, Series};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use judge::Conclusion;
use run::failure::Failure;

/// A worker's output folder.
const OUT: &str = "soak";

/// Runs `assay run WORDS` on every worker, and adds their runs to `series`. Runs that are not valid come back whole, and of
/// the others only the results.
pub(crate) fn soak(
    crew: &mut Crew,
    words: &[String],
    seed: u64,
    series: &mut Series,
    stop: &AtomicBool,
) -> Result<(), Failure> {
    let endings = search(crew, ("run", OUT), seeded(words, seed), stop)?;
    let found = endings.iter().map(Ending::verdict).max().unwrap_or(Conclusion::Unknown);
    let (out, theirs) = (series.out().to_owned(), Path::new(OUT));
    crew.fetch(&out, |_| vec![theirs.join(series::FILE)]);
    let mut wanted = vec![Vec::new(); crew.len()];
    for (worker, ending) in endings.iter().enumerate() {
        let name = crew.name(worker);
        let folder = Path::new(&Crew::folder(worker)).join(OUT);
        let mut runs = series::runs(&out.join(&folder)).unwrap_or_default();
        // It would name the worker's own paths, and make the folder look like a series of its own.
        let _ = std::fs::remove_file(out.join(&folder).join(series::FILE));
        runs.retain(|run| is_below(run.folder()));
        if matches!(ending, Ending::Stopped) && found == Conclusion::Anomaly {
            runs.pop_if(|interrupted| interrupted.verdict() == Conclusion::Unknown);
        }
        let shown = runs.iter().map(Done::verdict).max().unwrap_or(Conclusion::Valid);
        match ending {
            Ending::Lost(why) => series.doubt(Conclusion::Unknown, why.clone()),
            Ending::Finished(verdict, last_line) if *verdict > shown || runs.is_empty() => {
                let verdict = (*verdict).max(Conclusion::Unknown);
                series.doubt(
                    verdict,
                    format!("{name}: {verdict}, but no run shows why; its last line: {last_line}"),
                );
            }
            Ending::Finished(..) | Ending::Stopped => {}
        }
        for run in runs {
            let whole = theirs.join(run.folder());
            match run.verdict() {
                Conclusion::Valid => wanted[worker].extend(series::RESULTS.map(|file| whole.join(file))),
                Conclusion::Unknown | Conclusion::Anomaly => wanted[worker].push(whole),
            }
            series.adopt(run, &folder);
        }
    }
    for failure in crew.fetch(&out, |worker| wanted[worker].clone()).into_values() {
        series.doubt(Conclusion::Unknown, failure.to_string());
    }
    if stop.load(Relaxed) && found != Conclusion::Anomaly {
        series.doubt(Conclusion::Unknown, "interrupted".into());
    }
    Ok(())
}
