//! Adds the coordinator's events to a worker's history.
//!
//! Each worker has its own history, so no check compares the times of two clocks. But the checks must know the faults. Each
//! is put at the widest times that it can have had on the worker's clock, because a longer fault only excuses more.

use super::clock::Reading;
use checker::history::event::{Event, What};
use checker::history::recorder::ROLE;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::time::{Duration, Instant};

pub(super) const FILE: &str = "history.jsonl";
/// The phase of the final reads.
pub(super) const FINAL: &str = "final";

/// The events that only the coordinator has seen.
#[derive(Default)]
pub(super) struct Seen {
    /// All of them happened before the final reads.
    faults: Vec<(Instant, What)>,
    /// Observations of the members after the faults and before the final reads.
    before_final: Vec<What>,
    after_final: Vec<What>,
}

impl Seen {
    /// Reads the coordinator's own history, whose times count from `origin`.
    pub(super) fn read(path: &Path, origin: Instant) -> io::Result<Seen> {
        let mut seen = Seen::default();
        let mut is_final = false;
        for line in BufReader::new(File::open(path)?).lines().skip(1) {
            let Event { t, what, .. } = serde_json::from_str(&line?)?;
            match &what {
                What::Phase { f } => is_final = f == FINAL,
                What::Observe { f, .. } if f == ROLE => {}
                What::Observe { .. } if is_final => seen.after_final.push(what),
                What::Observe { .. } => seen.before_final.push(what),
                _of_a_fault => seen.faults.push((origin + Duration::from_nanos(t), what)),
            }
        }
        Ok(seen)
    }
}

/// Rewrites the history at `path`, whose times are those of `clock`'s worker.
pub(super) fn complete(path: &Path, seen: &Seen, clock: &Reading) -> io::Result<()> {
    let widest = |(instant, what): &(Instant, What)| {
        let (earliest, latest) = clock.bounds(*instant);
        (if matches!(what, What::NemesisStart { .. }) { earliest } else { latest }, what.clone())
    };
    let mut pending: Vec<(u64, What)> = seen.faults.iter().map(widest).collect();
    pending.extend(seen.before_final.iter().map(|what| (u64::MAX, what.clone())));
    pending.sort_by_key(|(t, _)| *t);
    let mut pending = pending.into_iter().peekable();

    let mut lines = BufReader::new(File::open(path)?).lines();
    let new = path.with_extension("new");
    let mut out = BufWriter::new(File::create(&new)?);
    writeln!(out, "{}", lines.next().transpose()?.unwrap_or_default())?;
    let (mut positions, mut last_t) = (0.., 0);
    let mut write = |t, what| {
        serde_json::to_writer(&mut out, &Event { i: positions.next().unwrap_or_default(), t, what })?;
        writeln!(out)
    };
    for line in lines {
        let Event { t, what, .. } = serde_json::from_str(&line?)?;
        let is_final = matches!(&what, What::Phase { f } if f == FINAL);
        while let Some((own_t, own)) = pending.next_if(|(own_t, _)| *own_t <= t || is_final) {
            write(own_t.min(t), own)?;
        }
        write(t, what)?;
        last_t = t;
    }
    seen.after_final.iter().try_for_each(|what| write(last_t, what.clone()))?;
    out.flush()?;
    fs::rename(new, path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn faults_are_widened_and_end_before_the_final_reads() {
        const MS: u64 = 1_000_000;
        let file = tempfile::NamedTempFile::new().unwrap();
        let phase =
            |ms: u64, f: &str| format!("{{\"i\":0,\"t\":{},\"type\":\"phase\",\"f\":\"{f}\"}}\n", ms * MS);
        let own =
            [phase(300_000, "load"), phase(300_900, "during"), phase(302_050, FINAL), phase(303_000, "last")];
        fs::write(&file, format!("header\n{}", own.concat())).unwrap();
        let asked = Instant::now();
        let clock = Reading { asked, round_trip: Duration::from_millis(200), worker_ns: 300_100 * MS };
        let start =
            What::NemesisStart { f: "start".into(), fault: 1, value: Value::Null, proof: Value::Null };
        let end = What::NemesisEnd { f: "end".into(), fault: 1, proof: Value::Null };
        let status = |f: &str| vec![What::Observe { node: "n1".into(), f: f.into(), value: Value::Null }];
        let faults = vec![(asked + Duration::from_secs(1), start), (asked + Duration::from_secs(2), end)];
        complete(
            file.path(),
            &Seen { faults, before_final: status("before"), after_final: status("after") },
            &clock,
        )
        .unwrap();
        let text = fs::read_to_string(&file).unwrap();
        let shown = |line| {
            let event: Value = serde_json::from_str(line).unwrap();
            format!("{} {} {}", event["i"], event["f"].as_str().unwrap(), event["t"].as_u64().unwrap() / MS)
        };
        assert_eq!(
            text.lines().skip(1).map(shown).collect::<Vec<_>>().join(", "),
            "0 load 300000, 1 start 300799, 2 during 300900, 3 end 302050, 4 before 302050, 5 final 302050, 6 last 303000, 7 after 303000"
        );
    }
}
