//! Accounting of each caller's calls in flight on the client port, which decides whether the
//! caller's next call is admitted.
//!
//! Every limit that can shed an order is divided fairly among the callers
//! (`consensus::fair_share`). Payments have priority and belong to no share, so the callers divide
//! the capacity that payments leave. While a caller's reads or batches are shed, its new orders are
//! shed too.
//!
//! A caller's share counts both single orders and the commands in its batches, so batching does not
//! get it a larger share. The adaptive limit, however, counts only single orders. An order in a
//! batch is far cheaper than a single order. So only the proposal queue limits the orders in
//! batches, unless they delay another caller.

use std::time::{Duration, Instant};

use stampede_consensus::fair_share::Shares;
use stampede_net::methods::CallKind;

use super::sharer::Sharer;
use crate::limits;

const KINDS: usize = CallKind::ALL.len();

/// Numbers of calls in flight at which the next call of a [`CallKind`] is shed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CallLimits {
    /// Limit on the calls of all kinds together.
    pub(crate) all_max: usize,
    /// Limit on the calls of this kind.
    pub(crate) own_max: usize,
}

pub(super) struct InFlight {
    bounds: [CallLimits; KINDS],
    by_kind: [usize; KINDS],
    all: usize,
    /// Each caller's calls of the kinds for which `CallKind::is_shared` holds.
    calls: Shares<Sharer>,
    reads: Shares<Sharer>,
    streams: Shares<Sharer>,
    batch_bytes: Shares<Sharer>,
    orders: Shares<Sharer>,
    /// Callers that sent a batch larger than their share. To compensate, each caller's orders are
    /// shed until the given time. See `rest_after`.
    resting: Vec<(Sharer, Instant)>,
}

impl InFlight {
    pub(super) fn new(bounds: [CallLimits; KINDS]) -> Self {
        let (calls, reads, streams, batch_bytes, orders) = Default::default();
        Self {
            bounds,
            by_kind: [0; KINDS],
            all: 0,
            calls,
            reads,
            streams,
            batch_bytes,
            orders,
            resting: Vec::new(),
        }
    }

    pub(super) const fn own_max(&self, kind: CallKind) -> usize {
        self.bounds[kind as usize].own_max
    }

    /// Returns the identity under which `sharer` is counted. One client can use many addresses, so
    /// only a bounded number of addresses get their own share.
    pub(super) fn counted_as(&self, sharer: Sharer) -> Sharer {
        let addresses = || {
            self.calls.holders().filter(|(holder, _)| matches!(holder, Sharer::Address(_))).count()
        };
        let is_new_address =
            matches!(sharer, Sharer::Address(_)) && self.calls.held_by(sharer) == 0;
        if is_new_address && addresses() >= limits::SHARING_ADDRESSES_MAX {
            Sharer::Others
        } else {
            sharer
        }
    }

    /// Whether a further call of this kind from `sharer` can be admitted. `order_limit` is the
    /// current value of the adaptive limit.
    pub(super) fn has_room(&self, sharer: Sharer, kind: CallKind, order_limit: usize) -> bool {
        let CallLimits { all_max, own_max } = self.bounds[kind as usize];
        let own = self.by_kind[kind as usize];
        let has_share = || {
            let left = all_max.saturating_sub(self.all - self.calls.total());
            kind.is_shared()
                && self.all < limits::CALLS_OVERDRAFT_MAX
                && self.calls.has_room(sharer, left)
        };
        (self.all < all_max || has_share())
            && match kind {
                CallKind::Read => self.reads.has_room(sharer, own_max),
                CallKind::Stream => {
                    own < limits::STREAM_CALLS_OVERDRAFT_MAX
                        && self.streams.has_room(sharer, own_max)
                }
                CallKind::Batch => {
                    own < own_max && self.batch_bytes.has_room(sharer, limits::BATCHES_BYTES_HIGH)
                }
                CallKind::NewOrder => {
                    self.has_room(sharer, CallKind::Batch, order_limit)
                        && self.reads.has_room(sharer, self.own_max(CallKind::Read))
                        && self.has_room_for_orders(sharer, order_limit)
                }
                _ => own < own_max,
            }
    }

    /// Whether capacity for orders is scarce while other callers have orders in flight. Capacity is
    /// scarce if single orders fill their limit, or are so slow that the adaptive limit has fallen.
    pub(super) fn is_contested(&self, sharer: Sharer, order_limit: usize) -> bool {
        let is_slow = order_limit < limits::NEW_ORDER_CALLS_MAX
            && self.by_kind[CallKind::NewOrder as usize] > 0;
        (is_slow || self.is_full_of_orders(order_limit))
            && self.orders.held_by(sharer) < self.orders.total()
    }

    fn is_full_of_orders(&self, order_limit: usize) -> bool {
        self.by_kind[CallKind::NewOrder as usize]
            >= order_limit.min(self.own_max(CallKind::NewOrder))
    }

