//! What the connections of the clients' port keep in memory by not going on: calls that never end, and answers that nobody reads.
//!
//! Admission (`gate`) counts a call until its answer is made; HTTP/2 then holds the answer for as long as its caller likes. So here
//! it is counted until it is written. When all connections together hold more than they may, one is closed: of those with more than an
//! equal share, the one that has gone on least lately. What it had sent is unknown to it, and safe to send again.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use http_body_util::BodyExt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tonic::body::Body;
use tonic::codegen::Bytes;

use crate::limits;

/// Of all connections of the port.
#[derive(Default)]
pub(crate) struct AllUnread {
    bytes: AtomicUsize,
    /// Charges that have ended: the only clock here.
    ended: AtomicU64,
    /// Those that were not told to close.
    connections: Mutex<Vec<Weak<Unread>>>,
}

/// Of one connection.
pub(crate) struct Unread {
    all: Arc<AllUnread>,
    bytes: AtomicUsize,
    /// When it was opened, or a charge of it last ended.
    went_on_at: AtomicU64,
    too_much: Notify,
}

/// Counts until it is dropped.
pub(crate) struct Charge {
    unread: Arc<Unread>,
    bytes: usize,
}

/// A piece of an answer, until it is written.
struct Charged {
    data: Bytes,
    _charge: Charge,
}

impl AllUnread {
    fn make_room(&self) {
        let mut connections = self.connections.lock();
        let open = || connections.iter().enumerate().filter_map(|(at, unread)| Some((at, unread.upgrade()?)));
        // What the closed ones hold is about to be free.
        if open().map(|(_, unread)| unread.bytes.load(Relaxed)).sum::<usize>() <= limits::UNREAD_BYTES_MAX {
            return;
        }
        let share = limits::UNREAD_BYTES_MAX / limits::CLIENT_CONNECTIONS_MAX;
        let greedy = open().filter(|(_, unread)| unread.bytes.load(Relaxed) > share);
        if let Some((at, stalled)) = greedy.min_by_key(|(_, unread)| unread.went_on_at.load(Relaxed)) {
            connections.remove(at);
            stalled.too_much.notify_one();
        }
    }
}

impl Unread {
    pub(crate) fn new(all: &Arc<AllUnread>) -> Arc<Self> {
        let went_on_at = all.ended.load(Relaxed).into();
        let unread = Arc::new(Self { all: all.clone(), bytes: 0.into(), went_on_at, too_much: Notify::new() });
        let mut connections = all.connections.lock();
        connections.retain(|other| other.strong_count() > 0);
        connections.push(Arc::downgrade(&unread));
        unread
    }

    /// A call has come.
    pub(crate) fn call(self: &Arc<Self>) -> Charge {
        self.charge(0)
    }

    /// Completes when the connection is to be closed.
    pub(crate) async fn too_much(&self) {
        self.too_much.notified().await;
    }

    fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        let bytes = bytes.max(limits::CALL_BUFFER_BYTES);
        self.bytes.fetch_add(bytes, Relaxed);
        if self.all.bytes.fetch_add(bytes, Relaxed) + bytes > limits::UNREAD_BYTES_MAX {
            self.all.make_room();
        }
        Charge { unread: self.clone(), bytes }
    }
}

impl Charge {
    /// The call counts until its answer ends, and each piece of that until it is written.
    pub(crate) fn until_read(self, answer: Body) -> Body {
        // All is in its headers, which end the call only if it stays as it is.
        if hyper::body::Body::is_end_stream(&answer) {
            return answer;
        }
        Body::new(answer.map_frame(move |frame| frame.map_data(|data| self.piece(data))))
    }

    fn piece(&self, data: Bytes) -> Bytes {
        Bytes::from_owner(Charged { _charge: self.unread.charge(data.len()), data })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let Unread { all, bytes, went_on_at, .. } = &*self.unread;
        all.bytes.fetch_sub(self.bytes, Relaxed);
        bytes.fetch_sub(self.bytes, Relaxed);
        went_on_at.store(all.ended.fetch_add(1, Relaxed) + 1, Relaxed);
    }
}

impl AsRef<[u8]> for Charged {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn who_holds_much_and_has_stalled_is_closed_and_not_who_needs_the_room() {
        let all = Arc::default();
        let [idle, busy, stalled] = [(); 3].map(|()| Unread::new(&all));
        let closed = || [&idle, &busy, &stalled].map(|unread| unread.too_much().now_or_never().is_some());
        let quarter = limits::UNREAD_BYTES_MAX / 4;
        let mut held = vec![idle.call(), stalled.charge(quarter), busy.charge(2 * quarter)];
        drop(busy.call());
        assert_eq!(closed(), [false; 3]);
        held.extend([busy.charge(quarter), busy.call()]);
        assert_eq!(closed(), [false, false, true], "and nobody else, while its memory is on its way back");
        drop(held);
        assert_eq!(all.bytes.load(Relaxed), 0);
    }
}
