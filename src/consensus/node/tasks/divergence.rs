//! Whether the members hold the same ledger (G8): each asks all others, again and again, for their state digest as of the log index
//! that it has applied itself.
//!
//! What more than half of the voters hold is right. A node that holds something else takes itself out: it answers no reads, takes no
//! commands, and hands its office over. It goes on keeping the log and voting, which need no ledger, so that whatever happens to
//! ledgers costs no cluster its majority: at most a minority is ever out. Where no majority holds the same, nobody knows who is
//! right: all go on, and all say so.
//!
//! Not found here: a damaged record that nothing has changed since (`storage::digest`; `check invariants` reads all). A
//! node that starts again is out from its first answers on.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use parking_lot::{Mutex, MutexGuard};

use super::disk_stall::furthest_other;
use crate::consensus::node::Node;
use crate::consensus::peer_link::{PeerLink, Peers};
use crate::consensus::types::{Member, Membership, TypeConfig};
use crate::limits;
use crate::proto::raft::DigestRequest;
use crate::storage::{LedgerStore, LogStore, StateDigest};

/// What this node has found.
#[derive(Debug, Default)]
pub(crate) struct Ledgers(Mutex<Found>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Found {
    /// Members that hold another ledger than more than half of the voters, and the log index as of which that was first seen.
    odd: BTreeMap<u64, u64>,
    /// Some hold different ones, and no majority holds the same.
    is_undecided: bool,
}

impl Ledgers {
    fn lock(&self) -> MutexGuard<'_, Found> {
        self.0.lock()
    }

    /// The log index as of which that member was first seen to hold another ledger than most voters, if it does.
    pub(crate) fn differs(&self, node_id: u64) -> Option<u64> {
        self.lock().odd.get(&node_id).copied()
    }

    /// All members that do.
    pub(crate) fn odd(&self) -> BTreeSet<u64> {
        self.lock().odd.keys().copied().collect()
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.lock().is_undecided
    }

    fn take(&self, log_index: u64, membership: &Membership, held: &BTreeMap<u64, StateDigest>) {
        let mut found = self.lock();
        let before = found.clone();
        found.take(log_index, &membership.voter_ids().collect(), held);
        // Who was removed will not answer any more.
        found.odd.retain(|node_id, _| membership.get_node(node_id).is_some());
        tell(&before, &found);
    }
}

impl Found {
    /// What members hold as of one log index. Who did not answer is what it was.
    fn take(&mut self, log_index: u64, voters: &BTreeSet<u64>, held: &BTreeMap<u64, StateDigest>) {
        let holders = |digest: &StateDigest| voters.iter().filter(|voter| held.get(voter) == Some(digest)).count();
        // A majority is more than half of them.
        if let Some(right) = held.values().find(|digest| holders(digest) > voters.len() / 2) {
            self.is_undecided = false;
            for (node_id, digest) in held {
                if digest == right {
                    self.odd.remove(node_id);
                } else {
                    self.odd.entry(*node_id).or_insert(log_index);
                }
            }
            return;
        }
        let mut others = held.iter().filter(|(node_id, _)| !self.odd.contains_key(node_id)).map(|(_, digest)| digest);
        let first = others.next();
        self.is_undecided |= others.any(|digest| Some(digest) != first);
    }
}

/// One line for each change.
fn tell(before: &Found, now: &Found) {
    for (member, log_index) in now.odd.iter().filter(|(member, _)| !before.odd.contains_key(member)) {
        tracing::error!(
            event = "ledger_differs",
            member,
            log_index,
            "a member holds another ledger than most: it serves nobody"
        );
    }
    for member in before.odd.keys().filter(|member| !now.odd.contains_key(member)) {
        tracing::info!(event = "ledger_agrees", member, "a member holds the same ledger as most again, or is none any more");
    }
    if now.is_undecided && !before.is_undecided {
        tracing::error!(event = "ledgers_disagree", "members hold different ledgers, and no majority holds the same");
    }
}

