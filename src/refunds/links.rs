//! Payout links: `stampede.v1.PayoutLinkService`, and Xendit's notifications about links.
//!
//! The buyer's address is passed to Xendit, and is neither stored nor logged. Xendit refuses an
//! `external_id` that it has seen, so repeating a request cannot make a second link. It cannot find
//! a link by that id, though: if the response was lost, the attempt stays open until a notification
//! names the link, or a clerk abandons it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use stampede_consensus::Consistency;
use stampede_consensus::limits::CALL_DEADLINE_DEFAULT;
use stampede_domain::ledger::payment_ids;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::{Obstacle, Remedy};
use stampede_domain::refund::payout::{Attempt, Channel};
use stampede_domain::refund::status::Payer;
use stampede_domain::{LedgerView, PaymentName, Refusal, Role};
use stampede_gateways::link_checker::{LinkChecker, LinkNotice};
use stampede_input::gateway::Source;
use stampede_proto::v1;
use stampede_proto::v1::payout_link_service_server::PayoutLinkService;
use stampede_transport::errors::{Failure, Reason};
use stampede_transport::ledger_node::LedgerNode;
use stampede_transport::metrics::CallMetrics;
use stampede_transport::security::Rights;
use stampede_transport::wire::{self, deadline, validate};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

use super::plan::Records;
use super::statement::{Sent, TransferState, id};
use super::xendit::Link;
use super::{Permit, Refunder, Taken, records_of, unavailable};
use crate::limits;

pub struct PayoutLinks<N> {
    pub refunder: Arc<Refunder<N>>,
    pub calls: Arc<CallMetrics>,
}

#[tonic::async_trait]
impl<N: LedgerNode> PayoutLinkService for PayoutLinks<N> {
    async fn request_payout_link(
        &self,
        request: Request<v1::RequestPayoutLinkRequest>,
    ) -> Result<Response<v1::RequestPayoutLinkResponse>, Status> {
        let rights = Rights::of(&request);
        let within = deadline::budget(request.metadata());
        let v1::RequestPayoutLinkRequest { gateway, payment_id, email } = request.into_inner();
        let requested = async {
            let name = validate::payment_name(&gateway, &payment_id).map_err(Failure::from)?;
            check_email(&email)?;
            let refunder = Arc::clone(&self.refunder);
            let shown = name.to_string();
            let full = |_| Failure::new(Reason::Overloaded, "too many payout links are being made");
            let slot = Arc::clone(&refunder.link_requests).try_acquire_owned().map_err(full)?;
            // Xendit states a link's id only once, so the work outlives a caller that gives up.
            let work = tokio::spawn(async move {
                let _slot = slot;
                refunder.request_link(&name, &email, &rights).await
            });
            let late = || {
                unavailable(Source::Xendit, "the deadline passed, and the link may still be made")
            };
            let response = timeout(within, work)
                .await
                .ok()
                .and_then(Result::ok)
                .unwrap_or_else(|| Err(late()));
            Ok(Response::new(response.map_err(|failure| failure.about("payment", shown))?))
        };
        self.calls.request_payout_link.count(requested).await
    }
}

/// The error does not repeat the address.
fn check_email(email: &str) -> Result<(), Failure> {
    let is_word = |word: &str, more: &str| {
        !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || more.contains(c))
    };
    let is_valid = email.split_once('@').is_some_and(|(local, domain)| {
        local.split('.').all(|word| is_word(word, "!#$%&'*+-/=?^_`{|}~"))
            && domain.contains('.')
            && domain.split('.').all(|label| is_word(label, "-"))
    });
    if is_valid && email.len() <= limits::EMAIL_CHARS_MAX {
        return Ok(());
    }
    let max = limits::EMAIL_CHARS_MAX;
    Err(Failure::invalid(
        "email",
        format_args!("must be one address such as name@example.com, of at most {max} characters"),
    ))
}

