//! Explains consistency levels.

use checker::isolation::{examples, levels};
use checker::quorum_levels::QuorumLevel;
use std::fmt::Write as _;

/// Describes a level, with a history that violates it.
///
/// # Errors
/// The list of known levels, if the name is unknown.
pub(super) fn explain(name: &str) -> Result<String, String> {
    if let Some(level) = QuorumLevel::named(name) {
        return Ok(describe(name, level.means, level.broken, &level.history()));
    }
    let Some(example) = examples::of(name).or_else(|| examples::of(levels::named(name)?)) else {
        let names: Vec<&str> = levels::all_names().collect();
        return Err(format!("there is no level `{name}` to explain; there are {}", names.join(", ")));
    };
    Ok(describe(name, example.means, example.broken, &example.history()))
}

fn describe(name: &str, means: &str, broken: &str, history: &str) -> String {
    let mut text = format!("{name}\n  {means}\n  Broken, for example: {broken}\n");
    // Writing to a string cannot fail.
    let _ = writeln!(text, "\n  As a history, of which `assay check --level {name} FILE` says so:");
    for event in history.lines() {
        let _ = writeln!(text, "    {event}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_explained_and_others_named() {
        for example in examples::all() {
            assert!(explain(example.level).is_ok_and(|text| text.contains("Broken")), "{}", example.level);
        }
        assert!(explain("eventual").is_err_and(|text| text.contains("serializable")));
    }
}
