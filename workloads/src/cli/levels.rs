//! Finds and explains consistency levels.

use checker::isolation::{examples, levels};
use std::fmt::Write as _;

/// Finds a consistency level by its name.
pub(super) fn level(text: &str) -> Result<&'static str, String> {
    levels::parse(text)
}

/// Describes a level, with a history that violates it.
///
/// # Errors
/// The list of known levels, if the name is unknown.
pub(super) fn explain(name: &str) -> Result<String, String> {
    let Some(example) = examples::of(name).or_else(|| examples::of(levels::named(name)?)) else {
        let names: Vec<&str> = examples::all().map(|example| example.level).collect();
        return Err(format!("there is no level `{name}` to explain; there are {}", names.join(", ")));
    };
    let mut text = format!("{name}\n  {}\n  Broken, for example: {}\n", example.means, example.broken);
    // Writing to a string cannot fail.
    let _ = writeln!(text, "\n  As a history, of which `assay check --level {name} FILE` says so:");
    for event in example.history().lines() {
        let _ = writeln!(text, "    {event}");
    }
    Ok(text)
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
