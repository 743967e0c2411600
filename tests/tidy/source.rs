//! Access to the files of the repository.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// Source folders of the two packages.
pub const SOURCES: [&str; 2] = ["src", "chaos/src"];
/// Folders with Rust code of any kind.
pub const CODE: [&str; 4] = ["src", "chaos", "tests", "benches"];

pub fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Returns the entries of a folder as paths from the root, sorted, without build output.
pub fn entries(folder: &str) -> Vec<String> {
    let names = fs::read_dir(root().join(folder))
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut paths: Vec<String> =
        names.filter(|name| name != "target").map(|name| format!("{folder}/{name}")).collect();
    paths.sort();
    paths
}

pub fn is_folder(path: &str) -> bool {
    root().join(path).is_dir()
}

/// Returns the given paths and everything below them.
pub fn walk(paths: &[&str]) -> Vec<String> {
    let mut found: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
    for folder in paths.iter().filter(|path| is_folder(path)) {
        found.extend(entries(folder).iter().flat_map(|entry| walk(&[entry])));
    }
    found
}

pub fn files_under(paths: &[&str], extension: &str) -> Vec<String> {
    walk(paths)
        .into_iter()
        .filter(|path| Path::new(path).extension().is_some_and(|found| found == extension))
        .collect()
}

pub fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

pub fn parse(text: &str) -> syn::File {
    syn::parse_file(text).expect("the file is valid Rust")
}

pub fn lines_of(node: &impl Spanned) -> RangeInclusive<usize> {
    node.span().start().line..=node.span().end().line
}

/// Returns the text with every `#[cfg(test)]` module blanked out, wherever in the file it stands.
/// The remaining lines keep their numbers.
pub fn without_tests(text: &str) -> String {
    let tests = test_modules(text);
    let is_test = |number: usize| tests.iter().any(|lines| lines.contains(&number));
    (1..)
        .zip(text.lines())
        .flat_map(|(number, line)| [if is_test(number) { "" } else { line }, "\n"])
        .collect()
}

/// Returns the line numbers of each `#[cfg(test)]` module.
pub fn test_modules(text: &str) -> Vec<RangeInclusive<usize>> {
    struct Modules(Vec<RangeInclusive<usize>>);
    impl Visit<'_> for Modules {
        fn visit_item_mod(&mut self, module: &syn::ItemMod) {
            let is_cfg_test = |attribute: &syn::Attribute| {
                attribute.path().is_ident("cfg")
                    && attribute.parse_args::<syn::Ident>().is_ok_and(|name| name == "test")
            };
            if module.attrs.iter().any(is_cfg_test) {
                self.0.push(lines_of(module))
            } else {
                visit::visit_item_mod(self, module)
            }
        }
    }
    let mut modules = Modules(Vec::new());
    modules.visit_file(&parse(text));
    modules.0
}

pub fn assert_clean(violations: &[String]) {
    assert!(violations.is_empty(), "\n{}\n", violations.join("\n"));
}

#[test]
fn code_after_a_test_module_is_read() {
    let text = "#[cfg(test)]\nmod fixtures;\nfn a() {}\n#[cfg(test)]\nmod tests {\n    fn t() \
                {}\n}\nfn b() {}\n";
    assert_eq!(without_tests(text), "\n\nfn a() {}\n\n\n\n\nfn b() {}\n");
}
