//! Builds events from the fields of an imported history.

use super::bad_line::BadLine;
use std::borrow::Cow;

use serde_json::Value;

use super::super::Json;
use super::super::codes::whole;
use super::super::event::OpError;
use super::super::text::{NULL, fields, parts, plain, short, string};
use super::dialect::{Dialect, Notes};
use super::document::SEVERAL_LISTS;
use super::elements::Element;
use super::field_names::{Field, is_same};
use super::fields::Fields;
use super::hints::{AdditionAnswers, Source};
use super::mapping::Mapping;
use super::outcome::{ended, kind, returned};
use super::picked::Picked;
use super::time::Time;
use super::transaction::StepNames;
use super::words::{Kind, Named, is_mismatch, is_refusal, named, named_type};
use super::{endless, function};

pub(super) const NO_TYPE: &str = "the event has no `type`, which is invoke, ok, fail or info; a line that describes a \
                                  whole call needs its times `start` and `end`";

/// The start of the zero value of Go's `time.Time`, as JSON.
const ZERO_TIME: &str = "\"0001-01-01";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Client {
    Number(u64),
    Name(String),
    Unnamed,
}

/// An event as in the file. Rare fields are boxed, because events are moved often.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) kind: Kind,
    pub(super) client: Client,
    /// The identifier that a call and its answer share.
    pub(super) call: Option<String>,
    pub(super) f: Option<Cow<'static, str>>,
    pub(super) key: Option<String>,
    pub(super) value: Json,
    /// Not empty if the value is a transaction in the form of the decoders.
    pub(super) step_names: StepNames,
    /// The answer of a call that succeeded, if `value` may also hold the argument.
    pub(super) answer: Option<Box<Json>>,
    /// The error of a failed or indeterminate operation.
    pub(super) error: Option<Box<OpError>>,
    /// Position in the history, as counted by its recorder.
    pub(super) index: Option<i64>,
    pub(super) time: Option<Time>,
    /// Index of the list in the file that contains the event.
    pub(super) list: u32,
    pub(super) addition_answers: AdditionAnswers,
    /// Names and values of fields that have no known meaning.
    pub(super) others: Vec<(String, String)>,
    pub(super) source: Source,
}

#[derive(Clone, Debug)]
pub(super) struct Parsed {
    pub(super) line: Line,
    /// The answer, if the element describes a whole call.
    pub(super) answer: Option<Box<Line>>,
}

impl Parsed {
    /// Parses an element of a file; `None` if it may describe the whole file.
    #[inline]
    pub(super) fn new(
        element: Element<'_>,
        mapping: Option<&Mapping>,
        dialect: &mut Dialect,
    ) -> Result<Option<Parsed>, BadLine> {
        with_fields(element, mapping, dialect, |fields, dialect| Parsed::of(fields, element.line, dialect))?
    }

    /// Shows the times of an element to the timeline, without reading the event.
    pub(super) fn survey(
        element: Element<'_>,
        mapping: Option<&Mapping>,
        dialect: &mut Dialect,
    ) -> Result<(), BadLine> {
        with_fields(element, mapping, dialect, |fields, Dialect { timeline, .. }| {
            let [time, start, end] = [Field::Time, Field::Start, Field::End].map(|field| fields.get(field));
            [time, start, end].into_iter().flatten().for_each(|time| timeline.note(time));
            start.zip(end).into_iter().for_each(|(start, end)| timeline.note_call(start, end));
            fields.get(Field::Duration).into_iter().for_each(|duration| timeline.note_duration(duration));
        })
    }

