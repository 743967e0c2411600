//! Concurrency limits on the calls in flight, by kind of call.
//!
//! Calls of a higher priority are shed only at a higher total of calls in flight (see `load_shed`).
//! Callers share each limit fairly (see `in_flight`).
//!
//! Webhook notifications and batches may contain payments, which outrank new orders. So while a
//! node sheds notifications, it sheds all new orders too. While it sheds one caller's batches, it
//! also sheds that caller's new orders. Both rules also apply to streams that are already open.
//!
//! Batches are limited by their bytes rather than their number, so that many small or slow batches
//! do not block the orders. Streams are limited like connections: an excess stream is not opened,
//! and nothing else is affected.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use stampede_net::methods::CallKind;

use crate::admission::adaptive_limit::AdaptiveLimit;
use crate::admission::in_flight::{CallLimits, InFlight, rest_after};
use crate::admission::sharer::Sharer;
use crate::limits;

/// Returns the production limits for a kind of call.
pub(super) fn limits_of(kind: CallKind) -> CallLimits {
    let (all_max, own_max) = match kind {
        CallKind::Confirmation => (limits::CALLS_MAX, limits::CALLS_MAX),
        CallKind::Stamping | CallKind::SealingCheck => {
            (limits::CALLS_STAMPING_MAX, limits::CALLS_MAX)
        }
        CallKind::Read => (limits::CALLS_READ_MAX, limits::READ_CALLS_MAX),
        CallKind::NewOrder => (limits::CALLS_NEW_ORDER_MAX, limits::NEW_ORDER_CALLS_MAX),
        CallKind::Batch => (limits::CALLS_NEW_ORDER_MAX, limits::CALLS_MAX),
        CallKind::Stream => (limits::CALLS_NEW_ORDER_MAX, limits::STREAM_CALLS_MAX),
        CallKind::Webhook => (limits::CALLS_MAX, limits::WEBHOOKS_IN_FLIGHT_MAX),
        CallKind::Public => (limits::CALLS_NEW_ORDER_MAX, limits::PUBLIC_CALLS_MAX),
        CallKind::PayoutLink => (limits::CALLS_NEW_ORDER_MAX, limits::PAYOUT_LINK_CALLS_MAX),
    };
    CallLimits { all_max, own_max }
}

/// Returns the error message for a shed call. `own_max` is the limit for its kind.
fn shed_message(kind: CallKind, own_max: usize) -> String {
    let own_limit = match kind {
        CallKind::Confirmation | CallKind::Stamping | CallKind::SealingCheck => {
            return "too many calls are in flight".to_owned();
        }
        CallKind::Read => format!("{own_max} reads are in flight"),
        CallKind::NewOrder => format!(
            "this caller has its share of the new orders (at most {own_max}) or reads in \
             flight"
        ),
        CallKind::Batch => format!("{} bytes of batches are in flight", limits::BATCHES_BYTES_HIGH),
        CallKind::Stream => format!("{own_max} streams are already open"),
        CallKind::Webhook => format!("{own_max} webhook notifications are in flight"),
        CallKind::Public => format!("{own_max} public checks are in flight"),
        CallKind::PayoutLink => format!("{own_max} requests for payout links are in flight"),
    };
    format!("{own_limit}, or too many calls are in flight in total")
}

/// Concurrency limiter shared by the client port and the webhook port.
pub struct ConcurrencyLimiter {
    in_flight: Mutex<InFlight>,
    order_limit: AdaptiveLimit,
}

impl Default for ConcurrencyLimiter {
    fn default() -> Self {
        Self::with_limits(limits_of)
    }
}

impl ConcurrencyLimiter {
    pub(crate) fn with_limits(bounds: impl Fn(CallKind) -> CallLimits) -> Self {
        Self {
            in_flight: Mutex::new(InFlight::new(CallKind::ALL.map(bounds))),
            order_limit: AdaptiveLimit::default(),
        }
    }

    /// Like [`Self::try_acquire_for`], for a call that has no caller on the client port.
    pub fn try_acquire(self: &Arc<Self>, kind: CallKind) -> Option<Permit> {
        self.try_acquire_for(Sharer::Others, kind)
    }

    /// Admits a call, or returns `None` if it must be shed.
    pub(crate) fn try_acquire_for(
        self: &Arc<Self>,
        sharer: Sharer,
        kind: CallKind,
    ) -> Option<Permit> {
        let mut in_flight = self.in_flight.lock();
        let sharer = in_flight.counted_as(sharer);
        in_flight.has_room(sharer, kind, self.order_limit.get()).then(|| {
            in_flight.start_call(sharer, kind);
            Permit {
                limiter: self.clone(),
                sharer,
                kind,
                batch_bytes: 0,
                timed: None,
                was_served: false,
            }
        })
    }

    /// Returns whether [`Self::try_acquire`] would admit a call of this kind now.
    pub(crate) fn would_admit(&self, kind: CallKind) -> bool {
        self.in_flight.lock().has_room(Sharer::Others, kind, self.order_limit.get())
    }

    /// Returns whether this caller's orders are being shed to make room for other callers.
    pub(crate) fn is_above_share(&self, sharer: Sharer) -> bool {
        let in_flight = self.in_flight.lock();
        let order_limit = self.order_limit.get();
        in_flight.is_contested(sharer, order_limit)
            && !in_flight.has_room(sharer, CallKind::NewOrder, order_limit)
    }

