//! The simulated network: directed links that delay and drop messages, and can be cut one way.
//!
//! Every message is encoded to protobuf and back. A message to a dead node finds no connection. One
//! that was in flight when the node died, or whose link was cut, gets no response. Calls on one
//! link can overtake each other; messages of one append stream cannot.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures_util::future::{BoxFuture, Either, select};
use futures_util::stream::{self, BoxStream, StreamExt};
use openraft::{AsyncRuntime, Instant as _};
use prost::Message;
use stampede_consensus::proto::{
    AppendRequest, AppendResponse, DigestRequest, DigestResponse, FitnessReport, InspectRequest,
    InspectResponse, LevelRequest, LevelResponse, ProposeRequest, ProposeResponse,
    ReadIndexRequest, ReadIndexResponse, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use stampede_consensus::{
    LinkError, Node, NodeTypes, PeerError, PeerLink, Peers, SnapshotSendError,
};
use stampede_storage::Vote;
use stampede_testkit::runtime::{SimInstant, SimRuntime};
use tokio::sync::{mpsc, oneshot};

use crate::cluster::SimNode;
use crate::ledger::SimSnapshot;
use crate::swarm::NetworkFaults;
use crate::world::{RngStream, World, sleep, sleep_until, trace};

/// Maximum messages in flight in one direction of an append stream.
const STREAM_IN_FLIGHT_MAX: usize = 64;

/// A connection that is silent for this long is closed, regardless of its calls' deadlines.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// How often a blocked message checks whether its link has healed.
const JAM_CHECK: Duration = Duration::from_millis(5);

/// A directed link: sender and receiver.
pub type Direction = (u64, u64);

/// The effect of a cut link on its messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// The sender gets an error at once.
    Refused,
    /// The sender waits until its deadline.
    BlackHole,
}

/// A change to an append in transit.
pub type Damage = fn(&mut AppendRequest);

struct State {
    cuts: BTreeMap<Direction, Cut>,
    /// Extra delay of each message on the connections that one node opens to another. Unlike a cut,
    /// it spares the responses on connections that the other node opens, as a firewall does.
    latencies: BTreeMap<Direction, Duration>,
    nodes: BTreeMap<u64, Arc<SimNode>>,
    /// The node's crash count. Messages to an earlier incarnation are lost.
    lives: BTreeMap<u64, u64>,
    faults: NetworkFaults,
    /// Transfer time of a snapshot's files.
    snapshot_time: Option<Duration>,
    /// The damage to the next append with entries, by receiver.
    damages: BTreeMap<u64, Damage>,
}

/// Cheap to clone: clones share the network.
#[derive(Clone)]
pub struct Network {
    world: World,
    state: Arc<Mutex<State>>,
}

impl Network {
    pub fn new(world: World, faults: NetworkFaults) -> Self {
        let state = State {
            cuts: BTreeMap::new(),
            latencies: BTreeMap::new(),
            nodes: BTreeMap::new(),
            lives: BTreeMap::new(),
            faults,
            snapshot_time: None,
            damages: BTreeMap::new(),
        };
        Self { world, state: Arc::new(Mutex::new(state)) }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is not poisoned")
    }

    pub fn set_faults(&self, faults: NetworkFaults) {
        self.lock().faults = faults;
    }

    /// Adds `round_trip` to the calls in these directions, and removes it from all others.
    pub fn slow_calls(&self, directions: &BTreeSet<Direction>, round_trip: Duration) {
        self.lock().latencies = directions.iter().map(|it| (*it, round_trip / 2)).collect();
    }

    /// Like [`Self::slow_calls`], but leaves the other directions as they are.
    pub fn add_slow_calls(
        &self,
        directions: impl Iterator<Item = Direction>,
        round_trip: Duration,
    ) {
        self.lock().latencies.extend(directions.map(|direction| (direction, round_trip / 2)));
    }

    pub fn set_snapshot_time(&self, time: Duration) {
        self.lock().snapshot_time = Some(time);
    }

