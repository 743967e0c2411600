//! The simulated cluster: three or five nodes, their disks, and the faults that can be injected.
//!
//! A crash disconnects the node, invalidates its disk handles, stops its tasks and keeps only
//! durable state. A restart builds a new node from that state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_admin::limits;
use stampede_config::Profile;
use stampede_consensus::{Node, NodeSettings, NodeStatus, NodeTypes, StartError};
use stampede_storage::StorageError;
use stampede_storage::proto::MemberNode;
use stampede_testkit::runtime::SimRuntime;

use crate::availability::Hold;
use crate::checks::Checks;
use crate::disk::SimLog;
use crate::ledger::SimLedger;
use crate::members::at_leader;
use crate::net::{Cut, Direction, Network, SimPeers};
use crate::swarm::Swarm;
use crate::world::{World, sleep, trace, unix_ms};

pub type SimNode = Node<Simulated>;

pub enum Simulated {}

impl NodeTypes for Simulated {
    type Runtime = SimRuntime;
    type Log = SimLog;
    type Ledger = SimLedger;
    type Peers = SimPeers;
}

/// The initial members of a cluster of three.
pub const NODES: [u64; 3] = [1, 2, 3];
/// A spare node that can join those later. Its id is the first that the log assigns.
pub const SPARE: u64 = 4;

/// The product's default timing, so that the faults meet its real leases and timeouts.
pub const ELECTION_TIMEOUT_MAX: Duration = Profile::Local.timing().election_timeout_max;
/// Interval between samples of every node's status.
const SAMPLE_EVERY: Duration = Duration::from_millis(10);

struct Machine {
    log: SimLog,
    ledger: SimLedger,
    power: Power,
    /// Offset from the shared virtual clock, in milliseconds.
    clock_offset_ms: Arc<AtomicI64>,
    /// Free space is below the floor. Kept here so that it survives a restart of the node.
    disk_low: bool,
}

enum Power {
    Off,
    Starting,
    On { node: SimNode, life: u64 },
}

/// Cheap to clone: clones share the machines.
#[derive(Clone)]
pub struct Cluster {
    pub world: World,
    pub swarm: Swarm,
    pub network: Network,
    pub checks: Checks,
    pub hold: Hold,
    machines: Arc<Mutex<BTreeMap<u64, Machine>>>,
    /// The nodes that may be started.
    members: Arc<Mutex<BTreeSet<u64>>>,
}

impl Cluster {
    pub fn new(world: World, swarm: Swarm) -> Self {
        let checks = Checks::new(world.clone());
        let network = Network::new(world.clone(), swarm.network.clone());
        let machine = |node_id| Machine {
            log: SimLog::new(world.clone(), node_id, swarm.disk.clone(), swarm.repair),
            ledger: SimLedger::new(
                world.clone(),
                checks.clone(),
                node_id,
                swarm.disk.clone(),
                swarm.supported_level,
            ),
            power: Power::Off,
            clock_offset_ms: Arc::default(),
            disk_low: false,
        };
        let machines =
            (1..=swarm.voters.max(SPARE)).map(|node_id| (node_id, machine(node_id))).collect();
        let members = Arc::new(Mutex::new((1..=swarm.voters).collect()));
        Self {
            world,
            swarm,
            network,
            checks,
            hold: Hold::default(),
            machines: Arc::new(Mutex::new(machines)),
            members,
        }
    }

    /// The nodes that are, or are about to be, members.
    pub fn members(&self) -> Vec<u64> {
        self.members.lock().expect("the lock is not poisoned").iter().copied().collect()
    }

    /// The initial members.
    pub fn voters(&self) -> Vec<u64> {
        (1..=self.swarm.voters).collect()
    }

    /// Allows an admitted node to start.
    pub fn join(&self, node_id: u64) {
        self.members.lock().expect("the lock is not poisoned").insert(node_id);
    }

