//! Live drills, which run on a cluster with data and customers.
//!
//! Each run gets an empty ledger of its own, by sending a new drill id with every call
//! (`drill_ledger.proto`). A call that arrives without the id would write to the real ledger, so
//! [`survey`] first checks that every node echoes it. `earlier_runs` retries the
//! requests of earlier drills, and `lease` keeps two drills from running at once.

pub(super) mod drain;
pub mod earlier_runs;
pub(super) mod health;
pub mod lease;

use std::ops::Range;

use anyhow::{Context, anyhow, bail};
use futures_util::future::try_join_all;
use rand::RngExt;
use stampede_chaos_client::limits::ADMIN_DEADLINE;
use stampede_chaos_client::{GatewaySecrets, NodeAddress, channel, outcome_of_status};
use stampede_chaos_history::{LiveFacts, Outcome};
use stampede_chaos_proto::admin::drill_ledger_service_client::DrillLedgerServiceClient;
use stampede_chaos_proto::admin::{
    GetStatusRequest, GetStatusResponse, GetWebhookSecretRequest, NodeRole,
};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Response, Status};

use super::remote::{ensure_id, ensure_members};
use super::{ClusterFile, admin_client};
use crate::limits;
use crate::previous::{PREVIOUS_LEVEL, PREVIOUS_RELEASE, outdated_release};

/// The serial key of every drill ledger. The key is public, and no code that is made with it is a
/// valid stamp.
const PUBLIC_SERIAL_KEY: [u8; 32] = *b"stampede test stamps, not valid.";
/// Lower ids are reserved, and higher ones would lose digits in many JSON parsers.
const DRILL_IDS: Range<u64> = 1 << 32..1 << 53;

/// The ledger of one live drill.
pub(crate) struct DrillLedger {
    pub(crate) facts: LiveFacts,
    /// The secret of the drill's own webhook routes.
    pub(crate) gateways: GatewaySecrets,
}

pub(crate) fn public_serial_key() -> String {
    blake3::Hash::from_bytes(PUBLIC_SERIAL_KEY).to_hex().to_string()
}

/// Picks a new drill ledger, and writes nothing. Returns `None` if the drill is to use the real
/// ledger instead: the cluster is a test cluster, and is not formed yet.
///
/// # Errors
/// A node does not respond or denies the call, the nodes are not those of the file, or neither kind
/// of drill is possible.
pub(crate) async fn survey(file: &ClusterFile) -> anyhow::Result<Option<DrillLedger>> {
    #[expect(
        clippy::disallowed_methods,
        reason = "a run that repeats a seed needs an empty ledger too"
    )]
    let drill_id = rand::rng().random_range(DRILL_IDS);
    let nodes: Vec<NodeAddress> =
        file.nodes.iter().map(|node| in_drill(&node.address, drill_id)).collect();
    let statuses = try_join_all(nodes.iter().map(first_status)).await?;
    if let Some(obstacle) = obstacle(&statuses, drill_id, file.is_test_cluster) {
        bail!(obstacle);
    }
    if is_unformed(&statuses) {
        return Ok(None);
    }
    let newest = statuses
        .iter()
        .max_by_key(|status| status.applied_index)
        .context("the cluster file lists no nodes")?;
    let listed = nodes.iter().map(|node| node.node).chain(file.absent.iter().copied());
    ensure_members(newest, &listed.map(u64::from).collect())?;
    let totals = newest.totals.with_context(|| {
        format!("node {} failed to read its ledger: see its log", newest.node_id)
    })?;
    let clients: Vec<_> = nodes
        .iter()
        .map(|node| DrillLedgerServiceClient::new(channel(&node.admin, &node.door)))
        .collect();
    let fetch = |mut client: DrillLedgerServiceClient<_>| async move {
        client.get_webhook_secret(GetWebhookSecretRequest {}).await
    };
    let secret =
        until_served(&clients, fetch).await.context("fetching the drill's webhook secret")?.secret;
    Ok(Some(DrillLedger {
        facts: LiveFacts {
            drill_id,
            first_index: newest.applied_index,
            ledger_time_ms: totals.ledger_time_ms,
            skips_webhooks: false,
        },
        gateways: GatewaySecrets {
            midtrans_server_key: secret.clone(),
            xendit_callback_token: secret,
        },
    }))
}

fn in_drill(address: &NodeAddress, drill_id: u64) -> NodeAddress {
    NodeAddress { door: address.door.in_drill(drill_id), ..address.clone() }
}

async fn first_status(node: &NodeAddress) -> anyhow::Result<GetStatusResponse> {
    let fetch =
        |mut admin: super::AdminApi| async move { admin.get_status(GetStatusRequest {}).await };
    let status =
        until_served(&[admin_client(&node.admin, &node.door)], fetch).await.map_err(|error| {
            let NodeAddress { node, admin, .. } = node;
            anyhow!(
                "failed to get the status of node {node} at {admin}: {error:#}; check its \
                 address, tls_dir, tls_name and api_key_file"
            )
        })?;
    ensure_id(node.node, &status)?;
    Ok(status)
}

