//! The deadline that a unary call sends to its node.

use std::time::Duration;

/// `None` leaves the deadline to the node.
#[derive(Clone, Copy)]
pub(crate) struct Deadline(pub(crate) Option<Duration>);

impl Deadline {
    pub(crate) fn on<M>(self, message: M) -> tonic::Request<M> {
        let mut request = tonic::Request::new(message);
        if let Some(timeout) = self.0 {
            request.set_timeout(timeout);
        }
        request
    }
}
