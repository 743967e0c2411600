//! The responses of both clusters and the provider's books, as far as V29 needs them.

use std::ops::Range;

use stampede_chaos_history::{
    Digest, Invoke, OrderId, Outcome, PaymentDetails, PaymentName, PaymentOutcome, ProviderEvent,
    ProviderStep, ReadAnswer, Record, Request, Return, Text, WriteAnswer, Written,
};
use stampede_chaos_util::hash::{Map, Set};

/// An acknowledged write.
pub(super) struct Write<T> {
    pub(super) subject: T,
    pub(super) op: u64,
    pub(super) log_index: u64,
    pub(super) is_lost: bool,
    is_replay: bool,
}

impl<T> Write<T> {
    /// Whether the call took effect at one of these indexes of the surviving history.
    pub(super) fn was_executed_in(&self, indexes: &Range<u64>) -> bool {
        !self.is_lost && !self.is_replay && indexes.contains(&self.log_index)
    }

    const fn with_subject<U>(&self, subject: U) -> Write<U> {
        Write {
            subject,
            op: self.op,
            log_index: self.log_index,
            is_lost: self.is_lost,
            is_replay: self.is_replay,
        }
    }
}

pub(super) struct Stamped {
    pub(super) op: u64,
    pub(super) order: OrderId,
    pub(super) document: Digest,
    pub(super) code: Text,
    pub(super) is_lost: bool,
}

/// The first acceptance of a stamping's receipt.
pub(super) struct Redeemed {
    pub(super) op: u64,
    pub(super) order: OrderId,
    pub(super) answered_ns: u64,
}

/// A linearizable verification of a code with a document.
pub(super) struct Verification {
    pub(super) op: u64,
    pub(super) sent_ns: u64,
    pub(super) code: Text,
    pub(super) document: Digest,
    /// The stamp's order, if the response said that the code is on this document.
    pub(super) matches: Option<OrderId>,
}

/// The provider's books of one payment.
#[derive(Default)]
pub(super) struct Booked {
    pub(super) order: OrderId,
    pub(super) charged_idr: i64,
    /// The reference and the amount of each payout that has not come back.
    pub(super) payouts: Vec<(Text, i64)>,
}

impl Booked {
    pub(super) fn paid_out_idr(&self) -> i64 {
        self.payouts.iter().map(|(_, amount_idr)| amount_idr).sum()
    }
}

#[derive(Default)]
pub(super) struct Observed {
    pub(super) stampings: Vec<Stamped>,
    /// The redeemed receipts of stampings, by code and document.
    pub(super) redeemed: Map<(Text, Digest), Redeemed>,
    /// The op number and the refusal reason of each refused receipt.
    pub(super) refused_receipts: Vec<(u64, Text)>,
    pub(super) verifications: Vec<Verification>,
    /// The voids that made a refund due.
    pub(super) voids: Vec<Write<OrderId>>,
    pub(super) settlements: Vec<Write<PaymentName>>,
    /// The reversals, each with its payment and reference.
    pub(super) reversals: Vec<Write<(PaymentName, Text)>>,
    /// The payments for unknown orders, each with the order's id and the amount without the fee.
    pub(super) unknown_order_payments: Vec<Write<(OrderId, i64)>>,
    /// The first execution of each order in the surviving history, with its price.
    pub(super) placings: Map<OrderId, Write<i64>>,
    /// The quantity and the face value of each order, as it was last acknowledged.
    pub(super) terms: Map<OrderId, (i64, i64)>,
    pub(super) books: Map<PaymentName, Booked>,
    /// The provider paid a refund at a node's request.
    pub(super) has_automatic_payouts: bool,
    /// The order and amount of each payment that the provider refunded in full before the restore.
    pub(super) refunded_before: Set<(OrderId, i64)>,
}

impl Observed {
    /// A response is lost if it came before `restored_ns` with an index after `kept_through`.
    pub(super) fn new(
        records: impl Iterator<Item = Record>,
        restored_ns: u64,
        kept_through: u64,
    ) -> Self {
        let mut seen = Self::default();
        let mut calls = Map::default();
        for record in records {
            match record {
                Record::Invoke(invoke) => drop(calls.insert(invoke.op, invoke)),
                Record::Provider(event) => seen.book(event, restored_ns),
                // A late response may still follow.
                Record::Return(Return { outcome: Outcome::Unknown { .. }, .. }) => {}
                Record::Return(answer) | Record::LateReturn(answer) => {
                    let lost_after =
                        if answer.at_ns < restored_ns { kept_through } else { u64::MAX };
                    if let Some(invoke) = calls.remove(&answer.op) {
                        seen.take(invoke, answer, lost_after);
                    }
                }
                _ => {}
            }
        }
        seen
    }

