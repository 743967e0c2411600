//! The tool as a process: its exit codes, and that nothing it starts outlives it.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use stampede_chaos_cluster::Cluster;
use stampede_chaos_history::HistoryWriter;
use stampede_chaos_host::undo::{ProcessIdentity, Undo, is_alive, pending};
use stampede_chaos_scenario::Scenario;

use crate::support::output::assert_ends;
use crate::support::{Killed, TOOL, node_program, stub_node, until, watchdog_of, write_script};

fn tool(arguments: &[&str]) -> Output {
    Command::new(TOOL).args(arguments).output().expect("the tool starts")
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Asserts the exit code, and a part of the standard error.
#[track_caller]
fn assert_fails(output: &Output, code: i32, expected: &str) {
    let stderr = text(&output.stderr);
    assert!(output.status.code() == Some(code) && stderr.contains(expected), "{output:?}");
}

#[test]
fn missing_or_invalid_scenario_is_a_usage_error() {
    // The error names the built-in scenarios.
    assert_fails(&tool(&["plan", "no-such-scenario"]), 64, "casn2024-leader-kill");

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("mine.toml");
    std::fs::write(&file, "name = \"mine\"\nsurprise = 1\n").unwrap();
    assert_fails(&tool(&["plan", file.to_str().unwrap()]), 64, "surprise");
    assert_eq!(tool(&["no-such-command"]).status.code(), Some(64));
}

/// Runs the tool in an empty folder, on a small scenario with these further keys.
fn on_scenario(command: &str, keys: &str, node: &Path) -> Output {
    let folder = tempfile::tempdir().unwrap();
    let scenario = format!(
        "name = 'mine'
         hypothesis = 'it holds'
         phases.faults = '10s'
         {keys}"
    );
    std::fs::write(folder.path().join("mine.toml"), scenario).unwrap();
    Command::new(TOOL)
        .args(command.split(' '))
        .args(["mine.toml", "--node-binary"])
        .arg(node)
        .current_dir(folder.path())
        .output()
        .unwrap()
}

#[test]
fn node_setting_that_the_node_refuses_is_a_usage_error() {
    let node = node_program();
    for command in ["plan", "run"] {
        for (setting, expected) in [
            ("raft.profil = 'region'", "raft.profil in [cluster.config]; [raft] has profile"),
            ("raft.heartbeat = 3", "raft.heartbeat in [cluster.config]: expected a duration"),
        ] {
            let output = on_scenario(command, &format!("cluster.config.{setting}"), &node);
            assert_fails(&output, 64, expected);
        }
    }
    for accepted in ["raft.profile = 'region'", "compatibility.legacy_stamping = true"] {
        let output = on_scenario("plan", &format!("cluster.config.{accepted}"), &node);
        assert!(output.status.success(), "{}", text(&output.stderr));
    }
}

#[test]
fn program_older_than_the_previous_release_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let old = write_script(folder.path(), "stampede", "#!/bin/sh\necho version 0.5.0\n");
    let from_old = format!("run --previous-binary {}", old.display());
    let node = node_program();

    for (command, node, expected) in [
        ("run", &old, "--node-binary is of release 0.5.0, but this tool drills only 0.6.0"),
        (from_old.as_str(), &node, "--previous-binary is of release 0.5.0"),
        ("run --previous-binary /bin/false", &node, "the version of --previous-binary is unknown"),
    ] {
        let output = on_scenario(command, "", node);
        assert_fails(&output, 64, expected);
    }
}

#[test]
fn plan_refuses_a_schedule_conflict_and_run_notes_it() {
    let faults = "faults.at = [
        { kind = 'kill-leader', at = '1s', lasts = '1s' },
        { kind = 'pause-follower', at = '1500ms', lasts = '2s' },
    ]";
    let plan = on_scenario("plan", faults, Path::new("/bin/false"));
    assert_fails(&plan, 64, "beside = true");

    let run = on_scenario("run", faults, Path::new("/bin/false"));
    assert!(text(&run.stdout).contains("beside = true"), "{}", text(&run.stdout));
    assert!(text(&run.stderr).contains("forming the cluster"), "{}", text(&run.stderr));
}

#[test]
fn help_lists_the_exit_codes() {
    let output = tool(&["--help"]);
    assert_eq!(output.status.code(), Some(0));
    assert!(text(&output.stdout).contains("130  interrupted"));
}

#[test]
fn plan_is_deterministic_for_a_seed() {
    let plan = |seed| text(&tool(&["plan", "casn2024-leader-kill", "--seed", seed]).stdout);
    assert_eq!(plan("7"), plan("7"));
    assert_ne!(plan("7"), plan("8"));
}

