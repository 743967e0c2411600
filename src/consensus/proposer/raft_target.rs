//! The production [`Target`]: proposes to the local openraft, or forwards to the leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::Raft;
use openraft::async_runtime::Select2;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::ClientWriteError;
use openraft::impls::OneshotResponder;
use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;
use stampede_base::return_if_planted;
use stampede_base::trace::Spans;
use stampede_domain::{Command, LedgerTime, Outcome, Refusal, Reply};
use stampede_storage::CommandBatch;
use stampede_storage::codec::command_to_proto;
use tokio::sync::oneshot;

use super::target::{Attempt, ReturnedCommands, Target};
use crate::api::RetryReason;
use crate::clock::ClusterClock;
use crate::limits;
use crate::peer_link::{LinkError, PeerLink as _};
use crate::planted::ProposalBugs;
use crate::proto::{ProposeRequest, ProposeResponse, propose_response};
use crate::raft::cluster_view::{ClusterView, has_quorum_contact};
use crate::raft::links::Links;
use crate::raft::state_machine::StateMachine;
use crate::types::{Batch, ConfigOf, NodeTypes, codec};

pub(crate) struct RaftTarget<T: NodeTypes> {
    pub(crate) raft: Raft<ConfigOf<T>, StateMachine<T::Runtime, T::Ledger>>,
    cluster: ClusterView<T::Runtime>,
    pub(crate) links: Arc<Links<T::Peers>>,
    pub(crate) time: Arc<ClusterClock<T::Runtime>>,
    pub(crate) last_timestamp: AtomicU64,
    /// How long a leader without quorum contact still counts as the leader.
    pub(crate) lease: Duration,
    /// Commands that the ledger refused for lack of a serial lease, which the leader can extend.
    pub(crate) beyond_lease: Mutex<Vec<Command>>,
    planted: ProposalBugs<T::Ledger>,
}

impl<T: NodeTypes> RaftTarget<T> {
    pub(crate) fn new(
        raft: Raft<ConfigOf<T>, StateMachine<T::Runtime, T::Ledger>>,
        cluster: ClusterView<T::Runtime>,
        links: Arc<Links<T::Peers>>,
        time: Arc<ClusterClock<T::Runtime>>,
        lease: Duration,
        ledger: &T::Ledger,
    ) -> Self {
        Self {
            raft,
            cluster,
            links,
            time,
            last_timestamp: AtomicU64::new(0),
            lease,
            beyond_lease: Mutex::default(),
            planted: ProposalBugs::new(ledger),
        }
    }

    /// Timestamp for the next entry. It is monotonic on this node; the ledger clamps it against the
    /// timestamps of earlier leaders.
    fn next_timestamp(&self) -> LedgerTime {
        let LedgerTime(now) = self.time.now();
        let previous = self.last_timestamp.fetch_max(now, Ordering::Relaxed);
        LedgerTime(previous.max(now))
    }

    fn note_beyond_lease(&self, batch: &Batch, replies: &[Reply]) {
        let is_beyond =
            |reply: &Reply| matches!(reply.outcome, Outcome::Refused(Refusal::LeaseExhausted));
        if replies.iter().any(is_beyond)
            && let Ok(batch) = batch.take_decoded()
        {
            let refused =
                batch.commands.into_iter().zip(replies).filter(|(_, reply)| is_beyond(reply));
            let mut noted = self.beyond_lease.lock();
            let room = limits::LEASE_REFUSALS_MAX.saturating_sub(noted.len());
            noted.extend(refused.map(|(command, _)| command).take(room));
        }
    }
}

impl<T: NodeTypes> Target<T::Runtime> for RaftTarget<T> {
    fn cluster(&self) -> ClusterView<T::Runtime> {
        self.cluster.clone()
    }

    fn has_quorum_contact(&self) -> bool {
        has_quorum_contact(&self.raft.metrics().borrow_watched(), self.lease)
    }

