//! Concurrency limits on the calls in flight, by kind of call.
//!
//! The limits on the total are nested by priority (see `load_shed`). While webhook notifications or
//! batches, which may contain payments, are being shed, no new order is admitted, whether as a
//! unary call or on a stream that is already open. Batches are therefore limited by the bytes
//! received and not by their number: otherwise many small or slow batches would block every
//! client's orders. Streams are limited like connections: an excess stream is not opened, and
//! nothing else is affected.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::consensus::admission::Class;
use crate::limits;
use crate::transport::admission::adaptive_limit::OrderLimit;

/// Group of calls that share a limit, roughly from last shed to first shed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Confirmation,
    Stamping,
    Read,
    NewOrder,
    Batch,
    Stream,
    /// A payment gateway's webhook notification. It has the priority of a confirmation.
    Notice,
}

pub(crate) const KINDS: usize = 7;

impl Kind {
    pub(crate) const ALL: [Self; KINDS] =
        [Self::Confirmation, Self::Stamping, Self::Read, Self::NewOrder, Self::Batch, Self::Stream, Self::Notice];

    /// Classifies a call by the method name in its path.
    pub(crate) fn of(method: &str) -> Self {
        match method {
            "RecordPayment" => Self::Confirmation,
            "CancelOrder" | "VoidOrder" | "StampDocument" => Self::Stamping,
            "PlaceOrder" => Self::NewOrder,
            "SubmitBatch" => Self::Batch,
            "SubmitStream" => Self::Stream,
            _ => Self::Read,
        }
    }

    /// Returns the priority class under which a shed call is counted. Reads have none. A stream
    /// counts as a batch because its contents are unknown.
    pub(crate) fn class(self) -> Option<Class> {
        match self {
            Self::Confirmation | Self::Notice => Some(Class::Confirmation),
            Self::Stamping => Some(Class::Stamping),
            Self::Read => None,
            Self::NewOrder => Some(Class::NewOrder),
            Self::Batch | Self::Stream => Some(Class::Batch),
        }
    }

    /// Returns the production limits for this kind.
    fn bounds(self) -> Bounds {
        let (all_max, own_max) = match self {
            Self::Confirmation => (limits::CALLS_MAX, limits::CALLS_MAX),
            Self::Stamping => (limits::CALLS_STAMPING_MAX, limits::CALLS_MAX),
            Self::Read => (limits::CALLS_READ_MAX, limits::CALLS_MAX),
            Self::NewOrder => (limits::CALLS_NEW_ORDER_MAX, limits::NEW_ORDER_CALLS_MAX),
            Self::Batch => (limits::CALLS_NEW_ORDER_MAX, limits::CALLS_MAX),
            Self::Stream => (limits::CALLS_NEW_ORDER_MAX, limits::STREAM_CALLS_MAX),
            Self::Notice => (limits::CALLS_MAX, limits::WEBHOOK_NOTICES_MAX),
        };
        Bounds { all_max, own_max }
    }

    /// Returns the error message for a shed call. `own_max` is the limit for this kind.
    fn refusal(self, own_max: usize) -> String {
        let own_limit = match self {
            Self::Confirmation | Self::Stamping | Self::Read => return "too many calls are in flight".to_owned(),
            Self::NewOrder => format!("the adaptive limit on new orders in flight (at most {own_max}) is reached"),
            Self::Batch => format!("{} bytes of batches are in flight", limits::BATCHES_BYTES_HIGH),
            Self::Stream => format!("{own_max} streams are already open"),
            Self::Notice => format!("{own_max} webhook notifications are in flight"),
        };
        format!("{own_limit}, or too many calls are in flight in total")
    }
}

/// Numbers of calls in flight at which the next call of a [`Kind`] is shed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    /// Limit on the calls of all kinds together.
    pub(crate) all_max: usize,
    /// Limit on the calls of this kind.
    pub(crate) own_max: usize,
}

/// Concurrency limiter shared by the client port and the webhook port.
pub(crate) struct Room {
    bounds: [Bounds; KINDS],
    in_flight: [AtomicUsize; KINDS],
    all_in_flight: AtomicUsize,
    batches_bytes: AtomicUsize,
    order_limit: OrderLimit,
}

