//! `assay init`. The nightly part `languages` also runs its examples in Go and Rust.

use crate::support::folder::{Folder, finish};
use crate::support::program::without_python;

#[test]
fn example_model_accepts_its_store_and_finds_the_bug() {
    if without_python() {
        return;
    }
    let folder = Folder::new();
    let run = "run --system-file store.toml --cluster local --faults none --seed 1 --time-limit 2s";
    folder.run("init --model").exits(0);
    folder.run(run).exits(0);
    folder.run(&format!("{run} --env BUG=yes")).exits(1);
    assert!(folder.read("model.py").lines().count() <= 30);
}

#[test]
fn output_explains_each_file() {
    for flags in ["", " --model", " --language go", " --store etcd", " --store nats"] {
        let folder = Folder::new();
        let output = folder.run(&format!("init{flags}")).exits(0).stdout;
        for entry in std::fs::read_dir(folder.join("")).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let line = output.lines().find(|line| line.split_whitespace().nth(1) == Some(&name));
            assert!(line.is_some_and(|line| line.split_whitespace().count() > 4), "{name}: {output}");
        }
    }
}

#[test]
fn plain_init_writes_only_the_example_and_names_the_next_commands() {
    let folder = Folder::new();
    let next =
        "next: assay check-adapter --system-file store.toml\nthen: assay search --system-file store.toml\n";
    folder.run("init").exits(0).prints(next);
    for name in ["store.toml", "server.py", "adapter.py", "maelstrom.py"] {
        assert!(folder.join(name).is_file(), "{name}");
    }
    assert_eq!(std::fs::read_dir(folder.join("")).unwrap().count(), 4);
}

#[test]
fn workflow_goes_to_the_root_of_the_repository_and_leaves_the_store_alone() {
    const WORKFLOW: &str = ".github/workflows/assay.yml";
    let folder = Folder::new();
    std::fs::create_dir(folder.join(".git")).unwrap();
    folder.run("init --store redis db/store.toml").exits(0).prints("next: assay run ");
    let system_file = folder.read("db/store.toml");
    finish(folder.command("init --ci").current_dir(folder.join("db"))).exits(0);
    assert!(folder.read(WORKFLOW).contains("--system-file db/store.toml\n"));
    assert!(folder.read("db/store.toml") == system_file && !folder.join("db/server.py").exists());
    folder.write(WORKFLOW, "mine");
    folder.run("init --ci db/store.toml").exits(0).prints("kept:");
    assert_eq!(folder.read(WORKFLOW), "mine");
    folder.run("init --ci $HOME/store.toml").exits(2).says("cannot name");
    folder.run("init --ci ../store.toml").exits(2).says("outside the repository");
}

#[test]
fn second_init_keeps_changed_files_and_restores_missing_ones() {
    let folder = Folder::new();
    folder.run("init").exits(0);
    folder.write("store.toml", "mine");
    std::fs::remove_file(folder.join("server.py")).unwrap();
    folder.run("init").exits(0).prints("kept:      store.toml").prints("written:   server.py");
    assert_eq!(folder.read("store.toml"), "mine");
}

#[test]
fn another_example_is_replaced_only_if_nothing_needs_it() {
    let folder = Folder::new();
    folder.run("init").exits(0);
    folder.run("init --model").exits(0).prints("replaced:  server.py");
    assert!(folder.read("store.toml").contains("model.py"));
    folder.run("init second.toml").exits(2).says("belongs to another example");
    folder.write("adapter.py", "mine");
    folder.run("init").exits(2).says("belongs to another example");
    assert!(folder.read("store.toml").contains("model.py") && !folder.join("second.toml").exists());
    folder.run("init new/store.toml").exits(0);
}

#[test]
fn skill_is_the_page_of_the_loop() {
    let folder = Folder::new();
    folder.run("init --skill skills").exits(0);
    let skill = folder.read("skills/assay/SKILL.md");
    assert!(skill.starts_with("---\nname: assay\n") && skill.contains("\n# Go deeper\n"), "{skill}");
    assert!(!folder.join("store.toml").exists());
}
