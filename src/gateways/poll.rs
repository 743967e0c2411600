//! Status requests to Midtrans about unpaid orders, so that a payment whose notification was lost
//! still issues its stamps.
//!
//! Only the leader polls, within a budget. Polls give way to confirmations: they pause while any
//! call to Midtrans fails. An order that gets no answer expires as usual, and reconciliation finds
//! its payment.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::num::NonZero;
use std::sync::Arc;

use futures_util::future::join_all;
use stampede_api::ledger_node::LedgerNode;
use stampede_domain::{
    Gateway, LedgerTime, Order, OrderId, PaymentDetails, PaymentId, PaymentName, PaymentReport,
};
use tokio::time::{Instant, sleep};

use super::deadline::Deadline;
use super::http::WebhookServer;
use super::midtrans::{Charge, ChargeStatus, StatusClient};
use super::unconfirmed::Backoff;
use super::{Notification, NotificationIds, Outcome, ReportedStatus, Source};
use crate::limits::{self, MIDTRANS_STATUS_TIMEOUT};

/// Calls its argument with every unpaid order. It blocks.
pub type UnpaidOrders = Arc<dyn Fn(&mut dyn FnMut(Order)) + Send + Sync>;

pub struct Polling {
    pub per_second: NonZero<usize>,
    pub is_leader: Box<dyn Fn() -> bool + Send + Sync>,
    pub unpaid: UnpaidOrders,
}

/// The latest poll of an order.
#[derive(Debug, Clone, Copy)]
struct Poll {
    at: LedgerTime,
    is_answered: bool,
}

/// The least value is polled first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    /// The deadline has passed, and the reservation ends at this time.
    LastChance(LedgerTime),
    /// The order reached one of its polling ages at this time. The latest is the likeliest to be
    /// paid.
    Routine(Reverse<LedgerTime>),
    /// The order was last asked about at this time, some minutes ago.
    Spare(LedgerTime),
}

/// Returns `None` if the order is not due for a poll.
fn urgency(order: &Order, last: Option<Poll>, now: LedgerTime) -> Option<Urgency> {
    let ages = limits::MIDTRANS_POLL_AGES_MINUTES.into_iter();
    let times = ages.map(|minutes| LedgerTime(order.placed_at.0 + minutes * 60_000));
    let last_call = order.reserved_until.0.saturating_sub(limits::MIDTRANS_LAST_POLL_LEAD_MS);
    let at_the_end = [order.expires_at, order.expires_at.max(LedgerTime(last_call))];
    let reached = times.chain(at_the_end).filter(|at| *at <= now).max()?;

    if let Some(poll) = last {
        let since_ms = now.0.saturating_sub(poll.at.0);
        if !poll.is_answered && u128::from(since_ms) < limits::MIDTRANS_BACKOFF_MAX.as_millis() {
            return None;
        }
        if poll.is_answered && poll.at >= reached {
            let is_stale = since_ms >= limits::MIDTRANS_SPARE_POLL_AFTER_MS;
            return is_stale.then_some(Urgency::Spare(poll.at));
        }
    }
    Some(if order.expires_at <= now {
        Urgency::LastChance(order.reserved_until)
    } else {
        Urgency::Routine(Reverse(reached))
    })
}

#[derive(Default)]
struct Plan {
    polls: HashMap<OrderId, Poll>,
    /// The orders to poll, the most urgent last.
    due: Vec<OrderId>,
}

impl Plan {
    /// Reads all unpaid orders, plans up to `count` polls, and forgets the orders that have ended.
    fn renewed(self, unpaid: &UnpaidOrders, now: LedgerTime, count: usize) -> Self {
        let mut polls = HashMap::new();
        let mut due = BinaryHeap::new();
        unpaid(&mut |order| {
            let last = self.polls.get(&order.id).copied();
            polls.extend(last.map(|poll| (order.id, poll)));
            due.extend(urgency(&order, last, now).map(|urgency| (urgency, order.id)));
            if due.len() > count {
                due.pop();
            }
        });
        Self { polls, due: due.into_sorted_vec().into_iter().rev().map(|(_, id)| id).collect() }
    }
}

fn now() -> LedgerTime {
    LedgerTime(stampede_base::clock::unix_ms())
}

impl<N: LedgerNode> WebhookServer<N> {
    /// Polls Midtrans whenever this node leads and polling is configured. Never returns.
    pub async fn poll(&self) {
        let Some((polling, client)) =
            self.midtrans.polling.as_ref().zip(self.midtrans.status.as_ref())
        else {
            return std::future::pending().await;
        };
        let per_round = polling.per_second.get();
        let mut plan = Plan::default();
        let mut renew_at = Instant::now();
        let mut backoff = Backoff::default();

        loop {
            sleep(backoff.pause()).await;
            if !(polling.is_leader)() || !self.handler.node().level().sells() {
                plan.due.clear();
                continue;
            }
            if self.unconfirmed.is_midtrans_failing() {
                continue;
            }

            let began = Instant::now();
            if renew_at <= began {
                let unpaid = Arc::clone(&polling.unpaid);
                let count = per_round * limits::MIDTRANS_ROUNDS_PLANNED_MAX;
                let renew = move || plan.renewed(&unpaid, now(), count);
                plan = tokio::task::spawn_blocking(renew).await.unwrap_or_default();
                renew_at = Instant::now() + began.elapsed() * limits::MIDTRANS_SWEEP_REST_FACTOR;
            }

            let size = backoff.round_size(per_round);
            let round = plan.due.split_off(plan.due.len().saturating_sub(size));
            let at = now();
            let answers = join_all(round.iter().map(|order| self.ask(client, *order))).await;
            backoff.note(answers.contains(&false));
            for (order, is_answered) in round.into_iter().zip(answers) {
                plan.polls.insert(order, Poll { at, is_answered });
            }
        }
    }

