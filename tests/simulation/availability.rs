//! The availability check: once a majority is up and sound, the cluster sells within a bound,
//! whatever faults came before.
//!
//! A node is sound if it syncs within the election timeout, is not in repair or on hold, and agrees
//! on the ledger. The manual promises this as G9 in `docs/concepts/guarantees.md`, and under "When
//! the cluster waits" in `docs/operate/disks.md`. No fault ends during a check, so a cluster cannot
//! pass by waiting. Single slow syncs still strike during one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::cluster::Cluster;
use crate::workload::Workload;
use crate::world::{elapsed, sleep};

/// Virtual time within which a sale must succeed. It is long, because messages are still lost and
/// disks still stall, and each lost snapshot costs two seconds.
const SELLS_WITHIN: Duration = Duration::from_secs(20);
const CALL_TIMEOUT: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Keeps the schedule's faults from ending. Clones share it.
#[derive(Clone, Default)]
pub struct Hold {
    is_checking: Arc<AtomicBool>,
    /// The node that stays down until the heal.
    absent: Arc<OnceLock<u64>>,
}

impl Hold {
    /// Whether a crashed node stays down until the heal. The first that `is_chosen` does.
    pub fn keeps_down(&self, node_id: u64, is_chosen: bool) -> bool {
        if is_chosen {
            self.absent.get_or_init(|| node_id);
        }
        self.absent.get() == Some(&node_id)
    }

    /// Waits for `duration`, and then until no check is running.
    pub async fn outlast(&self, duration: Duration) {
        sleep(duration).await;
        while self.is_checking.load(Ordering::Relaxed) {
            sleep(POLL_INTERVAL).await;
        }
    }

    fn set(&self, is_held: bool) {
        self.is_checking.store(is_held, Ordering::Relaxed);
    }
}

/// Holds the present faults until the cluster sells, for as long as that is promised.
pub async fn check(cluster: &Cluster, workload: &Workload) {
    let deadline = elapsed() + SELLS_WITHIN;
    cluster.hold.set(true);
    while is_promised(cluster) && !cluster.world.is_violated() {
        if leader_sells(cluster, workload).await {
            count_sale(cluster);
            break;
        }
        if elapsed() > deadline {
            cluster.world.violate("Unavailable", format!("{:#?}", cluster.statuses()));
        }
        sleep(POLL_INTERVAL).await;
    }
    cluster.hold.set(false);
}

/// Waits for a sale, in a directed test.
pub async fn assert_sells(cluster: &Cluster, workload: &Workload) {
    let deadline = elapsed() + SELLS_WITHIN;
    while !leader_sells(cluster, workload).await {
        assert!(elapsed() < deadline, "nothing is sold: {:#?}", cluster.statuses());
        sleep(POLL_INTERVAL).await;
    }
}

async fn leader_sells(cluster: &Cluster, workload: &Workload) -> bool {
    let Some(leader) = cluster.leader() else { return false };
    workload.sells(leader, CALL_TIMEOUT).await
}

fn count_sale(cluster: &Cluster) {
    let members = cluster.members();
    if cluster.running().len() < members.len() {
        cluster.world.count("promised sales with a node down");
    }
    if !cluster.network.connects(&members) {
        cluster.world.count("promised sales with a link cut");
    }
}

fn is_promised(cluster: &Cluster) -> bool {
    let is_connected = cluster.network.connects(&cluster.members());
    // While a disk is low, G9 needs the leader to reach the majority.
    let is_any_low = cluster.statuses().iter().any(|status| status.disk_low);
    let leader = cluster.leader().filter(|_| is_any_low);
    let voters = cluster.voters();
    let mut usable = Vec::new();
    let mut trusted = Vec::new();
    for (node_id, node, _) in cluster.running() {
        // A majority of these is one at every step of a replacement.
        let always_votes = voters.contains(&node_id) && cluster.swarm.replaces != Some(node_id);
        if always_votes && !node.status().disk_low && cluster.log(node_id).mistake().is_none() {
            usable.push(node_id);
            if node.repair().report().current.is_none() && !node.health().doubts_ledger() {
                trusted.push(node_id);
            }
        }
    }
    let all_respond = is_connected && usable == voters;
    let is_quorum = |nodes: &Vec<u64>| {
        let with_leader: Vec<u64> = nodes.iter().copied().chain(leader).collect();
        2 * nodes.len() > voters.len() && cluster.network.connects(&with_leader)
    };
    all_respond || subsets(&trusted).iter().any(is_quorum)
}

fn subsets(nodes: &[u64]) -> Vec<Vec<u64>> {
    let mut subsets = vec![Vec::new()];
    for node_id in nodes {
        let mut extended: Vec<Vec<u64>> = subsets.clone();
        extended.iter_mut().for_each(|subset| subset.push(*node_id));
        subsets.append(&mut extended);
    }
    subsets
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use stampede_consensus::limits::MEMBER_CONTACT_TIMEOUT;

    use super::*;
    use crate::directed::{A_WHILE, leader_and_term, run_with_defaults};
    use crate::net::Cut;
    use crate::swarm::NetworkFaults;

    #[test]
    fn promise_needs_a_connected_majority_with_disk_space() {
        run_with_defaults(0, |cluster, _workload| async move {
            cluster.crash(3);
            assert!(is_promised(&cluster));
            cluster.set_disk_low(2, true);
            assert!(!is_promised(&cluster));
            cluster.set_disk_low(2, false);
            cluster.cut(&BTreeSet::from([(1, 2)]), Cut::BlackHole);
            assert!(!is_promised(&cluster));
            cluster.start(3).await;
            assert!(is_promised(&cluster));
        });
    }

    #[test]
    fn low_leader_that_is_cut_off_from_one_follower_hands_over_to_the_other() {
        run_with_defaults(0, |cluster, workload| async move {
            workload.open().await;
            let (low, _) = leader_and_term(&cluster);
            let away = low % 3 + 1;
            cluster.cut(&BTreeSet::from([(low, away), (away, low)]), Cut::BlackHole);
            sleep(MEMBER_CONTACT_TIMEOUT + A_WHILE).await;
            cluster.set_disk_low(low, true);
            sleep(2 * A_WHILE).await;
            assert_sells(&cluster, &workload).await;
            assert_ne!(cluster.leader(), Some(low));
        });
    }

    #[test]
    #[should_panic(expected = "Unavailable")]
    fn majority_that_elects_no_leader_is_detected() {
        run_with_defaults(0, |cluster, workload| async move {
            workload.open().await;
            let faults = NetworkFaults { loses: Some("vote"), ..cluster.swarm.network.clone() };
            cluster.network.set_faults(faults);
            cluster.crash(leader_and_term(&cluster).0);
            check(&cluster, &workload).await;
        });
    }
}
