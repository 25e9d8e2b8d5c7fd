//! Runs the scripts of the templates for CI, with a stand-in for the program.

use crate::layering::root;
use serde_json::Value;
use std::fs;
use std::process::Command;

/// Like the program, it refuses a folder that is taken, and a baseline that is missing.
const STAND_IN: &str = r#"assay() {
while [ $# -gt 0 ]; do
    case $1 in
        --baseline) test -f "$2/results.json" || return 2 ;;
        --out) mkdir "$2" && touch "$2/results.json" || return 2 ;;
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

/// An ordinary user who may use sudo.
const USER: &str = "id() { echo 1001; }\nsudo() { :; }\n";

#[test]
fn action_takes_root_only_for_containers_on_a_hosted_runner() {
    let text = fs::read_to_string(root().join(".github/actions/assay/action.yml")).unwrap();
    let action: Value = serde_yaml_ng::from_str(&text).unwrap();
    let steps = action["runs"]["steps"].as_array().unwrap();
    let script = steps.iter().find(|step| step["id"] == "rights").unwrap()["run"].as_str().unwrap();
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("store.toml"), "start = 'db --image=a'").unwrap();
    fs::write(folder.path().join("db.toml"), "port = 1\n[compose]\nnodes = ['db']").unwrap();
    for (sudo, is_hosted, arguments, is_root) in [
        ("auto", true, "--time-limit 5m", false),
        ("auto", true, "--compose-file=compose.yaml", true),
        ("auto", true, "--system-file db.toml --seed 1", true),
        ("auto", false, "--system-file db.toml", false),
        ("false", true, "--system-file db.toml", false),
        ("true", false, "", true),
    ] {
        let outputs = tempfile::NamedTempFile::new().unwrap();
        let status = Command::new("bash")
            .args(["-ec", &(USER.to_owned() + script)])
            .current_dir(&folder)
            .envs([("SUDO", sudo), ("IS_HOSTED", &is_hosted.to_string()), ("ARGUMENTS", arguments)])
            .env("GITHUB_OUTPUT", outputs.path())
            .status();
        assert!(status.unwrap().success());
        assert_eq!(fs::read_to_string(outputs).unwrap(), format!("root={is_root}\n"), "{sudo} {arguments}");
    }
}
