//! `stampede.raft.v1.PeerService`: checks calls from other nodes and passes them to consensus.

mod snapshot_intake;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryFutureExt};
use parking_lot::Mutex;
use stampede_base::descriptors::Share;
use stampede_consensus::proto::peer_service_server::{PeerService, PeerServiceServer};
use stampede_consensus::proto::{
    AdmitRequest, AdmitResponse, Admitted, AppendRequest, AppendResponse, AskLeader, DigestRequest,
    DigestResponse, FitnessReport, IdentifyRequest, IdentifyResponse, InspectRequest,
    InspectResponse, JoinRequest, JoinResponse, LevelRequest, LevelResponse, ProposeRequest,
    ProposeResponse, ReadIndexRequest, ReadIndexResponse, SecretFingerprints, SnapshotProgress,
    SnapshotRequest, SummaryRequest, SummaryResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse, admit_response,
};
use stampede_consensus::{MemberError, PeerError};
use stampede_domain::FeatureLevel;
use stampede_net::connection::listener::{Listener, connections};
use stampede_net::connection::shutdown::stopped;
use stampede_net::errors::{Failure, OnStorageError, Reason, stop_for};
use stampede_net::metrics::{CallMetrics, Timer};
use stampede_net::security::{Acceptor, Guarded, Tls};
use stampede_net::server::{ServeError, settings};
use stampede_net::{Call, fields};
use stampede_storage::LedgerStore as _;
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::proto::MemberNode;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::metadata::MetadataMap;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tonic::{Code, Request, Response, Status, Streaming};

use self::snapshot_intake::SnapshotIntake;
use crate::node_keys::{self, PeerGate};
use crate::{ClusterIdentity, ClusterNode, limits};

/// Returns the fingerprints of the gateway secrets that are loaded now.
type GatewaySecrets = Box<dyn Fn() -> Vec<SecretFingerprints> + Send + Sync>;
/// Returns the node's summary for the consoles of its peers.
type Summary = Box<dyn Fn() -> SummaryResponse + Send + Sync>;

pub struct Peers {
    node: ClusterNode,
    identity: ClusterIdentity,
    gateway_secrets: GatewaySecrets,
    summary: Summary,
    on_storage_error: OnStorageError,
    snapshots: SnapshotIntake,
    /// Becomes true when the port closes. It ends the peers' streams, which never end by
    /// themselves.
    stop: watch::Receiver<bool>,
}

impl Peers {
    #[must_use]
    pub fn new(
        node: ClusterNode,
        identity: ClusterIdentity,
        gateway_secrets: GatewaySecrets,
        summary: Summary,
        on_storage_error: OnStorageError,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let snapshots = SnapshotIntake::new(node.clone(), stop.clone());
        Self { node, identity, gateway_secrets, summary, on_storage_error, snapshots, stop }
    }

    pub(crate) fn gate(&self, acceptor: Acceptor) -> PeerGate {
        PeerGate { acceptor, identity: self.identity.clone(), ledger: self.node.ledger().clone() }
    }

    fn check_member(&self, metadata: &MetadataMap) -> Result<(), Failure> {
        self.identity.admit(metadata, &self.node.ledger().meta())
    }

    /// Begins a call that only a member may make.
    fn begin_from_member<Q>(&self, request: Request<Q>) -> Result<(Call, Q), Failure> {
        let (call, request) = Call::begin(request);
        self.check_member(&call.metadata)?;
        Ok((call, request))
    }
}

fn respond<A>(result: Result<A, PeerError>) -> Result<Response<A>, Status> {
    Ok(Response::new(result.map_err(Failure::from)?))
}

#[tonic::async_trait]
impl PeerService for Peers {
    type AppendStream = BoxStream<'static, Result<AppendResponse, Status>>;
    type TransferSnapshotStream = ReceiverStream<Result<SnapshotProgress, Status>>;

    async fn append(
        &self,
        request: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let (call, incoming) = Call::begin(request);
        let timer = Timer::take_current();
        self.check_member(&call.metadata)?;
        let stopped = stopped(self.stop.clone());
        // A broken request ends the stream, because skipping it would lose its entries.
        let unread = Arc::new(Mutex::new(None));
        let found = unread.clone();
        let node = self.node.clone();
        let requests = incoming
            .scan((), move |(), request| {
                let request = request
                    .inspect_err(|_| node.leadership().on_append_broken())
                    .map_err(|status| *found.lock() = Some(status));
                std::future::ready(request.ok())
            })
            .take_until(stopped);
        let responses = self
            .node
            .on_append(requests.boxed())
            .map(|response| response.map_err(|error| Failure::from(error).status()));
        // The call counts as cancelled unless it gets to the end of the leader's requests.
        let end = stream::once(async move {
            let status = unread.lock().take();
            timer.end(status.as_ref().map_or(Code::Ok, Status::code));
            status
        });
        let end = end.filter_map(|status| std::future::ready(status.map(Err)));
        Ok(Response::new(responses.chain(end).boxed()))
    }

