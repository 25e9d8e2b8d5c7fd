//! A file of a known tool is taken at its word, any other accuses only under its mildest reading, and the flags in the output work.

use checker::AnomalyKind::*;
use checker::budget::Budget;
use checker::history::import::Mapping;
use checker::{History, Options, check, render};

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, judge, load};
use crate::imported_mappings;

/// A table of whole calls of one client, one after the other.
pub(crate) fn table(columns: &str, rows: &[&str]) -> String {
    let row = |(at, row): (usize, &&str)| format!("1,{row},{},{}\n", 2 * at + 1, 2 * at + 2);
    format!("client,op,{columns},start,end\n{}", rows.iter().enumerate().map(row).collect::<String>())
}

/// A write of 2 fails with this error, and is read all the same.
fn failed_write(line: impl Fn(u8, &str, &str, &str, &str) -> String, error: &str) -> String {
    let events = [
        (0, "invoke", "write", "1", ""),
        (0, "ok", "write", "1", ""),
        (1, "invoke", "write", "2", ""),
        (1, "fail", "write", "2", error),
        (2, "invoke", "read", "", ""),
        (2, "ok", "read", "2", ""),
    ];
    events.map(|(process, kind, f, value, error)| line(process, kind, f, value, error) + "\n").concat()
}

fn json(process: u8, kind: &str, f: &str, value: &str, error: &str) -> String {
    let value = if value.is_empty() { "null" } else { value };
    format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value},"error":"{error}"}}"#)
}

fn edn(process: u8, kind: &str, f: &str, value: &str, error: &str) -> String {
    let value = if value.is_empty() { "nil" } else { value };
    let error = if error.is_empty() { String::new() } else { format!(":error [:{error} \"n1\"]") };
    format!("{{:process {process} :type :{kind} :f :{f} :value {value} {error}}}")
}

fn printed(process: u8, kind: &str, f: &str, value: &str, error: &str) -> String {
    format!("{process}\t:{kind}\t:{f}\t{}\t{error}", if value.is_empty() { "nil" } else { value })
}