#[test]
fn plan_with_a_cluster_file_describes_a_live_drill() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let example = include_str!("../../clusters/ssh.toml")
        .replace("tls_dir =", "# tls_dir =")
        .replace("10.0.0.", "127.0.0.");
    std::fs::write(file.path(), example).unwrap();
    let plan = |scenario| tool(&["plan", scenario, "--cluster", file.path().to_str().unwrap()]);

    let weekly = text(&plan("weekly").stdout);
    for claim in ["3 nodes of a live cluster", "keep all their data", "no fault takes away"] {
        assert!(weekly.contains(claim), "{weekly}");
    }
    assert!(!weekly.contains("remove"), "{weekly}");

    assert_fails(&plan("power-cut"), 2, "this cluster cannot run the scenario");
}

/// Runs a drill in `out` with a node program that exits at once, whatever its arguments.
fn failing_run(out: &Path) -> Output {
    let out = out.to_str().unwrap();
    tool(&["run", "clean", "--seed", "1", "--out", out, "--node-binary", "/bin/false"])
}

#[test]
fn node_that_does_not_start_is_a_tool_failure() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("run");
    let output = failing_run(&out);
    assert_fails(&output, 3, "forming the cluster");
    assert!(out.join("run.json").is_file(), "the plan is kept before anything is started");
    let said = text(&output.stdout);
    assert_eq!(
        said.lines().last(),
        Some("exit    3 (the tool or its environment failed)"),
        "make hides the exit code"
    );
}

#[test]
fn shrink_requires_a_violated_run() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("run");
    assert_eq!(failing_run(&out).status.code(), Some(3));
    let output = tool(&["shrink", out.to_str().unwrap(), "--node-binary", "/bin/false"]);
    assert_fails(&output, 64, "only a run that violated an invariant (1)");
    assert_eq!(
        tool(&["shrink", folder.path().to_str().unwrap()]).status.code(),
        Some(64),
        "it is no run's"
    );
    assert_eq!(tool(&["shrink", out.to_str().unwrap(), "--repeat", "0"]).status.code(), Some(64));
}

#[test]
fn unsupported_fault_is_rejected_before_the_run() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("cluster.toml");
    let out = folder.path().join("run");
    let example = &include_str!("../../clusters/ssh.toml").replace("tls_dir =", "# tls_dir =");
    let run = |text: &str, scenario: &str| {
        std::fs::write(&file, text).unwrap();
        tool(&[
            "run",
            scenario,
            "--seed",
            "1",
            "--out",
            out.to_str().unwrap(),
            "--cluster",
            file.to_str().unwrap(),
        ])
    };
    let silent = example.replace("pause = [", "# pause = [").replace("resume = [", "# resume = [");
    for (file, scenario, code, expected) in [
        (
            silent.as_str(),
            "pause-leader",
            2,
            "this cluster file has no command for pause and resume",
        ),
        (example, "power-cut", 2, "is supported only on nodes that the tool starts itself"),
        (&example.replace("pause = [", "paws = ["), "pause-leader", 64, "paws"),
    ] {
        assert_ends(&run(file, scenario), code, expected);
        assert!(!out.exists(), "{expected}");
    }
}

/// Starts a cluster of one stub node that ignores SIGTERM, in `folder`.
async fn stub_cluster(folder: &Path) -> (Cluster, HistoryWriter) {
    let (mut scenario, _) = Scenario::load("clean").unwrap();
    scenario.cluster.nodes = 1;
    let (cluster, writer) = stub_node::cluster(&scenario, folder).await;
    cluster.node(1).start().await.unwrap();
    let said = folder.join("run/nodes/node-1/stdout.log");
    until("the node ignores SIGTERM", || std::fs::read_to_string(&said).unwrap() == "deaf\n");
    (cluster, writer)
}

/// The tool as a terminal starts it, even if the tests run under `nohup`.
fn tool_that_hangs_up() -> Command {
    let mut command = Command::new("env");
    command.args(["--default-signal=HUP", TOOL]);
    command
}

/// Starts a run whose nodes never respond, and waits until it has begun.
fn begun_run(mut command: Command, folder: &Path) -> Killed {
    let run = folder.canonicalize().unwrap().join("run");
    command
        .args(["run", "clean", "--seed", "1", "--out"])
        .arg(&run)
        .arg("--node-binary")
        .arg(stub_node::program(folder));
    let mut tool = Killed::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
    until("the run has a watchdog", || {
        assert!(tool.try_wait().unwrap().is_none(), "it ended by itself");
        watchdog_of(&run).is_some()
    });
    tool
}

