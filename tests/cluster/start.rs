//! Tests of node startup and exit: before `init`, with the wrong data directory or serial key, and
//! with a failing disk.

use std::process::{Child, ExitStatus, Stdio};
use std::time::Instant;

use stampede_domain::FeatureLevel;
use stampede_proto::v1::command::Command as Kind;
use stampede_proto::v1::command_result::Result as Answer;
use stampede_proto::v1::issuance_service_client::IssuanceServiceClient as Client;
use stampede_proto::v1::{Command, SubmitBatchRequest};
use stampede_test_support::process::send_signal;
use stampede_test_support::sales::order_request;

use crate::harness::{Cluster, WAIT_TIMEOUT, until, until_some};
use crate::support::output::stderr_of;
use crate::support::steps::{Steps as _, one_node};

#[test]
fn fresh_node_waits_for_init_and_exports_all_documented_metrics() {
    let mut cluster = Cluster::new(3);
    cluster.start_and_wait(1);

    assert_eq!(cluster.http(1, "/livez").unwrap().0, 200, "it lives without a cluster");
    let (code, body) = cluster.http(1, "/readyz?verbose").unwrap();
    assert_eq!(code, 503);
    assert!(body.contains("[-]initialized failed: waiting for `stampede init`"), "{body}");
    assert!(body.contains("[+]started ok"), "{body}");
    let (code, body) = cluster.http(1, "/readyz?exclude=initialized,leader").unwrap();
    assert_eq!((code, body.as_str()), (200, "ok\n"), "what is excluded does not count");
    until("it says so", || cluster.log(1).contains("\"event\":\"waiting_for_init\""));
    assert_eq!(cluster.stampede(&["status"]).status.code(), Some(10));

    let (code, page) = cluster.http(1, "/metrics").unwrap();
    assert_eq!(code, 200);
    let documented = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/cluster-config/monitoring/metrics.md"
    ))
    .unwrap();
    // These appear only once a series, an expiring key, a quota or an endpoint exists.
    let conditional = [
        "| `series`",
        "| `key_id`",
        "`stampede_portal_unpaid_stamps_limit`",
        "`stampede_portal_webhook_",
    ];
    let rows = documented
        .lines()
        .filter(|line| line.starts_with("| `") && !conditional.iter().any(|it| line.contains(it)));
    let names: Vec<&str> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    assert!(names.len() > 50, "{names:?}");
    for name in names {
        let is_there = page.lines().any(|line| line.starts_with(name));
        assert!(is_there, "{name} is documented and not on the page of a fresh node:\n{page}");
    }
    for line in page.lines().filter(|line| {
        line.starts_with("grpc_server_handled_total{") && line.contains("IssuanceService")
    }) {
        assert!(line.ends_with(" 0"), "{line}");
    }
}

#[test]
fn single_node_cluster_serves_and_rejects_second_init() {
    let mut cluster = Cluster::new(1);
    cluster.start_and_wait(1);
    assert!(cluster.stampede(&["init", "--name", "one"]).status.success());
    until("it is ready", || cluster.is_ready(1));
    let again = cluster.stampede(&["init", "--name", "one"]);
    assert_eq!(again.status.code(), Some(5), "{}", stderr_of(&again));

    cluster.send_sigterm(1);
    assert_eq!(cluster.wait(1).code(), Some(0), "nobody to hand over to is no reason to fail");
    cluster.start(1);
    until("it leads again", || cluster.leader() == Some(1));
}

#[test]
fn foreign_or_locked_data_directory_is_refused() {
    let mut cluster = Cluster::new(1);
    cluster.start_and_wait(1);
    let second = cluster.command(1).status().unwrap();
    assert_eq!(second.code(), Some(22), "the directory is in use");
    cluster.kill(1);

    let members = "cluster.members=[{id=2,client=\"127.0.0.1:1\",peer=\"127.0.0.1:2\"}]";
    let other = cluster.command(1).args(["--set", "node.id=2", "--set", members]).status().unwrap();
    assert_eq!(other.code(), Some(22), "the directory belongs to node 1");
    cluster.assert_logged(1, "belongs to node 1, not to node 2");

    cluster.start_and_wait(1);
}

#[test]
fn node_exits_when_stdin_closes() {
    let cluster = Cluster::new(1);
    let node = start_tied_to_stdin(&cluster);
    assert_eq!(ended_after_stdin_closed(node).code(), Some(0));
}

#[test]
fn closing_stdin_after_signal_keeps_shutdown_graceful() {
    let cluster = Cluster::new(1);
    let node = start_tied_to_stdin(&cluster);
    send_signal(node.id(), "-TERM");
    assert_eq!(ended_after_stdin_closed(node).code(), Some(0), "{}", cluster.log(1));
}

