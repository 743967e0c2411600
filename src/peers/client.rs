//! gRPC client for calls to other nodes.
//!
//! Each peer has one lazy connection for small, urgent messages and another for snapshots, so that
//! heartbeats never queue behind a snapshot. Connections are opened on demand and reopened when
//! they break or reach the wrong node. This module never retries a call; consensus does.
//!
//! The urgent connection also counts as broken when its data goes unacknowledged for a second. TCP
//! doubles its wait before each retransmission. So after a partition of 30 seconds has healed, the
//! old connection could stay silent for another 30 seconds. A new connection is tried twice a
//! second instead.

use std::collections::{HashMap, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use parking_lot::Mutex;
use stampede_consensus::proto::{
    AppendRequest, AppendResponse, DigestRequest, DigestResponse, FitnessReport, IdentifyRequest,
    IdentifyResponse, InspectRequest, InspectResponse, JoinRequest, JoinResponse, LevelRequest,
    LevelResponse, ProposeRequest, ProposeResponse, ReadIndexRequest, ReadIndexResponse,
    SnapshotResponse, SummaryRequest, SummaryResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse, append_response,
};
use stampede_consensus::{LinkError, PeerLink, Peers, SnapshotSendError};
use stampede_net::errors::ERROR_DOMAIN;
use stampede_net::security::Dialer;
use stampede_storage::{RocksSnapshot, Vote};
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status, Streaming};
use tonic_types::StatusExt;

use super::ClusterIdentity;
use super::connection::{Client, Connection};
use super::fault::{self, Cause, Fault};
use super::identity::Cluster;
use super::metrics::{PeerCalls, PeerMetrics};
use super::probe::PeerProbe;
use super::snapshot::SnapshotSender;
use crate::limits;

/// Creates links to the other nodes. Consensus owns them.
#[derive(Clone)]
pub struct GrpcPeers {
    identity: ClusterIdentity,
    /// Addresses to dial instead of those in the log. An override is looked up by node id, and then
    /// by the address in the log. The second look-up covers a replacement node, which has a new id
    /// but the old address.
    dial: DialOverrides,
    metrics: Arc<PeerMetrics>,
    /// Scales the connections' timeouts.
    heartbeat: Duration,
    snapshot_bytes_per_second: u64,
}

/// Addresses at which this node calls peers instead of the addresses in the log.
#[derive(Debug, Clone, Default)]
pub struct DialOverrides {
    pub by_id: HashMap<u64, String>,
    pub by_peer_address: HashMap<String, String>,
}

impl DialOverrides {
    pub(super) fn address<'a>(&'a self, node_id: u64, peer_address: &'a str) -> &'a str {
        self.by_id
            .get(&node_id)
            .or_else(|| self.by_peer_address.get(peer_address))
            .map_or(peer_address, String::as_str)
    }
}

impl GrpcPeers {
    #[must_use]
    pub fn new(identity: ClusterIdentity, dial: DialOverrides) -> Self {
        Self {
            identity,
            dial,
            metrics: Arc::default(),
            heartbeat: Duration::ZERO,
            snapshot_bytes_per_second: 0,
        }
    }

    /// Limits the rate of each snapshot transfer.
    #[must_use]
    pub fn with_snapshot_rate(self, bytes_per_second: u64) -> Self {
        Self { snapshot_bytes_per_second: bytes_per_second, ..self }
    }

    /// Scales the connections' timeouts to this heartbeat interval.
    #[must_use]
    pub fn with_heartbeat(self, heartbeat: Duration) -> Self {
        Self { heartbeat, ..self }
    }

    #[must_use]
    pub fn probe(&self, node_id: u64, peer_address: &str) -> PeerProbe {
        let address = self.dial.address(node_id, peer_address);
        PeerProbe::new(
            GrpcPeerLink::scaled(&self.identity, node_id, address, self.heartbeat),
            self.identity.clone(),
            address,
        )
    }

    pub(super) const fn identity(&self) -> &ClusterIdentity {
        &self.identity
    }

    #[must_use]
    pub fn metrics(&self) -> Arc<PeerMetrics> {
        self.metrics.clone()
    }
}

impl Peers for GrpcPeers {
    type Link = GrpcPeerLink;

    fn link(&self, node_id: u64, peer_address: &str) -> GrpcPeerLink {
        let link = GrpcPeerLink::scaled(
            &self.identity,
            node_id,
            self.dial.address(node_id, peer_address),
            self.heartbeat,
        );
        GrpcPeerLink {
            calls: self.metrics.of(node_id),
            snapshot_bytes_per_second: self.snapshot_bytes_per_second,
            ..link
        }
    }

    fn moved_to(&self, node_id: u64) -> Option<String> {
        self.identity.addresses().moved_to(node_id)
    }
}

