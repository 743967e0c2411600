//! Old public paths, kept so that programs written against a release still compile.
//!
//! Each module here holds the old names of one module of the crate, which re-exports them with
//! `#[doc(hidden)]`. Superseded functions and methods are here too, marked `#[deprecated]`. New
//! code uses neither.

pub(crate) mod consensus_admission {
    pub use crate::consensus::admission::ClassCounters as ByClass;
    pub use crate::consensus::admission::PriorityClass as Class;
    pub use crate::consensus::admission::QueueDepths as Waiting;
}

pub(crate) mod domain_invariants {
    pub use crate::domain::invariants::order_transition_is_valid as order_moved_along_arrows;
    pub use crate::domain::invariants::policy_versions_are_consecutive as policies_follow_each_other;
    pub use crate::domain::invariants::stampings_are_consistent as a_document_has_one_stamp;
    pub use crate::domain::invariants::totals_match_records as totals_are_the_sums;
}

pub(crate) mod limits {
    // These no longer limit anything.
    pub const LEDGER_BLOCK_CACHE_BYTES: usize = 128 * 1024 * 1024;
    pub const LEDGER_WRITE_BUFFERS: i32 = 3;
    pub const LEDGER_WRITE_BUFFER_BLOOM_SHARE: f64 = 0.05;
    pub const RECENT_GATEWAYS_MAX: usize = 8;
    pub const RECENT_ORDERS_MAX: usize = 32_768;
    pub const RECENT_PAYMENTS_MAX: usize = 32_768;

