//! Imports histories of Jepsen and of tools that write the same events (Knossos, Elle, elle-cli, Porcupine's key-value
//! logs). An event is a map with `type`, `process`, `f` and `value`, and optionally `key`, `error`, `index` and `time`,
//! in EDN or JSON.
//!
//! Such a history does not name its workload. It is inferred from the functions (`workload`), and
//! [`History::with_scenario`] overrides it. A `:fail` had no effect, regardless of its function, as defined by Jepsen.
//! A client that continues after a timeout or without a response leaves its call open and counts as a new process.
//! Events of the nemesis become faults if they start or end one, otherwise observations.
//!
//! Events are taken in the order of the lines unless `index` or, without one, `time` decreases. In that case all events
//! are sorted first (`order`).

use std::io::Read;
use std::path::Path;

use rustc_hash::FxHashMap;

use super::super::assemble::{End, Invocation};
use super::super::conventions::Totals;
use super::super::event::{CLOCK_POSITION, Event, Header, What};
use super::super::file::{ReadError, ReadErrorKind};
use super::super::{Builder, History, Json, Moment, OpId, Operation};
use super::columns::Columns;
use super::dialect::Dialect;
use super::elements::Notation;
use super::events::EventReader;
use super::field_names::Field;
use super::hints::Hints;
use super::line::{Client, Line, tells_more};
use super::mapping::Mapping;
use super::names::Names;
use super::normalize::{normalize, normalize_txn, take_key};
use super::order::{self, OrderCheck, Sorted};
use super::time::{Clock, NS_PER_S};
use super::unnamed::AnonymousCalls;
use super::unused::{self, UnusedArguments};
use super::versions::CallParts;
use super::words::{Kind, READS};
use super::workload::Survey;
use super::{
    answers, arguments, completions, function, maelstrom, nemesis, objects, results, totals, verbatim,
};
use crate::workloads::Spec;

/// Returns whether a function neither changes nor reads a store.
fn is_idle(f: &str) -> bool {
    matches!(f, "connect" | "disconnect" | "ping" | "health" | "heartbeat")
}

/// Reads a history, one element at a time.
///
/// # Errors
/// [`ReadError`] with the line, if the file or an operation cannot be parsed.
pub fn read(input: impl Read, path: &Path, notation: Notation) -> Result<History, ReadError> {
    let mapping = Mapping::default();
    let mut events = EventReader::new(input, path, notation, &mapping);
    let history = in_order(|| events.next(), path, &mapping)?;
    with_notes(history, &events.into_dialect(), path, &mapping)
}

/// Adds to a history what was assumed about the names in its file.
pub(super) fn with_notes(
    mut history: History,
    dialect: &Dialect,
    path: &Path,
    mapping: &Mapping,
) -> Result<History, ReadError> {
    if let Some(why) = dialect.missing(mapping) {
        return Err(foreign(path, 0, why));
    }
    dialect.report(mapping, history.origin_mut());
    for name in Hints::of(&history).versions.clone() {
        history.origin_mut().unjudged.retain(|part| *part != format!("the field `{name}`"));
    }
    Ok(history)
}

/// Builds a history from ordered events; `None` if they are not in order, or may lack their invocations.
pub(super) fn as_it_stands(
    mut next: impl FnMut() -> Result<Option<(u64, Line)>, ReadError>,
    path: &Path,
    mapping: &Mapping,
) -> Result<Option<History>, ReadError> {
    let mut reading = JepsenReader::new(mapping);
    let mut watch = OrderCheck::default();
    while let Some((number, line)) = next()? {
        if !watch.is_next(&line)
            || reading.builder.operations().is_empty() && completions::request(&line).is_some()
        {
            return Ok(None);
        }
        reading.take(number, line).map_err(|why| foreign(path, number, why))?;
    }
    reading.finish(path).map(Some)
}

