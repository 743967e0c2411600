//! The invariants, each judged from the evidence of a run. Ids and names are those of the verification plan.
//!
//! The log gives the order of everything; [`replay`] runs the judge's own model over it once, and the checks compare what
//! clients, replicas and samples showed with what it says. What joins by order is judged lot by lot, on every core
//! ([`lots`]); what goes over all calls or all replicas, once for the run.

pub mod consistency;
pub mod coverage;
pub mod evidence;
pub mod failures_2024;
pub mod finding;
#[cfg(test)]
mod fixtures;
pub mod ledger;
pub mod liveness;
pub mod replay;
pub mod replication;
pub mod sharded;
pub mod verdict;

pub use evidence::Evidence;
pub use finding::{Finding, ObjectiveResults, Violation};
pub use replay::Replay;
pub use sharded::{Case, OfLots};

use consistency::idempotence::NaturalId;
use evidence::beside;
use liveness::timeline::Acknowledged;

#[doc(hidden)]
pub use crate::aliases::checks::*;

/// Every invariant that is due, in the order of their ids. `watched`: V21; `writes`: in the order in which they were acknowledged.
#[must_use]
pub fn check_all(
    evidence: &Evidence,
    replay: &Replay,
    watched: Finding,
    writes: &[Acknowledged],
    of_lots: &mut OfLots,
) -> Vec<Finding> {
    let (of_run, in_real_time) =
        beside(|| of_run(evidence, replay, watched, writes, of_lots), || consistency::real_time_order::in_real_time(evidence));
    // What contradicts a call directly is shown before what it entails.
    let mut merged = std::mem::take(&mut of_lots.findings);
    for finding in of_run.into_iter().chain(in_real_time) {
        match merged.iter_mut().find(|there| there.id == finding.id) {
            Some(there) => there.merge(finding),
            None => merged.push(finding),
        }
    }
    merged.sort_by_key(|finding| finding.id[1..].parse::<u32>().unwrap_or(u32::MAX));
    merged.into_iter().map(Finding::conclude).collect()
}

#[expect(unused_qualifications, reason = "the short names are the released aliases")]
fn of_run(
    evidence: &Evidence,
    replay: &Replay,
    watched: Finding,
    writes: &[Acknowledged],
    of_lots: &mut OfLots,
) -> Vec<Finding> {
    let mut of_run = vec![
        ledger::durability::replicas_are_whole(evidence, replay),
        ledger::serials::claims_do_not_overlap(std::mem::take(&mut of_lots.claims)),
        ledger::accounting::serial_accounting(evidence, std::mem::take(&mut of_lots.accounts)),
        ledger::issued_or_refunded::no_policy_twice(evidence),
        ledger::money::money_adds_up(evidence, replay, &of_lots.sums),
        consistency::idempotence::writes_were_sent(evidence),
        replication::replicas::replicas_agree(evidence),
        liveness::recovery::bounded_recovery(evidence, writes),
        liveness::steady_state::no_lasting_damage(evidence, writes),
        replication::raft::raft_invariants(evidence),
        replication::corruption::damage_is_told(evidence),
        replication::lost_disks::lost_disks_come_back_anew(evidence),
        coverage::faults_landed(evidence),
        watched,
        liveness::overload::overload_is_shed_in_order(evidence),
        consistency::linearizability::reads_fit(evidence, replay),
    ];
    of_run.extend(liveness::resource_growth::nothing_grows(evidence));
    of_run.extend(liveness::resource_growth::memory_is_bounded(evidence));
    of_run
}
