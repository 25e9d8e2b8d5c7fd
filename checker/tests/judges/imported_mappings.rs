//! Files that are read with a mapping, and times with two readings.

use checker::AnomalyKind::*;
use checker::History;
use checker::budget::Budget;
use checker::history::import::Mapping;

use crate::imported_histories::Want::*;
use crate::imported_histories::{Want, judge_loaded};

/// Reads a file with settings that spaces separate.
pub(crate) fn load(text: &str, settings: &str) -> Result<History, String> {
    let mut mapping = Mapping::default();
    settings.split_whitespace().try_for_each(|setting| mapping.set(setting))?;
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, text).expect("writes");
    let read = mapping.read(file.path(), &Budget::endless());
    read.map(|(_, history)| history).map_err(|error| error.to_string())
}

pub(crate) fn judge(text: &str, settings: &str, want: Want) {
    judge_loaded(&format!("{text}\n{settings}"), load(text, settings), want);
}

/// Two writes and a read with these times, as a table. The read finds `found`.
fn table(times: [&str; 6], found: u8) -> String {
    let [a, b, c, d, e, f] = times;
    format!("client;op;value;start;end\n1;write;1;{a};{b}\n2;write;2;{c};{d}\n3;read;{found};{e};{f}\n")
}

/// Asserts that the three calls of [`table`] are read as one after the other.
fn in_sequence(times: [&str; 6], settings: &str) {
    judge(&table(times, 2), settings, Valid);
    judge(&table(times, 1), settings, Broken(NotLinearizable));
}

