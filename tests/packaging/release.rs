//! Tests that a release build with drill controls or planted bugs fails to compile.

use std::process::Command;

use crate::support::printed;

/// Compiles `src/base/lib.rs`, which holds the guard, and returns the errors. Its modules are left out,
/// so that no dependency has to be built.
fn errors_of(feature: Option<&str>, debug_assertions: bool) -> Option<String> {
    let folder = tempfile::tempdir().unwrap();
    let (root, _modules) = include_str!("../../src/base/lib.rs").split_once("\npub mod ").unwrap();
    let path = folder.path().join("lib.rs");
    std::fs::write(&path, root).unwrap();
    let mut rustc = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    rustc
        .args(["--edition=2024", "--crate-type=lib", "--emit=metadata", "--out-dir"])
        .args([folder.path(), &path]);
    rustc.arg(format!("-Cdebug-assertions={debug_assertions}"));
    rustc.args(feature.map(|feature| format!("--cfg=feature=\"{feature}\"")));
    let output = rustc.output().expect("rustc runs");
    (!output.status.success()).then(|| printed(&output))
}

#[test]
fn release_rejects_drill_controls_and_planted_bugs() {
    assert_eq!(errors_of(None, false), None, "a release without them compiles");
    for feature in ["drill-controls", "planted-bugs"] {
        assert_eq!(errors_of(Some(feature), true), None, "a drill build with {feature} compiles");
        let errors =
            errors_of(Some(feature), false).unwrap_or_else(|| panic!("{feature} compiled"));
        assert!(errors.contains("a release cannot contain them"), "{feature}: {errors}");
    }
}

/// The guard identifies a release build by its lack of debug assertions.
#[test]
fn release_profile_has_no_debug_assertions() {
    let manifest: toml::Table = toml::from_str(include_str!("../../Cargo.toml")).unwrap();
    let release = manifest["profile"]["release"].to_string();
    assert!(!release.contains("debug-assertions = true"), "{release}");
}
