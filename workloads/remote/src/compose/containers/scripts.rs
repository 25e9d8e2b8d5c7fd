//! Commands that run scripts in the container of a node.

use super::super::labels::PROJECT;
use super::description::Description;
use cluster::testbed::{RunAs, Script};
use std::process::Command;

/// Runs a script in a container that runs. Without a user or a folder, it gets those of the container.
pub(super) fn inside(container: &Description, script: &Script) -> Command {
    let mut command = docker("exec", script, &[]);
    command.args([&container.name, "sh", "-euc", &script.text]);
    command
}

/// Runs a script for a container that does not run: in a new one with its image and volumes, and without a network.
pub(super) fn beside(project: &str, container: &Description, script: &Script) -> Command {
    let settings = &container.settings;
    let variables = settings["Env"].as_array().into_iter().flatten().map(|variable| ("env", variable));
    let own = variables.chain([("user", &settings["User"]), ("workdir", &settings["WorkingDir"])]);
    let mut options: Vec<String> = own
        .filter_map(|(flag, value)| {
            Some(format!("--{flag}={}", value.as_str().filter(|value| !value.is_empty())?))
        })
        .collect();
    options.extend(["--rm", "--network=none", "--no-healthcheck", "--entrypoint=sh"].map(str::to_owned));
    options.extend([format!("--label={PROJECT}={project}"), format!("--volumes-from={}", container.name)]);
    let mut command = docker("run", script, &options);
    command.args([settings["Image"].as_str().unwrap_or_default(), "-euc", &script.text]);
    command
}

/// Runs the container's health check; `None` if it has none. Docker's own result may be 30 s old.
pub(super) fn health_check(container: &Description) -> Option<Command> {
    let test = container.settings["Healthcheck"]["Test"].as_array()?;
    let mut words = test.iter().filter_map(|word| word.as_str());
    let mut command = Command::new("docker");
    match words.next()? {
        "CMD" => command.args(["exec", &container.name]),
        "CMD-SHELL" => command.args(["exec", &container.name, "/bin/sh", "-c"]),
        _ => return None,
    };
    command.args(words);
    Some(command)
}

/// The script's options come last, so that they override the others.
fn docker(subcommand: &str, script: &Script, options: &[String]) -> Command {
    let mut command = Command::new("docker");
    command.arg(subcommand).args(options);
    command.args(script.variables.iter().map(|(name, value)| format!("--env={name}={value}")));
    if script.stdin.is_some() {
        command.arg("--interactive");
    }
    if script.folder.is_absolute() {
        command.arg("--workdir").arg(&script.folder);
    }
    if let Some(RunAs::User(user) | RunAs::Mapped(user)) = &script.user {
        command.args(["--user", &user.name]);
    }
    command
}
