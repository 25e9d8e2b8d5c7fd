//! What the files and the local images tell about a service, before it runs.

use super::super::host::{Compose, docker};
use super::config::{Config, count};
use super::contents::Contents;
use super::dockerfile::Dockerfile;
use super::files::{Files, Variables};
use super::mapping::entries;
use super::mounts::Mount;
use super::services;
use cluster::ClusterError;
use regex_lite::{Captures, Regex};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

/// Words in the names of services that end after their work.
const JOBS: [&str; 4] = ["init", "setup", "migrate", "client"];

/// `$NAME`, `${NAME}` or `${NAME:-DEFAULT}`, and the content of a file as `$(cat PATH)`.
static SUBSTITUTION: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\$(\w+)|\$\{(\w+)(?::?-([^}]*))?\}|\$\(cat ([^\s)]+)\)").expect("it is valid")
});

#[derive(Clone, Debug, Default)]
pub struct Outline {
    pub name: String,
    /// The other names under which the services reach it.
    pub aliases: Vec<String>,
    pub containers: u64,
    /// Whether it is on a network, and so can be a node.
    pub has_address: bool,
    /// Whether its name, or a service that waits for its end, says that it does not keep running.
    pub is_job: bool,
    pub depends_on: Vec<String>,
    /// Services with equal origins run the same image.
    pub origin: String,
    /// Its image, and the base of its build. They have no tags.
    pub images: Vec<String>,
    /// As a script, with the text of the scripts that it calls and the values of variables. Empty if the image decides.
    pub command: String,
    /// The part of `command` that chooses the program. A script at the entry point may be able to start several.
    pub start: String,
    pub health_check: String,
    /// Those of the image too. `NAME_FILE` also sets `NAME`, as in most images.
    pub variables: Variables,
    /// The text of its configuration files, without comments.
    pub configuration: String,
    /// The folders in its container that are writable volumes.
    pub volumes: Vec<String>,
    /// The ports in its container that it publishes or exposes.
    pub ports: Vec<u16>,
    /// Those that its image exposes.
    pub image_ports: Vec<u16>,
}

impl Outline {
    /// The services of the active profiles, and the `named` ones.
    ///
    /// # Errors
    /// If docker or compose is missing, or the files have a mistake.
    pub async fn all(files: &Files, named: &[String]) -> Result<Vec<Outline>, ClusterError> {
        files.list()?;
        let config = Config::read(Compose::find().await?, files, named).await?;
        let mut images: BTreeMap<String, Value> = BTreeMap::new();
        for (_, service) in config.services() {
            if let Some(image) = base_image(service, &Dockerfile::of(&config, service))
                && !images.contains_key(&image)
            {
                // The image may not have been pulled yet.
                let found = docker(["image", "inspect", "--format", "{{json .Config}}", "--", &image]).await;
                images.insert(image, serde_json::from_str(&found.unwrap_or_default()).unwrap_or_default());
            }
        }
        Ok(Outline::in_config(&config, &images))
    }

    /// The services of a file in the form that compose prints, without a look at images. Its paths are relative to `folder`.
    ///
    /// # Errors
    /// If it is no YAML.
    pub fn in_text(text: &str, folder: &Path) -> Result<Vec<Outline>, ClusterError> {
        Ok(Outline::in_config(&Config::parse(text, folder)?, &BTreeMap::new()))
    }

    /// `images` has the `Config` of each local image.
    fn in_config(config: &Config, images: &BTreeMap<String, Value>) -> Vec<Outline> {
        let running = config.services().filter(|(_, service)| count(service) > 0);
        running.map(|(name, _)| Outline::of(config, name, images)).collect()
    }

