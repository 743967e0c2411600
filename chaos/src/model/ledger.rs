//! State and rules of the model. Refusals are tested in the order of the proto file, and the first
//! that applies is the result.

pub(super) mod quotas;
mod reservations;
mod series_state;

pub use reservations::grace_ms;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use stampede_chaos_history::{
    CorrectionSeen, Digest, LedgerTotals, OrderId, OrderState, PaymentId, PaymentName,
    PaymentOutcome, Place, RefundReason, Request, ReversalSeen, SeriesCode, Text, read_requests,
};
use stampede_chaos_proto::v1::SeriesState;
use stampede_chaos_util::hash::{Map, Table};

use self::quotas::Quotas;
use super::corrections::WrongEntry;
use super::documents::Documents;
use super::log::LoggedCommand;
use super::payouts::Payouts;
use super::recovery::{Recovery, SeriesRecovery};
use super::reply::{Answer, Reply, differing, executed, refused, replay};

#[derive(Debug, Clone)]
pub struct Series {
    pub first_number: u64,
    pub capacity: u64,
    pub face_value_idr: i64,
    pub payment_window_ms: i64,
    /// Serials of the orders that are currently issued.
    pub issued: u64,
    /// Issued and later voided. These serials are never reused.
    pub voided: u64,
    pub reserved: u64,
    pub opened: Place,
    /// Ranges of serial numbers that a restore skipped, in ascending order. No range is empty.
    pub gaps: Vec<Range<u64>>,
    pub recovery: SeriesRecovery,
    /// Each state that was set, with its position. Version n is at index n - 1.
    pub state_changes: Vec<(SeriesState, Place)>,
}

impl Series {
    /// How many numbers were ever issued.
    #[must_use]
    pub(crate) fn given_out(&self) -> u64 {
        self.issued + self.voided
    }

    pub fn free(&self) -> u64 {
        if self.state() == SeriesState::Closed {
            return 0;
        }
        self.remaining().saturating_sub(self.reserved)
    }
}

/// The log position and the ledger time at which something happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settled {
    pub place: Place,
    pub at_ms: i64,
}

#[derive(Debug, Clone)]
pub struct Order {
    pub account: Text,
    pub series: SeriesCode,
    pub quantity: u32,
    pub amount_idr: i64,
    pub placed: Place,
    pub placed_at_ms: i64,
    pub expires_at_ms: i64,
    /// When the order may expire, after its grace period and its holds.
    pub(crate) reserved_until_ms: i64,
    /// A void was refused while the order could still be paid.
    pub(crate) is_void_refused: bool,
    pub state: OrderState,
    pub settled: Option<Settled>,
    /// Set when the order is issued, and kept if it is voided.
    pub issued: Option<Box<Issued>>,
}

impl Order {
    /// The stamps that are issued and not void, whether used or not.
    #[must_use]
    #[inline]
    pub fn valid_stamps(&self) -> u32 {
        self.issued
            .as_ref()
            .filter(|_| self.state == OrderState::Issued)
            .map_or(0, |issued| self.quantity - issued.revoked)
    }

    pub(crate) fn value_of(&self, stamps: u32) -> i64 {
        self.amount_idr / i64::from(self.quantity) * i64::from(stamps)
    }
}

#[derive(Debug, Clone)]
pub struct Issued {
    pub first_number: u64,
    pub paid_by: PaymentName,
    pub at_ms: i64,
    pub place: Place,
    /// The stamping keys, in order: a document's digest, or a key derived from the digest and a
    /// reference. The n-th stamping uses the order's n-th stamp, although after a restore the
    /// document may show a replacement serial.
    pub documents: Vec<(Digest, Settled)>,
    /// How many stamps a reversal or a correction has voided, counted from the order's last stamp.
    pub revoked: u32,
    /// When a stamp of this order was last revoked.
    pub revoked_at_ms: i64,
}

#[derive(Debug, Clone)]
pub struct Payment {
    pub order: OrderId,
    pub amount_idr: i64,
    pub outcome: PaymentOutcome,
    pub recorded: Place,
    pub recorded_at_ms: i64,
    /// The part of the amount that was paid on top of the price.
    pub fee_idr: i64,
    pub aliases: Vec<PaymentId>,
    /// Oldest first, without those that were undone.
    pub reversals: Vec<ReversalSeen>,
    /// The seller's loss: by how much the buyer's valid stamps and returned money exceed
    /// `amount_idr`.
    pub lost_idr: i64,
    /// The payment method, as a number that [`Ledger::method`] resolves. A number saves memory in a
    /// run with millions of payments.
    pub method: u32,
}

