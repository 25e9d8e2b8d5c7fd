//! The stores that Assay recognises in compose files: the folders of `examples/` that have a `compose.toml`.

use crate::failure::Failure;
use crate::rootless::join_rootless_daemon;
use cluster::task::WaitFor;
use external::SystemFile;
use external::recognition::{self, Hints, KnownStore, Recognised};
use parking_lot::Mutex;
use remote::compose::{Files, Outline};
use std::path::{self, Path};
use tokio::runtime::Builder;

/// Lists the stores, each with the programs of its adapter. `+` adds the requirements of the ready store.
macro_rules! known {
    ($($name:literal $(+ $ready:literal)? $(: $($program:literal)*)?;)*) => {
        pub const KNOWN: &[KnownStore] = &[$(KnownStore {
            name: $name,
            text: include_str!(concat!("../../stores/", $name, "/compose.toml")),
            ready: concat!($(include_str!(concat!("../../stores/", $name, "/", $ready)))?),
            programs: &[$($(($program, include_str!(concat!("../../stores/", $name, "/", $program)))),*)?],
        }),*];
    };
}

known! {
    "cockroachdb";
    "consul" + "store.toml": "adapter.py" "maelstrom.py";
    "etcd": "adapter.py" "maelstrom.py";
    "galera";
    "minio" + "store.toml": "adapter.py" "maelstrom.py";
    "mongodb" + "store.toml": "adapter.py" "maelstrom.py";
    "mysql";
    "nats" + "store.toml": "adapter.py" "admin.py" "maelstrom.py";
    "patroni";
    "postgresql";
    "rabbitmq" + "store.toml": "adapter.py" "maelstrom.py";
    "redis";
    "redis-cluster";
    "redis-sentinel";
    "zookeeper" + "store.toml": "adapter.py" "maelstrom.py";
}

/// A store in compose files, like a ready one.
#[derive(Debug)]
pub struct Found {
    /// For the results.
    pub name: String,
    pub file: SystemFile,
    pub assumptions: Vec<String>,
}

/// Looks for a known store. `None` if there is none, and the hints name none.
///
/// # Errors
/// If compose refuses the files, or the user must choose between stores or clusters.
pub fn recognise(files: &Files, hints: &Hints) -> Result<Option<Recognised>, Failure> {
    let usage = |why: String| Failure::Usage(why);
    let first =
        files.list().map_err(|error| usage(error.to_string()))?.into_iter().next().unwrap_or_default();
    let named = [&hints.nodes[..], &hints.targets].concat();
    let services = Builder::new_current_thread().enable_all().build()?.wait_for(Outline::all(files, &named));
    let services = services.map_err(|error| usage(error.to_string()))?;
    recognition::recognise(KNOWN, &services, hints)
        .map_err(|error| usage(format!("{}: {error}", first.display())))
}

/// The store of `--compose-file`. The first call for these arguments asks compose, and must come before any thread starts.
pub(crate) fn find(files: Files, mut hints: Hints) -> Result<&'static Found, Failure> {
    static FOUND: Mutex<Vec<(Files, Hints, &Found)>> = Mutex::new(Vec::new());
    // The scripts of a built-in file run in the folder of the run.
    hints.files = files.paths.iter().map(path::absolute).collect::<Result<_, _>>()?;
    let mut all = FOUND.lock();
    if let Some((_, _, found)) = all.iter().find(|(same, given, _)| *same == files && *given == hints) {
        return Ok(found);
    }
    let first =
        files.list().map_err(|error| Failure::Usage(format!("--compose-file: {error}")))?.swap_remove(0);
    let first = first.strip_prefix(".").unwrap_or(&first).display();
    join_rootless_daemon()?;
    let Recognised { store, system_file, summary, remarks } = recognise(&files, &hints)?.ok_or_else(|| {
        Failure::Usage(format!(
            "{first}: no service runs a store that Assay knows. For a relative or another image of such a store, name it with \
             --store; for your own store, `assay init` writes a system file and an adapter"
        ))
    })?;
    let assumed = format!("assumed {summary}; `assay init` writes that into a file that you can change");
    let assumptions = [vec![assumed], remarks].concat();
    let texts = [&[("store.toml", &*system_file.leak())], store.programs].concat();
    let file = SystemFile::built_in(texts.leak()).map_err(|error| Failure::Usage(error.to_string()))?;
    let found = Box::leak(Box::new(Found { name: format!("{} in {first}", store.name), file, assumptions }));
    all.push((files, hints, found));
    Ok(found)
}

impl Found {
    pub(crate) fn system_file(&'static self) -> (SystemFile, &'static Path) {
        (self.file.clone(), Path::new(&self.name))
    }
}

#[cfg(test)]
mod tests;
