//! Live drills of a cluster that holds data and serves a customer.

#[cfg(feature = "planted-bugs")]
mod planted;

use serde_json::Value;
use stampede_chaos_checks::verdict::Verdict;
use stampede_chaos_history::{EarlierRun, LedgerTotals, Record};

use super::*;
use crate::support::customer::{buying_during, client};
use crate::support::output::succeeds;
use crate::support::requires::has_drill_controls;
use crate::support::run_folder::{history, status_samples};
use crate::support::scenario::ScenarioBuilder;

/// The log is purged every few seconds, and a node that was down needs a snapshot.
const SHORT_LOG: &str = "snapshot_after_entries = 100\nentries_kept_after_snapshot = 10\n";
const TLS: &str = "[security]\ntls_dir = \"certs/localhost\"\n";
/// Purchases before the first drill: enough for a snapshot.
const OLD_PURCHASES: u64 = 60;

/// A formed cluster with TLS and roles, and a cluster file without any of its secrets.
pub(super) struct LiveCluster(pub(super) ExternalCluster);

impl LiveCluster {
    /// Starts a cluster whose log has been purged.
    fn start(program: &str) -> Self {
        let live = Self::without_orders(program);
        (0..OLD_PURCHASES).for_each(|_| live.buy());
        live
    }

    pub(super) fn without_orders(program: &str) -> Self {
        let live = Self(ExternalCluster::configure(program, &format!("{SHORT_LOG}{TLS}")));
        for arguments in [
            "create-ca found",
            "create-node localhost",
            "create-client admin ops",
            "create-client drill weekly",
        ] {
            let mut command = Command::new(node_program());
            succeeds(command.arg("cert").args(arguments.split(' ')).current_dir(&live.0.root));
        }
        live.edit_file(|file| {
            let (_, rest) = file.split_once("[commands]").unwrap();
            format!(
                "tls_dir = \"certs/drill-weekly\"\n[commands]{}",
                rest.replace("127.0.0.1", "localhost")
            )
        });
        live.0.launch();
        let log = |node| {
            std::fs::read_to_string(live.0.root.join(format!("node-{node}.log")))
                .unwrap_or_default()
        };
        until("the nodes listen", || (1..=3).all(|node| log(node).contains("node_ready")));
        live.cli("init");
        live.cli("series open EM1 --capacity 100000");
        live.cli("health --wait");
        live
    }

    fn edit_file(&self, edit: impl FnOnce(&str) -> String) {
        let path = self.0.root.join("cluster.toml");
        std::fs::write(&path, edit(&std::fs::read_to_string(&path).unwrap())).unwrap();
    }

    pub(super) fn cli(&self, arguments: &str) -> Value {
        serde_json::from_str(&succeeds(&mut self.client(arguments))).unwrap()
    }

    pub(super) fn has_drained_node(&self) -> bool {
        let status = self.client("status").output().unwrap();
        let rows: Vec<Value> = serde_json::from_slice(&status.stdout).unwrap();
        rows.iter().any(|row| row["drained"] == true)
    }

    fn client(&self, arguments: &str) -> Command {
        let configs = [1, 2, 3].map(|node| self.0.node_config(node));
        let addresses = |port: &str| {
            let addresses =
                configs.each_ref().map(|config| config["listen"][port].as_str().unwrap());
            addresses.join(",").replace("127.0.0.1", "localhost")
        };
        let tls_dir = Path::new("certs/admin-ops");
        let mut command = client(arguments, &addresses("client"), &addresses("admin"), tls_dir);
        command.current_dir(&self.0.root);
        command
    }

    /// Buys two stamps.
    pub(super) fn buy(&self) {
        let order = self.cli("order place --series EM1 --quantity 2");
        self.cli(&format!(
            "order pay {} --gateway manual --amount-idr 20000",
            order["order_id"].as_str().unwrap()
        ));
    }

