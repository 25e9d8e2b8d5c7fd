//! The instructions of a service's Dockerfile that tell what it runs. Source: Dockerfile reference.

use super::config::Config;
use super::files::Variables;
use super::mapping::entries;
use checker::text_file::read_configuration;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Those of its last stage. It is empty for a service that builds no image.
#[derive(Debug, Default)]
pub(super) struct Dockerfile {
    pub(super) base: Option<String>,
    pub(super) variables: Variables,
    pub(super) entrypoint: Value,
    pub(super) command: Value,
    /// Each place in the image, with the file or folder of this machine that is copied there.
    pub(super) copies: Vec<(PathBuf, PathBuf)>,
}

impl Dockerfile {
    /// A service also has the Dockerfile of another one that builds its image.
    pub(super) fn of(config: &Config, service: &Value) -> Dockerfile {
        let builds_it = |other: &&Value| service["image"].is_string() && other["image"] == service["image"];
        let mut builders =
            [service].into_iter().chain(config.services().map(|(_, other)| other).filter(builds_it));
        let Some(build) = builders.find_map(|builder| builder.get("build")) else {
            return Dockerfile::default();
        };
        let context = config.folder.join(build.as_str().or(build["context"].as_str()).unwrap_or("."));
        let file = context.join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
        let inline = build["dockerfile_inline"].as_str().map(|text| text.replace("$$", "$"));
        let text = inline.unwrap_or_else(|| read_configuration(&file).unwrap_or_default());
        let arguments = entries(&build["args"])
            .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
        Dockerfile::parse(&text, &context, arguments.collect())
    }

    fn parse(text: &str, context: &Path, mut arguments: Variables) -> Dockerfile {
        let mut file = Dockerfile::default();
        let mut folder = PathBuf::from("/");
        for line in text.replace("\r\n", "\n").replace("\\\n", " ").lines() {
            let Some((instruction, rest)) = line.trim().split_once(char::is_whitespace) else { continue };
            let put = |text: String, (name, value): (&String, &String)| {
                text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value)
            };
            // In reverse, a name comes before those that begin it.
            let resolved =
                arguments.iter().rev().chain(file.variables.iter().rev()).fold(rest.to_owned(), put);
            let mut words =
                serde_json::from_str(&resolved).ok().or_else(|| shlex::split(&resolved)).unwrap_or_default();
            let is_of_stage = words.iter().any(|word| word.starts_with("--from"));
            words.retain(|word| !word.starts_with("--"));
            let command = || serde_json::from_str(rest).unwrap_or_else(|_| Value::from(rest.trim()));
            let pairs = words.iter().filter_map(|word| word.split_once('='));
            let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
            match (&*instruction.to_ascii_uppercase(), &words[..]) {
                ("FROM", [base, ..]) => {
                    file = Dockerfile { base: Some(base.clone()), ..Dockerfile::default() }
                }
                ("ARG", _) => arguments = pairs.chain(arguments).collect(),
                ("ENV", [name, value @ ..]) if !name.contains('=') => {
                    file.variables.insert(name.clone(), value.join(" "));
                }
                ("ENV", _) => file.variables.extend(pairs),
                ("WORKDIR", [path]) => folder.push(path),
                ("ENTRYPOINT", _) => file.entrypoint = command(),
                ("CMD", _) => file.command = command(),
                ("COPY" | "ADD", [sources @ .., target]) if !is_of_stage => {
                    for source in sources.iter().map(|source| context.join(source.trim_start_matches('/'))) {
                        let mut place = folder.join(target);
                        if source.is_file() && target.ends_with(['/', '.']) {
                            place.extend(source.file_name());
                        }
                        file.copies.push((place, source));
                    }
                }
                _ => {}
            }
        }
        file
    }
}
