//! Reads a value from the settings of a compose service.

use regex_lite::Regex;
use remote::compose::Outline;
use serde::Deserialize;

/// A word in quotes, or a plain one.
const VALUE: &str = r#"(?:"([^"\n]*)"|'([^'\n]*)'|([^\s"';]+))"#;

/// One place at which a service may have a value. `docs/compose.md` explains the forms.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Written")]
enum Source {
    Variable(String),
    /// A flag, or the line of the same name in a configuration file.
    Option {
        flag: Regex,
        line: Regex,
    },
    Pattern(Regex),
    Constant(String),
    Conditional(Sources, Sources),
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields, expecting = "a string, or a table with `if` and `then`")]
enum Written {
    Plain(String),
    Conditional { r#if: Sources, then: Sources },
}

impl TryFrom<Written> for Source {
    type Error = regex_lite::Error;

    fn try_from(written: Written) -> Result<Source, regex_lite::Error> {
        let text = match written {
            Written::Plain(text) => text,
            Written::Conditional { r#if, then } => return Ok(Source::Conditional(r#if, then)),
        };
        Ok(if let Some(name) = text.strip_prefix('$') {
            Source::Variable(name.to_owned())
        } else if let Some(name) = text.strip_prefix("--") {
            let name: Vec<String> = name.split(['-', '_']).map(regex_lite::escape).collect();
            let name = name.join("[-_]");
            Source::Option {
                flag: Regex::new(&format!(r#"(?:^|[\s"'])(?:--?|-c\s*["']?){name}(?:=|\s+){VALUE}"#))?,
                // A script may write the file.
                line: Regex::new(&format!(
                    r#"(?m)(?:^|\becho\s|\\n)\s*["']?{name}"?(?:\s*[=:][ \t]*|[ \t]+){VALUE}"#
                ))?,
            }
        } else if let Some(pattern) = text.strip_prefix('~') {
            Source::Pattern(Regex::new(&format!("(?m){pattern}"))?)
        } else {
            Source::Constant(text)
        })
    }
}

impl Source {
    /// The one that a server would use comes first.
    fn values(&self, service: &Outline) -> Vec<String> {
        match self {
            Source::Variable(name) => {
                service.variables.get(name).into_iter().filter(|value| !value.is_empty()).cloned().collect()
            }
            Source::Option { flag, line } => {
                let flags =
                    [&service.command].into_iter().chain(service.variables.values()).map(|text| (flag, text));
                let lines = [&service.command, &service.configuration].map(|text| (line, text));
                flags
                    .chain(lines)
                    .flat_map(|(pattern, text)| captured(pattern, text).into_iter().rev())
                    .collect()
            }
            Source::Pattern(pattern) => captured(pattern, &text_of(service)),
            Source::Constant(value) => vec![value.clone()],
            Source::Conditional(condition, then) if condition.find([service]).is_some() => {
                then.values(service).collect()
            }
            Source::Conditional(..) => Vec::new(),
        }
    }
}

/// The first group of each match, or all of it.
fn captured(pattern: &Regex, text: &str) -> Vec<String> {
    let value = |found: regex_lite::Captures<'_>| {
        found.iter().skip(1).flatten().next().map_or(&found[0], |group| group.as_str()).to_owned()
    };
    pattern.captures_iter(text).map(value).collect()
}

/// The text that a pattern searches.
fn text_of(service: &Outline) -> String {
    let images = service.images.iter().map(|image| format!("image: {image}"));
    let volumes = service.volumes.iter().map(|folder| format!("volume: {folder}"));
    let variables = service.variables.iter().map(|(name, value)| format!("{name}={value}"));
    let texts = [&service.command, &service.health_check, &service.configuration].map(String::clone);
    images.chain(volumes).chain(variables).chain(texts).collect::<Vec<_>>().join("\n")
}

/// Sources in the order in which they are tried.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "OneOrMore")]
pub(crate) struct Sources(Vec<Source>);

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "a value, `$VARIABLE`, `--option`, `~` before a regular expression, or a list of these"
)]
enum OneOrMore {
    More(Vec<Source>),
    One(Source),
}

impl From<OneOrMore> for Sources {
    fn from(written: OneOrMore) -> Sources {
        match written {
            OneOrMore::More(all) => Sources(all),
            OneOrMore::One(one) => Sources(vec![one]),
        }
    }
}

impl Sources {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The value of the first source that one of the services has.
    pub(crate) fn find<'a>(&self, services: impl IntoIterator<Item = &'a Outline> + Clone) -> Option<String> {
        self.0.iter().find_map(|source| {
            services.clone().into_iter().find_map(|service| source.values(service).into_iter().next())
        })
    }

    /// All values that a service has, the likeliest first.
    pub(crate) fn values(&self, service: &Outline) -> impl Iterator<Item = String> {
        self.0.iter().flat_map(|source| source.values(service))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_finds_its_value() {
        let service = Outline {
            images: vec!["maker/db".into()],
            command: "sh -c echo 'size 3' > a; db --pass-word='a b' --port 1 --port 2 -c 'sync=off'".into(),
            variables: [("EMPTY", ""), ("FLAGS", "--level 4")]
                .map(|(name, value)| (name.into(), value.into()))
                .into(),
            configuration: "port 9\n  mode: \"fast\"\n".into(),
            ..Outline::default()
        };
        for (written, expected) in [
            ("'--pass_word'", Some("a b")),
            ("'--port'", Some("2")),
            ("'--sync'", Some("off")),
            ("'--size'", Some("3")),
            ("'--level'", Some("4")),
            ("'--mode'", Some("fast")),
            ("'--word'", None),
            ("['$EMPTY', '$ABSENT', 'usual']", Some("usual")),
            ("'~^image: (.*)/'", Some("maker")),
            ("[{ if = '$EMPTY', then = 'a' }, { if = ['$FLAGS'], then = 'b' }]", Some("b")),
        ] {
            let mut table: toml::Table = toml::from_str(&format!("key = {written}")).unwrap();
            let sources: Sources = table.remove("key").unwrap().try_into().unwrap();
            assert_eq!(sources.find([&service]).as_deref(), expected, "{written}");
        }
    }
}
