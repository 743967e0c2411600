//! Dependency direction: each layer uses only the layers below it, and the drill tool uses none.

use super::source::{assert_clean, files_under, read, without_tests};

/// Names that only the command line may use: it alone knows the arguments, and prints.
const COMMAND_LINE: [&str; 6] =
    ["crate::cli", "clap::", " println!", " print!", "indicatif", "comfy_table"];

/// Further names that the code of each layer must not use.
const LAYERS: [(&str, &[&str]); 8] = [
    (
        "src/domain",
        &[
            "crate::storage",
            "crate::consensus",
            "crate::transport",
            "crate::operations",
            "crate::input",
            "crate::reconciliation",
            "crate::proto",
            "crate::clock",
            "tokio",
            "tonic",
            "rocksdb",
            "openraft",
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
        ],
    ),
    (
        "src/storage",
        &[
            "crate::consensus",
            "crate::transport",
            "crate::operations",
            "crate::input",
            "crate::reconciliation",
            "openraft",
            "tonic::",
        ],
    ),
    (
        "src/consensus",
        &[
            "crate::transport",
            "crate::operations",
            "crate::reconciliation",
            "rocksdb",
            "tonic::",
            // Time and tasks come from the runtime, which may be a simulated one.
            "tokio::spawn",
            "tokio::time",
            "tokio::select",
            "Instant::now",
        ],
    ),
    ("src/transport", &["crate::operations", "crate::reconciliation", "rocksdb", "openraft::"]),
    ("src/operations", &["crate::reconciliation", "rocksdb::", "openraft::"]),
    (
        "src/input",
        &[
            "crate::storage",
            "crate::consensus",
            "crate::transport",
            "crate::operations",
            "crate::reconciliation",
            "crate::proto",
            "tokio",
            "tonic::",
        ],
    ),
    (
        "src/reconciliation",
        &[
            "crate::storage",
            "crate::consensus",
            "crate::transport",
            "crate::operations",
            "tokio",
            "tonic::",
        ],
    ),
    ("src/cli", &["rocksdb::", "openraft::"]),
];

/// Returns the part of a line before its comment. No string of ours contains `//` and a banned
/// name.
fn code_of(line: &str) -> &str {
    line.split("//").next().unwrap_or("")
}

/// Returns each use of a banned name outside tests, with its line number.
fn banned_names(text: &str, banned: &[&'static str]) -> Vec<(usize, &'static str)> {
    let mut found = Vec::new();
    let mut planted = false;
    for (number, line) in (1..).zip(without_tests(text).lines()) {
        // A planted bug breaks the rules on purpose, in the line after its feature gate.
        let excused = std::mem::replace(&mut planted, line.contains("feature = \"planted-bugs\""));
        let names = banned.iter().filter(|name| !excused && code_of(line).contains(**name));
        found.extend(names.map(|name| (number, *name)));
    }
    found
}

#[test]
fn each_layer_uses_only_lower_layers() {
    let mut violations = Vec::new();
    for (layer, banned) in LAYERS {
        let files = files_under(&[layer], "rs");
        assert!(!files.is_empty(), "{layer} has no files");
        let banned = [banned, if layer == "src/cli" { &[] } else { &COMMAND_LINE }].concat();
        for path in files {
            let found = banned_names(&read(&path), &banned).into_iter();
            violations.extend(
                found.map(|(line, name)| format!("{path}:{line}: {layer} must not use `{name}`")),
            );
        }
    }
    assert_clean(&violations);
}

#[test]
fn documents_never_reach_the_code_of_a_node() {
    let of_nodes = LAYERS.map(|(layer, _)| layer).into_iter().filter(|layer| *layer != "src/cli");
    let mut rules: Vec<_> =
        of_nodes.map(|layer| (layer, vec!["crate::pdf", "crate::sealer", "lopdf"])).collect();
    let of_ledger = ["crate::storage", "crate::consensus", "crate::reconciliation"];
    // The crate, and not `ring::rand`: ring's RSA takes a generator that PKCS#1 v1.5 never uses.
    let impure = [
        "crate::sealer",
        "crate::operations",
        "crate::transport",
        "crate::clock",
        "tokio",
        " rand::",
        "std::fs",
    ];
    rules.push(("src/sealer", [&COMMAND_LINE[..], &of_ledger, &["lopdf"]].concat()));
    rules.push(("src/pdf", [&COMMAND_LINE[..], &of_ledger, &impure].concat()));
    let mut violations = Vec::new();
    for (layer, banned) in rules {
        for path in files_under(&[layer], "rs")
            .into_iter()
            .filter(|path| !path.starts_with("src/pdf/tests/"))
        {
            let found = banned_names(&read(&path), &banned).into_iter();
            violations.extend(
                found.map(|(line, name)| format!("{path}:{line}: {layer} must not use `{name}`")),
            );
        }
    }
    assert_clean(&violations);
}

#[test]
fn nondeterminism_is_found_in_the_domain() {
    let [(layer, banned), ..] = LAYERS;
    assert_eq!(layer, "src/domain");
    let in_function = |body: &str| banned_names(&format!("fn f() {{\n{body}\n}}"), banned);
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
    // Comments, tests and the line of a planted bug may use them.
    assert_eq!(found("let sorted = 1; // a HashMap has no order"), Vec::<&str>::new());
    assert_eq!(
        found("#[cfg(test)]\nmod tests { use std::collections::HashMap; }"),
        Vec::<&str>::new()
    );
    assert_eq!(
        in_function(
            "#[cfg(feature = \"planted-bugs\")]\nlet at = crate::clock::unix_ms();\nlet b = \
             crate::clock::unix_ms();"
        ),
        [(4, "crate::clock")]
    );
}

#[test]
fn drill_tool_does_not_link_the_product() {
    let manifest = read("chaos/Cargo.toml");
    assert!(
        !manifest.contains("\nstampede =") && !manifest.contains("\nstampede."),
        "chaos must not depend on stampede"
    );
    // `use stampede::v1` is the generated client.
    let layers = [
        "stampede::domain",
        "stampede::storage",
        "stampede::consensus",
        "stampede::transport",
        "stampede::operations",
    ];
    let uses_the_library = |path: &String| {
        read(path).lines().any(|line| layers.iter().any(|layer| code_of(line).contains(layer)))
    };
    let users = files_under(&["chaos/src"], "rs").into_iter().filter(uses_the_library);
    assert_clean(
        &users.map(|path| format!("{path}: uses the product's library")).collect::<Vec<_>>(),
    );
}

#[test]
fn library_header_shows_the_same_layers() {
    let header = read("src/lib.rs");
    assert!(header.contains("cli ─► operations ─► transport ─► consensus ─► storage ─► domain"));
    assert!(header.contains("cli ─► reconciliation ─► input ─► domain"));
}
