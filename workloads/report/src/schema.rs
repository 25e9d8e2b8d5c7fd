//! The JSON schema of `results.json`, generated from the Rust types.

use judge::{RESULTS_VERSION as VERSION, Results};
use serde_json::Value;

/// The JSON schema, stored in the repository as `workloads/report/results.schema.json`. Later versions may add fields, so
/// readers must accept unknown ones.
fn schema() -> Value {
    let mut schema = serde_json::to_value(schemars::schema_for!(Results)).expect("a schema is JSON");
    schema["title"] = format!("results.json of an Assay run, version {VERSION}").into();
    schema["properties"]["v"]["const"] = VERSION.into();
    schema
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{
        Anomaly, Availability, Check, Doubt, DoubtKind, FaultResult, Impact, NodeResult, WorkloadResult,
    };
    use serde_json::json;
    use std::fs;
    use std::path::Path;

    /// Results in which every field is set.
    fn full() -> Results {
        let anomaly = Anomaly {
            drawing: Some("kv/witness-1.svg".into()),
            operations: vec![1, 2],
            span_s: Some([1.0, 2.0]),
            ..Anomaly::default()
        };
        let check = Check { anomalies: vec![anomaly], reasons: vec!["why".into()], ..Check::default() };
        let workload = WorkloadResult {
            checks: vec![check.clone()],
            counts: [("read".to_string(), Default::default())].into(),
            errors: [("deadline".to_string(), 1)].into(),
            service: [("read".to_string(), Default::default())].into(),
            ..WorkloadResult::default()
        };
        let impact = Impact { recovery_s: Some(1.0), ..Impact::default() };
        let value = json!({ "nodes": ["n1"] });
        let fault = FaultResult { value, end_s: Some(1.0), impact: Some(impact), ..FaultResult::default() };
        Results {
            v: VERSION,
            doubts: <DoubtKind as strum::IntoEnumIterator>::iter()
                .map(|kind| Doubt::new(kind, "why"))
                .collect(),
            workloads: vec![workload],
            checks: vec![check],
            availability: Availability { due: 2, served: 1 },
            faults: vec![fault, FaultResult::default()],
            notes: vec!["note".into()],
            nodes: vec![NodeResult { log: Some("nodes/n1.log".into()), ..NodeResult::default() }],
            ..Results::default()
        }
    }

    #[test]
    fn results_follow_the_schema_and_others_do_not() {
        let validator = jsonschema::validator_for(&schema()).expect("a sound schema");
        let good = serde_json::to_value(full()).unwrap();
        let errors: Vec<String> = validator.iter_errors(&good).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{errors:?}");
        for (pointer, bad) in [
            ("/v", json!(VERSION + 1)),
            ("/verdict", json!("passed")),
            ("/doubts/0/kind", json!("bad-luck")),
            ("/workloads/0/counts/read/ok", json!(-1)),
            ("/faults/0/start_s", json!("soon")),
        ] {
            let mut wrong = good.clone();
            *wrong.pointer_mut(pointer).expect(pointer) = bad;
            assert!(!validator.is_valid(&wrong), "{pointer} is taken");
        }
    }

    /// To update the file, run `UPDATE_SCHEMA=1 cargo test -p assay-report schema`.
    #[test]
    fn the_published_schema_is_that_of_the_types() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("results.schema.json");
        let ours = format!("{:#}\n", schema());
        if std::env::var_os("UPDATE_SCHEMA").is_some() {
            fs::write(&path, &ours).unwrap();
        }
        let published = fs::read_to_string(&path).unwrap_or_default();
        assert!(
            published == ours,
            "workloads/report/results.schema.json is old: run this test with UPDATE_SCHEMA=1"
        );
    }
}
