//! Superseded methods, kept so that programs written against a release still compile.

use stampede_storage::{LedgerStore, LogStore};

use crate::{AsyncRuntime, Clock, LogBudget, Node, NodeSettings, PeerLink, Peers, StartError};

impl<RT: AsyncRuntime, L: LogStore, S: LedgerStore, P: Peers> Node<RT, L, S, P>
where
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    #[deprecated(since = "0.3.0", note = "use `start_within`")]
    pub async fn start(
        settings: NodeSettings,
        log: L,
        ledger: S,
        peers: P,
        clock: Clock,
    ) -> Result<Self, StartError> {
        Self::start_within(LogBudget::default(), settings, log, ledger, peers, clock).await
    }
}
