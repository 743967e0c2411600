//! Tests that every time a node reports comes from its single clock reader (`src/base/clock.rs`).
//!
//! When a preloaded library (`clock_shim.c`) shifts the process's wall clock, every reported time
//! must move. When the clock reader is told to cancel that shift, none may.
//!
//! Times that are never read as the node's time are excluded: the HTTP `Date` header, the unique
//! part of a new cluster's id, and RocksDB's own log.

use std::fs;
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use stampede_storage::log::integrity;

use super::damage::{assert_sells_nothing, sell};
use crate::harness::{CLUSTER_NAME, Cluster, until};
use crate::support::drill_controls::set_clock;
use crate::support::output::{assert_ok, stderr_of};
use crate::support::steps::{Steps as _, one_node};

/// Shift of the wall clock in milliseconds, far longer than any delay on a busy machine.
const AHEAD_MS: i64 = 60 * 60 * 1000;
/// A number further than this from now is not treated as a timestamp.
const NEAR_MS: i64 = 12 * 60 * 60 * 1000;

/// A compiled shim, and the file that it reads.
struct Shim {
    folder: tempfile::TempDir,
}

impl Shim {
    fn make() -> Self {
        let shim = Self { folder: tempfile::tempdir().unwrap() };
        let source =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/failures/clock_shim.c");
        // There is one: rustc links with it.
        let compiled = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-o"])
            .arg(shim.library())
            .arg(source)
            .arg("-ldl")
            .output();
        let compiled = compiled.unwrap();
        assert_ok(&compiled);
        shim.set_ahead(AHEAD_MS);
        shim
    }

    fn set_ahead(&self, ahead_ms: i64) {
        fs::write(self.ahead(), (ahead_ms * 1_000_000).to_ne_bytes()).unwrap();
    }

    fn library(&self) -> PathBuf {
        self.folder.path().join("clock_shim.so")
    }

    fn ahead(&self) -> PathBuf {
        self.folder.path().join("ahead")
    }

