//! The public Rust surface does not grow: the source has no `pub` declaration that no release had.
//!
//! Declarations are counted by kind and name, so an item may move. The lint `unreachable_pub` makes
//! sure that each is really public.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::contract;

const FILE: &str = "public-names.txt";
const KINDS: [&str; 8] = ["const", "enum", "fn", "mod", "static", "struct", "trait", "type"];

/// Returns the kind and name of each `pub` declaration, also inside macros. Re-exports declare
/// nothing.
fn declarations(tokens: TokenStream) -> Vec<String> {
    let tokens: Vec<_> = tokens.into_iter().collect();
    let mut found = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        match token {
            TokenTree::Group(group) if group.delimiter() != Delimiter::Bracket => {
                found.extend(declarations(group.stream()))
            }
            TokenTree::Ident(word) if word == "pub" => {
                let words = tokens[index + 1..]
                    .iter()
                    .take_while(|token| matches!(token, TokenTree::Ident(_)));
                let words: Vec<String> = words.map(ToString::to_string).collect();
                match &words[..] {
                    [] => {}
                    [first, ..]
                        if first == "use" || KINDS.contains(&words[words.len() - 1].as_str()) => {}
                    [field] => found.push(format!("field {field}")),
                    [.., kind, name] => found.push(format!("{kind} {name}")),
                }
            }
            _ => {}
        }
    }
    found
}

fn files_below(path: PathBuf) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(&path) else { return vec![path] };
    entries.flat_map(|entry| files_below(entry.unwrap().path())).collect()
}

/// Whether `testing` re-exports from this module, and no public path leads to the module itself.
fn is_for_tests(source: &Path, module: &[&str]) -> bool {
    let read = |file: PathBuf| fs::read_to_string(file).unwrap_or_default();
    let is_private = |depth: usize| {
        let parent = source.join(module[..depth].join("/")).join(if depth == 0 {
            "lib.rs"
        } else {
            "mod.rs"
        });
        !read(parent).contains(&format!("pub mod {};", module[depth]))
    };
    let export = format!("pub use crate::{}::", module.join("::"));
    read(source.join("testing.rs")).contains(&export) && (0..module.len()).any(is_private)
}

/// Returns the files of each declaration.
fn public_names(source: &Path) -> BTreeMap<String, Vec<String>> {
    let mut names = BTreeMap::<_, Vec<_>>::new();
    for file in files_below(source.to_owned()) {
        let path = file.strip_prefix(source).unwrap().to_str().unwrap();
        let Some(module) = path.strip_suffix(".rs") else { continue };
        let module: Vec<_> = module.split('/').filter(|name| *name != "mod").collect();
        // Aliases hold only released names, and the proto files have a guard of their own.
        if !["aliases", "proto", "testing"].contains(&module[0]) && !is_for_tests(source, &module) {
            for name in declarations(fs::read_to_string(&file).unwrap().parse().unwrap()) {
                names.entry(name).or_default().push(path.to_owned());
            }
        }
    }
    names
}

#[test]
fn nothing_new_is_public() {
    let today = public_names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
    contract::record(
        FILE,
        &today.iter().map(|(name, files)| format!("{name}: {}", files.len())).collect(),
    );
    let released = contract::released(FILE);
    let changelog = include_str!("../../../CHANGELOG.md");
    let is_new = |(name, files): &(&String, &Vec<String>)| {
        let counts = released
            .iter()
            .filter_map(|line| line.strip_prefix(*name)?.strip_prefix(": ")?.parse().ok());
        // The ledger may need a new field on a released type. The changelog then names it.
        let is_announced = name
            .strip_prefix("field ")
            .is_some_and(|field| changelog.contains(&format!("::{field}`")));
        files.len() > counts.max().unwrap_or(0) && !is_announced && *name != "mod testing"
    };
    let new: Vec<_> = today
        .iter()
        .filter(is_new)
        .map(|(name, files)| format!("{name}, in one of {files:?}"))
        .collect();
    assert!(
        new.is_empty(),
        "\nNewly public:\n  {}\nMake it `pub(crate)`, or export it only from `testing`. See \
         docs/reference/compatibility.md.\n",
        new.join("\n  ")
    );
}

#[test]
fn every_kind_of_declaration_is_found() {
    let source = "pub struct A { pub a: u8, pub(crate) b: u8 } impl A { pub const fn c() {} \
                  pub(super) fn d() {} } pub use x::Y; table! { pub e: 1; } pub const F: u8 = 0; \
                  pub async fn g() {} // pub fn h";
    assert_eq!(
        declarations(source.parse().unwrap()),
        ["struct A", "field a", "fn c", "field e", "const F", "fn g"]
    );
}
