//! Results of the digest comparisons: the members that differ from the majority, or the lack of a
//! majority. `repair::digests` runs the comparisons.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::{Mutex, MutexGuard};
use stampede_base::planted;
use stampede_storage::StateDigest;
use stampede_storage::proto::{DivergedMember, LedgerFindings};

use crate::api::PeerError;
use crate::proto::FitnessReport;
use crate::types::Membership;

/// The divergence that this node has detected.
#[derive(Debug, Default)]
pub(crate) struct DivergenceState(Mutex<Findings>);

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Findings {
    /// Members whose ledger differs from the majority's, with the log index at which that was first
    /// seen.
    diverged: BTreeMap<u64, u64>,
    /// The log index at which the voters' ledgers were seen to differ, while no majority agrees.
    undecided_at: Option<u64>,
    /// The voter whose ledger an operator has named, until a round has its digest.
    chosen: Option<u64>,
    /// See [`DivergenceState::has_compared`].
    has_compared: bool,
    /// See [`DivergenceState::sound_at`].
    sound_at: u64,
}

impl DivergenceState {
    fn lock(&self) -> MutexGuard<'_, Findings> {
        self.0.lock()
    }

    /// The log index at which the member's ledger was first seen to differ, if it does.
    pub(crate) fn diverged_at(&self, node_id: u64) -> Option<u64> {
        self.lock().diverged.get(&node_id).copied()
    }

    /// Refuses a candidate whose ledger differs.
    pub(crate) fn check_candidate(&self, node_id: u64) -> Result<(), PeerError> {
        let Some(log_index) = self.diverged_at(node_id) else { return Ok(()) };
        Err(PeerError::Refused(format!(
            "the ledger of node {node_id} differs from the majority's at log index {log_index}"
        )))
    }

    /// All members whose ledger differs.
    pub(crate) fn diverged(&self) -> BTreeSet<u64> {
        self.lock().diverged.keys().copied().collect()
    }

    /// Drops all findings, because a fork explains them.
    pub(crate) fn forget(&self) {
        *self.lock() = Findings::default();
    }

    /// Takes over the findings of the last run. Those about a discarded ledger no longer hold.
    pub(crate) fn restore(&self, me: u64, stored: &LedgerFindings, is_rebuilding: bool) {
        let mut found = self.lock();
        found.diverged = stored.diverged.iter().map(|it| (it.node_id, it.log_index)).collect();
        found.undecided_at = stored.undecided_at.filter(|_| !is_rebuilding);
        found.sound_at = stored.sound_at;
        if is_rebuilding {
            found.diverged.remove(&me);
        }
        log_changes(&Findings::default(), &found);
    }

    pub(crate) fn to_stored(&self) -> LedgerFindings {
        let found = self.lock();
        let member = |(node_id, log_index): (&u64, &u64)| DivergedMember {
            node_id: *node_id,
            log_index: *log_index,
        };
        LedgerFindings {
            diverged: found.diverged.iter().map(member).collect(),
            undecided_at: found.undecided_at,
            sound_at: found.sound_at,
        }
    }

    /// Records that `me` has discarded every ledger that it had before `log_index`.
    pub(crate) fn record_rebuild(&self, me: u64, log_index: u64) {
        let mut found = self.lock();
        found.sound_at = found.sound_at.max(log_index);
        found.diverged.retain(|node_id, at| *node_id != me || *at >= log_index);
    }

    pub(crate) fn undecided_at(&self) -> Option<u64> {
        self.lock().undecided_at
    }

    pub(crate) fn is_undecided(&self) -> bool {
        self.undecided_at().is_some()
    }

    /// Whether the ledger of `me`, this node, is wrong or may be.
    pub(crate) fn doubts(&self, me: u64) -> bool {
        let found = self.lock();
        found.undecided_at.is_some() || found.diverged.contains_key(&me)
    }

    /// Lets the ledger of `node_id` stand in for a majority, if none agrees.
    pub(crate) fn choose(&self, node_id: u64) {
        let mut found = self.lock();
        found.chosen = found.undecided_at.map(|_| node_id);
    }

    /// Whether this node has compared digests since its start. Until then, a lack of findings
    /// proves nothing.
    ///
    /// A round counts if it had the digests of two voters. Any round that this node ran as the
    /// leader counts too, because a leader must be able to repair a member even if no other
    /// responds.
    pub(crate) fn has_compared(&self) -> bool {
        self.lock().has_compared || planted::disables_repair()
    }

    /// Whether the ledger of `me`, this node, is free of doubt and may be copied to another node.
    pub(crate) fn may_copy_ledger(&self, me: u64) -> bool {
        self.has_compared() && !self.doubts(me)
    }

    /// The latest log index at which this node's ledger agreed with the majority's. A finding
    /// against this node from before that index is outdated.
    pub(crate) fn sound_at(&self) -> u64 {
        self.lock().sound_at
    }

    /// Takes over what a peer has found about `me`, and drops an outdated finding about that peer.
    /// A node that lags or is cut off can learn neither from its own comparisons.
    ///
    /// A leader also takes over a disagreement, because a follower may lag too far for the leader's
    /// own comparisons.
    pub(crate) fn record_report(
        &self,
        me: u64,
        report: &FitnessReport,
        is_rebuilding: bool,
        leads: bool,
    ) {
        let mut found = self.lock();
        let before = found.clone();
        found.diverged.retain(|node_id, at| *node_id != report.node_id || *at >= report.sound_at);

        if let Some(at) = report.recipient_diverged_at.filter(|at| *at >= found.sound_at) {
            if is_rebuilding {
                // The finding is about the ledger that this node has discarded.
                found.sound_at = at.saturating_add(1);
            } else {
                found.diverged.entry(me).or_insert(at);
                found.undecided_at = None;
            }
        }

        let are_both_sound = [me, report.node_id].iter().all(|it| !found.diverged.contains_key(it));
        if leads && are_both_sound && report.undecided_at > Some(found.sound_at) {
            found.undecided_at = found.undecided_at.or(report.undecided_at);
        }
        log_changes(&before, &found);
    }

    pub(crate) fn record_round(
        &self,
        me: u64,
        log_index: u64,
        membership: &Membership,
        held: &BTreeMap<u64, StateDigest>,
        leads: bool,
    ) {
        let mut found = self.lock();
        let before = found.clone();
        let is_decided = found.record_round(log_index, &membership.voter_ids().collect(), held);
        if is_decided && !found.diverged.contains_key(&me) {
            found.sound_at = found.sound_at.max(log_index);
        }
        found.has_compared |=
            leads || membership.voter_ids().filter(|voter| held.contains_key(voter)).count() > 1;
        // A removed member will never respond again, so forget it.
        found.diverged.retain(|node_id, _| membership.get_node(node_id).is_some());
        log_changes(&before, &found);
    }
}