    fn start(&self, cluster: &mut Cluster, node: u64) {
        let library = self.library();
        let ahead = self.ahead();
        cluster.start_in(
            node,
            &[("LD_PRELOAD", library.as_os_str()), ("CLOCK_SHIM", ahead.as_os_str())],
        );
        cluster.until_started(node);
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "the machine's clock is the reference for the node's"
)]
fn machine_ms() -> i64 {
    i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

/// Finds the timestamps near now in a text, each with its line. They may be RFC 3339, or Unix time
/// in seconds, milliseconds, microseconds or nanoseconds.
fn timestamps(text: &str) -> Vec<(String, i64)> {
    let near = |ms: i64| (ms - machine_ms()).abs() <= NEAR_MS;
    let is_part =
        |c: char| c.is_ascii_digit() || matches!(c, '-' | ':' | '.' | 'T' | 'Z' | 'e' | '+');
    let mut found = Vec::new();
    for line in text.lines() {
        let words = line
            .split(|c| !is_part(c))
            .map(|word| word.trim_matches(|c: char| !c.is_ascii_digit() && c != 'Z'));
        for word in words.filter(|word| word.len() >= 10) {
            let number = || word.parse::<f64>().ok();
            #[expect(clippy::cast_possible_truncation, reason = "a moment near now")]
            let scaled = |number: f64| {
                [1e3, 1.0, 1e-3, 1e-6]
                    .map(|scale| (number * scale) as i64)
                    .into_iter()
                    .find(|ms| near(*ms))
            };
            let written = humantime::parse_rfc3339(word)
                .ok()
                .and_then(|at| at.duration_since(UNIX_EPOCH).ok());
            let written = written
                .and_then(|since| i64::try_from(since.as_millis()).ok())
                .filter(|ms| near(*ms));
            found.extend(written.or_else(|| scaled(number()?)).map(|ms| (line.to_owned(), ms)));
        }
    }
    found
}

/// Creates one of each object that has a time, and returns the node's output about them by source.
fn exercise_node(cluster: &Cluster) -> Vec<(&'static str, String)> {
    let json = |arguments: &[&str]| cluster.json(None, arguments);
    let order = |quantity: &str| {
        let placed = json(&["order", "place", "--series", "CPN", "--quantity", quantity]);
        placed["order_id"].as_str().unwrap().to_owned()
    };
    let bought = order("2");
    let voided = order("1");
    for (order, payment) in [(&bought, "p-1"), (&voided, "p-2"), (&bought, "p-3")] {
        json(&["order", "pay", order, "--gateway", "manual", "--payment-id", payment]);
    }
    json(&["order", "void", &voided, "--yes"]);
    json(&["stamp", "apply", &bought, "--sha256", &"5a".repeat(32)]);
    let folder = tempfile::tempdir().unwrap();
    let exported = folder.path().join("audit.jsonl");
    assert!(
        cluster.stampede_at(1, &["audit", "export", exported.to_str().unwrap()]).status.success()
    );
    vec![
        ("order", json(&["order", "get", &bought]).to_string()),
        ("orders", json(&["order", "list"]).to_string()),
        ("refunds", json(&["refund", "list"]).to_string()),
        ("audit", fs::read_to_string(&exported).unwrap()),
        ("metrics", cluster.http(1, "/metrics").unwrap().1),
        ("log", cluster.log(1)),
    ]
}

/// Asserts that every timestamp is in `expected`, and that each source in `speakers` has at least
/// one.
fn assert_all_within(said: &[(&str, String)], expected: &Range<i64>, speakers: &[&str]) {
    for (who, text) in said {
        let times = timestamps(text);
        assert!(!(times.is_empty() && speakers.contains(who)), "{who} has no timestamp: {text}");
        for (line, ms) in times {
            let off_s = (ms - expected.start) / 1000;
            assert!(
                expected.contains(&ms),
                "{who} is {off_s} s off the clock reader's time: {line}"
            );
        }
    }
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn all_reported_times_come_from_the_clock_reader() {
    let shim = Shim::make();
    for taken_back_ms in [0, -AHEAD_MS] {
        let mut cluster = Cluster::new(1);
        let started_ms = machine_ms();
        shim.start(&mut cluster, 1);
        if taken_back_ms != 0 {
            set_clock(&cluster, 1, taken_back_ms);
            // The metrics include the time of the last storage sample, which must be after the
            // change.
            let asked = |cluster: &Cluster| {
                cluster.metric_as::<f64>(1, "stampede_storage_asked_timestamp_seconds")
            };
            let before = asked(&cluster);
            until("the storage is asked once more", || asked(&cluster) != before);
        }
        cluster.form();
        let mut said = exercise_node(&cluster);
        if taken_back_ms != 0 {
            drop_earlier_output(&mut said);
        }
        let shown = AHEAD_MS + taken_back_ms;
        let expected = started_ms + shown..machine_ms() + shown + 1;
        assert_all_within(&said, &expected, &["orders", "audit", "metrics", "log"]);
    }
}

/// Removes the process start time, and the log lines from before the clock was set.
fn drop_earlier_output(said: &mut [(&str, String)]) {
    for (who, text) in said {
        if *who == "metrics" {
            *text = text
                .lines()
                .filter(|line| !line.starts_with("process_start_time_seconds"))
                .collect::<Vec<_>>()
                .join("\n");
        } else if *who == "log" {
            let (_, after) = text.split_once("a drill set the clock of this process").unwrap();
            *text = after.to_owned();
        }
    }
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn peers_see_shifted_clock_and_its_correction() {
    const OFFSET: &str = "stampede_clock_offset_seconds{node=\"3\"}";
    /// Tolerance for an offset that one process reports and another reads, in seconds.
    const SLACK_S: f64 = 5.0;
    let shim = Shim::make();
    let mut cluster = Cluster::new(3);
    for node in [1, 2] {
        cluster.start_and_wait(node);
    }
    shim.start(&mut cluster, 3);
    cluster.form();
    let shows = |cluster: &Cluster, seconds: f64| {
        let leader = cluster.leader();
        leader
            .and_then(|leader| cluster.metric_as::<f64>(leader, OFFSET))
            .is_some_and(|offset| (offset - seconds).abs() <= SLACK_S)
    };
    let hour = Duration::from_millis(AHEAD_MS.unsigned_abs()).as_secs_f64();
    until("the leader sees a clock that is an hour ahead", || shows(&cluster, hour));
    set_clock(&cluster, 3, -AHEAD_MS);
    until("the leader sees a clock that is right", || shows(&cluster, 0.0));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn slow_clock_does_not_put_the_time_of_an_event_in_the_future() {
    let cluster = one_node();
    let receiver = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", receiver.local_addr().unwrap());
    cluster.json(None, &["portal", "webhook", "set", "shop", &url, "--allow-network", "127.0.0.1"]);
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let order = placed["order_id"].as_str().unwrap();
    let before_payment_ms = machine_ms();
    cluster.json(None, &["order", "pay", order, "--gateway", "manual", "--payment-id", "p-1"]);

    set_clock(&cluster, 1, -AHEAD_MS);
    let past = before_payment_ms.to_string();
    let future = (before_payment_ms + AHEAD_MS).to_string();
    for (from, code) in [(past.as_str(), 0), (future.as_str(), 2)] {
        let listed = cluster.stampede(&["portal", "events", "--from", from]);
        assert_eq!(listed.status.code(), Some(code), "{listed:?}");
        let replayed = cluster.stampede(&["portal", "webhook", "replay", "shop", "--from", from]);
        assert_eq!(replayed.status.code(), Some(code), "{replayed:?}");
    }
}

#[test]
fn timestamps_are_found_in_every_format() {
    let now = machine_ms();
    let rfc =
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(now.unsigned_abs()));
    let text = format!(
        "{{\"at\":\"{rfc}\",\"ms\":{now},\"s\":{}}}\nus={}\nstart 1.{:09}e9\n",
        now / 1000,
        now * 1000,
        now - 1_000_000_000_000
    );
    let found: Vec<i64> = timestamps(&text).into_iter().map(|(_, ms)| (ms - now) / 1000).collect();
    assert_eq!(found, [0; 5], "{text}");
    assert!(
        timestamps(
            "2024-09-01T00:00:00Z 1234567890123456 0192f0c1-2345-7abc-8def-0123456789ab 20260 [1]"
        )
        .is_empty()
    );
}

const DAY_MS: i64 = 24 * AHEAD_MS;

/// Restarts all nodes, with clocks that are `ahead_ms` ahead.
fn restart_ahead(cluster: &mut Cluster, shim: &Shim, ahead_ms: i64) {
    cluster.nodes().into_iter().for_each(|node| cluster.kill(node));
    shim.set_ahead(ahead_ms);
    cluster.nodes().into_iter().for_each(|node| shim.start(cluster, node));
    cluster.until_leader();
}

/// Returns a cluster in which every node has stored the time, and an open order.
fn with_an_open_order() -> (Cluster, String) {
    let cluster = Cluster::running();
    let placed = cluster.json(None, &["order", "place", "--series", "CPN"]);
    let has_time = |node| integrity::read(&cluster.data_dir(node)).unwrap().trusted_time_ms > 0;
    until("all have stored the time", || cluster.nodes().into_iter().all(has_time));
    (cluster, placed["order_id"].as_str().unwrap().to_owned())
}

fn until_health_says(cluster: &Cluster, code: i32, phrase: &str) {
    until(&format!("`health` says {phrase:?}"), || {
        let output = cluster.stampede(&["health"]);
        output.status.code() == Some(code) && stderr_of(&output).contains(phrase)
    });
}

#[test]
fn start_with_a_wrong_date_does_no_lasting_harm() {
    let shim = Shim::make();
    let (mut cluster, order) = with_an_open_order();

    for _ in 0..2 {
        restart_ahead(&mut cluster, &shim, 400 * DAY_MS);
        until_health_says(&cluster, 10, "stampede member trust-clocks");
        assert_sells_nothing(&cluster);
    }

    restart_ahead(&mut cluster, &shim, 0);
    until_health_says(&cluster, 0, "");
    assert_eq!(cluster.pay(&order)["outcome"], "applied");
    assert_eq!(cluster.json(None, &["books"])[0]["ended"], false);
}

#[test]
fn long_shutdown_needs_a_confirmation_and_an_ordinary_one_does_not() {
    let shim = Shim::make();
    let (mut cluster, _) = with_an_open_order();
    restart_ahead(&mut cluster, &shim, 2 * DAY_MS);
    sell(&cluster);

    restart_ahead(&mut cluster, &shim, 40 * DAY_MS);
    until_health_says(&cluster, 10, "sales wait");
    cluster.json(None, &["member", "trust-clocks", "--confirm", CLUSTER_NAME]);
    sell(&cluster);

    // The operator was wrong.
    restart_ahead(&mut cluster, &shim, 0);
    until_health_says(&cluster, 11, "ahead of the clocks");
    let books = cluster.stampede(&["books"]);
    assert!(stderr_of(&books).contains("ledger time is ahead"), "{books:?}");
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn step_of_all_clocks_expires_no_order_even_under_a_new_leader() {
    let (mut cluster, order) = with_an_open_order();
    for node in cluster.nodes() {
        set_clock(&cluster, node, 3 * DAY_MS);
    }
    until_health_says(&cluster, 11, "the clocks have jumped ahead");
    let leader = cluster.until_leader();
    assert!(cluster.metric_as::<f64>(leader, "stampede_clock_refused_seconds") > Some(3_600.0));

    cluster.kill(leader);
    sell(&cluster);
    assert_eq!(cluster.json(None, &["books"])[0]["ended"], false);
    assert_eq!(cluster.pay(&order)["outcome"], "applied");
}
