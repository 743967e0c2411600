//! Access to a node's repairs for the simulation, which plays the transport and the operator.

use futures_util::future::BoxFuture;
use openraft::AsyncRuntime;
use stampede_storage::{LedgerStore, LogStore};

use crate::proto::{InspectRequest, InspectResponse};
use crate::repair::report::RepairReport;
use crate::{Node, PeerError, PeerLink, Peers};

pub trait Repairs {
    /// The future is boxed, because an inspection may inspect others through the same link type.
    fn inspected(
        &self,
        request: InspectRequest,
    ) -> BoxFuture<'_, Result<InspectResponse, PeerError>>;

    fn repairs(&self) -> RepairReport;

    fn append_broke(&self);
}

impl<RT, L, S, P> Repairs for Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    fn inspected(
        &self,
        request: InspectRequest,
    ) -> BoxFuture<'_, Result<InspectResponse, PeerError>> {
        Box::pin(self.on_inspect(request))
    }

    fn repairs(&self) -> RepairReport {
        self.repair_report()
    }

    fn append_broke(&self) {
        self.on_append_broken();
    }
}
