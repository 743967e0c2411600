//! A contract is a set of facts, kept one per line in a sorted file under `released/`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

pub(crate) type Facts = BTreeSet<String>;

/// Closes every failure message of the guard.
pub(crate) const ADVICE: &str = "Users of a release depend on this. Restore it, and add any \
                                 replacement beside it; do not edit the recording. See \
                                 docs/reference/compatibility.md.";

/// The release that this run records. The variable has no `STAMPEDE_` prefix because nodes reject
/// unknown ones.
pub(crate) fn recorded_release() -> Option<String> {
    let version = std::env::var("RECORD_RELEASE").ok()?;
    let is_version = version.split('.').map(|part| part.parse::<u32>().is_ok()).eq([true; 3]);
    assert!(is_version, "RECORD_RELEASE must be the number of the release, such as 0.3.0");
    Some(version)
}

pub(crate) fn is_recording() -> bool {
    recorded_release().is_some()
}

/// The guard's folder in the crate under test.
pub(crate) fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compatibility")
}

fn path(file: &str) -> PathBuf {
    folder().join("released").join(file)
}

pub(crate) fn released(file: &str) -> Facts {
    let text = fs::read_to_string(path(file)).unwrap_or_default();
    assert!(
        !text.is_empty() || is_recording(),
        "{} is missing or empty: restore it from git",
        path(file).display()
    );
    text.lines().map(str::to_owned).collect()
}

/// Fails if a released fact is not among today's.
pub(crate) fn check(file: &str, today: &Facts) {
    check_with(file, today, |fact| today.contains(fact));
}

/// Fails if a released fact no longer holds. When recording, then adds today's facts to the file.
pub(crate) fn check_with(file: &str, today: &Facts, holds: impl Fn(&str) -> bool) {
    let broken: Vec<String> = released(file).into_iter().filter(|fact| !holds(fact)).collect();
    assert!(
        broken.is_empty(),
        "\nGone or changed, from {}:\n  {}\n{ADVICE}\n",
        path(file).display(),
        broken.join("\n  ")
    );
    record(file, today);
}

/// When recording, adds today's facts to the file. It never removes one, so earlier releases stay
/// guarded.
pub(crate) fn record(file: &str, today: &Facts) {
    if is_recording() {
        let text: String = released(file).union(today).map(|fact| format!("{fact}\n")).collect();
        fs::write(path(file), text).unwrap();
    }
}
