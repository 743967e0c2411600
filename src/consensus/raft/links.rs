//! The links to the other members, which follow Raft's membership.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::AsyncRuntime;
use parking_lot::Mutex;

use super::cluster_view::ClusterView;
use crate::peer_link::Peers;
use crate::types::Member;

/// One link per member, created on first use and dropped when the member is removed or moves.
pub(crate) struct Links<P: Peers> {
    peers: P,
    made: Mutex<BTreeMap<(u64, String), P::Link>>,
    /// The effective membership.
    members: Mutex<BTreeMap<u64, Member>>,
}

impl<P: Peers> Links<P> {
    pub(crate) fn new(peers: P) -> Arc<Self> {
        Arc::new(Self { peers, made: Mutex::default(), members: Mutex::default() })
    }

    pub(crate) fn get(&self, node_id: u64, member: &Member) -> P::Link {
        let mut made = self.made.lock();
        let link = made.entry((node_id, self.address(node_id, member)));
        link.or_insert_with_key(|(_, address)| self.peers.link(node_id, address)).clone()
    }

    fn address(&self, node_id: u64, member: &Member) -> String {
        self.peers.moved_to(node_id).unwrap_or_else(|| member.peer_address.clone())
    }

    /// Returns the link to the present address of a member.
    pub(crate) fn current(&self, node_id: u64) -> Option<P::Link> {
        self.members.lock().get(&node_id).map(|member| self.get(node_id, member))
    }

    /// Follows the membership until Raft stops, and drops the links to members that were removed or
    /// moved. Existing clones stay valid, so openraft can finish a replication.
    pub(crate) async fn track_membership<RT: AsyncRuntime>(
        self: Arc<Self>,
        mut cluster: ClusterView<RT>,
    ) {
        loop {
            let membership = cluster.membership();
            *self.members.lock() =
                membership.nodes().map(|(node_id, member)| (*node_id, member.clone())).collect();
            self.made.lock().retain(|(node_id, address), _| {
                membership
                    .get_node(node_id)
                    .is_some_and(|member| self.address(*node_id, member) == *address)
            });
            if !cluster.changed().await {
                return;
            }
        }
    }
}
