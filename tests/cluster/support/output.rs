//! Access to what a command has printed, and assertions on how it has ended.

use std::process::Output;

use serde_json::Value;

pub(crate) fn stderr_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Returns the standard output, or null if it is not JSON.
#[track_caller]
pub(crate) fn assert_ok(output: &Output) -> Value {
    assert!(output.status.success(), "{}", stderr_of(output));
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

#[track_caller]
pub(crate) fn assert_refused(output: &Output, code: i32, cause: &str) {
    assert!(
        output.status.code() == Some(code) && stderr_of(output).contains(cause),
        "expected {code} and {cause:?}, got {output:?}"
    );
}

/// Iterates over a value that must be an array.
#[track_caller]
pub(crate) fn elements(array: &Value) -> std::slice::Iter<'_, Value> {
    array.as_array().unwrap().iter()
}

/// Returns one field of each row.
pub(crate) fn column(rows: &Value, name: &str) -> Vec<Value> {
    elements(rows).map(|row| row[name].clone()).collect()
}