    fn of(config: &Config, name: &str, images: &BTreeMap<String, Value>) -> Outline {
        let service = config.service(name);
        let dockerfile = Dockerfile::of(config, service);
        let image =
            base_image(service, &dockerfile).and_then(|base| images.get(&base)).unwrap_or(&Value::Null);
        let contents = Contents::of(config, service, &dockerfile);
        let variables = variables(service, image, &dockerfile, &contents);
        let own = |key: &str| (!service[key].is_null()).then(|| script(&service[key]).replace("$$", "$"));
        // An entry point of the service also replaces the image's command.
        let parts = match own("entrypoint") {
            Some(entrypoint) => [entrypoint, own("command").unwrap_or_default()],
            None => [script(&dockerfile.entrypoint), own("command").unwrap_or(script(&dockerfile.command))],
        };
        let substitute = |text: &str| substituted(text, &variables, &contents);
        let (command, configuration) = contents.resolve(&substitute(parts.join(" ").trim()));
        let names_program = |command: &String| {
            command.split(' ').next().is_some_and(|word| !word.starts_with('-') && !word.contains(['.', '/']))
        };
        let is_dispatched = service["entrypoint"].is_null() && parts[0].contains(".sh");
        let start = match own("command").filter(names_program) {
            Some(own) if is_dispatched => contents.resolve(&substitute(&own)).0,
            Some(_) | None => command.clone(),
        };
        let is_folder = |mount: &Mount| mount.path().is_none_or(|path| !Path::new(&path).is_file());
        let writable = Mount::all_of(service).filter(|mount| mount.is_writable && is_folder(mount));
        let mut volumes: Vec<String> = Vec::new();
        let declared = entries(&image["Volumes"]).map(|(path, _)| path.clone());
        for path in writable.map(|mount| mount.target).chain(declared) {
            let path = path.trim_end_matches('/').to_owned();
            volumes.extend((!volumes.contains(&path)).then_some(path));
        }
        let listed = ["ports", "expose"].into_iter().filter_map(|key| service[key].as_array()).flatten();
        let mut waits = config.services().map(|(_, other)| &other["depends_on"][name]["condition"]);
        let names = service["image"].as_str().into_iter().chain(dockerfile.base.as_deref());
        Outline {
            name: name.to_owned(),
            aliases: services::aliases(config, name),
            containers: count(service),
            has_address: config.replicas(&[name.to_owned()]).is_ok(),
            is_job: name.split(['-', '_']).any(|word| JOBS.contains(&word))
                || waits.any(|condition| condition == "service_completed_successfully"),
            depends_on: entries(&service["depends_on"]).map(|(name, _)| name.clone()).collect(),
            origin: format!("{} {}", service["image"], service["build"]),
            images: names.map(without_tag).collect(),
            command: substitute(&command),
            start: substitute(&start),
            health_check: script(&service["healthcheck"]["test"]),
            configuration: substitute(&configuration),
            volumes,
            ports: listed.filter_map(inner_port).collect(),
            image_ports: entries(&image["ExposedPorts"])
                .filter_map(|(port, _)| inner_port(&port.as_str().into()))
                .collect(),
            variables,
        }
    }
}

/// The image whose settings the containers of a service inherit.
fn base_image(service: &Value, dockerfile: &Dockerfile) -> Option<String> {
    dockerfile.base.clone().or_else(|| service["image"].as_str().map(str::to_owned))
}

/// A colon before the last slash belongs to the port of a registry.
fn without_tag(image: &str) -> String {
    let image = image.split('@').next().unwrap_or(image);
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(image, |(name, _)| name).to_owned()
}

fn variables(service: &Value, image: &Value, dockerfile: &Dockerfile, contents: &Contents) -> Variables {
    let of_image =
        image["Env"].as_array().into_iter().flatten().filter_map(|pair| pair.as_str()?.split_once('='));
    let mut all: Variables = of_image.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    all.extend(dockerfile.variables.clone());
    for (name, value) in entries(&service["environment"]).filter(|(_, value)| !value.is_null()) {
        let value = value.as_str().map_or_else(|| value.to_string(), |text| text.replace("$$", "$"));
        all.insert(name.clone(), value);
    }
    let in_files = all.iter().filter_map(|(name, path)| {
        Some((name.strip_suffix("_FILE")?.to_owned(), contents.read(path)?.trim_end().to_owned()))
    });
    let in_files: Variables = in_files.collect();
    all.extend(in_files);
    all
}