    #[inline]
    fn of(mut fields: Fields<'_>, number: u64, dialect: &mut Dialect) -> Result<Option<Parsed>, BadLine> {
        let has_other = |name: &str| fields.others.iter().any(|(other, _)| other == name);
        if has_other("seed") && has_other("scenario") {
            return Err("this is the header of a history.jsonl, which has one event on each line; `jq -c .` restores \
                        that, or `jq -c '.[]'` if all events are in one array".into());
        }
        let mut request = None;
        if fields.has(Field::Client) {
            request = fields.get(Field::Call).map(str::to_owned);
            // It may name the object.
            if fields.is_verbatim && !fields.has(Field::Start) {
                fields.named(Field::Call).into_iter().for_each(|(name, _)| dialect.notes.unread(name));
            } else if !fields.is_named(Field::Call) {
                fields.set_aside(&[Field::Call]);
            }
        }
        let kind = match fields.get(Field::Type) {
            Some(name) => Some(kind(name, &fields)?),
            None => None,
        };
        let is_logged = fields.is_logged_call(kind) && !dialect.names.has_invocations;
        if is_logged {
            fields.end_at_time();
        }
        // A call that timed out may have no end.
        let may_end = fields.has(Field::End) || fields.has(Field::Duration) || fields.error().is_some();
        let omits_end =
            || kind.is_none() && (fields.is_named(Field::End) || !dialect.names.used(Field::End).is_empty());
        let is_call = is_logged || fields.get(Field::Start).is_some() && (may_end || omits_end());
        match kind {
            // The call stays open, and its client may have gone on.
            Some(Kind::Ok | Kind::Info)
                if !is_call && fields.get(Field::Time).is_some_and(endless::is_infinite) =>
            {
                Ok(Some(Parsed {
                    line: Line { f: Some("ends at infinity".into()), ..Line::description() },
                    answer: None,
                }))
            }
            Some(kind) if !is_logged && (kind == Kind::Invoke || !is_call) => {
                dialect.names.has_invocations |= kind == Kind::Invoke;
                fields.set_aside(&[Field::Start, Field::End]);
                let mut line = fields.line(kind, Field::Time, dialect)?;
                line.call = line.call.or(request);
                Ok(Some(Parsed { line, answer: None }))
            }
            _ if is_call => fields.call(kind.filter(|kind| *kind != Kind::Invoke), number, dialect).map(Some),
            _ => fields.no_event(),
        }
    }
}

