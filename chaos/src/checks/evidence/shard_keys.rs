//! Assignment of orders and payments to shards.
//!
//! An order's shard follows from its hash, and its payments go with it. If calls name one payment
//! with two orders, those orders are checked together, in the first shard.

use std::hash::{BuildHasher, Hash};
use std::path::Path;

use rustc_hash::FxBuildHasher;

use crate::history::{HistoryReader, OrderId, PaymentName, ProviderEvent, ProviderStep, Request};
use crate::util::hash::{Map, Set};

/// Look-ups that are made together. The table is in no cache, and a processor waits for the memory
/// of many at once only in a short loop.
pub(super) const AT_ONCE: usize = 256;

#[derive(Debug, Default)]
pub struct ShardKeys {
    lots: usize,
    /// By the hash of a payment's name, that of the order that it was sent for. (Two names of one
    /// hash are taken for one payment of two orders: nothing is lost but some balance.)
    orders: Map<u64, u64>,
    /// Orders that share a payment with another.
    entangled: Set<u64>,
}

impl ShardKeys {
    /// What calls say of payments. Of a damaged history, those that are whole may count.
    #[must_use]
    pub fn read(history: &Path, lots: usize) -> Self {
        let mut links = Self { lots, ..Self::default() };
        let Ok(mut reader) = HistoryReader::open(history) else { return links };
        let payments = std::iter::from_fn(|| reader.next_recorded_payment().ok().flatten());
        let mut hashes = payments.map(|(payment, order)| (hash(&payment), hash(&order))).fuse().peekable();
        while hashes.peek().is_some() {
            let some: Vec<(u64, u64)> = hashes.by_ref().take(AT_ONCE).collect();
            for (payment, order) in some {
                let first = *links.orders.entry(payment).or_insert(order);
                if first != order {
                    links.entangled.extend([first, order]);
                }
            }
        }
        links
    }

    /// Has the processor fetch what [`Self::of_payment`] is about to look up.
    pub fn announce<'a>(&self, payments: impl Iterator<Item = &'a PaymentName>) {
        let hashes: Vec<u64> = payments.map(hash).collect();
        std::hint::black_box(hashes.iter().filter(|payment| self.orders.contains_key(payment)).count());
    }

    #[must_use]
    pub fn of_order(&self, order: OrderId) -> usize {
        self.of_hash(hash(&order))
    }

    /// `order`: where the payment goes if no call named it.
    #[must_use]
    pub fn of_payment(&self, payment: &PaymentName, order: Option<OrderId>) -> usize {
        match (self.orders.get(&hash(payment)), order) {
            (Some(linked), _) => self.of_hash(*linked),
            (None, Some(order)) => self.of_order(order),
            (None, None) => self.of_hash(hash(payment)),
        }
    }

    /// As [`Self::of_request`], of one that is in the history: these made the links, so that its
    /// payment need not be looked up.
    #[must_use]
    pub fn of_call(&self, request: &Request) -> Option<usize> {
        if let Request::RecordPayment { order, .. } = request { Some(self.of_order(*order)) } else { self.of_request(request) }
    }

    /// A notice is where its call is.
    #[must_use]
    pub fn of_event(&self, event: &ProviderEvent) -> usize {
        match event.step {
            ProviderStep::NoticeSent { .. } | ProviderStep::NoticeAnswered { .. } => self.of_order(event.order),
            _ => self.of_payment(&event.payment, Some(event.order)),
        }
    }

    /// `None`: it is about no order that it names.
    #[must_use]
    pub fn of_request(&self, request: &Request) -> Option<usize> {
        match request {
            Request::RecordPayment { payment, order, .. } => Some(self.of_payment(payment, Some(*order))),
            Request::PlaceOrder { order, .. }
            | Request::CancelOrder { order }
            | Request::VoidOrder { order }
            | Request::VoidForSellerFault { order }
            | Request::StampDocument { order, .. }
            | Request::GetOrder { order, .. } => Some(self.of_order(*order)),
            Request::SettleRefund { payment, .. }
            | Request::ReversePayment { payment, .. }
            | Request::CorrectEntry { payment, .. }
            | Request::GetPayment { payment, .. } => Some(self.of_payment(payment, None)),
            Request::OpenSeries { .. }
            | Request::OpenSeriesWithFloor { .. }
            | Request::SetPolicy { .. }
            | Request::GetPolicy
            | Request::VerifySerial { .. }
            | Request::ListRefundsDue { .. }
            | Request::ListOrders(_)
            | Request::ListPayments(_) => None,
        }
    }

    fn of_hash(&self, order: u64) -> usize {
        if self.entangled.contains(&order) {
            return 0;
        }
        // The high half: hash tables use the low one.
        usize::try_from(order >> 32).expect("32 bits") % self.lots
    }
}

fn hash(value: &impl Hash) -> u64 {
    FxBuildHasher.hash_one(value)
}
