//! Size limits of folders, files and functions.

use syn::visit::{self, Visit};

use super::source::{
    CODE, SOURCES, assert_clean, entries, files_under, is_folder, lines_of, parse, read, test_modules, walk, without_tests,
};

const FOLDER_ENTRIES_MAX: usize = 20;
/// Not counting inline tests.
const FILE_LINES_MAX: usize = 450;
const FUNCTION_LINES_MAX: usize = 70;

#[test]
fn source_folders_are_small() {
    let folders = walk(&CODE).into_iter().filter(|path| is_folder(path) && !path.starts_with("chaos/scenarios"));
    let sizes = folders.map(|folder| (entries(&folder).len(), folder)).filter(|(size, _)| *size > FOLDER_ENTRIES_MAX);
    let describe = |(size, folder)| format!("{folder}: {size} entries, at most {FOLDER_ENTRIES_MAX}: group them by concern");
    assert_clean(&sizes.map(describe).collect::<Vec<_>>());
}

#[test]
fn files_are_small() {
    let mut violations = Vec::new();
    for path in files_under(&SOURCES, "rs") {
        let text = read(&path);
        let lines = text.lines().count() - test_modules(&text).into_iter().flatten().count();
        if lines > FILE_LINES_MAX {
            violations.push(format!("{path}: {lines} lines, at most {FILE_LINES_MAX}: split it"));
        }
    }
    assert_clean(&violations);
}

/// First line and length of each function, without its attributes and doc comment.
#[derive(Default)]
struct Functions(Vec<(usize, usize)>);

impl Functions {
    fn add(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let first = signature.ident.span().start().line;
        self.0.push((first, lines_of(body).end() - first + 1));
    }
}

impl Visit<'_> for Functions {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.add(&function.sig, &function.block);
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.add(&function.sig, &function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &syn::TraitItemFn) {
        function.default.iter().for_each(|body| self.add(&function.sig, body));
    }
}

#[test]
fn functions_fit_on_a_screen() {
    let mut violations = Vec::new();
    for path in files_under(&SOURCES, "rs") {
        let mut functions = Functions::default();
        functions.visit_file(&parse(&without_tests(&read(&path))));
        let long = functions.0.into_iter().filter(|(_, length)| *length > FUNCTION_LINES_MAX);
        violations.extend(long.map(|(line, length)| format!("{path}:{line}: {length} lines, at most {FUNCTION_LINES_MAX}")));
    }
    assert_clean(&violations);
}