fn refused(refusal: Refusal) -> Failure {
    Failure::refused(refusal, None)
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

impl<N: LedgerNode> Refunder<N> {
    async fn request_link(
        &self,
        name: &PaymentName,
        email: &str,
        rights: &Rights,
    ) -> Result<v1::RequestPayoutLinkResponse, Failure> {
        let mut records = self.records_for(name, rights).await?;
        if let Some(Attempt { channel: Channel::Link(_), reference: Some(id), .. }) = records.open()
        {
            let link = self
                .xendit()?
                .link(id.as_str(), self.deadline())
                .await
                .map_err(|why| unavailable(Source::Xendit, &why))?;
            let link = link
                .ok_or_else(|| unavailable(Source::Xendit, "the open payout link was not found"))?;
            match records.adopt_link(&link) {
                None if records.payment.is_disputed() => {
                    return Err(refused(Refusal::PaymentDisputed));
                }
                None => return Ok(response(&records, link)),
                Some(step) => drop(self.take(&records, step).await?),
            }
            records = self.records_for(name, rights).await?;
        }
        let link = self.create_link(&records, email, rights).await?;
        let mut tries = 1;
        let records = loop {
            match self.record_link(&link).await {
                Err(_) if tries < limits::LINK_RECORD_TRIES_MAX => {
                    sleep(limits::LINK_RECORD_PAUSE).await
                }
                // The link exists and its attempt is in the ledger, so "not done" would be false.
                Err(failure) => {
                    let message = format!(
                        "the link is made, but may not be recorded, so ask again: {}",
                        failure.message
                    );
                    return Err(Failure::new(Reason::OutcomeUnknown, message));
                }
                Ok(records) => break records.ok_or_else(|| refused(Refusal::RefundUnknown))?,
            }
            tries += 1;
        };
        Ok(response(&records, link))
    }

    /// Reads a refund that is due. To a portal, the payments of other portals' orders do not exist.
    async fn records_for(&self, name: &PaymentName, rights: &Rights) -> Result<Records, Failure> {
        let name = name.clone();
        let look_up = move |view: &N::View| {
            let Some(payment) = payment_ids::find(view, &name)? else { return Ok(None) };
            let account = view.order(payment.order)?.map(|order| order.account);
            Ok(Some((
                account,
                view.totals()?.recovery.terms.is_rehearsal,
                records_of(view, payment)?,
            )))
        };
        let (_, found) =
            self.handler.read(Consistency::Linearizable, CALL_DEADLINE_DEFAULT, look_up).await?;
        let is_portal = rights.caller().is_some_and(|caller| caller.role == Role::Portal);
        match found.filter(|(account, ..)| {
            account.as_ref().map_or(!is_portal, |account| rights.sees_account(account))
        }) {
            None => Err(refused(Refusal::PaymentUnknown)),
            Some((_, true, _)) => Err(refused(Refusal::Rehearsal)),
            Some((.., records)) => records
                .filter(|it| it.refund.settled.is_none())
                .ok_or_else(|| refused(Refusal::RefundUnknown)),
        }
    }

    /// Returns the `Start` or `Resend` of a link, once the payment's gateway has confirmed it.
    async fn link_step(&self, records: &Records) -> Result<RefundStep, Failure> {
        let status = records.context.status(&records.refund, &records.payment);
        let resend = match records.open() {
            Some(Attempt {
                channel: Channel::Link(_),
                reference: None,
                number,
                sends,
                sent_at,
                ..
            }) => {
                // Xendit may not notice a duplicate of a request that it is still working on.
                if Duration::from_millis(records.context.now.0.saturating_sub(sent_at.0))
                    < self.settings.request_timeout
                {
                    return Err(unavailable(
                        Source::Xendit,
                        "an earlier request for this link may still be in flight",
                    ));
                }
                Some(RefundStep::Resend { number: *number, sends: *sends })
            }
            None if status.payer == Payer::Portal => None,
            _ => return Err(not_by_link(status.obstacle)),
        };
        self.xendit()?;
        let found = self.inspect(records).await?;
        let statement = found.as_ref().map(super::Found::statement);
        let mut first = statement.and_then(|statement| records.adopt(statement));
        if first.is_none() {
            first = self.check_earlier_links(records).await?;
        }
        let mismatch =
            statement.map_or(Some(Obstacle::NotConfirmed), |statement| records.mismatch(statement));
        match (first.or_else(|| records.defer(mismatch?)), statement.filter(|_| mismatch.is_none()))
        {
            (Some(step), _) => {
                let obstacle = if let RefundStep::Defer { obstacle, .. } = step {
                    Some(obstacle)
                } else {
                    None
                };
                self.take(records, step).await?;
                Err(obstacle.map_or_else(
                    || refused(Refusal::AttemptStale),
                    |obstacle| not_by_link(Some(obstacle)),
                ))
            }
            (None, None) => Err(not_by_link(mismatch)),
            (None, Some(statement)) => Ok(resend.unwrap_or_else(|| {
                records.start(statement, Channel::Link(records.refund.payout.links + 1))
            })),
        }
    }

    async fn create_link(
        &self,
        records: &Records,
        email: &str,
        rights: &Rights,
    ) -> Result<Link, Failure> {
        let step = self.link_step(records).await?;
        let payment = &records.payment.name;
        let (number, channel, amount, is_first) =
            if let RefundStep::Start { number, channel, amount } = step {
                (number, channel, amount, true)
            } else {
                let Some(attempt) = records.open() else {
                    return Err(refused(Refusal::AttemptStale));
                };
                (attempt.number, attempt.channel, attempt.amount, false)
            };
        let Permit { deadline } = self
            .permit(records, rights.attribute(step.of(payment.clone()))?)
            .await?
            .map_err(refused)?;
        match self.xendit()?.create_link((payment, channel.link()), amount, email, deadline).await {
            Sent::Accepted(link) => Ok(link),
            Sent::Unknown(code) if code.contains("DUPLICATE") => {
                tracing::warn!(event = "payout_link_unknown", %payment, "Xendit has made this link, but its id was lost");
                let mut failure = refused(Refusal::AttemptOpen);
                failure.message = "Xendit has already sent this link to the buyer, and cannot \
                                   show it again"
                    .to_owned();
                Err(failure)
            }
            Sent::Unknown(why) => Err(unavailable(Source::Xendit, &why)),
            Sent::Rejected(obstacle, code) => {
                // An earlier request may have made the link. Otherwise the refund waits as before.
                if is_first {
                    let obstacle = if obstacle.remedy() == Remedy::Retry {
                        obstacle
                    } else {
                        Obstacle::NotReceived
                    };
                    self.take(
                        records,
                        RefundStep::Fail { number, sends: 1, obstacle, reference: None },
                    )
                    .await?;
                }
                tracing::info!(event = "refund_rejected", %payment, code, obstacle = obstacle.name(), "Xendit made no payout link");
                Err(Failure::new(
                    Reason::GatewayRejected,
                    format!("Xendit made no payout link: {code}"),
                ))
            }
        }
    }

    /// Records a new link, and returns its refund as it then is.
    async fn record_link(&self, link: &Link) -> Result<Option<Records>, Failure> {
        let Some(records) = self.records(&link.payment, Consistency::Linearizable).await? else {
            return Ok(None);
        };
        let link = self.refreshed(link.clone(), &records, self.deadline()).await?;
        let Some(step) = records.adopt_link(&link) else { return Ok(Some(records)) };
        self.take(&records, step).await?;
        self.records(&link.payment, Consistency::Linearizable).await
    }

    /// Asks Xendit again if `records`, read after its answer, say that the link has failed.
    /// Otherwise a link that failed in between would look like a difference between the books.
    async fn refreshed(
        &self,
        link: Link,
        records: &Records,
        deadline: Instant,
    ) -> Result<Link, Failure> {
        if link.state == TransferState::Failed || records.payment.failure(&link.reference).is_none()
        {
            return Ok(link);
        }
        let found = self.xendit()?.link(link.reference.as_str(), deadline).await;
        Ok(found.map_err(|why| unavailable(Source::Xendit, &why))?.unwrap_or(link))
    }

    /// Records what Xendit says now about the payout that a notification names.
    ///
    /// # Errors
    /// Xendit or the ledger is unavailable: the notification has to be sent again.
    async fn link_notified(
        &self,
        payout_id: &str,
        within: Duration,
    ) -> Result<LinkNotice, Failure> {
        let deadline = Instant::now() + within;
        let xendit = self.xendit()?;
        let unknown = |why: &str| Ok(LinkNotice::Unknown(why.to_owned()));
        let Some(id) = id(&payout_id.into()) else { return unknown("the payout has no valid id") };
        let recorded = async {
            let found = xendit
                .link(id.as_str(), deadline)
                .await
                .map_err(|why| unavailable(Source::Xendit, &why))?;
            let Some(link) = found else {
                return unknown("Xendit has no payout link of ours with this id");
            };
            let Some(records) = self.records(&link.payment, Consistency::Linearizable).await?
            else {
                return unknown("the payout link names no recorded refund");
            };
            let link = self.refreshed(link, &records, deadline).await?;
            let Some(step) = records.adopt_link(&link) else { return Ok(LinkNotice::Replayed) };
            let differs = match &step {
                RefundStep::Defer { .. } => true,
                RefundStep::Fail { obstacle, .. } => *obstacle == Obstacle::BooksDiffer,
                RefundStep::Approve(_)
                | RefundStep::Claim { .. }
                | RefundStep::Unclaim { .. }
                | RefundStep::Retry
                | RefundStep::Abandon { .. }
                | RefundStep::OpenDispute { .. }
                | RefundStep::FailTransfer { .. }
                | RefundStep::Start { .. }
                | RefundStep::Resend { .. }
                | RefundStep::Accept { .. }
                | RefundStep::RecordPayout { .. } => false,
            };
            match self.take(&records, step).await? {
                _ if differs => unknown(
                    "Xendit reports a payout link as paid or open that the ledger has as undone",
                ),
                Taken::Done => Ok(LinkNotice::Recorded),
                Taken::Replayed => Ok(LinkNotice::Replayed),
                Taken::Refused(
                    refusal @ (Refusal::AttemptStale | Refusal::TrafficHeld | Refusal::Rehearsal),
                ) => Err(refused(refusal)),
                Taken::Refused(refusal) => unknown(&refusal.to_string()),
            }
        };
        timeout(within, recorded)
            .await
            .unwrap_or_else(|_| Err(unavailable(Source::Xendit, "no response in time")))
    }
}

fn response(records: &Records, link: Link) -> v1::RequestPayoutLinkResponse {
    let refund = v1::Refund {
        claim: None,
        ..wire::refund_with_status(&records.refund, &records.payment, &records.context)
    };
    v1::RequestPayoutLinkResponse {
        refund: Some(refund),
        url: link.url,
        expires_at_ms: wire::ms(link.expires_at_ms),
    }
}

impl<N: LedgerNode> LinkChecker for Refunder<N> {
    fn check<'a>(
        &'a self,
        payout_id: &'a str,
        within: Duration,
    ) -> BoxFuture<'a, Result<LinkNotice, Failure>> {
        Box::pin(self.link_notified(payout_id, within))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_is_one_plain_address_and_is_not_repeated_in_the_error() {
        for valid in ["sri@example.com", "s.r+i@mail.example.co.id"] {
            assert!(check_email(valid).is_ok(), "{valid}");
        }
        let long = format!("sri{}@example.com", "i".repeat(limits::EMAIL_CHARS_MAX));
        for invalid in [
            "",
            "sri",
            "sri@host",
            "sri@a.id,b@a.id",
            "Sri <sri@a.id>",
            "sri@a.id\n",
            "sri..@a.id",
            "sri@.id",
            &long,
        ] {
            let failure = check_email(invalid).unwrap_err();
            assert!(
                failure.field.as_deref() == Some("email") && !failure.message.contains("sri"),
                "{invalid}"
            );
        }
    }
}