fn start_tied_to_stdin(cluster: &Cluster) -> Child {
    let node = cluster.command(1).arg("--exit-with-stdin").stdin(Stdio::piped()).spawn().unwrap();
    cluster.until_started(1);
    node
}

fn ended_after_stdin_closed(mut node: Child) -> ExitStatus {
    drop(node.stdin.take());
    until_some("it has ended", || node.try_wait().unwrap())
}

#[test]
fn wrong_serial_key_fails_readiness_and_blocks_new_series() {
    let mut cluster = one_node();
    until("it is ready", || cluster.is_ready(1));
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let paid = cluster.pay(placed["order_id"].as_str().unwrap());
    cluster.kill(1);

    cluster.write_key("08");
    cluster.start(1);
    until("it says so", || {
        let response = cluster.http(1, "/readyz");
        response.is_some_and(|(code, body)| {
            code == 503
                && body.contains("[-]serial_key failed: series CPN was opened with a different key")
        })
    });
    until("its log says so", || cluster.log(1).contains("\"event\":\"serial_key_mismatch\""));
    until("`health` says so", || {
        stderr_of(&cluster.stampede(&["health"])).contains("serials.key_file")
    });
    // The command's last attempt may fail with a timeout instead.
    until("a genuine code is told to be of another key", || {
        let code = paid["codes"][0].as_str().unwrap();
        let verified = cluster.stampede(&["stamp", "verify", code, "--timeout", "1s"]);
        assert_ne!(verified.status.code(), Some(12), "it is not forged");
        stderr_of(&verified).contains("opened with another key")
    });
    let stderr = stderr_of(&cluster.run("series open CPQ --capacity 10"));
    assert!(stderr.contains("OTHER_SERIAL_KEY") && stderr.contains("serials.key_file"), "{stderr}");
}

/// File size limit in KiB: enough to start, but not for the orders of the test below.
const FILE_KIB_MAX: u32 = 512;

#[test]
fn disk_failure_exits_with_io_code() {
    let mut cluster = Cluster::new(1);
    // A write beyond the limit fails as one to a full disk does.
    cluster.start_with_file_limit(1, FILE_KIB_MAX);
    cluster.until_started(1);
    cluster.form();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let sold = runtime.block_on(sell_until_it_fails(cluster.client_address(1)));
    assert!(!sold.is_empty(), "the node goes on without a disk");
    assert_eq!(cluster.wait(1).code(), Some(20), "{sold}\n{}", cluster.log(1));
}

async fn sell_until_it_fails(address: String) -> String {
    let mut client = Client::connect(format!("http://{address}")).await.unwrap();
    for _ in 0..200 {
        let order = || order_request(&uuid::Uuid::now_v7().to_string(), "load", "CPN", 1);
        let commands =
            (0..100).map(|_| Command { command: Some(Kind::PlaceOrder(order())) }).collect();
        match client
            .submit_batch(SubmitBatchRequest { batch_id: 1, commands })
            .await
            .map(tonic::Response::into_inner)
        {
            Err(status) => return format!("{status:?}"),
            Ok(answer) => {
                if let Some(Answer::Error(error)) = &answer.results[0].result {
                    return format!("{error:?}");
                }
            }
        }
    }
    String::new()
}

#[test]
fn init_waits_for_members_to_start() {
    let mut cluster = Cluster::new(3);
    let timeout = format!("{}s", WAIT_TIMEOUT.as_secs());
    let waiting =
        cluster.spawn_command(&["init", "--wait", "--name", "test", "--timeout", &timeout]);
    for node in cluster.nodes() {
        cluster.start_and_wait(node);
    }
    let (code, said) = waiting.wait();
    assert_eq!(code, Some(0), "{said}");
    until("a leader", || cluster.leader().is_some());
}

#[test]
fn init_raises_the_level_although_another_node_is_elected() {
    let mut cluster = Cluster::new(3);
    cluster.start_all();
    let init = cluster.spawn_command(&["init", "--wait", "--timeout", "60s"]);

    // The founder raises the level within milliseconds of its election, so there is no pause here.
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while !cluster.log(1).contains("level_pledged") {
        assert!(Instant::now() < deadline, "the founder has not pledged the level");
    }
    cluster.signal(1, "-STOP");
    until("node 2 or node 3 leads", || {
        [2, 3].into_iter().any(|node| cluster.metric(node, "stampede_raft_is_leader") == Some(1))
    });
    cluster.signal(1, "-CONT");

    let (code, said) = init.wait();
    assert_eq!(code, Some(0), "{said}");
    assert_eq!(cluster.json(None, &["upgrade", "status"])["level"], FeatureLevel::LATEST.0);
}
