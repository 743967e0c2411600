//! V12: after the heal, a caller can resolve every unknown outcome within a bound, using the id
//! that it holds. A write that the tool's lookup reports as absent never takes effect later.

use stampede_chaos_history::{
    DocumentCall, OrderState, Outcome, PaymentName, Phase, Purpose, ReadAnswer, Request,
};
use stampede_chaos_util::hash::{Map, Set};
use stampede_chaos_util::stats::MS;

use crate::case::NaturalId;
use crate::evidence::{Command, Op};
use crate::measurement::Objective;
use crate::{Case, Finding, Invariant, Rule, Violation};

/// The record whose lookup reveals the outcome of a call.
#[derive(PartialEq, Eq, Hash)]
enum Subject<'a> {
    Series([u8; 3]),
    Order([u8; 16]),
    Payment(&'a PaymentName),
    Policy,
    Document(&'a DocumentCall),
    SerialKey,
}

fn subject(request: &Request) -> Option<Subject<'_>> {
    match request {
        Request::OpenSeries { series, .. }
        | Request::OpenSeriesWithFloor { series, .. }
        | Request::SetSeriesState { series, .. } => Some(Subject::Series(*series)),
        Request::PlaceOrder { order, .. }
        | Request::CancelOrder { order }
        | Request::VoidOrder { order }
        | Request::VoidForSellerFault { order }
        | Request::StampDocument { order, .. }
        | Request::RedeemReceipt { order, .. }
        | Request::GetOrder { order, .. } => Some(Subject::Order(*order)),
        Request::RecordPayment { payment, .. }
        | Request::SettleRefund { payment, .. }
        | Request::ReversePayment { payment, .. }
        | Request::CorrectEntry { payment, .. }
        | Request::Refund { payment, .. }
        | Request::GetPayment { payment, .. } => Some(Subject::Payment(payment)),
        Request::SetPolicy { .. } | Request::SetRefundPolicy(_) | Request::GetPolicy => {
            Some(Subject::Policy)
        }
        Request::Document(call) => Some(Subject::Document(call)),
        Request::RotateSerialKey { .. } => Some(Subject::SerialKey),
        Request::VerifySerial { .. }
        | Request::ListRefundsDue { .. }
        | Request::ListOrders(_)
        | Request::ListPayments(_)
        | Request::Query(_) => None,
    }
}

#[must_use]
pub(crate) fn unknowns_become_known(case: &Case) -> Finding {
    let mut finding = Finding::of(Invariant::UnknownsResolve);
    let evidence = case.evidence;
    let Some(heal_ns) = evidence.phase_start(Phase::Heal) else {
        finding.mark_inconclusive("the history does not record the heal");
        return finding;
    };
    let bound_ns = evidence.facts.bounds.known_within_ms.saturating_mul(MS);
    let mut by_subject: Map<_, Vec<&Op>> = Map::default();
    let given_up =
        || case.lot.ops.iter().filter(|op| op.invoke.request.is_write() && was_given_up(op));
    let subjects: Set<Subject<'_>> =
        given_up().filter_map(|op| subject(&op.invoke.request)).collect();
    for op in &case.lot.ops {
        if let Some(subject) =
            subject(&op.invoke.request).filter(|subject| subjects.contains(subject))
        {
            by_subject.entry(subject).or_default().push(op);
        }
    }
    for op in given_up() {
        finding.checked += 1;
        // The outcome is revealed by the call's own late response, or by the response to a call
        // that was sent after this one was given up. That call must be a retry of the same request
        // or a linearizable read. The requests in `needs_retry` can be resolved only by a retry,
        // because none of the tool's reads shows their effect. For example, an order does not show
        // which documents its stamps are on.
        let asked = subject(&op.invoke.request)
            .and_then(|subject| by_subject.get(&subject))
            .into_iter()
            .flatten();
        let needs_retry = matches!(
            op.invoke.request,
            Request::StampDocument { .. }
                | Request::RedeemReceipt { .. }
                | Request::CorrectEntry { .. }
                | Request::SetRefundPolicy(_)
                | Request::Refund { .. }
        );
        let tells = |other: &Op| {
            let asked = &other.invoke.request;
            if asked.is_write() {
                *asked == op.invoke.request
            } else {
                asked.is_linearizable() && !needs_retry
            }
        };
        let later = |other: &Op| other.invoke.at_ns >= op.ended_ns() || other.id() == op.id();
        let asked: Vec<&&Op> = asked.filter(|other| tells(other) && later(other)).collect();
        let known =
            asked.iter().filter_map(|other| Some((resolved_at(other)?, other.invoke.purpose)));
        // The bound starts at the heal, or when the client gave up the call if that was later.
        let ended_ns = if op.answers.is_empty() { heal_ns } else { op.ended_ns().max(heal_ns) };
        // A client that gave up sends nothing more. The wait until the tool looks the call up is
        // not the cluster's fault, so measure from the first lookup.
        let questions = asked.iter().filter(|other| other.invoke.purpose == Purpose::Ask);
        let question_ns = questions.map(|question| question.invoke.at_ns).min().unwrap_or(0);
        let took = |(known_ns, purpose): (u64, Purpose)| match purpose {
            Purpose::Ask => known_ns.saturating_sub(question_ns.max(ended_ns)),
            // The delay comes from an unresponsive node. V14 reports that, so count no delay here.
            Purpose::FreshWrite => 0,
            _ => known_ns.saturating_sub(ended_ns),
        };
        let took_ns = known.min_by_key(|(known_ns, _)| *known_ns).map(took);
        // If the tool never retried or looked up the call, there is no time to measure.
        if took_ns.is_some() || asked.len() > 1 {
            finding.measurements.time(Objective::Known, bound_ns / MS, took_ns);
        }
        match took_ns {
            Some(took_ns) if took_ns <= bound_ns => {}
            Some(took_ns) => {
                let took_ms = took_ns / MS;
                let bound_ms = bound_ns / MS;
                let why = format!(
                    "the outcome became known {took_ms} ms after the latest of the heal, the \
                     call's end and the lookup; the bound is {bound_ms} ms"
                );
                finding.record(Violation::of(Rule::KNOWN, why).citing(&[op.id()]));
            }
            None if asked.len() > 1 => finding.mark_inconclusive(format!(
                "the outcome of op {} stayed unknown: no retry or lookup resolved it",
                op.id()
            )),
            None => finding.mark_inconclusive(format!(
                "the outcome of op {} stayed unknown: it was never retried or looked up",
                op.id()
            )),
        }
    }
    absence_is_final(case, &by_subject, &mut finding);
    finding
}

