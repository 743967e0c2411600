//! openraft's network over [`PeerLink`].
//!
//! openraft's default `pre_vote` grants every request, so omitting it here would silently disable
//! Pre-Vote. The simulation test `partitioned_follower_rejoins_without_an_election` guards that.

mod append_stream;
mod snapshot_retry;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::async_runtime::Select2;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
    RaftNetworkFactory,
};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderError,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::type_config::TypeConfigExt;
use openraft::{AnyError, AsyncRuntime, LogIdOptionExt as _, OptionalSend, StorageError};
use parking_lot::Mutex;
use stampede_storage::proto::MemberMark;

use self::append_stream::{Heartbeats, delay_commit_notices};
use self::snapshot_retry::SnapshotRetry;
use crate::api::PeerError;
use crate::clock::ClusterClock;
use crate::compaction::catch_up::CatchUps;
use crate::health::disk_space::LowDiskState;
use crate::health::divergence::DivergenceState;
use crate::health::follower_silence::FollowerSilence;
use crate::health::peers::PeerTable;
use crate::peer_link::{LinkError, PeerLink, Peers, SnapshotSendError};
use crate::proto::AppendResponse;
use crate::raft::advance_vote;
use crate::raft::config::CallTimeouts;
use crate::raft::first_failure::FirstFailure;
use crate::raft::links::Links;
use crate::repair::log_reversion::MatchIndexes;
use crate::replica::gate::Gate;
use crate::types::codec::WireError;
use crate::types::{LogId, Member, Snapshot, TypeConfig, Vote, append_checksum, wire};
use crate::{limits, proto as raft};

pub(crate) struct NetworkFactory<RT: AsyncRuntime, P: Peers> {
    pub(crate) links: Arc<Links<P>>,
    pub(crate) failure: FirstFailure,
    pub(crate) health: Arc<PeerHealth<RT>>,
    pub(crate) timeouts: CallTimeouts,
}

impl<RT: AsyncRuntime, P: Peers> NetworkFactory<RT, P> {
    fn network(&self, target: u64, node: &Member, sends_heartbeats: bool) -> Network<RT, P> {
        let links = self.links.clone();
        let health = self.health.clone();
        Network {
            target,
            link: links.get(target, node),
            links,
            timeouts: self.timeouts,
            heartbeats: sends_heartbeats.then(Heartbeats::new),
            failure: self.failure.clone(),
            health,
            logged_snapshot: None,
            snapshot_retry: SnapshotRetry::default(),
        }
    }
}

impl<RT: AsyncRuntime, P: Peers> RaftNetworkFactory<TypeConfig<RT>> for NetworkFactory<RT, P> {
    type Network = Network<RT, P>;

    async fn new_client(&mut self, target: u64, node: &Member) -> Self::Network {
        self.network(target, node, false)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Member) -> Self::Network {
        self.network(target, node, true)
    }
}

/// openraft's RPC client for one peer.
pub(crate) struct Network<RT: AsyncRuntime, P: Peers> {
    target: u64,
    link: P::Link,
    links: Arc<Links<P>>,
    timeouts: CallTimeouts,
    /// Set in the client that sends only heartbeats.
    heartbeats: Option<Heartbeats<RT>>,
    /// Records a failure to read this node's own snapshot for sending.
    failure: FirstFailure,
    health: Arc<PeerHealth<RT>>,
    /// The snapshot whose transfer was last logged, so that retries are not logged again.
    logged_snapshot: Option<LogId>,
    snapshot_retry: SnapshotRetry,
}

/// State that Raft RPCs carry or depend on: clocks, disk space, the peers' flags, contact,
/// divergence, catch-ups and repairs.
pub(crate) struct PeerHealth<RT: AsyncRuntime> {
    pub(crate) time: Arc<ClusterClock<RT>>,
    pub(crate) low_disks: Arc<LowDiskState>,
    pub(crate) peers: Arc<Mutex<PeerTable>>,
    pub(crate) divergence: Arc<DivergenceState>,
    pub(crate) silence: FollowerSilence<RT>,
    pub(crate) catch_ups: Arc<CatchUps<RT>>,
    pub(crate) gate: Arc<Gate>,
    match_indexes: MatchIndexes,
}

impl<RT: AsyncRuntime> PeerHealth<RT> {
    pub(crate) fn new(time: Arc<ClusterClock<RT>>, gate: Arc<Gate>) -> Self {
        Self {
            time,
            gate,
            low_disks: Arc::default(),
            peers: Arc::default(),
            divergence: Arc::default(),
            silence: FollowerSilence::default(),
            catch_ups: Arc::new(CatchUps::new()),
            match_indexes: MatchIndexes::default(),
        }
    }

    fn record_response(&self, peer: u64, clock_ms: u64) {
        self.time.record_peer_clock(peer, clock_ms);
        self.silence.record_response(peer);
    }
}