/// Refund due for one payment.
#[derive(Debug, Clone)]
pub struct Refund {
    pub order: OrderId,
    pub amount_idr: i64,
    pub reason: RefundReason,
    pub due: Settled,
    /// The settlement, with the transfer's reference.
    pub settled: Option<(Text, Settled)>,
    /// The part of the refund that was paid earlier. `amount_idr` does not include it.
    pub returned_idr: i64,
}

impl Refund {
    /// The whole refund, including the parts that are already paid.
    #[inline]
    pub(crate) const fn total_idr(&self) -> i64 {
        self.amount_idr + self.returned_idr
    }

    #[inline]
    pub(crate) const fn due_idr(&self) -> i64 {
        if self.settled.is_some() { 0 } else { self.amount_idr }
    }
}

/// The share that a void refunds, and the period in which a void is allowed.
#[derive(Debug, Clone, Copy)]
pub struct Policy {
    pub void_refund_percent: u32,
    pub void_window_ms: i64,
    /// `None` for version 0.
    pub set: Option<Settled>,
}

/// In force until a policy is set.
pub(crate) const FIRST_POLICY: Policy =
    Policy { void_refund_percent: 75, void_window_ms: 3 * 24 * 60 * 60 * 1_000, set: None };

/// Orders in one block of `Ledger::orders`. The ledger keeps each block's lowest id, so that
/// `rows_up_to` can skip whole blocks.
const BLOCK_ORDERS: usize = if cfg!(test) { 2 } else { 4_096 };

#[derive(Debug, Clone, Default)]
pub struct Ledger {
    pub series: Map<SeriesCode, Series>,
    /// In chronological order, like the payments.
    pub orders: Table<OrderId, Order>,
    pub payments: Table<PaymentName, Payment>,
    /// The refund of every payment that issued nothing, or whose stamps were voided.
    pub refunds: BTreeMap<PaymentName, Refund>,
    /// Unsettled refunds, oldest first. A command makes at most one refund due.
    pub refunds_due: BTreeMap<Place, PaymentName>,
    /// Maps each alias to the name under which its payment is recorded.
    pub aliases: Map<PaymentName, PaymentName>,
    /// The corrections, by the position of the wrong entry.
    pub corrections: BTreeMap<Place, CorrectionSeen>,
    /// The position and reason of each refused command that names an order, oldest first.
    pub refusals: Map<OrderId, Vec<(Place, Text)>>,
    /// The corrected entries whose repeats are refused, each with its position.
    pub(crate) wrong_entries: Map<PaymentName, Vec<(Place, WrongEntry)>>,
    /// Whether the rules of feature level 5 are in force.
    pub has_level_five: bool,
    /// Whether the rules of feature level 6 are in force.
    pub has_level_six: bool,
    /// Whether the run recorded a release that does not report the payouts of refunds.
    pub may_omit_payouts: bool,
    /// Whether the run recorded a release that ignores the account in `ListRefunds`.
    pub lists_all_refunds: bool,
    /// Version n is at index n - 1.
    pub policies: Vec<Policy>,
    pub totals: LedgerTotals,
    /// The highest time that any entry carried.
    pub now_ms: i64,
    /// Log index of the latest restore, or 0.
    pub restored_at_index: u64,
    pub recovery: Recovery,
    pub payouts: Payouts,
    pub documents: Documents,
    pub(crate) quotas: Quotas,
    /// For each rotation, the check values of the old and the new key, and the rotation's position.
    pub(crate) key_rotations: Vec<(Text, Text, Place)>,
    /// Orders that wait for their payment, by expiry, then id.
    waiting: BTreeSet<(i64, OrderId)>,
    /// The longest earlier hold after an outage, and the latest. No order that was placed by a
    /// hold's first time expires before its second.
    outage_holds: [(i64, i64); 2],
    /// The lowest id in each block of `orders`.
    least_ids: Vec<OrderId>,
}

