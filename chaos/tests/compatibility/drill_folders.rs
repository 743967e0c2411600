//! Drill folders that a release wrote: `show`, `list`, `diff` and `recheck` read them and reach the
//! same result.

use serde_json::{Map, Value, json};
use stampede_chaos_commands::runs::{self, PastRun};
use stampede_chaos_commands::shrink::FailedRun;

use crate::support::json::assert_same_values;
use crate::{feature_drills, tool};

/// The part of a verdict that follows from the evidence alone: no wording, and no duration of the
/// check itself.
fn outcome(verdict: &Value) -> Value {
    let findings = |list: &str, key: &str| -> Map<String, Value> {
        let result = |finding: &Value| {
            // A check may come to cover more, so only its having run is compared.
            let has_run = (finding["checked"] != 0).then_some(("has_run".to_owned(), json!(true)));
            Value::Object(
                has_run
                    .into_iter()
                    .chain([("violations".to_owned(), finding["violations"].clone())])
                    .collect(),
            )
        };
        let entries = verdict[list].as_array().unwrap().iter();
        entries
            .map(|finding| (finding[key].as_str().unwrap().to_owned(), result(finding)))
            .collect()
    };
    let mut outcome = json!({"invariants": findings("invariants", "id"), "failures_2024": findings("failures_2024", "name")});
    for key in [
        "verdict",
        "scenario",
        "seed",
        "orders_issued",
        "faults",
        "leader_kills",
        "calls",
        "write_pause_ms",
    ] {
        outcome[key] = verdict[key].clone();
    }
    outcome
}

#[test]
fn a_released_drill_reads_back_as_it_was_stored() {
    for drill in tool::released_drills() {
        let folder = drill.path();
        let released = tool::read_json(&folder.join("run/verdict.json"));
        assert_same_values(
            "show",
            &json!({"exit": 0, "verdict": released}),
            &tool::json(folder, "show run"),
        );

        let row = json!({"scenario": "short", "seed": 1, "verdict": "held", "exit": 0, "orders_per_s": released["orders_per_s"]});
        assert_same_values("list", &json!([row]), &tool::json(folder, "list ."));
        assert_same_values(
            "diff",
            &json!({"differences": []}),
            &tool::json(folder, "diff run run"),
        );
        for as_table in ["show run", "list .", "diff run run"] {
            tool::succeed(folder, as_table);
        }
    }
}

#[test]
fn a_released_drill_gets_the_same_verdict_again() {
    for drill in tool::released_drills() {
        let verdict = drill.path().join("run/verdict.json");
        let released = tool::read_json(&verdict);
        std::fs::remove_file(&verdict).unwrap();
        tool::succeed(drill.path(), "recheck run");
        assert_same_values("recheck", &outcome(&released), &outcome(&tool::read_json(&verdict)));
    }
}

#[test]
fn a_released_drill_is_exported_with_the_calls_that_its_verdict_counted() {
    for drill in tool::released_drills() {
        let text = tool::succeed(drill.path(), "export run");
        let lines: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let released = tool::read_json(&drill.path().join("run/verdict.json"));
        for kind in ["written", "read", "refused", "not_done", "unknown"] {
            let calls = lines
                .iter()
                .filter(|line| line["type"] == "call" && line["response"]["type"] == kind);
            assert_eq!(json!(calls.count()), released["calls"][kind], "{kind}");
        }
        let end = json!({"type": "end", "complete": true, "calls": released["calls"]["total"], "problems": []});
        assert_eq!(lines.last(), Some(&end));
        assert!(lines.iter().any(|line| line["type"] == "fault"
            && line["kind"] == "kill-leader"
            && line["stage"] == "effective"));
    }
}

#[test]
fn a_released_drill_of_each_feature_reads_back_and_gets_the_same_verdict_again() {
    for drills in feature_drills::released() {
        let folder = drills.path();
        for run in feature_drills::runs(folder) {
            let verdict = folder.join(&run).join("verdict.json");
            let released = tool::read_json(&verdict);
            let show = format!("show {run}");
            assert_same_values(&show, &json!({"verdict": released}), &tool::json(folder, &show));

            std::fs::remove_file(&verdict).unwrap();
            let recheck = format!("recheck {run}");
            let output = tool::run(folder, &recheck);
            assert!(verdict.exists(), "`{recheck}` wrote no verdict: {output:?}");
            assert_same_values(&recheck, &outcome(&released), &outcome(&tool::read_json(&verdict)));
        }
    }
}

#[test]
fn shrink_reads_every_released_drill() {
    let of_features = feature_drills::released();
    let short = tool::released_drills();

    for drills in of_features.iter().chain(&short) {
        for run in feature_drills::runs(drills.path()) {
            let mut run = PastRun::read(runs::find(&drills.path().join(run)).unwrap()).unwrap();
            run.facts.exit = Some(1);
            FailedRun::read(&run).unwrap();
        }
    }
}
