//! Checks that README.md, ARCHITECTURE.md and the pages in `docs/` match the program: links, paths, command lines
//! and examples. Also bounds their length.

use crate::layering::root;
use clap::Parser as _;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// Folders whose paths must exist if they are mentioned in the text.
const SOURCES: [&str; 5] = ["checker/", "server/", "tests/", "workloads/", ".ci/"];

/// A longer page has more than one topic. Words are counted as by `wc -w`, outside of code blocks.
const WORDS_PER_PAGE: usize = 2_600;

struct Page {
    /// Path relative to the workspace.
    path: PathBuf,
    text: String,
}

fn pages() -> Vec<Page> {
    let root = root();
    let mut files = vec![root.join("README.md"), root.join("ARCHITECTURE.md")];
    let mut folders = vec![root.join("docs")];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a readable folder") {
            let path = entry.expect("a readable entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "md") {
                files.push(path);
            }
        }
    }
    files.sort();
    let page = |file: PathBuf| Page {
        text: fs::read_to_string(&file).expect("a readable page"),
        path: file.strip_prefix(&root).expect("a path in the workspace").to_owned(),
    };
    files.into_iter().map(page).collect()
}

/// Lines outside of code blocks.
fn prose(text: &str) -> impl Iterator<Item = &str> {
    let mut in_block = false;
    text.lines().filter(move |line| {
        let fence = line.starts_with("```");
        in_block ^= fence;
        !in_block && !fence
    })
}

/// Targets of the links `[text](target)` that lead to files or headings.
fn relative_links(text: &str) -> Vec<&str> {
    let links = prose(text).flat_map(|line| line.split("](").skip(1));
    links.filter_map(|rest| rest.split(')').next()).filter(|target| !target.contains("://")).collect()
}

/// Anchors of a page's headings, as GitHub forms them.
fn anchors(text: &str) -> BTreeSet<String> {
    let headings = prose(text).filter(|line| line.starts_with('#'));
    headings.map(|heading| anchor(heading.trim_start_matches('#').trim())).collect()
}

fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.flat_map(char::to_lowercase).map(|c| if c == ' ' { '-' } else { c }).collect()
}

/// Command lines in console blocks. They start with `$ `, and continue after a `\` at the end of a line.
fn command_lines(text: &str) -> Vec<String> {
    let mut commands: Vec<String> = Vec::new();
    let (mut in_console, mut continues) = (false, false);
    for line in text.lines() {
        if line.starts_with("```") {
            in_console = line == "```console";
        } else if in_console {
            let command = if continues { Some(line) } else { line.strip_prefix("$ ") };
            let Some(command) = command else { continue };
            if !continues {
                commands.push(String::new());
            }
            continues = command.ends_with('\\');
            let last = commands.last_mut().expect("a command has begun");
            last.push_str(command.trim_end_matches('\\'));
        }
    }
    commands
}

