//! V18: an order gets its full payment window and not much more, by the tool's clock, whatever the
//! nodes' clocks did.
//!
//! The tool does not know when an entry was committed, but it has bounds. An order was not placed
//! before its first call was sent, and any response with an entry's index or a higher one shows
//! that the entry was committed by then. If those two times are less than the window apart, the
//! order expired early, and a payment that arrived in time would have found it expired.
//!
//! An order that is open when all nodes stop must outlast that outage by minutes, because gateways
//! repeat a failed notification only then.
//!
//! An order that never expires keeps its stamps from other buyers. So at the end of the run, no
//! order may still await payment if its grace period ended long before, by the ledger's clock or
//! the tool's, while the cluster was accepting writes.

use std::ops::Range;

use stampede_chaos_history::{OrderId, OrderSeen, OrderState, Outcome, Phase, ProcessStep};
use stampede_chaos_model::{Answer, grace_ms, order_text};
use stampede_chaos_scenario::limits::CLOCK_SLACK_MS;
use stampede_chaos_util::hash::Set;
use stampede_chaos_util::stats::MS;

use crate::case::NaturalId;
use crate::evidence::Scan;
use crate::{Case, Evidence, Finding, Invariant, limits};

#[must_use]
pub(crate) fn orders_expire_in_time(case: &Case) -> Finding {
    let mut finding = Finding::of(Invariant::Expiry);
    if let Some(hole) = &case.evidence.log.hole {
        finding.mark_inconclusive(hole.clone());
    }
    let placed = placed(case);
    let outages = outages(case.evidence);
    for (id, group) in &case.groups {
        let NaturalId::Order(order) = id else { continue };
        if !placed.contains(order) {
            continue;
        }
        finding.checked += 1;
        let Some(expired) = case.lot.expired.get(order) else { continue };
        let Some(first) = group.first() else { continue };
        let Some(known_ns) = case.reach.committed_by(expired.place.log_index) else { continue };
        let had_ms = known_ns.saturating_sub(first.invoke.at_ns) / MS;
        let window_ms = u64::try_from(expired.window_ms).unwrap_or(0);
        if had_ms + CLOCK_SLACK_MS < window_ms {
            finding.violated(&[first.id()], Some(expired.place.log_index), || {
                format!(
                    "an order with a payment window of {window_ms} ms had expired {had_ms} ms \
                     after its first call"
                )
            });
        }

        let deadline_ns = first.invoke.at_ns + window_ms * MS;
        let accepted_ns = group.iter().find_map(|op| {
            let answer = op.known()?;
            let Outcome::Written(written) = &answer.outcome else { return None };
            let is_protected = case.evidence.log.has_level_six(written.receipt.place.log_index);
            is_protected.then_some(answer.at_ns)
        });
        let is_cut_short = |outage: &Range<u64>| {
            accepted_ns.is_some_and(|at_ns| (at_ns..deadline_ns).contains(&outage.start))
                && known_ns < outage.end + limits::HELD_AFTER_OUTAGE_MS * MS
        };
        if outages.iter().any(is_cut_short) {
            finding.violated(&[first.id()], Some(expired.place.log_index), || {
                "an order that was open during an outage expired before a gateway would have \
                 repeated its notification"
                    .to_owned()
            });
        }
    }
    no_order_is_overdue(case, &mut finding);
    finding.inconclusive_if_empty("no order was placed")
}

/// The times for which all nodes were down long enough to fail a notification. A restore is left
/// out, because it may lose an order and place it again.
fn outages(evidence: &Evidence) -> Vec<Range<u64>> {
    let mut running = Set::default();
    let mut began_ns = None;
    let mut outages = Vec::new();
    for event in evidence.processes.iter().filter(|_| evidence.loss.is_none()) {
        match event.step {
            ProcessStep::Started { .. } => {
                running.insert(event.node);
                outages.extend(began_ns.take().map(|began_ns| began_ns..event.at_ns));
            }
            ProcessStep::Exited { .. } if running.remove(&event.node) && running.is_empty() => {
                began_ns = Some(event.at_ns);
            }
            ProcessStep::Exited { .. } | ProcessStep::Ready => {}
        }
    }
    outages.retain(|outage| outage.end.saturating_sub(outage.start) >= limits::OUTAGE_MS_MIN * MS);
    outages
}

