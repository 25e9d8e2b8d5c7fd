//! The few log lines that a short account of an anomaly has room for.

use super::{
    super::{Anomaly, Results, time},
    logs::{Lines, shown},
};
use checker::sort::SharedSort;
use std::path::Path;

/// Of all nodes together.
const LINES_MAX: usize = 21;
/// Parts of words with which servers report trouble and their recovery from it.
const TELLING: [&str; 10] =
    ["warn", "error", "fatal", "panic", "assert", "corrupt", "truncat", "leader", "snapshot", "recover"];

/// Each node's last lines up to the end of the witness. Telling lines displace others, and of lines that differ only in numbers,
/// the last one stays. `clean` gets each line before it is cut.
pub(crate) fn log_excerpt(
    results: &Results,
    anomaly: &Anomaly,
    dir: &Path,
    clean: &dyn Fn(&str) -> String,
) -> Vec<String> {
    let start = time::parse(&results.run.started).unwrap_or_default();
    let end = anomaly.span_s.map_or(f64::INFINITY, |[_, end]| end);
    let mut all = Vec::new();
    for (node, log) in results.nodes.iter().filter_map(|node| Some((&node.name, node.log.as_ref()?))) {
        let mut kept: Vec<(String, f64, String)> = Vec::new();
        let see = |at, line: &str| {
            let shape = line.to_lowercase().replace(|letter: char| !letter.is_alphabetic(), "");
            if at <= end && !shape.is_empty() {
                kept.retain(|(other, ..)| *other != shape);
                kept.push((shape, at, line.to_owned()));
            }
            if kept.len() > LINES_MAX.div_ceil(results.nodes.len()) {
                let dull =
                    kept.iter().position(|(shape, ..)| !TELLING.iter().any(|part| shape.contains(part)));
                kept.remove(dull.unwrap_or(0));
            }
        };
        if let Err(error) = Lines::open(&dir.join(log), start).and_then(|lines| lines.for_each(see)) {
            all.push((0.0, format!("{}: {error}", log.display())));
        }
        all.extend(
            kept.iter().map(|(_, at, line)| (*at, format!("{at:8.3} s  {node}  {}", shown(&clean(line))))),
        );
    }
    all.shared_sort_by(|one, other| one.0.total_cmp(&other.0));
    all.into_iter().map(|(_, line)| line).collect()
}
