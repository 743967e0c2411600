//! Connection handling: accepting, both HTTP versions, limits on buffers and rates, and shutdown.

pub mod http1;
pub mod http2;
pub mod listener;
mod log_budget;
pub mod protocols;
pub mod readiness;
pub mod request_log;
mod reset_watch;
pub(super) mod send_buffer;
pub mod shutdown;
mod slots;
pub mod throttle;