fn is_unformed(statuses: &[GetStatusResponse]) -> bool {
    statuses.iter().all(|status| status.role() == NodeRole::Uninitialized)
}

/// The reason why the cluster cannot be drilled, and what the operator can do about it.
fn obstacle(
    statuses: &[GetStatusResponse],
    drill_id: u64,
    is_test_cluster: bool,
) -> Option<String> {
    for GetStatusResponse { node_id, version, drill_id: echoed, .. } in statuses {
        if let Some(release) = outdated_release(version) {
            return Some(format!(
                "node {node_id} is of release {release}, but this tool drills only \
                 {PREVIOUS_RELEASE} and later: upgrade every node, or use the stampede-chaos of \
                 that release"
            ));
        }
        if *echoed != drill_id {
            return Some(format!(
                "node {node_id} did not get the drill's id, so a drill would write to the real \
                 ledger: let any proxy before it pass on the header Stampede-Drill"
            ));
        }
    }
    if is_unformed(statuses) {
        return (!is_test_cluster).then(|| {
            "the cluster is not formed: run `stampede init` only if it has never sold".to_owned()
        });
    }
    let level = statuses.iter().map(|status| status.level).max().unwrap_or_default();
    (level < PREVIOUS_LEVEL).then(|| {
        format!(
            "the cluster is at feature level {level}, but a drill needs {PREVIOUS_LEVEL}: run \
             `stampede upgrade finalize`"
        )
    })
}

/// Sends an idempotent call through each client in turn, until it succeeds or is refused.
///
/// # Errors
/// The call neither succeeds nor is refused within [`limits::READY_DEADLINE`], or TLS fails.
async fn until_answered<C: Clone, T, F: Future<Output = Result<Response<T>, Status>>>(
    clients: &[C],
    call: impl Fn(C) -> F,
) -> anyhow::Result<Result<T, Status>> {
    let end = Instant::now() + limits::READY_DEADLINE;
    for client in clients.iter().cycle() {
        let failure = match timeout(ADMIN_DEADLINE, call(client.clone())).await {
            Ok(Ok(response)) => return Ok(Ok(response.into_inner())),
            Ok(Err(status))
                if matches!(outcome_of_status(&status, false), Outcome::Refused { .. }) =>
            {
                return Ok(Err(status));
            }
            Ok(Err(status)) => status,
            Err(_) => Status::new(Code::DeadlineExceeded, "no response"),
        };
        let causes =
            || std::iter::successors(std::error::Error::source(&failure), |cause| cause.source());
        let is_tls = |cause: &(dyn std::error::Error + 'static)| {
            cause
                .downcast_ref::<std::io::Error>()
                .and_then(|error| error.get_ref())
                .is_some_and(|inner| inner.is::<rustls::Error>())
        };
        if Instant::now() >= end || causes().any(is_tls) {
            bail!(
                causes().last().map_or_else(|| failure.message().to_owned(), ToString::to_string)
            );
        }
        sleep(limits::LIVE_RETRY_PAUSE).await;
    }
    bail!("the cluster file lists no nodes")
}

/// As [`until_answered`], but a refusal is an error too.
async fn until_served<C: Clone, T, F: Future<Output = Result<Response<T>, Status>>>(
    clients: &[C],
    call: impl Fn(C) -> F,
) -> anyhow::Result<T> {
    until_answered(clients, call).await?.map_err(|refusal| anyhow!("{}", refusal.message()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn obstacle_names_the_next_step() {
        let status = |drill_id, role: NodeRole, level| GetStatusResponse {
            node_id: 2,
            drill_id,
            role: role.into(),
            level,
            ..GetStatusResponse::default()
        };
        let ready = status(7, NodeRole::Leader, 5);
        let lagging = status(7, NodeRole::Follower, 0);
        assert_eq!(obstacle(&[ready.clone(), lagging], 7, false), None);

        let unformed = [status(7, NodeRole::Uninitialized, 0)];
        assert!(obstacle(&unformed, 7, false).unwrap().contains("run `stampede init`"));
        assert_eq!(obstacle(&unformed, 7, true), None);

        let old = GetStatusResponse { version: "0.5.0".into(), ..ready.clone() };
        for (statuses, expected) in [
            (vec![ready.clone(), old], "node 2 is of release 0.5.0"),
            (vec![ready, status(0, NodeRole::Follower, 5)], "did not get the drill's id"),
            (vec![status(7, NodeRole::Leader, 4)], "feature level 4, but a drill needs 5"),
        ] {
            for is_test_cluster in [false, true] {
                let obstacle = obstacle(&statuses, 7, is_test_cluster).unwrap();
                assert!(obstacle.contains(expected), "{obstacle}");
            }
        }
    }
}
