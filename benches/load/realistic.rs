//! The realistic load: many accounts, the gateways' random payment ids, payments that come
//! thousands of orders later, and two stampings for each order.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::fmt::Write as _;
use std::ops::Range;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use tonic::Status;

use super::buyers::Buyers;
use super::grpc::Connection;
use super::orders::{self, BatchResponse, Batches, Ids, PaymentResponse, write_id};
use super::{Plan, Window, closed_loop, rest};
use crate::support::failed::BenchError;

pub const ACCOUNTS: u64 = 1_000_000;
/// The orders that are placed between an order and its payment.
pub const PAYMENT_LAG_ORDERS: u64 = 15_000;
pub const STAMPS_PER_ORDER: u64 = 2;
const STAMP_FROM_ACCOUNT: &str = "http://localhost/stampede.v1.IssuanceService/StampFromAccount";
const FILL_BATCH_ORDERS: usize = 1_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Api {
    Grpc,
    Rest,
}

/// The numbers of the orders that await their payment, oldest first.
#[derive(Default)]
pub struct Unpaid(RefCell<VecDeque<u64>>);

fn write_account(text: &mut String, number: u64) {
    text.clear();
    write!(text, "bench.{}", SmallRng::seed_from_u64(number).random_range(0..ACCOUNTS))
        .expect("a string grows");
}

/// Overwrites the ids of a batch's requests, without allocating.
fn assign(batch: &mut v1::SubmitBatchRequest, numbers: impl Iterator<Item = u64>) {
    for (number, command) in numbers.zip(&mut batch.commands) {
        match &mut command.command {
            Some(Command::PlaceOrder(order)) => {
                write_id(&mut order.order_id, Ids::Ordered.of_order(number));
                write_account(&mut order.account_id, number);
            }
            Some(Command::RecordPayment(payment)) => {
                write_id(&mut payment.order_id, Ids::Ordered.of_order(number));
                write_id(&mut payment.payment_id, Ids::Random.of_order(number));
            }
            _ => unreachable!("a batch has orders or payments"),
        }
    }
}

/// A batch of one goes as a call of its own.
async fn send(
    connection: &Connection,
    api: Api,
    batch: &v1::SubmitBatchRequest,
) -> Result<(), Status> {
    match (api, &batch.commands[..]) {
        (Api::Rest, commands) => rest::submit(connection, commands).await,
        (_, [v1::Command { command: Some(Command::PlaceOrder(order)) }]) => {
            connection.call(orders::PLACE_ORDER, order).await
        }
        (_, [v1::Command { command: Some(Command::RecordPayment(payment)) }]) => {
            connection.call::<PaymentResponse>(orders::RECORD_PAYMENT, payment).await?.check()
        }
        (_, commands) => connection
            .call::<BatchResponse>(orders::SUBMIT_BATCH, batch)
            .await?
            .check(commands.len()),
    }
}

impl Buyers {
    /// Places the orders that [`Self::sales`] pays first.
    pub async fn place_unpaid(&self) -> Result<Unpaid, BenchError> {
        let unpaid = Unpaid::default();
        let mut batch = Batches::new(0, FILL_BATCH_ORDERS, "").orders;
        for _ in 0..PAYMENT_LAG_ORDERS / FILL_BATCH_ORDERS as u64 {
            self.place(self.connections(0).0, Api::Grpc, &mut batch, &unpaid).await?;
        }
        Ok(unpaid)
    }

    /// Issues `count` orders, and returns their numbers.
    pub async fn fill(&self, count: u64) -> Result<Range<u64>, BenchError> {
        let first = orders::next_number();
        self.sales(&Unpaid::default(), Api::Grpc, 2, FILL_BATCH_ORDERS, Plan::Orders(count))
            .await?;
        Ok(first..orders::next_number())
    }

    /// Places `size` new orders, and then pays as many of the oldest unpaid ones.
    pub async fn sales(
        &self,
        unpaid: &Unpaid,
        api: Api,
        callers: usize,
        size: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let load = closed_loop(callers, size, plan, |caller| {
            let (portal, clerk) = self.connections(caller);
            let mut batches = Batches::new(caller, size, "");
            async move || {
                self.place(portal, api, &mut batches.orders, unpaid).await?;
                assign(&mut batches.payments, unpaid.0.borrow_mut().drain(..size));
                self.retry("a payment", async || send(clerk, api, &batches.payments).await).await
            }
        });
        Ok(self.with_retries(load.await?))
    }

    async fn place(
        &self,
        portal: &Connection,
        api: Api,
        batch: &mut v1::SubmitBatchRequest,
        unpaid: &Unpaid,
    ) -> Result<(), BenchError> {
        let numbers = orders::reserve(batch.commands.len() as u64);
        assign(batch, numbers.clone());
        self.retry("an order", async || send(portal, api, batch).await).await?;
        unpaid.0.borrow_mut().extend(numbers);
        Ok(())
    }

    /// Stamps new documents from the accounts of the `issued` orders, one stamp of each in turn.
    pub async fn stampings(
        &self,
        issued: &Range<u64>,
        callers: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let next = &Cell::new(0);
        let load = closed_loop(callers, 1, plan, |caller| {
            let portal = self.connections(caller).0;
            let mut stamp = v1::StampFromAccountRequest::default();
            async move || {
                let number = next.replace(next.get() + 1);
                write_account(&mut stamp.account_id, issued.start + number / STAMPS_PER_ORDER);
                stamp.document_sha256.resize(32, 0);
                SmallRng::seed_from_u64(number).fill(&mut stamp.document_sha256[..]);
                self.retry("a stamping", async || portal.call(STAMP_FROM_ACCOUNT, &stamp).await)
                    .await
            }
        });
        Ok(self.with_retries(load.await?))
    }
}