    /// Stops a removed node permanently.
    pub fn retire(&self, node_id: u64) {
        self.members.lock().expect("the lock is not poisoned").remove(&node_id);
        self.crash(node_id);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Machine>> {
        self.machines.lock().expect("the lock is not poisoned")
    }

    fn settings(&self, node_id: u64) -> NodeSettings {
        let timing = self.swarm.profile.timing();
        NodeSettings {
            node_id,
            cluster_name: "simulated".into(),
            heartbeat: timing.heartbeat,
            election_timeout_min: timing.election_timeout_min,
            election_timeout_max: timing.election_timeout_max,
            snapshot_after_entries: self.swarm.snapshot_after_entries,
            entries_kept_after_snapshot: self.swarm.entries_kept_after_snapshot,
            append_entries_max: self.swarm.append_entries_max,
            entries_in_flight_max: self.swarm.entries_in_flight_max,
        }
    }

    /// Starts a node. It is running when this returns, unless it cannot use its stores.
    pub async fn start(&self, node_id: u64) {
        {
            let is_member = self.members().contains(&node_id);
            let mut machines = self.lock();
            let machine = machines.get_mut(&node_id).expect("a machine of this cluster");
            if !is_member || !matches!(machine.power, Power::Off) {
                return;
            }
            machine.power = Power::Starting;
        }
        if self.log(node_id).has_stores() {
            return self.start_consensus(node_id).await;
        }
        let cluster = self.clone();
        let life = self.network.life(node_id);
        SimRuntime::spawn(async move {
            if cluster.network.life(node_id) == life && cluster.wait_for_stores(node_id).await {
                cluster.start_consensus(node_id).await;
            }
        });
    }

    async fn start_consensus(&self, node_id: u64) {
        let log = self.log(node_id);
        let ledger = self.ledger(node_id);
        ledger.drop_deleted_snapshot();
        let clock_offset_ms = self.lock()[&node_id].clock_offset_ms.clone();
        let life = self.network.life(node_id);
        let clock = Arc::new(move || {
            unix_ms().saturating_add_signed(clock_offset_ms.load(Ordering::Relaxed))
        });
        let peers = SimPeers::new(self.network.clone(), node_id);
        trace!(self.world, "n{node_id} starts");
        let settings = self.settings(node_id);
        let started = match self.swarm.without {
            Some(safeguard) => {
                Node::start_without(safeguard, settings, log, ledger, peers, clock).await
            }
            None => Node::start(self.swarm.log_budget, settings, log, ledger, peers, clock).await,
        };
        if self.network.life(node_id) != life {
            // The node crashed while starting: this instance has no disk or network, and the
            // machine may already be restarting.
            if let Ok(node) = started {
                node.shutdown().await;
            }
            return;
        }
        match started {
            Ok(node) => {
                trace!(self.world, "n{node_id} runs");
                self.network.attach(node_id, Arc::new(node.clone()));
                let mut machines = self.lock();
                let machine = machines.get_mut(&node_id).expect("a machine of this cluster");
                node.health().set_disk_low(machine.disk_low);
                machine.power = Power::On { node, life };
            }
            // The supervisor starts it again.
            Err(StartError::Storage(StorageError::Io { .. })) if self.log(node_id).has_failed() => {
                self.world.count("starts failed by a mistake");
            }
            Err(error) => self.world.violate("StartFailed", format!("n{node_id}: {error}")),
        }
    }

    /// Starts all nodes and initialises the cluster.
    pub async fn initialize(&self) {
        for node_id in self.voters() {
            self.start(node_id).await;
        }
        SimRuntime::spawn(self.clone().supervise());
        let address = |node_id: u64, port: &str| format!("n{node_id}:{port}");
        let members = self.voters().into_iter().map(|node_id| MemberNode {
            node_id,
            peer_address: address(node_id, "peer"),
            client_address: address(node_id, "client"),
        });
        let (node, _) = self.node(NODES[0]).expect("it was just started");
        if let Err(error) = node.initialize(members.collect()).await {
            self.world.violate("StartFailed", format!("initialize: {error}"));
        }
        // Raises the level as `init` does: at the founder, or else at the node that has become the
        // leader.
        let cluster = self.clone();
        SimRuntime::spawn(async move {
            let within = limits::INITIAL_LEVEL_TIMEOUT;
            let raised = node.membership().raise_initial_level(within).await;
            trace!(cluster.world, "initial level: {raised:?}");
            if raised.is_err() {
                at_leader(&cluster, |node| async move {
                    node.membership().finalize_upgrade(within).await
                })
                .await;
            }
        });
    }

    /// Cuts a node's power, even while it is starting.
    pub fn crash(&self, node_id: u64) {
        let sees_tears = self.swarm.sees_torn_writes && self.repairs_itself(node_id);
        self.stop(node_id, sees_tears);
    }

    fn stop(&self, node_id: u64, sees_tears: bool) {
        let mut machines = self.lock();
        let machine = machines.get_mut(&node_id).expect("a machine of this cluster");
        let running = match std::mem::replace(&mut machine.power, Power::Off) {
            Power::Off => return,
            Power::Starting if machine.log.has_failed() => None,
            Power::Starting => {
                self.world.count("crashes while starting");
                None
            }
            Power::On { node, .. } => {
                self.world.count("crashes");
                Some(node)
            }
        };
        trace!(self.world, "n{node_id} crashes");
        self.network.detach(node_id);
        machine.log = machine.log.crash(sees_tears);
        machine.ledger = machine.ledger.crash();
        drop(machines);
        // Raft's tasks cannot be killed. Whatever they still do reaches neither disk nor network.
        if let Some(node) = running {
            SimRuntime::spawn(async move { node.shutdown().await });
        }
    }

    /// Like [`Self::crash`], but the machine stays up, and so closes the node's connections. The
    /// log's mark stays exact, so a torn write needs no repair.
    pub fn kill(&self, node_id: u64) {
        self.stop(node_id, false);
        self.running().iter().for_each(|(_, node, _)| node.leadership().on_append_broken());
    }

    /// Returns the node and its incarnation number, if it is running.
    pub fn node(&self, node_id: u64) -> Option<(SimNode, u64)> {
        match &self.lock().get(&node_id)?.power {
            Power::On { node, life } => Some((node.clone(), *life)),
            Power::Off | Power::Starting => None,
        }
    }

    /// Returns a node that must be running.
    pub fn expect_node(&self, node_id: u64) -> SimNode {
        self.node(node_id).expect("it runs").0
    }

    /// Whether this incarnation of the node is still running.
    pub fn is_alive(&self, node_id: u64, life: u64) -> bool {
        self.node(node_id).is_some_and(|(_, now)| now == life)
    }

    pub fn running(&self) -> Vec<(u64, SimNode, u64)> {
        self.members()
            .into_iter()
            .filter_map(|node_id| self.node(node_id).map(|(node, life)| (node_id, node, life)))
            .collect()
    }

    pub fn ledger(&self, node_id: u64) -> SimLedger {
        self.lock()[&node_id].ledger.clone()
    }

    pub fn log(&self, node_id: u64) -> SimLog {
        self.lock()[&node_id].log.clone()
    }

    /// Returns the node that claims leadership in the highest term, if any does.
    pub fn leader(&self) -> Option<u64> {
        let leading = self.statuses().into_iter().filter(NodeStatus::leads);
        leading.max_by_key(|status| status.term).map(|status| status.node_id)
    }

    pub fn statuses(&self) -> Vec<NodeStatus> {
        self.running().into_iter().map(|(_, node, _)| node.status()).collect()
    }

    /// Sets the offset of the node's clock. A negative offset puts it behind.
    pub fn set_clock(&self, node_id: u64, offset_ms: i64) {
        trace!(self.world, "n{node_id} clock {offset_ms:+} ms");
        self.lock()[&node_id].clock_offset_ms.store(offset_ms, Ordering::Relaxed);
    }

    /// Sets whether the node's free disk space is below its floor.
    pub fn set_disk_low(&self, node_id: u64, is_low: bool) {
        trace!(self.world, "n{node_id} disk {}", if is_low { "is low" } else { "has room" });
        self.lock().get_mut(&node_id).expect("a machine of this cluster").disk_low = is_low;
        if let Some((node, _)) = self.node(node_id) {
            node.health().set_disk_low(is_low);
        }
    }

    pub fn cut(&self, directions: &BTreeSet<Direction>, how: Cut) {
        trace!(self.world, "cut {directions:?} {how:?}");
        self.network.cut(directions.iter().copied(), how);
    }

    pub fn heal(&self, directions: &BTreeSet<Direction>) {
        trace!(self.world, "heal {directions:?}");
        self.network.heal(directions);
    }

    /// Ends all faults: links work, messages and syncs are fast, disks have space, mistakes are
    /// undone and all nodes run.
    pub async fn heal_all(&self) {
        trace!(self.world, "heal all");
        self.network.heal_all();
        self.network.set_faults(self.swarm.network.calm());
        let calm = self.swarm.disk.calm();
        for machine in self.lock().values() {
            machine.log.undo_mistake();
            machine.log.set_slow_sync(None);
            machine.log.set_faults(calm.clone());
            machine.ledger.set_faults(calm.clone());
        }
        for node_id in self.members() {
            self.set_disk_low(node_id, false);
            self.start(node_id).await;
        }
    }

    /// Samples and checks every running node's status until the run ends.
    pub async fn sample(self) {
        while !self.world.is_violated() {
            for (node_id, node, life) in self.running() {
                // A node must stop once its disk has failed.
                if !self.log(node_id).has_failed() {
                    self.checks.status(life, &node.status());
                }
                if !self.swarm.disk.lies {
                    self.checks.repairs(node_id, &node.repair().report());
                }
            }
            sleep(SAMPLE_EVERY).await;
        }
    }
}
