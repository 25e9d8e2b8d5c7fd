//! The knowledge about a store in containers, from the file `compose.toml` in its folder of `examples/`.
//!
//! That file is a system file without `port`, `faults` and the services. Its last table, `[recognition]`, tells how to find those.

use crate::system_file::compose_source::Sources;
use regex_lite::Regex;
use remote::compose::Outline;
use serde::Deserialize;

const TABLE: &str = "\n[recognition]\n";
/// Whatever may stand before a program in a script, up to the folder of the program.
const BEFORE_PROGRAM: &str = r#"(?m)(?:^|[;&|]|\b(?:exec|then|else|do|nohup)\s|sh\s+-\w*c\s|\s-c\s|\b(?:gosu|su-exec)\s+\S+\s|entrypoint\S*\s|\btini\s+--\s)\s*["']?(?:[^\s=]*/)?"#;
const AFTER_PROGRAM: &str = r#"(?:[\s"';]|$)"#;

#[derive(Debug, PartialEq)]
pub struct KnownStore {
    pub name: &'static str,
    /// The text of its `compose.toml`.
    pub text: &'static str,
    /// The text of the system file of the ready store, if it has an adapter. Its `[[requires]]` apply here too.
    pub ready: &'static str,
    /// The names and texts of the files that its scripts run.
    pub programs: &'static [(&'static str, &'static str)],
}

/// The table `[recognition]`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Signs {
    /// The store that its servers also look like.
    pub(super) refines: Option<String>,
    /// The stores that it uses for its own purposes.
    #[serde(default)]
    pub(super) uses: Vec<String>,
    pub(super) servers: Role,
    /// Services that hold no data, and that faults must hit too.
    pub(super) helpers: Option<Role>,
    #[serde(default)]
    pub(super) needs_helpers: bool,
    /// A server with one of these follows or joins another.
    #[serde(default)]
    pub(super) joins: Sources,
    /// Servers that differ in it belong to different clusters.
    #[serde(default)]
    pub(super) cluster_name: Sources,
    /// If the key is there, only servers with one of these have a failover.
    pub(super) failover_if: Option<Sources>,
    pub(super) data_folder: Sources,
    pub(super) faults: Vec<String>,
    pub(super) forming: Option<Forming>,
}

/// Many files leave it to their user to form the cluster.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Forming {
    /// The cluster needs forming if a node has one of these.
    pub(super) needed_by: Sources,
    /// A service with one of these forms it.
    pub(super) done_by: Sources,
    /// Otherwise this becomes the `setup`.
    pub(super) script: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct Role {
    /// For the name of an image without its registry and tag, from a slash or its start to its end.
    images: Expression,
    /// For the name of the server's program, perhaps with arguments.
    programs: Expression,
    /// For the start of a command that the image's entry point gives to the server. Flags always are.
    arguments: Option<Expression>,
    /// If there are any, a service needs one of them too.
    #[serde(default)]
    only_if: Sources,
    /// For a part of the command that shows another role.
    unless: Option<Expression>,
    #[serde(default)]
    pub(super) port: Sources,
    pub(super) usual_port: Option<u16>,
}

#[derive(Deserialize)]
struct Expression(String);

impl Expression {
    fn is_in(&self, (before, after): (&str, &str), text: &str) -> bool {
        Regex::new(&format!("{before}(?:{}){after}", self.0))
            .expect("a test tries all expressions")
            .is_match(text)
    }
}

impl KnownStore {
    pub(super) fn signs(&self) -> Signs {
        #[derive(Deserialize)]
        struct File {
            recognition: Signs,
        }
        toml::from_str::<File>(self.text).expect("a test reads all files").recognition
    }

    /// The keys of the system file, and its tables.
    pub(super) fn parts(&self) -> (&'static str, String) {
        let own = self.text.split(TABLE).next().unwrap_or_default();
        let first_table = own.find("\n\n[").into_iter().chain(own.find("\n\n#")).min();
        let (keys, tables) = own.split_at(first_table.unwrap_or(own.len()));
        let of_clients =
            self.ready.split("\n[[requires]]\n").skip(1).filter(|table| !table.contains("server-only"));
        (keys, of_clients.fold(tables.to_owned(), |text, table| format!("{text}\n[[requires]]\n{table}")))
    }
}

impl Role {
    pub(super) fn have_image_of(&self, service: &Outline) -> bool {
        service.images.iter().any(|image| self.images.is_in(("(?:^|/)", "$"), image))
    }

    /// The image of a store also runs its tools. It runs the server unless a command replaces that, and a script in the image may too.
    pub(super) fn run_in(&self, service: &Outline) -> bool {
        let command = service.start.trim();
        let calls = |program: &Expression| program.is_in((BEFORE_PROGRAM, AFTER_PROGRAM), command);
        let keeps_server = || {
            command.is_empty()
                || command.starts_with('-')
                || self
                    .arguments
                    .as_ref()
                    .is_some_and(|arguments| arguments.is_in(("^", AFTER_PROGRAM), command))
                || calls(&Expression(
                    r"(?:(?:ba)?sh\s+)?\S*(?:entrypoint|run|start|launch)[\w-]*\.sh".to_owned(),
                ))
        };
        (calls(&self.programs) || !service.is_job && self.have_image_of(service) && keeps_server())
            && (self.only_if.is_empty() || self.only_if.find([service]).is_some())
            && !self.unless.as_ref().is_some_and(|other| other.is_in(("", ""), command))
    }
}
