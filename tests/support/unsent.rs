//! Detection of requests that never reached a node. The official gRPC libraries retry these
//! transparently (gRFC A6), but tonic does not.

use std::error::Error;

/// Returns whether the connection failed, closed before the request was sent, or had received a
/// graceful GOAWAY (RFC 9113, section 8.7).
pub fn was_never_sent(status: &tonic::Status) -> bool {
    let is_sent_away = |error: &h2::Error| {
        error.is_go_away() && error.is_remote() && error.reason() == Some(h2::Reason::NO_ERROR)
    };
    std::iter::successors(status.source(), |error| (*error).source()).any(|error| {
        error.is::<tonic::ConnectError>()
            || error.downcast_ref().is_some_and(hyper::Error::is_canceled)
            || error.downcast_ref().is_some_and(is_sent_away)
    })
}