/// Until the node stops.
pub(crate) async fn run<RT, L, S, P>(node: Node<RT, L, S, P>)
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let mut next_round = TypeConfig::<RT>::now();
    let mut handed_over_in = None;
    while !node.inner.stopped.load(Ordering::Acquire) {
        if TypeConfig::<RT>::now() >= next_round {
            next_round = TypeConfig::<RT>::now() + limits::DIGEST_INTERVAL;
            compare(&node).await;
        }
        let term = node.leadership().my_term().filter(|term| node.ledger_differs() && handed_over_in != Some(*term));
        let to =
            furthest_other(&node.inner.raft.metrics().borrow_watched(), |voter| node.inner.ledgers.differs(voter).is_none());
        if let Some((term, to)) = term.zip(to) {
            tracing::warn!(event = "ledger_hand_over", term, to, "this leader holds another ledger than most: it steps down");
            // Once a term: openraft takes it back in none.
            handed_over_in = Some(term);
            if node.inner.raft.trigger().transfer_leader(to).await.is_err() {
                return;
            }
        }
        TypeConfig::<RT>::sleep(limits::DISK_LOOK_INTERVAL).await;
    }
}

/// One round: what all members hold as of what this one has applied.
async fn compare<RT, L, S, P>(node: &Node<RT, L, S, P>)
where
    RT: AsyncRuntime,
    L: LogStore,
    S: LedgerStore,
    P: Peers,
    P::Link: PeerLink<Snapshot = S::Snapshot>,
{
    let (me, own) = (node.inner.settings.node_id, node.inner.ledger.meta());
    let Some(log_index) = own.applied.map(|applied| applied.index) else { return };
    let membership = node.inner.raft.server_metrics().borrow_watched().membership_config.membership().clone();
    let ask = |(node_id, member): (&u64, &Member)| {
        let (node_id, link) = (*node_id, node.inner.links.to(*node_id, member));
        async move {
            // One that is behind, away, or of an older version has no say this time.
            let told = link.digest(DigestRequest { log_index }, limits::DIGEST_WITHIN).await.ok()?;
            let digest = <[u8; 32]>::try_from(told.digest.as_ref()).ok()?;
            Some((node_id, StateDigest::from_bytes(digest)))
        }
    };
    let told = join_all(membership.nodes().filter(|(node_id, _)| **node_id != me).map(ask)).await;
    let held = told.into_iter().flatten().chain([(me, own.digest)]).collect();
    node.inner.ledgers.take(log_index, &membership, &held);
    if node.ledger_differs() {
        // Who was let in before would be answered from this ledger.
        node.inner.proposer.turn_away();
        node.inner.reads.turn_away();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What voters 1, 2, … hold, by a letter; a space for one that did not answer.
    fn round(found: &mut Found, log_index: u64, held: &str) {
        let digest = |letter: char| StateDigest([u64::from(letter), 0, 0, 0]);
        let told = (1..).zip(held.chars()).filter(|(_, letter)| *letter != ' ');
        found.take(log_index, &(1..).take(held.len()).collect(), &told.map(|(node, letter)| (node, digest(letter))).collect());
    }

    fn after(rounds: &[&str]) -> (Vec<u64>, bool) {
        let mut found = Found::default();
        (1..).zip(rounds).for_each(|(log_index, held)| round(&mut found, log_index, held));
        (found.odd.into_keys().collect(), found.is_undecided)
    }

    #[test]
    fn who_differs_from_more_than_half_of_the_voters_is_odd_and_nobody_else_ever_is() {
        let table: [(&[&str], &[u64], bool); 14] = [
            (&["aaa"], &[], false),
            (&["aab"], &[3], false),
            (&["baa"], &[1], false),
            (&["abc"], &[], true),
            (&["ab "], &[], true),
            (&["a  "], &[], false),
            (&["aabbb"], &[1, 2], false),
            (&["aabbc"], &[], true),
            (&["ab"], &[], true),
            // Who is silent stays what it was, and so does who no longer finds a majority.
            (&["aab", "aa "], &[3], false),
            (&["aab", " ab"], &[3], false),
            (&["aab", "aaa"], &[], false),
            (&["ab ", "a  "], &[], true),
            (&["ab ", "abb"], &[1], false),
        ];
        for (rounds, odd, is_undecided) in table {
            assert_eq!(after(rounds), (odd.to_vec(), is_undecided), "{rounds:?}");
        }
    }

    #[test]
    fn the_log_index_is_that_of_the_first_round_in_which_it_differed() {
        let mut found = Found::default();
        (7..9).for_each(|log_index| round(&mut found, log_index, "aab"));
        assert_eq!(found.odd, BTreeMap::from([(3, 7)]));
    }
}