    pub use crate::limits::ACCEPT_BACKOFF as ACCEPT_PAUSE;
    pub use crate::limits::APPEND_TIMEOUT as APPEND_ANSWER_WITHIN;
    pub use crate::limits::CALL_BODY_TIMEOUT as CALL_BODY_WITHIN;
    pub use crate::limits::CLI_RETRY_DELAY as CLI_RETRY_PAUSE;
    pub use crate::limits::CODES_PER_YIELD as CODES_PRINTED_AT_ONCE;
    pub use crate::limits::CONNECTION_ERROR_RESETS_MAX as CONNECTION_BROKEN_CALLS_MAX;
    pub use crate::limits::DEBUG_METRICS_INTERVAL_MAX as DEBUG_METRICS_APART_MAX;
    pub use crate::limits::DIGEST_TIMEOUT as DIGEST_WITHIN;
    pub use crate::limits::DISK_FLOOR_HYSTERESIS_DIVISOR as DISK_FLOOR_MARGIN_PARTS;
    pub use crate::limits::DISK_LOW_TRANSFER_INTERVAL as DISK_LOW_HAND_OVER_PAUSE;
    pub use crate::limits::DISK_POLL_INTERVAL as DISK_LOOK_INTERVAL;
    pub use crate::limits::DISK_SPACE_POLL_INTERVAL as DISK_ROOM_INTERVAL;
    pub use crate::limits::DRAIN_POLL_INTERVAL as DRAIN_LOOK_INTERVAL;
    pub use crate::limits::EXPIRY_PROPOSE_TIMEOUT as EXPIRY_PROPOSE_WITHIN;
    pub use crate::limits::FORWARD_TIMEOUT_MIN as FORWARD_ANSWER_WITHIN;
    pub use crate::limits::HEALTH_POLL_INTERVAL as HEALTH_LOOK_PAUSE;
    pub use crate::limits::HEALTH_POLL_TIMEOUT as HEALTH_LOOK_WITHIN;
    pub use crate::limits::HTTP2_PREFACE_TIMEOUT as HTTP2_PREFACE_WITHIN;
    pub use crate::limits::ISOLATED_AFTER_ELECTION_TIMEOUTS as CUT_OFF_AFTER_ELECTIONS;
    pub use crate::limits::JOIN_RETRY_DELAY as JOIN_RETRY_PAUSE;
    pub use crate::limits::JOIN_TIMEOUT as JOIN_WITHIN;
    pub use crate::limits::LEDGER_BOTTOMMOST_COMPACTION_DELAY as LEDGER_REWRITE_AFTER;
    pub use crate::limits::LEDGER_LEVEL0_FILES_MAX as LEDGER_FILES_MAX;
    pub use crate::limits::LEDGER_LEVEL0_FILES_SLOWDOWN as LEDGER_FILES_SLOW;
    pub use crate::limits::LIST_IDLE_TIMEOUT as LIST_KEPT_FOR;
    pub use crate::limits::LOG_FILTER_DURATION_MAX as LOG_FILTER_FOR_MAX;
    pub use crate::limits::MEMBER_CONTACT_TIMEOUT as MEMBER_HEARD_WITHIN;
    pub use crate::limits::MEMBER_POLL_INTERVAL as MEMBER_LOOK_PAUSE;
    pub use crate::limits::MIDTRANS_STATUS_TIMEOUT as MIDTRANS_STATUS_WITHIN;
    pub use crate::limits::NEW_ORDER_LATENCY_TARGET as NEW_ORDER_ANSWER_TARGET;
    pub use crate::limits::NEW_ORDER_LATENCY_TARGET_MIN as NEW_ORDER_ANSWER_TARGET_MIN;
    pub use crate::limits::OPEN_LISTS_MAX as LISTS_KEPT_MAX;
    pub use crate::limits::PEER_TCP_USER_TIMEOUT as PEER_UNACKNOWLEDGED_MAX;
    pub use crate::limits::PEERS_POLL_INTERVAL as PEERS_LOOK_INTERVAL;
    pub use crate::limits::PROPOSE_RETRY_DELAY as PROPOSE_AGAIN_AFTER;
    pub use crate::limits::RAFT_POLL_INTERVAL as WATCH_INTERVAL;
    pub use crate::limits::READ_INDEX_TIMEOUT as READ_INDEX_WITHIN;
    pub use crate::limits::REFRESH_INTERVAL_MAX as LOOK_EVERY_MAX;
    pub use crate::limits::REFRESH_INTERVAL_MIN as LOOK_EVERY_MIN;
    pub use crate::limits::REFUNDS_COUNT_PAGE_SIZE as REFUNDS_COUNTED_AT_ONCE;
    pub use crate::limits::RESPONSE_CODES_MAX as ANSWER_CODES_MAX;
    pub use crate::limits::SHED_BODIES_MAX as REFUSED_BODIES_MAX;
    pub use crate::limits::SHED_CONNECTION_PAUSE as REFUSED_CONNECTION_RESTS;
    pub use crate::limits::SNAPSHOT_INSTALL_TIMEOUT as SNAPSHOT_INSTALL_WITHIN;
    pub use crate::limits::STATS_REFRESH_INTERVAL as FIGURES_INTERVAL;
    pub use crate::limits::STREAMING_READ_TIMEOUT as LONG_ANSWER_READ_WITHIN;
    pub use crate::limits::STREAMING_RECORDS_AHEAD as LONG_ANSWER_RECORDS_AHEAD;
    pub use crate::limits::STREAMING_RESPONSES_MAX as LONG_ANSWERS_MAX;
    pub use crate::limits::TRANSFER_ATTEMPT_TIMEOUT as HAND_OVER_TRY_WITHIN;
    pub use crate::limits::TRANSFER_RETRY_DELAY as HAND_OVER_RETRY_PAUSE;
    pub use crate::limits::WEBHOOK_EVICTION_GRACE as WEBHOOK_KEPT_FOR;
    pub use crate::limits::WEBHOOK_HEADER_TIMEOUT as WEBHOOK_HEAD_WITHIN;
    pub use crate::limits::WEBHOOK_RESPONSE_TIMEOUT as WEBHOOK_ANSWER_WITHIN;
    pub use crate::limits::WEBHOOKS_IN_FLIGHT_MAX as WEBHOOK_NOTICES_MAX;
}

