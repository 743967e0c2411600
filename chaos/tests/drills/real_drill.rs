//! Drills with real nodes: their exit codes, and that they leave nothing behind however they end.
//!
//! Timing objectives do not decide these tests; see `support::verdict`.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, read_to_string};
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use stampede_chaos_checks::verdict::{Exit, Verdict};
use stampede_chaos_history::{HistoryReader, NodeRole, ProcessStep, Record, StatusSample};
use stampede_chaos_host::undo::{is_mounted, scan};

use crate::support::prometheus::{self, Prometheus};
use crate::support::requires::has_disks;
use crate::support::run_folder::{run_facts, status_samples};
use crate::support::scenario::ScenarioBuilder;
use crate::support::{Killed, TOOL, machine, node_program, run_command, until, verdict};

/// Seven seconds of light traffic, without faults.
fn without_faults() -> ScenarioBuilder {
    let rest = r#"
        traffic.shares = { cancel = "4%", repeated_notice = "10%", ask_order = "20%", verify_serial = "10%" }
        # Narrower than the gap between the faults, or the drill could not fail and would be inconclusive.
        bounds = { first_success = "2s", p99_back = "2s", p99_floor = "500ms", whole_again = "1s" }
    "#;
    ScenarioBuilder::new("short", "a short drill holds")
        .long_election_timeouts()
        .long_deadline()
        .phases("1s", "5s", "1s")
        .steady_traffic()
        .with(rest)
}

/// One fault of this kind, after which a leader is stopped gracefully.
fn starting_with(kind: &str) -> ScenarioBuilder {
    without_faults().required_fault(kind, "100ms", "200ms").required_fault(
        "stop-leader",
        "2500ms",
        "200ms",
    )
}

fn short() -> ScenarioBuilder {
    starting_with("kill-leader")
}

/// [`short`] with the traffic and the long leader pause that provoke each failure of September
/// 2024.
fn provoking() -> ScenarioBuilder {
    let changes = r#"
        provokes = ["burned-stamp", "unreachable"]
        phases.faults = "8s"
        clients.attempt_deadline = "600ms"
        traffic.shares = { double_payment = "10%", stamp = "90%", settle_refund = "80%" }
    "#;
    short().with(changes).required_fault("pause-leader", "4500ms", "2s")
}

/// A running drill. Its nodes exit when the tool does.
struct Drill {
    tool: Killed,
    stderr: BufReader<std::process::ChildStderr>,
    run: PathBuf,
    _folder: tempfile::TempDir,
}

impl Drill {
    fn start(scenario: &ScenarioBuilder) -> Self {
        Self::start_with(scenario, &[])
    }

    fn start_with(scenario: &ScenarioBuilder, arguments: &[&str]) -> Self {
        node_program();
        let folder = tempfile::tempdir().unwrap();
        let run = folder.path().join("run");
        let mut command = run_command(&scenario.to_string(), folder.path());
        command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut tool = Killed::spawn(&mut command);
        let stderr = BufReader::new(tool.stderr.take().unwrap());
        Self { tool, stderr, run, _folder: folder }
    }

    /// Waits for the drill to end. Returns its exit code, standard error and standard output.
    fn end(&mut self) -> (Option<i32>, String, String) {
        let said = read_to_string(&mut self.stderr).unwrap();
        let printed = read_to_string(self.tool.stdout.take().unwrap()).unwrap();
        (self.tool.wait().unwrap().code(), said, printed)
    }

    /// Waits for the drill to end, asserts that safety held, and returns its standard output.
    fn has_held(&mut self) -> String {
        let (_, said, printed) = self.end();
        verdict::assert_safe(&self.run, &format!("{said}\n{printed}"));
        printed
    }

    #[track_caller]
    fn assert_nodes_are_gone(&self) {
        assert!(self.node_pids().into_iter().all(is_gone), "every node is gone when the tool is");
    }

    fn verdict(&self) -> serde_json::Value {
        verdict::read(&self.run)
    }

    /// Reads the progress until the run is in `phase`.
    fn wait_for_phase(&mut self, phase: &str) {
        let mut said = String::new();
        let mut line = String::new();
        while self.stderr.read_line(&mut line).unwrap() > 0 {
            if line.contains(&format!(" s  {phase}")) {
                return;
            }
            said.push_str(&std::mem::take(&mut line));
        }
        panic!("the run ended before its phase {phase}:\n{said}");
    }

