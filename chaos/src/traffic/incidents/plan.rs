//! The plan of a buyer's fees, reversals, wrong entries and lost notifications.
//!
//! These are drawn after the rest of the buyer's plan, so that they do not change the earlier
//! random draws.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{Gateway, ReversedCharge, Transport};
use stampede_chaos_history::{Digest, Request, ReversalKind, ReversedAmount, Text};
use stampede_chaos_scenario::arrivals::draw;
use stampede_chaos_scenario::limits::FEES_IDR;
use stampede_chaos_scenario::{Share, Traffic};

use crate::charge::{Charge, Loss};
use crate::plan::Buyer;

/// What goes wrong with a buyer's only payment, or with its order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Incident {
    /// The money goes back at the gateway, after the buyer has used the stamps.
    Reversed {
        /// A refund that is due is paid out first.
        after_payout: bool,
        /// The reversals to play. One that overtakes the payment's notification is in the charge's
        /// `overtaken_by` instead.
        reversals: Vec<Reversal>,
        /// The buyer or the seller then voids the order.
        then: Option<Request>,
    },
    /// A clerk records the payment with a wrong amount.
    WrongAmount,
    /// A clerk records a payment that nobody made, or that the gateway reports later. It issues the
    /// stamps, and the buyer may stamp a document before the clerk corrects the entry.
    WrongOrder {
        document: Option<Digest>,
    },
    SellerFault,
}

/// Money that goes back at the gateway, and how the ledger learns of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reversal {
    pub reference: Text,
    pub kind: ReversalKind,
    pub amount_idr: i64,
    pub stated: ReversedAmount,
    pub way: Transport,
    /// Whether the reversal is reported again after it was acknowledged.
    pub is_repeated: bool,
}

impl Reversal {
    pub(super) fn report(&self, charge: &Charge) -> Request {
        let payment = charge.payment.clone();
        let reference = self.reference.clone();
        Request::ReversePayment { payment, reference, kind: self.kind, amount: self.stated }
    }
}

/// `price_idr` is the amount of the buyer's order.
pub(crate) fn draw_incidents(
    mut buyer: Buyer,
    price_idr: i64,
    traffic: &Traffic,
    rng: &mut ChaCha8Rng,
) -> Buyer {
    let shares = &traffic.shares;
    let order = buyer.order;
    let is_right_amount = buyer.payments[0].amount_idr == price_idr;
    // A stray payment gets no fee. A statement does not show fees, and there is no order whose
    // price would reveal the fee.
    for charge in buyer.payments.iter_mut().filter(|charge| charge.order == order) {
        if draw(rng, shares.fee) {
            charge.fee_idr = FEES_IDR[rng.random_range(0..FEES_IDR.len())];
            charge.amount_idr += charge.fee_idr;
        }
        charge.has_second_id = draw(rng, shares.second_id) && !charge.is_of(Gateway::Midtrans);
    }
    buyer.incident = draw_incident(&mut buyer, traffic, rng).map(Box::new);
    // A notification may be lost only if `reconcile` can record the payment without an operator.
    // That rules out an order with returned money, and an order with a payment at another gateway.
    // It also rules out a small overpayment, which `reconcile` would mistake for a fee.
    let is_reversed = matches!(buyer.incident.as_deref(), Some(Incident::Reversed { .. }));
    let is_in_statement = buyer
        .payments
        .iter()
        .chain(&buyer.pays_after_void)
        .all(|charge| charge.is_of(Gateway::Midtrans));
    if is_in_statement && is_right_amount && !is_reversed {
        let when_retries_end = traffic.notice_retry_max.map(|span| Loss::AfterRetrying(span.get()));
        for charge in buyer.payments.iter_mut().chain(&mut buyer.pays_after_void) {
            charge.loss = if draw(rng, shares.lost_notice) {
                Some(Loss::NeverSent)
            } else {
                when_retries_end
            };
        }
    }
    buyer
}

