//! What the user says about a file: which field is what, which words mean what, and how times are written.

use super::dates::Zone;
use super::digits::other;
use super::duration::unit_ns;
use super::field_names::{Field, field};
use super::guards::leaf;
use super::timeline::TimeFormat;
use crate::terminal::shell_word;

const DAY_NS: f64 = 86_400e9;
pub(super) const ROLES: [(&str, Field); 14] = [
    ("process", Field::Client),
    ("function", Field::Function),
    ("key", Field::Key),
    ("value", Field::Value),
    ("result", Field::Answer),
    ("type", Field::Type),
    ("outcome", Field::Status),
    ("error", Field::Error),
    ("time", Field::Time),
    ("start", Field::Start),
    ("end", Field::End),
    ("duration", Field::Duration),
    ("index", Field::Index),
    ("id", Field::Call),
];
/// The settings that name fields with one of several arguments: of a `cas`, a `transfer` or an `add`.
const ARGUMENTS: [&str; 4] = ["expected", "from", "to", "amount"];
/// The settings beside these, for a message.
const OTHERS: &str = "version, ignore, function.NAME, outcome.NAME, result.absent, values, doubts, unit, duration-unit, \
                      decimal, thousands, date, zone, zone.NAME";
/// The functions that words may stand for. Calls of the last one are only counted.
pub(super) const FUNCTIONS: [&str; 28] = [
    "read",
    "write",
    "cas",
    "delete",
    "get",
    "put",
    "getset",
    "append",
    "add",
    "remove",
    "contains",
    "increment",
    "decrement",
    "enqueue",
    "dequeue",
    "drain",
    "push",
    "pop",
    "acquire",
    "release",
    "transfer",
    "generate",
    "insert",
    "txn",
    "send",
    "poll",
    "broadcast",
    "ignore",
];
const OUTCOMES: [(&str, Stated); 6] = [
    ("invoke", Stated::Invoke),
    ("return", Stated::Return),
    ("ok", Stated::Ok),
    ("fail", Stated::Fail),
    ("info", Stated::Info),
    ("absent", Stated::Absent),
];

/// What a word says about an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stated {
    Invoke,
    /// The call ended, and another field tells how.
    Return,
    Ok,
    Fail,
    Info,
    /// The call succeeded and found nothing.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Field(Field),
    Argument(&'static str),
    Ignored,
}

/// Says how to read a file whose events have names of their own. Nothing that a mapping names is guessed.
///
/// ```
/// use checker::history::import::Mapping;
///
/// let mut mapping = Mapping::default();
/// for setting in ["process=client.name", "function.read=GET,HEAD", "unit=ms"] {
///     mapping.set(setting)?;
/// }
/// # Ok::<(), String>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Mapping {
    /// The paths of the fields for each role. A role without paths has no field in the file.
    pub(super) fields: Vec<(Role, Vec<String>)>,
    /// Words, and the names of their functions as JSON text.
    pub(super) functions: Vec<(String, String)>,
    pub(super) outcomes: Vec<(String, Stated)>,
    /// Results that stand for nothing.
    pub(super) absent: Vec<(String, ())>,
    /// The fields with the version that a write expects, and with that in an answer.
    pub(super) versions: Vec<String>,
    pub(super) times: TimeFormat,
    /// Whether any names may be those of events, for a look into a file that was refused.
    pub(super) takes_any_names: bool,
    pub(super) is_verbatim: bool,
    /// `--map doubts=none`: other readings of the file cannot make a verdict unknown.
    pub(super) has_no_doubts: bool,
    /// `--map values=exact`: answers are compared literally, so `(nil)` and `"5"` stay text.
    pub(super) has_exact_values: bool,
}

impl Mapping {
    /// Returns whether another reading of a file may make its verdict unknown, which `doubts=none` rules out.
    pub fn has_doubts(&self) -> bool {
        !self.has_no_doubts
    }

    /// Keeps functions, arguments and answers as they are in the file, for a user's model.
    #[must_use]
    pub fn verbatim(self) -> Mapping {
        Mapping { is_verbatim: true, ..self }
    }

