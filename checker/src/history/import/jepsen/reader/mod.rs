//! Pairs ordered events into operations.

mod finish;

use rustc_hash::FxHashMap;

use crate::history::assemble::{End, Invocation};
use crate::history::event::{Event, Header, What};
use crate::history::import::columns::Columns;
use crate::history::import::elements::Notation;
use crate::history::import::field_names::Field;
use crate::history::import::hints::{Author, Hints};
use crate::history::import::line::{Client, Line, tells_more};
use crate::history::import::mapping::Mapping;
use crate::history::import::names::Names;
use crate::history::import::normalize::normalize_txn;
use crate::history::import::time::Clock;
use crate::history::import::transaction::StepNames;
use crate::history::import::unnamed::AnonymousCalls;
use crate::history::import::unused::UnusedArguments;
use crate::history::import::versions::CallParts;
use crate::history::import::words::Kind;
use crate::history::import::workload::Survey;
use crate::history::import::{arguments, cut_line, function, kinds, results, verbatim};
use crate::history::{Builder, Json, Moment, OpId};

pub(super) struct JepsenReader {
    builder: Builder,
    seen: Survey,
    names: Names,
    unnamed: AnonymousCalls,
    clock: Clock,
    has_events: bool,
    /// Position of the newest event.
    at: Option<u64>,
    /// Whether the next event has the same position.
    pub(super) together: bool,
    hints: Hints,
    /// Whether a value has a text that begins like a number.
    has_quoted_digits: bool,
    /// Whether a mapping says which field is the key, or that there is none.
    is_key_named: bool,
    mapping: Mapping,
    /// The operations with the mark `final?`.
    finals: Vec<OpId>,
    offsets: results::Offsets,
    /// Fields without a known meaning.
    columns: Columns,
    versions: CallParts,
    unused: UnusedArguments,
    /// The answer to the last `acquire` of each process and lock.
    tokens: FxHashMap<(u64, Option<String>), String>,
    /// Those of the transactions that the parser has converted. The survey needs only the first with each name.
    step_names: StepNames,
    /// For each operation, whether it has been converted already.
    is_normal: Vec<bool>,
}

impl JepsenReader {
    pub(super) fn new(mapping: &Mapping, notation: Notation) -> JepsenReader {
        // Jepsen and Maelstrom write no JSON.
        let author = if notation == Notation::Edn { Author::Tool } else { Author::User };
        let header = Header::new("", "unknown");
        JepsenReader {
            builder: Builder::foreign(header),
            seen: Survey::default(),
            names: Names::default(),
            unnamed: AnonymousCalls::default(),
            clock: Clock::default(),
            has_events: false,
            at: None,
            together: false,
            hints: Hints { author, has_exact_values: mapping.has_exact_values, ..Hints::default() },
            has_quoted_digits: false,
            is_key_named: mapping.names(Field::Key),
            mapping: mapping.clone(),
            finals: Vec::new(),
            offsets: results::Offsets::default(),
            columns: Columns::default(),
            tokens: FxHashMap::default(),
            step_names: 0,
            is_normal: Vec::new(),
            versions: CallParts::new(&mapping.versions),
            unused: UnusedArguments::new(mapping),
        }
    }

    pub(super) fn has_operations(&self) -> bool {
        !self.builder.operations().is_empty()
    }

