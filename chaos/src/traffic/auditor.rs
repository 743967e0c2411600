//! The auditor, which reads a few pages of order and payment lists throughout the run.
//!
//! The seed chooses the lists. If a request for a page gets no response, the auditor abandons that
//! list. It does not retry, because the node may have lost the snapshot that the pages come from.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stampede_chaos_client::{Call, CallResult, Gateway, Transport};
use stampede_chaos_history::{
    HistoryClosed, OrderList, OrderState, Outcome, PaymentList, PaymentState, Period, Purpose,
    Read, ReadAnswer, Request,
};
use stampede_chaos_scenario::{Scenario, Share, Span};
use tokio::sync::watch;

use crate::{Workload, limits};

pub struct Auditor {
    workload: Arc<Workload>,
    random: ChaCha8Rng,
    interval: Span,
    accounts: u32,
    account_prefix: String,
    /// The states to ask for when the auditor lists payments by state.
    payment_states: Vec<PaymentState>,
    /// Unix time of the run's start.
    epoch_ms: u64,
}

impl Auditor {
    /// Returns `None` if the scenario has no auditor.
    #[must_use]
    pub fn new(
        workload: &Arc<Workload>,
        scenario: &Scenario,
        seed: u64,
        epoch_ms: u64,
    ) -> Option<Self> {
        let interval = scenario.traffic.audit_interval?;
        let random = ChaCha8Rng::seed_from_u64(seed);
        let accounts = scenario.traffic.accounts;
        let account_prefix = scenario.account_prefix_of(0);
        let mut payment_states = vec![PaymentState::RefundDue, PaymentState::Refunded];
        payment_states.extend(
            (scenario.traffic.shares.reversal > Share::default()).then_some(PaymentState::Reversed),
        );
        Some(Self {
            workload: Arc::clone(workload),
            random,
            interval,
            accounts,
            account_prefix,
            payment_states,
            epoch_ms,
        })
    }

    /// Runs until `stop` is set. A page that is being read is finished first.
    ///
    /// # Errors
    /// The history can no longer be written.
    pub fn work(
        mut self,
        stop: watch::Receiver<bool>,
    ) -> BoxFuture<'static, Result<(), HistoryClosed>> {
        Box::pin(async move {
            let nodes: Vec<u16> = self.workload.client.node_ids().collect();
            let mut ticks = tokio::time::interval(self.interval.get());
            ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            while !*stop.borrow() {
                ticks.tick().await;
                let list = self.draw();
                let node = nodes[self.random.random_range(0..nodes.len())];
                self.read_pages(list, node, &stop).await?;
            }
            Ok(())
        })
    }

    fn draw(&mut self) -> Request {
        let page_size = self.random.random_range(1..=limits::AUDIT_PAGE_MAX);
        let period = self.draw_period();
        match self.random.random_range(0..4) {
            0 => {
                let account = Some(
                    format!(
                        "{}{}",
                        self.account_prefix,
                        self.random.random_range(0..self.accounts)
                    )
                    .into(),
                );
                Request::ListOrders(Box::new(OrderList {
                    account,
                    page_size,
                    ..OrderList::default()
                }))
            }
            1 => {
                let states =
                    ORDER_STATE_FILTERS[self.random.random_range(0..ORDER_STATE_FILTERS.len())];
                Request::ListOrders(Box::new(OrderList {
                    states: states.to_vec(),
                    placed: period,
                    page_size,
                    ..OrderList::default()
                }))
            }
            2 => {
                let states = self.payment_states.clone();
                Request::ListPayments(Box::new(PaymentList {
                    states,
                    page_size,
                    ..PaymentList::default()
                }))
            }
            _ => {
                let gateway = Some(Gateway::Xendit.name().into());
                Request::ListPayments(Box::new(PaymentList {
                    gateway,
                    recorded: period,
                    page_size,
                    ..PaymentList::default()
                }))
            }
        }
    }

    /// Draws a period of up to two seconds that starts in the past minute.
    fn draw_period(&mut self) -> Period {
        let now_ms = self.workload.now_ms(self.epoch_ms);
        let from_ms = now_ms.saturating_sub(self.random.random_range(0..60_000));
        let until_ms = from_ms + self.random.random_range(1..2_000);
        let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
        Period { from_ms: signed(from_ms), until_ms: signed(until_ms) }
    }

    /// Reads the pages of one list, all from the same node.
    async fn read_pages(
        &self,
        mut list: Request,
        node: u16,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), HistoryClosed> {
        for _ in 0..limits::AUDIT_PAGES_MAX {
            if *stop.borrow() {
                break;
            }
            let call = Call {
                session: self.workload.provider.session(),
                intended_ns: self.workload.now_ns(),
                node,
                purpose: Purpose::Traffic,
                request: list.clone(),
                way: Transport::Unary { deadline_on_wire: false },
            };
            let CallResult::Sent(_, Outcome::Read(page)) =
                self.workload.client.send(call, None).await?
            else {
                break;
            };
            if !advance_page(&mut list, page) {
                break;
            }
        }
        Ok(())
    }
}

/// State filters: all orders, orders awaiting payment, orders that were given serials, and orders
/// that ended without serials.
const ORDER_STATE_FILTERS: [&[OrderState]; 5] = [
    &[],
    &[OrderState::AwaitingPayment],
    &[OrderState::Expired],
    &[OrderState::Issued, OrderState::Voided],
    &[OrderState::Cancelled, OrderState::Expired],
];

/// Changes `list` to ask for the page after `page`. Returns false after the last page.
fn advance_page(list: &mut Request, page: Read) -> bool {
    match (list, page.answer) {
        (Request::ListOrders(list), ReadAnswer::Orders { orders, next_page_token }) => {
            list.after = orders.last().map(|order| order.order).or(list.after);
            list.page_token = next_page_token;
            list.as_of = page.read_index;
            !list.page_token.is_empty()
        }
        (Request::ListPayments(list), ReadAnswer::Payments { payments, next_page_token }) => {
            list.after = payments
                .into_iter()
                .next_back()
                .map(|payment| payment.payment)
                .or(list.after.take());
            list.page_token = next_page_token;
            list.as_of = page.read_index;
            !list.page_token.is_empty()
        }
        _ => false,
    }
}
