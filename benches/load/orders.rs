//! Orders and payments: their ids, their requests, and the parts of responses that are checked.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use prost::Message;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use stampede_proto::v1;
use stampede_proto::v1::command::Command;
use tonic::{Code, Status};
use uuid::{Builder, Uuid};

pub const PLACE_ORDER: &str = "http://localhost/stampede.v1.IssuanceService/PlaceOrder";
pub const RECORD_PAYMENT: &str = "http://localhost/stampede.v1.IssuanceService/RecordPayment";
pub const GET_ORDER: &str = "http://localhost/stampede.v1.IssuanceService/GetOrder";
pub const SUBMIT_BATCH: &str = "http://localhost/stampede.v1.IssuanceService/SubmitBatch";
pub const SUBMIT_STREAM: &str = "http://localhost/stampede.v1.IssuanceService/SubmitStream";

/// With roles, the portal `bench` owns this account.
pub const ACCOUNT: &str = "bench.a";
/// Timestamp of the first time-ordered id, and the ids that share a millisecond.
const FIRST_ID_MS: u64 = 1_725_000_000_000;
const IDS_PER_MS: u64 = 64;

static NEXT_NUMBER: AtomicU64 = AtomicU64::new(0);

/// Reserves the numbers of `count` new orders.
pub fn reserve(count: u64) -> Range<u64> {
    let first = NEXT_NUMBER.fetch_add(count, Ordering::Relaxed);
    first..first + count
}

pub fn next_number() -> u64 {
    NEXT_NUMBER.load(Ordering::Relaxed)
}

/// Ids are derived from an order's number, so they need no clock, system call or memory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ids {
    /// UUIDv7 with a counter and a random tail. A payment has its order's id.
    Ordered,
    /// UUIDv4. A payment has an unrelated id.
    Random,
}

impl Ids {
    pub fn id_for_order(self, number: u64) -> Uuid {
        let mut random = SmallRng::seed_from_u64(number);
        if self == Self::Random {
            return Builder::from_random_bytes(random.random::<u128>().to_le_bytes()).into_uuid();
        }
        let id = Uuid::from_u64_pair(
            ((FIRST_ID_MS + number / IDS_PER_MS) << 16) | (number % IDS_PER_MS),
            random.random(),
        );
        Builder::from_u128(id.as_u128())
            .with_version(uuid::Version::SortRand)
            .with_variant(uuid::Variant::RFC4122)
            .into_uuid()
    }

    /// Overwrites the ids of two requests, without allocating.
    pub fn assign(
        self,
        number: u64,
        order: &mut v1::PlaceOrderRequest,
        payment: &mut v1::RecordPaymentRequest,
    ) {
        write_id(&mut order.order_id, self.id_for_order(number));
        payment.order_id.clone_from(&order.order_id);
        match self {
            Self::Ordered => payment.payment_id.clone_from(&order.order_id),
            Self::Random => write_id(&mut payment.payment_id, self.id_for_order(!number)),
        }
    }
}

pub fn write_id(text: &mut String, id: Uuid) {
    write_prefixed_id(text, "", id);
}

pub fn write_prefixed_id(text: &mut String, prefix: &str, id: Uuid) {
    prefix.clone_into(text);
    text.push_str(id.hyphenated().encode_lower(&mut Uuid::encode_buffer()));
}

/// Returns an order without an id.
pub fn template(account: &str) -> v1::PlaceOrderRequest {
    v1::PlaceOrderRequest {
        order_id: String::new(),
        account_id: account.into(),
        series_code: "BEN".into(),
        quantity: 2,
    }
}

pub fn new_order() -> v1::PlaceOrderRequest {
    v1::PlaceOrderRequest {
        order_id: Ids::Ordered.id_for_order(reserve(1).start).to_string(),
        ..template(ACCOUNT)
    }
}

pub fn payment(order_id: &str) -> v1::RecordPaymentRequest {
    v1::RecordPaymentRequest {
        gateway: "bench".into(),
        payment_id: order_id.into(),
        order_id: order_id.into(),
        amount_idr: 20_000,
        ..Default::default()
    }
}

/// A batch of orders and the batch of their payments, which a caller reuses.
pub struct Batches {
    pub orders: v1::SubmitBatchRequest,
    pub payments: v1::SubmitBatchRequest,
}

impl Batches {
    pub fn new(caller: usize, size: usize, account: &str) -> Self {
        let of = |command| v1::SubmitBatchRequest {
            batch_id: caller as u64,
            commands: vec![v1::Command { command: Some(command) }; size],
        };
        Self {
            orders: of(Command::PlaceOrder(template(account))),
            payments: of(Command::RecordPayment(payment(""))),
        }
    }

    pub fn renew(&mut self, ids: Ids) {
        let numbers = reserve(self.orders.commands.len() as u64);
        for (number, (order, payment)) in
            numbers.zip(self.orders.commands.iter_mut().zip(&mut self.payments.commands))
        {
            if let (Some(Command::PlaceOrder(order)), Some(Command::RecordPayment(payment))) =
                (&mut order.command, &mut payment.command)
            {
                ids.assign(number, order, payment);
            }
        }
    }
}

// Subsets of the messages of issuance.proto. Decoding skips the other fields, and so allocates no
// strings.

#[derive(Message)]
pub struct PaymentResponse {
    #[prost(enumeration = "v1::PaymentOutcome", tag = "2")]
    outcome: i32,
}

impl PaymentResponse {
    pub fn check(&self) -> Result<(), Status> {
        match self.outcome() {
            v1::PaymentOutcome::Applied => Ok(()),
            other => Err(Status::internal(format!("a payment issued no stamps: {other:?}"))),
        }
    }
}

#[derive(Message)]
struct CommandResult {
    #[prost(message, optional, tag = "2")]
    record_payment: Option<PaymentResponse>,
    #[prost(message, optional, boxed, tag = "4")]
    error: Option<Box<v1::CommandError>>,
}

#[derive(Message)]
pub struct BatchResponse {
    #[prost(uint64, tag = "1")]
    pub batch_id: u64,
    #[prost(message, repeated, tag = "2")]
    results: Vec<CommandResult>,
}

impl BatchResponse {
    pub fn check(&self, size: usize) -> Result<(), Status> {
        if self.results.len() != size {
            return Err(Status::internal(format!(
                "{size} commands got {} results",
                self.results.len()
            )));
        }
        self.results.iter().try_for_each(|result| match &result.error {
            Some(error) => Err(Status::new(
                Code::from_i32(error.code),
                format!("{} {}", error.reason, error.message),
            )),
            None => result.record_payment.as_ref().map_or(Ok(()), PaymentResponse::check),
        })
    }
}

#[derive(Message)]
struct Order {
    #[prost(enumeration = "v1::OrderState", tag = "6")]
    state: i32,
}

#[derive(Message)]
pub struct OrderResponse {
    #[prost(message, optional, tag = "2")]
    order: Option<Order>,
}

impl OrderResponse {
    pub fn check(&self) -> Result<(), Status> {
        match self.order.as_ref().map(Order::state) {
            Some(v1::OrderState::Issued) => Ok(()),
            other => Err(Status::internal(format!("a paid order was read as {other:?}"))),
        }
    }
}