    /// Every process that the history says was started.
    fn node_pids(&self) -> Vec<i32> {
        let records = HistoryReader::open(&self.run.join("history.bin")).unwrap();
        // The last record may be incomplete.
        let pids: Vec<i32> = records
            .map_while(Result::ok)
            .filter_map(|record| {
                let Record::Process(event) = record else { return None };
                if let ProcessStep::Started { pid } = event.step { Some(pid as i32) } else { None }
            })
            .collect();
        assert!(pids.len() >= 3, "three nodes were started: {pids:?}");
        pids
    }
}

/// A zombie that its new parent has not yet reaped counts as gone.
fn is_gone(pid: i32) -> bool {
    let is_dead =
        |stat: String| stat.rsplit(") ").next().is_some_and(|state| state.starts_with('Z'));
    kill(Pid::from_raw(pid), None) == Err(Errno::ESRCH)
        || std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(is_dead)
}

#[test]
fn short_drill_holds_against_the_failures_of_2024_and_recheck_agrees() {
    let mut drill = Drill::start(&provoking());
    let printed = drill.has_held();
    let verdict = drill.verdict();
    let run = &drill.run;
    assert_eq!(
        (&verdict["schema"], &verdict["scenario"], &verdict["seed"]),
        (&1.into(), &"short".into(), &1.into())
    );
    assert!(verdict["orders_issued"].as_u64().unwrap() > 0, "{verdict:#}");
    assert!(verdict["orders_per_s"].as_f64().unwrap() > 0.0);
    assert_eq!(
        verdict["faults"],
        serde_json::json!({"kill-leader": 1, "pause-leader": 1, "stop-leader": 1})
    );
    assert_eq!(verdict["leader_kills"].as_u64().map(|kills| kills >= 1), Some(true));
    assert!(
        verdict["write_pause_ms"]["max"].as_f64().unwrap()
            >= verdict["write_pause_ms"]["median"].as_f64().unwrap()
    );
    for invariant in verdict["invariants"].as_array().unwrap() {
        assert!(invariant["id"].is_string() && invariant["checked"].is_u64(), "{invariant}");
    }
    assert!(run.join("junit.xml").is_file() && run.join("report.html").is_file());

    let facts = run_facts(run);
    assert!(facts.versions["stampede"].starts_with("version "), "{:?}", facts.versions);
    assert!(
        printed.contains(&format!("build   stampede {}", facts.versions["stampede"])),
        "{printed}"
    );
    let summary =
        format!("checked {} calls in {} ms", verdict["calls"]["total"], verdict["judged_in_ms"]);
    assert!(printed.contains(&summary), "{printed}");
    let exit = facts.exit.and_then(Exit::of).unwrap();
    assert_eq!(
        printed.lines().last(),
        Some(format!("exit    {} ({})", exit as u8, exit.meaning()).as_str())
    );
    let pids = drill.node_pids();
    assert!(pids.len() >= 5, "two were started again: {pids:?}");
    assert!(pids.iter().all(|pid| is_gone(*pid)), "every node is gone when the tool is");

    assert_failures_of_2024_were_provoked(&verdict);
    assert_recheck_gives_the_same_verdict(&drill);
}

fn assert_failures_of_2024_were_provoked(verdict: &serde_json::Value) {
    let failures = verdict["failures_2024"].as_array().unwrap();
    let names: Vec<&str> =
        failures.iter().map(|failure| failure["name"].as_str().unwrap()).collect();
    assert_eq!(
        names,
        ["paid-but-no-quota", "paid-twice", "burned-stamp", "unreachable", "unknown"]
    );
    // Whether a write gets through during a short outage depends on the speed of the election.
    for failure in failures.iter().filter(|failure| failure["name"] != "unreachable") {
        assert!(failure["checked"].as_u64().unwrap() > 0, "{failure:#}");
    }
}

