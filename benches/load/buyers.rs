//! Loads on a stampede node. Every order is placed and then paid, and must be issued.

use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use tonic::{Code, Status};

use super::grpc::Connection;
use super::orders::{self, BatchResponse, Batches, Ids, OrderResponse, PaymentResponse};
use super::stream::BatchStream;
use super::{Plan, Window, closed_loop};
use crate::support::failed::BenchError;

/// Retries of one call outlast an election or a stalled disk.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
const RETRY_TIME_MAX: Duration = Duration::from_secs(60);

pub struct Buyers {
    /// Connections for orders and for payments, which may be the same.
    portal: Vec<Connection>,
    clerk: Vec<Connection>,
    retries: Cell<u64>,
}

impl Buyers {
    pub fn new(portal: Vec<Connection>, clerk: Vec<Connection>) -> Self {
        Self { portal, clerk, retries: Cell::new(0) }
    }

    /// One order a call; the latency is that of placing and paying together.
    pub async fn unary(&self, callers: usize, plan: Plan) -> Result<Window, BenchError> {
        let load = closed_loop(callers, 1, plan, |caller| {
            let (portal, clerk) = self.connections(caller);
            let mut order = orders::template(orders::ACCOUNT);
            let mut payment = orders::payment("");
            async move || {
                Ids::Ordered.assign(orders::reserve(1).start, &mut order, &mut payment);
                self.retry("an order", async || portal.call(orders::PLACE_ORDER, &order).await)
                    .await?;
                let pay = async || {
                    clerk.call::<PaymentResponse>(orders::RECORD_PAYMENT, &payment).await?.check()
                };
                self.retry("a payment", pay).await
            }
        });
        Ok(self.with_retries(load.await?))
    }

    /// Places one order and records a payment, which need not issue it.
    pub async fn place_and_record(
        &self,
        order: &v1::PlaceOrderRequest,
        payment: &v1::RecordPaymentRequest,
    ) -> Result<(), BenchError> {
        let (portal, clerk) = self.connections(0);
        self.retry("an order", async || portal.call(orders::PLACE_ORDER, order).await).await?;
        self.retry("a payment", async || clerk.call(orders::RECORD_PAYMENT, payment).await).await
    }

    /// Submits one batch, whose commands must all succeed.
    pub async fn execute(&self, commands: Vec<Command>) -> Result<(), BenchError> {
        let commands = commands.into_iter().map(|command| v1::Command { command: Some(command) });
        let batch = v1::SubmitBatchRequest { batch_id: 0, commands: commands.collect() };
        let portal = self.connections(0).0;
        self.retry("a batch", async || {
            let response = portal.call::<BatchResponse>(orders::SUBMIT_BATCH, &batch).await?;
            response.check(batch.commands.len())
        })
        .await
    }

    /// `size` orders are placed in one call, then paid in one call.
    pub async fn batches(
        &self,
        callers: usize,
        size: usize,
        ids: Ids,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        self.submit(callers, size, ids, plan, async |connection, batch| {
            connection.call(orders::SUBMIT_BATCH, batch).await
        })
        .await
    }

    /// Like [`Self::batches`], with all callers on one stream.
    pub async fn stream(
        &self,
        callers: usize,
        size: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let stream = BatchStream::open(&self.portal[0])
            .await
            .map_err(|status| BenchError::call("a stream", &status))?;
        self.submit(callers, size, Ids::Ordered, plan, async |_, batch| stream.submit(batch).await)
            .await
    }

    async fn submit(
        &self,
        callers: usize,
        size: usize,
        ids: Ids,
        plan: Plan,
        send: impl AsyncFn(&Connection, &v1::SubmitBatchRequest) -> Result<BatchResponse, Status>,
    ) -> Result<Window, BenchError> {
        let load = closed_loop(callers, size, plan, |caller| {
            let (portal, clerk) = self.connections(caller);
            let send = &send;
            let mut batches = Batches::new(caller, size, orders::ACCOUNT);
            async move || {
                batches.renew(ids);
                self.retry("a batch of orders", async || {
                    send(portal, &batches.orders).await?.check(size)
                })
                .await?;
                self.retry("a batch of payments", async || {
                    send(clerk, &batches.payments).await?.check(size)
                })
                .await
            }
        });
        Ok(self.with_retries(load.await?))
    }

    /// Reads of issued orders, picked at random from `numbers`.
    pub async fn reads(
        &self,
        callers: usize,
        numbers: &Range<u64>,
        consistency: v1::ReadConsistency,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let load = closed_loop(callers, 1, plan, |caller| {
            let portal = self.connections(caller).0;
            let mut random = SmallRng::seed_from_u64(caller as u64);
            let mut read =
                v1::GetOrderRequest { order_id: String::new(), consistency: consistency.into() };
            async move || {
                orders::write_id(
                    &mut read.order_id,
                    Ids::Ordered.id_for_order(random.random_range(numbers.clone())),
                );
                self.retry("a read", async || {
                    portal.call::<OrderResponse>(orders::GET_ORDER, &read).await?.check()
                })
                .await
            }
        });
        Ok(self.with_retries(load.await?))
    }

    pub(super) fn connections(&self, caller: usize) -> (&Connection, &Connection) {
        (&self.portal[caller % self.portal.len()], &self.clerk[caller % self.clerk.len()])
    }

    pub(super) fn with_retries(&self, mut window: Window) -> Window {
        window.retries = self.retries.take();
        window
    }

    /// Repeats a call that was shed or has an unknown outcome, with the same ids.
    pub(super) async fn retry(
        &self,
        what: &'static str,
        call: impl AsyncFn() -> Result<(), Status>,
    ) -> Result<(), BenchError> {
        let mut first_failure = None;
        while let Err(status) = call().await {
            let is_transient = matches!(
                status.code(),
                Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded
            );
            if !is_transient
                || first_failure.get_or_insert_with(std::time::Instant::now).elapsed()
                    > RETRY_TIME_MAX
            {
                return Err(BenchError::call(what, &status));
            }
            self.retries.set(self.retries.get() + 1);
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Ok(())
    }
}