pub(crate) mod operations {
    pub mod cli {
        pub use crate::cli::run;
    }
    pub mod figures {
        pub use crate::operations::storage_stats::StorageSample as Answer;
        pub use crate::operations::storage_stats::StorageStatsCache as Figures;
        pub use crate::operations::storage_stats::*;
    }
    pub mod watch {
        pub use crate::operations::status_watcher::StatusWatcher as Seen;
        pub use crate::operations::status_watcher::*;
    }
}

pub(crate) mod operations_config {
    pub use crate::operations::config::LoadedConfig as Loaded;
}

pub(crate) mod operations_metrics {
    pub use crate::operations::metrics::LedgerStats as LedgerFigures;
    pub use crate::operations::metrics::NodeLabels as Names;
}

pub(crate) mod operations_node {
    use crate::operations::config::Config;
    use crate::operations::exit::{Code, Failure};
    use crate::operations::serial_key::{self, KeyFile};

    #[deprecated(
        since = "0.3.0",
        note = "use `read_keys`, which also reads `serials.more_key_files`"
    )]
    pub fn read_key(config: &Config) -> Result<KeyFile, Failure> {
        serial_key::read(&config.serials.key_file).map_err(|problem| {
            Failure::new(
                Code::Configuration,
                problem,
                "see docs/operate/deploy.md for how to generate a key",
            )
        })
    }
}

pub(crate) mod operations_node_stop {
    pub use crate::operations::node::stop::LeadershipTransfer as Leads;
}

pub(crate) mod operations_support {
    pub use crate::operations::support::NodeInternals as Inside;
}

pub(crate) mod storage {
    pub use crate::storage::AuditHash as AuditName;
    pub use crate::storage::DiskStats as DiskFigures;
    pub use crate::storage::DueTotal as Due;
    pub use crate::storage::StoreDiagnostics as StoreReport;
    pub use crate::storage::StoreStats as StoreFigures;
    pub use crate::storage::WriteCallback as WriteDone;
    pub use crate::storage::ledger::snapshot;
    pub use crate::storage::read_file_tail as end_of_file;
}

pub(crate) mod storage_audit {
    pub use crate::storage::audit::AuditHash as AuditName;
}

pub(crate) mod storage_cluster {
    pub use crate::storage::cluster::AdmittedNode as Admitted;
    pub use crate::storage::cluster::JoinerId as Joiner;
}

pub(crate) mod storage_data_dir {
    pub use crate::storage::data_dir::check_no_gap as check_fit;
}

pub(crate) mod storage_keys {
    use crate::domain::PaymentId;
    use crate::storage::StorageError;
    use crate::storage::codec::corrupt;

    #[deprecated(since = "0.3.0", note = "decode the payment's record, which has its id")]
    pub fn decode_payment_id(key: &[u8]) -> Result<PaymentId, StorageError> {
        let id = key.splitn(2, |byte| *byte == b'/').nth(1).unwrap_or_default();
        PaymentId::new(&String::from_utf8_lossy(id))
            .map_err(|error| corrupt("payments", format_args!("the payment id in a key {error}")))
    }
}

pub(crate) mod storage_ledger {
    pub use crate::storage::ledger::DueTotal as Due;
}

pub(crate) mod storage_log {
    pub use crate::storage::log::LogLatencies as LogTimes;
}

