//! The ready stores: the folders of `examples/` that have a system file, built into the program.

use crate::words::quote;
use program::SystemFile;

/// A ready store.
#[derive(Debug, PartialEq)]
pub(crate) struct Entry {
    pub(crate) name: &'static str,
    /// Name and text of each file that a run needs. The system file comes first.
    pub(crate) files: &'static [(&'static str, &'static str)],
    /// The text of its `findings.toml`.
    pub(crate) findings: &'static str,
}

/// Lists the stores, each with the files that it has besides the usual ones.
macro_rules! stores {
    ($($name:literal $(: $($more:literal)*)?;)*) => {
        pub(crate) const STORES: &[Entry] = &[$(Entry {
            name: $name,
            files: files!($name: "store.toml" "adapter.py" "maelstrom.py" $($($more)*)?),
            findings: include_str!(concat!("../stores/", $name, "/findings.toml")),
        }),*];
    };
}

macro_rules! files {
    ($name:literal: $($file:literal)*) => {
        &[$(($file, include_str!(concat!("../stores/", $name, "/", $file)))),*]
    };
}

stores! {
    "consul";
    "galera": "schema.sql" "start.sh";
    "mongodb": "admin.py";
    "mysql": "my.cnf" "schema.sql";
    "nats": "admin.py";
    "patroni": "can-fail-over.sh" "configure.py" "schema.sql";
    "postgresql": "schema.sql";
    "rabbitmq": "holds.sh";
    "redis": "torn-multi.sh";
    "redis-cluster";
    "redis-sentinel";
    "zookeeper": "java.sh";
}

impl Entry {
    pub(crate) fn named(name: &str) -> Option<&'static Entry> {
        STORES.iter().find(|store| store.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn system_file(&self) -> SystemFile {
        let mut file = SystemFile::built_in(self.files).expect("a test reads every system file");
        let assay = std::env::current_exe().map_or("assay".into(), |path| quote(&path.to_string_lossy()));
        file.set_export(&format!("{assay} init --store {} store.toml >/dev/null", self.name));
        file
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{collections::BTreeSet, fs, path::Path};

    fn names(folder: &Path) -> BTreeSet<String> {
        let all =
            fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        all.filter(|name| !["__pycache__", "store"].contains(&name.as_str())).collect()
    }

    #[test]
    fn every_example_with_a_system_file_is_built_in_whole() {
        let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("stores");
        let mut folders = names(&examples);
        folders.retain(|name| examples.join(name).join("store.toml").exists());
        assert_eq!(folders, STORES.iter().map(|store| store.name.to_owned()).collect());
        for store in STORES {
            let built_in =
                store.files.iter().map(|(name, _)| *name).chain(["findings.toml"]).map(str::to_owned);
            assert_eq!(names(&examples.join(store.name)), built_in.collect(), "{}", store.name);
        }
    }

    #[test]
    fn every_store_describes_itself() {
        for store in STORES {
            let file = store.system_file();
            assert!(!file.about.is_empty() && !file.workloads.0.is_empty(), "{}", store.name);
            assert!(file.default_faults().is_some(), "{}", store.name);
            for part in ["[[requires]]", "[server]", "[endpoints]", "CONFIG_TEXT", "\nclient = ", "\nuser = "]
            {
                assert!(
                    store.files.iter().any(|(_, text)| text.contains(part)),
                    "{} lacks {part}",
                    store.name
                );
            }
        }
    }
}
