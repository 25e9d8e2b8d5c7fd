//! The files of a matrix: a page for people, and beside it the rows as JSON lines, from which a later command continues.

use super::{
    list::Mutant,
    markdown,
    row::Row,
    searches::{Cell, Limits},
};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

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
    fn rows_are_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let page = folder.path().join("matrix.md");
        let rows = read(PUBLISHED.as_ref()).unwrap();
        write(&page, &Limits { repeat: 1, cpu_limit: Duration::ZERO, states: 1, seeds: 1 }, &rows).unwrap();
        assert_eq!(read(&page).unwrap(), rows);
    }
}