    fn book(
        &mut self,
        ProviderEvent { payment, order, amount_idr, step, at_ns }: ProviderEvent,
        restored_ns: u64,
    ) {
        let booked =
            self.books.entry(payment).or_insert_with(|| Booked { order, ..Booked::default() });
        match step {
            ProviderStep::ChargeAccepted => booked.charged_idr += amount_idr,
            ProviderStep::PaidOut { reference } => booked.payouts.push((reference, amount_idr)),
            ProviderStep::TransferPaid { reference } => {
                booked.payouts.push((reference, amount_idr));
                self.has_automatic_payouts = true;
                self.refunded_before.extend(
                    (at_ns < restored_ns && amount_idr == booked.charged_idr)
                        .then_some((order, amount_idr)),
                );
            }
            ProviderStep::TransferFailed { reference } => {
                booked.payouts.retain(|(paid, _)| *paid != reference)
            }
            _ => {}
        }
    }

    fn take(&mut self, invoke: Invoke, answer: Return, lost_after: u64) {
        let op = invoke.op.0;
        let is_linearizable = invoke.request.is_linearizable();
        match (invoke.request, answer.outcome) {
            (request, Outcome::Written(Written { receipt, answer: written })) => {
                let log_index = receipt.place.log_index;
                let write = Write {
                    subject: (),
                    op,
                    log_index,
                    is_lost: log_index > lost_after,
                    is_replay: receipt.replayed,
                };
                self.take_write(request, written, &write, answer.at_ns);
            }
            (Request::RedeemReceipt { .. }, Outcome::Refused { reason, .. }) => {
                self.refused_receipts.push((op, reason))
            }
            (Request::VerifySerial { code, document: Some(document), .. }, Outcome::Read(read))
                if is_linearizable =>
            {
                let matches = match read.answer {
                    ReadAnswer::SerialStamped { order, document_matches: true, .. } => Some(order),
                    _ => None,
                };
                self.verifications.push(Verification {
                    op,
                    sent_ns: invoke.at_ns,
                    code,
                    document,
                    matches,
                });
            }
            _ => {}
        }
    }

    fn take_write(
        &mut self,
        request: Request,
        answer: WriteAnswer,
        write: &Write<()>,
        answered_ns: u64,
    ) {
        let Write { op, is_lost, .. } = *write;
        match (request, answer) {
            (Request::StampDocument { order, document }, WriteAnswer::Stamped { code, .. }) => {
                self.stampings.push(Stamped { op, order, document, code, is_lost });
            }
            (
                Request::RedeemReceipt { order, stamping: Some(stamping), .. },
                WriteAnswer::Redeemed { code, .. },
            ) if !is_lost => {
                self.redeemed.entry((code, stamping.0)).or_insert(Redeemed {
                    op,
                    order,
                    answered_ns,
                });
            }
            (Request::VoidOrder { order }, WriteAnswer::Voided { refund_idr: 1.. }) => {
                self.voids.push(write.with_subject(order))
            }
            (Request::ReversePayment { payment, reference, .. }, _) => {
                self.reversals.push(write.with_subject((payment, reference)))
            }
            (Request::SettleRefund { payment, .. }, _) => {
                self.settlements.push(write.with_subject(payment))
            }
            (
                Request::PlaceOrder { order, quantity, .. },
                WriteAnswer::Placed { amount_idr, .. },
            ) => {
                let face_value_idr = amount_idr / i64::from(quantity.max(1));
                self.terms.insert(order, (quantity.into(), face_value_idr));
                if !is_lost && !write.is_replay {
                    self.placings.insert(order, write.with_subject(amount_idr));
                }
            }
            (Request::RecordPayment { order, amount_idr, details, .. }, answer)
                if answer.payment_outcome() == Some(PaymentOutcome::OrderUnknown) =>
            {
                self.unknown_order_payments.push(write.with_subject((
                    order,
                    amount_idr - PaymentDetails::fee_of(details.as_deref()),
                )));
            }
            _ => {}
        }
    }
}
