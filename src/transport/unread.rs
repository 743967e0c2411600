//! What the connections of the clients' port keep in memory by not going on: calls that never end, and answers that nobody reads.
//!
//! Admission (`gate`) counts a call until its answer is made; HTTP/2 then holds the answer for as long as its caller likes. So here
//! it is counted until it is written. While all connections together hold more than they may, one that takes more than its equal share
//! is closed: what it had sent is unknown to it, and safe to send again. Memory is thus at most twice the bound, and who reads on is
//! not made to pay for who does not.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use http_body_util::BodyExt;
use tokio::sync::Notify;
use tonic::body::Body;
use tonic::codegen::Bytes;

use crate::limits;

/// Of one connection.
pub(super) struct Unread {
    all_bytes: Arc<AtomicUsize>,
    own_bytes: AtomicUsize,
    too_much: Notify,
}

/// Counts until it is dropped.
pub(super) struct Charge {
    unread: Arc<Unread>,
    bytes: usize,
}

/// A piece of an answer, until it is written.
struct Charged {
    data: Bytes,
    _charge: Charge,
}

impl Unread {
    /// `all_bytes`: of all connections of the port.
    pub(super) fn new(all_bytes: Arc<AtomicUsize>) -> Arc<Self> {
        Arc::new(Self { all_bytes, own_bytes: AtomicUsize::new(0), too_much: Notify::new() })
    }

    /// A call has come.
    pub(super) fn call(self: &Arc<Self>) -> Charge {
        self.charge(0)
    }

    /// Completes when the connection is to be closed.
    pub(super) async fn too_much(&self) {
        self.too_much.notified().await;
    }

    fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        let bytes = bytes.max(limits::CALL_BUFFER_BYTES);
        let [all, own] = [&*self.all_bytes, &self.own_bytes].map(|held| held.fetch_add(bytes, Ordering::Relaxed));
        if all > limits::UNREAD_BYTES_MAX && own > limits::UNREAD_BYTES_MAX / limits::CLIENT_CONNECTIONS_MAX {
            self.too_much.notify_one();
        }
        Charge { unread: self.clone(), bytes }
    }
}

impl Charge {
    /// The call counts until its answer ends, and each piece of that until it is written.
    pub(super) fn until_read(self, answer: Body) -> Body {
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
        self.unread.all_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        self.unread.own_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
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
    fn only_who_holds_more_than_its_share_is_closed_and_only_while_all_hold_too_much() {
        let all = Arc::<AtomicUsize>::default();
        let (greedy, modest) = (Unread::new(all.clone()), Unread::new(all.clone()));
        let closed = || [&greedy, &modest].map(|unread| unread.too_much().now_or_never().is_some());
        let mut held = vec![greedy.charge(limits::UNREAD_BYTES_MAX), greedy.call()];
        assert_eq!(closed(), [false, false]);
        held.extend([modest.call(), greedy.call()]);
        assert_eq!(closed(), [true, false]);
        drop(held);
        assert_eq!(all.load(Ordering::Relaxed), 0);
    }
}
