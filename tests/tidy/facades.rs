//! Public Rust surface: the two packages export no name that the release guard has not recorded.

use std::collections::BTreeSet;

use syn::visit::Visit;

use super::source::{assert_clean, files_under, parse, read};

/// The names that a file re-exports.
#[derive(Default)]
struct Exports(Vec<String>);

impl Visit<'_> for Exports {
    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        if matches!(item.vis, syn::Visibility::Public(_)) {
            self.visit_use_tree(&item.tree);
        }
    }

    fn visit_use_path(&mut self, path: &syn::UsePath) {
        // The proto files have a guard of their own.
        if !path.ident.to_string().ends_with("_proto") {
            self.visit_use_tree(&path.tree);
        }
    }

    fn visit_use_name(&mut self, name: &syn::UseName) {
        self.0.push(name.ident.to_string());
    }

    fn visit_use_rename(&mut self, name: &syn::UseRename) {
        self.0.push(name.rename.to_string());
    }

    fn visit_use_glob(&mut self, _: &syn::UseGlob) {
        self.0.push("*".to_owned());
    }
}

fn unrecorded(code: &str, record: &str) -> Vec<String> {
    let recorded: BTreeSet<&str> = record.split_whitespace().collect();
    let mut exports = Exports::default();
    exports.visit_file(&parse(code));
    exports.0.into_iter().filter(|name| !recorded.contains(name.as_str())).collect()
}

#[test]
fn nothing_new_is_public() {
    let mut violations = Vec::new();
    for package in ["", "chaos/"] {
        let record = read(&format!("{package}tests/compatibility/released/rust_paths.rs"));
        let library = format!("{package}src/lib.rs");
        let released = format!("{package}src/released");
        for path in files_under(&[&library, &released], "rs") {
            for name in unrecorded(&read(&path), &record) {
                violations.push(format!("{path}: no release has `{name}`"));
            }
        }
    }
    assert_clean(&violations);
}

#[test]
fn new_names_and_globs_are_found() {
    let code = "use a::B; pub mod c { pub use a::{Old, New, Old as Other}; pub use d::*; }";
    assert_eq!(unrecorded(code, "paths! { c => Old }"), ["New", "Other", "*"]);
}
