//! EDN has the values that Clojure's reader gives it.

use checker::AnomalyKind::*;
use checker::history::import::{Elements, Notation};
use serde_json::{Value, json};

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, judge, load};

fn values(edn: &str) -> Value {
    let text = format!("{{:v [{edn}]}}");
    let element = Elements::new(text.as_bytes(), Notation::Edn).next_element();
    element.expect(edn).expect(edn).1["v"].take()
}

#[test]
fn all_forms_of_a_number_are_equal() {
    for (forms, want) in [
        ("255 +255 255N 0xff 0XFFN 0377 2r11111111 36R73 510/2 255M 255.00M", json!(255)),
        ("-30 -0x1e -036 -3r1010 -90/3", json!(-30)),
        ("0 -0 00 0N 0x0 0/5", json!(0)),
        ("23 36rN", json!(23)),
        ("8.5 08.5 +85e-1 8.50M 0.85E1M", json!(8.5)),
        ("2/3 +4/6", json!("2/3")),
        ("+18446744073709551616N 0x10000000000000000", json!("18446744073709551616")),
        ("0.10000000000000000001M 0.100000000000000000010M", json!("0.10000000000000000001")),
        ("##-Inf -1e999", json!("-Inf")),
    ] {
        for form in forms.split(' ') {
            assert_eq!(values(form), json!([want]), "{form}");
        }
    }
}

#[test]
fn forms_of_clojure_become_json() {
    for (edn, want) in [
        (
            r"\newline \space \u0041 \o101 \u \o \é \, \\",
            json!(["\n", " ", "A", "A", "u", "o", "é", ",", "\\"]),
        ),
        (r#""\1014\0\351" "\ud83d\ude00" "\ud83d\u0041""#, json!(["A4\0é", "😀", "\\ud83dA"])),
        ("- -x1 +> a'b a/b :1 ##NaN", json!(["-", "-x1", "+>", "a'b", "a/b", "1", "NaN"])),
        (
            r#"#:n{:a {:b 1} :m/c 2 :_/d 3 "e" 4 5 6}"#,
            json!([{"n/a": {"b": 1}, "m/c": 2, "d": 3, "e": 4, "5": 6}]),
        ),
        ("^:a ^{:b 1} [1] #^String x #_ ^:c [2] {^:d e ^:f [3]}", json!([[1], "x", {"e": [3]}])),
        ("1#_2 3#{4}\x0c5 ;x\r6 '(7)", json!([1, 3, [4], 5, 6, [7]])),
        (r#"#"\d\"" #'a/b 1"#, json!(["\\d\\\"", "a/b", 1])),
        (r#"#object[java.time.Year 0x5e1 "2020"] #object[Object]"#, json!(["2020", ["Object"]])),
        ("#a.B{:c 1} #a.B[1] #error {:via []} #a #_ 1 #b 2", json!([{"c": 1}, [1], {"via": []}, 2])),
    ] {
        assert_eq!(values(edn), want, "{edn}");
    }
}

#[test]
fn wrong_numbers_are_refused() {
    let long = format!("0x{}", "f".repeat(2000));
    for (number, why) in [
        ("09", "remove the zeros"),
        ("1/0", "is no number"),
        ("0/0", "is no number"),
        ("2r12", "is no number"),
        ("37r1", "is no number"),
        (&long, "more than 1024 digits"),
    ] {
        judge(&calls(&[("0", "write", number, number)]), Refused(why));
    }
}

#[test]
fn forms_around_events_do_not_change_the_verdict() {
    for (found, want) in [("171", Valid), ("0xac", Broken(PhantomValue))] {
        let events = calls(&[("0", "write", "0xab", "0253"), ("1", "read", "nil", found)]);
        for before in ["", "#_ {:a 1} ", "^{:a 1} ", "#my/history ", "'", "; r=200 t=10 c=30 v=10 f=5\n"] {
            judge(&format!("{before}[{events}] #_ x"), want);
        }
        for start in ["^{:type :x} {", "#:op{", "#a.Op{", "{:node \"n r=200 t=10 c=30 v=10 f=5\"\n"] {
            judge(&events.replace('{', start), want);
        }
    }
}

#[test]
fn a_process_may_be_octal() {
    let history = load(&calls(&[("010", "write", "1", "1"); 500])).expect("reads");
    assert!(history.operations().iter().all(|operation| operation.process == 8));
}
