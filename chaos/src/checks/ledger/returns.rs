//! Part of V7: each payment's fee and reversals match the provider's books. Reversals that later
//! failed do not count.

use stampede_chaos_history::{
    PaymentName, PaymentSeen, ProviderStep, Request, ReversalKind, Text, undone_reversals,
};
use stampede_chaos_util::hash::Map;
use stampede_chaos_util::plain::plain;

use crate::case::NaturalId;
use crate::{Case, Finding};

/// What the provider's books say about one charge.
#[derive(Default)]
struct Booked<'a> {
    fee_idr: i64,
    /// Reference, kind and amount, oldest first.
    returns: Vec<(&'a Text, ReversalKind, i64)>,
}

/// Whether a recovery recorded this payout as a reversal, because no refund of its amount was due.
pub(super) fn is_reversal(case: &Case, paid: &PaymentName, paid_as: &Text) -> bool {
    case.lot.steps.iter().any(|step| {
        let Request::ReversePayment { payment, reference, .. } = &step.request else {
            return false;
        };
        (payment, reference) == (paid, paid_as)
    })
}

pub(super) fn fees_and_reversals_agree(case: &Case, finding: &mut Finding) {
    let mut books: Map<&PaymentName, Booked> = Map::default();
    for event in &case.lot.provider {
        match &event.step {
            ProviderStep::FeeAdded => {
                books.entry(&event.payment).or_default().fee_idr = event.amount_idr
            }
            ProviderStep::Returned { reference, kind } => {
                books.entry(&event.payment).or_default().returns.push((
                    reference,
                    *kind,
                    event.amount_idr,
                ));
            }
            ProviderStep::PaidOut { reference } if is_reversal(case, &event.payment, reference) => {
                books.entry(&event.payment).or_default().returns.push((
                    reference,
                    ReversalKind::Refund,
                    event.amount_idr,
                ));
            }
            _ => {}
        }
    }
    let nothing = Booked::default();
    for (node, scan, records) in case.scans() {
        for (name, seen) in &records.payments {
            let booked = books.get(name).unwrap_or(&nothing);
            finding.checked += (booked.returns.len() + seen.failures.len()) as u64;
            match difference(case, booked, seen, scan.header.applied_index) {
                Ok(untold) => finding.doubt(
                    untold,
                    "reversals or their failures are not in the ledger, and no report of them was \
                     accepted",
                ),
                Err(_) if case.evidence.history_is_cut => finding
                    .doubt(1, "payments differ from the provider's records, which are incomplete"),
                Err(fault) => finding.violated(&[], Some(scan.header.applied_index), || {
                    format!("node {node}: payment {} {fault}", name.payment_id)
                }),
            }
        }
    }
}

/// Compares a scanned payment with the provider's books. An error describes a contradiction.
/// Otherwise returns the number of reversals and failures that the ledger had not learnt of by
/// `applied_index`.
fn difference(
    case: &Case,
    booked: &Booked,
    seen: &PaymentSeen,
    applied_index: u64,
) -> Result<u64, String> {
    if seen.fee_idr != booked.fee_idr {
        return Err(format!(
            "was charged with a fee of {}, but recorded with {}",
            booked.fee_idr, seen.fee_idr
        ));
    }
    if case.transfers.is_automatic(&seen.payment) {
        return Ok(0);
    }
    let has_failed =
        |reference: &Text| case.transfers.has_failed_at_provider(&seen.payment, reference);
    if let Some(invented) = seen.failures.iter().find(|failure| !has_failed(&failure.reference)) {
        return Err(format!(
            "has the failed transfer {} in the ledger, but not at the gateway",
            invented.reference
        ));
    }
    let is_undone = |reference: &Text| {
        undone_reversals(&seen.failures).any(|undone| undone.reference == *reference)
    };
    let returns: Vec<_> =
        booked.returns.iter().filter(|(reference, ..)| !is_undone(reference)).copied().collect();
    // The ledger may never have learnt of these failures. If it acknowledged one and then lost it,
    // V1 reports that.
    let untold_failures = seen.reversals.iter().filter(|one| has_failed(&one.reference)).count();
    let recorded: Vec<_> = seen
        .reversals
        .iter()
        .map(|one| (&one.reference, one.effect.kind, one.effect.amount_idr))
        .collect();
    let was_accepted = |(reference, ..): &(&Text, ReversalKind, i64)| {
        let id = NaturalId::Reversal(&seen.payment, reference);
        case.groups
            .get(&id)
            .into_iter()
            .flatten()
            .any(|op| op.accepted_at().is_some_and(|index| index <= applied_index))
    };
    match returns.strip_prefix(recorded.as_slice()) {
        Some(missing) if !missing.iter().any(was_accepted) => {
            Ok((missing.len() + untold_failures) as u64)
        }
        _ => Err(format!(
            "had the reversals {} at the gateway, but has {} in the ledger",
            plain(&returns),
            plain(&recorded)
        )),
    }
}
