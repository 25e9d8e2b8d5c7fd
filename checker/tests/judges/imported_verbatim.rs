//! A user's model gets the operations as they are in the file.

use checker::budget::Budget;
use checker::history::import::Mapping;
use checker::history::{Operation, Outcome};
use serde_json::{Value, json};

/// Returns function, input, and output or error of each operation.
fn operations(text: &str, settings: &str) -> Value {
    let mut mapping = Mapping::default();
    settings.split_whitespace().for_each(|setting| mapping.set(setting).expect("a setting"));
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, text).expect("writes");
    let (_, history) = mapping.verbatim().read(file.path(), &Budget::endless()).expect(text);
    assert_eq!(history.problems(), []);
    let end = |operation: &Operation| match &operation.outcome {
        Outcome::Ok { value, .. } => json!(value),
        Outcome::Fail { error, .. } => json!(format!("fail {}", error.kind)),
        Outcome::Info { .. } => json!("info"),
    };
    history
        .operations()
        .iter()
        .map(|operation| json!([operation.f, operation.value, end(operation)]))
        .collect()
}

#[test]
fn porcupines_input_and_output_stay_whole() {
    let input = json!({"Op": 7, "Key": "k", "Version": 1});
    let output = json!({"Value": "", "Err": "ErrMaybe"});
    let text = json!({"ClientId": 0, "Input": input, "Call": 1, "Output": output, "Return": 2}).to_string();
    assert_eq!(operations(&text, ""), json!([["", input, output]]));
    let found = operations(&text, "function=Input.Op key=Input.Key outcome=Output.Err");
    assert_eq!(found, json!([["7", input, output]]));
    assert_eq!(operations(&text, "outcome=Output.Err outcome.info=ErrMaybe"), json!([["", input, "info"]]));
    assert_eq!(operations(&text, "outcome=Output.Err outcome.fail=ErrMaybe")[0][2], "fail ErrMaybe");
    assert_eq!(operations(&text.replace(":2", ":null"), ""), json!([["", input, "info"]]));
    let events = r#"{"ClientId":0,"Kind":"call","Value":{"Op":1},"Id":4} {"ClientId":0,"Kind":"return","Value":{"Ok":false},"Id":4}"#;
    assert_eq!(operations(events, ""), json!([["", {"Op": 1}, {"Ok": false}]]));
}

#[test]
fn jepsens_functions_and_values_are_not_converted() {
    for (f, input, output, want) in [
        ("read", "[1 nil]", "[1 2]", json!([["read", [1, null], [1, 2]]])),
        ("DECR", "2", "\"conflict\"", json!([["DECR", 2, "conflict"]])),
        ("heartbeat", "{:k 1}", "{:value 1}", json!([["heartbeat", {"k": 1}, {"value": 1}]])),
        ("lock", "nil", "false", json!([["lock", null, false]])),
    ] {
        let edn = format!(
            "{{:process 0 :type :invoke :f :{f} :value {input} :final? true}} {{:process 0 :type :ok :f :{f} :value {output} :node 1}}"
        );
        assert_eq!(operations(&edn, ""), want);
        assert_eq!(operations(&format!("0\t:invoke\t:{f}\t{input}\n0\t:ok\t:{f}\t{output}\n"), ""), want);
    }
    let old = "INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\nINFO  jepsen.util - 0\t:fail\t:cas\t[1 2]\n";
    assert_eq!(operations(old, ""), json!([["cas", [1, 2], "fail precondition_failed"]]));
}

#[test]
fn further_fields_stand_beside_the_value() {
    let edn = "{:process 0 :type :invoke :f :set :value 1 :timeout 5} {:process 0 :type :ok :value 1 :result 2 :swapped false}";
    let want = json!([["set", {"value": 1, "timeout": 5}, {"value": 2, "swapped": false}]]);
    assert_eq!(operations(edn, ""), want);
    let table = "client,op,value,ttl,result,status,start,end\n1,set,a,5,true,ok,1,2\n1,get,,,,timeout,3,4\n";
    assert_eq!(
        operations(table, ""),
        json!([["set", {"value": "a", "ttl": 5}, true], ["get", {"value": null, "ttl": null}, "info"]])
    );
    assert_eq!(operations(table, "ignore=ttl"), json!([["set", "a", true], ["get", null, "info"]]));
}
