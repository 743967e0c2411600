//! Checks of the files and tables that `make generate` writes from the code.
//!
//! That command runs every test whose name begins with `generated_`, with `UPDATE_DOCS=1`.

use std::fs;
use std::path::Path;

/// Asserts that `file` holds `text`. With `UPDATE_DOCS=1` it writes the text there instead.
///
/// # Panics
/// The file is out of date, or is missing.
#[track_caller]
pub fn assert_file_is_current(file: &Path, text: &str) {
    if fs::read_to_string(file).expect("the file is readable") == text {
        return;
    }

    let may_update = std::env::var_os("UPDATE_DOCS").is_some_and(|value| value == "1");
    assert!(may_update, "{} is out of date: run `make generate`", file.display());
    fs::write(file, text).expect("the file is writable");
}

/// Does the same for the `table` between the markers `begin` and `end` of the file `page`.
///
/// # Panics
/// The table is out of date, or the page or a marker is missing.
#[track_caller]
pub fn assert_table_is_current(page: &str, begin: &str, end: &str, table: &str) {
    let text = fs::read_to_string(page).expect("the page is readable");
    let (before, rest) = text.split_once(begin).expect("the page has the opening marker");
    let (_, after) = rest.split_once(end).expect("the page has the closing marker");

    assert_file_is_current(Path::new(page), &[before, begin, table, end, after].concat());
}
