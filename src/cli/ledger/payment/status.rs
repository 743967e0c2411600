//! The output fields that show the progress of a payment's refund.

use serde_json::{Value, json};
use stampede_client::note;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_proto::v1::{FailedTransfer, PaidPart, Payment, Refund, RefundPayer, RefundState};

use crate::output::{Record, rupiah, short_name};

pub(crate) fn non_empty(text: &str) -> Value {
    json!(Some(text).filter(|text| !text.is_empty()))
}

pub(crate) fn state_name(refund: &Refund) -> Value {
    match refund.state() {
        RefundState::Unspecified => Value::Null,
        state => short_name(state.as_str_name(), "REFUND_STATE_"),
    }
}

pub(crate) fn payer_name(refund: &Refund) -> Value {
    match refund.payer() {
        RefundPayer::Unspecified => Value::Null,
        payer => short_name(payer.as_str_name(), "REFUND_PAYER_"),
    }
}

/// Whether the refund is unpaid, but a clerk must not start to pay it: it is held, has another
/// payer, or is already in flight.
pub(crate) fn is_not_for_a_clerk(refund: &Refund) -> bool {
    let has_other_payer = !matches!(refund.payer(), RefundPayer::Unspecified | RefundPayer::Clerk);
    refund.settled.is_none() && (has_other_payer || refund.state() == RefundState::InFlight)
}

/// Whether the gateway may have paid the refund. An obstacle that this release does not know counts
/// as a doubt, to avoid a second payout.
pub(crate) fn is_in_doubt(refund: &Refund) -> bool {
    !refund.obstacle.is_empty()
        && Obstacle::named(&refund.obstacle)
            .is_none_or(|it| it.is_doubt() || it == Obstacle::OrderUnknown)
}

/// Returns the reversals that the ledger takes for a payout which was already settled.
pub(super) fn assumed_duplicates(payment: &Payment) -> impl Iterator<Item = &PaidPart> {
    payment.refund.iter().flat_map(|refund| &refund.assumed_duplicates)
}

pub(super) fn describe_transfer(transfer: &PaidPart) -> String {
    let reference = transfer.settlement.as_ref().map_or("", |it| it.reference.as_str());
    format!("{reference} of {}", rupiah(transfer.amount_idr))
}

pub(super) fn warn_of_assumed_duplicates(payment: &Payment) {
    let name = payment.name.clone().unwrap_or_default();
    for duplicate in assumed_duplicates(payment) {
        let position = duplicate.settlement.as_ref().and_then(|it| it.position);
        note!(
            "warning: the ledger assumes that the gateway's refund {} is the payout that was \
             already settled. Only if the buyer got both, book the loss: `stampede payment \
             correct {}/{} --entry {} --reason paid-twice`",
            describe_transfer(duplicate),
            name.gateway,
            name.payment_id,
            super::entry(position.unwrap_or_default())
        );
    }
}

/// Says what a clerk must decide, if the order's other payments put the refund in doubt.
/// Returns whether they do.
pub(crate) fn warn_of_other_payments(refund: &Refund) -> bool {
    let name = refund.payment.clone().unwrap_or_default();
    let name = format!("{}/{}", name.gateway, name.payment_id);
    let order = format!("`stampede order get {}`", refund.order_id);

    match Obstacle::named(&refund.obstacle) {
        Some(Obstacle::SameMoney) => note!(
            "warning: find each payment of {order} at its gateway or bank. If two are the same \
             money, undo the one that issued no stamps with `stampede payment correct`. Only if \
             each one arrived, run `stampede refund retry {name}`"
        ),
        Some(Obstacle::FirstPaymentReturned) => note!(
            "warning: this payment may be all that pays for the stamps of {order}. Only if the \
             buyer is still owed all of it, run `stampede refund retry {name}`"
        ),
        _ => return false,
    }
    true
}

/// Returns the refund's fields for a row in a list of payments.
pub(crate) fn summary(refund: Option<&Refund>) -> Record {
    vec![
        ("refund_state", json!(refund.map(state_name))),
        ("refund_payer", json!(refund.map(payer_name))),
        ("obstacle", json!(refund.map(|refund| non_empty(&refund.obstacle)))),
    ]
}

/// Returns the additional fields that `payment get` and `order get` show for a payment.
pub(crate) fn details(payment: &Payment) -> Record {
    let refund = payment.refund.as_ref();
    let attempt = refund.and_then(|refund| refund.attempt.as_ref());
    let claim = refund.and_then(|refund| refund.claim.as_ref());
    let failed = |transfer: &FailedTransfer| match transfer.amount_idr {
        0 => transfer.reference.clone(),
        idr => format!("{} of {}", transfer.reference, rupiah(idr)),
    };
    let deadline = refund
        .filter(|refund| refund.settled.is_none() && refund.refundable_until_ms > 0)
        .map(|refund| refund.refundable_until_ms);
    vec![
        ("explanation", json!(refund.map(|refund| non_empty(&refund.explanation)))),
        ("window_closes_at_ms", json!(deadline)),
        ("attempt", json!(attempt.map(|attempt| attempt.number))),
        ("attempt_state", json!(attempt.map(|attempt| &attempt.state))),
        ("attempt_key", json!(attempt.map(|attempt| &attempt.key))),
        ("attempt_reference", json!(attempt.map(|attempt| non_empty(&attempt.reference)))),
        ("attempt_sent_at_ms", json!(attempt.map(|attempt| attempt.sent_at_ms))),
        ("batch", json!(claim.map(|claim| &claim.batch))),
        ("claimed_by", json!(claim.map(|claim| non_empty(&claim.clerk)))),
        ("claimed_idr", json!(claim.map(|claim| claim.amount_idr))),
        ("open_disputes", json!(payment.open_disputes)),
        ("failed_transfers", payment.failed_transfers.iter().map(failed).collect()),
        ("assumed_duplicates", assumed_duplicates(payment).map(describe_transfer).collect()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_obstacle_counts_as_a_doubt() {
        let table =
            [("", false), ("not_traceable", false), ("status_lagging", true), ("newer", true)];
        for (obstacle, expected) in table {
            let refund = Refund { obstacle: obstacle.to_owned(), ..Refund::default() };
            assert_eq!(is_in_doubt(&refund), expected, "{obstacle}");
        }
    }
}
