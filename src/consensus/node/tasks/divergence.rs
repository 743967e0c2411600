//! Replica divergence detection (G8 in `docs/guarantees.md`).
//!
//! Each member periodically asks all others for their state digest at its own applied index. The
//! digest of a majority of the voters is taken as correct. A node with a different digest takes
//! itself out of service: it rejects reads and commands, and steps down if it is the leader. It
//! still replicates the log and votes, which need no ledger, so divergence never costs the cluster
//! its quorum, and at most a minority is ever out of service. If no majority agrees, the correct
//! ledger is unknown: all nodes keep serving, and all report it.
//!
//! This check misses a corrupt record that has not been modified since (see `storage::digest`);
//! `check invariants` reads every record. A diverged node that restarts is out of service again
//! from its first round of responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::type_config::TypeConfigExt;
use parking_lot::{Mutex, MutexGuard};

use super::disk_stall::most_up_to_date_voter;
use crate::consensus::node::Node;
use crate::consensus::peer_link::{PeerLink, Peers};
use crate::consensus::types::{Member, Membership, TypeConfig};
use crate::limits;
use crate::proto::raft::DigestRequest;
use crate::storage::{LedgerStore, LogStore, StateDigest};

/// The divergence that this node has detected.
#[derive(Debug, Default)]
pub(crate) struct DivergenceState(Mutex<Findings>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Findings {
    /// Members whose ledger differs from the majority's, with the log index at which that was first
    /// seen.
    diverged: BTreeMap<u64, u64>,
    /// The ledgers differ and no majority agrees.
    is_undecided: bool,
}

impl DivergenceState {
    fn lock(&self) -> MutexGuard<'_, Findings> {
        self.0.lock()
    }

    /// The log index at which the member's ledger was first seen to differ, if it does.
    pub(crate) fn diverged_at(&self, node_id: u64) -> Option<u64> {
        self.lock().diverged.get(&node_id).copied()
    }

    /// All members whose ledger differs.
    pub(crate) fn diverged(&self) -> BTreeSet<u64> {
        self.lock().diverged.keys().copied().collect()
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.lock().is_undecided
    }

    fn record_round(&self, log_index: u64, membership: &Membership, held: &BTreeMap<u64, StateDigest>) {
        let mut found = self.lock();
        let before = found.clone();
        found.record_round(log_index, &membership.voter_ids().collect(), held);
        // A removed member will never respond again, so forget it.
        found.diverged.retain(|node_id, _| membership.get_node(node_id).is_some());
        log_changes(&before, &found);
    }
}

impl Findings {
    /// Records the members' digests at one log index. A member that did not respond keeps its
    /// previous state.
    fn record_round(&mut self, log_index: u64, voters: &BTreeSet<u64>, held: &BTreeMap<u64, StateDigest>) {
        let holders = |digest: &StateDigest| voters.iter().filter(|voter| held.get(voter) == Some(digest)).count();
        // Look for a digest shared by a majority of the voters.
        if let Some(right) = held.values().find(|digest| holders(digest) > voters.len() / 2) {
            self.is_undecided = false;
            for (node_id, digest) in held {
                if digest == right {
                    self.diverged.remove(node_id);
                } else {
                    self.diverged.entry(*node_id).or_insert(log_index);
                }
            }
            return;
        }
        let mut others = held.iter().filter(|(node_id, _)| !self.diverged.contains_key(node_id)).map(|(_, digest)| digest);
        let first = others.next();
        self.is_undecided |= others.any(|digest| Some(digest) != first);
    }
}

/// Logs one line for each change.
fn log_changes(before: &Findings, now: &Findings) {
    for (member, log_index) in now.diverged.iter().filter(|(member, _)| !before.diverged.contains_key(member)) {
        tracing::error!(
            event = "ledger_differs",
            member,
            log_index,
            "a member's ledger differs from the majority's: it serves no requests"
        );
    }
    for member in before.diverged.keys().filter(|member| !now.diverged.contains_key(member)) {
        tracing::info!(event = "ledger_agrees", member, "a diverged member agrees with the majority again, or was removed");
    }
    if now.is_undecided && !before.is_undecided {
        tracing::error!(event = "ledgers_disagree", "the members' ledgers differ and no majority agrees");
    }
}

