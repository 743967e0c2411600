//! Drills that watch a real Prometheus, which scrapes the nodes and has the shipped alerts.

use std::net::TcpListener;

use std::io::{BufRead as _, BufReader, Read as _, Write as _};

use stampede_chaos_checks::liveness::alerts::AlertHistory;

use super::live::{scenario, verdict_of};
use super::*;
use crate::support::output::succeeds;
use crate::support::prometheus::Prometheus;
use crate::support::requires::has_program;
use crate::support::run_folder::html_report;

const DOWN: &str = "StampedeMembersDown";
const EXPECTING: &str = "[faults]\nat = [{ kind = 'kill-follower', at = '100ms', lasts = '9s' \
                         }]\n[alerts]\nfire = ['StampedeMembersDown']\nquiet = \
                         ['StampedeClusterHalted']\n";

fn watched_cluster() -> Option<(ExternalCluster, Prometheus)> {
    let found = ExternalCluster::start();
    let targets = [1, 2, 3].map(|node| found.node_config(node)["listen"]["metrics"].to_string());
    let prometheus = Prometheus::with_shipped_alerts(&targets.join(", "))?;
    prometheus.wait_for("all nodes are scraped", "up == 1", |series| series.len() == 3);
    prometheus.wait_for(
        "none is reported down",
        &format!("ALERTS{{alertname='{DOWN}'}}"),
        <[_]>::is_empty,
    );
    Some((found, prometheus))
}

/// Accepts one push, and returns its request line and body.
fn pushgateway() -> (String, std::thread::JoinHandle<(String, String)>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serve = move || {
        let mut stream = BufReader::new(listener.accept().unwrap().0);
        let head: Vec<String> = stream
            .by_ref()
            .lines()
            .map(Result::unwrap)
            .take_while(|line| !line.is_empty())
            .collect();
        let length = head
            .iter()
            .find_map(|line| line.strip_prefix("content-length: "))
            .unwrap()
            .parse()
            .unwrap();
        let body = std::io::read_to_string(stream.by_ref().take(length)).unwrap();
        stream.get_mut().write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").unwrap();
        (head[0].clone(), body)
    };
    (address, std::thread::spawn(serve))
}

#[test]
fn expected_alert_is_seen_beside_its_fault_and_a_wrong_one_fails_the_run() {
    let Some((found, prometheus)) = watched_cluster() else { return };
    let url = format!("http://sre:hunter2@{}", prometheus.address());
    let output = found.drill(&scenario("10s", EXPECTING), "run", &["--prometheus", &url]);
    let run = found.assert_safe("run", &output);
    let verdict = verdict_of(&run);
    let check = verdict.invariants.iter().find(|finding| finding.id == "A1").unwrap();
    assert!(
        check.checked == 2 && check.violations == 0 && check.inconclusive.is_empty(),
        "{check:?}"
    );
    let down = verdict.alerts.iter().flatten().find(|span| span.name == DOWN).unwrap();
    let fault = &verdict.fault_times[0];
    // The alert may clear before the fault has healed: a node is scraped before it is ready.
    let restarted_ms = fault.injected_ms.map(|injected_ms| injected_ms + 9_000.0);
    assert!(
        fault.injected_ms < Some(down.fired_ms) && restarted_ms < down.cleared_ms,
        "{down:?} {fault:?}"
    );
    let report = html_report(&run);
    let table = report.split_once("id=\"alerts\"").unwrap().1.split_once("</table>").unwrap().0;
    assert!(table.find("kill-follower").unwrap() < table.find(DOWN).unwrap(), "{table}");
    assert!(!text(&output).contains("hunter2") && !report.contains("hunter2"));

    let folder = RunFolder::open(&run).unwrap();
    let mut history = AlertHistory::read(&folder).unwrap().unwrap();
    std::mem::swap(&mut history.expected.fire, &mut history.expected.quiet);
    history.write(&folder).unwrap();
    let rechecked = Command::new(TOOL).arg("recheck").arg(&run).output().unwrap();
    assert_ends(&rechecked, 1, "StampedeClusterHalted never fired");
    assert_says(&rechecked, "but must stay quiet");
}

#[test]
fn named_alert_stops_the_run_and_the_result_is_pushed() {
    if !has_program("promtool") {
        return;
    }
    let Some((found, prometheus)) = watched_cluster() else { return };
    let long_kill = scenario(
        "100s",
        "[faults]\nat = [{ kind = 'kill-follower', at = '100ms', lasts = '90s' }]",
    );
    let run = |scenario: &str, flags: &[&str], code: i32, expected: &str| {
        assert_ends(&found.drill(scenario, "run", flags), code, expected);
    };
    let address = prometheus.address();
    let watch = |alert| ["--prometheus", &address, "--abort-on-alert", alert];
    run(&scenario("10s", EXPECTING), &[], 2, "pass --prometheus URL");
    run(
        &long_kill,
        &watch("StampedeMemberDown"),
        64,
        "no alerting rule named \"StampedeMemberDown\"",
    );
    prometheus.wait_for("the watchdog fires", "ALERTS{alertname='StampedeWatchdog'}", |series| {
        !series.is_empty()
    });
    run(&long_kill, &watch("StampedeWatchdog"), 4, "is already firing");

    let (gateway, pushed) = pushgateway();
    run(
        &long_kill,
        &[&watch(DOWN)[..], &["--pushgateway", &gateway, "--confirm", "found"]].concat(),
        4,
        "MembersDown fired",
    );
    assert!(found.runs(), "the node was started again");
    let (request, page) = pushed.join().unwrap();
    assert_eq!(request, "PUT /metrics/job/stampede-drill/cluster/found/scenario/found HTTP/1.1");
    assert!(page.contains("\nstampede_drill_result_exit_code 4\n"), "{page}");
    std::fs::write(found.root.join("page"), page).unwrap();
    let page = std::fs::File::open(found.root.join("page")).unwrap();
    succeeds(Command::new("promtool").args(["check", "metrics"]).stdin(page));
}