    pub fn damage_next_append(&self, to: u64, damage: Damage) {
        self.lock().damages.insert(to, damage);
    }

    fn apply_damage(&self, to: u64, request: &mut AppendRequest) {
        if !request.entries.is_empty()
            && let Some(damage) = self.lock().damages.remove(&to)
        {
            damage(request);
        }
    }

    /// Whether no link between any two of these nodes is cut.
    pub fn connects(&self, nodes: &[u64]) -> bool {
        !self.lock().cuts.keys().any(|(from, to)| nodes.contains(from) && nodes.contains(to))
    }

    pub fn attach(&self, node_id: u64, node: Arc<SimNode>) {
        self.lock().nodes.insert(node_id, node);
    }

    /// Disconnects the node from all others.
    pub fn detach(&self, node_id: u64) -> Option<Arc<SimNode>> {
        let mut state = self.lock();
        *state.lives.entry(node_id).or_default() += 1;
        state.nodes.remove(&node_id)
    }

    pub fn cut(&self, directions: impl IntoIterator<Item = Direction>, how: Cut) {
        self.lock().cuts.extend(directions.into_iter().map(|direction| (direction, how)));
    }

    pub fn heal(&self, directions: &BTreeSet<Direction>) {
        self.lock().cuts.retain(|direction, _| !directions.contains(direction));
    }

    pub fn heal_all(&self) {
        self.lock().cuts.clear();
    }

    /// Returns the node's crash count.
    pub fn life(&self, node_id: u64) -> u64 {
        self.lock().lives.get(&node_id).copied().unwrap_or_default()
    }

    fn cut_of(&self, direction: Direction) -> Option<Cut> {
        self.lock().cuts.get(&direction).copied()
    }

    fn node(&self, node_id: u64) -> Option<Arc<SimNode>> {
        self.lock().nodes.get(&node_id).cloned()
    }

    /// Draws the delay of the next message, or `None` if it is lost.
    fn draw_delay(&self) -> Option<Duration> {
        let faults = self.lock().faults.clone();
        if self.world.chance(RngStream::Network, faults.drop_chance) {
            self.world.count("messages dropped");
            return None;
        }
        let is_slow = self.world.chance(RngStream::Network, faults.slow_chance);
        if is_slow {
            self.world.count("messages delayed");
        }
        Some(
            self.world.micros(RngStream::Network, if is_slow { faults.slow } else { faults.delay }),
        )
    }
}

/// The network as seen by one incarnation of a node.
#[derive(Clone)]
pub struct SimPeers {
    network: Network,
    from: u64,
    life: u64,
}

impl SimPeers {
    pub fn new(network: Network, from: u64) -> Self {
        let life = network.life(from);
        Self { network, from, life }
    }
}

impl Peers for SimPeers {
    type Link = SimLink;

    fn link(&self, node_id: u64, _peer_address: &str) -> SimLink {
        SimLink {
            network: self.network.clone(),
            from: self.from,
            from_life: self.life,
            to: node_id,
        }
    }

    fn moved_to(&self, _: u64) -> Option<String> {
        None
    }
}

#[derive(Clone)]
pub struct SimLink {
    network: Network,
    from: u64,
    from_life: u64,
    to: u64,
}

fn no_answer(why: &str) -> LinkError {
    LinkError::NoAnswer(why.into())
}

fn to_link_error(error: PeerError) -> LinkError {
    match error {
        PeerError::Refused(why) => LinkError::Refused(why),
        PeerError::Unknown(why) | PeerError::Stopped(why) => LinkError::NoAnswer(why),
    }
}

/// Encodes and decodes a message, as the wire would.
fn over_the_wire<M: Message + Default>(message: &M) -> M {
    M::decode(message.encode_to_vec().as_slice()).expect("what was just encoded decodes")
}