/// Runs until the node stops.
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
            compare_digests(&node).await;
        }
        let term = node.leadership().my_term().filter(|term| node.ledger_differs() && handed_over_in != Some(*term));
        let to = most_up_to_date_voter(&node.inner.raft.metrics().borrow_watched(), |voter| {
            node.inner.divergence.diverged_at(voter).is_none()
        });
        if let Some((term, to)) = term.zip(to) {
            tracing::warn!(event = "ledger_hand_over", term, to, "leader's ledger differs from the majority's: stepping down");
            // At most once per term: openraft cannot undo a transfer within the term.
            handed_over_in = Some(term);
            if node.inner.raft.trigger().transfer_leader(to).await.is_err() {
                return;
            }
        }
        TypeConfig::<RT>::sleep(limits::DISK_POLL_INTERVAL).await;
    }
}

/// Runs one round: compares all members' digests at this node's applied index.
async fn compare_digests<RT, L, S, P>(node: &Node<RT, L, S, P>)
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
        let (node_id, link) = (*node_id, node.inner.links.get(*node_id, member));
        async move {
            // A member that lags, is down or runs an older version is skipped in this round.
            let told =
                link.digest(DigestRequest { log_index }, node.inner.settings.scaled(limits::DIGEST_TIMEOUT)).await.ok()?;
            let digest = <[u8; 32]>::try_from(told.digest.as_ref()).ok()?;
            Some((node_id, StateDigest::from_bytes(digest)))
        }
    };
    let told = join_all(membership.nodes().filter(|(node_id, _)| **node_id != me).map(ask)).await;
    let held = told.into_iter().flatten().chain([(me, own.digest)]).collect();
    node.inner.divergence.record_round(log_index, &membership, &held);
    if node.ledger_differs() {
        // Requests that are already admitted would be served from the diverged ledger.
        node.inner.proposer.abort_waiters();
        node.inner.reads.abort_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a round in which voters 1, 2, … report one letter each as their digest. A space means
    /// no response.
    fn round(found: &mut Findings, log_index: u64, held: &str) {
        let digest = |letter: char| StateDigest([u64::from(letter), 0, 0, 0]);
        let told = (1..).zip(held.chars()).filter(|(_, letter)| *letter != ' ');
        found.record_round(
            log_index,
            &(1..).take(held.len()).collect(),
            &told.map(|(node, letter)| (node, digest(letter))).collect(),
        );
    }

    fn after(rounds: &[&str]) -> (Vec<u64>, bool) {
        let mut found = Findings::default();
        (1..).zip(rounds).for_each(|(log_index, held)| round(&mut found, log_index, held));
        (found.diverged.into_keys().collect(), found.is_undecided)
    }

    #[test]
    fn only_a_member_that_differs_from_a_majority_is_diverged() {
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
            // A member keeps its state if it does not respond, or if there is no majority.
            (&["aab", "aa "], &[3], false),
            (&["aab", " ab"], &[3], false),
            (&["aab", "aaa"], &[], false),
            (&["ab ", "a  "], &[], true),
            (&["ab ", "abb"], &[1], false),
        ];
        for (rounds, diverged, is_undecided) in table {
            assert_eq!(after(rounds), (diverged.to_vec(), is_undecided), "{rounds:?}");
        }
    }

    #[test]
    fn reported_index_is_from_the_first_differing_round() {
        let mut found = Findings::default();
        (7..9).for_each(|log_index| round(&mut found, log_index, "aab"));
        assert_eq!(found.diverged, BTreeMap::from([(3, 7)]));
    }
}
