//! Histories in the logs of programs, and calls with a duration instead of an end.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::judge;

#[test]
fn heads_of_log_lines_complete_their_events() {
    let log = |found: &str| {
        format!(
            "2024-05-01 12:00:00,001 [main] INFO  StoreTest - the test begins\n\
             2024-05-01 12:00:00,003 [client-0] INFO  StoreTest - INVOKE op=WRITE key=x value=1\n\
             2024-05-01 12:00:00,005 [client-0] INFO  StoreTest - OK op=WRITE key=x result=OK\n\
             2024-05-01 12:00:00,007 [client-1] INFO  StoreTest - INVOKE op=READ key=x\n\
             2024-05-01 12:00:00,009 [client-1] INFO  StoreTest - OK op=READ key=x result={found}\n"
        )
    };
    judge(&log("1"), Valid);
    judge(&log("2"), Broken(PhantomValue));
    // A logger writes a line with a duration at the end of the call.
    let log = |took: &str| {
        format!(
            "2024-05-01T10:00:00.020Z  INFO client: completed client=0 op=Write key=\"x\" value=1 result=Ok(()) elapsed=9ms\n\
             2024-05-01T10:00:00.040Z  INFO client: completed client=1 op=Read key=\"x\" result=Ok(None) elapsed={took}\n"
        )
    };
    judge(&log("25ms"), Unknown("not read back"));
    judge(&log("5ms"), Broken(NotLinearizable));
}

#[test]
fn a_duration_tells_the_end_of_a_call() {
    let calls = |took: &str| {
        format!(
            r#"{{"client":0,"type":"write","key":"x","value":1,"start":1714564800.010,"duration_ms":{took}}}
            {{"client":1,"type":"read","key":"x","result":null,"start":1714564800.050,"duration_ms":2.5}}"#
        )
    };
    judge(&calls("60"), Unknown("not read back"));
    judge(&calls("30"), Broken(NotLinearizable));
}

#[test]
fn arguments_may_be_a_list_or_name_the_call() {
    let storage = |found: &str| {
        format!(
            r#"{{"client":0,"method":"setItem","args":["c",1],"start":0,"end":5}}
            {{"client":1,"method":"getItem","args":["c"],"start":10,"end":15,"returned":{found}}}
            {{"client":0,"method":"removeItem","args":["c"],"start":20,"end":25}}"#
        )
    };
    judge(&storage("1"), Valid);
    judge(&storage("2"), Broken(PhantomValue));
    let enums = |found: &str| {
        format!(
            r#"{{"client":0,"op":{{"Write":{{"key":"x","value":1}}}},"result":{{"Ok":null}},"start":{{"secs":0,"nanos":12}},"end":{{"secs":0,"nanos":17}}}}
            {{"client":1,"op":{{"Read":{{"key":"x"}}}},"result":{{"Ok":{found}}},"start":{{"secs":0,"nanos":20}},"end":{{"secs":0,"nanos":42}}}}"#
        )
    };
    judge(&enums("1"), Valid);
    judge(&enums("2"), Broken(PhantomValue));
}

#[test]
fn a_set_is_read_as_a_whole_and_by_element() {
    let calls = |found: &str| {
        format!(
            r#"{{"client":0,"op":"add","value":"a","start":0,"end":5}}
            {{"client":0,"op":"add","value":"b","start":10,"end":15}}
            {{"client":1,"op":"contains","value":"a","result":true,"start":20,"end":25}}
            {{"client":0,"op":"remove","value":"a","start":30,"end":50}}
            {{"client":1,"op":"members","result":{found},"start":40,"end":45}}"#
        )
    };
    judge(&calls(r#"["a","b"]"#), Valid);
    judge(&calls(r#"["b"]"#), Valid);
    judge(&calls(r#"["a"]"#), Broken(NotLinearizable));
}

#[test]
fn a_field_of_unknown_meaning_may_hold_the_answers() {
    let text = r#"{"client":0,"op":"write","key":"x","value":1,"start":0,"end":5}
        {"client":1,"op":"read","key":"x","payload_read":1,"start":10,"end":15}
        {"client":1,"op":"read","key":"x","payload_read":2,"start":20,"end":25}"#;
    judge(text, Unknown("if `payload_read` holds it"));
}