impl SimLink {
    /// Returns the peer and its incarnation, or an error if it cannot be reached.
    fn connect(&self) -> Result<(Arc<SimNode>, u64), LinkError> {
        if self.network.life(self.from) != self.from_life {
            return Err(LinkError::Unreachable("the sender is dead".into()));
        }
        if self.network.cut_of((self.from, self.to)) == Some(Cut::Refused) {
            return Err(LinkError::Unreachable("the link is cut".into()));
        }
        let node = self
            .network
            .node(self.to)
            .ok_or_else(|| LinkError::Unreachable("the node is down".into()))?;
        Ok((node, self.network.life(self.to)))
    }

    fn draw_delay(&self) -> Option<Duration> {
        let latency = self.network.lock().latencies.get(&(self.from, self.to)).copied();
        Some(self.network.draw_delay()? + latency.unwrap_or_default())
    }

    /// Whether both ends are still in these incarnations.
    fn lives(&self, to_life: u64) -> bool {
        self.network.life(self.from) == self.from_life && self.network.life(self.to) == to_life
    }

    /// Whether a message in `direction` arrives: both incarnations run, and the link is not cut.
    fn arrives(&self, direction: Direction, to_life: u64) -> bool {
        self.lives(to_life) && self.network.cut_of(direction).is_none()
    }

    /// Makes a unary call.
    async fn call<Q, A, F>(
        &self,
        name: &'static str,
        request: Q,
        within: Duration,
        handle: impl FnOnce(Arc<SimNode>, Q) -> F + Send + 'static,
    ) -> Result<A, LinkError>
    where
        Q: Message + Default + 'static,
        A: Message + Default + 'static,
        F: Future<Output = Result<A, PeerError>> + Send + 'static,
    {
        let (node, to_life) = self.connect()?;
        let (answer, answered) = oneshot::channel();
        let link = self.clone();
        let is_lost = self.network.lock().faults.loses == Some(name);
        let delivered = async move {
            if is_lost {
                return None;
            }
            link.carry((link.from, link.to), to_life).await?;
            trace!(link.network.world, "net {}>{} {name}", link.from, link.to);
            let handled = handle(node, over_the_wire(&request)).await;
            link.carry((link.to, link.from), to_life).await?;
            Some(handled.map(|message| over_the_wire(&message)).map_err(to_link_error))
        };
        // Use a separate task: a delivered request is handled even if the caller has given up.
        SimRuntime::spawn(async move {
            match delivered.await {
                Some(result) => drop(answer.send(result)),
                // The sender notices a lost message only at its deadline, or when the connection
                // times out.
                None => sleep(within.min(KEEP_ALIVE)).await,
            }
        });
        match SimRuntime::timeout(within, answered).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(no_answer("the deadline passed")),
        }
    }

    /// Waits while a message is in flight. Returns `None` if it is lost.
    async fn carry(&self, direction: Direction, to_life: u64) -> Option<()> {
        sleep(self.draw_delay()?).await;
        self.arrives(direction, to_life).then_some(())
    }

    /// Sends a stream's requests, and records when each was sent.
    async fn send_requests(
        self,
        mut requests: BoxStream<'static, AppendRequest>,
        to_peer: mpsc::Sender<InTransit<AppendRequest>>,
        unanswered: Unanswered,
    ) {
        let mut arrival = SimInstant::now();
        loop {
            let next = match select(requests.next(), std::pin::pin!(to_peer.closed())).await {
                Either::Left((next, _)) => next,
                Either::Right(((), _)) => return,
            };
            // A lost message breaks the stream.
            let (Some(mut request), Some(delay)) = (next, self.draw_delay()) else {
                return;
            };
            self.network.apply_damage(self.to, &mut request);
            unanswered.lock().expect("one thread").push_back(SimInstant::now());
            arrival = arrival.max(SimInstant::now() + delay);
            if to_peer.send((arrival, over_the_wire(&request))).await.is_err() {
                return;
            }
        }
    }

    /// Sends a stream's responses until either end stops.
    async fn send_answers(
        self,
        mut answers: BoxStream<'static, Result<AppendResponse, PeerError>>,
        to_caller: mpsc::Sender<InTransit<Result<AppendResponse, LinkError>>>,
    ) {
        let mut arrival = SimInstant::now();
        loop {
            let next = match select(answers.next(), std::pin::pin!(to_caller.closed())).await {
                Either::Left((next, _)) => next,
                Either::Right(((), _)) => return,
            };
            let (Some(answer), Some(delay)) = (next, self.draw_delay()) else { return };
            arrival = arrival.max(SimInstant::now() + delay);
            let answer = answer.map(|message| over_the_wire(&message)).map_err(to_link_error);
            if to_caller.send((arrival, answer)).await.is_err() {
                return;
            }
        }
    }

    /// Delivers one direction of a stream. A refusing link or a crash ends it; a black hole delays
    /// it until the link heals.
    fn arrivals<M: Send + 'static>(
        self,
        direction: Direction,
        to_life: u64,
        sent: mpsc::Receiver<InTransit<M>>,
    ) -> BoxStream<'static, M> {
        stream::unfold((self, sent), move |(link, mut sent)| async move {
            let (arrival, message) = sent.recv().await?;
            sleep_until(arrival).await;
            while link.network.cut_of(direction) == Some(Cut::BlackHole) && link.lives(to_life) {
                sleep(JAM_CHECK).await;
            }
            link.arrives(direction, to_life).then_some((message, (link, sent)))
        })
        .boxed()
    }
}

