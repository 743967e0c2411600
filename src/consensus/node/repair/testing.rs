//! Access to a node's repairs for the simulation, which plays the transport and the operator.

use openraft::AsyncRuntime;

use crate::consensus::repair::report::RepairReport;
use crate::consensus::{Node, PeerError, PeerLink, Peers};
use crate::proto::raft::{InspectRequest, InspectResponse};
use crate::storage::{LedgerStore, LogStore};

pub trait Repairs {
    fn inspected(&self, request: InspectRequest) -> impl Future<Output = Result<InspectResponse, PeerError>> + Send;

    fn repairs(&self) -> RepairReport;
}

impl<RT, L, S, P> Repairs for Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    async fn inspected(&self, request: InspectRequest) -> Result<InspectResponse, PeerError> {
        self.on_inspect(request).await
    }

    fn repairs(&self) -> RepairReport {
        self.repair_report()
    }
}