    async fn identify(
        &self,
        request: Request<IdentifyRequest>,
    ) -> Result<Response<IdentifyResponse>, Status> {
        let (call, _) = Call::begin(request);
        let NodeIdentity { cluster_id, cluster_name, .. } =
            self.identity.identify(&call.metadata)?;
        let status = self.node.status();
        // A term above 0 also shows that the cluster exists, because a vote is granted only after
        // some member has started the log.
        let made = status.initialized || status.term > 0;
        let certificates = self.identity.tls().map(Tls::current);
        let own = certificates.as_ref().map(|certificates| &certificates.own);
        Ok(Response::new(IdentifyResponse {
            cluster_id,
            cluster_name,
            made,
            restored: self.node.replica().restored_members().is_some(),
            serial_key_checks: self.identity.serial_key_checks.to_vec(),
            // Read `is_overriding` before the membership. In the other order, the response
            // could say that the address overrides have ended, but carry a membership with
            // the old addresses.
            overrides_addresses: self.identity.addresses().is_overriding(),
            membership: self.node.ledger().meta().membership,
            leads: self.node.health().hears_a_majority(),
            certificate_key_blake3: own
                .map(|own| own.public_key.to_vec().into())
                .unwrap_or_default(),
            certificate_expires_at_ms: own.map_or(0, |own| node_keys::expiry_of(own).0),
            gateway_secrets: (self.gateway_secrets)(),
        }))
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let (call, _) = Call::begin(request);
        let failed = |error| stop_for(&self.on_storage_error, &error);
        self.identity.join(&call.metadata, failed).await?;
        Ok(Response::new(JoinResponse {}))
    }