impl Ledger {
    /// Preallocates for this many orders and payments. Untouched capacity uses no memory, whereas
    /// growing a table would briefly need twice its size.
    #[must_use]
    pub fn with_room(orders: usize, payments: usize) -> Self {
        let room = Default::default;
        Self {
            orders: Table::with_capacity_and_hasher(orders, room()),
            payments: Table::with_capacity_and_hasher(payments, room()),
            ..Self::default()
        }
    }

    /// Returns how many rows of `orders`, from the start, must be searched to find every order with
    /// an id up to `id`. Ids are nearly chronological, so most later orders can be skipped.
    #[must_use]
    pub fn rows_up_to(&self, id: OrderId) -> usize {
        let blocks =
            self.least_ids.iter().rposition(|least| *least <= id).map_or(0, |last| last + 1);
        (blocks * BLOCK_ORDERS).min(self.orders.len())
    }

    /// Advances the ledger's time. Call it for every entry, including those without a ledger
    /// command, such as a join token or a new member's id.
    #[inline]
    pub fn take_time(&mut self, proposed_at_ms: i64) {
        self.now_ms = self.now_ms.max(proposed_at_ms);
    }

    /// Executes one command of an entry that carries `proposed_at_ms`.
    pub fn apply(&mut self, place: Place, proposed_at_ms: i64, command: &LoggedCommand) -> Reply {
        self.take_time(proposed_at_ms);
        let reply = self.decide(place, command);
        if let Answer::Refused { reason, .. } = &reply.answer
            && let Some(order) = command.named_order()
        {
            self.refusals.entry(order).or_default().push((place, reason.clone()));
        }
        reply
    }

    fn decide(&mut self, place: Place, command: &LoggedCommand) -> Reply {
        match command {
            LoggedCommand::Client(request) => {
                self.with_approval(place, request, |ledger| ledger.execute(place, request))
            }
            LoggedCommand::ExpireOrders { limit } => {
                executed(place, Answer::Expired { orders: self.expire(place, *limit) })
            }
            LoggedCommand::HoldOrders { order, for_ms } => {
                self.hold_orders(*order, *for_ms);
                executed(place, Answer::Expired { orders: Vec::new() })
            }
            LoggedCommand::RecordRestore { restored_at_ms, .. } => {
                self.record_restore(place, *restored_at_ms)
            }
            LoggedCommand::SkipSerials { series, floor } => {
                self.skip_serials(place, *series, *floor)
            }
            LoggedCommand::Recovery(command) => self.recover(place, command),
            LoggedCommand::Document(command) => self.execute_for_sealer(place, command),
            LoggedCommand::SetQuota(request) => self.set_quota(place, request),
            LoggedCommand::Endpoint => executed(place, Answer::StepTaken),
            LoggedCommand::OfOtherLedger => executed(place, Answer::OfOtherLedger),
        }
    }

    fn execute(&mut self, place: Place, request: &Request) -> Reply {
        if let Some(reason) = self.hold_on(request) {
            return refused(place, reason, vec![]);
        }
        match request {
            Request::OpenSeries {
                series,
                first_number,
                capacity,
                face_value_idr,
                payment_window_ms,
            } => {
                let terms = (*first_number, *capacity, *face_value_idr, *payment_window_ms);
                self.open_series(place, *series, terms, None)
            }
            Request::OpenSeriesWithFloor {
                series,
                first_number,
                capacity,
                face_value_idr,
                payment_window_ms,
                floor,
            } => {
                let terms = (*first_number, *capacity, *face_value_idr, *payment_window_ms);
                self.open_series(place, *series, terms, Some(*floor))
            }
            Request::SetSeriesState { series, state, version } => {
                self.set_series_state(place, *series, *state, *version)
            }
            Request::PlaceOrder { order, account, series, quantity } => {
                self.place_order(place, *order, account, *series, *quantity)
            }
            Request::RecordPayment { payment, order, amount_idr, details } => {
                self.record_payment(place, payment, *order, *amount_idr, details.as_deref())
            }
            Request::ReversePayment { payment, reference, kind, amount } => {
                self.reverse_payment(place, payment, reference, *kind, *amount)
            }
            Request::CorrectEntry { payment, entry, reason } => {
                self.correct_for_good(place, payment, *entry, reason)
            }
            Request::VoidForSellerFault { order } => {
                self.void_order(place, *order, RefundReason::SellerFault)
            }
            Request::CancelOrder { order } => self.cancel_order(place, *order),
            Request::VoidOrder { order } => self.void_order(place, *order, RefundReason::Void),
            Request::StampDocument { order, document } => {
                self.stamp_document(place, *order, *document)
            }
            Request::SettleRefund { payment, amount_idr, reference } => {
                self.settle_refund(place, payment, *amount_idr, reference)
            }
            Request::SetPolicy { version, void_refund_percent, void_window_ms } => {
                self.set_policy(place, *version, *void_refund_percent, *void_window_ms)
            }
            Request::SetRefundPolicy(policy) => self.set_refund_policy(place, *policy),
            Request::Refund { payment, read_index, step } => {
                self.take_refund_step(place, payment, *read_index, step)
            }
            Request::RotateSerialKey { from, to } => self.rotate_serial_key(place, from, to),
            Request::RedeemReceipt { .. } | Request::Document(_) => {
                unreachable!("the log has other commands for these")
            }
            read_requests!() => unreachable!("the log holds only writes"),
        }
    }