/// A command, which is a text or a list of words, as a shell would read it.
fn script(command: &Value) -> String {
    let Some(words) = command.as_array() else { return command.as_str().unwrap_or_default().to_owned() };
    let mut text = String::new();
    for word in words.iter().map(|word| word.as_str().map_or_else(|| word.to_string(), str::to_owned)) {
        let mut earlier = text.split_whitespace().rev();
        let is_script = earlier.next().is_none_or(|flag| flag.starts_with('-') && flag.ends_with('c'))
            && earlier.find(|word| !word.starts_with('-')).is_none_or(|program| program.ends_with("sh"));
        let quote = if word.contains('\'') { '"' } else { '\'' };
        let is_plain = !word.is_empty()
            && !word.contains(|letter: char| letter.is_whitespace() || "'\";".contains(letter));
        text += &if is_plain || is_script { format!("{word} ") } else { format!("{quote}{word}{quote} ") };
    }
    text.trim_end().to_owned()
}

/// Unknown variables stay as they are.
fn substituted(text: &str, variables: &Variables, contents: &Contents) -> String {
    let value = |found: &Captures<'_>| {
        let of_name = found.get(1).or(found.get(2)).and_then(|name| variables.get(name.as_str()).cloned());
        let of_file = || Some(contents.read(found.get(4)?.as_str())?.trim_end().to_owned());
        let default = found.get(3).map_or(&found[0], |default| default.as_str());
        of_name.or_else(of_file).unwrap_or_else(|| default.to_owned())
    };
    SUBSTITUTION.replace_all(&text.replace("\\\n", " "), value).into_owned()
}

/// The container's port in an entry of `ports` or `expose`.
fn inner_port(entry: &Value) -> Option<u16> {
    match entry.as_str() {
        Some(text) => text.rsplit(':').next()?.split(['/', '-']).next()?.parse().ok(),
        None => entry.as_u64().or(entry["target"].as_u64())?.try_into().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn build_mounts_and_secrets_are_read() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("conf")).unwrap();
        for (name, text) in [
            (
                "Dockerfile",
                "ARG TAG=7\nFROM host:5000/db:${TAG}\nENV SIZE=2 \\\n  MODE=a\nCOPY start.sh /bin/\nCMD [\"/bin/start.sh\"]",
            ),
            ("start.sh", "#!/bin/sh\n# a comment\nexec db /etc/db/one.conf --password \"$PASSWORD\""),
            ("conf/one.conf", "size $SIZE"),
            ("conf/two.conf", "size 9"),
            ("secret", "s3\n"),
        ] {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let text = "{services: {db: {build: ., volumes: ['./conf:/etc/db:ro', 'data:/data/'], secrets: [own], \
                    environment: {PASSWORD_FILE: /run/secrets/own}, ports: ['1:2/tcp']}}, secrets: {own: {file: secret}}}";
        let [db] = &Outline::in_text(text, folder.path()).unwrap()[..] else { panic!("it has one service") };
        assert_eq!(db.images, ["host:5000/db"]);
        assert_eq!(db.command.trim(), "exec db /etc/db/one.conf --password \"s3\"");
        assert_eq!(db.configuration.trim(), "size 2");
        assert_eq!((&db.volumes[..], &db.ports[..]), (&["/data".to_owned()][..], &[2][..]));
    }

    #[test]
    fn only_the_script_of_a_shell_stays_unquoted() {
        let of = |words: &[&str]| script(&words.to_vec().into());
        assert_eq!(of(&["sh", "-ec", "a b; c"]), "sh -ec a b; c");
        assert_eq!(of(&["db", "-c", "names=a b", "--save", ""]), "db -c 'names=a b' --save ''");
    }
}
