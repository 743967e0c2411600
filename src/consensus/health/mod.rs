//! Health: what a node knows of its leader, its peers, their disks and its own fitness.
//!
//! This part measures and reports. `leadership`, `membership` and `repair` act on what it finds.

mod clocks;
mod cut_off;
pub(super) mod disk_space;
pub(super) mod divergence;
pub(super) mod draining;
mod first_catch_up;
pub mod fitness;
pub(super) mod follower_silence;
mod isolation;
pub(super) mod peers;
mod probes;
mod status;
pub(super) mod timers;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::{Mutex, MutexGuard};

use self::disk_space::LowDiskState;
use self::divergence::DivergenceState;
use self::draining::DrainState;
use self::first_catch_up::FirstCatchUp;
use self::fitness::Fitness;
use self::isolation::IsolationDetector;
use self::peers::PeerTable;
use crate::raft::cluster_view::LeaderContact;
use crate::replica::Replica;
use crate::types::NodeTypes;

pub struct Health<T: NodeTypes> {
    replica: Arc<Replica<T>>,
    peers: Arc<Mutex<PeerTable>>,
    pub(crate) low_disks: Arc<LowDiskState>,
    pub(crate) draining: Arc<DrainState>,
    pub(crate) divergence: Arc<DivergenceState>,
    pub(crate) leader_contact: Arc<LeaderContact<T::Runtime>>,
    pub(crate) isolation: IsolationDetector<T::Runtime>,
    pub(crate) first_catch_up: FirstCatchUp,
    is_cut_off: AtomicBool,
    fitness: Mutex<Fitness>,
}

impl<T: NodeTypes> Health<T> {
    /// The other arguments are the state that Raft's network shares.
    pub(crate) fn new(
        replica: Arc<Replica<T>>,
        low_disks: Arc<LowDiskState>,
        peers: Arc<Mutex<PeerTable>>,
        divergence: Arc<DivergenceState>,
    ) -> Arc<Self> {
        let settings = &replica.settings;
        let leader_contact = Arc::<LeaderContact<T::Runtime>>::default();
        let isolation = IsolationDetector::new(
            replica.raft.metrics(),
            leader_contact.clone(),
            settings.election_timeout_max,
        );
        let fitness = Fitness::new(settings.node_id, settings.election_timeout_min);
        Arc::new(Self {
            replica,
            peers,
            low_disks,
            draining: Arc::default(),
            divergence,
            leader_contact,
            isolation,
            first_catch_up: FirstCatchUp::default(),
            is_cut_off: AtomicBool::default(),
            fitness: Mutex::new(fitness),
        })
    }

    /// Returns a copy of the peer table, so that a reader sees one instant and never holds up the
    /// responses to appends.
    pub(crate) fn peers(&self) -> PeerTable {
        self.lock_peers().clone()
    }

    fn lock_peers(&self) -> MutexGuard<'_, PeerTable> {
        let mut peers = self.peers.lock();
        peers.now = self.replica.uptime();
        peers
    }

    /// Sets whether free disk space is below the minimum. Peers learn it from the next responses.
    pub fn set_disk_low(&self, is_low: bool) {
        self.low_disks.set_local_low(is_low);
    }

    /// Whether the current leader rejects new orders, as far as this node knows.
    #[must_use]
    pub fn refuses_new_orders(&self) -> bool {
        let refused_in = self.low_disks.rejecting_term();
        refused_in.is_some_and(|refused_in| {
            self.replica.cluster.current().is_some_and(|(_, term)| term == refused_in)
        })
    }

    /// Whether this node's ledger differs from the majority's, or from another voter's while no
    /// majority agrees. The node then serves no requests.
    #[must_use]
    pub fn doubts_ledger(&self) -> bool {
        self.divergence.doubts(self.replica.id())
    }

    /// Aborts waiting writes and reads while this node is isolated.
    pub(crate) async fn abort_when_isolated(self: Arc<Self>) {
        let replica = &self.replica;
        let has_waiters = || replica.proposer.has_waiters() || replica.reads.has_waiters();
        self.isolation.watch(has_waiters, || replica.abort_waiters(), &replica.stopped).await;
    }
}
