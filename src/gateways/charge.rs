//! Recording of a Midtrans transaction that is confirmed as paid, together with its refunds and
//! chargebacks.
//!
//! A payment is named by its `order_id`, and has its transaction's id as an alias. A second
//! confirmed transaction with that `order_id` is a separate payment, and is named by its
//! transaction's id.
//!
//! Midtrans' status and the ledger are not read at the same instant. So a status undoes a recorded
//! reversal only under two conditions. The payment in the ledger must not have changed since before
//! the status was fetched. The reversal must also be so old that even a lagging status would show
//! it.

use std::time::Duration;

use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::{
    Command, LedgerView, Payment, PaymentDetails, PaymentId, PaymentName, PaymentReport, Refund,
    Reversal, ReversedAmount, Rupiah,
};

use super::confirm::{Handled, not_now, reversed, unavailable, unknown};
use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::returns::{Books, Gone, Returned, refund_reference};
use super::midtrans::{Charge, ChargeSource, ChargeStatus, Confirmed};
use super::response::WebhookResponse;
use super::subject::{Recorded, Subject};
use super::{Notification, Outcome};
use crate::limits::MIDTRANS_DECISIONS_MAX;

/// The place of a confirmed transaction in the ledger.
enum Target {
    /// The transaction is not recorded yet, and will be recorded under the first name. Later
    /// commands address the payment by the second name, which is the transaction's own id if
    /// possible.
    New(PaymentName, PaymentName),
    Recorded(Recorded),
    /// The ledger has a payment with this `order_id`, but cannot tell which transaction paid it.
    Uncertain(Recorded),
}

enum Decided {
    Done(WebhookResponse),
    /// Another transaction may just have been recorded under the same name, so the decision must be
    /// made again.
    Raced,
    /// The status contradicts this recorded payment. The status may be the older of the two, so it
    /// must be fetched again.
    Contradicts(Box<Payment>),
}

