//! A register's symptom follows from all answers of its key, whichever request noticed the mistake.

use checker::Symptom;
use checker::history::event::What;
use serde_json::{Value, json};

use crate::support::script::Script;

/// `w1` writes 1, `r1` reads it, `c12` swaps it for 2, `x12` is refused that, and `f2` is a write that fails. `(1` begins a write, which `)`
/// acknowledges and `?` gives up. The final reads follow `|` after a kill, and `/` without one.
fn symptom(words: &str) -> Option<Symptom> {
    let mut script = Script::new("register");
    for word in words.split(' ') {
        let digits: Vec<u32> = word.chars().filter_map(|letter| letter.to_digit(10)).collect();
        let first = json!(digits.first());
        match &word[..1] {
            "w" => script.did(0, "write", "k", first, Value::Null, 0),
            "r" => script.did(1, "read", "k", Value::Null, first, 0),
            letter @ ("c" | "x") => {
                script.did(2, "cas", "k", json!(digits), json!({"swapped": letter == "c"}), 0)
            }
            "f" => script.invoke(0, "write", "k", first).fail(0),
            "(" => script.invoke(3, "write", "k", first),
            ")" => script.ok(3, Value::Null, 0),
            "?" => script.info(3),
            "/" => script.phase("final"),
            _ => script
                .push(What::NemesisStart { f: "kill".into(), fault: 0, value: Value::Null, proof: json!({}) })
                .push(What::NemesisEnd { f: "kill".into(), fault: 0, proof: json!({}) })
                .phase("final"),
        };
    }
    script.report().verdict.anomalies().first().unwrap_or_else(|| panic!("{words}")).witness.symptom
}

#[test]
fn later_answers_tell_the_symptom() {
    for (words, expected) in [
        ("w1 w2 r1 r2", Symptom::StaleRead),
        ("w1 r r1", Symptom::StaleRead),
        ("w1 w2 | r1 r2", Symptom::StaleRead),
        ("w1 w2 r1 c23 r3", Symptom::StaleRead),
        ("w1 w2 r1 w3 | r3", Symptom::MissedWrite),
        ("(1 ? r1 w2 | r1", Symptom::MissedWrite),
        ("w1 w2 / r1", Symptom::MissedWrite),
        ("w1 w2 | r1", Symptom::LostWrite),
        ("w1 | r", Symptom::LostWrite),
        ("w1 w2 c13 w4 | r4", Symptom::LostWrite),
        ("w1 w2 x23 | r1", Symptom::LostWrite),
        ("w1 c12 c13", Symptom::LostWrite),
        ("w1 w2 r1 r2 w3 | r2", Symptom::LostWrite),
        ("w1 (2 r2 w3 ) | r2", Symptom::RepeatedWrite),
        ("w1 f2 r2", Symptom::RefusedWrite),
        ("w1 x12 r2", Symptom::RefusedWrite),
        ("w1 x12 r2 c23", Symptom::RefusedWrite),
        ("w1 x12 c23", Symptom::FalseMatch),
        ("w1 r7", Symptom::UnwrittenValue),
        ("w1 c78", Symptom::FalseMatch),
        ("w1 x12", Symptom::NoOrder),
    ] {
        assert_eq!(symptom(words), Some(expected), "{words}");
    }
}