/// Checks that a write never takes effect after the tool's lookup reported it as absent.
///
/// The tool sends its lookups only when no node can still hold an abandoned call. Before them, it
/// commits a fresh write as a barrier.
fn absence_is_final(case: &Case, by_subject: &Map<Subject<'_>, Vec<&Op>>, finding: &mut Finding) {
    let Some(barrier_ns) = case.evidence.fresh_write_ns else {
        return finding.doubt(
            by_subject.len() as u64,
            "ids with an unknown outcome could not be looked up after a fresh write",
        );
    };
    let mut denials: Map<NaturalId<'_>, Vec<(&Op, &Op, u64)>> = Map::default();
    for op in case.lot.ops.iter().filter(|op| op.invoke.request.is_write() && op.known().is_none())
    {
        let asked = subject(&op.invoke.request)
            .and_then(|subject| by_subject.get(&subject))
            .into_iter()
            .flatten();
        let questions = asked.filter(|other| {
            other.invoke.purpose == Purpose::Ask && other.invoke.at_ns >= barrier_ns
        });
        for question in questions {
            if let Some(index) = absent_at(&op.invoke.request, question)
                && let Some(id) = NaturalId::of(&op.invoke.request)
            {
                denials.entry(id).or_default().push((op, question, index));
            }
        }
    }
    if denials.is_empty() {
        return;
    }
    for Command { place, request, reply } in &case.lot.commands {
        let effect = !reply.replayed && reply.answer.has_effect();
        let denied = NaturalId::of(request)
            .filter(|_| effect)
            .and_then(|id| denials.get(&id))
            .into_iter()
            .flatten();
        let then_came = |(op, _, index): &&(&Op, &Op, u64)| {
            op.invoke.request == *request && place.log_index > *index
        };
        for (op, question, index) in denied.filter(then_came) {
            finding.violated(&[op.id(), question.id()], Some(place.log_index), || {
                format!(
                    "the write was absent at index {index}, long after it was given up, but took \
                     effect at position {place}"
                )
            });
        }
    }
}

/// Returns the read index of `question`, if its response shows that `request` had not taken effect.
fn absent_at(request: &Request, question: &Op) -> Option<u64> {
    let Outcome::Read(read) = &question.known()?.outcome else { return None };
    let is_denied = match (request, &read.answer) {
        (Request::CancelOrder { .. }, ReadAnswer::Order(order)) => {
            order.state != OrderState::Cancelled
        }
        (
            Request::VoidOrder { .. } | Request::VoidForSellerFault { .. },
            ReadAnswer::Order(order),
        ) => order.state != OrderState::Voided,
        (Request::ReversePayment { reference, .. }, ReadAnswer::Payment(payment)) => {
            payment.reversals.iter().all(|reversal| reversal.reference != *reference)
        }
        (Request::SettleRefund { .. }, ReadAnswer::Payment(payment)) => {
            payment.refund.as_ref().is_none_or(|refund| refund.settled.is_none())
        }
        (Request::SetPolicy { version, .. }, ReadAnswer::Policy(policy)) => {
            policy.version < *version
        }
        (_, answer) => *answer == ReadAnswer::Absent,
    };
    read.read_index.filter(|_| is_denied)
}

fn was_given_up(op: &Op) -> bool {
    op.answers.first().is_none_or(|answer| matches!(answer.outcome, Outcome::Unknown { .. }))
}

/// The time at which a call got a definite outcome. *Not done* says nothing about an earlier call.
fn resolved_at(op: &Op) -> Option<u64> {
    let known = op.known()?;
    (!matches!(known.outcome, Outcome::NotDone { .. })).then_some(known.at_ns)
}

#[cfg(test)]
mod tests;
