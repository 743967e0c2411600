//! The realistic load: many accounts, the payment ids of two gateways, payments that come
//! thousands of orders later, and two stampings for each order.

use std::cell::RefCell;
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
use super::orders::{
    self, BatchResponse, Batches, Ids, PaymentResponse, write_id, write_prefixed_id,
};
use super::{Plan, Window, closed_loop, open_loop, rest};
use crate::support::failed::BenchError;

const ACCOUNTS: u64 = 1_000_000;
/// The orders that are placed between an order and its payment.
pub const PAYMENT_LAG_ORDERS: u64 = 15_000;
pub const STAMPS_PER_ORDER: u64 = 2;
/// Limits on unpaid stamps. Every order is checked against them, and none reaches them.
pub const ACCOUNT_QUOTA_STAMPS: u64 = 100;
pub const PORTAL_QUOTA_STAMPS: u64 = 10_000_000;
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

impl Unpaid {
    pub fn add(&self, numbers: Range<u64>) {
        self.0.borrow_mut().extend(numbers);
    }

    /// Makes a batch pay the oldest orders, and forgets them.
    pub fn assign_oldest(&self, payments: &mut v1::SubmitBatchRequest) {
        let size = payments.commands.len();
        assign(payments, self.0.borrow_mut().drain(..size));
    }
}

/// The numbers of some issued orders whose stamps are unused.
pub struct Stamps(RefCell<Range<u64>>);

impl Stamps {
    pub fn new(issued: &Range<u64>) -> Self {
        Self(RefCell::new(issued.clone()))
    }

    pub fn remaining(&self) -> u64 {
        let numbers = self.0.borrow();
        (numbers.end - numbers.start) * STAMPS_PER_ORDER
    }

    /// Makes a request stamp a new document with the next of the stamps that its caller holds.
    /// A caller takes a whole order: two that shared one would wait for its row in PostgreSQL.
    pub fn assign_next(
        &self,
        held: &mut Range<u64>,
        stamp: &mut v1::StampFromAccountRequest,
    ) -> Result<(), BenchError> {
        if Range::is_empty(held)
            && let Some(order) = self.0.borrow_mut().next()
        {
            *held = order * STAMPS_PER_ORDER..(order + 1) * STAMPS_PER_ORDER;
        }
        let number =
            held.next().ok_or_else(|| BenchError::failed("stamping", "no stamp is left"))?;
        write_account(&mut stamp.account_id, number / STAMPS_PER_ORDER);
        stamp.document_sha256.resize(32, 0);
        SmallRng::seed_from_u64(number).fill(&mut stamp.document_sha256[..]);
        Ok(())
    }
}

/// Fills a batch with new orders, and returns their numbers.
pub fn renew_orders(batch: &mut v1::SubmitBatchRequest) -> Range<u64> {
    let numbers = orders::reserve(batch.commands.len() as u64);
    assign(batch, numbers.clone());
    numbers
}

/// Returns a new order and its payment.
pub fn new_sale() -> (v1::PlaceOrderRequest, v1::RecordPaymentRequest) {
    let number = orders::reserve(1).start;
    let mut order = orders::template("");
    write_id(&mut order.order_id, Ids::Ordered.id_for_order(number));
    write_account(&mut order.account_id, number);

    let mut payment = orders::payment("");
    write_payment(&mut payment, number);
    (order, payment)
}

/// The gateways alternate, each with the ids that a node records from its notification.
fn write_payment(payment: &mut v1::RecordPaymentRequest, number: u64) {
    write_id(&mut payment.order_id, Ids::Ordered.id_for_order(number));
    payment.other_ids.resize(1, String::new());
    let alias = Ids::Random.id_for_order(!number);
    if number.is_multiple_of(2) {
        // The signed `order_id` names the payment, and the `transaction_id` is its alias.
        "midtrans".clone_into(&mut payment.gateway);
        payment.payment_id.clone_from(&payment.order_id);
        write_id(&mut payment.other_ids[0], alias);
    } else {
        // The id of the payment request is the alias.
        "xendit".clone_into(&mut payment.gateway);
        write_prefixed_id(&mut payment.payment_id, "py-", Ids::Random.id_for_order(number));
        write_prefixed_id(&mut payment.other_ids[0], "pr-", alias);
    }
}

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
                write_id(&mut order.order_id, Ids::Ordered.id_for_order(number));
                write_account(&mut order.account_id, number);
            }
            Some(Command::RecordPayment(payment)) => write_payment(payment, number),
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
            let mut batches = Batches::new(caller, size, "");
            async move || self.sell(caller, api, &mut batches, unpaid).await
        });
        Ok(self.with_retries(load.await?))
    }

    /// Like [`Self::sales`], with single orders that arrive at a fixed rate.
    pub async fn sales_at_rate(
        &self,
        unpaid: &Unpaid,
        api: Api,
        per_second: f64,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let load = open_loop(per_second, plan, async |caller| {
            self.sell(caller, api, &mut Batches::new(caller, 1, ""), unpaid).await
        });
        Ok(self.with_retries(load.await?))
    }

    async fn sell(
        &self,
        caller: usize,
        api: Api,
        batches: &mut Batches,
        unpaid: &Unpaid,
    ) -> Result<(), BenchError> {
        let (portal, clerk) = self.connections(caller);
        self.place(portal, api, &mut batches.orders, unpaid).await?;
        unpaid.assign_oldest(&mut batches.payments);
        self.retry("a payment", async || send(clerk, api, &batches.payments).await).await
    }

    async fn place(
        &self,
        portal: &Connection,
        api: Api,
        batch: &mut v1::SubmitBatchRequest,
        unpaid: &Unpaid,
    ) -> Result<(), BenchError> {
        let numbers = renew_orders(batch);
        self.retry("an order", async || send(portal, api, batch).await).await?;
        unpaid.add(numbers);
        Ok(())
    }

    /// Stamps new documents with each of `stamps` in turn.
    pub async fn stampings(
        &self,
        stamps: &Stamps,
        callers: usize,
        plan: Plan,
    ) -> Result<Window, BenchError> {
        let load = closed_loop(callers, 1, plan, |caller| {
            let portal = self.connections(caller).0;
            let mut stamp = v1::StampFromAccountRequest::default();
            let mut held = 0..0;
            async move || {
                stamps.assign_next(&mut held, &mut stamp)?;
                self.retry("a stamping", async || portal.call(STAMP_FROM_ACCOUNT, &stamp).await)
                    .await
            }
        });
        Ok(self.with_retries(load.await?))
    }
}
