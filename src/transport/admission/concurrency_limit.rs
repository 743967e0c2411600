//! How many calls are under way, by kind, and whether there is room for one more.
//!
//! The bounds of all calls together are nested (`gate`). No new order comes in while a gateway's notice is turned away, or a batch, in
//! which there may be payments: neither by a call of its own nor on a stream that is open already. So batches are bounded by the bytes
//! that have come of them, and not by their number: many small ones, or slow ones, would keep out everybody's orders. Streams are
//! bounded as connections are: one too many is not opened, and that holds up nothing else.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use crate::consensus::admission::Class;
use crate::limits;
use crate::transport::admission::adaptive_limit::OrderLimit;

/// Calls that are turned away together, last first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Confirmation,
    Stamping,
    Read,
    NewOrder,
    Batch,
    Stream,
    /// A payment gateway's, over HTTP: turned away as late as a confirmation.
    Notice,
}

pub(crate) const KINDS: usize = 7;

impl Kind {
    pub(crate) const ALL: [Self; KINDS] =
        [Self::Confirmation, Self::Stamping, Self::Read, Self::NewOrder, Self::Batch, Self::Stream, Self::Notice];

    /// Of the rest of a call's path.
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

    /// That it is counted as when it is turned away. Reads have none; what a stream would have brought is not known.
    pub(crate) fn class(self) -> Option<Class> {
        match self {
            Self::Confirmation | Self::Notice => Some(Class::Confirmation),
            Self::Stamping => Some(Class::Stamping),
            Self::Read => None,
            Self::NewOrder => Some(Class::NewOrder),
            Self::Batch | Self::Stream => Some(Class::Batch),
        }
    }

    /// Why one more is turned away where `own_max` of the kind may be under way.
    fn refusal(self, own_max: usize) -> String {
        match self {
            Self::Confirmation | Self::Stamping | Self::Read => "too many calls are under way already".to_owned(),
            Self::NewOrder => {
                format!("as many new orders are under way as are answered in time ({own_max} at most), or too many other calls")
            }
            Self::Batch => {
                format!("batches of {} bytes are under way already, or as many calls as may be", limits::BATCHES_BYTES_HIGH)
            }
            Self::Stream => format!("{own_max} streams are open already, or as many calls under way as may be beside them"),
            Self::Notice => format!("{own_max} notices are under way already, or as many other calls as may be beside them"),
        }
    }
}

/// Calls under way, by [`Kind`], from which on one more is turned away.
pub(crate) struct Bounds {
    /// Of all kinds together.
    pub(crate) all_max: [usize; KINDS],
    pub(crate) own_max: [usize; KINDS],
}

const BOUNDS: Bounds = {
    use limits::{CALLS_MAX, CALLS_NEW_ORDER_MAX, CALLS_READ_MAX, CALLS_STAMPING_MAX};
    Bounds {
        all_max: [
            CALLS_MAX,
            CALLS_STAMPING_MAX,
            CALLS_READ_MAX,
            CALLS_NEW_ORDER_MAX,
            CALLS_NEW_ORDER_MAX,
            CALLS_NEW_ORDER_MAX,
            CALLS_MAX,
        ],
        own_max: [
            CALLS_MAX,
            CALLS_MAX,
            CALLS_MAX,
            limits::NEW_ORDER_CALLS_MAX,
            CALLS_MAX,
            limits::STREAM_CALLS_MAX,
            limits::WEBHOOK_NOTICES_MAX,
        ],
    }
};

/// Of the clients' port and the webhook port together.
pub(crate) struct Room {
    bounds: Bounds,
    under_way: [AtomicUsize; KINDS],
    all_under_way: AtomicUsize,
    batches_bytes: AtomicUsize,
    order_limit: OrderLimit,
}

impl Default for Room {
    fn default() -> Self {
        Self::with(BOUNDS)
    }
}

impl Room {
    pub(crate) fn with(bounds: Bounds) -> Self {
        Self {
            bounds,
            under_way: Default::default(),
            all_under_way: AtomicUsize::new(0),
            batches_bytes: AtomicUsize::new(0),
            order_limit: OrderLimit::default(),
        }
    }

    /// `None`: there is none.
    pub(crate) fn enter(self: &Arc<Self>, kind: Kind) -> Option<UnderWay> {
        let is_shed = kind == Kind::NewOrder && !self.has_for(Kind::Batch);
        let all = self.all_under_way.fetch_add(1, Ordering::Relaxed);
        let own = self.under_way[kind as usize].fetch_add(1, Ordering::Relaxed);
        let under_way = UnderWay { room: self.clone(), kind, batch_bytes: 0, timed: None, was_served: false };
        (!is_shed && self.is_within(kind, all, own)).then_some(under_way)
    }

    /// One more of the kind would be let in now.
    pub(crate) fn has_for(&self, kind: Kind) -> bool {
        self.is_within(kind, self.all_under_way.load(Ordering::Relaxed), self.under_way[kind as usize].load(Ordering::Relaxed))
    }

    fn is_within(&self, kind: Kind, all: usize, own: usize) -> bool {
        let fits = match kind {
            Kind::NewOrder => own < self.order_limit.get(),
            Kind::Batch => self.batches_bytes.load(Ordering::Relaxed) < limits::BATCHES_BYTES_HIGH,
            _ => true,
        };
        fits && all < self.bounds.all_max[kind as usize] && own < self.bounds.own_max[kind as usize]
    }

    /// Why one of the kind is turned away.
    pub(crate) fn refusal(&self, kind: Kind) -> String {
        kind.refusal(self.bounds.own_max[kind as usize])
    }
}

/// One call, until it is answered or its caller hangs up; of a stream, until its last batch is read.
pub(crate) struct UnderWay {
    room: Arc<Room>,
    kind: Kind,
    batch_bytes: usize,
    /// Of a new order that was let in: when, and how long its caller waits.
    timed: Option<(Instant, Duration)>,
    was_served: bool,
}

impl UnderWay {
    /// How long a new order takes from here decides how many are let in; also if its caller hangs up.
    pub(crate) fn timed(mut self, deadline: Duration) -> Self {
        self.timed = (self.kind == Kind::NewOrder).then(|| (Instant::now(), deadline));
        self
    }

    pub(crate) fn answered(mut self, was_served: bool) {
        self.was_served = was_served;
    }

    /// So much of a batch has come by now. False: there is no room for it.
    pub(crate) fn has_grown_to(&mut self, wire_bytes: usize) -> bool {
        // The shortest command has two bytes.
        let takes = wire_bytes + (wire_bytes / 2).min(limits::BATCH_COMMANDS_MAX) * limits::BATCH_COMMAND_BYTES;
        let bytes = takes - std::mem::replace(&mut self.batch_bytes, takes);
        self.room.batches_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= limits::BATCHES_BYTES_MAX
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.room.under_way[self.kind as usize].fetch_sub(1, Ordering::Relaxed);
        self.room.all_under_way.fetch_sub(1, Ordering::Relaxed);
        if let Some((came, deadline)) = self.timed {
            self.room.order_limit.ended(came.elapsed(), deadline, self.was_served);
        }
        self.room.batches_bytes.fetch_sub(self.batch_bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bounds_are_nested() {
        assert!(BOUNDS.all_max[..4].is_sorted_by(|higher, lower| higher > lower));
        assert!(BOUNDS.own_max[Kind::NewOrder as usize] < limits::CONNECTION_CALLS_MAX as usize, "room for payments beside");
    }
}
