//! `assay model --validate`: checks the traces of real members.

use crate::traces::{Judged, judge};
use crate::usage::cpu_s;
use bytes::Bytes;
use run::failure::{ANOMALY, Failure, UNKNOWN};
use run::output::print;
use std::fs;
use std::path::PathBuf;

pub(super) fn validate(files: &[PathBuf]) -> Result<u8, Failure> {
    let mut traces = Vec::new();
    for file in files {
        let bytes = fs::read(file).map_err(|error| {
            Failure::Usage(format!("{}: {error}; name files of `assay-server --trace`", file.display()))
        })?;
        traces.push((file.as_path(), Bytes::from(bytes)));
    }
    let before = cpu_s();
    let judged =
        judge(&traces).map_err(|(file, error)| Failure::Usage(format!("{}: {error}", file.display())))?;
    let cpu = cpu_s() - before;
    let Judged { records, starts, turns, broken, unknown } = &judged;
    let text: String = broken.iter().chain(unknown).map(|line| format!("{line}\n")).collect();
    print(&format!(
        "{text}{records} records of {} members, {starts} starts, {turns} turns in {cpu:.2} CPU-seconds: {:.3} ms for a \
         hundred\n",
        files.len(),
        cpu * 1e5 / (*records).max(1) as f64
    ))?;
    if !broken.is_empty() {
        return Ok(ANOMALY);
    }
    if !unknown.is_empty() || *starts == 0 {
        return Ok(UNKNOWN);
    }
    print("every turn is what the core gives out, and every promise is kept\n")?;
    Ok(0)
}
