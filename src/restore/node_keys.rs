//! Revocation of removed nodes' keys, which a restore would otherwise make valid again.
//!
//! The log has no revocation for such a key, so there is no command to repeat. The ledger derives
//! the refusal from the recorded keys and the membership. So this module replays the discarded
//! changes of keys and members on the kept state, and revokes each key that ends up refused.

use std::collections::BTreeMap;

use stampede_domain::access::AccessChange;
use stampede_domain::access::node_keys::{NodeKeyChange, NodeKeys};
use stampede_domain::cluster::ClusterCommand;
use stampede_domain::{LedgerTime, Outcome};
use stampede_storage::audit::AuditBody;
use stampede_storage::proto::MemberNode;

#[derive(Debug)]
enum Step {
    Presented(NodeKeyChange),
    Members(Vec<u64>),
    Restored,
}

/// The discarded steps, sorted by cluster id and log index because sources are read in any order.
#[derive(Debug, Default)]
pub(super) struct DiscardedKeyHistory(BTreeMap<String, BTreeMap<u64, Step>>);

impl DiscardedKeyHistory {
    pub(super) fn note(&mut self, cluster_id: &str, index: u64, body: &AuditBody) {
        let step = match body {
            AuditBody::Membership(membership) => Step::Members(ids(&membership.nodes)),
            AuditBody::Commands { batch, commands, .. } => {
                if let Some(ClusterCommand::ChangeAccess { change, .. }) = batch.cluster
                    && let AccessChange::NodeKey(change) = change
                {
                    // A change without `presented_by` is an explicit revocation. Skip it, because
                    // `Evidence` collects those.
                    let Some(_) = change.presented_by else { return };
                    Step::Presented(change)
                } else if commands.iter().any(|it| it.reply.outcome == Outcome::RestoreRecorded) {
                    Step::Restored
                } else {
                    return;
                }
            }
            AuditBody::Blank => return,
        };
        self.0.entry(cluster_id.to_owned()).or_default().insert(index, step);
    }

    /// Returns a revocation for each key that a discarded history refuses and the kept state does
    /// not.
    pub(super) fn revocations(
        &self,
        kept: &NodeKeys,
        kept_members: &[MemberNode],
    ) -> Vec<ClusterCommand> {
        let kept_members = ids(kept_members);
        let mut refused = BTreeMap::new();
        for steps in self.0.values() {
            let mut keys = kept.clone();
            let mut members = &kept_members;
            for step in steps.values() {
                match step {
                    // Time 0 keeps `apply` from dropping expired keys.
                    Step::Presented(change) => keys.apply(*change, LedgerTime(0)),
                    Step::Members(node_ids) => members = node_ids,
                    Step::Restored => keys.forget_members(),
                }
                keys.settle(members);
            }
            refused.extend(
                keys.0
                    .into_iter()
                    .filter(|(public_key, key)| key.is_refused && !kept.is_refused(public_key)),
            );
        }
        let revocations = refused.into_iter().map(|(public_key, key)| {
            let change =
                NodeKeyChange { public_key, expires_at: key.expires_at, presented_by: None };
            ClusterCommand::ChangeAccess { change: AccessChange::NodeKey(change), caller: None }
        });
        revocations.collect()
    }
}

fn ids(members: &[MemberNode]) -> Vec<u64> {
    members.iter().map(|member| member.node_id).collect()
}

#[cfg(test)]
mod tests {
    use stampede_storage::{CommandBatch, Membership};

    use super::*;

    fn change(presented_by: Option<u64>, key: u8) -> NodeKeyChange {
        NodeKeyChange { public_key: [key; 32], expires_at: LedgerTime(100), presented_by }
    }

    fn command(presented_by: Option<u64>, key: u8) -> ClusterCommand {
        ClusterCommand::ChangeAccess {
            change: AccessChange::NodeKey(change(presented_by, key)),
            caller: None,
        }
    }

    fn nodes(ids: &[u64]) -> Vec<MemberNode> {
        ids.iter().map(|id| MemberNode { node_id: *id, ..MemberNode::default() }).collect()
    }

    #[test]
    fn discarded_removal_is_repeated_as_revocations_of_the_keys_that_it_refused() {
        let presents = |node_id, key| {
            let batch = CommandBatch::of_cluster(LedgerTime(1), command(Some(node_id), key));
            AuditBody::Commands { batch, commands: Vec::new(), cluster: None }
        };
        let members = |ids: &[u64]| {
            AuditBody::Membership(Membership { voter_sets: Vec::new(), nodes: nodes(ids) })
        };
        let mut kept = NodeKeys::default();
        for (node_id, key) in [(Some(1), 1), (Some(2), 2), (Some(3), 3), (None, 9)] {
            kept.apply(change(node_id, key), LedgerTime(1));
        }
        let replaced = || vec![members(&[1, 2, 3, 4]), presents(4, 3), members(&[1, 2, 4])];
        let table: [(Vec<AuditBody>, &[u8]); 5] = [
            (vec![presents(3, 4)], &[]),
            (vec![members(&[1, 2])], &[3]),
            (vec![presents(3, 4), members(&[1, 2])], &[3, 4]),
            (replaced(), &[]),
            (replaced().into_iter().chain([presents(4, 5)]).collect(), &[3]),
        ];
        for (discarded, expected) in table {
            let mut history = DiscardedKeyHistory::default();
            discarded
                .iter()
                .enumerate()
                .rev()
                .for_each(|(index, body)| history.note("old", index as u64, body));
            let expected: Vec<_> = expected.iter().map(|key| command(None, *key)).collect();
            assert_eq!(history.revocations(&kept, &nodes(&[1, 2, 3])), expected, "{history:?}");
        }
    }
}
