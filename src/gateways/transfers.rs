//! Notifications of Xendit's refunds, disputes and payouts.
//!
//! They may arrive in any order. The ledger remembers a reference that has failed, so a success
//! that comes later changes nothing.
//!
//! The ledger may have the same money under another reference: a clerk's own, a void's, or the id
//! that another of Xendit's APIs gives it. If that is possible but not certain, the notification
//! changes no sum, and needs review.

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::key::attempt_of_key;
use stampede_domain::{
    Action, Command, LedgerView, Payment, Refund, Reversal, ReversalKind, ReversedAmount, Rupiah,
    SettlementReference,
};
use stampede_input::gateway::UUID_CHARS;
use tokio::time::Instant;
use uuid::Uuid;

use super::confirm::{Handled, not_now, reversed, unavailable, unknown};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::response::WebhookResponse;
use super::xendit::VOID_REFERENCE;
use super::xendit::transfers::{Transfer, TransferKind};
use super::{Outcome, ReportedReversal, Source};
use crate::link_checker::{LinkNotice, NotifiedLink};

fn is_automatic(payment: &Payment, reference: &SettlementReference) -> bool {
    payment.has_reversal(reference) || attempt_of_key(&payment.name, reference.as_str()).is_some()
}

fn reversals(payment: &Payment, kind: ReversalKind) -> impl Iterator<Item = &Reversal> {
    payment.gateway_reversals().filter(move |reversal| reversal.kind == kind)
}

/// Returns whether two references come from the same Xendit API. Each API puts its own prefix
/// before a UUID. Returns `None` unless both references have that form.
fn are_of_one_api(first: &SettlementReference, second: &SettlementReference) -> Option<bool> {
    fn prefix(id: &str) -> Option<&str> {
        let (prefix, uuid) = id.split_at_checked(id.len().checked_sub(UUID_CHARS)?)?;
        Uuid::try_parse(uuid).is_ok().then_some(prefix)
    }
    Some(prefix(first.as_str())? == prefix(second.as_str())?)
}

/// Returns a recorded refund that may be the notified one under another reference.
fn same_refund<'a>(payment: &'a Payment, refund: &ReportedReversal) -> Option<&'a Reversal> {
    if payment.has_reversal(&refund.reference) || payment.failure(&refund.reference).is_some() {
        return None;
    }
    let ReversedAmount::Part(amount) = refund.amount else { return None };
    reversals(payment, ReversalKind::Refund).find(|recorded| {
        let is_void = recorded.reference.as_str() == VOID_REFERENCE;
        let is_of_other_api = are_of_one_api(&recorded.reference, &refund.reference) == Some(false);
        (is_void && amount <= recorded.amount) || (is_of_other_api && amount == recorded.amount)
    })
}

/// A won dispute or a failed refund undoes the reversal with the same reference. If the ledger has
/// no such reversal, this returns a reversal with another reference that may be the same money.
fn reversal_not_undone<'a>(
    payment: &'a Payment,
    transfer: &Transfer,
    is_settled: bool,
) -> Option<&'a Reversal> {
    let reference = &transfer.reference;
    let mut recorded = payment.reversals.iter().chain(payment.undone_reversals());
    let has_own_reversal = recorded.any(|reversal| reversal.reference == *reference);
    // The leader compares the refunds that it requested with Xendit's list, so they need no review.
    // It stops comparing once the refund is settled.
    let is_attempt = attempt_of_key(&payment.name, &transfer.merchant_id).is_some();
    let is_compared = is_attempt && (!is_settled || payment.failure(reference).is_some());
    match transfer.kind {
        _ if has_own_reversal || is_compared => None,
        TransferKind::DisputeWon => reversals(payment, ReversalKind::Chargeback).next(),
        TransferKind::RefundFailed => reversals(payment, ReversalKind::Refund)
            .find(|other| are_of_one_api(&other.reference, reference) != Some(true)),
        _ => None,
    }
}

fn possible_duplicate_message(other: &Reversal) -> String {
    format!("it may be the {} that is recorded as {}", other.kind.name(), other.reference)
}

fn ignored(words: &str) -> WebhookResponse {
    WebhookResponse::new(Outcome::Ignored, Some(words.to_owned()))
}

