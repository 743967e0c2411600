//! The guards of a drill on a cluster with customers.

use std::io::Write as _;

use super::live::{LiveCluster, scenario};
use super::*;

const MAJORITY: &str = "[faults]\nat = [{ kind = 'kill-majority', at = '100ms', lasts = '50s' }]\n\
                        [guards]\nreal_traffic = { lasts = '3s' }\n";

#[track_caller]
fn assert_ends(output: &Output, code: i32, expected: &str) {
    assert!(output.status.code() == Some(code) && text(output).contains(expected), "{}", text(output));
}

/// Runs the command on a terminal, at which the user types `answer`.
fn at_a_terminal(mut command: Command, answer: &str) -> Output {
    let terminal = nix::pty::openpty(None, None).unwrap();
    let mut keyboard = std::fs::File::from(terminal.master);
    writeln!(keyboard, "{answer}").unwrap();
    command.stdin(terminal.slave).output().unwrap()
}

#[test]
fn run_starts_only_on_a_healthy_cluster_whose_name_was_given() {
    let _machine = shared();
    let live = LiveCluster::start(node_program().to_str().unwrap());
    let run = |flags: &[&str]| {
        let mut command = live.0.run_scenario(&scenario("1s", ""), "run");
        command.args(flags);
        command
    };
    let unconfirmed = run(&[]).output().unwrap();
    assert_ends(&unconfirmed, 64, "pass --confirm found");
    assert_ends(&unconfirmed, 64, "3 nodes of the live cluster \"found\"");
    assert_ends(&run(&["--confirm", "staging"]).output().unwrap(), 64, "is named \"found\", not \"staging\"");
    assert_ends(&at_a_terminal(run(&[]), "y"), 64, "not \"y\"");
    live.cli("drain 2");
    assert_ends(&run(&["--confirm", "found"]).output().unwrap(), 4, "node 2 is drained");
    assert!(!live.0.root.join("run").exists());

    let output = at_a_terminal(run(&["--allow-unhealthy"]), " found ");
    assert_eq!(verdict::broken(&live.0.root.join("run")), Vec::<String>::new(), "{}", text(&output));
}

#[test]
fn majority_is_taken_only_if_allowed_and_is_given_back_when_customers_suffer() {
    let _machine = shared();
    let live = LiveCluster::start(node_program().to_str().unwrap());
    let run = |name: &str, flags: &[&str]| {
        live.0.run_scenario(&scenario("55s", MAJORITY), name).args(["--confirm", "found"]).args(flags).output().unwrap()
    };
    assert_ends(&run("refused", &[]), 4, "would leave 1 of 3 nodes");
    assert!(!live.0.root.join("refused/commands.log").exists(), "no fault was injected");

    let (output, _) = live.with_customer(|| run("allowed", &["--allow-majority-loss"]));
    assert_ends(&output, 4, "real calls failed or took over 1 s; above 20% for 3s");
    assert!(live.0.runs() && pending(&live.0.root.join("allowed")).unwrap().is_empty());
    live.cli("health --wait");
}
