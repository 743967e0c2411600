//! `stampede.admin.v1.BackupService`, and the source from which both this service and a node's
//! scheduled backups read.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use stampede_api::handler::Handler;
use stampede_api::handler::read_pool::Lane;
use stampede_base::clock;
use stampede_consensus::{Consistency, RetryReason};
use stampede_net::Call;
use stampede_net::connection::shutdown::stopped;
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::Export;
use stampede_peers::{ClusterIdentity, ClusterNode};
use stampede_proto::admin::backup_service_server::BackupService;
use stampede_proto::admin::read_backup_request::Request as Asked;
use stampede_proto::admin::read_backup_response::Response as Answer;
use stampede_proto::admin::{
    BackupFile, BackupHeader, BackupRange, ReadBackupRequest, ReadBackupResponse,
};
use stampede_storage::codec::encode_meta;
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::ledger::snapshot::backup::{PinnedLedger, TableHashes};
use stampede_storage::{AuditHash, LedgerStore as _, RocksView, StorageError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::time::{Instant, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Request, Response, Status, Streaming};

use super::Admin;
use crate::limits;

/// The metadata key with which a client asks for audit hashes. In a request, the value lists log
/// indexes. In a response, it lists `index=hash` for each of those entries that the node has.
/// Commas separate the items.
const AUDIT_HASHES: &str = "stampede-audit-hashes";

/// The metadata key that a node adds to its response if it encrypts its own backups.
const ENCRYPTS: &str = "stampede-encrypts-backups";

/// Returns whether the node that sent this response has `backup.recipients`.
pub fn encrypts_backups(response: &MetadataMap) -> bool {
    response.contains_key(ENCRYPTS)
}

/// Adds a request for the audit hashes at `indexes` to a backup call.
pub fn ask_for_hashes(request: &mut MetadataMap, indexes: impl Iterator<Item = u64>) {
    set_list(
        request,
        indexes.take(limits::BACKUP_HISTORY_POINTS_MAX).map(|index| index.to_string()),
    );
}

/// Returns the log indexes and audit hashes in the response to [`ask_for_hashes`].
pub fn hashes_in(response: &MetadataMap) -> Vec<(u64, AuditHash)> {
    let parse = |item: &str| {
        let (index, hash) = item.split_once('=')?;
        Some((index.parse().ok()?, AuditHash(hex::decode(hash).ok()?.try_into().ok()?)))
    };
    list_in(response).filter_map(parse).collect()
}

fn set_list(metadata: &mut MetadataMap, items: impl Iterator<Item = String>) {
    if let Ok(list) = items.collect::<Vec<_>>().join(",").parse() {
        metadata.insert(AUDIT_HASHES, list);
    }
}

fn list_in(metadata: &MetadataMap) -> impl Iterator<Item = &str> {
    let list = metadata.get(AUDIT_HASHES).and_then(|list| list.to_str().ok()).unwrap_or_default();
    list.split(',').take(limits::BACKUP_HISTORY_POINTS_MAX)
}

/// A node as the source of backups and of archived audit records.
#[derive(Clone)]
pub struct BackupSource {
    handler: Handler<ClusterNode>,
    identity: ClusterIdentity,
    hashes: Arc<TableHashes>,
}

/// One state of the ledger, which stays readable until this is dropped.
pub struct PinnedBackup {
    source: BackupSource,
    ledger: Arc<PinnedLedger>,
    pub header: BackupHeader,
}

impl Admin {
    #[must_use]
    pub fn backup_source(&self) -> BackupSource {
        BackupSource {
            handler: self.handler.clone(),
            identity: self.identity.clone(),
            hashes: Arc::default(),
        }
    }

    pub fn encrypting_backups(self, encrypts_backups: bool) -> Self {
        Self { encrypts_backups, ..self }
    }

    /// Creates the admin port's `BackupService`.
    pub(crate) fn backups(&self) -> Backups {
        let permits = Arc::new(Semaphore::new(limits::BACKUP_CALLS_MAX));
        Backups {
            source: self.backup_source(),
            permits,
            stop: self.stop.clone(),
            encrypts: self.encrypts_backups,
        }
    }
}

impl BackupSource {
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.handler.node().status().leads()
    }

    #[must_use]
    pub fn identity(&self) -> NodeIdentity {
        self.identity.data().identity()
    }

    /// Waits until this node has applied what `consistency` requires, and returns its last index.
    ///
    /// # Errors
    /// The errors of any read.
    pub async fn catch_up(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<u64, Failure> {
        self.check_not_diverged()?;
        let (_, applied) =
            self.handler.read(consistency, within, |view: &RocksView| Ok(view.index())).await?;
        applied.ok_or_else(|| {
            Failure::new(Reason::NothingApplied, "this node has applied nothing yet")
        })
    }

    /// Pins the state that this node has applied. Call [`Self::catch_up`] first.
    ///
    /// # Errors
    /// The ledger has diverged, or the disk failed.
    pub async fn pin(&self) -> Result<PinnedBackup, Failure> {
        let taken_at_ms = clock::unix_ms();
        let ledger = self.on_disk(self.handler.node().ledger().pinner(self.hashes.clone())).await?;
        let NodeIdentity { node_id, cluster_id, cluster_name, .. } = self.identity();
        let files = ledger.files.iter().map(|file| BackupFile {
            name: file.name.clone(),
            size_bytes: file.size_bytes,
            blake3: file.blake3.to_vec(),
        });
        let header = BackupHeader {
            cluster_id,
            cluster_name,
            node_id,
            program_version: env!("CARGO_PKG_VERSION").to_owned(),
            taken_at_ms,
            data_format: ledger.data_format,
            ledger_meta: encode_meta(&ledger.summary.meta),
            ledger_time_ms: ledger.summary.ledger_time.0,
            // Prefer the key that the ledger records, because this node may be configured with a
            // wrong key.
            key_check: ledger
                .summary
                .key_checks
                .first()
                .copied()
                .unwrap_or_else(|| self.handler.key_check())
                .to_vec(),
            later_key_checks: ledger
                .summary
                .key_checks
                .iter()
                .skip(1)
                .map(|check| check.to_vec())
                .collect(),
            files: files.collect(),
        };
        Ok(PinnedBackup { source: self.clone(), ledger: Arc::new(ledger), header })
    }

    /// Returns a page of stored audit records from log index `from`.
    ///
    /// # Errors
    /// The ledger has diverged, or the disk failed or is slow.
    pub async fn audit_page(&self, from: u64) -> Result<Vec<Vec<u8>>, Failure> {
        self.check_not_diverged()?;
        let view = self.handler.node().ledger().view();
        self.handler
            .look_up_in(
                Lane::Archive,
                Instant::now() + stampede_consensus::limits::CALL_DEADLINE_DEFAULT,
                move || view.audit_page(from),
            )
            .await
    }

    /// Returns the hash of one audit record, or `None` if its entry is not applied.
    pub async fn audit_hash(&self, index: u64) -> Result<Option<AuditHash>, Failure> {
        self.check_not_diverged()?;
        let view = self.handler.node().ledger().view();
        let look_up = move || Ok(view.audit_record(index)?.map(|record| AuditHash::of(&record)));
        self.handler
            .look_up_in(
                Lane::Archive,
                Instant::now() + stampede_consensus::limits::CALL_DEADLINE_DEFAULT,
                look_up,
            )
            .await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, Failure> {
        let done = tokio::task::spawn_blocking(work).await;
        let done = done.map_err(|lost| Failure::new(Reason::NodeStopped, lost.to_string()))?;
        let value = done.map_err(|error| self.handler.stop_for(error))?;
        // Check after the read: a divergence that was found meanwhile may affect the data just
        // read.
        self.check_not_diverged()?;
        Ok(value)
    }

    fn check_not_diverged(&self) -> Result<(), Failure> {
        if self.handler.node().health().doubts_ledger() {
            return Err(Failure::new(
                Reason::LedgerDiffers,
                RetryReason::LedgerDiffers.to_string(),
            ));
        }
        Ok(())
    }
}

impl PinnedBackup {
    /// # Errors
    /// The range is invalid, the ledger has diverged, or the disk failed.
    pub async fn read(&self, range: BackupRange) -> Result<Vec<u8>, Failure> {
        let BackupRange { file, offset, length } = range;
        let length =
            Some(length).filter(|length| (1..=limits::BACKUP_READ_BYTES_MAX).contains(length));
        let Some(length) = length.and_then(|length| usize::try_from(length).ok()) else {
            return Err(Failure::invalid(
                "read.length",
                format!("must be 1 to {}", limits::BACKUP_READ_BYTES_MAX),
            ));
        };
        let ledger = self.ledger.clone();
        let content = self.source.on_disk(move || ledger.read(&file, offset, length)).await?;
        content
            .ok_or_else(|| Failure::invalid("read", "must lie within a file that the header lists"))
    }
}

pub(crate) struct Backups {
    source: BackupSource,
    permits: Arc<Semaphore>,
    encrypts: bool,
    stop: watch::Receiver<bool>,
}

type Responses = mpsc::Sender<Result<ReadBackupResponse, Status>>;

impl Backups {
    /// Checks a backup call before its response stream starts, so that a refused client can try
    /// another node. Returns the call's permit, and the audit hashes at `indexes`.
    async fn admit(
        &self,
        call: &Call,
        requests: &mut Streaming<ReadBackupRequest>,
        indexes: Vec<u64>,
    ) -> Result<(OwnedSemaphorePermit, Vec<String>), Status> {
        let Some(Asked::Open(open)) = next_request(requests, call.budget).await? else {
            return Err(Failure::invalid("open", "must be the first request").status());
        };
        let consistency = if open.stale { Consistency::Stale } else { Consistency::Linearizable };
        self.source.catch_up(consistency, call.budget).await?;
        let mut hashes = Vec::new();
        for index in indexes {
            let hash = self.source.audit_hash(index).await?;
            hashes.extend(hash.map(|hash| format!("{index}={hash}")));
        }
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| {
            Failure::new(
                Reason::Overloaded,
                format!("{} backups are already running", limits::BACKUP_CALLS_MAX),
            )
            .status()
        })?;
        if open.stale {
            call.rights.record_or_log_export(Export::Backup).await;
        } else {
            call.rights.record_export(Export::Backup).await?;
        }
        Ok((permit, hashes))
    }
}

#[tonic::async_trait]
impl BackupService for Backups {
    type ReadBackupStream = BoxStream<'static, Result<ReadBackupResponse, Status>>;

    async fn read_backup(
        &self,
        request: Request<Streaming<ReadBackupRequest>>,
    ) -> Result<Response<Self::ReadBackupStream>, Status> {
        let (call, mut requests) = Call::begin(request);
        let indexes = list_in(&call.metadata).filter_map(|index| index.parse().ok()).collect();
        let (permit, hashes) = self.admit(&call, &mut requests, indexes).await?;
        let (responses, stream) = mpsc::channel(1);
        let source = self.source.clone();
        let stop = self.stop.clone();
        // Serve in a separate task, so that the timeouts fire and release the pinned ledger even if
        // the client stops reading.
        tokio::spawn(async move {
            let served = tokio::select! {
                served = serve(&source, requests, &responses) => served,
                () = stopped(stop) => Err(Failure::new(Reason::Draining, "the node is stopping").status()),
            };
            drop((source, permit));
            if let Err(status) = served {
                // The client may be gone.
                let _ = responses.send_timeout(Err(status), limits::STREAMING_READ_TIMEOUT).await;
            }
        });
        let mut response = Response::new(ReceiverStream::new(stream).boxed());
        set_list(response.metadata_mut(), hashes.into_iter());
        if self.encrypts {
            response.metadata_mut().insert(ENCRYPTS, MetadataValue::from_static("true"));
        }
        Ok(response)
    }
}

async fn serve(
    source: &BackupSource,
    mut requests: Streaming<ReadBackupRequest>,
    responses: &Responses,
) -> Result<(), Status> {
    let pinned = source.pin().await.map_err(|failure| failure.status())?;
    let mut answer = Answer::Header(pinned.header.clone());
    loop {
        let response = Ok(ReadBackupResponse { response: Some(answer) });
        responses
            .send_timeout(response, limits::BACKUP_IDLE_TIMEOUT)
            .await
            .map_err(|_| idle(limits::BACKUP_IDLE_TIMEOUT))?;
        answer = match next_request(&mut requests, limits::BACKUP_IDLE_TIMEOUT).await? {
            None => return Ok(()),
            Some(Asked::Read(range)) => {
                Answer::Content(pinned.read(range).await.map_err(|failure| failure.status())?)
            }
            Some(Asked::Open(_)) => {
                return Err(Failure::invalid("open", "must be sent only once").status());
            }
        };
    }
}

/// Returns `None` when the client has closed its side.
async fn next_request(
    requests: &mut Streaming<ReadBackupRequest>,
    within: Duration,
) -> Result<Option<Asked>, Status> {
    let Some(next) = timeout(within, requests.message()).await.map_err(|_| idle(within))?? else {
        return Ok(None);
    };
    next.request.map(Some).ok_or_else(|| Failure::invalid("request", "is required").status())
}

fn idle(time: Duration) -> Status {
    Failure::new(
        Reason::Overloaded,
        format!("the client was idle for {}", humantime::format_duration(time)),
    )
    .status()
}
