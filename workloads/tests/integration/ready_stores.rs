//! The stores that are built in, as far as that needs no server.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// Runs `assay` on a machine without the servers of `$PACKAGES`.
fn assay(dir: &Path, arguments: &str) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.args(arguments.split(' ')).current_dir(dir).env("ASSAY_PACKAGES", dir.join("packages"));
    let Output { status, stdout, stderr } = command.output().unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

#[test]
fn missing_server_names_its_install_command() {
    let dir = tempfile::tempdir().unwrap();
    let folder = format!("{}/packages/nats-py", dir.path().display());
    for (command, status) in [("run", 2), ("bench", 2), ("gallery", 2), ("requirements", 0)] {
        let (code, text) = assay(dir.path(), &format!("{command} --store NATS"));
        assert_eq!(code, Some(status), "{command}: {text}");
        assert!(text.contains("pip\" install nats-py") && text.contains(&folder), "{command}: {text}");
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "nothing is left behind");
}

#[test]
fn requirements_of_a_system_file_are_the_missing_ones() {
    let dir = tempfile::tempdir().unwrap();
    let file = "port = 32362\nstart = 'exec my-store'\nadapter = 'exec my-adapter'\n[workloads.lin-kv]\n\
        [environment]\nRELEASE = '1'\n\
        [[requires]]\nname = 'present'\ncheck = 'true'\ninstall = 'get present'\n\
        [[requires]]\nname = 'absent'\ncheck = 'false'\ninstall = 'get absent-$RELEASE'\n";
    fs::write(dir.path().join("store.toml"), file).unwrap();
    let printed = assay(dir.path(), "requirements --system-file store.toml --env RELEASE=2");
    assert_eq!(printed, (Some(0), "( get absent-2 ) </dev/null\n".to_owned()));
    fs::write(dir.path().join("store.toml"), format!("{file}[upgrade.environment]\nRELEASE = '3'\n"))
        .unwrap();
    let (_, printed) = assay(dir.path(), "requirements --system-file store.toml");
    assert_eq!(printed, "( get absent-1 ) </dev/null\n( get absent-3 ) </dev/null\n");
}

#[test]
fn init_writes_a_store_that_has_the_same_faults() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(assay(dir.path(), "init --store nats mine/store.toml").0, Some(0));
    assert!(["adapter.py", "maelstrom.py"].iter().all(|name| dir.path().join("mine").join(name).is_file()));
    let built_in = assay(dir.path(), "list --cluster local --store nats");
    assert!(built_in.1.contains("kill-leader"), "{built_in:?}");
    assert_eq!(assay(dir.path(), "list --cluster local --system-file mine/store.toml"), built_in);
}

#[test]
fn init_names_the_compiled_adapter_and_its_build() {
    for (language, source, program) in
        [("go", "adapter.go", "./adapter"), ("rust", "Cargo.toml", "release/adapter")]
    {
        let dir = tempfile::tempdir().unwrap();
        let (code, text) = assay(dir.path(), &format!("init --language {language}"));
        assert!(code == Some(0) && text.contains("\nbuild: "), "{text}");
        assert!(dir.path().join(source).is_file() && !dir.path().join("adapter.py").exists());
        let file = fs::read_to_string(dir.path().join("store.toml")).unwrap();
        assert!(file.lines().any(|line| line.starts_with("adapter = ") && line.contains(program)), "{file}");
    }
}

const RUN: &str = "run --system-file store.toml --faults none --time-limit 1s --seed 1";

/// The example of `assay init`, with more keys.
fn example(keys: &str) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    assay(dir.path(), "init");
    let path = dir.path().join("store.toml");
    fs::write(&path, format!("{keys}\n{}", fs::read_to_string(&path).unwrap())).unwrap();
    dir
}

#[test]
fn damaged_value_is_an_anomaly() {
    // An empty value, and `{` in Base64.
    for damage in ["", "ew=="] {
        let dir = tempfile::tempdir().unwrap();
        assay(dir.path(), "init --store assay");
        let value = r#"coded(request["body"]["value"])"#;
        for path in ["etcd.py", "store.toml"].map(|name| dir.path().join(name)) {
            let text = fs::read_to_string(&path).unwrap().replace("2379", "27379").replace("2380", "27380");
            fs::write(path, text.replace(value, &format!("'{damage}'"))).unwrap();
        }
        let (code, text) = assay(dir.path(), &format!("{RUN} --cluster local --nodes 1 -w lin-kv"));
        assert!(code == Some(1) && text.contains("phantom-value"), "`{damage}`: {text}");
    }
}

#[test]
fn chosen_server_and_settings_are_used_or_refused() {
    let dir = example(
        r#"version = 'echo db 7.40.1'
        prepare = 'db -c "echo with $CONFIG_TEXT.; exit 1"'
        server = { program = 'db', reserved = 'port', settings.SYNC = 'sync' }"#,
    );
    std::os::unix::fs::symlink("/bin/sh", dir.path().join("db")).unwrap();
    fs::write(dir.path().join("own"), "port 1\nsync off").unwrap();
    for (flags, parts) in [
        ("PROGRAMS=absent", &["there is no db in"][..]),
        ("VERSION=7.4 --env PROGRAMS=.", &["has version 7.40.1, not 7.4"]),
        ("PROGRAMS=db --env VERSION=7 --env CONFIG=own", &["with sync off.", ": port\n", "variables: SYNC"]),
    ] {
        let (_, text) = assay(dir.path(), &format!("{RUN} --cluster local --env {flags}"));
        assert!(parts.iter().all(|part| text.contains(part)), "{flags}: {text}");
    }
}

#[test]
fn kept_cluster_serves_another_run_until_it_is_ended() {
    let dir = example(
        r#"client = 'db $IP:$PORT'
        endpoints = { setup = 'touch $NAMESPACE; echo db 7', cleanup = 'mv $NAMESPACE removed' }"#,
    );
    // The adapter refuses this workload, so the run is not valid and the store stays empty.
    let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
    command.args(format!("{RUN} --cluster local -w echo --keep-cluster 2m").split(' '));
    let mut run = command.current_dir(&dir).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut after = |text| lines.find_map(|line| Some(line.split_once(text)?.1.to_owned())).unwrap();
    let address = after("n1  db ");
    let (_, text) = assay(dir.path(), &format!("{RUN} --endpoints {address}"));
    assert!(TcpStream::connect(&address).is_ok());
    Command::new("sh").args(["-c", &after("Ctrl-C, or: ")]).status().unwrap();
    assert_eq!(run.wait().unwrap().code(), Some(3));
    assert!(TcpStream::connect(&address).is_err());
    assert!(text.contains("version: db 7") && dir.path().join("removed").exists(), "{text}");
}
