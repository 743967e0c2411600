//! Connection handling: accepting, serving HTTP/2, bounding send buffers, and shutting down.

pub(super) mod http2;
pub(super) mod listener;
pub(super) mod send_buffer;
pub(super) mod shutdown;