pub(crate) mod transport {
    pub use super::transport_server::*;
    pub use crate::transport::Handler as Edge;
    pub use crate::transport::admin::members;
    pub use crate::transport::metrics as calls;
    pub mod deadline {
        pub use crate::transport::wire::deadline::budget as within;
        pub use crate::transport::wire::deadline::requested as asked;
        pub use crate::transport::wire::deadline::*;
    }
    pub mod edge {
        pub use crate::transport::handler::Handler as Edge;
        pub use crate::transport::handler::*;
    }
    pub mod lists {
        pub use crate::transport::admin::pagination::Paginator as Lists;
        pub use crate::transport::admin::pagination::*;
        pub use crate::transport::wire::filters::OrderFilter;
        pub use crate::transport::wire::filters::PaymentFilter;
        pub use crate::transport::wire::filters::Period;
    }
    pub mod read_threads {
        pub use crate::transport::handler::read_pool::ReadPool as ReadThreads;
        pub use crate::transport::handler::read_pool::ReadPoolError as NotRun;
        pub use crate::transport::handler::read_pool::*;
    }
    pub mod support {
        pub use crate::transport::admin::support::Diagnostics as LooksInside;
        pub use crate::transport::admin::support::*;
    }
    pub mod validate {
        pub use crate::transport::wire::validate::log_filter_duration as log_filter_for;
        pub use crate::transport::wire::validate::metrics_interval as metrics_apart;
        pub use crate::transport::wire::validate::optional_document as asked_document;
        pub use crate::transport::wire::validate::*;
    }
}

pub(crate) mod transport_gateways {
    pub use crate::transport::gateways::Notification as Notice;
    pub use crate::transport::gateways::NotificationIds as About;
    pub use crate::transport::gateways::ReportedStatus as Told;
    pub use crate::transport::gateways::WebhookMetrics as NoticeMetrics;
}

pub(crate) mod transport_gateways_http {
    use std::sync::Arc;

    use tokio::net::TcpListener;
    use tokio::sync::watch;

    use crate::domain::Rupiah;
    use crate::transport::gateways::http::serve_with_shared_secrets;
    use crate::transport::gateways::{
        Gateways, MidtransSettings, SharedSecrets, StatusClient, WebhookMetrics,
    };
    use crate::transport::{Handler, LedgerNode};

    #[deprecated(since = "0.3.0", note = "use `serve_with_shared_secrets`")]
    pub async fn serve_webhooks<N: LedgerNode>(
        listener: TcpListener,
        handler: Handler<N>,
        gateways: Gateways,
        metrics: Arc<WebhookMetrics>,
        stop: watch::Receiver<bool>,
    ) {
        let secrets = SharedSecrets::new(Arc::new(gateways.secrets).into());
        let status = gateways.midtrans_status.as_deref().map(StatusClient::through_proxy);
        let unconfirmed_fee_max = Rupiah::from_idr(crate::limits::UNCONFIRMED_FEE_IDR_DEFAULT);
        let midtrans = MidtransSettings { status, unconfirmed_fee_max, polling: None };
        serve_with_shared_secrets(listener, handler, secrets, midtrans, metrics, stop).await;
    }
}

pub(crate) mod transport_peers {
    pub use crate::transport::peer_service as server;
    pub use crate::transport::peers::DialOverrides as Dial;
    pub use crate::transport::peers::PeerMetrics as PeerFigures;
}

pub(crate) mod transport_peers_client {
    pub use crate::transport::peers::client::DialOverrides as Dial;
}

pub(crate) mod transport_peers_contact {
    pub use crate::transport::peers::contact::AdvertisedAddresses as ReachedAt;
    pub use crate::transport::peers::contact::ConfiguredMembers as Named;

    use crate::proto::raft::{Admitted, JoinToken};
    use crate::transport::peers::contact::request_admission;
    use crate::transport::security::Dialer;

    #[deprecated(
        since = "0.3.0",
        note = "use `request_admission`, which supports TLS and compares the serial keys"
    )]
    pub async fn present_token(
        token: &JoinToken,
        joiner: [u8; 16],
        at: &ReachedAt,
    ) -> Result<Admitted, String> {
        request_admission(token, joiner, at, &[], &Dialer::Plaintext)
            .await
            .map_err(|refusal| refusal.message)
    }
}

pub(crate) mod transport_server {
    use std::sync::Arc;

    use tokio::sync::watch;

    use crate::transport::peer_service::Peers;
    use crate::transport::server::{ServeError, serve_peer_service};
    use crate::transport::{CallMetrics, ClusterIdentity, ClusterNode, Listener, OnStorageError};