    fn has_room_for_orders(&self, sharer: Sharer, order_limit: usize) -> bool {
        if !self.is_contested(sharer, order_limit) {
            return !self.is_full_of_orders(order_limit);
        }
        let is_resting = self
            .resting
            .iter()
            .any(|(resting, until)| *resting == sharer && Instant::now() < *until);
        !is_resting && self.orders.held_by(sharer) < self.share_of_orders(sharer, order_limit)
    }

    pub(super) fn share_of_orders(&self, sharer: Sharer, order_limit: usize) -> usize {
        self.orders.share(sharer, order_limit.min(self.own_max(CallKind::NewOrder)))
    }

    pub(super) fn start_call(&mut self, sharer: Sharer, kind: CallKind) {
        self.all += 1;
        self.by_kind[kind as usize] += 1;
        self.shares_of(kind).for_each(|shares| shares.add(sharer, 1));
    }

    pub(super) fn end_call(&mut self, sharer: Sharer, kind: CallKind, batch_bytes: usize) {
        self.all -= 1;
        self.by_kind[kind as usize] -= 1;
        self.shares_of(kind).for_each(|shares| shares.remove(sharer, 1));
        self.batch_bytes.remove(sharer, batch_bytes);
    }

    fn shares_of(&mut self, kind: CallKind) -> impl Iterator<Item = &mut Shares<Sharer>> {
        let own = match kind {
            CallKind::Read => Some(&mut self.reads),
            CallKind::Stream => Some(&mut self.streams),
            CallKind::NewOrder => Some(&mut self.orders),
            _ => None,
        };
        kind.is_shared().then_some(&mut self.calls).into_iter().chain(own)
    }

    /// Adds the bytes of an admitted batch that is still arriving, and returns whether they fit.
    /// Only portals are limited to a fair share, because any other caller's batch may contain
    /// payments.
    pub(super) fn try_add_bytes(&mut self, sharer: Sharer, bytes: usize) -> bool {
        let fits = self.batch_bytes.total() + bytes <= limits::BATCHES_BYTES_MAX
            && (sharer.portal().is_none()
                || self.batch_bytes.has_room(sharer, limits::BATCHES_BYTES_ARRIVING_MAX));
        self.batch_bytes.add(sharer, if fits { bytes } else { 0 });
        fits
    }

    pub(super) fn start_orders(&mut self, sharer: Sharer, orders: usize) {
        self.orders.add(sharer, orders);
    }

    pub(super) fn end_orders(&mut self, sharer: Sharer, orders: usize, rest: Duration) {
        self.orders.remove(sharer, orders);
        if !rest.is_zero() {
            let now = Instant::now();
            self.resting.retain(|(_, until)| now < *until);
            self.resting.push((sharer, now + rest));
        }
    }
}

/// Returns how long a caller's orders are shed after a batch that exceeded its `share`. The pause
/// cancels the time that the caller gained by sending all `orders` at once.
///
/// For example, the share is 100, and a batch of 300 orders took 10 ms. Three batches of 100 would
/// have taken 30 ms, so the caller waits 20 ms.
pub(super) fn rest_after(orders: usize, share: usize, took: Duration) -> Duration {
    let count = |orders: usize| u32::try_from(orders).unwrap_or(u32::MAX);
    let excess_orders = count(orders.saturating_sub(share));
    let extra_time = took.saturating_mul(excess_orders) / count(share.max(1));
    extra_time.min(limits::BATCH_REST_MAX)
}

#[cfg(test)]
mod tests {
    use CallKind::{Batch, Confirmation, NewOrder, Read, Stamping, Stream};
    use stampede_domain::Role;
    use stampede_domain::portal::PortalName;

    use super::*;
    use crate::admission::concurrency_limit::limits_of;

    const FAST: usize = limits::NEW_ORDER_CALLS_MAX;
    const SLOW: usize = limits::NEW_ORDER_CALLS_MIN;

    fn node() -> (InFlight, [Sharer; 2]) {
        let portals = ["noisy", "modest"]
            .map(|name| Sharer::Named(Role::Portal, PortalName::new(name).unwrap()));
        (InFlight::new(CallKind::ALL.map(limits_of)), portals)
    }

    /// Starts calls until one is shed, and returns their number.
    fn flood(node: &mut InFlight, sharer: Sharer, kind: CallKind, order_limit: usize) -> usize {
        let mut admitted = 0;
        while node.has_room(sharer, kind, order_limit) {
            node.start_call(sharer, kind);
            admitted += 1;
        }
        admitted
    }

