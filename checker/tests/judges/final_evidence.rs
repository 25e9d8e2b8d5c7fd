//! Histories of other tools that a store could have written after it had lost everything.

use checker::Options;

use crate::imported_histories::load;

/// Each call is its outcome, its fields in EDN, and its answer. The calls follow one another.
fn verdict(level: Option<&'static str>, calls: &[(&str, &str, &str)]) -> &'static str {
    let call = |(at, (outcome, fields, answer)): (usize, &(&str, &str, &str))| {
        // After an `info`, the same client goes on.
        let process = if at > 0 && calls[at - 1].0 == "info" { at - 1 + calls.len() } else { at };
        format!(
            "{{:type :invoke :process {process} {fields}}}\n{{:type :{outcome} :process {process} {fields} {answer}}}\n"
        )
    };
    let text: String = calls.iter().enumerate().map(call).collect();
    checker::check(&load(&text).expect(&text), &Options { model: level, ..Options::default() }).verdict.name()
}

const STRICT: Option<&str> = Some("strict-serializable");
const SERIALIZABLE: Option<&str> = Some("serializable");
const READ: &str = ":f :read";
const FINAL: &str = ":f :read :final? true";
const TRANSFER: &str = ":f :transfer :value {:from 0 :to 1 :amount 3}";
const UNCHANGED: &str = ":value {0 10, 1 10}";

#[test]
fn final_read_without_an_answer_is_no_evidence() {
    for (early, last) in [(":value 1", ":value 3"), (":value [1]", ":value [1 2]")] {
        let load = [
            ("ok", ":f :add :value 1", ""),
            ("ok", READ, early),
            ("ok", ":f :add :value 2", ""),
            ("info", FINAL, ""),
        ];
        for level in [None, STRICT] {
            assert_eq!(verdict(level, &load), "unknown", "{early} {level:?}");
            assert_eq!(
                verdict(level, &[&load[..], &[("ok", FINAL, last)]].concat()),
                "valid",
                "{early} {level:?}"
            );
        }
    }
}

#[test]
fn final_read_needs_an_answer_under_each_of_its_names() {
    for [write, read, found, last] in [
        ["put", ":f :get", ":value 1", ":f :get"],
        ["add", ":f :contains :value 1", ":result true", ":f :contains :value 2"],
        ["enqueue", ":f :dequeue", ":value 1", ":f :dequeue"],
        ["enqueue", ":f :dequeue", ":value 1", ":f :drain"],
        ["push", ":f :pop", ":value 1", ":f :pop"],
    ] {
        let [first, second] = [1, 2].map(|value| format!(":f :{write} :value {value}"));
        let load = [("ok", &*first, ""), ("ok", read, found), ("ok", &*second, "")];
        assert_eq!(verdict(None, &load), "valid", "{last}");
        let last = format!("{last} :final? true");
        for outcome in ["fail", "info"] {
            let calls = [&load[..], &[(outcome, &last, ":error :unavailable")]].concat();
            assert_eq!(verdict(None, &calls), "unknown", "{last} {outcome}");
        }
    }
}

#[test]
fn delivered_elements_need_no_final_read() {
    for take in [("ok", ":f :dequeue", ":value 1"), ("ok", ":f :drain", ":value [1]")] {
        let calls = [
            ("ok", ":f :enqueue :value 1", ""),
            take,
            ("fail", ":f :drain :final? true", ":error :unavailable"),
        ];
        assert_eq!(verdict(None, &calls), "valid", "{take:?}");
    }
}

#[test]
fn answer_about_earlier_writes_does_not_replace_a_failed_final_read() {
    for [write, early, found, last] in [
        ["write", ":f :read", ":value 1", ":f :read"],
        ["add", ":f :read", ":value [1]", ":f :read"],
        ["add", ":f :contains :value 1", ":result true", ":f :contains :value 2"],
        ["enqueue", ":f :dequeue", ":value 1", ":f :drain"],
    ] {
        let [first, second] = [1, 2].map(|value| format!(":f :{write} :value {value}"));
        let [answered, failed] = [early, last].map(|read| format!("{read} :final? true"));
        let mut calls =
            [("ok", &*first, ""), ("ok", &answered, found), ("ok", &second, ""), ("info", &failed, "")];
        assert_eq!(verdict(None, &calls), "unknown", "{calls:?}");
        // A read of one element does not show the other, whenever it comes.
        if early != last {
            calls.swap(1, 2);
            assert_eq!(verdict(None, &calls), "unknown", "{calls:?}");
        }
    }
}

#[test]
fn final_read_of_a_set_and_those_of_its_elements_replace_each_other() {
    let load = [("ok", ":f :add :value 1", ""), ("ok", ":f :add :value 2", "")];
    let [first, second] = [":f :contains :value 1 :final? true", ":f :contains :value 2 :final? true"];
    let found = |read| ("ok", read, ":result true");
    for (end, right) in [
        (&[found(first), ("info", FINAL, "")][..], "unknown"),
        (&[found(first), found(second), ("info", FINAL, "")], "unknown"),
        (&[("info", FINAL, ""), found(first), found(second)], "valid"),
        (&[found(first), ("info", second, ""), ("ok", FINAL, ":value [1 2]")], "valid"),
    ] {
        assert_eq!(verdict(None, &[&load, end].concat()), right, "{end:?}");
    }
}

#[test]
fn final_read_without_a_key_is_no_evidence_for_keys() {
    let load = [
        ("ok", r#":f :write :key "a" :value 1"#, ""),
        ("ok", r#":f :read :key "a""#, ":value 1"),
        ("ok", r#":f :write :key "a" :value 2"#, ""),
    ];
    let of_key = ("ok", r#":f :read :key "a" :final? true"#, ":value 2");
    for scan in [("info", FINAL, ""), ("ok", FINAL, ":value nil")] {
        assert_eq!(verdict(None, &[&load[..], &[scan]].concat()), "unknown", "{scan:?}");
        assert_eq!(verdict(None, &[&load[..], &[scan, of_key]].concat()), "valid", "{scan:?}");
    }
}

#[test]
fn answer_without_a_key_neither_passes_nor_accuses() {
    for [write, read, first] in [["add", "read", ":value [1]"], ["enqueue", "dequeue", ":value 1"]] {
        let [one, two] = [1, 2].map(|value| format!(r#":f :{write} :key "a" :value {value}"#));
        let early = format!(r#":f :{read} :key "a""#);
        let (scan, all) = if write == "add" { (FINAL, ":value [1 2]") } else { (":f :drain", ":value [2]") };
        for (outcome, found) in [("ok", all), ("ok", ":value []"), ("info", "")] {
            let calls = [("ok", &*one, ""), ("ok", &early, first), ("ok", &two, ""), (outcome, scan, found)];
            assert_eq!(verdict(None, &calls), "unknown", "{calls:?}");
        }
    }
}

#[test]
fn unanswered_drain_excuses_no_element() {
    for [put, take] in [["enqueue", ":f :dequeue"], ["push", ":f :pop"]] {
        let [first, second] = [1, 2].map(|value| format!(":f :{put} :value {value}"));
        let load =
            [("ok", &*first, ""), ("ok", take, ":value 1"), ("ok", &*second, ""), ("info", ":f :drain", "")];
        for (found, right) in [(":value []", "unknown"), (":value [2]", "valid")] {
            assert_eq!(verdict(None, &[&load[..], &[("ok", ":f :drain", found)]].concat()), right, "{put}");
        }
    }
}

#[test]
fn lag_in_a_repeated_final_read_is_no_loss() {
    let call = |process: u8, fields: &str, answer: &str| {
        format!(
            "{{:type :invoke :process {process} {fields}}} {{:type :ok :process {process} {fields} {answer}}}\n"
        )
    };
    for (part, whole) in [(":value [1]", ":value [1 2]"), (":value 1", ":value 3")] {
        let added = call(0, ":f :add :value 1", "") + &call(0, ":f :add :value 2", "");
        for (reads, right) in [
            ([(1, part), (1, whole)], "unknown"),
            ([(1, whole), (1, part)], "anomaly"),
            ([(1, part), (2, whole)], "anomaly"),
        ] {
            let text = added.clone() + &reads.map(|(process, found)| call(process, FINAL, found)).concat();
            let history = load(&text).expect(&text);
            assert_eq!(checker::check(&history, &Options::default()).verdict.name(), right, "{text}");
        }
    }
}

#[test]
fn final_not_found_is_an_answer_only_if_it_is_true() {
    let written = [("ok", ":f :write :value 1", ""), ("ok", READ, ":value 1")];
    let absent = ("fail", FINAL, r#":error "not found""#);
    assert_eq!(verdict(None, &[&written[..], &[absent]].concat()), "unknown");
    assert_eq!(verdict(None, &[&written[..], &[("ok", ":f :delete", ""), absent]].concat()), "valid");

    let enqueued = ("ok", ":f :enqueue :value 1", "");
    for error in [":error :key_does_not_exist", ":error :empty"] {
        let calls = [
            enqueued,
            ("ok", ":f :dequeue", ":value 1"),
            enqueued,
            ("fail", ":f :drain :final? true", error),
        ];
        assert_ne!(verdict(None, &calls), "valid", "{error}");
    }
}

#[test]
fn mark_of_final_reads_has_several_spellings() {
    for (mark, right) in [(":final 1", "unknown"), (r#":is_final "True""#, "unknown"), (":final 0", "valid")]
    {
        let last = format!("{READ} {mark}");
        let calls = [("ok", ":f :write :value 1", ""), ("info", &last, ""), ("ok", READ, ":value 1")];
        assert_eq!(verdict(None, &calls), right, "{mark}");
    }
}

#[test]
fn absent_set_is_empty() {
    let added = [("ok", ":f :add :value 1", ""), ("ok", READ, ":value [1]")];
    let absent = |read| [("fail", read, ":error :key_does_not_exist")];
    assert_eq!(verdict(None, &[&absent(READ)[..], &added].concat()), "valid");
    for (level, read) in [(None, READ), (None, FINAL), (Some("read-after-write"), FINAL)] {
        assert_eq!(verdict(level, &[&added[..], &absent(read)].concat()), "anomaly", "{level:?} {read}");
    }
}

#[test]
fn bank_that_shows_no_transfer_is_never_valid() {
    let calls = [("ok", READ, UNCHANGED), ("ok", TRANSFER, ""), ("ok", FINAL, UNCHANGED)];
    for level in [None, SERIALIZABLE, STRICT] {
        assert_ne!(verdict(level, &calls), "valid", "{level:?}");
        assert_eq!(verdict(level, &calls[1..]), "unknown", "{level:?}");
        let reset = [calls[0], calls[1], ("ok", READ, ":value {0 7, 1 13}"), calls[0]];
        assert_ne!(verdict(level, &reset), "valid", "{level:?}");
    }
}

#[test]
fn refusal_of_a_bank_needs_a_state_with_too_little() {
    let refused = ("fail", TRANSFER, ":error :precondition_failed");
    let start = [("ok", READ, UNCHANGED), ("ok", TRANSFER, "")];
    let end = ("ok", FINAL, ":value {0 7, 1 13}");
    assert_eq!(verdict(SERIALIZABLE, &[&start[..], &[refused, end]].concat()), "anomaly");
    let vanishing = ("info", ":f :transfer :value {:from 0 :to 1 :amount 6}", "");
    assert_eq!(verdict(STRICT, &[&start[..], &[vanishing, refused, end]].concat()), "anomaly");
}

#[test]
fn marked_final_reads_allow_lag_also_with_keys() {
    let calls = [
        ("ok", r#":f :add :key "a" :value 1"#, ""),
        ("ok", r#":f :read :key "a""#, ":value []"),
        ("ok", r#":f :read :key "a" :final? true"#, ":value [1]"),
    ];
    assert_eq!([None, STRICT].map(|level| verdict(level, &calls)), ["valid", "anomaly"]);
}

#[test]
fn bank_that_is_absent_or_unread_at_the_end_is_unknown() {
    let transfer = ("ok", TRANSFER, "");
    let absent = |read| ("fail", read, ":error :key_does_not_exist");
    let start = [("ok", READ, UNCHANGED), transfer, ("ok", READ, ":value {0 7, 1 13}")];
    for level in [None, SERIALIZABLE, STRICT] {
        assert_eq!(verdict(level, &start), "valid");
        for end in [&[absent(FINAL)][..], &[absent(READ)], &[transfer, transfer]] {
            assert_eq!(verdict(level, &[&start, end].concat()), "unknown", "{level:?} {end:?}");
        }
    }
}

#[test]
fn each_set_and_counter_needs_its_final_read() {
    for found in [":value [1]", ":value 1"] {
        let calls = [
            ("ok", r#":f :add :key "a" :value 1"#, ""),
            ("ok", r#":f :add :key "b" :value 1"#, ""),
            ("ok", r#":f :read :key "b" :final? true"#, found),
        ];
        assert_eq!([None, STRICT].map(|level| verdict(level, &calls)), ["unknown"; 2], "{found}");
    }
}

#[test]
fn final_transaction_needs_an_answer() {
    let load = [
        ("ok", ":f :txn :value [[:append 0 1]]", ""),
        ("ok", ":f :txn :value [[:r 0 nil]]", ":value [[:r 0 [1]]]"),
        ("ok", ":f :txn :value [[:append 0 2]]", ""),
    ];
    let unanswered = [("info", ":f :txn :final? true :value [[:r 0 nil]]", "")];
    assert_eq!(verdict(None, &load), "valid");
    assert_eq!(verdict(None, &[&load[..], &unanswered].concat()), "unknown");
}

#[test]
fn store_without_writes_does_not_pass_for_one_without_forks() {
    let calls =
        [("ok", ":f :write :value [[:w 0 1]]", ""), ("ok", ":f :read :value [[:r 0 nil] [:r 1 nil]]", "")];
    assert_eq!(verdict(None, &calls), "unknown");
}
