//! Tests of nodes whose disks lose acknowledged writes: no stamp is lost or sold twice.

use serde_json::Value;

use super::damage::{
    assert_refuses, assert_sells_nothing, by_role, change_wal, code_of, revert_disk,
    revert_in_place, sell, snapshot_disk, tear, until_repaired, until_status_says, wal_bytes,
};
use crate::harness::{Cluster, until};
use crate::support::output::assert_refused;
use crate::support::steps::{Steps as _, one_node};

/// Three stamps that only the leader and one follower have. All nodes are stopped.
struct Sales {
    cluster: Cluster,
    holder: u64,
    victim: u64,
    stale: u64,
    sold: Vec<(String, Value)>,
}

impl Sales {
    /// Also returns what `before` noted of the victim before the sales.
    fn on_two_nodes<T>(settings: &[&str], before: impl FnOnce(&Cluster, u64) -> T) -> (Self, T) {
        let mut cluster = Cluster::running_with(settings);
        let [holder, victim, stale] = by_role(&cluster);
        cluster.kill(stale);
        let noted = before(&cluster, victim);
        let sold = (0..3).map(|_| sell(&cluster)).collect();
        [holder, victim].into_iter().for_each(|node| cluster.kill(node));
        (Self { cluster, holder, victim, stale, sold }, noted)
    }

    fn start_without_the_holder(&mut self) {
        [self.victim, self.stale].into_iter().for_each(|node| self.cluster.start(node));
    }

    fn assert_waits_and_loses_nothing(mut self, causes: &[&str]) {
        self.start_without_the_holder();
        until_status_says(
            &self.cluster,
            &["wait", &format!("for node {}", self.holder), "stampede recover"],
        );
        assert_sells_nothing(&self.cluster);
        self.cluster.start(self.holder);
        until_repaired(&self.cluster, self.victim, causes);
        let (_, next) = sell(&self.cluster);
        for (order, code) in self.sold {
            assert!(code_of(&self.cluster, &order) == code && code != next, "{order}");
        }
    }
}

#[test]
fn node_with_a_lost_tail_waits_for_the_only_copy() {
    let losses: [fn(&mut Vec<u8>, usize); 3] = [
        |wal, kept| wal[kept..].fill(0),
        |wal, kept| wal.truncate(kept),
        |wal, kept| wal.truncate(kept + 9),
    ];
    for lose in losses {
        let (sales, kept) = Sales::on_two_nodes(&[], wal_bytes);
        change_wal(&sales.cluster, sales.victim, |wal| lose(wal, kept));
        sales.assert_waits_and_loses_nothing(&["lost_writes"]);
    }
}

#[test]
fn node_on_a_reverted_disk_waits_for_the_only_copy_however_often_it_restarts() {
    let (mut sales, snapshot) = Sales::on_two_nodes(&[], snapshot_disk);
    revert_disk(&sales.cluster, sales.victim, &snapshot);
    sales.cluster.start_and_wait(sales.victim);
    sales.cluster.kill(sales.victim);
    sales.assert_waits_and_loses_nothing(&["old_copy"]);
}

#[test]
fn setting_covers_files_that_were_reverted_in_place() {
    let (sales, snapshot) = Sales::on_two_nodes(&["repair.distrust_restarts=true"], snapshot_disk);
    revert_in_place(&sales.cluster, sales.victim, &snapshot);
    sales.assert_waits_and_loses_nothing(&["old_copy"]);
}

#[test]
fn process_that_restarts_beside_a_dead_node_needs_no_repair() {
    let mut cluster = Cluster::running();
    let [leader, restarted, _] = by_role(&cluster);
    [leader, restarted].into_iter().for_each(|node| cluster.kill(node));
    cluster.start(restarted);
    sell(&cluster);
    assert!(!cluster.log(restarted).contains("repair_started"), "{}", cluster.log(restarted));
}

#[test]
fn cluster_stays_down_when_every_copy_is_lost() {
    let (mut sales, kept) =
        Sales::on_two_nodes(&[], |cluster, _| [1, 2, 3].map(|node| wal_bytes(cluster, node)));
    for node in [sales.holder, sales.victim] {
        change_wal(&sales.cluster, node, |wal| {
            wal.truncate(kept[usize::try_from(node).unwrap() - 1])
        });
    }
    sales.start_without_the_holder();
    sales.cluster.start(sales.holder);
    until("it says so", || sales.cluster.log(sales.victim).contains("\"history_lost\""));
    until_status_says(&sales.cluster, &["stampede recover"]);
    assert_sells_nothing(&sales.cluster);

    sales.cluster.kill(sales.victim);
    let dir = sales.cluster.data_dir(sales.victim).display().to_string();
    let planned = sales.cluster.stampede(&["recover", "plan", "--from", &dir, "--floor", "CPN=1"]);
    assert_refused(&planned, 5, "had synced");
}

