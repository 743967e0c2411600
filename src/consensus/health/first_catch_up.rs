//! A node's first catch-up after its start.
//!
//! Until a node has caught up once, its ledger may be empty or arbitrarily old, even if it lacks
//! only a few entries. Its API keys, revocations and feature level may then all be out of date.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The term and the index of an entry.
type Position = (u64, u64);

#[derive(Default)]
pub(crate) struct FirstCatchUp {
    /// The first commit position that a leader reported. The target is fixed, because under load a
    /// node never reaches the latest commit position.
    target: OnceLock<Position>,
    is_done: AtomicBool,
}

impl FirstCatchUp {
    pub(crate) fn note_commit(&self, committed: Position) {
        self.target.get_or_init(|| committed);
    }

    pub(super) fn note_applied(&self, applied: Position, leader_term: u64) {
        // If no leader has reported a commit position yet, the node is caught up once it applies
        // any entry of the leader's term. Such an entry follows all that earlier leaders committed.
        let target = self.target.get().copied().unwrap_or((leader_term, 0));
        if applied >= target {
            self.is_done.store(true, Ordering::Release);
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follower_must_apply_the_first_reported_commit() {
        let catch_up = FirstCatchUp::default();
        catch_up.note_commit((2, 290));
        catch_up.note_commit((2, 400));
        catch_up.note_applied((2, 289), 2);
        assert!(!catch_up.is_done());
        catch_up.note_applied((2, 290), 2);
        assert!(catch_up.is_done());
    }

    #[test]
    fn node_without_a_reported_commit_must_apply_an_entry_of_the_current_term() {
        let catch_up = FirstCatchUp::default();
        catch_up.note_applied((4, 368), 5);
        assert!(!catch_up.is_done());
        catch_up.note_applied((5, 369), 5);
        assert!(catch_up.is_done());
    }
}
