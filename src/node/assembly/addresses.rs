//! Offline address changes, for a cluster that has no leader at its old addresses.
//!
//! The log is never rewritten. Instead:
//!
//! 1. [`set_offline`] saves the configured addresses in the data directory of each stopped node.
//! 2. A node that finds them uses them instead of those in its log, so the nodes elect a leader.
//! 3. The leader commits them as an ordinary membership entry.
//! 4. Each node returns to its log once it has applied that entry or a later one. It cannot tell by
//!    comparing addresses, because a member may have moved again, so it asks the other members.
//! 5. The next start removes the file. Until then a power cut could undo the apply.

use stampede_base::exit::{Code, Failure};
use stampede_config::Config;
use stampede_consensus::MemberError;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_consensus::membership::plan::with_addresses;
use stampede_peers::contact::ConfiguredMembers;
use stampede_peers::limits::PEERS_POLL_INTERVAL;
use stampede_peers::{ClusterIdentity, ClusterNode};
use stampede_storage::proto::{AddressChange, MemberNode};
use stampede_storage::{
    DataDir, LedgerMeta, LedgerStore as _, MemoryBudget, OpenError, StorageError,
};
use tokio::time::sleep;

use super::{RunningNode, configured_members, fatal, join};

/// The members in a stopped node's applied membership, before and after an offline address change.
pub struct OfflineChange {
    pub before: Vec<MemberNode>,
    pub after: Vec<MemberNode>,
    /// Members that the configuration has no addresses for.
    pub unlisted: Vec<u64>,
}

/// Saves the addresses in `config` in its data directory, replacing any that were saved before.
pub fn set_offline(config: &Config) -> Result<OfflineChange, Failure> {
    let path = &config.node.data_dir;
    let refuse = |message: String, next: &str| Failure::new(Code::RefusedForSafety, message, next);
    let open_failure = |error| match error {
        OpenError::Other(StorageError::Unusable(message)) => {
            refuse(message, "stop the node, and pass the same --config and --set as to it")
        }
        error => Failure { code: Code::Failed, ..fatal::from_open_error(error) },
    };
    let failure = |error: StorageError| open_failure(error.into());
    let found =
        DataDir::identity_at(path).map_err(failure)?.filter(|found| !found.cluster_id.is_empty());
    let Some(found) = found else {
        let message = format!("{} is not the data directory of a cluster member", path.display());
        return Err(refuse(
            message,
            "check node.data_dir; before `stampede init`, editing the configuration is enough",
        ));
    };
    let node_id = if config.node.id == 0 { found.node_id } else { config.node.id };
    let data = DataDir::open(path, node_id).map_err(failure)?;
    let known = data.open_log_and_ledger(MemoryBudget::default()).map_err(open_failure)?.1.meta();
    let nodes = configured_addresses(config, node_id)?;
    let after = with_addresses(known.members(), &nodes).map_err(|error| {
        Failure::new(
            Code::Configuration,
            error.to_string(),
            "list every member in cluster.members, each at its own addresses",
        )
    })?;
    let unlisted = after
        .iter()
        .map(|member| member.node_id)
        .filter(|id| nodes.iter().all(|node| node.node_id != *id))
        .collect();
    let change = AddressChange {
        cluster_id: found.cluster_id,
        nodes,
        base_index: known.membership_index(),
        superseded_index: None,
    };
    change.save(data.path()).map_err(failure)?;
    Ok(OfflineChange { before: known.members().to_vec(), after, unlisted })
}

/// Returns `cluster.members`, and this node's advertised addresses if it joined with a token.
fn configured_addresses(config: &Config, node_id: u64) -> Result<Vec<MemberNode>, Failure> {
    let mut nodes = stampede_config::members(config);
    let at = join::advertised_addresses(config)?;
    match nodes.iter().find(|node| node.node_id == node_id) {
        None => {
            nodes.push(MemberNode { node_id, peer_address: at.peer, client_address: at.client })
        }
        Some(me) if me.peer_address != at.peer => {
            let message = format!(
                "cluster.members lists node {node_id} at {}, but it advertises {}",
                me.peer_address, at.peer
            );
            return Err(Failure::new(
                Code::Configuration,
                message,
                "use the same address in cluster.members and advertise.peer",
            ));
        }
        Some(_) => {}
    }
    Ok(nodes)
}

