//! Programs, system files and compose files as targets.

use super::args::BenchArgs;
use external::{Chosen, SystemFile, WorkloadName};
use load::{Adapters, Size, Workload};
use run::failure::Failure;
use run::ready_stores::Entry;
use run::request;
use run::request::{Request, Running, StoreName};
use serde_json::json;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;

/// The words before the colon in `--vs`.
const KINDS: [&str; 10] =
    ["url", "endpoints", "image", "compose-file", "env", "store", "system-file", "program", "etcd", "assay"];

/// The flags that name one system behind the protocol.
pub(crate) struct Subject {
    pub store: request::Store,
    pub running: Running,
    pub url: Option<String>,
}

impl BenchArgs {
    /// The flags that mean the same in `assay run`.
    pub(crate) fn request(&self) -> Request {
        Request::default().with(|request| {
            request.series.is_of_bench = true;
            request.store.clone_from(&self.store);
            request.network.clone_from(&self.network);
            request.guarantee.clone_from(&self.guarantee);
            request.load = request::Load { workload: None, ..self.run.load.clone() };
            request.faults.clone_from(&self.run.faults);
            request.faults.names.get_or_insert_with(|| "none".to_owned());
        })
    }

    pub(crate) fn first_subject(&self) -> Subject {
        Subject {
            store: self.store.clone(),
            running: Running { access: self.access.clone(), ..self.run.running.clone() },
            url: self.http.url.clone(),
        }
    }

    /// Lets `--vs` leave out the kind of its system, if that is a URL or a running store like the first one.
    pub(crate) fn with_kind_of_second(&self) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        let Some(text) = &self.vs else { return Ok(args) };
        let first_word = text.split(':').next().unwrap_or_default();
        let kind = if KINDS.contains(&first_word)
            && (text.contains(':') || ["etcd", "assay"].contains(&first_word))
        {
            return Ok(args);
        } else if self.http.url.is_some() {
            "url"
        } else if !self.run.running.endpoints.is_empty() && text.contains(':') {
            "endpoints"
        } else {
            // The text may be a URL with a password.
            return Err(Failure::Usage(format!(
                "--vs: there is no store `{first_word}`; write store:NAME, system-file:FILE, program:FILE, compose-file:FILE, etcd, \
                 etcd:FOLDER, assay or assay:PROGRAM, or change the first system with url:URL, endpoints:ADDRESSES, env:NAME=VALUE or \
                 image:SERVICE=IMAGE"
            )));
        };
        args.vs = Some(format!("{kind}:{text}"));
        Ok(args)
    }

    /// Names `--vs` in a failure of the second system, which has got its address like a first one.
    pub(crate) fn blame_second(&self, failure: Failure) -> Failure {
        failure.map(|text| text.replace("--endpoints:", "--vs:"))
    }

    pub(crate) fn second_store(&self) -> Result<Option<request::Store>, Failure> {
        Ok(self.second_subject()?.map(|subject| subject.store))
    }

    /// The system of `--vs`, unless it has etcd's API.
    pub(crate) fn second_subject(&self) -> Result<Option<Subject>, Failure> {
        let Some((kind, rest)) = self.vs.as_deref().and_then(|text| text.split_once(':')) else {
            return Ok(None);
        };
        let mut subject = self.first_subject();
        let Subject { store, running, .. } = &mut subject;
        let file = PathBuf::from(rest);
        let needs = |flag| Err(Failure::Usage(format!("--vs {kind}:... needs {flag} for the first system")));
        match kind {
            "url" if self.http.url.is_none() => return needs("--url"),
            "url" => subject = self.with_other_url(rest)?.first_subject(),
            "endpoints" if store.has_system_file() && !running.endpoints.is_empty() => {
                running.endpoints = rest.split(',').map(str::to_owned).collect();
            }
            "env" if !store.has_system_file() && store.compose_file.is_empty() && store.program.is_none() => {
                return needs("--system-file, --compose-file or --program");
            }
            "env" => {
                let changed = variables(rest)?;
                store.env.retain(|(name, _)| changed.iter().all(|(other, _)| other != name));
                store.env.extend(changed);
            }
            "compose-file" | "image" if store.compose_file.is_empty() => return needs("--compose-file"),
            "compose-file" => store.compose_file = vec![file],
            "image" => store.compose_file.push(file_with_images(rest)?),
            "store" | "system-file" | "program" => {
                *store = request::Store { env: store.env.clone(), ..request::Store::default() };
                *running = Running::default();
                running.access.quota = self.access.quota;
                match kind {
                    "store" => store.name = Some(StoreName::named(ready_store(rest)?.name.to_owned())),
                    "program" => store.program = Some(file),
                    _ => store.system_file = Some(file),
                }
            }
            _ => return Ok(None),
        }
        Ok(Some(subject))
    }

    /// Whether a system of this command speaks the protocol.
    pub(crate) fn has_adapters(&self) -> bool {
        self.store.speaks_protocol() || matches!(self.second_store(), Ok(Some(_)))
    }

    /// Whether every system of this command has a built-in driver.
    pub(crate) fn has_drivers(&self) -> bool {
        self.files_with_drivers().is_some()
    }

    /// The names of the requests that the system files of all systems have.
    pub(crate) fn named_requests(&self) -> Vec<String> {
        let mut lists = self.files_with_drivers().into_iter().flatten().map(|file| file.bench_requests());
        let mut names = lists.next().unwrap_or_default();
        lists.for_each(|others| names.retain(|name| others.contains(name)));
        names
    }

    /// `None` unless each system has one. A mistake in a file is reported when the store is set up.
    fn files_with_drivers(&self) -> Option<Vec<SystemFile>> {
        let second = self.second_store().ok()?;
        if second.is_none() && self.vs.is_some() {
            return None;
        }
        let with_driver = |store| system_file(store).ok()?.filter(SystemFile::has_driver);
        std::iter::once(&self.store).chain(&second).map(with_driver).collect()
    }

    /// The workload of the protocol that `--workload` names, if it applies.
    pub(crate) fn own_workload(&self) -> Option<Chosen> {
        // A mistake in a file is reported when the store is set up.
        let request = self.request();
        let tables = system_file(&self.store).and_then(|file| request.tables(file.as_ref()));
        request.choose(&tables.unwrap_or_default(), self.workload_name()).filter(|_| self.has_adapters())
    }

    /// Without `--workload`, mixes the named requests of a file, or chooses the first workload of a file that has none for `lin-kv`.
    pub(crate) fn with_workload_of_file(&self) -> Result<BenchArgs, Failure> {
        let mut args = self.clone();
        let requests = self.named_requests();
        if args.run.load.workload.is_none() && !requests.is_empty() {
            args.run.load.workload = Some("mix".to_owned());
            args.mix.get_or_insert_with(|| requests.join(","));
        }
        if args.run.load.workload.is_none() && args.store.speaks_protocol() {
            let file = system_file(&args.store)?;
            let mut names = self.request().tables(file.as_ref())?.names();
            names.extend(file.iter().flat_map(|file| file.promises.keys()).map(|name| name.name()));
            let of_file = names.first().copied().filter(|_| !names.contains(&WorkloadName::LinKv.name()));
            args.run.load.workload = self.request().workload_of_model()?.or(of_file).map(str::to_owned);
        }
        Ok(args)
    }

    /// Adapts a named workload to adapters: its values are integers unless it has a size of its own.
    pub(crate) fn with_integers(&self, workload: Workload) -> Workload {
        let is_usual = Workload::named("put").is_ok_and(|usual| usual.values == workload.values);
        let values = if is_usual && self.has_adapters() {
            Size::Constant(Adapters::INTEGER_BYTES)
        } else {
            workload.values
        };
        Workload { values, ..workload }
    }

    /// Whether this process must stay in the machine's network, which its own namespaces would hide.
    pub(crate) fn needs_own_network(&self) -> Result<bool, Failure> {
        let is_running = |system: &str| system.starts_with("endpoints:");
        let mut needs = self.metrics.is_some() || is_running(&self.first_system());
        needs |= self.vs.as_deref().is_some_and(is_running);
        for store in std::iter::once(self.store.clone()).chain(self.second_store()?) {
            needs |= has_containers(&store)?;
        }
        Ok(needs)
    }
}