fn no_order_is_overdue(case: &Case, finding: &mut Finding) {
    let evidence = case.evidence;
    let Some(scan_ns) = evidence.phase_start(Phase::Scan) else { return };
    // A lagging replica may still hold the order as unpaid. V1 reports the lag.
    let final_index = evidence.final_index();
    for (node, scan, records) in
        case.scans().filter(|(_, scan, _)| scan.header.applied_index >= final_index)
    {
        for order in
            records.orders.values().filter(|order| order.state == OrderState::AwaitingPayment)
        {
            if evidence.log.last_hold.is_some_and(|index| order.placed.log_index <= index) {
                continue;
            }
            let Some(fresh_ns) = evidence.fresh_write_ns else {
                finding.doubt(
                    1,
                    "orders still await payment, and no fresh write shows that a leader could \
                     have expired them",
                );
                continue;
            };
            // Count only the delay since the fresh write. Before that write, there may have been no
            // leader to expire the order.
            let well_ms = scan_ns.saturating_sub(fresh_ns) / MS;
            let late_ms = overdue_ms(case, scan, scan_ns, order).min(well_ms);
            if late_ms > limits::EXPIRED_WITHIN_MS {
                finding.violated(&[], Some(order.placed.log_index), || {
                    let count = order.quantity;
                    let order = order_text(order.order);
                    format!(
                        "node {node}: unpaid order {order} still reserves {count} stamps \
                         {late_ms} ms after its window ended"
                    )
                });
            }
        }
    }
}

/// The time since an order's window and grace period ended, by the ledger's clock or the tool's. 0
/// if they have not ended.
fn overdue_ms(case: &Case, scan: &Scan, scan_ns: u64, order: &OrderSeen) -> u64 {
    let ledger_time_ms = scan.header.totals.as_ref().map_or(0, |totals| totals.ledger_time_ms);
    let by_ledger = u64::try_from(ledger_time_ms.saturating_sub(order.expires_at_ms)).unwrap_or(0);
    let window_ms =
        u64::try_from(order.expires_at_ms.saturating_sub(order.placed_at_ms)).unwrap_or(u64::MAX);
    let placed_ns = case.reach.committed_by(order.placed.log_index).unwrap_or(u64::MAX);
    let by_tool = (scan_ns.saturating_sub(placed_ns) / MS).saturating_sub(window_ms);
    let has_grace = case.evidence.log.has_level_six(order.placed.log_index);
    let grace_ms = if has_grace { grace_ms(order.expires_at_ms - order.placed_at_ms) } else { 0 };
    by_ledger.max(by_tool).saturating_sub(grace_ms.unsigned_abs())
}

/// The orders that the log shows as placed.
fn placed(case: &Case) -> Set<OrderId> {
    let placed = case
        .lot
        .commands
        .iter()
        .filter(|command| matches!(command.reply.answer, Answer::Placed { .. }));
    placed.filter_map(|command| command.request.placed_order()).collect()
}

#[cfg(test)]
mod tests {
    use stampede_chaos_proto::admin::Totals;

    use super::*;
    use crate::evidence::Expiry;
    use crate::fixtures::{
        ORDER, at, call, exited, logged, order, place, records, run_check, scan, shard_with,
        started, unknown,
    };

    const WINDOW_MS: i64 = 60_000;

    /// Counts checks and violations for an order that was first sent at two seconds and expired at
    /// index 8. Index 9 was reported at `shown_ms`.
    fn check(is_placed: bool, expires: bool, shown_ms: Option<u64>) -> (u64, u64) {
        let shown = shown_ms.map(|at_ms| (9, at_ms * MS)).into_iter().collect();
        let mut shard = shard_with(vec![call(1, [2_000 * MS, 2_001 * MS], place(3), unknown())]);
        let answer = Answer::Placed { amount_idr: 1, expires_at_ms: 1 };
        shard.commands.extend(is_placed.then(|| logged(2, place(3), answer)));
        shard
            .expired
            .extend(expires.then_some((ORDER, Expiry { place: at(8), window_ms: WINDOW_MS })));
        let finding =
            run_check(&Evidence { shown, ..Evidence::default() }, &shard, orders_expire_in_time);
        (finding.checked, finding.violations)
    }

