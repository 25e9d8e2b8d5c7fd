//! Histories of other tools: names of fields and functions, and names of anomalies.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::{Want, calls, compare, judge, load};

/// Two writes and a stale read, in JSON.
fn stale_read() -> String {
    let event = |client: &str, kind: &str, f: &str, value: &str| {
        format!("{{\"process\":\"{client}\",\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
    };
    let call = |client: &str, f: &str, asked: &str, answered: &str| {
        event(client, "invoke", f, asked) + &event(client, "ok", f, answered)
    };
    call("a", "write", "1", "1") + &call("b", "write", "2", "2") + &call("c", "read", "null", "1")
}

#[test]
fn fields_and_functions_have_their_common_names() {
    let text = stale_read();
    judge(&text, Broken(NotLinearizable));
    for (from, to) in [
        ("\"value\"", "\"val\""),
        ("\"value\"", "\"v\""),
        ("\"f\"", "\"op\""),
        ("\"f\"", "\"Function\""),
        ("\"type\"", "\"Type\""),
        ("\"write\"", "\"WRITE\""),
        ("\"write\"", "\"set\""),
    ] {
        judge(&text.replace(from, to), Broken(NotLinearizable));
    }
    // Each client has its own register.
    let keyed = |field: &str| {
        let lines = text.lines().zip(["x", "x", "y", "y", "x", "x"]);
        lines.map(|(line, key)| line.replace("}", &format!(",\"{field}\":\"{key}\"}}\n"))).collect::<String>()
    };
    for field in ["key", "k", "register", "Key"] {
        judge(&keyed(field), Valid);
    }
    // The field may be important.
    let unknown = keyed("shelf");
    let history = load(&keyed("shelf")).expect("reads");
    judge(&unknown, Unknown("whether the field `shelf` names what each call is about"));
    assert_eq!(history.origin().rest().get("fields `shelf` without a known meaning"), Some(&6));
}

#[test]
fn writes_without_a_value_prove_nothing() {
    judge(&stale_read().replace("\"value\"", "\"blob\""), Unknown("no writes were asked for"));
    for (change, look) in [("add", "contains"), ("append", "read")] {
        let asked = "{:process 1 :type :invoke :f F :value 7} {:process 1 :type :fail :f F :value 7}\n";
        let failed = asked.replace('F', &format!(":{change}"));
        let found = if look == "read" { "nil" } else { "false" };
        judge(&(failed + &calls(&[("0", look, "0", found)])), Unknown("none of 1 writes succeeded"));
    }
    judge(
        &calls(&[("0", "add", "1", "nil"), ("0", "remove", "1", "nil")]),
        Unknown("no reads after the first write"),
    );
    // Some clients choose the value only when they send it.
    judge(&calls(&[("0", "write", "nil", "5"), ("1", "read", "nil", "5")]), Valid);
    judge(&calls(&[("0", "write", "nil", "5"), ("1", "read", "nil", "6")]), Broken(PhantomValue));
}

#[test]
fn whole_numbers_may_be_text() {
    judge(&calls(&[("0", "write", "1", "1"), ("1", "read", "nil", "\"1\"")]), Valid);
    judge(&calls(&[("0", "add", "1", "1"), ("1", "read", "nil", "[\"1\"]")]), Valid);
    judge(&calls(&[("0", "write", "1", "1"), ("1", "read", "nil", "\"01\"")]), Broken(PhantomValue));
}

#[test]
fn queue_that_ends_empty_must_have_given_out_everything() {
    let all = ["queue", "total-queue", "fifo-queue", "unordered-queue"];
    let judge = |more: &str, want: Want| {
        let text = calls(&[("0", "enqueue", "1", "1"), ("0", "enqueue", "2", "2")]) + more;
        for workload in all {
            compare(workload, &load(&text).expect("reads").with_scenario(workload), want);
        }
    };
    let one = [("1", "dequeue", "nil", "1")];
    let two = [("1", "dequeue", "nil", "2")];
    let empty = calls(&[("1", "dequeue", "nil", "nil")]);
    let exhausted =
        "{:process 1 :type :invoke :f :dequeue} {:process 1 :type :fail :f :dequeue :error :exhausted}\n";
    let refused = exhausted.replace(":exhausted", ":connection-refused");
    let drain = calls(&[("2", "drain", "nil", "[]")]);
    for found in [&empty, exhausted, &drain] {
        judge(&(calls(&two) + found), Broken(LostElement));
        judge(&(calls(&one) + &calls(&two) + found), Valid);
    }
    judge(&(calls(&one) + &refused), Unknown("the last read #3 has failed"));
    // The element may have gone to a consumer that timed out, but only one.
    let timed_out = "{:process 5 :type :invoke :f :dequeue} {:process 5 :type :info :f :dequeue}\n";
    judge(&(timed_out.to_owned() + &calls(&two) + &drain), Valid);
    judge(&(timed_out.to_owned() + &drain), Broken(LostElement));
    // An element that was put in twice must come out twice.
    judge(
        &(calls(&[("0", "enqueue", "2", "2")]) + &calls(&one) + &calls(&two) + &drain),
        Broken(LostElement),
    );
    // A queue without an order may be found empty by mistake.
    let late = calls(&one) + &empty + &calls(&two);
    compare(
        "late",
        &load(&(calls(&[("0", "enqueue", "1", "1"), ("0", "enqueue", "2", "2")]) + &late)).expect("reads"),
        Valid,
    );
}

#[test]
fn anomalies_of_logs_and_members_are_named() {
    let log = |offset: &'static str, found: &'static str| {
        calls(&[("0", "append", "7", "0"), ("0", "append", "8", "1"), ("1", "read", offset, found)])
    };
    judge(&log("1", "8"), Valid);
    judge(&log("1", "nil"), Broken(LostElement));
    let offsets = |first: &'static str, second: &'static str| {
        let appends = [("0", "append", "7", "0"), ("0", "append", "8", first), ("1", "append", "9", second)];
        calls(&appends) + &calls(&[("1", "read", "0", "7")])
    };
    judge(&offsets("1", "1"), Broken(DuplicateOffset));
    judge(&offsets("2", "1"), Broken(OffsetWentBack));
    // The client repeats the element instead of telling its offset.
    judge(&calls(&[("0", "append", "7", "7"), ("0", "append", "8", "8"), ("1", "read", "0", "7")]), Valid);
    judge(&log("1", "9"), Broken(PhantomElement));
    judge(&(log("0", "7") + &calls(&[("1", "read", "1", "7")])), Broken(DuplicateElement));
    judge(&(log("1", "nil") + &calls(&[("1", "read", "1", "8")])), Broken(StaleElement));
    let members = |first: &'static str, then: &'static str| {
        calls(&[("0", "add", "7", "nil"), ("1", "contains", "7", first), ("1", "contains", "8", then)])
    };
    judge(&members("true", "false"), Valid);
    judge(&calls(&[("0", "add", ":a", ":a"), ("1", "contains", ":a", "true")]), Valid);
    judge(&members("false", "false"), Broken(LostElement));
    judge(&members("true", "true"), Broken(PhantomElement));
    let failed = "{:process 3 :type :invoke :f :add :value 8} {:process 3 :type :fail :f :add :value 8}\n";
    judge(&(failed.to_owned() + &members("true", "true")), Broken(FailedOpObserved));
}

#[test]
fn long_fork_reads_only_written_values() {
    let read = |found: &'static str| {
        calls(&[("0", "write", "[[:w 0 1]]", "[[:w 0 1]]"), ("1", "read", "[[:r 0 nil] [:r 1 nil]]", found)])
    };
    judge(&read("[[:r 0 1] [:r 1 nil]]"), Valid);
    judge(&read("[[:r 0 7] [:r 1 nil]]"), Broken(PhantomValue));
}

