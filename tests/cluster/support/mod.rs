//! Helpers for tests that need more of the machine than `harness` does.

#[cfg(target_os = "linux")]
pub(crate) mod own_disks;
pub(crate) mod proxy;

/// Reports that a test is skipped because this machine lacks something.
///
/// # Panics
/// With `CI=true`, where every test must run.
pub(crate) fn skip(missing: &str) {
    assert!(std::env::var_os("CI").is_none_or(|ci| ci != "true"), "CI=true, but this machine lacks {missing}");
    eprintln!("skipped: this machine lacks {missing}");
}
