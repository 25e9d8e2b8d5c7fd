//! Workloads with their settings, as tables of a workload file or a system file.

use super::{Chosen, Mix, Source, WorkloadName};
use crate::model::{Model, ready_models};
use crate::toml_file::{self, SystemError, unknown};
use checker::isolation::levels::STRONGEST;
use checker::workloads::BANK_WITH_DEBT;
use serde::de::{DeserializeSeed, Error as _, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

/// Workloads with settings that apply to them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workloads(pub BTreeMap<WorkloadName, Mix>);

impl Workloads {
    /// Reads a workload file.
    ///
    /// # Errors
    /// If the file cannot be read, or has a mistake. The text names the line.
    pub fn read(path: &Path) -> Result<Workloads, SystemError> {
        Ok(Tables::read(path)?.built_in)
    }
}

impl<'de> Deserialize<'de> for Workloads {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Workloads, D::Error> {
        Ok(Tables::deserialize(deserializer)?.built_in)
    }
}

/// The same with the workloads of models.
#[derive(Clone, Debug, Default)]
pub struct Tables {
    pub built_in: Workloads,
    pub(crate) of_models: BTreeMap<&'static str, Mix>,
    /// The folder of the file, in which its models run.
    pub(crate) folder: PathBuf,
}

impl Tables {
    pub fn read(path: &Path) -> Result<Tables, SystemError> {
        const REMEDY: &str = "write a table for each workload, such as [lin-kv]";
        let all: Tables = toml_file::read(path, REMEDY)?;
        if all.names().is_empty() {
            return Err(SystemError(format!("{}: the file names no workload; {REMEDY}", path.display())));
        }
        Ok(Tables { folder: path.with_file_name(""), ..all })
    }

    pub fn names(&self) -> Vec<&'static str> {
        self.built_in.0.keys().map(|name| name.name()).chain(self.of_models.keys().copied()).collect()
    }

    /// A workload with the settings of its table. Built-in workloads and ready models need no table.
    pub fn choose(&self, name: &str) -> Option<Chosen> {
        let model = |text: &Option<String>| text.as_ref().map(|text| Model::new(text, &self.folder));
        if let Ok(built_in) = name.parse() {
            let mut mix = self.built_in.0.get(&built_in).cloned().unwrap_or_default();
            mix.allows_debt |= name == BANK_WITH_DEBT;
            let levels = Vec::from_iter((name == "set" || mix.is_linearizable).then_some(STRONGEST));
            let model = model(&mix.model).map(|model| model.over_built_in().keeping_checks(mix.keep_checks));
            return Some(Chosen { model, levels, ..Chosen::new(built_in, mix) });
        }
        let mut names = self.of_models.keys().copied().chain(ready_models().map(|(name, _)| name));
        let name = names.find(|known| *known == name)?;
        let mix = self.of_models.get(name).cloned().unwrap_or_default();
        let judge = match (model(&mix.model), Model::ready(name)) {
            (Some(own), Some(ready)) if own.text() != name => own.over(ready).keeping_checks(mix.keep_checks),
            (own, ready) => own.or(ready)?,
        };
        let generator = model(&mix.generator).unwrap_or_else(|| judge.clone());
        Some(Chosen { source: Source::Model(name, generator), mix, model: Some(judge), levels: Vec::new() })
    }
}

impl<'de> Deserialize<'de> for Tables {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Tables, D::Error> {
        deserializer.deserialize_map(Tables::default())
    }
}

impl<'de> Visitor<'de> for Tables {
    type Value = Tables;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table for each workload, such as [workloads.lin-kv]")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut tables: A) -> Result<Tables, A::Error> {
        while let Some(name) = tables.next_key::<String>()? {
            let mut mix = tables.next_value_seed(Table(&name))?;
            mix.is_linearizable = name == "set";
            mix.allows_debt = name == BANK_WITH_DEBT;
            let earlier = match name.parse() {
                Ok(name) => self.built_in.0.insert(name, mix),
                Err(_) => self.of_models.insert(name.clone().leak(), mix),
            };
            if earlier.is_some() {
                return Err(A::Error::custom(format!(
                    "`{name}` also has a table under its other name; remove one"
                )));
            }
        }
        Ok(self)
    }
}

/// Checks the settings while they are parsed, so that an error has the line of its table.
struct Table<'a>(&'a str);

impl Table<'_> {
    fn mistake(&self, mix: &Mix) -> Option<String> {
        let Table(name) = *self;
        let has_checks = name.parse::<WorkloadName>().is_ok() || Model::ready(name).is_some();
        if mix.keep_checks && !(has_checks && mix.model.is_some()) {
            return Some(
                "`keep-checks` does not apply: no `model` replaces checks of this workload; remove it"
                    .to_owned(),
            );
        }
        if let Ok(definition) = name.parse().map(WorkloadName::definition) {
            if mix.generator.is_some() || !mix.settings.is_empty() {
                return Some(format!(
                    "{name} is built in, and has no `generator` or `settings`; give the table another name"
                ));
            }
            return mix.check(definition.settings, definition.weights).err();
        }
        if mix.model.is_none() && Model::ready(name).is_none() {
            let known = WorkloadName::ALL
                .map(WorkloadName::name)
                .into_iter()
                .chain(ready_models().map(|(name, _)| name));
            return Some(unknown("workload", name, known) + ", or a table with the key model");
        }
        // It becomes a word of `--workload`, and a folder beside that of the nodes.
        let is_word = name.starts_with(char::is_alphanumeric)
            && name.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
        if !is_word || name.len() > 64 || ["all", "nodes", "latest"].contains(&name) {
            return Some(format!(
                "a workload cannot have the name `{name}`; choose another one of letters, digits and dashes"
            ));
        }
        mix.check(&["model", "generator", "settings"], &[]).err()
    }
}

impl<'de> DeserializeSeed<'de> for Table<'_> {
    type Value = Mix;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Mix, D::Error> {
        let mix = Mix::deserialize(deserializer)?;
        self.mistake(&mix).map_or(Ok(mix), |why| Err(D::Error::custom(why)))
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
            ("['../x']\nmodel = 'm'", 2, "cannot have the name"),
            ("[bank]\ngenerator = 'm'", 2, "another name"),
            ("[objects]\nkeys = 1", 2, "generator, settings"),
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
