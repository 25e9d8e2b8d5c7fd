//! The settings of workloads that flags can change.

use super::mix::{SETTINGS, in_range};
use super::{Mix, Topology, WorkloadName};
use crate::toml_file::{suggestion, unknown};

/// Settings that flags make for all workloads. As in Maelstrom, those of keys apply only to transactions and `kafka`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Overrides {
    /// Number of keys in use at a time.
    pub keys: Option<u32>,
    /// Maximum number of steps of a transaction.
    pub steps: Option<u32>,
    /// Number of writes after which a key is replaced.
    pub writes_per_key: Option<u32>,
    pub topology: Option<Topology>,
    /// Whether settings that are made nowhere have Maelstrom's defaults.
    pub is_maelstrom: bool,
    /// The values of `--load`, in the order of `SETTINGS`.
    load: [Option<u32>; SETTINGS.len()],
}

impl Overrides {
    /// Parses the value of `--load`.
    ///
    /// # Errors
    /// A text that names the remedy.
    pub fn of_load(text: &str) -> Result<Overrides, String> {
        let mut given = Overrides::default();
        for pair in text.split(',') {
            let (name, value) = pair.trim().split_once('=').ok_or("write NAME=VALUE, as keys=20,steps=2")?;
            let at = SETTINGS.iter().position(|(other, _)| *other == name);
            let at = at.ok_or_else(|| {
                let error = unknown("setting", name, SETTINGS.map(|(name, _)| name));
                format!("{error}{}", suggestion(&error))
            })?;
            let max = SETTINGS[at].1;
            let value = value.parse().map_err(|_| format!("`{name}` needs a number from 1 to {max}"))?;
            given.load[at] = Some(in_range(name, value, max)?);
        }
        Ok(given)
    }

    /// The settings of `--load`.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        SETTINGS.into_iter().zip(self.load).filter_map(|((name, _), value)| value.and(Some(name)))
    }

    /// The reverse of [`Overrides::of_load`].
    pub fn load_text(&self) -> String {
        let pair = |((name, _), value): (&(&str, u32), Option<u32>)| Some(format!("{name}={}", value?));
        SETTINGS.iter().zip(self.load).filter_map(pair).collect::<Vec<_>>().join(",")
    }
}

impl Mix {
    /// Refuses a setting of `--load` that the workload lacks.
    ///
    /// # Errors
    /// A text that names the workload's settings.
    pub fn check_load(&self, workload: WorkloadName) -> Result<(), String> {
        let Some(name) = self.needless else { return Ok(()) };
        let all =
            if workload.settings().is_empty() { "none".to_owned() } else { workload.settings().join(", ") };
        Err(format!("--load: {workload} has no setting `{name}`; it has {all}"))
    }

    /// The settings of a workload with these overrides.
    #[must_use]
    pub fn with(mut self, workload: WorkloadName, given: &Overrides) -> Mix {
        for (at, (name, _)) in SETTINGS.into_iter().enumerate().filter(|(at, _)| given.load[*at].is_some()) {
            if workload.settings().contains(&name) {
                *self.numbers()[at] = given.load[at]
            } else {
                self.needless = Some(name)
            }
        }
        self.is_maelstrom |= given.is_maelstrom;
        self.topology = given.topology.unwrap_or(self.topology);
        if workload.has_levels() || workload == WorkloadName::Kafka {
            (self.keys, self.steps) = (given.keys.or(self.keys), given.steps.or(self.steps));
            self.writes_per_key = given.writes_per_key;
            if given.is_maelstrom {
                (self.keys, self.is_skewed) = (self.keys.or(Some(10)), true);
                self.writes_per_key = self.writes_per_key.or(self.uses_per_key.is_none().then_some(16));
            }
        } else if workload == WorkloadName::LinKv && given.is_maelstrom {
            (self.keys, self.uses_per_key) = (self.keys.or(Some(1)), self.uses_per_key.or(Some(20)));
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_replaces_only_its_own_settings_of_a_file() {
        let given = Overrides::of_load("value-bytes=900, keys=7").unwrap();
        assert_eq!(given.load_text(), "keys=7,value-bytes=900");
        let file: Mix = toml::from_str("keys = 2\nuses-per-key = 9").unwrap();
        let mix = file.with(WorkloadName::LinKv, &given);
        assert_eq!(
            (mix.keys, mix.uses_per_key, mix.check_load(WorkloadName::LinKv)),
            (Some(7), Some(9), Ok(()))
        );
        assert!(mix.is_set("value-bytes") && !mix.is_set("steps") && !mix.is_set("rate"));
        let error = Mix::default().with(WorkloadName::Bank, &given).check_load(WorkloadName::Bank);
        assert_eq!(error.unwrap_err(), "--load: bank has no setting `value-bytes`; it has keys, amount");
    }

    #[test]
    fn mistakes_in_load_name_the_remedy() {
        for (text, remedy) in
            [("", "NAME=VALUE"), ("kyes=1", "`keys`?"), ("keys=0", "1 to 1000"), ("steps=-1", "1 to 100")]
        {
            let error = Overrides::of_load(text).unwrap_err();
            assert!(error.contains(remedy), "{text}: {error}");
        }
    }
}