    #[test]
    fn flood_of_any_kind_gets_the_whole_limit_and_sheds_nobody_else() {
        for (kind, limit, sheds_own_orders) in [
            (NewOrder, FAST, true),
            (Read, limits::READ_CALLS_MAX, true),
            (Stamping, limits::CALLS_STAMPING_MAX, true),
            (Batch, limits::CALLS_NEW_ORDER_MAX, true),
            (Stream, limits::STREAM_CALLS_MAX, false),
        ] {
            let (mut node, [noisy, modest]) = node();
            assert_eq!(flood(&mut node, noisy, kind, FAST), limit, "{kind:?}");
            assert_eq!(node.has_room(noisy, NewOrder, FAST), !sheds_own_orders, "{kind:?}");
            for shared in CallKind::ALL.into_iter().filter(|it| it.is_shared()) {
                assert!(node.has_room(modest, shared, FAST), "{shared:?} after {kind:?}");
            }
            assert!(flood(&mut node, modest, NewOrder, FAST) >= FAST / 2, "{kind:?}");
            assert!(node.has_room(noisy, Confirmation, FAST), "{kind:?}");
        }
    }

    #[test]
    fn slot_that_comes_free_is_not_for_a_portal_above_its_share() {
        let (mut node, [noisy, modest]) = node();
        flood(&mut node, noisy, NewOrder, SLOW);
        assert_eq!(flood(&mut node, modest, NewOrder, SLOW), SLOW / 2);
        for _ in 0..SLOW / 2 {
            node.end_call(noisy, NewOrder, 0);
            assert!(!node.has_room(noisy, NewOrder, SLOW));
        }
        (0..SLOW / 2).for_each(|_| node.end_call(modest, NewOrder, 0));
        let regained = flood(&mut node, noisy, NewOrder, SLOW);
        assert_eq!(regained, SLOW / 2, "it gets back what the other leaves");
    }

    #[test]
    fn payments_come_before_every_share_and_keep_their_reserve() {
        let (mut node, [gateway, modest]) = node();
        (0..limits::CALLS_NEW_ORDER_MAX).for_each(|_| node.start_call(gateway, Confirmation));
        assert!(!node.has_room(modest, NewOrder, FAST));
        (0..limits::CALLS_NEW_ORDER_MAX).for_each(|_| node.end_call(gateway, Confirmation, 0));
        for host in 0..20 {
            flood(&mut node, Sharer::Address([192, 0, 2, host].into()), Stamping, FAST);
        }
        assert_eq!(
            flood(&mut node, gateway, Confirmation, FAST),
            limits::CALLS_MAX - limits::CALLS_OVERDRAFT_MAX
        );
    }

    #[test]
    fn bytes_of_batches_shed_only_their_sender() {
        let (mut node, [noisy, modest]) = node();
        while node.try_add_bytes(noisy, limits::CLIENT_MESSAGE_BYTES_MAX) {}
        for kind in [Batch, NewOrder] {
            assert!(!node.has_room(noisy, kind, FAST));
            assert!(node.has_room(modest, kind, FAST));
        }
        assert!(node.try_add_bytes(modest, limits::CLIENT_MESSAGE_BYTES_MAX));
        while node.try_add_bytes(modest, limits::CLIENT_MESSAGE_BYTES_MAX) {}
        assert_eq!(node.batch_bytes.total(), limits::BATCHES_BYTES_MAX);
    }

    #[test]
    fn batches_are_held_to_a_share_only_while_other_orders_are_slow() {
        let (mut node, [noisy, modest]) = node();
        node.start_orders(noisy, 5_000);
        assert!(node.has_room(noisy, NewOrder, SLOW), "it is alone");
        node.start_call(modest, NewOrder);
        assert!(node.has_room(noisy, NewOrder, FAST), "it delays nobody");
        assert_eq!(
            [noisy, modest].map(|portal| node.has_room(portal, NewOrder, SLOW)),
            [false, true]
        );
        node.end_orders(noisy, 5_000, Duration::from_secs(3_600));
        assert!(!node.has_room(noisy, NewOrder, SLOW), "it rests");
        assert!(node.has_room(noisy, NewOrder, FAST));
    }

    #[test]
    fn rest_makes_a_large_batch_no_faster_than_single_orders() {
        let took = Duration::from_millis(100);
        assert_eq!(
            [1, 50, 200].map(|orders| rest_after(orders, 50, took)),
            [Duration::ZERO, Duration::ZERO, took * 3]
        );
        assert_eq!(rest_after(1_000, 1, took), limits::BATCH_REST_MAX);
    }

    #[test]
    fn further_addresses_have_one_share_together_and_names_always_their_own() {
        let (mut node, [named, _]) = node();
        let address =
            |host: usize| Sharer::Address([192, 0, 2, u8::try_from(host).unwrap()].into());
        for host in 0..2 * limits::SHARING_ADDRESSES_MAX {
            node.start_call(node.counted_as(address(host)), Read);
        }
        assert_eq!(node.calls.held_by(Sharer::Others), limits::SHARING_ADDRESSES_MAX);
        assert_eq!([address(0), named].map(|sharer| node.counted_as(sharer)), [address(0), named]);
    }
}
