//! The transfers to buyers that the discarded writes recorded, by hand or through a gateway, and
//! did not undo.

use std::collections::BTreeMap;

use stampede_domain::event::Transfer;
use stampede_domain::refund::command::RefundOutcome;
use stampede_domain::{
    Action, Outcome, PaymentName, ReversalKind, Rupiah, SettlementReference, Undone,
};

/// Each payment's transfers, oldest first.
#[derive(Default)]
pub(super) struct Transfers(BTreeMap<PaymentName, Vec<(Rupiah, SettlementReference)>>);

impl Transfers {
    /// Adds or removes the transfer that an executed command recorded or undid.
    pub(super) fn add(&mut self, command: &Action, outcome: &Outcome) {
        let is_automatic = matches!(command, Action::Refund(_));
        if let Some(Transfer { payment, amount, reference }) = command.as_settlement()
            && (!is_automatic || *outcome == Outcome::RefundSettled)
        {
            return self.paid(payment, amount, reference);
        }
        match outcome {
            // A reversal counts as a transfer too, because the gateway's notification may record an
            // automatic refund before the leader does.
            Outcome::PaymentReversed(it)
                if it.reversal.kind == ReversalKind::Refund
                    && (it.reversal.settles_refund || is_automatic) =>
            {
                self.paid(&it.payment, it.reversal.amount, &it.reversal.reference);
            }
            Outcome::Refund(outcome) => {
                if let RefundOutcome::TransferFailed(failed) = &**outcome
                    && let Some(transfers) = self.0.get_mut(&failed.payment)
                {
                    transfers.retain(|(_, reference)| *reference != failed.failure.reference);
                }
            }
            Outcome::EntryCorrected(correction) if correction.undone == Undone::Settlement => {
                self.0.get_mut(&correction.payment).and_then(Vec::pop);
            }
            _ => {}
        }
    }

    /// Adds a transfer unless it is known, because two histories may have recorded the same one.
    fn paid(&mut self, payment: &PaymentName, amount: Rupiah, reference: &SettlementReference) {
        let transfers = self.0.entry(payment.clone()).or_default();
        if transfers.iter().all(|(_, known)| known != reference) {
            transfers.push((amount, reference.clone()));
        }
    }

    pub(super) fn iter(
        &self,
    ) -> impl Iterator<Item = (&PaymentName, Rupiah, &SettlementReference)> {
        self.0.iter().flat_map(|(payment, all)| {
            all.iter().map(move |(amount, reference)| (payment, *amount, reference))
        })
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::refund::command::{PaidOut, RefundStep};
    use stampede_domain::refund::failure::{FailedTransfer, FailedTransferOf};
    use stampede_domain::{
        Command, Gateway, LedgerTime, OrderId, PaymentId, Place, Reversal, ReversedAmount,
        ReversedPayment,
    };

    use super::*;

    const AMOUNT: Rupiah = Rupiah::from_idr(7_500);
    const ORDER: OrderId = OrderId::from_bytes([1; 16]);
    const PLACE: Place = Place { log_index: 9, offset: 0 };

    fn named(id: &str) -> (PaymentName, SettlementReference) {
        let payment = PaymentName {
            gateway: Gateway::new("xendit").unwrap(),
            payment_id: PaymentId::new(id).unwrap(),
        };
        (payment, SettlementReference::new(&format!("of-{id}")).unwrap())
    }

    /// A reversal that settles the refund, as the leader or a notification records it.
    fn reversed(id: &str, kind: ReversalKind, is_by_leader: bool) -> (Command, Outcome) {
        let (payment, reference) = named(id);
        let amount = ReversedAmount::Total(AMOUNT);
        let reversal = Reversal {
            reference: reference.clone(),
            kind,
            amount: AMOUNT,
            refund_part: AMOUNT,
            settles_refund: true,
            stamps_voided: 0,
            voids_order: false,
            loss: Rupiah::ZERO,
            place: PLACE,
            at: LedgerTime(0),
        };
        let outcome = Outcome::PaymentReversed(Box::new(ReversedPayment {
            payment: payment.clone(),
            order: ORDER,
            reversal,
        }));
        if is_by_leader {
            return (
                RefundStep::RecordPayout { number: 1, paid: PaidOut::Refund(amount), reference }
                    .into_command(payment),
                outcome,
            );
        }
        (Command::new(Action::ReversePayment { payment, reference, kind, amount }), outcome)
    }

    fn paid_by_link(id: &str) -> (Command, Outcome) {
        let (payment, reference) = named(id);
        (
            RefundStep::RecordPayout { number: 1, paid: PaidOut::Link(1, AMOUNT), reference }
                .into_command(payment),
            Outcome::RefundSettled,
        )
    }

    fn failed(id: &str) -> (Command, Outcome) {
        let (payment, reference) = named(id);
        let failure = FailedTransfer {
            reference: reference.clone(),
            reversal: None,
            amount: AMOUNT,
            made_due: AMOUNT,
            newly_owed: Rupiah::ZERO,
            place: PLACE,
            at: LedgerTime(0),
        };
        let outcome = RefundOutcome::TransferFailed(FailedTransferOf {
            payment: payment.clone(),
            order: ORDER,
            failure,
        });
        (RefundStep::FailTransfer { reference }.into_command(payment), outcome.into())
    }

    #[test]
    fn lists_automatic_payouts_once_and_drops_those_that_bounced() {
        let mut transfers = Transfers::default();
        for (command, outcome) in [
            reversed("api", ReversalKind::Refund, true),
            reversed("api", ReversalKind::Refund, true),
            reversed("notified", ReversalKind::Refund, false),
            reversed("chargeback", ReversalKind::Chargeback, false),
            paid_by_link("link"),
            paid_by_link("bounced-link"),
            reversed("bounced-api", ReversalKind::Refund, true),
            failed("bounced-link"),
            failed("bounced-api"),
        ] {
            transfers.add(&command.action, &outcome);
        }
        let listed: Vec<_> =
            transfers.iter().map(|(_, amount, reference)| (amount, reference.as_str())).collect();
        assert_eq!(listed, [(AMOUNT, "of-api"), (AMOUNT, "of-link"), (AMOUNT, "of-notified")]);
    }
}