/// Splits a command into words as a shell does, up to a comment, a pipe, a redirection or `&`.
fn words(command: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut quote = None;
    for c in command.chars() {
        match (quote, c) {
            (Some(open), _) if open == c => quote = None,
            (Some(_), _) => word.get_or_insert_default().push(c),
            (None, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, '#') if word.is_none() => break,
            (None, '|' | '>' | '&') => break,
            (None, ' ') => words.extend(word.take()),
            (None, _) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

/// A command line of one of our two programs, starting with its name.
#[derive(Debug, PartialEq, Eq)]
enum Call {
    Assay(Vec<String>),
    Server(Vec<String>),
}

impl Call {
    /// `None` for other programs.
    fn of(command: &str) -> Option<Call> {
        let mut words = words(command);
        // Environment variables for the command.
        let assigned = |word: &String| word.split_once('=').is_some_and(|(name, _)| !name.starts_with('-'));
        let begin = words.iter().position(|word| !assigned(word))?;
        words.drain(..begin);
        if words.starts_with(&["cargo".into(), "run".into()]) {
            let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
            let options: Vec<String> = words.drain(..end).collect();
            // The program's name replaces `--`.
            let arguments = words.into_iter().skip(1);
            let call = |name: &str| std::iter::once(name.to_owned()).chain(arguments).collect();
            return match options.iter().skip_while(|word| *word != "-p").nth(1).map(String::as_str) {
                None => Some(Call::Assay(call("assay"))),
                Some("assay-server") if !options.contains(&"--example".to_owned()) => {
                    Some(Call::Server(call("assay-server")))
                }
                Some(_) => None,
            };
        }
        match words.first().map(String::as_str) {
            Some("assay" | "target/release/assay") => Some(Call::Assay(words)),
            Some("assay-server") => Some(Call::Server(words)),
            _ => None,
        }
    }

    /// Why the program would refuse its arguments.
    fn error(&self) -> Option<String> {
        match self {
            Call::Assay(words) => workloads::cli::parse_arguments(words).err(),
            // The tools for snapshots are not part of the server's flags.
            Call::Server(words) if words.get(1).is_some_and(|word| word == "snapshot") => None,
            Call::Server(words) => {
                server::cli::Flags::try_parse_from(words).err().map(|error| error.to_string())
            }
        }
    }
}

#[test]
fn links_lead_to_files_and_headings() {
    let root = root();
    let mut broken = Vec::new();
    for page in pages() {
        for link in relative_links(&page.text) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let path = match file {
                "" => page.path.clone(),
                _ => page.path.with_file_name(file),
            };
            let target = root.join(&path);
            let found = match heading {
                "" => target.exists(),
                _ => fs::read_to_string(&target).is_ok_and(|text| anchors(&text).contains(heading)),
            };
            if !found {
                broken.push(format!("{}: {link}", page.path.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

#[test]
fn paths_in_the_text_exist() {
    let root = root();
    let mut missing = Vec::new();
    for page in pages() {
        // Every second part is between backticks.
        let text = prose(&page.text).collect::<Vec<_>>().join("\n");
        for path in text.split('`').skip(1).step_by(2) {
            let is_path = SOURCES.iter().any(|folder| path.starts_with(folder));
            // `NAME` is a placeholder.
            let is_pattern = path.contains([' ', '\n', '*']) || path.contains("NAME");
            if is_path && !is_pattern && !root.join(path).exists() {
                missing.push(format!("{}: {path}", page.path.display()));
            }
        }
    }
    assert!(missing.is_empty(), "paths that do not exist:\n{}", missing.join("\n"));
}

#[test]
fn command_lines_parse() {
    let mut refused = Vec::new();
    let mut count = 0;
    for page in pages() {
        for command in command_lines(&page.text) {
            let Some(call) = Call::of(&command) else { continue };
            count += 1;
            if let Some(error) = call.error() {
                refused.push(format!("{}: {command}\n{error}", page.path.display()));
            }
        }
    }
    assert!(refused.is_empty(), "refused command lines:\n{}", refused.join("\n"));
    assert!(count > 50, "only {count} command lines were found");
}

#[test]
fn pages_stay_below_their_word_limit() {
    for page in pages() {
        let count = prose(&page.text).flat_map(str::split_whitespace).count();
        assert!(count <= WORDS_PER_PAGE, "{} has {count} words; split it by topic", page.path.display());
    }
}

#[test]
fn examples_of_the_libraries_are_parts_of_doc_tests() {
    let read = |path| fs::read_to_string(root().join(path)).expect("a readable file");
    let page = read("docs/own-tests.md");
    let examples: Vec<&str> = page.split("```").filter_map(|block| block.strip_prefix("rust\n")).collect();
    let sources = ["workloads/run/src/request/mod.rs", "checker/src/lib.rs", "workloads/harness/src/lib.rs"];
    assert_eq!(examples.len(), sources.len());
    for (example, source) in examples.into_iter().zip(sources) {
        assert!(read(source).replace("//! ", "").contains(example), "{source} lacks:\n{example}");
    }
}

#[test]
fn commands_are_taken_from_console_blocks() {
    let text =
        "$ no\n```console\n$ assay run --slo 'a b' # c\noutput\n$ X=1 assay list \\\n    --x | y\n```\n$ no";
    let commands = command_lines(text);
    assert_eq!(commands, ["assay run --slo 'a b' # c", "X=1 assay list     --x | y"]);
    let call = |words: &[&str]| Some(Call::Assay(words.iter().map(|word| word.to_string()).collect()));
    assert_eq!(Call::of(&commands[0]), call(&["assay", "run", "--slo", "a b"]));
    assert_eq!(Call::of(&commands[1]), call(&["assay", "list", "--x"]));
    assert_eq!(Call::of("cargo run --release -- run --seed 1"), call(&["assay", "run", "--seed", "1"]));
    assert_eq!(Call::of("cargo run --release  # comment"), call(&["assay"]));
    assert_eq!(Call::of("cargo run -p assay-server --example discovery -- x"), None);
    assert_eq!(Call::of("curl -s localhost:2379"), None);
}
