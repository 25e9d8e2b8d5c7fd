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

mod reader;

use std::io::Read;
use std::path::Path;

use self::reader::JepsenReader;
use super::super::History;
use super::super::file::ReadError;
use super::bad_line::foreign;
use super::completions;
use super::dialect::Dialect;
use super::elements::Notation;
use super::events::EventReader;
use super::field_names::Field;
use super::hints::Hints;
use super::line::Line;
use super::mapping::{Mapping, Role};
use super::order::{self, OrderCheck, Sorted};

/// Reads a history, one element at a time.
///
/// # Errors
/// [`ReadError`] with the line, if the file or an operation cannot be parsed.
pub fn read(input: impl Read, path: &Path, notation: Notation) -> Result<History, ReadError> {
    let mapping = Mapping::default();
    let mut events = EventReader::new(input, path, notation, &mapping);
    let history = in_order(|| events.next(), path, &mapping, notation)?;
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
    let named =
        |field| mapping.paths().filter(move |(role, _)| *role == Role::Field(field)).map(|(_, path)| path);
    let spelled = |field| named(field).chain(dialect.names.used(field).into_iter().take(1));
    let key_fields: Vec<&str> = spelled(Field::Key).collect();
    let answer_field = spelled(Field::Answer).chain(spelled(Field::Value)).next().unwrap_or("value");
    Hints::edit(&mut history, |hints, _| {
        hints.key_field = (!key_fields.is_empty() && !hints.columns.is_empty()).then(|| key_fields.join(","));
        hints.answer_field = Some(answer_field.to_owned());
    });
    history.torn.clone_from(&dialect.torn);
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
    notation: Notation,
) -> Result<Option<History>, ReadError> {
    let mut reading = JepsenReader::new(mapping, notation);
    let mut watch = OrderCheck::default();
    while let Some((number, line)) = next()? {
        if !watch.is_next(&line) || !reading.has_operations() && completions::request(&line).is_some() {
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
    notation: Notation,
) -> Result<History, ReadError> {
    let mut lines = Vec::new();
    while let Some(line) = next()? {
        lines.push(line);
    }
    let sorted = order::sort(&mut lines).map_err(|(number, why)| foreign(path, number, why))?;
    let mut reading = JepsenReader::new(mapping, notation);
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
