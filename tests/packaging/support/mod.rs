//! Helpers that run the program and the external tools that check its output.

use std::process::{Command, Output};

pub(crate) use stampede_test_support::harness::free_port;
pub(crate) use stampede_test_support::process::printed;
pub(crate) use stampede_test_support::skip;

pub fn stampede(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_stampede")).args(args).output().unwrap()
}

/// Runs an external tool. Returns `None` if it is not installed, and the test then skips its check.
///
/// # Panics
/// If the tool is missing and `CI=true`, where every test must run.
pub fn output_of(program: &str, args: &[&str]) -> Option<Output> {
    Command::new(program)
        .args(args)
        .output()
        .inspect_err(|error| skip(&format!("{program}: {error}")))
        .ok()
}

/// Whether an external tool is installed; see [`output_of`].
pub fn has(program: &str) -> bool {
    output_of(program, &["--version"]).is_some()
}
