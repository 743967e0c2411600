//! Test harness: a proposer over a scripted target, in virtual time.

mod fairness;
mod ordering;
mod retries;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use openraft::ServerState;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::type_config::alias::WatchSenderOf;
use parking_lot::Mutex;
use stampede_base::trace::Spans;
use stampede_domain::{
    AccountId, Action, Command, OrderId, Outcome, Place, Quantity, Reply, SeriesCode,
};
use stampede_testkit::runtime::{SimRuntime, run_seeded};
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::Proposer;
use super::priority_queue::StreamOrder;
use super::request::{RequestSource, SubmitResult};
use super::target::{Attempt, ReturnedCommands, Target};
use crate::api::{RetryReason, SubmitError};
use crate::metrics::Metrics;
use crate::raft::cluster_view::ClusterView;
use crate::types::{TypeConfig, vote};

pub(crate) type Config = TypeConfig<SimRuntime>;
pub(crate) type ServerMetrics = RaftServerMetrics<Config>;

/// A timeout that only a hung request reaches.
pub(crate) const LONG: Duration = Duration::from_secs(60);
pub(crate) const SHORT: Duration = Duration::from_millis(50);
/// Interval at which a metric is polled.
const TICK: Duration = Duration::from_millis(1);

/// A command of the class that is shed last.
pub(crate) const CONFIRMATION: Command = Command::new(Action::ExpireOrders { limit: 1 });

pub(crate) const ME: u64 = 1;
pub(crate) const OTHER: u64 = 2;

const OVERLOADED: SubmitError =
    SubmitError::Retry { leader: Some(ME), reason: RetryReason::Overloaded };

/// Runs a test in virtual time, so that a slow machine cannot make a deadline pass early.
pub(crate) fn simulate(test: impl Future<Output = ()>) {
    run_seeded(0, test);
}

pub(crate) fn server_metrics(leader: Option<u64>) -> ServerMetrics {
    RaftServerMetrics {
        id: ME,
        vote: vote(1, leader.unwrap_or(ME), leader.is_some()),
        state: if leader == Some(ME) { ServerState::Leader } else { ServerState::Follower },
        current_leader: leader,
        last_leader_contact: None,
        membership_config: Arc::default(),
        committed_membership_config: Arc::default(),
    }
}

/// The scripted outcome of an attempt.
pub(crate) enum ScriptedOutcome {
    Done(Outcome),
    NotDone,
    Overloaded,
    Unknown,
}

pub(crate) struct SentBatch {
    pub(crate) commands: Vec<Command>,
    pub(crate) forwarded_within: Option<Duration>,
}

/// A target that reports each batch to the test and blocks until the test releases it.
pub(crate) struct ScriptedTarget {
    cluster: ClusterView<SimRuntime>,
    ends: Mutex<VecDeque<ScriptedOutcome>>,
    batches: mpsc::UnboundedSender<SentBatch>,
    release: Arc<Semaphore>,
    hears_a_majority: bool,
}

impl ScriptedTarget {
    async fn attempt(&self, commands: &[Command], forwarded_within: Option<Duration>) -> Attempt {
        self.batches
            .send(SentBatch { commands: commands.to_vec(), forwarded_within })
            .expect("the test listens");
        self.release.acquire().await.expect("never closed").forget();
        match self.ends.lock().pop_front() {
            Some(ScriptedOutcome::Done(outcome)) => {
                let reply =
                    Reply { place: Place { log_index: 1, offset: 0 }, replayed: false, outcome };
                Attempt::Done { term: 1, replies: vec![reply; commands.len()] }
            }
            Some(ScriptedOutcome::NotDone) => Attempt::NotDone(RetryReason::NoLeader),
            Some(ScriptedOutcome::Overloaded) => Attempt::NotDone(RetryReason::Overloaded),
            Some(ScriptedOutcome::Unknown) => Attempt::Unknown,
            None => panic!("more attempts than scripted outcomes"),
        }
    }
}

impl Target<SimRuntime> for ScriptedTarget {
    fn cluster(&self) -> ClusterView<SimRuntime> {
        self.cluster.clone()
    }

    fn has_quorum_contact(&self) -> bool {
        self.hears_a_majority
    }

    async fn propose(
        &self,
        _term: u64,
        commands: Vec<Command>,
        _spans: Spans,
        sent: oneshot::Sender<()>,
    ) -> (Attempt, ReturnedCommands) {
        drop(sent);
        (self.attempt(&commands, None).await, Some(commands))
    }

    async fn forward(
        &self,
        _leader: u64,
        _term: u64,
        commands: &[Command],
        _spans: &Spans,
        within: Duration,
    ) -> Attempt {
        self.attempt(commands, Some(within)).await
    }
}

pub(crate) struct Harness {
    pub(crate) proposer: Arc<Proposer<SimRuntime, ScriptedTarget>>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) batches: mpsc::UnboundedReceiver<SentBatch>,
    pub(crate) reads: Arc<Semaphore>,
    pub(crate) release: Arc<Semaphore>,
    pub(crate) cluster: WatchSenderOf<Config, ServerMetrics>,
}

pub(crate) type Submitting = tokio::task::JoinHandle<SubmitResult>;

impl Harness {
    pub(crate) fn new(
        leader: Option<u64>,
        ends: impl IntoIterator<Item = ScriptedOutcome>,
    ) -> Self {
        Self::with(1, true, leader, ends)
    }