fn rpc_error<RT: AsyncRuntime>(error: LinkError) -> RPCError<TypeConfig<RT>> {
    match error {
        LinkError::NoAnswer(_) => RPCError::Network(NetworkError::from_string(error)),
        // A peer that rejects a request will do so for a while, so back off as if it were down.
        LinkError::Unreachable(_) | LinkError::Refused(_) => {
            RPCError::Unreachable(Unreachable::from_string(error))
        }
    }
}

/// Converts a refusal by this node's gate into an error that makes openraft back off.
fn withheld<RT: AsyncRuntime>(error: PeerError) -> RPCError<TypeConfig<RT>> {
    RPCError::Unreachable(Unreachable::from_string(error))
}

/// Logs an invalid message from a peer, and makes openraft back off from it.
fn invalid_message<RT: AsyncRuntime>(error: WireError) -> RPCError<TypeConfig<RT>> {
    tracing::error!(event = "peer_nonsense", %error, "received an invalid message from a peer");
    RPCError::Unreachable(Unreachable::from_string(error))
}

impl<RT: AsyncRuntime, P: Peers> Network<RT, P> {
    /// Returns the link to the peer's current address. openraft keeps a client for a whole term,
    /// during which the address may change.
    fn link(&mut self) -> &P::Link {
        if let Some(current) = self.links.current(self.target) {
            self.link = current;
        }
        &self.link
    }

    /// Makes one attempt to send a snapshot. After a failure it backs off before it returns, so
    /// that openraft's next attempt uses the snapshot that is newest after the backoff.
    async fn send_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<<P::Link as PeerLink>::Snapshot>,
        within: Duration,
    ) -> Result<raft::SnapshotResponse, StreamingError<TypeConfig<RT>>> {
        let to = self.target;
        let last = snapshot.meta.last_log_id;
        let link = self.link().clone();
        if std::mem::replace(&mut self.logged_snapshot, last) != last {
            tracing::info!(event = "snapshot_sending", to, snapshot = %snapshot.meta, "sending a snapshot");
        }
        let sending = link.install_snapshot(wire::vote_to_wire(&vote), snapshot.snapshot, within);
        let error = match self.health.catch_ups.hold(to, last.next_index(), sending).await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        let fatal = |error| {
            StreamingError::StorageError(StorageError::read_snapshot(
                None,
                AnyError::new(&self.failure.record(error)),
            ))
        };
        if let Some(backoff) = self.snapshot_retry.after(&error).map_err(fatal)? {
            tracing::warn!(event = "snapshot_not_sent", to, %error, "failed to send a snapshot: retrying in {backoff:?}");
            TypeConfig::<RT>::sleep(backoff).await;
        }
        Err(match error {
            SnapshotSendError::Link(error) => rpc_error::<RT>(error).into(),
            SnapshotSendError::Unread(error) => {
                rpc_error::<RT>(LinkError::NoAnswer(error.to_string())).into()
            }
        })
    }

    fn vote_request(
        &self,
        rpc: &VoteRequest<TypeConfig<RT>>,
    ) -> Result<raft::VoteRequest, RPCError<TypeConfig<RT>>> {
        self.health.gate.check_send_to(self.target).map_err(withheld)?;
        self.health.divergence.check_candidate(rpc.vote.leader_id.voted_for).map_err(withheld)?;
        Ok(raft::VoteRequest {
            mark: self.health.gate.member_record(self.target),
            ..wire::vote_request_to_wire(rpc)
        })
    }

    fn handle_vote_response(
        &self,
        response: Result<raft::VoteResponse, LinkError>,
    ) -> Result<VoteResponse<TypeConfig<RT>>, RPCError<TypeConfig<RT>>> {
        let response = response.map_err(rpc_error)?;
        self.health.record_response(self.target, response.clock_ms);
        self.health.peers.lock().record_vote_response(self.target, &response);
        self.health
            .gate
            .learn_member_records(&response.mark)
            .and_then(|()| self.health.gate.check_send_to(self.target))
            .map_err(withheld)?;
        wire::vote_response_from_wire(response).map_err(invalid_message)
    }
}

fn append_result<RT: AsyncRuntime>(
    response: Result<AppendResponse, LinkError>,
) -> Result<AppendResult<TypeConfig<RT>>, RPCError<TypeConfig<RT>>> {
    wire::append_result_from_wire(response.map_err(rpc_error)?).map_err(invalid_message)
}

