//! The list of all checks, in the order in which they run.
//!
//! There are three scopes. [`check_shard`] sees everything about some orders. [`check_cluster`]
//! sees one cluster's whole history, so it runs twice if a disaster replaced the cluster.
//! [`check_run`] sees the run's other files and both clusters.
//!
//! Checks of the same invariant are merged, and an earlier check's violations are shown first. So a
//! direct contradiction of a call comes before its consequences.

use std::io;
use std::mem::take;

use stampede_chaos_history::RunFolder;

use crate::consistency::{
    idempotence, linearizability, no_effect, real_time_order, sessions, unknowns,
};
use crate::documents::{self, DocumentResults};
use crate::evidence::join;
use crate::failures_2024::{OrderFailures, failures_2024};
use crate::ledger::payouts::{self, RefundResults};
use crate::ledger::restore::{self, OldCluster};
use crate::ledger::{
    accounting, durability, expiry, issued_or_refunded, lost_notices, money, reconciliation,
    recovery as after_restore, serials,
};
use crate::liveness::alerts::{AlertHistory, AlertSpan};
use crate::liveness::bulk::BulkIssues;
use crate::liveness::fault_times::fault_times;
use crate::liveness::timeline::{self, Acknowledged};
use crate::liveness::{balancer, overload, recovery, resource_growth, steady_state};
use crate::portals::{self, PortalResults};
use crate::provoked::mark_unprovoked;
use crate::replication::{corruption, lost_disks, operator_mistakes, raft, repairs, replicas};
use crate::{Case, Evidence, Finding, Findings, Replay, ShardResults, coverage, final_state, live};

/// One cluster's history, after the replay and the checks of its shards.
pub(crate) struct Cluster {
    pub(crate) evidence: Evidence,
    pub(crate) replay: Replay,
    /// In acknowledgement order.
    pub(crate) writes: Vec<Acknowledged>,
    pub(crate) shards: ShardResults,
}

/// The results of all checks of a run.
pub(crate) struct Results {
    /// One finding for each invariant that applies to the run, ordered by id.
    pub(crate) invariants: Vec<Finding>,
    pub(crate) failures_2024: Vec<Finding>,
    pub(crate) refunds: Option<RefundResults>,
    pub(crate) documents: Option<DocumentResults>,
    pub(crate) portals: Option<PortalResults>,
    pub(crate) alerts: Option<Vec<AlertSpan>>,
}

pub(crate) fn check_shard(case: &Case) -> ShardResults {
    let (accounts, accounting) = accounting::accounts(case);

    let mut found = Findings::default();
    found.add(durability::no_acknowledged_op_is_lost(case));
    found.add(serials::serials_are_stable(case));
    found.add(serials::no_phantom_serial(case));
    found.add(accounting);
    found.add(issued_or_refunded::issued_or_refunded(case));
    found.add(reconciliation::provider_and_ledger_agree(case));
    found.add(idempotence::same_id_same_response(case));
    found.add(no_effect::refused_had_no_effect(case));
    found.add(sessions::transitions_are_valid(case));
    found.add(linearizability::linearizable(case));
    found.add(unknowns::unknowns_become_known(case));
    found.add(raft::response_terms_are_current(case));
    found.add(idempotence::one_effect_per_notification(case));
    found.add(expiry::orders_expire_in_time(case));
    found.extend(lost_notices::lost_notices_are_recovered(case));
    found.extend(portals::orders_obey_quotas(case));

    ShardResults {
        findings: found,
        failures: OrderFailures::of(case),
        accounts,
        sums: money::Sums::of(case),
        claims: serials::claims(case),
        issued_ns: timeline::issues(&case.lot.ops),
        payments_recovered: lost_notices::recovered(case),
        bulk: BulkIssues::from_case(case),
    }
}

/// Returns the findings of the cluster, including those of its shards.
pub(crate) fn check_cluster(cluster: &mut Cluster) -> Findings {
    let Cluster { evidence, replay, writes, shards } = cluster;
    let mut found = take(&mut shards.findings);

    let others = || {
        found.extend(restore::loss_is_as_announced(evidence, replay, &shards.claims));
        shards.claims.extend(evidence.loss.iter().flat_map(restore::other_claims));

        found.add(durability::replicas_match_log(evidence, replay));
        found.add(serials::claims_do_not_overlap(take(&mut shards.claims)));
        found.add(accounting::serial_accounting(evidence, take(&mut shards.accounts)));
        found.add(issued_or_refunded::no_policy_twice(evidence));
        found.add(money::money_adds_up(evidence, replay, &shards.sums));
        found.add(idempotence::writes_were_sent(evidence));
        found.add(linearizability::reads_match_model(evidence, replay));
        found.add(replicas::replicas_agree(evidence));
        found.add(recovery::bounded_recovery(evidence, writes));
        found.add(steady_state::no_lasting_degradation(evidence, writes));
        found.add(raft::raft_invariants(evidence));
        found.add(corruption::corruption_is_reported(evidence));
        found.add(lost_disks::wiped_nodes_rejoin(evidence));
        found.add(repairs::repairs_match_faults(evidence));
        found.add(operator_mistakes::correction_is_enough(evidence));
        found.add(coverage::faults_took_effect(evidence));
        found.add(take(&mut replay.watch_stream));
        found.add(overload::overload_is_shed_in_order(evidence));
        found.extend(resource_growth::nothing_grows(evidence));
        found.extend(resource_growth::memory_is_bounded(evidence));
        found.extend(lost_notices::reconciliation_completes(evidence, shards.payments_recovered));
        found.extend(live::real_totals_move_as_they_may(evidence));
        found.extend(live::earlier_requests_are_replayed(evidence));
        found.extend(shards.bulk.result(evidence).map(|result| shards.bulk.finding(result)));
    };
    let ((), real_time) = join(others, || real_time_order::check_real_time_order(evidence));
    found.extend(real_time);

    // Conclude here, so that a later check of a file cannot hide that the calls gave nothing to
    // check.
    found.conclude()
}

/// Completes the findings of the surviving cluster.
///
/// # Errors
/// A file of a finished run cannot be read.
pub(crate) fn check_run(
    folder: &RunFolder,
    cluster: &mut Cluster,
    old: Option<OldCluster>,
    mut found: Findings,
) -> io::Result<Results> {
    let Cluster { evidence, replay, writes, shards } = cluster;
    let alerts = evidence.unless_torn(AlertHistory::read(folder))?;

    if let (Some(old), Some(loss)) = (&old, &evidence.loss) {
        restore::combine(&mut found, old, loss.kept_through());
    }
    serials::check_whole_history(folder, evidence, &mut found);
    final_state::check_final_state(folder, evidence, &mut found);
    found.extend(balancer::check_balancer(folder, evidence)?);
    found.extend(after_restore::clients_lose_nothing_twice(folder, evidence));
    let refunds = payouts::refunds_are_paid_once(folder, evidence, &mut found);
    let documents = documents::documents_are_stamped_once(folder, evidence, &mut found);
    let portals = portals::check_portals(folder, evidence, replay.portals.take(), old, &mut found);
    found.extend(alerts.as_ref().and_then(|alerts| alerts.check(&fault_times(evidence, writes))));

    let mut invariants = Vec::from(found);
    take(&mut shards.failures.tally).record(evidence, &mut invariants);
    let failures = take(&mut shards.failures);

    Ok(Results {
        failures_2024: failures_2024(evidence, replay, writes, failures, &invariants),
        invariants: mark_unprovoked(evidence, invariants),
        refunds,
        documents,
        portals,
        alerts: alerts.map(|alerts| alerts.spans),
    })
}