fn draw_incident(buyer: &mut Buyer, traffic: &Traffic, rng: &mut ChaCha8Rng) -> Option<Incident> {
    let shares = &traffic.shares;
    let order = buyer.order;
    let drawn = rng.random_range(0..Share::WHOLE);
    let reversal = shares.reversal.ppm();
    let wrong_entry = shares.reversal.ppm() + shares.wrong_entry.ppm();
    if drawn < reversal {
        let charge = &mut buyer.payments[0];
        let mut reversals = draw_reversals(charge, rng);
        if charge.way == Transport::Webhook(Gateway::Midtrans) && rng.random_ratio(1, 4) {
            charge.overtaken_by = Some(Box::new(reversals.remove(0)));
        }
        let then =
            [None, Some(Request::VoidOrder { order }), Some(Request::VoidForSellerFault { order })];
        Some(Incident::Reversed {
            after_payout: rng.random(),
            reversals,
            then: then[rng.random_range(0..then.len())].clone(),
        })
    } else if drawn < wrong_entry {
        let wrong_order =
            Incident::WrongOrder { document: rng.random_bool(0.5).then(|| rng.random()) };
        Some(if rng.random() { Incident::WrongAmount } else { wrong_order })
    } else {
        (drawn < wrong_entry + shares.seller_fault.ppm()).then_some(Incident::SellerFault)
    }
}

/// Draws one or two reversals, which are reported through the same transport as the payment.
fn draw_reversals(charge: &Charge, rng: &mut ChaCha8Rng) -> Vec<Reversal> {
    let whole_idr = charge.amount_idr;
    let [quarter_idr, half_idr] = [4, 2].map(|parts| (whole_idr / parts).max(1));
    let plans: [&[i64]; 5] = [
        &[whole_idr],
        &[half_idr],
        &[quarter_idr, half_idr],
        &[half_idr, whole_idr],
        &[quarter_idr, whole_idr],
    ];
    let mut totals = plans[rng.random_range(0..plans.len())].to_vec();
    totals.dedup();
    let is_refund = rng.random() || charge.way == Transport::Webhook(Gateway::Xendit);
    let kind = if is_refund { ReversalKind::Refund } else { ReversalKind::Chargeback };
    let reversed =
        ReversedCharge { order: charge.order, amount_idr: whole_idr, fee_idr: charge.fee_idr };
    let mut earlier_idr = 0;
    let reversal = |total_idr: i64| {
        let amount_idr = total_idr - std::mem::replace(&mut earlier_idr, total_idr);
        let (running, total) = if total_idr == whole_idr {
            (ReversedAmount::Rest, "all".to_owned())
        } else {
            (ReversedAmount::Total(total_idr), total_idr.to_string())
        };
        let (stated, way) = match charge.way {
            Transport::Webhook(gateway @ Gateway::Midtrans) => {
                (running, Transport::ReversalWebhook(gateway, reversed))
            }
            Transport::Webhook(gateway) => {
                (ReversedAmount::Part(amount_idr), Transport::ReversalWebhook(gateway, reversed))
            }
            _ => (
                if rng.random() { running } else { ReversedAmount::Part(amount_idr) },
                Transport::Unary { deadline_on_wire: false },
            ),
        };
        // Midtrans sends no reference, so use the reference that a node derives for the reversal.
        let reference = format!("{}-{total}", kind.name()).into();
        Reversal { reference, kind, amount_idr, stated, way, is_repeated: rng.random_ratio(1, 4) }
    };
    totals.into_iter().map(reversal).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::planned_buyers;

    #[test]
    fn nothing_happens_unless_the_scenario_asks() {
        for buyer in planned_buyers("leader-kill", 3_000) {
            assert_eq!(buyer.incident, None);
            for charge in &buyer.payments {
                assert!(matches!(charge.notice(), Request::RecordPayment { details: None, .. }));
                assert!(charge.loss.is_none() && charge.overtaken_by.is_none());
            }
        }
    }

    #[test]
    fn only_what_reconciliation_can_recover_is_lost() {
        let may_lose = |buyer: &Buyer| buyer.payments.iter().any(|charge| charge.loss.is_some());
        let losing: Vec<Buyer> =
            planned_buyers("lost-notices", 3_000).into_iter().filter(may_lose).collect();
        assert!(
            losing.iter().any(|buyer| buyer.payments.len() > 1 && buyer.payments[0].fee_idr > 0)
        );
        for buyer in losing {
            assert!(buyer.payments.iter().all(|charge| charge.is_of(Gateway::Midtrans)));
            assert!(!matches!(buyer.incident.as_deref(), Some(Incident::Reversed { .. })));
        }
    }
}
