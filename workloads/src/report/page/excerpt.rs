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
const TELLING: [&str; 8] = ["warn", "error", "panic", "assert", "truncat", "leader", "snapshot", "recover"];
/// The same for a crash. The stack trace that follows must not displace them.
const GRAVE: [&str; 4] = ["fatal", "panic:", "panicked", "corrupt"];

/// Of two lines, the lighter one is left out first.
fn weight(line: &str) -> u8 {
    let line = line.to_lowercase();
    let has = |parts: &[&str]| parts.iter().any(|part| line.contains(part));
    // The witness has the assertions that matter.
    if has(&["antithesis_assert", "assay_agree"]) {
        0
    } else if has(&GRAVE) {
        3
    } else if has(&TELLING) {
        2
    } else {
        1
    }
}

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
        let mut kept: Vec<(String, f64, String, u8)> = Vec::new();
        let see = |at, line: &str| {
            let shape = line.to_lowercase().replace(|letter: char| !letter.is_alphabetic(), "");
            if at <= end && !shape.is_empty() {
                kept.retain(|(other, ..)| *other != shape);
                kept.push((shape, at, line.to_owned(), weight(line)));
            }
            if kept.len() > LINES_MAX.div_ceil(results.nodes.len()) {
                let dull = (0..kept.len()).min_by_key(|index| kept[*index].3);
                kept.remove(dull.unwrap_or(0));
            }
        };
        if let Err(error) = Lines::open(&dir.join(log), start).and_then(|lines| lines.for_each(see)) {
            all.push((0.0, format!("{}: {error}", log.display())));
        }
        all.extend(
            kept.iter().map(|(_, at, line, _)| (*at, format!("{at:8.3} s  {node}  {}", shown(&clean(line))))),
        );
    }
    all.shared_sort_by(|one, other| one.0.total_cmp(&other.0));
    all.into_iter().map(|(_, line)| line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crash_outweighs_its_stack_and_assertions() {
        let lines = [
            r#"{"assay_agree": {"name": "leader"}}"#,
            "started",
            "1: core::panicking::panic_fmt",
            "panicked at log.rs",
        ];
        assert!(lines.map(weight).is_sorted_by(|one, next| one < next));
    }
}