/// Loads the addresses that were set offline, and starts using them. If the applied membership has
/// superseded them, removes their file instead and returns `None`.
pub(super) fn load(
    identity: &ClusterIdentity,
    known: &LedgerMeta,
) -> Result<Option<AddressChange>, StorageError> {
    let data = identity.data();
    let Some(change) = AddressChange::load(data.path(), &data.identity().cluster_id)? else {
        return Ok(None);
    };
    if change.superseded_index.is_some_and(|index| known.membership_index() >= index) {
        AddressChange::remove(data.path())?;
        return Ok(None);
    }
    tracing::info!(
        event = "addresses_overridden",
        "using the addresses that were set offline until the log has them"
    );
    identity.addresses().set_overrides(change.nodes.clone());
    Ok(Some(change))
}

/// Spawns the task that completes an offline change, if there is one. It ends with `closed`.
pub(super) fn start(
    config: &Config,
    running: &RunningNode,
    closed: impl Future<Output = ()> + Send + 'static,
) {
    let Some(change) = running.address_change.clone() else { return };
    let node = running.node.clone();
    let identity = running.identity.clone();
    let named = configured_members(config);
    let on_storage_error = running.on_storage_error();
    tokio::spawn(async move {
        tokio::select! {
            () = wait_until_superseded(&change, &node, &identity, &named) => {}
            () = closed => return,
        }
        if let Err(error) = retire(change, &node.ledger().meta(), &identity).await {
            on_storage_error(&error);
        }
    });
}

async fn wait_until_superseded(
    change: &AddressChange,
    node: &ClusterNode,
    identity: &ClusterIdentity,
    named: &ConfiguredMembers,
) {
    let mut logged = None;
    let membership = node.membership();
    loop {
        // Ask the members that use the addresses in their logs. Such a member's membership
        // supersedes the offline change in two cases: the membership is newer than the change, or
        // the member leads, which shows that the cluster works without the change. Otherwise ignore
        // the member, because the operator may simply have left it out of the change.
        let members = named.survey(identity, &node.ledger().meta()).await.into_iter();
        let superseding =
            members.filter(|member| !member.overrides_addresses).filter_map(|member| {
                member
                    .membership
                    .map(|applied| applied.index())
                    .filter(|index| member.leads || *index > change.base_index)
            });
        match superseding.max() {
            Some(index) if node.ledger().meta().membership_index() >= index => return,
            Some(_) => {}
            None => match membership.record_addresses(&change.nodes, CALL_DEADLINE_DEFAULT).await {
                Ok(()) => return,
                Err(MemberError::NotLeader { .. }) => {}
                Err(error) if logged.as_ref() == Some(&error) => {}
                Err(error) => {
                    tracing::warn!(event = "addresses_not_recorded", %error, "failed to commit the new addresses; will retry");
                    logged = Some(error);
                }
            },
        }
        sleep(PEERS_POLL_INTERVAL).await;
    }
}

/// Switches back to the addresses in the log. `known` is the ledger state that has applied them.
async fn retire(
    change: AddressChange,
    known: &LedgerMeta,
    identity: &ClusterIdentity,
) -> Result<(), StorageError> {
    let data = identity.data().clone();
    let index = known.membership_index();
    let superseded = AddressChange { superseded_index: Some(index), ..change };
    let saved = tokio::task::spawn_blocking(move || superseded.save(data.path())).await;
    saved.map_err(|error| StorageError::Io {
        operation: "save the addresses",
        cause: error.to_string(),
    })??;
    if let Some(applied) = &known.membership {
        identity.confirm_address(applied);
    }
    identity.addresses().set_overrides(Vec::new());
    tracing::info!(
        event = "addresses_recorded",
        log_index = index,
        "using the addresses in the log again"
    );
    Ok(())
}
