//! A portal's request for a payout link: it returns the open link, replaces one that went to
//! another address, or makes a new one.

use stampede_api::ledger_node::LedgerNode;
use stampede_api::wire;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{Attempt, AttemptNote};
use stampede_domain::refund::status::Payer;
use stampede_domain::{LedgerView, Order, PaymentName, Refusal, Role};
use stampede_input::gateway::Source;
use stampede_net::errors::{Failure, Reason};
use stampede_net::security::Rights;
use stampede_proto::v1;
use tokio::time::sleep;

use super::refused;
use crate::commit::Permit;
use crate::machine::steps::Request;
use crate::machine::{self, Action};
use crate::records::{Phase, Records};
use crate::statement::{RefundRequest, Sent, TransferState};
use crate::xendit::Link;
use crate::{Refunder, limits, unavailable};

impl<N: LedgerNode> Refunder<N> {
    pub(crate) async fn request_link(
        &self,
        name: &PaymentName,
        email: &str,
        rights: &Rights,
    ) -> Result<v1::RequestPayoutLinkResponse, Failure> {
        self.handler.require_sales(CALL_DEADLINE_DEFAULT).await?;

        let mut records = self.refund_due(name, rights).await?;
        if let Phase::Link(Attempt { reference: Some(id), .. }) = records.phase() {
            let missing = || unavailable(Source::Xendit, "the open payout link was not found");
            let mut link = self.link_by_id(&records, id).await?.ok_or_else(missing)?;
            if link.state == TransferState::Unrecognised {
                self.explain(&records, Obstacle::StatusUnknown).await?;
                return Err(link_stays(
                    "the open link has an unknown status: have a clerk check it at Xendit",
                ));
            }
            if link.state == TransferState::Pending {
                if records.payment.is_disputed() {
                    return Err(refused(Refusal::PaymentDisputed));
                }
                match self.was_sent_to(&records, &link, email) {
                    Some(true) => return Ok(response(&records, link)),
                    None if !allows_links(&records) => {
                        return Err(link_stays("a link is open, and no new one can be made now"));
                    }
                    Some(false) | None => self.void_for_another_address(&link).await?,
                }
                link.state = TransferState::Failed;
            }
            if let Action::Record(step) = machine::links::when_shown(&records, &link) {
                self.commit(&records, step).await?;
            }
            records = self.refund_due(name, rights).await?;
        }
        let request = self.next_link_request(&records).await?;
        let link = self.create_link(&records, request, email, rights).await?;
        let records = self.record_new_link(&records, request, &link, email).await?;
        Ok(response(&records, link))
    }

    /// Reads a refund that is due. To a portal, the payments of other portals' orders do not exist.
    async fn refund_due(&self, name: &PaymentName, rights: &Rights) -> Result<Records, Failure> {
        let name = name.clone();
        let settings = self.settings;
        let read = move |view: &N::View| {
            let Some(payment) = payment_ids::find(view, &name)? else { return Ok(None) };
            let account = view.get::<Order>(&payment.order)?.map(|order| order.account);
            let is_rehearsal = view.totals()?.recovery.terms.is_rehearsal;
            Ok(Some((account, is_rehearsal, Records::read(view, payment, settings)?)))
        };
        let (_, found) =
            self.handler.read(Consistency::Linearizable, CALL_DEADLINE_DEFAULT, read).await?;
        let Some((account, is_rehearsal, records)) = found else {
            return Err(refused(Refusal::PaymentUnknown));
        };
        let is_visible = match &account {
            Some(account) => rights.sees_account(account),
            None => rights.caller().is_none_or(|caller| caller.role != Role::Portal),
        };
        if !is_visible {
            return Err(refused(Refusal::PaymentUnknown));
        }
        if is_rehearsal {
            return Err(refused(Refusal::Rehearsal));
        }
        let due = records.filter(|records| records.refund.settled.is_none());
        due.ok_or_else(|| refused(Refusal::RefundUnknown))
    }

    /// Whether the open link was sent to `email`. Returns `None` if neither the ledger nor Xendit
    /// knows the recipient.
    fn was_sent_to(&self, records: &Records, link: &Link, email: &str) -> Option<bool> {
        match records.refund.payout.notes.recipient {
            Some(digest) => Some(digest == self.recipient_digest(&link.payment, email)),
            None => link.email.as_ref().map(|shown| shown.eq_ignore_ascii_case(email)),
        }
    }

