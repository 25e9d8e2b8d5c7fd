//! The evidence that the history of a test's own client must give.

use checker::history::final_reads;
use checker::{Options, render};

use crate::receipts::script;

/// Each case has steps, and a part of the reason for `unknown` or else `valid`. A successful read at its end is final.
#[track_caller]
fn assert_all(spec: &str, start: &str, cases: &[(&str, &str)]) {
    for (steps, right) in cases {
        let steps =
            format!("{start}, {steps}").replace("=1", r#"{"value":1}"#).replace("=2", r#"{"value":2}"#);
        let mut script = script(spec, &steps);
        let history = script.history();
        let last = history
            .operations()
            .last()
            .filter(|last| last.f == "read" && last.is_ok() && !steps.ends_with("heal"));
        script.push(final_reads("n1", last.map(|read| read.invoked.i)));
        let report = checker::check(&script.history(), &Options::default());
        let text = render::report(&report);
        let is_right = match *right {
            "valid" => report.verdict.is_valid(),
            reason => report.verdict.name() == "unknown" && text.contains(reason),
        };
        assert!(is_right, "{steps}: expected `{right}`, but got\n{text}");
    }
}

#[test]
fn each_write_needs_a_receipt() {
    assert_all("register", "n1 write x 1 ?", &[("n1 read x null =1", "no successful write")]);
    assert_all(
        "register",
        "n1 write x 1 null, n1 read x null =1",
        &[
            ("n1 cas x [7,8] false", "valid"),
            ("n1 write y 1 null", "has not read `y`"),
            ("+kill n1, heal", "has not read `x`"),
            ("+kill n1, n2 read x null =1, heal, n2 read y null null", "has not read `x`"),
            ("+kill n1, heal, n1 read x null =1", "valid"),
        ],
    );
}

#[test]
fn value_must_survive_the_last_fault_and_each_restart() {
    assert_all(
        "register",
        "n1 write x 1 null",
        &[
            ("+kill n1, heal, n1 write x 2 null, n1 read x null =2", "before the end of the last fault"),
            ("+kill n1, heal, n1 read x null =1, n1 write x 2 null, n1 read x null =2", "valid"),
            ("+kill n1, heal, n1 write x 2 null, +kill n2, heal, n1 read x null =2", "the restart of n1"),
            ("+pause n1, heal, n1 write x 2 null, +kill n2, heal, n1 read x null =2", "valid"),
            ("+kill n2, heal, n1 write x 2 null, +kill n2, heal, n1 read x null =2", "valid"),
            ("+kill n1, heal, +kill n2, heal, n1 read x null =1", "valid"),
            (
                "+kill n1, n2 read x null =1, heal, n1 write x 2 null, +kill n2, heal, n1 read x null =2",
                "valid",
            ),
            (
                "+kill n1, heal, +pause n2, heal, n1 write x 2 null, +pause n2, heal, n1 read x null =2",
                "the restart of n1",
            ),
        ],
    );
    assert_all(
        "g-set",
        "n1 add - 1 null, +kill n1, heal, n1 read - null []",
        &[
            ("n1 add - 1 null, n1 read - null [1]", "no value from before"),
            ("n1 add - 2 null, n1 read - null [1,2]", "valid"),
        ],
    );
}

#[test]
fn only_the_same_node_shows_that_it_has_caught_up() {
    assert_all(
        "g-set",
        "n1 add - 1 null, n2 read - null []",
        &[
            ("n1 read - null [1]", "through n2 lacked the acknowledged element 1"),
            (r#"n2 read - null ["1"]"#, "valid"),
        ],
    );
}

#[test]
fn node_whose_last_request_failed_is_unproven() {
    let unproven = "n2 did not serve its last request";
    assert_all(
        "register",
        "n1 write x 1 null, n2 read x null =1, +kill n2, n2 read x null ?, heal, n1 read x null =1",
        &[
            ("n3 read x null =1", "valid"),
            ("n2 read x null ?", unproven),
            ("n2 read x null !refused", unproven),
            ("n2 write x 2 !refused", unproven),
            ("n2 read x null =1, n2 read x null !refused", unproven),
            ("n2 read x null =1, n2 write y 2 ?", unproven),
            ("n2 read x null ?, n2 read x null =1", "valid"),
            ("n2 read x null !NotLeader", "valid"),
            ("n2 cas x [7,8] !precondition_failed", "valid"),
            ("n2 read x null =1, n2 write x 2 !read_only", "valid"),
            ("n3 read x null !refused", "valid"),
            ("n3 read x null ?", "n3 did not serve"),
            ("n3 write x 2 !NotLeader, n2 write x 2 !NotLeader", "none of 2 writes succeeded"),
        ],
    );
}

#[test]
fn success_without_a_server_is_no_evidence() {
    assert_all(
        "register",
        "n1 write x 1 null, +kill n1, down true",
        &[
            ("n1 read x null =1, down false, heal, n1 read x null =1", "while no server ran"),
            ("n1 read x null ?, down false, n1 read x null =1, heal, n1 read x null =1", "valid"),
        ],
    );
}
