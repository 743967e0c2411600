//! Protocol-aware recovery: a node that may have lost votes or entries takes no part in Raft until
//! that is safe. `docs/contributing/repair-protocol.md` has the protocol and its safety argument.
//!
//! The rules are pure logic, in `survey`, `history`, `in_step` and `give_up`. [`Repairer`] gathers
//! the evidence for them, and acts on their decisions. The evidence is kept in the replica's gate,
//! which every Raft message passes.

mod digests;
mod fences;
mod fork;
pub mod give_up;
mod history;
pub mod in_step;
mod inspect;
pub(super) mod log_reversion;
pub mod metrics;
mod progress;
pub mod rebuild;
pub mod report;
mod respond;
pub(super) mod start;
mod survey;
mod target;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;

use self::in_step::{HeartbeatRead, Tracker};
use crate::health::Health;
use crate::membership::Membership;
use crate::replica::Replica;
use crate::types::{InstantOf, NodeTypes};

pub struct Repairer<T: NodeTypes> {
    replica: Arc<Replica<T>>,
    health: Arc<Health<T>>,
    membership: Arc<Membership<T>>,
    /// On the leader: the node that was last permitted to rebuild, and when. That node does not
    /// respond until it has replaced its stores.
    rebuild_permit: Mutex<Option<(u64, InstantOf<T>)>>,
    in_step: Mutex<Tracker>,
    heartbeat_read: Mutex<HeartbeatRead>,
    has_had_leader: AtomicBool,
}

impl<T: NodeTypes> Repairer<T> {
    pub(crate) fn new(
        replica: Arc<Replica<T>>,
        health: Arc<Health<T>>,
        membership: Arc<Membership<T>>,
    ) -> Arc<Self> {
        Arc::new(Self {
            replica,
            health,
            membership,
            rebuild_permit: Mutex::default(),
            in_step: Mutex::default(),
            heartbeat_read: Mutex::default(),
            has_had_leader: AtomicBool::default(),
        })
    }
}