impl Default for Room {
    fn default() -> Self {
        Self::with(Kind::bounds)
    }
}

impl Room {
    pub(crate) fn with(bounds: impl Fn(Kind) -> Bounds) -> Self {
        Self {
            bounds: Kind::ALL.map(bounds),
            in_flight: Default::default(),
            all_in_flight: AtomicUsize::new(0),
            batches_bytes: AtomicUsize::new(0),
            order_limit: OrderLimit::default(),
        }
    }

    /// Admits a call, or returns `None` if it must be shed.
    pub(crate) fn enter(self: &Arc<Self>, kind: Kind) -> Option<UnderWay> {
        let is_shed = kind == Kind::NewOrder && !self.has_for(Kind::Batch);
        let all = self.all_in_flight.fetch_add(1, Ordering::Relaxed);
        let own = self.in_flight[kind as usize].fetch_add(1, Ordering::Relaxed);
        let permit = UnderWay { limiter: self.clone(), kind, batch_bytes: 0, timed: None, was_served: false };
        (!is_shed && self.is_within(kind, all, own)).then_some(permit)
    }

    /// Returns whether a call of this kind would be admitted now.
    pub(crate) fn has_for(&self, kind: Kind) -> bool {
        self.is_within(kind, self.all_in_flight.load(Ordering::Relaxed), self.in_flight[kind as usize].load(Ordering::Relaxed))
    }

    fn is_within(&self, kind: Kind, all: usize, own: usize) -> bool {
        let fits = match kind {
            Kind::NewOrder => own < self.order_limit.get(),
            Kind::Batch => self.batches_bytes.load(Ordering::Relaxed) < limits::BATCHES_BYTES_HIGH,
            _ => true,
        };
        let Bounds { all_max, own_max } = self.bounds[kind as usize];
        fits && all < all_max && own < own_max
    }

    /// Returns the error message for a shed call of this kind.
    pub(crate) fn refusal(&self, kind: Kind) -> String {
        kind.refusal(self.bounds[kind as usize].own_max)
    }
}

/// Permit for one call in flight. It is held until the call is answered or its client disconnects,
/// or, for a stream, until the last batch has been read.
pub(crate) struct UnderWay {
    limiter: Arc<Room>,
    kind: Kind,
    batch_bytes: usize,
    /// For an admitted new order: when it was admitted, and its client's timeout.
    timed: Option<(Instant, Duration)>,
    was_served: bool,
}

impl UnderWay {
    /// Starts timing a new order. Its latency feeds the adaptive limit, even if the client
    /// disconnects.
    pub(crate) fn timed(mut self, deadline: Duration) -> Self {
        self.timed = (self.kind == Kind::NewOrder).then(|| (Instant::now(), deadline));
        self
    }

    pub(crate) fn answered(mut self, was_served: bool) {
        self.was_served = was_served;
    }

    /// Charges a batch for the `wire_bytes` received so far. Returns false if it no longer fits.
    pub(crate) fn has_grown_to(&mut self, wire_bytes: usize) -> bool {
        // Add the memory of the commands that these bytes could hold. The shortest takes two bytes.
        let takes = wire_bytes + (wire_bytes / 2).min(limits::BATCH_COMMANDS_MAX) * limits::BATCH_COMMAND_BYTES;
        let bytes = takes - std::mem::replace(&mut self.batch_bytes, takes);
        self.limiter.batches_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= limits::BATCHES_BYTES_MAX
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.limiter.in_flight[self.kind as usize].fetch_sub(1, Ordering::Relaxed);
        self.limiter.all_in_flight.fetch_sub(1, Ordering::Relaxed);
        if let Some((came, deadline)) = self.timed {
            self.limiter.order_limit.ended(came.elapsed(), deadline, self.was_served);
        }
        self.limiter.batches_bytes.fetch_sub(self.batch_bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_nested_by_priority() {
        let all_max = [Kind::Confirmation, Kind::Stamping, Kind::Read, Kind::NewOrder].map(|kind| kind.bounds().all_max);
        assert!(all_max.is_sorted_by(|higher, lower| higher > lower));
        assert!(Kind::NewOrder.bounds().own_max < limits::CONNECTION_CALLS_MAX as usize, "leaves capacity for payments");
    }
}
