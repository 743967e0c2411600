//! Runs an alert test against only the rules that it depends on.
//!
//! promtool evaluates every rule at every step of every case, and most of that time would go to
//! rules that the test never looks at.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

use super::files::{folder, promtool, read};

const RULE_FILES: [&str; 2] = ["rules.yml", "alerts.yml"];

pub fn test_rules(test: &Path) -> Output {
    let text = read(test);
    let mut files =
        RULE_FILES.map(|name| yaml_serde::from_str(&read(&folder().join(name))).unwrap());
    prune(&mut files, &text);
    let copy = tempfile::tempdir().unwrap();
    for (name, file) in RULE_FILES.iter().zip(&files) {
        fs::write(copy.path().join(name), yaml_serde::to_string(file).unwrap()).unwrap();
    }
    // The test names the rule files by a relative path.
    let path = copy.path().join("tests").join(test.file_name().unwrap());
    fs::create_dir(path.parent().unwrap()).unwrap();
    fs::write(&path, text).unwrap();
    promtool(&["test", "rules"], &[path])
}

fn name(rule: &Value) -> &str {
    rule["record"].as_str().or(rule["alert"].as_str()).unwrap()
}

fn rule_lists(files: &mut [Value]) -> impl Iterator<Item = &mut Vec<Value>> {
    let groups = files.iter_mut().flat_map(|file| file["groups"].as_array_mut().unwrap());
    groups.map(|group| group["rules"].as_array_mut().unwrap())
}

/// Keeps the rules that are named in `test` or in a rule that is kept. All are kept if one of those
/// selects series without naming their rule.
fn prune(files: &mut [Value], test: &str) {
    let mut unused: Vec<Value> = rule_lists(files).flat_map(|rules| rules.clone()).collect();
    let mut used = test.to_owned();
    while let Some(at) = unused.iter().position(|rule| used.contains(name(rule))) {
        used += &unused.swap_remove(at).to_string();
    }
    if !used.contains("ALERTS") && !used.contains("__name__") {
        rule_lists(files).for_each(|rules| rules.retain(|rule| !unused.contains(rule)));
    }
}

#[test]
fn pruning_keeps_transitive_dependencies() {
    let kept = |test: &str| {
        let mut files = [serde_json::json!({"groups": [{"rules": [
            {"record": "low:sum", "expr": "sum(up)"},
            {"record": "high:sum", "expr": "sum(low:sum)"},
            {"alert": "Down", "expr": "high:sum < 3"},
            {"alert": "Other", "expr": "up == 0"},
        ]}]})];
        prune(&mut files, test);
        rule_lists(&mut files).flatten().map(|rule| name(rule).to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(kept("alertname: Down"), ["low:sum", "high:sum", "Down"]);
    assert_eq!(kept("alertname: Other"), ["Other"]);
    assert_eq!(kept("expr: count(ALERTS)").len(), 4);
}
