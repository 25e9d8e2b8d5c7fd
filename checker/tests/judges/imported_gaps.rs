//! Histories that lack invocations, ends or initial values.

use checker::AnomalyKind::*;
use checker::{Options, check};

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, judge, load};

#[test]
fn completions_are_judged_without_real_time() {
    let ok = |process: &str, steps: &str| format!("{{:type :ok :process {process} :value [{steps}]}}\n");
    for (first, second, want) in [
        (ok("0", "[:append :x 1] [:r :x [1]]"), ok("1", "[:r :x []]"), Valid),
        (ok("nil", "[:r :x [1]]"), ok("nil", "[:append :x 1]") + &ok("nil", "[:r :x []]"), Valid),
        (ok("0", "[:append :x 1]"), ok("0", "[:r :x []]"), Broken(GSingleProcess)),
        (ok("nil", "[:append :x 1] [:r :y [2]]"), ok("nil", "[:append :y 2] [:r :x [1]]"), Broken(G1c)),
        (ok("0", "[:append :x 1]").replace(":ok", ":fail"), ok("1", "[:r :x [1]]"), Broken(G1a)),
        (ok("0", "[:r :x 1]"), ok("1", "[:w :x 1]") + &ok("2", "[:r :x nil]"), Valid),
        (ok("0", "[:w :x 1]"), ok("1", "[:r :x 7]"), Unknown("--initial 7")),
        (ok("0", "[:r :x nil] [:w :x 1]"), ok("1", "[:r :x 7]"), Broken(PhantomValue)),
        (
            ok("0", "[:w :x 1]"),
            calls(&[("1", "txn", "[[:r :x nil]]", "[[:r :x 1]]")]),
            Unknown("has not invoked"),
        ),
    ] {
        judge(&(first + &second), want);
    }
    let history = load(&(ok("0", "[:append :x 1]") + &ok("1", "[:r :x [1]]"))).unwrap();
    let strict = Options { model: Some("strict-serializable"), ..Options::default() };
    assert_eq!(check(&history, &strict).verdict.name(), "unknown");
}

#[test]
fn calls_that_end_at_infinity_stay_open() {
    let limits = "9223372036854775807 18446744073709551615 9007199254740991 1.7976931348623157e308 1e999";
    let json = r#"Infinity NaN null "inf" "+Inf" "None" "9999-12-31T23:59:59Z""#;
    for (head, row, ends) in [
        ("", r#"{"client":@c,"op":"@f","value":@v,"start":@s,"end":@e}"#, json),
        ("", r#"{"ClientId":@c,"op":"@f","value":@v,"Call":@s,"Return":@e}"#, "Infinity null"),
        ("", r#"{"client":@c,"op":"@f","value":@v,"invoke_time":@s,"response_time":@e}"#, "Infinity null"),
        ("", r#"INFO {"client":@c,"op":"@f","value":@v,"start":@s,"end":@e}"#, json),
        ("", "{:process @c :f :@f :value @v :start @s :end @e}", "##Inf ##NaN nil :infinity"),
        ("client,op,value,start,end\n", "@c,@f,@v,@s,@e", "inf Infinity NULL NaN \\N ∞ - "),
        ("", "client=@c op=@f value=@v start=@s end=@e", "+Inf <nil> null"),
    ] {
        for end in ends.split(' ').chain(limits.split(' ')) {
            for (last, want) in [("2", Valid), ("1", Broken(NotLinearizable))] {
                let fill = |values: [&str; 5]| {
                    let pairs = ["@c", "@f", "@v", "@s", "@e"].into_iter().zip(values);
                    pairs.fold(format!("{row}\n"), |row, (name, value)| row.replace(name, value))
                };
                // The answer of an endless read is a filler, and an endless call may be recorded last.
                let rows = [
                    ["2", "read", "0", "5", end],
                    ["0", "write", "1", "10", "15"],
                    ["1", "read", "1", "30", "35"],
                    ["1", "read", "2", "40", "45"],
                    ["0", "read", last, "50", "55"],
                    ["0", "write", "2", "20", end],
                ];
                judge(&(head.to_owned() + &rows.map(fill).concat()), want);
            }
        }
    }
}

#[test]
fn events_at_infinity_end_no_call() {
    for end in [":ok :time ##Inf", ":ok :time 9223372036854775807", ":info :time ##Inf", ":info :time nil"] {
        let text = format!(
            "{{:process 0 :type :invoke :f :write :value 2 :time 3}} {{:process 0 :type {end} :f :write :value 2}}
            {{:process 0 :type :invoke :f :read :time 4}} {{:process 0 :type :ok :f :read :value 1 :time 5}}
            {{:process 1 :type :invoke :f :write :value 1 :time 1}} {{:process 1 :type :ok :f :write :value 1 :time 2}}"
        );
        judge(&text, Valid);
    }
}

#[test]
fn initial_value_is_not_blamed_on_a_later_write() {
    let texts = "client,op,value,start,end\n0,put,a,1,4\n1,get,z,2,3\n1,get,a,5,6\n0,put,z,7,8\n";
    judge(texts, Unknown("the initial value was \"z\""));
    judge(
        &calls(&[("0", "txn", "[[:r :x nil] [:w :x 0]]", "[[:r :x 0] [:w :x 0]]")]),
        Unknown("--initial 0"),
    );
    for (read, write, want) in [
        (["read", "nil", "@"], ["write", "@"], Unknown("--initial 0")),
        (["txn", "[[:r :x nil]]", "[[:r :x @]]"], ["txn", "[[:w :x @]]"], Unknown("--initial 0")),
        (["txn", "[[:read :x nil]]", "[[:read :x @]]"], ["txn", "[[:write :x @]]"], Valid),
        (["read", "nil", "[@]"], ["add", "@"], Unknown("not empty at the start")),
        (["read", "nil", "@"], ["add", "@"], Valid),
    ] {
        let read = |value| calls(&[("0", read[0], read[1], read[2])]).replace('@', value);
        let write = |value| calls(&[("1", write[0], write[1], write[1])]).replace('@', value);
        for outcome in [":ok", ":fail", ":info"] {
            judge(&[read("0"), write("7"), read("7"), write("0").replace(":ok", outcome)].concat(), want);
        }
    }
}

#[test]
fn anomalies_name_neither_the_initial_value_nor_a_later_write() {
    let failed = |f| calls(&[("1", f, "0", "0")]).replace(":ok", ":fail");
    let stale = [
        ("0", "read", "nil", "0"),
        ("0", "write", "1", "1"),
        ("0", "write", "2", "2"),
        ("0", "read", "nil", "1"),
    ];
    judge(&(calls(&stale) + &failed("write")), Broken(NotLinearizable));
    for (write, read, found, kind) in [
        ("write", "read", "0", PhantomValue),
        ("add", "read", "[0 1]", PhantomElement),
        ("enqueue", "dequeue", "0", PhantomElement),
    ] {
        judge(&(calls(&[("0", write, "1", "1"), ("0", read, "nil", found)]) + &failed(write)), Broken(kind));
    }
}
