//! The five failures of September 2024, each checked by name.
//!
//! For each failure, the checker counts how often the run reached the situation that failed in
//! 2024, and how often the cluster failed in that situation. The invariants say what broke in the
//! ledger, and these checks say what a buyer would have noticed. If the scenario should have
//! provoked a situation and did not, the run is inconclusive.

mod order_tally;

use std::ops::Range;

use smallvec::SmallVec;
use stampede_chaos_history::{
    Digest, OrderId, OrderSeen, Outcome, PaymentName, PaymentOutcome, Purpose, Request, WriteAnswer,
};
use stampede_chaos_model::{Answer, order_text};
use stampede_chaos_scenario::FailureOf2024;
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::stats::MS;

use self::order_tally::OrderTally;
use super::case::NaturalId;
use super::liveness::harness_lag;
use super::liveness::timeline::{self, Acknowledged};
use super::{Case, Evidence, Finding, Invariant, Replay, Rule, Violation};
use crate::evidence::{CallSummary, Command, Known, OutcomeKind, RequestKind, ScanRecords};
use crate::measurement::Measurements;

/// The number of calls of a kind that must have failed before the service counts as unreachable.
const TRIED_MIN: usize = 20;

fn new(failure: FailureOf2024) -> Finding {
    use Invariant::{
        Durability, Idempotence, IssuedOrRefunded, Linearizability, MoneyBalances, Reconciliation,
        Recovery, UniqueSerials, UnknownsResolve,
    };

    let (what, shown_by): (_, &[Invariant]) = match failure {
        FailureOf2024::PaidButNoQuota => {
            ("an accepted payment has its serials or a refund due", &[Durability, IssuedOrRefunded])
        }
        FailureOf2024::PaidTwice => (
            "a second payment for an order is a refund due, in full",
            &[IssuedOrRefunded, MoneyBalances, Reconciliation],
        ),
        FailureOf2024::BurnedStamp => (
            "a document that is stamped again after a failed call gets the same serial",
            &[UniqueSerials, Idempotence],
        ),
        FailureOf2024::Unreachable => (
            "while a node was down and a majority up, orders and payments were accepted",
            &[Recovery],
        ),
        FailureOf2024::Unknown => (
            "a lookup resolved every call without a response, and the list of refunds due was \
             correct",
            &[UnknownsResolve, Linearizability],
        ),
    };

    let mut finding = Finding::new(failure.name(), what);
    finding.shown_by = shown_by.iter().map(|invariant| invariant.id().to_owned()).collect();
    finding
}

/// `provoked` names the failures that the scenario should have provoked.
fn conclude(mut finding: Finding, provoked: &[String]) -> Finding {
    const NOT_TRIED: &str =
        "the scenario should provoke this failure, but the run never reached that situation";
    if provoked.contains(&finding.id) {
        if finding.id != FailureOf2024::Unreachable.name() {
            finding = finding.inconclusive_if_empty(NOT_TRIED);
        } else if finding.checked == 0 && finding.violations == 0 {
            // A slow election can keep every write from succeeding during a short outage. So this
            // counts as an unmeasured objective, and does not affect safety.
            let why = format!("there was nothing to check: {NOT_TRIED}");
            finding.cannot_judge(Rule::REACHABLE, why);
        }
    }
    finding.conclude()
}

/// The findings for the three failures that concern a single order, which are checked per shard.
#[derive(Debug)]
pub struct OrderFailures {
    findings: [Finding; 3],
    pub(crate) tally: OrderTally,
}

impl Default for OrderFailures {
    fn default() -> Self {
        let failures =
            [FailureOf2024::PaidButNoQuota, FailureOf2024::PaidTwice, FailureOf2024::BurnedStamp];
        Self { findings: failures.map(new), tally: OrderTally::default() }
    }
}

impl OrderFailures {
    #[must_use]
    pub fn of(case: &Case) -> Self {
        let mut order_failures = Self { tally: OrderTally::from_case(case), ..Self::default() };
        let [no_quota, twice, burned] = &mut order_failures.findings;
        let taken = accepted_payments(case);
        paid_but_no_quota(case, &taken, no_quota);
        paid_twice(case, &taken, twice);
        burned_stamp(case, burned);
        order_failures
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.findings.iter_mut().zip(other.findings).for_each(|(there, more)| there.merge(more));
        self.tally.merge(other.tally);
    }
}

