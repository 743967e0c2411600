//! Drills of an external cluster: three real local nodes, which the tool controls through commands.

mod alerts;
mod balancer;
mod capacity;
mod guards;
mod live;

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use stampede_chaos_history::{FaultStage, ProcessStep, RunFolder};
use stampede_chaos_host::undo::{Undo, pending};

use crate::support::output::{assert_ends, assert_says, text};
use crate::support::ports::free_port;
use crate::support::proxy::Relays;
use crate::support::run_folder::{fault_events, process_steps, run_facts};
use crate::support::scenario::{LONG_ELECTION_TIMEOUTS, ScenarioBuilder};
use crate::support::{Killed, TOOL, node_program, until, verdict, watchdog_of};

/// Light traffic, some of it by REST and webhook, with a fault phase of this length.
fn without_faults(length: &str) -> ScenarioBuilder {
    let shares = r#"
        [traffic.shares]
        through_rest = "30%"
        through_webhook = "20%"
        forged_notice = "10%"
        repeated_notice = "10%"
        ask_order = "20%"
        verify_serial = "10%"
    "#;
    ScenarioBuilder::new("found", "a cluster that runs already holds")
        .long_deadline()
        .phases("1s", length, "3s")
        .steady_traffic()
        .with(shares)
}

/// A leader kill, followed by a fault of this kind and duration.
fn kill_then(kind: &str, lasts: &str, length: &str) -> String {
    without_faults(length)
        .required_fault("kill-leader", "100ms", "200ms")
        .required_fault(kind, "3s", lasts)
        .with("bounds = { first_success = '2s', p99_back = '2s', p99_floor = '500ms' }")
        .to_string()
}