fn assert_recheck_gives_the_same_verdict(drill: &Drill) {
    let verdict = || {
        let mut verdict = drill.verdict();
        verdict
            .as_object_mut()
            .unwrap()
            .retain(|key, _| !matches!(key.as_str(), "judged_in_ms" | "judging_ms"));
        verdict
    };
    let first = verdict();
    std::fs::remove_file(drill.run.join("verdict.json")).unwrap();
    let again = Command::new(TOOL).arg("recheck").arg(&drill.run).output().unwrap();
    assert!(matches!(again.status.code(), Some(0..=2)), "{again:?}");
    assert_eq!(verdict(), first);
}

/// The leader is stopped afterwards, so that the new member's vote counts.
#[test]
fn wiped_follower_rejoins_as_a_new_voter() {
    let faults = without_faults()
        .required_fault("lose-disk-follower", "100ms", "200ms")
        .required_fault("stop-leader", "7s", "200ms");
    let mut drill = Drill::start(&faults.with("phases.faults = '10s'"));
    drill.has_held();

    let last: BTreeMap<u16, StatusSample> =
        status_samples(&drill.run).map(|sample| (sample.node, sample)).collect();
    let new: Vec<&StatusSample> = last.values().filter(|sample| sample.member() > 3).collect();
    assert!(new.len() == 1 && new[0].member() == 4 && new[0].role != NodeRole::Learner, "{last:?}");
    let verdict: Verdict = verdict::read(&drill.run);
    let v19 = verdict.invariants.iter().find(|finding| finding.id == "V19").unwrap();
    assert!(v19.checked > 10, "{v19:?}");
    let stderr =
        std::fs::read_to_string(drill.run.join(format!("nodes/node-{}/stderr.log", new[0].node)))
            .unwrap();
    let way_back = format!("stampede member replace {} --with", new[0].node);
    assert!(stderr.contains(&way_back), "started as before, it says how it comes back: {stderr}");
}

/// One fault may end between two scrapes. The other lasts until Prometheus has seen it.
#[test]
fn prometheus_sees_the_faults_that_dashboards_mark() {
    let port = crate::support::ports::free_port();
    let Some(prometheus) = Prometheus::start(port) else { return };
    // Prometheus sees no increase for a fault that fired before its first scrape.
    prometheus.wait_for("it tries to scrape", "up", |series| series.len() == 1);

    let unhurried = without_faults()
        .phases("4s", "5min", "1s")
        .required_fault("stop-leader", "100ms", "200ms")
        .required_fault("kill-follower", "2500ms", "4min");
    let mut drill = Drill::start_with(&unhurried, &["--metrics", &format!("127.0.0.1:{port}")]);
    drill.wait_for_phase("faults");

    let has_both = |series: &[serde_json::Value]| {
        let has = |kind: &str| series.iter().any(|labels| labels["fault"] == kind);
        has("stop-leader") && has("kill-follower")
    };
    prometheus.wait_for("the run is scraped", "stampede_drill_info", |series| series.len() == 1);
    let before_the_faults = "min_over_time(stampede_drill_faults_total[10m])==0";
    prometheus.wait_for("each counter began at zero", before_the_faults, has_both);
    prometheus.wait_for("both kinds have fired", "stampede_drill_faults_total>0", has_both);
    prometheus.wait_for("the long one is on", "stampede_drill_active==1", |series| {
        series.iter().any(|labels| labels["fault"] == "kill-follower")
    });
    let marks = prometheus::annotation("Drill faults");
    prometheus.wait_for("the dashboards have a mark for each", &marks, has_both);

    assert_eq!(drill.tool.exit_code_after(Signal::SIGINT), Some(130));
    prometheus.wait_for(
        "with the tool its series go",
        "stampede_drill_active",
        <[serde_json::Value]>::is_empty,
    );
}

#[track_caller]
fn assert_checked_after_stop(drill: &Drill, reason: &str) {
    let verdict = drill.verdict();
    assert_eq!(verdict["safety"], "inconclusive");
    assert!(verdict["calls"]["total"].as_u64().unwrap() > 0);
    assert!(verdict["notes"][0].as_str().unwrap().contains(reason), "{}", verdict["notes"]);
}

#[test]
fn interrupt_exits_130_and_leaves_no_process() {
    let mut drill = Drill::start(&short());
    drill.wait_for_phase("faults");
    let pids = drill.node_pids();
    assert_eq!(drill.tool.exit_code_after(Signal::SIGINT), Some(130));
    assert_checked_after_stop(&drill, "interrupted");
    assert!(pids.iter().all(|pid| is_gone(*pid)), "every node is gone when the tool is");
}

