//! Histories as people's own recorders write them: arguments beside results, one line for each call, dates, other names.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::{Want, compare, judge, load};

/// Formats events in JSON: process, type, function, and further fields.
fn events(all: &[(u8, &str, &str, &str)]) -> String {
    let event = |(process, kind, f, more): &(u8, &str, &str, &str)| {
        let more = if more.is_empty() { String::new() } else { format!(",{more}") };
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"{more}}}\n")
    };
    all.iter().map(event).collect()
}

/// Formats calls that do not overlap: function, fields of the invocation, and fields of the answer.
fn calls(all: &[(&str, &str, &str)]) -> String {
    let call = |(number, (f, asked, answered)): (u8, &(&str, &str, &str))| {
        events(&[(number, "invoke", f, asked), (number, "ok", f, answered)])
    };
    (0..).zip(all).map(call).collect()
}

#[test]
fn the_answer_may_stand_beside_the_argument() {
    let text = |found: &str| {
        calls(&[
            ("put", r#""key":"x","value":1"#, r#""key":"x","value":1,"result":"OK""#),
            ("get", r#""key":"x","value":null"#, &format!(r#""key":"x","value":null,"result":{found}"#)),
        ])
    };
    judge(&text("1"), Valid);
    judge(&text("2"), Broken(PhantomValue));
    let lock = |second: &str| {
        calls(&[("acquire", "", "\"result\":true"), ("acquire", "", &format!("\"result\":{second}"))])
    };
    judge(&lock("false"), Valid);
    judge(&lock("true"), Broken(TwoHolders));
}

#[test]
fn the_key_may_be_the_first_argument() {
    for (put, get) in [("[\"x\",1]", "[\"x\"]"), (r#"{"key":"x","value":1}"#, r#"{"key":"x"}"#)] {
        let text = |found: &str| {
            let put = format!("\"args\":{put}");
            calls(&[
                ("put", &put, "\"result\":null"),
                ("put", &put.replace('x', "y").replace('1', "2"), "\"result\":null"),
                ("get", &format!("\"args\":{get}"), &format!("\"result\":{found}")),
            ])
        };
        judge(&text("1"), Valid);
        judge(&text("2"), Broken(PhantomValue));
    }
}

#[test]
fn a_change_that_was_answered_false_was_refused() {
    let queue = |second: &str| {
        calls(&[
            ("enqueue", "\"value\":1", "\"value\":true"),
            ("enqueue", "\"value\":2", &format!("\"value\":{second}")),
            ("dequeue", "", "\"value\":1"),
            ("dequeue", "", "\"value\":null"),
        ])
    };
    judge(&queue("false"), Valid);
    judge(&queue("true"), Broken(LostElement));
}

#[test]
fn events_of_the_same_moment_are_concurrent() {
    let event = |(process, kind, f, value, time): (u8, &str, &str, &str, u32)| {
        events(&[(process, kind, f, &format!(r#""value":{value},"time":{time}"#))])
    };
    let joined = [
        (0, "invoke", "write", "102", 6),
        (0, "ok", "write", "102", 6),
        (0, "invoke", "read", "null", 7),
        (0, "ok", "read", "102", 8),
        (1, "invoke", "read", "null", 5),
        (1, "ok", "read", "null", 6),
        (2, "invoke", "write", "101", 6),
        (2, "ok", "write", "101", 6),
    ];
    judge(&joined.map(event).concat(), Valid);
    let later = joined.map(|(process, kind, f, value, time)| match process {
        0 => (process, kind, f, value, time),
        _ => (process, kind, f, value, time + 10),
    });
    judge(&later.map(event).concat(), Broken(NotLinearizable));
}

#[test]
fn a_line_may_hold_a_whole_call() {
    let text = |found: &str| {
        format!(
            "{{\"client\":0,\"op\":\"write\",\"value\":1,\"start\":1.0,\"end\":2.0}}\n\
             {{\"client\":1,\"op\":\"read\",\"value\":{found},\"start\":3.5,\"end\":4.0}}\n\
             {{\"client\":2,\"op\":\"write\",\"value\":2,\"start\":3.0,\"end\":5.0}}\n"
        )
    };
    judge(&text("1"), Valid);
    judge(&text("2"), Valid);
    judge(&text("3"), Broken(PhantomValue));
}

#[test]
fn the_newest_event_may_stand_first() {
    let lines = |found: &str| {
        format!(
            "{{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":{found},\"time\":4.5}}\n\
             {{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"time\":3.5}}\n\
             {{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1,\"time\":2.5}}\n\
             {{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":1,\"time\":1.5}}\n"
        )
    };
    judge(&lines("1"), Valid);
    judge(&lines("null"), Broken(NotLinearizable));
}

#[test]
fn another_reading_that_explains_everything_is_a_doubt() {
    let value = |value: &str| format!("\"value\":{value}");
    let order = |put: &str, take: &str, first: &str, second: &str| {
        let (one, two) = (value("1"), value("2"));
        calls(&[(put, &one, &one), (put, &two, &two), (take, "", &value(first)), (take, "", &value(second))])
    };
    judge(&order("push", "pop", "1", "2"), Unknown("choose it with --spec fifo-queue"));
    judge(&order("put", "get", "1", "2"), Unknown("choose it with --spec fifo-queue"));
    judge(&order("push", "pop", "1", "3"), Doubted(PhantomElement));
    let chosen = load(&order("put", "get", "1", "2")).expect("reads").with_scenario("fifo-queue");
    compare("chosen", &chosen, Valid);

    let maps = |found: &str| {
        let [both, one] = [r#"{"x":1,"y":2}"#, "{\"x\":3}"].map(value);
        calls(&[("write", &both, &both), ("write", &one, &one), ("read", "", &value(found))])
    };
    judge(&maps(r#"{"x":3,"y":2}"#), Unknown("choose it with --spec multi-register"));
    judge(&maps(r#"{"x":1,"y":2}"#), Broken(NotLinearizable));

    let failed = |error: &str| {
        events(&[
            (0, "invoke", "write", "\"value\":1"),
            (0, "fail", "write", &format!(r#""error":"{error}""#)),
        ]) + &calls(&[("write", &value("2"), &value("2")), ("read", "", &value("1"))])
    };
    judge(&failed("request timed out"), Unknown("--map 'outcome.info=request timed out'"));
    judge(&failed("refused"), Broken(FailedOpObserved));
}

#[test]
fn queues_have_many_names() {
    let judge_as = |put: &str, take: &str, found: &str, want: Want| {
        let text = calls(&[(put, "\"value\":1", "\"value\":1"), (take, "", &format!("\"value\":{found}"))]);
        judge(&text, want);
    };
    for (put, take) in [("add", "remove"), ("offer", "poll"), ("send", "receive"), ("enqueue", "dequeue")] {
        judge_as(put, take, "1", Valid);
        judge_as(put, take, "7", Doubted(PhantomElement));
    }
    let put = calls(&[
        ("enqueue", "\"value\":1", ""),
        ("enqueue", "\"value\":2", ""),
        ("dequeue", "", "\"value\":1"),
    ]);
    let failed = events(&[(9, "invoke", "dequeue", ""), (9, "fail", "dequeue", "")]);
    judge(&(put.clone() + &failed), Unknown("although an element had not come out"));
    judge(&(put + &failed.replace("\"fail\"", r#""fail","error":"no messages""#)), Doubted(LostElement));
}

#[test]
fn reads_of_other_keys_prove_nothing() {
    let text = |key: &str| {
        calls(&[
            ("write", r#""key":"user:1","value":1"#, r#""key":"user:1""#),
            ("read", &format!(r#""key":"{key}""#), &format!(r#""key":"{key}","value":null"#)),
        ])
    };
    judge(&text("user1"), Unknown("no reads of an object that was written"));
    judge(&text("user:1"), Broken(NotLinearizable));
}

#[test]
fn functions_and_steps_have_synonyms() {
    let number =
        |found: &str| calls(&[("increment", "", "\"value\":1"), ("read", "", &format!("\"value\":{found}"))]);
    judge(&number("1"), Valid);
    judge(&number("0"), Broken(WrongTotal));
    let list = |found: &str| {
        calls(&[
            ("transaction", r#""value":[["append","x",1]]"#, r#""value":[["append","x",1]]"#),
            ("txn", r#""value":[["get","x",null]]"#, &format!(r#""value":[["get","x",{found}]]"#)),
        ])
    };
    judge(&list("[1]"), Valid);
    judge(&list("[2]"), Broken(PhantomElement));
}

#[test]
fn files_that_cannot_be_judged_are_explained() {
    let event = "{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}\n";
    judge(event, Refused("the file has only answers"));
    judge("{'process': 0, 'type': 'invoke', 'f': 'read'}", Refused("json.dumps"));
    // A description of the file is no event, and only counted.
    let text = format!("{{\"seed\":1,\"started\":\"today\"}}\n{}", calls(&[("read", "", "")]));
    let history = load(&text).expect("reads");
    assert_eq!(history.operations().len(), 1);
    assert_eq!(history.origin().rest().get("description of the file"), Some(&1));
}

/// Formats whole calls, one after the other: client, function, and further fields.
fn whole(all: &[(u8, &str, &str)]) -> String {
    let call = |(number, (client, f, more)): (u8, &(u8, &str, &str))| {
        let (start, end) = (2 * number + 1, 2 * number + 2);
        format!("{{\"client\":{client},\"op\":\"{f}\",{more},\"start\":{start},\"end\":{end}}}\n")
    };
    (0..).zip(all).map(call).collect()
}

#[test]
fn the_outcome_may_be_a_status_or_a_flag() {
    for (done, refused) in [
        ("\"status\":200", "\"status\":409"),
        (r#""status":"committed""#, r#""status":"aborted""#),
        ("\"success\":true", "\"success\":false"),
        ("\"exception\":null", r#""exception":"IllegalStateException: not leader""#),
        (r#""error":"""#, r#""error":"unavailable""#),
    ] {
        let text = |second: &str| {
            whole(&[
                (0, "write", &format!("\"value\":1,{done}")),
                (0, "write", &format!("\"value\":2,{second}")),
                (1, "read", &format!("\"result\":1,{done}")),
            ])
        };
        judge(&text(refused), Valid);
        judge(&text(done), Broken(NotLinearizable));
    }
    let locks = |first: &str, second: &str| whole(&[(0, "acquire", first), (1, "acquire", second)]);
    judge(&locks("\"acquired\":true", "\"acquired\":false"), Valid);
    judge(&locks("\"acquired\":true", "\"acquired\":true"), Broken(TwoHolders));
    judge(&locks("\"result\":17", "\"result\":null"), Valid);
    judge(&locks("\"result\":17", "\"result\":18"), Broken(TwoHolders));
    judge(
        &whole(&[(0, "cas", r#""value":[5,6],"result":false"#), (0, "read", "\"result\":null")]),
        Unknown("no writes"),
    );
}

#[test]
fn answers_may_be_wrapped_and_nothing_may_have_a_value() {
    for [asked, found, other] in [
        ["\"value\":1", r#""result":{"ok":true,"value":1}"#, r#""result":{"ok":true,"value":2}"#],
        [r#""input":{"value":1}"#, r#""output":{"value":1}"#, r#""output":{"value":2}"#],
        ["\"value\":1", r#""result":{"Ok":1}"#, r#""result":{"Ok":2}"#],
        ["\"value\":1", r#""result":{"value":1,"version":41}"#, r#""result":{"value":2,"version":41}"#],
        [r#""data":1,"result":"OK""#, "\"result\":1", "\"result\":2"],
    ] {
        judge(&whole(&[(0, "write", asked), (1, "read", found)]), Valid);
        judge(&whole(&[(0, "write", asked), (1, "read", other)]), Broken(PhantomValue));
    }
    let deleted = |nothing: &str| {
        let read = format!("\"result\":{nothing}");
        whole(&[(0, "put", r#""value":"a""#), (0, "delete", "\"result\":true"), (1, "get", &read)])
    };
    judge(&deleted("\"\""), Unknown("whether the answer `\"\"` means that there was nothing"));
    judge(&deleted("\"a\""), Broken(NotLinearizable));
    let queue = |empty: &str| {
        let (one, none) = ("\"result\":5", format!("\"result\":{empty}"));
        whole(&[(0, "enqueue", "\"value\":5"), (1, "dequeue", one), (1, "dequeue", &none)])
    };
    judge(&queue("-1"), Unknown("whether the answer `-1`"));
    judge(&queue("7"), Doubted(PhantomElement));
    let batches = whole(&[
        (0, "enqueue", "\"value\":5"),
        (1, "dequeue", "\"result\":[5]"),
        (1, "dequeue", "\"result\":[]"),
    ]);
    judge(&batches, Unknown("record each element by itself"));
}

#[test]
fn whole_calls_need_no_client_and_may_share_one() {
    let call = |client: &str, f: &str, value: u8, start: u8, end: u8| {
        format!("{{{client}\"op\":\"{f}\",\"value\":{value},\"call\":{start},\"return\":{end}}}\n")
    };
    for client in ["", "\"client\":0,"] {
        let text = |found: u8| {
            call(client, "write", 7, 1, 4)
                + &call(client, "write", 8, 2, 5)
                + &call(client, "read", found, 6, 7)
        };
        judge(&text(7), Valid);
        judge(&text(8), Valid);
        judge(&text(9), Broken(PhantomValue));
    }
    // A call without an end may have happened or not.
    let lost =
        call("", "write", 7, 1, 2) + &call("", "write", 8, 3, 0).replace("\"return\":0", "\"return\":null");
    judge(&(lost.clone() + &call("", "read", 7, 4, 5)), Valid);
    judge(&(lost + &call("", "read", 8, 4, 5)), Valid);
}

#[test]
fn porcupines_operations_are_read() {
    let text = |found: &str| {
        format!(
            r#"[{{"ClientId":0,"Input":{{"Op":1,"Key":"x","Value":"7"}},"Call":1,"Output":{{"Value":""}},"Return":2}},
              {{"ClientId":1,"Input":{{"Op":0,"Key":"x","Value":""}},"Call":3,"Output":{{"Value":"{found}"}},"Return":4}}]"#
        )
    };
    judge(&text("7"), Valid);
    judge(&text(""), Broken(NotLinearizable));
}

#[test]
fn conditions_that_no_check_knows_are_a_doubt() {
    let text = |field: &str, found: &str| {
        whole(&[(0, "write", &format!("\"value\":1,{field}")), (1, "read", &format!("\"result\":{found}"))])
    };
    judge(&text("\"ttl\":10", "null"), Unknown("no check knows `ttl`"));
    judge(&text("\"ttl\":10", "1"), Unknown("--map ignore=ttl"));
    judge(&text("\"ttl\":10", "2"), Broken(PhantomValue));
    judge(&text("\"ttl\":null", "1"), Valid);
    judge(&text("\"ifOwner\":1", "1"), Unknown("`ifOwner`"));
    judge(&text("\"ifOwner\":1", "2"), Broken(PhantomValue));
}

/// Formats whole calls that do not overlap: function, and further fields.
fn whole_calls(all: &[(&str, &str)]) -> String {
    let call = |(number, (f, more)): (u8, &(&str, &str))| {
        let end =
            if more.contains("\"end\"") { String::new() } else { format!(",\"end\":{}", number * 2 + 2) };
        format!("{{\"client\":{number},\"op\":\"{f}\",\"start\":{}{end},{more}}}\n", number * 2 + 1)
    };
    (0..).zip(all).map(call).collect()
}

#[test]
fn an_absent_key_may_be_reported_as_an_error() {
    let text = |error: &str| {
        let gone = format!(r#""key":"x","error":{error}"#);
        whole_calls(&[
            ("put", r#""key":"x","value":"a""#),
            ("get", r#""key":"x","value":"a""#),
            ("get", &gone),
        ])
    };
    for error in ["\"not found\"", "\"ErrKeyNotFound\"", "\"no such key\"", "404"] {
        judge(&text(error), Broken(NotLinearizable));
    }
    judge(&text("\"timeout\""), Unknown("the last read #2 has failed"));
}

#[test]
fn a_call_that_may_have_failed_leaves_its_outcome_open() {
    for open in [
        r#""status":"cancelled""#,
        r#""status":"no response""#,
        "\"timeout\":true",
        "\"failed\":true",
        "\"acked\":false",
        "\"ok\":null",
        r#""result":"timeout""#,
        r#""result":{"error":"timeout"}"#,
        r#""code":"DEADLINE_EXCEEDED""#,
        "\"end\":-1",
        "\"end\":null",
    ] {
        for found in ["3", "4"] {
            let open = format!(r#""key":"x","value":4,{open}"#);
            let found = format!(r#""key":"x","result":{found}"#);
            judge(
                &whole_calls(&[("write", r#""key":"x","value":3"#), ("write", &open), ("read", &found)]),
                Valid,
            );
        }
    }
    let cas =
        [("write", "\"value\":1"), ("cas", r#""value":[1,2],"status":"timeout""#), ("read", "\"result\":2")];
    judge(&whole_calls(&cas), Valid);
}

#[test]
fn a_table_has_calls_without_an_end() {
    let text =
        "start,end,client,op,key,value,error\n1,2,A,write,x,1,\n3,,A,write,x,2,timeout\n5,6,B,read,x,1,\n";
    judge(text, Valid);
}

#[test]
fn an_increment_may_name_its_amount() {
    let text = |total: u8| {
        whole_calls(&[
            ("incr", r#""key":"x","by":5"#),
            ("decr", r#""key":"x","delta":2"#),
            ("read", &format!(r#""key":"x","result":{total}"#)),
            ("incr", r#""key":"x""#),
            ("read", &format!(r#""key":"x","result":{}"#, total + 1)),
        ])
    };
    judge(&text(3), Valid);
    judge(&text(2), Broken(WrongTotal));
    judge(&text(4), Doubted(WrongTotal));
}

#[test]
fn a_lock_may_be_answered_with_one_and_zero() {
    let text = |second: u8| {
        whole_calls(&[
            ("acquire", r#""lock":"L","result":1"#),
            ("acquire", &format!(r#""lock":"L","result":{second}"#)),
        ])
    };
    judge(&text(0), Valid);
    judge(&text(1), Broken(TwoHolders));
}

#[test]
fn times_order_the_events_of_joined_files() {
    for name in ["time_ms", "timestamp_ns", "at", "unix_ms"] {
        let event = |at: u8, client: &str, kind: &str, f: &str, value: &str| {
            format!(
                "{{\"{name}\":{at},\"client\":\"{client}\",\"type\":\"{kind}\",\"op\":\"{f}\",\"value\":{value}}}\n"
            )
        };
        let text = |read: u8| {
            [
                event(1, "A", "invoke", "write", "1"),
                event(2, "A", "ok", "write", "1"),
                event(5, "A", "invoke", "write", "2"),
                event(6, "A", "ok", "write", "2"),
                event(3, "B", "invoke", "read", "null"),
                event(4, "B", "ok", "read", &read.to_string()),
            ]
            .concat()
        };
        judge(&text(1), Valid);
        judge(&text(2), Broken(NotLinearizable));
    }
}

#[test]
fn steps_of_a_transaction_may_have_their_own_field() {
    for name in ["ops", "steps", "operations"] {
        let text = |found: u8| {
            let write = format!(r#""{name}":[["w","x",1]]"#);
            let read = format!(r#""{name}":[["r","x",{found}]]"#);
            whole_calls(&[("txn", &write), ("txn", &read)])
        };
        judge(&text(1), Valid);
        judge(&text(2), Broken(PhantomValue));
    }
}

#[test]
fn a_status_may_be_quoted_and_have_words() {
    let text = |status: &str, found: &str| {
        let write = format!(r#""key":"x","value":1,"status":{status}"#);
        whole_calls(&[("write", &write), ("read", &format!(r#""key":"x","result":{found}"#))])
    };
    for success in ["200", "\"200\"", "\"201 Created\""] {
        judge(&text(success, "1"), Valid);
        judge(&text(success, "null"), Broken(NotLinearizable));
    }
}