impl Findings {
    /// Records the members' digests at one log index. A member that did not respond keeps its
    /// previous state. Returns whether the right digest is known.
    fn record_round(
        &mut self,
        log_index: u64,
        voters: &BTreeSet<u64>,
        held: &BTreeMap<u64, StateDigest>,
    ) -> bool {
        let holders = |digest: &StateDigest| {
            voters.iter().filter(|voter| held.get(voter) == Some(digest)).count()
        };
        // Look for a digest shared by a majority of the voters.
        let agreed = held.values().find(|digest| holders(digest) > voters.len() / 2);
        if let Some(right) = agreed.or_else(|| held.get(&self.chosen?)) {
            // A slow round can end after a later one has found a disagreement.
            self.undecided_at.take_if(|at| *at <= log_index);
            self.chosen = None;
            for (node_id, digest) in held {
                if digest == right {
                    // A slow round can end after a peer has reported a later divergence.
                    self.diverged.retain(|other, at| other != node_id || *at > log_index);
                } else {
                    self.diverged.entry(*node_id).or_insert(log_index);
                }
            }
            return true;
        }
        let mut others = held
            .iter()
            .filter(|(node_id, _)| voters.contains(node_id) && !self.diverged.contains_key(node_id))
            .map(|(_, digest)| digest);
        let first = others.next();
        if others.any(|digest| Some(digest) != first) {
            self.undecided_at.get_or_insert(log_index);
        }
        false
    }
}

