//! Histories as other tools and people write them are judged correctly, or rejected with the cause.
//!
//! Some follow reports to other projects: jepsen-io/elle 8, jepsen-io/jepsen 282, jepsen-io/knossos 31,
//! databendlabs/openraft 1855.

use std::path::Path;

use checker::history::import::file::read_plain;
use checker::{AnomalyKind as Kind, CheckReport, History, Options, check, render};
use serde_json::{Value, json};

use Want::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Want {
    Valid,
    Unknown(&'static str),
    Broken(Kind),
    /// Unknown, and this anomaly with `--map doubts=none`.
    Doubted(Kind),
    Refused(&'static str),
}

pub(crate) fn load(text: &str) -> Result<History, String> {
    read_plain(text.as_bytes(), Path::new("h")).map(|(_, history)| history).map_err(|error| error.to_string())
}

pub(crate) fn compare(name: &str, history: &History, want: Want) {
    let report: CheckReport = check(history, &Options::default());
    let text = render::report(&report);
    match want {
        Valid => assert!(report.verdict.is_valid(), "{name}:\n{text}"),
        Unknown(because) => {
            assert_eq!(report.verdict.name(), "unknown", "{name}:\n{text}");
            assert!(text.contains(because), "{name}: `{because}` is not in\n{text}");
        }
        Broken(kind) => {
            let found = report.verdict.anomalies().iter().any(|anomaly| anomaly.kind == kind);
            assert!(found, "{name}: no {kind} in\n{text}");
            let has_times = history.header().clock != "position";
            assert!(has_times || !text.contains("0.000000 s"), "{name}: the history has no times:\n{text}");
        }
        Doubted(kind) => {
            assert_eq!(report.verdict.name(), "unknown", "{name}:\n{text}");
            assert!(
                text.contains("--map doubts=none") && text.contains(&format!("{kind}: ")),
                "{name}:\n{text}"
            );
        }
        Refused(_) => panic!("{name} was read:\n{text}"),
    }
}

pub(crate) fn judge(text: &str, want: Want) {
    judge_loaded(text, load(text), want);
    if let Doubted(kind) = want {
        crate::imported_mappings::judge(text, "doubts=none", Broken(kind));
    }
}

pub(crate) fn judge_loaded(text: &str, loaded: Result<History, String>, want: Want) {
    match (loaded, want) {
        (Ok(history), want) => compare(text, &history, want),
        (Err(why), Refused(because)) => assert!(why.contains(because), "{text}\n{why}"),
        (Err(why), _) => panic!("{text}\n{why}"),
    }
}

/// Formats calls that do not overlap: process, function, argument, response.
pub(crate) fn calls(all: &[(&str, &str, &str, &str)]) -> String {
    let call = |(process, f, asked, answered): &(&str, &str, &str, &str)| {
        format!(
            "{{:process {process} :type :invoke :f :{f} :value {asked}}}\n{{:process {process} :type :ok :f :{f} :value {answered}}}\n"
        )
    };
    all.iter().map(call).collect()
}

#[test]
fn values_of_any_type_are_compared() {
    for [one, other] in [
        ["\"a\"", "\"b\""],
        [":x", ":y"],
        ["0.5", "0.25"],
        ["true", "false"],
        ["[1 2]", "[2 1]"],
        ["1/2", "1/3"],
        ["#{1 2}", "#{1 3}"],
        ["{:a 1}", "{:a 2}"],
    ] {
        let read = |found: &str| calls(&[("0", "write", one, one), ("1", "read", "nil", found)]);
        judge(&read(one), Valid);
        judge(&read(other), Broken(Kind::PhantomValue));
        let set = |found: &str| calls(&[("0", "add", one, one), ("1", "read", "nil", found)]);
        judge(&set(&format!("[{one}]")), Valid);
        judge(&set(&format!("[{one} {other}]")), Broken(Kind::PhantomElement));
        let list = |found: &str| {
            let append = format!("[[:append :x {one}]]");
            calls(&[
                ("0", "txn", &append, &append),
                ("1", "txn", "[[:r :x nil]]", &format!("[[:r :x {found}]]")),
            ])
        };
        judge(&list(&format!("[{one}]")), Valid);
        judge(&list(&format!("[{other}]")), Broken(Kind::PhantomElement));
    }
}

#[test]
fn stores_of_keys_are_registers() {
    let line = |client: u32, kind: &str, f: &str, value: &str| {
        format!(
            "{{\"process\":{client},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":\"k\",\"value\":{value}}}\n"
        )
    };
    let call =
        |f: &str, asked: &str, answered: &str| line(0, "invoke", f, asked) + &line(0, "ok", f, answered);
    let deleted = |found: &str| {
        [
            call("get", "null", "null"),
            call("put", "5", "null"),
            call("delete", "null", "null"),
            call("get", "null", found),
        ]
        .concat()
    };
    judge(&deleted("null"), Valid);
    judge(&deleted("5"), Broken(Kind::NotLinearizable));
}

#[test]
fn lists_may_be_read_and_appended_to_one_at_a_time() {
    let list =
        |found| calls(&[("0", "append", "1", "1"), ("0", "append", "2", "2"), ("1", "read", "nil", found)]);
    judge(&list("[1 2]"), Valid);
    judge(&list("[2 1]"), Broken(Kind::G0Process));
    let log = |found| calls(&[("0", "append", "5", "0"), ("1", "read", "0", found)]);
    judge(&log("5"), Valid);
    judge(&log("6"), Broken(Kind::PhantomElement));
}

#[test]
fn valid_requires_evidence() {
    let failed =
        |f: &str| format!("{{:process 3 :type :invoke :f :{f}}} {{:process 3 :type :fail :f :{f}}}\n");
    judge(&calls(&[("0", "read", "nil", "nil")]), Unknown("no writes were asked for"));
    judge(&calls(&[("0", "write", "1", "1")]), Unknown("no reads after the first write were asked for"));
    judge(
        &(calls(&[("0", "add", "1", "1")]) + &failed("read")),
        Unknown("none of 1 reads after the first write succeeded"),
    );
    let hardly = calls(&[("0", "write", "1", "1"), ("1", "read", "nil", "1")]) + &failed("write").repeat(60);
    judge(&hardly, Unknown("only 1 of 61 writes succeeded; at least 3 needed"));
    judge(&calls(&[("0", "acquire", "nil", "nil")]), Valid);
    // A read before all writes cannot show any of them.
    let early = calls(&[("1", "read", "nil", "[]"), ("0", "add", "1", "1")]) + &failed("read");
    judge(&early, Unknown("none of 1 reads after the first write succeeded"));
}

#[test]
fn violations_of_queues_stacks_and_locks_are_described() {
    let queue = [("0", "enqueue", "1", "1"), ("0", "enqueue", "2", "2")];
    let with = |more: &[(&'static str, &'static str, &'static str, &'static str)]| {
        calls(&[&queue[..], more].concat())
    };
    judge(&with(&[("1", "drain", "nil", "[2 1]")]), Valid);
    judge(&with(&[("1", "drain", "nil", "[2]")]), Broken(Kind::LostElement));
    judge(&with(&[("1", "dequeue", "nil", "7")]), Broken(Kind::PhantomElement));
    judge(
        &with(&[("1", "dequeue", "nil", "1"), ("2", "dequeue", "nil", "1")]),
        Broken(Kind::DuplicateElement),
    );
    judge(
        &with(&[("1", "drain", "nil", ":exhausted")]),
        Unknown("a drain answers the elements that it took"),
    );
    // A later enqueue explains no earlier delivery.
    judge(
        &with(&[("1", "drain", "nil", "[1 2 1]"), ("0", "enqueue", "1", "1")]),
        Broken(Kind::DuplicateElement),
    );
    // An element may have gone to a consumer that timed out.
    let timed_out = "{:process 5 :type :invoke :f :dequeue} {:process 5 :type :info :f :dequeue}";
    judge(&(with(&[]) + timed_out + &calls(&[("1", "drain", "nil", "[2]")])), Valid);
    for (workload, taken, want) in [
        ("fifo-queue", ["1", "2"], Valid),
        ("fifo-queue", ["2", "1"], Broken(Kind::OutOfOrder)),
        ("fifo-queue", ["1", "nil"], Broken(Kind::LostElement)),
        ("fifo-queue", ["1", "1"], Broken(Kind::DuplicateElement)),
        ("unordered-queue", ["2", "1"], Valid),
        ("unordered-queue", ["2", "3"], Broken(Kind::PhantomElement)),
        ("stack", ["2", "1"], Valid),
        ("stack", ["1", "2"], Broken(Kind::OutOfOrder)),
    ] {
        let text = with(&[("1", "dequeue", "nil", taken[0]), ("1", "dequeue", "nil", taken[1])]);
        compare(workload, &load(&text).expect("reads").with_scenario(workload), want);
    }
    let drained = with(&[("1", "drain", "nil", "[2 1]")]);
    let history = load(&drained).expect("reads");
    compare("in order", &history.clone().with_scenario("fifo-queue"), Broken(Kind::OutOfOrder));
    compare("newest first", &history.with_scenario("stack"), Valid);
    let lock = [("0", "acquire", "nil", "nil"), ("1", "acquire", "nil", "nil")];
    judge(&calls(&lock), Broken(Kind::TwoHolders));
}

#[test]
fn missing_initial_value_is_suggested() {
    let start = "{:process 0 :type :invoke :f :write :value 3} {:process 1 :type :invoke :f :read}
        {:process 1 :type :ok :f :read :value 0} {:process 0 :type :ok :f :write :value 3}\n";
    let with_first = |text: &str, first: Value| load(text).expect("reads").with_initial(first);
    judge(start, Unknown("set it with --initial 0"));
    judge(&start.replace(":value 0", ":value \"a\""), Unknown("set it with --initial '\"a\"'"));
    compare("0", &with_first(&(start.to_owned() + &calls(&[("1", "read", "nil", "3")])), json!(0)), Valid);
    compare("1", &with_first(start, json!(1)), Broken(Kind::PhantomValue));
    // If the initial value is written again, it is treated like any other value.
    let again = start.to_owned() + &calls(&[("2", "write", "0", "0"), ("2", "read", "nil", "0")]);
    judge(&again, Unknown("set it with --initial 0"));
    compare("again", &with_first(&again, json!(0)), Valid);
    let lost = again.clone() + &calls(&[("2", "read", "nil", "3")]);
    compare("lost", &with_first(&lost, json!(0)), Broken(Kind::NotLinearizable));
    let counter = calls(&[("0", "read", "nil", "10"), ("0", "add", "2", "2"), ("0", "read", "nil", "12")]);
    judge(&counter, Unknown("--initial 10"));
    compare("counter", &with_first(&counter, json!(10)), Valid);
    let exact = |history: History| history.with_scenario("linearizable-counter");
    compare("exact", &exact(load(&counter).expect("reads")), Unknown("--initial 10"));
    compare("exact", &exact(with_first(&counter, json!(10))), Valid);
    let txns = calls(&[
        ("0", "txn", "[[:r :x nil]]", "[[:r :x 0]]"),
        ("0", "txn", "[[:w :x 3]]", "[[:w :x 3]]"),
        ("0", "txn", "[[:r :x nil]]", "[[:r :x 3]]"),
    ]);
    judge(&txns, Unknown("set it with --initial 0"));
    compare("txns", &with_first(&txns, json!(0)), Valid);
    compare(
        "a set",
        &with_first(&calls(&[("0", "add", "1", "1"), ("1", "read", "nil", "[1]")]), json!(0)),
        Unknown("an initial value is for registers and counters, not for set"),
    );
}

#[test]
fn sums_that_no_additions_explain_are_anomalies() {
    let open = "{:process 0 :type :invoke :f :add :value 2} {:process 1 :type :invoke :f :add :value 5}
        {:process 0 :type :info :f :add} {:process 1 :type :info :f :add}\n";
    for found in 0..8 {
        let found_text = (100 + found).to_string();
        let text = calls(&[("2", "add", "100", "100")]) + open + &calls(&[("3", "read", "nil", &found_text)]);
        let want = if [0, 2, 5, 7].contains(&found) { Valid } else { Broken(Kind::WrongTotal) };
        judge(&text, want);
    }
}

#[test]
fn unwritten_value_violates_every_level() {
    let register = calls(&[
        ("3", "txn", "[[:r :seat nil]]", "[[:r :seat nil]]"),
        ("3", "txn", "[[:w :seat 41]]", "[[:w :seat 41]]"),
        ("3", "txn", "[[:r :seat nil]]", "[[:r :seat 58]]"),
    ]);
    let own = calls(&[("0", "txn", "[[:r :x nil] [:append :x 1]]", "[[:r :x [1]] [:append :x 1]]")]);
    for level in checker::isolation::levels::names() {
        for (text, kind) in [(&register, Kind::PhantomValue), (&own, Kind::FutureRead)] {
            let report =
                check(&load(text).expect("reads"), &Options { model: Some(level), ..Options::default() });
            let found = report.verdict.anomalies().iter().any(|anomaly| anomaly.kind == kind);
            assert!(found, "{level}:\n{}", render::report(&report));
        }
    }
}

#[test]
fn client_continues_after_a_timeout() {
    let text = |last: &str| {
        calls(&[("1", "write", "3", "3")])
            + "{:process 1 :type :invoke :f :cas :value [3 8]} {:process 1 :type :info :f :cas :value [3 8] :error :timeout}\n"
            + &calls(&[("1", "read", "nil", "3"), ("2", "read", "nil", last)])
    };
    judge(&text("8"), Valid);
    judge(&text("3"), Valid);
    judge(&text("6"), Broken(Kind::PhantomValue));
    // Further information from a client does not matter either.
    judge(
        &(text("8") + "{:process 2 :type :info :f :reconnected} {:process :setup :type :info :f :done}"),
        Valid,
    );
}

#[test]
fn lines_in_another_order_are_put_in_order_or_refused() {
    // The logs of two clients, concatenated.
    let event = |client: &str, time: u64, kind: &str, f: &str, value: &str| {
        format!(
            "{{\"client\":\"{client}\",\"time\":{time},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n"
        )
    };
    let logs = |found: &str| {
        let writer = [
            event("a", 10, "invoke", "write", "1"),
            event("a", 20, "ok", "write", "1"),
            event("a", 50, "invoke", "write", "2"),
            event("a", 60, "ok", "write", "2"),
        ];
        let reader = [event("b", 30, "invoke", "read", "null"), event("b", 40, "ok", "read", found)];
        writer.concat() + &reader.concat()
    };
    judge(&logs("1"), Valid);
    judge(&logs("2"), Broken(Kind::NotLinearizable));
    // Events with the same time have no known order.
    judge(&logs("2").replace(":40,", ":50,"), Valid);
    judge(&(logs("1") + &logs("1")), Refused("the times of a go back here"));
    let counted = |order: [usize; 4]| {
        let lines = [
            "{:index 0 :process 0 :type :invoke :f :write :value 1}",
            "{:index 1 :process 0 :type :ok :f :write :value 1}",
            "{:index 2 :process 1 :type :invoke :f :read}",
            "{:index 3 :process 1 :type :ok :f :read :value 1}",
        ];
        order.map(|at| lines[at]).join("\n")
    };
    judge(&counted([3, 2, 1, 0]), Valid);
    judge(&(counted([0, 1, 2, 3]) + &counted([0, 1, 2, 3])), Refused("if several histories were joined"));
    judge(
        "[{:process 0 :type :invoke :f :read}] [{:process 0 :type :ok :f :read}]",
        Refused("another list begins here"),
    );
}

#[test]
fn an_addition_without_a_result_returns_no_total() {
    for (second, want) in [(json!(null), Valid), (json!("OK"), Valid), (json!(2), Broken(Kind::WrongTotal))] {
        let calls = [("add", json!(1), json!(1)), ("add", json!(2), second), ("add", json!(4), json!(7))];
        let events = calls.into_iter().chain([("read", json!(null), json!(7))]).map(|(f, value, result)| {
            let invoke = json!({"process": 0, "type": "invoke", "f": f, "value": value});
            let ok = json!({"process": 0, "type": "ok", "f": f, "value": value, "result": result});
            format!("{invoke}\n{ok}\n")
        });
        let text: String = events.collect();
        compare(&text, &load(&text).expect("reads").with_scenario("linearizable-counter"), want);
    }
}

#[test]
fn numbers_are_compared_as_written() {
    for [written, same, other] in [
        ["0.1000000000000000000001", "1.0000000000000000000010e-1", "0.1000000000000000000002"],
        ["1700000000.123456789", "1700000000.1234567890", "1700000000.123456788"],
        ["9007199254740993", "9007199254740993.0", "9007199254740992.0"],
        ["100000000000000000000000000000000000000", "1e38", "100000000000000000000000000000000000001"],
        ["0.1", "0.10000000000000001", "0.10000000000000002"],
    ] {
        let register = |found| calls(&[("0", "write", written, written), ("1", "read", "nil", found)]);
        judge(&register(same), Valid);
        judge(&register(other), Broken(Kind::PhantomValue));
        let set =
            |found| calls(&[("0", "add", written, written), ("1", "read", "nil", &format!("[{found}]"))]);
        judge(&set(same), Valid);
        judge(&set(other), Broken(Kind::PhantomElement));
    }
}