fn ready_store(name: &str) -> Result<&'static Entry, Failure> {
    Entry::named(name).ok_or_else(|| {
        Failure::Usage(format!("--vs store:{name}: there is no such store; `assay list` shows them"))
    })
}

/// Reads the system file, before the kind of its hosts is known.
fn system_file(store: &request::Store) -> Result<Option<SystemFile>, Failure> {
    Ok(store.read_system_file()?.map(|(file, _)| file))
}

pub(crate) fn has_containers(store: &request::Store) -> Result<bool, Failure> {
    Ok(!store.compose_file.is_empty()
        || system_file(store)?.is_some_and(|file| file.image.is_some() || file.compose_files().is_some()))
}

/// Writes a compose file that replaces images, for `SERVICE=IMAGE,SERVICE=IMAGE`. Its name follows from its text, since each process of a
/// comparison asks for it.
fn file_with_images(text: &str) -> Result<PathBuf, Failure> {
    let mut services = serde_json::Map::new();
    for part in text.split(',') {
        let names = part.split_once('=').filter(|(service, image)| !service.is_empty() && !image.is_empty());
        let (service, image) =
            names.ok_or_else(|| Failure::Usage(format!("--vs image:{text}: write image:SERVICE=IMAGE")))?;
        services.insert(service.to_owned(), json!({ "image": image }));
    }
    // JSON is YAML.
    let content = json!({ "services": services }).to_string();
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    let file =
        std::path::absolute(run::out::results()?)?.join(format!("images-{:016x}.yml", hasher.finish()));
    if !fs::read_to_string(&file).is_ok_and(|found| found == content) {
        fs::write(&file, content)?;
    }
    Ok(file)
}

/// Parses `NAME=VALUE,NAME=VALUE`. A value may contain commas.
fn variables(text: &str) -> Result<Vec<(String, String)>, Failure> {
    let mut all: Vec<(String, String)> = Vec::new();
    for part in text.split(',') {
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        match (part.split_once('=').filter(|(name, _)| is_name(name)), all.last_mut()) {
            (Some((name, value)), _) => all.push((name.to_owned(), value.to_owned())),
            (None, Some((_, value))) => value.extend([",", part]),
            (None, None) => return Err(Failure::Usage(format!("--vs env:{text}: write env:NAME=VALUE"))),
        }
    }
    Ok(all)
}
