//! Incidents with a payment: reversals and disputes at the gateway, a clerk's wrong entries, and
//! the seller's void.
//!
//! The steps of one incident run one after the other, and each is retried until its outcome is
//! known. The refund clerk skips a payment that has an incident. The provider's books therefore say
//! exactly what the ledger must hold in the end.
//!
//! A disaster ends the incidents that are in flight. The recovery reports again what the gateway
//! had done by then, and no incident starts until it has.

mod doubts;
mod plan;
mod returns;
mod second_clerk;
mod wrong_entries;

pub use doubts::decide_doubts;
pub(super) use plan::draw_incidents;
pub use plan::{Incident, Reversal};
pub use second_clerk::enter_with_approval;
pub(crate) use wrong_entries::WrongEntry;

use stampede_chaos_client::Transport;
use stampede_chaos_history::{
    Consistency, HistoryClosed, Outcome, PaymentName, PaymentSeen, ProviderStep, Purpose, Read,
    ReadAnswer, RefundSeen, RefundStep, Request,
};

use super::Workload;
use super::charge::Charge;
use super::clerk::{pay_out, reference_of};
use super::plan::Buyer;
use super::retry::RetryableCall;
pub(crate) use super::retry::UNARY;

pub(crate) fn get_payment(payment: &PaymentName) -> Request {
    Request::GetPayment { payment: payment.clone(), consistency: Consistency::Linearizable }
}

/// The log index that a read showed. A read without one gives the index before every step.
pub(crate) fn index_of(outcome: &Outcome) -> u64 {
    if let Outcome::Read(Read { read_index: Some(index), .. }) = outcome { *index } else { 1 }
}

impl Workload {
    /// Retries a request until its outcome is known, with no limit on the attempts.
    pub(crate) async fn insist(
        &self,
        purpose: Purpose,
        request: Request,
        way: Transport,
    ) -> Result<Outcome, HistoryClosed> {
        let call = self.call(self.provider.session(), purpose, request);
        self.until_final(RetryableCall { way, ..call }).await
    }

    /// Like [`Self::insist`], but sends a duplicate after the first response.
    pub(crate) async fn insist_twice(&self, request: Request) -> Result<(), HistoryClosed> {
        self.insist(Purpose::Traffic, request.clone(), UNARY).await?;
        self.insist(Purpose::Duplicate, request, UNARY).await.map(drop)
    }

    /// Reads the payment, and returns the request for a step that a clerk decides on that read.
    pub(crate) async fn decide_step(
        &self,
        payment: &PaymentName,
        step: RefundStep,
    ) -> Result<Request, HistoryClosed> {
        let read = self.insist(Purpose::Traffic, get_payment(payment), UNARY).await?;
        Ok(Request::clerk_step(payment, index_of(&read), step))
    }

    /// Pays out and settles the payment's refund. Returns false if no refund is due.
    pub(crate) async fn pay_if_due(&self, payment: &PaymentName) -> Result<bool, HistoryClosed> {
        let Some(refund) = self.refund_due(payment).await? else { return Ok(false) };
        self.pay(refund).await.map(|()| true)
    }

    async fn read_payment(
        &self,
        payment: &PaymentName,
    ) -> Result<Option<PaymentSeen>, HistoryClosed> {
        let answer = self.look_up(get_payment(payment)).await?;
        Ok(if let Some(ReadAnswer::Payment(seen)) = answer { Some(*seen) } else { None })
    }

    async fn refund_due(&self, payment: &PaymentName) -> Result<Option<RefundSeen>, HistoryClosed> {
        let Some(payment) = self.read_payment(payment).await? else { return Ok(None) };
        Ok(payment.refund.map(|refund| *refund).filter(|refund| refund.settled.is_none()))
    }

    async fn pay(&self, refund: RefundSeen) -> Result<(), HistoryClosed> {
        let reference = reference_of(&refund);
        pay_out(self, &refund, &reference)?;

        let settle = Request::SettleRefund {
            payment: refund.payment,
            amount_idr: refund.amount_idr,
            reference,
        };
        self.insist(Purpose::Traffic, settle, UNARY).await.map(drop)
    }

    pub(crate) async fn look_up(
        &self,
        request: Request,
    ) -> Result<Option<ReadAnswer>, HistoryClosed> {
        let outcome = self.insist(Purpose::Traffic, request, UNARY).await?;
        Ok(if let Outcome::Read(Read { answer, .. }) = outcome { Some(answer) } else { None })
    }

    /// Returns money to the buyer at the gateway, and reports the reversal to the cluster.
    pub async fn reverse(&self, charge: &Charge, reversal: &Reversal) -> Result<(), HistoryClosed> {
        let Reversal { reference, kind, amount_idr, way, is_repeated, .. } = reversal.clone();
        self.book(charge, amount_idr, ProviderStep::Returned { reference, kind })?;
        self.provider.statement.note_return(charge, amount_idr, kind);
        let request = reversal.report(charge);
        self.keep_report(&charge.payment, charge.notice(), &request);
        self.insist(Purpose::Traffic, request.clone(), way).await?;
        if is_repeated {
            self.insist(Purpose::Duplicate, request, way).await?;
            self.repeat_total(charge, reversal).await?;
        }
        Ok(())
    }
}

