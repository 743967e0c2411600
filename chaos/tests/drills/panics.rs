//! A short drill whose nodes panic.

use serde_json::Value;

use crate::scenarios_hold::base;
use crate::support::requires::has_drill_controls;
use crate::support::{run_command, verdict};

#[test]
fn first_sentence_quotes_a_panic() {
    if !has_drill_controls() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    // If every node dies, only this guard ends the run, and a busy machine multiplies its time.
    let scenario = base().phases("1s", "10s", "2s").with("guards.no_contact = '10s'");

    // The nodes inherit these variables, and panic at their first snapshot.
    let output = run_command(&scenario.to_string(), folder.path())
        .env("STAMPEDE_CRASH_POINT", "snapshot.build.before_manifest")
        .env("STAMPEDE_CRASH_BY_PANIC", "1")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");

    let verdict: Value = verdict::read(&folder.path().join("run"));
    let sentence = verdict["explanation"]["sentence"].as_str().unwrap();
    for part in ["defect", "panicked at src/storage/", "planted at snapshot.build"] {
        assert!(sentence.contains(part), "{sentence}");
    }
}