/// Link to one peer.
#[derive(Clone)]
pub struct GrpcPeerLink {
    identity: ClusterIdentity,
    /// Id of the peer.
    node_id: u64,
    urgent: Arc<Connection>,
    bulk: Arc<Connection>,
    calls: Arc<PeerCalls>,
    /// 0 means no limit.
    snapshot_bytes_per_second: u64,
}

impl GrpcPeerLink {
    pub(super) fn new(identity: &ClusterIdentity, node_id: u64, address: &str) -> Self {
        Self::scaled(identity, node_id, address, Duration::ZERO)
    }

    fn scaled(
        identity: &ClusterIdentity,
        node_id: u64,
        address: &str,
        heartbeat: Duration,
    ) -> Self {
        let scaled = |timeout| stampede_consensus::limits::scaled_timeout(timeout, heartbeat);
        let connection = |unacknowledged_max| {
            Arc::new(Connection::new(
                address,
                identity.dialer.clone(),
                scaled(limits::PEER_CONNECT_TIMEOUT),
                unacknowledged_max,
            ))
        };
        let urgent = connection(Some(scaled(limits::PEER_TCP_USER_TIMEOUT)));
        let bulk = connection(None);
        Self {
            identity: identity.clone(),
            node_id,
            urgent,
            bulk,
            calls: Arc::default(),
            snapshot_bytes_per_second: 0,
        }
    }

    /// Makes the next calls resolve the address again.
    pub(super) fn reconnect(&self) {
        self.urgent.discard();
        self.bulk.discard();
    }

    /// Like [`Self::identify`], but keeps the cause of a failure.
    pub(super) async fn identify_or_fault(
        &self,
        within: Duration,
    ) -> Result<IdentifyResponse, Fault> {
        let mut client =
            self.urgent.client().map_err(|invalid| Fault::new(Cause::Network, invalid))?;
        match tokio::time::timeout(
            within,
            client.identify(self.request_with_identity(IdentifyRequest {})),
        )
        .await
        {
            Ok(response) => response
                .map(Response::into_inner)
                .map_err(|status| self.reconnect_if_misdirected(&status)),
            Err(_) => Err(Fault::new(Cause::Timeout, format!("no response within {within:?}"))),
        }
    }

    pub(super) async fn summary(&self, within: Duration) -> Result<SummaryResponse, Fault> {
        let mut client =
            self.urgent.client().map_err(|invalid| Fault::new(Cause::Network, invalid))?;
        match tokio::time::timeout(
            within,
            client.summary(self.request_with_identity(SummaryRequest {})),
        )
        .await
        {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(self.reconnect_if_misdirected(&status)),
            Err(_) => Err(Fault::new(Cause::Timeout, format!("no response within {within:?}"))),
        }
    }

    fn reconnect_if_misdirected(&self, status: &Status) -> Fault {
        let fault = Fault::from_status(status);
        if matches!(fault.cause, Cause::WrongPeer | Cause::NoCluster) {
            self.reconnect();
        }
        fault
    }

    /// Asks the node which cluster it belongs to.
    pub(super) async fn identify(&self, within: Duration) -> Result<IdentifyResponse, LinkError> {
        self.call(IdentifyRequest {}, within, |mut client, request| async move {
            client.identify(request).await
        })
        .await
    }

    /// Joins the node to `cluster`, which this node need not belong to yet.
    pub(super) async fn join(
        &self,
        cluster: &Cluster,
        within: Duration,
    ) -> Result<JoinResponse, LinkError> {
        let send = |mut client: Client, mut request: Request<JoinRequest>| {
            cluster.write_metadata(request.metadata_mut());
            async move { client.join(request).await }
        };
        self.call(JoinRequest {}, within, send).await
    }

    /// Presents a join token. This node has no identity yet.
    pub(crate) async fn admit(
        address: &str,
        dialer: &Dialer,
        request: stampede_consensus::proto::AdmitRequest,
        within: Duration,
    ) -> Result<stampede_consensus::proto::AdmitResponse, Status> {
        let mut client = Connection::new(address, dialer.clone(), within, None)
            .client()
            .map_err(Status::invalid_argument)?;
        let mut request = Request::new(request);
        request.set_timeout(within);
        let response = tokio::time::timeout(within, client.admit(request)).await;
        Ok(response
            .map_err(|_| Status::deadline_exceeded(format!("no response within {within:?}")))??
            .into_inner())
    }

