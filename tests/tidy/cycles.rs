//! Import cycles: two sibling folders never depend on each other, directly or through other
//! siblings. In some folders the same holds for the files.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};

use super::source::{SOURCES, assert_clean, files_under, parse, read, without_tests};

/// Folders in which sibling files must not import each other either. `/**` includes every folder
/// below.
const ACYCLIC_FILES: [&str; 2] = ["chaos/src/checks/**", "chaos/src/history/**"];

/// Path of a module or an item from the source folder.
type Path = Vec<String>;

/// Paths that one file uses, as written, and the names that it re-exports.
#[derive(Default)]
struct Imports {
    used: Vec<Path>,
    reexported: Vec<(String, Path)>,
}

impl Imports {
    fn add(&mut self, prefix: &[String], tree: &syn::UseTree, is_public: bool) {
        let with = |name: &syn::Ident| [prefix, &[name.to_string()]].concat();
        let (name, path) = match tree {
            syn::UseTree::Path(step) => return self.add(&with(&step.ident), &step.tree, is_public),
            syn::UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.add(prefix, tree, is_public));
            }
            syn::UseTree::Glob(_) => return self.used.push(prefix.to_vec()),
            syn::UseTree::Name(leaf) => (leaf.ident.to_string(), with(&leaf.ident)),
            syn::UseTree::Rename(leaf) => (leaf.rename.to_string(), with(&leaf.ident)),
        };
        self.reexported.extend(is_public.then(|| (name, path.clone())));
        self.used.push(path);
    }
}

impl Visit<'_> for Imports {
    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        self.add(&[], &item.tree, !matches!(item.vis, syn::Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.used.push(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        visit::visit_path(self, path);
    }
}

fn absolute(module: &[String], written: &[String]) -> Path {
    let mut path = module.to_vec();
    for segment in written {
        match segment.as_str() {
            // Each folder below the source folder is a crate.
            "crate" => path.truncate(1),
            "super" => drop(path.pop()),
            "self" => {}
            _ => path.push(segment.clone()),
        }
    }
    path
}

/// Whether the rule holds for this file's module: it is a folder, or lies in [`ACYCLIC_FILES`].
fn must_be_acyclic(path: &str) -> bool {
    let (folder, name) = path.rsplit_once('/').unwrap();
    let covers =
        |rule: &str| rule.strip_suffix("**").map_or(folder == rule, |tree| path.starts_with(tree));
    name == "mod.rs" || ACYCLIC_FILES.into_iter().any(covers)
}

/// Returns the pairs of sibling modules that reach each other, where the rule holds for both.
/// `files` maps paths below the folder `source` to their text.
fn cycles(source: &str, files: &BTreeMap<String, String>) -> Vec<String> {
    let module_of = |file: &str| -> Path {
        file.trim_end_matches(".rs")
            .split('/')
            .filter(|name| !["mod", "lib"].contains(name))
            .map(str::to_owned)
            .collect()
    };
    let modules: BTreeSet<Path> = files.keys().map(|file| module_of(file)).collect();
    let mut uses = Vec::new();
    let mut reexports = BTreeMap::new();
    for (file, text) in files {
        let module = module_of(file);
        let mut imports = Imports::default();
        imports.visit_file(&parse(&without_tests(text)));
        for (name, path) in imports.reexported {
            reexports.insert(absolute(&module, &[name]), absolute(&module, &path));
        }
        uses.extend(imports.used.iter().map(|path| (module.clone(), absolute(&module, path))));
    }

    let mut edges: BTreeMap<Path, BTreeSet<Path>> = BTreeMap::new();
    for (from, mut to) in uses {
        // A name that a parent module re-exports belongs to the module that defines it.
        while let Some(origin) = (1..=to.len()).find_map(|length| {
            reexports.get(&to[..length]).filter(|_| !modules.contains(&to[..length]))
        }) && *origin != to
        {
            to.clone_from(origin);
        }
        if let Some(depth) = from.iter().zip(&to).position(|(a, b)| a != b) {
            edges.entry(from[..=depth].to_vec()).or_default().insert(to[..=depth].to_vec());
        }
    }

    let checked = files.keys().filter(|file| must_be_acyclic(&format!("{source}/{file}")));
    let checked: Vec<Path> = checked.map(|file| module_of(file)).collect();
    let pairs =
        checked.iter().flat_map(|a| checked.iter().filter(move |b| a < *b).map(move |b| (a, b)));
    let cyclic = pairs.filter(|(a, b)| reaches(&edges, a, b) && reaches(&edges, b, a));
    cyclic.map(|(a, b)| format!("{} and {} import each other", a.join("/"), b.join("/"))).collect()
}

fn reaches(edges: &BTreeMap<Path, BTreeSet<Path>>, from: &Path, to: &Path) -> bool {
    let mut pending = vec![from];
    let mut visited = BTreeSet::new();
    while let Some(next) = pending.pop() {
        pending
            .extend(edges.get(next).into_iter().flatten().filter(|target| visited.insert(*target)));
    }
    visited.contains(to)
}

#[test]
fn siblings_do_not_import_each_other() {
    // Tests may use anything.
    let is_exempt =
        |file: &str| file.split(['/', '.']).any(|name| ["tests", "fixtures"].contains(&name));
    for source in SOURCES {
        let files = files_under(&[source], "rs").into_iter().filter(|path| !is_exempt(path));
        let files = files.map(|path| (path[source.len() + 1..].to_owned(), read(&path))).collect();
        assert_clean(
            &cycles(source, &files)
                .iter()
                .map(|cycle| format!("{source}: {cycle}"))
                .collect::<Vec<_>>(),
        );
    }
}

#[test]
fn cycle_through_a_file_and_a_reexport_is_found() {
    let with = |bridge: &str| {
        let files = [
            ("lib.rs", "pub use a::A;"),
            ("a/mod.rs", "fn f() { crate::b::inner::g(); }"),
            ("b/mod.rs", ""),
            ("b/inner.rs", "use super::super::{bridge, other};"),
            ("bridge.rs", bridge),
        ];
        cycles("src", &files.map(|(path, text)| (format!("c/{path}"), text.to_owned())).into())
    };
    assert_eq!(with("use crate::A;"), ["c/a and c/b import each other"]);
    assert_eq!(with("#[cfg(test)]\nmod tests { use crate::A; }"), Vec::<String>::new());
}

#[test]
fn cycle_between_files_is_found_in_the_listed_folders() {
    let within = |folder: &str| {
        let files = [("a.rs", "use super::b::B;"), ("b.rs", "use super::a::A;")];
        cycles(
            "chaos/src",
            &files.map(|(name, text)| (format!("{folder}{name}"), text.to_owned())).into(),
        )
    };
    assert_eq!(within("history/"), ["history/a and history/b import each other"]);
    assert_eq!(within("checks/ledger/"), ["checks/ledger/a and checks/ledger/b import each other"]);
    assert_eq!(within("traffic/"), Vec::<String>::new());
}
