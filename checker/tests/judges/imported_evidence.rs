//! A user's own file needs the evidence of a run, and no guess about its spelling accuses a store.

use checker::AnomalyKind::*;

use crate::imported_doubts::{assert_flags, table};
use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, judge, load};
use crate::imported_mappings;

const SETTLED: [&str; 3] = ["unknown", "valid", "anomaly"];

/// Whole calls of one client as lines of JSON: function, key, value, result.
fn lines(calls: &[[&str; 4]]) -> String {
    let line = |([f, key, value, result], start): (&[&str; 4], u32)| {
        let times = format!(r#""start":{start},"end":{}"#, start + 1);
        format!(
            "{{\"client\":1,\"op\":\"{f}\",\"key\":\"{key}\",\"value\":{value},\"result\":{result},{times}}}\n"
        )
    };
    calls.iter().zip((1..).step_by(2)).map(line).collect()
}

#[test]
fn most_writes_must_be_read_back() {
    let text =
        |reads: &[&str]| table("key,value", &[&["put,a,1", "put,b,2", "put,c,3", "put,d,4"], reads].concat());
    judge(&text(&["get,a,1"]), Unknown("most of them were not read back"));
    judge(&text(&["get,a,1", "get,b,2"]), Valid);
    judge(&text(&["get,a,"]), Broken(NotLinearizable));
    // A later answer to a change is a receipt too.
    judge(&table("value,result", &["add,1,true", "remove,1,true", "add,1,true", "contains,2,false"]), Valid);
}

#[test]
fn last_read_must_have_an_answer() {
    let text = |last: &[&str]| {
        table(
            "key,value,type,error",
            &[&["put,x,1,ok,", "put,y,2,ok,", "get,x,1,ok,", "get,y,2,ok,"], last].concat(),
        )
    };
    judge(&text(&["get,y,,fail,E1001"]), Unknown("the last read #4 has failed"));
    judge(&text(&["get,y,,fail,E1001", "get,y,2,ok,"]), Valid);
    judge(&text(&["get,z,,fail,E1001"]), Valid);
}

#[test]
fn each_client_must_repeat_its_final_read() {
    let text = |last: &str| {
        let rows = "a,add,1,ok,,,1,2\nb,read,,fail,corrupt,true,3,4\nc,read,[1],ok,,true,5,6";
        format!("client,op,value,type,error,final,start,end\n{rows}\n{last}")
    };
    judge(&text(""), Unknown("the final read #1 has no answer"));
    judge(&text("b,read,[1],ok,,true,7,8\n"), Valid);
}

#[test]
fn scan_neither_accuses_nor_passes() {
    let text = |last: [&str; 4]| {
        let [x, y] = [("x", "1"), ("y", "2")]
            .map(|(key, value)| [["put", key, value, "null"], ["get", key, "null", value]]);
        lines(&[&x[..], &y, &[last]].concat())
    };
    judge(&text(["get", "x", "null", "[1,2]"]), Doubted(PhantomValue));
    judge(&text(["get", "x", "null", "[1,7]"]), Broken(PhantomValue));
    judge(&text(["get", "", "null", "null"]), Unknown("is a scan of several keys"));
    let all = load(&text(["get", "*", "null", "[1]"])).unwrap().with_initial(serde_json::json!([1]));
    crate::imported_histories::compare("*", &all, Unknown("is a scan of several keys"));
}

/// Three writes of a register, each followed by a read of the `found` one in this spelling.
fn register(spelling: &str, found: [u8; 3]) -> String {
    let values = [1, 2, 3].map(|number| format!("\"v{number}\""));
    let answers = found.map(|number| spelling.replace('#', &number.to_string()));
    let pair = |at: usize| [["write", "x", &*values[at], "null"], ["read", "x", "null", &*answers[at]]];
    lines(&[pair(0), pair(1), pair(2)].concat())
}

#[test]
fn value_in_a_wrapper_gets_its_mapping_or_its_anomaly() {
    for spelling in [r#"{"tag":"found","data":"v#"}"#, r#"{"row":{"id":9,"cells":["v#"]}}"#] {
        assert_flags(&register(spelling, [1, 2, 3]), &SETTLED);
        judge(&register(spelling, [1, 2, 1]), Broken(NotLinearizable));
    }
    for spelling in [r#""v#@rev:17""#, r#""Some(v#)""#] {
        judge(&register(spelling, [1, 2, 3]), Doubted(PhantomValue));
        judge(&register(spelling, [1, 2, 1]), Broken(NotLinearizable));
    }
    assert_flags(
        &table("key,value", &["write,x,1", "read,x,\"[17,1]\"", "write,x,2", "read,x,\"[18,2]\""]),
        &SETTLED,
    );
    judge(&register(r#""dj#=""#, [1, 2, 3]), Doubted(PhantomValue));
    // One value for all writes is no spelling of them.
    judge(&register(r#""dj#=""#, [1, 1, 1]), Broken(PhantomValue));
}

#[test]
fn answer_without_the_value_is_no_proof_of_a_loss() {
    let tagged = r#"{"tag":"found","data":"v#"}"#;
    let text = register(tagged, [1, 2, 3]).replace(&tagged.replace('#', "2"), r#"{"tag":"busy"}"#);
    judge(&text, Unknown(r#"answers such as {"tag":"busy"} tell nothing"#));
    imported_mappings::judge(&text, "result=result.data", Broken(NotLinearizable));
}

#[test]
fn ids_in_elements_accuse_no_store() {
    let set = |found: &str| {
        lines(&[
            ["add", "s", "\"a\"", "null"],
            ["add", "s", "\"b\"", "null"],
            ["add", "s", "\"c\"", "null"],
            ["read", "s", "null", found],
        ])
    };
    judge(&set(r#"["7:a","8:b","9:c"]"#), Unknown("adds metadata"));
    judge(&set(r#"[[7,"a"],[8,"b"],[9,"c"]]"#), Unknown("adds metadata"));
    judge(&set(r#"["7:a","9:c"]"#), Broken(LostElement));
    judge(&set(r#"["a","b","c","7:a"]"#), Unknown("--initial any"));
}

#[test]
fn store_of_jepsen_may_not_have_begun_empty() {
    let counter = |first| {
        calls(&[
            ("0", "add", "1", "1"),
            ("1", "read", "nil", first),
            ("0", "add", "1", "1"),
            ("1", "read", "nil", "102"),
        ])
    };
    assert_flags(&counter("101"), &SETTLED);
    judge(&counter("1"), Broken(WrongTotal));
    let queue = |first, second| {
        calls(&[("0", "enqueue", "1", "1"), ("1", "dequeue", "nil", first), ("1", "dequeue", "nil", second)])
    };
    assert_flags(&queue("9", "1"), &SETTLED);
    assert_flags(&queue("1", "9"), &["anomaly"]);
}

#[test]
fn last_line_without_an_end_accuses_no_store() {
    let header = "client,op,key,start,end,value\n";
    for text in [
        format!("{header}ann,put,x,1,2,1234\nbob,get,x,3,4,1234\nbob,get,x,5,6,12"),
        format!("{header}ann,put,x,1,2,1234\nbob,get,x,3,4,1234\nbob,get,x,5,6"),
        format!("{header}bob,put,x,1,2,7\nbob,get,x,4,5,1234\nann,put,x,3,6,12"),
        "client=1 op=put start=1 end=2 value=1234\nclient=1 op=get start=3 end=4 value=12".to_owned(),
        "0\t:invoke\t:write\t1234\n0\t:ok\t:write\t1234\n0\t:invoke\t:read\tnil\n0\t:ok\t:read\t12"
            .to_owned(),
    ] {
        judge(&text, Unknown("was cut off"));
        assert_flags(&format!("{text}\n"), &["anomaly"]);
    }
    judge(&format!("{header}ann,put,x,1,2,1234\nbob,get,x,3,4,12\nbob,get,x,5,6,1234"), Broken(PhantomValue));
}

#[test]
fn torn_last_event_leaves_its_call_open() {
    let torn = "{:process 2 :type :invoke :f :read}\n{:process 2 :type :ok :f :re";
    let text = |found| calls(&[("0", "write", "1", "1"), ("1", "read", "nil", found)]) + torn;
    judge(&text("1"), Unknown("line 6"));
    judge(&text("2"), Broken(PhantomValue));
    judge(
        &(register("\"v#\"", [1, 2, 3]) + r#"{"client":1,"op":"wr"#),
        Refused("complete or delete the last line"),
    );
}

#[test]
fn calls_may_lie_under_a_key() {
    let list = |last| format!("[{}]", register("\"v#\"", [1, 2, last]).trim_end().replace('\n', ",\n"));
    for document in
        [r#"{"ops": @}"#, r#"{"meta": {"nodes": [{"id": 1}]}, "run": {"calls": @, "ms": 5}, "seed": 7}"#]
    {
        judge(&document.replace('@', &list(3)), Valid);
        judge(&document.replace('@', &list(1)), Broken(NotLinearizable));
    }
    let events = calls(&[("0", "write", "1", "1"), ("1", "read", "nil", "1")]);
    let history = load(&format!("{{:name \"test\" :history [{events}]}}")).unwrap();
    assert_eq!(
        (history.operations().len(), history.origin().unjudged().concat()),
        (2, "the field `name`".to_owned())
    );
    judge(&format!(r#"{{"x": {0}, "y": {0}}}"#, list(3)), Refused("several lists"));
    judge(&format!(r#"{{"ops": {}"#, list(3)), Refused("ends in the middle"));
    let renamed = format!(r#"{{"ops": {}}}"#, list(3).replace("\"op\"", "\"was\""));
    judge(&renamed, Refused("--map function=was"));
    imported_mappings::judge(&renamed, "function=was", Valid);
}

#[test]
fn order_that_nothing_tells_comes_with_a_flag() {
    for (field, setting) in [("index", "ignore=index"), ("time", "time=")] {
        let text = calls(&[("0", "write", "1", "1"), ("0", "read", "nil", "1")])
            .replace(":type :invoke", &format!(":{field} 1 :type :invoke"))
            .replace(":type :ok", &format!(":{field} 2 :type :ok"));
        assert!(load(&text).is_err_and(|why| why.ends_with(&format!("--map {setting}"))), "{text}");
        imported_mappings::judge(&text, setting, Valid);
    }
}

/// Calls of Jepsen, one after the other: process, function, argument, and the rest of the completion.
fn events(all: &[(u8, &str, &str, &str)]) -> String {
    let call = |(process, f, asked, completion): &(u8, &str, &str, &str)| {
        let call = format!(":process {process} :f {f}");
        format!("{{{call} :type :invoke :value {asked}}}\n{{{call} :type {completion}}}\n")
    };
    all.iter().map(call).collect()
}

#[test]
fn file_of_jepsen_needs_the_same_evidence() {
    let writes = ["[1 7]", "[2 7]", "[3 7]"].map(|pair| ("0", "write", pair, pair));
    let reads = [("1", "read", "[1 nil]", "[1 7]"), ("1", "read", "[2 nil]", "[2 7]")];
    judge(&calls(&[&writes[..], &reads[..1]].concat()), Unknown("most of them were not read back"));
    judge(&calls(&[&writes[..], &reads].concat()), Valid);

    let added = [(0, ":add", "1", ":ok :value 1"), (1, ":read :final? true", "nil", ":ok :value [1]")];
    let with = |more: &[(u8, &str, &str, &str)]| events(&[&added, more].concat());
    let failed = (2, ":read :final? true", "nil", ":fail :error :timeout");
    judge(&with(&[]), Valid);
    judge(&with(&[failed, added[1]]), Unknown("let that client repeat it"));
    judge(&with(&[failed, (2, ":read :final? true", "nil", ":ok :value [1]")]), Valid);
    let late = (0, ":add", "2", ":ok :value 2");
    judge(
        &with(&[late, (1, ":read", "nil", ":ok :value [1]")]),
        Unknown("no final read follows the write #2"),
    );
    judge(&with(&[late, (1, ":read", "nil", ":ok :value [1 2]")]), Valid);
}

#[test]
fn error_that_only_reads_get_may_hide_a_lost_list() {
    let text = |error_of_write: &str| {
        events(&[
            (0, ":txn", "[[:append :x 1]]", ":ok :value [[:append :x 1]]"),
            (0, ":txn", "[[:r :x nil]]", ":fail :error :lost"),
            (0, ":txn", "[[:append :y 3]]", error_of_write),
            (0, ":txn", "[[:append :y 2]]", ":ok :value [[:append :y 2]]"),
            (0, ":txn", "[[:r :y nil]]", ":ok :value [[:r :y [2]]]"),
        ])
    };
    judge(&text(":fail :error :busy"), Unknown("the last read #1 has failed"));
    judge(&text(":fail :error :lost"), Valid);
}
