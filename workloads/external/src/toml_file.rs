//! Reads TOML files. Errors name the line, and the nearest known word after a typo.

use checker::text_file;
use serde::de::DeserializeOwned;
use std::fmt;
use std::path::Path;

/// Minimum similarity of a word that is suggested instead of a wrong one, from 0 to 1.
const SIMILAR: f64 = 0.5;

/// Why a system file or a workload file cannot be used, with the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemError(pub(crate) String);

impl fmt::Display for SystemError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for SystemError {}

/// `remedy` is the advice for a file that cannot be read.
pub(crate) fn read<T: DeserializeOwned>(path: &Path, remedy: &str) -> Result<T, SystemError> {
    let error = |text: String| SystemError(format!("{}: {text}", path.display()));
    let text = text_file::read_configuration(path).map_err(|why| error(format!("{why}; {remedy}")))?;
    // A carriage return would become a part of the scripts.
    let text = text.replace("\r\n", "\n");
    toml::from_str(&text).map_err(|why| {
        let at = why.span().unwrap_or_default().start;
        let invisible = text_file::invisible_character(&text, at);
        let mut hint = suggestion(why.message());
        if hint.is_empty() && why.message().starts_with("unknown field") {
            hint = table_above(&text, at).map_or(hint, |table| {
                format!(
                    "; the key is below {table}, and a key of the whole file must be above the first table"
                )
            });
        }
        error(format!("{}{hint}{invisible}", why.to_string().trim_end()))
    })
}

/// The header of the table that has the key at this offset, if the key begins its line.
fn table_above(text: &str, at: usize) -> Option<&str> {
    let before = text.get(..at).filter(|before| before.ends_with('\n'))?;
    // Scripts have lines such as `[ -e file ]`.
    before.lines().rev().map(str::trim_end).find(|line| line.starts_with('[') && !line.contains(' '))
}

/// Formats an error in serde's words for unknown fields.
pub(crate) fn unknown<'a>(what: &str, name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<String> = known.into_iter().map(|known| format!("`{known}`")).collect();
    format!("unknown {what} `{name}`, expected one of {}", known.join(", "))
}

/// Suggests a known word for an unknown one, if there is a similar one. The text has the unknown word in the first
/// backticks, and the known ones in the others, as in serde's errors.
pub fn suggestion(text: &str) -> String {
    let words: Vec<&str> = text.split('`').skip(1).step_by(2).collect();
    let Some((unknown, known)) = words.split_first().filter(|_| text.starts_with("unknown ")) else {
        return String::new();
    };
    let similar = known.iter().map(|known| (strsim::normalized_damerau_levenshtein(unknown, known), known));
    match similar.max_by(|(one, _), (other, _)| one.total_cmp(other)) {
        Some((similarity, known)) if similarity >= SIMILAR => format!("; did you mean `{known}`?"),
        Some(_) | None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misplaced_key_is_told_its_table() {
        let text = "port = 1\n[workloads.lin-kv]\nready = '''\n[ -e file ]\n'''\nfaults = []\n";
        let above = |key: &str| table_above(text, text.find(key).unwrap());
        assert_eq!(
            [above("faults"), above("port"), above("lin-kv")],
            [Some("[workloads.lin-kv]"), None, None]
        );
    }
}
