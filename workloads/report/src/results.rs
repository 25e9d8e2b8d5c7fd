//! Reads and writes `results.json`.

use checker::text_file;
use judge::{RESULTS_VERSION, Results};
use std::io;
use std::path::Path;

/// Name of the file in a run's folder.
pub const FILE: &str = "results.json";

/// Reads `results.json` from a run's folder.
///
/// # Errors
/// If the file is missing, has another format, or has another version of it.
pub fn read(dir: &Path) -> io::Result<Results> {
    let path = dir.join(FILE);
    let text = text_file::read(&path)?;
    let invalid =
        |why: String| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", path.display()));
    let results: Results = serde_json::from_str(&text).map_err(|error| invalid(error.to_string()))?;
    if results.v != RESULTS_VERSION {
        return Err(invalid(format!(
            "version {} of the format, this program knows {RESULTS_VERSION}",
            results.v
        )));
    }
    Ok(results)
}

/// Writes `results.json` into a run's folder.
///
/// # Errors
/// If the file cannot be written.
pub fn write(dir: &Path, results: &Results) -> io::Result<()> {
    let mut text = serde_json::to_string_pretty(results)?;
    text.push('\n');
    secrets::write(dir.join(FILE), text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::FaultResult;
    use std::fs;

    #[test]
    fn results_are_read_back_and_another_version_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let mut results = Results { v: RESULTS_VERSION, ..Results::default() };
        results.faults.push(FaultResult { f: "kill".into(), ..FaultResult::default() });
        write(dir.path(), &results).unwrap();
        assert_eq!(read(dir.path()).unwrap(), results);
        let text = fs::read_to_string(dir.path().join(FILE)).unwrap();
        let utf16 = "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes);
        fs::write(dir.path().join(FILE), utf16.collect::<Vec<u8>>()).unwrap();
        assert_eq!(read(dir.path()).unwrap(), results, "a Windows shell may have copied it");
        results.v = RESULTS_VERSION + 1;
        write(dir.path(), &results).unwrap();
        assert!(read(dir.path()).unwrap_err().to_string().contains("version"));
        fs::write(dir.path().join(FILE), "{").unwrap();
        assert!(read(dir.path()).is_err());
    }
}
