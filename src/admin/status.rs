//! Status of a node and its view of the cluster, as admin API messages.

use std::time::Instant;

use stampede_api::handler::Handler;
use stampede_api::wire;
use stampede_api::wire::status::{members, role};
use stampede_consensus::repair::report::RepairReport;
use stampede_consensus::{Consistency, limits};
use stampede_domain::{DrillId, LedgerView, Totals};
use stampede_peers::ClusterNode;
use stampede_proto::admin;
use stampede_storage::data_dir::NodeIdentity;
use stampede_storage::{LogPosition, RocksView};

/// Returns the status immediately, even without a leader.
pub(crate) async fn status(
    handler: &Handler<ClusterNode>,
    identity: &NodeIdentity,
    started: Instant,
) -> admin::GetStatusResponse {
    // The node keeps advancing during this call. Read its indexes from lowest to highest (purged,
    // snapshot, applied, committed, last), so that a lower index never appears to overtake a higher
    // one.
    let earlier = handler.node().status();
    // Index, digest and totals must come from the same state.
    let read_state = |view: &RocksView| {
        Ok((view.meta().clone(), view.totals()?, view.of_ledger(None).totals()?))
    };
    let state = handler.read(Consistency::Stale, limits::CALL_DEADLINE_DEFAULT, read_state).await;
    let status = handler.node().status();
    let recovery = state.as_ref().ok().and_then(|(_, (_, own, _))| super::recovery::state(own));
    // The other fields are useful even if the state cannot be read.
    let (applied, digest, audit_head, [totals, real_totals]) = match state {
        Ok((_, (meta, own, real))) => {
            let totals = [Totals { ledger_time: real.ledger_time, ..own }, real]
                .map(|totals| Some(wire::totals(&totals)));
            (meta.applied, meta.digest, meta.audit_head.to_string(), totals)
        }
        Err(_) => (status.applied, status.digest, String::new(), [None; 2]),
    };
    let uptime_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    let index = |position: Option<LogPosition>| position.map_or(0, |position| position.index);
    let RepairReport { current, history, fork, .. } = handler.node().repair().report();
    let key_checks = handler.for_ledger(None).keys().checks();
    admin::GetStatusResponse {
        repair: current.as_ref().map(wire::repairs::status),
        repairs: history.iter().map(wire::repairs::repair).collect(),
        fork: fork.as_ref().map(wire::repairs::fork),
        cluster_id: identity.cluster_id.clone(),
        cluster_name: identity.cluster_name.clone(),
        node_id: status.node_id,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        role: role(&status).into(),
        term: status.term,
        voted_for: status.voted_for.unwrap_or(0),
        leader_id: status.leader.unwrap_or(0),
        last_log_index: status.last_log_index.unwrap_or(0),
        committed_index: index(status.committed),
        applied_index: index(applied),
        snapshot_index: index(earlier.snapshot),
        purged_index: index(earlier.purged),
        digest: digest.to_string(),
        audit_head,
        members: members(&status),
        draining: status.draining,
        apply_lag_entries: status.apply_lag(),
        totals,
        uptime_ms,
        hears_leader: status.hears_leader,
        disk_low: status.disk_low,
        refuses_new_orders: status.refuses_new_orders,
        ledger_differs: status.ledger_differs().is_some(),
        ledgers_disagree: status.ledgers_disagree,
        other_serial_key: !handler.for_ledger(None).missing_keys().is_empty(),
        installed_snapshot_index: handler.node().metrics().installed_snapshot_index.get(),
        level: status.level.0,
        drill_id: handler.drill().map_or(0, DrillId::get),
        real_totals: handler.drill().and(real_totals),
        recovery,
        serial_key_checks: key_checks.into_iter().map(Vec::from).collect(),
        ..admin::GetStatusResponse::default()
    }
}
