//! Reads a scenario file: its steps, and the settings of the run that they need.

use crate::failure::Failure;
use crate::request::Flag;
use harness::scenario::{Branch, Branching, Line, Mistake, Step, check_version};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use toml::Spanned;

/// The text travels as an argument of a command, which Linux limits to 128 KiB.
pub const BYTES_MAX: usize = 64 << 10;
const REPEAT_MAX: u64 = 1000;
/// The flags of `assay run` that a file may set. The others say which store is tested, and where.
pub const SETTINGS: [&str; 14] = [
    "nodes",
    "workload",
    "env",
    "settings",
    "rate",
    "concurrency",
    "deadline",
    "impatient",
    "load",
    "latency",
    "loss",
    "duplication",
    "level",
    "must-recover",
];

#[derive(Debug)]
pub struct ScenarioFile {
    pub flags: Vec<Flag>,
    pub lines: Vec<Line>,
    pub repeat: u32,
    pub is_optional: bool,
    pub branching: Branching,
    /// The flags that the command must have, with this value if they have one. That of `env` is only the name of a variable.
    pub(super) needs: Vec<Flag>,
}

#[derive(Deserialize)]
struct Steps {
    #[serde(default)]
    steps: Vec<Spanned<Value>>,
}

/// A usage error at a line of the file `name`.
pub(super) fn mistake_at(name: &str, line: usize, Mistake(why): &Mistake) -> Failure {
    Failure::Usage(format!("{name}:{line}: {why}{}", external::suggestion(why)))
}

impl ScenarioFile {
    pub fn parse(name: &str, text: &str) -> Result<ScenarioFile, Failure> {
        if text.len() > BYTES_MAX {
            return Err(Failure::Usage(format!(
                "{name}: the file is larger than 64 KiB; use `count` and `repeat`"
            )));
        }
        let malformed = |error: toml::de::Error| {
            let invisible =
                checker::text_file::invisible_character(text, error.span().unwrap_or_default().start);
            Failure::Usage(format!("{name}: {}{invisible}", error.to_string().trim_end()))
        };
        let line_at = |offset: usize| 1 + text[..offset].matches('\n').count();
        let keys: BTreeMap<Spanned<String>, Value> = toml::from_str(text).map_err(malformed)?;
        let mut file = ScenarioFile {
            flags: Vec::new(),
            lines: Vec::new(),
            repeat: 1,
            is_optional: false,
            branching: Branching::default(),
            needs: Vec::new(),
        };
        // A later version may have other keys, so its number is looked at first.
        let (version, others): (Vec<_>, Vec<_>) =
            keys.into_iter().partition(|(key, _)| key.get_ref() == "version");
        for (key, value) in version.into_iter().chain(others) {
            file.set(key.get_ref(), value)
                .map_err(|why| mistake_at(name, line_at(key.span().start), &why))?;
        }
        let Steps { steps } = toml::from_str(text).map_err(malformed)?;
        for spanned in steps {
            let number = line_at(spanned.span().start);
            let written = &text[spanned.span()];
            let value = spanned.into_inner();
            let text = if written.starts_with('{') && !written.contains('\n') {
                written.to_owned()
            } else {
                value.to_string()
            };
            let step = Step::parse(value).map_err(|why| mistake_at(name, number, &why))?;
            file.lines.push(Line { number, text, step });
        }
        if file.lines.is_empty() {
            return Err(Failure::Usage(format!(
                r#"{name} has no steps; write them as in steps = [{{ kill = "n1" }}]"#
            )));
        }
        Ok(file)
    }

