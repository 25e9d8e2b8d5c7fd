//! The key `sql` of a named request.

use super::statement::{Compiler, Statement};
use crate::{Error, NamedRequest, Settings};
use serde::Deserialize;

#[derive(Debug)]
pub(super) enum Named {
    Statement(Statement),
    Transaction(Vec<Statement>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    sql: Sql,
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "`sql` must be a statement, or a list of statements")]
enum Sql {
    One(String),
    List(Vec<String>),
}

impl Named {
    pub(super) fn compile(
        request: &NamedRequest,
        settings: &Settings,
        compiler: &mut Compiler<'_>,
    ) -> Result<Named, Error> {
        let mut compile = |text: &str| {
            let word = text.trim_start().split([' ', '\n', ';']).next().unwrap_or_default().to_uppercase();
            match &*word {
                "" => Err(request.wrong("a statement is empty")),
                "BEGIN" | "START" | "COMMIT" | "END" | "ROLLBACK" => {
                    Err(request
                        .wrong(format!("leave out {word}, since a list of statements is a transaction")))
                }
                _ => Ok(compiler.compile(request.template(text, settings)?.0)),
            }
        };
        match request.parse::<Fields>()?.sql {
            Sql::One(text) => compile(&text).map(Named::Statement),
            Sql::List(texts) if texts.is_empty() => Err(request.wrong("`sql` has no statement")),
            Sql::List(texts) => {
                texts.iter().map(|text| compile(text)).collect::<Result<_, _>>().map(Named::Transaction)
            }
        }
    }
}