/// No running node can recognise this copy, so it is outside the promise.
#[test]
fn fork_stops_the_cluster_and_both_histories_can_be_listed() {
    let (mut sales, snapshot) = Sales::on_two_nodes(&[], snapshot_disk);
    revert_in_place(&sales.cluster, sales.victim, &snapshot);
    sales.start_without_the_holder();
    let Sales { mut cluster, holder, victim, stale, sold } = sales;
    let (second_buyer, code) = sell(&cluster);
    assert_eq!(code, sold[0].1);
    cluster.start(holder);
    until("all know", || {
        cluster.nodes().into_iter().all(|node| cluster.log(node).contains("\"history_forked\""))
    });
    let message = until_status_says(&cluster, &["forked", "recover compare"]);
    assert!(
        ["corrupt", "diverged", "replace"].iter().all(|word| !message.contains(word)),
        "{message}"
    );
    assert_sells_nothing(&cluster);

    for node in [holder, victim, stale] {
        cluster.stop(node);
    }
    let [one, other] = [holder, victim].map(|node| cluster.data_dir(node).display().to_string());
    let compared = cluster.stampede(&["recover", "compare", "--from", &one, "--from", &other]);
    let listed = String::from_utf8_lossy(&compared.stdout);
    assert_eq!(compared.status.code(), Some(12), "{compared:?}");
    assert!(
        sold.iter()
            .map(|(order, _)| order)
            .chain([&second_buyer])
            .all(|order| listed.contains(order)),
        "{listed}"
    );

    [victim, stale].into_iter().for_each(|node| cluster.start(node));
    until_status_says(&cluster, &["forked"]);
    assert_sells_nothing(&cluster);
}

#[test]
fn torn_writes_on_all_nodes_need_no_operator() {
    let mut cluster = Cluster::running();
    let (order, code) = sell(&cluster);
    for node in cluster.nodes() {
        cluster.kill(node);
        tear(&cluster, node);
    }
    [1, 2].into_iter().for_each(|node| cluster.start(node));
    until_status_says(&cluster, &["wait", "for node 3", "stampede recover"]);
    cluster.start(3);
    cluster.nodes().into_iter().for_each(|node| until_repaired(&cluster, node, &["torn_write"]));
    assert_eq!(code_of(&cluster, &order), code);
    assert_eq!(
        std::fs::read_dir(cluster.data_dir(3).join("repairs/1")).unwrap().count(),
        1,
        "the cut bytes are kept"
    );
}

/// Starts a follower on an old copy, after the others have restarted and elected a leader.
fn old_copy_after_an_election(settings: &[&str]) -> (Cluster, u64) {
    let mut cluster = Cluster::running_with(settings);
    let [leader, victim, other] = by_role(&cluster);
    let snapshot = snapshot_disk(&cluster, victim);
    // Each sale gives the heartbeats time to spread what the victim has acknowledged.
    for _ in 0..3 {
        sell(&cluster);
        until("all hold the same", || cluster.same_digest());
    }
    cluster.nodes().into_iter().for_each(|node| cluster.kill(node));
    [leader, other].into_iter().for_each(|node| cluster.start(node));
    sell(&cluster);
    revert_disk(&cluster, victim, &snapshot);
    (cluster, victim)
}

#[test]
fn old_copy_is_noticed_after_an_election_and_repaired() {
    let (mut cluster, victim) = old_copy_after_an_election(&[]);
    cluster.start(victim);
    until_repaired(&cluster, victim, &["old_copy"]);
    assert!(cluster.is_running(victim), "the process is the same");
}

#[test]
fn refusal_of_an_old_copy_survives_a_restart() {
    let (mut cluster, victim) = old_copy_after_an_election(&["repair.automatic=false"]);
    assert_refuses(&mut cluster, victim, 22, "is an older copy");
    // No peer is left to object.
    cluster.others(victim).into_iter().for_each(|node| cluster.kill(node));
    assert_refuses(&mut cluster, victim, 22, "repair.automatic is off");
}

#[test]
fn only_voter_refuses_a_log_that_is_truncated_between_two_writes() {
    let mut cluster = one_node();
    let kept = wal_bytes(&cluster, 1);
    sell(&cluster);
    cluster.kill(1);
    change_wal(&cluster, 1, |wal| wal.truncate(kept));
    assert_refuses(&mut cluster, 1, 21, "the log had synced entry");
    assert_refuses(&mut cluster, 1, 21, "it is the only voter");
}
