//! The part of the workload with fees, reversals and corrections.

use std::time::Duration;

use openraft::AsyncRuntime;
use stampede_domain::{
    Action, Command, CorrectionReason, OrderId, Outcome, PaymentDetails, PaymentReport,
    ReversalKind, ReversedAmount, Rupiah, SettlementReference,
};
use stampede_testkit::runtime::SimRuntime;

use super::{FACE_VALUE_IDR, Workload, pay, payment_of};
use crate::oracle::Answer;

const FEE_IDR: u64 = 141;

impl Workload {
    /// A partial refund and a chargeback of the rest race with the use or the void of the stamps.
    pub(super) async fn pay_and_reverse(&self, order: OrderId, price_idr: u64) {
        let payment = payment_of(order, "p");
        let details = PaymentDetails {
            fee: Rupiah::from_idr(FEE_IDR),
            other_ids: vec![payment_of(order, "alias").payment_id],
            ..PaymentDetails::default()
        };
        self.call_with_retries(Command::from(PaymentReport {
            name: payment.clone(),
            order,
            amount: Rupiah::from_idr(price_idr + FEE_IDR),
            details,
        }))
        .await;
        let workload = self.clone();
        SimRuntime::spawn(async move {
            if workload.one_in(2) {
                workload.stamp(order).await;
            } else if workload.one_in(2) {
                workload.void(order).await;
            } else {
                workload
                    .call_with_retries(Command::new(Action::VoidOrder {
                        order,
                        paid_by: None,
                        is_seller_fault: true,
                    }))
                    .await;
            }
        });
        let part = ReversedAmount::Part(Rupiah::from_idr(FACE_VALUE_IDR * 3 / 4));
        for (reference, kind, amount) in [
            ("r1", ReversalKind::Refund, part),
            ("c1", ReversalKind::Chargeback, ReversedAmount::Whole),
        ] {
            let reference = SettlementReference::new(reference).expect("plain");
            let reverse = Command::new(Action::ReversePayment {
                payment: payment.clone(),
                reference,
                kind,
                amount,
            });
            while !self.one_in(2) {
                self.call_with_retries(reverse.clone()).await;
            }
        }
    }

    /// A clerk and the gateway both refund a wrong amount, and the clerk books the second transfer.
    pub(super) async fn refund_twice(&self, order: OrderId, price_idr: u64) {
        let payment = payment_of(order, "p");
        let amount = Rupiah::from_idr(price_idr / 10);
        self.call_with_retries(pay(order, amount.as_idr())).await;

        let reference = SettlementReference::new("t1").expect("plain");
        let settle =
            Command::new(Action::SettleRefund { payment: payment.clone(), amount, reference });
        let Some(settled) = self.call_with_retries(settle).await else { return };
        if settled.outcome != Outcome::RefundSettled {
            return;
        }

        let reverse = Command::new(Action::ReversePayment {
            payment: payment.clone(),
            reference: SettlementReference::new("r1").expect("plain"),
            kind: ReversalKind::Refund,
            amount: ReversedAmount::Whole,
        });
        let Some(reversed) = self.call_with_retries(reverse).await else { return };
        let entry = reversed.place;
        let reason = CorrectionReason::new("paid twice").expect("plain");
        self.call_with_retries(Command::new(Action::CorrectEntry { payment, entry, reason })).await;
    }

    pub(super) async fn pay_after_correction(&self, order: OrderId, price_idr: u64) {
        let payment = payment_of(order, "p");
        let mistyped = pay(order, price_idr / 10);
        let member = self.random_member();
        let answers = self.call(member, vec![mistyped.clone()], Duration::from_secs(1)).await;
        let [Answer::Replied(wrong)] = answers.as_slice() else { return };
        let correct = Command::new(Action::CorrectEntry {
            payment,
            entry: wrong.place,
            reason: CorrectionReason::new("mistyped").expect("plain"),
        });
        if self
            .call_with_retries(correct.clone())
            .await
            .is_some_and(|reply| matches!(reply.outcome, Outcome::EntryCorrected(_)))
        {
            self.call_with_retries(mistyped).await;
            self.notify(order, "p", price_idr).await;
            self.call_with_retries(correct).await;
        }
    }
}
