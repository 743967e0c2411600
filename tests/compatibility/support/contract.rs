//! The snapshot of the latest release's user-facing names.
//!
//! A contract is a set of facts, kept one per line in a sorted file under `released/`. Recording a
//! release replaces each file. Until then, `removed.toml` lists the facts that were dropped on
//! purpose, each with the words of its upgrade step in the changelog.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

pub(crate) type Facts = BTreeSet<String>;

/// Closes every failure message of the guard.
pub(crate) const ADVICE: &str = "Users of a release depend on this. What they stored must always \
                                 open. A name may go only if users gain: list it in removed.toml, \
                                 and put its upgrade step into the changelog. See \
                                 docs/reference/compatibility.md.";

const CHANGELOG: &str = include_str!("../../../CHANGELOG.md");
/// The protobuf package of everything that a node stores. Nothing may be removed from it.
const STORAGE_SCHEMA: &str = "stampede.storage.";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Removals {
    #[serde(default)]
    removed: Vec<Removal>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Removal {
    /// The snapshot's file, below `released/`.
    file: String,
    /// The beginning of each fact that is gone.
    facts: Vec<String>,
    /// Words of the upgrade step, as the changelog of the next release has them.
    step: String,
}

impl Removal {
    fn covers(&self, fact: &str) -> bool {
        self.facts.iter().any(|beginning| fact.starts_with(beginning))
    }

    /// Returns why this removal from `snapshot` is not allowed, if it is not.
    fn problem(&self, snapshot: &Facts, changelog: &str) -> Option<String> {
        let next_release = changelog.split("\n## ").nth(1).unwrap_or_default();
        if self.step.is_empty() || !next_release.contains(&self.step) {
            return Some(format!("the changelog of the next release lacks {:?}", self.step));
        }

        let is_released = |beginning: &String| snapshot.iter().any(|it| it.starts_with(beginning));
        if let Some(unknown) = self.facts.iter().find(|beginning| !is_released(beginning)) {
            return Some(format!("{} has no {unknown:?}", self.file));
        }

        let mut gone = snapshot.iter().filter(|fact| self.covers(fact));
        let stored = gone.find(|fact| fact.starts_with(STORAGE_SCHEMA))?;
        Some(format!("{stored} belongs to stored data"))
    }
}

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

fn removals() -> Vec<Removal> {
    let text = fs::read_to_string(folder().join("removed.toml")).unwrap();
    toml::from_str::<Removals>(&text).unwrap().removed
}

fn snapshot(file: &str) -> Facts {
    let text = fs::read_to_string(path(file)).unwrap_or_default();
    assert!(
        !text.is_empty() || is_recording(),
        "{} is missing or empty: restore it from git",
        path(file).display()
    );
    text.lines().map(str::to_owned).collect()
}

/// The facts of the latest release that must still hold.
pub(crate) fn released(file: &str) -> Facts {
    let mut facts = snapshot(file);
    for removal in removals().iter().filter(|removal| removal.file == file) {
        facts.retain(|fact| !removal.covers(fact));
    }
    facts
}

/// Fails if a released fact is not among today's.
pub(crate) fn check(file: &str, today: &Facts) {
    check_with(file, today, |fact| today.contains(fact));
}

/// Fails if a released fact no longer holds. When recording, then replaces the file.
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

/// When recording, replaces the file with today's facts.
pub(crate) fn record(file: &str, today: &Facts) {
    if is_recording() {
        let text: String = today.iter().map(|fact| format!("{fact}\n")).collect();
        fs::write(path(file), text).unwrap();
    }
}

#[test]
fn each_removed_name_has_an_upgrade_step() {
    // A recording is replacing the files, and empties the list when it ends.
    if is_recording() {
        return;
    }
    for removal in removals() {
        assert_eq!(removal.problem(&snapshot(&removal.file), CHANGELOG), None, "\n{ADVICE}");
    }
}

#[test]
fn a_removal_needs_a_step_in_the_next_release_and_never_covers_stored_data() {
    let snapshot = ["run: --old", "stampede.storage.v1.Order message"].map(str::to_owned).into();
    let changelog = "# Changelog\n\n## 2.0.0\n\nDrop `--old`.\n\n## 1.0.0\n\nDrop `--older`.\n";
    for (fact, step, is_allowed) in [
        ("run: --old", "Drop `--old`", true),
        ("run: --old", "Drop `--older`", false),
        ("run: --old", "", false),
        ("run: --unknown", "Drop `--old`", false),
        ("stampede.", "Drop `--old`", false),
    ] {
        let removal = Removal {
            file: "commands.txt".to_owned(),
            facts: vec![fact.to_owned()],
            step: step.to_owned(),
        };
        assert_eq!(removal.problem(&snapshot, changelog).is_none(), is_allowed, "{fact}, {step}");
    }
}
