//! Finds cycles of imports between the source files of a crate.
//!
//! A name is used from the file that defines it, even if a re-export was imported. Code for tests does not count.
//! It reads tokens and no syntax tree, since `syn` leaves the arguments of macros unparsed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The segments of a path, such as `crate`, `history` and `Event`.
type Segments = Vec<String>;

/// The imports of a source file, and the names that it mentions.
#[derive(Default)]
struct Source {
    /// Path of each imported name.
    imports: BTreeMap<String, Segments>,
    /// Paths in the code, and those of imports that are not re-exports.
    used: BTreeSet<Segments>,
    /// Child modules that are compiled for tests only.
    test_modules: BTreeSet<String>,
}

/// All tokens in one list, those in brackets included.
fn flatten(tokens: TokenStream, words: &mut Vec<String>) {
    for token in tokens {
        match token {
            TokenTree::Group(group) => {
                let (open, close) = match group.delimiter() {
                    Delimiter::Parenthesis => ("(", ")"),
                    Delimiter::Brace => ("{", "}"),
                    Delimiter::Bracket => ("[", "]"),
                    Delimiter::None => ("", ""),
                };
                words.push(open.to_owned());
                flatten(group.stream(), words);
                words.push(close.to_owned());
            }
            TokenTree::Literal(_) => words.push("0".to_owned()),
            word => words.push(word.to_string()),
        }
    }
}

/// Number of words up to the first one in `ends` that is not in brackets, including it.
fn length(words: &[String], ends: &[&str]) -> usize {
    let mut depth = 0_i32;
    for (at, word) in words.iter().enumerate() {
        depth += i32::from(matches!(&**word, "(" | "{" | "["));
        depth -= i32::from(matches!(&**word, ")" | "}" | "]"));
        if depth < 0 {
            return at;
        }
        if depth == 0 && ends.contains(&&**word) {
            return at + 1;
        }
    }
    words.len()
}

fn starts_with(words: &[String], start: &[&str]) -> bool {
    words.len() >= start.len() && words.iter().zip(start).all(|(word, expected)| word == expected)
}

fn is_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_alphabetic() || c == '_')
}

impl Source {
    fn parse(text: &str) -> Source {
        let mut words = Vec::new();
        flatten(text.parse().expect("Rust code"), &mut words);
        let mut source = Source::default();
        let mut at = 0;
        while at < words.len() {
            let rest = &words[at..];
            if starts_with(rest, &["#", "[", "cfg", "(", "test", ")", "]"]) {
                let item = &rest[7..];
                if item[0] == "mod" {
                    source.test_modules.insert(item[1].clone());
                }
                at += 7 + length(item, if item[0] == "use" { &[";"] } else { &[";", "}"] });
            } else if rest[0] == "use" && rest[1] != "<" {
                let end = length(rest, &[";"]);
                let exported = at > 0 && (words[at - 1] == "pub" || words[at - 1] == ")");
                if rest[1] != ":" {
                    source.import(&[], &rest[1..end - 1], exported);
                }
                at += end;
            } else if is_name(&rest[0]) {
                let mut path = vec![rest[0].clone()];
                while let [colon, second, name, ..] = &rest[path.len() * 3 - 2..]
                    && (&**colon, &**second) == (":", ":")
                    && is_name(name)
                {
                    path.push(name.clone());
                }
                // After `::` it belongs to another crate or to a type.
                if at < 2 || !starts_with(&words[at - 2..], &[":", ":"]) {
                    source.used.insert(path.clone());
                }
                at += path.len() * 3 - 2;
            } else {
                at += 1;
            }
        }
        source
    }

    /// Reads the tree of a `use`, which is below the path `parent`.
    fn import(&mut self, parent: &[String], mut tree: &[String], exported: bool) {
        while !tree.is_empty() {
            let end = length(tree, &[","]);
            let branch = tree[..end].strip_suffix(&[",".to_owned()]).unwrap_or(&tree[..end]);
            let names = branch.iter().take_while(|word| !matches!(&***word, "{" | "as"));
            let mut path = parent.to_vec();
            path.extend(names.filter(|word| is_name(word)).cloned());
            if path.len() > 1 && path.ends_with(&["self".to_owned()]) {
                path.pop();
            }
            if let Some(open) = branch.iter().position(|word| word == "{") {
                self.import(&path, &branch[open + 1..branch.len() - 1], exported);
            } else {
                let renamed = branch.iter().any(|word| word == "as");
                let name = if renamed { branch.last() } else { path.last() }.expect("an import has a name");
                if !exported {
                    self.used.insert(vec![name.clone()]);
                }
                self.imports.insert(name.clone(), path.clone());
            }
            tree = &tree[end..];
        }
    }
}