    fn drill(&self, scenario: &str, name: &str) -> (PathBuf, Output) {
        let flags = ["--confirm", "found", "--allow-majority-loss"];
        (self.0.root.join(name), self.0.drill(scenario, name, &flags))
    }

    fn drill_safely(&self, scenario: &str, name: &str) -> PathBuf {
        let (run, output) = self.drill(scenario, name);
        assert!(run.join("run.json").exists(), "{}", text(&output));
        self.0.assert_safe(name, &output);
        assert_says(&output, "narrowed    V13: ");
        assert!(
            verdict_of(&run).rest_calls.is_some_and(|calls| calls.written > 0),
            "{}",
            text(&output)
        );
        run
    }
}

/// The usual traffic with these faults, in a fault phase of this length.
pub(super) fn scenario(length: &str, faults: &str) -> String {
    without_faults(length).with(faults).to_string()
}

pub(super) fn verdict_of(run: &Path) -> Verdict {
    verdict::read(run)
}

fn assert_has_none_of(secrets: &[&str], folder: &Path) {
    for path in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            assert_has_none_of(secrets, &path);
        } else {
            let content = String::from_utf8_lossy(&std::fs::read(&path).unwrap()).into_owned();
            assert!(
                secrets.iter().all(|secret| !content.contains(secret)),
                "{} holds a secret",
                path.display()
            );
        }
    }
}

fn assert_leader_was_isolated_and_every_link_healed(found: &ExternalCluster, run: &Path) {
    let links = std::fs::read_to_string(found.root.join("cut.log")).unwrap();
    assert_eq!(links.lines().count(), 4, "to and from both followers: {links}");
    assert!(links.lines().all(|link| !found.root.join(format!("cut-{link}")).exists()), "{links}");
    assert!(found.runs() && pending(run).unwrap().is_empty());
}

#[test]
fn cluster_in_use_is_drilled_repeatedly_and_keeps_its_books() {
    let live = LiveCluster::start(node_program().to_str().unwrap());
    let drill_twice = || {
        let first = live.drill_safely(&kill_then("pause-leader", "2s", "7s"), "first");
        std::fs::write(live.0.root.join("supervised"), "").unwrap();
        [first, live.drill_safely(&with_calls(&kill_then("isolate-leader", "3s", "7s")), "second")]
    };
    let ([first, second], purchases) = buying_during(|| live.buy(), drill_twice);
    assert_leader_was_isolated_and_every_link_healed(&live.0, &second);
    crate::support::coverage::assert_covers("weekly", &second);
    let first_sample = status_samples(&first).next();
    assert!(first_sample.unwrap().purged_index > 0, "the log was purged before the first drill");
    let ids = [&first, &second].map(|run| verdict_of(run).drill_id.unwrap());
    assert_ne!(ids[0], ids[1], "the seed was the same");
    assert!(
        verdict_of(&second).narrowed.iter().any(|narrowed| narrowed.checks == ["V26"]),
        "the customer was seen"
    );

    // The third drill has an API key in place of a certificate.
    live.cli("key create drill cron --file drill.key");
    std::fs::create_dir(live.0.root.join("trust")).unwrap();
    std::fs::copy(live.0.root.join("certs/ca.crt"), live.0.root.join("trust/ca.crt")).unwrap();
    live.edit_file(|file| {
        file.replace("certs/drill-weekly\"", "trust\"\napi_key_file = \"drill.key\"")
    });
    live.edit_file(|file| file.replace("variables =", "tls_name = \"other.example\"\nvariables ="));
    let (_, refused) = live.drill(&scenario("1s", ""), "wrong-name");
    assert_ends(&refused, 3, "certificate not valid for name");
    live.edit_file(|file| file.replace("other.example", "localhost"));
    // It also finds no webhook port, as on a cluster without gateway secrets.
    live.edit_file(|file| file.replace("webhook = ", "# webhook = "));
    let third = live.drill_safely(&scenario("1s", ""), "third");
    assert!(
        verdict_of(&third).narrowed.iter().any(|narrowed| narrowed.why.contains("webhook port"))
    );

    let earlier = EarlierRun::read_all(&RunFolder::open(&third).unwrap()).unwrap();
    assert_eq!(
        earlier.iter().map(|run| (run.drill_id, run.retried.len())).collect::<Vec<_>>(),
        [(ids[1], 100), (ids[0], 100)]
    );
    let real = history(&third).filter_map(|record| {
        if let Record::RealTotals(real) = record { Some(real.totals) } else { None }
    });
    let orders = OLD_PURCHASES + purchases.len() as u64;
    let paid_idr = i64::try_from(orders).unwrap() * 20_000;
    let expected = LedgerTotals {
        orders_issued: orders,
        serials_issued: 2 * orders,
        payments_applied: orders,
        received_idr: paid_idr,
        issued_value_idr: paid_idr,
        ..LedgerTotals::default()
    };
    assert_eq!(real.last(), Some(expected));
    assert_eq!(live.cli("check invariants")["violations"], serde_json::json!([]));
    let api_key = std::fs::read_to_string(live.0.root.join("drill.key")).unwrap();
    for run in [first, second, third] {
        assert_has_none_of(
            &[&"5a".repeat(32), "a-server-key", "a-callback-token", "PRIVATE KEY", api_key.trim()],
            &run,
        );
    }
}