    #[inline]
    pub(super) fn take(&mut self, number: u64, line: Line) -> Result<(), String> {
        if let Some(correction) = self.clock.correction(line.time) {
            self.builder.change_times(correction);
        }
        let t = self.clock.ns(line.time);
        let i = self.at.map_or(0, |at| at + u64::from(!self.together));
        self.at = Some(i);
        self.has_events = self.has_events || !line.is_description();
        if let Some(node) = self.beside(&line) {
            let f = line.f.unwrap_or_default().into_owned();
            let what = What::Observe { node, f, value: line.value.into() };
            self.builder.push(number, Event { i, t, what });
            return Ok(());
        }
        self.hints.addition_answers = self.hints.addition_answers.max(line.addition_answers);
        let p = match self.names.number(&line.client) {
            Some(client) if line.call.is_none() => client,
            Some(client) => {
                let is_busy = self.builder.open_call(client).is_some();
                self.unnamed.process_of(client, is_busy, &line)
            }
            None => self.unnamed.process(&line)?,
        };
        // A completion may omit the function and key of its invocation.
        let open = if line.kind == Kind::Invoke { None } else { self.builder.open_call(p) };
        let f = match (line.f.as_deref(), open) {
            (Some(f), _) => f,
            (None, Some(open)) => &open.f,
            (None, None) if self.mapping.is_verbatim => "",
            // Elle omits the function if all operations are transactions.
            (None, None) if line.value.parts().is_some() => "txn",
            (None, None) => return Err("the event has no `f`, which names what was called".to_owned()),
        };
        let key = line.key.as_deref().or_else(|| open?.key.as_deref());
        let another = open
            .is_some_and(|open| open.f != f || open.key.as_deref() != key)
            .then(|| (f.to_owned(), key.map(str::to_owned)));
        let Line { kind, mut value, step_names, mut answer, error, mut others, mut source, .. } = line;
        let id = || match kind {
            Kind::Invoke => Some(OpId(self.builder.operations().len() as u32)),
            _ => open.map(|open| open.id),
        };
        if cut_line::take_mark(&mut others) {
            self.hints.cut.extend(id());
        }
        if !self.mapping.fields.is_empty() && !self.mapping.is_verbatim {
            others.retain(|(name, _)| !self.mapping.ignores(name));
            self.unused.take(f, kind == Kind::Invoke, &mut others);
            answer
                .as_deref_mut()
                .into_iter()
                .chain([&mut value])
                .for_each(|json| arguments::strip(json, &self.mapping));
        }
        if take_final(&mut others) {
            self.finals.extend(id());
        }
        // A value may repeat the argument.
        let repeats_argument = || open.is_some_and(|open| open.value == value);
        let is_repeated = || repeats_argument() || matches!(f, "add" | "cas");
        let writes = || matches!(f, "write" | "put" | "insert" | "add" | "append" | "enqueue" | "push");
        if let Some(open) = open
            && kind == Kind::Ok
        {
            self.offsets.note(open, &value, answer.as_deref());
        }
        let mut value = match answer {
            _ if self.mapping.is_verbatim => {
                others.retain(|_| matches!(kind, Kind::Invoke | Kind::Ok));
                verbatim::content(value, answer, &mut others, open)
            }
            // These functions may find nothing, so their result counts even then.
            Some(answer) if matches!(f, "getset" | "echo") && answer.is_null() && is_repeated() => *answer,
            Some(answer) if value.is_null() && !writes() => *answer,
            Some(answer)
                if !answer.is_null() && tells_more(&answer) && (value.is_null() || is_repeated()) =>
            {
                *answer
            }
            // The result is no total or offset, and the repeated argument must not pass for one.
            Some(_) if matches!(f, "add" | "append") && value.as_i64().is_some() && repeats_argument() => {
                Json::default()
            }
            Some(_) | None => value,
        };
        if kind == Kind::Ok
            && f == "acquire"
            && !self.mapping.is_verbatim
            && (value.is_null() || open.is_some_and(|open| open.value == value))
            && let Some((token, fences)) = function::take_token(&mut others)
        {
            value = token;
            self.hints.names_fences |= fences;
        }
        let holder = || (p, key.map(str::to_owned));
        match (kind, f) {
            (Kind::Ok, "acquire") if !self.mapping.is_verbatim => {
                _ = self.tokens.insert(holder(), value.to_string())
            }
            // A release with the client's own token is a plain release.
            (_, "release") => others.retain(|(name, token)| {
                !function::is_token(name) || self.tokens.get(&holder()) != Some(token)
            }),
            _ => {}
        }
        self.hints.has_keys |= key.is_some();
        let call = (kind == Kind::Invoke).then(|| self.builder.operations().len());
        if let Some(id) = call.map(|call| OpId(call as u32)).or(open.map(|open| open.id))
            && !self.mapping.is_verbatim
        {
            self.versions.note(id, &source, call.is_some(), &others);
            self.hints
                .stated
                .extend((source.is_stated && !matches!(kind, Kind::Invoke | Kind::Ok)).then_some(id));
            self.hints.rewrites.originals.extend(source.original.take().map(|original| (id, original)));
        }
        if source.has_own_type && !source.is_stated {
            self.hints.author = Author::User;
        }
        self.has_quoted_digits =
            self.has_quoted_digits || step_names == 0 && kinds::has_quoted_digits(&value);
        self.columns.add(call, f, &source, others);
        let at = Moment { i, t };
        let error = || error.map(|error| *error).unwrap_or_default();
        let end = match kind {
            Kind::Invoke => {
                if step_names == 0 || step_names & !self.step_names != 0 {
                    self.seen.invocation(f, &value);
                }
                self.step_names |= step_names;
                self.is_normal.push(step_names != 0);
                let (f, key) = (f.to_owned(), key.map(str::to_owned));
                self.builder.invoke(number, Invocation { at, client: p, node: None, f, key, value });
                return Ok(());
            }
            Kind::Ok => {
                self.seen.answer(f, &value);
                End::Ok(value, None)
            }
            Kind::Fail => End::Fail(error()),
            Kind::Info => End::Info(error()),
        };
        let is_txn = f == "txn" && another.is_none() && !self.mapping.is_verbatim;
        let id = self.builder.complete(number, at, p, end);
        // Its text is still in the processor's cache, and the parser keeps another core busy.
        if is_txn && let Some(id) = id.filter(|id| step_names == 0 || !self.is_normal[id.index()]) {
            self.is_normal[id.index()] = normalize_txn(&mut self.builder.operations_mut()[id.index()]);
        }
        if let (Some(id), Some((f, key))) = (id, another) {
            self.builder.compare_call(number, p, id, &f, key.as_deref());
        }
        Ok(())
    }