impl<RT: AsyncRuntime, P: Peers> NetStreamAppend<TypeConfig<RT>> for Network<RT, P> {
    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        _: RPCOption,
    ) -> BoxFuture<
        's,
        Result<
            BoxStream<'s, Result<AppendResult<TypeConfig<RT>>, RPCError<TypeConfig<RT>>>>,
            RPCError<TypeConfig<RT>>,
        >,
    >
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig<RT>>> + OptionalSend + Unpin + 'static,
    {
        let target = self.target;
        let health = self.health.clone();
        let is_heartbeat = self.heartbeats.is_some();
        let to_wire = move |request: AppendEntriesRequest<TypeConfig<RT>>| {
            let term = request.vote.leader_id.term;
            let refuses_new_orders = health.low_disks.rejecting_term() == Some(term);
            if is_heartbeat {
                health.match_indexes.record_heartbeat(
                    target,
                    term,
                    request.prev_log_id.map(|previous| previous.index),
                );
            }
            let unanswered = health.silence.record_send(target, term);
            let match_index = health.match_indexes.get(target, term);
            let marks = if is_heartbeat {
                health.gate.member_records()
            } else {
                health.gate.member_record(target).into_iter().collect()
            };
            append_checksum::add(raft::AppendRequest {
                marks,
                ..wire::append_to_wire(&request, refuses_new_orders, unanswered, match_index)
            })
        };
        let gate = self.health.gate.clone();
        async move {
            let Some(first) = input.next().await.map(&to_wire) else {
                return Ok(stream::empty().boxed());
            };
            gate.check_send_to(target).map_err(withheld)?;
            let link = self.link().clone();
            let leader = wire::vote_from_wire(first.vote).map_err(invalid_message)?;
            let responses = if let Some(heartbeats) = &mut self.heartbeats {
                heartbeats.send(&link, first, self.timeouts).await
            } else {
                let rest = delay_commit_notices(input).map(to_wire);
                let rest = rest
                    .take_while(move |_| std::future::ready(gate.check_send_to(target).is_ok()));
                link.append(stream::iter([first]).chain(rest).boxed(), self.timeouts.append).await
            };

            let health = self.health.clone();
            let hear = move |response: Result<AppendResponse, LinkError>| {
                if let Ok(response) = &response {
                    health.record_response(target, response.clock_ms);
                    health.peers.lock().record_append_response(target, response);
                    let start = MemberMark { node_id: target, entries: 0, start: response.start };
                    health.gate.merge_member_record(&start);
                }
                let mut result = append_result(response);
                if let Ok(Err(AppendError::HigherVote(theirs))) = &mut result {
                    *theirs = advance_vote::for_leader(leader, target, *theirs);
                }
                result
            };
            Ok(responses.map_err(rpc_error)?.map(hear).boxed())
        }
        .boxed()
    }
}

impl<RT: AsyncRuntime, P: Peers> NetVote<TypeConfig<RT>> for Network<RT, P> {
    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig<RT>>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig<RT>>, RPCError<TypeConfig<RT>>> {
        let request = self.vote_request(&rpc)?;
        let within = self.timeouts.vote;
        let response = self.link().vote(request, within).await;
        self.handle_vote_response(response)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig<RT>>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig<RT>>, RPCError<TypeConfig<RT>>> {
        let request = self.vote_request(&rpc)?;
        let within = self.timeouts.vote;
        let response = self.link().pre_vote(request, within).await;
        self.handle_vote_response(response)
    }
}

impl<RT: AsyncRuntime, P: Peers> NetTransferLeader<TypeConfig<RT>> for Network<RT, P> {
    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig<RT>>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig<RT>>, RPCError<TypeConfig<RT>>> {
        let response = self
            .link()
            .transfer_leader(wire::transfer_to_wire(&req), option.soft_ttl())
            .await
            .map_err(rpc_error)?;
        if response.accepted {
            return Ok(Ok(()));
        }
        // The response gives no reason, so this error is a placeholder, which openraft only logs.
        // The real reason is in the peer's log.
        Ok(Err(TransferLeaderError::LogNotFlushed {
            expected: req.last_log_id().copied(),
            actual: None,
        }))
    }
}

impl<RT: AsyncRuntime, P: Peers> NetSnapshot<TypeConfig<RT>> for Network<RT, P> {
    type SnapshotData = <P::Link as PeerLink>::Snapshot;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<Self::SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig<RT>>, StreamingError<TypeConfig<RT>>> {
        self.health.gate.check_send_to(self.target).map_err(withheld::<RT>)?;
        if !self.health.divergence.may_copy_ledger(vote.leader_id.voted_for) {
            // openraft backs off and asks again.
            let withheld = LinkError::Unreachable(
                "no snapshot is sent while this node's ledger is in doubt".to_owned(),
            );
            return Err(rpc_error::<RT>(withheld).into());
        }
        let response = match TypeConfig::<RT>::select2(
            cancel,
            self.send_snapshot(vote, snapshot, option.soft_ttl()),
        )
        .await
        {
            Select2::First(closed) => return Err(StreamingError::Closed(closed)),
            Select2::Second(response) => response?,
        };
        let theirs = wire::vote_from_wire(response.vote).map_err(invalid_message)?;
        Ok(SnapshotResponse::new(advance_vote::for_leader(vote, self.target, theirs)))
    }
}

impl<RT: AsyncRuntime, P: Peers> NetBackoff<TypeConfig<RT>> for Network<RT, P> {
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(limits::PEER_BACKOFF)))
    }
}
