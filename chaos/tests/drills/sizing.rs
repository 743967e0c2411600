//! `traffic.times_capacity`: a drill measures the cluster, scales its load, and reports both rates.

use stampede_chaos_checks::verdict::Verdict;

use crate::support::run_folder::{html_report, run_facts};
use crate::support::scenario::ScenarioBuilder;
use crate::support::{machine, node_program, run_command, verdict};

/// No machine serves this upper limit, and no election meets this bound on the first write.
fn scenario() -> ScenarioBuilder {
    let traffic = r#"
        [traffic]
        orders = "100000/s"
        times_capacity = 0.2
        accounts = 1000
        payment_window = "2s"
        series = [{ code = "EM1", first_number = 1, capacity = 10000000, face_value_idr = 10000, share = "100%" }]
    "#;
    ScenarioBuilder::new(
        "sized",
        "a drill that fits the machine is safe, and misses an impossible objective",
    )
    .phases("1s", "3s", "1s")
    .steady_traffic()
    .with(traffic)
    .required_fault("kill-leader", "100ms", "200ms")
    .with("bounds.first_success = '1ms'")
}

#[test]
fn load_scales_to_capacity_and_missed_objectives_exit_0() {
    machine::reserve();
    node_program();
    let folder = tempfile::tempdir().unwrap();
    let mut command = run_command(&scenario().to_string(), folder.path());
    let output = command.args(["--fail-on", "safety"]).output().unwrap();
    let [printed, progress] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(0), "{progress}\n{printed}");

    let run = folder.path().join("run");
    let facts = run_facts(&run);
    let verdict: Verdict = verdict::read(&run);
    let sizing = verdict.sizing.unwrap();
    assert_eq!(
        (sizing.orders_per_s, sizing.orders_per_s_max),
        ((sizing.capacity_per_s / 5).max(1), 100_000)
    );
    assert_eq!(facts.plan["buyers"], 5 * sizing.orders_per_s, "five seconds of arrivals");
    let report = html_report(&run);
    for text in [&progress, &printed, &report] {
        assert!(
            text.contains(&format!("measured capacity of {} orders/s", sizing.capacity_per_s)),
            "{text}"
        );
    }

    assert!(verdict.only_objectives_failed().is_some(), "{printed}");
    assert_eq!(facts.exit, Some(0));
    assert!(facts.command.ends_with("--fail-on safety"), "{}", facts.command);
}
