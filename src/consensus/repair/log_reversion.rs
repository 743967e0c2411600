//! Detection of log reversion: a follower has lost entries that it acknowledged.
//!
//! This happens when a node starts on an older copy of its disk, or when its disk lies about syncs.
//! The follower cannot detect it alone, and could vote for a candidate that lacks entries committed
//! with its acknowledgement. So the leader sends the follower's match index with each append, and a
//! follower that lacks any entry up to that index stops for a repair. Only after it has restarted
//! in repair does the follower report the conflict, which makes the leader's openraft replicate the
//! entries again.
//!
//! A leader that was elected while the follower was down knows no match index for it. The
//! progress records cover that case (`replica::gate`).

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// For each peer, a term in which this node was the leader, and the peer's match index in that
/// term.
#[derive(Default)]
pub(crate) struct MatchIndexes(Mutex<BTreeMap<u64, (u64, Option<u64>)>>);

impl MatchIndexes {
    /// Records the match index from a heartbeat: openraft sets a heartbeat's previous entry to the
    /// last one that the peer has acknowledged.
    pub(crate) fn record_heartbeat(&self, peer: u64, term: u64, previous: Option<u64>) {
        self.0.lock().insert(peer, (term, previous));
    }

    /// The peer's match index in `term`. Entries acknowledged in another term may have been
    /// overwritten since.
    pub(crate) fn get(&self, peer: u64, term: u64) -> Option<u64> {
        let known = self.0.lock();
        let (recorded_term, match_index) = *known.get(&peer)?;
        if recorded_term == term { match_index } else { None }
    }
}

/// Returns an error message if this follower has lost an entry that it acknowledged. `conflict` is
/// the index of an entry that it lacks. `match_index` is the last index that it acknowledged,
/// according to the leader.
pub(crate) fn reversion_error(conflict: u64, match_index: Option<u64>) -> Option<String> {
    let acknowledged = match_index.filter(|index| conflict <= *index)?;
    Some(format!(
        "this node acknowledged the log up to index {acknowledged} but lacks entry {conflict}: \
         its data directory is an older copy, or its disk lost synced writes"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reversion_needs_a_missing_entry_acknowledged_in_this_term() {
        let known = MatchIndexes::default();
        known.record_heartbeat(2, 5, Some(40));
        let has_gone_back =
            |peer, term, conflict| reversion_error(conflict, known.get(peer, term)).is_some();
        assert!(has_gone_back(2, 5, 40) && has_gone_back(2, 5, 0));
        assert!(!has_gone_back(2, 5, 41) && !has_gone_back(2, 6, 40) && !has_gone_back(3, 5, 0));
    }
}