/// Plays the part of an incident that comes before the buyer's payment. Returns a wrong entry that
/// the clerk notices only after that payment.
pub(crate) async fn before_payment(
    workload: &Workload,
    buyer: &Buyer,
    incident: &Incident,
) -> Result<Option<WrongEntry>, HistoryClosed> {
    let charge = &buyer.payments[0];
    let order = buyer.order;
    let price_idr = charge.amount_idr - charge.fee_idr;
    let (payment, amount_idr, document) = match incident {
        Incident::SellerFault => return Ok(None),
        Incident::Reversed { .. } => {
            workload.provider.keep_from_clerk(&charge.payment);
            return Ok(None);
        }
        // The clerk types one zero too many.
        Incident::WrongAmount => (charge.payment.clone(), price_idr * 10, None),
        Incident::WrongOrder { document } => (
            PaymentName {
                gateway: "manual".into(),
                payment_id: format!("m-{}", buyer.number).into(),
            },
            price_idr,
            *document,
        ),
    };

    workload.provider.keep_from_clerk(&payment);
    let request =
        Request::RecordPayment { payment: payment.clone(), order, amount_idr, details: None };
    let Some(wrong) = workload.enter_wrongly(&payment, request).await? else { return Ok(None) };
    if let Some(document) = document {
        workload
            .insist(Purpose::Traffic, Request::StampDocument { order, document }, UNARY)
            .await?;
    }

    // For every other buyer, the clerk had a receipt for the money whose notification now follows.
    let is_from_receipt = payment != charge.payment && buyer.number.is_multiple_of(2);
    if is_from_receipt {
        return Ok(Some(wrong));
    }
    workload.correct(&wrong).await.map(|()| None)
}

/// Reads the buyer's payment, whose refund must be in doubt beside the clerk's entry for the same
/// money. The clerk then corrects that entry.
pub(crate) async fn after_late_notification(
    workload: &Workload,
    buyer: &Buyer,
    wrong: &WrongEntry,
) -> Result<(), HistoryClosed> {
    workload.read_payment(&buyer.payments[0].payment).await?;
    workload.correct(wrong).await
}

/// Plays the rest of an incident, once the buyer has paid and used the stamps.
pub(crate) async fn after_use(
    workload: &Workload,
    buyer: &Buyer,
    incident: &Incident,
) -> Result<(), HistoryClosed> {
    let cluster_lost = workload.loss_of_this_cluster();
    if workload.is_catching_up() {
        return Ok(());
    }

    tokio::select! {
        biased;
        () = cluster_lost => Ok(()),
        played = play_and_verify(workload, buyer, incident) => played,
    }
}

async fn play_and_verify(
    workload: &Workload,
    buyer: &Buyer,
    incident: &Incident,
) -> Result<(), HistoryClosed> {
    let charge = &buyer.payments[0];
    let order = buyer.order;
    let consistency = Consistency::Linearizable;
    match incident {
        Incident::Reversed { after_payout, reversals, then } => {
            // If a restore lost both a payout and a reversal of the same money, the clerk would
            // have to account for one of them outside the ledger.
            let after_payout = *after_payout && workload.records.is_none();
            let is_paid = after_payout && workload.pay_if_due(&charge.payment).await?;
            // Do not undo a reversal if the clerk has already paid the refund. The ledger would
            // treat the clerk's settlement and the gateway's refund as one payout, although here
            // they are two.
            let to_undo = workload.reverse_all(charge, reversals).await?.filter(|_| !is_paid);
            if let Some(reversal) = to_undo {
                workload.undo(charge, reversal, after_payout).await?;
            }
            if is_paid {
                workload.book_second_transfers(charge).await?;
            }
            if let Some(void) = then {
                workload.insist(Purpose::Traffic, void.clone(), UNARY).await?;
            }
        }
        Incident::SellerFault => {
            workload.insist_twice(Request::VoidForSellerFault { order }).await?
        }
        Incident::WrongAmount | Incident::WrongOrder { .. } => {}
    }
    workload.read_payment(&charge.payment).await?;
    // An order's stamps are used starting from the first and revoked starting from the last, so
    // verify both ends.
    let Some(ReadAnswer::Order(seen)) =
        workload.look_up(Request::GetOrder { order, consistency }).await?
    else {
        return Ok(());
    };
    let Some(serials) = seen.serials else { return Ok(()) };
    for offset in [0, serials.quantity.saturating_sub(1)] {
        let code =
            workload.codes.code(serials.series, serials.first_number + u64::from(offset)).into();
        workload.look_up(Request::VerifySerial { code, consistency, document: None }).await?;
    }
    Ok(())
}
