//! Histories of other tools: words and flags for what a call did, and names of what it was about.

use checker::AnomalyKind::*;

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, judge};

/// A table of whole calls, one after the other: client, function, and the other columns.
fn table(columns: &str, rows: &[&str]) -> String {
    let row = |(at, row): (usize, &&str)| format!("{row},{},{}\n", 2 * at + 1, 2 * at + 2);
    format!("client,op,{columns},start,end\n{}", rows.iter().enumerate().map(row).collect::<String>())
}

#[test]
fn nothing_has_many_names() {
    for nothing in ["(nil)", "<nil>", "undefined", "N/A", "-", "NOT_FOUND", "not found", "KeyError"] {
        let read = format!("1,get,x,{nothing}");
        let text = |last: &str| table("key,value", &["1,set,x,a", "2,get,x,a", last, &read]);
        judge(&text("1,del,x,"), Valid);
        judge(&text("1,set,x,b"), Broken(NotLinearizable));
    }
    // A word that was written is a value.
    let text = |last: &str| table("key,value", &["1,set,x,missing", "2,get,x,missing", "1,del,x,", last]);
    judge(&text("1,get,x,"), Valid);
    judge(&text("1,get,x,missing"), Broken(NotLinearizable));
    for error in ["redis: nil", "sql: no rows in result set", "NoNode for x", "HTTP 404"] {
        let gone = format!("1,get,x,,{error}");
        judge(&table("key,value,error", &["1,put,x,a,", "1,get,x,a,", &gone]), Broken(NotLinearizable));
    }
    judge(
        &table("key,value,error", &["1,put,x,a,", "1,get,x,a,", "1,get,x,,no such host"]),
        Unknown("has failed"),
    );
}

#[test]
fn wrapped_absence_hides_no_loss() {
    for error in [
        "nats: key not found",
        "rpc error: code = NotFound desc = key not found",
        "zk: node does not exist",
        "KeeperErrorCode = NoNode for /x",
        "mongo: no documents in result",
    ] {
        let gone = format!("1,get,x,,{error}");
        let text = |change: &str| table("key,value,error", &["1,put,x,a,", "1,get,x,a,", change, &gone]);
        judge(&text("1,del,x,,"), Valid);
        judge(&text("1,put,x,b,"), Unknown("means that the key was absent"));
    }
}

#[test]
fn failed_read_that_found_nothing_hides_no_loss() {
    let text = |key: &str, error: &str| {
        format!(
            r#"{{"process":0,"type":"invoke","f":"write","key":"x","value":1}}
{{"process":0,"type":"ok","f":"write","key":"x","value":1}}
{{"process":0,"type":"invoke","f":"read","key":"x"}}
{{"process":0,"type":"ok","f":"read","key":"x","value":1}}
{{"process":0,"type":"invoke","f":"read","key":"{key}"}}
{{"process":0,"type":"fail","f":"read","key":"{key}","error":"{error}"}}"#
        )
    };
    for error in [
        "not found",
        "404",
        "ENOENT",
        "nats: key not found",
        "404 Client Error: Not Found for url: /kv",
        "Request failed with status code 404",
        "key not found on node n1",
        "memcache: cache miss",
        "DocumentNotFoundException {timeoutMs:2500}",
    ] {
        judge(&text("y", error), Valid);
        judge(&text("x", error), Unknown("means that the key was absent"));
    }
    judge(&text("x", "key_does_not_exist"), Broken(NotLinearizable));
    for error in
        ["unavailable", "no such host", "none", "", "leader not found on node n1", "timeout after 404 ms"]
    {
        judge(&text("x", error), Unknown("the last read #2 has failed"));
    }
}

#[test]
fn refusals_are_checked_as_errors_and_as_states() {
    for column in ["error", "status"] {
        let text = |cas: &str| {
            table(&format!("key,expected,value,{column}"), &["1,put,x,,1,ok", cas, "1,get,x,,1,ok"])
        };
        judge(&text("2,cas,x,2,3,precondition_failed"), Valid);
        judge(&text("2,cas,x,1,3,precondition_failed"), Broken(NotLinearizable));
        judge(&text("2,cas,y,1,3,key_does_not_exist"), Valid);
        judge(&text("2,cas,x,1,3,key_does_not_exist"), Broken(NotLinearizable));
    }
}

