//! Changes of the leader, planned and unplanned.

mod failover;
mod fitness;
mod no_harm;
mod slow_disks;
mod transfer;

use std::time::Duration;

use stampede_config::Profile;

use crate::cluster::Cluster;
use crate::directed::stalled_disk;
use crate::swarm::Swarm;

const FOREVER: Duration = Duration::from_secs(3_600);

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn zone(swarm: &mut Swarm) {
    swarm.profile = Profile::Zone;
}

fn slow_ledger(cluster: &Cluster, node_id: u64, delay: Duration) {
    cluster.ledger(node_id).set_faults(stalled_disk(cluster, delay));
}

fn ready(cluster: &Cluster) -> Vec<u64> {
    let mut nodes = cluster.running();
    nodes.retain(|(_, node, _)| {
        node.health().hears_leader() && !node.health().fitness().status().is_withdrawn
    });
    nodes.into_iter().map(|(node_id, ..)| node_id).collect()
}