/// Builds a history from events in any order.
pub(super) fn in_order(
    mut next: impl FnMut() -> Result<Option<(u64, Line)>, ReadError>,
    path: &Path,
    mapping: &Mapping,
) -> Result<History, ReadError> {
    let mut lines = Vec::new();
    while let Some(line) = next()? {
        lines.push(line);
    }
    let sorted = order::sort(&mut lines).map_err(|(number, why)| foreign(path, number, why))?;
    let mut reading = JepsenReader::new(mapping);
    let has_only_completions = completions::add_invocations(&mut lines);
    if sorted == Sorted::ByCount || has_only_completions {
        for (number, line) in lines {
            reading.take(number, line).map_err(|why| foreign(path, number, why))?;
        }
        let history = reading.finish(path)?;
        return Ok(if has_only_completions { completions::without_real_time(history) } else { history });
    }
    let mut lines = lines.into_iter().peekable();
    while let Some(first) = lines.next() {
        let time = first.1.time;
        let mut moment = vec![first];
        moment.extend(std::iter::from_fn(|| lines.next_if(|(_, line)| line.time == time)));
        for ((number, line), together) in order::within_moment(moment) {
            reading.together = together;
            reading.take(number, line).map_err(|why| foreign(path, number, why))?;
        }
    }
    reading.finish(path)
}

pub(super) fn foreign(path: &Path, line: u64, why: String) -> ReadError {
    ReadError::new(path, line, ReadErrorKind::Foreign(why))
}

struct JepsenReader {
    builder: Builder,
    seen: Survey,
    names: Names,
    unnamed: AnonymousCalls,
    clock: Clock,
    has_events: bool,
    /// Position of the newest event.
    at: Option<u64>,
    /// Whether the next event has the same position.
    together: bool,
    hints: Hints,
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
    /// For each operation, whether it was converted at its completion.
    is_normal: Vec<bool>,
}