#[test]
fn untrue_refusal_in_other_words_is_not_valid() {
    for (column, success, refusal) in
        [("status", "200", "412"), ("status", "200", "404"), ("swapped", "true", "false")]
    {
        let text = |cas: &str| {
            let rows = [
                format!("1,put,x,,1,{success}"),
                format!("2,cas,{cas},3,{refusal}"),
                format!("1,get,x,,1,{success}"),
            ];
            table(&format!("key,expected,value,{column}"), &rows.each_ref().map(String::as_str))
        };
        judge(&text("y,1"), Valid);
        judge(&text("x,1"), Unknown("found another value or none"));
    }
}

#[test]
fn placeholder_of_a_deletion_is_no_written_value() {
    let text = table("key,value", &["1,put,x,5", "1,get,x,5", "1,delete,x,0", "1,get,x,0"]);
    judge(&text, Unknown("means that there was nothing"));
}

#[test]
fn metadata_in_answers_accuses_no_store() {
    for [written, read, wrong] in [
        ["{:n 5}", "{:_id 1 :n 5}", "{:_id 1 :n 6}"],
        ["5", "{:data 5 :_stamp 2}", "{:data 6 :_stamp 2}"],
        ["[nil 5]", "[2 5]", "[2 6]"],
    ] {
        let written = format!("[0 {written}]");
        let text = |found: &str| {
            calls(&[("0", "write", &written, &written), ("1", "read", "[0 nil]", &format!("[0 {found}]"))])
        };
        judge(&text(read), Unknown("adds metadata"));
        judge(&text(wrong), Broken(PhantomValue));
    }
}

#[test]
fn error_replies_and_zero_counts_accuse_no_store() {
    let text = |read: &str| table("key,value,result", &["1,SET,x,a,OK", read, "1,GET,x,,a"]);
    judge(&text("2,GET,x,,CLUSTERDOWN The cluster is down"), Unknown("are errors"));
    judge(&text("2,GET,x,,some garbage"), Broken(PhantomValue));
    let text = |count: u8| {
        let second = format!("1,write,2,{{'rows': {count}}}");
        table("value,result", &["1,write,1,{'rows': 1}", &second, "2,read,,1"])
    };
    judge(&text(0), Unknown("were refused"));
    judge(&text(1), Broken(NotLinearizable));
}

#[test]
fn answers_tell_what_was_refused() {
    for refusal in ["NOT_STORED", "CONFLICT", "VersionMismatch"] {
        let second = format!("2,set,x,b,{refusal}");
        let text = |second: &str| table("key,value,result", &["1,set,x,a,STORED", second, "2,get,x,,a"]);
        judge(&text(&second), Valid);
        judge(&text("2,set,x,b,STORED"), Broken(NotLinearizable));
    }
    let held = |second: &str| table("lock,result", &["1,tryLock,L,OK", &format!("2,tryLock,L,{second}")]);
    for refusal in ["WAIT", "0", "EWOULDBLOCK", "locked", ""] {
        judge(&held(refusal), Valid);
    }
    judge(&held("OK"), Broken(TwoHolders));
    judge(&table("lock,result", &["1,lock,L,locked", "1,unlock,L,OK", "2,lock,L,locked"]), Valid);
    let cas = |second: &str| {
        let second = format!("2,cas,x,,1,3,{second}");
        table("key,value,old,new,result", &["1,write,x,1,,,", "2,cas,x,,1,2,ok", &second, "1,read,x,,,,2"])
    };
    judge(&cas("conflict"), Valid);
    judge(&cas("ok"), Broken(NotLinearizable));
    judge(&table("lock,", &["1,lock,L,", "1,lock,L,", "1,unlock,L,"]), Unknown("may acquire it again"));
}

