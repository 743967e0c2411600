//! Reporting of skipped tests, which the test runner would show as passed.

use std::fs::File;
use std::io::Write as _;

/// Names the file of skipped tests, which `make test` prints at its end. The variable has no
/// `STAMPEDE_` prefix, because nodes inherit it and refuse unknown ones.
const LIST_VARIABLE: &str = "SKIPPED_TESTS_FILE";

/// Reports that the current test is skipped. `reason` is what this machine lacks, such as "curl".
/// Call it on the test's own thread, whose name is the test's, and then return from the test.
///
/// # Panics
/// With `CI=true`, where every test must run.
#[track_caller]
pub(crate) fn skip(reason: &str) {
    assert!(
        std::env::var_os("CI").is_none_or(|ci| ci != "true"),
        "CI=true, but this machine lacks {reason}"
    );

    let thread = std::thread::current();
    let test = thread.name().unwrap_or("an unnamed thread");
    let target = env!("CARGO_CRATE_NAME");
    let line = format!("{target} {test}: needs {}\n", reason.replace('\n', " "));
    // `cargo test` would capture `eprintln!`, and hide it because the test passes.
    std::io::stderr().write_all(format!("skipped: {line}").as_bytes()).unwrap();

    if let Some(path) = std::env::var_os(LIST_VARIABLE) {
        // One appending write, so that the lines of concurrent tests do not interleave.
        let written = File::options()
            .create(true)
            .append(true)
            .open(path)
            .and_then(|mut list| list.write_all(line.as_bytes()));
        written.expect("the list of skipped tests is writable");
    }
}