/// Logs one line for each change.
fn log_changes(before: &Findings, now: &Findings) {
    for (member, log_index) in
        now.diverged.iter().filter(|(member, _)| !before.diverged.contains_key(member))
    {
        tracing::error!(
            event = "ledger_differs",
            member,
            log_index,
            "a member's ledger differs from the majority's: it serves no requests"
        );
    }
    for member in before.diverged.keys().filter(|member| !now.diverged.contains_key(member)) {
        tracing::info!(
            event = "ledger_agrees",
            member,
            "a diverged member agrees with the majority again, or was removed"
        );
    }
    if now.undecided_at.is_some() && before.undecided_at.is_none() {
        tracing::error!(
            event = "ledgers_disagree",
            "the voters' ledgers differ and no majority agrees: this node serves no requests"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a round in which voters 1, 2, … report one letter each as their digest. A space means
    /// no response.
    fn round(found: &mut Findings, log_index: u64, held: &str) {
        let digest = |letter: char| StateDigest([u64::from(letter), 0, 0, 0]);
        let reported = (1..).zip(held.chars()).filter(|(_, letter)| *letter != ' ');
        found.record_round(
            log_index,
            &(1..).take(held.len()).collect(),
            &reported.map(|(node, letter)| (node, digest(letter))).collect(),
        );
    }

    fn after(rounds: &[&str]) -> (Vec<u64>, bool) {
        let mut found = Findings::default();
        (1..).zip(rounds).for_each(|(log_index, held)| round(&mut found, log_index, held));
        (found.diverged.into_keys().collect(), found.undecided_at.is_some())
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
    fn finding_ends_with_the_rebuild_of_its_ledger() {
        let peer = DivergenceState::default();
        round(&mut peer.lock(), 7, "aab");
        let finding =
            FitnessReport { node_id: 1, recipient_diverged_at: Some(7), ..Default::default() };

        let rebuilt = DivergenceState::default();
        rebuilt.record_report(3, &finding, true, false);
        rebuilt.record_report(3, &finding, false, false);
        assert_eq!(rebuilt.diverged_at(3), None);

        for (sound_at, expected) in [(7, Some(7)), (rebuilt.sound_at(), None)] {
            let report = FitnessReport { node_id: 3, sound_at, ..Default::default() };
            peer.record_report(1, &report, false, false);
            assert_eq!(peer.diverged_at(3), expected);
        }
    }

    #[test]
    fn digest_of_a_learner_makes_no_disagreement() {
        let held = [(1, StateDigest([1; 4])), (4, StateDigest([2; 4]))].into();
        let mut found = Findings::default();
        found.record_round(7, &[1, 2, 3].into(), &held);
        assert_eq!(found, Findings::default());
    }

    #[test]
    fn chosen_ledger_decides_once_and_never_against_a_majority() {
        for (held, diverged) in [("ab ", 2), ("abb", 1)] {
            let state = DivergenceState::default();
            round(&mut state.lock(), 7, "ab ");
            state.choose(1);
            round(&mut state.lock(), 7, held);

            assert_eq!(state.diverged(), [diverged].into());
            assert_eq!((state.undecided_at(), state.lock().chosen), (None, None));
        }
    }

    #[test]
    fn leader_takes_over_a_disagreement_after_its_last_agreement() {
        for (undecided_at, leads, expected) in
            [(8, true, true), (7, true, false), (8, false, false)]
        {
            let state = DivergenceState::default();
            state.lock().sound_at = 7;
            let undecided_at = Some(undecided_at);
            let report = FitnessReport { node_id: 2, undecided_at, ..Default::default() };
            state.record_report(1, &report, false, leads);
            assert_eq!(state.doubts(1), expected);
        }
    }

    #[test]
    fn reported_index_is_from_the_first_differing_round() {
        let mut found = Findings::default();
        (7..9).for_each(|log_index| round(&mut found, log_index, "aab"));
        assert_eq!(found.diverged, BTreeMap::from([(3, 7)]));
    }
}
