//! Checks where messages, help texts and templates send the user, who has the program but not our repository.

use crate::layering::{root, sources};
use std::fs;

/// Each line of the product with its place, without the tests.
fn lines() -> Vec<(String, String)> {
    let root = root();
    let mut files = ["checker", "server", "workloads"].map(|folder| sources(&root.join(folder))).concat();
    files.extend([".gitlab/assay.yml", "workloads/adapters/workflow.yml"].map(|file| root.join(file)));
    let mut lines = Vec::new();
    for file in files {
        let name = file.strip_prefix(&root).expect("a path in the workspace").display().to_string();
        if name.contains("tests") {
            continue;
        }
        let text = fs::read_to_string(&file).expect("a readable source");
        let numbered = text.lines().take_while(|line| *line != "mod tests {").zip(1..);
        lines.extend(numbered.map(|(line, number)| (format!("{name}:{number}"), line.to_owned())));
    }
    lines
}

#[test]
fn topics_of_the_manual_exist() {
    let mut count = 0;
    for (place, line) in lines() {
        for rest in line.split("assay manual ").skip(1) {
            let topic: String =
                rest.chars().take_while(|sign| sign.is_ascii_lowercase() || *sign == '-').collect();
            if !["", "topics"].contains(&topic.as_str()) {
                assert!(
                    root().join(format!("docs/{topic}.md")).is_file(),
                    "{place}: the manual has no topic {topic}"
                );
                count += 1;
            }
        }
    }
    assert!(count >= 10, "only {count} messages name a topic");
}

#[test]
fn no_message_names_a_file_of_the_manual() {
    for (place, line) in lines() {
        let names_page = line.contains("docs/") && line.contains(".md") && !line.contains("://");
        assert!(!names_page || line.trim_start().starts_with("//"), "{place}: write `assay manual TOPIC`");
    }
}
