//! The reversals of one payment, including disputes and reversals that are undone.
//!
//! These steps are drawn from the payment's id and are not in the buyer's plan. They depend on the
//! cluster's feature level, which is unknown when the plan is drawn.

use stampede_chaos_history::wire::RENAMED_SUFFIX;
use stampede_chaos_history::{
    Consistency, HistoryClosed, ProviderStep, Purpose, ReadAnswer, RefundStep, Request,
    ReversalKind, ReversedAmount, Text,
};

use super::{Reversal, UNARY};
use crate::Workload;
use crate::charge::Charge;
use crate::clerk::{BATCH, draw};

/// The reference of a dispute that takes no money.
const WON_DISPUTE: &str = "dispute-1";
/// The feature level from which a clerk can book a refund that was paid twice.
const PAID_TWICE_LEVEL: u32 = 4;

impl Workload {
    /// Plays `reversals`, and returns whether one of them was then undone. None is undone unless
    /// `may_undo` is set.
    pub(super) async fn reverse_all(
        &self,
        charge: &Charge,
        reversals: &[Reversal],
        may_undo: bool,
    ) -> Result<bool, HistoryClosed> {
        let has_steps = self.client.finds_refund_service().await;
        let [drawn, _] = draw(0, &charge.payment);
        let [is_disputed, is_late, is_undone, undoes_first] =
            [0, 1, 2, 3].map(|bit| has_steps && drawn >> bit & 1 == 1);
        if is_disputed {
            self.win_dispute(charge, is_late).await?;
        }
        for reversal in reversals {
            // A lost dispute ends in a chargeback that has the dispute's reference.
            let is_lost_dispute = has_steps && reversal.kind == ReversalKind::Chargeback;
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
        let Some(undone) = undone.filter(|_| is_undone && may_undo) else { return Ok(false) };
        self.provider.statement.note_undone(charge, undone);
        self.fail_transfer(charge, &undone.reference, undone.amount_idr).await?;
        self.insist(Purpose::Duplicate, undone.report(charge), undone.way).await?;
        Ok(true)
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
        if !self.client.finds_level(PAID_TWICE_LEVEL).await {
            return Ok(());
        }
        let get = Request::GetPayment {
            payment: charge.payment.clone(),
            consistency: Consistency::Linearizable,
        };
        let Some(ReadAnswer::Payment(seen)) = self.look_up(get).await? else { return Ok(()) };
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
            self.insist(
                Purpose::Conflict,
                Request::refund_step(&charge.payment, RefundStep::Claim(BATCH.into())),
                UNARY,
            )
            .await?;
            self.try_to_correct(charge).await?;
        }
        self.fail_transfer(charge, &WON_DISPUTE.into(), 0).await?;
        if is_late { self.open_dispute(charge, WON_DISPUTE).await } else { Ok(()) }
    }

    /// Tries to correct a disputed payment, which must be refused. As a mistake, the request is
    /// followed by a wait until every unanswered attempt has expired. Otherwise a node could apply
    /// such an attempt after the dispute has ended.
    async fn try_to_correct(&self, charge: &Charge) -> Result<(), HistoryClosed> {
        let get = Request::GetPayment {
            payment: charge.payment.clone(),
            consistency: Consistency::Linearizable,
        };
        let Some(ReadAnswer::Payment(seen)) = self.look_up(get).await? else { return Ok(()) };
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