    async fn admit(
        &self,
        request: Request<AdmitRequest>,
    ) -> Result<Response<AdmitResponse>, Status> {
        let (call, request) = Call::begin(request);
        let NodeIdentity { cluster_id, cluster_name, .. } = self.identity.data().identity();
        let JoinIds { token, joiner } = validate_admit_request(&request, &cluster_id)?;
        // Only the leader compares the keys. A follower that itself has a wrong key would otherwise
        // refuse a valid node.
        if self.identity.peer_lacks_a_serial_key(&request.serial_key_checks)
            && self.node.status().leads()
        {
            let message = "the joining node lacks a serial key that the leader holds";
            return Err(Failure::new(Reason::OtherSerialKey, message).into());
        }
        let AdmitRequest { secret, peer_address, client_address, supported_level, .. } = request;
        let supported = FeatureLevel(supported_level);
        let addresses = MemberNode { node_id: 0, peer_address, client_address };
        let admitted =
            self.node.membership().admit(token, &secret, joiner, addresses, supported, call.budget);
        let result = match admitted.await {
            Ok(node_id) => {
                admit_response::Result::Admitted(Admitted { node_id, cluster_id, cluster_name })
            }
            Err(MemberError::NotLeader { leader }) => {
                let members = self.node.status().members;
                let leader = members.into_iter().find(|member| Some(member.node_id) == leader);
                let peer_address = leader.map(|leader| leader.peer_address).unwrap_or_default();
                admit_response::Result::AskLeader(AskLeader { peer_address })
            }
            Err(error) => return Err(Failure::from(error).into()),
        };
        Ok(Response::new(AdmitResponse { result: Some(result) }))
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteResponse>, Status> {
        let (_, request) = self.begin_from_member(request)?;
        respond(self.node.on_vote(request).await)
    }

    async fn pre_vote(
        &self,
        request: Request<VoteRequest>,
    ) -> Result<Response<VoteResponse>, Status> {
        let (_, request) = self.begin_from_member(request)?;
        respond(self.node.on_pre_vote(request).await)
    }

    async fn transfer_snapshot(
        &self,
        request: Request<Streaming<SnapshotRequest>>,
    ) -> Result<Response<Self::TransferSnapshotStream>, Status> {
        let (call, parts) = Call::begin(request);
        let timer = Timer::take_current();
        self.check_member(&call.metadata)?;
        let (reports, progress) = mpsc::channel(1);
        let snapshots = self.snapshots.clone();
        // The transfer has its own task, so that a complete snapshot is installed and counted even
        // if the connection breaks.
        tokio::spawn(async move {
            let last = snapshots.resume(parts, &reports).await;
            timer.end(last.as_ref().map_or_else(Status::code, |_| Code::Ok));
            drop(reports.send(last.map(|step| SnapshotProgress { step: Some(step) })).await);
        });
        Ok(Response::new(ReceiverStream::new(progress)))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        let (_, request) = self.begin_from_member(request)?;
        respond(self.node.on_transfer_leader(request).await)
    }

    async fn propose(
        &self,
        request: Request<ProposeRequest>,
    ) -> Result<Response<ProposeResponse>, Status> {
        let (call, request) = self.begin_from_member(request)?;
        respond(self.node.on_propose(request, call.budget).await)
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexResponse>, Status> {
        let (call, request) = self.begin_from_member(request)?;
        respond(self.node.on_read_index(request, call.budget).await)
    }

    async fn level(
        &self,
        request: Request<LevelRequest>,
    ) -> Result<Response<LevelResponse>, Status> {
        let (_, request) = self.begin_from_member(request)?;
        respond(self.node.membership().on_level(request).await)
    }

    async fn inspect(
        &self,
        request: Request<InspectRequest>,
    ) -> Result<Response<InspectResponse>, Status> {
        let (_, request) = self.begin_from_member(request)?;
        respond(self.node.repair().on_inspect(request).await)
    }

    async fn summary(
        &self,
        request: Request<SummaryRequest>,
    ) -> Result<Response<SummaryResponse>, Status> {
        self.begin_from_member(request)?;
        Ok(Response::new((self.summary)()))
    }

    async fn fitness(
        &self,
        request: Request<FitnessReport>,
    ) -> Result<Response<FitnessReport>, Status> {
        let (_, report) = self.begin_from_member(request)?;
        Ok(Response::new(self.node.health().on_fitness(report)))
    }

    async fn digest(
        &self,
        request: Request<DigestRequest>,
    ) -> Result<Response<DigestResponse>, Status> {
        let (call, request) = self.begin_from_member(request)?;
        respond(self.node.on_digest(request, call.budget).await)
    }
}

/// Serves the peer port. It has no health or reflection, because only peers should use it.
///
/// # Errors
/// The listener failed.
pub fn serve_peers(
    listener: Listener,
    peers: Peers,
    calls: Arc<CallMetrics>,
    stop: watch::Receiver<bool>,
) -> BoxFuture<'static, Result<(), ServeError>> {
    let gate = peers.gate(listener.acceptor.clone());
    let service = PeerServiceServer::new(peers)
        .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
    let service = InterceptedService::new(service, gate);
    let guarded = Guarded {
        access: listener.access.clone(),
        calls,
        real: Routes::new(service).prepare(),
        drills: Routes::default(),
    };
    let incoming =
        connections(listener, Share::PEER_PORT.count(), || ()).map(Ok::<_, std::io::Error>);
    settings().serve_with_incoming_shutdown(guarded, incoming, stopped(stop)).err_into().boxed()
}

/// Validated ids from the request of a joining node.
struct JoinIds {
    token: [u8; 16],
    joiner: [u8; 16],
}

/// Validates the request of a joining node.
///
/// # Errors
/// `INVALID_FIELD`, or `OTHER_CLUSTER` if the token belongs to another cluster.
fn validate_admit_request(request: &AdmitRequest, cluster_id: &str) -> Result<JoinIds, Failure> {
    let presented = JoinIds {
        token: fields::fixed_bytes("token_id", &request.token_id)?,
        joiner: fields::fixed_bytes("joiner", &request.joiner)?,
    };
    for (field, address) in
        [("peer_address", &request.peer_address), ("client_address", &request.client_address)]
    {
        if !fields::is_host_port(address) {
            return Err(Failure::invalid(field, format_args!("must be host:port, is {address:?}")));
        }
    }
    if cluster_id.is_empty() || request.cluster_id != cluster_id {
        let message = format!(
            "the token is for cluster {}, but this node is in cluster {cluster_id:?}",
            request.cluster_id
        );
        return Err(Failure::new(Reason::OtherCluster, message));
    }
    Ok(presented)
}
