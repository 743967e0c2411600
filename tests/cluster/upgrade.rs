//! Rolling upgrades. A process with a cap on its feature level stands in for the older program.

use std::ffi::OsStr;

use serde_json::{Value, json};
use stampede_domain::FeatureLevel;
use stampede_storage::DataDir;

use crate::harness::{Cluster, until};
use crate::support::drill_controls::arm_crash_point;
use crate::support::output::{self, assert_refused, stderr_of};
use crate::support::steps::{SHORT_LOG, Steps as _};

const CAP: &str = "STAMPEDE_LEVEL_CAP";
const NEW: u64 = FeatureLevel::LATEST.0 as u64;
const OLD: u64 = NEW - 1;
const NEW_FORMAT: u32 = FeatureLevel::LATEST.0 + 4;
const OLD_FORMAT: u32 = NEW_FORMAT - 1;

fn start_old(cluster: &mut Cluster, node: u64) {
    cluster.start_in(node, &[(CAP, OsStr::new(&OLD.to_string()))]);
}

/// Forms a cluster of three in which the nodes in `old` run the older program.
fn cluster_with_old(old: &[u64], settings: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_settings(3, settings);
    cluster.nodes().into_iter().for_each(|node| start_old(&mut cluster, node));
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
    cluster.form();
    for node in cluster.nodes().into_iter().filter(|node| !old.contains(node)) {
        restart(&mut cluster, node, Cluster::start);
    }
    cluster
}

fn restart(cluster: &mut Cluster, node: u64, start: fn(&mut Cluster, u64)) {
    cluster.stop(node);
    start(cluster, node);
    cluster.until_started(node);
    until("every member responds", || column(cluster, "supported_level").iter().all(Value::is_u64));
}

fn status(cluster: &Cluster) -> Value {
    cluster.ok("upgrade status --timeout 60s")
}

fn column(cluster: &Cluster, name: &str) -> Vec<Value> {
    output::column(&status(cluster)["members"], name)
}

fn finalize(cluster: &Cluster) -> Value {
    cluster.ok("upgrade finalize --timeout 60s")
}

fn format_of(cluster: &Cluster, node: u64) -> u32 {
    DataDir::identity_at(&cluster.data_dir(node)).unwrap().unwrap().format_version
}

fn assert_finalize_refused(cluster: &Cluster, cause: &str) {
    let refused = cluster.stampede(&["upgrade", "finalize", "--timeout", "60s"]);
    assert_refused(&refused, 5, cause);
    assert_refused(&refused, 5, "LEVEL_UNSUPPORTED");
    for node in 1..=3 {
        assert_eq!(
            format_of(cluster, node),
            OLD_FORMAT,
            "a refusal changes nothing on node {node}"
        );
    }
}

