//! The quick tier and the slow groups of `.config/nextest.toml`: no test is left out or run twice.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use stampede_test_support::skip;

use super::source::read;

/// The quick tier and the groups.
fn profiles() -> Vec<String> {
    let config: toml::Table = toml::from_str(&read(".config/nextest.toml")).unwrap();
    let profiles = config["profile"].as_table().unwrap().keys();
    profiles.filter(|name| *name != "default").cloned().collect()
}

/// Asks nextest which tests the profile selects. Given the built `binaries`, it compiles nothing.
fn tests_of(profile: &str, binaries: &Path) -> BTreeSet<String> {
    let output = Command::new("cargo-nextest")
        .args(["nextest", "list", "--profile", profile, "--run-ignored", "all"])
        .args(["--message-format", "json", "--binaries-metadata"])
        .arg(binaries)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();

    let mut selected = BTreeSet::new();
    for (binary, suite) in list["rust-suites"].as_object().unwrap() {
        for (name, test) in suite["testcases"].as_object().unwrap() {
            if test["filter-match"]["status"] == "matches" {
                selected.insert(format!("{binary} {name}"));
            }
        }
    }
    selected
}

#[test]
fn every_test_is_in_exactly_one_tier_or_group() {
    let binaries = std::env::var_os("TEST_BINARIES_FILE").map(PathBuf::from);
    let Some(binaries) = binaries.filter(|file| file.exists()) else {
        return skip("the list of test binaries, which `make test` writes if TEST is empty");
    };

    let all = tests_of("default", &binaries);
    let mut homes: BTreeMap<String, Vec<String>> =
        all.into_iter().map(|test| (test, Vec::new())).collect();
    for profile in profiles() {
        let tests = tests_of(&profile, &binaries);
        assert!(!tests.is_empty(), "{profile} has no tests");
        for test in tests {
            homes.get_mut(&test).expect("`default` has every test").push(profile.clone());
        }
    }

    homes.retain(|_, profiles| profiles.len() != 1);
    assert!(homes.is_empty(), "correct the filters in .config/nextest.toml: {homes:#?}");
}

#[test]
fn contributing_says_which_change_needs_each_group() {
    let page = read("CONTRIBUTING.md");
    for group in profiles().iter().filter(|name| *name != "quick") {
        assert!(page.contains(&format!("`{group}`")), "CONTRIBUTING.md does not name {group}");
    }
}