/// Finds the fields of an element, and passes them on.
#[inline]
fn with_fields<T>(
    element: Element<'_>,
    mapping: Option<&Mapping>,
    dialect: &mut Dialect,
    then: impl FnOnce(Fields<'_>, &mut Dialect) -> T,
) -> Result<T, BadLine> {
    let all = Fields::of(element)?;
    Ok(match mapping {
        Some(mapping) => {
            then(Fields::mapped(&Picked::new(all.collect(), mapping), mapping, dialect), dialect)
        }
        None => then(Fields::default().guess(all, dialect), dialect),
    })
}

impl Fields<'_> {
    /// Returns whether the event is a line that a logger wrote at the end of a call: it has a duration, and no other time
    /// than that of the line.
    fn is_logged_call(&self, kind: Option<Kind>) -> bool {
        const OF_LOGGERS: [&str; 5] = ["level", "lvl", "severity", "logger", "caller"];
        let of_logger = |(name, _): &(String, String)| OF_LOGGERS.iter().any(|known| is_same(name, known));
        self.get(Field::Duration).is_some()
            && self.get(Field::Time).is_some()
            && !self.has(Field::Start)
            && !self.has(Field::End)
            && (kind.is_some() || self.others.iter().any(of_logger))
    }

    /// Returns the events of a whole call. `line` tells calls without a client apart.
    fn call(mut self, kind: Option<Kind>, line: u64, dialect: &mut Dialect) -> Result<Parsed, BadLine> {
        let mut others = self.others.clone();
        let has_ended = self.has_ended();
        let kind = kind.unwrap_or_else(|| returned(&self));
        let mut answer = self.line(kind, Field::End, dialect)?;
        // Other fields count once, with the invocation. The token of a lock is a part of the answer.
        let is_acquire = answer.f.as_deref() == Some("acquire") && !self.is_verbatim;
        answer.others = others
            .extract_if(.., |(name, _)| {
                is_acquire && function::is_token(name) || self.is_of_answer(name) == Some(true)
            })
            .collect();
        self.others = others;
        self.take(Field::Answer);
        let mut call = self.line(Kind::Invoke, Field::Start, dialect)?;
        if has_ended && answer.time.is_some() && answer.time < call.time {
            let [start, end] =
                [Field::Start, Field::End].map(|field| plain(self.get(field).unwrap_or_default()));
            return Err(format!("the call ends at {end}, before it starts at {start}").into());
        }
        if call.client == Client::Unnamed && call.call.is_none() {
            call.call = Some(line.to_string());
            answer.call.clone_from(&call.call);
        }
        Ok(Parsed { line: call, answer: has_ended.then(|| Box::new(answer)) })
    }

    /// Returns whether a whole call has an end. Some recorders write -1 or 0 if there was none.
    fn has_ended(&self) -> bool {
        let Some(end) = self.get(Field::End) else { return self.get(Field::Duration).is_some() };
        if end.starts_with(ZERO_TIME) {
            return false;
        }
        let is_none =
            |to: f64| to <= 0.0 && self.get(Field::Start).is_some_and(|start| plain(start) != plain(end));
        !plain(end).parse().is_ok_and(is_none)
    }

    /// Returns the event of this kind whose time is in the field `time`.
    #[inline]
    fn line(&mut self, kind: Kind, time: Field, dialect: &mut Dialect) -> Result<Line, BadLine> {
        let name = match self.get(Field::Function) {
            name if self.is_verbatim => name.map(plain),
            name => name.map(function::name).transpose()?,
        };
        let plain_name = name.as_deref().and_then(function::plain_name);
        let is_plain = plain_name.is_some() || self.is_verbatim;
        let f = name.as_deref().map(|name| match plain_name.or_else(|| self.queue_function(name)) {
            _ if self.is_verbatim => Cow::Owned(name.to_owned()),
            Some(f) => Cow::Borrowed(f),
            None => Cow::Owned(function::of(name, &self.others)),
        });
        self.name_item(f.as_deref().filter(|_| !self.is_verbatim).unwrap_or_default());
        let has_own_type = !self.get(Field::Type).is_some_and(is_standard_type);
        let is_absent_cas = self.is_absent && kind != Kind::Invoke && f.as_deref() == Some("cas");
        let (kind, refusal) = match kind {
            _ if is_absent_cas => (Kind::Fail, None),
            Kind::Ok if dialect.is_of_tool && !has_own_type => (self.stated.unwrap_or(kind), None),
            Kind::Ok => ended(self, f.as_deref().unwrap_or_default()),
            Kind::Invoke => (kind, None),
            kind => (self.stated.unwrap_or(kind), None),
        };
        let [written, known] = [name.as_deref(), f.as_deref()].map(Option::unwrap_or_default);
        self.note_words(written, known, kind, &mut dialect.notes);
        let tree = |text| Value::from(Json::from_text(text));
        let says_info = |field| self.get(field).is_some_and(|word| word.eq_ignore_ascii_case("\"info\""));
        let mut source = Source {
            is_whole: time != Field::Time,
            is_info: self.stated == Some(Kind::Info) || says_info(Field::Type) || says_info(Field::Status),
            is_stated: self.stated.is_some(),
            has_own_type,
            original: None,
            inputs: self.inputs.clone(),
            unwrapped: Vec::new(),
        };
        if has_own_type && let Some(error) = self.error().map(plain) {
            let meaning = match kind {
                Kind::Ok => Some("absent"),
                Kind::Fail => is_refusal(&error).then_some("fail"),
                Kind::Invoke | Kind::Info => None,
            };
            if let Some(meaning) = meaning
                && !source.is_stated
            {
                dialect.notes.word(&error, "outcome", meaning);
            }
            source.original = (kind == Kind::Ok).then(|| format!("ended with the error `{}`", short(&error)));
        }
        let time = self.time(time, dialect)?;
        let client = match self.get(Field::Client).map(|client| (client.parse(), client)) {
            Some((Ok(number), _)) => Client::Number(number),
            Some((Err(_), other)) => client(tree(other))?,
            None => Client::Unnamed,
        };
        let index =
            self.get(Field::Index).and_then(|index| index.parse().ok().or_else(|| whole(&tree(index))));
        let index = index.filter(|index| *index >= 0);
        let (value, answer) = self.value_and_answer(kind, dialect, &mut source);
        let value = match &f {
            Some(f) if self.has_argument_list() && !self.is_verbatim => function::only_argument(f, value),
            _ => value,
        };
        let name = if is_plain { Cow::Borrowed("") } else { name.unwrap_or_default() };
        let is_apart = match kind {
            Kind::Invoke => value.is_null(),
            _ => {
                self.get(Field::Answer).is_some_and(|answer| tells_more(&Json::from_text(answer)))
                    || function::has_amount(&self.others)
            }
        };
        if kind == Kind::Invoke && !is_plain && function::is_decrement(&name) {
            let amount =
                if value.is_null() { String::new() } else { format!(" {}", short(&value.to_string())) };
            source.original = Some(format!("is `{name}{amount}`"));
        }
        let value = match kind {
            _ if is_plain => value,
            Kind::Invoke => function::argument(&name, value, &mut self.others),
            Kind::Ok => function::answer(&name, value, &mut self.others),
            Kind::Fail | Kind::Info => value,
        };
        Ok(Line {
            kind,
            client,
            call: self.get(Field::Call).map(str::to_owned),
            f,
            key: self.get(Field::Key).map(|key| plain(key).into_owned()),
            value,
            step_names: 0,
            answer: answer.map(Box::new),
            error: match kind {
                _ if is_absent_cas => Some(Box::new(error("\"key_does_not_exist\""))),
                Kind::Fail | Kind::Info => Some(Box::new(match (self.error(), refusal) {
                    (None, Some(refusal)) => OpError { kind: refusal, text: String::new() },
                    (None, None) if self.is_verbatim || self.get(Field::Status).is_some_and(is_mismatch) => {
                        error(self.get(Field::Status).unwrap_or(NULL))
                    }
                    (found, _) => error(found.unwrap_or(NULL)),
                })),
                Kind::Invoke | Kind::Ok => None,
            },
            index,
            time,
            list: 0,
            addition_answers: if is_plain {
                AdditionAnswers::default()
            } else {
                function::addition_answers(&name, is_apart, self.get(Field::Value).is_some())
            },
            others: std::mem::take(&mut self.others),
            source,
        })
    }

    /// Returns the time in a field. A call's start or end may follow from the other and the duration.
    fn time(&self, field: Field, dialect: &mut Dialect) -> Result<Option<Time>, BadLine> {
        let Dialect { names, timeline, .. } = dialect;
        // The time of a logger's line may have become the end.
        let unit_ns = |field| {
            names.unit_ns(field).or_else(|| names.unit_ns(Field::Time).filter(|_| !self.has(Field::Time)))
        };
        if let Some(text) = self.get(field) {
            return if text.starts_with(ZERO_TIME) {
                Ok(None)
            } else {
                timeline.read(text, unit_ns(field), None)
            };
        }
        let other = match field {
            Field::Start => Field::End,
            Field::End => Field::Start,
            _ => return Ok(None),
        };
        let (Some(text), Some((unit, duration))) = (self.get(other), self.duration()) else {
            return Ok(None);
        };
        let duration = timeline.duration(duration, unit)?;
        timeline.read(text, unit_ns(other), Some((duration, field == Field::Start)))
    }

    /// Notes what the words for the function, and for the type or outcome of an event of this kind, were taken for.
    fn note_words(&self, name: &str, f: &str, kind: Kind, notes: &mut Notes) {
        if name != f {
            notes.word(name, "function", function::step(name).unwrap_or(f));
        }
        let outcome = |kind| match kind {
            Kind::Invoke => "invoke",
            Kind::Ok => "ok",
            Kind::Fail => "fail",
            Kind::Info => "info",
        };
        if let Some(word) = self.get(Field::Type).and_then(string).filter(|word| word != outcome(kind)) {
            match named_type(&word) {
                Some(Kind::Ok) if !word.eq_ignore_ascii_case("ok") => notes.word(&word, "outcome", "return"),
                Some(kind) => notes.word(&word, "outcome", outcome(kind)),
                None => {}
            }
        }
        if let Some(word) = self.get(Field::Status)
            && kind != Kind::Invoke
            && self.stated.is_none()
        {
            notes.word(&plain(word), "outcome", outcome(kind));
        }
    }

    /// Returns the value of an event, and the answer if it is uncertain which of the two the value is.
    fn value_and_answer(
        &self,
        kind: Kind,
        dialect: &mut Dialect,
        source: &mut Source,
    ) -> (Json, Option<Json>) {
        if self.is_verbatim {
            let json = |field| self.get(field).map(Json::from_text).unwrap_or_default();
            let is_whole = self.has(Field::Start) || self.has(Field::End);
            let has_answer = self.has(Field::Answer) || is_whole && self.has_only_argument();
            return (json(Field::Value), (kind == Kind::Ok && has_answer).then(|| json(Field::Answer)));
        }
        let [is_answer_whole, is_argument_whole] =
            [Field::Answer, Field::Value].map(|field| self.is_named(field) || dialect.has_exact_values);
        let mut unwrapped = |text| {
            if is_answer_whole { Json::from_text(text) } else { unwrapped(text, &mut dialect.notes, source) }
        };
        let argument = |text| if is_argument_whole { Json::from_text(text) } else { argument(text) };
        let value = self.get(Field::Value);
        match (kind, self.get(Field::Answer)) {
            (Kind::Ok, answer) if self.has(Field::Answer) => {
                let answer = unwrapped(answer.unwrap_or(NULL));
                match value {
                    Some(value) if !self.has_only_argument() => (unwrapped(value), Some(answer)),
                    Some(_) | None => (answer, None),
                }
            }
            // Without an answer, there is only what was asked.
            (Kind::Ok, _) if self.has_argument_list() => (Json::default(), None),
            (Kind::Ok, _) => (value.map(unwrapped).unwrap_or_default(), None),
            (_, answer) => (value.or(answer).map(argument).unwrap_or_default(), None),
        }
    }

    /// Explains an element that is no event; `None` if it may describe the whole file.
    fn no_event(&self) -> Result<Option<Parsed>, BadLine> {
        let others = self.others.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let of_maps = others.chain(self.named(Field::Value)).filter(|(_, value)| value.starts_with("[{"));
        let lists: Vec<&str> = of_maps.map(|(name, _)| name).collect();
        match lists.as_slice() {
            [] => {}
            [one] => {
                return Err(format!("no element of the list `{one}` has the fields of an event").into());
            }
            _ => return Err(SEVERAL_LISTS.into()),
        }
        if self.others.iter().any(|(name, _)| name.starts_with('\'')) {
            return Err(
                "the quotes are single, as Python prints them; write each event with json.dumps".into()
            );
        }
        if self.has(Field::Duration) && self.has(Field::Time) {
            return Err("the event has a time and a duration; call the time `start` or `end`".into());
        }
        if self.has(Field::Function) || self.has(Field::Client) {
            return Err(NO_TYPE.into());
        }
        Ok(None)
    }
}