    /// Polls one order, and records its payment if it is paid. Returns whether that succeeded.
    async fn ask(&self, client: &StatusClient, order: OrderId) -> bool {
        let secrets = self.secrets.load_full();
        let deadline = Instant::now() + MIDTRANS_STATUS_TIMEOUT;
        let charge = Charge::for_order(order);
        let confirmed = match client.query(&charge, &secrets.midtrans, deadline).await {
            Ok(ChargeStatus::Paid(confirmed)) if confirmed.returned.is_none() => confirmed,
            Ok(_) => {
                self.metrics.polled_unpaid.add(1);
                return true;
            }
            Err(why) => {
                self.metrics.polls_failed.add(1);
                self.handler.node().suspect_gateway(Source::Midtrans.name());
                tracing::debug!(event = "midtrans_polled", %order, "no status: {why}");
                return false;
            }
        };
        let payment = PaymentName {
            gateway: Gateway::new(Source::Midtrans.name()).expect("gateway names are valid"),
            payment_id: PaymentId::new(&order.to_string()).expect("a UUID is a valid id"),
        };
        let about = NotificationIds {
            payment: Some(payment.clone()),
            order: Some(order),
            transaction: None,
        };
        let paid = ReportedStatus::Paid(PaymentReport::new(payment, order, confirmed.amount));
        let details = PaymentDetails::default();
        let polled = Notification {
            about,
            told: paid,
            charge: Some(charge),
            extends: None,
            details,
            reversal: None,
        };
        let (Ok(response) | Err(response)) =
            self.follow("polled as paid", &polled, confirmed, &mut Deadline::start()).await;
        let outcome = response.outcome;
        if outcome == Outcome::Unavailable {
            self.metrics.polls_failed.add(1);
            return false;
        }
        self.count(Source::Midtrans, &response.about_notification(polled), None).await;
        self.metrics.polled_paid.add(1);
        tracing::info!(event = "midtrans_polled", %order, outcome = outcome.name(), "Midtrans reports an unpaid order as paid");
        true
    }
}

#[cfg(test)]
mod tests {
    use stampede_domain::{AccountId, OrderState, Place, Quantity, Rupiah, SeriesCode};

    use super::*;

    const MINUTE_MS: u64 = 60_000;

    fn at(minute: u64) -> LedgerTime {
        LedgerTime(minute * MINUTE_MS)
    }

    /// An order with a payment window of half an hour.
    fn order(number: u128, placed_minute: u64) -> Order {
        Order {
            id: OrderId::from_bytes(number.to_be_bytes()),
            account: AccountId::new("shop.1").unwrap(),
            series: SeriesCode::new("CPN").unwrap(),
            quantity: Quantity::new(1).unwrap(),
            amount: Rupiah::from_idr(10_000),
            placed: Place { log_index: 1, offset: 0 },
            placed_at: at(placed_minute),
            expires_at: at(placed_minute + 30),
            reserved_until: at(placed_minute + 35),
            is_void_refused: false,
            state: OrderState::AwaitingPayment,
            revoked: None,
            portal: None,
        }
    }

    #[test]
    fn order_is_polled_every_few_minutes_and_after_its_deadline() {
        let mut last = None;
        let polled = (0..35).filter(|minute| {
            let is_due = urgency(&order(1, 0), last, at(*minute)).is_some();
            last = if is_due { Some(Poll { at: at(*minute), is_answered: true }) } else { last };
            is_due
        });
        assert_eq!(polled.collect::<Vec<_>>(), [2, 6, 11, 15, 20, 25, 30, 34]);
    }

    #[test]
    fn failed_poll_is_repeated_after_a_pause() {
        let failed = Some(Poll { at: at(30), is_answered: false });
        assert_eq!(urgency(&order(1, 0), failed, at(30)), None);
        assert_eq!(urgency(&order(1, 0), failed, at(31)), Some(Urgency::LastChance(at(35))));
    }

    #[test]
    fn plan_for_a_million_orders_is_bounded_and_starts_with_the_last_chances() {
        let unpaid: UnpaidOrders = Arc::new(|visit| {
            (2..1_000_000).for_each(|number| visit(order(number, 20)));
            visit(order(1, 1));
            visit(order(0, 0));
        });
        let plan = Plan::default().renewed(&unpaid, at(32), 100);
        assert_eq!(plan.due.len(), 100);
        assert_eq!(plan.due[98..], [order(1, 1).id, order(0, 0).id]);
    }
}