    pub(super) fn request_with_identity<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        self.identity.write_metadata(request.metadata_mut(), self.node_id);
        request
    }

    /// Makes a unary call.
    async fn call<Q, A, F>(
        &self,
        request: Q,
        within: Duration,
        send: impl FnOnce(Client, Request<Q>) -> F,
    ) -> Result<A, LinkError>
    where
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let client = self.urgent.client().map_err(LinkError::Unreachable)?;
        let mut request = self.request_with_identity(request);
        request.set_timeout(within);
        self.calls.count(match tokio::time::timeout(within, send(client, request)).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(self.on_failure(&status)),
            Err(_) => Err(LinkError::NoAnswer(format!("timed out after {within:?}"))),
        })
    }

    /// Converts the status of a failed call. If the status says that this node is banned, the ban
    /// takes effect here.
    pub(super) fn on_failure(&self, status: &Status) -> LinkError {
        self.identity.ban_if_rejected(status);
        self.reconnect_if_misdirected(status);
        link_error(status)
    }
}

/// Classifies a failed call. It is *unreachable* only if it certainly never reached the peer, and
/// *refused* only if the peer said so with one of our own errors.
fn link_error(status: &Status) -> LinkError {
    if fault::is_connect_error(status) {
        let fault = Fault::from_status(status);
        return LinkError::Unreachable(format!("{fault}; {}", fault.cause.next_step()));
    }
    let refused = status.get_details_error_info().is_some_and(|info| {
        info.domain == ERROR_DOMAIN
            && info.metadata.get("effect").is_some_and(|effect| effect == "none")
    });
    // `Unimplemented` counts as a refusal too: the server lacks the method, so the call was not
    // executed.
    if refused || status.code() == Code::Unimplemented {
        return LinkError::Refused(status.message().to_owned());
    }
    LinkError::NoAnswer(format!("{}: {}", status.code(), status.message()))
}

/// Request that is awaiting its response.
#[derive(Debug, Clone, Copy)]
struct PendingAppend {
    at: Instant,
    /// Whether the request carries entries. Only such requests count towards the replication
    /// latency.
    has_entries: bool,
}

/// Requests in flight, oldest first.
type PendingAppends = Arc<Mutex<VecDeque<PendingAppend>>>;

/// Request stream that records when each request is handed to the connection.
struct TimedRequests {
    requests: BoxStream<'static, AppendRequest>,
    pending: PendingAppends,
}

impl Stream for TimedRequests {
    type Item = AppendRequest;

    fn poll_next(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<AppendRequest>> {
        let next = ready!(self.requests.poll_next_unpin(context));
        if let Some(request) = &next {
            let sent =
                PendingAppend { at: Instant::now(), has_entries: !request.entries.is_empty() };
            self.pending.lock().push_back(sent);
        }
        Poll::Ready(next)
    }
}

fn oldest(pending: &PendingAppends) -> Option<Instant> {
    pending.lock().front().map(|sent| sent.at)
}

impl PeerLink for GrpcPeerLink {
    type Snapshot = RocksSnapshot;

    async fn append(
        &self,
        requests: BoxStream<'static, AppendRequest>,
        timeout: Duration,
    ) -> Result<BoxStream<'static, Result<AppendResponse, LinkError>>, LinkError> {
        let mut client = self.urgent.client().map_err(LinkError::Unreachable)?;
        let pending = PendingAppends::default();
        let request =
            self.request_with_identity(TimedRequests { requests, pending: pending.clone() });
        let opened = tokio::time::timeout(timeout, client.append(request)).await;
        let responses = match opened {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return self.calls.count(Err(self.on_failure(&status))),
            Err(_) => {
                return self
                    .calls
                    .count(Err(LinkError::NoAnswer(format!("timed out after {timeout:?}"))));
            }
        };
        let calls = self.calls.clone();
        Ok(stream::unfold(Some(responses), move |responses| {
            let pending = pending.clone();
            let calls = calls.clone();
            async move {
                let mut responses = responses?;
                let response =
                    calls.count(next_response(&mut responses, &pending, timeout, &calls).await?);
                let rest = response.is_ok().then_some(responses);
                Some((response, rest))
            }
        })
        .boxed())
    }

    async fn vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, LinkError> {
        self.call(request, within, |mut client, request| async move { client.vote(request).await })
            .await
    }

    async fn pre_vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, LinkError> {
        self.call(
            request,
            within,
            |mut client, request| async move { client.pre_vote(request).await },
        )
        .await
    }

    async fn install_snapshot(
        &self,
        vote: Vote,
        snapshot: RocksSnapshot,
        within: Duration,
    ) -> Result<SnapshotResponse, SnapshotSendError> {
        let client = self.bulk.client().map_err(LinkError::Unreachable)?;
        let sender = SnapshotSender {
            link: self,
            client,
            vote,
            snapshot,
            bytes_per_second: self.snapshot_bytes_per_second,
        };
        Ok(self.calls.count(match sender.send(within).await {
            Ok(response) => Ok(response),
            Err(SnapshotSendError::Link(error)) => Err(error),
            Err(unread) => return Err(unread),
        })?)
    }

    async fn transfer_leader(
        &self,
        request: TransferLeaderRequest,
        within: Duration,
    ) -> Result<TransferLeaderResponse, LinkError> {
        self.call(request, within, |mut client, request| async move {
            client.transfer_leader(request).await
        })
        .await
    }

