//! Reads the public items of a library from its sources. Macros are not expanded: an item that one defines is listed only
//! where it is re-exported, and without its members.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use syn::{Attribute, Ident, ImplItem, Item, TraitItem, Type, UseTree, Visibility};

/// A path from the root of the crate, or one as the source spells it.
type Segments = Vec<String>;

struct Name {
    /// `*` for a glob import.
    name: String,
    is_public: bool,
    imported_from: Option<Segments>,
}

#[derive(Default)]
pub struct Library {
    modules: BTreeMap<Segments, Vec<Name>>,
    /// Public fields, variants, methods and constants, each with the module that defines it and the path of its type there.
    members: Vec<(Segments, Segments, String)>,
}

fn has(attributes: &[Attribute], name: &str, argument: &str) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident(name) && list.tokens.to_string() == argument)
}

fn is_shown(attributes: &[Attribute]) -> bool {
    !has(attributes, "doc", "hidden") && !has(attributes, "cfg", "test")
}

fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_)) && is_shown(attributes)
}

fn join(path: &[String], name: impl ToString) -> Segments {
    [path, &[name.to_string()]].concat()
}

fn parse(file: &Path) -> Vec<Item> {
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    syn::parse_file(&text).expect("valid Rust").items
}

/// Each name of a `use` with its path.
fn imports(tree: &UseTree, prefix: &[String]) -> Vec<(String, Segments)> {
    match tree {
        UseTree::Path(path) => imports(&path.tree, &join(prefix, &path.ident)),
        UseTree::Name(name) if name.ident == "self" => {
            vec![(prefix[prefix.len() - 1].clone(), prefix.to_vec())]
        }
        UseTree::Name(name) => vec![(name.ident.to_string(), join(prefix, &name.ident))],
        UseTree::Rename(name) => vec![(name.rename.to_string(), join(prefix, &name.ident))],
        UseTree::Glob(_) => vec![("*".to_owned(), prefix.to_vec())],
        UseTree::Group(group) => group.items.iter().flat_map(|tree| imports(tree, prefix)).collect(),
    }
}

fn definition(item: &Item) -> Option<Name> {
    let (name, visibility, attributes) = match item {
        Item::Const(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Enum(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Fn(item) => (&item.sig.ident, &item.vis, &item.attrs),
        Item::Mod(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Static(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Struct(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Trait(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Type(item) => (&item.ident, &item.vis, &item.attrs),
        _ => return None,
    };
    Some(Name { name: name.to_string(), is_public: is_public(visibility, attributes), imported_from: None })
}

/// The type or trait that the item gives public members, and those members.
fn members(item: &Item) -> Option<(Segments, Vec<&Ident>)> {
    Some(match item {
        Item::Struct(item) => {
            let fields = item.fields.iter().filter(|field| is_public(&field.vis, &field.attrs));
            (join(&[], &item.ident), fields.flat_map(|field| &field.ident).collect())
        }
        Item::Enum(item) => {
            let variants = item.variants.iter().filter(|variant| is_shown(&variant.attrs));
            (join(&[], &item.ident), variants.map(|variant| &variant.ident).collect())
        }
        Item::Trait(item) => {
            let names = item.items.iter().filter_map(|member| match member {
                TraitItem::Fn(member) if is_shown(&member.attrs) => Some(&member.sig.ident),
                TraitItem::Const(member) if is_shown(&member.attrs) => Some(&member.ident),
                TraitItem::Type(member) => Some(&member.ident),
                _ => None,
            });
            (join(&[], &item.ident), names.collect())
        }
        Item::Impl(item) if is_shown(&item.attrs) => {
            let Type::Path(owner) = &*item.self_ty else { return None };
            let names = item.items.iter().filter_map(|member| match member {
                ImplItem::Fn(member) if is_public(&member.vis, &member.attrs) => Some(&member.sig.ident),
                ImplItem::Const(member) if is_public(&member.vis, &member.attrs) => Some(&member.ident),
                _ => None,
            });
            (owner.path.segments.iter().map(|segment| segment.ident.to_string()).collect(), names.collect())
        }
        _ => return None,
    })
}

impl Library {
    pub fn read(root: &Path) -> Library {
        let mut library = Library::default();
        library.add(&[], parse(root), root.parent().expect("a file has a folder"));
        library
    }

    fn add(&mut self, module: &[String], items: Vec<Item>, folder: &Path) {
        let mut names: Vec<Name> = items.iter().filter_map(definition).collect();
        for (owner, members) in items.iter().filter_map(members) {
            self.members
                .extend(members.iter().map(|name| (module.to_vec(), owner.clone(), name.to_string())));
        }
        for item in items {
            match item {
                Item::Use(item) => {
                    let is_public = is_public(&item.vis, &item.attrs);
                    let imports = imports(&item.tree, &[]).into_iter();
                    names.extend(imports.map(|(name, path)| Name {
                        name,
                        is_public,
                        imported_from: Some(path),
                    }));
                }
                Item::Mod(item) if !has(&item.attrs, "cfg", "test") => {
                    let folder = folder.join(item.ident.to_string());
                    let items = match item.content {
                        Some((_, items)) => items,
                        None if folder.join("mod.rs").exists() => parse(&folder.join("mod.rs")),
                        None => parse(&folder.with_extension("rs")),
                    };
                    self.add(&join(module, &item.ident), items, &folder);
                }
                _ => {}
            }
        }
        self.modules.insert(module.to_vec(), names);
    }

    /// Follows imports to the definition of a path; `None` if another crate or a macro has it.
    fn resolve(&self, module: &[String], path: &[String]) -> Option<Segments> {
        let Some((first, rest)) = path.split_first() else { return Some(module.to_vec()) };
        let next = match first.as_str() {
            "crate" => Vec::new(),
            "self" => module.to_vec(),
            "super" => module.split_last()?.1.to_vec(),
            _ => match &self.modules.get(module)?.iter().find(|name| name.name == *first)?.imported_from {
                Some(source) if source[0] == *first => return None,
                Some(source) => self.resolve(module, source)?,
                None => join(module, first),
            },
        };
        self.resolve(&next, rest)
    }

    /// A sorted line for each public path, with the item's public members.
    pub fn items(&self, name: &str) -> Vec<String> {
        let mut members: BTreeMap<Segments, BTreeSet<&str>> = BTreeMap::new();
        for (module, owner, member) in &self.members {
            members.entry(self.resolve(module, owner).unwrap_or_default()).or_default().insert(member);
        }
        let mut lines = BTreeSet::new();
        let mut open = vec![(Vec::new(), name.to_owned())];
        while let Some((module, prefix)) = open.pop() {
            for Name { name, imported_from, .. } in self.modules[&module].iter().filter(|name| name.is_public)
            {
                let path = format!("{prefix}::{name}");
                let Some(target) = self.resolve(&module, imported_from.as_ref().unwrap_or(&join(&[], name)))
                else {
                    lines.insert(path);
                    continue;
                };
                if name == "*" {
                    open.push((target, prefix.clone()));
                } else if let Some(members) = members.get(&target) {
                    lines.insert(format!("{path}: {}", Vec::from_iter(members.iter().copied()).join(" ")));
                } else {
                    open.extend(self.modules.contains_key(&target).then(|| (target, path.clone())));
                    lines.insert(path);
                }
            }
        }
        lines.into_iter().collect()
    }
}
