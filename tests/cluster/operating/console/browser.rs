//! Runs the tests in `tests/browser`, which drive headless Chromium against nodes of their own.

use std::process::Command;

use crate::support::output::stderr_of;
use crate::support::programs::can_run;
use crate::support::skip;

fn pytest(file: &str) {
    let has_chromium = ["chromium", "chromium-browser"]
        .into_iter()
        .any(|program| can_run(program, &["--version"]));
    if !has_chromium || !can_run("python3", &["-c", "import playwright, pyhanko, pytest"]) {
        return skip("Chromium, or the Python packages of tests/requirements.txt");
    }
    let output = Command::new("python3")
        .args(["-B", "-m", "pytest", "-p", "no:cacheprovider", "-rfEs", file])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser"))
        .env("STAMPEDE_PROGRAM", env!("CARGO_BIN_EXE_stampede"))
        .env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{report}{}", stderr_of(&output));
    // For example `SKIPPED [1] test_failures.py:92: a smaller disk`.
    for (_, reason) in report
        .lines()
        .filter(|line| line.starts_with("SKIPPED"))
        .filter_map(|line| line.split_once(": "))
    {
        skip(reason);
    }
}

#[test]
fn views() {
    pytest("test_views.py");
}

#[test]
fn lists_and_languages() {
    pytest("test_lists.py");
}

#[test]
fn books() {
    pytest("test_books.py");
}

#[test]
fn refunds() {
    pytest("test_refunds.py");
}

#[test]
fn desk() {
    pytest("test_desk.py");
}

#[test]
fn receipts() {
    pytest("test_receipts.py");
}

#[test]
fn failures() {
    pytest("test_failures.py");
}

#[test]
fn roles() {
    pytest("test_roles.py");
}

#[test]
fn verification_page() {
    pytest("test_verify.py");
}

#[test]
fn verification_of_stamped_files() {
    pytest("test_stamped_files.py");
}
