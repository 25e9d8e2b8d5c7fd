//! Makes a request from the flags of `assay run`. Each field of a request is a flag; this file has the other spellings.

use super::{Given, Nodes, Request};
use crate::failure::Failure;
use checker::text_file;
use clap::{Args, Command, FromArgMatches};
use std::path::PathBuf;

/// Arguments of `assay run`.
#[derive(Clone, Debug, PartialEq, Args)]
#[command(args_override_self = true)]
pub struct RunArgs {
    #[command(flatten)]
    given: Given,
    #[command(flatten)]
    request: Request,
    /// Name of a node; may be repeated.
    #[arg(long, short, value_name = "NAME", requires = "program", help_heading = "Flags of Maelstrom")]
    node: Vec<String>,
    /// File with the name of a node on each line.
    #[arg(long, value_name = "FILE", requires = "program", help_heading = "Flags of Maelstrom")]
    nodes_file: Option<PathBuf>,
    /// Distribution of the --latency.
    #[arg(long, value_name = "NAME", value_parser = ["constant", "uniform", "exponential"], requires = "program", help_heading = "Flags of Maelstrom")]
    latency_dist: Option<String>,
}

impl RunArgs {
    /// Adds arguments for the program.
    pub fn with_arguments(mut self, words: &[String]) -> RunArgs {
        self.request.maelstrom.arguments.extend_from_slice(words);
        self
    }

    /// The request, and the flags that the command line has.
    pub fn into_request(self) -> Result<(Request, Given), Failure> {
        let RunArgs { given, mut request, node, nodes_file, latency_dist } = self;
        if request.built_in_scenario().is_some() && request.faults.names.is_some() {
            return Err(Failure::Usage(
                "--scenario NAME cannot be used with --faults, since it has its own".to_owned(),
            ));
        }
        let mut names = Vec::new();
        if let Some(path) = nodes_file {
            let text = text_file::read_configuration(&path).map_err(|error| {
                Failure::Usage(format!(
                    "--nodes-file: {}: {error}; name a file with the names of the nodes",
                    path.display()
                ))
            })?;
            names.extend(text.split_whitespace().map(str::to_owned));
        }
        if let Some(Nodes::Names(listed)) = &request.hosts.nodes {
            names.extend_from_slice(listed);
        }
        names.extend(node);
        if request.hosts.node_count.is_some() {
            request.hosts.nodes = None;
        } else if !names.is_empty() {
            request.hosts.nodes = Some(Nodes::Names(names));
        }
        if let Some(distribution) = latency_dist {
            let mut latency = request.network.latency();
            let text = latency.base.to_string();
            let mean = text.rsplit(':').next().unwrap_or_default();
            latency.base = format!("{distribution}:{mean}").parse().map_err(Failure::Usage)?;
            request.network.latency = Some(latency);
        }
        Ok((request, given))
    }
}

impl Request {
    /// Reads the arguments of `assay run` as a fault plan records them, with `run` as their first word.
    pub fn of_command(words: &[String]) -> Result<Request, Failure> {
        let matches = RunArgs::augment_args(Command::new("run")).try_get_matches_from(words);
        let args = matches.and_then(|matches| RunArgs::from_arg_matches(&matches)).map_err(|error| {
            // The rest of the message is the usage of the command.
            let text = error.to_string();
            Failure::Usage(
                text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ").to_owned(),
            )
        })?;
        Ok(args.into_request()?.0)
    }
}
