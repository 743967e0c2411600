//! Client side of a snapshot transfer: throttled, and timed out only on a lack of progress.
//!
//! The sender reads no file until the peer has said which files it lacks. The peer verifies the
//! records that it receives. If it finds them invalid, the sender verifies its own copy, to learn
//! whose disk is at fault.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use stampede_consensus::limits::SNAPSHOT_STALL_TIMEOUT;
use stampede_consensus::proto::snapshot_progress::Step;
use stampede_consensus::proto::snapshot_request::Part;
use stampede_consensus::proto::{
    SnapshotHeader, SnapshotProgress, SnapshotRequest, SnapshotResponse,
};
use stampede_consensus::{LinkError, SnapshotSendError};
use stampede_net::connection::throttle::Throttle;
use stampede_storage::{RocksSnapshot, StorageError, Vote};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Streaming};

use super::GrpcPeerLink;
use super::connection::Client;

pub(super) struct SnapshotSender<'a> {
    pub(super) link: &'a GrpcPeerLink,
    pub(super) client: Client,
    pub(super) vote: Vote,
    pub(super) snapshot: RocksSnapshot,
    pub(super) bytes_per_second: u64,
}

fn stalled(after: Duration) -> LinkError {
    LinkError::NoAnswer(format!("the snapshot transfer made no progress for {after:?}"))
}

fn out_of_order() -> SnapshotSendError {
    LinkError::NoAnswer("the peer skipped or repeated a step of the snapshot transfer".to_owned())
        .into()
}

impl SnapshotSender<'_> {
    /// Sends the files that the peer lacks. `within` limits the wait to send each chunk.
    pub(super) async fn send(
        &self,
        within: Duration,
    ) -> Result<SnapshotResponse, SnapshotSendError> {
        let (outgoing, request) = self.request();
        let opened =
            timeout(SNAPSHOT_STALL_TIMEOUT, self.client.clone().transfer_snapshot(request)).await;
        let mut progress = opened
            .map_err(|_| stalled(SNAPSHOT_STALL_TIMEOUT))?
            .map_err(|status| self.link.on_failure(&status))?
            .into_inner();
        let Step::Missing(missing) = self.next_step(&mut progress).await? else {
            return Err(out_of_order());
        };
        let feeding = self.feed(self.snapshot.chunks_of(&missing.names), outgoing, within);
        match tokio::try_join!(feeding, self.next_step(&mut progress))?.1 {
            Step::Installed(response) => Ok(response),
            Step::Invalid(cause) => {
                let snapshot = self.snapshot.clone();
                let verified = tokio::task::spawn_blocking(move || snapshot.verify()).await;
                verified.map_err(|panic| StorageError::Io {
                    operation: "verify a snapshot",
                    cause: panic.to_string(),
                })??;
                Err(LinkError::Refused(format!(
                    "{cause}; the sender's copy is intact: check the receiver's disk"
                ))
                .into())
            }
            Step::Missing(_) => Err(out_of_order()),
        }
    }

    /// Returns a request that starts with the header, and the channel for its chunks.
    fn request(
        &self,
    ) -> (mpsc::Sender<Bytes>, Request<impl Stream<Item = SnapshotRequest> + Send + use<>>) {
        let header = SnapshotHeader {
            vote: Some(self.vote),
            manifest: Some(self.snapshot.manifest().clone()),
        };
        let (outgoing, chunks) = mpsc::channel(1);
        let parts = stream::iter([Part::Header(header)])
            .chain(ReceiverStream::new(chunks).map(Part::Chunk));
        (
            outgoing,
            self.link.request_with_identity(parts.map(|part| SnapshotRequest { part: Some(part) })),
        )
    }

    /// Passes `chunks` to the request, and then ends it.
    async fn feed(
        &self,
        chunks: impl Stream<Item = Result<Bytes, StorageError>>,
        outgoing: mpsc::Sender<Bytes>,
        within: Duration,
    ) -> Result<(), SnapshotSendError> {
        let mut chunks = pin!(chunks);
        let mut throttle = Throttle::new(self.bytes_per_second);
        while let Some(chunk) = chunks.next().await.transpose()? {
            throttle.admit(chunk.len() as u64).await;
            if timeout(within, outgoing.send(chunk)).await.map_err(|_| stalled(within))?.is_err() {
                // The call has ended, and its response says why.
                break;
            }
        }
        Ok(())
    }

    async fn next_step(
        &self,
        progress: &mut Streaming<SnapshotProgress>,
    ) -> Result<Step, SnapshotSendError> {
        loop {
            let report = timeout(SNAPSHOT_STALL_TIMEOUT, progress.message())
                .await
                .map_err(|_| stalled(SNAPSHOT_STALL_TIMEOUT))?;
            if let Some(step) = report
                .map_err(|status| self.link.on_failure(&status))?
                .ok_or_else(out_of_order)?
                .step
            {
                return Ok(step);
            }
        }
    }
}
