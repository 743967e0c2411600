//! Parallel execution of the per-order checks on all shards, and the merging of their results.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use stampede_chaos_model::serial_code::SerialCodes;

use super::case::{self, Case, CommitProgress};
use super::failures_2024::OrderFailures;
use super::ledger::serials::Claim;
use super::ledger::{accounting, money};
use super::liveness::bulk::BulkIssues;
use super::{Evidence, Findings};
use crate::evidence::shards::CONCURRENT_GROUPS;
use crate::evidence::{CallSummary, Shards};

/// The merged results of the per-order checks.
#[derive(Debug, Default)]
pub(crate) struct ShardResults {
    pub findings: Findings,
    pub failures: OrderFailures,
    pub accounts: accounting::Accounts,
    pub sums: money::Sums,
    pub claims: Vec<Claim>,
    /// When each order's issue was first acknowledged.
    pub issued_ns: Vec<u64>,
    /// The payments that reconciliation recorded.
    pub payments_recovered: u64,
    pub bulk: BulkIssues,
}

impl ShardResults {
    fn merge(&mut self, other: Self) {
        self.findings.merge(other.findings);
        self.failures.merge(other.failures);
        self.accounts.merge(other.accounts);
        self.sums.merge(&other.sums);
        self.claims.extend(other.claims);
        self.issued_ns.extend(other.issued_ns);
        self.payments_recovered += other.payments_recovered;
        self.bulk.merge(other.bulk);
    }

    /// Checks all shards, a few at a time. Also returns the timing of every call, in history order.
    ///
    /// # Errors
    /// The shards' temporary files cannot be read.
    pub(crate) fn check(
        evidence: &Evidence,
        shards: &Shards,
        codes: &SerialCodes,
        check_shard: fn(&Case) -> Self,
    ) -> io::Result<(Self, Vec<CallSummary>)> {
        let reach = CommitProgress::of(&evidence.shown);
        let log_is_short = case::log_is_short(evidence);
        let next = AtomicUsize::new(0);
        let checked: Mutex<Vec<(usize, Self)>> = Mutex::default();
        // Append the summaries as they come, and put them in order afterwards. Memory use then
        // grows gradually, while another thread is still freeing the model.
        let summaries =
            Mutex::new((Vec::with_capacity(evidence.calls), Vec::with_capacity(evidence.calls)));
        let check_groups = || {
            loop {
                let group = next.fetch_add(1, Ordering::Relaxed);
                if group >= shards.group_count() {
                    return Ok::<_, io::Error>(());
                }
                let mut results = Self::default();
                let mut timings = Vec::new();
                shards.read(group, |shard| {
                    results.merge(check_shard(&Case::new(
                        evidence,
                        &reach,
                        log_is_short,
                        codes,
                        shard,
                    )));
                    timings.extend(shard.ops.iter().map(|op| (op.nth, CallSummary::of(op))));
                })?;
                checked.lock().push((group, results));
                summaries.lock().extend(timings);
            }
        };
        let workers =
            std::thread::available_parallelism().map_or(1, usize::from).min(CONCURRENT_GROUPS);
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..workers).map(|_| scope.spawn(check_groups)).collect();
            let results = workers.into_iter().map(|worker| {
                worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            });
            results.collect::<io::Result<Vec<()>>>()
        })?;
        let mut checked = checked.into_inner();
        // Merge in a fixed order, so that the result does not depend on thread scheduling.
        checked.sort_unstable_by_key(|(group, _)| *group);
        let mut all = Self::default();
        checked.into_iter().for_each(|(_, results)| all.merge(results));
        let (nths, summaries) = summaries.into_inner();
        assert_eq!(summaries.len(), evidence.calls, "every call belongs to a shard");
        Ok((all, permute(nths, summaries)))
    }
}

/// Moves each value to the index given by its entry in `nths`, in place. `nths` must be a
/// permutation of `0..len`.
///
/// Each swap puts one value in its final position. Swapping in passes, instead of following cycles,
/// means that no swap waits for the memory access of the previous one.
fn permute<T>(mut nths: Vec<u32>, mut values: Vec<T>) -> Vec<T> {
    while (0..).zip(&nths).any(|(at, nth)| at != *nth) {
        for at in 0..nths.len() {
            let home = nths[at] as usize;
            if home != at {
                assert_ne!(nths[home], nths[at], "no call belongs to two shards");
                nths.swap(at, home);
                values.swap(at, home);
            }
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_move_to_their_indexes() {
        assert_eq!(permute(vec![2, 0, 1, 3, 5, 4], "cabdfe".into()), b"abcdef");
    }

    #[test]
    #[should_panic(expected = "no call belongs to two shards")]
    fn duplicate_index_panics_even_if_sorted() {
        permute(vec![0, 0, 2], vec![(); 3]);
    }
}