    /// Returns the source of an event that belongs to no operation: the nemesis, or another part of the test that only
    /// informs.
    fn beside(&self, line: &Line) -> Option<String> {
        if let Client::Name(name) = &line.client
            && name.eq_ignore_ascii_case("nemesis")
        {
            return Some(name.clone());
        }
        // Calls that no workload needs.
        let is_idle =
            line.f.as_deref().is_some_and(|f| f == "ignore" || is_idle(f) && !self.mapping.is_verbatim);
        // A client may also log information, for example about its connection. An `info` with a function that other
        // calls use is the end of a call.
        let informs = line.kind == Kind::Info && line.f.as_ref().is_some_and(|f| !self.seen.knows(f));
        let is_open =
            || self.names.known(&line.client).is_some_and(|client| self.builder.open_call(client).is_some());
        if !is_idle && (!informs || is_open()) {
            return None;
        }
        match &line.client {
            Client::Name(name) => Some(name.clone()),
            Client::Number(number) => Some(format!("process {number}")),
            Client::Unnamed => None,
        }
    }
}

/// Returns whether a function neither changes nor reads a store.
fn is_idle(f: &str) -> bool {
    matches!(f, "connect" | "disconnect" | "ping" | "health" | "heartbeat")
}

/// Removes Jepsen's mark of final reads from the fields of an event, and returns whether it is set.
fn take_final(others: &mut Vec<(String, String)>) -> bool {
    const NAMES: [&str; 3] = ["final?", "final", "is_final"];
    const SET: [&str; 3] = ["true", "1", "yes"];
    const UNSET: [&str; 4] = ["false", "0", "no", "null"];
    let is_among = |text: &str, words: &[&str]| {
        words.iter().any(|word| text.trim_matches('"').eq_ignore_ascii_case(word))
    };
    let mark = others.iter().position(|(name, value)| {
        is_among(name, &NAMES) && (is_among(value, &SET) || is_among(value, &UNSET))
    });
    mark.is_some_and(|at| is_among(&others.remove(at).1, &SET))
}
