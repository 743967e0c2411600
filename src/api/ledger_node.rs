//! Interface between the client services and a node.
//!
//! [`stampede_consensus::Node`] is the real implementation. Tests use a scripted one for the cases
//! that a healthy cluster does not produce.

use std::future::Future;
use std::time::Duration;

use stampede_consensus::admission::PriorityClass;
use stampede_consensus::health::fitness::Route;
use stampede_consensus::{
    Consistency, Node, NodeTypes, Read, ReadError, StreamOrder, SubmitError, Submitted,
};
use stampede_domain::{Command, DrillId, FeatureLevel, LedgerView};
use stampede_storage::{LedgerState, LedgerStore, RocksView, StorageError};

pub trait LedgerNode: Clone + Send + Sync + 'static {
    type View: LedgerView<Error = StorageError> + Send + Sync + 'static;

    /// See [`Node::submit`].
    fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
    ) -> impl Future<Output = Result<Submitted, SubmitError>> + Send;

    /// See [`Node::submit_on`].
    fn submit_on(
        &self,
        stream: &StreamOrder,
        commands: Vec<Command>,
        within: Duration,
    ) -> impl Future<Output = Result<Submitted, SubmitError>> + Send;

    /// See [`Node::read`].
    fn read(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> impl Future<Output = Result<Read<Self::View>, ReadError>> + Send;

    /// Returns a drill's ledger as of the given view, or `None` if this node has no drills.
    fn view_of_drill(view: &Self::View, drill: DrillId) -> Option<Self::View>;

    /// Returns the given view with access to its secondary indexes, or `None` if this node has no
    /// such indexes.
    fn indexed(view: &Self::View) -> Option<&RocksView>;

    /// See [`LedgerState::memory_only`].
    fn memory_only(view: &Self::View) -> Option<Self::View>;

    /// Returns the last applied log index, without a read.
    fn applied_index(&self) -> Option<u64>;

    /// See [`Node::level`].
    fn level(&self) -> FeatureLevel;

    /// Notes that a call to this gateway has failed.
    fn suspect_gateway(&self, name: &str);

    /// Counts a call that was shed before it was submitted.
    fn shed(&self, class: PriorityClass);

    /// See [`stampede_consensus::Health::refuses_new_orders`].
    fn refuses_new_orders(&self) -> bool;

    /// Counts a new order that was rejected before it was submitted because disk space is low.
    fn disk_low(&self);

    /// Returns a member's client address.
    fn client_address(&self, node_id: u64) -> Option<String>;
}

impl<T: NodeTypes> LedgerNode for Node<T> {
    type View = <T::Ledger as LedgerStore>::View;

    async fn submit(
        &self,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        Self::submit(self, commands, within).await
    }

    async fn submit_on(
        &self,
        stream: &StreamOrder,
        commands: Vec<Command>,
        within: Duration,
    ) -> Result<Submitted, SubmitError> {
        Self::submit_on(self, stream, commands, within).await
    }

    async fn read(
        &self,
        consistency: Consistency,
        within: Duration,
    ) -> Result<Read<Self::View>, ReadError> {
        Self::read(self, consistency, within).await
    }

    fn view_of_drill(view: &Self::View, drill: DrillId) -> Option<Self::View> {
        view.of_drill(drill)
    }

    fn indexed(view: &Self::View) -> Option<&RocksView> {
        view.indexed()
    }

    fn memory_only(view: &Self::View) -> Option<Self::View> {
        view.memory_only()
    }

    fn applied_index(&self) -> Option<u64> {
        self.ledger().view().meta().applied.map(|applied| applied.index)
    }

    fn level(&self) -> FeatureLevel {
        Self::level(self)
    }

    fn suspect_gateway(&self, name: &str) {
        self.health().fitness().suspect_route(Route::Gateway(name.to_owned()));
    }

    fn shed(&self, class: PriorityClass) {
        self.metrics().shed.of(class).add(1);
    }

    fn refuses_new_orders(&self) -> bool {
        self.health().refuses_new_orders()
    }

    fn disk_low(&self) {
        self.metrics().refused_disk_low.add(1);
    }

    fn client_address(&self, node_id: u64) -> Option<String> {
        self.status()
            .members
            .into_iter()
            .find(|member| member.node_id == node_id)
            .map(|member| member.client_address)
    }
}