    async fn propose(
        &self,
        term: u64,
        commands: Vec<Command>,
        spans: Spans,
        sent: oneshot::Sender<()>,
    ) -> (Attempt, ReturnedCommands) {
        let early = self.planted.early_replies(&commands, || self.next_timestamp());
        let batch = Batch::proposed(CommandBatch::new(self.next_timestamp(), commands));
        batch.set_spans(spans);
        let (responder, outcome) = OneshotResponder::new_pair();
        if let Err(fatal) = self.raft.client_write_ff(batch.clone(), Some(responder)).await {
            return (Attempt::Stopped(fatal.to_string()), None);
        }
        drop(sent);
        return_if_planted!(let Some(replies) = early, (Attempt::Done { term, replies }, None));

        // A write has no timeout of its own, and can hang on a leader without a quorum. So also
        // stop waiting when this node loses leadership.
        let lost = self.cluster().wait_until_lost(*self.raft.node_id(), term);
        let attempt = match ConfigOf::<T>::select2(outcome, lost).await {
            Select2::First(Ok(Ok(written))) => {
                let term = written.log_id.leader_id.term;
                let replies = written.data;
                self.note_beyond_lease(&batch, &replies);
                let replies = self.planted.renumber(term, replies);
                return (Attempt::Done { term, replies }, None);
            }
            Select2::First(Ok(Err(ClientWriteError::ForwardToLeader(_)))) => {
                Attempt::NotDone(RetryReason::NoLeader)
            }
            // The entry was discarded here, but the new leader may have it and commit it.
            Select2::First(Ok(Err(_))) | Select2::Second(()) => Attempt::Unknown,
            Select2::First(Err(_)) => {
                return (Attempt::Stopped("consensus has stopped".into()), None);
            }
        };

        match batch.take_decoded() {
            Ok(batch) => (attempt, Some(batch.commands)),
            Err(error) => (Attempt::Stopped(error.to_string()), None),
        }
    }

    async fn forward(
        &self,
        leader: u64,
        term: u64,
        commands: &[Command],
        spans: &Spans,
        within: Duration,
    ) -> Attempt {
        let cluster = self.cluster();
        let Some(member) = cluster.member(leader) else {
            return Attempt::NotDone(RetryReason::NoLeader);
        };

        let request = ProposeRequest {
            commands: commands.iter().map(command_to_proto).collect(),
            record: None,
            traceparents: spans.traceparents(),
        };
        let link = self.links.get(leader, &member);

        // A paused leader does not close the connection, so also stop waiting when the leader
        // changes.
        let response = link.propose(request, within);
        let lost = cluster.wait_until_lost(leader, term);
        match ConfigOf::<T>::select2(response, lost).await {
            Select2::First(Ok(response)) => attempt_from_response(response),
            Select2::First(Err(LinkError::Unreachable(_) | LinkError::Refused(_))) => {
                Attempt::NotDone(RetryReason::LeaderUnreachable)
            }
            Select2::First(Err(LinkError::NoAnswer(_))) | Select2::Second(()) => Attempt::Unknown,
        }
    }
}

fn attempt_from_response(response: ProposeResponse) -> Attempt {
    match response.result {
        Some(propose_response::Result::Proposed(proposed)) => {
            match codec::replies_from_wire(&proposed.replies) {
                Ok(replies) => Attempt::Done { term: proposed.term, replies },
                Err(error) => {
                    tracing::error!(event = "peer_nonsense", %error, "received an invalid response from the leader");
                    Attempt::Unknown
                }
            }
        }
        Some(propose_response::Result::Overloaded(_)) => Attempt::NotDone(RetryReason::Overloaded),
        Some(propose_response::Result::NotInTime(_)) => Attempt::NotDone(RetryReason::NotInTime),
        Some(propose_response::Result::NotLeader(_)) => Attempt::NotDone(RetryReason::NoLeader),
        None => Attempt::Unknown,
    }
}