#[test]
fn sigterm_and_sighup_interrupt_a_run() {
    for signal in [Signal::SIGTERM, Signal::SIGHUP] {
        let folder = tempfile::tempdir().unwrap();
        let mut tool = begun_run(tool_that_hangs_up(), folder.path());
        assert_eq!(tool.exit_code_after(signal), Some(130), "{signal}");
    }
}

#[test]
fn nohup_protects_a_run() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new("nohup");
    command.arg(TOOL);
    let mut tool = begun_run(command, folder.path());

    tool.signal(Signal::SIGHUP);
    std::thread::sleep(Duration::from_secs(2));
    assert!(tool.try_wait().unwrap().is_none(), "the hangup ended the run");

    assert_eq!(tool.exit_code_after(Signal::SIGTERM), Some(130));
}

/// Starts a run of stub nodes in `folder`, with relative paths. Returns the tool and the node
/// processes, in order.
fn stub_run(folder: &Path) -> (Killed, Vec<ProcessIdentity>) {
    stub_node::program(folder);
    let mut command = tool_that_hangs_up();
    command
        .args(["run", "clean", "--seed", "1", "--out", "run", "--node-binary", "deaf"])
        .current_dir(folder);
    let mut tool = Killed::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
    loop {
        let begun = pending(&folder.join("run")).unwrap_or_default().into_iter();
        let nodes =
            begun.filter_map(|undo| if let Undo::Kill(node) = undo { Some(node) } else { None });
        let mut nodes: Vec<ProcessIdentity> = nodes.collect();
        if nodes.len() == 3 {
            nodes.sort_by_key(working_directory);
            return (tool, nodes);
        }
        assert!(tool.try_wait().unwrap().is_none(), "it ended by itself");
        std::thread::yield_now();
    }
}

fn working_directory(process: &ProcessIdentity) -> PathBuf {
    std::fs::read_link(format!("/proc/{}/cwd", process.pid)).unwrap()
}

#[test]
fn nodes_run_in_the_run_folder() {
    let folder = tempfile::tempdir().unwrap();
    let (mut tool, nodes) = stub_run(folder.path());
    let at: Vec<PathBuf> = nodes.iter().map(working_directory).collect();
    assert_eq!(tool.exit_code_after(Signal::SIGINT), Some(130));
    let there = folder.path().canonicalize().unwrap().join("run/nodes");
    assert_eq!(at, [1, 2, 3].map(|node| there.join(format!("node-{node}"))));
}

/// A new node is in the tool's process group until it creates its own, so a signal to that group
/// kills it too.
#[test]
fn node_killed_by_the_interrupt_does_not_fail_the_run() {
    let folder = tempfile::tempdir().unwrap();
    let (mut tool, nodes) = stub_run(folder.path());
    kill(Pid::from_raw(nodes[0].pid as i32), Signal::SIGHUP).unwrap();
    while is_alive(&nodes[1]) {
        // The tool kills this node when it aborts the run.
        std::thread::yield_now();
    }
    assert_eq!(tool.exit_code_after(Signal::SIGHUP), Some(130));
}

#[tokio::test]
async fn node_that_ignores_sigterm_is_killed_and_reported() {
    let folder = tempfile::tempdir().unwrap();
    let (cluster, _writer) = stub_cluster(folder.path()).await;
    let problems = cluster.stop(Duration::ZERO).await;
    assert_eq!(problems, ["node 1 did not stop on SIGTERM and was killed"]);
    assert!(!cluster.node(1).is_running());
    assert_eq!(
        cluster.node(1).wait_down(Duration::ZERO).await.map(|exit| exit.signal),
        Some(Some(9))
    );
    assert_eq!(cluster.node(1).unexpected_exits(), [], "it was told to end");
}

#[tokio::test]
async fn watchdog_lives_as_long_as_the_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let (cluster, _writer) = stub_cluster(folder.path()).await;
    let run = folder.path().join("run").canonicalize().unwrap();
    // Wait as long as the same program takes to start and exit. A watchdog with a closed pipe would
    // be gone by then.
    tool(&["--help"]);
    assert!(watchdog_of(&run).is_some());
    assert!(cluster.node(1).is_running(), "and it leaves the nodes alone");
    cluster.kill(Duration::from_secs(5)).await;
    drop(cluster);
    until("the watchdog is done", || watchdog_of(&run).is_none());
}
