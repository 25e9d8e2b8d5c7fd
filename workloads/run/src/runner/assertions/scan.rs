//! Reads the logs and the files of SDKs after a run.

use super::ledger::{Ledger, Place};
use super::line::{check_event, next_report};
use cluster::testbed::log_arrivals;
use external::AssertionFile;
use judge::Check;
use serde::de::IgnoredAny;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// As much as a whole log, since decisive fields may follow long details.
const LINE_BYTES_MAX: usize = 64 << 20;
/// Begins the line that the harness appends to a log at each start, also behind a torn line.
const START: &str = "--- start ";
/// Begins the line that stands for dropped output.
const LOG_FULL: &[u8] = b"--- the log is full";

/// Returns the check and the notes of a run in the folder `out`, or `None` if the store has no assertions. Each file comes
/// with the time from which its node may have had damaged data. Reports need to agree only between two `restores` of a crash image.
pub(crate) fn judge(
    files: &[(AssertionFile, Option<SystemTime>)],
    restores: &[SystemTime],
    out: &Path,
) -> Option<(Check, Vec<String>)> {
    let begun = Instant::now();
    let mut ledger = Ledger::default();
    let out = std::path::absolute(out).unwrap_or_default();
    for (file, damaged) in files {
        let path = file.path.strip_prefix(&out).unwrap_or(&file.path);
        if let Some(loss) = &file.loss {
            ledger.skip(path.display(), loss);
        }
        let damaged_from = damaged.and_then(|since| first_byte_after(file, since)).unwrap_or(u64::MAX);
        let restores: Vec<u64> = restores.iter().filter_map(|time| first_byte_after(file, *time)).collect();
        match scan(file, path, damaged_from, &restores, &mut ledger) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => ledger.skip(path.display(), error),
            _ => {}
        }
    }
    let (check, notes) = ledger.conclude()?;
    Some((Check { elapsed_ms: begun.elapsed().as_millis() as u64, ..check }, notes))
}

/// Data is damaged while no process runs, so the file of an SDK lies wholly before or after that time.
fn first_byte_after(file: &AssertionFile, time: SystemTime) -> Option<u64> {
    if let Some(started) = file.started {
        return (started >= time).then_some(0);
    }
    let arrivals = log_arrivals(&file.path);
    let later = arrivals.iter().find(|(_, arrived)| UNIX_EPOCH + *arrived >= time);
    later.map(|(offset, _)| *offset).or(arrivals.is_empty().then_some(0))
}

fn scan<'a>(
    file: &'a AssertionFile,
    path: &'a Path,
    damaged_from: u64,
    restores: &[u64],
    ledger: &mut Ledger<'a>,
) -> io::Result<()> {
    let opened = File::open(&file.path)?;
    // A process that has escaped may still write.
    let mut input = BufReader::new((&opened).take(opened.metadata()?.len()));
    let mut place = Place { writer: &file.writer, path, line: 0, is_damaged: false, branch: 0 };
    let is_log = file.started.is_none();
    let mut has_reports = false;
    let mut full_at = None;
    let (mut line, mut offset) = (Vec::new(), 0);
    while input.by_ref().take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line)? > 0 {
        (place.line, place.is_damaged) = (place.line + 1, offset >= damaged_from);
        place.branch = restores.partition_point(|restored| *restored <= offset);
        offset += line.len() as u64;
        if !line.ends_with(b"\n") {
            offset += input.skip_until(b'\n')? as u64;
        }
        if !is_log || line.contains(&b'{') {
            has_reports |= judge_line(&line, is_log, place, ledger);
        } else if line.starts_with(LOG_FULL) {
            full_at.get_or_insert(place);
        }
        line.clear();
    }
    if let Some(place) = full_at
        && has_reports
    {
        ledger.skip(place, "the log was full; print less");
    }
    Ok(())
}

/// Returns whether the line has a report.
fn judge_line<'a>(line: &[u8], is_log: bool, place: Place<'a>, ledger: &mut Ledger<'a>) -> bool {
    let text = String::from_utf8_lossy(line);
    if is_log && !text.contains("antithesis_assert") && !text.contains("assay_agree") {
        return false;
    }
    let own = if is_log { before_heading(&text) } else { &text };
    let mut rest = own;
    let mut has_report = false;
    let mut error = None;
    while let Some(report) = next_report(&mut rest) {
        has_report = true;
        error = report.map(|report| ledger.add(report, place)).err();
    }
    // Other JSON in the file of an SDK is an event.
    if !is_log && !has_report && !own.trim().is_empty() {
        error = check_event(own).err();
    }
    match error {
        Some(error) if own.ends_with('\n') => {
            // Its position does not count from the start of the line.
            let text = error.to_string();
            ledger.skip(place, text.rsplit_once(" at line ").map_or(&*text, |(why, _)| why));
        }
        Some(_) if line.len() > LINE_BYTES_MAX => {
            ledger.skip(place, format!("the line is longer than {} MiB", LINE_BYTES_MAX >> 20));
        }
        // A kill has torn the line.
        Some(_) | None => {}
    }
    has_report
}

/// The part of a log's line that the node wrote. A heading quotes the node's script, which may contain reports.
fn before_heading(line: &str) -> &str {
    let is_heading = |at: &usize| {
        line[at + START.len()..]
            .trim_start_matches(|letter: char| letter.is_ascii_digit())
            .starts_with(" of ")
    };
    let Some(heading) = line.match_indices(START).map(|(at, _)| at).find(is_heading) else { return line };
    // The details of a whole report may quote a heading.
    let is_whole = |start: usize| serde_json::from_str::<IgnoredAny>(&line[start..]).is_ok();
    if line[..heading].find('{').is_some_and(is_whole) { line } else { &line[..heading] }
}
