//! Histories of other tools: functions with several arguments, and additions that return totals.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::{compare, judge, load};

/// A line for each whole call, one after the other.
fn sequence(all: &[&str]) -> String {
    let line = |(at, fields): (usize, &&str)| {
        let (start, end) = (at * 10_000, at * 10_000 + 5_000);
        format!("{{\"client\":{},\"start\":{start},\"end\":{end},{fields}}}\n", at % 3)
    };
    all.iter().enumerate().map(line).collect()
}

#[test]
fn totals_of_additions_are_compared() {
    let read = |total: &str| format!(r#""op":"get","key":"c","result":{total}"#);
    let add = |f: &str, answer: &str| format!(r#""op":"{f}","key":"c","result":{answer}"#);
    let by = |f: &str, amount: &str, answer: &str| add(f, answer) + &format!(",\"value\":{amount}");
    let broken = || Broken(WrongTotal);
    for (calls, want) in [
        ([add("incr", "1"), add("incr", "2"), read("2")], Valid),
        ([add("incr", "1"), add("incr", "1"), read("2")], broken()),
        ([add("incr", "1"), add("incr", "2"), add("INCR", "2")], broken()),
        ([add("increment", "1"), add("increment", "3"), read("2")], broken()),
        ([add("incr", "1"), add("incr", "2"), add("decr", "1")], Valid),
        ([add("incr", "1"), add("incr", "2"), add("decr", "3")], broken()),
        ([add("getAndIncrement", "0"), add("getAndIncrement", "1"), read("2")], Valid),
        ([add("getAndIncrement", "0"), add("getAndIncrement", "0"), read("2")], broken()),
        ([add("inc", "0"), add("inc", "1"), read("2")], Valid),
        ([by("incrby", "5", "5"), by("incrby", "2", "7"), read("7")], Valid),
        ([by("incrby", "5", "5"), by("incrby", "2", "5"), read("7")], broken()),
        ([by("add", "5", "5"), by("add", "2", "7"), read("7")], Valid),
        // Numbers of changed rows, and words.
        ([by("add", "5", "1"), by("add", "2", "1"), read("7")], Valid),
        ([add("increment", "\"OK\""), add("increment", "\"OK\""), read("2")], Valid),
        ([add("increment", "1"), add("increment", "1"), read("2")], Unknown("number of changed rows")),
        ([add("increment", "1"), add("increment", "1"), read("1")], broken()),
    ] {
        judge(&sequence(&calls.each_ref().map(String::as_str)), want);
    }
    // The sums of the weaker workload are compared with these totals too.
    for (second, want) in [("2", Valid), ("1", Broken(WrongTotal))] {
        let calls = [add("incr", "1"), add("incr", second), read("2")];
        let history = load(&sequence(&calls.each_ref().map(String::as_str))).expect("reads");
        assert_eq!(history.header().scenario, "linearizable-counter");
        compare(second, &history.with_scenario("counter"), want);
    }
}

#[test]
fn the_arguments_of_an_increment_may_begin_with_its_key() {
    for (total, want) in [("8", Valid), ("9", Broken(WrongTotal))] {
        let read = format!(r#""cmd":"GET","args":["hits"],"reply":"{total}""#);
        let calls = [
            r#""cmd":"INCRBY","args":["hits",11],"reply":11"#,
            r#""cmd":"INCR","args":["stock"],"reply":1"#,
            r#""cmd":"DECR","args":["hits"],"reply":10"#,
            r#""cmd":"DECRBY","args":["hits","2"],"reply":8"#,
            &read,
        ];
        judge(&sequence(&calls), want);
    }
}

#[test]
fn a_first_time_without_a_fraction_has_the_unit_of_the_others() {
    let history = load("client,op,value,start,end\n1,write,1,100.0,100.5\n").expect("reads");
    let write = &history.operations()[0];
    assert_eq!(write.ended().expect("has ended").t - write.invoked.t, 500_000_000);
}

#[test]
fn values_of_a_compare_and_set_may_have_names() {
    let write = r#""op":"write","value":1"#;
    let read = r#""op":"read","result":2"#;
    for arguments in [
        r#""expected":E,"value":2"#,
        r#""expected":E,"new":2"#,
        r#""old_value":E,"new_value":2"#,
        r#""oldValue":E,"newValue":2"#,
        r#""expect":E,"update":2"#,
        r#""args":{"expected":E,"desired":2}"#,
        r#""value":{"old":E,"new":2}"#,
        "\"value\":[E,2]",
    ] {
        for (expected, want) in [("1", Valid), ("7", Broken(NotLinearizable))] {
            let cas = format!(r#""op":"compare_and_set",{}"#, arguments.replace('E', expected));
            judge(&sequence(&[write, &format!("{cas},\"success\":true"), read]), want);
        }
    }
    let cas = r#""op":"cas","value":2,"success":true"#;
    judge(&sequence(&[write, cas, read]), Unknown("the fields `expected` and `new`"));
}