    /// Adds a setting `NAME=VALUE`, as `assay check --map` takes it. A later setting overrides an earlier one.
    ///
    /// # Errors
    /// A sentence that says what is wrong with the setting.
    pub fn set(&mut self, setting: &str) -> Result<(), String> {
        let Some((name, value)) = setting.split_once('=') else {
            let setting = setting.trim();
            return Err(format!("`{setting}` is no setting; write NAME=VALUE, as in process=client"));
        };
        let (name, value) = (name.trim(), value.trim());
        let (group, member) = name.split_once('.').unwrap_or((name, ""));
        let one = unquoted(value);
        let wrong = |wanted: &str| format!("{name} is {wanted}, not `{one}`");
        let unit = || {
            unit_ns(one)
                .or((one == "d").then_some(DAY_NS))
                .ok_or_else(|| wrong("one of ns, us, ms, s, min, h and d"))
        };
        let mark = || match one {
            "," => Ok(','),
            "." => Ok('.'),
            _ => Err(wrong("a comma or a point (spaces and apostrophes between thousands need no setting)")),
        };
        let words = list(value).into_iter();
        match (&*group.to_ascii_lowercase().replace('_', "-"), &*member.to_ascii_lowercase()) {
            ("unit", "") => self.times.unit_ns = Some(unit()?),
            ("duration-unit", "") => self.times.duration_unit_ns = Some(unit()?),
            ("decimal", "") => self.times.decimal = Some(mark()?),
            ("thousands", "") => self.times.decimal = Some(other(mark()?)),
            ("date", "") if matches!(one, "dmy" | "mdy") => self.times.is_month_first = Some(one == "mdy"),
            ("date", "") => return Err(wrong("dmy or mdy")),
            ("zone", _) => match Zone::new(one) {
                Some(Zone::Offset(offset)) => self.times.zones.push((member.to_owned(), offset)),
                Some(Zone::Name(_)) | None => return Err(wrong("an offset such as +01:00, or UTC")),
            },
            ("doubts", "") if one == "none" => self.has_no_doubts = true,
            ("doubts", "") => return Err(wrong("none")),
            ("values", "") if one == "exact" => self.has_exact_values = true,
            ("values", "") => return Err(wrong("exact")),
            ("version", "") => self.versions = words.collect(),
            (role, "") => self.set_fields(role, words.filter(|path| !path.is_empty()).collect())?,
            ("result", "absent") => self.absent.extend(words.map(|word| (word, ()))),
            ("function", f) if FUNCTIONS.contains(&f) => {
                self.functions.extend(words.map(|word| (word, format!("\"{f}\""))));
            }
            ("function", f) => {
                return Err(format!("there is no function `{f}`; there are {}", FUNCTIONS.join(", ")));
            }
            ("outcome", outcome) => {
                let Some((_, stated)) = OUTCOMES.iter().find(|(known, _)| *known == outcome) else {
                    let known = OUTCOMES.map(|(name, _)| name).join(", ");
                    return Err(format!("there is no outcome `{outcome}`; there are {known}"));
                };
                self.outcomes.extend(words.map(|word| (word, *stated)));
            }
            _ => return Err(unknown(name)),
        }
        Ok(())
    }

    fn set_fields(&mut self, name: &str, paths: Vec<String>) -> Result<(), String> {
        let field = ROLES.iter().find(|(known, _)| *known == name).map(|(_, field)| Role::Field(*field));
        let argument = ARGUMENTS.into_iter().find(|known| *known == name).map(Role::Argument);
        let role = field
            .or(argument)
            .or((name == "ignore").then_some(Role::Ignored))
            .ok_or_else(|| unknown(name))?;
        self.fields.retain(|(known, _)| *known != role || role == Role::Ignored);
        self.fields.push((role, paths));
        Ok(())
    }

    /// Returns whether the mapping has no settings for fields, words or times.
    pub(super) fn is_empty(&self) -> bool {
        let Mapping { is_verbatim, has_no_doubts, has_exact_values, .. } = *self;
        *self == Mapping { is_verbatim, has_no_doubts, has_exact_values, ..Mapping::default() }
    }

    /// Returns whether all settings apply to the operations, whatever the format: they only leave outcomes open.
    pub(super) fn suits_any_format(&self) -> bool {
        self.outcomes.iter().all(|(_, stated)| *stated == Stated::Info)
            && Mapping { outcomes: Vec::new(), ..self.clone() }.is_empty()
    }

    /// Returns whether all settings also suit a format with fixed names, because they apply within values.
    pub(super) fn suits_fixed_names(&self) -> bool {
        self.fields.iter().all(|(role, _)| *role == Role::Ignored)
            && Mapping { fields: Vec::new(), versions: Vec::new(), ..self.clone() }.suits_any_format()
    }

