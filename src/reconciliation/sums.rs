//! Sums of recorded payments in rupiah: what was received, and what became of it.

use stampede_proto::v1::Payment;

#[derive(Default)]
pub struct Sums {
    pub payments: u64,
    pub received: i64,
    pub refund_due: i64,
    pub refunded: i64,
    pub reversed: i64,
    /// What buyers paid on top of the price, whether or not it went back.
    pub fees: i64,
    pub lost: i64,
}

impl Sums {
    pub fn add(&mut self, payment: &Payment) {
        self.payments += 1;
        self.received += payment.amount_idr;
        if let Some(refund) = &payment.refund {
            if refund.settled.is_some() {
                self.refunded += refund.amount_idr;
            } else {
                self.refund_due += refund.amount_idr;
            }
            self.refunded += refund.returned_idr;
        }
        self.reversed += withdrawn_idr(payment);
        self.fees += payment.fee_idr;
        self.lost += payment.lost_idr;
    }

    pub const fn kept(&self) -> i64 {
        self.received - self.refund_due - self.refunded - self.reversed
    }
}

/// The sum of a payment's reversals, without the part that paid its refund.
pub fn withdrawn_idr(payment: &Payment) -> i64 {
    payment.reversals.iter().map(|reversal| reversal.amount_idr - reversal.refund_part_idr).sum()
}
