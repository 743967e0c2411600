//! Limit on a port's HTTP/2 connections, shared fairly by source address.
//!
//! Credentials arrive only with the first call, so a new connection is identified by its address.
//! Even if one client uses up the whole limit, clients at other addresses can still connect.

use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use stampede_consensus::fair_share::Shares;

type Open = Arc<Mutex<Shares<Option<IpAddr>>>>;

pub(super) struct Slots {
    open: Open,
    connections_max: usize,
    /// Further connections, for addresses that have less than their fair share.
    overdraft_max: usize,
}

/// Held until its connection is closed.
pub(super) struct Slot {
    open: Open,
    address: Option<IpAddr>,
}

impl Slots {
    pub(super) fn new(connections_max: usize, overdraft_max: usize) -> Self {
        Self { open: Open::default(), connections_max, overdraft_max }
    }

    pub(super) fn try_acquire(&self, address: Option<IpAddr>) -> Option<Slot> {
        let mut open = self.open.lock();
        let is_below_hard_limit =
            open.total() < self.connections_max.saturating_add(self.overdraft_max);
        (is_below_hard_limit && open.has_room(address, self.connections_max)).then(|| {
            open.add(address, 1);
            Slot { open: self.open.clone(), address }
        })
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.open.lock().remove(self.address, 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_addresses_can_connect_up_to_the_ceiling() {
        let slots = Slots::new(10, 64);
        let all_of = |host: u8| {
            std::iter::from_fn(|| slots.try_acquire(Some([192, 0, 2, host].into())))
                .collect::<Vec<_>>()
        };
        let open: Vec<_> = (0..=u8::MAX).map(all_of).collect();
        assert_eq!([open[0].len(), open[1].len()], [10, 5]);
        assert_eq!(open.iter().map(Vec::len).sum::<usize>(), 10 + 64);
        drop(open);
        assert_eq!(all_of(1).len(), 10);
    }
}
