//! What is read on a thread of its own, a little ahead of whoever takes it.

use std::sync::mpsc::sync_channel;
use std::thread::Scope;

/// Hand-overs that wait: work for longer than a time slice, for there are more threads than two cores.
const WAITING_MAX: usize = 32;

/// `items` in their order, handed over `at_once` at a time.
pub fn ahead<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    at_once: usize,
    items: impl Iterator<Item = T> + Send + 'scope,
) -> impl Iterator<Item = T> {
    handed_over(scope, at_once, items).flatten()
}

/// As [`ahead`], with what is handed over at once still together.
pub(super) fn handed_over<'scope, T: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    at_once: usize,
    mut items: impl Iterator<Item = T> + Send + 'scope,
) -> impl Iterator<Item = Vec<T>> {
    let (hand, taken) = sync_channel(WAITING_MAX);
    scope.spawn(move || {
        loop {
            let mut some = Vec::with_capacity(at_once);
            some.extend(items.by_ref().take(at_once));
            // Whoever takes them may want no more.
            if some.is_empty() || hand.send(some).is_err() {
                return;
            }
        }
    });
    taken.into_iter()
}
