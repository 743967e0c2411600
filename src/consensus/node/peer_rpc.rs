//! Handlers for the RPCs of other nodes.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendError};
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, EntryPayload};
use parking_lot::Mutex;
use stampede_base::trace::Spans;
use stampede_domain::{FeatureLevel, limits};
use stampede_storage::codec::reply_to_proto;
use stampede_storage::proto::RepairCause;
use stampede_storage::{LedgerMeta, LedgerStore as _, LogPosition, Vote};

use super::{Node, level_of};
use crate::api::{PeerError, RetryReason, SubmitError};
use crate::proposer::request::RequestSource;
use crate::proto::{
    AppendRequest, AppendResponse, DigestRequest, DigestResponse, NotInTime, NotLeader, Overloaded,
    ProposeRequest, ProposeResponse, Proposed, ReadIndexRequest, ReadIndexResponse,
    SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
    propose_response, read_index_response,
};
use crate::raft::advance_vote;
use crate::read_index::RoundError;
use crate::repair::log_reversion::reversion_error;
use crate::replica::gate::Phase;
use crate::types::codec::{self, WireError};
use crate::types::{ConfigOf, NodeTypes, Snapshot, SnapshotOf, TypeConfig, append_checksum, wire};

impl From<WireError> for PeerError {
    fn from(error: WireError) -> Self {
        Self::Refused(error.to_string())
    }
}

