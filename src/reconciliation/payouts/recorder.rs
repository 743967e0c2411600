//! Recording of a payout file's rows, for `refund settle --file` and `recover finish`.
//!
//! Failures go first, so that a refund whose transfer came back is due again before its new
//! transfer settles it. A row that the ledger refuses does not hold up the others. Plain successes
//! and failures need only the admin port. Any other row is first compared with its payment.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};

use futures_util::{StreamExt as _, stream};
use stampede_base::exit::{Code, Failure, has_reason, rupiah};
use stampede_proto::admin::manual_entry::{Entry, Settlement};
use stampede_proto::admin::{
    FailTransferResponse, PayoutEffect, RecordLostPayoutRequest, RecordLostPayoutResponse,
    SettleRefundRequest, SettleRefundResponse, TransferRequest,
};
use stampede_proto::v1::{GetPaymentRequest, Payment};

use super::name::spellings_before_capitals;
use super::{Payout, Status, Step};

/// The calls to a cluster that a [`Recorder`] needs.
#[expect(async_fn_in_trait, reason = "a recorder runs in one task, so no future must be `Send`")]
pub trait Ledger {
    /// Rows that are sent at once.
    const ROWS_IN_FLIGHT: usize;

    async fn get_payment(&self, request: &GetPaymentRequest) -> Result<Payment, Failure>;

    async fn settle_refund(
        &self,
        request: &SettleRefundRequest,
    ) -> Result<SettleRefundResponse, Failure>;

    async fn record_lost_payout(
        &self,
        request: &RecordLostPayoutRequest,
    ) -> Result<RecordLostPayoutResponse, Failure>;

    async fn fail_transfer(
        &self,
        request: &TransferRequest,
    ) -> Result<FailTransferResponse, Failure>;

    async fn approve(&self, gateway: &str, payment_id: &str, entry: Entry) -> Result<(), Failure>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Record,
    /// Consents to each entry as the second clerk.
    Approve,
    DryRun,
}

/// The result of one row.
#[derive(Debug)]
pub enum RowOutcome {
    Recorded {
        effect: PayoutEffect,
        loss_idr: i64,
    },
    AlreadyRecorded,
    /// The ledger had the transfer as paid, and now has it as failed. The value is the amount that
    /// fell due again.
    Bounced(i64),
    AlreadyBounced,
    /// The row reports a success, but the ledger knows that the transfer came back.
    CameBack,
    NotPaidOut,
    Pending,
    /// The row must wait, because the ledger records no bounce while it holds traffic. The row is
    /// either a bounce, or a payout that follows a bounce.
    Deferred,
    WouldRecord,
    Approved,
    PaymentUnknown(String),
    Refused(String),
}

impl RowOutcome {
    pub fn message(&self, payout: &Payout) -> Option<String> {
        Some(match self {
            Self::Bounced(0) => "it came back, and nothing is due for it".to_owned(),
            Self::Bounced(due_idr) => format!("it came back, so {} is due again", rupiah(*due_idr)),
            Self::CameBack => "the ledger has this transfer as failed or returned, so it settles \
                               nothing. If the bank has sent it again under the same reference, \
                               settle it under a new one"
                .to_owned(),
            Self::NotPaidOut if payout.status == Status::Paid => {
                format!("it came back, as {} says", payout.counterpart?)
            }
            Self::Pending => "the transfer is pending, so do not send it again".to_owned(),
            Self::PaymentUnknown(why) | Self::Refused(why) => why.clone(),
            _ => return None,
        })
    }
}

/// Whether a failure concerns only the entry that was sent, so that others can follow.
pub fn is_refusal(failure: &Failure) -> bool {
    let reasons = ["APPROVAL_REQUIRED", "ATTEMPT_OPEN", "REFUND_CLAIMED", "PAYMENT_DISPUTED"];
    matches!(failure.code, Code::Failed | Code::NotFound)
        || reasons.iter().any(|reason| has_reason(failure, reason))
}

