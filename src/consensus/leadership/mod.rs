//! Changes of leader: transfers, hand-overs, drains and early elections.
//!
//! Raft stays safe under any leader, so a mistake here costs only a pause.

mod dead_leader;
mod drain;
mod hand_over;
mod transfer;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;

use crate::health::Health;
use crate::replica::Replica;
use crate::types::{InstantOf, NodeTypes};

pub struct Leadership<T: NodeTypes> {
    replica: Arc<Replica<T>>,
    health: Arc<Health<T>>,
    /// Set while this node checks whether the leader's process has died.
    is_probing: AtomicBool,
    /// The term in which this node last gave up a leader's lease, and when it did so.
    gave_up: Mutex<Option<(u64, InstantOf<T>)>>,
}

impl<T: NodeTypes> Leadership<T> {
    pub(crate) fn new(replica: Arc<Replica<T>>, health: Arc<Health<T>>) -> Arc<Self> {
        let is_probing = AtomicBool::default();
        Arc::new(Self { replica, health, is_probing, gave_up: Mutex::default() })
    }
}
