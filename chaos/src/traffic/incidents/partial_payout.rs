//! A refund that grows after a clerk has claimed it, so that the payout settles only a part.

use stampede_chaos_history::{
    Consistency, HistoryClosed, Outcome, Purpose, ReadAnswer, RefundStep, Request,
};

use super::UNARY;
use crate::Workload;
use crate::charge::Charge;
use crate::clerk::BATCH;
use crate::plan::Buyer;

/// Whether this happens before the seller voids the buyer's order.
pub(super) fn is_drawn(buyer: &Buyer) -> bool {
    buyer.number.is_multiple_of(2)
}

impl Workload {
    /// The buyer voids the order, and a clerk claims the refund. The seller's void then raises the
    /// refund, and the clerk pays what it has claimed. The rest stays due.
    pub(super) async fn pay_refund_that_grows(&self, charge: &Charge) -> Result<(), HistoryClosed> {
        // Clerks make no claims in a scenario with a disaster.
        if self.records.is_some() || !self.client.finds_refund_service().await {
            return Ok(());
        }
        let order = charge.order;
        self.insist(Purpose::Traffic, Request::VoidOrder { order }, UNARY).await?;

        let get = Request::GetPayment {
            payment: charge.payment.clone(),
            consistency: Consistency::Linearizable,
        };
        let Some(ReadAnswer::Payment(seen)) = self.look_up(get).await? else { return Ok(()) };
        let Some(refund) = seen.refund else { return Ok(()) };
        if refund.payout.as_ref().is_none_or(|payout| payout.obstacle != "automatic_off") {
            return Ok(());
        }

        let claim = Request::refund_step(&refund.payment, RefundStep::Claim(BATCH.into()));
        let Outcome::Written(_) = self.insist(Purpose::Traffic, claim, UNARY).await? else {
            return Ok(());
        };
        self.insist(Purpose::Traffic, Request::VoidForSellerFault { order }, UNARY).await?;
        self.pay(*refund).await
    }
}
