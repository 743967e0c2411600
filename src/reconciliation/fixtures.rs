//! Payments of the ledger for the tests of statements and payout files.

use stampede_proto::v1::{
    FailedTransfer, Payment, PaymentName, Refund, RefundAttempt, Reversal, ReversalKind, Settlement,
};

pub(super) const ORDER: &str = "0192f8c0-0000-7000-8000-000000000001";
/// 2026-11-03 09:30:07 in WIB.
pub(super) const PAID_AT_MS: i64 = 1_793_673_007_000;
pub(super) const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

/// Rp20,000 for [`ORDER`], whose id replaces a `@` in `name`.
pub(super) fn paid(name: &str) -> Payment {
    let name = name.replace('@', ORDER);
    let (gateway, payment_id) = name.split_once('/').unwrap();
    let name = Some(PaymentName { gateway: gateway.into(), payment_id: payment_id.into() });
    Payment {
        name,
        order_id: ORDER.into(),
        amount_idr: 20_000,
        recorded_at_ms: PAID_AT_MS,
        ..Payment::default()
    }
}

/// Adds what happened to a payment.
pub(super) trait PaymentBuilder {
    fn at(self, recorded_at_ms: i64) -> Self;
    fn alias(self, id: &str) -> Self;
    fn reversed(
        self,
        kind: ReversalKind,
        reference: &str,
        amount_idr: i64,
        reversed_at_ms: i64,
    ) -> Self;
    fn refunded(self, reference: &str, amount_idr: i64) -> Self;
    fn charged_back(self, reference: &str) -> Self;
    /// Undoes the last reversal.
    fn undone(self) -> Self;
    fn bounced(self, reference: &str, amount_idr: i64) -> Self;
    fn disputed(self, reference: &str) -> Self;
    fn due(self, amount_idr: i64) -> Self;
    fn settled(self, reference: &str, amount_idr: i64) -> Self;
    fn attempt(self, link: u32, state: &str, reference: &str) -> Self;
    fn paid_by_link(self, link: u32, reference: &str) -> Self;
}

impl PaymentBuilder for Payment {
    fn at(self, recorded_at_ms: i64) -> Self {
        Self { recorded_at_ms, ..self }
    }

    fn alias(self, id: &str) -> Self {
        Self { aliases: vec![id.into()], ..self }
    }

    fn reversed(
        mut self,
        kind: ReversalKind,
        reference: &str,
        amount_idr: i64,
        reversed_at_ms: i64,
    ) -> Self {
        let reference = reference.into();
        self.reversals.push(Reversal {
            reference,
            kind: kind.into(),
            amount_idr,
            reversed_at_ms,
            ..Reversal::default()
        });
        self
    }

    fn refunded(self, reference: &str, amount_idr: i64) -> Self {
        self.reversed(ReversalKind::Refund, reference, amount_idr, PAID_AT_MS)
    }

    fn charged_back(self, reference: &str) -> Self {
        self.reversed(ReversalKind::Chargeback, reference, 20_000, PAID_AT_MS)
    }

    fn undone(mut self) -> Self {
        let reversal = self.reversals.pop().unwrap();
        let reference = reversal.reference.clone();
        let amount_idr = reversal.amount_idr;
        self.failed_transfers.push(FailedTransfer {
            reference,
            amount_idr,
            reversal: Some(reversal),
            ..Default::default()
        });
        self
    }

    fn bounced(mut self, reference: &str, amount_idr: i64) -> Self {
        self.failed_transfers.push(FailedTransfer {
            reference: reference.into(),
            amount_idr,
            ..FailedTransfer::default()
        });
        self
    }

    fn disputed(self, reference: &str) -> Self {
        Self { open_disputes: vec![reference.into()], ..self }
    }

    fn due(self, amount_idr: i64) -> Self {
        Self { refund: Some(Refund { amount_idr, ..Refund::default() }), ..self }
    }

    fn settled(self, reference: &str, amount_idr: i64) -> Self {
        let settled = Some(Settlement { reference: reference.into(), ..Settlement::default() });
        Self { refund: Some(Refund { amount_idr, settled, ..Refund::default() }), ..self }
    }

    fn attempt(mut self, link: u32, state: &str, reference: &str) -> Self {
        let state = state.into();
        let reference = reference.into();
        let key = "stp-key-1".into();
        let attempt = RefundAttempt {
            link,
            state,
            reference,
            key,
            amount_idr: 20_000,
            ..RefundAttempt::default()
        };
        self.refund.get_or_insert_default().attempt = Some(attempt);
        self
    }

    fn paid_by_link(self, link: u32, reference: &str) -> Self {
        Self {
            paid_links: vec![reference.into()],
            ..self.settled(reference, 20_000).attempt(link, "paid", reference)
        }
    }
}