/// The client of an element that is no event.
const THE_FILE: &str = "the file";

impl Line {
    pub(super) fn is_description(&self) -> bool {
        matches!(&self.client, Client::Name(name) if name == THE_FILE)
    }

    /// An event that stands for an element about the whole file, such as its parameters or a summary.
    pub(super) fn description() -> Line {
        Line {
            kind: Kind::Info,
            client: Client::Name(THE_FILE.to_owned()),
            call: None,
            f: Some("description".into()),
            key: None,
            value: Json::default(),
            step_names: 0,
            answer: None,
            error: None,
            index: None,
            time: None,
            list: 0,
            addition_answers: AdditionAnswers::default(),
            others: Vec::new(),
            source: Source::default(),
        }
    }
}

fn is_standard_type(word: &str) -> bool {
    matches!(word, "\"invoke\"" | "\"ok\"" | "\"fail\"" | "\"info\"")
}

/// Returns whether the answer says more than that the call succeeded.
pub(super) fn tells_more(answer: &Json) -> bool {
    answer.as_str().is_none_or(|word| word == "true" || named(word) != Some(Named::Ok))
}

/// Creates an argument. One without content is none, and `{"value": 7}` is 7.
fn argument(text: &str) -> Json {
    match text {
        "{}" => Json::default(),
        _ => only_value(text).map_or_else(|| Json::from_text(text), Json::from_text),
    }
}

