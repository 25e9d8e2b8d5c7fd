//! Formats the matrix as Markdown.

use super::list::{Mutant, elsewhere, equivalent};
use super::row::Row;
use super::searches::{Cell, Limits};

const INTRODUCTION: &str = "\
# Planted bugs and what finds them

Written by `assay mutants --out FILE` in a build with `--features plant`. A cell tells how many of the searches found the
bug, the CPU time that took (median and worst), and what gave it away. `-`: this search does not run the code. *Breadth
first* and *walks* are `assay model`, *simulation* is `assay sim`. A search breadth first has no random choices, so there
is only one.
";
const COLUMNS: &str = "| mutant | breadth first | walks | simulation | |\n|---|---|---|---|---|\n";

pub(super) fn page(limits: &Limits, rows: &[Row]) -> String {
    format!("{INTRODUCTION}\n{}{}", summary(limits, rows), tables(rows))
}

/// One table for each area. The rows of an area must be adjacent.
pub(super) fn tables(rows: &[Row]) -> String {
    let table = |rows: &[Row]| {
        format!("\n## {}\n\n{COLUMNS}{}", rows[0].mutant.area(), String::from_iter(rows.iter().map(line)))
    };
    rows.chunk_by(|one, next| one.mutant.area() == next.mutant.area()).map(table).collect()
}

pub(crate) fn line(row: &Row) -> String {
    let cells = row.cells.each_ref().map(Cell::text).join(" | ");
    let remark = remark(row.mutant).map(|text| text + " ").unwrap_or_default();
    format!("| `{}` | {cells} | {remark}|\n", row.mutant)
}

/// The inverse of [`line()`]; `None` for any other line.
pub(super) fn parse_line(line: &str) -> Option<Row> {
    let (name, cells) = line.strip_prefix("| `")?.split_once("` | ")?;
    let mut cells = cells.split(" | ").map(Cell::parse);
    Some(Row { mutant: Mutant::named(name)?, cells: [cells.next()??, cells.next()??, cells.next()??] })
}

fn remark(mutant: Mutant) -> Option<String> {
    if let Some(why) = equivalent(mutant.name()) {
        return Some(format!("equivalent: {why}"));
    }
    let in_gate = mutant.is_in_gate().then_some("found by `assay run` in the gate");
    elsewhere(mutant.name()).or(in_gate).map(String::from)
}

pub(crate) fn summary(limits: &Limits, rows: &[Row]) -> String {
    let count = |matches: fn(&Row) -> bool| rows.iter().filter(|row| matches(row)).count();
    let harmless = count(|row| equivalent(row.mutant.name()).is_some());
    let harmful = rows.len() - harmless;
    let found = count(Row::is_found);
    let found_elsewhere = count(|row| !row.is_found() && elsewhere(row.mutant.name()).is_some());

    let mut times: Vec<f64> = rows.iter().filter_map(Row::fastest_s).collect();
    times.sort_by(f64::total_cmp);
    let median = times.get(times.len() / 2).copied().unwrap_or(f64::NAN);
    let worst = times.last().copied().unwrap_or(f64::NAN);

    let Limits { repeat, cpu_limit, states, seeds } = limits;
    format!(
        "{found} of {harmful} bugs that break a guarantee are found here, and {found_elsewhere} by tests or longer runs \
         alone. {harmless} more break none.\n\
         The quickest search takes {median:.2} CPU seconds (median over the bugs), and {worst:.1} at worst.\n\n\
         Each random search has {repeat} seeds. Limits of a search: {} CPU seconds, {states} states breadth first, \
         {seeds} simulated seeds.\n",
        cpu_limit.as_secs(),
    )
}
