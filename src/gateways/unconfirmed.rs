//! Signed notifications of payments that Midtrans' status API could not confirm.
//!
//! Midtrans repeats a notification only four times. So the node that received it holds the order in
//! the ledger, and tries again by itself. The notification is only in that node's memory. If the
//! node stops, the hold remains, and Midtrans' repeat or the leader's poll brings the payment.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use stampede_api::ledger_node::LedgerNode;
use stampede_domain::{Action, Command, FeatureLevel, PaymentId};
use stampede_net::subject::Notes;
use tokio::time::{Instant, sleep};

use super::deadline::Deadline;
use super::http::WebhookServer;
use super::{Notification, Outcome, ReportedStatus, Source};
use crate::limits;

/// The pace of rounds of calls. Each failed round doubles the pause. After it, the rounds start
/// with one call, and double in size.
#[derive(Default)]
pub(super) struct Backoff {
    failures: u32,
    /// `None` until a round has failed.
    size: Option<usize>,
}

impl Backoff {
    pub(super) fn pause(&self) -> Duration {
        let factor = 2_u32.saturating_pow(self.failures);
        limits::MIDTRANS_POLL_INTERVAL.saturating_mul(factor).min(limits::MIDTRANS_BACKOFF_MAX)
    }

    pub(super) fn round_size(&self, max: usize) -> usize {
        self.size.map_or(max, |size| size.min(max))
    }

    pub(super) fn note(&mut self, has_failed: bool) {
        self.failures = if has_failed { self.failures.saturating_add(1) } else { 0 };
        self.size = if has_failed { Some(1) } else { self.size.map(|it| it.saturating_mul(2)) };
    }
}

/// The merchant's id and the transaction's id.
type ChargeIds = (String, Option<PaymentId>);

struct Remembered {
    ids: ChargeIds,
    notification: Notification,
    since: Instant,
    not_before: Instant,
    is_held: bool,
}

#[derive(Default)]
pub struct Unconfirmed(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    waiting: Vec<Remembered>,
    /// The charges that are waiting or being tried.
    known: HashSet<ChargeIds>,
    /// When a call for a notification last failed.
    failed_at: Option<Instant>,
}

impl Unconfirmed {
    pub(super) fn is_midtrans_failing(&self) -> bool {
        self.0.lock().failed_at.is_some_and(|at| at.elapsed() < limits::MIDTRANS_STATUS_TIMEOUT)
    }
}

/// Returns for how long a notification with this outcome is tried again, and the pause before the
/// next try.
const fn retry_times(outcome: Outcome) -> Option<(Duration, Duration)> {
    match outcome {
        Outcome::Unavailable => Some((limits::UNCONFIRMED_NOTICE_KEPT_FOR, Duration::ZERO)),
        Outcome::Unknown => Some((limits::DENIED_NOTICE_KEPT_FOR, limits::MIDTRANS_BACKOFF_MAX)),
        _ => None,
    }
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Holds the order of a notification that could not be confirmed, and queues the notification.
    pub(super) async fn remember(
        &self,
        notification: &Notification,
        outcome: Outcome,
        deadline: &Deadline,
    ) {
        let Some(charge) = &notification.charge else { return };
        let Some((kept_for, pause)) = retry_times(outcome) else { return };
        let ids = (charge.order_id.clone(), charge.transaction.clone());
        {
            let mut queue = self.unconfirmed.0.lock();
            if outcome == Outcome::Unavailable {
                queue.failed_at = Some(Instant::now());
            }
            if queue.known.contains(&ids) {
                return;
            }
        }

        let is_held = self.hold_order(notification, kept_for, deadline).await;
        let mut queue = self.unconfirmed.0.lock();
        if queue.known.len() < limits::UNCONFIRMED_NOTICES_MAX && queue.known.insert(ids.clone()) {
            let notification = notification.clone();
            let since = Instant::now();
            let not_before = since + pause;
            queue.waiting.push(Remembered { ids, notification, since, not_before, is_held });
        }
    }

    async fn hold_order(
        &self,
        notification: &Notification,
        hold: Duration,
        deadline: &Deadline,
    ) -> bool {
        let order = notification.about.order;
        if order.is_none() || self.handler.node().level() < FeatureLevel::SIX {
            return false;
        }
        let command = Command::new(Action::HoldOrders { order, for_ms: hold.as_secs() * 1_000 });
        self.handler.submit(vec![command], deadline.left()).await.is_ok()
    }

    /// Tries the remembered notifications again, one at a time while Midtrans fails. Never returns.
    pub(super) async fn confirm_remembered(&self) {
        let mut backoff = Backoff::default();
        loop {
            sleep(backoff.pause()).await;
            let size = backoff.round_size(limits::UNCONFIRMED_NOTICES_PER_ROUND);
            let now = Instant::now();
            let round: Vec<_> = {
                let waiting = &mut self.unconfirmed.0.lock().waiting;
                waiting.extract_if(.., |it| it.not_before <= now).take(size).collect()
            };
            let outcomes = join_all(round.into_iter().map(|it| self.try_again(it))).await;

            let has_failed = outcomes.contains(&Outcome::Unavailable);
            if has_failed {
                self.unconfirmed.0.lock().failed_at = Some(Instant::now());
            }
            backoff.note(has_failed);
        }
    }

    async fn try_again(&self, mut remembered: Remembered) -> Outcome {
        let notification = &remembered.notification;
        let ReportedStatus::Paid(report) = notification.told.clone() else {
            return Outcome::Ignored;
        };
        let (Ok(response) | Err(response)) =
            self.handle_paid(report, notification, &mut Deadline::start()).await;
        let outcome = response.outcome;

        let age = remembered.since.elapsed();
        if let Some((kept_for, pause)) =
            retry_times(outcome).filter(|(kept_for, _)| age < *kept_for)
        {
            remembered.is_held = remembered.is_held
                || self.hold_order(notification, kept_for, &Deadline::start()).await;
            remembered.not_before = Instant::now() + pause;
            self.unconfirmed.0.lock().waiting.push(remembered);
        } else {
            self.unconfirmed.0.lock().known.remove(&remembered.ids);
            let response = response.about_notification(remembered.notification);
            self.report(Source::Midtrans, &response, &Notes::default()).await;
        }
        outcome
    }
}