#[test]
fn empty_cluster_keeps_its_guards_unless_its_file_calls_it_a_test_cluster() {
    let live = LiveCluster::without_orders(node_program().to_str().unwrap());
    let secrets = "serial_key_file = 'serial.key'\nmidtrans_keys_file = 'midtrans.keys'\n\
                   xendit_tokens_file = 'xendit.tokens'\n";
    let drill = |name: &str| live.0.drill(&scenario("1s", ""), name, &[]);

    live.edit_file(|file| format!("{secrets}{file}"));
    assert_ends(&drill("guarded"), 64, "pass --confirm found");

    live.edit_file(|file| format!("test_cluster = true\n{file}"));
    let output = drill("test");
    assert_says(&output, "an external test cluster");
    live.0.assert_safe("test", &output);
}

#[test]
fn unformed_or_outdated_cluster_is_refused_before_any_order() {
    if !has_drill_controls() {
        return;
    }
    let found = ExternalCluster::configure(
        &format!("env STAMPEDE_LEVEL_CAP=4 {}", node_program().display()),
        "",
    );
    found.launch();
    let path = found.root.join("cluster.toml");
    let of_test_cluster = std::fs::read_to_string(&path).unwrap();
    let unmarked = of_test_cluster.replace("test_cluster = true", "");
    let assert_refused = |file: &str, name: &str, expected: &str| {
        std::fs::write(&path, file).unwrap();
        assert_ends(&found.drill(&scenario("1s", ""), name, &[]), 3, expected);
    };

    assert_refused(&unmarked, "unformed", "the cluster is not formed: run `stampede init`");
    assert_refused(&of_test_cluster, "capped", "support only feature level 4");
    assert_has_none_of(&[&"5a".repeat(32)], &found.root.join("capped"));

    // The refused run has formed the cluster.
    for file in [&unmarked, &of_test_cluster] {
        assert_refused(file, "formed", "but a drill needs 5: run `stampede upgrade finalize`");
    }
}

/// Adds account buyers, and an operator who closes the drill's series `EM1`. The customer buys
/// from the real series of that code, which must stay on sale.
fn with_calls(scenario: &str) -> String {
    let calls = r#"
        calls = { account_buyers = "1/s", stop_series = true }
        traffic.series = [
          { code = "EM0", first_number = 1, capacity = 100000, face_value_idr = 10000, share = "80%" },
          { code = "EM1", first_number = 1, capacity = 100000, face_value_idr = 10000, share = "20%" },
        ]
    "#;
    ScenarioBuilder::from(scenario.parse::<toml::Table>().unwrap()).with(calls).to_string()
}