/// Returns how much has gone back to the buyer, out of the `gross` amount paid.
fn sum(returned: Option<&Returned>, gross: Rupiah) -> Rupiah {
    returned.map_or(Rupiah::ZERO, |returned| returned.sum(gross))
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Brings the ledger in line with what Midtrans confirms.
    pub async fn follow(
        &self,
        words: &str,
        notification: &Notification,
        mut confirmed: Confirmed,
        deadline: &mut Deadline,
    ) -> Handled {
        let Some(subject) = Subject::from_notification(notification) else {
            return Ok(reversed(words));
        };
        let mut has_raced = false;
        let mut seen = None;
        for _ in 0..MIDTRANS_DECISIONS_MAX {
            let decided = match self.locate(subject, &confirmed, deadline).await? {
                Target::New(..) if self.has_ended(subject.charge, deadline).await? => {
                    return Ok(reversed("notified as paid, but now cancelled or denied"));
                }
                Target::New(name, own) => {
                    self.record_new(words, subject, &confirmed, [name, own], has_raced, deadline)
                        .await?
                }
                Target::Recorded(recorded) => {
                    self.update(words, subject, &confirmed, recorded, seen.as_deref(), deadline)
                        .await?
                }
                Target::Uncertain(_)
                    if (confirmed.has_twin || subject.charge.is_snap())
                        && confirmed.returned.is_some() =>
                {
                    return Ok(reversed(words));
                }
                Target::Uncertain(recorded) => {
                    let response = self
                        .repeat(words, subject, &confirmed, &recorded, Vec::new(), deadline)
                        .await?;
                    return Ok(response.needing_review(
                        "the recorded payment may be another transaction of this order_id",
                    ));
                }
            };
            match decided {
                Decided::Done(response) => return Ok(response),
                Decided::Raced => has_raced = true,
                Decided::Contradicts(payment) => {
                    match self.current_status(notification, deadline).await? {
                        Some(ChargeStatus::Paid(current)) => {
                            seen = Some(payment);
                            confirmed = current;
                        }
                        _ => break,
                    }
                }
            }
        }
        Err(not_now("the payment changed while it was checked".to_owned()))
    }

    /// Looks up two payments in one read: first by the id `transaction`, and then by the charge's
    /// `order_id`.
    pub(super) async fn find_charge(
        &self,
        subject: Subject<'_>,
        transaction: Option<&PaymentId>,
        deadline: &Deadline,
    ) -> Result<[Option<Recorded>; 2], WebhookResponse> {
        let names =
            [transaction.map(|id| subject.name.with_id(id.clone())), Some(subject.name.clone())];
        let look_up = move |view: &N::View| {
            let mut found = [None, None];
            for (found, name) in found.iter_mut().zip(&names) {
                if let Some(payment) =
                    name.as_ref().map_or(Ok(None), |name| payment_ids::find(view, name))?
                {
                    let has_refund_due = view
                        .get::<Refund>(&payment.name)?
                        .is_some_and(|refund| refund.settled.is_none());
                    *found = Some(Recorded { payment, has_refund_due });
                }
            }
            Ok(found)
        };
        let read = self.handler.read(Consistency::Linearizable, deadline.left(), look_up).await;
        let (_, found) = read.map_err(unavailable)?;
        Ok(found)
    }

    async fn locate(
        &self,
        subject: Subject<'_>,
        confirmed: &Confirmed,
        deadline: &mut Deadline,
    ) -> Result<Target, WebhookResponse> {
        let [by_transaction, by_name] =
            self.find_charge(subject, confirmed.transaction.as_ref(), deadline).await?;
        let own = confirmed
            .transaction
            .clone()
            .filter(|_| by_transaction.is_none())
            .map(|id| subject.name.with_id(id));
        let is_exclusive = confirmed.is_sole_link || subject.charge.is_snap();
        if let Some(recorded) =
            by_transaction.filter(|it| is_exclusive || it.payment.order == subject.order)
        {
            return Ok(Target::Recorded(recorded));
        }
        let unproven = |why| {
            unknown(format!(
                "{why}: check the transaction at Midtrans, and record it under its own id"
            ))
        };
        // The transaction's id is not signed, so an attacker with one signed notification could
        // substitute the id of another buyer's transaction. That id alone therefore never proves
        // that the order was paid a second time.
        let not_linked = "this order_id has another transaction, and GET Status does not show the \
                          order of this one";
        if confirmed.is_sole_link && confirmed.has_twin {
            return Err(unproven(not_linked));
        }
        let Some(first) = by_name else {
            return Ok(Target::New(subject.name.clone(), own.unwrap_or(subject.name.clone())));
        };
        let others = subject.transactions(&first.payment);
        let Some(own) = own.filter(|_| !others.is_empty()) else {
            let is_uncertain = confirmed.has_twin || confirmed.is_sole_link;
            return Ok(if is_uncertain {
                Target::Uncertain(first)
            } else {
                Target::Recorded(first)
            });
        };
        if confirmed.is_sole_link {
            return Err(unproven(not_linked));
        }
        // The recorded payment's aliases do not prove that a different transaction paid it, because
        // a caller of `RecordPayment` can set any alias. So ask Midtrans whether one of the aliases
        // is a real transaction.
        let has_money = first.payment.reversed_at_gateway() < first.payment.amount;
        if has_money && !self.is_any_a_transaction(subject.charge, others, deadline).await? {
            return Ok(Target::Uncertain(first));
        }
        if subject.charge.is_transaction_presumed {
            let presumed = vec![own.payment_id.clone()];
            if !self.is_any_a_transaction(subject.charge, presumed, deadline).await? {
                let why = "this trxId has another transaction, and GET Status lacks this one";
                return Err(unproven(why));
            }
        }
        Ok(Target::New(own.clone(), own))
    }

    async fn is_any_a_transaction(
        &self,
        charge: &Charge,
        ids: Vec<PaymentId>,
        deadline: &mut Deadline,
    ) -> Result<bool, WebhookResponse> {
        let Some(client) = &self.midtrans.status else { return Ok(false) };
        let secrets = self.secrets.load_full();
        for id in ids {
            let asked = deadline
                .at_gateway(|until| client.has_transaction(charge, id, &secrets.midtrans, until))
                .await;
            if asked.map_err(not_now)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether Midtrans has cancelled or denied a transaction since it sent a SNAP notification of
    /// its payment. If GET Status does not find the transaction, the signed notification is
    /// believed.
    async fn has_ended(
        &self,
        charge: &Charge,
        deadline: &mut Deadline,
    ) -> Result<bool, WebhookResponse> {
        if !charge.is_snap() || charge.transaction.is_none() {
            return Ok(false);
        }
        Ok(match self.get_status(charge, deadline).await? {
            Some(ChargeStatus::Ended(_, id) | ChargeStatus::Superseded(id)) => {
                id == charge.transaction
            }
            _ => false,
        })
    }

    /// Returns the commands that record a SNAP notification's failed refunds, and the sum that
    /// they undo.
    fn failures(charge: &Charge, books: &Books<'_>) -> (Vec<Command>, Rupiah) {
        let keys = charge.failed_refunds.iter();
        let failed: Vec<_> = keys.filter_map(|key| refund_reference(books.name, key)).collect();
        let undone = books
            .payment
            .iter()
            .flat_map(|payment| &payment.reversals)
            .filter(|it| failed.contains(&it.reference));
        let sum = undone.fold(Rupiah::ZERO, |sum, reversal| sum.plus(reversal.amount));
        let steps = failed.into_iter().map(|reference| RefundStep::FailTransfer { reference });
        let commands = steps.map(|step| step.into_command(books.address.clone())).collect();
        (commands, sum)
    }

    /// Records a payment and its reversals in one log entry, so that returned money never has
    /// valid stamps.
    async fn record_new(
        &self,
        words: &str,
        subject: Subject<'_>,
        confirmed: &Confirmed,
        [name, own]: [PaymentName; 2],
        has_raced: bool,
        deadline: &Deadline,
    ) -> Result<Decided, WebhookResponse> {
        let gross = confirmed.amount;
        // Do not record a payment that has already gone back in full. The order then stays payable,
        // and the status check stops any late notification of the payment.
        if !subject.charge.is_snap()
            && confirmed
                .returned
                .as_ref()
                .is_some_and(|it| it.as_reversal(None).amount == ReversedAmount::Whole)
        {
            return Ok(Decided::Done(reversed(words)));
        }
        let books =
            Books { name: &name, address: &own, payment: None, gross, has_refund_due: false };
        let mut commands = vec![
            self.payment_command(subject, name.clone(), gross, Some(confirmed), deadline).await?,
        ];
        let (failures, _) = Self::failures(subject.charge, &books);
        commands.extend(failures);
        if let Some(returned) = &confirmed.returned {
            commands.extend(Self::reversals(returned, &books, false)?);
        }
        let response = self.submit_for(subject, commands, deadline).await.naming(name);
        let is_taken = matches!(response.outcome, Outcome::Replayed | Outcome::Conflict);
        Ok(if is_taken && !has_raced { Decided::Raced } else { Decided::Done(response) })
    }

    /// Updates a recorded payment from the current status: undoes the reversals that the status no
    /// longer shows, and records the new reversals.
    async fn update(
        &self,
        words: &str,
        subject: Subject<'_>,
        confirmed: &Confirmed,
        recorded: Recorded,
        seen: Option<&Payment>,
        deadline: &Deadline,
    ) -> Result<Decided, WebhookResponse> {
        let payment = &recorded.payment;
        let gross = confirmed.amount;
        let returned = confirmed.returned.as_ref();
        // If the notification reports more returned money than the status, the status may be out of
        // date.
        let is_behind = sum(subject.charge.returned.as_ref(), gross) > sum(returned, gross);
        let is_current = !subject.charge.is_snap() && !is_behind;
        if !is_current || payment.order != subject.order {
            let response =
                self.record_stated(words, subject, confirmed, &recorded, deadline).await?;
            return Ok(Decided::Done(response));
        }
        let books = recorded.books(gross);
        let gone = Gone::find(payment, returned, gross);
        let renewed = returned.and_then(|returned| returned.renewed_reference(&books));
        let is_renewed = renewed.is_some_and(|reference| !payment.has_reversal(&reference));
        let contradicts = !gone.steps.is_empty() || gone.unexplained > Rupiah::ZERO || is_renewed;
        if contradicts && seen != Some(payment) {
            return Ok(Decided::Contradicts(Box::new(recorded.payment)));
        }
        if gone.reversals.iter().any(|reversal| self.may_be_ahead_of_status(reversal)) {
            return Err(not_now("GET Status does not show a recent reversal".to_owned()));
        }
        let name = payment.name.clone();
        let mut commands: Vec<_> =
            gone.steps.into_iter().map(|step| step.into_command(name.clone())).collect();
        if let Some(returned) = returned {
            self.check_same_charge(words, subject, gross, Some(confirmed), payment)?;
            commands.extend(Self::reversals(returned, &books, true)?);
        } else if commands.is_empty() {
            let repeat = self
                .payment_command(subject, name.clone(), gross, Some(confirmed), deadline)
                .await?;
            commands.push(repeat);
        }
        let response = self.submit_for(subject, commands, deadline).await.naming(name);
        let idr = gone.unexplained.as_idr();
        let why = format!(
            "GET Status lacks Rp{idr} of the recorded reversals, which `stampede payment \
             reinstate` undoes"
        );
        Ok(Decided::Done(if idr > 0 { response.needing_review(&why) } else { response }))
    }

    fn may_be_ahead_of_status(&self, reversal: &Reversal) -> bool {
        let age_ms = stampede_base::clock::unix_ms().saturating_sub(reversal.at.0);
        Duration::from_millis(age_ms) < self.status_lag
    }

    /// Records what a possibly outdated status states. A reversal is not undone just because this
    /// status lacks it.
    async fn record_stated(
        &self,
        words: &str,
        subject: Subject<'_>,
        confirmed: &Confirmed,
        recorded: &Recorded,
        deadline: &Deadline,
    ) -> Handled {
        let payment = &recorded.payment;
        let gross = confirmed.amount;
        let (failures, undone) = Self::failures(subject.charge, &recorded.books(gross));
        let failures = if payment.order == subject.order { failures } else { Vec::new() };
        let response = self.repeat(words, subject, confirmed, recorded, failures, deadline).await?;
        if subject.is_notified_as_paid()
            && let Some(doubt) = subject.doubt(payment)
        {
            return Ok(response.needing_review(doubt));
        }
        let has_new_failure = subject.charge.failed_refunds.iter().any(|key| {
            let reference = refund_reference(&payment.name, key);
            reference.is_none_or(|reference| payment.failure(&reference).is_none())
        });
        let still_reversed = payment.reversed_at_gateway().minus_or_zero(undone);
        if has_new_failure && still_reversed > sum(confirmed.returned.as_ref(), gross) {
            let why = "a refund has failed that may be recorded as a reversal";
            return Ok(response.needing_review(why));
        }
        Ok(response)
    }

    /// Submits `commands`, followed by the confirmed reversals. If there are no reversals, the
    /// payment's `RecordPayment` command is repeated in their place.
    async fn repeat(
        &self,
        words: &str,
        subject: Subject<'_>,
        confirmed: &Confirmed,
        recorded: &Recorded,
        mut commands: Vec<Command>,
        deadline: &Deadline,
    ) -> Handled {
        let payment = &recorded.payment;
        let gross = confirmed.amount;
        if let Some(returned) = &confirmed.returned {
            self.check_same_charge(words, subject, gross, Some(confirmed), payment)?;
            commands.extend(Self::reversals(returned, &recorded.books(gross), false)?);
        } else {
            commands.push(
                self.payment_command(
                    subject,
                    payment.name.clone(),
                    gross,
                    Some(confirmed),
                    deadline,
                )
                .await?,
            );
        }
        Ok(self.submit_for(subject, commands, deadline).await.naming(payment.name.clone()))
    }

    /// Checks that the recorded payment has the charge's order and amount. A clerk's wrong entry
    /// must be corrected before a reversal is recorded, because it cannot be corrected afterwards.
    pub(super) fn check_same_charge(
        &self,
        words: &str,
        subject: Subject<'_>,
        gross: Rupiah,
        confirmed: Option<&Confirmed>,
        payment: &Payment,
    ) -> Result<(), WebhookResponse> {
        let price = gross.minus_or_zero(self.trusted_details(subject, confirmed).fee);
        if payment.order == subject.order && [gross, price].contains(&payment.amount) {
            return Ok(());
        }
        let why = format!("{words}, but the payment is recorded with another order or amount");
        Err(WebhookResponse::new(Outcome::Conflict, Some(why)))
    }

    /// Returns the commands that record returned money.
    pub(super) fn reversals(
        returned: &Returned,
        books: &Books<'_>,
        is_current: bool,
    ) -> Result<Vec<Command>, WebhookResponse> {
        let renewed = returned.renewed_reference(books).filter(|_| is_current);
        returned.commands(books, renewed).ok_or_else(|| {
            reversed("a refund awaits its bank, and has no key by which to hold what is due")
        })
    }

    /// Returns the details that may be recorded with a charge's payment.
    fn trusted_details(
        &self,
        subject: Subject<'_>,
        confirmed: Option<&Confirmed>,
    ) -> PaymentDetails {
        let stated = subject.notification.details.clone();
        let unconfirmed =
            if stated.fee <= self.midtrans.unconfirmed_fee_max { stated.fee } else { Rupiah::ZERO };
        let Some(confirmed) = confirmed else {
            return PaymentDetails { fee: unconfirmed, ..stated };
        };
        let details = PaymentDetails {
            fee: confirmed.fee.unwrap_or(unconfirmed),
            method: confirmed.method.or(stated.method),
            ..stated
        };
        if confirmed.is_sole_link || subject.charge.is_snap() {
            return PaymentDetails { exclusive_id: confirmed.transaction.clone(), ..details };
        }
        PaymentDetails { other_ids: confirmed.transaction.iter().cloned().collect(), ..details }
    }

    pub(super) async fn payment_command(
        &self,
        subject: Subject<'_>,
        payment: PaymentName,
        amount: Rupiah,
        confirmed: Option<&Confirmed>,
        deadline: &Deadline,
    ) -> Result<Command, WebhookResponse> {
        let report = PaymentReport::new(payment, subject.order, amount);
        self.with_details(report, self.trusted_details(subject, confirmed), deadline).await
    }

    pub(super) async fn submit_for(
        &self,
        subject: Subject<'_>,
        commands: Vec<Command>,
        deadline: &Deadline,
    ) -> WebhookResponse {
        if commands.is_empty() {
            let why =
                "no refund is new and confirmed: each awaits its bank, or is recorded as failed";
            return WebhookResponse::new(Outcome::Ignored, Some(why.to_owned()));
        }
        if matches!(subject.charge.origin, ChargeSource::Poll) {
            return self.commit(commands, deadline).await;
        }
        self.record(commands, deadline).await
    }
}
