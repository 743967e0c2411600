//! Tests in which other programs validate stamped PDFs: pyHanko, poppler, qpdf and ZXing.
//!
//! The tests are the Python files beside this one. They stamp through a real node and sealers.
#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]

use std::process::Command;

use stampede_test_support::skip;

#[test]
fn other_programs_accept_stamped_files() {
    let tools: [(&str, &[&str]); 5] = [
        ("python3", &["-c", "import PIL, pyhanko, pytest, zxingcpp"]),
        ("pdfsig", &["-v"]),
        ("pdftoppm", &["-v"]),
        ("qpdf", &["--version"]),
        ("openssl", &["version"]),
    ];
    if !tools.into_iter().all(|(program, args)| {
        Command::new(program).args(args).output().is_ok_and(|it| it.status.success())
    }) {
        return skip(
            "poppler-utils, qpdf, openssl, or the Python packages of tests/requirements.txt",
        );
    }
    let output = Command::new("python3")
        .args(["-B", "-m", "pytest", "-p", "no:cacheprovider", "--tb=short"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/documents"))
        // For `nodes.py`, which runs the processes.
        .env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/browser"))
        .env("STAMPEDE_PROGRAM", env!("CARGO_BIN_EXE_stampede"))
        .env("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}