/// Refuses a notification whose payment is unknown. Xendit resends it, and the payment may be
/// recorded by then.
fn without_payment(words: &str) -> WebhookResponse {
    unknown(format!("{words} names no recorded payment"))
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Records a refund or a void that has succeeded.
    pub(super) async fn handle_refund(
        &self,
        words: &str,
        refund: &ReportedReversal,
        deadline: &Deadline,
    ) -> Handled {
        let payment = self.find_payment(&refund.names, deadline).await?;
        let payment = payment.ok_or_else(|| without_payment(words))?;
        let Some(same) = same_refund(&payment, refund) else {
            let command = refund.command(payment.name.clone());
            return Ok(self.record(vec![command], deadline).await.ignoring_failed_transfer());
        };
        // Xendit refunds no more than it received. So if the two refunds together exceed the
        // payment, they must be the same refund.
        let refunded = reversals(&payment, ReversalKind::Refund)
            .fold(Rupiah::ZERO, |sum, reversal| sum.plus(reversal.amount));
        let has_room_for_both = refunded.plus(same.amount) <= payment.amount;
        let response = if has_room_for_both {
            reversed(&possible_duplicate_message(same)).explained(words)
        } else {
            WebhookResponse::new(Outcome::Replayed, None)
        };
        Ok(response.about_payment(&payment))
    }

    pub(super) async fn handle_transfer(
        &self,
        transfer: &Transfer,
        deadline: &mut Deadline,
    ) -> Handled {
        if let Some(link) = transfer.link() {
            return self.handle_link(&link, deadline).await;
        }
        let Some(payment) = self.find_payment(&transfer.names, deadline).await? else {
            if transfer.is_dispute() {
                return Err(without_payment(&transfer.words));
            }
            return Ok(ignored(&transfer.words));
        };
        if payment.paid_links.contains(&transfer.reference) {
            let id = transfer.reference.clone();
            let link = NotifiedLink { payment: payment.name, number: None, id, has_failed: true };
            return self.handle_link(&link, deadline).await;
        }
        Ok(self.record_transfer(&payment, transfer, deadline).await?.about_payment(&payment))
    }

    async fn record_transfer(
        &self,
        payment: &Payment,
        transfer: &Transfer,
        deadline: &Deadline,
    ) -> Handled {
        let words = transfer.words.as_str();
        let (is_known, is_settled) = self.find_transfer(payment, transfer, deadline).await?;
        let name = payment.name.clone();
        let reference = transfer.reference.clone();
        let command = match transfer.kind {
            TransferKind::DisputeOpened => RefundStep::OpenDispute { reference }.into_command(name),
            TransferKind::DisputeLost(amount) => {
                let kind = ReversalKind::Chargeback;
                let same = reversals(payment, kind).find(|other| other.amount == amount);
                if !is_known && let Some(same) = same {
                    return Ok(reversed(&possible_duplicate_message(same)).explained(words));
                }
                let amount = ReversedAmount::Part(amount);
                Command::new(Action::ReversePayment { payment: name, reference, kind, amount })
            }
            // This reference belongs to a reversal or an automatic refund, which a failed payout
            // must not undo. Record nothing, and ask for a review.
            TransferKind::PayoutFailed | TransferKind::PayoutReversed
                if is_automatic(payment, &reference) =>
            {
                return Ok(reversed(words));
            }
            // The ledger does not know this payout, but a clerk may have settled the refund with it
            // under the bank's reference. So ask for a review.
            TransferKind::PayoutReversed if is_settled && !is_known => {
                let why = format!("{words}, but the refund is settled with another reference");
                return Ok(reversed(&why));
            }
            _ => RefundStep::FailTransfer { reference }.into_command(name),
        };
        let mut response = self.record_from(Source::Xendit, vec![command], deadline).await;
        if let Some(other) = reversal_not_undone(payment, transfer, is_settled) {
            response = response.needing_review(&possible_duplicate_message(other));
        }
        Ok(response.explained(words))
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
            .read(Consistency::Linearizable, deadline.left(), move |view| view.get::<Refund>(&name))
            .await;
        let (_, refund) = read.map_err(unavailable)?;
        let payouts =
            refund.as_ref().map(|refund| refund.payouts_by_hand(payment)).unwrap_or_default();
        let is_known = payment.has_reversal(reference)
            || payment.failure(reference).is_some()
            || payouts.iter().any(|part| part.settlement.reference == *reference);
        Ok((is_known, refund.is_some_and(|refund| refund.settled.is_some())))
    }

    /// Looks the notified link up at Xendit. The notification itself is not trusted, because its
    /// token does not authenticate the body.
    async fn handle_link(&self, link: &NotifiedLink, deadline: &mut Deadline) -> Handled {
        let Some(links) = &self.links else {
            let why =
                "a payout link is checked at Xendit, which needs gateways.xendit_api_key_file";
            return Err(not_now(why.to_owned()));
        };
        let check = |until: Instant| links.check(link, until.duration_since(Instant::now()));
        match deadline.at_gateway(check).await.map_err(unavailable)? {
            LinkNotice::Recorded => Ok(WebhookResponse::new(Outcome::Recorded, None)),
            LinkNotice::Replayed => Ok(WebhookResponse::new(Outcome::Replayed, None)),
            LinkNotice::Unknown(why) => Err(unknown(why)),
        }
    }
}
