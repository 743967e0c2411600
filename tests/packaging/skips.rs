//! The reporting of skipped tests, on which `make test` and CI rely.

use std::path::Path;
use std::process::{Command, Output};

use crate::support::{printed, skip};

#[test]
#[ignore = "the child process of the other tests in this file"]
fn child() {
    skip("a tool");
}

fn run_child(ci: &str, list: &Path) -> Output {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child
        .args(["--exact", "skips::child", "--ignored"])
        .env("CI", ci)
        .env("SKIPPED_TESTS_FILE", list)
        .output()
        .unwrap()
}

#[test]
fn each_skip_is_listed_with_its_test_and_reason() {
    let list = tempfile::NamedTempFile::new().unwrap();
    for _ in 0..2 {
        let output = run_child("", list.path());
        assert!(output.status.success());
        assert!(printed(&output).contains("skipped packaging skips::child: needs a tool"));
    }
    assert_eq!(
        std::fs::read_to_string(list).unwrap(),
        "packaging skips::child: needs a tool\n".repeat(2)
    );
}

#[test]
fn a_skip_fails_in_ci() {
    let list = tempfile::NamedTempFile::new().unwrap();
    let output = run_child("true", list.path());
    assert!(
        !output.status.success()
            && printed(&output).contains("CI=true, but this machine lacks a tool"),
        "{}",
        printed(&output)
    );
}
