//! Takes the text of the files of a run apart.

use std::path::Path;

/// The words of a text that may be paths.
pub fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && !"./_-".contains(letter));
    words.map(|word| word.trim_start_matches("PWD/")).filter(|word| !word.is_empty())
}

/// Whether a file has source code, and no settings or commands of a shell.
pub fn is_source(path: &Path) -> bool {
    const ENDINGS: [&str; 9] = ["py", "js", "mjs", "ts", "rb", "go", "rs", "java", "c"];
    path.extension().is_some_and(|ending| ENDINGS.iter().any(|known| ending == *known))
}
