//! A clerk's deliberate wrong entries: their correction, and the repeats that must not undo it.

use stampede_chaos_history::{
    HistoryClosed, Outcome, PaymentName, Place, Purpose, RefundStep, Request, wire,
};

use super::UNARY;
use crate::Workload;

/// A wrong payment or settlement that the ledger has accepted.
pub(crate) struct WrongEntry {
    payment: PaymentName,
    request: Request,
    pub(super) place: Place,
}

impl Workload {
    /// Makes a wrong entry for `payment`. Returns `None` if the ledger refuses it.
    pub(crate) async fn enter_wrongly(
        &self,
        payment: &PaymentName,
        request: Request,
    ) -> Result<Option<WrongEntry>, HistoryClosed> {
        let outcome = self.insist(Purpose::Mistake, request.clone(), UNARY).await?;
        let Outcome::Written(written) = outcome else { return Ok(None) };
        Ok(Some(WrongEntry { payment: payment.clone(), request, place: written.receipt.place }))
    }

    /// Corrects a wrong entry, and then repeats the entry, which the ledger must refuse.
    pub(crate) async fn correct(&self, wrong: &WrongEntry) -> Result<(), HistoryClosed> {
        self.send_correction(&wrong.payment, wrong.place).await?;
        self.insist(Purpose::Mistake, wrong.request.clone(), UNARY).await.map(drop)
    }

    /// Corrects an entry. It then sends the same correction again, and a conflicting correction
    /// with another reason.
    pub(crate) async fn send_correction(
        &self,
        payment: &PaymentName,
        entry: Place,
    ) -> Result<(), HistoryClosed> {
        for (purpose, reason) in [
            (Purpose::Traffic, "mistyped"),
            (Purpose::Duplicate, "mistyped"),
            (Purpose::Conflict, "other"),
        ] {
            let correction =
                Request::CorrectEntry { payment: payment.clone(), entry, reason: reason.into() };
            self.insist(purpose, correction, UNARY).await?;
        }
        Ok(())
    }

    /// Allows a corrected entry again. Call it only once the true entry is recorded, because a late
    /// repeat of the wrong one would otherwise take effect.
    pub(crate) async fn allow(&self, wrong: &WrongEntry) -> Result<(), HistoryClosed> {
        let step = RefundStep::Allow(wire::position(wrong.place));
        self.insist_twice(Request::refund_step(&wrong.payment, step)).await
    }
}