    #[test]
    fn outage_needs_all_nodes_down_for_some_seconds() {
        let start = |at_ms, node| started(node, at_ms * MS);
        let exit = |at_ms, node| exited(node, at_ms * MS, None, None);
        let processes = vec![
            start(0, 1),
            start(0, 2),
            exit(1_000, 1),
            exit(5_000, 2),
            start(5_500, 1),
            exit(6_000, 1),
            start(9_000, 2),
        ];
        let found = outages(&Evidence { processes, ..Evidence::default() });
        assert_eq!(found.first(), Some(&(6_000 * MS..9_000 * MS)));
        assert_eq!(found.len(), 1);
    }

    #[test]
    fn window_counts_from_the_first_call() {
        let slack_ms = CLOCK_SLACK_MS;
        assert_eq!(check(true, true, Some(62_000)), (1, 0));
        // The check tolerates a difference of this size between clocks.
        assert_eq!(check(true, true, Some(62_000 - slack_ms)), (1, 0));
        assert_eq!(check(true, true, Some(62_000 - slack_ms - 1)), (1, 1));
        assert_eq!(check(true, false, Some(3_000)), (1, 0));
        assert_eq!(check(true, true, None), (1, 0), "the commit time is unknown");
        assert_eq!(check(false, true, Some(3_000)), (0, 0), "it was never placed");
    }

    /// Counts overdue orders. One order with a one-minute window was placed at index 2, which was
    /// reported at one second. The first of two replicas has applied nine entries.
    fn waiting(
        state: OrderState,
        [fresh_ms, scan_ms]: [u64; 2],
        ledger_time_ms: i64,
        other_applied: u64,
    ) -> u64 {
        let mut scans = [scan(1, 9), scan(2, other_applied)];
        scans[0].header.totals = Some(Totals { ledger_time_ms, ..Totals::default() });
        let mut shard = shard_with(Vec::new());
        shard.scans = [(1, records(&[order(state)], &[], &[]))].into_iter().collect();
        let evidence = Evidence {
            shown: [(2, 1_000 * MS)].into_iter().collect(),
            scans: scans.into_iter().map(|scan| (scan.kept_as, scan)).collect(),
            phases: vec![(scan_ms * MS, Phase::Scan)],
            fresh_write_ns: Some(fresh_ms * MS),
            ..Evidence::default()
        };
        run_check(&evidence, &shard, orders_expire_in_time).violations
    }

    #[test]
    fn unpaid_order_is_inconclusive_without_a_fresh_write() {
        let mut shard = shard_with(Vec::new());
        shard.scans =
            [(1, records(&[order(OrderState::AwaitingPayment)], &[], &[]))].into_iter().collect();
        let evidence = Evidence {
            scans: [(1, scan(1, 9))].into(),
            phases: vec![(0, Phase::Scan)],
            ..Evidence::default()
        };
        let finding = run_check(&evidence, &shard, orders_expire_in_time).conclude();
        assert!(
            finding.violations == 0
                && finding.inconclusive[0].text.starts_with("1 orders still await"),
            "{finding:?}"
        );
    }

    #[test]
    fn no_order_is_long_overdue_at_the_end() {
        const LATE_MS: u64 = limits::EXPIRED_WITHIN_MS;
        let placed_ms = 1_000;
        let window_ms = 60_000;
        let over_ms = placed_ms + window_ms;
        let waits =
            |times, ledger_time_ms| waiting(OrderState::AwaitingPayment, times, ledger_time_ms, 9);
        assert_eq!(waits([2_000, over_ms + LATE_MS], 0), 0);
        assert_eq!(waits([2_000, over_ms + LATE_MS + 1], 0), 1, "the ledger's clock stalled");
        let took_writes_again_ms = over_ms + 2 * LATE_MS;
        assert_eq!(
            waits([took_writes_again_ms, took_writes_again_ms + LATE_MS], 0),
            0,
            "there may have been no leader before"
        );
        let expires_at_ms = order(OrderState::AwaitingPayment).expires_at_ms;
        let late_ms = i64::try_from(LATE_MS).unwrap();
        assert_eq!(waits([2_000, 20_000], expires_at_ms + late_ms), 0);
        assert_eq!(
            waits([2_000, 20_000], expires_at_ms + late_ms + 1),
            1,
            "by the ledger's own time"
        );
        assert_eq!(waiting(OrderState::Expired, [2_000, 90_000], 0, 9), 0);
        assert_eq!(
            waiting(OrderState::AwaitingPayment, [2_000, 90_000], 0, 10),
            0,
            "this replica is lagging"
        );
    }
}
