//! A field that may decide the outcome of a request is judged, or the verdict names it.

use checker::AnomalyKind::*;
use serde_json::json;

use crate::imported_histories::Want::*;
use crate::imported_histories::calls;
use crate::imported_mappings::{judge, load};

/// Formats calls that do not overlap. Spaces separate the rows.
fn table(columns: &str, rows: &str) -> String {
    let rows = rows
        .split(' ')
        .enumerate()
        .map(|(at, row)| format!("{at},{at}1,{at}2,{row}\n").replace(",01,02,", ",1,2,"));
    format!("client,start,end,op,{columns}\n{}", rows.collect::<String>())
}

/// Formats calls of MIT 6.5840: 0 for get or 1 for put, value, version, error.
fn lab(all: &[(u8, &str, u8, &str)]) -> String {
    let line = |(at, &(op, value, version, error)): (usize, &(u8, &str, u8, &str))| {
        let mut parts = [json!({"Value": "", "Version": 0}), json!({"Value": value, "Version": version})];
        parts.rotate_left(op.into());
        let [mut input, mut output] = parts;
        (input["Op"], input["Key"], output["Err"]) = (op.into(), "k".into(), error.into());
        json!({"ClientId": at, "Input": input, "Output": output, "Call": 2 * at + 1, "Return": 2 * at + 2})
            .to_string()
    };
    [(0, "", 0, "ErrNoKey"), (1, "a", 0, "OK"), (0, "a", 1, "OK")]
        .iter()
        .chain(all)
        .enumerate()
        .map(line)
        .collect()
}

#[test]
fn counted_versions_and_their_refusals_are_judged() {
    for (calls, want) in [
        ([(1, "b", 1, "OK"), (1, "c", 1, "ErrVersion")], Valid),
        ([(1, "b", 1, "ErrMaybe"), (0, "b", 2, "OK")], Valid),
        ([(1, "b", 1, "ErrMaybe"), (0, "a", 1, "OK")], Valid),
        ([(1, "b", 1, "OK"), (1, "c", 1, "OK")], Broken(NotLinearizable)),
        ([(1, "b", 1, "OK"), (1, "c", 7, "OK")], Broken(NotLinearizable)),
        ([(1, "b", 1, "OK"), (1, "c", 2, "ErrVersion")], Broken(NotLinearizable)),
        ([(1, "b", 1, "OK"), (1, "c", 7, "ErrNoKey")], Broken(NotLinearizable)),
        ([(1, "b", 7, "ErrMaybe"), (0, "b", 2, "OK")], Broken(NotLinearizable)),
        ([(1, "b", 1, "OK"), (0, "b", 3, "OK")], Unknown("--spec etag-register")),
    ] {
        judge(&lab(&calls), "", want);
    }
    judge(&table("value,ifVersion,result", "put,a,0,1 put,b,1,2 put,c,1,false get,,,b"), "", Valid);
    for (last, want) in [
        ("set,d,1,BadVersion", Valid),
        ("set,d,2,BadVersion", Broken(NotLinearizable)),
        ("create,d,,", Broken(NotLinearizable)),
    ] {
        let rows =
            format!("set,a,0,NoNode create,a,, getData,a,0, setData,b,0, setData,c,-1, getData,c,2, {last}");
        judge(&table("value,version,error", &rows), "version=version", want);
    }
}

#[test]
fn opaque_versions_are_learned_from_answers() {
    for (rest, want) in [
        ("put,c,x1,,412 get,b,,y2,200", Valid),
        ("put,a,,,200 put,c,x1,,200", Valid),
        ("put,c,x1,,200", Broken(NotLinearizable)),
        ("put,c,,,200 put,d,x1,,200", Broken(NotLinearizable)),
        ("put,c,y2,,412 get,b,,y2,200", Broken(NotLinearizable)),
        ("put,c,y2,,409 get,b,,y2,200", Unknown("means that the expected version was wrong")),
        ("put,c,z3,,200", Unknown("an answer with the version \"z3\"")),
    ] {
        let rows = format!("put,a,,,200 get,a,,x1,200 put,b,x1,,200 {rest}");
        judge(&table("value,If-Match,ETag,status", &rows), "", want);
        judge(&table("value,was,now,status", &rows), "version=was,now", want);
    }
}

#[test]
fn appends_keep_to_their_position() {
    for (rows, want) in [
        ("append,a,0,0, append,b,0,,412 append,c,1,1, read,1,,c,", Valid),
        ("append,a,-1,, append,b,-1,,WrongExpectedVersion append,c,0,,", Valid),
        ("append,a,0,, append,b,0,, read,1,,b,", Broken(NotLinearizable)),
        ("append,a,0,, append,b,1,,412", Broken(NotLinearizable)),
        ("append,a,1,, append,b,2,,", Unknown("how the log counts")),
    ] {
        judge(&table("value,expected_offset,result,error", rows), "", want);
    }
}

