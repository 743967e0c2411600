//! Tests of `repair log`, for a follower that may not repair itself.

use super::damage::{assert_refuses, by_role, change_wal, sell, tear, until_repaired, wal_bytes};
use crate::harness::{Cluster, until};

/// Starts the node, which must exit and name the command. Runs that command, and starts it again.
fn repair_by_hand(cluster: &mut Cluster, node: u64) {
    let dir = cluster.data_dir(node).display().to_string();
    assert_refuses(cluster, node, 21, &format!("stampede repair log --data-dir {dir}"));
    assert_eq!(
        cluster.json(None, &["repair", "log", "--data-dir", &dir, "--confirm", "test"])["outcome"],
        "cut"
    );
    cluster.start(node);
}

#[test]
fn repaired_follower_rejoins_even_if_it_had_acknowledged_the_cut_write() {
    let mut cluster = Cluster::running_with(&["repair.automatic=false"]);
    let [_, node, _] = by_role(&cluster);
    cluster.kill(node);
    tear(&cluster, node);
    sell(&cluster);
    repair_by_hand(&mut cluster, node);
    until_repaired(&cluster, node, &["torn_write"]);

    let intact = wal_bytes(&cluster, node);
    sell(&cluster);
    until("all hold the same", || cluster.same_digest());
    cluster.kill(node);
    change_wal(&cluster, node, |wal| wal[intact..].fill(0x5a));
    repair_by_hand(&mut cluster, node);
    until_repaired(&cluster, node, &["torn_write", "lost_writes"]);
}

#[test]
#[cfg_attr(not(feature = "drill-controls"), ignore = "needs the feature drill-controls")]
fn node_below_level_2_exits_on_a_lost_tail() {
    let mut cluster = Cluster::new(3);
    for node in cluster.nodes() {
        cluster.start_in(node, &[("STAMPEDE_LEVEL_CAP", "1".as_ref())]);
        cluster.until_started(node);
    }
    cluster.json(None, &["init", "--name", "test"]);
    cluster.until_leader();
    let [_, node, _] = by_role(&cluster);
    until("all hold the same", || cluster.same_digest());
    let intact = wal_bytes(&cluster, node);
    cluster.token();
    until("all hold the same", || cluster.same_digest());
    cluster.kill(node);
    change_wal(&cluster, node, |wal| wal[intact..].fill(0));
    assert_refuses(&mut cluster, node, 21, "needs feature level 2");
    let dir = cluster.data_dir(node).display().to_string();
    assert_eq!(
        cluster.stampede(&["repair", "log", "--data-dir", &dir, "--confirm", "test"]).status.code(),
        Some(5)
    );
    assert_refuses(&mut cluster, node, 21, "the log had synced entry");
}
