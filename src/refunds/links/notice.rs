//! Xendit's notifications about payout links. A notification only prompts a look-up, because its
//! token proves nothing about its body.

use std::time::Duration;

use futures_util::future::BoxFuture;
use stampede_api::ledger_node::LedgerNode;
use stampede_consensus::Consistency;
use stampede_domain::Refusal;
use stampede_domain::refund::command::RefundStep;
use stampede_domain::refund::obstacle::Obstacle;
use stampede_domain::refund::payout::Channel;
use stampede_gateways::link_checker::{LinkChecker, LinkNotice, NotifiedLink};
use stampede_input::gateway::Source;
use stampede_net::errors::Failure;
use tokio::time::timeout;

use super::refused;
use crate::commit::Committed;
use crate::machine::{self, Action};
use crate::records::Records;
use crate::statement::TransferState;
use crate::xendit::Link;
use crate::{Refunder, unavailable};

const BOOKS_DIFFER: &str =
    "Xendit reports a payout link as paid or open that the ledger has as undone";

impl<N: LedgerNode> LinkChecker for Refunder<N> {
    fn check<'a>(
        &'a self,
        notified: &'a NotifiedLink,
        within: Duration,
    ) -> BoxFuture<'a, Result<LinkNotice, Failure>> {
        Box::pin(async move {
            let checked = timeout(within, self.check_notified_link(notified)).await;
            checked.unwrap_or_else(|_| Err(unavailable(Source::Xendit, "no response in time")))
        })
    }
}

impl<N: LedgerNode> Refunder<N> {
    /// Looks the notified link up at Xendit, and records its state.
    ///
    /// # Errors
    /// An error means that Xendit has to send the notification again.
    async fn check_notified_link(&self, notified: &NotifiedLink) -> Result<LinkNotice, Failure> {
        self.xendit()?;
        let name = &notified.payment;
        let Some(records) = self.records(name, Consistency::Linearizable).await? else {
            return Ok(needs_review("the payout link names no recorded refund"));
        };
        let found = match notified.number {
            Some(number) => self.link_by_number(&records, number, Some(&notified.id)).await?,
            None => self.link_by_id(&records, &notified.id).await?,
        };
        let open = records.open_attempt();
        let Some(link) = found else {
            if open.is_some_and(|it| Some(it.channel) == notified.number.map(Channel::Link)) {
                return Err(status_lags());
            }
            return Ok(needs_review("Xendit has no payout link of ours with this id"));
        };
        // The leader does not poll a link that has paid, so only this notification can report a
        // bounce. Return an error, so that Xendit repeats it until the status agrees.
        if notified.has_failed && link.state != TransferState::Failed {
            return Err(status_lags());
        }

        let notice = self.record_link(&records, &link).await?;
        // If no open attempt had the link's id, the step above recorded only that id. A second step
        // records the link's state.
        if notice == LinkNotice::Recorded
            && open.is_none_or(|attempt| attempt.reference.is_none())
            && let Some(records) = self.records(name, Consistency::Linearizable).await?
            && records.open_attempt().is_some()
        {
            self.record_link(&records, &link).await?;
        }
        Ok(notice)
    }

    async fn record_link(&self, records: &Records, link: &Link) -> Result<LinkNotice, Failure> {
        let step = match machine::links::when_shown(records, link) {
            Action::Record(step) => step,
            Action::Wait | Action::Send(_) => return Ok(LinkNotice::Replayed),
            Action::Explain(Obstacle::StatusLagging) => return Err(status_lags()),
            Action::Explain(doubt) => {
                self.explain(records, doubt).await?;
                let why =
                    if doubt == Obstacle::BooksDiffer { BOOKS_DIFFER } else { doubt.explanation() };
                return Ok(needs_review(why));
            }
        };
        let books_differ = matches!(step, RefundStep::Fail { obstacle: Obstacle::BooksDiffer, .. });
        match self.commit(records, step).await? {
            _ if books_differ => Ok(needs_review(BOOKS_DIFFER)),
            Committed::Done => Ok(LinkNotice::Recorded),
            Committed::Replayed => Ok(LinkNotice::Replayed),
            Committed::Refused(
                refusal @ (Refusal::AttemptStale | Refusal::TrafficHeld | Refusal::Rehearsal),
            ) => Err(refused(refusal)),
            Committed::Refused(refusal) => Ok(needs_review(&refusal.to_string())),
        }
    }
}

fn needs_review(why: &str) -> LinkNotice {
    LinkNotice::Unknown(why.to_owned())
}

fn status_lags() -> Failure {
    unavailable(Source::Xendit, "the payout link's status does not show what was notified")
}