    fn set(&mut self, key: &str, value: Value) -> Result<(), Mistake> {
        let mut flag = |value: Option<String>| self.flags.push(Flag { name: key.to_owned(), value });
        match (key, value) {
            ("about" | "steps", _) => {}
            ("version", number) => check_version("the file", &number)?,
            ("repeat", count) => {
                let count = count.as_u64().filter(|count| (1..=REPEAT_MAX).contains(count));
                self.repeat = count
                    .ok_or_else(|| Mistake(format!("`repeat`: write a number from 1 to {REPEAT_MAX}")))?
                    as u32;
            }
            ("optional", value) => {
                self.is_optional =
                    value.as_bool().ok_or_else(|| Mistake("`optional`: write true or false".to_owned()))?;
            }
            ("image", value) => {
                let path = value
                    .as_str()
                    .ok_or_else(|| Mistake("`image`: write the path of a folder".to_owned()))?;
                self.branching.image = Some(path.into());
            }
            ("branches", value) => self.branching.branches = Branch::parse_all(value)?,
            ("needs", value) => {
                let needed = |words: &Value| {
                    let mut words = words.as_str()?.strip_prefix("--")?.split_whitespace().map(str::to_owned);
                    Some(Flag { name: words.next()?, value: words.next() })
                };
                self.needs = value.as_array().and_then(|all| all.iter().map(needed).collect()).ok_or_else(|| {
                    Mistake(r#"`needs`: write a list of flags, such as ["--disk-model posix", "--env TOKEN"]"#.to_owned())
                })?;
            }
            _ if !SETTINGS.contains(&key) => {
                return Err(Mistake::unknown(
                    "key",
                    key,
                    ["version", "about", "steps", "repeat", "optional", "needs", "image", "branches"]
                        .into_iter()
                        .chain(SETTINGS),
                ));
            }
            ("rate", rate) if rate == 0 => {}
            (_, Value::Bool(false)) => {}
            (_, Value::Bool(true)) => flag(None),
            ("env", Value::Object(table)) => table.iter().for_each(|entry| flag(Some(assignment(entry)))),
            (_, Value::Object(table)) => {
                flag(Some(table.iter().map(assignment).collect::<Vec<_>>().join(",")))
            }
            (_, other) => flag(Some(plain(&other))),
        }
        Ok(())
    }

    pub(super) fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        let assignments = self.flags.iter().filter(|flag| flag.name == "env");
        assignments.filter_map(|flag| flag.value.as_ref()?.split_once('='))
    }

    /// The groups of steps on consecutive lines.
    pub fn paragraphs(&self) -> impl Iterator<Item = Vec<Step>> {
        let groups = self.lines.chunk_by(|line, next| next.number <= line.number + 1);
        groups.map(|lines| lines.iter().map(|line| line.step.clone()).collect())
    }

    /// Whether the load of the workload runs beside the steps.
    pub fn has_load(&self) -> bool {
        self.flags.iter().any(|flag| flag.name == "rate")
    }
}

fn assignment((name, value): (&String, &Value)) -> String {
    format!("{name}={}", plain(value))
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_versions_are_accepted() {
        for key in ["", "version = 1", "version = 2"] {
            assert!(ScenarioFile::parse("f", &format!("{key}\nsteps = [{{ sleep = 1 }}]")).is_ok(), "{key}");
        }
    }

    #[test]
    fn mistakes_name_their_line() {
        for (text, expected) in [
            ("steps = [\n  { sleep = 1 },\n  { isolat = 'n1' },\n]", "f:3: unknown step `isolat`"),
            ("steps = [\n  { isolat = 'n1' },\n]", "did you mean `isolate`?"),
            ("[[steps]]\nsleep = 1\n\n[[steps]]\nkill = 1", "f:4: `kill`"),
            ("about = ''\nnode = 3\nsteps = [{ sleep = 1 }]", "f:2: unknown key `node`"),
            ("later = 1\nversion = 3", "f:2: the file has version 3"),
            ("needs = ['TOKEN']", "f:1: `needs`"),
            ("nodes = 3", "f has no steps"),
            ("steps = [{ sleep = 2s }]", "line 1"),
        ] {
            let error = ScenarioFile::parse("f", text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
