//! The flags that a command line has, as opposed to their defaults.

use super::{Flag, Request, flags_of};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, Error, FromArgMatches};
use std::collections::BTreeSet;

/// Must be the first field of its arguments, since clap removes each value that it has read.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Given(BTreeSet<String>);

impl Given {
    /// For a request that came without a command line.
    pub fn of(request: &Request) -> Given {
        Given::of_flags(&flags_of(request))
    }

    pub(crate) fn of_flags(flags: &[Flag]) -> Given {
        Given(flags.iter().map(|flag| format!("--{}", flag.name)).collect())
    }

    /// `flag` is the name in `assay run`, with its dashes.
    pub fn has(&self, flag: &str) -> bool {
        self.0.contains(flag)
    }

    /// Without their dashes.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|flag| &flag[2..])
    }
}

fn flag_of(id: &str) -> String {
    match id {
        "arguments" | "words" => "--arg".to_owned(),
        _ => format!("--{}", id.replace('_', "-")),
    }
}

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Given, Error> {
        // The values of a group are the ids of its flags.
        let ids =
            matches.ids().map(clap::Id::as_str).filter(|id| matches.try_get_one::<clap::Id>(id).is_err());
        let typed = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Given(typed.map(flag_of).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0.extend(Given::from_arg_matches(matches)?.0);
        Ok(())
    }
}

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
