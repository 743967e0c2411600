//! Assertions on a program's exit code, and on what it printed.

use std::process::{Command, Output};

/// The standard output, followed by the standard error.
pub fn text(output: &Output) -> String {
    [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes)).concat()
}

#[track_caller]
pub fn assert_says(output: &Output, expected: &str) {
    assert!(text(output).contains(expected), "{expected:?} is not in: {}", text(output));
}

#[track_caller]
pub fn assert_ends(output: &Output, code: i32, expected: &str) {
    assert_eq!(output.status.code(), Some(code), "{}", text(output));
    assert_says(output, expected);
}

/// Runs a command that must succeed, and returns its standard output.
#[track_caller]
pub fn succeeds(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}\n{}", output.status, text(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