    /// Returns a digest of the buyer's address, which is never 0. The digest is keyed, so a reader
    /// of the log cannot test a guessed address. It also covers the payment's name, so that reader
    /// cannot tell that two refunds have the same buyer.
    fn recipient_digest(&self, payment: &PaymentName, email: &str) -> u64 {
        let key = self.handler.presumed_original_key().derive("stampede payout link recipients v1");
        let text = format!("{payment} {}", email.to_ascii_lowercase());
        let hash = blake3::keyed_hash(&key, text.as_bytes());
        let first_bytes = *hash.as_bytes().first_chunk().expect("a hash has 32 bytes");
        u64::from_le_bytes(first_bytes).max(1)
    }

    /// Succeeds only if Xendit says that nobody can claim the link any more.
    async fn void_for_another_address(&self, link: &Link) -> Result<(), Failure> {
        if !link.is_unclaimed {
            return Err(link_stays("the link has been claimed, so its address cannot be changed"));
        }
        match self.xendit()?.void_link(link, self.deadline()).await {
            Sent::Accepted(voided) if voided.state == TransferState::Failed => Ok(()),
            Sent::Unknown(why) | Sent::Duplicate(why) => Err(unavailable(Source::Xendit, &why)),
            Sent::Rejected(obstacle, code) if obstacle.remedy() == Remedy::Retry => {
                Err(unavailable(Source::Xendit, &code))
            }
            Sent::Accepted(_) | Sent::Rejected(..) => Err(link_stays(
                "Xendit did not void the earlier link, which may have been claimed: ask again if \
                 the refund needs a destination",
            )),
        }
    }

    /// Returns the request for a link, once the gateways show that nothing else pays the refund.
    async fn next_link_request(&self, records: &Records) -> Result<Request, Failure> {
        let status = records.status();
        if status.payer == Payer::Clerk && records.refund.payout.claim.is_some() {
            return Err(refused(Refusal::RefundClaimed));
        }
        if status.payer != Payer::Portal {
            return Err(not_by_link(status.obstacle));
        }
        // Do not repeat a request before its timeout has passed. Xendit may not detect the
        // duplicate while it is still processing the first request.
        if let Some(unanswered) = records.open_attempt()
            && records.time_since(unanswered.sent_at) < self.settings.request_timeout
        {
            let why = "an earlier request for this link may still be in flight";
            return Err(unavailable(Source::Xendit, why));
        }

        let action = self.look_up_for_link(records).await;
        // The leader does not examine a refund that waits for its portal, so only this call can
        // show the failure.
        if let Err(failure) = &action
            && failure.reason == Reason::GatewayUnavailable
            && records.open_attempt().is_none()
        {
            let payment = &records.payment.name;
            tracing::warn!(event = "refund_look_up_failing", %payment, "{}", failure.message);
            self.explain(records, Obstacle::LinkCallFailed).await?;
        }

        match action? {
            Action::Send(request) => Ok(request),
            Action::Wait | Action::Explain(Obstacle::StatusLagging) => {
                let message = format!("{}: ask again later", Obstacle::StatusLagging.explanation());
                Err(Failure::new(Reason::GatewayUnavailable, message))
            }
            Action::Explain(doubt) => {
                self.explain(records, doubt).await?;
                Err(not_by_link(Some(doubt)))
            }
            Action::Record(step) => {
                self.commit(records, step).await?;
                Err(refused(Refusal::AttemptStale))
            }
        }
    }

    async fn look_up_for_link(&self, records: &Records) -> Result<Action, Failure> {
        // A node that cannot call Xendit must not open an attempt.
        self.xendit()?;

        let found = self.look_up(&records.payment).await?;
        let action = machine::links::when_requested(records, found.shown());
        self.check_before_paying(records, action).await
    }

