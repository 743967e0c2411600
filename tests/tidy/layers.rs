//! Boundaries between crates that Cargo cannot enforce.
//!
//! Cargo keeps the layers in order, because it refuses a cycle. These tests keep a library inside
//! the crate that wraps it, and parts of the standard library out of deterministic code.

use super::source::{assert_clean, files_under, read, without_tests};

/// Dependencies, and the only folders of `src/` whose crates may have them.
const CONFINED: [(&str, &[&str]); 14] = [
    // `client` declares the global options, and `deploy` the arguments that only it reads.
    ("clap", &["cli", "client", "deploy"]),
    ("clap_complete", &["cli"]),
    ("clap_mangen", &["cli"]),
    ("comfy-table", &["cli"]),
    ("indicatif", &["cli"]),
    ("openraft", &["consensus"]),
    ("rocksdb", &["storage"]),
    ("stampede-reconciliation", &["cli"]),
    // These write to the terminal, which the code of a node must not do.
    ("stampede-client", &["cli", "deploy"]),
    ("stampede-deploy", &["cli"]),
    // Documents never reach the code of a node.
    ("hayro", &["pdf"]),
    ("lopdf", &["pdf"]),
    ("stampede-pdf", &["cli", "sealer"]),
    ("stampede-sealer", &["cli", "deploy"]),
];

/// Names that would make the ledger's rules differ between nodes.
const NONDETERMINISTIC: &[&str] = &[
    "clock::",
    "tokio",
    "rand::",
    "HashMap",
    "HashSet",
    "SystemTime",
    "Instant",
    "f32",
    "f64",
    "std::fs",
    "std::net",
    "async fn",
];

/// Names that the code of each crate must not use.
const BANNED: [(&str, &[&str]); 7] = [
    ("src/domain", NONDETERMINISTIC),
    ("src/storage", &["tonic::", "stampede_proto", "stampede_input"]),
    // Time and tasks come from the runtime, which may be a simulated one.
    ("src/consensus", &["tonic::", "tokio::spawn", "tokio::time", "tokio::select", "Instant::now"]),
    ("src/input", &["tokio", "tonic::", "stampede_proto", "stampede_storage"]),
    ("src/reconciliation", &["tokio", "tonic::", "stampede_storage"]),
    // ` rand::` is the crate. ring's RSA takes a `ring::rand` that PKCS#1 v1.5 never uses.
    ("src/pdf", &["clock::", "tokio", " rand::", "std::fs", "stampede_storage"]),
    ("src/sealer", &["stampede_storage", "stampede_consensus"]),
];

/// Returns the part of a line before its comment. No string of ours contains `//` and a banned
/// name.
fn code_of(line: &str) -> &str {
    line.split("//").next().unwrap_or("")
}

/// Returns each use of a banned name outside tests, with its line number.
fn banned_names(text: &str, banned: &[&'static str]) -> Vec<(usize, &'static str)> {
    let mut found = Vec::new();
    for (number, line) in (1..).zip(without_tests(text).lines()) {
        let names = banned.iter().filter(|name| code_of(line).contains(**name));
        found.extend(names.map(|name| (number, *name)));
    }
    found
}

/// Describes each use of a banned name in the product code below `folder`.
fn uses_of(folder: &str, banned: &[&'static str]) -> Vec<String> {
    let files = files_under(&[folder], "rs");
    assert!(!files.is_empty(), "{folder} has no files");
    let is_product =
        |path: &String| !path.starts_with("src/pdf/tests/") && !path.ends_with("/build.rs");
    let mut uses = Vec::new();
    for path in files.into_iter().filter(is_product) {
        for (line, name) in banned_names(&read(&path), banned) {
            uses.push(format!("{path}:{line}: must not use `{name}`"));
        }
    }
    uses
}

/// Returns the names in one table of a manifest.
fn dependencies(manifest: &str, table: &str) -> Vec<String> {
    let manifest: toml::Table = toml::from_str(&read(manifest)).unwrap();
    let table = manifest.get(table).and_then(toml::Value::as_table);
    table.map(|table| table.keys().cloned().collect()).unwrap_or_default()
}

#[test]
fn crates_use_no_banned_name() {
    assert_clean(&BANNED.map(|(folder, banned)| uses_of(folder, banned)).concat());
}

#[test]
fn only_the_command_line_prints() {
    let mut uses = uses_of("src", &[" println!", " print!"]);
    uses.retain(|found| !found.starts_with("src/cli/") && !found.starts_with("src/testkit/"));
    assert_clean(&uses);
}

#[test]
fn confined_dependencies_stay_in_their_crates() {
    let manifests = files_under(&["src"], "toml");
    for (name, allowed) in CONFINED {
        let has_it =
            |manifest: &&String| dependencies(manifest, "dependencies").iter().any(|it| it == name);
        let users: Vec<_> = manifests
            .iter()
            .filter(has_it)
            .filter_map(|manifest| manifest.split('/').nth(1))
            .collect();
        assert_eq!(users, allowed, "the crates that depend on {name}");
    }
}

#[test]
fn nondeterminism_is_found_in_the_domain() {
    let in_function =
        |body: &str| banned_names(&format!("fn f() {{\n{body}\n}}"), NONDETERMINISTIC);
    let found =
        |line: &str| in_function(line).into_iter().map(|(_, name)| name).collect::<Vec<_>>();
    assert_eq!(found("use std::collections::HashMap;"), ["HashMap"]);
    assert_eq!(
        found("let seen: std::collections::HashSet<OrderId> = Default::default();"),
        ["HashSet"]
    );
    assert_eq!(found("let share = issued as f64 / capacity as f64;"), ["f64"]);
    assert_eq!(found("fn share(part: f32) {}"), ["f32"]);
    assert_eq!(found("let now = std::time::SystemTime::now();"), ["SystemTime"]);
    assert_eq!(found("let start = std::time::Instant::now();"), ["Instant"]);
    assert_eq!(found("let dice: u8 = rand::random();"), ["rand::"]);
    assert_eq!(in_function("let at = clock::unix_ms();"), [(2, "clock::")]);
    // Comments and tests may use them.
    assert_eq!(found("let sorted = 1; // a HashMap has no order"), Vec::<&str>::new());
    assert_eq!(
        found("#[cfg(test)]\nmod tests { use std::collections::HashMap; }"),
        Vec::<&str>::new()
    );
}

#[test]
fn drill_tool_does_not_link_the_product() {
    let is_product =
        |name: &String| name.starts_with("stampede") && !name.starts_with("stampede-chaos");
    let mut manifests = files_under(&["chaos/src"], "toml");
    manifests.push("chaos/Cargo.toml".to_owned());
    for manifest in manifests {
        for table in ["dependencies", "dev-dependencies", "build-dependencies"] {
            let found = dependencies(&manifest, table).into_iter().find(is_product);
            assert_eq!(found, None, "{manifest} depends on the product");
        }
    }
}