impl JepsenReader {
    fn new(mapping: &Mapping) -> JepsenReader {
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
            hints: Hints::default(),
            is_key_named: mapping.names(Field::Key),
            mapping: mapping.clone(),
            finals: Vec::new(),
            offsets: results::Offsets::default(),
            columns: Columns::default(),
            tokens: FxHashMap::default(),
            is_normal: Vec::new(),
            versions: CallParts::new(&mapping.versions),
            unused: UnusedArguments::new(mapping),
        }
    }

    #[inline]
    fn take(&mut self, number: u64, line: Line) -> Result<(), String> {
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
        let Line { kind, mut value, mut answer, error, mut others, source, .. } = line;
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
            let next = || OpId(self.builder.operations().len() as u32);
            self.finals.extend(if kind == Kind::Invoke { Some(next()) } else { open.map(|open| open.id) });
        }
        // A value may repeat the argument.
        let repeats_argument = || open.is_some_and(|open| open.value == value);
        let is_repeated = || repeats_argument() || matches!(f, "add" | "cas");
        let writes = || matches!(f, "write" | "put" | "insert" | "add" | "append" | "enqueue" | "push");
        if let Some(open) = open.filter(|_| kind == Kind::Ok) {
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
        }
        self.columns.add(call, f, &source, others);
        let at = Moment { i, t };
        let error = || error.map(|error| *error).unwrap_or_default();
        let end = match kind {
            Kind::Invoke => {
                self.seen.invocation(f, &value);
                self.is_normal.push(false);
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
        if is_txn && let Some(id) = id {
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

    fn finish(mut self, path: &Path) -> Result<History, ReadError> {
        if self.at.is_none() {
            return Err(foreign(path, 0, "the history has no operations".to_owned()));
        }
        self.builder.name_faults(nemesis::faults);
        let calls = self.builder.operations().len();
        if calls == 0 && !self.builder.is_sound() {
            let why = "the file has only answers, and no `invoke`; record the begin of each call too, since only that tells \
                       which calls were concurrent";
            return Err(foreign(path, 0, why.to_owned()));
        }
        if calls == 0 && !self.has_events {
            return Err(foreign(path, 0, "no element of the file has the fields of an event".to_owned()));
        }
        if !self.clock.is_known() {
            CLOCK_POSITION.clone_into(&mut self.builder.header_mut().clock);
            self.builder.change_times(|_| 0);
        } else if let Some(first) = self.clock.unix_seconds() {
            self.builder.change_times(|seconds| seconds.saturating_sub(first) * NS_PER_S.unsigned_abs());
        }
        let origin = self.builder.origin_mut();
        origin.clients = std::mem::take(&mut self.names).renamed();
        origin.has_dates = self.clock.has_dates();
        if !self.mapping.is_verbatim {
            return Ok(self.interpret());
        }
        let mut history = self.builder.finish();
        history.finals.extend(self.finals);
        history.count_rest();
        verbatim::describe(&mut history, &self.columns);
        Ok(history)
    }

    /// Infers the workload, and converts the operations to its form.
    fn interpret(mut self) -> History {
        let keyed = self.seen.is_keyed() && !self.is_key_named;
        let mut guess = self.seen.guess();
        self.offsets.clear_answers(self.builder.operations_mut(), self.seen.knows("append"));
        answers::settle(self.builder.operations_mut(), &self.seen);
        if keyed {
            self.builder.operations_mut().iter_mut().for_each(take_key);
        }
        if let Some((workload, field)) = self.versions.convert(self.builder.operations_mut()) {
            guess.workload = workload;
            guess.reason = format!("its writes depend on `{field}`");
            self.hints.versions.extend(self.versions.understood.iter().cloned());
            self.hints.workload_given = self.versions.is_counted;
            self.builder
                .origin_mut()
                .assumptions
                .extend(self.mapping.versions.is_empty().then(|| format!("version={field}")));
        }
        let spec = Spec::named(guess.workload);
        let unused_value = unused::value(self.builder.operations(), spec, &self.mapping);
        self.builder.origin_mut().unjudged.extend(unused_value);
        for (operation, is_normal) in self.builder.operations_mut().iter_mut().zip(self.is_normal) {
            if !is_normal {
                normalize(operation, spec);
            }
        }
        results::settle(self.builder.operations_mut(), spec);
        guess.workload.clone_into(&mut self.builder.header_mut().scenario);
        let is_read = |operation: &&Operation| READS.contains(&operation.f.as_str());
        let mut found =
            self.builder.operations().iter().filter(is_read).filter_map(Operation::answer).peekable();
        let is_unanswered = found.peek().is_some() && found.all(Json::is_null);
        let origin = self.builder.origin_mut();
        origin.workload_reason = guess.reason;
        origin.assumptions.extend(keyed.then(|| "each value begins with its key".to_owned()));
        let mut hints = self.hints;
        hints.has_keys |= keyed;
        if !self.is_key_named {
            hints.columns = self.columns.complete(self.builder.operations().len());
        }
        let mut history = self.builder.finish();
        history.finals.extend(self.finals);
        objects::name(&mut history, &mut hints);
        let objects = hints.objects.as_ref().map(|column| column.name.clone());
        let is_understood =
            |name: &str| objects.as_deref() == Some(name) || self.versions.understood.contains(name);
        hints.conditions = self.columns.conditions(self.seen.functions(), is_understood);
        hints.conditions.extend(self.unused.conditions(&self.seen));
        hints.conditions.extend(unused::key(&history, &self.mapping));
        if is_unanswered && hints.conditions.is_empty() && !spec.is_conditional() {
            hints.conditions.extend(self.columns.of_answers());
        }
        let judged: Vec<_> = objects.into_iter().chain(hints.versions.clone()).collect();
        hints.attach(&mut history);
        unused::note_version(&mut history, &self.mapping);
        history.count_rest();
        let totals = totals::infer(&history);
        history.conventions.totals = totals;
        history.conventions.may_start_at_zero = spec == Spec::MultiRegister;
        if history.spec() == Spec::Counter && totals != Totals::Unknown {
            "linearizable-counter".clone_into(&mut history.header.scenario);
            history.origin_mut().workload_reason.push_str(", and additions return totals");
        }
        maelstrom::recognise(&mut history);
        for (name, count) in
            self.columns.counts().filter(|(name, _)| judged.iter().all(|judged| judged != name))
        {
            history.count_others(&format!("fields `{name}` without a known meaning"), count);
        }
        history
    }
}

/// Removes Jepsen's mark of final reads from the fields of an event, and returns whether it is set.
fn take_final(others: &mut Vec<(String, String)>) -> bool {
    let is_mark = |(name, value): &(String, String)| {
        matches!(name.as_str(), "final?" | "final") && matches!(value.as_str(), "true" | "false" | "null")
    };
    others.iter().position(is_mark).is_some_and(|at| others.remove(at).1 == "true")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::line::NO_TYPE;
    use super::*;
    use crate::history::Outcome;

    fn edn(text: &str) -> Result<History, String> {
        read(text.as_bytes(), Path::new("h.edn"), Notation::Edn).map_err(|error| error.to_string())
    }

    #[test]
    fn workload_is_guessed_from_its_functions() {
        for (invoke, ok, scenario) in [
            (":f :read", ":f :read :value 3", "register"),
            (":f :cas :value [1 2]", ":f :cas :value [1 2]", "register"),
            (":f :read :value [5 nil]", ":f :read :value [5 1]", "register"),
            (":f :txn :value [[:append 1 2]]", ":f :txn :value [[:append 1 2]]", "append"),
            (":f :txn :value [[:r 1] [:append 1 2]]", ":f :txn :value [[:r 1 []] [:append 1 2]]", "append"),
            (":value [[:append 1 2]]", ":value [[:append 1 2]]", "append"),
            (":f :txn :value [[:r :x nil]]", ":f :txn :value [[:r :x 1]]", "rw-register"),
            (":f :read :value [[:r 0 nil]]", ":f :read :value [[:r 0 1]]", "long-fork"),
            (":f :txn :value [[:read :x nil]]", ":f :txn :value [[:read :x 0]]", "multi-register"),
            (":f :acquire", ":f :acquire", "mutex"),
            (":f :read", ":f :read :value {0 10}", "bank"),
            (":f :add :value 1", ":f :add :value 1", "set"),
            (":f :enqueue :value 1", ":f :enqueue :value 1", "queue"),
            (":f :drain", ":f :drain :value [1]", "queue"),
            (":f :pop", ":f :pop :value 1", "stack"),
            (":f :get :key \"3\"", ":f :get :key \"3\" :value \"x\"", "strings"),
            (":f :put :key \"3\" :value 4", ":f :put", "register"),
            (":f :jump", ":f :jump", "unknown"),
        ] {
            let other = match scenario {
                "stack" => "{:type :invoke :process 9 :f :push :value 1}",
                "queue" => "{:type :invoke :process 9 :f :enqueue :value 1}",
                _ => "",
            };
            let text = format!("{{:type :invoke :process 1 {invoke}}} {other} {{:type :ok :process 1 {ok}}}");
            let history = edn(&text).expect("reads");
            assert_eq!(history.header().scenario, scenario, "{text}");
            assert_eq!(history.problems(), [], "{text}");
            assert!(history.operations()[0].is_ok(), "{text}");
        }
    }

    #[test]
    fn set_and_counter_are_distinguished() {
        let add = |n: i64| format!("{{:type :invoke :process {n} :f :add :value {}}}", n % 2);
        let read = |value: &str| {
            format!("{{:type :invoke :process 5 :f :read}} {{:type :ok :process 5 :f :read :value {value}}}")
        };
        for (text, workload) in [
            (add(1) + &read("[1]"), "set"),
            (add(1) + &read("#{}"), "set"),
            (add(1) + &read("1"), "counter"),
            (add(1) + &add(2), "set"),
            (add(1) + &add(3), "counter"),
        ] {
            assert_eq!(edn(&text).expect("reads").header().scenario, workload, "{text}");
        }
    }

    #[test]
    fn keys_are_taken_from_values_where_all_have_one() {
        let text = "{:type :invoke :process 1 :f :read :value [5 nil]} {:type :invoke :process 2 :f :cas :value [:b [1 2]]}
            {:type :ok :process 1 :f :read :value [5 7]}";
        let history = edn(text).expect("reads");
        let [read, cas] = history.operations() else { panic!("two operations") };
        assert_eq!((read.key.as_deref(), read.answer()), (Some("5"), Some(&json!(7).into())));
        assert_eq!((cas.key.as_deref(), &cas.value, cas.is_info()), (Some("b"), &json!([1, 2]).into(), true));
    }

    #[test]
    fn knossos_registers_are_converted() {
        let text = "{:process 1 :type :invoke :f :read :value 4} {:process 1 :type :ok :f :read :value 4}
            {:process 2 :type :invoke :f :cas :value [4 1]} {:process 2 :type :ok :f :cas :value [4 1]}";
        let history = edn(text).expect("reads");
        let [read, cas] = history.operations() else { panic!("two operations") };
        assert_eq!((&read.value, read.answer()), (&Value::Null.into(), Some(&json!(4).into())));
        assert_eq!((cas.key.as_deref(), cas.answer()), (Some("r"), Some(&json!({"swapped": true}).into())));
    }

    #[test]
    fn pairs_are_elements_if_reads_return_no_key() {
        let text = "{:process 1 :type :invoke :f :add :value [0 5]} {:process 1 :type :ok :f :add :value [0 5]}
            {:process 2 :type :invoke :f :read :value [0 nil]} {:process 2 :type :ok :f :read :value [5 [0 6] 7]}";
        let history = edn(text).expect("reads");
        assert_eq!(history.header().scenario, "set");
        let [add, read] = history.operations() else { panic!("two operations") };
        assert_eq!((&add.value, &read.key), (&json!([0, 5]).into(), &None));
        assert_eq!(read.answer(), Some(&json!([5, [0, 6], 7]).into()));
    }

    #[test]
    fn calls_and_steps_may_have_other_forms() {
        let text = r#"
            {"process":1,"event":"call","op":"txn","value":[{"op":"append","key":1,"value":2},{"op":"read","key":1}]}
            {"process":1,"event":"return","op":"txn","value":[{"op":"append","key":1,"value":2},{"op":"read","key":1,"value":[2]}]}
            {"process":2,"event":"call","op":"txn","value":[{"op":"read","key":1}]}
            {"process":2,"event":"return","op":"txn","value":null,"error":"timeout"}"#;
        let history = read(text.as_bytes(), Path::new("h"), Notation::Json).expect("reads");
        assert_eq!(history.header().scenario, "append");
        let [txn, lost] = history.operations() else { panic!("two operations") };
        assert_eq!(txn.answer(), Some(&json!([["append", "1", 2], ["r", "1", [2]]]).into()));
        assert!(lost.is_info(), "nothing says that the operation had no effect");
    }

    #[test]
    fn calls_without_a_client_are_paired_where_one_fits() {
        let history = edn("[{:type :invoke :value [[:append 1 2]]} {:type :invoke :value [[:r 1 nil]]}
            {:type :ok :value [[:r 1 [2]]]} {:type :ok :value [[:append 1 2]]}]");
        let history = history.expect("reads");
        assert_eq!(history.problems(), []);
        assert_eq!(history.operations()[1].answer(), Some(&json!([["r", "1", [2]]]).into()));
        let unclear = edn("{:type :invoke :f :read} {:type :invoke :f :read} {:type :ok :f :read :value 1}");
        assert!(unclear.is_err_and(|why| why.contains("several calls of `read` are open")));
    }

    #[test]
    fn final_reads_are_marked_in_either_event() {
        let text = "{:process 1 :type :invoke :f :read :final? false} {:process 2 :type :invoke :f :read :final? true}
            {:process 3 :type :invoke :f :read} {:process 3 :type :ok :f :read :value [] :final true}";
        let history = edn(text).expect("reads");
        let finals: Vec<bool> = history.operations().iter().map(|read| history.is_final(read)).collect();
        assert_eq!(finals, [false, true, true]);
        assert!(history.origin().rest().is_empty());
    }

    #[test]
    fn clients_have_names_or_numbers() {
        let text = r#"{"client":"alice","type":"invoke","f":"write","value":1}
            {"client":"alice","type":"ok"} {"client":"b-7","type":"invoke","f":"read"} {"client":"b-7","type":"OK","value":1}"#;
        let history = read(text.as_bytes(), Path::new("h.json"), Notation::Json).expect("reads");
        assert_eq!(history.operations().iter().map(|op| op.process).collect::<Vec<_>>(), [0, 7]);
        assert!(history.operations().iter().all(|op| op.is_ok()));
        assert_eq!(history.origin().clients().get(&0).map(String::as_str), Some("alice"));
    }

    #[test]
    fn next_invocation_leaves_the_previous_call_open() {
        let text = "{:process 1 :type :invoke :f :write :value 1} {:process 1 :type :info :f :write :error :timeout}
            {:process 1 :type :invoke :f :write :value 2} {:process 1 :type :invoke :f :read} {:process 1 :type :ok :f :read}";
        let history = edn(text).expect("reads");
        assert_eq!(history.problems(), []);
        let [timed_out, unanswered, read] = history.operations() else { panic!("three operations") };
        assert!(timed_out.is_info() && unanswered.is_info() && read.is_ok());
        let mut processes = [timed_out.process, unanswered.process, read.process];
        assert!(processes.iter().all(|process| process % 1_000_000 == 1));
        processes.sort_unstable();
        assert!(processes.windows(2).all(|pair| pair[0] < pair[1]), "{processes:?}");
    }

    #[test]
    fn invalid_events_are_reported_with_their_line() {
        for (text, why) in [
            ("\n:x", "h.edn:2: an event is a map with `type`, `process`, `f` and `value`, not \"x\""),
            ("{:f :read}", &format!("h.edn:1: {NO_TYPE}")),
            ("{:type :gone :process 1}", "h.edn:1: the type `gone` is none of invoke, ok, fail and info"),
            ("{:type :invoke :process 1}", "h.edn:1: the event has no `f`, which names what was called"),
            ("{:type :ok :process []}", "h.edn:1: a process is a number or a name, not []"),
            ("{:type :ok :f :read}", "h.edn:1: `read` is completed and was not invoked"),
            ("[{:type :invoke", "h.edn:1: the file ends in the middle of an element"),
            (
                "{:type :invoke :process 1 :f :read}\n{:type :ok :process 1 :f :read :process 2}",
                "h.edn:2: the event has two fields `process`; two lines may have been merged",
            ),
            ("", "h.edn: the history has no operations"),
        ] {
            assert_eq!(edn(text).map(|_| ()), Err(why.to_owned()), "{text}");
        }
    }

    #[test]
    fn the_nemesis_makes_faults_and_errors_keep_their_kind() {
        let history = edn("{:type :info :process :nemesis :f :kill :value nil :time 5}
            {:type :info :process :nemesis :f :setup :value nil :time 5}
            {:type :invoke :process 1 :f :write :value 3 :time 6}
            {:type :fail :process 1 :f :write :value 3 :error [:net \"gone\"] :time 9}");
        let history = history.expect("reads");
        assert_eq!((&*history.faults()[0].f, &*history.observations()[0].f), ("kill", "setup"));
        let want = [(&"setup of nemesis".to_owned(), &1)];
        assert_eq!(history.origin().rest().iter().collect::<Vec<_>>(), want);
        assert_eq!(history.problems(), []);
        let Outcome::Fail { error, .. } = &history.operations()[0].outcome else { panic!("failed") };
        assert_eq!((error.kind.as_str(), error.text.as_str()), ("net", "gone"));
    }
}