#[test]
fn nested_fields_and_words_are_mapped() {
    let call = |who: u8, verb: &str, args: &str, reply: &str, at: u32| {
        format!(
            "{{\"ctx\":{{\"who\":{who},\"rack\":7}},\"req\":{{\"verb\":\"{verb}\",\"args\":{args}}},\"rsp\":{reply},\"t\":[{at},{}]}}\n",
            at + 5
        )
    };
    let settings = "process=ctx.who function=req.verb key=req.args.0 value=req.args.1 result=rsp.body outcome=rsp.code \
                    start=t.0 end=t.1 function.write=S function.read=G outcome.ok=7 outcome.absent=8 outcome.fail=200 \
                    outcome.info=*";
    let file = |code: &str, found: &str| {
        call(1, "G", r#"["x"]"#, r#"{"code":8,"body":"gone"}"#, 0)
            + &call(1, "S", r#"["x",1]"#, r#"{"code":7}"#, 10)
            + &call(2, "S", r#"["x",2]"#, &format!("{{\"code\":{code}}}"), 20)
            + &call(3, "G", r#"["x"]"#, &format!(r#"{{"code":7,"body":{found}}}"#), 30)
    };
    for (code, found, want) in [
        ("7", "2", Valid),
        ("7", "1", Broken(NotLinearizable)),
        ("200", "1", Valid),
        ("200", "2", Broken(FailedOpObserved)),
        ("201", "1", Valid),
        ("null", "2", Valid),
    ] {
        judge(&file(code, found), settings, want);
    }
    let history = load(&file("7", "2"), settings).expect("reads");
    assert_eq!(history.origin().assumptions(), [""; 0]);
    assert!(history.origin().rest().contains_key("fields `ctx.rack` without a known meaning"));
    judge(&file("7", "2"), &format!("{settings} key=req.key"), Refused("no event has the field `req.key`"));
}

#[test]
fn named_fields_are_not_guessed() {
    // `key` holds the client's API key, and `get` takes from a queue.
    let text =
        "client,op,key,slot,value,start,end\n1,write,a,x,1,10,20\n2,write,b,x,2,30,40\n1,read,a,x,1,50,60\n";
    judge(text, "", Valid);
    judge(text, "key=slot", Broken(NotLinearizable));
    judge(text, "key=", Broken(NotLinearizable));
    judge(text, "key=slot,key", Valid);
    let swapped = text.replace("write", "W").replace("read", "write");
    judge(&swapped, "key=slot function.write=W function.read=write", Broken(NotLinearizable));
    let missing = "client,op,value,start,end\n1,read,-7,1,2\n1,write,1,10,20\n1,read,1,50,60\n";
    judge(missing, "result.absent=-7", Valid);
}

#[test]
fn events_and_arguments_are_mapped() {
    let text = |found: u8| {
        format!(
            "n=1 step=go did=tausch alt=0 neu=5\nn=1 step=bad did=tausch\nstarting up\nn=1 step=go did=setze neu=1\n\
             n=1 step=fine did=setze\nn=1 step=go did=tausch alt=1 neu=2\nn=1 step=fine did=tausch\n\
             n=2 step=go did=lies\nn=2 step=fine did=lies neu={found}\n"
        )
    };
    let settings = "process=n outcome=step function=did expected=alt value=neu function.cas=tausch function.write=setze \
                    function.read=lies outcome.invoke=go outcome.ok=fine outcome.fail=bad";
    judge(&text(2), settings, Valid);
    judge(&text(1), settings, Broken(NotLinearizable));
}

#[test]
fn refusal_proposes_a_mapping_that_works() {
    let table = "Wer;Was;Fach;Wert;Von;Bis\n1;write;x;1;100;200\n2;write;x;2;300;400\n3;read;x;1;500;600\n";
    let line = |who: u8, what: &str, value: u8, at: u32| {
        format!("{{\"u\":{who},\"m\":{{\"w\":\"{what}\",\"n\":{value}}},\"a\":{at},\"b\":{}}}\n", at + 50)
    };
    let json = line(1, "write", 1, 100) + &line(2, "write", 2, 200) + &line(3, "read", 1, 300);
    for text in [table, &json] {
        let why = load(text, "").expect_err("a refusal");
        let proposed = why.lines().find(|line| line.starts_with("  --map ")).expect(&why);
        judge(text, &proposed.replace("--map ", ""), Broken(NotLinearizable));
    }
    judge(&table.replace("read", "lies"), "", Refused("as in --map function.read=lies: lies"));
}

#[test]
fn proposal_follows_the_values_and_not_the_order_of_the_fields() {
    for [argument, answer] in
        [[r#""input":{"value":@}"#, r#""output":{"value":@}"#], [r#""a":@"#, r#""b":@"#]]
    {
        let call = |(at, (who, f, slot, value)): (u32, (u8, &str, u8, u8))| {
            let data = if f == "write" { argument } else { answer }.replace('@', &value.to_string());
            let times = format!(r#""x":{},"y":{}"#, 100 * at, 100 * at + 150);
            format!("{{\"slot\":{slot},\"u\":{who},\"m\":\"{f}\",{data},{times}}}\n")
        };
        let all = [
            (1, "read", 1, 7),
            (2, "write", 1, 7),
            (3, "write", 2, 8),
            (1, "write", 3, 9),
            (2, "read", 2, 8),
        ];
        let text: String = (1..).zip(all).map(call).collect();
        let why = load(&text, "").expect_err("a refusal");
        let proposed = why.lines().find(|line| line.starts_with("  --map ")).expect(&why);
        judge(&text, &proposed.replace("--map ", ""), Valid);
    }
}

#[test]
fn files_of_one_layout_get_one_proposal() {
    let folder = tempfile::tempdir().unwrap();
    let lines =
        [r#"{"u":1,"m":"read","b":7,"x":300,"y":400}"#, r#"{"u":2,"m":"write","a":7,"x":100,"y":200}"#];
    let files = ["reader.jsonl", "writer.jsonl"].map(|name| folder.path().join(name));
    files.iter().zip(lines).for_each(|(file, line)| std::fs::write(file, line).unwrap());
    for file in &files {
        let budget = checker::budget::Budget::endless();
        let why = Mapping::default().read_among(file, &files, &budget).map(drop).unwrap_err().to_string();
        assert!(why.contains("--map process=u --map function=m --map value=a --map result=b"), "{why}");
    }
}

#[test]
fn assumptions_and_unread_fields_are_named() {
    let text = "client,op,val,status,start,end,host\n1,SET,1,done,1,2,a\n2,GET,1,done,3,4,b\n";
    let history = load(text, "").expect("reads");
    let assumed = [
        "process=client",
        "function=op",
        "value=val",
        "outcome=status",
        "function.write=SET",
        "outcome.ok=done",
    ];
    assert_eq!(history.origin().assumptions(), assumed);
    assert_eq!(history.origin().unjudged(), ["the field `host`"]);
}

#[test]
fn separator_in_a_time_needs_proof() {
    for mark in [",", "."] {
        let marked = |times: [&str; 6]| times.map(|time| time.replace('_', mark));
        let with = |times, then: &dyn Fn([&str; 6])| then(marked(times).each_ref().map(String::as_str));
        with(["900", "950", "1_001", "1_020", "1_050", "1_100"], &|times| {
            judge(&table(times, 2), "", Refused("may be 1020 or 1.020, and the other times do not tell"));
            in_sequence(times, &format!("thousands={mark}"));
        });
        for decided in [
            ["900", "950", "1_001", "1_020", "1_050", "1_000_000"],
            ["900", "950", "990", "1_020", "1_050", "1_100"],
            ["1_001", "1_020", "2", "3", "3_125", "3_5"],
            // Both readings give this order.
            ["1_001", "1_020", "2_000", "3_000", "3_125", "10_500"],
        ] {
            with(decided, &|times| in_sequence(times, ""));
        }
        with(["1_001", "1_020", "2", "3", "3_125", "4"], &|times| {
            in_sequence(times, &format!("decimal={mark}"))
        });
        with(["0_5", "1", "2", "3", "4", "5"], &|times| {
            judge(
                &table(times, 2),
                &format!("thousands={mark}"),
                Refused("is no number with the decimal mark"),
            );
        });
    }
}

#[test]
fn zones_and_dates_need_proof() {
    let at = |times: [&str; 3], then: &dyn Fn([&str; 6])| {
        let [a, b, c] = times.map(|time| [time.replace('S', "0"), time.replace('S', "1")]);
        then([&a[0], &a[1], &b[0], &b[1], &c[0], &c[1]]);
    };
    let refused = |times: [&str; 6], why| judge(&table(times, 2), "", Refused(why));
    at(["2024-03-04 10:00:0S UTC", "2024-03-04 11:00:1S CET", "2024-03-04 10:00:2S UTC"], &|times| {
        refused(times, "--map zone.CET=");
        in_sequence(times, "zone.CET=+01:00");
    });
    at(["2024-03-04 10:00:0SZ", "2024-03-04 05:00:1S", "2024-03-04 11:00:2S+01:00"], &|times| {
        refused(times, "only some times name their zone");
        in_sequence(times, "zone=-05:00");
    });
    at(["2024-03-04 10:00:0S CET", "2024-03-04 10:00:1S CET", "2024-03-04 10:00:2S CET"], &|times| {
        in_sequence(times, "")
    });
    at(["3/4/2024 10:00:0S", "1/5/2024 9:00:0S", "2/5/2024 9:00:0S"], &|times| {
        refused(times, "--map date=dmy");
        in_sequence(times, "date=dmy");
    });
    at(["3/4/2024 10:00:0S", "1/5/2024 9:00:0S", "13/5/2024 9:00:0S"], &|times| in_sequence(times, ""));
    at(["3/4/2024 10:00:0S AM", "3/4/2024 12:00:0S PM", "3/4/2024 1:00:0S PM"], &|times| {
        in_sequence(times, "")
    });
}

#[test]
fn durations_are_added_in_the_unit_of_the_times() {
    // The second write takes 30 ms, so the read may precede it.
    let text = |start: &str, duration: &str| {
        format!("client,op,value,{start},{duration}\n1,write,1,0.5,1\n2,write,2,10.5,30\n3,read,1,20.5,1\n")
    };
    judge(&text("start_ms", "duration_ms"), "", Valid);
    judge(&text("start", "duration"), "unit=ms", Valid);
    judge(&text("start", "duration"), "unit=ms duration-unit=us", Broken(NotLinearizable));
    judge(&text("start", "duration"), "", Refused("--map duration-unit=ms"));
    let days = "client,op,value,start,duration_s\n1,write,1,45355.1,2\n2,write,2,45355.2,2\n3,read,1,45355.3,2\n4,write,3,45355.4,\n";
    judge(days, "", Refused("may count seconds, or days"));
    judge(days, "unit=d", Broken(NotLinearizable));
}
