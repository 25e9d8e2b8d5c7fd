//! The flag `--model`.

use crate::failure::Failure;
use checker::isolation::levels;
use checker::user_model;
use program::Model;
use std::convert::Infallible;
use std::ffi::OsString;
use std::path::Path;

pub(crate) fn model(text: &str) -> Result<Model, Infallible> {
    Ok(Model::new(text, Path::new("")))
}

/// Starts the model once, so that a mistake shows before any load.
pub(crate) fn tried(model: &Model) -> Result<Model, Failure> {
    let is_word = model.text().chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    let level = levels::parse(model.text()).err().filter(|_| is_word && !Path::new(model.text()).exists());
    let hint =
        level.filter(|_| Model::ready(model.text()).is_none()).map(|why| format!("\nAs a --level: {why}"));
    model.must_judge().map_err(|why| refused(why).map(|text| text + hint.as_deref().unwrap_or_default()))?;
    Ok(model.clone())
}

pub(crate) fn refused(why: user_model::Failure) -> Failure {
    Failure::Usage(format!("--model {why}"))
}

/// `--model LEVEL` is the released name of `--level LEVEL`.
pub(crate) fn rename_levels(words: &mut [OsString]) {
    let is_level =
        |word: &str| levels::named(word).is_some_and(|level| levels::names().any(|old| old == level));
    for at in 0..words.iter().position(|word| word == "--").unwrap_or(words.len()) {
        let Some(rest) = words[at].to_str().and_then(|word| word.strip_prefix("--model")) else { continue };
        let next = if rest.is_empty() { words.get(at + 1).and_then(|word| word.to_str()) } else { None };
        if rest.strip_prefix('=').or(next).is_some_and(is_level) && (at == 0 || words[at - 1] != "--arg") {
            words[at] = format!("--level{rest}").into();
        }
    }
}
