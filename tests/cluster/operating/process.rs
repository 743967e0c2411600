//! Tests of the node as a process: its environment, SIGHUP and its standard error.

use std::ffi::OsStr;
use std::io::{Read as _, Write as _};

use stampede_test_support::http::Request;

use crate::harness::{Cluster, XENDIT_TOKEN, until};
use crate::support::output::assert_ok;
use crate::support::steps::Steps as _;

const DROPPED: &str = "stampede_log_lines_dropped_total";

#[test]
fn node_starts_among_unrelated_and_empty_variables() {
    let mut cluster = Cluster::with_settings(1, &["node.disk_floor=1.5 mb", "log.level=INFO"]);
    let variables = [
        ("STAMPEDE_IMAGE", "stampede"),
        ("STAMPEDE_VERSION", "1"),
        ("STAMPEDE_JOIN", ""),
        ("STAMPEDE_ADMIN", ""),
    ];
    cluster.start_in(1, &variables.map(|(name, value)| (name, OsStr::new(value))));
    cluster.until_started(1);
    assert_eq!(cluster.metric(1, "stampede_storage_disk_floor_bytes"), Some(1_500_000));
    until("it warns", || cluster.log(1).contains("ignoring unknown variable STAMPEDE_VERSION"));
    let list = format!(" http://{}/ ,\r", cluster.admin_address(1));
    let init = cluster.stampede(&["init", "--admin", &list, "-o", "JSON", "--timeout", "1.5 Min"]);
    assert_ok(&init);
}

/// Whether the node takes a notification with this token as authentic.
fn accepts(cluster: &Cluster, token: &str) -> bool {
    let request = Request::post(&cluster.webhook_address(1), "/v1/webhooks/xendit");
    let reply = request.header("x-callback-token", token).body("{}").send().unwrap();
    reply.status != 401
}

#[test]
fn sighup_reloads_gateway_secrets_and_keeps_the_old_ones_if_the_new_are_bad() {
    let mut cluster = Cluster::new(1);
    cluster.start_and_wait(1);
    let accepted = || [XENDIT_TOKEN, "second"].map(|token| accepts(&cluster, token));
    let reload = |text: &str, event: &str| {
        std::fs::write(cluster.path("xendit.tokens"), text).unwrap();
        cluster.signal(1, "-HUP");
        until(event, || cluster.log(1).contains(&format!("\"event\":\"{event}\"")));
    };
    assert_eq!(accepted(), [true, false]);
    reload("hush-1\nhush-2\nhush-3\n", "reload_failed");
    assert_eq!(accepted(), [true, false]);
    reload("\u{feff}second\r\n", "reloaded");
    assert_eq!(accepted(), [false, true]);
    assert!(!cluster.log(1).contains("hush"));
}

/// Starts a node that logs to a pipe, and makes it log until the pipe and its queue are full.
fn with_unread_log() -> (Cluster, std::io::PipeReader) {
    let mut cluster = Cluster::new(1);
    let (reader, writer) = std::io::pipe().unwrap();
    let mut command = cluster.command(1);
    command.stdout(writer.try_clone().unwrap()).stderr(writer);
    cluster.start_as(1, command);
    cluster.until_started(1);
    cluster.form();
    assert!(
        cluster.stampede(&["log-level", "set", "trace,openraft=trace,h2=trace"]).status.success()
    );
    until("lines are dropped", || {
        assert!(cluster.stampede(&["order", "place", "--series", "CPN"]).status.success());
        cluster.metric(1, DROPPED) > Some(0)
    });
    (cluster, reader)
}

#[test]
fn unread_log_blocks_neither_calls_nor_the_exit() {
    let (mut cluster, _unread) = with_unread_log();
    assert_eq!(cluster.http(1, "/livez").unwrap().0, 200);
    assert!(cluster.stampede(&["undrain", "1"]).status.success());

    // A second process fails on the locked directory, with its own log blocked from the start.
    let (_reader, mut blocked) = std::os::unix::net::UnixStream::pair().unwrap();
    blocked.set_nonblocking(true).unwrap();
    while blocked.write(&[0]).is_ok() {}
    blocked.set_nonblocking(false).unwrap();
    let second = cluster.add();
    let mut command = cluster.command(1);
    command.stderr(std::os::fd::OwnedFd::from(blocked));
    cluster.start_as(second, command);
    assert_eq!(cluster.wait(second).code(), Some(22));

    cluster.stop(1);
}

#[test]
fn log_that_is_read_again_gets_the_last_lines() {
    let (mut cluster, mut reader) = with_unread_log();
    assert!(cluster.stampede(&["log-level", "reset"]).status.success());
    let reading = std::thread::spawn(move || {
        let mut log = String::new();
        reader.read_to_string(&mut log).unwrap();
        log
    });
    cluster.stop(1);
    let log = reading.join().unwrap();
    assert!(log.contains("\"event\":\"stopped\""));
    assert!(
        log.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok()),
        "only whole lines are dropped"
    );
}
