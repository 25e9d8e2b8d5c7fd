//! The files of a matrix: a page for people, and beside it the rows as JSON lines, from which a later command continues.

use super::list::Mutant;
use super::markdown;
use super::row::Row;
use super::searches::{Cell, Limits};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

#[derive(Deserialize, Serialize)]
struct Line {
    mutant: String,
    cells: [Cell; 3],
}

pub(crate) fn rows_path(page: &Path) -> PathBuf {
    page.with_extension("rows.jsonl")
}

pub(crate) fn write(page: &Path, limits: &Limits, rows: &[Row]) -> io::Result<()> {
    let mut lines = String::new();
    for row in rows {
        lines += &serde_json::to_string(&Line { mutant: row.mutant.to_string(), cells: row.cells.clone() })?;
        lines.push('\n');
    }
    fs::write(page, markdown::page(limits, rows))?;
    fs::write(rows_path(page), lines)
}

/// Reads the rows of a page. Skips mutants that no longer exist.
pub(crate) fn read(page: &Path) -> io::Result<Vec<Row>> {
    // Earlier releases wrote only the page.
    if !rows_path(page).try_exists()? {
        return Ok(fs::read_to_string(page)?.lines().filter_map(markdown::parse_line).collect());
    }
    let text = fs::read_to_string(rows_path(page))?;
    let mut rows = Vec::new();
    for line in serde_json::Deserializer::from_str(&text).into_iter() {
        let Line { mutant, cells } = line?;
        rows.extend(Mutant::named(&mutant).map(|mutant| Row { mutant, cells }));
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const PUBLISHED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/mutants.md");

    #[test]
    fn published_page_shows_its_rows() {
        let page = fs::read_to_string(PUBLISHED).unwrap();
        let rows = read(PUBLISHED.as_ref()).unwrap();
        assert_eq!(page[page.find("\n## ").unwrap()..], markdown::tables(&rows));
    }

    #[test]
    fn page_of_an_earlier_release_keeps_its_rows() {
        const TABLE: &str = "
## Raft

| mutant | breadth first | walks | simulation | |
|---|---|---|---|---|
| `ack-before-commit` | 0.02 s: state machine safety, depth 8 | 10/10, 0.01 s, 0.02 s: state machine safety | 10/10, 0.00 s, 0.04 s: invariants | |
| `read-without-quorum` | not found | 8/10, 18.24 s, 22.60 s: linearizability | 10/10, 0.04 s, 0.35 s: liveness, invariants | |
";
        let folder = tempfile::tempdir().unwrap();
        let page = folder.path().join("matrix.md");
        for text in [TABLE, &fs::read_to_string(PUBLISHED).unwrap()] {
            fs::write(&page, text).unwrap();
            assert_eq!(text[text.find("\n## ").unwrap()..], markdown::tables(&read(&page).unwrap()));
        }
    }

    #[test]
    fn rows_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let page = folder.path().join("matrix.md");
        let rows = read(PUBLISHED.as_ref()).unwrap();
        write(&page, &Limits { repeat: 1, cpu_limit: Duration::ZERO, states: 1, seeds: 1 }, &rows).unwrap();
        assert_eq!(read(&page).unwrap(), rows);
    }
}
