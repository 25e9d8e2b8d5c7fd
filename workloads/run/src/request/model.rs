//! The flag `--model`.

use crate::failure::Failure;
use checker::isolation::levels;
use checker::user_model;
use external::Model;
use std::convert::Infallible;
use std::path::Path;

pub fn model(text: &str) -> Result<Model, Infallible> {
    Ok(Model::new(text, Path::new("")))
}

/// Starts the model once, so that a mistake shows before any load.
pub fn tried(model: &Model) -> Result<Model, Failure> {
    let is_word = model.text().chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    let may_be_level = is_word && !Path::new(model.text()).exists() && Model::ready(model.text()).is_none();
    let hint = may_be_level.then(|| match levels::parse(model.text()) {
        Ok(level) => format!("\nFor the consistency level, write --level {level}"),
        Err(why) => format!("\nAs a --level: {why}"),
    });
    model.must_judge().map_err(|why| refused(why).map(|text| text + hint.as_deref().unwrap_or_default()))?;
    Ok(model.clone())
}

pub fn refused(why: user_model::Failure) -> Failure {
    Failure::Usage(format!("--model {why}"))
}
