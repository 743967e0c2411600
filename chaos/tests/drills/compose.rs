//! Live drills of `cluster-config/compose.yml`, found with `--target compose`, while a customer
//! buys.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use stampede_chaos_checks::verdict::Verdict;

use crate::support::customer::{buying_during, client};
use crate::support::output::{succeeds, text};
use crate::support::requires::compose_command;
use crate::support::scenario::ScenarioBuilder;
use crate::support::{TOOL, machine, node_program, until, verdict};

const HARD_FAULTS: &str = "required = { isolate-leader = 1, kill-leader = 1 }
faults.at = [{ kind = 'kill-leader', at = '100ms', lasts = '5s' }, { kind = 'isolate-leader', at = \
                           '13s', lasts = '5s' }]";

const SOFT_FAULTS: &str = "required = { drain-leader = 1, slow-leader = 1, lossy-links = 1, \
                           stop-leader = 1 }
network.back_end = 'switch'
faults.at = [
    { kind = 'drain-leader', at = '100ms', lasts = '1s' },
    { kind = 'slow-leader', at = '3s', lasts = '2s', delay = '20ms' },
    { kind = 'lossy-links', at = '8s', lasts = '3s', packets = { loss = '5%' } },
    { kind = 'stop-leader', at = '16s', lasts = '1s' },
]";

/// Longer than a lease lasts without a renewal, and shorter than a drill.
const BEYOND_ONE_LEASE: Duration = Duration::from_secs(21);

fn scenario(faults: &str) -> ScenarioBuilder {
    ScenarioBuilder::new("compose", "faults of processes and links lose no order")
        .phases("1s", "22s", "3s")
        .with("clients.attempt_deadline = '3s'")
        .ordinary_traffic("15/s")
        .with(faults)
}

struct Project {
    compose: Vec<&'static str>,
    /// Also the tag of its image.
    name: String,
    folder: tempfile::TempDir,
    /// Each node's client, webhook and admin port on this machine.
    ports: Vec<u16>,
}

impl Drop for Project {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", text(&self.compose("logs --tail 40").output().unwrap()));
        }
        self.compose("down --volumes --timeout 1").output().unwrap();
        let _removed = Command::new("docker").args(["rmi", &self.name]).output();
    }
}

