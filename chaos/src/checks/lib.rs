//! The checker: evaluates every [`Invariant`] against the evidence of a run.
//!
//! The committed log fixes the order of all writes, so the checker confirms that order instead of
//! searching for one. [`folder`] runs its five steps:
//!
//! 1. [`evidence`] reads the run's files and sorts the calls into shards, so that everything about
//!    one order is in one shard.
//! 2. [`replay`] runs the checker's own model over the log, once. It compares reads, final scans
//!    and the watch stream with the model, and adds each command's expected response to its shard.
//! 3. [`sharded`] runs the per-order checks on the shards in parallel. A [`case`] is one shard with
//!    the indexes that those checks share.
//! 4. [`check_all`] runs the checks that need the whole run, and merges all results into one
//!    [`Finding`] per invariant. [`failures_2024`] restates some of them from a buyer's view.
//! 5. [`verdict`] turns the findings into the verdict and the exit code.
//!
//! The checks of steps 3 and 4 are grouped by subject:
//!
//! | module | subject | invariants |
//! |---|---|---|
//! | [`ledger`] | serials, money, expiry, restores, refunds | V1 to V7, V18, V24, V25, V29, V30 |
//! | [`consistency`] | idempotence, effects, linearizability | V8 to V12, V17 |
//! | [`replication`] | replica agreement, Raft safety, disk faults | V13, V16, V19 |
//! | [`liveness`] | recovery, overload, resource use, bulk loads | V14, V15, V22, V23, V28 |
//! | [`coverage`] | whether the faults took effect | V20 |
//! | [`live`] | the real ledger and earlier drills of a live cluster | V26, V27 |
//! | `documents` | stamped PDFs, their references and their seals | V31 |
//! | `portals` | events and webhooks, quotas, shares of the capacity | V32, V33 |
//! | `final_state` | read-back, lasting outages, rebuilt indexes | V1, V13, V14, V19 |

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod case;
pub mod consistency;
pub mod coverage;
mod documents;
pub mod evidence;
pub mod failures_2024;
mod final_state;
mod finding;
pub mod folder;
pub mod invariant;
pub mod ledger;
pub mod limits;
pub mod live;
pub mod liveness;
pub mod measurement;
pub mod portals;
mod provoked;
mod replay;
pub mod replication;
mod rule;
mod sharded;
pub mod slices;
pub mod verdict;

pub use case::Case;
pub use evidence::Evidence;
pub use finding::{Doubt, Finding, OrderCount, State, Violation};
pub use invariant::Invariant;
pub use replay::Replay;
pub use rule::{Class, Rule};
pub use sharded::ShardResults;

use consistency::idempotence::writes_were_sent;
use consistency::linearizability::reads_match_model;
use consistency::real_time_order::check_real_time_order;
use coverage::faults_took_effect;
use evidence::join;
use ledger::accounting::serial_accounting;
use ledger::durability::replicas_match_log;
use ledger::issued_or_refunded::no_policy_twice;
use ledger::lost_notices::reconciliation_completes;
use ledger::money::money_adds_up;
use ledger::restore::{loss_is_as_announced, other_claims};
use ledger::serials::claims_do_not_overlap;
use liveness::overload::overload_is_shed_in_order;
use liveness::recovery::bounded_recovery;
use liveness::resource_growth::{memory_is_bounded, nothing_grows};
use liveness::steady_state::no_lasting_degradation;
use liveness::timeline::Acknowledged;
use replication::corruption::corruption_is_reported;
use replication::lost_disks::wiped_nodes_rejoin;
use replication::operator_mistakes::correction_is_enough;
use replication::raft::raft_invariants;
use replication::repairs::repairs_match_faults;
use replication::replicas::replicas_agree;

/// Returns one finding for each invariant that applies to the run, ordered by id.
///
/// `watch_stream` is the replay's finding for V21. `writes` must be in acknowledgement order.
#[must_use]
pub(crate) fn check_all(
    evidence: &Evidence,
    replay: &Replay,
    watch_stream: Finding,
    writes: &[Acknowledged],
    shards: &mut ShardResults,
) -> Vec<Finding> {
    let (whole_run, real_time) = join(
        || check_whole_run(evidence, replay, writes, shards),
        || check_real_time_order(evidence),
    );
    // The shards' findings come first, so that a direct contradiction of a call is shown before its
    // consequences.
    let mut merged = std::mem::take(&mut shards.findings);
    for finding in whole_run.into_iter().chain([watch_stream]).chain(real_time) {
        match merged.iter_mut().find(|existing| existing.id == finding.id) {
            Some(existing) => existing.merge(finding),
            None => merged.push(finding),
        }
    }
    merged.sort_by_key(|finding| Invariant::from_id(&finding.id));
    merged.into_iter().map(Finding::conclude).collect()
}

/// Runs the checks that span all calls, all replicas or the totals of all shards.
fn check_whole_run(
    evidence: &Evidence,
    replay: &Replay,
    writes: &[Acknowledged],
    shards: &mut ShardResults,
) -> Vec<Finding> {
    let restore = loss_is_as_announced(evidence, replay, &shards.claims);
    shards.claims.extend(evidence.loss.iter().flat_map(other_claims));
    let mut findings = vec![
        replicas_match_log(evidence, replay),
        claims_do_not_overlap(std::mem::take(&mut shards.claims)),
        serial_accounting(evidence, std::mem::take(&mut shards.accounts)),
        no_policy_twice(evidence),
        money_adds_up(evidence, replay, &shards.sums),
        writes_were_sent(evidence),
        reads_match_model(evidence, replay),
        replicas_agree(evidence),
        bounded_recovery(evidence, writes),
        no_lasting_degradation(evidence, writes),
        raft_invariants(evidence),
        corruption_is_reported(evidence),
        wiped_nodes_rejoin(evidence),
        repairs_match_faults(evidence),
        correction_is_enough(evidence),
        faults_took_effect(evidence),
        overload_is_shed_in_order(evidence),
    ];
    findings.extend(nothing_grows(evidence));
    findings.extend(memory_is_bounded(evidence));
    findings.extend(shards.bulk.result(evidence).map(|result| shards.bulk.finding(result)));
    findings.extend(restore);
    findings.extend(reconciliation_completes(evidence, shards.payments_recovered));
    findings.extend(live::real_totals_move_as_they_may(evidence));
    findings.extend(live::earlier_requests_are_replayed(evidence));
    findings
}

#[cfg(test)]
mod fixtures;
