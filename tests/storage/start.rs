//! Starting consensus on what a crash left. A node must never offer a snapshot that ends before its
//! log begins.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use stampede_consensus::{LogBudget, Node, NodeSettings};
use stampede_peers::{ClusterIdentity, ClusterNode, DialOverrides, GrpcPeers};
use stampede_storage::{DataDir, LedgerStore, LogPosition, LogWrite, MemoryBudget};

use crate::support::{append, entries, open_stores, position, write};

/// Longer than a start takes.
const TIMEOUT: Duration = Duration::from_secs(60);

fn settings() -> NodeSettings {
    NodeSettings {
        node_id: 1,
        cluster_name: "test".to_owned(),
        heartbeat: Duration::from_millis(50),
        election_timeout_min: Duration::from_millis(150),
        election_timeout_max: Duration::from_millis(300),
        snapshot_after_entries: 100_000,
        entries_kept_after_snapshot: 100_000,
        append_entries_max: 64,
        entries_in_flight_max: 4,
    }
}

/// The log has lost entries that the ledger applied up to `through`. After the start, the log must
/// be purged and a snapshot must exist at that position.
pub(crate) async fn assert_starts_behind_a_snapshot(dir: &Path, through: LogPosition) {
    let data = Arc::new(DataDir::open(dir, 1).unwrap());
    let (log, ledger) = data.open_stores(MemoryBudget::default()).unwrap();
    let peers = GrpcPeers::new(ClusterIdentity::new(data, [1, 2, 3]), DialOverrides::default());
    let node: ClusterNode = Node::start(
        LogBudget::default(),
        settings(),
        log,
        ledger.clone(),
        peers,
        Arc::new(stampede_base::clock::unix_ms),
    )
    .await
    .unwrap();
    let mut changes = node.status_changes();
    while node.status().purged.is_none() {
        assert!(
            tokio::time::timeout(TIMEOUT, changes.changed())
                .await
                .expect("the log begins behind the ledger")
        );
    }
    let status = node.status();
    assert_eq!(
        (status.purged, status.snapshot, status.applied),
        (Some(through), Some(through), Some(through))
    );
    assert_eq!(ledger.current_snapshot().unwrap().0, ledger.meta());
    node.shutdown().await;
}

#[tokio::test]
async fn log_behind_ledger_restarts_after_new_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (log, ledger) = open_stores(dir.path());
    write(&log, append(0..10)).unwrap();
    ledger.apply(entries(1, 6)).await.unwrap();
    ledger.build_snapshot().await.unwrap();
    ledger.apply(entries(1, 20)[6..].to_vec()).await.unwrap();
    drop((log, ledger));
    assert_starts_behind_a_snapshot(dir.path(), position(19)).await;
}

#[tokio::test]
async fn log_purged_past_newest_snapshot_gets_new_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let (log, ledger) = open_stores(dir.path());
    ledger.apply(entries(1, 6)).await.unwrap();
    ledger.build_snapshot().await.unwrap();
    ledger.apply(entries(1, 20)[6..].to_vec()).await.unwrap();
    write(&log, LogWrite::Purge { through: position(19) }).unwrap();
    drop((log, ledger));
    assert_starts_behind_a_snapshot(dir.path(), position(19)).await;
}
