//! What is judged lot by lot, and put together for the run.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::case::{self, Reach};
use super::consistency::{idempotence, linearizability, no_effect, sessions, unknowns};
use super::failures_2024::OfOrders;
use super::ledger::serials::Claim;
use super::ledger::{accounting, durability, expiry, issued_or_refunded, money, reconciliation, serials};
use super::liveness::timeline;
use super::replication::raft;
use super::{Evidence, Finding};
use crate::checks::evidence::shards::STACKS_AT_ONCE;
use crate::checks::evidence::{Lots, Moment};
use crate::model::serial_code::SerialCodes;

// A released path.
#[doc(hidden)]
pub use super::case::Case;

/// What lots came to.
#[derive(Debug, Default)]
pub struct OfLots {
    /// One for each check.
    pub findings: Vec<Finding>,
    pub failures: OfOrders,
    pub accounts: accounting::Accounts,
    pub sums: money::Sums,
    pub claims: Vec<Claim>,
    /// When each order's issue was first acknowledged.
    pub issued_ns: Vec<u64>,
}

impl OfLots {
    fn of(case: &Case) -> Self {
        let (accounts, accounting) = accounting::accounts(case);
        let findings = vec![
            durability::no_acknowledged_op_is_lost(case),
            serials::an_order_has_its_serials(case),
            serials::no_phantom_serial(case),
            accounting,
            issued_or_refunded::issued_or_refunded(case),
            reconciliation::provider_and_ledger_agree(case),
            idempotence::same_id_same_answer(case),
            no_effect::refused_had_no_effect(case),
            sessions::arrows(case),
            linearizability::linearizable(case),
            unknowns::unknowns_become_known(case),
            raft::terms_of_answers(case),
            idempotence::one_effect_a_notice(case),
            expiry::orders_expire_in_time(case),
        ];
        Self {
            findings,
            failures: OfOrders::of(case),
            accounts,
            sums: money::Sums::of(case),
            claims: serials::claims(case),
            issued_ns: timeline::issues(&case.lot.ops),
        }
    }

    fn merge(&mut self, other: Self) {
        if self.findings.is_empty() {
            self.findings = other.findings;
        } else {
            // The same checks, in the same order.
            self.findings.iter_mut().zip(other.findings).for_each(|(there, more)| there.merge(more));
        }
        self.failures.merge(other.failures);
        self.accounts.merge(other.accounts);
        self.sums.merge(&other.sums);
        self.claims.extend(other.claims);
        self.issued_ns.extend(other.issued_ns);
    }

    /// Judges all lots, a few at once; with the moment of each call, in their order.
    ///
    /// # Errors
    /// What was sorted cannot be read.
    pub fn judge(evidence: &Evidence, lots: &Lots, codes: &SerialCodes) -> io::Result<(Self, Vec<Moment>)> {
        let (reach, log_is_short) = (Reach::of(&evidence.shown), case::log_is_short(evidence));
        let next = AtomicUsize::new(0);
        let judged: Mutex<Vec<(usize, Self)>> = Mutex::default();
        // As they come, which takes memory little by little: that of the model is still being given back.
        let moments = Mutex::new((Vec::with_capacity(evidence.calls), Vec::with_capacity(evidence.calls)));
        let judge_some = || {
            loop {
                let stack = next.fetch_add(1, Ordering::Relaxed);
                if stack >= lots.stacks() {
                    return Ok::<_, io::Error>(());
                }
                let (mut of_stack, mut of_ops) = (Self::default(), Vec::new());
                lots.read(stack, |lot| {
                    of_stack.merge(Self::of(&Case::new(evidence, &reach, log_is_short, codes, lot)));
                    of_ops.extend(lot.ops.iter().map(|op| (op.nth, Moment::of(op))));
                })?;
                judged.lock().push((stack, of_stack));
                moments.lock().extend(of_ops);
            }
        };
        let workers = std::thread::available_parallelism().map_or(1, usize::from).min(STACKS_AT_ONCE);
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..workers).map(|_| scope.spawn(judge_some)).collect();
            let results =
                workers.into_iter().map(|worker| worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            results.collect::<io::Result<Vec<()>>>()
        })?;
        let mut judged = judged.into_inner();
        // Whoever judged it: a run that is judged twice reads the same.
        judged.sort_unstable_by_key(|(stack, _)| *stack);
        let mut all = Self::default();
        judged.into_iter().for_each(|(_, of_stack)| all.merge(of_stack));
        let (nths, moments) = moments.into_inner();
        assert_eq!(moments.len(), evidence.calls, "every call is in a lot");
        Ok((all, in_their_order(nths, moments)))
    }
}

/// Puts each value where its number says, in place. `nths` has each number from 0 once.
///
/// Each swap brings one value home. They are made in passes, not along the cycles: so none waits for the memory of the one before.
fn in_their_order<T>(mut nths: Vec<u32>, mut values: Vec<T>) -> Vec<T> {
    while (0..).zip(&nths).any(|(at, nth)| at != *nth) {
        for at in 0..nths.len() {
            let home = nths[at] as usize;
            if home != at {
                assert_ne!(nths[home], nths[at], "no call is in two lots");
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
    fn each_value_comes_to_stand_where_its_number_says() {
        assert_eq!(in_their_order(vec![2, 0, 1, 3, 5, 4], "cabdfe".into()), b"abcdef");
    }

    #[test]
    #[should_panic(expected = "no call is in two lots")]
    fn a_number_that_is_there_twice_is_noticed_also_where_all_are_in_order() {
        in_their_order(vec![0, 0, 2], vec![(); 3]);
    }
}