    fn open_series(
        &mut self,
        place: Place,
        code: SeriesCode,
        terms: (u64, u64, i64, i64),
        floor: Option<u64>,
    ) -> Reply {
        let (first_number, capacity, face_value_idr, payment_window_ms) = terms;
        if let Some(there) = self.series.get(&code) {
            let differs = differing(&[
                ("first_number", there.first_number != first_number),
                ("capacity", there.capacity != capacity),
                ("face_value_idr", there.face_value_idr != face_value_idr),
                ("payment_window_ms", there.payment_window_ms != payment_window_ms),
            ]);
            return if differs.is_empty() {
                replay(there.opened, Answer::SeriesOpened)
            } else {
                refused(place, "SERIES_REUSED", differs)
            };
        }
        if self.restored_at_index > 0 && floor.is_none() && !self.recovery.terms.knows_all_series {
            return refused(place, "FLOOR_REQUIRED", vec![]);
        }
        if self.needs_new_key() {
            return refused(place, "NEW_KEY_REQUIRED", vec![]);
        }
        let opened = place;
        let gaps = Vec::new();
        let recovery = SeriesRecovery::default();
        let issued = 0;
        let voided = 0;
        let reserved = 0;
        let mut series = Series {
            first_number,
            capacity,
            face_value_idr,
            payment_window_ms,
            issued,
            voided,
            reserved,
            opened,
            gaps,
            recovery,
            state_changes: Vec::new(),
        };
        series.skip_to(floor.unwrap_or(first_number));
        self.series.insert(code, series);
        executed(place, Answer::SeriesOpened)
    }

    fn place_order(
        &mut self,
        place: Place,
        id: OrderId,
        account: &Text,
        code: SeriesCode,
        quantity: u32,
    ) -> Reply {
        if let Some(there) = self.orders.get(&id) {
            let differs = differing(&[
                ("account_id", there.account != *account),
                ("series_code", there.series != code),
                ("quantity", there.quantity != quantity),
            ]);
            let answer =
                Answer::Placed { amount_idr: there.amount_idr, expires_at_ms: there.expires_at_ms };
            return if differs.is_empty() {
                replay(there.placed, answer)
            } else {
                refused(place, "ORDER_ID_REUSED", differs)
            };
        }
        let Some(series) = self.series.get(&code) else {
            return refused(place, "SERIES_UNKNOWN", vec![]);
        };
        if series.state() == SeriesState::Closed {
            return refused(place, "SERIES_CLOSED", vec![]);
        }
        if series.state() == SeriesState::Paused {
            return refused(place, "SERIES_PAUSED", vec![]);
        }
        if series.free() < u64::from(quantity) {
            return refused(place, "STOCK_EXHAUSTED", vec![]);
        }
        if let Some(reason) = self.quotas.refusal(account, quantity) {
            return refused(place, reason, vec![]);
        }
        if !self.lease_covers(series, series.reserved + u64::from(quantity)) {
            return refused(place, "LEASE_EXHAUSTED", vec![]);
        }
        let window_ms = series.payment_window_ms;
        executed(place, self.add_order(place, id, account, code, quantity, window_ms))
    }

