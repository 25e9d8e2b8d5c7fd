use super::ledger::{ASSERTIONS_MAX, LISTED_MAX};
use super::scan::judge;
use cluster::NodeIndex;
use external::AssertionFile;
use judge::{Check, Conclusion};
use serde_json::{Value, json};
use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

fn second(number: u64) -> Option<SystemTime> {
    Some(UNIX_EPOCH + Duration::from_secs(number))
}

/// Judges a file for each node. In a log, the first line arrives in second 1 and the rest in second 3.
fn judge_texts(
    texts: &[&str],
    started: Option<SystemTime>,
    damaged: Option<SystemTime>,
) -> Option<(Check, Vec<String>)> {
    let (folder, mut files) = (tempfile::tempdir().unwrap(), Vec::new());
    for (at, text) in texts.iter().enumerate() {
        let writer = format!("n{}", at + 1);
        let path = folder.path().join(format!("{writer}.log"));
        fs::write(&path, text).unwrap();
        let times = format!("0 1000000\n{} 3000000\n", text.find('\n').unwrap_or(0) + 1);
        fs::write(path.with_extension("log.times"), times).unwrap();
        files.push((AssertionFile { node: NodeIndex(at), writer, path, started, loss: None }, damaged));
    }
    judge(&files, &[], folder.path())
}

fn check_logs(texts: &[&str]) -> Check {
    judge_texts(texts, None, None).unwrap().0
}

fn assertion(kind: &str, message: &str, condition: bool, mut fields: Value) -> String {
    (fields["assert_type"], fields["message"], fields["condition"]) =
        (kind.into(), message.into(), condition.into());
    format!("{}\n", json!({ "antithesis_assert": fields }))
}

fn always(message: &str, condition: bool) -> String {
    assertion("always", message, condition, json!({}))
}

fn agree(key: u64, value: &str) -> String {
    format!("{{\"assay_agree\": {{\"name\": \"leader\", \"key\": {key}, \"value\": {value}}}}}\n")
}

#[test]
fn other_output_gives_no_check() {
    let log = format!(
        "--- start 1 of n1: echo {}{{\"topic\": \"assay_agree\"}}\n--- the log is full\n",
        always("a", false)
    );
    assert_eq!(judge_texts(&[&log], None, None), None);
    let advice = always("Go application under test compiled with CGO enabled", false);
    assert_eq!(judge_texts(&["{\"antithesis_setup\": {}}\n\n", &advice], second(1), None), None);
}

#[test]
fn violations_are_named_once_and_escaped() {
    let fields = json!({"location": {"file": "a.go", "begin_line": 7}, "details": {"term": 2}});
    let log = format!("12:00 INFO {}", assertion("always", "a\x1b", false, fields)).repeat(2);
    let check = check_logs(&[&log, &assertion("reachability", "b", true, json!({"must_hit": false}))]);
    assert_eq!(
        Vec::from_iter(check.anomalies.iter().map(|anomaly| &*anomaly.sentence)),
        [
            r#"`a\u{1b}` does not hold on n1 at a.go:7: {"term":2}"#,
            "`b` must be unreachable, but was reached on n2"
        ]
    );
}

#[test]
fn assertions_that_never_held_are_gaps() {
    let log = [
        assertion("always", "a", false, json!({"hit": false})),
        assertion("sometimes", "b", false, json!({})),
        assertion("reachability", "c", true, json!({})),
        assertion("reachability", "d", false, json!({"hit": false, "must_hit": false})),
    ];
    let (check, notes) = judge_texts(&[&log.concat()], second(1), None).unwrap();
    assert_eq!(check.verdict, Conclusion::Valid);
    assert_eq!(json!(check.counts), json!({"always: a": 0, "sometimes: b": 0, "sometimes: c": 1}));
    assert!(notes[0].ends_with(": `always: a`, `sometimes: b`"), "{notes:?}");
}

