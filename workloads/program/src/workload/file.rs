//! Workloads with their settings, as tables of a workload file or a system file.

use super::{Mix, WorkloadName};
use crate::toml_file::{self, SystemError};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, Error as _, MapAccess, Visitor},
};
use std::{collections::BTreeMap, fmt, path::Path};

/// Workloads with settings that apply to them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workloads(pub BTreeMap<WorkloadName, Mix>);

impl Workloads {
    /// Reads a workload file.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake. The text names the line.
    pub fn read(path: &Path) -> Result<Workloads, SystemError> {
        const REMEDY: &str = "write a table for each workload, such as [lin-kv]";
        let all: Workloads = toml_file::read(path, REMEDY)?;
        if all.0.is_empty() {
            return Err(SystemError(format!("{}: the file names no workload; {REMEDY}", path.display())));
        }
        Ok(all)
    }
}

impl<'de> Deserialize<'de> for Workloads {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Workloads, D::Error> {
        deserializer.deserialize_map(Tables)
    }
}

struct Tables;

impl<'de> Visitor<'de> for Tables {
    type Value = Workloads;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table for each workload, such as [workloads.lin-kv]")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut tables: A) -> Result<Workloads, A::Error> {
        let mut all = BTreeMap::new();
        while let Some(workload) = tables.next_key()? {
            all.insert(workload, tables.next_value_seed(Table(workload))?);
        }
        Ok(Workloads(all))
    }
}

/// Checks the settings while they are parsed, so that an error has the line of its table.
struct Table(WorkloadName);

impl<'de> DeserializeSeed<'de> for Table {
    type Value = Mix;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Mix, D::Error> {
        let (mix, definition) = (Mix::deserialize(deserializer)?, self.0.definition());
        mix.check(definition.settings, definition.weights).map_err(D::Error::custom)?;
        Ok(mix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use std::collections::BTreeSet;

    fn read(text: &str) -> Result<Workloads, SystemError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, text).unwrap();
        Workloads::read(file.path())
    }

    #[test]
    fn settings_change_the_requests() {
        let text = "[lin-kv]\nkeys = 2\nuses-per-key = 1000\nvalue-bytes = 30\nmix = { read = 1, write = 9 }";
        let mut workload = WorkloadName::LinKv.create(&read(text).unwrap().0[&WorkloadName::LinKv]);
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let requests: Vec<_> = (0..1000).map(|_| workload.next(&mut rng)).collect();
        let written: BTreeSet<&str> = requests.iter().filter_map(|request| request.value.as_str()).collect();
        assert!((850..950).contains(&written.len()), "{} different values", written.len());
        assert!(written.iter().all(|value| value.len() == 30));
        assert_eq!(requests.iter().map(|request| &request.key).collect::<BTreeSet<_>>().len(), 2);
    }

    #[test]
    fn mistakes_name_their_line_and_the_remedy() {
        for (text, line, remedy) in [
            ("[lin-vk]", 2, "did you mean `lin-kv`?"),
            ("[lin-kv]\nkyes = 1", 3, "did you mean `keys`?"),
            ("[lin-kv]\nkeys = 0", 2, "choose 1 to 1000"),
            ("[lin-kv]\nsteps = 3", 2, "`steps` does not apply"),
            ("[lin-kv]\nmix = { raed = 1 }", 2, "did you mean `read`?"),
            ("[lin-kv]\nmix = { read = 1 }", 2, "without `write`"),
            ("[g-set]\nmix = { add = 1 }", 2, "`mix` does not apply"),
        ] {
            let error = read(&format!("[echo]\n{text}")).unwrap_err().to_string();
            assert!(error.contains(&format!("line {line}")) && error.contains(remedy), "{text}: {error}");
        }
    }
}
