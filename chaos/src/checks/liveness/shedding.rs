//! Part of V22: load is shed in priority order. A node that admits a new order must not shed a
//! payment, or anything else that outranks new orders: a refund settlement, a stamp or a void.
//!
//! A node bounds its pending requests, and the limit for payments is higher than the limit for new
//! orders. So a node that has no room for a payment has no room for a new order either.
//!
//! A shed payment is rejected at once, so no order can start and finish while the payment waits.
//! The check therefore looks for an admitted order that was sent to the node shortly *before* the
//! payment. If there was room for that order, there was room for the payment: the two limits are
//! tens of thousands of commands apart, and that many cannot arrive within [`EVIDENCE_WINDOW_NS`].
//!
//! An order that was sent after the payment proves nothing: when a leader is lost, all pending
//! requests are rejected and capacity is free at once. A batch on a stream proves nothing either,
//! because it does not count against the limit on calls.
//!
//! A payment that times out in the queue is rejected only at its deadline. In that case the check
//! looks for an order that overtook the payment: it was sent later and completed earlier.

use stampede_chaos_util::stats::MS;

use super::surge::SurgeTimes;
use crate::evidence::{CallSummary, Known, RequestKind};
use crate::{Evidence, Finding, Rule, Violation};

/// An admitted order counts as evidence if the payment was shed at most this long after the order
/// was sent.
///
/// The gap between two admission limits cannot fill this fast. The gap between orders and payments
/// is 38,000 commands, which would take 150,000 arrivals a second. The gap between orders and
/// stampings is 13,000 commands, which would take 50,000 a second. A bulk load is that fast, but
/// has at most 10,000 commands in flight.
const EVIDENCE_WINDOW_NS: u64 = 250 * MS;

/// `is_overload` means that the scenario offers more load than can be served, all of it new orders.
pub(crate) fn payments_are_admitted(evidence: &Evidence, is_overload: bool, finding: &mut Finding) {
    // A payment outranks every caller's new orders, but other writes outrank only their own
    // caller's. Each portal is a separate caller, so with portals only payments are checked.
    let has_portals = !evidence.facts.required_portals.is_empty();
    let outranks = |call: &&CallSummary| {
        outranks_new_orders(call) && (!has_portals || call.asked == RequestKind::Payment)
    };
    let calls = || evidence.moments.iter().filter(outranks);
    finding.checked += calls().count() as u64;
    // A timeout counts as a rejection only under overload. In other drills, a payment may time out
    // at a leader whose disk or process has stalled.
    let timed_out =
        |call: &CallSummary| call.known == Known::NotInTime && call.asked == RequestKind::Payment;
    let is_rejected =
        |call: &&CallSummary| call.known == Known::Shed || is_overload && timed_out(call);
    if calls().any(|call| is_rejected(&call)) {
        let orders = AdmittedOrders::from_summaries(&evidence.moments);
        let surge = SurgeTimes::from_evidence(evidence).map_or(0..0, |surge| surge.whole);
        for call in calls().filter(is_rejected) {
            if has_portals && timed_out(call) {
                check_slow_payment(call, &orders, finding);
            } else {
                check_rejected_call(call, &orders, is_overload, finding);
            }

            // A kill in a surge can leave a busy machine without capacity even for payments.
            let is_shed_payment = call.known == Known::Shed && call.asked == RequestKind::Payment;
            if is_shed_payment && surge.contains(&call.intended_ns) {
                let why = format!("node {} shed a payment in the surge", call.node);
                finding.record(Violation::of(Rule::PAYMENTS_SERVED, why).citing(&[call.op.into()]));
            }
        }
    }
    if is_overload {
        check_shed_metrics(evidence, finding);
    }
}

/// Whether the call outranks new orders. Inside a batch, only a payment does.
const fn outranks_new_orders(call: &CallSummary) -> bool {
    match call.asked {
        RequestKind::Payment => true,
        RequestKind::OtherWrite => !call.in_batch,
        _ => false,
    }
}

/// Checks one call that was shed or timed out.
fn check_rejected_call(
    call: &CallSummary,
    orders: &AdmittedOrders,
    is_overload: bool,
    finding: &mut Finding,
) {
    let id = u64::from(call.op);
    let node = call.node;
    let is_shed = call.known == Known::Shed;
    let is_payment = call.asked == RequestKind::Payment;
    let (order, when) = match is_shed {
        true => (orders.before(call), "was sent just before it"),
        false => (orders.meanwhile(call), "was sent after it"),
    };
    if let Some(order) = order {
        let what = if is_payment { "a payment" } else { "a call about an existing order" };
        finding.violated(&[id, order.op.into()], None, || {
            format!("node {node} rejected {what}, but admitted a new order that {when}")
        });
    } else if is_shed && is_payment && is_overload {
        finding.violated(&[id], None, || {
            format!(
                "node {node} shed a payment, although it has capacity for all payments at this \
                 load"
            )
        });
    }
}