/// A message with its arrival time.
type InTransit<M> = (SimInstant, M);
/// Send times of the requests that await a response.
type Unanswered = Arc<Mutex<VecDeque<SimInstant>>>;

/// Returns the response stream. It ends with an error if a response is late, or if the connection
/// breaks while one is outstanding.
fn answers_in_time(
    arriving: BoxStream<'static, Result<AppendResponse, LinkError>>,
    unanswered: Unanswered,
    answer_within: Duration,
) -> BoxStream<'static, Result<AppendResponse, LinkError>> {
    stream::unfold(Some((arriving, unanswered)), move |state| async move {
        let (mut arriving, unanswered) = state?;
        loop {
            let oldest = unanswered.lock().expect("one thread").front().copied();
            let deadline = oldest.unwrap_or_else(SimInstant::now) + answer_within;
            match SimRuntime::timeout_at(deadline, arriving.next()).await {
                Ok(Some(Ok(answer))) => {
                    unanswered.lock().expect("one thread").pop_front();
                    return Some((Ok(answer), Some((arriving, unanswered))));
                }
                Ok(Some(Err(error))) => return Some((Err(error), None)),
                Ok(None) if unanswered.lock().expect("one thread").is_empty() => return None,
                Ok(None) => return Some((Err(no_answer("the stream broke")), None)),
                Err(_) if oldest.is_some() => {
                    return Some((Err(no_answer("an answer is late")), None));
                }
                // No response was outstanding when the wait began.
                Err(_) => {}
            }
        }
    })
    .boxed()
}

/// The future is boxed, because an inspection may inspect others through the same link type.
fn inspected(
    node: &Node<impl NodeTypes>,
    request: InspectRequest,
) -> BoxFuture<'_, Result<InspectResponse, PeerError>> {
    Box::pin(node.repair().on_inspect(request))
}

impl PeerLink for SimLink {
    type Snapshot = SimSnapshot;

