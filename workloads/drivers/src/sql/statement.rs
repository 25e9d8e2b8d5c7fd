//! Statements whose values are bound, and never part of their text.

use super::Dialect;
use crate::{Argument, Part};
use std::hash::{DefaultHasher, Hash, Hasher};

#[derive(Debug)]
pub(crate) struct Statement {
    /// Counts the statements of a driver from 0.
    pub number: usize,
    /// Depends on the text, since a pooler may share a server's prepared statements among its clients.
    pub name: String,
    pub text: String,
    parameters: Vec<Parameter>,
}

#[derive(Debug)]
enum Parameter {
    Argument(usize),
    Constant(String),
}

impl Statement {
    /// The value of each parameter in the text.
    pub(crate) fn values<'a>(
        &'a self,
        arguments: &'a [Argument<'a>],
    ) -> impl ExactSizeIterator<Item = Argument<'a>> {
        self.parameters.iter().map(|parameter| match parameter {
            Parameter::Argument(index) => arguments[*index],
            Parameter::Constant(text) => Argument::Text(text),
        })
    }

    pub(crate) fn parameter_count(&self) -> usize {
        self.parameters.len()
    }
}

/// Numbers the statements of one driver.
pub(super) struct Compiler<'a> {
    dialect: &'a Dialect,
    count: usize,
}

impl Compiler<'_> {
    pub(super) fn new(dialect: &Dialect) -> Compiler<'_> {
        Compiler { dialect, count: 0 }
    }

    /// Each use of an argument is a parameter of its own, so that the server may give each its own type.
    pub(super) fn compile(&mut self, parts: Vec<Part>) -> Statement {
        let mut text = String::new();
        let mut parameters = Vec::new();
        for part in parts {
            parameters.push(match part {
                Part::Text(piece) => {
                    text += &piece;
                    continue;
                }
                Part::Argument(index) => Parameter::Argument(index),
                Part::Variable(value) => Parameter::Constant(value),
            });
            text += &(self.dialect.parameter)(parameters.len());
        }
        let number = self.count;
        self.count += 1;
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        Statement { number, name: format!("assay_{number}_{:x}", hasher.finish()), text, parameters }
    }

    /// Each `?` stands for the next argument.
    pub(super) fn positional(&mut self, text: &str) -> Statement {
        let pieces = text.split('?').enumerate();
        let mut parts: Vec<Part> =
            pieces.flat_map(|(index, piece)| [Part::Text(piece.to_owned()), Part::Argument(index)]).collect();
        parts.pop();
        self.compile(parts)
    }
}
