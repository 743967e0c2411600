//! Prefetching: reads items on a background thread, a little ahead of the consumer.

use std::sync::mpsc::sync_channel;
use std::thread::Scope;

/// Hand-overs that wait: work for longer than a time slice, for there are more threads than two cores.
const WAITING_MAX: usize = 32;

/// `items` in their order, handed over together when their `size` adds up to `at_once`. Each counts as one at least.
pub fn ahead<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    at_once: usize,
    mut items: impl Iterator<Item = T> + Send + 'scope,
    size: impl Fn(&T) -> usize + Send + 'scope,
) -> impl Iterator<Item = Vec<T>> {
    let (hand, taken) = sync_channel(WAITING_MAX);
    scope.spawn(move || {
        loop {
            let (mut some, mut room) = (Vec::with_capacity(at_once), at_once);
            while room > 0
                && let Some(item) = items.next()
            {
                room = room.saturating_sub(size(&item).max(1));
                some.push(item);
            }
            // The consumer may have stopped early.
            if some.is_empty() || hand.send(some).is_err() {
                return;
            }
        }
    });
    taken.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_items_are_sent_in_small_batches() {
        let sizes = [0, 0, 1, 9, 2, 2, 1];
        let handed: Vec<_> = std::thread::scope(|scope| ahead(scope, 3, sizes.into_iter(), |size| *size).collect());
        assert_eq!(handed, [&[0, 0, 1][..], &[9], &[2, 2], &[1]]);
    }
}