#[test]
fn values_of_one_key_are_compared_as_json() {
    let one = [agree(1, r#"{"a":1,"b":2}"#), agree(2, "1")].concat();
    let other = [agree(1, r#"{"b": 2, "a": 1}"#), agree(2, "\"1\"")].concat().replacen('\n', "", 1);
    let check = check_logs(&[&one, &other]);
    assert_eq!(check.counts["agree: leader"], 3);
    assert_eq!(check.counts["broken agree: leader"], 1);
    let want = "`leader` has two values for key 2: n1 reported 1, and n2 reported \"1\"";
    assert_eq!(check.anomalies[0].sentence, want);
}

#[test]
fn torn_lines_are_no_error() {
    let line = always("a", true);
    for torn in (0..line.len()).map(|length| &line[..length]) {
        let log = format!("{torn}--- start 2 of n1: node\n{line}{torn}");
        assert_eq!(check_logs(&[&log]).verdict, Conclusion::Valid, "{torn}");
    }
}

#[test]
fn unjudged_lines_are_named_and_hide_no_violation() {
    let many: String = (0..=ASSERTIONS_MAX).map(|number| always(&number.to_string(), true)).collect();
    for (log, reason) in [
        ("{\"assay_agree\": {}}\n".repeat(50), "n1.log, line 1: missing field `name`"),
        (agree(1, "NaN"), "line 1: field `value`"),
        (always("a", true) + "--- the log is full\n", "line 2: the log was full"),
        (many, "line 10001: there are more"),
    ] {
        let Check { verdict, reasons, .. } = check_logs(&[&log]);
        assert_eq!(verdict, Conclusion::Unknown);
        assert!(reasons[0].contains(reason) && reasons.len() <= LISTED_MAX + 1, "{reasons:?}");
        assert_eq!(check_logs(&[&[log, always("b", false)].concat()]).verdict, Conclusion::Anomaly);
    }
}

#[test]
fn damage_excuses_only_later_reports() {
    let text = [always("a", false), always("b", false), agree(1, "1"), agree(1, "2")].concat();
    let anomalies = |started| judge_texts(&[&text], started, second(2)).unwrap().0.anomalies.len();
    assert_eq!([None, second(1), second(3)].map(anomalies), [1, 3, 0]);
}

#[test]
fn details_decide_no_verdict() {
    let deep = "[".repeat(1000) + &"]".repeat(1000);
    let long = format!("\"{}\"", "a".repeat(1 << 20));
    for details in [
        r#"{"until": Infinity, "since": -Infinity, "share": NaN}"#,
        "1e999",
        "\"\\udc80 \\x \t \u{fffd} }\\\"\"",
        "(1, {'a': None})",
        r#"{"condition": true, "assay_agree": 1}"#,
        r#""--- start 1 of n1""#,
        &deep,
        &long,
    ] {
        for (condition, verdict) in [(true, Conclusion::Valid), (false, Conclusion::Anomaly)] {
            let fields = format!("\"details\": {details}, \"condition\"");
            let line = always("a", condition).replace("\"condition\"", &fields);
            assert_eq!(check_logs(&[&line]).verdict, verdict, "{details:.80}");
        }
    }
    assert_eq!(judge_texts(&["{\"event\": {\"until\": Infinity}}\n"], second(1), None), None);
}

#[test]
fn stray_quote_in_details_hides_no_field() {
    for (rest, verdict) in [("}}", Conclusion::Anomaly), (r#", "hit": false}}"#, Conclusion::Unknown)] {
        let line = always("a", false).replace("}}", &format!(r#", "details": "a"b"{rest}"#));
        assert_eq!(check_logs(&[&line]).verdict, verdict, "{line}");
    }
}

#[test]
fn agreement_compares_long_numbers_exactly() {
    for (one, other, verdict) in [
        ("18446744073709551616", "18446744073709551617", Conclusion::Anomaly),
        ("[18446744073709551616]", "[18446744073709551617]", Conclusion::Anomaly),
        ("[18446744073709551617, 1.5]", "[18446744073709551617,1.50]", Conclusion::Valid),
    ] {
        assert_eq!(check_logs(&[&agree(1, one), &agree(1, other)]).verdict, verdict, "{one} {other}");
    }
}