#[test]
fn values_of_locks_may_be_names_of_locks() {
    let two = |first: &'static str, second: &'static str| {
        calls(&[("0", "lock", first, first), ("1", "lock", second, second), ("0", "unlock", first, first)])
    };
    judge(&two("nil", "nil"), Broken(TwoHolders));
    judge(&two(":a", ":a"), Broken(TwoHolders));
    judge(&two(":a", ":b"), Unknown("name the lock in the field `key`"));
}

#[test]
fn balances_and_ids_may_be_missing() {
    let bank = |found: &'static str| {
        calls(&[
            ("0", "read", "nil", "[10 10]"),
            ("0", "transfer", "{:from 0 :to 1 :amount 5}", "nil"),
            ("0", "read", "nil", found),
        ])
    };
    judge(&bank("[5 15]"), Valid);
    judge(&bank("[5 10]"), Broken(WrongTotal));
    judge(&bank("[5 nil]"), Broken(WrongTotal));
    judge(&bank(r#"{"0" "5", "1" 15.0}"#), Valid);
    let ids =
        |second: &'static str| calls(&[("0", "generate", "nil", "1"), ("1", "generate", "nil", second)]);
    judge(&ids("2"), Valid);
    judge(&ids("1"), Broken(DuplicateId));
    judge(&ids("nil"), Unknown("two ids"));
    let counter =
        load(&calls(&[("0", "add", "\"5\"", "nil"), ("1", "read", "nil", "\"5\"")])).expect("reads");
    compare("quoted numbers", &counter.with_scenario("counter"), Valid);
}

#[test]
fn workloads_of_jepsens_library_are_known() {
    // jepsen.tests.adya
    let insert = |process, ids| (process, "insert", ids, ids);
    judge(&calls(&[insert("0", "[1 [nil 1]]"), insert("1", "[1 [2 nil]]")]), Broken(G2));
    let one = insert("0", "[1 [nil 1]]");
    judge(&(calls(&[one]) + &calls(&[insert("1", "[1 [2 nil]]")]).replace(":ok", ":fail")), Valid);
    // jepsen.tests.causal
    for (last, want) in [("[0 1]", Unknown("set it with --initial 0")), ("[0 0]", Broken(NotLinearizable))] {
        let first = ("0", "read-init", "[0 nil]", "[0 0]");
        judge(&calls(&[first, ("0", "write", "[0 1]", "[0 1]"), ("0", "read", "[0 nil]", last)]), want);
    }
    // jepsen.tests.kafka
    for (polled, want) in [
        ("{0 [[0 7] [2 8]], 1 [[0 9]]}", Valid),
        // The last message was not polled, which is no loss yet.
        ("{0 [[0 7]]}", Unknown("not observed: a read of each log to its end")),
        ("{0 [[2 8]]}", Broken(LostElement)),
        ("{0 [[0 8]]}", Broken(DuplicateOffset)),
        ("{0 [[0 7] [2 8] [3 10]]}", Broken(PhantomElement)),
    ] {
        let txn = (
            "0",
            "txn",
            "[[:send 0 8] [:poll] [:send 1 9]]",
            "[[:send 0 [2 8]] [:poll {}] [:send 1 [nil 9]]]",
        );
        let poll = format!("[[:poll {polled}]]");
        judge(
            &calls(&[
                ("0", "send", "[[:send 0 7]]", "[[:send 0 [0 7]]]"),
                ("1", "assign", "[0]", "[0]"),
                txn,
                ("1", "poll", "[[:poll]]", &poll),
            ]),
            want,
        );
    }
}

#[test]
fn transactions_on_logs_are_atomic_and_hide_uncommitted_messages() {
    let event =
        |p: u8, kind: &str, steps: &str| format!("{{:process {p} :type :{kind} :f :txn :value [{steps}]}}\n");
    let poll = |found: &str| event(9, "invoke", "[:poll]") + &event(9, "ok", &format!("[:poll {{{found}}}]"));
    let both = "1 [[0 10]] 2 [[0 20]]";
    for (found, want) in [("", Valid), ("2 [[0 20]]", Broken(G1c)), ("1 [[0 10]]", Broken(G1c))] {
        let events = [
            event(0, "invoke", "[:send 1 10] [:poll]"),
            event(1, "invoke", "[:send 2 20] [:poll]"),
            event(0, "ok", &format!("[:send 1 [0 10]] [:poll {{{found}}}]")),
            event(1, "ok", "[:send 2 [0 20]] [:poll {1 [[0 10]]}]"),
            poll(both),
        ];
        judge(&events.concat(), want);
    }
    for (found, want) in [(both, Valid), ("1 [[0 10]]", Unknown("took effect as a whole"))] {
        let unanswered = ["invoke", "info"].map(|kind| event(0, kind, "[:send 1 10] [:send 2 20]")).concat();
        let sent = event(1, "invoke", "[:send 3 30]") + &event(1, "ok", "[:send 3 [0 30]]");
        judge(&(unanswered + &sent + &poll(&format!("{found} 3 [[0 30]]"))), want);
    }
}

#[test]
fn reads_of_lists_accuse_no_store_under_a_guessed_workload() {
    for (written, asked, found, want) in [
        (["[0 1]", "[0 2]"], "[0 nil]", "[0 #{1 2}]", "--spec comments"),
        (["1", "2"], "nil", "[2 2 2]", "no workload has"),
        (["1", "2"], "2", "[2 [21 20]]", "no workload has"),
    ] {
        let [first, second] = written.map(|value| ("0", "write", value, value));
        judge(&calls(&[first, second, ("1", "read", asked, found)]), Unknown(want));
    }
}

#[test]
fn failed_write_of_zero_does_not_rule_out_that_start() {
    for (value, want) in [(0, Unknown("--initial 0")), (7, Broken(FailedOpObserved))] {
        let failed = format!(
            "{{:process 5 :type :invoke :f :write :value {value}}}\n{{:process 5 :type :fail :f :write}}\n"
        );
        let rest = calls(&[
            ("1", "read", "nil", &value.to_string()),
            ("1", "write", "2", "2"),
            ("1", "read", "nil", "2"),
        ]);
        judge(&(failed + &rest), want);
    }
}

#[test]
fn reads_in_another_form_than_writes_are_not_compared() {
    for (added, found, want) in [
        ("1", "[\"1\"]", Valid),
        ("1", "[2]", Broken(PhantomElement)),
        (
            "{:id 1}",
            "[{:id 1, :node 2}]",
            Unknown("reads find maps of id, node, but maps of id were written"),
        ),
        ("1", "[\"row-1\"]", Unknown("reads find text, but numbers were written")),
    ] {
        judge(&calls(&[("0", "add", added, added), ("0", "read", "nil", found)]), want);
    }
}

#[test]
fn steps_of_transactions_have_their_common_names() {
    let lost_append = |append: &str, read: &str| {
        let events = [
            (0, "invoke", format!("[[\"{append}\",1,1]]")),
            (0, "ok", format!("[[\"{append}\",1,1]]")),
            (1, "invoke", format!("[[\"{read}\",1,null]]")),
            (1, "ok", format!("[[\"{read}\",1,[]]]")),
            (1, "invoke", format!("[[\"{read}\",1,null]]")),
            (1, "ok", format!("[[\"{read}\",1,[1]]]")),
        ];
        events.map(|(process, kind, value)| {
            format!("{{\"process\":{process}.0,\"type\":\"{kind}\",\"f\":\"txn\",\"value\":{value}}}\n")
        })
    };
    for (append, read) in [("append", "r"), ("APPEND", "R"), (" append", "Read ")] {
        let text = lost_append(append, read).concat();
        judge(&text, Broken(GSingleRealtime));
        assert_eq!(load(&text).expect("reads").operations()[0].process, 0, "1.0 is the number 1");
    }
}

#[test]
fn a_reformatted_history_is_named() {
    let header =
        r#"{"v":1,"seed":7,"scenario":"set","faults":[],"system":"x","nodes":3,"clock":"monotonic_ns"}"#;
    let error = load(&format!("[{header}]")).expect_err("no line is an event").to_string();
    assert!(error.contains("history.jsonl") && error.contains("jq"), "{error}");
}
