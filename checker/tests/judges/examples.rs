//! The examples that explain consistency levels violate exactly the levels that they claim to.

use std::path::Path;

use checker::history::import::{Notation, jepsen};
use checker::isolation::{examples, levels};
use checker::{History, Options, check, render};

fn judge(text: &str, level: &str) -> (String, String) {
    let history: History = jepsen::read(text.as_bytes(), Path::new("example"), Notation::Edn).expect("reads");
    // Otherwise a read before the only write may show an initial value.
    let history = if text.contains("[:w ") { history.with_initial(serde_json::Value::Null) } else { history };
    let report = check(&history, &Options { model: levels::named(level), ..Options::default() });
    (report.verdict.name().to_owned(), render::report(&report))
}

#[test]
fn every_level_has_a_violating_example() {
    for level in levels::names() {
        assert!(examples::of(level).is_some(), "{level}");
    }
    for example in examples::all() {
        let (verdict, text) = judge(&example.history(), example.level);
        assert_eq!(verdict, "anomaly", "{}:\n{}{text}", example.level, example.history());
    }
}

/// Runs the same transactions on registers, if no list gets longer than one element.
#[test]
fn examples_on_lists_break_the_level_on_registers_too() {
    let mut judged = 0;
    for example in examples::all() {
        let history = example.history();
        if history.contains(" 2]") && history.contains("[1 2]") || history.contains("[2 1]") {
            continue;
        }
        let registers =
            history.replace("append", "w").replace("[]", "nil").replace("[1]", "1").replace("[2]", "2");
        let (verdict, text) = judge(&registers, example.level);
        assert_eq!(verdict, "anomaly", "{}:\n{registers}{text}", example.level);
        judged += 1;
    }
    assert!(judged > 20, "{judged}");
}
