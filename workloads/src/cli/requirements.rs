//! `assay requirements`: prints the commands that install what ready stores need.

use run::request;
use run::request::stores;

use crate::gallery;
use run::failure::Failure;
use run::output::print;

/// Arguments of `assay requirements`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The output is a script, and empty if nothing is missing.")]
pub(super) struct RequirementsArgs {
    /// Ready stores, separated by commas, or `all`.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', required = true, ignore_case = true, value_parser = stores::names(&["all"]))]
    store: Vec<String>,
    /// Include the other versions that `assay gallery` runs.
    #[arg(long)]
    gallery: bool,
    /// Replace a variable of the stores, such as VERSION=16.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "gallery", value_parser = request::variable)]
    env: Vec<(String, String)>,
}

pub(super) fn requirements(args: &RequirementsArgs) -> Result<u8, Failure> {
    let mut commands: Vec<String> = Vec::new();
    for store in stores::chosen(&args.store) {
        let own = if args.gallery {
            gallery::install_commands(store, &gallery::of_store(store))?
        } else {
            let mut file = store.system_file();
            run::stores::set_variables(&mut file, &args.env)?;
            let missing = file.missing();
            if missing.is_empty() {
                file.check_programs().map_err(|error| Failure::Usage(format!("{}: {error}", store.name)))?;
            }
            missing.into_iter().map(|(_, command)| command).collect()
        };
        commands.extend(own.into_iter().filter(|command| !commands.contains(command)).collect::<Vec<_>>());
    }
    // `sh -e` ignores a failure in the middle of `a && b`, and a command must not read the rest of the script.
    // A command may begin with `(` too, and bash takes `((` for arithmetic.
    print(&commands.iter().map(|command| format!("( {command} ) </dev/null\n")).collect::<String>())?;
    Ok(0)
}