/// An operator's control script, called as `sh control kill 2`.
const CONTROL: &str = r#"
cd "$(dirname "$0")"
wait_for_exit() {
    while grep -Eqs '^State:[[:space:]]+[^Z[:space:]]' /proc/"$(cat node-$1.pid)"/task/*/status; do sleep 0.02; done
}
case $1 in
    start) [ -e supervised ] || sh control launch $2 ;;
    launch)
        setsid PROGRAM node --config node-$2.toml >> node-$2.log 2>&1 &
        echo $! > node-$2.pid ;;
    kill)
        kill -KILL "$(cat node-$2.pid)"
        # A supervisor restarts the node before a slow command, such as ssh, has returned.
        if [ -e supervised ]; then
            wait_for_exit $2
            sh control launch $2
            sleep 1
        fi ;;
    stop) kill -TERM "$(cat node-$2.pid)" && wait_for_exit $2 ;;
    pause) kill -STOP "$(cat node-$2.pid)" ;;
    resume) kill -CONT "$(cat node-$2.pid)" ;;
    cut) touch cut-$2-$3 && echo $2-$3 >> cut.log ;;
    heal) rm -f cut-$2-$3 ;;
esac
"#;

/// Three nodes that the test starts itself, and kills at its end.
struct ExternalCluster {
    root: PathBuf,
    _relays: Relays,
    _folder: tempfile::TempDir,
}

impl ExternalCluster {
    fn start() -> Self {
        let found = Self::configure(node_program().to_str().unwrap(), "");
        found.launch();
        found
    }

    fn launch(&self) {
        for node in 1..=3 {
            self.control("launch", node);
        }
    }

    /// `program` is the shell command of a node. `settings` continues its table `[raft]`.
    fn configure(program: &str, settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let write = |name: &str, text: &str| std::fs::write(root.join(name), text).unwrap();
        write("serial.key", &format!("{}\n", "5a".repeat(32)));
        write("midtrans.keys", "SB-a-server-key\n");
        write("xendit.tokens", "a-callback-token\n");
        write("control", &CONTROL.replace("PROGRAM", program));
        let ports: Vec<u16> = std::iter::repeat_with(free_port).take(15).collect();
        let [client, peer, admin, metrics, webhook] = [0, 1, 2, 3, 4];
        let at = |node: usize, what: usize| format!("127.0.0.1:{}", ports[(node - 1) * 5 + what]);
        let relays = Relays::new(&root);
        let member = |caller: usize, node: usize| {
            let [client, peer, admin] = [client, peer, admin].map(|what| at(node, what));
            let dial = (caller != node).then(|| relays.dial(caller, node, peer.parse().unwrap()));
            let dial = dial.map(|address| format!(", dial = \"{address}\"")).unwrap_or_default();
            format!(
                "{{ id = {node}, client = \"{client}\", peer = \"{peer}\", admin = \
                 \"{admin}\"{dial} }}"
            )
        };
        let mut cluster = "test_cluster = true\nserial_key_file = \"serial.key\"\n\
                           midtrans_keys_file = \
                           \"midtrans.keys\"\nxendit_tokens_file = \
                           \"xendit.tokens\"\n\n[commands]\n"
            .to_owned();
        for name in ["kill", "stop", "start", "pause", "resume"] {
            cluster += &format!("{name} = [\"sh\", \"{{control}}\", \"{name}\", \"{{id}}\"]\n");
        }
        for name in ["cut", "heal"] {
            cluster += &format!(
                "{name} = [\"sh\", \"{{to.control}}\", \"{name}\", \"{{from}}\", \"{{to}}\"]\n"
            );
        }
        for node in 1..=3 {
            let members = [1, 2, 3].map(|other| member(node, other)).join(", ");
            let [client, peer, admin, metrics, webhook] =
                [client, peer, admin, metrics, webhook].map(|what| at(node, what));
            write(
                &format!("node-{node}.toml"),
                &format!(
                    "[node]\nid = {node}\ndata_dir = \"data-{node}\"\n\n[cluster]\nname = \
                     \"found\"\nmembers = [{members}]\n\n[listen]\nclient = \"{client}\"\npeer = \
                     \"{peer}\"\nadmin = \"{admin}\"\nmetrics = \"{metrics}\"\nwebhook = \
                     \"{webhook}\"\n\n[serials]\nkey_file = \
                     \"serial.key\"\n\n[gateways]\nmidtrans_keys_file = \
                     \"midtrans.keys\"\nxendit_tokens_file = \
                     \"xendit.tokens\"\n[raft]{LONG_ELECTION_TIMEOUTS}{settings}"
                ),
            );
            let control = root.join("control");
            cluster += &format!(
                "\n[[nodes]]\nid = {node}\nclient = \"{client}\"\nadmin = \"{admin}\"\nwebhook = \
                 \"{webhook}\"\nvariables = {{ control = \"{}\" }}\n",
                control.display()
            );
        }
        write("cluster.toml", &cluster);
        Self { root, _relays: relays, _folder: folder }
    }

    fn control(&self, what: &str, node: u16) {
        let status = Command::new("sh")
            .arg(self.root.join("control"))
            .arg(what)
            .arg(node.to_string())
            .status()
            .unwrap();
        assert!(status.success(), "{what} {node}");
    }

    fn node_config(&self, node: u16) -> toml::Table {
        let path = self.root.join(format!("node-{node}.toml"));
        std::fs::read_to_string(path).unwrap().parse().unwrap()
    }

    /// The process state, as in proc(5). `Z` means that it has exited.
    fn state(&self, node: u16) -> char {
        let pid = std::fs::read_to_string(self.root.join(format!("node-{node}.pid"))).unwrap();
        let stat =
            std::fs::read_to_string(format!("/proc/{}/stat", pid.trim())).unwrap_or_default();
        stat.rsplit(") ").next().and_then(|behind| behind.chars().next()).unwrap_or('Z')
    }

    fn runs(&self) -> bool {
        (1..=3).all(|node| !matches!(self.state(node), 'Z' | 'T'))
    }

    fn paused(&self) -> usize {
        (1..=3).filter(|node| self.state(*node) == 'T').count()
    }

    fn run_scenario(&self, text: &str, name: &str) -> Command {
        let scenario = self.root.join("found.toml");
        std::fs::write(&scenario, text).unwrap();
        let mut command = Command::new(TOOL);
        command
            .args(["run", "--seed", "1"])
            .arg(&scenario)
            .arg("--cluster")
            .arg(self.root.join("cluster.toml"));
        command.arg("--out").arg(self.root.join(name));
        command
    }

    /// Runs a scenario to its end, in the folder `name`.
    fn drill(&self, scenario: &str, name: &str, flags: &[&str]) -> Output {
        self.run_scenario(scenario, name).args(flags).output().unwrap()
    }

    /// Asserts that safety held in the run in the folder `name`, and returns that folder.
    #[track_caller]
    fn assert_safe(&self, name: &str, output: &Output) -> PathBuf {
        let run = self.root.join(name);
        verdict::assert_safe(&run, &text(output));
        run
    }

    fn heal(&self, more: &[&Path]) -> Output {
        Command::new(TOOL).arg("heal").arg(self.root.join("run")).args(more).output().unwrap()
    }
}

impl Drop for ExternalCluster {
    fn drop(&mut self) {
        for node in 1..=3 {
            if let Ok(pid) = std::fs::read_to_string(self.root.join(format!("node-{node}.pid")))
                && let Ok(pid) = pid.trim().parse()
            {
                let _ended = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
    }
}

#[test]
fn external_cluster_is_drilled_and_keeps_running() {
    let found = ExternalCluster::start();
    let gentle = without_faults("6s")
        .required_fault("drain-leader", "100ms", "500ms")
        .required_fault("stop-leader", "2s", "200ms");
    let unformed = found.drill(&gentle.to_string(), "unformed", &[]);
    assert_says(&unformed, "a drain needs a cluster with drill ledgers");

    let output = found.drill(&kill_then("pause-leader", "2s", "6s"), "run", &[]);
    assert_says(&output, "the orders go to the real ledger");
    let run = found.assert_safe("run", &output);
    assert!(found.runs(), "the tool leaves external nodes running");

    let verdict: serde_json::Value = verdict::read(&run);
    assert_eq!(verdict["faults"], serde_json::json!({"kill-leader": 1, "pause-leader": 1}));
    assert!(verdict["orders_issued"].as_u64().unwrap() > 0, "{verdict:#}");
    assert!(pending(&run).unwrap().is_empty(), "all was taken back");
    let facts = run_facts(&run);
    assert!(
        facts.versions["stampede"].starts_with(char::is_numeric),
        "as the nodes say: {:?}",
        facts.versions
    );
    let steps: Vec<ProcessStep> = process_steps(&run).collect();
    let started = steps.iter().filter(|step| matches!(step, ProcessStep::Started { .. })).count();
    let ready = steps.iter().filter(|step| matches!(step, ProcessStep::Ready)).count();
    let exited = steps.iter().filter(|step| matches!(step, ProcessStep::Exited { .. })).count();
    assert_eq!(
        (started, ready, exited),
        (4, 4, 1),
        "three were found, and one was killed and started again"
    );

    let again = found.drill(&gentle.to_string(), "again", &["--confirm", "drill"]);
    let live = run_facts(&found.assert_safe("again", &again));
    assert!(facts.live.is_none(), "an unformed cluster is drilled in its real ledger");
    assert!(
        live.live.is_some() && live.serial_key != facts.serial_key,
        "a formed one gets a live drill"
    );
    assert!(found.runs());
}

#[test]
fn restart_by_a_supervisor_is_reported_when_it_happened() {
    let found = ExternalCluster::start();
    std::fs::write(found.root.join("supervised"), "").unwrap();
    let lasts = Duration::from_secs(10);
    let scenario = without_faults("12s").required_fault("kill-leader", "100ms", "10s");

    let output = found.drill(&scenario.to_string(), "run", &[]);

    let run = found.root.join("run");
    assert!(found.runs() && pending(&run).unwrap().is_empty(), "{}", text(&output));
    let time_of = |stage| {
        let event = fault_events(&run).find(|event| event.stage == stage);
        Duration::from_nanos(event.expect("the fault went through every stage").at_ns)
    };
    let injected = time_of(FaultStage::Injected);
    assert!(
        time_of(FaultStage::Healed) < injected + lasts,
        "the fault ends with the node's return"
    );

    assert_says(&output, "a supervisor such as systemd restarted");

    // The supervisor started the process a second before the `kill` command returned.
    let restart = live::verdict_of(&run).stats.unwrap().slowest_restart.unwrap();
    let started = Duration::from_secs_f64(restart.at_ms / 1_000.0);
    assert!((time_of(FaultStage::Planned)..injected).contains(&started), "{restart:?}");
}

/// Kills the tool with its watchdog, and then the tool alone.
#[test]
fn watchdog_or_heal_resumes_a_paused_external_node() {
    for has_watchdog in [false, true] {
        let found = ExternalCluster::start();
        let run = found.root.join("run");
        let mut command = found.run_scenario(&kill_then("pause-leader", "30s", "40s"), "run");
        let mut tool = Killed::spawn(command.stdout(Stdio::null()).stderr(Stdio::null()));
        let is_paused = || {
            pending(&run).is_ok_and(|left| left.iter().any(|undo| matches!(undo, Undo::Recall(_))))
        };
        until("a node is paused", || {
            assert!(tool.try_wait().unwrap().is_none(), "it ended before its pause");
            found.paused() == 1 && is_paused()
        });
        if !has_watchdog {
            kill(watchdog_of(&run).expect("the drill has a watchdog"), Signal::SIGKILL).unwrap();
        }
        tool.kill().unwrap();
        tool.wait().unwrap();
        if !has_watchdog {
            let refused = found.heal(&[]);
            assert_ends(&refused, 5, "is run only if `heal --cluster FILE` names");
            assert_eq!(found.paused(), 1, "no command is run because a journal says so");
            let healed = found.heal(&[Path::new("--cluster"), &found.root.join("cluster.toml")]);
            assert_ends(&healed, 0, "the pause of node");
        }
        until("the watchdog is done", || watchdog_of(&run).is_none());
        assert!(found.runs() && pending(&run).unwrap().is_empty());
        let nothing = found.heal(&[]);
        assert_eq!(
            nothing.status.code(),
            Some(0),
            "it is not taken back twice: {}",
            text(&nothing)
        );
    }
}
