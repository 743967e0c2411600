//! The `[traffic]` and `[clients]` tables: arrival rate, buyer behaviour, deadlines and retries.

pub(super) mod balancer;
pub(super) mod calls;
pub(super) mod portals;
pub(super) mod surge;

use std::ops::Not;

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use toml::{Table, Value};

use super::{Arrivals, Multiple, Rate, Share, Span};

/// A set of defaults for `[traffic]`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Preset {
    #[default]
    Ordinary,
    Plain,
}

impl Preset {
    /// The keys that this preset adds to the plain traffic.
    pub(crate) fn additions(self) -> Table {
        match self {
            Self::Ordinary => built_in(include_str!("../../../scenarios/traffic/ordinary.toml")),
            Self::Plain => Table::new(),
        }
    }

    fn keys(self) -> Table {
        let mut keys = built_in(include_str!("../../../scenarios/traffic/plain.toml"));
        merge(&mut keys, &self.additions());
        keys
    }
}

fn built_in(text: &str) -> Table {
    text.parse().expect("built-in presets are valid TOML")
}

/// Deserialises `[traffic]`, taking omitted keys from the preset that `like` names.
pub(crate) fn with_preset<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Traffic, D::Error> {
    let given = Table::deserialize(deserializer)?;
    // An unknown name is reported below, with its key.
    let like: Option<Preset> = given.get("like").and_then(|name| name.clone().try_into().ok());

    let mut whole = like.unwrap_or_default().keys();
    merge(&mut whole, &given);
    whole.try_into().map_err(D::Error::custom)
}

impl Default for Traffic {
    fn default() -> Self {
        Preset::default().keys().try_into().expect("a preset has every key")
    }
}

