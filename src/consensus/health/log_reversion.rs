//! A follower whose log has gone back: it was started on an older copy of its disk, or its disk lies about syncs.
//!
//! It cannot know that, and would vote for a candidate that lacks what was committed with its help. Its leader knows what it has
//! acknowledged, and tells with each append; who then lacks any of that ends. The leader's consensus never hears of the conflict, which
//! openraft takes for impossible. A leader that was elected while the follower was away knows nothing, and fills its log up.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::storage::StorageError;

/// By peer: a term in which this node led, and the peer's match index in it.
#[derive(Default)]
pub(crate) struct MatchIndexes(Mutex<BTreeMap<u64, (u64, Option<u64>)>>);

impl MatchIndexes {
    /// openraft's heartbeats follow the last entry that the peer has acknowledged.
    pub(crate) fn heartbeat(&self, peer: u64, term: u64, previous: Option<u64>) {
        self.0.lock().insert(peer, (term, previous));
    }

    /// What was acknowledged in another term may have been overwritten since.
    pub(crate) fn of(&self, peer: u64, term: u64) -> Option<u64> {
        let known = self.0.lock();
        known.get(&peer).filter(|(of_term, _)| *of_term == term)?.1
    }
}

/// Of a follower that lacks the leader's entry at `conflict`, after it was told its `match_index`.
pub(crate) fn reverted(conflict: u64, match_index: Option<u64>) -> Option<StorageError> {
    let acknowledged = match_index.filter(|index| conflict <= *index)?;
    Some(StorageError::Unusable(format!(
        "this node has acknowledged the log up to {acknowledged}, and lacks entry {conflict}: its data directory is an older copy, or its \
         disk has lost what was synced"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_lacks_what_it_acknowledged_in_this_term_has_gone_back() {
        let known = MatchIndexes::default();
        known.heartbeat(2, 5, Some(40));
        let has_gone_back = |peer, term, conflict| reverted(conflict, known.of(peer, term)).is_some();
        assert!(has_gone_back(2, 5, 40) && has_gone_back(2, 5, 0));
        assert!(!has_gone_back(2, 5, 41) && !has_gone_back(2, 6, 40) && !has_gone_back(3, 5, 0));
    }
}