    pub(crate) fn add_order(
        &mut self,
        place: Place,
        id: OrderId,
        account: &Text,
        code: SeriesCode,
        quantity: u32,
        window_ms: i64,
    ) -> Answer {
        let series = self.series.get_mut(&code).expect("looked up by the caller");
        series.reserved += u64::from(quantity);
        self.quotas.count(account, quantity.into());
        let amount_idr = series.face_value_idr * i64::from(quantity);
        let expires_at_ms = self.now_ms.saturating_add(window_ms);
        let window_ms = expires_at_ms - self.now_ms;
        let grace_ms = if self.has_level_six { grace_ms(window_ms) } else { 0 };
        let reserved_until_ms = expires_at_ms.saturating_add(grace_ms);
        let order = Order {
            account: account.clone(),
            series: code,
            quantity,
            amount_idr,
            placed: place,
            placed_at_ms: self.now_ms,
            expires_at_ms,
            reserved_until_ms,
            is_void_refused: false,
            state: OrderState::AwaitingPayment,
            settled: None,
            issued: None,
        };
        match self.least_ids.get_mut(self.orders.len() / BLOCK_ORDERS) {
            Some(least) => *least = id.min(*least),
            None => self.least_ids.push(id),
        }
        self.orders.insert(id, order);
        self.waiting.insert((reserved_until_ms, id));
        self.totals.orders_awaiting_payment += 1;
        Answer::Placed { amount_idr, expires_at_ms }
    }

    /// Issues the order's serials. `lost_first` is set when a lost sale is put back, and is the
    /// first serial number that the order had before the restore.
    pub(crate) fn issue(
        &mut self,
        place: Place,
        id: OrderId,
        paid_by: PaymentName,
        lost_first: Option<u64>,
    ) {
        let (code, quantity) = self.leave_state(id, OrderState::Issued, place);
        self.totals.orders_issued += 1;
        self.totals.serials_issued += u64::from(quantity);
        let series =
            self.series.get_mut(&code).expect("an order's series was there when it was placed");
        let first_number = lost_first.unwrap_or_else(|| series.next_number());
        match lost_first {
            Some(first) => self.restore_serials(id, code, first, quantity),
            None => series.issued += u64::from(quantity),
        }
        let issued = Issued {
            first_number,
            paid_by,
            at_ms: self.now_ms,
            place,
            documents: Vec::new(),
            revoked: 0,
            revoked_at_ms: 0,
        };
        self.orders.get_mut(&id).expect("looked up by the caller").issued = Some(Box::new(issued));
    }

    /// The serials of an issued order.
    #[inline]
    pub fn serials(&self, id: OrderId) -> (SeriesCode, u64, u32) {
        let order = &self.orders[&id];
        let issued = order.issued.as_ref().expect("a payment was applied to it");
        (order.series, issued.first_number, order.quantity)
    }

    /// Moves an order to the state `to`, and releases its reservation if it had one.
    pub(crate) fn leave_state(
        &mut self,
        id: OrderId,
        to: OrderState,
        place: Place,
    ) -> (SeriesCode, u32) {
        let order = self.orders.get_mut(&id).expect("looked up by the caller");
        match order.state {
            OrderState::AwaitingPayment => {
                self.totals.orders_awaiting_payment -= 1;
                self.waiting.remove(&(order.reserved_until_ms, id));
                let series = self
                    .series
                    .get_mut(&order.series)
                    .expect("an order's series was there when it was placed");
                series.reserved -= u64::from(order.quantity);
                self.quotas.count(&order.account, -i64::from(order.quantity));
            }
            OrderState::Expired => self.totals.orders_expired -= 1,
            OrderState::Issued => self.totals.orders_issued -= 1,
            OrderState::Cancelled | OrderState::Voided => unreachable!("these states are final"),
        }
        order.state = to;
        order.settled = Some(Settled { place, at_ms: self.now_ms });
        (order.series, order.quantity)
    }

    fn cancel_order(&mut self, place: Place, id: OrderId) -> Reply {
        let Some(order) = self.orders.get(&id) else {
            return refused(place, "ORDER_UNKNOWN", vec![]);
        };
        match (order.state, order.settled) {
            (OrderState::Cancelled, Some(settled)) => replay(settled.place, Answer::Cancelled),
            (OrderState::Issued, _) => refused(place, "ORDER_ISSUED", vec![]),
            (OrderState::Expired, _) => refused(place, "ORDER_EXPIRED", vec![]),
            (OrderState::Voided, _) => refused(place, "ORDER_VOIDED", vec![]),
            _ => {
                self.leave_state(id, OrderState::Cancelled, place);
                self.totals.orders_cancelled += 1;
                executed(place, Answer::Cancelled)
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
