//! Test helper that keeps the manual's generated tables up to date.

use std::fs;

/// Asserts that the file `page` has `table` between the markers `begin` and `end`. With
/// `UPDATE_DOCS=1`, which `make generate` sets, it writes the table there instead.
///
/// # Panics
/// The table is out of date, or the page or a marker is missing.
#[track_caller]
pub fn assert_table_is_current(page: &str, begin: &str, end: &str, table: &str) {
    let text = fs::read_to_string(page).expect("the page is readable");
    let (before, rest) = text.split_once(begin).unwrap_or_else(|| panic!("{page} lacks {begin}"));
    let (found, after) = rest.split_once(end).unwrap_or_else(|| panic!("{page} lacks {end}"));

    if std::env::var_os("UPDATE_DOCS").is_some_and(|value| value == "1") {
        fs::write(page, [before, begin, table, end, after].concat()).expect("the page is writable");
    } else {
        assert_eq!(found, table, "{page} is out of date: run `make generate`");
    }
}