/// Reports a payment that timed out in a flood as a missed objective, not as a safety violation.
///
/// A flood slows every Raft round trip, and a Midtrans notification needs up to three of them for
/// its reads and its write. So it can time out while a later order completes, without having waited
/// behind that order.
fn check_slow_payment(call: &CallSummary, orders: &AdmittedOrders, finding: &mut Finding) {
    if let Some(order) = orders.meanwhile(call) {
        let why = format!(
            "a payment timed out at node {} during the flood, while a later order was served",
            call.node
        );
        let ops = [call.op.into(), order.op.into()];
        finding.record(Violation::of(Rule::PAYMENTS_SERVED, why).citing(&ops));
    }
}

/// Checks that the nodes' metrics count no shed payment. The history alone could miss one, if
/// another node forwarded the notification or the response was lost.
fn check_shed_metrics(evidence: &Evidence, finding: &mut Finding) {
    for (node, shed) in &evidence.facts.payments_shed {
        if *shed > 0 {
            finding.violated(&[], None, || {
                format!("the metrics of node {node} count {shed} shed calls with payments")
            });
        }
    }
}

/// Unbatched new orders that were executed, sorted by node and send time.
struct AdmittedOrders<'a>(Vec<&'a CallSummary>);

impl<'a> AdmittedOrders<'a> {
    fn from_summaries(summaries: &'a [CallSummary]) -> Self {
        let is_admitted = |call: &&CallSummary| {
            call.asked == RequestKind::NewOrder
                && !call.in_batch
                && matches!(call.known, Known::Executed | Known::Replayed)
        };
        let mut orders: Vec<&CallSummary> = summaries.iter().filter(is_admitted).collect();
        orders
            .sort_unstable_by_key(|order| (order.node, order.invoked_ns, order.ended_ns, order.op));
        Self(orders)
    }

