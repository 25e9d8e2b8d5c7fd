//! Changes of members and versions on the store of `tests/operations`: with faults in the middle, and in containers.

use crate::support::folder::{Finished, Folder, finish};
use crate::support::program::without_python;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn store_file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/operations").join(name)
}

fn play(folder: &Folder, system_file: &Path, steps: &str, flags: &str) -> Finished {
    folder.write("steps.toml", &format!("rate = 20\nmust-recover = true\nsteps = [{steps}]"));
    let mut command = folder.command(&format!("run --scenario steps.toml --seed 1 --out out {flags}"));
    finish(command.arg("--system-file").arg(system_file))
}

/// `None` if the machine cannot run the store.
fn folder() -> Option<Folder> {
    if without_python() || !cluster::netns::allows_virtual_time() {
        crate::skip("these tests need Python and virtual time");
        return None;
    }
    Some(Folder::new())
}

#[test]
fn operations_succeed_after_the_faults_that_interrupt_them() {
    let Some(folder) = folder() else { return };
    let steps = r#"
        { wait = "leader", as = "a" },
        { join = "n4", detach = "0ms" }, { kill = "a" }, { sleep = "2s" }, { heal = "a" }, { wait = "recovery" },
        { wait = "leader", as = "a", others = ["b"] },
        { leave = "b", detach = "0ms" }, { isolate = "a" }, { sleep = "2s" }, { heal = "all" }, { wait = "recovery" },
        { upgrade = "n1", detach = "0ms" }, { kill = "n1" }, { sleep = "200ms" }, { heal = "n1" }, { wait = "recovery" },
    "#;
    play(&folder, &store_file("store.toml"), steps, "--virtual-time").exits(0).prints("1 upgrade");
    let trail = folder.read("out/steps.txt");
    assert_eq!(trail.matches("\"detached\":true").count(), 3, "{trail}");
}

#[test]
fn removal_that_a_cut_prevents_waits_for_the_healing() {
    let Some(folder) = folder() else { return };
    let steps = r#"
        { isolate = "n3", as = "cut" }, { leave = "n3", detach = "1s" }, { heal = "cut" },
        { request = "write", to = "n1", until = "ok" },
    "#;
    play(&folder, &store_file("store.toml"), steps, "--virtual-time").exits(0);
    let trail = folder.read("out/steps.txt");
    assert!(trail.contains("\"detached\":true"), "{trail}");
}

#[test]
fn outage_after_a_failed_removal_accuses_no_store() {
    let Some(folder) = folder() else { return };
    let source = store_file("");
    let text = fs::read_to_string(source.join("store.toml")).unwrap();
    let text = text.replace("python3 ", &format!("python3 {}", source.display())).replacen(
        "\"$PEER\"'''",
        "\"$PEER\"; false'''",
        1,
    );
    folder.write("store.toml", &format!("{text}\n[time-limits]\nstart = 5\n"));
    let run =
        play(&folder, &folder.join("store.toml"), r#"{ leave = "n3" }"#, "--virtual-time --final-reads 3s");
    run.exits(3).prints("n3 may have left");
}

/// An image that is removed with this value.
struct Image(String);

impl Image {
    /// It has only links to `/usr`. `None` without docker and compose.
    fn import(folder: &Folder) -> Option<Image> {
        let name = format!("assay-test-links:{}", std::process::id());
        let script = format!(
            "(docker compose version || docker-compose version) && mkdir root && cd root && ln -s usr/bin usr/lib usr/lib64 . && \
             tar -c . | docker import - {name}"
        );
        let imported = Command::new("sh").args(["-c", &script]).current_dir(folder.join("")).output().ok()?;
        imported.status.success().then(|| Image(name))
    }
}

impl Drop for Image {
    fn drop(&mut self) {
        // A leftover image of a few bytes does no harm.
        let _ = Command::new("docker").args(["image", "rm", &self.0]).output();
    }
}

#[test]
fn spare_services_join_a_cluster_of_compose() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    let Some(image) = Image::import(&folder) else {
        return crate::skip("this test needs docker and compose");
    };
    // Without two of the first three nodes, only both spare ones can complete a majority.
    let steps = r#"
        { join = ["n4", "n5"] }, { kill = ["db1", "db2"], as = "down" },
        { request = "write", to = "n5", until = "ok" },
        { heal = "down" }, { wait = "recovery" }, { leave = "db3" },
        { request = "write", to = "n4", until = "ok" },
    "#;
    // The daemon may not see the sources.
    for name in [
        "compose.toml",
        "compose.yaml",
        "member.py",
        "../../examples/hashicorp-raft/adapter.py",
        "../../examples/hashicorp-raft/maelstrom.py",
    ] {
        let copy = folder.join("sources/tests/operations").join(name);
        fs::create_dir_all(copy.with_file_name("")).unwrap();
        fs::copy(store_file(name), copy).unwrap();
    }
    play(
        &folder,
        &folder.join("sources/tests/operations/compose.toml"),
        steps,
        &format!("--env IMAGE={}", image.0),
    )
    .exits(0);
}
