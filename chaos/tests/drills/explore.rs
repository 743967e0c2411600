//! The `explore` command as a process.

use std::process::Command;

use serde_json::Value;
use stampede_chaos_scenario::Scenario;

use crate::support::TOOL;

#[test]
fn exploration_goes_on_after_a_failed_run_and_keeps_each_scenario() {
    let folder = tempfile::tempdir().unwrap();
    // This node program exits at once, whatever its arguments.
    let arguments = "explore --first-seed 7 --seeds 2 --node-binary /bin/false --output json";
    let output =
        Command::new(TOOL).args(arguments.split(' ')).current_dir(folder.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", String::from_utf8_lossy(&output.stderr));

    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(summary["next_seed"], 9);
    assert_eq!(summary["rare_paths"]["snapshot-install"]["runs"], 0);
    for (index, seed) in [7, 8].into_iter().enumerate() {
        let run = &summary["runs"][index];
        let file = format!("{}/scenario.toml", run["folder"].as_str().unwrap());
        assert!(run["again"].as_str().unwrap().contains(&format!("run {file} --seed {seed}")));
        let text = std::fs::read_to_string(folder.path().join(file)).unwrap();
        assert_eq!(run["nodes"], Scenario::parse(&text).unwrap().cluster.nodes);
    }
}

#[test]
fn exploration_needs_a_time_or_a_number_of_seeds() {
    for arguments in ["explore", "explore --for 2", "explore --seeds 0"] {
        let output = Command::new(TOOL).args(arguments.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(64), "{arguments}");
    }
}