#[test]
fn a_status_of_unknown_meaning_proves_nothing() {
    let text = |status: &str, found: &str| {
        let write = format!("1,write,x,2,{status}");
        let read = format!("2,read,x,{found},ok");
        table("key,value,status", &["1,write,x,1,ok", &write, &read])
    };
    for success in ["written", "OK (1 row)", "INSERT 0 1"] {
        judge(&text(success, "2"), Valid);
        judge(&text(success, "1"), Broken(NotLinearizable));
    }
    judge(&text("queued", "2"), Valid);
    judge(&text("queued", "1"), Unknown("whether the status `queued` means that a call succeeded"));
    for open in ["timed out", "connection reset"] {
        judge(&text(open, "1"), Valid);
        judge(&text(open, "2"), Valid);
    }
    let undone = ["1,write,x,1,", "1,write,x,2,could not serialize access", "2,read,x,2,"];
    judge(&table("key,value,error", &undone), Broken(FailedOpObserved));
}

#[test]
fn objects_may_have_a_field_of_another_name() {
    for field in ["path", "row", "account", "item"] {
        let text = |last: &str| {
            table(&format!("{field},value"), &["1,write,p,1", "1,write,q,2", "2,read,p,1", last])
        };
        judge(&text("2,read,q,2"), Valid);
        judge(&text("2,read,q,1"), Broken(PhantomValue));
    }
    let buckets = |last: &str| {
        let rows = ["1,set,eu,x,a", "2,set,us,x,b", "2,get,eu,x,a", last];
        table("bucket,key,value", &rows)
    };
    judge(&buckets("2,get,us,x,b"), Unknown("--map key=bucket,key"));
    judge(&buckets("1,get,us,x,a"), Broken(NotLinearizable));
    let other = ["1,set,eu,x,a", "2,set,eu,x,b", "2,get,us,x,b"];
    judge(&table("bucket,key,value", &other), Unknown("--map key=bucket,key"));
}

#[test]
fn numbers_in_tables_keep_their_notation() {
    for (one, other) in
        [("1.1", "1.10"), ("71e4", "710e3"), ("123456789012345678901", "123456789012345678902")]
    {
        let text = |found: &str| {
            let rows =
                [format!("1,write,{one},a"), format!("1,write,{other},b"), format!("2,read,{one},{found}")];
            table("key,value", &rows.each_ref().map(String::as_str))
        };
        judge(&text("a"), Valid);
        judge(&text("b"), Broken(PhantomValue));
    }
    judge(&table("key,value", &["1,write,x,7", "2,read,x,7.0"]), Valid);
    // Databases shorten fractions.
    judge(&table("key,value", &["1,write,x,2.50", "2,read,x,2.5"]), Unknown("another encoding"));
}

#[test]
fn a_client_keeps_its_order_within_a_moment() {
    let text = |found: u8| {
        format!(
            "client,op,key,value,start,end\n1,write,x,1,5,5\n1,write,x,2,5,6\n3,read,x,1,5,5\n2,read,x,{found},9,9\n"
        )
    };
    judge(&text(2), Valid);
    judge(&text(1), Broken(NotLinearizable));
}

#[test]
fn fields_of_a_value_name_no_object() {
    for field in ["version", "checksum", "retries", "cached"] {
        let text = |found: &str| table(&format!("key,value,{field}"), &["1,set,x,a,1", "1,set,x,b,2", found]);
        judge(&text("2,get,x,b,2"), Valid);
        judge(&text("2,get,x,a,1"), Broken(NotLinearizable));
    }
    let strong = |level: &str| {
        table("key,value,consistency", &["1,set,x,a,", "1,set,x,b,", &format!("2,get,x,a,{level}")])
    };
    judge(&strong("strong"), Broken(NotLinearizable));
    judge(&strong("eventual"), Unknown("whether `consistency` allows the answers"));
}

#[test]
fn a_success_is_no_total() {
    for [second, found, want] in
        [["ok", "7", "valid"], ["7", "7", "valid"], ["4", "7", "wrong"], ["ok", "6", "wrong"]]
    {
        let first = if second == "ok" { "1,add,3,ok" } else { "1,add,3,3" };
        let rows = [first.to_owned(), format!("2,add,4,{second}"), format!("1,read,,{found}")];
        let want = if want == "valid" { Valid } else { Broken(WrongTotal) };
        judge(&table("value,result", &rows.each_ref().map(String::as_str)), want);
    }
}

#[test]
fn errors_have_many_names() {
    for name in ["error_message", "errMsg", "exc"] {
        let text = |error: &str| {
            let second = format!("1,write,x,2,{error}");
            table(&format!("key,value,{name}"), &["1,write,x,1,", &second, "2,read,x,1,"])
        };
        judge(&text("timed out"), Valid);
        judge(&text(""), Broken(NotLinearizable));
    }
}

