//! Runs the scripts of the templates for CI, with a stand-in for the program.

use crate::layering::root;
use serde_json::Value;
use std::fs;
use std::process::Command;

/// Like the program, it refuses a folder that is taken, and a baseline that is missing.
const STAND_IN: &str = r#"assay() {
while [ $# -gt 0 ]; do
    case $1 in
        --baseline) test -f "$2/results.json" ;;
        --out) mkdir "$2"; touch "$2/results.json" ;;
    esac
    shift
done
}
"#;

#[test]
fn gitlab_job_runs_among_the_artifacts_of_an_earlier_one() {
    let template: Value =
        serde_yaml_ng::from_str(&fs::read_to_string(root().join(".gitlab/assay.yml")).unwrap()).unwrap();
    let job = &template[".assay"];
    let script: Vec<&str> =
        job["script"].as_array().unwrap().iter().map(|line| line.as_str().unwrap()).collect();
    let variables = job["variables"].as_object().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let run = |baseline: &str| {
        Command::new("bash")
            .args(["-ec", &(STAND_IN.to_owned() + &script.join("\n"))])
            .current_dir(&folder)
            .envs(variables.iter().map(|(name, value)| (name, value.as_str().unwrap())))
            .env("ASSAY_BINARY", "assay")
            .env("ASSAY_BASELINE", baseline)
            .output()
            .unwrap()
    };
    assert_eq!(run("").status.code(), Some(2), "a job needs a store");
    fs::write(folder.path().join("store.toml"), "").unwrap();
    for baseline in ["", "", "assay-run"] {
        let output = run(baseline);
        assert!(output.status.success(), "{output:?}");
    }
    assert_eq!(job["cache"]["when"], "always");
}