/// Creates an answer. Some clients return an object that also tells whether there was something: `{"ok": true, "value":
/// 7}`, `{"Ok": 7}`.
fn unwrapped(text: &str, notes: &mut Notes, source: &mut Source) -> Json {
    if text.as_bytes().first() != Some(&b'{') {
        return Json::from_text(text);
    }
    let mut value = None;
    let (mut is_there, mut unread) = (true, None);
    if let Some(flag) = text.strip_prefix("{\"Ok\":").and_then(|rest| rest.strip_suffix('}'))
        && matches!(flag, "true" | "false")
    {
        return Json::from_text(flag);
    }
    for (name, part) in fields(text).into_iter().flatten() {
        match (name.trim_matches('"').to_ascii_lowercase().as_str(), part) {
            ("ok" | "some", part) if !matches!(part, "true" | "false") => value = Some(part),
            ("ok" | "success" | "found" | "exists" | "present", found) => is_there &= found != "false",
            ("value" | "result", part) => value = Some(part),
            ("version" | "revision" | "modrevision" | "mod_revision", _) => unread = Some(name),
            ("error" | "err" | "timeout" | "timed_out" | "timedout", _) => {}
            _ => return Json::from_text(text),
        }
    }
    if unread.is_some() || !is_there {
        let beside =
            fields(text).into_iter().flatten().filter(|(name, _)| !name.eq_ignore_ascii_case("\"value\""));
        source.unwrapped.extend(beside.map(|(name, part)| (plain(name).into_owned(), part.to_owned())));
    }
    unread.into_iter().for_each(|name| notes.unread(&plain(name)));
    if text != "{}" {
        notes.wrapper.get_or_insert_with(|| short(text));
        source.original = Some(format!("was answered {}", short(text)));
    }
    match value.filter(|_| is_there) {
        Some(value) => Json::from_text(value),
        // An empty map may be a value.
        None if text != "{}" => Json::default(),
        None => Json::from_text(text),
    }
}

