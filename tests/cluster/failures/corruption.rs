//! Tests that a node exits with the corruption code when it finds corrupt data, at startup or while
//! running.

use prost::Message;
use stampede_proto::admin::ExportLogRequest;
use stampede_proto::admin::admin_service_client::AdminServiceClient;
use stampede_storage::proto::{LogEntry, log_entry};
use stampede_storage::{
    DataDir, LogPosition, LogRecord, LogStore, LogWrite, MemoryBudget, RocksLog,
};
use stampede_test_support::block_on;

use crate::harness::Cluster;
use crate::support::steps::{Steps as _, one_node};

/// Exit code for corrupt storage.
const EXIT_CORRUPT: Option<i32> = Some(21);

/// Modifies the log of a stopped node. All writes are complete on return.
fn with_log(cluster: &Cluster, work: impl FnOnce(&RocksLog)) {
    let (log, _ledger) = DataDir::open(&cluster.data_dir(1), 1)
        .unwrap()
        .open_stores(MemoryBudget::default())
        .unwrap();
    work(&log);
}

fn write(log: &RocksLog, write: LogWrite) {
    log.write(write, Box::new(|done| done.unwrap()));
}

/// Returns a record with a valid frame, so that only decoding its commands fails.
fn undecodable(position: LogPosition) -> LogRecord {
    let payload = Some(log_entry::Payload::Commands(vec![0xff; 7].into()));
    LogRecord {
        index: position.index,
        bytes: LogEntry { position: Some(position), payload, checksum: None }
            .encode_to_vec()
            .into(),
    }
}

#[test]
fn undecodable_committed_entry_is_fatal_at_startup() {
    let mut cluster = one_node();
    cluster.kill(1);
    with_log(&cluster, |log| {
        let last = log.read_state().unwrap().last.unwrap();
        let next = LogPosition { index: last.index + 1, ..last };
        write(log, LogWrite::Append(vec![undecodable(next)]));
        write(log, LogWrite::SaveCommitted(Some(next)));
    });
    cluster.start(1);
    assert_eq!(cluster.wait(1).code(), EXIT_CORRUPT, "{}", cluster.log(1));
    assert_eq!(
        cluster.log(1).matches("\"event\":\"fatal\"").count(),
        1,
        "also at a start: {}",
        cluster.log(1)
    );
}

#[test]
fn undecodable_applied_entry_is_fatal_on_export() {
    let mut cluster = one_node();
    cluster.stop(1);
    with_log(&cluster, |log| {
        let last = log.read_state().unwrap().last.unwrap();
        write(log, LogWrite::Truncate { from_index: last.index });
        write(log, LogWrite::Append(vec![undecodable(last)]));
    });
    cluster.start_and_wait(1);
    let exported = block_on(async {
        let mut admin = AdminServiceClient::connect(format!("http://{}", cluster.admin_address(1)))
            .await
            .unwrap();
        let mut entries = admin.export_log(ExportLogRequest { from_index: 0 }).await?.into_inner();
        while entries.message().await?.is_some() {}
        Ok::<_, tonic::Status>(())
    });
    // The node may exit before it responds.
    assert!(exported.is_err());
    assert_eq!(cluster.wait(1).code(), EXIT_CORRUPT, "{}", cluster.log(1));
}

/// A running flush would crash on RocksDB's destroyed objects, and hide the exit code.
#[test]
#[cfg(target_env = "gnu")]
fn fatal_exit_runs_no_static_destructors() {
    let mut cluster = one_node();
    cluster.kill(1);
    std::fs::write(cluster.data_dir(1).join("ledger/CURRENT"), "damaged").unwrap();
    cluster.start_in(1, &[("LD_DEBUG", "files".as_ref())]);
    assert_eq!(cluster.wait(1).code(), EXIT_CORRUPT);
    let log = cluster.log(1);
    assert!(log.contains("calling init") && !log.contains("calling fini"), "{log}");
}