    /// The same for a format whose functions may have any names.
    pub(super) fn suits_fixed_columns(&self) -> bool {
        Mapping { functions: Default::default(), ..self.clone() }.suits_fixed_names()
    }

    /// Returns whether `ignore` names a field, at any depth.
    pub(super) fn ignores(&self, name: &str) -> bool {
        self.paths().any(|(role, path)| {
            role == Role::Ignored
                && (leaf(path).eq_ignore_ascii_case(name) || path.eq_ignore_ascii_case(leaf(name)))
        })
    }

    /// Returns whether a nested field stands in the same object as one of these.
    pub(super) fn is_beside(&self, path: &str, fields: [Field; 3]) -> bool {
        let Some((outer, _)) = path.split_once('.') else { return false };
        self.paths()
            .any(|(role, named)| fields.map(Role::Field).contains(&role) && below(named, outer).is_some())
    }

    /// Returns whether the mapping says which field this is, or that there is none.
    pub(super) fn names(&self, field: Field) -> bool {
        let field = if field == Field::Success { Field::Status } else { field };
        self.fields.iter().any(|(role, _)| *role == Role::Field(field))
    }

    pub(super) fn paths(&self) -> impl Iterator<Item = (Role, &str)> {
        self.fields.iter().flat_map(|(role, paths)| paths.iter().map(|path| (*role, path.as_str())))
    }

    /// Returns what a column of a table is, and the place of its name among the usual ones.
    pub(super) fn column(&self, name: &str) -> Option<(Field, usize)> {
        match self.paths().find(|(_, path)| path.eq_ignore_ascii_case(name)) {
            Some((Role::Field(field), _)) => Some((field, 0)),
            Some((Role::Argument(_) | Role::Ignored, _)) => None,
            None => field(name).filter(|(field, _)| !self.names(*field)),
        }
    }

    /// Returns whether the names of a table's columns, or of the pairs in a line of a log, are those of events.
    pub(super) fn is_event_header<'a>(&self, names: impl Iterator<Item = &'a str>) -> bool {
        /// Of a table whose events lack their type or times, so that the reason of its refusal is told.
        const FIELDS_MIN: usize = 3;
        let (mut count, mut has_function) = (0, false);
        for name in names.filter(|name| !name.is_empty()) {
            let known = field(name).map(|(field, _)| field);
            let is_named =
                self.paths().any(|(_, path)| path.eq_ignore_ascii_case(name) || below(path, name).is_some());
            count += usize::from(self.takes_any_names || is_named || known.is_some());
            has_function |= self.takes_any_names || is_named || known == Some(Field::Function);
        }
        has_function && count >= FIELDS_MIN
    }
}

/// Returns the rest of a path that leads into the field `outer`.
pub(super) fn below<'a>(path: &'a str, outer: &str) -> Option<&'a str> {
    let (first, rest) = path.split_at_checked(outer.len())?;
    rest.strip_prefix('.').filter(|_| first.eq_ignore_ascii_case(outer))
}

/// Returns what a word means. Letter case counts only if two words differ in nothing else.
pub(super) fn meaning<'a, T>(words: &'a [(String, T)], word: &str) -> Option<&'a T> {
    let mut latest_first = words.iter().rev();
    let exact = latest_first.clone().find(|(known, _)| known == word);
    exact
        .or_else(|| latest_first.find(|(known, _)| known.eq_ignore_ascii_case(word.trim())))
        .map(|(_, meaning)| meaning)
}

/// Formats the flag for a setting with one word, as a shell takes it.
pub(super) fn flag(name: &str, word: &str) -> String {
    let marks = if word.contains(',') { "\"" } else { "" };
    format!("--map {}", shell_word(&format!("{name}={marks}{word}{marks}")))
}

fn unknown(name: &str) -> String {
    let fields = ROLES.map(|(name, _)| name).join(", ");
    format!("there is no setting `{name}`; there are {fields}, {}, {OTHERS}", ARGUMENTS.join(", "))
}

fn unquoted(text: &str) -> &str {
    let inner = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    inner('"').or_else(|| inner('\'')).unwrap_or(text)
}

/// Splits a text at the commas outside of double quotes.
fn list(text: &str) -> Vec<String> {
    let mut is_quoted = false;
    let separates = |letter: char| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    };
    text.split(separates).map(|word| unquoted(word.trim()).to_owned()).collect()
}