/// The modules of a crate that have a file of their own, by path below the crate's root.
struct Crate(BTreeMap<Segments, Source>);

impl Crate {
    fn load(folder: &Path) -> Crate {
        let mut sources = BTreeMap::new();
        for file in super::sources(folder) {
            let below = file.strip_prefix(folder).expect("a file in the folder").with_extension("");
            let mut path: Segments =
                below.iter().map(|name| name.to_str().expect("a name in UTF-8").to_owned()).collect();
            path.pop_if(|name| name == "mod" || name == "lib" && below == Path::new("lib"));
            // A program is a crate of its own.
            if path != ["main"] {
                sources.insert(path, Source::parse(&fs::read_to_string(&file).expect("a readable source")));
            }
        }
        let tests: Vec<Segments> = sources
            .iter()
            .flat_map(|(path, source)| {
                source.test_modules.iter().map(|name| [&path[..], std::slice::from_ref(name)].concat())
            })
            .collect();
        sources.retain(|path, _| !tests.iter().any(|test| path.starts_with(test)));
        Crate(sources)
    }

    /// The module whose file defines the item that `path` means in `module`. `None` if the path is a module.
    fn definition(&self, module: &[String], path: &[String]) -> Option<Segments> {
        let (first, rest) = path.split_first()?;
        let next = match &**first {
            "crate" => Vec::new(),
            "self" => module.to_vec(),
            "super" => module[..module.len().checked_sub(1)?].to_vec(),
            _ => {
                let child = [module, std::slice::from_ref(first)].concat();
                match self.0.get(module)?.imports.get(first) {
                    _ if self.0.contains_key(&child) => child,
                    // The first segment of an import from another crate is the name of that crate.
                    Some(import) if import[0] != *first => {
                        return self.definition(module, &[import, rest].concat());
                    }
                    _ => return Some(module.to_vec()),
                }
            }
        };
        self.definition(&next, rest)
    }

    /// Which file uses which other one, each named by its module.
    fn uses(&self) -> BTreeSet<(Segments, Segments)> {
        let mut uses = BTreeSet::new();
        for (module, source) in &self.0 {
            let definitions = source.used.iter().filter_map(|path| self.definition(module, path));
            uses.extend(definitions.filter(|used| used != module).map(|used| (module.clone(), used)));
        }
        uses
    }
}

/// The groups of nodes that reach each other.
fn cycles(edges: &BTreeSet<(Segments, Segments)>) -> BTreeSet<BTreeSet<Segments>> {
    let mut next: BTreeMap<&Segments, Vec<&Segments>> = BTreeMap::new();
    for (from, to) in edges {
        next.entry(from).or_default().push(to);
    }
    let reach = |start| {
        let mut reached = BTreeSet::new();
        let mut open: Vec<&Segments> = vec![start];
        while let Some(node) = open.pop() {
            open.extend(next.get(node).into_iter().flatten().filter(|node| reached.insert(**node)));
        }
        reached
    };
    let reached: BTreeMap<&Segments, BTreeSet<&Segments>> =
        next.keys().map(|node| (*node, reach(node))).collect();
    let on_cycle = reached.iter().filter(|(node, nodes)| nodes.contains(*node));
    on_cycle
        .map(|(node, nodes)| {
            let back = |other: &&&Segments| reached.get(**other).is_some_and(|nodes| nodes.contains(node));
            nodes.iter().filter(back).map(|node| (*node).clone()).collect()
        })
        .collect()
}

/// Describes the cycles of the crate in `folder` that involve a folder or more than three files.
pub(crate) fn forbidden_cycles(folder: &Path) -> Vec<String> {
    let sources = Crate::load(folder);
    let files = sources.uses();
    // The same between the modules of each folder, with all that they contain.
    let siblings = files.iter().map(|(from, to)| {
        let common = from.iter().zip(to).take_while(|(left, right)| left == right).count();
        let sibling = |path: &Segments| match path.get(..=common) {
            Some(sibling) => sibling.to_vec(),
            None => [&path[..], &["mod.rs".to_owned()]].concat(),
        };
        (sibling(from), sibling(to))
    });
    let is_folder = |module: &Segments| {
        sources.0.keys().any(|path| path.len() > module.len() && path.starts_with(module))
    };
    let of_folders = cycles(&siblings.collect()).into_iter().filter(|cycle| cycle.iter().any(is_folder));
    let of_files = cycles(&files).into_iter().filter(|cycle| cycle.len() > 3);
    let list =
        |cycle: BTreeSet<Segments>| cycle.iter().map(|path| path.join("::")).collect::<Vec<_>>().join(", ");
    let of_folders = of_folders.map(|cycle| format!("with a folder: {}", list(cycle)));
    of_folders.chain(of_files.map(|cycle| format!("{} files: {}", cycle.len(), list(cycle)))).collect()
}