#[test]
fn other_conditions_are_named_until_they_are_ignored() {
    for field in
        ["nx", "XX", "px", "fencing_token", "lease_id", "offset", "version", "mode", "unless_locked", "frob"]
    {
        for rows in
            ["write,1,7 read,1,", "enqueue,1,7 dequeue,1,"].iter().take(if field == "mode" { 1 } else { 2 })
        {
            let text = table(&format!("value,{field}"), rows);
            judge(&text, "", Unknown(field));
            judge(&text, &format!("ignore={field}"), Valid);
        }
    }
    judge(&table("value,options", "write,1,{'nx':true} read,1,{'fast':true}"), "", Unknown("`options`"));
    let transfer = "{:from 0 :to 1 :amount 1 :floor 5}";
    for text in [
        lab(&[]).replace("\"Op\":1", r#""Op":1,"floor":5"#),
        calls(&[("0", "write", "{:value 1 :floor 5}", "nil"), ("0", "read", "nil", "1")]),
        calls(&[("0", "write", "1", "1"), ("0", "read", "{:floor 5}", "1")]),
        calls(&[
            ("0", "read", "nil", "{0 2 1 0}"),
            ("0", "transfer", transfer, transfer),
            ("0", "read", "nil", "{0 1 1 1}"),
        ]),
    ] {
        judge(&text, "", Unknown("--map ignore=floor"));
        judge(&text, "ignore=floor", Valid);
    }
    judge(
        &calls(&[("0", "write", "[1 :nx]", "nil"), ("0", "read", "nil", "1")]),
        "",
        Unknown("last argument"),
    );
}

#[test]
fn own_histories_drop_no_field() {
    for write in [r#""value":1,"nx":true"#, r#""value":{"value":1,"nx":true}"#] {
        let mut text =
            r#"{"v":1,"seed":0,"scenario":"register","system":"s","nodes":0,"clock":"monotonic_ns"}"#
                .to_owned();
        let events = [
            ("invoke", "write", write),
            ("ok", "write", "\"value\":null"),
            ("invoke", "read", "\"value\":null"),
            ("ok", "read", "\"value\":1"),
        ];
        for (i, (kind, f, rest)) in events.iter().cycle().take(400).enumerate() {
            text += &format!(
                "\n{{\"i\":{i},\"t\":{i},\"type\":\"{kind}\",\"p\":0,\"f\":\"{f}\",\"key\":\"k\",{rest}}}"
            );
        }
        judge(&text, "", Unknown("--map ignore=nx"));
        judge(&text, "ignore=nx", Valid);
    }
}

#[test]
fn metadata_and_data_are_no_conditions() {
    for (token, want) in [(5, Valid), (4, Unknown("`token`"))] {
        judge(
            &format!("client,op,token,start,end\n1,lock,5,1,2\n1,unlock,{token},3,4\n2,lock,6,5,6\n"),
            "",
            want,
        );
    }
    for (found, want) in [(2, Valid), (1, Broken(NotLinearizable))] {
        let rows = format!("write,1,t1,9,v1,x,e1 write,2,t2,8,v1,y,e2 read,{found},t3,,v1,z,e{found}");
        judge(&table("value,trace_id,size_bytes,version,colour,etag", &rows), "", want);
        let [one, two, found] = [1, 2, found].map(|number| format!("{{:name :a :version {number} :ttl 5}}"));
        judge(
            &calls(&[("0", "write", &one, &one), ("0", "write", &two, &two), ("0", "read", "nil", &found)]),
            "",
            want,
        );
    }
}

#[test]
fn mapped_arguments_are_judged_or_named() {
    for rows in [
        "write,1,@, read,,,1",
        "write,1,, read,,@,1",
        "write,1,, read,,,1 delete,,@,",
        "append,a,@,0 read,0,,a",
        "enqueue,1,@, dequeue,,,1",
        "push,1,, pop,,@,1",
        "acquire,,@, release,,,",
        "generate,,@,1 generate,,,2",
    ] {
        for value in ["0", "-1", "false", "all", "7"] {
            let text = table("value,at_node,result", &rows.replace('@', value));
            for setting in
                ["expected=at_node", "from=at_node", "to=at_node", "amount=at_node", "version=absent"]
            {
                judge(&text, setting, Unknown(setting));
            }
        }
    }
    judge(&table("value,was", "write,1,0 cas,2,1 read,2,0"), "expected=was", Valid);
    judge(&table("value,was", "write,1,0 cas,2,1 read,2,"), "expected=was", Unknown("in `write`"));
    let log = table("value,was,result", "append,a,0,0 append,b,0,1 read,1,,b");
    judge(&log.replace("was", "expected"), "", Unknown("`expected`"));
    let history = load(&table("arg,result", "write,1, read,5,1"), "value=arg").unwrap();
    assert_eq!(history.origin().unjudged(), ["the field `arg` of `read`, which takes no argument"]);
    judge(&log, "version=was", Broken(NotLinearizable));
    let txns = table("value,db", r#"txn,"[['w','x',1]]",a txn,"[['r','x',1]]",b"#);
    judge(&txns, "key=db", Unknown("key=db"));
    judge(&table("step,result", "increment,0.5, read,,1"), "amount=step", Unknown("0.5"));
}