    /// Admits all `orders` of a decoded batch, or none of them. A batch that `has_payments` counts
    /// towards its caller's share of orders, but is admitted even above that share, because
    /// payments outrank fairness. A portal cannot exploit this, because it may not record payments.
    pub(crate) fn try_acquire_orders(
        &self,
        sharer: Sharer,
        orders: usize,
        has_payments: bool,
    ) -> Option<OrdersPermit<'_>> {
        let mut in_flight = self.in_flight.lock();
        let order_limit = self.order_limit.get();
        let sharer = in_flight.counted_as(sharer);
        let is_contested = in_flight.is_contested(sharer, order_limit);
        let kind = if has_payments { CallKind::Batch } else { CallKind::NewOrder };
        in_flight.has_room(sharer, kind, order_limit).then(|| {
            let contested = is_contested
                .then(|| (in_flight.share_of_orders(sharer, order_limit), Instant::now()));
            in_flight.start_orders(sharer, orders);
            OrdersPermit { limiter: self, sharer, orders, contested }
        })
    }

    /// Returns the error message for a shed call of this kind.
    pub fn shed_message(&self, kind: CallKind) -> String {
        shed_message(kind, self.in_flight.lock().own_max(kind))
    }
}

/// Permit for one call in flight. A unary call holds it until the call is answered or the client
/// disconnects. A stream holds it until the last batch has been read.
pub struct Permit {
    limiter: Arc<ConcurrencyLimiter>,
    sharer: Sharer,
    kind: CallKind,
    batch_bytes: usize,
    /// For an admitted new order: when it was admitted, and its client's timeout.
    timed: Option<(Instant, Duration)>,
    was_served: bool,
}

impl Permit {
    /// Starts timing a new order. Its latency feeds the adaptive limit, even if the client
    /// disconnects.
    pub(crate) fn timed(mut self, deadline: Duration) -> Self {
        self.timed = (self.kind == CallKind::NewOrder).then(|| (Instant::now(), deadline));
        self
    }

    pub fn finish(mut self, was_served: bool) {
        self.was_served = was_served;
    }

    /// Charges a batch for the `wire_bytes` received so far. Returns false if it no longer fits.
    pub(crate) fn try_grow_to(&mut self, wire_bytes: usize) -> bool {
        // Also charge for the decoded commands. A command takes at least two bytes on the wire,
        // which bounds their number.
        let commands_max = (wire_bytes / 2).min(stampede_domain::limits::BATCH_COMMANDS_MAX);
        let needed = wire_bytes + commands_max * limits::BATCH_COMMAND_BYTES;
        let fits = needed == self.batch_bytes
            || self.limiter.in_flight.lock().try_add_bytes(self.sharer, needed - self.batch_bytes);
        if fits {
            self.batch_bytes = needed;
        }
        fits
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.limiter.in_flight.lock().end_call(self.sharer, self.kind, self.batch_bytes);
        if let Some((admitted_at, deadline)) = self.timed {
            self.limiter.order_limit.record(admitted_at.elapsed(), deadline, self.was_served);
        }
    }
}

/// Permit for the orders of one batch, held until the ledger has answered them.
pub(crate) struct OrdersPermit<'a> {
    limiter: &'a ConcurrencyLimiter,
    sharer: Sharer,
    orders: usize,
    /// The caller's share of orders and the time of admission. It is set only if callers were
    /// competing for capacity at that time.
    contested: Option<(usize, Instant)>,
}

impl Drop for OrdersPermit<'_> {
    fn drop(&mut self) {
        let rest = self.contested.map_or(Duration::ZERO, |(share, admitted_at)| {
            rest_after(self.orders, share, admitted_at.elapsed())
        });
        self.limiter.in_flight.lock().end_orders(self.sharer, self.orders, rest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_above_its_callers_share_is_shed_unless_it_has_payments() {
        let limiter = Arc::<ConcurrencyLimiter>::default();
        let [noisy, modest] = [1, 2].map(|host| Sharer::Address([192, 0, 2, host].into()));
        let _flood: Vec<_> =
            std::iter::from_fn(|| limiter.try_acquire_for(noisy, CallKind::NewOrder)).collect();
        let admitted = || {
            [false, true]
                .map(|has_payments| limiter.try_acquire_orders(noisy, 999, has_payments).is_some())
        };
        assert_eq!(admitted(), [false, true]);
        let _order = limiter.try_acquire_orders(modest, 1, false).expect("it is below its share");
        assert_eq!(admitted(), [false, true]);
        assert_eq!([noisy, modest].map(|sharer| limiter.is_above_share(sharer)), [true, false]);
    }

    #[test]
    fn limits_are_nested_by_priority() {
        let all_max =
            [CallKind::Confirmation, CallKind::Stamping, CallKind::Read, CallKind::NewOrder]
                .map(|kind| limits_of(kind).all_max);
        assert!(all_max.is_sorted_by(|higher, lower| higher > lower));
        assert!(
            limits_of(CallKind::NewOrder).own_max
                < stampede_net::limits::CONNECTION_CALLS_MAX as usize,
            "leaves capacity for payments"
        );
    }
}