    pub(crate) fn with_quorum_contact(
        hears_a_majority: bool,
        leader: Option<u64>,
        ends: impl IntoIterator<Item = ScriptedOutcome>,
    ) -> Self {
        Self::with(1, hears_a_majority, leader, ends)
    }

    pub(crate) fn with(
        entries_in_flight_max: usize,
        hears_a_majority: bool,
        leader: Option<u64>,
        ends: impl IntoIterator<Item = ScriptedOutcome>,
    ) -> Self {
        let (seen_by_others, cluster) = Config::watch_channel(server_metrics(leader));
        let cluster = ClusterView::start(cluster);
        let (batch_sender, batches) = mpsc::unbounded_channel();
        let release = Arc::new(Semaphore::new(0));
        let ends = Mutex::new(ends.into_iter().collect());
        let target = ScriptedTarget {
            cluster,
            ends,
            batches: batch_sender,
            release: release.clone(),
            hears_a_majority,
        };
        let metrics = Arc::<Metrics>::default();
        let reads = Arc::new(Semaphore::new(1));
        let proposer =
            Proposer::start(target, metrics.clone(), reads.clone(), entries_in_flight_max);
        Self { proposer, metrics, batches, reads, release, cluster: seen_by_others }
    }

    pub(crate) fn submit(&self, within: Duration) -> Submitting {
        self.submit_all(vec![CONFIRMATION], within, false)
    }

    pub(crate) fn submit_all(
        &self,
        commands: Vec<Command>,
        within: Duration,
        from_peer: bool,
    ) -> Submitting {
        let proposer = self.proposer.clone();
        let sender = move || if from_peer { RequestSource::Peer } else { RequestSource::Unary };
        Config::spawn(async move { proposer.submit(commands, within, sender()).await })
    }

    /// Submits a client's commands, and waits for the answer.
    async fn call(&self, commands: Vec<Command>) -> SubmitResult {
        answer(self.submit_all(commands, LONG, false)).await
    }

    /// Submits on a stream, and returns once the request is queued.
    pub(crate) async fn submit_on(&self, stream: &StreamOrder, command: Command) -> Submitting {
        self.submit_on_within(stream, command, LONG).await
    }

    pub(crate) async fn submit_on_within(
        &self,
        stream: &StreamOrder,
        command: Command,
        within: Duration,
    ) -> Submitting {
        let proposer = self.proposer.clone();
        let stream = stream.clone();
        let (polled, was_polled) = oneshot::channel();
        let submitting = Config::spawn(async move {
            let mut submitting = std::pin::pin!(proposer.submit(
                vec![command],
                within,
                RequestSource::Stream(&stream)
            ));
            let answer = futures_util::poll!(&mut submitting);
            polled.send(()).expect("the test waits");
            assert!(answer.is_pending(), "{answer:?}");
            submitting.await
        });
        was_polled.await.expect("it runs");
        submitting
    }

    pub(crate) async fn next_commands(&mut self) -> Vec<Command> {
        Config::timeout(LONG, self.batches.recv())
            .await
            .expect("something is proposed")
            .expect("the proposer runs")
            .commands
    }

    pub(crate) async fn next_batch_len(&mut self) -> usize {
        self.next_commands().await.len()
    }

    pub(crate) async fn wait_for_queue_depth(&self, commands: u64) {
        let polling = async {
            while self.metrics.queued_commands.get() != commands {
                Config::sleep(TICK).await;
            }
        };
        Config::timeout(LONG / 2, polling).await.expect("the queue reaches this length");
    }
}

/// Returns a leader whose only entry in flight waits to be released, and that entry's request.
async fn stalled() -> (Harness, Vec<Submitting>) {
    let mut harness = Harness::new(Some(ME), std::iter::repeat_with(done).take(10));
    let first = harness.submit(LONG);
    assert_eq!(harness.next_batch_len().await, 1, "the only in-flight slot is taken");
    (harness, vec![first])
}

/// Submits commands, and returns once they are queued.
async fn queued(harness: &Harness, commands: Vec<Command>, from_peer: bool) -> Submitting {
    let depth = harness.metrics.queued_commands.get() + commands.len() as u64;
    let submitting = harness.submit_all(commands, LONG, from_peer);
    harness.wait_for_queue_depth(depth).await;
    submitting
}

pub(crate) fn place_order() -> Command {
    let account = AccountId::new("portal").expect("valid");
    let series = SeriesCode::new("A24").expect("valid");
    let quantity = Quantity::new(1).expect("valid");
    Action::PlaceOrder { order: OrderId::from_bytes([7; 16]), account, series, quantity }.into()
}

pub(crate) fn cancel_order() -> Command {
    Action::CancelOrder { order: OrderId::from_bytes([7; 16]) }.into()
}

pub(crate) fn done() -> ScriptedOutcome {
    ScriptedOutcome::Done(Outcome::OrderCancelled)
}

pub(crate) async fn answer(submitting: Submitting) -> SubmitResult {
    Config::timeout(LONG / 2, submitting).await.expect("it is answered").expect("nothing panics")
}

async fn assert_done(calls: impl IntoIterator<Item = Submitting>) {
    for call in calls {
        let answer = answer(call).await;
        assert!(answer.is_ok(), "{answer:?}");
    }
}

pub(crate) fn assert_pending(calls: impl IntoIterator<Item = Submitting>) {
    for call in calls {
        let answer = call.now_or_never();
        assert!(answer.is_none(), "{answer:?}");
    }
}
