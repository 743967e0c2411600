//! Notifications of Xendit's disputes, failed refunds and payouts.
//!
//! They may arrive in any order. The ledger remembers a reference that has failed, so a success
//! that comes later changes nothing.

use stampede_consensus::Consistency;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::key::attempt_of_key;
use stampede_domain::{
    Command, LedgerView, Payment, ReversalKind, ReversedAmount, SettlementReference,
};
use stampede_transport::ledger_node::LedgerNode;
use tokio::time::Instant;

use super::confirm::{Handled, reversed, unavailable, unknown};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::response::WebhookResponse;
use super::xendit::transfers::{Transfer, TransferKind};
use super::{Outcome, Source};
use crate::link_checker::LinkNotice;

fn is_automatic(payment: &Payment, reference: &SettlementReference) -> bool {
    payment.has_reversal(reference) || attempt_of_key(&payment.name, reference.as_str()).is_some()
}

impl<N: LedgerNode> WebhookServer<N> {
    pub(super) async fn handle_transfer(
        &self,
        transfer: &Transfer,
        deadline: &mut Deadline,
    ) -> Handled {
        let words = transfer.words.as_str();
        let reference = transfer.reference.clone();
        let ignored = || WebhookResponse::new(Outcome::Ignored, Some(words.to_owned()));
        if transfer.kind == TransferKind::PayoutLink {
            return self.handle_link(transfer, deadline).await;
        }
        let is_dispute = matches!(
            transfer.kind,
            TransferKind::DisputeOpened | TransferKind::DisputeWon | TransferKind::DisputeLost(_)
        );
        let Some(payment) = self.find_payment(&transfer.names, deadline).await? else {
            // Xendit resends a dispute, by when its payment may have arrived.
            return if is_dispute {
                Err(unknown(format!("{words} names no recorded payment")))
            } else {
                Ok(ignored())
            };
        };
        if payment.paid_links.contains(&reference) {
            return self.handle_link(transfer, deadline).await;
        }
        let (is_known, is_paid_otherwise) =
            self.find_transfer(&payment, transfer, deadline).await?;
        let name = payment.name.clone();
        let command = match transfer.kind {
            _ if !self.has_level_two() => {
                let response = if is_dispute || is_known { reversed(words) } else { ignored() };
                return Ok(response.of_payment(&payment));
            }
            TransferKind::DisputeOpened => RefundStep::OpenDispute { reference }.of(name),
            TransferKind::DisputeLost(amount) => {
                let kind = ReversalKind::Chargeback;
                let amount = ReversedAmount::Part(amount);
                Command::ReversePayment { payment: name, reference, kind, amount }
            }
            // A payout cannot undo what a gateway's own books show as refunded.
            TransferKind::PayoutFailed | TransferKind::PayoutReversed
                if is_automatic(&payment, &reference) =>
            {
                return Ok(reversed(words).of_payment(&payment));
            }
            // It had reached the buyer's bank, so a clerk may have settled with the bank's number.
            TransferKind::PayoutReversed if is_paid_otherwise && !is_known => {
                return Ok(reversed(&format!(
                    "{words}, but the refund is settled with another reference"
                ))
                .of_payment(&payment));
            }
            _ => RefundStep::FailTransfer { reference }.of(name),
        };
        Ok(self
            .record_from(Source::Xendit, vec![command], deadline)
            .await
            .explained(words)
            .of_payment(&payment))
    }

    /// Returns whether the ledger has the transfer, and whether the payment's refund is settled.
    async fn find_transfer(
        &self,
        payment: &Payment,
        transfer: &Transfer,
        deadline: &Deadline,
    ) -> Result<(bool, bool), WebhookResponse> {
        let name = payment.name.clone();
        let reference = &transfer.reference;
        let read = self
            .handler
            .read(Consistency::Linearizable, deadline.left(), move |view| view.refund(&name))
            .await;
        let (_, refund) = read.map_err(unavailable)?;
        let payouts =
            refund.as_ref().map(|refund| refund.payouts_by_hand(payment)).unwrap_or_default();
        let is_known = payment.has_reversal(reference)
            || payment.failure(reference).is_some()
            || payouts.iter().any(|part| part.settlement.reference == *reference);
        Ok((is_known, refund.is_some_and(|refund| refund.settled.is_some())))
    }

    /// The notification only prompts a look at the link, because its token proves nothing about it.
    async fn handle_link(&self, transfer: &Transfer, deadline: &mut Deadline) -> Handled {
        let Some(links) = self.links.as_ref().filter(|_| self.has_level_two()) else {
            let why = "a payout link is checked at Xendit, which needs \
                       gateways.xendit_api_key_file and feature level 2";
            return Err(WebhookResponse::new(Outcome::Unavailable, Some(why.to_owned())));
        };
        let check = |until: Instant| {
            links.check(transfer.reference.as_str(), until.duration_since(Instant::now()))
        };
        match deadline.at_gateway(check).await.map_err(unavailable)? {
            LinkNotice::Recorded => Ok(WebhookResponse::new(Outcome::Recorded, None)),
            LinkNotice::Replayed => Ok(WebhookResponse::new(Outcome::Replayed, None)),
            LinkNotice::Unknown(why) => Err(unknown(why)),
        }
    }
}
