//! A node's part in the defence against wrong clocks: it stores the trusted time, and proposes
//! nothing after a start that only an operator can tell from a wrong date.

use std::sync::Arc;

use openraft::type_config::TypeConfigExt;
use stampede_storage::LogStore as _;

use super::Health;
use crate::limits;
use crate::proto::FitnessReport;
use crate::types::{ConfigOf, NodeTypes};

impl<T: NodeTypes> Health<T> {
    /// On the leader: accepts the voters' clocks as they are now.
    pub fn trust_clocks(&self) {
        self.replica.time.trust_clocks();
        self.hold_for_clocks();
    }

    pub(super) fn learn_trusted_time(&self, report: &FitnessReport) {
        // A node that has kept running knows the time better than one that has just started.
        let has_just_started = self.replica.time.trusted_ms().is_none();
        if let Some(time_ms) = report.trusted_time_ms
            && (has_just_started || self.replica.other_leader() == Some(report.node_id))
        {
            self.replica.time.set_trusted(time_ms);
        }
    }

    pub(crate) fn hold_for_clocks(&self) {
        self.replica.proposer.set_awaits_clocks(self.replica.time.awaits_confirmation());
    }

    /// Runs until the node stops.
    pub(crate) async fn keep_trusted_time(self: Arc<Self>) {
        let store = self.replica.log.store();
        while self.replica.is_running() {
            if self.replica.leader_term().is_some() {
                self.replica.time.now();
            }
            self.hold_for_clocks();

            let stored_ms = store.integrity().trusted_time_ms;
            if let Some(trusted_ms) = self.replica.time.trusted_ms()
                && trusted_ms.abs_diff(stored_ms) > limits::TRUSTED_TIME_SAVE_AFTER_MS
                && let Err(error) =
                    store.update_integrity(move |record| record.trusted_time_ms = trusted_ms).await
            {
                self.replica.stop_for(error);
                return;
            }
            ConfigOf::<T>::sleep(limits::TRUSTED_TIME_POLL_INTERVAL).await;
        }
    }
}
