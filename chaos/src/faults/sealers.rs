//! The kill of a sealer in the middle of a request.

use anyhow::Context;
use stampede_chaos_history::FaultStage;
use stampede_chaos_util::slowdown::timeout;
use tokio::time::sleep;

use super::{Injection, Target, poll_until};
use crate::limits;

impl Injection<'_> {
    /// Takes effect when the kill has broken a request's connection. The seed chooses the sealer,
    /// and how far the request has come.
    pub(crate) async fn kill_sealer(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let sealers = self.cluster.sealers();
        let choice = self.fault.choice;
        let index =
            (choice as usize / 100).checked_rem(sealers.len()).context("the run has no sealers")?;
        let sealer = &sealers[index];
        let mid_request = sealer.client.wait_mid_request(choice % 100);
        if timeout(limits::TARGET_WAIT_MAX, mid_request).await.is_err() {
            return Ok(false);
        }
        let broken = sealer.client.broken();
        self.record_for_all(FaultStage::Injected, targets)?;
        let was_running = sealer.kill().await?;
        let has_broken_one = || async { sealer.client.broken() > broken };
        let took_effect =
            was_running && poll_until(limits::BROKEN_UPLOAD_WAIT, has_broken_one).await;
        if took_effect {
            self.record_for_all(FaultStage::Effective, targets)?;
        }
        sleep(self.fault.lasts()).await;
        sealer.start()?;
        sealer.wait_ready().await?;
        self.record_for_all(FaultStage::Healed, targets)?;
        Ok(took_effect)
    }
}
