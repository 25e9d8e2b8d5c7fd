//! `assay requirements`: prints the commands that install what ready stores or a system file need.

use run::request;
use run::request::stores;

use crate::gallery;
use external::SystemFile;
use run::failure::Failure;
use run::output::print;
use std::path::{Path, PathBuf};

/// Arguments of `assay requirements`.
#[derive(Debug, clap::Args)]
#[command(after_help = "The output is a script, and empty if nothing is missing.")]
pub(super) struct RequirementsArgs {
    /// Ready stores, separated by commas, or `all`.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', required_unless_present = "system_file", ignore_case = true, value_parser = stores::names(&["all"]))]
    store: Vec<String>,
    /// Your own store's system file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["store", "gallery"])]
    system_file: Option<PathBuf>,
    /// Include the other versions that `assay gallery` runs.
    #[arg(long)]
    gallery: bool,
    /// Replace a variable of the stores, such as VERSION=16.
    #[arg(long, value_name = "NAME=VALUE", conflicts_with = "gallery", value_parser = request::variable)]
    env: Vec<(String, String)>,
}

pub(super) fn requirements(args: &RequirementsArgs) -> Result<u8, Failure> {
    let mut commands: Vec<String> = Vec::new();
    if let Some(path) = &args.system_file {
        // This reading also takes a file without an adapter.
        let file = SystemFile::read_for_own_client(path)
            .map_err(|error| Failure::Usage(format!("--system-file: {error}")))?;
        commands = install_commands(file, path, &args.env)?;
    }
    for store in stores::chosen(&args.store) {
        let own = if args.gallery {
            gallery::install_commands(store, &gallery::of_store(store))?
        } else {
            install_commands(store.system_file(), Path::new(store.name), &args.env)?
        };
        commands.extend(own.into_iter().filter(|command| !commands.contains(command)).collect::<Vec<_>>());
    }
    // `sh -e` ignores a failure in the middle of `a && b`, and a command must not read the rest of the script.
    // A command may begin with `(` too, and bash takes `((` for arithmetic.
    print(&commands.iter().map(|command| format!("( {command} ) </dev/null\n")).collect::<String>())?;
    Ok(0)
}

fn install_commands(
    mut file: SystemFile,
    name: &Path,
    variables: &[(String, String)],
) -> Result<Vec<String>, Failure> {
    run::stores::set_variables(&mut file, variables)?;
    let missing = file.missing();
    if missing.is_empty() {
        file.check_programs().map_err(|error| Failure::Usage(format!("{}: {error}", name.display())))?;
    }
    let mut commands: Vec<String> = missing.into_iter().map(|(_, command)| command).collect();
    if let Some(upgraded) = file.upgraded() {
        let further = upgraded.missing().into_iter().map(|(_, command)| command);
        commands.extend(further.filter(|command| !commands.contains(command)).collect::<Vec<_>>());
    }
    Ok(commands)
}