    #[deprecated(since = "0.3.0", note = "use `serve_peer_service`")]
    pub async fn serve_peers(
        listener: impl Into<Listener>,
        node: ClusterNode,
        identity: ClusterIdentity,
        calls: Arc<CallMetrics>,
        on_storage_error: OnStorageError,
        stop: watch::Receiver<bool>,
    ) -> Result<(), ServeError> {
        serve_peer_service(
            listener,
            Peers::new(node, identity, calls, on_storage_error, stop.clone()),
            stop,
        )
        .await
    }
}

/// Methods that were renamed or superseded.
mod methods {
    use std::path::Path;
    use std::sync::Arc;

    use crate::consensus::{
        AsyncRuntime, Clock, LogBudget, Node, NodeSettings, PeerLink, Peers, StartError,
    };
    use crate::domain::serial_code::SerialKey;
    use crate::domain::serial_keys::KeyRing;
    use crate::operations::disk_floor::DiskFloor;
    use crate::storage::{
        DataDir, DiskStats, LedgerStore, LogStore, MemoryBudget, RocksLedger, RocksLog,
        StorageError, StoreStats,
    };
    use crate::transport::peers::PeerMetrics;
    use crate::transport::{GrpcPeers, Handler, LedgerNode, OnStorageError};

    impl DataDir {
        #[deprecated(since = "0.3.0", note = "use `open_stores_with_memory`")]
        pub fn open_stores(&self) -> Result<(RocksLog, RocksLedger), StorageError> {
            self.open_stores_with_memory(MemoryBudget::default())
        }

        #[deprecated(
            since = "0.3.0",
            note = "internal to the node, which exports these values as metrics"
        )]
        pub fn disk_figures(&self) -> Result<DiskStats, StorageError> {
            self.disk_stats()
        }
    }

    impl DiskFloor {
        #[deprecated(since = "0.3.0", note = "use `watch`")]
        pub fn judge(&mut self, free_bytes: u64) -> bool {
            self.update(free_bytes)
        }
    }

    impl GrpcPeers {
        #[deprecated(
            since = "0.3.0",
            note = "internal to the node, which exports these values as metrics"
        )]
        #[must_use]
        pub fn figures(&self) -> Arc<PeerMetrics> {
            self.metrics()
        }
    }

    impl<N: LedgerNode> Handler<N> {
        #[deprecated(since = "0.3.0", note = "use `start_with_keys`")]
        pub fn start(
            node: N,
            key: SerialKey,
            on_storage_error: OnStorageError,
        ) -> std::io::Result<Self> {
            Self::start_with_keys(node, KeyRing::new(key), on_storage_error)
        }
    }

    impl<RT: AsyncRuntime, L: LogStore, S: LedgerStore, P: Peers> Node<RT, L, S, P>
    where
        P::Link: PeerLink<Snapshot = S::Snapshot>,
    {
        #[deprecated(since = "0.3.0", note = "use `start_within`")]
        pub async fn start(
            settings: NodeSettings,
            log: L,
            ledger: S,
            peers: P,
            clock: Clock,
        ) -> Result<Self, StartError> {
            Self::start_within(LogBudget::default(), settings, log, ledger, peers, clock).await
        }
    }

    impl RocksLedger {
        #[deprecated(since = "0.3.0", note = "use `open_with_memory`")]
        pub fn open(dir: &Path, snapshots_dir: &Path) -> Result<Self, StorageError> {
            Self::open_with_memory(dir, snapshots_dir, MemoryBudget::default())
        }

        #[deprecated(
            since = "0.3.0",
            note = "internal to the node, which exports these values as metrics"
        )]
        pub fn figures(&self) -> Result<StoreStats, StorageError> {
            self.stats()
        }
    }

    impl RocksLog {
        #[deprecated(
            since = "0.3.0",
            note = "internal to the node, which exports these values as metrics"
        )]
        pub fn figures(&self) -> Result<StoreStats, StorageError> {
            self.stats()
        }
    }
}
