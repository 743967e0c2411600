//! Prefetching: reads items on a background thread, a little ahead of the consumer.

use std::sync::mpsc::sync_channel;
use std::thread::Scope;

/// Maximum number of batches in the queue. Threads can outnumber cores, so the queue must keep the
/// consumer busy for longer than one time slice of the scheduler.
const WAITING_MAX: usize = 32;

/// Yields `items` in order, in batches whose `size` adds up to `batch_size`. Each item counts as at
/// least 1.
pub(crate) fn ahead<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    batch_size: usize,
    mut items: impl Iterator<Item = T> + Send + 'scope,
    size: impl Fn(&T) -> usize + Send + 'scope,
) -> impl Iterator<Item = Vec<T>> {
    let (sender, receiver) = sync_channel(WAITING_MAX);
    scope.spawn(move || {
        loop {
            let mut batch = Vec::with_capacity(batch_size);
            let mut room = batch_size;
            while room > 0
                && let Some(item) = items.next()
            {
                room = room.saturating_sub(size(&item).max(1));
                batch.push(item);
            }
            // The consumer may have stopped early.
            if batch.is_empty() || sender.send(batch).is_err() {
                return;
            }
        }
    });
    receiver.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_items_are_sent_in_small_batches() {
        let sizes = [0, 0, 1, 9, 2, 2, 1];
        let batches: Vec<_> =
            std::thread::scope(|scope| ahead(scope, 3, sizes.into_iter(), |size| *size).collect());
        assert_eq!(batches, [&[0, 0, 1][..], &[9], &[2, 2], &[1]]);
    }
}
