//! Runs the tests in `tests/browser`, which drive headless Chromium against nodes of their own.

use std::process::Command;

use crate::support::skip;

fn pytest(file: &str) {
    let succeeds = |program, args: &[&str]| Command::new(program).args(args).output().is_ok_and(|it| it.status.success());
    let has_chromium = ["chromium", "chromium-browser"].into_iter().any(|program| succeeds(program, &["--version"]));
    if !has_chromium || !succeeds("python3", &["-c", "import playwright, pytest"]) {
        return skip("Chromium, or the Python packages of tests/requirements.txt");
    }
    let output = Command::new("python3")
        .args(["-B", "-m", "pytest", "-p", "no:cacheprovider", file])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser"))
        .env("STAMPEDE_PROGRAM", env!("CARGO_BIN_EXE_stampede"))
        .env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        .output()
        .unwrap();
    assert!(output.status.success(), "{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
}

#[test]
fn views() {
    pytest("test_views.py");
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