    async fn append(
        &self,
        requests: BoxStream<'static, AppendRequest>,
        answer_within: Duration,
    ) -> Result<BoxStream<'static, Result<AppendResponse, LinkError>>, LinkError> {
        let (node, to_life) = self.connect()?;
        let there = (self.from, self.to);
        let back = (self.to, self.from);
        let unanswered = Unanswered::default();
        let (to_peer, at_peer) = mpsc::channel(STREAM_IN_FLIGHT_MAX);
        let (to_caller, at_caller) = mpsc::channel(STREAM_IN_FLIGHT_MAX);
        SimRuntime::spawn(self.clone().send_requests(requests, to_peer, unanswered.clone()));
        let world = self.network.world.clone();
        let arriving = self.clone().arrivals(there, to_life, at_peer).inspect(
            move |request: &AppendRequest| {
                trace!(
                    world,
                    "net {}>{} append {} after {:?}",
                    there.0,
                    there.1,
                    request.entries.len(),
                    request.previous
                );
            },
        );
        SimRuntime::spawn(self.clone().send_answers(node.on_append(arriving.boxed()), to_caller));
        Ok(answers_in_time(
            self.clone().arrivals(back, to_life, at_caller),
            unanswered,
            answer_within,
        ))
    }

    async fn vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, LinkError> {
        self.call(
            "vote",
            request,
            within,
            |node, request| async move { node.on_vote(request).await },
        )
        .await
    }

    async fn pre_vote(
        &self,
        request: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, LinkError> {
        self.call("pre-vote", request, within, |node, request| async move {
            node.on_pre_vote(request).await
        })
        .await
    }

    async fn install_snapshot(
        &self,
        vote: Vote,
        snapshot: SimSnapshot,
        within: Duration,
    ) -> Result<SnapshotResponse, SnapshotSendError> {
        if self.connect().is_ok()
            && let Some(sender) = self.network.node(self.from)
        {
            sender.ledger().open_snapshot().map_err(SnapshotSendError::Unread)?;
        }
        self.network.world.count("snapshots sent");
        let time = self.network.lock().snapshot_time;
        if let Some(time) = time {
            self.connect()?;
            sleep(time).await;
        }
        let install = |node: Arc<SimNode>, vote| async move {
            node.on_install_snapshot(Some(vote), snapshot.meta(), snapshot.clone()).await
        };
        Ok(self.call("snapshot", vote, within, install).await?)
    }

    async fn transfer_leader(
        &self,
        request: TransferLeaderRequest,
        within: Duration,
    ) -> Result<TransferLeaderResponse, LinkError> {
        self.call("transfer", request, within, |node, request| async move {
            node.on_transfer_leader(request).await
        })
        .await
    }

    async fn propose(
        &self,
        request: ProposeRequest,
        within: Duration,
    ) -> Result<ProposeResponse, LinkError> {
        self.call("propose", request, within, move |node, request| async move {
            node.on_propose(request, within).await
        })
        .await
    }

    async fn read_index(
        &self,
        request: ReadIndexRequest,
        within: Duration,
    ) -> Result<ReadIndexResponse, LinkError> {
        self.call("read index", request, within, move |node, request| async move {
            node.on_read_index(request, within).await
        })
        .await
    }
    async fn digest(
        &self,
        request: DigestRequest,
        within: Duration,
    ) -> Result<DigestResponse, LinkError> {
        self.call("digest", request, within, move |node, request| async move {
            node.on_digest(request, within).await
        })
        .await
    }

    async fn fitness(
        &self,
        report: FitnessReport,
        within: Duration,
    ) -> Result<FitnessReport, LinkError> {
        self.call("fitness", report, within, move |node, report| async move {
            Ok(node.health().on_fitness(report))
        })
        .await
    }

    async fn refuses_connections(&self, _within: Duration) -> bool {
        self.network.cut_of((self.from, self.to)) != Some(Cut::BlackHole) && self.connect().is_err()
    }

    async fn inspect(
        &self,
        request: InspectRequest,
        within: Duration,
    ) -> Result<InspectResponse, LinkError> {
        self.call("inspect", request, within, move |node, request| async move {
            inspected(&node, request).await
        })
        .await
    }

    async fn level(
        &self,
        request: LevelRequest,
        within: Duration,
    ) -> Result<LevelResponse, LinkError> {
        self.call("level", request, within, move |node, request| async move {
            node.membership().on_level(request).await
        })
        .await
    }
}