impl Project {
    fn config() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster-config")
    }

    /// Starts the shipped file, with other ports on this machine because the usual ones may be
    /// taken.
    fn start(compose: Vec<&'static str>) -> Self {
        // Below the ephemeral range, so that they stay free while a container is down.
        let free = (9_100..10_000).filter(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok());
        let name = format!("stampede-drill-test-{}", std::process::id());
        let project = Self {
            compose,
            name,
            folder: tempfile::tempdir().unwrap(),
            ports: free.take(9).collect(),
        };
        let mut ports = project.ports.chunks(3);
        let shipped = std::fs::read_to_string(Self::config().join("compose.yml")).unwrap();
        let lines = shipped.lines().map(|line| {
            match line.contains(":7700\"").then(|| ports.next().unwrap()) {
                Some([a, b, c]) => format!(
                    "    ports: ['127.0.0.1:{a}:7700', '127.0.0.1:{b}:7702', '127.0.0.1:{c}:7703']"
                ),
                _ => line.to_owned(),
            }
        });
        std::fs::write(project.path("compose.yml"), lines.collect::<Vec<_>>().join("\n")).unwrap();
        let image_script = Self::config().join("containers/image.sh");
        succeeds(Command::new(image_script).arg(&project.name).arg(node_program()));
        succeeds(&mut project.compose("up --detach node-1 node-2 node-3"));
        succeeds(&mut project.compose("exec -T node-1 stampede init --wait --timeout 90s"));
        let issuer = succeeds(&mut project.compose("ps --all --quiet admin-certificate"));
        let admin = format!("{}:/certs/admin-compose", issuer.trim());
        succeeds(Command::new("docker").args(["cp", &admin]).arg(project.path("admin")));
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn compose(&self, arguments: &str) -> Command {
        let mut command = Command::new(self.compose[0]);
        command
            .args(&self.compose[1..])
            .arg("--project-directory")
            .arg(Self::config())
            .args(["--project-name", &self.name]);
        command
            .arg("--file")
            .arg(self.path("compose.yml"))
            .args(arguments.split(' '))
            .env("STAMPEDE_IMAGE", &self.name);
        command
    }

    fn cli(&self, arguments: &str) -> Value {
        let at = |nth: usize| {
            self.ports
                .chunks(3)
                .map(|ports| format!("127.0.0.1:{}", ports[nth]))
                .collect::<Vec<_>>()
                .join(",")
        };
        let mut command = client(arguments, &at(0), &at(2), &self.path("admin"));
        serde_json::from_str(&succeeds(&mut command)).unwrap()
    }

    /// Buys two stamps, and returns the order as the customer saw it then.
    fn buy(&self) -> Value {
        let id = self.cli("order place --series EM1 --quantity 2")["order_id"]
            .as_str()
            .unwrap()
            .to_owned();
        self.cli(&format!("order pay {id} --gateway manual --amount-idr 20000"));
        self.cli(&format!("order get {id}"))
    }

    fn tool(&self, arguments: &str) -> Command {
        let mut command = Command::new(TOOL);
        command.args(arguments.split(' ')).args(["--target", "compose", "--project", &self.name]);
        command.current_dir(&self.folder);
        command
    }

    fn doctor(&self) -> (Option<i32>, String) {
        let output = self.tool("doctor").output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn drill(&self, name: &str, faults: &str) {
        std::fs::write(self.path("drill.toml"), scenario(faults).to_string()).unwrap();
        self.cli("health --wait");
        let arguments = format!("run drill.toml --confirm stampede --fail-on safety --out {name}");
        let printed = std::thread::scope(|scope| {
            let run = scope.spawn(|| succeeds(&mut self.tool(&arguments)));
            until("the drill starts", || self.path(name).exists() || run.is_finished());
            std::thread::sleep(BEYOND_ONE_LEASE);
            let mut looks =
                std::iter::repeat_with(|| self.doctor().1).take_while(|_| !run.is_finished());
            let is_renewed = looks.any(|said| said.contains("holds the lease"));
            let printed = run.join().unwrap();
            assert!(is_renewed, "the lease was not renewed: {printed}");
            printed
        });
        verdict::assert_safe(&self.path(name), &printed);
        let verdict: Verdict = verdict::read(&self.path(name));
        assert!(verdict.drill_id.is_some() && verdict.orders_issued > 100, "{printed}");
        assert_eq!(verdict.faults.len(), faults.matches("kind =").count(), "{printed}");
        assert_eq!(self.doctor(), (Some(0), "the platform shows no leftovers\n".to_owned()));
    }

    /// Runs the discovered `impair` command as a drill would, but without an undo journal.
    fn leave_sidecar(&self, seconds: &str) {
        let file: toml::Table = succeeds(&mut self.tool("discover")).parse().unwrap();
        let variable =
            |node: usize, name: &str| file["nodes"][node]["variables"][name].as_str().unwrap();
        let values = [
            ("{from.container}", variable(0, "container")),
            ("{from.image}", variable(0, "image")),
            ("{to.container}", variable(1, "container")),
            ("{netem}", "delay 1ms 0ms"),
            ("{seconds}", seconds),
            ("{{", "{"),
            ("}}", "}"),
        ];
        let fill = |word: &toml::Value| {
            values.iter().fold(word.as_str().unwrap().to_owned(), |word, (key, value)| {
                word.replace(key, value)
            })
        };
        let line: Vec<String> =
            file["commands"]["impair"].as_array().unwrap().iter().map(fill).collect();
        assert!(Command::new(&line[0]).args(&line[1..]).status().unwrap().success(), "{line:?}");
    }

    fn assert_sidecars_are_healed_or_expire(&self) {
        self.leave_sidecar("60");
        let (code, said) = self.doctor();
        assert!(
            code == Some(5) && said.contains("LEFT     the sidecar stampede-drill-from-"),
            "{said}"
        );
        assert!(succeeds(&mut self.tool("heal .")).contains("healed   the sidecar"));
        self.leave_sidecar("1");
        until("the sidecar exits by itself", || self.doctor().0 == Some(0));
        self.cli("health --wait");
    }
}

#[test]
fn compose_cluster_is_drilled_twice_and_a_customers_orders_stay_whole() {
    machine::reserve();
    let Some(compose) = compose_command() else { return };
    let project = Project::start(compose);
    project.cli("series open EM1 --capacity 100000");
    let mut bought: Vec<Value> = (0..5).map(|_| project.buy()).collect();

    let pause_and_buy = || {
        std::thread::sleep(Duration::from_millis(300));
        project.buy()
    };
    let ((), bought_meanwhile) = buying_during(pause_and_buy, || {
        project.drill("hard", HARD_FAULTS);
        project.drill("soft", SOFT_FAULTS);
    });
    bought.extend(bought_meanwhile);

    assert!(bought.len() > 20, "the customer bought only {} times", bought.len());
    for then in &bought {
        let now = project.cli(&format!("order get {}", then["order_id"].as_str().unwrap()));
        assert_eq!((&now["state"], &now["codes"]), (&json!("issued"), &then["codes"]), "{now}");
        assert_eq!(now["codes"].as_array().unwrap().len(), 2);
    }
    let listed = project.cli("order list").to_string();
    assert_eq!(
        listed.matches("\"order_id\"").count(),
        bought.len(),
        "no order of a drill is among the real ones"
    );
    assert_eq!(project.cli("refund list").to_string().matches("payment_id").count(), 0);
    assert_eq!(project.cli("check invariants")["violations"], json!([]));
    let sidecars = std::fs::read_to_string(project.path("soft/commands.log")).unwrap();
    assert!(sidecars.contains(" was late") && sidecars.contains(" was lost"), "{sidecars}");
    project.assert_sidecars_are_healed_or_expire();
}
