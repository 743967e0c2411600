//! The check that a new key or webhook endpoint opens no other portal's accounts.

use std::time::Duration;

use stampede_base::clock;
use stampede_consensus::Consistency;
use stampede_domain::LedgerTime;
use stampede_domain::portal::PortalAccounts;
use stampede_net::errors::{Failure, Reason};
use stampede_peers::ClusterNode;
use stampede_storage::RocksView;

use super::Handler;

impl Handler<ClusterNode> {
    /// Compares `wanted` with the access that the portals have now.
    ///
    /// # Errors
    /// `ACCOUNTS_OVERLAP`, or the error of a read.
    pub async fn check_overlap(
        &self,
        wanted: &PortalAccounts,
        within: Duration,
    ) -> Result<(), Failure> {
        let now = LedgerTime(clock::unix_ms());
        let asking = wanted.portal.clone();
        let look_up = move |view: &RocksView| view.granted_accounts(&asking, now);
        let (_, granted) = self.read(Consistency::Linearizable, within, look_up).await?;

        let checked = wanted.check_overlap(&granted);
        checked.map_err(|overlap| Failure::new(Reason::AccountsOverlap, overlap.to_string()))
    }
}
