//! The division of a buyer's charges between the nodes and the clerk, in a scenario with refunds.
//!
//! The nodes pay the refunds at Midtrans and Xendit, and V30 compares these refunds with the
//! provider's books. A reversal, a wrong entry or a clerk's payout would race with a node's refund,
//! and the books could then not say what the ledger must hold. A charge with such a step therefore
//! goes through a bank that has no refund API, and V7 checks it as in any other run.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::Transport;
use stampede_chaos_scenario::{Share, Shares};

use crate::charge::Charge;
use crate::incidents::Incident;
use crate::method::METHODS;
use crate::plan::Buyer;
use crate::retry::UNARY;

/// The gateway whose refunds only a clerk can pay.
pub(crate) const BANK: &str = "bank";
/// If the run has a clerk, one ordinary charge in this many goes through the bank.
const THROUGH_BANK_ONE_IN: u32 = 4;

/// Gives each charge a method that the nodes can refund, or moves it to the bank.
pub(crate) fn divide_charges(buyer: &mut Buyer, shares: &Shares, rng: &mut ChaCha8Rng) {
    let has_clerk = shares.settle_refund > Share::default();
    let has_incident = has_racing_incident(buyer);
    for charge in buyer.payments.iter_mut().chain(&mut buyer.pays_after_void) {
        let is_for_clerk = has_clerk && rng.random_ratio(1, THROUGH_BANK_ONE_IN);
        // A charge with a fee goes to the bank too, because the provider's status APIs show no fee.
        if has_incident || is_for_clerk || charge.fee_idr > 0 {
            move_to_bank(charge);
        } else {
            draw_method(charge, rng);
        }
    }
    if let Some(Incident::Reversed { reversals, .. }) = buyer.incident.as_deref_mut() {
        for reversal in reversals {
            reversal.way = UNARY;
        }
    }
}

/// A clerk's entry under an id of its own does not race with the refund of the buyer's charge.
fn has_racing_incident(buyer: &Buyer) -> bool {
    buyer.incident.as_deref().is_some_and(|it| !matches!(it, Incident::WrongOrder { .. }))
}

pub(crate) fn draw_method(charge: &mut Charge, rng: &mut ChaCha8Rng) {
    charge.make_refundable(&METHODS[rng.random_range(0..METHODS.len())]);
}

/// Moves the charge to the bank. The bank has no webhook, so the payment is reported in a call.
fn move_to_bank(charge: &mut Charge) {
    charge.payment.gateway = BANK.into();
    charge.forgery = None;
    if let Transport::Webhook(_) = charge.way {
        charge.way = UNARY;
    }
}

#[cfg(test)]
mod tests {
    use stampede_chaos_client::Gateway;

    use super::*;
    use crate::provider::Provider;
    use crate::tests::planned_buyers;

    fn charges(buyer: &Buyer) -> impl Iterator<Item = &Charge> {
        buyer.payments.iter().chain(&buyer.pays_after_void)
    }

    #[test]
    fn each_refund_is_for_the_nodes_or_for_the_clerk() {
        let buyers = planned_buyers("casn2024-leader-kill", 5_000);
        assert!(buyers.iter().any(|buyer| buyer.incident.is_some()));
        let provider = Provider::default();
        for buyer in &buyers {
            for charge in charges(buyer) {
                provider.accounts.open(charge);
                let is_automatic = charge.payment.gateway != BANK;
                assert_eq!(provider.is_kept_from_clerk(&charge.payment), is_automatic);
                assert!(!has_racing_incident(buyer) || !is_automatic, "{buyer:?}");
            }
        }
    }

    #[test]
    fn only_xendit_reports_by_webhook() {
        let buyers = planned_buyers("casn2024-leader-kill", 5_000);
        let is_by_webhook = |charge: &&Charge| matches!(charge.way, Transport::Webhook(_));
        let by_webhook: Vec<_> = buyers.iter().flat_map(charges).filter(is_by_webhook).collect();
        assert!(!by_webhook.is_empty());
        assert!(by_webhook.iter().all(|charge| charge.is_of(Gateway::Xendit)));
    }

    #[test]
    fn bank_is_unused_without_a_clerk_or_incidents() {
        let mut buyers = planned_buyers("refund-rush", 5_000);
        buyers.retain(|buyer| !has_racing_incident(buyer));
        assert!(buyers.iter().flat_map(charges).all(|charge| charge.method.is_some()));
    }
}