    /// Returns the last order that was sent to the payment's node no later than the payment. The
    /// order must have been sent at most [`EVIDENCE_WINDOW_NS`] before the payment's response.
    fn before(&self, payment: &CallSummary) -> Option<&'a CallSummary> {
        let until = self.0.partition_point(|order| {
            (order.node, order.invoked_ns) <= (payment.node, payment.invoked_ns)
        });
        let earliest_ns = payment.ended_ns.saturating_sub(EVIDENCE_WINDOW_NS);
        let recent = self.0[..until]
            .iter()
            .rev()
            .take_while(|order| order.node == payment.node && order.invoked_ns >= earliest_ns);
        // A replayed order needed no capacity.
        recent.copied().find(|order| order.known == Known::Executed)
    }

    /// The last order that was sent to the same node after the payment and completed before it.
    fn meanwhile(&self, payment: &CallSummary) -> Option<&'a CallSummary> {
        let node = payment.node;
        let from = payment.invoked_ns;
        let until = payment.ended_ns;
        let at = self.0.partition_point(|order| (order.node, order.invoked_ns) < (node, from));
        let meanwhile =
            self.0[at..].iter().take_while(|order| order.node == node && order.invoked_ns <= until);
        meanwhile.copied().filter(|order| order.ended_ns <= until).last()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::{found_by, summary};

    /// Call 1, to node 2.
    fn call(asked: RequestKind, times_ms: [u64; 2], known: Known) -> CallSummary {
        CallSummary { node: 2, ..summary(asked, known, times_ms) }
    }

    fn check(evidence: &Evidence, is_overload: bool) -> Finding {
        found_by(|finding| payments_are_admitted(evidence, is_overload, finding))
    }

    fn order(node: u16, times_ms: [u64; 2], known: Known) -> CallSummary {
        CallSummary { op: 7, node, ..summary(RequestKind::NewOrder, known, times_ms) }
    }

    /// The calls of each violation.
    fn found(payment: CallSummary, orders: &[CallSummary], is_overload: bool) -> Vec<Vec<u64>> {
        let evidence = Evidence { moments: [&[payment], orders].concat(), ..Evidence::default() };
        let finding = check(&evidence, is_overload);
        assert_eq!(finding.checked, 1);
        finding.shown.into_iter().map(|shown| shown.ops).collect()
    }

    /// A payment that is shed at once.
    fn shed() -> CallSummary {
        call(RequestKind::Payment, [1_000, 1_001], Known::Shed)
    }

    #[test]
    fn payment_shed_right_after_an_admitted_order_is_a_violation() {
        assert_eq!(found(shed(), &[order(2, [999, 1_900], Known::Executed)], false), [[1, 7]]);
        assert_eq!(
            found(shed(), &[order(2, [751, 900], Known::Executed)], false),
            [[1, 7]],
            "a quarter of a second before"
        );
    }

    #[test]
    fn single_call_about_an_existing_order_outranks_new_orders() {
        let order = || order(2, [999, 1_900], Known::Executed);
        let stamp = call(RequestKind::OtherWrite, [1_000, 1_001], Known::Shed);
        assert_eq!(found(stamp, &[order()], false), [[1, 7]]);
        assert!(found(stamp, &[], true).is_empty(), "capacity is not guaranteed for such calls");
        let read = call(RequestKind::Read, [1_000, 1_001], Known::Shed);
        for other in [CallSummary { in_batch: true, ..stamp }, read] {
            let evidence = Evidence { moments: vec![other, order()], ..Evidence::default() };
            let finding = check(&evidence, false);
            assert_eq!((finding.checked, finding.violations), (0, 0), "{other:?}");
        }
    }

    #[test]
    fn order_admitted_under_other_conditions_proves_nothing() {
        let batch = CallSummary { in_batch: true, ..order(2, [999, 1_900], Known::Executed) };
        let rows = [
            (order(2, [999, 1_000], Known::Shed), "it was shed too"),
            (order(3, [999, 1_900], Known::Executed), "at another node"),
            (
                order(2, [750, 900], Known::Executed),
                "so much earlier that the queue may have filled since",
            ),
            (
                order(2, [1_002, 1_900], Known::Executed),
                "after the payment: losing the leader frees capacity at once",
            ),
            (order(2, [999, 1_900], Known::Replayed), "a replay needs no capacity"),
            (batch, "a batch has the priority of the payments in it"),
        ];
        for (order, why) in rows {
            assert!(found(shed(), &[order], false).is_empty(), "{why}");
        }
    }

    #[test]
    fn under_overload_no_payment_is_shed_or_overtaken() {
        assert_eq!(found(shed(), &[], true), [[1]]);
        let late = call(RequestKind::Payment, [1_000, 6_000], Known::NotInTime);
        let before = order(2, [999, 1_900], Known::Executed);
        let later = order(2, [2_000, 3_000], Known::Executed);
        assert_eq!(found(late, &[before, later], true), [[1, 7]]);
        assert!(found(late, &[before], true).is_empty(), "everyone waited");
        assert!(found(late, &[later], false).is_empty(), "a disk may have stalled");
    }

    #[test]
    fn beside_a_flood_only_a_shed_payment_is_unsafe() {
        let in_flood = |rejected| {
            let orders = [
                order(2, [999, 1_900], Known::Executed),
                order(2, [2_000, 3_000], Known::Executed),
            ];
            let mut evidence =
                Evidence { moments: [&[rejected][..], &orders].concat(), ..Evidence::default() };
            evidence.facts.required_portals.insert("portals".into(), 3);
            let finding = check(&evidence, true);
            (finding.safety_violations(), finding.misses)
        };
        let late = call(RequestKind::Payment, [1_000, 6_000], Known::NotInTime);
        let stamp_of_another_caller = CallSummary { asked: RequestKind::OtherWrite, ..shed() };
        assert_eq!([shed(), late, stamp_of_another_caller].map(in_flood), [(1, 0), (0, 1), (0, 0)]);
    }

    #[test]
    fn shed_metric_counts_only_under_overload() {
        let mut evidence = Evidence::default();
        evidence.facts.payments_shed = [(1, 0), (2, 5), (3, 0)].into();
        for (is_overload, violations) in [(true, 1), (false, 0)] {
            assert_eq!(check(&evidence, is_overload).violations, violations);
        }
    }

    #[test]
    fn overtaking_counts_only_for_payments_at_the_same_node() {
        let late = |asked| call(asked, [1_000, 6_000], Known::NotInTime);
        let served_by = |node| [order(node, [1_000, 3_000], Known::Executed)];
        assert_eq!(found(late(RequestKind::Payment), &served_by(2), true), [[1, 7]]);
        assert!(found(late(RequestKind::Payment), &served_by(3), true).is_empty());
        assert!(found(late(RequestKind::OtherWrite), &served_by(2), true).is_empty());
    }
}