#[test]
fn functions_of_client_libraries_are_known() {
    for (put, take) in [("RPUSH", "LPOP"), ("lpush", "rpop"), ("enqueue", "dequeue")] {
        let text =
            |found: &str| table("key,value", &[&format!("1,{put},q,a"), &format!("1,{take},q,{found}")]);
        judge(&text("a"), Valid);
        judge(&text("b"), Doubted(PhantomElement));
    }
    for [write, read] in [["setItem", "getItem"], ["upsert", "select"], ["insertOne", "findOne"]] {
        let text = |found: &str| {
            table("key,value", &[&format!("1,{write},x,a"), "2,ping,x,", &format!("2,{read},x,{found}")])
        };
        judge(&text("a"), Valid);
        judge(&text("b"), Broken(PhantomValue));
    }
    let totals = table("key,value", &["1,incr,x,1", "2,incr,x,2", "1,get,x,2"]);
    judge(&totals, Unknown("the values of additions are the new totals"));
}

#[test]
fn log_lines_and_drawn_tables_are_read() {
    let logfmt = |found: &str| {
        format!(
            "time=1.1 level=INFO msg=invoke client=1 op=set key=k value=\"a b\"\n\
             time=1.2 level=INFO msg=ok client=1 op=set key=k value=\"a b\"\n\
             time=1.3 level=INFO msg=invoke client=2 op=get key=k\n\
             time=1.4 level=INFO msg=ok client=2 op=get key=k value=\"{found}\"\n"
        )
    };
    judge(&logfmt("a b"), Valid);
    judge(&logfmt("a"), Broken(PhantomValue));
    let drawn = |found: u8| {
        format!(
            "| client | op | key | value | start | end |\n|---|---|---|---|---|---|\n| 1 | write | x | 1 | 1 | 2 |\n\
             | 2 | read | x | {found} | 3 | 4 |\n"
        )
    };
    judge(&drawn(1), Valid);
    judge(&drawn(2), Broken(PhantomValue));
    judge("client,key,value,start,end\n1,x,1,1,2\n", Refused("a table of events has a column `f`"));
    judge("client,op,key,value,sent\n1,write,x,1,5\n", Refused("needs its times `start` and `end`"));
}

#[test]
fn a_client_may_have_several_requests_at_once() {
    let event = |id: u8, kind: &str, f: &str, key: &str, value: &str| {
        format!(
            "{{\"id\":{id},\"client\":\"app\",\"type\":\"{kind}\",\"op\":\"{f}\",\"key\":\"{key}\",\"value\":{value}}}\n"
        )
    };
    let text = |found: &str| {
        let begun = event(1, "invoke", "set", "a", "1") + &event(2, "invoke", "set", "b", "2");
        let ended = event(2, "ok", "set", "b", "2") + &event(1, "ok", "set", "a", "1");
        begun + &ended + &event(3, "invoke", "get", "a", "null") + &event(3, "ok", "get", "a", found)
    };
    judge(&text("1"), Valid);
    judge(&text("2"), Broken(PhantomValue));
}

#[test]
fn a_queue_is_only_judged_by_its_own_calls() {
    for [put, take] in [["offer", "poll"], ["push", "pop"], ["enqueue", "dequeue"]] {
        let [one, two] = ["x", "y"].map(|element| format!("1,{put},{element},"));
        let taken = |element: &str| format!("2,{take},{element},");
        let rows = [one, two, taken("y"), taken("x"), format!("2,{take},,empty")];
        let text =
            |rows: &[String]| table("value,error", &rows.iter().map(String::as_str).collect::<Vec<_>>());
        judge(&text(&rows), Valid);
        judge(&text(&[&rows[..3], &rows[4..]].concat()), Broken(LostElement));
    }
    // A call that timed out at another queue took nothing here.
    let rows =
        ["1,enqueue,a,1,", "1,enqueue,a,2,", "2,dequeue,b,,timeout", "1,dequeue,a,1,", "1,dequeue,a,,empty"];
    judge(&table("queue,value,error", &rows), Broken(LostElement));
    let rows = rows.map(|row| row.replace("2,dequeue,b", "2,dequeue,a"));
    judge(&table("queue,value,error", &rows.each_ref().map(String::as_str)), Valid);
}

