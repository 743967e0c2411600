//! The released paths below `stampede::storage`.

pub use stampede_storage::{
    AppliedEntry, AuditHash, AuditHash as AuditName, BalancePage, ClusterCommand, ClusterState,
    CommandBatch, CommittedEntry, DataDir, DiskStats as DiskFigures, DiskStats, DueTotal as Due,
    DueTotal, EntryBody, LedgerMeta, LedgerScan, LedgerState, LedgerStore, LogRecord, LogState,
    LogStore, LogWrite, MemoryBudget, OrderPayments, Page, RefundsDue, RocksLedger, RocksLog,
    RocksSnapshot, RocksView, SnapshotReceiver, StateDigest, StorageError, StoreDiagnostics,
    StoreDiagnostics as StoreReport, StoreStats as StoreFigures, StoreStats, WriteCallback,
    WriteCallback as WriteDone, apply_entry, read_file_tail as end_of_file, read_file_tail,
};

pub use crate::storage::ledger::snapshot;

pub mod access {
    pub use stampede_storage::access::{
        AccessChange, AccessRefusal, AccessState, ApiKey, KeyId, PublicKeyHash, RevokedCertificate,
    };
}

pub mod apply {
    pub use stampede_storage::apply::{AppliedEntry, apply_entry};
}

pub mod audit {
    pub use stampede_storage::audit::{
        AuditBody, AuditHash, AuditHash as AuditName, AuditRecord, AuditedCommand, Chain, Replay,
        ReplayError,
    };
}

pub mod cluster {
    pub use stampede_storage::cluster::{
        AdmittedNode as Admitted, AdmittedNode, ClusterCommand, ClusterOutcome, ClusterRefusal,
        ClusterState, JoinerId as Joiner, JoinerId, Token, TokenId,
    };
}

pub mod codec {
    pub use stampede_storage::codec::{
        command_from_proto, command_to_proto, decode_audit_link, decode_audit_record,
        decode_correction, decode_entry, decode_meta, decode_order, decode_payment, decode_policy,
        decode_refund, decode_series, decode_stamping, decode_totals, encode_audit_record,
        encode_correction, encode_entry, encode_meta, encode_order, encode_payment, encode_policy,
        encode_refund, encode_series, encode_stamping, encode_totals, entry_from_proto,
        entry_to_proto, meta_from_proto, meta_to_proto, reply_from_proto, reply_to_proto,
    };
}

pub mod crash_point {
    #[cfg(feature = "drill-controls")]
    pub use stampede_storage::crash_point::arm;
    pub use stampede_storage::crash_point::{POINTS, VARIABLE, reach};
}

pub mod data_dir {
    pub use stampede_storage::data_dir::{
        DataDir, FORMAT_VERSION, FORMAT_VERSION_READ_MIN, check_no_gap as check_fit, check_no_gap,
        format_of, supported_level,
    };
}

pub mod digest {
    pub use stampede_storage::digest::EncodedRecord;
}

pub mod keys {
    pub use stampede_storage::keys::{
        DRILL_PREFIX_BYTES, LOG_COMMITTED, LOG_ENTRIES_END, LOG_PURGED, LOG_VOTE, META, TOTALS,
        Table, alias, audit, correction, decode_alias_value, decode_document_value, decode_drill,
        decode_expiry, decode_holder_first, decode_holder_value, decode_order, document, expiry,
        holder, holder_value, in_ledger, log_entry, order, payment, payments_of, policy, refund,
        refund_due, series, stamping, unpaid_drill,
    };

    #[allow(deprecated)]
    pub use crate::released::superseded::decode_payment_id;
}

pub mod ledger {
    pub use stampede_storage::ledger::{
        BalancePage, DueTotal as Due, DueTotal, LedgerScan, OrderPayments, Page, RefundsDue,
        RocksLedger, RocksView,
    };

    pub mod snapshot {
        pub use stampede_storage::ledger::snapshot::{RocksSnapshot, Scrubber, SnapshotReceiver};

        pub mod backup {
            pub use stampede_storage::ledger::snapshot::backup::{
                LedgerSummary, OfflineLedger, PinnedLedger, TableHashes,
            };
        }
    }
}

pub mod log {
    pub use stampede_storage::log::{
        DamagedWrite, LAST_WRITE, LogLatencies, LogLatencies as LogTimes, LogRepair, RocksLog,
        SyncCount,
    };
}

pub mod offline {
    pub use stampede_storage::offline::{
        Committed, Replayed, RestoredDir, ScratchDir, StoppedNode, Verifier, VerifyError,
        is_restore_vote, violations_on_disk,
    };
}