    async fn create_link(
        &self,
        records: &Records,
        request: Request,
        email: &str,
        rights: &Rights,
    ) -> Result<Link, Failure> {
        let payment = &records.payment.name;
        let command = rights.attribute(request.permitting_step().into_command(payment.clone()))?;
        let Permit { deadline } = self.permit(records, command).await?.map_err(refused)?;
        let number = request.channel.link();
        let call = RefundRequest { payment, number, amount: request.amount, deadline };
        match self.xendit()?.create_link(call, email).await {
            Sent::Accepted(link) => Ok(link),
            Sent::Unknown(why) => Err(unavailable(Source::Xendit, &why)),
            Sent::Duplicate(_) => {
                tracing::warn!(event = "payout_link_unknown", %payment, "the link's id was lost");
                let note = AttemptNote::Obstacle(Some(Obstacle::DuplicateRequest));
                self.commit(records, request.note(note)).await?;
                Err(link_stays(
                    "Xendit has already sent this link to the address of an earlier request, and \
                     cannot show it again: if that was wrong, have a clerk void the link",
                ))
            }
            Sent::Rejected(refusal, code) => {
                if let Some(step) = machine::links::after_refusal(records, request, refusal) {
                    self.commit(records, step).await?;
                }
                let obstacle = refusal.name();
                let message = format!("Xendit made no payout link: {code}");
                tracing::info!(event = "refund_rejected", %payment, code, obstacle, "{message}");
                Err(Failure::new(Reason::GatewayRejected, message))
            }
        }
    }

    /// Records a new link, and returns its refund as it then is. Xendit states the link's id only
    /// once, so this keeps trying through an election.
    async fn record_new_link(
        &self,
        records: &Records,
        request: Request,
        link: &Link,
        email: &str,
    ) -> Result<Records, Failure> {
        // Record the recipient first. If a repeated call found the link without a recipient, that
        // call would void the link.
        let recipient = AttemptNote::Recipient(self.recipient_digest(&link.payment, email));
        let steps = [request.note(recipient), request.accept(link.reference.clone())];

        let mut why = String::new();
        for _ in 0..limits::LINK_RECORD_TRIES_MAX {
            match self.commit_and_read(records, &steps).await {
                Ok(found) => return found.ok_or_else(|| refused(Refusal::RefundUnknown)),
                Err(failure) => why = failure.message,
            }
            sleep(limits::LINK_RECORD_PAUSE).await;
        }
        // The link exists and its attempt is in the ledger, so the error must not say that the call
        // had no effect.
        let message = format!("the link is made, but may not be recorded, so ask again: {why}");
        Err(Failure::new(Reason::OutcomeUnknown, message))
    }

    async fn commit_and_read(
        &self,
        records: &Records,
        steps: &[RefundStep],
    ) -> Result<Option<Records>, Failure> {
        for step in steps {
            self.commit(records, step.clone()).await?;
        }
        self.records(&records.payment.name, Consistency::Linearizable).await
    }
}

fn allows_links(records: &Records) -> bool {
    let policy = records.context.payouts.policy;
    let is_on = policy.payout_links && policy.covers(&records.payment.name.gateway);
    is_on && !policy.is_dry_run && !records.context.is_recovery_open
}

/// The error for a link that exists, and can be neither shown nor replaced.
fn link_stays(why: &str) -> Failure {
    let mut failure = refused(Refusal::AttemptOpen);
    failure.message = why.to_owned();
    failure
}

/// The error for a refund that no link may pay.
fn not_by_link(obstacle: Option<Obstacle>) -> Failure {
    let mut failure = refused(match obstacle {
        Some(Obstacle::Claimed) => Refusal::RefundClaimed,
        Some(Obstacle::RecoveryOpen) => Refusal::RecoveryOpen,
        Some(Obstacle::Disputed) => Refusal::PaymentDisputed,
        _ => Refusal::RefundNotAutomatic,
    });
    let Some(obstacle) = obstacle.filter(|_| failure.reason == Reason::RefundNotAutomatic) else {
        return failure;
    };
    failure.message = format!("{}: {}", failure.message, obstacle.explanation());
    failure.with("obstacle", obstacle.name())
}

fn response(records: &Records, link: Link) -> v1::RequestPayoutLinkResponse {
    let refund = v1::Refund {
        claim: None,
        ..wire::refund_with_status(&records.refund, &records.payment, records.status())
    };
    v1::RequestPayoutLinkResponse {
        refund: Some(refund),
        url: link.url,
        expires_at_ms: wire::ms(link.expires_at_ms),
    }
}
