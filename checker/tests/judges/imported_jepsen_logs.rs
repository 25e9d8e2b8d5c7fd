//! Logs of Jepsen are read whatever precedes their events.

use std::path::Path;

use checker::AnomalyKind::*;
use checker::history::import::file::read_plain;

use crate::imported_histories::Want::*;
use crate::imported_histories::{calls, compare, judge};

/// The text before a message: in the file, on the console, and with the defaults of logging libraries.
const LAYOUTS: [&str; 4] = [
    "2025-03-04 08:00:00,250{GMT}\tINFO\t[jepsen worker 0] jepsen.util: ",
    "control | INFO [2025-03-04 08:00:00,250] jepsen worker 0 - jepsen.print ",
    "08:00:00.250 [jepsen worker 0] INFO  jepsen.util - ",
    "INFO  jepsen.util - ",
];
const START: &str = "2025-03-04 08:00:00,100{GMT}\tINFO\t[jepsen test runner] jepsen.core: Running test:\n";

fn events(layout: &str, found: u8) -> String {
    let read = format!(":ok\t:read\t[7 {found}]");
    let events = [":invoke\t:write\t[7 1]", ":ok\t:write\t[7 1]", ":invoke\t:read\t[7 nil]", &read];
    events.map(|event| format!("{layout}0\t{event}\n")).concat()
}

#[test]
fn head_and_layout_do_not_change_the_verdict() {
    for head in [
        "",
        "{:name \"kv r=200 t=10 c=30 v=10 f=5\"\n :nodes 3}\n",
        "lein run test client=1 op=read type=ok\n",
        "lein run test --types :invoke,:ok,:fail,:info\n",
        "process,type,f,value\n",
        "{\"build\": 1}\n",
        "##[group]Run lein\n",
    ] {
        for layout in LAYOUTS {
            for (found, want) in [(1, Valid), (2, Broken(PhantomValue))] {
                let events = events(layout, found);
                judge(&format!("{head}{events}"), want);
                judge(&format!("{START}{head}{events}").replace('\t', "  "), want);
            }
        }
    }
}

#[test]
fn head_may_be_long_and_have_any_bytes() {
    let log =
        [START.as_bytes(), &b"unpacking caf\xe9\n".repeat(30_000), events(LAYOUTS[0], 1).as_bytes()].concat();
    let (_, history) = read_plain(log.as_slice(), Path::new("jepsen.log")).expect("reads");
    compare("a long head", &history, Valid);
}

#[test]
fn log_needs_the_operations_of_one_test() {
    for rest in ["", "{:name \"t=10 c=30 v=10 f=5\"}", ":nemesis\t:info\t:start\tnil"] {
        judge(&format!("{START}{rest}"), Refused("a log of Jepsen without operations"));
    }
    judge(&format!("{START}{}", events(LAYOUTS[0], 1)).repeat(2), Refused("a second test"));
}

#[test]
fn history_may_quote_a_log() {
    let value = "\"INFO jepsen.core: done\"";
    let events = calls(&[("0", "write", value, value), ("0", "read", "nil", value)]);
    judge(&format!("; {START}{events}"), Valid);
}
