//! Which flags are on the command line. Their values cannot tell that if they have defaults.

use clap::{ArgMatches, Args, Command, Error, FromArgMatches, parser::ValueSource};

/// The names of the given flags. It must be the first field of the arguments, because the others consume their values.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Given(pub(super) Vec<String>);

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Given, Error> {
        // The values of a group are the ids of its flags.
        let flags =
            matches.ids().map(clap::Id::as_str).filter(|id| matches.try_get_one::<clap::Id>(id).is_err());
        let given = flags.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Given(given.map(|id| id.replace('_', "-")).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Given::from_arg_matches(matches).map(|more| self.0.extend(more.0))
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