/// Returns the five failures in the order of the published accounts.
#[must_use]
pub fn failures_2024(
    evidence: &Evidence,
    replay: &Replay,
    writes: &[Acknowledged],
    order_failures: OrderFailures,
    findings: &[Finding],
) -> Vec<Finding> {
    let finding_for =
        |invariant: Invariant| findings.iter().find(|finding| finding.id == invariant.id());
    let [no_quota, twice, burned] = order_failures.findings;
    let unreachable = unreachable(evidence, writes, finding_for(Invariant::Recovery));
    let unknown = unknown(evidence, replay, finding_for(Invariant::UnknownsResolve));
    [no_quota, twice, burned, unreachable, unknown]
        .map(|finding| conclude(finding, &evidence.facts.provoked))
        .into()
}

/// A payment that reached the ledger, whether or not its sender got a response.
struct AcceptedPayment {
    order: OrderId,
    amount_idr: i64,
    /// Every replica that has applied this index must have the payment.
    log_index: u64,
}

/// The payments that were acknowledged, and those in the committed log whose responses were lost.
/// A clerk's wrong entry is no payment.
fn accepted_payments<'a>(case: &Case<'a>) -> Map<&'a PaymentName, AcceptedPayment> {
    let as_payment = |request: &'a Request, log_index| match request {
        Request::RecordPayment { payment, order, amount_idr, .. }
            if !case.mistakes.includes(request) =>
        {
            Some((payment, AcceptedPayment { order: *order, amount_idr: *amount_idr, log_index }))
        }
        _ => None,
    };
    let is_first =
        |command: &&Command| !command.reply.replayed && command.reply.answer.has_effect();
    let logged = case.lot.commands.iter().filter(is_first);
    let logged = logged.filter_map(|command| as_payment(&command.request, command.place.log_index));
    let accepted =
        case.lot.ops.iter().filter_map(|op| as_payment(&op.invoke.request, op.accepted_at()?));
    let mut taken = case.lot.map();
    taken.extend(accepted.chain(logged));
    taken
}

fn paid_but_no_quota(
    case: &Case,
    taken: &Map<&PaymentName, AcceptedPayment>,
    finding: &mut Finding,
) {
    for (name, payment) in taken {
        finding.checked += 1;
        let mut scans =
            case.scans().filter(|(_, scan, _)| scan.header.applied_index >= payment.log_index);
        if let Some((node, ..)) = scans.find(|(.., records)| !has_stamps_or_money(records, name)) {
            finding.violated(&calls_about(case, name), Some(payment.log_index), || {
                format!(
                    "payment {} was accepted, but node {node} has neither its stamps nor a refund \
                     due",
                    text(name)
                )
            });
        }
    }
}

fn calls_about(case: &Case, name: &PaymentName) -> Vec<u64> {
    case.groups.get(&NaturalId::Payment(name)).into_iter().flatten().map(|op| op.id()).collect()
}

fn text(name: &PaymentName) -> String {
    format!("{}/{}", name.gateway, name.payment_id)
}

/// Whether the payment has all the stamps that were ordered, or a refund.
pub(crate) fn has_stamps_or_money(records: &ScanRecords, name: &PaymentName) -> bool {
    let Some(payment) = records.payments.get(name) else { return false };
    let is_served = |order: &OrderSeen| {
        order.paid_by.as_ref() == Some(name)
            && order.serials.as_ref().is_some_and(|serials| serials.quantity == order.quantity)
    };
    let stands = payment.outcome == PaymentOutcome::Applied
        && records.orders.get(&payment.order).is_some_and(is_served);
    stands || records.refunds.contains_key(name)
}

