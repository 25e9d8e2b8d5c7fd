//! Backups and restores under load, on the store of `assay init`.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use crate::support::verdict::assert_no_alarm;

const SYSTEM_FILE: &str = include_str!("backups/store.toml");
const STEPS: &str = r#"
rate = 300
steps = [
  { request = "write", count = 20 },
  { backup = "all" },
  { kill = "n1" },
  { heal = "all" },
  { request = "write", until = "ok" },
  { restore = "all" },
  { wait = "recovery" },
]
"#;
const RUN: &str = "run --system-file store.toml --cluster local --seed 1 --out out";

/// `None` if Python is missing.
fn store() -> Option<Folder> {
    if without_python() {
        return None;
    }
    let folder = Folder::new();
    folder.run("init store.toml").exits(0);
    folder.write("store.toml", SYSTEM_FILE);
    folder.write("copy_keys.py", include_str!("backups/copy_keys.py"));
    folder.write("steps.toml", STEPS);
    Some(folder)
}

#[test]
fn writes_after_a_backup_are_not_lost() {
    let Some(folder) = store() else { return };
    let run = folder.run(&format!("{RUN} --scenario steps.toml"));
    let results = folder.results("out", &run);
    assert_no_alarm(run.status, &results, &run.text);
    let checks = results["workloads"][0]["checks"].as_array().unwrap();
    let counts = &checks.iter().find(|check| check["name"] == "backups").expect(&run.text)["counts"];
    assert!(counts["restores"] == 1 && counts["writes undone"].as_u64() > Some(0), "{counts}");
    assert!(!folder.join("out/nodes/store.backup").exists());
    assert_eq!(folder.run("check out").status, run.status);
}

#[test]
fn stale_backup_is_found_in_the_run_and_in_its_folder() {
    let Some(folder) = store() else { return };
    folder.run(&format!("{RUN} --scenario steps.toml --env METHOD=first-half")).exits(1).says("stale-backup");
    folder.run("check out").exits(1).says("stale-backup");
}

#[test]
fn copy_key_by_key_is_torn_even_under_a_light_load() {
    let Some(folder) = store() else { return };
    folder.write(
        "steps.toml",
        r#"rate = 5
steps = [{ backup = "all" }, { restore = "all" }]"#,
    );
    folder.run(&format!("{RUN} --scenario steps.toml --env METHOD=key-by-key")).exits(1).says("torn-backup");
}

#[test]
fn scripts_that_a_crash_interrupts_are_no_finding() {
    let Some(folder) = store() else { return };
    // The backup fails unless the server runs at its end.
    let check = r#"sleep 0.3; python3 -c 'import os, socket; socket.create_connection((os.environ["IP"], os.environ["PORT"]))'"#;
    folder.write("store.toml", &SYSTEM_FILE.replace("esac\n", &format!("esac\n{check}\n")));
    folder.write(
        "steps.toml",
        r#"rate = 50
steps = [
  { backup = "all", detach = "0ms", as = "source" },
  { kill = "source", for = "500ms", optional = true },
  { wait = "recovery" },
  { restore = "all", detach = "0ms" },
  { kill = "n1", for = "100ms", optional = true },
  { wait = "recovery" },
]"#,
    );
    let run = folder.run(&format!("{RUN} --scenario steps.toml"));
    assert_no_alarm(run.status, &folder.results("out", &run), &run.text);
    let history = folder.read("out/lin-kv/history.jsonl");
    let count = |mark| history.matches(mark).count();
    assert!(
        count("backup-begins") > 1 && count("backup-ends") == 1 && count("restore-ends") == 1,
        "{}",
        run.text
    );
}

#[test]
fn restore_is_refused_where_it_cannot_be_judged() {
    let Some(folder) = store() else { return };
    for faults in ["--faults backup", "--scenario steps.toml"] {
        folder
            .run(&format!("{RUN} --workload g-counter {faults}"))
            .refuses("across a restore, not g-counter");
    }
    folder.write("store.toml", &SYSTEM_FILE.replace("\nrestore =", "\nrepair ="));
    folder.run(RUN).refuses("belong together");
}
