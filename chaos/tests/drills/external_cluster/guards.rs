//! The guards of a drill on a cluster with customers.

use std::io::Write as _;

use stampede_chaos_cluster::ClusterFile;
use stampede_chaos_cluster::live::lease::{Lease, LeaseHeld};

use super::live::{LiveCluster, scenario};
use super::*;
use crate::support::customer::buying_during;
use crate::support::until_some;

const MAJORITY: &str = "[faults]\nat = [{ kind = 'kill-majority', at = '100ms', lasts = '50s' \
                        }]\n[guards]\nreal_traffic = { lasts = '3s' }\n";

/// On a busy machine the nodes respond too late to count as a healthy majority, and a drain would
/// be refused. That guard has a test of its own.
const WITHOUT_MAJORITY_GUARD: &str = "--allow-majority-loss";

/// Runs the command on a terminal, at which the user types `answer`.
fn at_a_terminal(mut command: Command, answer: &str) -> Output {
    let terminal = nix::pty::openpty(None, None).unwrap();
    let mut keyboard = std::fs::File::from(terminal.master);
    writeln!(keyboard, "{answer}").unwrap();
    command.stdin(terminal.slave).output().unwrap()
}

/// What a tool that has ended wrote to its standard output.
fn output_of(tool: &mut Killed) -> String {
    std::io::read_to_string(tool.stdout.take().unwrap()).unwrap()
}

#[test]
fn run_starts_only_on_a_healthy_cluster_whose_name_was_given() {
    let live = LiveCluster::without_orders(node_program().to_str().unwrap());
    let run = |flags: &[&str]| {
        let mut command = live.0.run_scenario(&scenario("1s", ""), "run");
        command.args(flags);
        command
    };
    let unconfirmed = run(&[]).output().unwrap();
    assert_ends(&unconfirmed, 64, "pass --confirm found");
    assert_ends(&unconfirmed, 64, "3 nodes of the live cluster \"found\"");
    assert_ends(&unconfirmed, 64, "the nodes keep running, and keep all their data");
    assert!(!text(&unconfirmed).contains("remove"), "{}", text(&unconfirmed));
    assert_ends(
        &run(&["--confirm", "staging"]).output().unwrap(),
        64,
        "is named \"found\", not \"staging\"",
    );
    assert_ends(&at_a_terminal(run(&[]), "y"), 64, "not \"y\"");
    live.cli("drain 2");
    assert_ends(&run(&["--confirm", "found"]).output().unwrap(), 4, "node 2 is drained");
    assert!(!live.0.root.join("run").exists());

    let output = at_a_terminal(run(&["--allow-unhealthy"]), " found ");
    live.0.assert_safe("run", &output);

    let drain = without_faults("1s").required_fault("drain-leader", "100ms", "100ms").to_string();
    let flags = ["--confirm", "found", "--allow-unhealthy", WITHOUT_MAJORITY_GUARD];
    let output = live.0.drill(&drain, "drain", &flags);
    assert!(!output.status.success());
    assert_says(&output, "node 2 is draining");
    assert!(live.has_drained_node(), "the clean-up keeps the operator's drain");
    live.cli("undrain 2");
    assert_one_of_two_drills_runs_and_its_lease_and_drain_end_when_it_is_killed(&live);
}

fn assert_one_of_two_drills_runs_and_its_lease_and_drain_end_when_it_is_killed(live: &LiveCluster) {
    let long_drain =
        without_faults("100s").required_fault("drain-leader", "100ms", "90s").to_string();
    let names = ["one", "other"];
    let root = &live.0.root;
    let commands = names.map(|name| live.0.run_scenario(&long_drain, name));
    let flags = ["--confirm", "found", WITHOUT_MAJORITY_GUARD];
    let mut tools =
        commands.map(|mut command| Killed::spawn(command.args(flags).stdout(Stdio::piped())));
    let refused = until_some("one is refused", || {
        tools.iter_mut().position(|tool| tool.try_wait().unwrap().is_some())
    });
    let run = root.join(names[1 - refused]);
    let holder = format!("process {} on ", tools[1 - refused].id());
    let said = output_of(&mut tools[refused]);
    assert_eq!(tools[refused].wait().unwrap().code(), Some(4), "{said}");
    assert!(
        said.contains(&holder)
            && said.contains("Wait for it to end")
            && !root.join(names[refused]).exists(),
        "{said}"
    );

    until("the leader is drained", || {
        let tool = &mut tools[1 - refused];
        assert!(tool.try_wait().unwrap().is_none(), "the drill ended: {}", output_of(tool));
        live.has_drained_node()
    });
    let heal = |flags: &[&str]| {
        Command::new(TOOL)
            .arg("heal")
            .arg(&run)
            .arg("--cluster")
            .arg(root.join("cluster.toml"))
            .args(flags)
            .output()
            .unwrap()
    };
    let declined = heal(&[]);
    assert_ends(&declined, 2, "nothing was undone");
    assert_ends(&declined, 2, &holder);
    assert_ends(&heal(&["--force"]), 2, "runs in progress were skipped");
    assert!(live.has_drained_node() && pending(&run).unwrap().len() == 1);

    tools[1 - refused].kill_and_await_watchdog(&run);
    assert!(!live.has_drained_node() && pending(&run).unwrap().is_empty());
    until("the lease expires", || {
        std::thread::sleep(Duration::from_secs(1));
        text(&heal(&[])) == "nothing is left behind\n"
    });
}

#[test]
fn lease_is_released_whichever_node_is_drained() {
    let live = LiveCluster::without_orders(node_program().to_str().unwrap());
    let file = ClusterFile::load(&live.0.root.join("cluster.toml")).unwrap();

    // Each round takes a new lease, so that its release goes first to the same node.
    for node in 1..=3 {
        let lease = Lease::acquire(&file).unwrap();
        live.cli(&format!("drain {node}"));
        let error = Lease::acquire(&file).err().expect("the lease is held");
        assert!(error.is::<LeaseHeld>(), "{error:#}");

        drop(lease);
        drop(Lease::acquire(&file).expect("the lease was released"));

        live.cli(&format!("undrain {node}"));
        live.cli("health --wait");
    }
}

#[test]
fn majority_is_taken_only_if_allowed_and_is_given_back_when_customers_suffer() {
    let live = LiveCluster::without_orders(node_program().to_str().unwrap());
    let scenario = scenario("55s", MAJORITY);
    let refused = live.0.drill(&scenario, "refused", &["--confirm", "found"]);
    assert_ends(&refused, 4, "would leave 1 of 3 nodes");
    assert!(!live.0.root.join("refused/commands.log").exists(), "no fault was injected");

    let flags = ["--confirm", "found", "--allow-majority-loss"];
    let (output, _) = buying_during(|| live.buy(), || live.0.drill(&scenario, "allowed", &flags));
    assert_ends(&output, 4, "real calls failed or took over 1 s; above 20% for 3s");
    assert!(live.0.runs() && pending(&live.0.root.join("allowed")).unwrap().is_empty());
    live.cli("health --wait");
}
