//! Drains by a drill, and their undo.
//!
//! A drain that carries a drill id expires by itself, and the node tracks it separately from an
//! operator's drain (`drill_ledger.proto`). The tool never drains an external node without a drill
//! id.

use anyhow::{Context, ensure};
use stampede_chaos_client::NodeAddress;
use stampede_chaos_host::undo::{ConfirmedCommands, UndoCommand};
use stampede_chaos_proto::admin::SetDrainedRequest;
use tokio::time::timeout;

use super::{DRILL_IDS, in_drill, until_served};
use crate::target::block_on;
use crate::{AdminApi, Cluster, Node, NodeUnavailable, admin_client, limits};

impl Node {
    /// # Errors
    /// [`NodeUnavailable`] if the node refuses or does not respond. Any other error means that the
    /// undo journal cannot be written.
    pub async fn set_drained(&self, drained: bool) -> anyhow::Result<()> {
        let runner = self.commands().map(|commands| &commands.runner);
        let undo = undrain_command(&self.address());
        if drained && let Some(runner) = runner {
            runner.mark_pending(&undo)?;
        }
        let verb = if drained { "drain" } else { "undrain" };
        let unavailable =
            |error| NodeUnavailable(format!("failed to {verb} node {}: {error}", self.id()));
        send(self.admin_api(), drained).await.map_err(unavailable)?;
        if !drained && let Some(runner) = runner {
            runner.mark_undone(&undo)?;
        }
        Ok(())
    }
}

async fn send(mut admin: AdminApi, drained: bool) -> anyhow::Result<()> {
    let call = timeout(limits::CONTROL_DEADLINE, admin.set_drained(SetDrainedRequest { drained }));
    call.await
        .context("no response")?
        .map(drop)
        .map_err(|status| anyhow::anyhow!("{}", status.message()))
}

/// The command identifies the node by its address, because the id may be only a guess that
/// discovery made.
fn undrain_command(node: &NodeAddress) -> UndoCommand {
    UndoCommand {
        what: format!("the drain of node {}", node.node),
        command: vec!["undrain".to_owned(), node.admin.clone()],
    }
}

/// Lets a clean-up undo a drill's drain of `node`.
pub(crate) fn confirm_undo(node: &NodeAddress, confirmed: &mut ConfirmedCommands) {
    let line = undrain_command(node).command;
    let node = in_drill(node, DRILL_IDS.start);
    let undrain =
        move || block_on(async { send(admin_client(&node.admin, &node.door), false).await })?;
    confirmed.add_call(line, Box::new(undrain));
}

/// Checks that every node lets this drill undo a drain. The check undrains each node before the
/// drill has drained any, which changes nothing.
pub(crate) async fn check_undo(cluster: &Cluster) -> anyhow::Result<()> {
    ensure!(
        cluster.live().is_some(),
        "a drain needs a cluster with drill ledgers: form and upgrade it, or remove the fault"
    );
    for node in cluster.nodes() {
        let undrain = |mut admin: AdminApi| async move {
            admin.set_drained(SetDrainedRequest { drained: false }).await
        };
        until_served(&[node.admin_api()], undrain).await.with_context(|| {
            format!(
                "node {} would not let this drill undo a drain; upgrade it, or remove the fault",
                node.id()
            )
        })?;
    }
    Ok(())
}