pub struct Recorder<L> {
    ledger: L,
    mode: Mode,
    /// Whether the payouts were made in a history that a restore lost.
    are_lost: bool,
    /// The cluster holds traffic, so it records no failed transfer.
    is_held: bool,
    /// The payments whose bounce has to wait for the end of the hold.
    deferred: RefCell<HashSet<(String, String)>>,
    /// Why the client port did not answer. Once this is set, later rows do not try the port again.
    unreadable: RefCell<Option<String>>,
    /// For each payment, the first entry that this run approved or, in a dry run, would have
    /// recorded. The ledger does not show these entries yet.
    proposed: RefCell<HashMap<String, Entry>>,
}

impl<L: Ledger> Recorder<L> {
    pub fn new(ledger: L, mode: Mode, are_lost: bool) -> Self {
        Self {
            ledger,
            mode,
            are_lost,
            is_held: false,
            deferred: RefCell::default(),
            unreadable: RefCell::default(),
            proposed: RefCell::default(),
        }
    }

    /// Leaves the failed transfers to a later run, because the cluster holds traffic.
    #[must_use]
    pub fn during_hold(self) -> Self {
        Self { is_held: true, ..self }
    }

    /// Records the rows, and returns their outcomes by row index. If the cluster does not answer
    /// for a row, it stops and also returns that row's index and the failure. It calls `on_row`
    /// after each row.
    pub async fn run(
        &self,
        payouts: &[Payout],
        is_at_gateway: impl Fn(usize) -> bool,
        on_row: impl Fn(),
    ) -> (BTreeMap<usize, RowOutcome>, Option<(usize, Failure)>) {
        let mut outcomes = BTreeMap::new();
        let mut rounds = BTreeMap::<u32, Vec<usize>>::new();
        for (index, payout) in payouts.iter().enumerate() {
            rounds.entry(payout.round).or_default().push(index);
        }
        for round in rounds.into_values() {
            let attempt = async |index: usize| {
                (index, self.record_or_defer(&payouts[index], is_at_gateway(index)).await)
            };
            let mut results = stream::iter(round).map(&attempt).buffered(L::ROWS_IN_FLIGHT);
            while let Some((index, result)) = results.next().await {
                match result {
                    Ok(outcome) => outcomes.insert(index, outcome),
                    Err(failure) => return (outcomes, Some((index, failure))),
                };
                on_row();
            }
        }
        (outcomes, None)
    }

    /// Records a row, unless it is a payout whose payment has a deferred bounce. If the payout were
    /// recorded before the bounce, the ledger would count it as a second payout.
    async fn record_or_defer(
        &self,
        payout: &Payout,
        is_at_gateway: bool,
    ) -> Result<RowOutcome, Failure> {
        let payment = payout.payment_key();
        if payout.has_arrived() && self.deferred.borrow().contains(&payment) {
            return Ok(RowOutcome::Deferred);
        }
        let outcome = self.record_or_refuse(payout, is_at_gateway).await?;
        let is_unrecorded = matches!(outcome, RowOutcome::Deferred | RowOutcome::Refused(_));
        if self.is_held && payout.status.is_failure() && is_unrecorded {
            self.deferred.borrow_mut().insert(payment);
        }
        Ok(outcome)
    }

    async fn record_or_refuse(
        &self,
        payout: &Payout,
        is_at_gateway: bool,
    ) -> Result<RowOutcome, Failure> {
        match self.record_in_any_case(payout, is_at_gateway).await {
            Err(failure)
                if has_reason(&failure, "PAYMENT_UNKNOWN") && payout.status == Status::Failed =>
            {
                Ok(RowOutcome::NotPaidOut)
            }
            Err(failure) if has_reason(&failure, "PAYMENT_UNKNOWN") => {
                Ok(RowOutcome::PaymentUnknown(failure.message))
            }
            Err(failure) if has_reason(&failure, "TRANSFER_FAILED") => Ok(RowOutcome::CameBack),
            Err(failure) if has_reason(&failure, "APPROVAL_REQUIRED") => Ok(RowOutcome::Refused(
                format!("{}; have another clerk run this command with --approve", failure.message),
            )),
            Err(failure) if is_refusal(&failure) => Ok(RowOutcome::Refused(failure.message)),
            other => other,
        }
    }

