//! The stores that are built in, as far as that needs no server.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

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
