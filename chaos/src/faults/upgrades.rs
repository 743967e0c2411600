//! The steps of a rolling upgrade: changing a node's program, and raising the feature level.

use stampede_chaos_client::channel;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_history::FaultStage;
use stampede_chaos_proto::admin::FinalizeUpgradeRequest;
use stampede_chaos_proto::admin::member_service_client::MemberServiceClient;
use stampede_chaos_scenario::ActionKind;
use stampede_chaos_util::slowdown::timeout;

use super::{Injection, Target};

impl Injection<'_> {
    /// Restarts the node with the other program. Has no effect if the node already runs the wanted
    /// program.
    pub(crate) async fn change_program(&self, target: Target) -> anyhow::Result<bool> {
        let node = self.cluster.node(target.node);
        let previous = self.action() == ActionKind::RollBack;
        if node.has_previous_program() == previous {
            return Ok(false);
        }
        node.install_program(previous)?;
        self.terminate(&[target]).await
    }

    /// Takes effect if the level rises.
    pub(crate) async fn finalize_upgrade(&self, target: Target) -> anyhow::Result<bool> {
        let address = self.cluster.node(target.node).address();
        let mut members = MemberServiceClient::new(channel(&address.admin, &address.door));
        self.record_stage(FaultStage::Injected, target)?;
        let finalized =
            timeout(ADMIN_DEADLINE, members.finalize_upgrade(FinalizeUpgradeRequest {})).await;
        let has_risen = matches!(finalized, Ok(Ok(levels)) if levels.get_ref().level > levels.get_ref().previous_level);
        if has_risen {
            self.record_stage(FaultStage::Effective, target)?;
        }
        self.wait_healed(target).await?;
        Ok(has_risen)
    }
}