/// Merges tables recursively. Values in `from` win.
pub fn merge(into: &mut Table, from: &Table) {
    for (key, value) in from {
        match (into.get_mut(key), value) {
            (Some(Value::Table(into)), Value::Table(from)) => merge(into, from),
            _ => drop(into.insert(key.clone(), value.clone())),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Traffic {
    /// The preset that supplies the omitted keys. The defaults here are those of `ordinary`. With
    /// `plain`, every share and `void_delay_max` are zero, and there is no auditor and no policy.
    #[serde(default)]
    pub like: Preset,
    /// `steady` keeps the arrival rate constant. `casn2024` follows the published totals of
    /// Indonesia's 2024 civil-service registration, with an assumed daily cycle. The name of a
    /// CSV file replays a [recorded curve](#a-recorded-curve).
    pub arrivals: Arrivals,
    /// Plays a recorded curve this many times faster. Its rates stay the same.
    pub speed: Option<f64>,
    /// Multiplies the rates of a recorded curve.
    pub size: Option<f64>,
    /// The name of the series to replay, if the CSV file has several.
    pub column: Option<String>,
    /// Mean arrival rate. With a recorded curve, the default is the curve's mean.
    pub orders: Rate,
    /// Sets the mean rate to this multiple of the measured capacity, such as `0.3`, but at most to
    /// `orders`. With `false`, the rate is `orders`.
    #[serde(default)]
    pub times_capacity: Multiple,
    /// Paid orders that fill the ledger before the warm-up. Some are sent again during the run.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub prefill: u32,
    pub bulk: Option<Bulk>,
    /// The size of the smallest order.
    pub stamps_per_order_min: u32,
    /// The size of the largest order.
    pub stamps_per_order_max: u32,
    /// The number of accounts that place orders.
    pub accounts: u32,
    /// How long an order waits for its payment.
    pub payment_window: Span,
    /// Longest time before a buyer pays.
    pub think_time_max: Span,
    /// Longest time from a payment to its notification.
    pub notice_delay_max: Span,
    /// Longest time from a notification to its repeat.
    pub repeat_delay_max: Span,
    /// Longest time from a payment's response to a void.
    #[serde(default)]
    pub void_delay_max: Span,
    /// How often a simulated auditor starts to read a list.
    pub audit_interval: Option<Span>,
    /// How long the provider retries a payment's notification. By default, the provider never gives
    /// up.
    pub notice_retry_max: Option<Span>,
    /// After the heal, the provider's statement is reconciled with the ledger, twice.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reconcile: bool,
    pub policy: Option<Policy>,
    #[serde(default)]
    pub shares: Shares,
    pub series: Vec<Series>,
}

fn is_zero<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Traffic {
    /// The series of the bulk load. It cannot sell out, and has the face value of the first series.
    pub fn bulk_series(&self) -> Option<Series> {
        let bulk = self.bulk.as_ref()?;
        let capacity = u64::from(bulk.orders) * u64::from(self.stamps_per_order_max);
        let face_value_idr = self.series.first()?.face_value_idr;
        Some(Series {
            code: bulk.series.clone(),
            first_number: 1,
            capacity,
            face_value_idr,
            share: Share::default(),
        })
    }

    /// Whether some calls go through REST.
    #[must_use]
    pub fn uses_rest(&self) -> bool {
        self.shares.through_rest > Share::default()
    }

    /// Whether a payment's notification may never arrive.
    #[must_use]
    pub fn loses_notices(&self) -> bool {
        self.notice_retry_max.is_some() || self.shares.lost_notice > Share::default()
    }
}

/// Orders that are placed and paid in batches, as fast as the cluster takes them, from the start of
/// the warm-up. The fault phase ends when the last order is done.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Bulk {
    /// The number of orders.
    pub orders: u32,
    /// The code of a series that the tool opens for these orders alone.
    pub series: String,
    /// Commands in one call.
    pub batch: u32,
    /// Concurrent calls.
    pub senders: u32,
    /// The objective for the time that all orders take (V28).
    pub within: Span,
}

impl Default for Bulk {
    fn default() -> Self {
        Self {
            orders: 100_000,
            series: "C24".to_owned(),
            batch: 1_000,
            senders: 6,
            within: Span::from_millis(120_000),
        }
    }
}

/// The share of buyers or payments with each behaviour.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Shares {
    /// Buyers whose portal sends batches over a stream. The rest make unary calls.
    pub through_stream: Share,
    /// Attempts of unary calls to the public API that go through REST instead of gRPC. A retry may
    /// use the other protocol. A run with a malformed REST response cannot pass.
    pub through_rest: Share,
    /// Charges that the gateway, Midtrans or Xendit, reports by webhook. The portal reports the
    /// rest.
    pub through_webhook: Share,
    /// Webhook charges that also get a forged notification.
    pub forged_notice: Share,
    /// Buyers who cancel instead of paying.
    pub cancel: Share,
    /// Cancelling buyers who pay anyway.
    pub pay_after_cancel: Share,
    /// Buyers who let the order expire.
    pub never_pay: Share,
    /// Buyers who pay only after the order expired.
    pub pay_late: Share,
    /// Buyers who pay a wrong amount.
    pub wrong_amount: Share,
    /// Buyers who pay twice, as two payments.
    pub double_payment: Share,
    /// Payments without any order.
    pub stray_payment: Share,
    /// Notifications that the provider repeats after they were acknowledged.
    pub repeated_notice: Share,
    /// Notifications that are sent to two nodes at once.
    pub concurrent_notice: Share,
    /// Orders that are placed again with the same body after the response.
    pub repeated_order: Share,
    /// Orders and payments that are sent again with the same id and another body.
    pub same_id_other_body: Share,
    /// Buyers who read their order after each step.
    pub ask_order: Share,
    /// Reading buyers who accept a stale read from any node.
    pub ask_stale: Share,
    /// Buyers who read their payment.
    pub ask_payment: Share,
    /// Buyers who verify a stamp's code.
    pub verify_serial: Share,
    /// Buyers who void their order. They send the void even if the order was never issued.
    pub void: Share,
    /// Voiding buyers who stamp a document concurrently. One of the two must be rejected.
    pub void_beside_stamp: Share,
    /// Buyers who stamp documents of their issued order.
    pub stamp: Share,
    /// Stamping buyers who stamp the same document again.
    pub stamp_again: Share,
    /// Stamping buyers who then try to void, which must be rejected.
    pub void_after_stamp: Share,
    /// Buyers who leave without a retry when a call ends *not done*. They expose a call that took
    /// effect all the same, which a retry would hide.
    pub believe_not_done: Share,
    /// Refunds due that the provider's clerk pays out and settles.
    pub settle_refund: Share,
    /// Charges with a fee on top of the price.
    pub fee: Share,
    /// Xendit charges that have a second id.
    pub second_id: Share,
    /// Charges that are refunded or charged back at the gateway, wholly or in parts.
    pub reversal: Share,
    /// Buyers for whom a clerk records a wrong payment, and corrects it before the true one.
    pub wrong_entry: Share,
    /// Refunds that the clerk settles without a payout, and corrects before the true settlement.
    pub wrong_settlement: Share,
    /// Orders that the seller voids for its own fault, or tries to.
    pub seller_fault: Share,
    /// Charges whose notification is never sent, among those that reconciliation can recover.
    pub lost_notice: Share,
}

/// The void policy, which is set in the middle of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    /// Percentage of the payment that a void refunds.
    pub void_refund_percent: u32,
    /// How long after its issue an order may be voided.
    pub void_window: Span,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Series {
    /// The series' code of three characters.
    pub code: String,
    /// The first serial number.
    pub first_number: u64,
    /// Number of stamps.
    pub capacity: u64,
    /// The price of one stamp.
    pub face_value_idr: u32,
    /// The series' share of the orders. The shares of all series must add up to 100 %.
    pub share: Share,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct Clients {
    /// A call without a response this long after it was sent counts as unknown.
    pub attempt_deadline: Span,
    /// Share of unary calls that send their deadline to the server. The server does not cancel the
    /// other calls, so the tool can record their late responses.
    pub deadline_on_wire: Share,
    /// First backoff before a retry. It doubles up to the maximum.
    pub retry_pause: Span,
    /// The longest backoff.
    pub retry_pause_max: Span,
    /// Attempts before a buyer gives up. The outcome is looked up after the heal.
    pub attempts_max: u32,
    /// The most concurrent buyers. The tool sheds further arrivals, and the run is then
    /// inconclusive.
    pub buyers_in_flight_max: u32,
    /// Concurrent unary calls on a connection; no more than the node can serve within a deadline.
    /// Further calls wait up to one deadline for a slot.
    pub connection_calls_max: u32,
}

impl Default for Clients {
    fn default() -> Self {
        Self {
            attempt_deadline: Span::from_millis(400),
            deadline_on_wire: Share::default(),
            retry_pause: Span::from_millis(20),
            retry_pause_max: Span::from_millis(2_000),
            attempts_max: 60,
            buyers_in_flight_max: 20_000,
            connection_calls_max: crate::limits::CONNECTION_CALLS_MAX,
        }
    }
}
