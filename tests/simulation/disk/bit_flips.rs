//! Directed scenarios with one flipped bit in an entry or an append. None of them is a fork.

use prost::Message as _;
use stampede_storage::StorageError;
use stampede_storage::proto::LogEntry;
use stampede_storage::proto::log_entry::Payload;

use super::SimLog;
use super::repairs::{
    assert_never_repaired, assert_sells_with_nothing_lost, crash, settled, settled_with_a_sale,
    start, wait_until, with_voters,
};
use crate::availability::assert_sells;
use crate::cluster::SPARE;
use crate::directed::{others, run_scenario};
use crate::members;
use crate::net::Damage;
use crate::swarm::Swarm;

/// Turns the account of an order into another valid one, which only a checksum can notice. Returns
/// false if the entry has no order.
fn flip_account(entry: &mut LogEntry) -> bool {
    const ACCOUNT: &[u8] = b"portal-1";
    let Some(Payload::Commands(commands)) = &mut entry.payload else { return false };
    let mut bytes = commands.to_vec();
    let Some(at) = bytes.windows(ACCOUNT.len()).position(|window| window == ACCOUNT) else {
        return false;
    };
    bytes[at] ^= 1;
    *commands = bytes.into();
    true
}

fn flip_last_stored_order(log: &SimLog) {
    let mut disk = log.lock();
    for record in disk.stored.durable.records.values_mut().rev() {
        let mut entry = LogEntry::decode(record.bytes.clone()).unwrap();
        if flip_account(&mut entry) {
            record.bytes = entry.encode_to_vec().into();
            return;
        }
    }
    panic!("the log has no order");
}

const DAMAGES: [Damage; 7] = [
    |request| assert!(flip_account(&mut request.entries[0])),
    |request| request.entries[0].position.as_mut().unwrap().term ^= 2,
    |request| request.entries[0].checksum = None,
    |request| request.previous.as_mut().unwrap().term ^= 2,
    |request| request.leader_commit.as_mut().unwrap().index ^= 64,
    |request| request.vote.as_mut().unwrap().node_id ^= 2,
    |request| request.checksum = None,
];

fn keeps_the_log(swarm: &mut Swarm) {
    with_voters(3)(swarm);
    swarm.snapshot_after_entries = 1_000_000;
}

#[test]
fn damaged_append_is_refused_and_sent_again() {
    run_scenario(0, keeps_the_log, |cluster, workload| async move {
        settled(&cluster).await;
        assert!(members::joins(&cluster).await);
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        for receiver in [nodes[1], SPARE] {
            let node = cluster.expect_node(receiver);
            for damage in DAMAGES {
                let before = node.metrics().appends_damaged.get();
                cluster.network.damage_next_append(receiver, damage);
                assert_sells_with_nothing_lost(&cluster, &workload).await;
                assert_eq!(node.metrics().appends_damaged.get(), before + 1, "node {receiver}");
            }
        }
        assert_never_repaired(&cluster, &nodes);
    });
}

#[test]
fn leader_with_a_damaged_entry_stops_alone() {
    run_scenario(0, keeps_the_log, |cluster, workload| async move {
        let nodes = settled_with_a_sale(&cluster, &workload).await;
        cluster.crash(nodes[2]);
        assert_sells(&cluster, &workload).await;
        // After a restart, a leader reads that sale from its disk.
        crash(&cluster, &nodes[..2]);
        start(&cluster, &nodes[..2]).await;
        let leader = settled(&cluster).await[0];
        let node = cluster.expect_node(leader);
        flip_last_stored_order(&cluster.log(leader));
        cluster.start(nodes[2]).await;
        wait_until("the leader stops", || node.status().fatal.is_some()).await;
        assert!(matches!(node.storage_failure(), Some(StorageError::Corrupt { .. })));
        cluster.kill(leader);
        assert_sells(&cluster, &workload).await;
        cluster.corrupt(leader);
        cluster.start(leader).await;
        assert_sells_with_nothing_lost(&cluster, &workload).await;
        assert_never_repaired(&cluster, &others(leader));
    });
}
