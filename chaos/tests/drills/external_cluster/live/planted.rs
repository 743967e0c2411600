//! Live drills of nodes with a planted bug. `make planted-bugs` runs them.

use stampede_chaos_checks::verdict::Ruling;

use super::*;

/// Starts a cluster whose nodes are sound until they restart after [`plant`]. Bug 17, which they
/// have until then, affects only restores.
fn sound_cluster() -> LiveCluster {
    let bug = "STAMPEDE_PLANTED_BUG=$(cat bug 2>/dev/null || echo 17)";
    LiveCluster::start(&format!("env {bug} {}", node_program().display()))
}

fn plant(live: &LiveCluster, bug: u8) {
    std::fs::write(live.0.root.join("bug"), bug.to_string()).unwrap();
}

/// Drills a cluster with real orders, whose nodes have the bug. One of `ids` must be violated.
fn finds_planted_bug(bug: u8, scenario: &str, ids: &[&str]) {
    // The bug could make the purchases of the real orders fail, so it comes after them.
    let live = sound_cluster();
    plant(&live, bug);
    (1..=3).for_each(|node| live.0.control("stop", node));
    live.0.launch();
    live.cli("health --wait");

    let (run, output) = live.drill(scenario, "run");
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    let verdict = verdict_of(&run);
    let violated: Vec<&str> = verdict
        .invariants
        .iter()
        .filter(|it| it.safety_violations() > 0)
        .map(|it| it.id.as_str())
        .collect();
    eprintln!("planted bug {bug} was found by {}", violated.join(" "));
    assert!(
        verdict.drill_id.is_some() && verdict.safety == Some(Ruling::Violated),
        "{}",
        text(&output)
    );
    assert!(ids.iter().any(|id| violated.contains(id)), "{}", text(&output));
}

#[test]
fn bug_1_is_found() {
    let faults = "[faults]\nat = [{ kind = 'isolate-leader', at = '100ms', lasts = '3s' }]";
    finds_planted_bug(1, &scenario("5s", faults), &["V1", "V11"]);
}

#[test]
fn bug_2_is_found() {
    let faults = "[faults]\nat = [{ kind = 'kill-follower', at = '100ms', lasts = '4s' \
                  }]\n[required]\nsnapshot_installs = 1";
    finds_planted_bug(2, &scenario("7s", faults), &["V2", "V4", "V13"]);
}

#[test]
fn bug_3_is_found() {
    // The kill follows a snapshot, because the replay of the log restores all later payments.
    let faults = "[faults]\nat = [{ kind = 'kill-leader', at = '5s', lasts = '200ms' }]";
    finds_planted_bug(3, &scenario("7s", faults), &["V1", "V7", "V8", "V13"]);
}

#[test]
fn bug_18_is_found_in_the_requests_of_an_earlier_drill() {
    let live = sound_cluster();
    live.drill_safely(&scenario("1s", ""), "sound");
    plant(&live, 18);
    let (run, output) = live.drill(
        &scenario("3s", "[faults]\nat = [{ kind = 'kill-all', at = '100ms', lasts = '200ms' }]"),
        "run",
    );
    assert!(
        verdict_of(&run).invariants.iter().any(|it| it.id == "V27" && it.violations > 0),
        "{}",
        text(&output)
    );
}
