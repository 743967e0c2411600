//! Keys and types of `verdict.json` and of `-o json`. The input is a released drill, so the output
//! does not depend on timing.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::contract::Facts;
use crate::support::json;
use crate::{feature_drills, tool};

fn keys_after_recheck(folder: &Path) -> Facts {
    tool::run(folder, "recheck run");
    let mut keys = json::keys("verdict.json", &tool::read_json(&folder.join("run/verdict.json")));
    keys.extend(json::keys("show", &tool::json(folder, "show run")));
    keys.extend(json::keys("list", &tool::json(folder, "list .")));
    keys
}

/// A short drill has no footprints and no violation with a log index, so these are put into its
/// verdict and read back.
fn rare_keys(folder: &Path) -> Facts {
    let path = folder.join("run/verdict.json");
    let mut verdict = tool::read_json(&path);
    verdict["footprints"] = json!([{"node": 1, "resource": "memory_kib", "medians": [1, 2, 3]}]);
    verdict["invariants"][0]["shown"] =
        json!([{"text": "a violation", "ops": [1], "log_index": 1}]);
    std::fs::write(path, verdict.to_string()).unwrap();
    json::keys("verdict.json", &tool::json(folder, "show run")["verdict"])
}

#[test]
fn released_keys_are_printed() {
    let mut today = Facts::new();
    for (held, violated) in tool::released_drills().iter().zip(&tool::released_drills()) {
        today.extend(keys_after_recheck(held.path()));
        // Some keys appear only with a violation, an open question or a goodput bound.
        tool::edit_facts(violated.path(), |facts| {
            tool::change_serial_key(facts);
            tool::require_more_kills(facts);
            facts["bounds"]["goodput_share"] = 0.5.into();
            facts["problems"] = ["a problem"].into();
            facts["seed"] = 2.into();
        });
        today.extend(keys_after_recheck(violated.path()));
        today.extend(json::keys(
            "diff",
            &tool::json(held.path(), &format!("diff run {}/run", violated.path().display())),
        ));
        today.extend(rare_keys(violated.path()));
    }
    today.extend(json::keys("scenarios", &tool::json(Path::new("."), "scenarios")));
    json::check_keys("json-output.txt", &today);
}

#[test]
fn released_keys_are_exported() {
    let mut today = Facts::new();
    let mut export = |folder: &Path, run: &str| {
        for line in tool::succeed(folder, &format!("export {run}")).lines() {
            let line: Value = serde_json::from_str(line).unwrap();
            today.extend(json::keys(line["type"].as_str().unwrap(), &line));
        }
    };
    for drill in tool::released_drills() {
        export(drill.path(), "run");
    }
    for drills in feature_drills::released() {
        feature_drills::runs(drills.path()).iter().for_each(|run| export(drills.path(), run));
    }
    json::check_keys("export.txt", &today);
}