    /// Tries the id as it is written first, because the ledger's ids may have capitals too.
    async fn record_in_any_case(
        &self,
        payout: &Payout,
        is_at_gateway: bool,
    ) -> Result<RowOutcome, Failure> {
        let is_unknown = |result: &Result<RowOutcome, Failure>| {
            result.as_ref().is_err_and(|failure| has_reason(failure, "PAYMENT_UNKNOWN"))
        };
        let as_written = self.record(payout, is_at_gateway).await;
        if !is_unknown(&as_written) {
            return as_written;
        }

        for payment_id in spellings_before_capitals(&payout.payment_id) {
            let respelled = Payout { payment_id, ..payout.clone() };
            let result = self.record(&respelled, is_at_gateway).await;
            if !is_unknown(&result) {
                return result;
            }
        }
        as_written
    }

    async fn record(&self, payout: &Payout, is_at_gateway: bool) -> Result<RowOutcome, Failure> {
        match (payout.status, payout.counterpart) {
            (Status::Pending, _) => return Ok(RowOutcome::Pending),
            (Status::Paid, Some(_)) => return Ok(RowOutcome::NotPaidOut),
            _ => {}
        }
        if payout.is_plain() && !is_at_gateway && self.mode == Mode::Record {
            // A settlement needs the payment's name, but the row may give an alias. The refund is
            // then unknown, and the code below looks the payment up.
            match self.pay(&request(payout, &payout.payment_id, &payout.reference)).await {
                Err(failure) if has_reason(&failure, "REFUND_UNKNOWN") => {}
                result => return result,
            }
        }
        if payout.is_plain_failure() && !is_at_gateway {
            if payout.reference.is_empty() {
                return Ok(RowOutcome::NotPaidOut);
            }
            if self.mode == Mode::Record && !self.is_held {
                // The ledger refuses this if the reference is the key of an open automatic attempt.
                // The code below handles that case.
                match self.fail(payout, payout.reference.clone()).await {
                    Err(failure) if has_reason(&failure, "ATTEMPT_OPEN") => {}
                    result => return result,
                }
            }
        }
        let payment = self.fetch(payout).await?;
        let own_id = payment
            .name
            .as_ref()
            .filter(|_| !self.are_lost)
            .map_or(&payout.payment_id, |name| &name.payment_id);
        Ok(match (payout.step(&payment, is_at_gateway), self.mode) {
            (Step::Pay(reference), Mode::Record) => {
                self.pay(&request(payout, own_id, &reference)).await?
            }
            (Step::Pay(reference), _) => {
                self.preview(&payment, &request(payout, own_id, &reference)).await?
            }
            (Step::Undo(_), _) if self.is_held => RowOutcome::Deferred,
            (Step::Undo(reference), _) => self.undo(payout, &payment, reference).await?,
            (Step::Remember(reference), Mode::Record) if !self.is_held => {
                self.fail(payout, reference).await?
            }
            (Step::Remember(_) | Step::Nothing, _) => RowOutcome::NotPaidOut,
            (Step::Recorded, _) => RowOutcome::AlreadyRecorded,
            (Step::CameBack, _) => RowOutcome::CameBack,
            (Step::AlreadyUndone, _) => RowOutcome::AlreadyBounced,
            (Step::Doubt(why), _) => RowOutcome::Refused(why),
        })
    }

    /// If the client port does not answer, only the rows that need it are refused.
    async fn fetch(&self, Payout { gateway, payment_id, .. }: &Payout) -> Result<Payment, Failure> {
        let message = GetPaymentRequest {
            gateway: gateway.clone(),
            payment_id: payment_id.clone(),
            ..Default::default()
        };
        if self.unreadable.borrow().is_none() {
            match self.ledger.get_payment(&message).await {
                Ok(payment) => return Ok(payment),
                Err(failure) if is_refusal(&failure) => return Err(failure),
                Err(failure) => *self.unreadable.borrow_mut() = Some(failure.message),
            }
        }
        let why = self.unreadable.borrow().clone().unwrap_or_default();
        Err(Failure::new(
            Code::Failed,
            format!("this row must be compared with its payment, so check --server: {why}"),
            "",
        ))
    }

    async fn pay(&self, message: &SettleRefundRequest) -> Result<RowOutcome, Failure> {
        let (commit_info, effect, loss_idr) = if self.are_lost {
            let SettleRefundRequest { gateway, payment_id, amount_idr, reference } =
                message.clone();
            let message = RecordLostPayoutRequest { gateway, payment_id, amount_idr, reference };
            let recorded = self.ledger.record_lost_payout(&message).await?;
            (recorded.receipt, recorded.effect(), recorded.loss_idr)
        } else {
            (self.ledger.settle_refund(message).await?.receipt, PayoutEffect::Settled, 0)
        };
        Ok(if commit_info.is_some_and(|info| info.replayed) {
            RowOutcome::AlreadyRecorded
        } else {
            RowOutcome::Recorded { effect, loss_idr }
        })
    }

