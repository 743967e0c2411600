//! Changes of the members, of their addresses and of the feature level.
//!
//! They exclude each other, because each is planned against the present state of the others.

mod addresses;
mod changes;
mod joins;
pub(crate) mod level_survey;
mod levels;
pub mod plan;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::health::Health;
use crate::leadership::Leadership;
use crate::replica::Replica;
use crate::types::NodeTypes;

pub struct Membership<T: NodeTypes> {
    replica: Arc<Replica<T>>,
    health: Arc<Health<T>>,
    leadership: Arc<Leadership<T>>,
    /// Set while a change is in progress.
    is_changing: Arc<AtomicBool>,
}

impl<T: NodeTypes> Membership<T> {
    pub(crate) fn new(
        replica: Arc<Replica<T>>,
        health: Arc<Health<T>>,
        leadership: Arc<Leadership<T>>,
    ) -> Arc<Self> {
        Arc::new(Self { replica, health, leadership, is_changing: Arc::default() })
    }
}