    async fn propose(
        &self,
        request: ProposeRequest,
        within: Duration,
    ) -> Result<ProposeResponse, LinkError> {
        self.call(
            request,
            within,
            |mut client, request| async move { client.propose(request).await },
        )
        .await
    }

    async fn read_index(
        &self,
        request: ReadIndexRequest,
        within: Duration,
    ) -> Result<ReadIndexResponse, LinkError> {
        self.call(
            request,
            within,
            |mut client, request| async move { client.read_index(request).await },
        )
        .await
    }

    async fn digest(
        &self,
        request: DigestRequest,
        within: Duration,
    ) -> Result<DigestResponse, LinkError> {
        self.call(
            request,
            within,
            |mut client, request| async move { client.digest(request).await },
        )
        .await
    }

    async fn fitness(
        &self,
        report: FitnessReport,
        within: Duration,
    ) -> Result<FitnessReport, LinkError> {
        self.call(
            report,
            within,
            |mut client, request| async move { client.fitness(request).await },
        )
        .await
    }

    async fn refuses_connections(&self, within: Duration) -> bool {
        for _ in 0..limits::DEAD_LEADER_PROBES {
            match self.identify_or_fault(within).await.map_err(|fault| fault.cause) {
                Err(Cause::Refused) => return true,
                Err(Cause::Network) => tokio::time::sleep(within / 32).await,
                Ok(_) | Err(_) => break,
            }
        }
        false
    }

    async fn inspect(
        &self,
        request: InspectRequest,
        within: Duration,
    ) -> Result<InspectResponse, LinkError> {
        self.call(
            request,
            within,
            |mut client, request| async move { client.inspect(request).await },
        )
        .await
    }

    async fn level(
        &self,
        request: LevelRequest,
        within: Duration,
    ) -> Result<LevelResponse, LinkError> {
        self.call(request, within, |mut client, request| async move { client.level(request).await })
            .await
    }
}

/// Returns the next response, or `None` at the end of the stream. Silence is not a failure while no
/// request is in flight.
async fn next_response(
    responses: &mut Streaming<AppendResponse>,
    pending: &PendingAppends,
    within: Duration,
    calls: &PeerCalls,
) -> Option<Result<AppendResponse, LinkError>> {
    loop {
        let until = oldest(pending).unwrap_or_else(Instant::now) + within;
        match tokio::time::timeout_at(until, responses.message()).await {
            Ok(Ok(response)) => {
                let sent = pending.lock().pop_front();
                let is_synced = matches!(&response, Some(response) if matches!(response.result, Some(append_response::Result::Matched(_))));
                if let Some(sent) = sent.filter(|sent| is_synced && sent.has_entries) {
                    calls.synced.record(sent.at.elapsed());
                }
                return response.map(Ok);
            }
            Ok(Err(status)) => return Some(Err(link_error(&status))),
            // Keep waiting unless a request has itself been in flight for `within`. The oldest
            // request may have been sent after this wait began.
            Err(_) if oldest(pending).is_none_or(|sent| sent.elapsed() < within) => {}
            Err(_) => return Some(Err(LinkError::NoAnswer(format!("timed out after {within:?}")))),
        }
    }
}

#[cfg(test)]
mod tests {
    use stampede_net::errors::{Effect, Failure, Reason};

    use super::*;

    #[test]
    fn only_our_own_errors_count_as_refused() {
        for reason in Reason::ALL.iter().copied() {
            let error = link_error(&Failure::new(reason, "why").status());
            let is_refused = error == LinkError::Refused("why".to_owned());
            assert_eq!(is_refused, reason.effect() == Effect::None, "{reason:?}: {error:?}");
        }
        assert!(matches!(link_error(&Status::unimplemented("")), LinkError::Refused(_)));
        for code in [
            Code::Unavailable,
            Code::Cancelled,
            Code::Internal,
            Code::FailedPrecondition,
            Code::PermissionDenied,
        ] {
            let error = link_error(&Status::new(code, "bare"));
            assert!(matches!(error, LinkError::NoAnswer(_)), "{code}: not one of our errors");
        }
    }

    #[tokio::test]
    async fn connect_failure_is_unreachable() {
        let closed = std::net::TcpListener::bind("127.0.0.1:0")
            .expect("a free port")
            .local_addr()
            .expect("bound");
        let timeout = limits::PEER_CONNECT_TIMEOUT;
        let connection = Connection::new(&closed.to_string(), Dialer::Plaintext, timeout, None);
        let mut client = connection.client().expect("an address");
        let status = client.vote(VoteRequest::default()).await.expect_err("the port is closed");
        assert!(matches!(link_error(&status), LinkError::Unreachable(_)), "{status:?}");
    }
}
