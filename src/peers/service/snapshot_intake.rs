//! Server side of a snapshot transfer: receives the files, verifies them, and passes the snapshot
//! to consensus.
//!
//! During an install, openraft answers no vote and no heartbeat, and a failed install stops it. The
//! snapshot's records are therefore verified before the install, when a bad snapshot only fails the
//! call.

use std::pin::pin;
use std::sync::Arc;

use stampede_consensus::limits::SNAPSHOT_STALL_TIMEOUT;
use stampede_consensus::proto::snapshot_progress::Step;
use stampede_consensus::proto::snapshot_request::Part;
use stampede_consensus::proto::{
    MissingFiles, SnapshotHeader, SnapshotProgress, SnapshotRequest, SnapshotResponse,
};
use stampede_net::connection::shutdown::stopped;
use stampede_net::errors::{Failure, Reason};
use stampede_storage::proto::SnapshotManifest;
use stampede_storage::{LedgerMeta, LedgerStore as _, RocksSnapshot, SnapshotReceiver, Vote};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use crate::{ClusterNode, limits};

type Parts = Streaming<SnapshotRequest>;
type Reports = mpsc::Sender<Result<SnapshotProgress, Status>>;

#[derive(Clone)]
pub(super) struct SnapshotIntake {
    node: ClusterNode,
    stop: watch::Receiver<bool>,
    /// Held during each step that may read a whole ledger, so that retries cannot run several such
    /// reads at once.
    reading: Arc<Mutex<()>>,
}

/// Error for a failed transfer. This node is healthy, and none of its state was replaced.
fn refused(cause: impl ToString) -> Status {
    Failure::new(Reason::PeerRefused, cause.to_string()).status()
}

impl SnapshotIntake {
    pub(super) fn new(node: ClusterNode, stop: watch::Receiver<bool>) -> Self {
        Self { node, stop, reading: Arc::default() }
    }

    /// Serves `TransferSnapshot`, and returns its last step.
    pub(super) async fn resume(&self, mut parts: Parts, reports: &Reports) -> Result<Step, Status> {
        self.until_stopped(async {
            let (vote, manifest) = header(&mut parts).await?;
            if self.node.refuses_leaders() {
                return Err(refused("this node is in repair, or knows of a fork"));
            }
            let applied = manifest.meta.as_ref().and_then(|meta| meta.applied.as_ref());
            let _expected = applied.map(|applied| self.node.expect_snapshot(applied.index));
            let files = manifest.files.len();
            let resuming = async {
                let _reading = self.reading.lock().await;
                if reports.is_closed() {
                    return Err(refused("the sender has given up"));
                }
                self.node.ledger().resume_snapshot(manifest).await.map_err(refused)
            };
            let receiver = reporting(reports, resuming).await?;
            let names: Vec<String> =
                receiver.missing_files().map(|file| file.name.clone()).collect();
            let missing_bytes: u64 = receiver.missing_files().map(|file| file.size_bytes).sum();
            tracing::info!(
                event = "snapshot_receiving",
                files,
                missing_files = names.len(),
                missing_bytes,
                "receiving a snapshot"
            );
            reports
                .send(Ok(SnapshotProgress { step: Some(Step::Missing(MissingFiles { names })) }))
                .await
                .map_err(refused)?;
            let snapshot = receive(&mut parts, receiver, reports).await?;
            Ok(reporting(reports, self.install(vote, snapshot))
                .await?
                .map_or_else(Step::Invalid, Step::Installed))
        })
        .await
    }

    /// Verifies and installs a snapshot. The inner error says why the verification failed.
    async fn install(
        &self,
        vote: Option<Vote>,
        snapshot: RocksSnapshot,
    ) -> Result<Result<SnapshotResponse, String>, Status> {
        let _reading = self.reading.lock().await;
        let ledger = self.node.ledger();
        let meta = snapshot.meta().clone();
        let index = |meta: &LedgerMeta| meta.applied.map(|applied| applied.index);
        // Verify only a snapshot that is ahead of the ledger. openraft ignores any other snapshot,
        // such as one that is sent again after a lost response.
        if index(&meta) > index(&ledger.meta())
            && let Err(error) = ledger.verify_received(snapshot.clone()).await
        {
            return Ok(Err(error.to_string()));
        }
        Ok(Ok(self.node.on_install_snapshot(vote, &meta, snapshot).await.map_err(Failure::from)?))
    }

    /// A transfer may take minutes, so a stopping node does not wait for it.
    async fn until_stopped<T>(
        &self,
        transfer: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        tokio::select! {
            result = transfer => result,
            // `refused` would promise that nothing changed, but the install may have begun.
            () = stopped(self.stop.clone()) => Err(Status::unavailable("the node is stopping")),
        }
    }
}

async fn next_part(parts: &mut Parts) -> Result<Option<SnapshotRequest>, Status> {
    timeout(SNAPSHOT_STALL_TIMEOUT, parts.message()).await.map_err(|_| {
        refused(format!("nothing of the snapshot arrived for {SNAPSHOT_STALL_TIMEOUT:?}"))
    })?
}

async fn header(parts: &mut Parts) -> Result<(Option<Vote>, SnapshotManifest), Status> {
    match next_part(parts).await?.and_then(|first| first.part) {
        Some(Part::Header(SnapshotHeader { vote, manifest })) => {
            Ok((vote, manifest.ok_or_else(|| refused("the snapshot has no manifest"))?))
        }
        _ => Err(refused("a snapshot must start with its header")),
    }
}

async fn receive(
    parts: &mut Parts,
    mut receiver: SnapshotReceiver,
    reports: &Reports,
) -> Result<RocksSnapshot, Status> {
    while let Some(request) = next_part(parts).await? {
        let Some(Part::Chunk(chunk)) = request.part else {
            return Err(refused("only chunks may follow the snapshot header"));
        };
        receiver.write(chunk).await.map_err(refused)?;
        report(reports);
    }
    receiver.finish().await.map_err(refused)
}

fn report(reports: &Reports) {
    // If the channel is full, a report is already waiting to be sent, so this report can be
    // dropped.
    let _ = reports.try_send(Ok(SnapshotProgress::default()));
}

/// Runs `work`, and keeps the sender from timing out meanwhile.
async fn reporting<T>(reports: &Reports, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        match timeout(limits::SNAPSHOT_PROGRESS_INTERVAL, &mut work).await {
            Ok(done) => return done,
            Err(_) => report(reports),
        }
    }
}
