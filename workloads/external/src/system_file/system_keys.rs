//! The values of a system file's keys. Each is checked while it is parsed, so that an error has its line.

use crate::toml_file::unknown;
use checker::isolation::levels;
use cluster::faults::{CustomName, Family, Fault, FaultSet, Target};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The name of a consistency level that the checker knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level(pub &'static str);

impl<'de> Deserialize<'de> for Level {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Level, D::Error> {
        let name = String::deserialize(deserializer)?;
        levels::named(&name)
            .map(Level)
            .ok_or_else(|| D::Error::custom(unknown("level", &name, levels::all_names())))
    }
}

/// Declares a value that is parsed from a string.
macro_rules! from_string {
    ($(#[$about:meta])* $(#derive($($more:ident),*))? $name:ident($inner:ty), |$text:ident| $parse:expr) => {
        $(#[$about])*
        #[derive(Clone, Debug, Deserialize $($(, $more)*)?)]
        #[serde(try_from = "String")]
        pub(crate) struct $name(pub(crate) $inner);

        impl TryFrom<String> for $name {
            type Error = String;

            fn try_from($text: String) -> Result<$name, String> {
                $parse.map($name)
            }
        }
    };
}

from_string! {
    /// A name that `--faults` takes.
    FaultName(String), |name| match FaultSet::parse(&name, &[], |_| None) {
        Ok(_) => Ok(name),
        Err(_) if name == Family::Custom.name() => Ok(name),
        Err(_) => {
            let families = Family::ALL.iter().map(ToString::to_string);
            let known: Vec<String> = families.chain(Fault::all().map(|fault| fault.to_string())).collect();
            Err(unknown("fault", &name, known.iter().map(String::as_str)))
        }
    }
}

from_string! {
    #derive(PartialEq, Eq, PartialOrd, Ord)
    OwnFault(CustomName), |name| {
        CustomName::new(&name).ok_or_else(|| format!("`{name}`: write the name with small letters, digits and hyphens"))
    }
}

from_string! {
    #derive(PartialEq, Eq, PartialOrd, Ord)
    ActivityName(String), |name| OwnFault::try_from(name.clone()).map(|_| name)
}

from_string! {
    #derive(PartialEq, Eq, PartialOrd, Ord)
    GroupName(String), |name| if name.len() > 1 && name.bytes().all(|byte| byte.is_ascii_lowercase()) { Ok(name) } else { Err(format!("`{name}`: write the name of a group with two or more small letters")) }
}

from_string! {
    /// The nodes that a fault of the user's own hits.
    OwnTarget(Target), |name| {
        let known = || Target::ALL.iter().copied().filter(|target| *target != Target::Lagging);
        known().find(|target| target.name() == name).ok_or_else(|| unknown("target", &name, known().map(Target::name)))
    }
}

from_string! {
    /// In bytes.
    Size(u64), |text| harness::memory::parse(&text)
}

from_string! {
    /// A folder of `$PATH`. It stands in double quotes, where `sh` expands its variables.
    Folder(String), |text| if text.contains(['"', ':', '\n']) || text.is_empty() { Err(format!("`{text}`: write one folder, without quotes; several are a list")) } else { Ok(text) }
}

from_string! {
    Glob(glob::Pattern), |text| {
        let text = text.trim_start_matches("$DATA/").trim_start_matches("./").trim_end_matches('/');
        glob::Pattern::new(text).map_err(|error| format!("`{text}` is no pattern of files: {}", error.msg))
    }
}

impl Glob {
    /// Whether the pattern matches a path below the data folder, or a folder that contains it.
    pub(crate) fn matches(&self, file: &Path) -> bool {
        file.ancestors().any(|path| self.0.matches_path(path))
    }
}

from_string! {
    Pattern(regex_lite::Regex), |text| match regex_lite::Regex::new(&text) {
        Ok(pattern) if pattern.is_match("") => Err(format!("`{text}` matches every line")),
        parsed => parsed.map_err(|error| format!("`{text}` is no regular expression: {error}")),
    }
}

from_string! {
    /// The name of a variable. A key of the file among them was written below the table's heading by mistake, and a run
    /// would silently lack it.
    #derive(PartialEq, Eq, PartialOrd, Ord)
    Variable(String), |name| {
        const KEYS: &str = "nodes port ready user image prepare start adapter faults log-files data-files crash-patterns \
                            backup restore restore-online start-in-turn after-setup fault-time recovered failover overlap \
                            after-heal final-check";
        if KEYS.split_whitespace().any(|key| key == name) { Err(format!("`{name}` is below [environment] or [vary], so it would be a variable; move it above the first table")) } else { Ok(name) }
    }
}

/// The value of a variable. Fractions need quotes, or the version 3.10 would become 3.1.
#[derive(Deserialize)]
#[serde(untagged, expecting = "write a string in quotes, a whole number, `true` or `false`")]
enum Scalar {
    Text(String),
    Number(i64),
    Boolean(bool),
}

impl Scalar {
    fn into_text(self) -> String {
        match self {
            Scalar::Text(text) => text,
            Scalar::Number(number) => number.to_string(),
            Scalar::Boolean(boolean) => boolean.to_string(),
        }
    }
}

/// The values of a variable in `[vary]`.
#[derive(Deserialize)]
#[serde(try_from = "Vec<Scalar>")]
struct Choices(Vec<String>);

impl TryFrom<Vec<Scalar>> for Choices {
    type Error = &'static str;

    fn try_from(values: Vec<Scalar>) -> Result<Choices, Self::Error> {
        if values.is_empty() {
            Err("the list is empty; give it a value, or remove the line")
        } else {
            Ok(Choices(values.into_iter().map(Scalar::into_text).collect()))
        }
    }
}

pub(crate) fn vary<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, Vec<String>>, D::Error> {
    let variables = BTreeMap::<Variable, Choices>::deserialize(deserializer)?;
    for (Variable(name), Choices(values)) in &variables {
        values.iter().for_each(|value| secrets::learn_setting(name, value));
    }
    Ok(variables.into_iter().map(|(Variable(name), Choices(values))| (name, values)).collect())
}

pub(crate) fn environment<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, String>, D::Error> {
    let variables = BTreeMap::<Variable, Scalar>::deserialize(deserializer)?;
    Ok(variables.into_iter().map(|(Variable(name), value)| (name, value.into_text())).collect())
}

/// A value that people write in more than one way.
#[derive(Deserialize)]
#[serde(untagged, expecting = "a string, or a list of strings")]
enum OneOrMore {
    One(String),
    More(Vec<String>),
}

/// Reads a list of strings, or a single one.
pub(crate) fn list<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: TryFrom<String, Error = String>,
{
    let all = match OneOrMore::deserialize(deserializer)? {
        OneOrMore::One(one) => vec![one],
        OneOrMore::More(all) => all,
    };
    all.into_iter().map(|one| T::try_from(one).map_err(D::Error::custom)).collect()
}

/// The same for a key whose absence differs from an empty list.
pub(crate) fn given_list<'de, D, T>(deserializer: D) -> Result<Option<Vec<T>>, D::Error>
where
    D: Deserializer<'de>,
    T: TryFrom<String, Error = String>,
{
    list(deserializer).map(Some)
}

/// Reads `"90s"`, `"2m"`, or a number of seconds.
pub(crate) fn duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a duration such as \"90s\" or \"2m\"")]
    enum Written {
        Text(String),
        Seconds(u32),
    }
    let time = match Written::deserialize(deserializer)? {
        Written::Text(text) => evidence::duration::parse(&text).map_err(D::Error::custom)?,
        Written::Seconds(seconds) => Duration::from_secs(seconds.into()),
    };
    if time.is_zero() { Err(D::Error::custom("a time limit must be longer than 0")) } else { Ok(Some(time)) }
}
