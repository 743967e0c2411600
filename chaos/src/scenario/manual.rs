//! The manual's tables of scenario keys and fault kinds, which `make generate` writes.
//!
//! Each description is the doc comment of a field or an action, so write those comments for users.
//! A field whose comment opens with "See" is described elsewhere, and gets no row.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};
use stampede_chaos_util::manual::assert_table_is_current;

use crate::{ActionKind, Alerts, DisasterKind, FaultTarget, Mechanism, Scenario, derived};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");
const KEYS_PAGE: &str = "docs/reference/scenario-keys.md";
const FAULTS_PAGE: &str = "docs/drills/faults.md";

/// A scenario with every table, but only the required keys. Parsing it gives the defaults.
const SKELETON: &str = r#"
name = ""
hypothesis = ""
phases.faults = "1s"
disaster = {}
refunds = {}
documents = {}
portals = { flood = {}, webhooks = {} }
surge = {}
balancer.purchases = {}
guards = { real_traffic = {}, money_at_risk = { above_idr = 1, lasts = "1s" } }

[traffic]
bulk = {}
series = [{ code = "", first_number = 1, capacity = 1, face_value_idr = 1, share = "1%" }]

[faults]
random = [{ kind = "bridge", count = 1 }]
at = [{ kind = "bridge", at = "1s", packets = {} }]
when = [{ times = 1, state.entries_behind.at_least = 1, faults = [{ kind = "bridge" }] }]
"#;

/// The source of the modules that define a scenario's tables.
fn source() -> String {
    let folders = [CRATE.to_owned(), format!("{CRATE}/traffic")];
    let entries = folders.iter().flat_map(|folder| fs::read_dir(folder).unwrap());
    let files = entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "rs"));
    files.map(|path| fs::read_to_string(path).unwrap()).collect()
}

/// Returns each member of `item`, such as `pub struct Bulk`, as its line and its doc comment. The
/// list is empty if there is no such item.
fn members<'a>(source: &'a str, item: &str) -> Vec<(&'a str, String)> {
    let opening = format!("{item} {{");
    let body = source.lines().skip_while(|line| *line != opening).skip(1);

    let mut members = Vec::new();
    let mut comment = Vec::new();
    for line in body.take_while(|line| *line != "}").map(str::trim) {
        if let Some(text) = line.strip_prefix("///") {
            comment.push(text.trim());
        } else if let Some(member) = line.strip_suffix(',') {
            members.push((member, comment.join(" ")));
            comment.clear();
        }
    }
    members
}

fn row(name: &str, value: &str, comment: &str) -> String {
    assert!(!comment.is_empty(), "`{name}` needs a doc comment, which the manual shows");
    format!("| `{name}` | {value} | {comment} |\n")
}

fn assert_table(page: &str, name: &str, header: &str, rows: &str) {
    assert_table_is_current(
        &format!("{CRATE}/../../../{page}"),
        &format!("<!-- {name}: written by `make generate` -->"),
        &format!("<!-- /{name} -->"),
        &format!("\n\n| {header} |\n|---|---|---|\n{rows}\n"),
    );
}

/// Checks the tables of the struct `name` and of the structs in it. `given` is its part of the
/// skeleton, `parsed` is the same part with the defaults, and `derived` has those that features
/// change.
fn assert_keys(source: &str, name: &str, given: &Value, parsed: &Value, derived: &Value) {
    // The first entry of a list stands for all.
    let given = given.get(0).unwrap_or(given);
    let parsed = parsed.get(0).unwrap_or(parsed);
    assert!(parsed.is_object(), "SKELETON needs a table for `{name}`");

    let mut rows = String::new();
    for (field, comment) in members(source, &format!("pub struct {name}")) {
        if comment.starts_with("See ") {
            continue;
        }

        let (declaration, field_type) = field.split_once(": ").unwrap();
        let key = declaration.rsplit(' ').next().unwrap();
        let is_text = field_type.contains("FaultKind") || field_type.contains("Lasts");
        let inner_type = field_type.trim_end_matches('>').rsplit('<').next().unwrap();
        if !is_text && source.contains(&format!("pub struct {inner_type} {{")) {
            assert_keys(source, inner_type, &given[key], &parsed[key], &derived[key]);
            continue;
        }

        let mut default = match &parsed[key] {
            _ if !given[key].is_null() => "required".to_owned(),
            Value::Null if field_type == "bool" => "`false`".to_owned(),
            Value::Null => "none".to_owned(),
            value => format!("`{value}`"),
        };
        if !derived[key].is_null() {
            default += ", or [derived](#derived-defaults)";
        }
        rows += &row(key, &default, &comment);
    }

    if !rows.is_empty() {
        assert_table(KEYS_PAGE, name, "key | default | meaning", &rows);
    }
}

#[test]
fn generated_scenario_keys_are_current() {
    let source = source();
    let given: Value = toml::from_str(SKELETON).unwrap();
    let mut scenario: Scenario = toml::from_str(SKELETON).unwrap();
    let mut parsed = json!(scenario);
    // An empty `[alerts]` is not serialised.
    parsed["alerts"] = json!(Alerts::default());
    // Only this kind of disaster derives its floors.
    scenario.disaster.as_mut().unwrap().kind = DisasterKind::LoseMajority;
    let derived = json!(derived::all(&scenario));

    for (name, path) in [
        ("Scenario", ""),
        ("Parameters", "/faults/at"),
        ("Threshold", "/faults/when/0/state/entries_behind"),
    ] {
        let [given, parsed] = [&given, &parsed].map(|whole| whole.pointer(path).unwrap());
        assert_keys(&source, name, given, parsed, &derived);
    }
}

#[test]
fn generated_measures_are_current() {
    let source = source();
    let mut rows = String::new();
    for (variant, comment) in members(&source, "pub enum Measure") {
        let mut key = String::new();
        for letter in variant.chars() {
            if letter.is_uppercase() && !key.is_empty() {
                key.push('_');
            }
            key.push(letter.to_ascii_lowercase());
        }
        rows += &row(&key, "none", &comment);
    }

    assert_table(KEYS_PAGE, "Measure", "key | default | meaning", &rows);
}

/// The table that lists this action.
fn table_of(action: ActionKind) -> &'static str {
    match action.mechanism() {
        _ if action.is_mistake() => "mistakes",
        _ if action.is_never_undone() => "upgrades",
        _ if action.loses_disk() => "corruption",
        Mechanism::Processes | Mechanism::Pauses | Mechanism::Sealers => "processes",
        Mechanism::Links => "network",
        Mechanism::Firewall => "firewall",
        Mechanism::Disks => "disks",
        Mechanism::Files => "corruption",
        Mechanism::Clocks | Mechanism::CrashPoints => "controls",
        Mechanism::Processors | Mechanism::Memory | Mechanism::Descriptors => "limits",
        Mechanism::Provider => "provider",
    }
}

#[test]
fn generated_actions_are_current() {
    let mut tables: BTreeMap<&str, String> = BTreeMap::new();
    for action in ActionKind::ALL {
        let description = action.description();
        let describe = |(target, nodes): &(FaultTarget, u16)| match nodes {
            0 => target.name().to_owned(),
            _ => format!("{} ({nodes})", target.name()),
        };
        let targets: Vec<String> = description.targets.iter().map(describe).collect();

        let name = description.spelling.replace('*', "…");
        let rows = tables.entry(table_of(*action)).or_default();
        rows.push_str(&row(&name, &targets.join(", "), description.text.trim()));
    }

    for (name, rows) in tables {
        assert_table(FAULTS_PAGE, name, "action | targets | what it does", &rows);
    }
}