fn assert_old_program_refuses(cluster: &mut Cluster, node: u64) {
    start_old(cluster, node);
    assert_eq!(cluster.wait(node).code(), Some(22));
    let refusal = format!(
        "has format {NEW_FORMAT}, but this program supports only formats 3 to {OLD_FORMAT}"
    );
    assert!(cluster.log(node).contains(&refusal));
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn fitness_reports_use_the_digest_call_until_finalize() {
    let mut cluster = cluster_with_old(&[2], &[]);
    let served = |cluster: &Cluster, node: u64, method: &str| {
        let labels = format!(
            r#"grpc_type="unary",grpc_service="stampede.raft.v1.PeerService",grpc_method="{method}""#
        );
        cluster.metric(node, &format!("grpc_server_started_total{{{labels}}}")).unwrap()
    };
    for node in cluster.nodes() {
        until("reports arrive", || served(&cluster, node, "Digest") > 50);
        assert_eq!(served(&cluster, node, "Fitness"), 0, "node {node}");
    }

    restart(&mut cluster, 2, Cluster::start);
    finalize(&cluster);
    for node in cluster.nodes() {
        until("reports arrive in their own call", || served(&cluster, node, "Fitness") > 0);
    }
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn nodes_are_upgraded_and_rolled_back_one_by_one_until_finalize() {
    let mut cluster = cluster_with_old(&[1, 2, 3], &[]);
    for node in cluster.nodes() {
        cluster.buy(2);
        restart(&mut cluster, node, Cluster::start);
    }
    restart(&mut cluster, 2, start_old);
    cluster.buy(2);
    until("the mixed cluster agrees", || cluster.same_digest());
    assert_eq!(column(&cluster, "supported_level"), [NEW, OLD, NEW]);
    assert_eq!(status(&cluster)["can_finalize"], false);
    let too_old = format!("the program on node 2 does not support feature level {NEW}");
    assert_finalize_refused(&cluster, &too_old);
    cluster.kill(2);
    assert_finalize_refused(&cluster, "no response from node 2");
    cluster.start(2);
    until("it can be finalized", || status(&cluster)["can_finalize"] == true);
    let gauges = |node| {
        ["stampede_feature_level", "stampede_feature_level_supported"]
            .map(|name| cluster.metric(node, name))
    };
    assert_eq!(gauges(1), [Some(OLD), Some(NEW)]);

    assert_eq!(finalize(&cluster), json!({"previous_level": OLD, "level": NEW}));
    assert_eq!(finalize(&cluster), json!({"previous_level": NEW, "level": NEW}));
    assert_eq!(column(&cluster, "data_level"), [NEW; 3]);
    cluster.buy(2);
    until("all are at the new level", || {
        cluster.nodes().into_iter().all(|node| gauges(node) == [Some(NEW); 2])
    });
    cluster.json(None, &["check", "hash"]);
    let export = cluster.data_dir(1).with_file_name("audit.jsonl");
    let export = export.to_str().unwrap();
    cluster.json(None, &["audit", "export", export]);
    cluster.json(None, &["audit", "verify", export]);
    assert_eq!(
        std::fs::read_to_string(export).unwrap().matches("RAISE_LEVEL").count(),
        2,
        "by `init` and by `finalize`"
    );
    cluster.kill(2);
    assert_old_program_refuses(&mut cluster, 2);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn old_learner_prevents_finalize_and_a_crash_before_the_entry_allows_no_rollback() {
    let mut cluster = cluster_with_old(&[3], &[]);
    restart(&mut cluster, 3, Cluster::start);
    let token = cluster.token();
    let learner = cluster.add();
    cluster.start_in(
        learner,
        &[(CAP, OsStr::new(&OLD.to_string())), ("STAMPEDE_JOIN", OsStr::new(&token))],
    );
    cluster.until_caught_up(learner);
    assert_finalize_refused(&cluster, "the program on node 4 does not support");

    restart(&mut cluster, learner, Cluster::start);
    until("it has applied everything", || cluster.same_digest());
    arm_crash_point(&cluster, learner, "log.append.before_write");
    assert_eq!(finalize(&cluster)["level"], NEW);
    assert!(!cluster.wait(learner).success());
    assert_old_program_refuses(&mut cluster, learner);
    cluster.start(learner);
    until("it has caught up", || {
        cluster.metric(learner, "stampede_feature_level") == Some(NEW) && cluster.same_digest()
    });
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn new_cluster_starts_at_the_newest_level_and_refuses_an_old_node() {
    let mut cluster = Cluster::running_with(&SHORT_LOG);
    assert_eq!(status(&cluster)["level"], NEW);
    let token = cluster.token();
    let by_log = cluster.add();
    for level in (0..NEW).map(|level| level.to_string()) {
        cluster
            .start_in(by_log, &[(CAP, OsStr::new(&level)), ("STAMPEDE_JOIN", OsStr::new(&token))]);
        assert_eq!(cluster.wait(by_log).code(), Some(5));
        let refusal =
            format!("supports only feature level {level}, but the cluster is at level {NEW}");
        cluster.assert_logged(by_log, &refusal);
    }
    assert_eq!(cluster.members().len(), 3);

    // The token is still unused.
    cluster.start_joining(by_log, &token);
    until("it has the log", || cluster.metric(by_log, "stampede_feature_level") == Some(NEW));
    assert_eq!(format_of(&cluster, by_log), NEW_FORMAT);

    until("the leader has purged its log", || {
        for _ in 0..10 {
            cluster.buy(2);
        }
        cluster.metric(cluster.until_leader(), "stampede_raft_purged_index") > Some(0)
    });
    let token = cluster.token();
    let by_snapshot = cluster.add();
    cluster.start_joining(by_snapshot, &token);
    until("it has the snapshot", || {
        cluster.metric(by_snapshot, "stampede_feature_level") == Some(NEW)
    });
    assert_eq!(format_of(&cluster, by_snapshot), NEW_FORMAT);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn new_cluster_with_an_old_member_opens_no_series_without_an_origin() {
    let mut cluster = Cluster::new(3);
    cluster.start(1);
    cluster.start(2);
    start_old(&mut cluster, 3);
    cluster.nodes().into_iter().for_each(|node| cluster.until_started(node));
    cluster.json(None, &["init", "--name", "mixed"]);
    cluster.until_leader();
    assert_eq!(status(&cluster)["level"], OLD, "it starts at the level of its oldest member");

    let refused = cluster.stampede_at(1, &["series", "open", "CPN", "--capacity", "9"]);
    assert!(stderr_of(&refused).contains("LEVEL_TOO_LOW"), "{refused:?}");
}
