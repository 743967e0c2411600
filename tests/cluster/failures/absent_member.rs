//! Tests of a damaged log on one node while another member is absent.

use super::damage::{
    by_role, change_wal, code_of, repairs_of, sell, tear, until_status_says, wal_bytes,
};
use crate::harness::{Cluster, until};
use crate::support::output::{assert_refused, stderr_of};
use crate::support::steps::Steps as _;

fn assert_not_given_up(cluster: &Cluster, node: u64, phrase: &str) {
    let node = node.to_string();
    let output = cluster.stampede(&["member", "give-up", &node, "--yes", "--timeout", "60s"]);
    assert_refused(&output, 5, phrase);
}

#[test]
fn majority_gives_up_the_absent_member_and_keeps_its_sales() {
    let mut cluster = Cluster::running();
    let (order, code) = sell(&cluster);
    cluster.kill(3);
    assert_not_given_up(&cluster, 3, "member remove");
    cluster.kill(2);
    tear(&cluster, 2);
    cluster.start(2);
    until_status_says(&cluster, &["wait", "for node 3"]);

    let with =
        |flag: &str| cluster.json(None, &["member", "give-up", "3", "--timeout", "60s", flag]);
    until("the two reach each other", || {
        cluster.run("member give-up 3 --dry-run").status.success()
    });
    assert_not_given_up(&cluster, 2, "responds");
    let unconfirmed = cluster.stampede(&["member", "give-up", "3", "--confirm", "other"]);
    assert_eq!(unconfirmed.status.code(), Some(5), "{unconfirmed:?}");
    assert_eq!(with("--dry-run")["outcome"], "planned");
    assert_eq!(with("--confirm=test")["outcome"], "removed");
    assert_eq!(code_of(&cluster, &order), code);
    assert_ne!(sell(&cluster).1, code);
    assert_eq!(cluster.voters(), [1, 2]);
    until("node 2 is repaired", || repairs_of(&cluster, 2) == ["torn_write"]);

    cluster.kill(2);
    cluster.start(2);
    until("it remembers", || cluster.metric(2, "stampede_members_given_up") == Some(1));
    cluster.start(3);
    assert_eq!(cluster.wait(3).code(), Some(24), "{}", cluster.log(3));
}

#[test]
fn member_with_the_only_copy_of_a_sale_is_not_given_up() {
    let mut cluster = Cluster::running();
    let [holder, victim, stale] = by_role(&cluster);
    until("all hold the same", || cluster.same_digest());
    cluster.kill(stale);
    let kept = wal_bytes(&cluster, victim);
    let (order, code) = sell(&cluster);
    [holder, victim].into_iter().for_each(|node| cluster.kill(node));
    change_wal(&cluster, victim, |wal| wal.truncate(kept));
    for node in [victim, stale] {
        cluster.start_and_wait(node);
    }
    until("it refuses, once the two reach each other", || {
        let output = cluster.stampede(&["member", "give-up", &holder.to_string(), "--dry-run"]);
        assert!(!output.status.success(), "{output:?}");
        stderr_of(&output).contains("known to lack writes")
    });
    assert_not_given_up(&cluster, holder, "stampede recover");
    cluster.start(holder);
    assert_eq!(code_of(&cluster, &order), code);
}

#[cfg(target_os = "linux")]
#[test]
fn write_that_is_cut_short_without_a_reboot_waits_for_no_member() {
    let mut cluster = Cluster::running();
    let (order, code) = sell(&cluster);
    // A kill could leave a whole write beyond the mark, after which no real write is torn.
    cluster.stop(2);
    cluster.kill(3);
    change_wal(&cluster, 2, |wal| wal.extend([0x5a; 20]));
    let mark = std::fs::read(cluster.data_dir(2).join("MARK")).unwrap();
    let has_tag = !mark.ends_with(&[0; 32]);
    cluster.start(2);
    if !has_tag {
        // On this file system, the mark is only a lower bound.
        until_status_says(&cluster, &["wait", "for node 3"]);
        return;
    }
    assert_ne!(sell(&cluster).1, code);
    assert_eq!(code_of(&cluster, &order), code);
    assert!(!cluster.log(2).contains("repair_started"), "{}", cluster.log(2));
}
