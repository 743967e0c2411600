//! The steps that the portals and their admin take in a restore, following
//! `docs/integrate/events.md`.

use std::sync::atomic::Ordering;

use anyhow::{Context, bail};
use futures_util::future::{BoxFuture, try_join_all};
use stampede_chaos_history::wire::portals::Seen;
use stampede_chaos_proto::admin::EndpointState;
use stampede_chaos_proto::admin::change_endpoint_request::Change;
use stampede_chaos_util::slowdown::timeout;
use tonic::Status;
use tonic_types::StatusExt;

use super::PortalTraffic;
use super::events::Feed;
use crate::limits;

impl PortalTraffic {
    /// Waits until the operator has changed the quotas and rotated the secret.
    pub async fn wait_for_changes(&self) -> anyhow::Result<()> {
        let changes = if self.feeds.is_empty() { 1 } else { 2 };
        let made = timeout(limits::PORTAL_CALL_DEADLINE, self.changes_made.acquire_many(changes));
        let _permits = made.await.context("the portals' settings were not changed in time")??;
        Ok(())
    }

    /// Call this once the old nodes have exited and their last responses have arrived.
    pub fn mark_cluster_lost(&self) {
        self.record(Seen::ClusterLost(self.now_ms().cast_signed()));
    }

    /// Ends the hold that a restore puts on every endpoint.
    pub fn enable_endpoints(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        Box::pin(async move {
            self.record(Seen::HoldEnded(self.now_ms().cast_signed()));
            let mut changes = Vec::new();
            for feed in &self.feeds {
                changes.push(self.change(feed, Change::State(EndpointState::Active.into())));
            }
            try_join_all(changes).await.map(drop)
        })
    }

    /// Continues the feed after a node has refused its cursor as lost in a restore. The refusal
    /// names the cursor to continue from. Any other refusal is an error.
    pub(super) fn resume_feed(&self, feed: &Feed, refusal: &Status) -> anyhow::Result<()> {
        let resumed = resume_point(refusal).filter(|_| self.workload.is_after_disaster());
        let mut cursor = feed.cursor.lock();
        let Some((next, restored_at_index)) = resumed.filter(|(next, _)| *next != *cursor) else {
            bail!("{}", refusal.message());
        };
        *cursor = next;
        feed.latest.store(restored_at_index, Ordering::Relaxed);
        Ok(())
    }
}

/// The cursor to continue with, and the log index of the restore.
fn resume_point(refusal: &Status) -> Option<(String, u64)> {
    let info = refusal.get_details_error_info().filter(|info| info.reason == "POSITION_GONE")?;
    let cursor = info.metadata.get("resume_cursor")?.clone();
    let restored_at_index = info.metadata.get("restored_at_index")?.parse().ok()?;
    Some((cursor, restored_at_index))
}
