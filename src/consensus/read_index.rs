//! Linearizable reads on any node, using ReadIndex rather than leases.
//!
//! The leader confirms its leadership with a quorum and returns a log index, and the reading node
//! waits until it has applied that index. Concurrent reads share one round, which serves only the
//! reads that arrived before it began.

use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::async_runtime::Select2;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{Raft, ReadPolicy};
use parking_lot::{Mutex, MutexGuard};
use stampede_base::return_if_planted;
use tokio::sync::{Notify, Semaphore, oneshot};

use super::api::{ReadError, RetryReason};
use super::metrics::Metrics;
use super::peer_link::{LinkError, PeerLink as _};
use super::raft::state_machine::StateMachine;
use crate::proto::{ReadIndexRequest, read_index_response};
use crate::raft::cluster_view::ClusterView;
use crate::raft::links::Links;
use crate::types::{ConfigOf, InstantOf, NodeTypes};
use crate::{limits, planted};

/// The result of a round: the index to wait for.
type Round = Result<u64, RoundError>;

#[derive(Debug, Clone)]
pub(super) enum RoundError {
    /// Another node is the leader, or there is none.
    NotLeader,
    /// There is no quorum, the leader is unreachable, or the caller stopped waiting.
    Failed(RetryReason),
    Stopped(String),
}

/// The reads that wait for the next round.
#[derive(Default)]
struct Rounds {
    waiting: Vec<oneshot::Sender<Round>>,
    is_running: bool,
}

pub(super) struct ReadIndexer<T: NodeTypes> {
    raft: Raft<ConfigOf<T>, StateMachine<T::Runtime, T::Ledger>>,
    cluster: ClusterView<T::Runtime>,
    links: Arc<Links<T::Peers>>,
    metrics: Arc<Metrics>,
    pub(super) applied_end: WatchReceiverOf<ConfigOf<T>, u64>,
    /// Rounds that this node runs as the leader.
    local_rounds: Mutex<Rounds>,
    /// Rounds that this node requests from the leader.
    remote_rounds: Mutex<Rounds>,
    /// Limits the number of waiting reads.
    permits: Arc<Semaphore>,
    /// Aborts all waiting reads, for example when this node is isolated.
    aborted: Notify,
    /// The last index of the snapshot that is arriving, if any.
    arriving_snapshot: Mutex<Weak<u64>>,
}

impl<T: NodeTypes> ReadIndexer<T> {
    /// `permits` must start with `limits::READS_WAITING_MAX` permits.
    pub(super) fn new(
        raft: Raft<ConfigOf<T>, StateMachine<T::Runtime, T::Ledger>>,
        cluster: ClusterView<T::Runtime>,
        links: Arc<Links<T::Peers>>,
        metrics: Arc<Metrics>,
        applied_end: WatchReceiverOf<ConfigOf<T>, u64>,
        permits: Arc<Semaphore>,
    ) -> Arc<Self> {
        Arc::new(Self {
            raft,
            cluster,
            links,
            metrics,
            applied_end,
            local_rounds: Mutex::default(),
            remote_rounds: Mutex::default(),
            permits,
            aborted: Notify::new(),
            arriving_snapshot: Mutex::default(),
        })
    }

    pub(super) fn cluster(&self) -> ClusterView<T::Runtime> {
        self.cluster.clone()
    }

    /// Waits until every write that was acknowledged before this call is applied here.
    pub(super) async fn catch_up(
        self: &Arc<Self>,
        deadline: InstantOf<T>,
    ) -> Result<(), ReadError> {
        // Shed reads over the limit: without a leader, they would all wait until their deadlines.
        let _permit =
            self.permits.try_acquire().map_err(|_| self.retry(RetryReason::Overloaded))?;
        let aborted = self.aborted.notified();
        match ConfigOf::<T>::select2(self.wait_for_read_index(deadline), aborted).await {
            Select2::First(caught_up) => caught_up,
            Select2::Second(()) => Err(self.retry(RetryReason::NoLeader)),
        }
    }