/// At most one payment of an order pays for its stamps. Each of the others is a refund due.
fn paid_twice(case: &Case, taken: &Map<&PaymentName, AcceptedPayment>, finding: &mut Finding) {
    let mut by_order: Map<OrderId, SmallVec<[&PaymentName; 2]>> = case.lot.map();
    for (name, payment) in taken {
        by_order.entry(payment.order).or_default().push(name);
    }
    for names in by_order.into_values().filter(|names| names.len() > 1) {
        finding.checked += names.len() as u64 - 1;
        for (node, scan, records) in case.scans() {
            let there = names
                .iter()
                .copied()
                .filter(|name| taken[*name].log_index <= scan.header.applied_index);
            let is_applied = |name: &PaymentName| {
                records
                    .payments
                    .get(name)
                    .is_some_and(|seen| seen.outcome == PaymentOutcome::Applied)
            };
            let (applied, others): (Vec<&PaymentName>, Vec<&PaymentName>) =
                there.partition(|name| is_applied(name));
            let has_full_refund = |name: &PaymentName| {
                records
                    .refunds
                    .get(name)
                    .is_some_and(|refund| refund.total_idr() == taken[name].amount_idr)
            };
            if let Some(name) =
                applied.into_iter().skip(1).chain(others).find(|name| !has_full_refund(name))
            {
                finding.violated(&calls_about(case, name), Some(taken[name].log_index), || {
                    format!("node {node} has no full refund for the second payment {}", text(name))
                });
                break;
            }
        }
    }
}

/// Checks that a stamping with an unknown outcome wastes no stamp. The responses, the log and the
/// replicas must all show the same serial on the document.
fn burned_stamp(case: &Case, finding: &mut Finding) {
    let logged: Map<(OrderId, Digest), u64> =
        case.lot.commands.iter().filter_map(stamped_in_the_log).collect();
    // The calls about each order for which a stamp call ended with an unknown outcome.
    let mut broken: Map<OrderId, Vec<u64>> = Map::default();
    for (id, group) in &case.groups {
        let NaturalId::Stamp(order, document) = id else { continue };
        let was_broken = group
            .iter()
            .any(|op| op.answers.first().is_none_or(|answer| is_unknown(&answer.outcome)));
        let answers = group.iter().flat_map(|op| &op.answers);
        let mut numbers: Vec<u64> = answers.filter_map(|answer| stamped(&answer.outcome)).collect();
        numbers.extend(logged.get(&(*order, *document)));
        if !was_broken || numbers.is_empty() {
            continue;
        }
        finding.checked += 1;
        let ops: Vec<u64> = group.iter().map(|op| op.id()).collect();
        for (.., records) in case.scans() {
            numbers.extend(records.stampings.get(&(*order, *document)).map(|seen| seen.number));
        }
        if let Some(other) = numbers.iter().find(|number| **number != numbers[0]) {
            finding.violated(&ops, None, || {
                format!(
                    "after a failed call, one document has both serial {} and serial {other}",
                    numbers[0]
                )
            });
        }
        broken.entry(*order).or_default().extend(ops);
    }
    no_stamp_is_wasted(case, &broken, finding);
}

fn no_stamp_is_wasted(case: &Case, broken: &Map<OrderId, Vec<u64>>, finding: &mut Finding) {
    for (node, _, records) in case.scans() {
        let mut documents: Map<OrderId, u32> = Map::default();
        for (order, _) in records.stampings.keys().filter(|(order, _)| broken.contains_key(order)) {
            *documents.entry(*order).or_default() += 1;
        }
        for (order, ops) in broken {
            let used_up = records.orders.get(order).map_or(0, |order| order.stamped);
            let on_documents = documents.get(order).copied().unwrap_or(0);
            if used_up > on_documents {
                finding.violated(ops, None, || {
                    let order = order_text(*order);
                    format!(
                        "node {node}: order {order} has {used_up} used stamps, but only \
                         {on_documents} are on documents"
                    )
                });
            }
        }
    }
}

/// The serial number that a logged command stamped, keyed by order and document.
fn stamped_in_the_log(command: &Command) -> Option<((OrderId, Digest), u64)> {
    match (&command.request, &command.reply.answer) {
        (Request::StampDocument { order, document }, Answer::Stamped { number, .. }) => {
            Some(((*order, *document), *number))
        }
        _ => None,
    }
}

const fn is_unknown(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Unknown { .. })
}

fn stamped(outcome: &Outcome) -> Option<u64> {
    match outcome {
        Outcome::Written(written) => match written.answer {
            WriteAnswer::Stamped { number, .. } => Some(number),
            _ => None,
        },
        _ => None,
    }
}

