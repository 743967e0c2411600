//! Snapshot and purge policy, as pure functions of the log's size.
//!
//! All members have the same log, so they would reach a limit together, and flush and hash at the
//! same moment. To avoid that, the members take turns by the wall clock. In its turn, a member
//! takes its snapshot early, at a percentage of the limit that depends on its rank. A member that
//! reaches the full limit does not wait for its turn.

use super::log_sizes::LogSizes;
use crate::api::{LogBudget, NodeSettings};
use crate::limits;

/// The inputs that decide whether it is this node's turn to take a snapshot.
#[derive(Clone, Copy)]
pub(crate) struct Turn {
    /// The number of members with a lower id.
    pub(crate) rank: u64,
    pub(crate) members: u64,
    pub(crate) now_ms: u64,
}

impl Turn {
    /// Returns the percentage of a limit that the log must reach for a snapshot to be due now.
    fn due_percent(self) -> u64 {
        let is_mine =
            (self.now_ms / limits::SNAPSHOT_TURN_MS).checked_rem(self.members) == Some(self.rank);
        if is_mine && self.now_ms % limits::SNAPSHOT_TURN_MS < limits::SNAPSHOT_TURN_START_MS {
            limits::SNAPSHOT_EARLY_PERCENT
                .saturating_sub(self.rank * limits::SNAPSHOT_EARLY_PERCENT_STEP)
        } else {
            100
        }
    }
}

/// How far the log is purged, covered by the newest snapshot, and applied. Each field is the index
/// after the last such entry.
#[derive(Clone, Copy)]
pub(crate) struct LogEnds {
    pub(crate) purged: u64,
    pub(crate) snapshot: u64,
    pub(crate) applied: u64,
}

pub(crate) struct Policy {
    snapshot_after_entries: u64,
    kept_entries: u64,
    budget: LogBudget,
}

impl Policy {
    pub(crate) fn new(settings: &NodeSettings, budget: LogBudget, is_disk_low: bool) -> Self {
        let divisor = if is_disk_low { limits::LOW_DISK_LOG_DIVISOR } else { 1 };
        let budget = LogBudget {
            snapshot_after_bytes: budget.snapshot_after_bytes / divisor,
            kept_bytes: budget.kept_bytes / divisor,
            catch_up_bytes: budget.catch_up_bytes / divisor,
        };
        Self {
            snapshot_after_entries: settings.snapshot_after_entries,
            kept_entries: settings.entries_kept_after_snapshot,
            budget,
        }
    }

    pub(crate) fn is_snapshot_due(&self, sizes: &LogSizes, ends: LogEnds, turn: Turn) -> bool {
        let reaches = |used: u64, limit: u64| {
            used > 0 && used >= limit.saturating_mul(turn.due_percent()).div_ceil(100)
        };
        reaches(ends.applied.saturating_sub(ends.snapshot), self.snapshot_after_entries)
            || reaches(sizes.bytes(ends.snapshot..ends.applied), self.budget.snapshot_after_bytes)
    }

    /// The oldest entry that may be kept for a node that is catching up.
    pub(crate) fn oldest_for_catch_up(&self, sizes: &LogSizes, ends: LogEnds) -> u64 {
        sizes
            .index_before(ends.snapshot, self.budget.catch_up_bytes)
            .min(self.kept_from(sizes, ends))
    }

    /// Returns the last entry to purge now, if any. `needed` is the oldest entry that a node still
    /// needs to catch up.
    pub(crate) fn purge_through(
        &self,
        sizes: &LogSizes,
        ends: LogEnds,
        needed: Option<u64>,
    ) -> Option<u64> {
        let kept_from = self.kept_from(sizes, ends);
        let end = match needed.filter(|needed| *needed < kept_from) {
            // Each purge starts a compaction of the store. So the entries that a catching-up node
            // no longer needs are purged only in large steps.
            Some(needed) if sizes.bytes(ends.purged..needed) < self.budget.snapshot_after_bytes => {
                return None;
            }
            Some(needed) => needed,
            None => kept_from,
        };
        (end > ends.purged).then(|| end - 1)
    }

    fn kept_from(&self, sizes: &LogSizes, ends: LogEnds) -> u64 {
        sizes
            .index_before(ends.snapshot, self.budget.kept_bytes)
            .max(ends.snapshot.saturating_sub(self.kept_entries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates ten minutes with the default limits. Each entry stands for 100 ms of load at
    /// 60,000 orders a second.
    #[test]
    fn under_full_load_members_take_turns_and_keep_thirty_seconds_of_log() {
        let policy = Policy {
            snapshot_after_entries: 500_000,
            kept_entries: 500_000,
            budget: LogBudget::default(),
        };
        for members in [3, 5] {
            let mut sizes = LogSizes::starting_at(0);
            let mut nodes: Vec<_> =
                (0..members).map(|_| LogEnds { purged: 0, snapshot: 0, applied: 0 }).collect();
            let mut taken_at_ms = Vec::new();
            for applied in 1..6_000 {
                sizes.append(6_000 * 120);
                for (rank, ends) in (0..).zip(&mut nodes) {
                    ends.applied = applied;
                    if policy.is_snapshot_due(
                        &sizes,
                        *ends,
                        Turn { rank, members, now_ms: applied * 100 },
                    ) {
                        ends.snapshot = applied;
                        taken_at_ms.push(applied * 100);
                    }
                    ends.purged = policy
                        .purge_through(&sizes, *ends, None)
                        .map_or(ends.purged, |last| last + 1);
                    assert!(ends.purged <= applied.saturating_sub(300));
                    assert!(sizes.bytes(ends.purged..applied) <= 513 << 20);
                }
            }
            assert!(
                taken_at_ms.windows(2).all(|pair| pair[1] - pair[0] >= 1_500),
                "{taken_at_ms:?}"
            );
        }
    }

    #[test]
    fn purge_keeps_the_lower_limit_and_follows_a_catch_up_in_large_steps() {
        let mut sizes = LogSizes::starting_at(1_000);
        sizes.prepend(0, 10);
        let budget =
            LogBudget { snapshot_after_bytes: 2_000, kept_bytes: 1_000, catch_up_bytes: 5_000 };
        let ends = LogEnds { purged: 100, snapshot: 900, applied: 1_000 };
        for (kept_entries, needed, through) in [
            (500, None, Some(799)),
            (50, None, Some(849)),
            (500, Some(950), Some(799)),
            (500, Some(299), None),
            (500, Some(300), Some(299)),
        ] {
            let policy = Policy { snapshot_after_entries: 500, kept_entries, budget };
            assert_eq!(
                policy.purge_through(&sizes, ends, needed),
                through,
                "{kept_entries} {needed:?}"
            );
            assert_eq!(policy.oldest_for_catch_up(&sizes, ends), 400);
        }
    }
}