/// Returns the value of an object whose only field is `value`.
fn only_value(text: &str) -> Option<&str> {
    let mut all = fields(text)?;
    let (name, value) = all.next()?;
    (name.eq_ignore_ascii_case("\"value\"") && all.next().is_none()).then_some(value)
}

fn client(field: Value) -> Result<Client, BadLine> {
    match field {
        // Some programs write every number as a fraction: 1.0.
        Value::Number(number) => match whole(&Value::from(number.clone())).map(u64::try_from) {
            Some(Ok(number)) => Ok(Client::Number(number)),
            Some(Err(_)) | None => Ok(Client::Name(number.to_string())),
        },
        // Spreadsheets and some JSON writers quote numbers.
        Value::String(name) => Ok(name.parse().map_or(Client::Name(name), Client::Number)),
        other => Err(format!("a process is a number or a name, not {}", short(&other.to_string())).into()),
    }
}

pub(super) fn error(field: &str) -> OpError {
    let unknown = |text: &str| OpError { kind: "unknown".to_owned(), text: text.to_owned() };
    if field == NULL {
        return unknown("");
    }
    if let Some(kind) = string(field) {
        return OpError { kind: kind.into_owned(), text: String::new() };
    }
    let mut parts = parts(field).into_iter().flatten();
    match parts.next().and_then(string) {
        Some(kind) => {
            let rest: Vec<_> = parts.filter(|part| *part != NULL).map(plain).collect();
            OpError { kind: kind.into_owned(), text: rest.join(" ") }
        }
        None => unknown(field),
    }
}