impl<T: NodeTypes> Node<T> {
    /// Handles a leader's pipelined AppendEntries stream. Responses are in request order, and the
    /// stream ends at the first error.
    #[must_use]
    pub fn on_append(
        &self,
        requests: BoxStream<'static, AppendRequest>,
    ) -> BoxStream<'static, Result<AppendResponse, PeerError>> {
        let invalid = Arc::new(Mutex::new(None));
        let found = invalid.clone();
        let unanswered_ms = Arc::new(AtomicU64::new(0));
        let last_unanswered_ms = unanswered_ms.clone();
        // The vote and the match index of the stream's first request. A later request's index may
        // be newer than a conflict, and would falsely suggest lost entries.
        let first = Arc::new(OnceLock::new());
        let first_request = first.clone();
        let node = self.clone();
        let applied = self.ledger().meta().applied;
        let requests = requests.then(move |request| {
            let verified = node.verify_append(&request);
            if verified.is_ok() {
                first_request.get_or_init(|| (request.vote, request.match_index));
                unanswered_ms.store(request.unanswered_ms, Ordering::Relaxed);
                if let Some(committed) = &request.leader_commit {
                    node.health().first_catch_up.note_commit((committed.term, committed.index));
                }
            }
            let node = node.clone();
            async move {
                verified?;
                node.admit_append(request, applied).await
            }
        });
        // The first invalid message ends the stream: continuing would skip its entries.
        let requests = requests.scan((), move |(), request| {
            std::future::ready(request.map_err(|error| *found.lock() = Some(error)).ok())
        });
        let heard = self.health().leader_contact.clone();
        let time = self.replica().time.clone();
        let low_disks = self.health().low_disks.clone();
        let draining = self.health().draining.clone();
        // Read the repair phase once, when the stream starts. A conflict that was found during a
        // repair may be sent after the repair has finished, and must not start another repair.
        let gate = self.replica().gate.clone();
        let is_in_repair = self.replica().gate.phase() != Phase::Trusted;
        let replay = self.replica().replay.clone();
        let me = self.replica().id();
        let results = self.replica().raft.stream_append(requests).map(move |result| match result {
            Ok(mut result) => {
                let (leader, match_index) = first.get().copied().unwrap_or_default();
                if let Err(AppendError::HigherVote(own)) = &mut result {
                    *own = advance_vote::for_leader(wire::vote_from_wire(leader)?, me, *own);
                }
                if let Err(AppendError::Conflict { log_id: lacked, .. }) = &result
                    && let Some(lost) = reversion_error(lacked.index, match_index)
                    && !is_in_repair
                {
                    return Err(gate.demand_repair(RepairCause::OldCopy, lost));
                }
                // Record contact on the response, not on arrival: appends also arrive at a node
                // that cannot sync the leader's vote, and that therefore cannot follow.
                if !matches!(result, Err(AppendError::HigherVote(_))) {
                    heard.record(Duration::from_millis(last_unanswered_ms.load(Ordering::Relaxed)));
                }
                let in_repair = is_in_repair && gate.phase() != Phase::Trusted;
                let declines_to_lead =
                    draining.is_local_draining() || in_repair || replay.is_running();
                let response = wire::append_result_to_wire(
                    &result,
                    time.local_ms(),
                    low_disks.is_local_low(),
                    declines_to_lead,
                );
                Ok(AppendResponse { start: gate.run.start(), in_repair, ..response })
            }
            Err(fatal) => Err(PeerError::Stopped(fatal.to_string())),
        });
        let end = stream::once(async move { invalid.lock().take() });
        let end = end.filter_map(|invalid: Option<PeerError>| std::future::ready(invalid.map(Err)));
        results.chain(end).boxed()
    }

    /// Refuses a damaged request, before any of its fields can count as evidence of a fork or of a
    /// loss. The leader then reads the entries again, and stops if its own copy is the damaged one.
    fn verify_append(&self, request: &AppendRequest) -> Result<(), PeerError> {
        if append_checksum::is_intact(request) {
            return Ok(());
        }
        self.metrics().appends_damaged.add(1);
        tracing::warn!(
            event = "append_damaged",
            leader = request.vote.unwrap_or_default().node_id,
            "refused an append with a wrong checksum, which the leader sends again; if this \
             repeats, test the network and the memory of both machines"
        );
        Err(PeerError::Refused("the append's checksum is wrong".to_owned()))
    }

    /// Decodes a request, and checks that this node may act on it. `applied` is any position that
    /// this node has applied.
    async fn admit_append(
        &self,
        request: AppendRequest,
        applied: Option<LogPosition>,
    ) -> Result<AppendEntriesRequest<ConfigOf<T>>, PeerError> {
        self.replica().gate.started().await;
        let entries = request.entries.iter().filter_map(|entry| entry.position);
        self.repair().check_leader(
            request.vote.unwrap_or_default(),
            applied,
            request.previous.into_iter().chain(entries),
        )?;
        self.replica().gate.learn_member_records(&request.marks)?;
        let refuses_new_orders = request.refuses_new_orders;
        let request = wire::append_from_wire::<T::Runtime>(request)?;
        self.health().low_disks.record_decision(request.vote.leader_id.term, refuses_new_orders);
        if let Some(level) = raised_level(&request) {
            self.replica().pledge(level).await?;
        }
        self.replica().gate.check_peer(request.vote.leader_id.voted_for)?;
        Ok(request)
    }

    /// # Errors
    /// See [`PeerError`].
    pub async fn on_vote(&self, request: VoteRequest) -> Result<VoteResponse, PeerError> {
        self.respond_to_candidate(request, |request| self.replica().raft.vote(request)).await
    }

    /// # Errors
    /// See [`PeerError`].
    pub async fn on_pre_vote(&self, request: VoteRequest) -> Result<VoteResponse, PeerError> {
        self.respond_to_candidate(request, |request| self.replica().raft.pre_vote(request)).await
    }

    async fn respond_to_candidate<F>(
        &self,
        request: VoteRequest,
        decide: impl FnOnce(openraft::raft::VoteRequest<ConfigOf<T>>) -> F,
    ) -> Result<VoteResponse, PeerError>
    where
        F: Future<
            Output = Result<openraft::raft::VoteResponse<ConfigOf<T>>, RaftError<ConfigOf<T>>>,
        >,
    {
        let gate = &self.replica().gate;
        gate.started().await;
        gate.check_peer(request.vote.unwrap_or_default().node_id)?;
        gate.learn_member_records(&request.mark)?;
        let request = wire::vote_request_from_wire(request, self.replica().log.vote())?;
        gate.check_vote(request.last_log_id)?;
        self.health().divergence.check_candidate(request.vote.leader_id.voted_for)?;
        // This start was trusted, but the directory may be a copy from before `init`.
        if self.replica().restored_members().is_some() {
            return Err(PeerError::Refused("this node waits for `stampede init`".to_owned()));
        }
        if request.leadership_transfer_from.is_none() && self.leadership().hears_leader_again() {
            return Err(PeerError::Refused("this node has a leader".to_owned()));
        }
        let mark = gate.member_record(request.vote.leader_id.voted_for);
        let response = decide(request).await.map_err(stopped)?;
        let response = wire::vote_response_to_wire(
            &response,
            self.replica().time.local_ms(),
            self.health().low_disks.is_local_low(),
        );
        Ok(VoteResponse { mark, ..response })
    }

    /// # Errors
    /// See [`PeerError`].
    pub async fn on_transfer_leader(
        &self,
        request: TransferLeaderRequest,
    ) -> Result<TransferLeaderResponse, PeerError> {
        self.replica().gate.started().await;
        self.replica().gate.check_lead()?;
        let request = wire::transfer_from_wire::<T::Runtime>(request)?;
        if self.replica().is_replaying() && *request.to_node_id() == self.replica().id() {
            return Err(PeerError::Refused("this node is replaying its log".to_owned()));
        }
        let response = self.replica().raft.handle_transfer_leader(request).await;
        let accepted = response.map_err(|fatal| PeerError::Stopped(fatal.to_string()))?;
        if let Err(reason) = &accepted {
            tracing::warn!(event = "leadership_not_taken", %reason, "this node declined a leadership transfer");
        }
        Ok(TransferLeaderResponse { accepted: accepted.is_ok() })
    }

    /// Whether this node refuses entries and snapshots. The transport then need not receive them.
    pub fn refuses_leaders(&self) -> bool {
        self.replica().gate.is_closed()
    }

    /// Notes that a snapshot up to `index` is arriving. This node [is far
    /// behind](Self::is_far_behind) until it has applied that index, or the result is dropped.
    #[must_use]
    pub fn expect_snapshot(&self, index: u64) -> Arc<u64> {
        self.replica().reads.expect_snapshot(index)
    }

    /// Installs a fully received `snapshot` of the state that `meta` describes. The ledger store
    /// verifies it.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn on_install_snapshot(
        &self,
        vote: Option<Vote>,
        meta: &LedgerMeta,
        snapshot: SnapshotOf<T>,
    ) -> Result<SnapshotResponse, PeerError> {
        self.replica().gate.started().await;
        // Wait for the replay, so that `check_snapshot` compares the snapshot with everything that
        // this node has committed.
        if !self.replica().replayed().await {
            return Err(PeerError::Stopped("the replay of the log has stopped".to_owned()));
        }
        self.repair().check_snapshot(vote.unwrap_or_default(), meta, &snapshot).await?;
        let level = meta.cluster.level;
        let vote = wire::vote_from_wire(vote)?;
        let meta = wire::snapshot_meta(meta)?;
        // openraft would panic on a snapshot from a later term than the vote.
        if meta.last_log_id.is_some_and(|last| last.leader_id.term > vote.leader_id.term) {
            return Err(PeerError::Refused(format!(
                "snapshot {meta} is from a later term than its sender's vote {vote}"
            )));
        }
        self.replica().pledge(level).await?;
        self.replica().gate.check_peer(vote.leader_id.voted_for)?;
        let response =
            self.replica().raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
        let response = response.map_err(|fatal| PeerError::Stopped(fatal.to_string()))?;
        let own = advance_vote::for_leader(vote, self.replica().id(), response.vote);
        Ok(SnapshotResponse { vote: Some(wire::vote_to_wire(&own)) })
    }

    /// Proposes a follower's commands. They are never forwarded again: a node that is not the
    /// leader responds with `NotLeader`.
    ///
    /// # Errors
    /// See [`PeerError`].
    pub async fn on_propose(
        &self,
        request: ProposeRequest,
        within: Duration,
    ) -> Result<ProposeResponse, PeerError> {
        if let Some(record) = request.record {
            return self.on_record(record, within).await;
        }
        let commands = codec::commands_from_wire(request.commands)?;
        let count = commands.len();
        if count == 0 || count > limits::BATCH_COMMANDS_MAX {
            return Err(PeerError::Refused(format!(
                "invalid number of commands in a proposal: {count}"
            )));
        }
        let not_leader = |leader: Option<u64>| {
            propose_response::Result::NotLeader(NotLeader { leader_id: leader.unwrap_or(0) })
        };
        if self.health().doubts_ledger() || self.replica().gate.is_closed() {
            // This node's ledger is in doubt, so respond as if this node were not the leader.
            return Ok(ProposeResponse { result: Some(not_leader(None)) });
        }
        let spans = Spans::of_forwarded(&request.traceparents);
        let submit = async {
            self.require_level(level_of(&commands), within).await?;
            self.replica().proposer.submit(commands, within, RequestSource::Peer).await
        };
        let submitted = spans.clone().scope(submit).await;
        spans.set("stampede.batch_commands", count);
        spans.end("Propose", submitted.as_ref().err().map(failure_name));

        let result = match submitted {
            Ok(submitted) => propose_response::Result::Proposed(Proposed {
                term: submitted.term,
                replies: submitted.replies.iter().map(reply_to_proto).collect(),
            }),
            Err(SubmitError::Retry { reason: RetryReason::Overloaded, .. }) => {
                propose_response::Result::Overloaded(Overloaded {})
            }
            Err(SubmitError::Retry { reason: RetryReason::NotInTime, .. }) => {
                propose_response::Result::NotInTime(NotInTime {})
            }
            Err(SubmitError::Retry { leader, .. }) => not_leader(leader),
            Err(SubmitError::LevelTooLow(error)) => {
                return Err(PeerError::Refused(error.to_string()));
            }
            Err(SubmitError::Unknown { reason, .. }) => {
                return Err(PeerError::Unknown(reason.to_string()));
            }
            Err(SubmitError::Stopped(reason)) => return Err(PeerError::Unknown(reason)),
        };
        Ok(ProposeResponse { result: Some(result) })
    }

    /// # Errors
    /// See [`PeerError`].
    pub async fn on_read_index(
        &self,
        _request: ReadIndexRequest,
        within: Duration,
    ) -> Result<ReadIndexResponse, PeerError> {
        let deadline = ConfigOf::<T>::now() + within;
        let result = match self.replica().reads.local_read_index(deadline).await {
            Ok(index) => read_index_response::Result::LogIndex(index),
            Err(RoundError::NotLeader) => {
                read_index_response::Result::NotLeader(NotLeader { leader_id: 0 })
            }
            Err(RoundError::Failed(reason)) => return Err(PeerError::Refused(reason.to_string())),
            Err(RoundError::Stopped(reason)) => return Err(PeerError::Stopped(reason)),
        };
        Ok(ReadIndexResponse { result: Some(result) })
    }

    /// Returns the state digest at the requested index as soon as that entry is applied here. The
    /// digest is empty if the entry is not applied in time, or is too old to be remembered.
    ///
    /// Below feature level 6, a request may stand in for [`crate::Health::on_fitness`].
    ///
    /// # Errors
    /// Never fails.
    pub async fn on_digest(
        &self,
        request: DigestRequest,
        within: Duration,
    ) -> Result<DigestResponse, PeerError> {
        if let Some(report) = request.fitness {
            let fitness = Some(self.health().on_fitness(report));
            return Ok(DigestResponse { digest: Bytes::new(), fitness });
        }

        let is_applied =
            ConfigOf::<T>::timeout(within, self.applied(request.log_index)).await.unwrap_or(false);
        let known = if is_applied { self.recent_digests(request.log_index) } else { Vec::new() };
        let held = known.first().filter(|(log_index, _)| *log_index == request.log_index);
        Ok(DigestResponse {
            digest: held
                .map_or_else(Bytes::new, |(_, digest)| Bytes::copy_from_slice(&digest.to_bytes())),
            fitness: None,
        })
    }
}

/// The highest feature level to which the request's entries raise the cluster.
fn raised_level<RT: AsyncRuntime>(
    request: &AppendEntriesRequest<TypeConfig<RT>>,
) -> Option<FeatureLevel> {
    let levels = request.entries.iter().filter_map(|entry| match &entry.payload {
        EntryPayload::Normal(batch) => batch.raised_level(),
        EntryPayload::Blank | EntryPayload::Membership(_) => None,
    });
    levels.max()
}

fn stopped<RT: AsyncRuntime>(error: RaftError<TypeConfig<RT>>) -> PeerError {
    PeerError::Stopped(error.to_string())
}

/// Names the failure of a forwarded batch in its traces.
const fn failure_name(error: &SubmitError) -> &'static str {
    match error {
        SubmitError::Retry { reason: RetryReason::Overloaded, .. } => "OVERLOADED",
        SubmitError::Retry { .. } | SubmitError::LevelTooLow(_) => "NOT_PROPOSED",
        SubmitError::Unknown { .. } | SubmitError::Stopped(_) => "OUTCOME_UNKNOWN",
    }
}