fn own(error: &str) -> String {
    let line = |process: u8, kind: &str, f: &str, value: &str, error: &str| {
        let i = 2 * process + u8::from(kind != "invoke");
        let rest = match (kind, f) {
            ("fail", _) => format!(r#","error":{{"kind":"{error}"}}"#),
            ("invoke", "write") | ("ok", "read") => format!(r#","value":{value}"#),
            _ => String::new(),
        };
        format!(r#"{{"i":{i},"t":{i},"type":"{kind}","p":{process},"f":"{f}","key":"x"{rest}}}"#)
    };
    let header = r#"{"v":1,"seed":1,"scenario":"register","system":"none","nodes":0,"clock":"monotonic_ns"}"#;
    format!("{header}\n{}", failed_write(line, error))
}

/// Splits a text at its spaces outside of single quotes, as a shell does.
fn words(text: &str) -> Vec<String> {
    let mut is_quoted = false;
    let ends_word = |letter: char| {
        is_quoted ^= letter == '\'';
        letter.is_whitespace() && !is_quoted
    };
    text.split(ends_word).map(|word| word.trim_end_matches([',', '.', ';']).replace('\'', "")).collect()
}

fn judged(text: &str, flags: &[(String, String)]) -> (&'static str, String) {
    let values =
        |name: &'static str| flags.iter().filter(move |(flag, _)| flag == name).map(|(_, value)| value);
    let mut mapping = Mapping::default();
    values("--map").for_each(|setting| mapping.set(setting).unwrap());
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let (_, history) = mapping.read(file.path(), &Budget::endless()).unwrap();
    let history = values("--spec").fold(history, |history, spec| history.with_scenario(spec));
    let history = values("--initial")
        .map(|value| value.parse().unwrap_or_else(|_| value.as_str().into()))
        .fold(history, History::with_initial);
    let report = check(&history, &Options { ok_min: 0, ..Options::default() });
    (report.verdict.name(), render::report(&report))
}

/// Asserts the verdict without a flag, and with each flag that the output names.
pub(crate) fn assert_flags(text: &str, verdicts: &[&str]) {
    let (verdict, output) = judged(text, &[]);
    let mut flags: Vec<(String, String)> = Vec::new();
    for pair in words(&output).windows(2).filter(|pair| pair[0].starts_with("--")) {
        let flag = (pair[0].clone(), pair[1].clone());
        flags.extend(Some(flag).filter(|flag| !flags.contains(flag)));
    }
    let with_flags = flags.chunks(1).map(|flag| judged(text, flag).0);
    assert_eq!(
        [verdict].into_iter().chain(with_flags).collect::<Vec<_>>(),
        verdicts,
        "{text}{output}{flags:?}"
    );
}

#[test]
fn failure_in_a_file_of_a_known_tool_is_taken_at_its_word() {
    for error in ["timeout", "ECONNRESET", "aborted"] {
        for text in [failed_write(edn, error), failed_write(printed, error), own(error)] {
            assert_flags(&text, &["anomaly", "valid"]);
            assert!(judged(&text, &[]).1.contains("this rests on a `fail`"));
        }
    }
    let stale = calls(&[("0", "write", "1", "1"), ("0", "write", "3", "3"), ("1", "read", "nil", "1")]);
    let failed = [edn(2, "invoke", "write", "2", ""), edn(2, "fail", "write", "2", "timeout")].join("\n");
    assert_flags(&format!("{stale}{failed}"), &["anomaly"]);
}

#[test]
fn no_text_overrules_the_ok_of_jepsen() {
    let text = calls(&[("0", "write", "1", "1"), ("0", "write", "2", ":timeout"), ("1", "read", "nil", "1")]);
    judge(&text, Broken(NotLinearizable));
    judge(&text.replace(":value :timeout", ":value 2 :status 500"), Broken(NotLinearizable));
}

#[test]
fn failure_in_a_file_of_a_user_may_have_taken_effect() {
    for error in ["timeout", "EOF", "socket hang up", "read tcp 10.0.0.1:80: reset, twice", ""] {
        assert_flags(&failed_write(json, error), &["unknown", "valid", "anomaly"]);
    }
    for refusal in ["aborted", "precondition_failed", "409"] {
        judge(&failed_write(json, refusal), Broken(FailedOpObserved));
    }
    for setting in ["outcome.fail=EOF", "outcome.fail=fail"] {
        imported_mappings::judge(&failed_write(json, "EOF"), setting, Broken(FailedOpObserved));
    }
}

#[test]
fn doubts_are_granted_together() {
    let text = |last: &str| {
        let rows = ["add,1,ok,,", "add,2,fail,EOF,", "read,[9],ok,,true", last];
        table("value,type,error,final", &rows)
    };
    judge(&text("read,\"[1,2,9]\",ok,,true"), Doubted(StaleElement));
    judge(&text("read,\"[2,9]\",ok,,true"), Broken(LostElement));
}

#[test]
fn anomaly_that_no_doubt_explains_is_reported_in_place_of_the_others() {
    let rows = ["write,x,1,fail,EOF", "read,x,1,ok,", "write,y,2,ok,", "read,y,,ok,"];
    let report = check(&load(&table("key,value,type,error", &rows)).unwrap(), &Options::default());
    assert_eq!(
        report.verdict.anomalies().iter().map(|anomaly| anomaly.kind).collect::<Vec<_>>(),
        [NotLinearizable]
    );
}

#[test]
fn flags_of_an_unknown_verdict_decide_it() {
    let settled = ["unknown", "valid", "anomaly"];
    for (columns, rows, verdicts) in [
        ("value", &["add,5", "read,105"][..], &settled[..]),
        ("value", &["push,1", "push,2", "pop,1"], &settled),
        ("value", &["enqueue,1", "dequeue,9", "dequeue,1"], &settled),
        ("value", &["add,1", "read,\"[1,9]\""], &settled),
        ("value", &["read,[9]", "add,1", "read,\"[1,9]\""], &["unknown", "valid"]),
        ("value", &["write,5", "delete,", "read,-1"], &settled),
        ("zone,value", &["write,eu,1", "write,us,2", "read,eu,1"], &settled),
        ("shelf,name,value", &["write,a,x,1", "write,b,x,2", "read,a,x,1"], &settled),
        ("key,value", &["write,x,5", "read,x,\"{\"\"n\"\":5,\"\"id\"\":1}\""], &settled),
        ("value,status", &["write,1,ok", "write,2,queued", "read,1,ok"], &settled),
        ("key,value,error", &["write,x,1,", "read,x,1,", "read,x,,Eintrag fehlt", "write,y,2,"], &settled),
        (
            "key,value,error",
            &["write,x,1,", "read,x,1,", "read,x,,zk: node does not exist", "write,y,2,"],
            &settled,
        ),
    ] {
        assert_flags(&table(columns, rows), verdicts);
    }
}

#[test]
fn missing_initial_value_comes_with_its_verdict() {
    let text = |last: &str| {
        calls(&[("0", "read", "nil", "0"), ("0", "write", "1", "1"), ("1", "read", "nil", last)])
    };
    judge(&text("1"), Unknown("with --initial 0, the verdict is `valid`"));
    judge(&text("0"), Broken(NotLinearizable));
    let txn = |steps: &str| {
        calls(&[("0", "txn", "[[:r :x nil] [:w :x 1]]", steps), ("1", "txn", "[[:r :x nil]]", "[[:r :x 1]]")])
    };
    judge(&txn("[[:r :x 0] [:w :x 1]]"), Unknown("with --initial 0, the verdict is `valid`"));
}

#[test]
fn registers_with_different_starts_get_no_flag() {
    let rows = ["read,x,1", "read,y,2", "write,x,3", "read,x,3"];
    judge(&table("key,value", &rows), Unknown("no single initial value fits"));
}

#[test]
fn start_of_a_counter_is_found_among_concurrent_calls() {
    let text = |last: u16| {
        let rows = format!("a,INCRBY,5,503,1,4\nb,DECRBY,2,498,2,5\na,GET,,503,6,7\na,GET,,{last},8,9");
        format!("client,op,value,result,start,end\n{rows}")
    };
    assert_flags(&text(503), &["unknown", "valid", "anomaly"]);
    let (verdict, output) = judged(&text(498), &[]);
    assert!(
        verdict == "anomaly" && output.contains("read 498") && output.contains("began at 500"),
        "{output}"
    );
}

#[test]
fn rewritten_answer_is_printed_quoted_and_can_be_kept() {
    for (columns, read, assumed, quoted) in [
        (
            "key,value",
            "read,x,(nil)",
            "the answer \"(nil)\" to `read` means that there was nothing",
            "was answered \"(nil)\"",
        ),
        ("key,value,error", "read,x,,NoNode", "outcome.absent=NoNode", "ended with the error `NoNode`"),
        ("key,value", "read,x,{'found': False}", "only wrap a value", "was answered {\"found\":false}"),
    ] {
        let write = if columns.ends_with("error") { "write,x,1," } else { "write,x,1" };
        let text = table(columns, &[write, read]);
        assert!(load(&text).unwrap().origin().assumptions().concat().contains(assumed), "{text}");
        let (verdict, output) = judged(&text, &[]);
        assert!(verdict == "anomaly" && output.contains(&format!("in the file, #1 {quoted}")), "{output}");
    }
    let text = table("key,value", &["write,x,1", "read,x,1", "delete,x,", "read,x,(nil)"]);
    judge(&text, Valid);
    imported_mappings::judge(&text, "values=exact", Broken(PhantomValue));
}

#[test]
fn text_for_a_number_is_printed_and_can_be_refused() {
    let append = ("0", "txn", "[[:append \"1\" 6]]", "[[:append \"1\" 6]]");
    for (mark, is_printed) in [("", false), ("\"", true)] {
        let found = format!("{mark}6{mark}");
        let list = format!("[[:r \"1\" [{found}]]]");
        for (text, kind) in [
            (calls(&[("0", "write", "6", "6"), ("1", "read", "nil", &found)]), PhantomValue),
            (calls(&[append, ("1", "txn", "[[:r \"1\" nil]]", &list)]), PhantomElement),
        ] {
            judge(&text, Valid);
            assert_eq!(load(&text).unwrap().origin().assumptions().concat().contains("\"6\""), is_printed);
            imported_mappings::judge(
                &text,
                "values=exact doubts=none",
                if is_printed { Broken(kind) } else { Valid },
            );
        }
    }
}

#[test]
fn total_of_a_decrement_keeps_its_sign() {
    let text = |answers: [&str; 2]| {
        calls(&[("0", "incr", "10", answers[0]), ("1", "decr", "3", answers[1]), ("0", "read", "nil", "7")])
    };
    judge(&text(["10", "7"]), Valid);
    judge(&text(["10", "3"]), Valid);
    let (verdict, output) = judged(&text(["10", "6"]), &[]);
    assert!(verdict == "anomaly" && output.contains("total 6") && output.contains("is `decr 3`"), "{output}");
}

#[test]
fn event_of_more_than_64_mib_is_refused_in_every_format() {
    let value = "x".repeat(65 << 20);
    for (before, after) in [
        ("{:process 0 :type :invoke :f :write :value \"", "\"}"),
        ("client,op,value,start,end\n1,write,\"", "\",1,2"),
        ("process=0 type=invoke f=read\nprocess=1 type=invoke f=write value=", ""),
        ("0\t:invoke\t:read\tnil\n1\t:invoke\t:write\t", ""),
        ("INFO  jepsen.util - 0\t:invoke\t:read\tnil\n", ""),
        ("w(1,1,0,0)\n", ""),
    ] {
        let refusal = load(&format!("{before}{value}{after}\n")).err().unwrap_or_default();
        assert!(refusal.contains("an event is longer than 64 MiB"), "{before}: {refusal:.300}");
    }
}

#[test]
fn large_value_is_not_printed_whole() {
    let value = format!("\"{}\"", "x".repeat(1 << 20));
    for text in [
        calls(&[("0", "write", "1", "1"), ("1", "read", "nil", &value)]),
        calls(&[("0", "add", "1", "1"), ("1", "read", "nil", &format!("[1 {value}]"))]),
        calls(&[("1", "read", "nil", &format!("[{value}]")), ("0", "add", "1", "1")]),
    ] {
        let (verdict, output) = judged(&text, &[]);
        assert!(verdict != "valid" && output.len() < 20_000, "{verdict}: {} bytes", output.len());
    }
}

#[test]
fn release_that_the_store_refused_does_not_explain_a_second_holder() {
    let two_holders = |error: &str| {
        let calls = [(0, "acquire", "ok", ""), (0, "release", "fail", error), (1, "acquire", "ok", "")];
        let events = calls.map(|(process, f, kind, error)| {
            format!("{}\n{}\n", json(process, "invoke", f, "", ""), json(process, kind, f, "", error))
        });
        judged(&events.concat(), &[]).0
    };
    for error in ["not-held", "NotLocked", "lock is not held"] {
        assert_eq!(two_holders(error), "anomaly", "{error}");
    }
    for error in ["ECONNRESET", "timeout", "withheld"] {
        assert_eq!(two_holders(error), "unknown", "{error}");
    }
}