#[test]
fn nodes_exit_when_the_tool_is_killed() {
    let mut drill = Drill::start(&short());
    drill.wait_for_phase("faults");
    let pids = drill.node_pids();
    drill.tool.signal(Signal::SIGKILL);
    assert_eq!(drill.tool.wait().unwrap().signal(), Some(9));
    until("every node is gone", || pids.iter().all(|pid| is_gone(*pid)));
}

#[test]
fn tripped_guard_exits_4_and_leaves_no_process() {
    let mut drill = Drill::start(&short().with("guards.disk = '1KiB'"));
    let (code, said, _) = drill.end();
    assert_eq!(code, Some(4), "{said}");
    drill.assert_nodes_are_gone();
}

#[test]
fn money_at_risk_guard_exits_4() {
    // No clerk refunds the double payments, and the guard has enough time on any machine.
    let owing = short()
        .with("traffic.shares = { cancel = '0%', double_payment = '50%' }")
        .with("phases.faults = '60s'");
    let mut drill =
        Drill::start(&owing.with("guards.money_at_risk = { above_idr = 10000, lasts = '500ms' }"));
    let (code, said, printed) = drill.end();
    let output = said + &printed;
    assert_eq!(code, Some(4), "{output}");
    assert!(output.contains("guards.money_at_risk: "), "{output}");
    assert_checked_after_stop(&drill, "guards.money_at_risk");
    drill.assert_nodes_are_gone();
}

#[test]
fn quorum_margin_guard_blocks_the_fault_and_exits_4() {
    let mut drill = Drill::start(&starting_with("kill-all").with("guards.quorum_margin = 0"));
    let (code, said, printed) = drill.end();
    assert_eq!(code, Some(4), "{said}\n{printed}");
    assert!(
        printed.contains("guards.quorum_margin: kill-all would leave 0 of 3 nodes"),
        "{printed}"
    );
    let pids = drill.node_pids();
    assert!(pids.len() == 3, "none was started again, for none was killed: {pids:?}");
    assert!(pids.iter().all(|pid| is_gone(*pid)), "every node is gone when the tool is");
}

#[test]
fn failed_injection_exits_3_after_a_check() {
    machine::reserve();
    if !has_disks() {
        return;
    }
    let mut drill = Drill::start(&starting_with("power-cut-all"));
    let nodes = drill.run.parent().unwrap().canonicalize().unwrap().join("run/nodes");
    let mut until_mounted = |nodes_disks: [u16; 2], wanted: bool| {
        let at = |node: &u16| nodes.join(format!("node-{node}/disk"));
        while nodes_disks.iter().any(|node| is_mounted(&at(node)).unwrap() != wanted) {
            assert!(
                drill.tool.try_wait().unwrap().is_none(),
                "it ended before {nodes_disks:?} were mounted: {wanted}"
            );
            std::thread::yield_now();
        }
    };
    until_mounted([2, 3], true);
    // An open file on the first node's disk keeps it from being unmounted after the power cut.
    let looked_at = std::fs::File::create(nodes.join("node-1/disk/looked-at")).unwrap();
    until_mounted([2, 3], false);
    // The run is aborted, and its clean-up is retried.
    drop(looked_at);
    let (code, said, _) = drill.end();
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains("busy"), "{said}");
    assert_checked_after_stop(&drill, "busy");
    assert_eq!(scan(&drill.run).unwrap(), Vec::<String>::new());
}

#[test]
fn interrupted_planted_bugs_exits_130() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new(TOOL);
    command.current_dir(folder.path()).args(["planted-bugs", "--only", "9", "--planted-binary"]);
    command.arg(node_program()).stdout(Stdio::null());
    let mut hunt = Killed::spawn(&mut command);
    let has_begun = || {
        let runs =
            std::fs::read_dir(folder.path().join("target/drills")).into_iter().flatten().flatten();
        runs.into_iter().any(|run| run.path().join("run.json").is_file())
    };
    until("the first run has begun", || {
        assert!(hunt.try_wait().unwrap().is_none(), "it ended before its first run");
        has_begun()
    });
    assert_eq!(hunt.exit_code_after(Signal::SIGINT), Some(130));
}
