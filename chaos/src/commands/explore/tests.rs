//! Tests of what follows a run: the removal of its folder, or a shrink.

use serde_json::json;
use stampede_chaos_checks::Finding;
use stampede_chaos_checks::verdict::Calls;
use stampede_chaos_faults::plan::plan;
use stampede_chaos_history::{HistoryWriter, RunClock, RunFacts};

use super::*;

/// Writes the folder of a run without calls. Its violation, if any, is of V1.
fn write_run(root: &Path, exit: Exit) -> RunResult {
    let folder = RunFolder::create(root).unwrap();
    let (scenario, text) = Scenario::load("smoke").unwrap();
    fs::write(folder.scenario(), text).unwrap();
    let plan = serde_json::to_value(plan(&scenario, 1)).unwrap();
    RunFacts { exit: Some(exit as u8), plan, ..RunFacts::default() }.write(&folder).unwrap();
    let (writer, recorder) = HistoryWriter::create(&folder.history(), RunClock::start()).unwrap();
    drop(recorder);
    writer.finish().unwrap();

    let mut finding = Finding::new("V1", "");
    finding.violations = u64::from(exit == Exit::Violated);
    let verdict = json!({
        "schema": 1, "verdict": "held", "scenario": "smoke", "seed": 1, "orders_issued": 0,
        "orders_per_s": 0, "faults": { "kill-all": 2 }, "leader_kills": 0,
        "write_pause_ms": { "count": 0 }, "invariants": [finding], "calls": Calls::default(),
        "traffic_s": 0, "judged_in_ms": 0, "command": "", "versions": {},
    });
    fs::write(folder.verdict(), verdict.to_string()).unwrap();
    let verdict = Some(serde_json::from_value(verdict).unwrap());
    RunResult { verdict, ..RunResult::new(exit) }
}

fn with_explorer(shrinks: bool, test: impl FnOnce(&mut Explorer<'_>, &Path)) {
    let out = tempfile::tempdir().unwrap();
    let options = Options {
        binaries: Binaries::sound("no-node".into(), "no-tool".into()),
        first_seed: None,
        seeds: None,
        time_max: None,
        shrinks,
        out: out.path().to_owned(),
    };
    let interrupt = Interrupt::never();
    let mut explorer = Explorer {
        options: &options,
        interrupt: &interrupt,
        revision: "unknown",
        summary: Summary::new(1),
        shrunk: BTreeSet::new(),
    };
    test(&mut explorer, &out.path().join("run"));
}

/// The folder has no scenario, so a shrink fails before it starts a drill.
fn tries_to_shrink(explorer: &mut Explorer<'_>, folder: &Path, result: &RunResult) -> bool {
    fs::remove_file(folder.join("scenario.toml")).unwrap();
    let Err(error) = explorer.follow_up(folder, result) else { return false };
    assert!(error.to_string().starts_with("shrinking"), "{error:#}");
    true
}

#[test]
fn only_a_run_that_held_is_counted_and_removed() {
    for exit in [Exit::Held, Exit::Violated, Exit::Inconclusive, Exit::Guarded, Exit::Residue] {
        with_explorer(false, |explorer, folder| {
            explorer.follow_up(folder, &write_run(folder, exit)).unwrap();
            assert_eq!(folder.exists(), exit != Exit::Held, "{exit:?}");
            let summary = serde_json::to_value(&explorer.summary).unwrap();
            assert_eq!(summary["faults"]["kill-all"]["runs"], u64::from(exit == Exit::Held));
        });
    }
}

#[test]
fn only_a_violation_is_shrunk_and_only_on_request() {
    for (exit, shrinks, expected) in [
        (Exit::Violated, true, true),
        (Exit::Violated, false, false),
        (Exit::Inconclusive, true, false),
        (Exit::Held, true, false),
    ] {
        with_explorer(shrinks, |explorer, folder| {
            let result = write_run(folder, exit);
            assert_eq!(tries_to_shrink(explorer, folder, &result), expected, "{exit:?}");
        });
    }
}

#[test]
fn same_violation_is_not_shrunk_twice() {
    with_explorer(true, |explorer, folder| {
        explorer.shrunk.insert(BTreeSet::from(["V1".to_owned()]));
        explorer.follow_up(folder, &write_run(folder, Exit::Violated)).unwrap();
        assert!(!with_suffix(folder, "-shrink").exists());
    });
}

#[test]
fn leftovers_stop_the_exploration_even_after_a_violation() {
    for exit in [Exit::Residue, Exit::Violated] {
        with_explorer(true, |explorer, folder| {
            let mut result = write_run(folder, exit);
            result.notes.push("node 2 still runs".to_owned());
            assert!(!tries_to_shrink(explorer, folder, &result));
            assert_eq!(explorer.summary.exit(), Exit::Residue);
        });
    }
}