#[test]
fn a_failed_call_may_give_a_reason() {
    let text = |total: u8| {
        let read = format!("1,read,{total},ok,");
        table("value,status,error", &["1,add,5,ok,", "1,add,2,fail,unavailable", &read])
    };
    judge(&text(5), Valid);
    judge(&text(7), Doubted(WrongTotal));
}

#[test]
fn words_in_tables_may_be_values() {
    for word in ["none", "true", "false", "null"] {
        let set =
            |found: &str| table("value", &[&format!("1,add,{word}"), &format!(r#"1,read,"[""{found}""]""#)]);
        judge(&set(word), Valid);
        judge(&set("other"), Broken(LostElement));
        let register = |found: &str| {
            table("value", &["1,write,b", &format!("1,write,{word}"), &format!("2,read,{found}")])
        };
        judge(&register(word), Valid);
        judge(&register("b"), Broken(NotLinearizable));
    }
}

#[test]
fn flags_in_tables_are_answers() {
    let text = |last: &str| {
        table(
            "element,result",
            &["1,add,x,true", "2,contains,x,true", "1,remove,x,true", last, "1,add,y,true"],
        )
    };
    judge(&text("2,contains,x,false"), Valid);
    judge(&text("2,contains,x,true"), Broken(NotLinearizable));
    let deleted = |last: &str| table("key,value", &["1,set,x,True", "1,get,x,true", "1,delete,x,None", last]);
    judge(&deleted("2,get,x,None"), Valid);
    judge(&deleted("2,get,x,true"), Broken(NotLinearizable));
}

#[test]
fn the_key_may_be_the_first_argument_of_any_call() {
    let text = |all: &[(&str, &str, &str)]| {
        calls(&Vec::from_iter(all.iter().map(|&(f, asked, answered)| ("0", f, asked, answered))))
    };
    for [put, take] in [["push", "pop"], ["enqueue", "dequeue"]] {
        let puts = [(put, "[:a 1]", "[:a 1]"), (put, "[:b 2]", "[:b 2]")];
        let takes = |one| [(take, "[:a nil]", one), (take, "[:b nil]", "[:b 2]")];
        judge(&text(&[puts, takes("[:a 1]")].concat()), Valid);
        judge(&text(&[puts, takes("[:a 2]")].concat()), Broken(PhantomElement));
    }
    let members = |found| {
        text(&[("add", "[:a 1]", "[:a 1]"), ("contains", "[:a 1]", found), ("remove", "[:a 1]", "[:a 1]")])
    };
    judge(&members("[:a true]"), Valid);
    judge(&members("[:a false]"), Broken(NotLinearizable));
    let locks = |second| {
        text(&[("acquire", "[:a nil]", "[:a nil]")])
            + &text(&[("acquire", second, second)]).replace("process 0", "process 1")
    };
    judge(&locks("[:b nil]"), Valid);
    judge(&locks("[:a nil]"), Broken(TwoHolders));
}

#[test]
fn lasting_error_in_unknown_words_hides_no_loss() {
    let call = |f: &str, end: &str| {
        let start = format!(r#"{{"process":0,"f":"{f}","key":"x","value":1,"type":"#);
        format!("{start}\"invoke\"}}\n{start}{end}}}\n")
    };
    let [write, read] = ["write", "read"].map(|f| call(f, r#""ok""#));
    let other_key = write.replace("\"x\"", "\"y\"");
    for kind in ["fail", "info"] {
        for error in
            ["Sequence contains no elements", "redigo: nil returned", "Eintrag fehlt", "E4711", "timeout"]
        {
            let [failed_write, failed_read] =
                ["write", "read"].map(|f| call(f, &format!(r#""{kind}","error":"{error}""#)));
            // The store may have been down at the end.
            let last = format!("{write}{read}{failed_read}");
            judge(&last, Unknown("the last read #2 has failed"));
            let lost = format!("{last}{other_key}");
            judge(&lost, Unknown("means that the key was absent"));
            judge(&format!("{lost}{read}"), Valid);
            judge(&format!("{lost}{failed_write}"), Valid);
            judge(&format!("{failed_read}{write}{read}"), Valid);
        }
    }
}