    /// Predicts the outcome of [`Self::pay`] without settling anything. If the run is a second
    /// clerk's approval, this also approves the settlement.
    async fn preview(
        &self,
        payment: &Payment,
        message: &SettleRefundRequest,
    ) -> Result<RowOutcome, Failure> {
        let refund = payment.refund.clone().unwrap_or_default();
        let settled = refund.settled.map(|it| (it.reference, refund.amount_idr));
        let parts = refund
            .parts
            .into_iter()
            .filter_map(|part| Some((part.settlement?.reference, part.amount_idr)));
        if parts
            .chain(settled.clone())
            .any(|(reference, idr)| reference == message.reference && idr == message.amount_idr)
        {
            return Ok(RowOutcome::AlreadyRecorded);
        }
        match settled.filter(|_| !self.proposed.borrow().contains_key(&name_of(payment))) {
            Some((other, idr)) => Ok(RowOutcome::Refused(format!(
                "its refund was settled by transfer {other} of {}",
                rupiah(idr)
            ))),
            None => self.propose(payment, &message.payment_id, settlement_entry(message)).await,
        }
    }

    /// Approves an entry, unless this is a dry run.
    async fn propose(
        &self,
        payment: &Payment,
        payment_id: &str,
        entry: Entry,
    ) -> Result<RowOutcome, Failure> {
        let is_first =
            *self.proposed.borrow_mut().entry(name_of(payment)).or_insert_with(|| entry.clone())
                == entry;
        if self.mode == Mode::DryRun {
            return Ok(RowOutcome::WouldRecord);
        }
        if !is_first {
            let why = "a payment has one approval at a time: approve the file again once its \
                       other row is recorded";
            return Ok(RowOutcome::Refused(why.to_owned()));
        }
        let gateway = payment.name.as_ref().map_or("", |name| &name.gateway);
        self.ledger.approve(gateway, payment_id, entry).await.map(|()| RowOutcome::Approved)
    }

    async fn undo(
        &self,
        payout: &Payout,
        payment: &Payment,
        reference: String,
    ) -> Result<RowOutcome, Failure> {
        if self.mode == Mode::Record {
            return self.fail(payout, reference).await;
        }
        self.propose(payment, &payout.payment_id, Entry::FailedTransfer(reference)).await
    }

    async fn fail(
        &self,
        Payout { gateway, payment_id, .. }: &Payout,
        reference: String,
    ) -> Result<RowOutcome, Failure> {
        let message =
            TransferRequest { gateway: gateway.clone(), payment_id: payment_id.clone(), reference };
        let response = self.ledger.fail_transfer(&message).await?;
        let transfer = response.failed.and_then(|failed| failed.transfer).unwrap_or_default();
        let is_replayed = response.receipt.is_some_and(|info| info.replayed);
        Ok(match is_replayed {
            _ if transfer.amount_idr == 0 => RowOutcome::NotPaidOut,
            true => RowOutcome::AlreadyBounced,
            false => RowOutcome::Bounced(transfer.made_due_idr),
        })
    }
}

/// Returns what a second clerk approves for a settlement, or for a payout that a restore lost.
pub fn settlement_entry(request: &SettleRefundRequest) -> Entry {
    Entry::Settlement(Settlement {
        amount_idr: request.amount_idr,
        reference: request.reference.clone(),
    })
}

fn name_of(payment: &Payment) -> String {
    payment
        .name
        .as_ref()
        .map(|name| format!("{}/{}", name.gateway, name.payment_id))
        .unwrap_or_default()
}

fn request(payout: &Payout, payment_id: &str, reference: &str) -> SettleRefundRequest {
    let gateway = payout.gateway.clone();
    let amount_idr = payout.amount_idr.unwrap_or_default();
    SettleRefundRequest {
        gateway,
        payment_id: payment_id.to_owned(),
        amount_idr,
        reference: reference.to_owned(),
    }
}