    async fn wait_for_read_index(
        self: &Arc<Self>,
        deadline: InstantOf<T>,
    ) -> Result<(), ReadError> {
        let index = self.read_index(deadline).await?;
        let mut applied_end = self.applied_end.clone();
        match ConfigOf::<T>::timeout_at(deadline, applied_end.wait_until_ge(&(index + 1))).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) => Err(ReadError::Stopped("consensus has stopped".into())),
            Err(_) => Err(self.retry(RetryReason::NotInTime)),
        }
    }

    /// Notes that a snapshot up to `index` is arriving, until the result is dropped.
    pub(super) fn expect_snapshot(&self, index: u64) -> Arc<u64> {
        let arriving = Arc::new(index);
        *self.arriving_snapshot.lock() = Arc::downgrade(&arriving);
        arriving
    }

    pub(super) fn awaits_snapshot(&self) -> bool {
        let arriving = self.arriving_snapshot.lock().upgrade();
        arriving.is_some_and(|index| *self.applied_end.borrow_watched() <= *index)
    }

    pub(super) fn has_waiters(&self) -> bool {
        self.permits.available_permits() < limits::READS_WAITING_MAX
    }

    /// Fails every read that waits for a read index or for entries, with `NoLeader`.
    pub(super) fn abort_waiters(&self) {
        self.aborted.notify_waiters();
    }

    /// Waits until the entry at `index` is applied. Returns false if Raft has stopped.
    pub(super) async fn applied(&self, index: u64) -> bool {
        self.applied_end.clone().wait_until_ge(&(index + 1)).await.is_ok()
    }

    fn retry(&self, reason: RetryReason) -> ReadError {
        ReadError::Retry { leader: self.cluster().leader_hint(reason), reason }
    }

    async fn read_index(self: &Arc<Self>, deadline: InstantOf<T>) -> Result<u64, ReadError> {
        // The reason to report at the deadline. A known leader counts as healthy until a round
        // fails.
        let mut failure = if self.cluster().leader().is_some() {
            RetryReason::NotInTime
        } else {
            RetryReason::NoLeader
        };
        while ConfigOf::<T>::now() < deadline {
            let leader = self.cluster().leader();
            let round = match leader {
                Some(leader) if leader == *self.raft.node_id() => {
                    self.join_round(&self.local_rounds, Self::run_local_rounds, deadline).await
                }
                Some(_) => {
                    self.join_round(&self.remote_rounds, Self::run_remote_rounds, deadline).await
                }
                None => Err(RoundError::NotLeader),
            };
            match round {
                Ok(index) => return Ok(index),
                Err(RoundError::Stopped(reason)) => return Err(ReadError::Stopped(reason)),
                Err(RoundError::NotLeader) => failure = RetryReason::NoLeader,
                Err(RoundError::Failed(RetryReason::NotInTime)) => {}
                Err(RoundError::Failed(reason)) => failure = reason,
            }
            let until = deadline.min(ConfigOf::<T>::now() + limits::PROPOSE_RETRY_DELAY);
            // Retry when the leader changes or after the pause, whichever comes first.
            if let Ok(false) =
                ConfigOf::<T>::timeout_at(until, self.cluster().wait_for_other_leader(leader)).await
            {
                return Err(ReadError::Stopped("consensus has stopped".into()));
            }
        }
        Err(self.retry(failure))
    }

    /// Makes one attempt to get a read index. A follower calls the leader outside its rounds, so
    /// that no client's read queues behind the attempt.
    pub(super) async fn probe(self: &Arc<Self>, deadline: InstantOf<T>) -> Round {
        if self.cluster().my_term().is_some() {
            return self.local_read_index(deadline).await;
        }

        let in_time = ConfigOf::<T>::timeout_at(deadline, self.ask_leader()).await;
        in_time.unwrap_or(Err(RoundError::Failed(RetryReason::LeaderUnreachable)))
    }

    /// Returns the read index for a peer, if this node is the leader.
    pub(super) async fn local_read_index(self: &Arc<Self>, deadline: InstantOf<T>) -> Round {
        if self.cluster().my_term().is_none() {
            return Err(RoundError::NotLeader);
        }
        self.join_round(&self.local_rounds, Self::run_local_rounds, deadline).await
    }

    async fn join_round<F>(
        self: &Arc<Self>,
        rounds: &Mutex<Rounds>,
        run: fn(Arc<Self>) -> F,
        deadline: InstantOf<T>,
    ) -> Round
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let (answer, answered) = oneshot::channel();
        let is_first = {
            let mut rounds = lock(rounds);
            rounds.waiting.push(answer);
            !std::mem::replace(&mut rounds.is_running, true)
        };
        if is_first {
            drop(ConfigOf::<T>::spawn(run(self.clone())));
        }
        // If the caller waits for less than an election timeout, a missed deadline does not show
        // that the leader is unreachable.
        let is_short = deadline
            < ConfigOf::<T>::now() + Duration::from_millis(self.raft.config().election_timeout_min);
        match ConfigOf::<T>::timeout_at(deadline, answered).await {
            Ok(Ok(round)) => round,
            Ok(Err(_)) => Err(RoundError::Stopped("consensus has stopped".into())),
            Err(_) => Err(RoundError::Failed(if is_short {
                RetryReason::NotInTime
            } else {
                RetryReason::LeaderUnreachable
            })),
        }
    }

    async fn run_local_rounds(self: Arc<Self>) {
        while let Some(waiting) = next_round(&self.local_rounds) {
            self.metrics.read_rounds.add(1);
            respond_all(waiting, &self.confirm_leadership().await);
        }
    }

    async fn confirm_leadership(&self) -> Round {
        return_if_planted!(let Some(index) = planted::unconfirmed_index(self), Ok(index));

        match self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(linearizer) => Ok(linearizer.read_log_id().index()),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => {
                Err(RoundError::NotLeader)
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(RoundError::Failed(RetryReason::NoLeader))
            }
            Err(RaftError::Fatal(fatal)) => Err(RoundError::Stopped(fatal.to_string())),
        }
    }

    async fn run_remote_rounds(self: Arc<Self>) {
        while let Some(waiting) = next_round(&self.remote_rounds) {
            self.metrics.read_rounds.add(1);
            let this = self.clone();
            let mut round = Box::pin(async move { respond_all(waiting, &this.ask_leader().await) });

            // A slow round keeps running for its own reads, but must not hold up later ones.
            if ConfigOf::<T>::timeout(limits::READ_INDEX_TIMEOUT, &mut round).await.is_err() {
                drop(ConfigOf::<T>::spawn(round));
            }
        }
    }

    async fn ask_leader(&self) -> Round {
        let cluster = self.cluster();
        let (leader, term) = cluster.current().ok_or(RoundError::NotLeader)?;
        let member = cluster.member(leader).ok_or(RoundError::NotLeader)?;
        let link = self.links.get(leader, &member);
        let asked = link.read_index(ReadIndexRequest {}, limits::CALL_DEADLINE_MAX);
        // A paused leader does not respond, so the election that replaces it ends the wait.
        let response =
            match ConfigOf::<T>::select2(asked, cluster.wait_until_lost(leader, term)).await {
                Select2::First(response) => response,
                Select2::Second(()) => return Err(RoundError::NotLeader),
            };
        match response {
            Ok(response) => match response.result {
                Some(read_index_response::Result::LogIndex(index)) => Ok(index),
                Some(read_index_response::Result::NotLeader(_)) | None => {
                    Err(RoundError::NotLeader)
                }
            },
            Err(LinkError::Refused(_)) => Err(RoundError::NotLeader),
            Err(LinkError::Unreachable(_) | LinkError::NoAnswer(_)) => {
                Err(RoundError::Failed(RetryReason::LeaderUnreachable))
            }
        }
    }
}

fn lock(rounds: &Mutex<Rounds>) -> MutexGuard<'_, Rounds> {
    rounds.lock()
}

/// Takes the waiting reads for a round. If none is left, the next read starts a new task.
fn next_round(rounds: &Mutex<Rounds>) -> Option<Vec<oneshot::Sender<Round>>> {
    let mut rounds = lock(rounds);
    rounds.waiting.retain(|waiting| !waiting.is_closed());
    rounds.is_running = !rounds.waiting.is_empty();
    rounds.is_running.then(|| std::mem::take(&mut rounds.waiting))
}

fn respond_all(waiting: Vec<oneshot::Sender<Round>>, round: &Round) {
    for waiting in waiting {
        // The read may have timed out.
        let _ = waiting.send(round.clone());
    }
}
