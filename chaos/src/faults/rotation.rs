//! Rotation of the CA and of every certificate under load, in the order that an operator follows.
//!
//! Each step starts only when new connections show that every node has taken the previous one.

use anyhow::Context;
use futures_util::future::try_join_all;
use stampede_chaos_client::NodeAddress;
use stampede_chaos_cluster::limits::CONTROL_DEADLINE;
use stampede_chaos_cluster::{AdminApi, Authority, Certificates, Node, admin_client};
use stampede_chaos_history::FaultStage;
use stampede_chaos_network::{Connector, Dialer, Identity};
use stampede_chaos_proto::admin::GetStatusRequest;
use stampede_chaos_util::slowdown::timeout;
use tokio::time::sleep;

use super::{Injection, Target, poll_until};
use crate::limits;

/// A node did not take a step of the rotation in time.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct StepMissed(String);

impl Injection<'_> {
    /// Takes effect when every node refuses the old CA's certificates, and no node has restarted.
    pub(crate) async fn rotate_certificates(&self, targets: &[Target]) -> anyhow::Result<bool> {
        let certificates = self.cluster.certificates().context("this fault needs cluster.tls")?;
        let old = certificates.current();
        let new = certificates.create_authority().await?;
        self.record_for_all(FaultStage::Injected, targets)?;
        let missed = match self.rotate(certificates, &old, &new).await {
            Ok(()) => None,
            Err(error) => Some(error.downcast::<StepMissed>()?),
        };
        match &missed {
            Some(missed) => self.report(&missed.to_string()),
            None => self.record_for_all(FaultStage::Effective, targets)?,
        }
        self.wait_all_healed(targets).await?;
        Ok(missed.is_none())
    }

    async fn rotate(
        &self,
        certificates: &Certificates,
        old: &Authority,
        new: &Authority,
    ) -> anyhow::Result<()> {
        let nodes = self.cluster.nodes();
        let both = [old, new];
        let processes: Vec<_> = nodes.iter().map(Node::pid).collect();
        let old_admin = old.admin(&both)?;
        let new_admin = new.admin(&both)?;
        let strict_admin = new.admin(&[new])?;
        let connect =
            |node: &Node, identity| admin_client(&node.address().admin, &dialer(node, identity));

        certificates.install_on_clients(old, &both)?;
        certificates.set_trust_of_nodes(&both)?;
        for node in nodes {
            wait_until(node, "accept a client of the new CA", || {
                is_served(connect(node, &new_admin))
            })
            .await?;
        }

        certificates.install_on_nodes(new)?;
        for node in nodes {
            wait_until(node, "present its new certificate", || {
                is_trusted_on_every_port(node, &strict_admin)
            })
            .await?;
        }

        certificates.install_on_clients(new, &both)?;
        sleep(self.fault.lasts()).await;
        // These clients do not reconnect, so the nodes must close their connections.
        let stragglers: Vec<_> = nodes.iter().map(|node| connect(node, &old_admin)).collect();
        for (node, straggler) in nodes.iter().zip(&stragglers) {
            wait_until(node, "serve a client of the old CA while it trusted both", || {
                is_served(straggler.clone())
            })
            .await?;
        }

        certificates.set_trust_of_nodes(&[new])?;
        certificates.install_on_clients(new, &[new])?;
        for node in nodes {
            wait_until(node, "refuse a client of the old CA", || {
                is_refused_on_every_port(node, &old_admin)
            })
            .await?;
        }
        // The old connections stay idle during this wait. Afterwards, a node must refuse even the
        // first call on them.
        sleep(limits::DISTRUSTED_WITHIN).await;
        for (node, straggler) in nodes.iter().zip(stragglers) {
            if timeout(limits::ROTATION_STEP_DEADLINE, is_served(straggler)).await != Ok(false) {
                return Err(StepMissed(format!(
                    "node {} did not close a connection of the old CA",
                    node.id()
                ))
                .into());
            }
        }

        match nodes.iter().zip(processes).find(|(node, before)| node.pid() != *before) {
            Some((node, _)) => {
                Err(StepMissed(format!("node {} restarted during the rotation", node.id())).into())
            }
            None => Ok(()),
        }
    }
}

/// Polls `is_taken` until the node has taken `step`. A probe that times out proves nothing, so it
/// counts as false.
async fn wait_until<F: Future<Output = bool>>(
    node: &Node,
    step: &str,
    is_taken: impl Fn() -> F,
) -> Result<(), StepMissed> {
    let probe = || async {
        sleep(limits::ROTATION_PROBE_INTERVAL).await;
        timeout(CONTROL_DEADLINE, is_taken()).await.unwrap_or_default()
    };
    if poll_until(limits::ROTATION_STEP_DEADLINE, probe).await {
        return Ok(());
    }
    Err(StepMissed(format!(
        "node {} did not {step} within {} s",
        node.id(),
        limits::ROTATION_STEP_DEADLINE.as_secs()
    )))
}

async fn is_served(mut admin: AdminApi) -> bool {
    admin.get_status(GetStatusRequest {}).await.is_ok()
}

fn dialer(node: &Node, identity: &Identity) -> Dialer {
    node.address().door.with_identity(Some(identity.clone()))
}

/// Whether `identity` trusts the certificate of each port that the tool calls.
async fn is_trusted_on_every_port(node: &Node, identity: &Identity) -> bool {
    let NodeAddress { client, admin, webhook, .. } = node.address();
    let connector = Connector(dialer(node, identity));
    let ports = [&client, &admin, &webhook].map(String::as_str).into_iter().chain(node.metrics());
    try_join_all(ports.map(|address| connector.open(address))).await.is_ok()
}

/// Whether the client port and the admin port both refuse the certificate of `identity`.
async fn is_refused_on_every_port(node: &Node, identity: &Identity) -> bool {
    let NodeAddress { client, admin, .. } = node.address();
    let connector = Connector(dialer(node, identity));
    connector.is_distrusted_by(&client).await && connector.is_distrusted_by(&admin).await
}
