//! The reversals of one payment, including disputes and reversals that are undone.
//!
//! These steps are drawn from the payment's id and are not in the buyer's plan.

use stampede_chaos_history::wire::RENAMED_SUFFIX;
use stampede_chaos_history::{
    HistoryClosed, Outcome, ProviderStep, Purpose, RefundSeen, RefundStep, Request, ReversalKind,
    ReversedAmount, Text,
};

use super::{Reversal, UNARY};
use crate::Workload;
use crate::charge::Charge;
use crate::clerk::{BATCH, draw};

/// The reference of a dispute that takes no money.
const WON_DISPUTE: &str = "dispute-1";

impl Workload {
    /// Plays `reversals`, and returns the one that is to be undone, if any.
    pub(super) async fn reverse_all<'a>(
        &self,
        charge: &Charge,
        reversals: &'a [Reversal],
    ) -> Result<Option<&'a Reversal>, HistoryClosed> {
        let [drawn, _] = draw(0, &charge.payment);
        let [is_disputed, is_late, is_undone, undoes_first] =
            [0, 1, 2, 3].map(|bit| drawn >> bit & 1 == 1);
        if is_disputed {
            self.win_dispute(charge, is_late).await?;
        }
        for reversal in reversals {
            // A lost dispute ends in a chargeback that has the dispute's reference.
            let is_lost_dispute = reversal.kind == ReversalKind::Chargeback;
            if is_lost_dispute && !is_late {
                self.open_dispute(charge, &reversal.reference).await?;
            }
            self.reverse(charge, reversal).await?;
            if is_lost_dispute && is_late {
                self.open_dispute(charge, &reversal.reference).await?;
            }
        }
        // The first reversal may be undone only if each reversal states its own amount. A running
        // total includes the earlier reversals, so with totals the last reversal is undone.
        let are_parts =
            reversals.iter().all(|reversal| matches!(reversal.stated, ReversedAmount::Part(_)));
        let undone = if undoes_first && are_parts { reversals.first() } else { reversals.last() };
        Ok(undone.filter(|_| is_undone))
    }

    /// Undoes a reversal. With `pays_all`, the clerk then pays whatever is due. Otherwise it may
    /// claim a refund first, and so pay only a part of what is due afterwards.
    pub(super) async fn undo(
        &self,
        charge: &Charge,
        reversal: &Reversal,
        pays_all: bool,
    ) -> Result<(), HistoryClosed> {
        // Clerks make no claims in a scenario with a disaster.
        let [_, drawn] = draw(0, &charge.payment);
        let claims = !pays_all && self.records.is_none() && drawn.is_multiple_of(2);
        let claimed = if claims { self.void_and_claim(charge).await? } else { None };

        self.provider.statement.note_undone(charge, reversal);
        self.fail_transfer(charge, &reversal.reference, reversal.amount_idr).await?;
        self.insist(Purpose::Duplicate, reversal.report(charge), reversal.way).await?;

        match claimed {
            Some(refund) => self.pay(refund).await,
            None if pays_all => self.pay_if_due(&charge.payment).await.map(drop),
            None => Ok(()),
        }
    }

    /// Voids the order as the seller's fault. Returns its refund, if the clerk could claim it.
    async fn void_and_claim(&self, charge: &Charge) -> Result<Option<RefundSeen>, HistoryClosed> {
        let void = Request::VoidForSellerFault { order: charge.order };
        self.insist(Purpose::Traffic, void, UNARY).await?;

        let Some(refund) = self.refund_due(&charge.payment).await? else { return Ok(None) };
        if refund.payout.as_ref().is_none_or(|payout| payout.obstacle != "automatic_off") {
            return Ok(None);
        }

        let claim = self.decide_step(&refund.payment, RefundStep::Claim(BATCH.into())).await?;
        let outcome = self.insist(Purpose::Traffic, claim, UNARY).await?;
        Ok(matches!(outcome, Outcome::Written(_)).then_some(refund))
    }

    /// Reports a running total again under another reference, which must reverse nothing more.
    /// It is sent as a mistake, so that no attempt is applied after the reversal is undone.
    pub(super) async fn repeat_total(
        &self,
        charge: &Charge,
        reversal: &Reversal,
    ) -> Result<(), HistoryClosed> {
        // A restore may lose the first report, and this one would then take its place.
        if matches!(reversal.stated, ReversedAmount::Part(_)) || self.records.is_some() {
            return Ok(());
        }

        let reference = format!("{}{RENAMED_SUFFIX}", reversal.reference).into();
        let report = Reversal { reference, ..reversal.clone() }.report(charge);
        self.insist(Purpose::Mistake, report, UNARY).await.map(drop)
    }

    /// Corrects each refund at the gateway that the ledger took for the clerk's earlier payout.
    pub(super) async fn book_second_transfers(&self, charge: &Charge) -> Result<(), HistoryClosed> {
        let Some(seen) = self.read_payment(&charge.payment).await? else { return Ok(()) };
        let settled = seen.refund.as_ref().and_then(|refund| refund.settled.as_ref());
        let Some(settled) = settled else { return Ok(()) };

        for reversal in &seen.reversals {
            if reversal.place > settled.place && reversal.effect.refund_part_idr > 0 {
                self.send_correction(&seen.payment, reversal.place).await?;
            }
        }
        Ok(())
    }

    async fn open_dispute(&self, charge: &Charge, reference: &str) -> Result<(), HistoryClosed> {
        self.report_step(charge, RefundStep::OpenDispute(reference.into())).await
    }

    async fn report_step(&self, charge: &Charge, step: RefundStep) -> Result<(), HistoryClosed> {
        let report = Request::refund_step(&charge.payment, step);
        self.keep_report(&charge.payment, charge.notice(), &report);
        self.insist_twice(report).await
    }

    /// Opens a dispute that the seller wins. With `is_late`, the ledger learns of the win before it
    /// learns of the dispute.
    async fn win_dispute(&self, charge: &Charge, is_late: bool) -> Result<(), HistoryClosed> {
        if !is_late {
            self.open_dispute(charge, WON_DISPUTE).await?;
        }
        // A call that a disaster interrupts is sent again after the run, when the dispute may have
        // ended. These two calls would then succeed.
        if !is_late && self.records.is_none() {
            // An open dispute holds the payment's refund, so this claim must be refused.
            let claim = self.decide_step(&charge.payment, RefundStep::Claim(BATCH.into())).await?;
            self.insist(Purpose::Conflict, claim, UNARY).await?;
            self.try_to_correct(charge).await?;
        }
        self.fail_transfer(charge, &WON_DISPUTE.into(), 0).await?;
        if is_late { self.open_dispute(charge, WON_DISPUTE).await } else { Ok(()) }
    }

    /// Tries to correct a disputed payment, which must be refused. As a mistake, the request is
    /// followed by a wait until every unanswered attempt has expired. Otherwise a node could apply
    /// such an attempt after the dispute has ended.
    async fn try_to_correct(&self, charge: &Charge) -> Result<(), HistoryClosed> {
        let Some(seen) = self.read_payment(&charge.payment).await? else { return Ok(()) };
        if seen.open_disputes.is_empty() {
            return Ok(());
        }
        let correction = Request::CorrectEntry {
            payment: seen.payment,
            entry: seen.recorded,
            reason: "disputed".into(),
        };
        self.insist(Purpose::Mistake, correction, UNARY).await.map(drop)
    }

    async fn fail_transfer(
        &self,
        charge: &Charge,
        reference: &Text,
        amount_idr: i64,
    ) -> Result<(), HistoryClosed> {
        self.book(
            charge,
            amount_idr,
            ProviderStep::TransferFailed { reference: reference.clone() },
        )?;
        self.report_step(charge, RefundStep::FailTransfer(reference.to_string())).await
    }
}
