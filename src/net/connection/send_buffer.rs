//! Memory limit for stalled connections on the client port: calls that never end, and responses
//! that are never read.
//!
//! Admission control counts a call only until its response is produced. HTTP/2 then buffers the
//! response for as long as the client likes, so this module counts it until it has been written.
//! When all connections together exceed the limit, one connection is closed. The candidates are the
//! connections that hold more than an equal share, and the candidate that has stalled for longest
//! is chosen. Its client does not learn the outcome of its calls, and can safely retry them.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Weak};

use http_body_util::BodyExt;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tonic::body::Body;
use tonic::codegen::Bytes;

use crate::limits;

/// Buffered bytes of all connections of the port.
#[derive(Default)]
pub(crate) struct SendBufferPool {
    bytes: AtomicUsize,
    /// Number of charges released so far, which serves as a logical clock.
    clock: AtomicU64,
    /// Connections that have not been told to close.
    connections: Mutex<Vec<Weak<SendBuffer>>>,
}

/// Buffered bytes of one connection.
pub(crate) struct SendBuffer {
    all: Arc<SendBufferPool>,
    bytes: AtomicUsize,
    /// Logical time at which the connection was opened or last released a charge.
    progressed_at: AtomicU64,
    evicted: Notify,
}

/// Bytes that are counted until this value is dropped.
pub(crate) struct Charge {
    buffer: Arc<SendBuffer>,
    bytes: usize,
}

/// Chunk of a response that is charged until it has been written.
struct ChargedChunk {
    data: Bytes,
    _charge: Charge,
}

impl SendBufferPool {
    fn evict_stalled(&self) {
        let mut connections = self.connections.lock();
        let open = || {
            connections.iter().enumerate().filter_map(|(at, buffer)| Some((at, buffer.upgrade()?)))
        };
        // Ignore connections that are closing: their memory is about to be freed.
        if open().map(|(_, buffer)| buffer.bytes.load(Relaxed)).sum::<usize>()
            <= limits::UNREAD_BYTES_MAX
        {
            return;
        }
        let share = limits::UNREAD_BYTES_MAX / limits::CLIENT_CONNECTIONS_MAX;
        let greedy = open().filter(|(_, buffer)| buffer.bytes.load(Relaxed) > share);
        if let Some((at, stalled)) =
            greedy.min_by_key(|(_, buffer)| buffer.progressed_at.load(Relaxed))
        {
            connections.remove(at);
            stalled.evicted.notify_one();
        }
    }
}

impl SendBuffer {
    pub(crate) fn new(all: &Arc<SendBufferPool>) -> Arc<Self> {
        let progressed_at = all.clock.load(Relaxed).into();
        let buffer = Arc::new(Self {
            all: all.clone(),
            bytes: 0.into(),
            progressed_at,
            evicted: Notify::new(),
        });
        let mut connections = all.connections.lock();
        connections.retain(|other| other.strong_count() > 0);
        connections.push(Arc::downgrade(&buffer));
        buffer
    }

    /// Charges for a new call.
    pub(crate) fn charge_call(self: &Arc<Self>) -> Charge {
        self.charge(0)
    }

    /// Completes when the connection must be closed.
    pub(crate) async fn evicted(&self) {
        self.evicted.notified().await;
    }

    fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        let bytes = bytes.max(limits::CALL_BUFFER_BYTES);
        self.bytes.fetch_add(bytes, Relaxed);
        if self.all.bytes.fetch_add(bytes, Relaxed) + bytes > limits::UNREAD_BYTES_MAX {
            self.all.evict_stalled();
        }
        Charge { buffer: self.clone(), bytes }
    }
}

impl Charge {
    /// Keeps the call charged until its response ends, and charges each chunk until it is written.
    pub(crate) fn track_response(self, body: Body) -> Body {
        // Do not wrap an empty body. With a wrapped body, the headers of a headers-only response
        // would no longer end the call.
        if hyper::body::Body::is_end_stream(&body) {
            return body;
        }
        Body::new(body.map_frame(move |frame| frame.map_data(|data| self.charge_chunk(data))))
    }

    fn charge_chunk(&self, data: Bytes) -> Bytes {
        Bytes::from_owner(ChargedChunk { _charge: self.buffer.charge(data.len()), data })
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let SendBuffer { all, bytes, progressed_at, .. } = &*self.buffer;
        all.bytes.fetch_sub(self.bytes, Relaxed);
        bytes.fetch_sub(self.bytes, Relaxed);
        progressed_at.store(all.clock.fetch_add(1, Relaxed) + 1, Relaxed);
    }
}

impl AsRef<[u8]> for ChargedChunk {
    fn as_ref(&self) -> &[u8] {
        &self.data
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn closes_the_stalled_connection_and_not_the_busy_one() {
        let all = Arc::default();
        let [idle, busy, stalled] = [(); 3].map(|()| SendBuffer::new(&all));
        let closed =
            || [&idle, &busy, &stalled].map(|buffer| buffer.evicted().now_or_never().is_some());
        let quarter = limits::UNREAD_BYTES_MAX / 4;
        let mut held = vec![idle.charge_call(), stalled.charge(quarter), busy.charge(2 * quarter)];
        drop(busy.charge_call());
        assert_eq!(closed(), [false; 3]);
        held.extend([busy.charge(quarter), busy.charge_call()]);
        assert_eq!(
            closed(),
            [false, false, true],
            "no other is closed while its memory is being freed"
        );
        drop(held);
        assert_eq!(all.bytes.load(Relaxed), 0);
    }
}
