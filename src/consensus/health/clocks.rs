//! A node's part in the defence against wrong clocks: it stores the trusted time, and proposes
//! nothing after a start that only an operator can tell from a wrong date.

use openraft::AsyncRuntime;
use openraft::type_config::TypeConfigExt;
use stampede_storage::{LedgerStore, LogStore};

use crate::limits;
use crate::node::Node;
use crate::peer_link::{PeerLink, Peers};
use crate::proto::FitnessReport;
use crate::types::TypeConfig;

impl<RT, L, S, P> Node<RT, L, S, P>
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    /// On the leader: accepts the voters' clocks as they are now.
    pub fn trust_clocks(&self) {
        self.inner.time.trust_clocks();
        self.hold_for_clocks();
    }

    pub(crate) fn learn_trusted_time(&self, report: &FitnessReport) {
        // A node that has kept running knows the time better than one that has just started.
        let has_just_started = self.inner.time.trusted_ms().is_none();
        if let Some(time_ms) = report.trusted_time_ms
            && (has_just_started || self.other_leader() == Some(report.node_id))
        {
            self.inner.time.set_trusted(time_ms);
        }
    }

    pub(crate) fn hold_for_clocks(&self) {
        self.inner.proposer.set_awaits_clocks(self.inner.time.awaits_confirmation());
    }

    /// Runs until the node stops.
    pub(crate) async fn keep_trusted_time(self) {
        let store = self.inner.log.store();
        while self.is_running() {
            if self.leader_term().is_some() {
                self.inner.time.now();
            }
            self.hold_for_clocks();

            let stored_ms = store.integrity().trusted_time_ms;
            if let Some(trusted_ms) = self.inner.time.trusted_ms()
                && trusted_ms.abs_diff(stored_ms) > limits::TRUSTED_TIME_SAVE_AFTER_MS
                && let Err(error) =
                    store.update_integrity(move |record| record.trusted_time_ms = trusted_ms).await
            {
                self.stop_for(error);
                return;
            }
            TypeConfig::<RT>::sleep(limits::TRUSTED_TIME_POLL_INTERVAL).await;
        }
    }
}