/// Checks that the service stayed reachable during outages. The violations of V14, whose finding is
/// `recovery`, count as this failure too.
fn unreachable(
    evidence: &Evidence,
    writes: &[Acknowledged],
    recovery: Option<&Finding>,
) -> Finding {
    let mut finding = new(FailureOf2024::Unreachable);
    inherit_violations(&mut finding, recovery);
    finding.checked = accepted_in_outages(evidence, writes);
    orders_and_payments_continue(evidence, &mut finding);
    finding
}

/// Checks that both orders and payments are accepted during an outage, because V14 is satisfied by
/// any write. An outage is skipped if a second fault overlaps it, or if it ends within the time
/// allowed for an election.
fn orders_and_payments_continue(evidence: &Evidence, finding: &mut Finding) {
    let bound_ns = evidence.facts.bounds.first_success_ms.saturating_mul(MS);
    let faults = timeline::windows(evidence);
    let overlap = |outage: &Range<u64>| {
        faults
            .iter()
            .filter(|fault| fault.fired_ns < outage.end && fault.undone_ns > outage.start)
            .count()
    };
    for outage in timeline::partial_outages(evidence) {
        let period = outage.start.saturating_add(bound_ns)..outage.end;
        if period.is_empty() || overlap(&outage) > 1 {
            continue;
        }
        for (asked, what) in [(RequestKind::NewOrder, "orders"), (RequestKind::Payment, "payments")]
        {
            let is_tried = |call: &&CallSummary| {
                let is_wanted = call.asked == asked && call.purpose != Purpose::Forged;
                is_wanted && period.contains(&call.invoked_ns) && period.contains(&call.ended_ns)
            };
            let tried: Vec<&CallSummary> = evidence.moments.iter().filter(is_tried).collect();
            let is_accepted = |call: &&CallSummary| {
                matches!(call.ended, OutcomeKind::Written | OutcomeKind::RefusedThere)
            };
            if tried.len() < TRIED_MIN || tried.iter().any(is_accepted) {
                continue;
            }
            let why = format!("while a node was down, none of {} {what} was accepted", tried.len());
            let ops: Vec<u64> = tried.iter().take(TRIED_MIN).map(|call| call.op.into()).collect();
            let excuse = harness_lag::lag_excuse(evidence, period.clone());
            finding.record_unless(excuse, Violation::of(Rule::REACHABLE, why).citing(&ops));
        }
    }
}

/// Copies an invariant's violations into this finding. The invariant reports its own measurements,
/// and its own reasons for being inconclusive.
fn inherit_violations(finding: &mut Finding, invariant: Option<&Finding>) {
    let Some(mut invariant) = invariant.cloned() else { return };
    invariant.inconclusive.clear();
    invariant.measurements = Measurements::default();
    finding.merge(invariant);
}

fn accepted_in_outages(evidence: &Evidence, writes: &[Acknowledged]) -> u64 {
    let outages = timeline::partial_outages(evidence);
    let within = |outage: &Range<u64>| {
        let from = writes.partition_point(|write| write.returned_ns < outage.start);
        let to = writes.partition_point(|write| write.returned_ns < outage.end);
        writes[from..to].iter().filter(|write| write.invoked_ns >= outage.start).count() as u64
    };
    outages.iter().map(within).sum()
}

/// Checks that callers could learn what became of their calls and refunds. The violations are those
/// of V12, whose finding is `known`, and each wrong page of refunds due.
fn unknown(evidence: &Evidence, replay: &Replay, known: Option<&Finding>) -> Finding {
    let mut finding = new(FailureOf2024::Unknown);
    inherit_violations(&mut finding, known);
    // A list call without a response proves nothing.
    let is_list =
        |call: &&CallSummary| call.asked == RequestKind::RefundsDue && call.known == Known::Read;
    finding.checked += evidence.moments.iter().filter(is_list).count() as u64;
    for _ in 0..replay.wrong_refund_lists {
        finding.violated(&[], None, || {
            "a page of refunds due was wrong as of its index; V11 names the call".into()
        });
    }
    finding
}

#[cfg(test)]
mod tests;
